# The part of a node between its sockets and the replica (core.h). Of the replica it sees the header only.
lockstep_library(lockstep_core
    SOURCES
        counting.c node_metrics.c
        admission_spare.c pairing.c relay.c relay_follower.c relay_leader.c relay_message.c
        core.c core_check.c core_connection.c core_log.c core_machine.c core_table.c
        admission.c admission_authenticate.c admission_limit.c admission_route.c admission_state.c
        admission_access.c admission_authorise.c admission_rate.c audit.c caller.c flood.c scheduler.c
        replies.c clock.c cluster_backup.c cluster_change.c cluster_status.c dispatch.c formation.c greeting.c proposer.c reads.c request.c
    PUBLIC_LINK lockstep_access lockstep_base lockstep_metrics lockstep_protocol lockstep_fsm
    PRIVATE_LINK PkgConfig::crypto
    SEES ../replica/replica.h ../peers/link.h ../storage/disk.h)
