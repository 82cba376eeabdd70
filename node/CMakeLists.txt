# The daemon: creates the parts of a node (the folders below) and runs their loop. Each folder depends only on those
# after it: recovery > core, settings > replica > peers > sockets, storage > base.

set(notify_link "")
if(LOCKSTEP_HAVE_SYSTEMD)
    set(notify_link PkgConfig::systemd)
endif()

lockstep_library(lockstep_node
    SOURCES certificates.c http_child.c loop.c node.c node_measure.c node_relay.c node_rings.c node_seams.c node_stop.c
    PUBLIC_LINK lockstep_core lockstep_settings lockstep_replica lockstep_peers lockstep_sockets PkgConfig::uv
    PRIVATE_LINK PkgConfig::uring ${notify_link})
target_compile_definitions(lockstep_node PRIVATE "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")
# The day of the build, in Unix seconds: no right wall clock is earlier (formation O3).
string(TIMESTAMP built "%s" UTC)
math(EXPR built "${built} / 86400 * 86400")
target_compile_definitions(lockstep_node PRIVATE "LOCKSTEP_BUILT=UINT64_C(${built})")
if(LOCKSTEP_HAVE_SYSTEMD)
    target_compile_definitions(lockstep_node PRIVATE LOCKSTEP_HAVE_SYSTEMD)
endif()

lockstep_executable(lockstepd SOURCES main.c LINK lockstep_node lockstep_recovery INSTALL)
set_target_properties(lockstepd PROPERTIES LOCKSTEP_LTO ON)
target_compile_definitions(lockstepd PRIVATE "LOCKSTEP_VERSION=\"${PROJECT_VERSION}\"")

# deploy/lockstepd.service, messages and the alert rules name these pages.
install(FILES "${PROJECT_SOURCE_DIR}/docs/operations.md" "${PROJECT_SOURCE_DIR}/docs/settings.md"
    "${PROJECT_SOURCE_DIR}/docs/messages.md" "${PROJECT_SOURCE_DIR}/docs/monitoring.md"
    DESTINATION "${CMAKE_INSTALL_DOCDIR}")

lockstep_installs_printed(lockstepd man "${CMAKE_INSTALL_MANDIR}/man8" lockstepd.8)
lockstep_installs_printed(lockstepd man-conf "${CMAKE_INSTALL_MANDIR}/man5" lockstepd.conf.5)
lockstep_installs_printed(lockstepd bash "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" lockstepd)
lockstep_installs_printed(lockstepd zsh "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" _lockstepd)
