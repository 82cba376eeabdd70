# Metrics, from counting in the core to alerts in a real Prometheus.
lockstep_link_into("${CMAKE_BINARY_DIR}/include/test_counting" "${PROJECT_SOURCE_DIR}/tests/unit")
lockstep_test(counting SOURCES counting_test.c ../unit/node/test_core_harness.c LINK lockstep_core)
