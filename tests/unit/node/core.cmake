# Tests of the core (node/core/core.h), driven through a fake replica and a fake shell.
foreach(part core clock clock_handover proposer formation dispatch reads replace backup admission admission_room admission_state client_rules core_check core_memory core_random)
    lockstep_test(node_${part} SOURCES test_${part}.c test_core_harness.c LINK lockstep_core)
endforeach()

# It counts allocations: the calls in our static libraries, not those inside libcrypto.
target_link_options(test_node_core_memory PRIVATE
    -Wl,--wrap=malloc -Wl,--wrap=calloc -Wl,--wrap=realloc -Wl,--wrap=fsm_apply
    -Wl,--wrap=fsm_pool_take_raw)
