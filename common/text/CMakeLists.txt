# Values as people write them, for settings, options and environment variables alike; manual pages and completion of options.
lockstep_library(lockstep_text
    SOURCES character.c completion.c duration.c escape.c guess.c host_port.c ini.c man_page.c percent.c
    PUBLIC_LINK lockstep_common)
