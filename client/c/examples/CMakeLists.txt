# The examples as this build's programs; tests/install builds them as strangers do. Not installed.
lockstep_executable(lockstep_example_blocking SOURCES blocking.c LINK liblockstep)
lockstep_executable(lockstep_example_transfer SOURCES transfer.c LINK liblockstep)
lockstep_executable(lockstep_example_service SOURCES service.c LINK liblockstep PkgConfig::uv)
pkg_search_module(pq QUIET IMPORTED_TARGET libpq)
if(pq_FOUND)
    lockstep_executable(lockstep_example_worker SOURCES worker.c LINK liblockstep PkgConfig::pq)
endif()
