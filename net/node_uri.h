/* The name of a node in its certificate: the URI with the scheme "lockstep", the cluster's name as
 * its host, and the path /node/ID. No client has such a name, so no client can act as a node. */
#ifndef LOCKSTEP_NET_NODE_URI_H
#define LOCKSTEP_NET_NODE_URI_H

#include <stdbool.h>
#include <stdint.h>

/* Whether `names`, as of stream_names(), has the URI of this node. An id of 0 matches any. */
bool node_uri_is_among(const char *names, uint64_t cluster_id, uint64_t node_id);

#endif
