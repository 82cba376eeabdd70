/* Generates and hashes passwords (password.h). */
#include "protocol/access/password.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/openssl/tls_library.h"

enum { ID_DIGITS = 8, SECRET_DIGITS = 32, TAIL_BYTES = 1 + ID_DIGITS + 1 + SECRET_DIGITS };
_Static_assert(RULES_NAME_BYTES_MAX + TAIL_BYTES <= PROTO_PASSWORD_BYTES_MAX, "a password fits a hello");

bool password_generate(const char *name, char ret_text[PROTO_PASSWORD_BYTES_MAX + 1])
{
    uint64_t bits[3];
    if (getentropy(bits, sizeof bits) != 0) {
        return false;
    }
    (void)snprintf(ret_text, PROTO_PASSWORD_BYTES_MAX + 1, "%s.%08" PRIx64 ".%016" PRIx64 "%016" PRIx64,
                   name, 1 + bits[0] % UINT32_MAX, bits[1], bits[2]);
    explicit_bzero(bits, sizeof bits);
    return true;
}

bool password_hash(struct proto_bytes text, struct password_hash *ret_hash)
{
    if (text.size <= TAIL_BYTES) {
        return false;
    }
    struct proto_bytes name = {text.data, text.size - TAIL_BYTES};
    const char *tail = (const char *)text.data + name.size;
    char id[ID_DIGITS + 1] = "";
    memcpy(id, tail + 1, ID_DIGITS);
    if (!rules_name_valid(name) || tail[0] != '.' || tail[1 + ID_DIGITS] != '.' ||
        strspn(id, "0123456789abcdef") != ID_DIGITS) {
        return false;
    }
    (void)snprintf(ret_hash->identity, sizeof ret_hash->identity, RULES_PASSWORD_PREFIX "%.*s",
                   (int)name.size, (const char *)name.data);
    ret_hash->id = (uint32_t)strtoul(id, NULL, 16);
    if (tls_load() != NULL) {
        return false;
    }
    tls_enter();
    bool hashed = openssl.SHA256(text.data, text.size, ret_hash->digest) != NULL;
    tls_leave();
    return hashed;
}
