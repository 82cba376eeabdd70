# Metrics, from counting in the core to alerts in a real Prometheus.
lockstep_link_into("${CMAKE_BINARY_DIR}/include/test_counting" "${PROJECT_SOURCE_DIR}/tests/unit")
lockstep_test(counting SOURCES counting_test.c ../../unit/node/test_core_harness.c LINK lockstep_core)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(python Python3::Interpreter -B)
set(script "${CMAKE_CURRENT_SOURCE_DIR}/with_prometheus.py")
lockstep_command_test(prometheus_dashboard COMMAND ${python} "${script}" Dashboard LABELS system TIMEOUT 300)
lockstep_command_test(prometheus_alerts COMMAND ${python} "${script}" Alerts LABELS long TIMEOUT 900)
