/* See owner.h. */
#include "node/recovery/owner.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/assert.h"

static bool find_owner(const char *path, struct stat *ret_status)
{
    if (stat(path, ret_status) == 0) {
        return true;
    }
    if (errno != ENOENT) {
        return false;
    }
    char *copy = strdup(path);
    LOCKSTEP_ASSERT(copy != NULL);
    bool found = stat(dirname(copy), ret_status) == 0;
    free(copy);
    return found;
}

bool owner_become(const char *path)
{
    struct stat status;
    if (geteuid() != 0) {
        return true;
    }
    if (!find_owner(path, &status)) {
        return false;
    }
    return status.st_uid == 0 ||
           (setgroups(0, NULL) == 0 && setgid(status.st_gid) == 0 && setuid(status.st_uid) == 0);
}
