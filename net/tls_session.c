/* See tls_session.h. OpenSSL reads and writes the caller's buffers through a BIO of our own. */
#include "net/tls_session.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/tls_internal.h"

struct tls_session {
    SSL *ssl; /* NULL before the first step, so that a queued handshake needs little memory */
    const struct tls_credentials *credentials;
    enum tls_role role;
    char *names;
    int error; /* the first one */
    char *why;
    /* During a call: */
    const uint8_t *in;
    size_t in_size;
    struct proto_buffer *out;
};

/* ---- the BIO ---- */

static pthread_once_t method_once = PTHREAD_ONCE_INIT;
static BIO_METHOD *method;

static int bio_read(BIO *bio, char *data, size_t size, size_t *ret_size)
{
    struct tls_session *session = openssl.BIO_get_data(bio);
    openssl.BIO_clear_retry_flags(bio);
    *ret_size = size < session->in_size ? size : session->in_size;
    if (*ret_size == 0) {
        openssl.BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(data, session->in, *ret_size);
    session->in += *ret_size;
    session->in_size -= *ret_size;
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *ret_size)
{
    const struct tls_session *session = openssl.BIO_get_data(bio);
    openssl.BIO_clear_retry_flags(bio);
    *ret_size = proto_buffer_append(session->out, data, size) ? size : 0;
    return *ret_size == size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static void method_create(void)
{
    method = openssl.BIO_meth_new(BIO_TYPE_SOURCE_SINK, "lockstep");
    if (method != NULL) {
        (void)openssl.BIO_meth_set_read_ex(method, bio_read);
        (void)openssl.BIO_meth_set_write_ex(method, bio_write);
        (void)openssl.BIO_meth_set_ctrl(method, bio_control);
    }
}

/* ---- errors ---- */

static int fail(struct tls_session *session, int error, const char *what, const char *detail)
{
    if (session->error == 0) {
        session->error = error;
        if (asprintf(&session->why, "%s%s", what, detail) < 0) {
            session->why = NULL;
        }
    }
    return session->error;
}

static int on_verified(int ok, X509_STORE_CTX *check)
{
    if (ok != 1) {
        char fault[TLS_MESSAGE_BYTES];
        const SSL *ssl =
            openssl.X509_STORE_CTX_get_ex_data(check, openssl.SSL_get_ex_data_X509_STORE_CTX_idx());
        struct tls_session *session = openssl.BIO_get_data(openssl.SSL_get_rbio(ssl));
        tls_certificate_fault(check, fault, sizeof fault);
        (void)fail(session, STREAM_ERROR_CERTIFICATE, "its certificate ", fault);
    }
    return ok;
}

/* @return NULL if the error is no alert about our certificate. */
static const char *rejection(unsigned long error)
{
    switch (ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET : 0) {
    case SSL_AD_CERTIFICATE_EXPIRED:
        return "it rejected our certificate, which has expired: ";
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_DECRYPT_ERROR: /* another CA with the same name */
        return "it rejected our certificate, which is not from a trusted CA: ";
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
        return "it rejected our certificate, which has the wrong key usage: ";
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_CERTIFICATE_UNKNOWN:
        return "it rejected our certificate, which is invalid or not valid yet: ";
    default:
        return NULL;
    }
}

/* After a call of OpenSSL that did not succeed. @return 0 if it only needs more input. */
static int judge(struct tls_session *session, int result)
{
    int kind = openssl.SSL_get_error(session->ssl, result);
    if (kind == SSL_ERROR_WANT_READ) {
        return 0;
    }
    if (kind == SSL_ERROR_ZERO_RETURN) {
        return fail(session, UV_EOF, "it closed the connection", "");
    }
    const char *rejected = rejection(openssl.ERR_peek_error());
    if (rejected != NULL) {
        return fail(session, STREAM_ERROR_CERTIFICATE, rejected,
                    tls_credentials_text(session->credentials));
    }
    return fail(session, STREAM_ERROR_TLS, "TLS 1.3 failed: ", tls_reason());
}

const char *tls_session_why(const struct tls_session *session)
{
    return session->why != NULL ? session->why : "out of memory";
}

/* ---- the handshake ---- */

struct tls_session *tls_session_create(const struct tls_credentials *credentials,
                                       enum tls_role role)
{
    struct tls_session *session = calloc(1, sizeof *session);
    if (session != NULL) {
        session->credentials = credentials;
        session->role = role;
    }
    return session;
}

void tls_session_free(struct tls_session *session)
{
    if (session != NULL) {
        tls_enter();
        openssl.SSL_free(session->ssl);
        tls_leave();
        free(session->names);
        free(session->why);
        free(session);
    }
}

static bool begin(struct tls_session *session)
{
    (void)pthread_once(&method_once, method_create);
    session->ssl = openssl.SSL_new(tls_credentials_context(session->credentials));
    BIO *bio = session->ssl == NULL || method == NULL ? NULL : openssl.BIO_new(method);
    if (bio == NULL) {
        return false;
    }
    openssl.BIO_set_data(bio, session);
    openssl.BIO_set_init(bio, 1);
    openssl.SSL_set_bio(session->ssl, bio, bio);
    bool verifies = session->role != TLS_SERVER_ANONYMOUS;
    openssl.SSL_set_verify(session->ssl, verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, on_verified);
    if (session->role == TLS_CLIENT) {
        openssl.SSL_set_connect_state(session->ssl);
    } else {
        openssl.SSL_set_accept_state(session->ssl);
    }
    return true;
}

static int complete(struct tls_session *session)
{
    char names[TLS_NAMES_BYTES] = "";
    const X509 *certificate = openssl.SSL_get0_peer_certificate(session->ssl);
    if (certificate != NULL && openssl.SSL_get_verify_result(session->ssl) == X509_V_OK) {
        tls_certificate_names(certificate, names);
    }
    session->names = strdup(names);
    return session->names != NULL ? 0 : UV_ENOMEM;
}

int tls_session_handshake(struct tls_session *session, struct proto_buffer *in,
                          struct proto_buffer *out)
{
    int error = UV_ENOMEM;
    session->in = in->data;
    session->in_size = in->size;
    session->out = out;
    tls_enter();
    if (session->ssl != NULL || begin(session)) {
        int result = openssl.SSL_do_handshake(session->ssl);
        error = result == 1 ? complete(session) : judge(session, result);
    }
    tls_leave();
    proto_buffer_consume(in, in->size - session->in_size);
    session->in_size = 0;
    return error;
}

const char *tls_session_names(const struct tls_session *session)
{
    return session->names;
}

/* ---- records ---- */

/* tls_library G2 */
static void leave_records(bool has_failed)
{
    if (has_failed) {
        tls_clear_errors();
    }
    tls_allow_forks();
}

int tls_session_decrypt(struct tls_session *session, uint8_t *buffer, size_t *size,
                        struct proto_buffer *out)
{
    int error = 0;
    uint8_t *end = buffer;
    session->in = buffer + STREAM_RECORD_BYTES;
    session->in_size = *size;
    session->out = out;
    tls_enter();
    /* OpenSSL has kept at most one record, so the plain text never reaches the unread input. */
    while (error == 0 && (session->in_size > 0 || openssl.SSL_pending(session->ssl) > 0)) {
        size_t got = 0;
        int result = openssl.SSL_read_ex(session->ssl, end, (size_t)(session->in - end), &got);
        end += got;
        error = result == 1 ? 0 : judge(session, result);
    }
    leave_records(error != 0);
    session->in_size = 0;
    *size = (size_t)(end - buffer);
    return error;
}

int tls_session_encrypt(struct tls_session *session, const void *data, size_t size,
                        struct proto_buffer *out)
{
    size_t written = 0;
    session->out = out;
    tls_block_forks();
    int result = openssl.SSL_write_ex(session->ssl, data, size, &written);
    leave_records(result != 1);
    if (result == 1) {
        return 0;
    }
    return out->failed ? UV_ENOMEM : UV_EPROTO;
}

void tls_session_shutdown(struct tls_session *session, struct proto_buffer *out)
{
    session->out = out;
    tls_enter();
    (void)openssl.SSL_shutdown(session->ssl); /* the socket's end follows in any case */
    tls_leave();
}
