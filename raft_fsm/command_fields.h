/* The arguments of each command as the log keeps them: one row per field, with the entry version that brought it. The
 * client's protocol has a layout of its own (protocol/request_fields.c), so either can change without the other.
 *
 *   F1  A row never changes once a version with it was released. A new field is a new row at the end of its command, with
 *       the next entry version: older entries are read without it, and it is zero.
 *   F2  Whatever passes command_fields_read() can be applied: each value is within the bounds of its row.
 *   F3  The digest of a request (level 2) does not depend on the version of its entry: a field that is zero counts nothing. */
#ifndef LOCKSTEP_RAFT_FSM_COMMAND_FIELDS_H
#define LOCKSTEP_RAFT_FSM_COMMAND_FIELDS_H

#include "common/buffer.h"
#include "protocol/cursor.h"
#include "raft_fsm/entry.h"

/* Whether entries of this version have commands of this kind. */
bool command_kind_known(uint64_t kind, unsigned version);
/* Write the command's arguments as an array. */
void command_fields_write(struct proto_buffer *buffer, const struct fsm_command *command, unsigned version);
/* Read them into a command whose kind is known and whose body is zero. @return false if they are malformed or a value is
 * out of its bounds. Bytes point into the input. */
bool command_fields_read(struct cursor *in, struct fsm_command *command, unsigned version);
/* Whether it has a key, a field or a quota that came with level 3. */
bool command_needs_level_3(const struct fsm_command *command);
/* What tells a repetition from another request under the same id. Never 0. Leaves out how long an acquire waits: clients
 * repeat an acquire that they gave up with a wait of 0. */
uint32_t command_request_digest(const struct fsm_command *command);

#endif
