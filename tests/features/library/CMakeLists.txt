# The public functions of liblockstep, with a real node.
lockstep_executable(lockstep_test_keys_and_notes SOURCES keys_and_notes.c LINK liblockstep)
lockstep_command_test(library_keys_and_notes COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/keys_and_notes.py"
    LABELS system TIMEOUT 120)
