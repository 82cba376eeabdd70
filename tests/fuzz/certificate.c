/* The bytes are a certificate in DER, and also a list of names.
 *
 *  F1  Every word of a certificate's names begins with its kind, and all text is printable.
 *  F2  A list that names a certain node also names some node. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "net/node_uri.h"
#include "net/tls_internal.h"
#include "tests/fuzz/input.h"

static void check_printable(const char *text)
{
    for (; *text != '\0'; text++) {
        LOCKSTEP_ASSERT(*text >= ' ' && *text <= '~');
    }
}

static void check_certificate(const X509 *certificate)
{
    char names[TLS_NAMES_BYTES];
    char text[TLS_TEXT_BYTES];
    tls_certificate_names(certificate, names);
    tls_certificate_text(certificate, text);
    (void)tls_certificate_expiry(certificate);
    check_printable(names);
    check_printable(text);
    for (char *rest = names[0] != '\0' ? names : NULL; rest != NULL;) {
        const char *word = strsep(&rest, " ");
        LOCKSTEP_ASSERT(strncmp(word, "uri:", 4) == 0 || strncmp(word, "dns:", 4) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *names = calloc(1, size + 1);
    LOCKSTEP_ASSERT(names != NULL);
    if (size > 0) {
        memcpy(names, data, size);
    }
    LOCKSTEP_ASSERT(node_uri_is_among(names, 7, 1) <= node_uri_is_among(names, 0, 0));
    free(names);
    (void)tls_load(); /* tls_enter() asserts it */
    tls_enter();
    X509 *certificate = d2i_X509(NULL, &data, (long)size);
    if (certificate != NULL) {
        check_certificate(certificate);
    }
    X509_free(certificate);
    tls_leave();
    return 0;
}
