# The part of a node between its sockets and the replica (core.h). Of the replica it sees the header only.
lockstep_library(lockstep_core
    SOURCES
        audit.c
        clock.c
        core.c
        core_check.c
        core_connection.c
        core_log.c
        core_machine.c
        core_table.c
        counting.c
        dispatch.c
        formation.c
        formation_entry.c
        greeting.c
        intake.c
        pairing.c
        proposer.c
        replies.c
        request.c
        request_end.c
        admission/admission.c
        admission/admission_access.c
        admission/admission_authenticate.c
        admission/admission_authorise.c
        admission/admission_limit.c
        admission/admission_rate.c
        admission/admission_route.c
        admission/admission_spare.c
        admission/admission_state.c
        admission/caller.c
        admission/flood.c
        admission/scheduler.c
        queries/addresses.c
        queries/cluster_backup.c
        queries/cluster_change.c
        queries/cluster_status.c
        queries/node_metrics.c
        queries/reads.c
        relay/relay.c
        relay/relay_follower.c
        relay/relay_leader.c
        relay/relay_link.c
        relay/relay_message.c
    PUBLIC_LINK lockstep_access lockstep_base lockstep_metrics lockstep_protocol lockstep_fsm
    PRIVATE_LINK PkgConfig::crypto
    SEES ../replica/replica.h ../peers/link.h ../storage/disk.h)
