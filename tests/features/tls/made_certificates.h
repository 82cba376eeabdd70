/* Certificates for unit tests, also such that no sane CA would issue. */
#ifndef LOCKSTEP_TESTS_FEATURES_TLS_MADE_CERTIFICATES_H
#define LOCKSTEP_TESTS_FEATURES_TLS_MADE_CERTIFICATES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "net/tls_credentials.h"

struct made {
    const char *file;     /* FILE.crt and FILE.key; also the CN */
    const char *issuer;   /* NULL: itself */
    const char *names[8]; /* "uri:...", "dns:..." or "eml:...". A "|" becomes a zero byte */
    const char *usage;    /* extended key usage; NULL: any */
    long days;            /* until it expires; 0: 30 */
    bool is_ca;
    bool encrypted;
};

/* For a group of tests: work in a temporary directory that has "ca", "node" and "web". */
int made_begin(void **state);
int made_end(void **state);
void make(struct made made);
/* @param file  NULL: no certificate. @return NULL with made_message. */
struct tls_credentials *made_load(const char *ca, const char *file, bool of_node);
extern char made_message[TLS_MESSAGE_BYTES];

void assert_has(const char *text, const char *part);

#endif
