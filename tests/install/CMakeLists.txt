# Strangers do not build with our sanitizers, so an installation is tried without them only.
if(NOT LOCKSTEP_ASAN AND NOT LOCKSTEP_TSAN AND NOT LOCKSTEP_FUZZ AND NOT LOCKSTEP_COVERAGE)
    lockstep_command_test(install
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install" "${CMAKE_BINARY_DIR}" "${CMAKE_C_COMPILER}"
        LABELS install TIMEOUT 300)
    lockstep_command_test(library_alone
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/library_alone" "${CMAKE_BINARY_DIR}" "${CMAKE_C_COMPILER}"
        LABELS install TIMEOUT 300)
endif()
