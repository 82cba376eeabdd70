# The lock state machine: pure, so neither libuv nor libraft, no clock and no randomness can be reached from here.
lockstep_library(lockstep_fsm PURE
    SOURCES
        access_change.c
        access_image.c
        admin.c
        answer.c
        apply.c
        change.c
        command_fields.c
        crowd.c
        digest.c
        effects.c
        ending.c
        entry.c
        expiry.c
        fsm.c
        hand_on.c
        history.c
        identity.c
        image.c
        invariants.c
        levels.c
        lock.c
        objects.c
        observer.c
        pool.c
        query.c
        quota.c
        restore.c
        restore_link.c
        restore_object.c
        session.c
        size.c
        snapshot.c
        succession.c
        timer.c
        tree.c
        upgrade.c
        waiter.c
    PUBLIC_LINK lockstep_protocol
    PRIVATE_LINK PkgConfig::xxhash PkgConfig::lz4 PkgConfig::msgpack)
