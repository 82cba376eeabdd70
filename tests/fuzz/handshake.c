/* The bytes are what a TLS client sends first.
 *
 *  F1  The verdict is the same for all bytes at once and for one at a time.
 *  F2  The node never waits for more than CLIENT_HELLO_BYTES_MAX. */
#include "common/assert.h"
#include "net/client_hello.h"
#include "tests/fuzz/input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct client_hello_scan whole = {0};
    struct client_hello_scan single = {0};
    client_hello_scan(&whole, data, size);
    for (size_t i = 0; i < size; i++) {
        client_hello_scan(&single, data + i, 1);
        LOCKSTEP_ASSERT(single.fault != NULL || single.message.left <= CLIENT_HELLO_BYTES_MAX);
    }
    LOCKSTEP_ASSERT(whole.is_complete == single.is_complete && whole.fault == single.fault);
    LOCKSTEP_ASSERT(whole.is_complete || whole.fault != NULL || size < CLIENT_HELLO_BYTES_MAX);
    return 0;
}
