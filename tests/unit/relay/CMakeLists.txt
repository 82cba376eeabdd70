# A follower's and a leader's core in virtual time. tests/features/relay has real nodes.
lockstep_library(relay_fixture
    SOURCES relay_fixture.c ../node/test_core_harness.c
    PUBLIC_LINK lockstep_core PkgConfig::cmocka
    SEES ../node/test_core_harness.h)
lockstep_test(core_channels SOURCES channels_test.c LINK relay_fixture)
lockstep_test(core_pairing SOURCES pairing_test.c LINK relay_fixture)
lockstep_test(core_spare SOURCES spare_test.c LINK relay_fixture)
