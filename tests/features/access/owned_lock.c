/* owned_lock OWNER KEY: takes a lock for an hour under this owner, and leaves it held. */
#include <stdio.h>

#include "lockstep.h"

int main(int argc, char **argv)
{
    struct lockstep_options options;
    struct lockstep_acquire_options wish;
    struct lockstep_client *client = NULL;
    struct lockstep_lock *lock = NULL;
    if (argc != 3) {
        return 2;
    }
    lockstep_options_init(&options);
    lockstep_acquire_options_init(&wish);
    options.owner = argv[1];
    options.session_ttl_ms = INT64_C(60) * 60 * 1000;
    if (lockstep_client_create(&options, &client) != LOCKSTEP_OK ||
        lockstep_acquire_with(client, argv[2], &wish, NULL, &lock) != LOCKSTEP_OK) {
        (void)fprintf(stderr, "%s\n", lockstep_error_message());
        return 1;
    }
    lockstep_client_detach(client);
    lockstep_lock_free(lock);
    return 0;
}
