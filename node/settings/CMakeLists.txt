# The settings: file, flags, checks, and how they are shown.
lockstep_library(lockstep_settings
    SOURCES config.c config_file.c config_flags.c config_manual.c config_print.c config_value.c
    PUBLIC_LINK lockstep_access lockstep_base lockstep_replica lockstep_protocol
    PRIVATE_LINK PkgConfig::xxhash)
target_compile_definitions(lockstep_settings PRIVATE "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")
