/* What the files that call OpenSSL share. */
#ifndef LOCKSTEP_NET_TLS_INTERNAL_H
#define LOCKSTEP_NET_TLS_INTERNAL_H

#include "net/openssl/tls_library.h"
#include "net/tls_credentials.h"

enum { TLS_TEXT_BYTES = 320 };

/* ---- tls_certificate.c: the formats are those of tls_credentials.h ---- */

void tls_certificate_names(const X509 *certificate, char ret_names[TLS_NAMES_BYTES]);
void tls_certificate_text(const X509 *certificate, char ret_text[TLS_TEXT_BYTES]);
int64_t tls_certificate_expiry(const X509 *certificate);
/* Why a verification has failed. It completes the sentence "the certificate ...". */
void tls_certificate_fault(const X509_STORE_CTX *check, char *ret_text, size_t size);

/* ---- tls_credentials.c ---- */

SSL_CTX *tls_credentials_context(const struct tls_credentials *credentials);

#endif
