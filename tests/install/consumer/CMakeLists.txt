# A stranger's project: the examples of client/c/examples, built against an installed Lockstep.
cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES C)

# A later version does not exist yet. What was written for an earlier one keeps building.
find_package(lockstep 0.99 QUIET)
if(lockstep_FOUND)
    message(FATAL_ERROR "version ${lockstep_VERSION} passes for 0.99")
endif()
find_package(lockstep 0.2 REQUIRED)
find_package(lockstep 0.1 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(uv REQUIRED IMPORTED_TARGET libuv)

foreach(example blocking service)
    add_executable(${example} "${EXAMPLES}/${example}.c")
    target_link_libraries(${example} PRIVATE Lockstep::lockstep PkgConfig::uv)
    add_executable(${example}_static "${EXAMPLES}/${example}.c")
    target_link_libraries(${example}_static PRIVATE Lockstep::lockstep_static PkgConfig::uv)
endforeach()
