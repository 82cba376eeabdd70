# What releases wrote, and what was written for them, keeps working. See docs/testing.md.
lockstep_library(lockstep_released_entries SOURCES released_entries.c PUBLIC_LINK lockstep_protocol)
lockstep_test(compat_entries SOURCES entries_test.c LINK lockstep_fsm lockstep_released_entries)
# library.py compiles these with the released header. With the current one they compile as well.
lockstep_executable(compat_api SOURCES api.c api_async.c api_expect.c LINK liblockstep PkgConfig::uv)
lockstep_executable(compat_api_added SOURCES api_added.c api_expect.c LINK liblockstep PkgConfig::uv)

set(compat "${CMAKE_CURRENT_SOURCE_DIR}")
lockstep_command_test(compat_data COMMAND "${compat}/data.py" LABELS system smoke)

# Released programs have no sanitizers, and cannot be linked to a library that has them.
if(LOCKSTEP_ASAN OR LOCKSTEP_TSAN OR LOCKSTEP_FUZZ OR LOCKSTEP_COVERAGE)
    return()
endif()

# The other tests run released programs, which the first one builds.
lockstep_command_test(compat_released
    COMMAND "${compat}/released" "${CMAKE_BINARY_DIR}" LABELS compat TIMEOUT 900)
set_tests_properties(compat_released PROPERTIES FIXTURES_SETUP released)
function(compat_test name)
    lockstep_command_test(${name} COMMAND ${ARGN} LABELS compat TIMEOUT 240)
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED released)
endfunction()
compat_test(compat_fresh_data "${compat}/data.py" --fresh)
compat_test(compat_library "${compat}/library.py")
compat_test(compat_cli "${compat}/cli.py")
compat_test(compat_outputs "${compat}/outputs.py")
compat_test(compat_daemon "${compat}/daemon.py")
compat_test(compat_upgrade "${compat}/upgrade.py")
