/* GET /livez, /readyz and /leader: 200, or 503 with the reason. The node decides. */
#include "gateway/http/routes.h"
#include "gateway/http/upstream.h"

static void respond(struct http_request *request, bool healthy, const char *verdict,
                    struct proto_bytes reason)
{
    static const uint8_t ok[] = {'o', 'k', '\n'};
    if (healthy) {
        http_respond(request, HTTP_OK, "text/plain; charset=utf-8",
                     (struct proto_bytes){ok, sizeof(ok)});
    } else if (reason.size == 0) {
        http_respond_problem(request, HTTP_UNAVAILABLE, "%s", verdict);
    } else {
        http_respond_problem(request, HTTP_UNAVAILABLE, "%s: %.*s", verdict, (int)reason.size,
                             (const char *)reason.data);
    }
}

static void respond_live(struct http_request *request, const struct proto_metrics_reply *report)
{
    respond(request, report->live, "not live", report->detail);
}

static void respond_ready(struct http_request *request, const struct proto_metrics_reply *report)
{
    respond(request, report->ready, "not ready", report->detail);
}

static void respond_leader(struct http_request *request, const struct proto_metrics_reply *report)
{
    respond(request, report->leads, "not the leader", report->detail);
}

void health_get_live(struct http_request *request)
{
    upstream_report(request, respond_live);
}

void health_get_ready(struct http_request *request)
{
    upstream_report(request, respond_ready);
}

void health_get_leader(struct http_request *request)
{
    upstream_report(request, respond_leader);
}
