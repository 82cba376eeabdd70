/* Generated passwords: NAME.ID.SECRET. NAME is a section of the access rules. ID has 8 hexadecimal
 * digits and is public. SECRET has 32, which are 128 random bits: too many to guess, so a fast hash
 * protects them. */
#ifndef LOCKSTEP_PROTOCOL_ACCESS_PASSWORD_H
#define LOCKSTEP_PROTOCOL_ACCESS_PASSWORD_H

#include "protocol/access/access_rules.h"

/* What may be stored of a password. */
struct password_hash {
    char identity[sizeof RULES_PASSWORD_PREFIX + RULES_NAME_BYTES_MAX];
    uint32_t id;
    uint8_t digest[PROTO_PASSWORD_DIGEST_BYTES]; /* SHA-256 of the whole text */
};

/* @param name  rules_name_valid().
 * @return false if the system has no random bytes. */
bool password_generate(const char *name, char ret_text[PROTO_PASSWORD_BYTES_MAX + 1]);
/* @return false if the text does not have the form of a password. */
bool password_hash(struct proto_bytes text, struct password_hash *ret_hash);

#endif
