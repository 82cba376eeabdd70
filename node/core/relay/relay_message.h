/* The messages on a relay stream. Each client has a channel: the number of its connection to the
 * follower.
 *
 *   message  u8 kind, u64 channel, payload                              (integers little-endian)
 *   OPEN     from the follower. A MessagePack array: version, connection number, formation id,
 *            address, certificate names (nil without TLS), password (nil, or identity, id, digest)
 *   DATA     from the follower: the body of a request. From the leader: a whole frame
 *   CREDIT   u64: the receiver has passed on so many more bytes of DATA
 *   CLOSE    nothing */
#ifndef LOCKSTEP_NODE_CORE_RELAY_RELAY_MESSAGE_H
#define LOCKSTEP_NODE_CORE_RELAY_RELAY_MESSAGE_H

#include "common/buffer.h"
#include "protocol/access/password.h"
#include "protocol/message.h"

enum relay_kind { RELAY_OPEN = 1, RELAY_DATA = 2, RELAY_CREDIT = 3, RELAY_CLOSE = 4 };

enum { RELAY_HEAD_BYTES = 9, RELAY_NAMES_BYTES = 4096, RELAY_ADDRESS_BYTES = 64 };

struct relay_message {
    enum relay_kind kind;
    uint64_t channel;
    struct proto_bytes payload;
};

/* What the follower knows of a client. */
struct relay_client {
    uint64_t version;
    uint64_t number;
    uint64_t formation_id; /* of the follower */
    char address[RELAY_ADDRESS_BYTES];
    bool secured;
    char names[RELAY_NAMES_BYTES]; /* separated by spaces */
    bool has_password;
    struct password_hash password; /* its identity is "" if the client sent nonsense */
};

void relay_head_encode(const struct relay_message *message, uint8_t ret_head[RELAY_HEAD_BYTES]);
bool relay_message_decode(struct proto_bytes bytes, struct relay_message *ret_message);
void relay_client_encode(struct proto_buffer *buffer, const struct relay_client *client);
bool relay_client_decode(struct proto_bytes payload, struct relay_client *ret_client);

#endif
