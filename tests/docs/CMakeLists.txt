# Whether the pages say what the code does, and whether the README's commands work.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

lockstep_command_test(docs
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/docs.py" --bin "$<TARGET_FILE_DIR:lockstepd>"
        --cc "${CMAKE_C_COMPILER}"
    LABELS tidy TIMEOUT 300)
lockstep_command_test(readme_tour
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/tour" "$<TARGET_FILE_DIR:lockstepd>"
    LABELS system smoke TIMEOUT 120)
lockstep_command_test(manual
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/manual.py" "$<TARGET_FILE_DIR:lockstepd>"
    LABELS tidy TIMEOUT 300)
lockstep_command_test(docs_pictures
    COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/page_pictures_test.py"
    LABELS tidy TIMEOUT 60)
