# TCP connections on a libuv loop, plain or with TLS 1.3: for clients, peers and the library.
lockstep_library(lockstep_stream
    SOURCES acceptor.c client_hello.c dialer.c node_uri.c pending.c socket_ring.c stream.c
            stream_batch.c stream_handshake.c stream_pending.c stream_worker.c
            tls_certificate.c tls_credentials.c tls_session.c
    PUBLIC_LINK lockstep_common lockstep_openssl PkgConfig::uv
    PRIVATE_LINK PkgConfig::xxhash pthread ${CMAKE_DL_LIBS})
if(uring_FOUND)
    target_compile_definitions(lockstep_stream PRIVATE LOCKSTEP_HAVE_URING)
    target_include_directories(lockstep_stream SYSTEM PRIVATE ${uring_INCLUDE_DIRS})
endif()
