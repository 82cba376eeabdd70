set(message render.c render_reply.c render_request.c support.c wire.c)

# Programs that count what the heap gives.
function(counts_allocations name)
    target_link_options(test_${name} PRIVATE -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc)
endfunction()

lockstep_test(protocol_buffer SOURCES buffer_test.c allocations.c LINK lockstep_protocol)
counts_allocations(protocol_buffer)
lockstep_test(protocol_cursor SOURCES cursor_test.c support.c wire.c LINK lockstep_protocol)
lockstep_test(protocol_frame SOURCES frame_test.c allocations.c support.c wire.c LINK lockstep_protocol)
counts_allocations(protocol_frame)
lockstep_test(protocol_roundtrip SOURCES roundtrip_test.c arbitrary.c ${message} LINK lockstep_protocol TIMEOUT 300)
lockstep_test(protocol_bounds SOURCES bounds_test.c support.c wire.c LINK lockstep_protocol)
lockstep_test(protocol_totality SOURCES totality_test.c allocations.c arbitrary.c ${message} LINK lockstep_protocol
    TIMEOUT 300)
counts_allocations(protocol_totality)
lockstep_test(protocol_versions SOURCES versions_test.c support.c wire.c LINK lockstep_protocol)
lockstep_test(protocol_text SOURCES text_test.c LINK lockstep_text)
lockstep_test(protocol_utf8 SOURCES utf8_test.c LINK lockstep_common)
lockstep_test(protocol_man_page SOURCES man_page_test.c LINK lockstep_text)
lockstep_test(protocol_tables SOURCES tables_test.c support.c LINK lockstep_protocol)
lockstep_test(protocol_docs SOURCES docs_test.c docs.c docs_tables.c ${message} LINK lockstep_protocol)
