# A new cluster from what is left of an old one: `lockstepd restore` and `lockstepd recover`.
lockstep_library(lockstep_recovery
    SOURCES arguments.c backup_source.c former_state.c member_probe.c new_directory.c old_cluster.c owner.c
        recovery.c replacement.c report.c state_stream.c
    PUBLIC_LINK lockstep_core lockstep_settings lockstep_replica lockstep_storage lockstep_fsm
    PRIVATE_LINK lockstep_peers lockstep_stream PkgConfig::uv)
