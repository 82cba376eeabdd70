# The clients' connections: bytes in, frames out, time limits.
lockstep_library(lockstep_sockets
    SOURCES connection.c connection_read.c connection_write.c listener.c
    PUBLIC_LINK lockstep_base lockstep_protocol lockstep_stream PkgConfig::uv)
