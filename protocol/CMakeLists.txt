# Bytes <-> messages. No I/O, no clock.
lockstep_library(lockstep_protocol PURE
    SOURCES assert.c buffer.c cursor.c decode.c encode.c fields.c frame.c hello.c id_ranges.c operations.c
            quotas.c reply_fields.c request_fields.c status.c validate.c
    PRIVATE_LINK PkgConfig::msgpack PkgConfig::lz4)
