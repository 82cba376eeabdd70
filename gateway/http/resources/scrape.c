/* GET /metrics: the node's text, unchanged. */
#include "gateway/http/routes.h"
#include "gateway/http/upstream.h"

static void respond(struct http_request *request, const struct proto_metrics_reply *report)
{
    http_respond(request, HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", report->text);
}

void scrape_get(struct http_request *request)
{
    upstream_report(request, respond);
}
