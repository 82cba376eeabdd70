# liblockstep. core/ decides; io/ gives it sockets and a clock on a libuv loop; api/ has the public functions.
lockstep_library(lockstep_client
    SOURCES
        api/access_api.c
        api/async_api.c
        api/backup.c
        api/blocking_api.c
        api/candidate.c
        api/operation.c
        api/survey.c
        api/version.c
        io/cancel.c
        io/client_identity.c
        io/driver.c
        io/greetings.c
        io/held.c
        io/link.c
        io/probe.c
        io/shared_batch.c
        io/steady_clock.c
    INCLUDE include
    PUBLIC_LINK lockstep_access lockstep_client_core lockstep_forks lockstep_protocol lockstep_stream PkgConfig::uv pthread)
set_source_files_properties(api/version.c PROPERTIES COMPILE_DEFINITIONS "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")

lockstep_public_library(
    PARTS lockstep_access lockstep_client lockstep_client_core lockstep_client_endpoints lockstep_common
        lockstep_forks lockstep_openssl lockstep_protocol lockstep_stream lockstep_text
    HEADER include/lockstep.h NEEDS uv lz4)
# The guide that the header names, the page with its proofs, and the examples that the guide begins with.
install(FILES "${PROJECT_SOURCE_DIR}/docs/client.md" "${PROJECT_SOURCE_DIR}/docs/protocol.md" DESTINATION "${CMAKE_INSTALL_DOCDIR}")
install(FILES "${PROJECT_SOURCE_DIR}/docs/pictures/lease.svg" DESTINATION "${CMAKE_INSTALL_DOCDIR}/pictures")
install(FILES "${PROJECT_SOURCE_DIR}/protocol/vectors.md" DESTINATION "${CMAKE_INSTALL_DOCDIR}")
install(FILES examples/blocking.c examples/service.c examples/transfer.c examples/worker.c examples/cron_job.sh
    DESTINATION "${CMAKE_INSTALL_DOCDIR}/examples")
