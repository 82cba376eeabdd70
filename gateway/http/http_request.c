/* The life of a request: checks, route, and response (http_request.h).
 *
 * libmicrohttpd calls http_request_handle() with the headers, with each part of the body, at the
 * end of the request, and once more after a deferred answer. */
#include "gateway/http/http_request.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "gateway/http/http_internal.h"
#include "gateway/http/routes.h"

enum { DETAIL_BYTES = 512 };

static const char too_large[] = "the body may have at most 16384 bytes";
_Static_assert(HTTP_BODY_BYTES_MAX == 16384, "the message names the limit");

struct http_request {
    struct http_server *server;
    struct MHD_Connection *parser;
    size_t body_size;
    bool is_deferred;          /* or was */
    void (*cancel)(void *ctx); /* set while it waits for its resource */
    void *cancel_ctx;
    struct MHD_Response *response;
    enum http_status status;
};

struct upstream *http_request_upstream(const struct http_request *request)
{
    return request->server->upstream;
}

/* ---- waiting ---- */

void http_request_defer(struct http_request *request, void (*cancel)(void *ctx), void *ctx)
{
    LOCKSTEP_ASSERT(!request->is_deferred && request->response == NULL && cancel != NULL);
    request->is_deferred = true;
    request->cancel = cancel;
    request->cancel_ctx = ctx;
    MHD_suspend_connection(request->parser);
}

bool http_request_waits(const struct http_request *request)
{
    return request->cancel != NULL;
}

static void resume(struct http_request *request)
{
    request->cancel = NULL;
    MHD_resume_connection(request->parser);
    http_server_wake(request->server);
}

void http_request_abandon(struct http_request *request)
{
    if (http_request_waits(request)) {
        request->cancel(request->cancel_ctx);
        resume(request);
    }
}

/* ---- responses ---- */

static void add_header(struct http_request *request, const char *name, const char *value)
{
    enum MHD_Result added = MHD_add_response_header(request->response, name, value);
    LOCKSTEP_ASSERT(added == MHD_YES);
}

void http_respond(struct http_request *request, enum http_status status, const char *content_type,
                  struct proto_bytes body)
{
    LOCKSTEP_ASSERT(request->response == NULL);
    request->status = status;
    request->response = MHD_create_response_from_buffer(body.size, (void *)(uintptr_t)body.data,
                                                        MHD_RESPMEM_MUST_COPY);
    LOCKSTEP_ASSERT(request->response != NULL);
    add_header(request, "Content-Type", content_type);
    add_header(request, "Cache-Control", "no-store");
    add_header(request, "X-Content-Type-Options", "nosniff");
    if (http_request_waits(request)) {
        resume(request);
    }
}

size_t http_problem_format(unsigned status, const char *detail, char out[HTTP_PROBLEM_BYTES_MAX])
{
    json_t *problem = json_pack("{s:s, s:i, s:s}", "title", MHD_get_reason_phrase_for(status),
                                "status", (int)status, "detail", detail);
    size_t size = json_dumpb(problem, out, HTTP_PROBLEM_BYTES_MAX, JSON_COMPACT);
    json_decref(problem);
    LOCKSTEP_ASSERT(size > 0 && size < HTTP_PROBLEM_BYTES_MAX);
    out[size] = '\n';
    return size + 1;
}

void http_respond_problem(struct http_request *request, enum http_status status, const char *format,
                          ...)
{
    char detail[DETAIL_BYTES];
    char body[HTTP_PROBLEM_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof(detail), format, arguments);
    va_end(arguments);
    for (char *at = detail; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?'; /* it may quote any bytes */
        }
    }
    size_t size = http_problem_format(status, detail, body);
    http_respond(request, status, "application/problem+json",
                 (struct proto_bytes){(const uint8_t *)body, (uint32_t)size});
}

/* ---- checks ---- */

struct headers {
    unsigned hosts;
    unsigned framings; /* Content-Length and Transfer-Encoding */
    unsigned long long content_length;
    const char *mistake;
};

