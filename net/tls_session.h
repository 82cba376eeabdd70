/* The TLS state of one connection: bytes in, bytes out, no socket. One thread at a time.
 * Functions return 0, or an error as in stream.h that tls_session_why() explains. They append the
 * bytes for the other side to `out`, also after an error. */
#ifndef LOCKSTEP_NET_TLS_SESSION_H
#define LOCKSTEP_NET_TLS_SESSION_H

#include "common/buffer.h"
#include "net/stream.h"

enum tls_role { TLS_CLIENT, TLS_SERVER, TLS_SERVER_ANONYMOUS };

struct tls_session;

/* `credentials` must outlive it. @return NULL without memory. */
struct tls_session *tls_session_create(const struct tls_credentials *credentials,
                                       enum tls_role role);
void tls_session_free(struct tls_session *session);

/* Continue the handshake. Only bytes that follow the handshake remain in `in`. */
int tls_session_handshake(struct tls_session *session, struct proto_buffer *in,
                          struct proto_buffer *out);
/* As stream_names(); NULL until the handshake is complete. */
const char *tls_session_names(const struct tls_session *session);

/* Decrypt the `*size` bytes at `buffer + STREAM_RECORD_BYTES`. The plain text begins at `buffer`,
 * and `*size` becomes its size, also after an error. */
int tls_session_decrypt(struct tls_session *session, uint8_t *buffer, size_t *size,
                        struct proto_buffer *out);
int tls_session_encrypt(struct tls_session *session, const void *data, size_t size,
                        struct proto_buffer *out);
/* Announce the end of our direction. */
void tls_session_shutdown(struct tls_session *session, struct proto_buffer *out);
const char *tls_session_why(const struct tls_session *session);

#endif
