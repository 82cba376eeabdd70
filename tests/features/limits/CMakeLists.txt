# One step beyond the limits of docs/limits.md, with real nodes. tests/system/refusals.sh and
# limits.sh have the limits that the command line can reach.
lockstep_executable(limits_window SOURCES library_window.c LINK liblockstep PkgConfig::uv)

set(here "${CMAKE_CURRENT_SOURCE_DIR}")
foreach(part message node state replication)
    lockstep_command_test(limits_${part} COMMAND "${here}/${part}_limits.py" LABELS system TIMEOUT 300)
endforeach()

# For the release build. All locks need 4 GiB of memory and 2 GiB of disk.
foreach(story all_sessions all_locks holds)
    lockstep_command_test(limits_${story}_long
        COMMAND "${here}/state_limits.py" ${story} LABELS long TIMEOUT 3600)
endforeach()
