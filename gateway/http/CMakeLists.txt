# lockstep-http: an HTTP server that is a client of a node. http_server.h shows the parts.
lockstep_library(lockstep_http
    SOURCES http_connection.c http_request.c http_server.c routes.c upstream.c
            resources/health.c resources/scrape.c
    PUBLIC_LINK lockstep_protocol lockstep_stream lockstep_text
    PRIVATE_LINK PkgConfig::microhttpd PkgConfig::jansson)

lockstep_executable(lockstep-http SOURCES http_arguments.c http_main.c LINK lockstep_http INSTALL)
target_compile_definitions(lockstep-http PRIVATE "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")
lockstep_installs_printed(lockstep-http man "${CMAKE_INSTALL_MANDIR}/man8" lockstep-http.8)
