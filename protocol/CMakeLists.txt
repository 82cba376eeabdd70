# Bytes <-> messages. No I/O, no clock.
lockstep_library(lockstep_protocol PURE
    SOURCES cursor.c decode.c encode.c fields.c frame.c hello.c id_ranges.c keys.c operations.c
            quotas.c reply_fields.c request_fields.c status.c validate.c
    PUBLIC_LINK lockstep_common
    PRIVATE_LINK PkgConfig::msgpack PkgConfig::lz4)
