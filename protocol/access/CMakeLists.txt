# Access rules and passwords, as the nodes, the library and the command line read them.
lockstep_library(lockstep_access
    SOURCES password.c access_rules.c rules_parse.c
    PUBLIC_LINK lockstep_protocol lockstep_text
    PRIVATE_LINK lockstep_openssl)