static bool consists_of(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

/* libmicrohttpd accepts requests whose end a proxy may see elsewhere. */
static enum MHD_Result check_header(void *ctx, enum MHD_ValueKind kind, const char *name,
                                    const char *value)
{
    static const char token[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "!#$%&'*+-.^_`|~";
    struct headers *headers = ctx;
    (void)kind;
    if (value == NULL || !consists_of(name, token)) {
        headers->mistake = "the name of a header is empty or has an invalid character";
    } else if (strcasecmp(name, "Host") == 0 && ++headers->hosts > 1) {
        headers->mistake = "only one Host header is allowed";
    } else if (strcasecmp(name, "Content-Length") == 0) {
        headers->framings++;
        headers->content_length = strtoull(value, NULL, 10);
        if (!consists_of(value, "0123456789")) {
            headers->mistake = "Content-Length must be a number";
        }
    } else if (strcasecmp(name, "Transfer-Encoding") == 0) {
        headers->framings++;
        if (strcasecmp(value, "chunked") != 0) {
            headers->mistake = "the only allowed Transfer-Encoding is chunked";
        }
    }
    if (headers->framings > 1) {
        headers->mistake = "only one Content-Length or Transfer-Encoding header is allowed";
    }
    return MHD_YES;
}

/* Answers a request that is wrong. libmicrohttpd then closes without reading the body. */
static void check_head(struct http_request *request, const char *path, const char *version)
{
    struct headers headers = {0};
    (void)MHD_get_connection_values(request->parser, MHD_HEADER_KIND, check_header, &headers);
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(request->parser, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    if (info != NULL && info->header_size > HTTP_HEADER_BYTES_MAX) {
        bool by_path = strlen(path) > HTTP_HEADER_BYTES_MAX / 2;
        http_respond_problem(request, by_path ? HTTP_URI_TOO_LONG : HTTP_HEADERS_TOO_LARGE,
                             "the request line and the headers may have at most %d bytes",
                             HTTP_HEADER_BYTES_MAX);
    } else if (headers.mistake != NULL) {
        http_respond_problem(request, HTTP_BAD_REQUEST, "%s", headers.mistake);
    } else if (headers.hosts == 0 && strcmp(version, MHD_HTTP_VERSION_1_0) != 0) {
        http_respond_problem(request, HTTP_BAD_REQUEST, "HTTP/1.1 needs a Host header");
    } else if (headers.content_length > HTTP_BODY_BYTES_MAX) {
        http_respond_problem(request, HTTP_CONTENT_TOO_LARGE, "%s", too_large);
    }
}

/* %00 would cut the path short, so that "/livez%00x" would find /livez. */
size_t http_request_unescape(void *ctx, struct MHD_Connection *parser, char *text)
{
    (void)ctx;
    (void)parser;
    return strstr(text, "%00") != NULL ? strlen(text) : MHD_http_unescape(text);
}

/* ---- calls from libmicrohttpd ---- */

static void dispatch(struct http_request *request, const char *method, const char *target)
{
    char list[ROUTES_LIST_BYTES];
    const struct route *route = routes_find(method, target);
    if (route != NULL) {
        route->handle(request);
    } else if (routes_list_methods(target, list)) {
        http_respond_problem(request, HTTP_METHOD_NOT_ALLOWED, "this path allows %s", list);
        add_header(request, "Allow", list);
    } else {
        routes_list_paths(list);
        http_respond_problem(request, HTTP_NOT_FOUND, "unknown path; the paths are %s", list);
    }
    LOCKSTEP_ASSERT(request->response != NULL || request->is_deferred);
}

enum MHD_Result http_request_handle(void *ctx, struct MHD_Connection *parser, const char *path,
                                    const char *method, const char *version, const char *body,
                                    size_t *body_size, void **request_ctx)
{
    struct http_request *request = *request_ctx;
    (void)body; /* no resource takes one */
    if (request == NULL) {
        request = malloc(sizeof(*request));
        LOCKSTEP_ASSERT(request != NULL);
        *request = (struct http_request){.server = ctx, .parser = parser};
        *request_ctx = request;
        check_head(request, path, version);
        if (request->response == NULL) {
            return MHD_YES;
        }
    } else if (*body_size > 0) {
        request->body_size += *body_size;
        *body_size = 0;
        if (request->body_size > HTTP_BODY_BYTES_MAX) {
            http_connection_reject(parser, HTTP_CONTENT_TOO_LARGE, too_large);
            return MHD_NO;
        }
        return MHD_YES;
    }
    if (!request->is_deferred) {
        if (!http_connection_begin_answer(parser, request)) {
            return MHD_NO;
        }
        if (request->response == NULL) {
            dispatch(request, method, path);
        }
    }
    if (request->response == NULL) {
        return http_request_waits(request) ? MHD_YES : MHD_NO;
    }
    return MHD_queue_response(parser, request->status, request->response);
}

void http_request_completed(void *ctx, struct MHD_Connection *parser, void **request_ctx,
                            enum MHD_RequestTerminationCode code)
{
    struct http_request *request = *request_ctx;
    (void)ctx;
    (void)code;
    if (request == NULL) {
        return;
    }
    LOCKSTEP_ASSERT(!http_request_waits(request));
    http_connection_end_answer(parser);
    if (request->response != NULL) {
        MHD_destroy_response(request->response);
    }
    free(request);
    *request_ctx = NULL;
}
