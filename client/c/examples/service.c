/* A service that runs on several machines and works on one of them. If that machine fails, the next
 * one takes over.
 *
 *     cc service.c $(pkg-config --cflags --libs lockstep libuv) -o service
 *     ./service
 *
 * The cluster comes from /etc/lockstep/client.conf or LOCKSTEP_ENDPOINTS. */
#include <inttypes.h>
#include <lockstep.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

struct service {
    struct lockstep_async *client; /* NULL: the service ends */
    struct lockstep_lock *lock;
    uv_timer_t timer;
    int status;
};

/* One step of the work. It must not block, because the library renews the lock on this loop. If the
 * process was suspended, this can run before on_change(). So ask whether the lock is still held. If the
 * step writes to a storage, give the fence to its guard (guards.md). */
static void work(uv_timer_t *timer)
{
    struct service *service = timer->data;
    if (lockstep_lock_is_held(service->lock)) {
        fprintf(stderr, "working with fence %" PRIu64 "\n", lockstep_lock_fence(service->lock));
    }
}

static void on_closed(void *loop, int result)
{
    (void)result; /* if no node answers, the lock ends with its lease */
    uv_stop(loop);
}

/* Stop the work first. Then release the lock, so that the next machine begins at once. */
static void end(struct service *service, int status)
{
    if (service->client != NULL) {
        uv_timer_stop(&service->timer);
        lockstep_async_close(service->client, on_closed, service->timer.loop);
        service->client = NULL;
        service->status = status;
    }
}

static void on_sigterm(uv_signal_t *signal, int number)
{
    (void)number;
    end(signal->data, EXIT_SUCCESS);
}

/* Without the lock, stop everything that it protects: another machine is about to begin. */
static void on_change(void *arg, int result, struct lockstep_lock *lock)
{
    struct service *service = arg;
    service->lock = lock;
    if (lock != NULL) {
        uv_timer_start(&service->timer, work, 0, 1000);
        return;
    }
    uv_timer_stop(&service->timer);
    fprintf(stderr, "stopped, %s\n", lockstep_error_message());
    if (result != LOCKSTEP_OK) {
        end(service, EXIT_FAILURE);
    }
}

int main(void)
{
    struct service service = {.status = EXIT_FAILURE};
    uv_loop_t *loop = uv_default_loop();
    uv_signal_t sigterm;
    struct lockstep_options options;

    signal(SIGPIPE, SIG_IGN); /* as in every program with libuv */
    uv_timer_init(loop, &service.timer);
    service.timer.data = &service;
    uv_signal_init(loop, &sigterm);
    sigterm.data = &service;
    uv_signal_start(&sigterm, on_sigterm, SIGTERM);

    lockstep_options_init(&options);
    options.session_ttl_ms = 3000; /* if this machine fails, the next one begins after 3 s */
    if (lockstep_async_create(loop, &options, &service.client) != LOCKSTEP_OK ||
        lockstep_async_campaign(service.client, "services/report", on_change, &service) != LOCKSTEP_OK) {
        fprintf(stderr, "%s\n", lockstep_error_message());
        return EXIT_FAILURE;
    }
    uv_run(loop, UV_RUN_DEFAULT);
    return service.status;
}
