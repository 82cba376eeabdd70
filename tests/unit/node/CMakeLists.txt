# The node's unit tests. core.cmake has those of the core; the others are about the shell around it. test_lockstepd
# starts real daemons.
include(core.cmake)

lockstep_test(node_logger SOURCES test_logger.c LINK lockstep_node PkgConfig::jansson)
lockstep_test(node_config SOURCES test_config.c config_harness.c LINK lockstep_node)
lockstep_test(node_config_file SOURCES test_config_file.c config_harness.c LINK lockstep_node)
target_link_options(test_node_config_file PRIVATE -Wl,--wrap=fopen)
lockstep_test(node_memory_limit SOURCES test_memory_limit.c LINK lockstep_node)
lockstep_test(node_loop SOURCES test_loop.c LINK lockstep_node)
lockstep_test(node_slice SOURCES test_slice.c LINK lockstep_node)
lockstep_test(node_connection SOURCES test_connection.c connection_harness.c LINK lockstep_node)
lockstep_test(node_connection_limits SOURCES test_connection_limits.c connection_harness.c LINK lockstep_node)

# These start bin/lockstepd.
lockstep_test(node_lockstepd SOURCES test_lockstepd.c lockstepd_harness.c LINK lockstep_node TIMEOUT 180)
lockstep_test(node_lockstepd_refusals SOURCES test_lockstepd_refusals.c lockstepd_harness.c LINK lockstep_node TIMEOUT 180)
add_dependencies(test_node_lockstepd lockstepd)
add_dependencies(test_node_lockstepd_refusals lockstepd)
lockstep_command_test(local_cluster
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/test_local_cluster" "$<TARGET_FILE_DIR:lockstepd>"
    LABELS unit TIMEOUT 180)
lockstep_test(node_recovery SOURCES test_recovery.c LINK lockstep_recovery lockstep_test_fsm lockstep_test_support TIMEOUT 120)
