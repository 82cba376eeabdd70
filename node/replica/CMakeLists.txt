# Raft above the log, the snapshots and the streams to the peers. Only this folder links libraft and includes <raft.h>.
lockstep_library(lockstep_replica
    SOURCES
        configuration.c
        replica.c
        replica_addresses.c
        replica_apply.c
        replica_backup.c
        replica_current.c
        replica_ending.c
        replica_facts.c
        replica_formation.c
        replica_identity.c
        replica_members.c
        replica_pace.c
        replica_read.c
        replica_replace.c
        replica_receive.c
        replica_rivals.c
        replica_send.c
        replica_snapshot_install.c
        replica_snapshot_send.c
        replica_snapshot_take.c
        replica_start.c
        replica_status.c
        replica_timeout.c
        replica_watch.c
        wire.c
        wire_configuration.c
        wire_notice.c
    PUBLIC_LINK lockstep_protocol lockstep_storage lockstep_peers PkgConfig::raft
    PRIVATE_LINK PkgConfig::xxhash)
