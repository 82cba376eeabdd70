/* The command line of lockstep-http, its --help and its manual page. */
#ifndef LOCKSTEP_GATEWAY_HTTP_HTTP_ARGUMENTS_H
#define LOCKSTEP_GATEWAY_HTTP_HTTP_ARGUMENTS_H

#include "common/text/host_port.h"
#include "gateway/http/http_server.h"

enum http_exit { HTTP_EXIT_OK, HTTP_EXIT_FAILED, HTTP_EXIT_USAGE, HTTP_EXIT_ADDRESS };

struct http_arguments {
    struct host_port listen;
    struct host_port node;
    struct http_limits limits;
    bool supervised;
};

/* Ends the process after --help, --version, --print or a mistake. */
void http_arguments_parse(int argc, char **argv, struct http_arguments *ret_arguments);

#endif
