# Writers that have lost their lock, on real database servers. `long` has the full number of late writes.
set(here "${CMAKE_CURRENT_SOURCE_DIR}")
foreach(storage postgresql mariadb sqlite redis)
    lockstep_command_test(guards_${storage} COMMAND "${here}/late_writes.py" ${storage} 4 LABELS system TIMEOUT 300)
    lockstep_command_test(guards_${storage}_long COMMAND "${here}/late_writes.py" ${storage} 1000 LABELS long TIMEOUT 3600)
endforeach()
