# What several kinds of tests share: that which knows nothing of Lockstep, and what simulates a replica's surroundings.
lockstep_library(lockstep_test_tools SOURCES arguments.c random.c)
lockstep_library(lockstep_test_disk
    SOURCES simulated_disk.c simulated_disk_contents.c simulated_disk_faults.c simulated_disk_jobs.c
    PUBLIC_LINK lockstep_test_tools lockstep_storage lockstep_protocol)
lockstep_library(lockstep_test_support SOURCES simulated_frames.c PUBLIC_LINK lockstep_test_disk lockstep_peers)
