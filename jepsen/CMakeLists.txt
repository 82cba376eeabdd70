# Preloaded into nodes for --plant late-writes. Like the libraries of tests/torture, it has no sanitizers.
add_library(jepsen_late_writes MODULE plants/late_writes.c)
lockstep_compile(jepsen_late_writes)
lockstep_gnu_source(jepsen_late_writes)
target_compile_options(jepsen_late_writes PRIVATE -fno-sanitize=all)
target_link_options(jepsen_late_writes PRIVATE -fno-sanitize=all)
target_link_libraries(jepsen_late_writes PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(jepsen_late_writes PROPERTIES
    PREFIX "" C_VISIBILITY_PRESET default LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")

# What needs no Jepsen, on Debian's Clojure. README.md has the rest.
set(tests "${CMAKE_CURRENT_SOURCE_DIR}/test")
set(on_hosts "${tests}/hosts.sh" $<TARGET_FILE:lockstepd> $<TARGET_FILE:jepsen_late_writes>)
lockstep_command_test(jepsen_checkers COMMAND "${tests}/agreement.py" $<TARGET_FILE:torture_judge> LABELS tidy TIMEOUT 300)
lockstep_command_test(jepsen_hosts COMMAND ${on_hosts} lockstep.hosts-test LABELS torture TIMEOUT 400)
lockstep_command_test(jepsen_plants COMMAND ${on_hosts} lockstep.plants-test LABELS torture TIMEOUT 400)
lockstep_command_test(jepsen_client COMMAND "${tests}/cluster.sh" LABELS system TIMEOUT 120)
