# OpenSSL, loaded at run time. Only its headers are used here, so a direct call does not link.
lockstep_library(lockstep_openssl
    SOURCES tls_library.c
    PRIVATE_LINK lockstep_common lockstep_forks pthread ${CMAKE_DL_LIBS})
target_include_directories(lockstep_openssl SYSTEM PUBLIC ${ssl_INCLUDE_DIRS})
