/* See acceptor.h. If the callback takes no connection, libuv stops watching until one is taken. */
#include "net/acceptor.h"

#include <stdbool.h>
#include <stddef.h>

#include "common/assert.h"

static void on_polled(uv_check_t *handle)
{
    struct acceptor *acceptor = (void *)((char *)handle - offsetof(struct acceptor, polled));
    bool one_waits = acceptor->arrived == acceptor->per_turn;
    acceptor->arrived = 0;
    (void)uv_check_stop(handle); /* always 0 */
    if (one_waits && !uv_is_closing((uv_handle_t *)&acceptor->tcp)) {
        acceptor->accept((uv_stream_t *)&acceptor->tcp, 0);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct acceptor *acceptor = (void *)((char *)listener - offsetof(struct acceptor, tcp));
    (void)uv_check_start(&acceptor->polled, on_polled); /* fails only without callback */
    if (status != 0 || ++acceptor->arrived < acceptor->per_turn) {
        acceptor->accept(listener, status);
    }
}

void acceptor_init(struct acceptor *acceptor, uv_loop_t *loop, void *data)
{
    *acceptor = (struct acceptor){0};
    int error = uv_tcp_init(loop, &acceptor->tcp);
    error |= uv_check_init(loop, &acceptor->polled);
    LOCKSTEP_ASSERT(error == 0);
    acceptor->tcp.data = acceptor->polled.data = data;
}

int acceptor_listen(struct acceptor *acceptor, int backlog, unsigned per_turn,
                    uv_connection_cb accept)
{
    LOCKSTEP_ASSERT(per_turn > 0);
    acceptor->accept = accept;
    acceptor->per_turn = per_turn;
    return uv_listen((uv_stream_t *)&acceptor->tcp, backlog, on_connection);
}
