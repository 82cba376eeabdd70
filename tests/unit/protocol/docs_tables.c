/* The tables of docs/protocol.md that the code has. */
#include "docs.h"

#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 2, 3))) static void put(struct proto_buffer *out, const char *format, ...)
{
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    assert_in_range(size, 0, sizeof line - 1);
    assert_true(proto_buffer_append(out, line, (size_t)size));
}

static void put_operations(struct proto_buffer *out)
{
    put(out, "| kind | name | sent by | answered by | since version |\n| ---: | --- | --- | --- | ---: |\n");
#define ANYONE   "anyone"
#define SESSION  "a session"
#define ADMIN    "an administrator"
#define INTERNAL "nodes only: never on the wire"
#define LOG      "log"
#define QUERY    "query"
#define LOCAL    "local"
#define X(kind, enum_name, name, function, sent_by, served_by, since, ...) \
    put(out, "| %d | `%s` | %s | %s | %d |\n", kind, name, sent_by, served_by, since);
    PROTO_OPERATIONS(X)
#undef X
}

static void put_events(struct proto_buffer *out)
{
    put(out, "| kind | name | since version |\n| ---: | --- | ---: |\n");
#define X(kind, enum_name, name, since) put(out, "| %d | `%s` | %d |\n", kind, name, since);
    PROTO_EVENTS(X)
#undef X
}

static void put_statuses(struct proto_buffer *out)
{
    put(out, "| code | name | meaning | outcome | the client | since version |\n| ---: | --- | --- | --- | --- | ---: |\n");
#define DONE               "done"
#define NOT_DONE           "not done"
#define REJECTED           "rejected"
#define UNKNOWN            "unknown"
#define RETURNS            "returns it to its caller"
#define WAITS_THEN_RETRIES "retries after `retry_after_ms`"
#define ASKS_NEXT_LEADER   "retries with the next leader"
#define REOPENS            "reports the session as lost"
#define X(name, code, since, outcome, client, text) \
    put(out, "| %d | `%s` | %s | %s | %s | %d |\n", code, #name, text, outcome, client, since);
    PROTO_STATUSES(X)
#undef X
}

void docs_table(struct proto_buffer *out, const char *name)
{
    if (strcmp(name, "operations") == 0) {
        put_operations(out);
    } else if (strcmp(name, "events") == 0) {
        put_events(out);
    } else if (strcmp(name, "statuses") == 0) {
        put_statuses(out);
    } else {
        fail_msg("there is no table \"%s\"", name);
    }
}
