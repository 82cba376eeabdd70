/* See client_hello.h, and RFC 8446, sections 4 and 5.1. Integers are big-endian.
 *
 *   record    u8 type, u16 version, u16 length, body
 *   message   u8 type, u24 length, body; the bodies of handshake records carry the messages */
#include "net/client_hello.h"

enum { RECORD_HANDSHAKE = 22, RECORD_LENGTH_AT = 3, RECORD_HEADER_BYTES = 5 };
enum { MESSAGE_LENGTH_AT = 1, MESSAGE_HEADER_BYTES = 4 };

static const char too_large[] = "TLS 1.3 failed: its ClientHello is larger than 16 KiB";

static void take_header_byte(struct client_hello_part *part, uint8_t byte, unsigned length_at)
{
    if (part->header_bytes == 0) {
        part->type = byte;
    } else if (part->header_bytes >= length_at) {
        part->left = part->left << 8 | byte;
    }
    part->header_bytes++;
}

static void take_message_byte(struct client_hello_scan *scan, uint8_t byte)
{
    struct client_hello_part *message = &scan->message;
    if (message->header_bytes < MESSAGE_HEADER_BYTES) {
        take_header_byte(message, byte, MESSAGE_LENGTH_AT);
    } else {
        message->left--;
    }
    if (message->left > CLIENT_HELLO_BYTES_MAX) {
        scan->fault = too_large;
    } else if (message->header_bytes == MESSAGE_HEADER_BYTES && message->left == 0) {
        message->header_bytes = 0;
    }
}

static void take_byte(struct client_hello_scan *scan, uint8_t byte)
{
    struct client_hello_part *record = &scan->record;
    bool is_body = record->header_bytes == RECORD_HEADER_BYTES;
    if (!is_body) {
        take_header_byte(record, byte, RECORD_LENGTH_AT);
    } else {
        record->left--;
    }
    if (record->type != RECORD_HANDSHAKE && !scan->is_complete) {
        scan->fault = "TLS 1.3 failed: it did not begin with a ClientHello";
    } else if (record->type == RECORD_HANDSHAKE && is_body) {
        take_message_byte(scan, byte);
    }
    if (record->header_bytes == RECORD_HEADER_BYTES && record->left == 0) {
        record->header_bytes = 0;
        scan->is_complete |= is_body && scan->message.header_bytes == 0;
    }
    if (++scan->bytes >= CLIENT_HELLO_BYTES_MAX && !scan->is_complete) {
        scan->fault = too_large;
    }
}

void client_hello_scan(struct client_hello_scan *scan, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size && scan->fault == NULL; i++) {
        take_byte(scan, data[i]);
    }
}
