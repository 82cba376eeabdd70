# The lock state machine: pure, so neither libuv nor libraft, no clock and no randomness can be reached from here.
lockstep_library(lockstep_fsm PURE
    SOURCES
        answer.c
        apply.c
        command_fields.c
        effects.c
        entry.c
        fsm.c
        levels.c
        observer.c
        query.c
        size.c
        rules/access_change.c
        rules/admin.c
        rules/ending.c
        rules/expiry.c
        rules/hand_on.c
        rules/lock.c
        rules/min_hold.c
        rules/quota.c
        rules/session.c
        rules/several_keys.c
        rules/succession.c
        rules/upgrade.c
        rules/waiter.c
        snapshot/access_image.c
        snapshot/digest.c
        snapshot/image.c
        snapshot/restore.c
        snapshot/restore_link.c
        snapshot/restore_lock.c
        snapshot/restore_object.c
        snapshot/snapshot.c
        state/ages.c
        state/change.c
        state/closure.c
        state/crowd.c
        state/history.c
        state/identity.c
        state/invariants.c
        state/objects.c
        state/queue.c
        state/timer.c
    PUBLIC_LINK lockstep_protocol
    PRIVATE_LINK PkgConfig::xxhash PkgConfig::lz4 PkgConfig::msgpack)
