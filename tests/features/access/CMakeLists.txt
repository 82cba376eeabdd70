# Identities, access rules, quotas and the audit log: the node's core in virtual time, then real nodes.
lockstep_library(access_fixture
    SOURCES access_fixture.c ../../unit/node/test_core_harness.c
    PUBLIC_LINK lockstep_core PkgConfig::cmocka
    SEES ../../unit/node/test_core_harness.h)
lockstep_test(access_rules_file SOURCES rules_file_test.c LINK access_fixture)
lockstep_test(access_permissions SOURCES permissions_test.c LINK access_fixture)
lockstep_test(access_rule_changes SOURCES rule_changes_test.c LINK access_fixture)
lockstep_test(access_quotas SOURCES quotas_test.c LINK access_fixture)
lockstep_test(access_level_3 SOURCES level_3_test.c LINK access_fixture)
lockstep_test(access_fairness SOURCES fairness_test.c LINK access_fixture)
lockstep_test(access_audit SOURCES audit_test.c LINK access_fixture)
lockstep_test(access_failovers SOURCES failovers_test.c LINK access_fixture)
lockstep_test(access_audit_file SOURCES audit_file_test.c LINK lockstep_base LABELS unit tsan)

lockstep_command_test(access_commands COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/commands.sh" LABELS system TIMEOUT 300)
lockstep_command_test(access_restart COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/restart.sh" LABELS system TIMEOUT 300)
lockstep_command_test(access_log_fields COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/log_fields.py" LABELS unit)
lockstep_command_test(access_output COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/output.sh" LABELS system TIMEOUT 300)
lockstep_executable(owned_lock SOURCES owned_lock.c LINK liblockstep)
