# Identities, access rules, quotas and the audit log: the node's core in virtual time, then real nodes.
lockstep_library(access_fixture
    SOURCES access_fixture.c ../unit/node/test_core_harness.c
    PUBLIC_LINK lockstep_core PkgConfig::cmocka
    SEES ../unit/node/test_core_harness.h)
foreach(part rules_file permissions rule_changes quotas fairness audit failovers)
    lockstep_test(access_${part} SOURCES ${part}_test.c LINK access_fixture)
endforeach()
lockstep_test(access_audit_file SOURCES audit_file_test.c LINK lockstep_base LABELS unit tsan)

lockstep_command_test(access_commands COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/commands.sh" LABELS system TIMEOUT 300)
