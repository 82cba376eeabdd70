/* Whether bytes are a configuration: u8 format 1, u64 n, n times {u64 id, address with its 0, u8 role}, zeros to a multiple of 8.
 *
 * An address is "peer-address client-address", and "node-id incarnation" after them if the member took the place of a lost directory
 * or was added. */
#include <string.h>

#include "common/little_endian.h"
#include "node/replica/wire.h"

/* ---- addresses ---- */

/* Take a word off the front, and the space after it. @return its size; 0: there is none. */
static size_t take_word(const uint8_t **text, size_t *size)
{
    const uint8_t *space = memchr(*text, ' ', *size);
    size_t word = space == NULL ? *size : (size_t)(space - *text), taken = space == NULL ? word : word + 1;
    *text += taken;
    *size -= taken;
    return word;
}

static bool is_number(const uint8_t *digits, size_t size)
{
    bool valid = size > 0 && size <= 20 && digits[0] != '0';
    for (size_t i = 0; i < size; i++) {
        valid = valid && digits[i] >= '0' && digits[i] <= '9';
    }
    return valid;
}

bool wire_address_valid(const uint8_t *address, size_t size)
{
    size_t peer = take_word(&address, &size), client = take_word(&address, &size);
    if (peer == 0 || peer > 255 || client == 0 || client > 255) {
        return false;
    }
    if (size == 0) {
        return address[-1] != ' ';
    }
    const uint8_t *node_id = address;
    size_t node_id_size = take_word(&address, &size);
    return is_number(node_id, node_id_size) && is_number(address, size);
}

/* ---- configurations ---- */

/* The next `size` bytes; NULL: there are fewer. */
static const uint8_t *take(const uint8_t **at, size_t *left, size_t size)
{
    const uint8_t *bytes = *at;
    if (size > *left) {
        return NULL;
    }
    *at += size;
    *left -= size;
    return bytes;
}

static bool take_server(const uint8_t **at, size_t *left)
{
    const uint8_t *id = take(at, left, sizeof(uint64_t));
    const uint8_t *address = *at, *end = id == NULL || *left == 0 ? NULL : memchr(address, 0, *left);
    if (end == NULL || get_u64(id) == 0 || !wire_address_valid(address, (size_t)(end - address))) {
        return false;
    }
    (void)take(at, left, (size_t)(end - address) + 1);
    const uint8_t *role = take(at, left, 1);
    return role != NULL && (*role == RAFT_STANDBY || *role == RAFT_VOTER || *role == RAFT_SPARE);
}

/* Equal ids or addresses are found by libraft itself, once the bounds are known to be good. */
static bool decodes(const void *data, size_t size)
{
    struct raft_buffer buffer = {.base = (void *)(uintptr_t)data, .len = size};
    struct raft_configuration configuration;
    if (raft_configuration_decode(&buffer, &configuration) != 0) {
        return false;
    }
    raft_configuration_close(&configuration);
    return true;
}

bool wire_configuration_valid(const void *data, size_t size)
{
    const uint8_t *at = data;
    size_t left = size;
    const uint8_t *format = take(&at, &left, 1), *count = take(&at, &left, sizeof(uint64_t));
    if (size > WIRE_CONFIGURATION_BYTES_MAX || count == NULL || *format != 1 || get_u64(count) == 0 ||
        get_u64(count) > WIRE_SERVERS_MAX) {
        return false;
    }
    for (uint64_t i = 0; i < get_u64(count); i++) {
        if (!take_server(&at, &left)) {
            return false;
        }
    }
    for (size_t i = 0; i < left; i++) {
        if (left >= sizeof(uint64_t) || at[i] != 0) {
            return false;
        }
    }
    return decodes(data, size);
}
