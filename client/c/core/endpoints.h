/* Where the endpoints and the identity come from when nobody names them. */
#ifndef LOCKSTEP_CLIENT_C_CORE_ENDPOINTS_H
#define LOCKSTEP_CLIENT_C_CORE_ENDPOINTS_H

#include <stdbool.h>

#define ENDPOINTS_SYSTEM_FILE "/etc/lockstep/client.conf"

enum { ENDPOINTS_ORIGIN_BYTES_MAX = 4096 + 128 };

struct endpoints {
    char *text; /* owned by the caller; NULL: `problem` says which file is wrong, and how */
    char origin[ENDPOINTS_ORIGIN_BYTES_MAX]; /* "LOCKSTEP_ENDPOINTS" */
    char problem[ENDPOINTS_ORIGIN_BYTES_MAX];
    bool local_cluster; /* nobody chose these: deploy/local-cluster left them in the temporary directory */
};

/* For programs: the first that there is of LOCKSTEP_ENDPOINTS, the user's client.conf and the system's. If there is none, text is
 * NULL and `problem` is "".
 * @param system_file  ENDPOINTS_SYSTEM_FILE; tests name another. */
void endpoints_configured(const char *system_file, struct endpoints *ret);

/* For the command line: the same, then the local cluster, and then the default. */
void endpoints_find(const char *system_file, struct endpoints *ret);

/* The identity directory: `named` unless that is NULL, or else the first that there is of LOCKSTEP_IDENTITY, the user's
 * client.conf, the system's, and with `local_cluster` that cluster's administrator. Mistakes in other settings do not count.
 * `text` is an absolute path, or "" for none. */
void endpoints_identity(const char *named, const char *system_file, bool local_cluster, struct endpoints *ret);

#endif
