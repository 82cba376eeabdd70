# Real processes under faults: the load and the judge are programs, the nemesis is tests/torture/run. See README.md here.
add_subdirectory(load)
add_subdirectory(judge)

# Preloaded into nodes and clients, also into those with the sanitizers: so they are built without them, and their names
# are seen.
foreach(faults disk_faults clock_faults)
    set(target torture_${faults})
    add_library(${target} MODULE nemesis/${faults}.c)
    lockstep_compile(${target})
    lockstep_gnu_source(${target})
    target_compile_options(${target} PRIVATE -fno-sanitize=all)
    target_link_options(${target} PRIVATE -fno-sanitize=all)
    target_link_libraries(${target} PRIVATE ${CMAKE_DL_LIBS})
    set_target_properties(${target} PROPERTIES
        PREFIX "" C_VISIBILITY_PRESET default LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
endforeach()

find_package(Python3 REQUIRED COMPONENTS Interpreter)
lockstep_command_test(torture_partitions
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/nemesis/test_partitions.py" LABELS unit)
lockstep_command_test(torture_heal
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/nemesis/test_heal.py" LABELS unit)
lockstep_command_test(torture_histories
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/nemesis/test_histories.py" $<TARGET_FILE:torture_judge> LABELS unit)
lockstep_command_test(torture_plants
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/nemesis/test_plants.py" "${CMAKE_BINARY_DIR}/bin"
    LABELS torture TIMEOUT 300)
# All faults, composed, for as long as two minutes allow with the healing and judging that follow.
lockstep_command_test(torture_brief
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" --seconds 90 --bin "${CMAKE_BINARY_DIR}/bin" LABELS torture TIMEOUT 400)
