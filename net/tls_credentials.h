/* A certificate, its key and the trusted CAs, read from PEM files. Credentials never change and
 * are reference-counted, so any thread may use them. No message contains a part of a key. */
#ifndef LOCKSTEP_NET_TLS_CREDENTIALS_H
#define LOCKSTEP_NET_TLS_CREDENTIALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TLS_MESSAGE_BYTES = 768, TLS_NAMES_BYTES = 4096, TLS_FILE_BYTES_MAX = 1024 * 1024 };

struct tls_credentials;

struct tls_files {
    const char *ca;
    const char *certificate; /* followed by its intermediate CAs; NULL: a client without one */
    const char *key;
    bool of_node; /* `ca` must accept the certificate now, for a server and for a client */
};

/* Blocks while it reads the files.
 * @param previous  is returned with a new reference if the files have not changed; may be NULL.
 * @return NULL with a message that names the file and the cause. */
struct tls_credentials *tls_credentials_load(const struct tls_files *files,
                                             struct tls_credentials *previous,
                                             char ret_message[TLS_MESSAGE_BYTES]);
/* NULL is fine for both. */
struct tls_credentials *tls_credentials_ref(struct tls_credentials *credentials);
void tls_credentials_unref(struct tls_credentials *credentials);

/* The certificate's subject alternative names, such as "uri:spiffe://example.org/a dns:a.example".
 * DNS names are in lower case. A name is left out if it has a space or is not printable ASCII, or
 * if the list would exceed TLS_NAMES_BYTES. */
const char *tls_credentials_names(const struct tls_credentials *credentials);
/* The certificate for people: first name, serial number, issuer and expiry. */
const char *tls_credentials_text(const struct tls_credentials *credentials);

/* In Unix seconds; only with `of_node`. */
struct tls_expiry {
    int64_t certificate;
    int64_t ca; /* the earliest among the CAs that the certificate depends on */
};
struct tls_expiry tls_credentials_expiry(const struct tls_credentials *credentials);

#endif
