/* Looks up the table of routes (routes.h). */
#include "gateway/http/routes.h"

#include <stdio.h>
#include <string.h>

static const struct route routes[] = {
#define X(method, path, function, help) {method, path, function},
    ROUTES(X)
#undef X
};
enum { ROUTES_COUNT = sizeof(routes) / sizeof(routes[0]) };

static bool matches(const struct route *route, const char *target)
{
    static const char scheme[] = "http://"; /* a proxy may send the whole URL */
    if (strncasecmp(target, scheme, strlen(scheme)) == 0) {
        target = strchrnul(target + strlen(scheme), '/');
    }
    return strcmp(route->path, target) == 0;
}

const struct route *routes_find(const char *method, const char *target)
{
    method = strcmp(method, "HEAD") == 0 ? "GET" : method;
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        if (strcmp(routes[i].method, method) == 0 && matches(&routes[i], target)) {
            return &routes[i];
        }
    }
    return NULL;
}

static void append(char list[ROUTES_LIST_BYTES], const char *item)
{
    size_t used = strlen(list);
    (void)snprintf(list + used, ROUTES_LIST_BYTES - used, "%s%s", used > 0 ? ", " : "", item);
}

bool routes_list_methods(const char *target, char ret_list[ROUTES_LIST_BYTES])
{
    ret_list[0] = '\0';
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        if (matches(&routes[i], target)) {
            append(ret_list, strcmp(routes[i].method, "GET") == 0 ? "GET, HEAD" : routes[i].method);
        }
    }
    return ret_list[0] != '\0';
}

void routes_list_paths(char ret_list[ROUTES_LIST_BYTES])
{
    ret_list[0] = '\0';
    for (size_t i = 0; i < ROUTES_COUNT; i++) {
        if (i == 0 || strcmp(routes[i].path, routes[i - 1].path) != 0) {
            append(ret_list, routes[i].path);
        }
    }
}
