/* One row per method and path. Dispatch, the answers 404 and 405, --help and the manual page expand
 * it. A new resource is a file in resources/ and its rows. A row for GET also serves HEAD. */
#ifndef LOCKSTEP_GATEWAY_HTTP_ROUTES_H
#define LOCKSTEP_GATEWAY_HTTP_ROUTES_H

#include "gateway/http/http_request.h"

/*    method  path        function           help */
#define ROUTES(X)                                                                               \
    X("GET", "/metrics", scrape_get,        "the node's metrics for Prometheus")                \
    X("GET", "/livez",   health_get_live,   "200 if the node's event loop and disk work")       \
    X("GET", "/readyz",  health_get_ready,  "200 if the node has caught up and knows a leader") \
    X("GET", "/leader",  health_get_leader, "200 if the node is the leader and serves clients")

#define X(method, path, function, help) void function(struct http_request *request);
ROUTES(X)
#undef X

struct route {
    const char *method;
    const char *path;
    void (*handle)(struct http_request *request);
};

enum { ROUTES_LIST_BYTES = 256 };

/* @param target  of the request line, without the query. @return the row, or NULL. */
const struct route *routes_find(const char *method, const char *target);
/* Write a list such as "GET, HEAD". @return false if no row has the target. */
bool routes_list_methods(const char *target, char ret_list[ROUTES_LIST_BYTES]);
void routes_list_paths(char ret_list[ROUTES_LIST_BYTES]);

#endif
