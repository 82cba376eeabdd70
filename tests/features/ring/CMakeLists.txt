# io_uring for sockets and the log. Where it is forbidden, these tests are skipped.
lockstep_executable(deny_io_uring SOURCES deny_io_uring.c deny_filter.c)
lockstep_test(ring_sockets SOURCES batch_test.c deny_filter.c LINK lockstep_test_streams TIMEOUT 120)
target_link_options(test_ring_sockets PRIVATE -Wl,--wrap=socket_ring_transfer,--wrap=uv_hrtime)
lockstep_test(ring_disk SOURCES disk_ring_test.c LINK lockstep_storage PkgConfig::uring LABELS unit tsan)
target_link_options(test_ring_disk PRIVATE -Wl,--wrap=io_uring_submit)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
lockstep_command_test(ring_processes
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/ring_processes.py"
    LABELS system TIMEOUT 240)
