/* The fields of bodies as text; between render.c, render_request.c and render_reply.c. */
#ifndef LOCKSTEP_TESTS_UNIT_PROTOCOL_RENDER_INTERNAL_H
#define LOCKSTEP_TESTS_UNIT_PROTOCOL_RENDER_INTERNAL_H

#include "render.h"

/* Each is one field: a space, the name, "=", the value. */
void render_uint(struct proto_buffer *text, const char *name, uint64_t number);
void render_bool(struct proto_buffer *text, const char *name, bool flag);
void render_text(struct proto_buffer *text, const char *name, struct proto_bytes string);
void render_binary(struct proto_buffer *text, const char *name, struct proto_bytes binary);
void render_optional(struct proto_buffer *text, const char *name, bool present, struct proto_bytes binary);
void render_word(struct proto_buffer *text, const char *name, const char *word);
/* name=[1 2 3] */
void render_numbers(struct proto_buffer *text, const char *name, const uint64_t *numbers, uint32_t count);
/* name=["a" "b"] */
void render_texts(struct proto_buffer *text, const char *name, const struct proto_bytes *strings, uint32_t count);
/* As it is. */
void render_string(struct proto_buffer *text, const char *string);

void render_reply_body(struct proto_buffer *text, uint64_t version, const struct proto_reply *reply);

#endif
