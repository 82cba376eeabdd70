/* The connection to the one node whose health and metrics this server shows. It does not use the
 * client library, which would follow the leader.
 *
 * Invariants
 *  U1  At most one question is under way, and its result serves all requests for `fresh_ms`. So the
 *      node's work does not depend on the number of HTTP requests.
 *  U2  A request waits for the node for at most UPSTREAM_TIMEOUT_MS while this process runs. */
#ifndef LOCKSTEP_GATEWAY_HTTP_UPSTREAM_H
#define LOCKSTEP_GATEWAY_HTTP_UPSTREAM_H

#include <uv.h>

#include "common/text/host_port.h"
#include "gateway/http/http_request.h"

enum { UPSTREAM_TIMEOUT_MS = 2000, UPSTREAM_FRESH_MS = 100 };

struct upstream_options {
    int fd;                   /* a connected socket, which the upstream owns; or -1, and then: */
    struct host_port address; /* to connect to, whenever a request needs it */
    uint64_t fresh_ms;
    void (*lost)(const char *why); /* a connection has ended; may be NULL */
};

struct upstream *upstream_create(uv_loop_t *loop, const struct upstream_options *options);
/* After http_server_close(). Run the loop until it ends, then call upstream_free(). */
void upstream_close(struct upstream *upstream);
void upstream_free(struct upstream *upstream);

/* Must answer the request. `report` is valid during the call. */
typedef void (*upstream_report_cb)(struct http_request *request,
                                   const struct proto_metrics_reply *report);
/* Call `respond` with the node's answer to node.metrics, now or later. If there is none, answer the
 * request with 503. */
void upstream_report(struct http_request *request, upstream_report_cb respond);

#endif
