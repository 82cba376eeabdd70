# TLS: the stream and its credentials alone, then real nodes and clients. See docs/tls.md.
lockstep_library(lockstep_test_streams SOURCES made_certificates.c stream_pairs.c
    PUBLIC_LINK lockstep_stream PkgConfig::ssl PkgConfig::crypto PkgConfig::cmocka)
lockstep_test(tls_credentials SOURCES credentials_test.c LINK lockstep_test_streams)
lockstep_test(tls_pending SOURCES pending_test.c LINK lockstep_stream)
lockstep_test(tls_stream SOURCES stream_test.c LINK lockstep_test_streams LABELS unit tsan)
target_link_options(test_tls_stream PRIVATE -Wl,--wrap=tls_session_handshake)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(tls_test name script label)
    lockstep_command_test(tls_${name}
        COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${ARGN}
        LABELS ${label} TIMEOUT 240)
endfunction()
tls_test(command issuing.py unit)
tls_test(rejections rejections.py system)
tls_test(rotation rotation.py system)
tls_test(rotation_by_timer rotation.py long --timer)
tls_test(switch switch.py system)
lockstep_command_test(tls_strangers COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/strangers.py" LABELS system TIMEOUT 300)
if(NOT (LOCKSTEP_ASAN OR LOCKSTEP_TSAN OR LOCKSTEP_FUZZ OR LOCKSTEP_COVERAGE))
    tls_test(switch_from_release switch.py compat --released)
    set_tests_properties(tls_switch_from_release PROPERTIES FIXTURES_REQUIRED released)
endif()
