# The fuzz targets: a file with LLVMFuzzerTestOneInput() each, and its corpus. README.md says what each is about.
lockstep_fuzzer(message SOURCES message.c LINK lockstep_protocol CORPUS corpus/message)
lockstep_fuzzer(certificate SOURCES certificate.c LINK lockstep_protocol lockstep_stream PkgConfig::crypto CORPUS corpus/certificate)
lockstep_fuzzer(handshake SOURCES handshake.c LINK lockstep_protocol lockstep_stream CORPUS corpus/handshake)
lockstep_fuzzer(entry SOURCES entry.c choose.c LINK lockstep_fsm CORPUS corpus/entry)
lockstep_fuzzer(http SOURCES http.c LINK lockstep_http CORPUS corpus/http)
lockstep_fuzzer(rules SOURCES rules.c LINK lockstep_access lockstep_fsm CORPUS corpus/rules)
lockstep_fuzzer(config SOURCES config.c LINK lockstep_node CORPUS corpus/config)

# These drive what unit tests drive, by the same means.
foreach(target fuzz_client fuzz_node fuzz_storage)
    lockstep_link_into("${CMAKE_BINARY_DIR}/include/${target}" "${CMAKE_SOURCE_DIR}/tests/unit")
endforeach()
lockstep_fuzzer(client SOURCES client.c hostile.c choose.c ../unit/client/world.c
    LINK lockstep_client lockstep_protocol PkgConfig::cmocka CORPUS corpus/client)
lockstep_fuzzer(node SOURCES node.c choose.c ../unit/node/test_core_harness.c
    LINK lockstep_core PkgConfig::cmocka CORPUS corpus/node)
lockstep_fuzzer(restore SOURCES restore.c LINK lockstep_fsm lockstep_protocol PkgConfig::lz4 PkgConfig::xxhash
    CORPUS corpus/restore)
lockstep_fuzzer(relayed SOURCES relayed.c LINK relay_fixture CORPUS corpus/relayed)
lockstep_fuzzer(wire SOURCES wire.c LINK lockstep_replica lockstep_protocol PkgConfig::raft CORPUS corpus/wire)
lockstep_fuzzer(storage SOURCES storage.c
    LINK lockstep_test_disk lockstep_protocol PkgConfig::xxhash CORPUS corpus/storage)

# All of them, for a build of nothing else.
add_custom_target(fuzz_targets DEPENDS fuzz_certificate
    fuzz_handshake fuzz_http fuzz_rules fuzz_relayed
    fuzz_message fuzz_entry fuzz_config fuzz_client fuzz_node fuzz_restore fuzz_wire fuzz_storage)

# In a fuzz build: each target for a few seconds, from a copy of its corpus.
if(LOCKSTEP_FUZZ)
    lockstep_command_test(fuzz_brief
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" --build "${CMAKE_BINARY_DIR}" --no-build --seconds 5 --jobs 2
        LABELS fuzz TIMEOUT 180)
    set_tests_properties(fuzz_brief PROPERTIES RUN_SERIAL ON)
endif()
