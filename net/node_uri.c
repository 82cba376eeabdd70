/* See node_uri.h. */
#include "net/node_uri.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL /* so that liblockstep needs no further library */
#include <xxhash.h>

static bool is_number(const char *text, size_t size)
{
    return size > 0 && strspn(text, "0123456789") == size;
}

/* @return 0 if it is no id. */
static uint64_t id_of(const char *text, size_t size)
{
    errno = 0;
    uint64_t id = is_number(text, size) ? strtoull(text, NULL, 10) : 0;
    return errno == 0 ? id : 0;
}

/* As for the setting `cluster`. */
static uint64_t cluster_id_of(const char *name, size_t size)
{
    if (size == 0 || is_number(name, size)) {
        return id_of(name, size);
    }
    uint64_t hash = XXH3_64bits(name, size);
    return hash == 0 ? 1 : hash;
}

static bool matches(uint64_t id, uint64_t wanted)
{
    return id != 0 && (wanted == 0 || id == wanted);
}

static bool is_node(const char *name, uint64_t cluster_id, uint64_t node_id)
{
    static const char scheme[] = "uri:lockstep://";
    static const char path[] = "/node/";
    if (strncmp(name, scheme, sizeof scheme - 1) != 0) {
        return false;
    }
    const char *cluster = name + sizeof scheme - 1;
    size_t size = strcspn(cluster, "/ ");
    if (strncmp(cluster + size, path, sizeof path - 1) != 0) {
        return false;
    }
    const char *node = cluster + size + sizeof path - 1;
    return matches(cluster_id_of(cluster, size), cluster_id) &&
           matches(id_of(node, strcspn(node, " ")), node_id);
}

bool node_uri_is_among(const char *names, uint64_t cluster_id, uint64_t node_id)
{
    for (const char *name = names; *name != '\0'; name += strspn(name, " ")) {
        if (is_node(name, cluster_id, node_id)) {
            return true;
        }
        name += strcspn(name, " ");
    }
    return false;
}
