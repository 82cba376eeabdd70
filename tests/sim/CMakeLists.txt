# Whole clusters in simulated time: sim.h says how the files share the work.
lockstep_executable(sim
    SOURCES main.c seeds.c shrink.c world.c clock.c node.c settings.c facts.c levels.c lost.c peers.c relays.c network.c storm.c
        clients.c clients_run.c clients_options.c clients_work.c oracle.c oracle_compare.c oracle_min_hold.c oracle_state.c oracle_tables.c
        promises.c promises_reads.c
    LINK lockstep_core lockstep_replica lockstep_client lockstep_fsm lockstep_model_judge lockstep_test_support)

# The sanitizers look at a few runs; the build that is optimized makes many. Both are several processes at a time.
lockstep_command_test(sim COMMAND sim --seeds 20 LABELS unit TIMEOUT 300)
lockstep_command_test(sim_seeds COMMAND sim --seeds 1000 LABELS sim TIMEOUT 900)
lockstep_command_test(sim_twice COMMAND sim --twice --first 5000 --seeds 20 LABELS sim TIMEOUT 300)
lockstep_command_test(sim_plants COMMAND sim --plants LABELS sim TIMEOUT 300)
# What it prints of a seed that failed runs the same again.
lockstep_command_test(sim_replay COMMAND sim --seeds 1 --nodes 3 --faults 3,5 --plant judge-answer LABELS unit)
set_tests_properties(sim_replay PROPERTIES
    PASS_REGULAR_EXPRESSION "replay: tests/sim/run --seed 1 --nodes 3 --plant judge-answer --faults 3,5 --trace")
set_tests_properties(sim_seeds sim_twice sim_plants PROPERTIES RUN_SERIAL ON)
