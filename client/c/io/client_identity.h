/* A client's identity directory: ca.crt, and client.crt with client.key, or password.
 * All clients of a process share what was read from one directory. Any thread; reading blocks. */
#ifndef LOCKSTEP_CLIENT_C_IO_CLIENT_IDENTITY_H
#define LOCKSTEP_CLIENT_C_IO_CLIENT_IDENTITY_H

#include "net/tls_credentials.h"

enum { CLIENT_PASSWORD_BYTES_MAX = 128 };

struct client_identity;

/* @param may_be_stale  do not check the files if another client has read them.
 * @return LOCKSTEP_OK, or an error whose sentence names the file. */
int client_identity_open(const char *directory, bool may_be_stale,
                         struct client_identity **ret_identity);
/* NULL is fine. */
void client_identity_close(struct client_identity *identity);

/* For a new connection: read the files again. If they cannot be used, perhaps in the middle of a
 * rotation, the last good ones count.
 * @param ret_password  "" if there is none.
 * @return a reference that the caller owns. */
struct tls_credentials *client_identity_current(struct client_identity *identity,
                                                char ret_password[CLIENT_PASSWORD_BYTES_MAX + 1]);

#endif
