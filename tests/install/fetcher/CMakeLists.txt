# A user's project that builds Lockstep's library from a git repository.
cmake_minimum_required(VERSION 3.25)
project(fetcher LANGUAGES C)

# Names that both projects might use.
file(WRITE "${CMAKE_BINARY_DIR}/modules/Options.cmake" "message(FATAL_ERROR \"the user's module\")")
list(APPEND CMAKE_MODULE_PATH "${CMAKE_BINARY_DIR}/modules")
add_custom_target(installed)
set(LOCKSTEP_REPOSITORY "" CACHE STRING "The git URL")

include(FetchContent)
FetchContent_Declare(lockstep GIT_REPOSITORY "${LOCKSTEP_REPOSITORY}" GIT_TAG main)
FetchContent_MakeAvailable(lockstep)

foreach(library lockstep lockstep_static)
    add_executable(with_${library} "${lockstep_SOURCE_DIR}/client/c/examples/blocking.c")
    target_link_libraries(with_${library} PRIVATE Lockstep::${library})
endforeach()
install(TARGETS with_lockstep_static)
