# The command line. Uses what liblockstep offers to anybody, and reads values as the nodes do.
lockstep_library(lockstep_cli_processes SOURCES process_cgroup.c process_scan.c process_tree.c)
lockstep_executable(lockstep INSTALL
    SOURCES access_command.c access_diff.c access_show.c
        admin_commands.c backup_file.c cluster.c command.c common.c guard.c handles.c interrupt.c lock_command.c
        lockstep_main.c manual.c output.c change_members.c show.c show_cluster.c values.c waiting.c wanted.c
        authority.c certificates_command.c
    LINK liblockstep lockstep_access lockstep_client_endpoints lockstep_cli_processes lockstep_openssl PkgConfig::jansson PkgConfig::uv)
lockstep_installs_printed(lockstep man "${CMAKE_INSTALL_MANDIR}/man1" lockstep.1)
lockstep_installs_printed(lockstep bash "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" lockstep)
lockstep_installs_printed(lockstep zsh "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" _lockstep)
