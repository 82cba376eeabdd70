# The programs of client/c/examples, with real nodes and a real database.
set(here "${CMAKE_CURRENT_SOURCE_DIR}")
lockstep_command_test(examples_service COMMAND "${here}/service.py" LABELS system TIMEOUT 120)
lockstep_command_test(examples_postgresql COMMAND "${here}/postgresql.py" LABELS system TIMEOUT 120)
lockstep_command_test(examples_transfer COMMAND "${here}/transfer.py" LABELS system TIMEOUT 120)
