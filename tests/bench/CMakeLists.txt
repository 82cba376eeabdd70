# Measurements: tests/bench/run and the load generator that it drives. Speed is measured, not asserted; what is tested is that
# the measuring works. See docs/performance.md.
lockstep_executable(bench_load
    SOURCES load/coordinate.c load/histogram.c load/main.c load/print.c load/worker.c load/workload_cycles.c
            load/workload_handoff.c load/workload_hold.c load/workload_mixed.c load/workload_reads.c load/workload_swarm.c
            load/workload_values.c load/workloads.c
    LINK liblockstep PkgConfig::uv)
lockstep_executable(bench_probe
    SOURCES probe/disk.c probe/loopback.c probe/main.c probe/replicate.c load/histogram.c)

lockstep_test(bench_histogram SOURCES test_histogram.c load/histogram.c)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
lockstep_command_test(bench_smoke
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/smoke.py" "${CMAKE_BINARY_DIR}/bin"
    LABELS system smoke TIMEOUT 120)
