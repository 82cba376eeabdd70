# The log, the metadata, the snapshots and the real disk. Nothing of raft.
find_package(Threads REQUIRED)

lockstep_library(lockstep_storage
    SOURCES
        backup_label.c
        disk_posix.c
        disk_real.c
        disk_ring.c
        disk_thread.c
        folder.c
        log.c
        log_discard.c
        log_format.c
        log_prepare.c
        log_read.c
        log_recover.c
        log_table.c
        log_watermark.c
        log_write.c
        metadata.c
        snapshot_file.c
        snapshots.c
        snapshots_format.c
        snapshots_read.c
        snapshots_write.c
    PUBLIC_LINK lockstep_base lockstep_protocol PkgConfig::uv
    PRIVATE_LINK PkgConfig::uring PkgConfig::xxhash Threads::Threads)
