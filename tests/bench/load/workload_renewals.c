/* Renew the session again and again: a flood, for flood.py. */
#include "tests/bench/load/load.h"
#include "tests/bench/load/workloads.h"

static void renewed_cb(void *arg, int result)
{
    struct load_slot *slot = arg;
    if (result != LOCKSTEP_OK) {
        load_failed(slot, "renew", result);
        load_later(slot);
        return;
    }
    slot->client->worker->result->cycles += load_counts(slot->client->worker, load_now_ns());
    load_next(slot);
}

void load_renewals_begin(struct load_slot *slot)
{
    int result = lockstep_async_session_renew(slot->client->async, 0, renewed_cb, slot);
    if (result != LOCKSTEP_OK) {
        renewed_cb(slot, result);
    }
}
