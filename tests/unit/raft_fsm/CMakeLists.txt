# The rules of the state machine, one file for each group of them; agreement, crowd and entry take a seed as an argument.
# For tests of other folders that need a state.
lockstep_library(lockstep_test_fsm SOURCES fixture.c PUBLIC_LINK lockstep_fsm lockstep_test_tools PkgConfig::cmocka)

lockstep_test(fsm_session SOURCES session_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_lock SOURCES lock_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_crowd SOURCES crowd_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_queue SOURCES queue_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_expiry SOURCES expiry_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_history SOURCES history_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_acknowledge SOURCES acknowledge_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_query SOURCES query_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_entry SOURCES entry_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_agreement SOURCES agreement_test.c fixture.c LINK lockstep_fsm TIMEOUT 300)
lockstep_test(fsm_snapshot SOURCES snapshot_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_hostile SOURCES hostile_test.c fixture.c LINK lockstep_fsm PkgConfig::lz4 PkgConfig::xxhash)
lockstep_test(fsm_structure SOURCES structure_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_operations SOURCES operations_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_size SOURCES size_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_load SOURCES load_test.c fixture.c LINK lockstep_fsm TIMEOUT 120)
lockstep_test(fsm_level SOURCES level_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_level_3 SOURCES level_3_test.c fixture.c LINK lockstep_fsm)
lockstep_test(fsm_succession SOURCES succession_test.c fixture.c LINK lockstep_fsm)

# What a later level does not change holds there, too.
foreach(level 2 3)
    foreach(rules session lock crowd queue expiry history query agreement snapshot)
        add_test(NAME fsm_${rules}_level_${level}
            COMMAND ${CMAKE_COMMAND} -E env LOCKSTEP_LEVEL=${level} $<TARGET_FILE:test_fsm_${rules}>)
        lockstep_test_properties(fsm_${rules}_level_${level} 300 unit)
    endforeach()
endforeach()
