/* Station 9: messages -> bytes. Every function appends one msgpack array (a frame's body) to `buffer`; a full buffer
 * marks itself as failed. Fields are the caller's responsibility: encoding asserts their bounds.
 *
 * `version` is the protocol version that both sides agreed on. The receiver gets only what it knows:
 *  - Fields that a later version added are left out. The caller checks proto_needs_version_3() first: no request
 *    loses a field that changes its effect.
 *  - A reply with a status of a later version becomes REFUSED, with the reason as its detail.
 *  - An operation or event of a later version is encoded as that version has it. A node answers such a request with
 *    UNSUPPORTED. A node does not send such an event: see proto_event_since(). */
#ifndef LOCKSTEP_PROTOCOL_ENCODE_H
#define LOCKSTEP_PROTOCOL_ENCODE_H

#include "common/buffer.h"
#include "protocol/message.h"

void proto_encode_request(struct proto_buffer *buffer, uint64_t version, const struct proto_request *request);
void proto_encode_reply(struct proto_buffer *buffer, uint64_t version, const struct proto_reply *reply);
void proto_encode_event(struct proto_buffer *buffer, uint64_t version, const struct proto_event *event);
void proto_encode_hello_request(struct proto_buffer *buffer, const struct proto_hello_request *hello);
void proto_encode_hello_reply(struct proto_buffer *buffer, const struct proto_hello_reply *hello);

#endif
