/* OpenSSL, loaded when it is first needed. To load it at the start would take a quarter of the time
 * of `lockstep lock k -- true`, also without TLS.
 *
 * Write openssl.SSL_new(...). That also works for a macro of OpenSSL that begins with a function. */
#ifndef LOCKSTEP_NET_OPENSSL_TLS_LIBRARY_H
#define LOCKSTEP_NET_OPENSSL_TLS_LIBRARY_H

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "net/openssl/openssl_functions.h"

#define OPENSSL_POINTER(name) __typeof__(name) *(name);
extern struct openssl_functions {
    OPENSSL_FUNCTIONS(OPENSSL_POINTER)
} openssl;

/* The typed macros for stacks, such as sk_X509_value(), begin with a cast. */
#define TLS_STACK(stack) ((OPENSSL_STACK *)(stack))

/* Before all else here; not within tls_enter(). Any thread, any number of times.
 * @return NULL, or what is wrong, in memory of this thread. */
const char *tls_load(void);
/* In the library and the node, every use of OpenSSL stands between these two. They do not nest. */
void tls_enter(void);
void tls_leave(void);
/* Their parts, for records, where each look at the error queue counts. See tls_library G2. */
void tls_block_forks(void);
void tls_allow_forks(void);
void tls_clear_errors(void);
/* The reason of this thread's first error. Static memory. */
const char *tls_reason(void);

#endif
