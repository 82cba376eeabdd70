# A follower's and a leader's core in virtual time. tests/relay has real nodes.
lockstep_library(relay_fixture
    SOURCES relay_fixture.c ../node/test_core_harness.c
    PUBLIC_LINK lockstep_core PkgConfig::cmocka
    SEES ../node/test_core_harness.h)
foreach(part channels pairing spare)
    lockstep_test(core_${part} SOURCES ${part}_test.c LINK relay_fixture)
endforeach()
