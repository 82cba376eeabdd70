/* Reads and checks the files, and builds OpenSSL's context. See tls_credentials.h. */
#include "net/tls_credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "net/tls_internal.h"

enum { FILE_CA, FILE_CERTIFICATE, FILE_KEY, FILES_COUNT };
enum { CHAIN_BYTES_MAX = 32 * 1024 };

struct tls_credentials {
    atomic_uint references;
    SSL_CTX *context;
    uint8_t digests[FILES_COUNT][SHA256_DIGEST_LENGTH];
    struct tls_expiry expiry;
    char text[TLS_TEXT_BYTES];
    char names[TLS_NAMES_BYTES];
};

struct pem_file {
    const char *path;
    char *message;
    uint8_t *data;
    size_t size;
};

static bool reject(const struct pem_file *file, const char *what, const char *detail)
{
    (void)snprintf(file->message, TLS_MESSAGE_BYTES, "%.250s %s%.450s", file->path, what, detail);
    return false;
}

static bool read_open_file(struct pem_file *file, int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        return reject(file, "is not a regular file", "");
    }
    if (status.st_size > TLS_FILE_BYTES_MAX) {
        return reject(file, "is larger than 1 MiB", "");
    }
    file->data = malloc((size_t)status.st_size + 1);
    ssize_t size = file->data == NULL ? -1 : read(fd, file->data, (size_t)status.st_size);
    if (size < 0) {
        return reject(file, "cannot be read: ", strerror(errno));
    }
    file->size = (size_t)size;
    if (memchr(file->data, '\0', file->size) != NULL) {
        return reject(file, "is binary or UTF-16; convert it to PEM text in ASCII", "");
    }
    return true;
}

static bool read_file(struct pem_file *file)
{
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO must not block */
    if (fd < 0) {
        return reject(file, "cannot be read: ", strerror(errno));
    }
    bool ok = read_open_file(file, fd);
    (void)close(fd);
    return ok;
}

/* Without this callback, OpenSSL asks on the terminal. */
static int no_passphrase(char *buffer, int size, int writing, void *ret_asked)
{
    (void)writing;
    memset(buffer, 0, (size_t)size);
    *(bool *)ret_asked = true;
    return -1;
}

