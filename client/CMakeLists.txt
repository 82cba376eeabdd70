# liblockstep. core/ decides; driver.c and link.c give it a socket and a clock on a libuv loop; blocking_api.c and async_api.c are the
# two ways to call it.
lockstep_library(lockstep_client
    SOURCES access_api.c async_api.c candidate.c backup.c blocking_api.c cancel.c client_identity.c driver.c greetings.c held.c link.c operation.c probe.c process.c steady_clock.c survey.c
            shared_batch.c version.c
    INCLUDE include
    PUBLIC_LINK lockstep_access lockstep_client_core lockstep_protocol lockstep_stream PkgConfig::uv pthread)
set_source_files_properties(version.c PROPERTIES COMPILE_DEFINITIONS "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")

lockstep_public_library(PARTS lockstep_access lockstep_client lockstep_client_core lockstep_client_endpoints lockstep_openssl lockstep_protocol lockstep_stream lockstep_text HEADER include/lockstep.h NEEDS uv lz4)
# The guide that the header names, the page with its proofs, and the examples that the guide begins with.
install(FILES "${PROJECT_SOURCE_DIR}/docs/client.md" "${PROJECT_SOURCE_DIR}/docs/protocol.md" DESTINATION "${CMAKE_INSTALL_DOCDIR}")
install(FILES examples/blocking.c examples/service.c examples/worker.c examples/cron_job.sh
    DESTINATION "${CMAKE_INSTALL_DOCDIR}/examples")
