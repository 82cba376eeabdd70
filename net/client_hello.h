/* Follows the records that a TLS client sends during the handshake, before OpenSSL sees them.
 *
 * OpenSSL reserves what a ClientHello announces, up to 128 KiB, after its first four bytes. So a
 * server gives it nothing until the first ClientHello is complete, and rejects a large one. That
 * includes the second one, which answers a HelloRetryRequest. */
#ifndef LOCKSTEP_NET_CLIENT_HELLO_H
#define LOCKSTEP_NET_CLIENT_HELLO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* With the headers of its records. One with post-quantum keys has about 2 KiB. */
enum { CLIENT_HELLO_BYTES_MAX = 16 * 1024 };

/* A record or a message: its header, which ends with the length of its body, and the body. */
struct client_hello_part {
    unsigned header_bytes; /* that were seen */
    uint8_t type;
    size_t left; /* of the body */
};

/* Begins as all zero. */
struct client_hello_scan {
    bool is_complete;  /* the first ClientHello */
    const char *fault; /* NULL: none. It calls the client "it" */
    size_t bytes;
    struct client_hello_part record, message;
};

/* Take the next bytes. The result does not depend on how the input is split. */
void client_hello_scan(struct client_hello_scan *scan, const uint8_t *data, size_t size);

#endif
