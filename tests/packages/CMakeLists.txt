# The packages and the image on fresh Debian systems. docs/testing.md says what these tests need.
if(lockstep_sanitizers OR LOCKSTEP_COVERAGE)
    return()
endif()

function(package_test script suite fixture)
    lockstep_command_test(packages_${script}_${suite}
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${suite} ${ARGN} LABELS long TIMEOUT 3600)
    set_tests_properties(packages_${script}_${suite} PROPERTIES
        FIXTURES_${fixture} packages_${suite} RUN_SERIAL ON)
endfunction()

foreach(suite bookworm trixie)
    package_test(prepare ${suite} SETUP)
    package_test(cluster ${suite} REQUIRED "$<TARGET_FILE:load_check>")
    package_test(out_of_memory ${suite} REQUIRED)
endforeach()
package_test(image trixie REQUIRED)