static bool add_certificates(SSL_CTX *context, const struct pem_file *file, bool trusted)
{
    BIO *bio = openssl.BIO_new_mem_buf(file->data, (int)file->size);
    X509 *certificate = NULL;
    unsigned count = 0;
    bool asked = false;
    bool ok = bio != NULL;
    while (ok && (certificate = openssl.PEM_read_bio_X509_AUX(bio, NULL, no_passphrase, &asked)) !=
                     NULL) {
        if (trusted) {
            ok = openssl.X509_STORE_add_cert(openssl.SSL_CTX_get_cert_store(context),
                                             certificate) == 1;
        } else if (count == 0) {
            ok = openssl.SSL_CTX_use_certificate(context, certificate) == 1;
        } else {
            ok = openssl.SSL_CTX_add1_chain_cert(context, certificate) == 1;
        }
        openssl.X509_free(certificate);
        count++;
    }
    openssl.BIO_free(bio);
    if (!ok || ERR_GET_REASON(openssl.ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        return reject(file, "has a damaged or unusable certificate: ", tls_reason());
    }
    openssl.ERR_clear_error();
    return count > 0 || reject(file, "has no certificate in PEM format", "");
}

static bool add_key(SSL_CTX *context, const struct pem_file *file, const char *certificate_path)
{
    bool asked = false;
    BIO *bio = openssl.BIO_new_mem_buf(file->data, (int)file->size);
    EVP_PKEY *key =
        bio == NULL ? NULL : openssl.PEM_read_bio_PrivateKey(bio, NULL, no_passphrase, &asked);
    openssl.BIO_free(bio);
    if (key == NULL) {
        return reject(file, asked ? "is encrypted; store the key without a passphrase"
                                  : "has no private key in PEM format", "");
    }
    bool ok = openssl.X509_check_private_key(openssl.SSL_CTX_get0_certificate(context), key) == 1 &&
              openssl.SSL_CTX_use_PrivateKey(context, key) == 1;
    openssl.EVP_PKEY_free(key);
    return ok || reject(file, "is not the key of ", certificate_path);
}

/* Verify our certificate as the other nodes will, and note when that will stop working. */
static bool verify_own(struct tls_credentials *credentials, const struct pem_file *file, int purpose)
{
    SSL_CTX *context = credentials->context;
    X509 *own = openssl.SSL_CTX_get0_certificate(context);
    STACK_OF(X509) *chain = NULL;
    char fault[TLS_MESSAGE_BYTES] = "cannot be checked: out of memory";
    (void)openssl.SSL_CTX_get0_chain_certs(context, &chain);
    X509_STORE_CTX *check = openssl.X509_STORE_CTX_new();
    bool ok = check != NULL &&
              openssl.X509_STORE_CTX_init(check, openssl.SSL_CTX_get_cert_store(context), own,
                                          chain) == 1 &&
              openssl.X509_STORE_CTX_set_purpose(check, purpose) == 1;
    if (ok && openssl.X509_verify_cert(check) != 1) {
        tls_certificate_fault(check, fault, sizeof fault);
        ok = false;
    }
    if (ok) {
        struct tls_expiry *expiry = &credentials->expiry;
        expiry->certificate = expiry->ca = tls_certificate_expiry(own);
        chain = openssl.X509_STORE_CTX_get0_chain(check);
        for (int i = 1; i < openssl.OPENSSL_sk_num(TLS_STACK(chain)); i++) {
            int64_t end = tls_certificate_expiry(openssl.OPENSSL_sk_value(TLS_STACK(chain), i));
            expiry->ca = i == 1 || end < expiry->ca ? end : expiry->ca;
        }
    }
    openssl.X509_STORE_CTX_free(check);
    return ok || reject(file, "", fault);
}

static bool build(struct tls_credentials *credentials, const struct pem_file *files, bool of_node)
{
    const struct pem_file *own = &files[FILE_CERTIFICATE];
    SSL_CTX *context = credentials->context = openssl.SSL_CTX_new(openssl.TLS_method());
    if (context == NULL || openssl.SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1) {
        return reject(&files[FILE_CA], "cannot be used, because TLS 1.3 fails: ", tls_reason());
    }
    /* After a failover, clients meet another node, which could not use a ticket. */
    (void)openssl.SSL_CTX_set_num_tickets(context, 0);
    (void)openssl.SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    /* The other side has the CA. A copy would cost it memory for each connection. */
    (void)openssl.SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    (void)openssl.SSL_CTX_set_max_cert_list(context, CHAIN_BYTES_MAX);
    /* An intermediate CA can be trusted without all else that its root has signed. */
    (void)openssl.X509_STORE_set_flags(openssl.SSL_CTX_get_cert_store(context),
                                       X509_V_FLAG_PARTIAL_CHAIN);
    if (!add_certificates(context, &files[FILE_CA], true)) {
        return false;
    }
    if (own->path == NULL) {
        return true;
    }
    if (!add_certificates(context, own, false) || !add_key(context, &files[FILE_KEY], own->path)) {
        return false;
    }
    tls_certificate_names(openssl.SSL_CTX_get0_certificate(context), credentials->names);
    tls_certificate_text(openssl.SSL_CTX_get0_certificate(context), credentials->text);
    return !of_node || (verify_own(credentials, own, X509_PURPOSE_SSL_SERVER) &&
                        verify_own(credentials, own, X509_PURPOSE_SSL_CLIENT));
}

static struct tls_credentials *create(const struct pem_file *files, bool of_node,
                                      struct tls_credentials *previous)
{
    struct tls_credentials *credentials = calloc(1, sizeof *credentials);
    if (credentials == NULL) {
        (void)reject(&files[FILE_CA], "cannot be read: ", strerror(ENOMEM));
        return NULL;
    }
    atomic_init(&credentials->references, 1);
    bool same = previous != NULL;
    tls_enter();
    for (unsigned i = 0; i < FILES_COUNT && files[i].path != NULL; i++) {
        same &= openssl.SHA256(files[i].data, files[i].size, credentials->digests[i]) != NULL;
    }
    same = same && memcmp(previous->digests, credentials->digests, sizeof previous->digests) == 0;
    bool built = !same && build(credentials, files, of_node);
    tls_leave();
    if (built) {
        return credentials;
    }
    tls_credentials_unref(credentials);
    return same ? tls_credentials_ref(previous) : NULL;
}

struct tls_credentials *tls_credentials_load(const struct tls_files *files,
                                             struct tls_credentials *previous,
                                             char ret_message[TLS_MESSAGE_BYTES])
{
    struct pem_file pems[FILES_COUNT] = {
        [FILE_CA] = {.path = files->ca, .message = ret_message},
        [FILE_CERTIFICATE] = {.path = files->certificate, .message = ret_message},
        [FILE_KEY] = {.path = files->key, .message = ret_message},
    };
    ret_message[0] = '\0';
    const char *missing = tls_load();
    bool ok = missing == NULL ? read_file(&pems[FILE_CA])
                              : reject(&pems[FILE_CA], "cannot be used: ", missing);
    if (ok && files->certificate != NULL) {
        ok = read_file(&pems[FILE_CERTIFICATE]) && read_file(&pems[FILE_KEY]);
    }
    struct tls_credentials *credentials = ok ? create(pems, files->of_node, previous) : NULL;
    for (unsigned i = 0; i < FILES_COUNT; i++) {
        if (pems[i].data != NULL) {
            explicit_bzero(pems[i].data, pems[i].size);
            free(pems[i].data);
        }
    }
    return credentials;
}

struct tls_credentials *tls_credentials_ref(struct tls_credentials *credentials)
{
    if (credentials != NULL) {
        atomic_fetch_add(&credentials->references, 1);
    }
    return credentials;
}

void tls_credentials_unref(struct tls_credentials *credentials)
{
    if (credentials != NULL && atomic_fetch_sub(&credentials->references, 1) == 1) {
        tls_enter();
        openssl.SSL_CTX_free(credentials->context);
        tls_leave();
        free(credentials);
    }
}

const char *tls_credentials_names(const struct tls_credentials *credentials)
{
    return credentials->names;
}

const char *tls_credentials_text(const struct tls_credentials *credentials)
{
    return credentials->text;
}

struct tls_expiry tls_credentials_expiry(const struct tls_credentials *credentials)
{
    return credentials->expiry;
}

SSL_CTX *tls_credentials_context(const struct tls_credentials *credentials)
{
    return credentials->context;
}
