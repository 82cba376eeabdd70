# What every part of a node may use: the logger, types of time, addresses, checksums, exit codes.
lockstep_library(lockstep_base
    SOURCES address.c audit_file.c crc32c.c logger.c memory_limit.c random_id.c slice.c temporary.c
    PUBLIC_LINK lockstep_protocol lockstep_text)
