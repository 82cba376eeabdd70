# The command line. Uses what liblockstep offers to anybody, and reads values as the nodes do.
lockstep_library(lockstep_cli_processes SOURCES lock/process_cgroup.c lock/process_scan.c lock/process_tree.c)
lockstep_executable(lockstep INSTALL
    SOURCES
        common.c
        details.c
        handles.c
        interrupt.c
        lockstep_main.c
        manual.c
        output.c
        show.c
        values.c
        wanted.c
        admin/access_command.c
        admin/access_diff.c
        admin/access_show.c
        admin/admin_commands.c
        admin/authority.c
        admin/backup_file.c
        admin/backup_target.c
        admin/certificates_command.c
        admin/change_members.c
        admin/cluster.c
        admin/show_cluster.c
        lock/command.c
        lock/environment.c
        lock/guard.c
        lock/lock_command.c
        lock/waiting.c
    LINK liblockstep lockstep_access lockstep_client_endpoints lockstep_cli_processes lockstep_openssl PkgConfig::jansson PkgConfig::uv)
lockstep_installs_printed(lockstep man "${CMAKE_INSTALL_MANDIR}/man1" lockstep.1)
lockstep_installs_printed(lockstep bash "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" lockstep)
lockstep_installs_printed(lockstep zsh "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" _lockstep)
