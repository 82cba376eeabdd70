/* See shared_batch.h. A loop has no field for a library, so a list has the batches of all loops. */
#include "client/c/io/shared_batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/queue.h>

#include "client/c/core/result.h"
#include "common/forks.h"

enum { CLIENTS_MIN = 8 }; /* with fewer on a loop, a ring saves nothing */

struct shared_batch {
    LIST_ENTRY(shared_batch) entry;
    const uv_loop_t *loop;
    unsigned forks; /* a child process must not use its parent's ring */
    unsigned clients;
    enum ring_choice choice;
    bool tried;
    struct stream_batch *batch;
    struct stream_group *group;
};

static LIST_HEAD(, shared_batch) all; /* under forks_lock() */

int shared_batch_choice(enum ring_choice *ret_choice)
{
    static const char *const names[] = {[RING_AUTO] = "auto", [RING_ON] = "on", [RING_OFF] = "off"};
    const char *text = getenv("LOCKSTEP_IO_URING");
    for (enum ring_choice choice = RING_AUTO; choice <= RING_OFF; choice++) {
        if (text == NULL || text[0] == '\0' || strcasecmp(text, names[choice]) == 0) {
            *ret_choice = choice;
            return LOCKSTEP_OK;
        }
    }
    return result_set(LOCKSTEP_INVALID, "LOCKSTEP_IO_URING must be auto, on or off");
}

/* A seccomp filter may kill the process for a call that it does not list, even for prctl(). */
static bool is_unfiltered(void)
{
    char line[128];
    bool found = false;
    FILE *status = fopen("/proc/thread-self/status", "re");
    if (status != NULL) {
        while (!found && fgets(line, sizeof line, status) != NULL) {
            found = strcmp(line, "Seccomp:\t0\n") == 0;
        }
        (void)fclose(status);
    }
    return found;
}

static struct shared_batch *find_or_add(uv_loop_t *loop)
{
    struct shared_batch *shared = LIST_FIRST(&all);
    for (; shared != NULL; shared = LIST_NEXT(shared, entry)) {
        if (shared->loop == loop && shared->forks == forks_count()) {
            return shared;
        }
    }
    shared = calloc(1, sizeof *shared);
    struct stream_group *group = stream_group_create(loop, STREAM_READ_BYTES_MIN);
    struct stream_batch *batch = shared == NULL || group == NULL ? NULL : stream_batch_create(loop);
    if (batch == NULL) {
        stream_group_free(group);
        free(shared);
        return NULL;
    }
    stream_group_set_batch(group, batch);
    *shared = (struct shared_batch){.loop = loop, .forks = forks_count(), .batch = batch, .group = group};
    LIST_INSERT_HEAD(&all, shared, entry);
    return shared;
}

struct shared_batch *shared_batch_join(uv_loop_t *loop, enum ring_choice choice)
{
    if (!forks_watch()) {
        return NULL;
    }
    forks_lock();
    struct shared_batch *shared = find_or_add(loop);
    forks_unlock();
    if (shared != NULL) {
        shared->clients++;
        shared->choice = choice;
    }
    return shared;
}

struct stream_group *shared_batch_group(struct shared_batch *shared)
{
    if (shared->clients >= CLIENTS_MIN && !shared->tried) {
        shared->tried = true;
        if (shared->choice == RING_ON || (shared->choice == RING_AUTO && is_unfiltered())) {
            (void)stream_batch_start(shared->batch); /* without a ring, the clients are only slower */
        }
    }
    return shared->group;
}

bool shared_batch_leave(struct shared_batch *shared, void (*closed)(void *ctx), void *ctx)
{
    if (--shared->clients > 0) {
        return false;
    }
    forks_lock();
    LIST_REMOVE(shared, entry);
    forks_unlock();
    stream_batch_close(shared->batch, closed, ctx);
    stream_group_free(shared->group);
    free(shared);
    return true;
}
