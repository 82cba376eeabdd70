# Any node serves any client, with real processes. tests/bench/relay_cost.py measures the speed.
foreach(name relay_addresses relay_routes relay_rules)
    lockstep_command_test(${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py" LABELS system TIMEOUT 300)
endforeach()
# A TTL of three seconds does not outlast a machine without free processors.
set_tests_properties(relay_routes PROPERTIES RUN_SERIAL TRUE)
