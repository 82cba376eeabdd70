/* See relay_message.h. */
#include "node/core/relay/relay_message.h"

#include <string.h>

#include "common/little_endian.h"
#include "protocol/cursor.h"
#include "protocol/pack.h"
#include "protocol/validate.h"

enum { CLIENT_FIELDS = 6, PASSWORD_FIELDS = 3 };

void relay_head_encode(const struct relay_message *message, uint8_t ret_head[RELAY_HEAD_BYTES])
{
    ret_head[0] = (uint8_t)message->kind;
    put_u64(ret_head + 1, message->channel);
}

bool relay_message_decode(struct proto_bytes bytes, struct relay_message *ret_message)
{
    if (bytes.size < RELAY_HEAD_BYTES || bytes.data[0] < RELAY_OPEN || bytes.data[0] > RELAY_CLOSE) {
        return false;
    }
    *ret_message = (struct relay_message){(enum relay_kind)bytes.data[0], get_u64(bytes.data + 1),
                                          {bytes.data + RELAY_HEAD_BYTES, bytes.size - RELAY_HEAD_BYTES}};
    return ret_message->kind != RELAY_CREDIT || ret_message->payload.size == sizeof(uint64_t);
}

void relay_client_encode(struct proto_buffer *buffer, const struct relay_client *client)
{
    pack_array(buffer, CLIENT_FIELDS);
    pack_uint(buffer, client->version);
    pack_uint(buffer, client->number);
    pack_uint(buffer, client->formation_id);
    pack_text(buffer, proto_text(client->address));
    if (client->secured) {
        pack_text(buffer, proto_text(client->names));
    } else {
        pack_nil(buffer);
    }
    if (client->has_password) {
        pack_array(buffer, PASSWORD_FIELDS);
        pack_text(buffer, proto_text(client->password.identity));
        pack_uint(buffer, client->password.id);
        pack_binary(buffer, (struct proto_bytes){client->password.digest, sizeof client->password.digest});
    } else {
        pack_nil(buffer);
    }
}

/* Into memory that is cleared. */
static void take_text(struct cursor *in, char *ret_text, uint32_t size)
{
    struct proto_bytes text = cursor_text(in);
    if (!proto_text_valid(text, 0, size - 1)) {
        cursor_fail(in, "a shorter text");
    } else if (text.size > 0) {
        memcpy(ret_text, text.data, text.size);
    }
}

static void take_password(struct cursor *in, struct password_hash *ret_password)
{
    cursor_array_of(in, PASSWORD_FIELDS);
    take_text(in, ret_password->identity, sizeof ret_password->identity);
    ret_password->id = cursor_uint32(in);
    struct proto_bytes digest = cursor_binary(in);
    if (digest.size == sizeof ret_password->digest) {
        memcpy(ret_password->digest, digest.data, digest.size);
    } else {
        cursor_fail(in, "a digest");
    }
}

bool relay_client_decode(struct proto_bytes payload, struct relay_client *ret_client)
{
    struct cursor in = cursor_of(payload);
    memset(ret_client, 0, sizeof *ret_client);
    uint32_t count = cursor_array(&in); /* later versions may append fields */
    ret_client->version = cursor_uint(&in);
    ret_client->number = cursor_uint(&in);
    ret_client->formation_id = cursor_uint(&in);
    take_text(&in, ret_client->address, sizeof ret_client->address);
    ret_client->secured = !cursor_nil(&in);
    if (ret_client->secured) {
        take_text(&in, ret_client->names, sizeof ret_client->names);
    }
    ret_client->has_password = !cursor_nil(&in);
    if (ret_client->has_password) {
        take_password(&in, &ret_client->password);
    }
    return in.expected == NULL && count >= CLIENT_FIELDS && (ret_client->secured || !ret_client->has_password);
}
