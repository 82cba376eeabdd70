/* One HTTP request, as a resource sees it. The resource answers it exactly once: either at once, or
 * later, after http_request_defer(). After the answer, the request is no longer the resource's. */
#ifndef LOCKSTEP_GATEWAY_HTTP_HTTP_REQUEST_H
#define LOCKSTEP_GATEWAY_HTTP_HTTP_REQUEST_H

#include "common/buffer.h"
#include "protocol/message.h"

struct http_request;
struct upstream;

enum http_status {
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_NOT_FOUND = 404,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_REQUEST_TIMEOUT = 408,
    HTTP_CONTENT_TOO_LARGE = 413,
    HTTP_URI_TOO_LONG = 414,
    HTTP_HEADERS_TOO_LARGE = 431,
    HTTP_UNAVAILABLE = 503,
};

struct upstream *http_request_upstream(const struct http_request *request);

/* The answer comes later. If the connection ends first, `cancel` is called instead. */
void http_request_defer(struct http_request *request, void (*cancel)(void *ctx), void *ctx);

/* `body` is copied. */
void http_respond(struct http_request *request, enum http_status status, const char *content_type,
                  struct proto_bytes body);
/* An error in the format of RFC 9457. The detail names the cause and what is allowed. It is cut off
 * after 511 bytes. */
void http_respond_problem(struct http_request *request, enum http_status status, const char *format,
                          ...) __attribute__((format(printf, 3, 4)));

#endif
