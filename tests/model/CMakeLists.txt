# Random commands against an independent judge of the rules. The simulation asks the same judge.
lockstep_library(lockstep_model_judge SOURCES judge.c judge_acquire.c judge_state.c PUBLIC_LINK lockstep_fsm lockstep_protocol)
lockstep_executable(test_model SOURCES test_model.c LINK lockstep_test_tools lockstep_model_judge lockstep_fsm lockstep_protocol)
lockstep_command_test(model COMMAND test_model --seeds 60 LABELS unit TIMEOUT 120)
lockstep_command_test(model_level_3 COMMAND test_model --level 3 --seeds 40 LABELS unit TIMEOUT 120)
