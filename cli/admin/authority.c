/* See authority.h. Keys are ECDSA P-256, which has the cheapest handshake that all tools know. */
#include "cli/admin/authority.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "net/openssl/tls_library.h"

enum { DAY_S = 24 * 60 * 60, CLOCK_SKEW_S = 60 * 60, SERIAL_BITS = 127, KIND_BYTES = 4 };

struct authority {
    const char *directory;
    int lock;
    X509 *certificate;
    EVP_PKEY *key;
    char cluster[AUTHORITY_WORD_BYTES_MAX + 1];
};

static _Noreturn void fail(const char *path, const char *what, const char *detail)
{
    exit(cli_report(CLI_EXIT_FAILED, "FAILED", path, "%s%s", what, detail));
}

static void must(bool succeeded)
{
    if (!succeeded) {
        const char *reason = openssl.ERR_reason_error_string(openssl.ERR_peek_last_error());
        fail("OpenSSL", "", reason != NULL ? reason : "out of memory");
    }
}

/* ---- files ---- */

static const char *join(char ret_path[PATH_MAX], const char *directory, const char *name)
{
    if (snprintf(ret_path, PATH_MAX, "%s/%s", directory, name) >= PATH_MAX) {
        fail(directory, "", strerror(ENAMETOOLONG));
    }
    return ret_path;
}

static void make_directory(const char *path)
{
    if (mkdir(path, 0755) != 0 && errno != EEXIST) {
        fail(path, "cannot create the directory: ", strerror(errno));
    }
}

/* @return NULL if it does not exist. */
static FILE *open_existing(const char *path)
{
    FILE *file = fopen(path, "re");
    if (file == NULL && errno != ENOENT) {
        fail(path, "cannot read it: ", strerror(errno));
    }
    return file;
}

static X509 *read_certificate(const char *path)
{
    FILE *file = open_existing(path);
    if (file == NULL) {
        return NULL;
    }
    X509 *certificate = openssl.PEM_read_X509(file, NULL, NULL, NULL);
    (void)fclose(file);
    if (certificate == NULL) {
        fail(path, "it has no certificate in PEM format", "");
    }
    return certificate;
}

/* A2. Either `certificate` or `key` is NULL. */
static void write_pem(const char *path, const X509 *certificate, const EVP_PKEY *key)
{
    char temporary[PATH_MAX + 8];
    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    int fd = mkostemp(temporary, O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    bool ok =
        file != NULL &&
        (key != NULL ? openssl.PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1
                     : openssl.PEM_write_X509(file, certificate) == 1 && fchmod(fd, 0644) == 0) &&
        fflush(file) == 0 && fsync(fd) == 0 && rename(temporary, path) == 0;
    if (!ok) {
        int error = errno;
        (void)unlink(temporary);
        fail(path, "cannot write it: ", strerror(error));
    }
    (void)fclose(file); /* it is synced */
}

/* A1 */
static EVP_PKEY *read_or_create_key(const char *path)
{
    char no_passphrase[] = "";
    FILE *file = open_existing(path);
    if (file == NULL) {
        EVP_PKEY *created = openssl.EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
        must(created != NULL);
        write_pem(path, NULL, created);
        return created;
    }
    EVP_PKEY *key = openssl.PEM_read_PrivateKey(file, NULL, NULL, no_passphrase);
    (void)fclose(file);
    if (key == NULL) {
        fail(path, "it has no unencrypted private key in PEM format", "");
    }
    return key;
}

/* ---- certificates ---- */

static void add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    openssl.X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = openssl.X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    must(extension != NULL && openssl.X509_add_ext(certificate, extension, -1) == 1);
    openssl.X509_EXTENSION_free(extension);
}

static void add_to_subject(X509 *certificate, int nid, const char *text)
{
    must(openssl.X509_NAME_add_entry_by_NID(openssl.X509_get_subject_name(certificate), nid,
                                            MBSTRING_ASC, (const unsigned char *)text, -1, -1,
                                            0) == 1);
}

static X509 *certificate_begin(EVP_PKEY *key, const char *common_name, int64_t valid_s)
{
    X509 *certificate = openssl.X509_new();
    BIGNUM *serial = openssl.BN_new();
    must(certificate != NULL && serial != NULL &&
         openssl.BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         openssl.BN_to_ASN1_INTEGER(serial, openssl.X509_get_serialNumber(certificate)) != NULL &&
         openssl.X509_set_version(certificate, X509_VERSION_3) == 1 &&
         openssl.X509_set_pubkey(certificate, key) == 1 &&
         openssl.X509_gmtime_adj(openssl.X509_getm_notBefore(certificate), -CLOCK_SKEW_S) != NULL &&
         openssl.X509_gmtime_adj(openssl.X509_getm_notAfter(certificate), (long)valid_s) != NULL);
    openssl.BN_free(serial);
    add_to_subject(certificate, NID_commonName, common_name);
    add_extension(certificate, NULL, NID_subject_key_identifier, "hash");
    return certificate;
}

static void sign_and_write(const struct authority *authority, X509 *certificate, const char *path)
{
    must(openssl.X509_set_issuer_name(certificate,
                                      openssl.X509_get_subject_name(authority->certificate)) == 1 &&
         openssl.X509_sign(certificate, authority->key, openssl.EVP_sha256()) > 0);
    write_pem(path, certificate, NULL);
}

/* The subject remembers the cluster's name. Its random part tells two CAs apart in messages. */
static void create_ca(struct authority *authority, const char *path, const char *cluster)
{
    char name[32];
    unsigned number = 0;
    must(openssl.RAND_bytes((unsigned char *)&number, sizeof number) == 1);
    (void)snprintf(name, sizeof name, "Lockstep CA %08x", number);
    X509 *ca = certificate_begin(authority->key, name, (int64_t)AUTHORITY_DAYS * DAY_S);
    authority->certificate = ca;
    add_to_subject(ca, NID_organizationName, cluster);
    add_extension(ca, ca, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add_extension(ca, ca, NID_key_usage, "critical,keyCertSign,cRLSign");
    sign_and_write(authority, ca, path);
}

/* A3. During a change of the CA, the holder's file has two of them. @param key  NULL: a new one. */
static void check_trust(const char *directory, const struct authority_holder *holder, EVP_PKEY *key)
{
    char folder[PATH_MAX];
    char path[PATH_MAX];
    FILE *file = open_existing(join(path, join(folder, directory, holder->folder), "ca.crt"));
    if (file == NULL) {
        return;
    }
    bool trusts = false;
    X509 *ca = NULL;
    while (key != NULL && !trusts && (ca = openssl.PEM_read_X509(file, NULL, NULL, NULL)) != NULL) {
        trusts = openssl.X509_check_private_key(ca, key) == 1;
        openssl.X509_free(ca);
    }
    (void)fclose(file);
    openssl.ERR_clear_error();
    if (!trusts) {
        fail(path, "it has another CA, which would reject the new certificate: ",
             "put back that CA's ca.crt and ca.key, or choose a new directory");
    }
}

struct authority *authority_open(const char *directory, const char *cluster,
                                 const struct authority_holder *holders, unsigned count)
{
    const char *missing = tls_load();
    if (missing != NULL) {
        fail(directory, "", missing);
    }
    static struct authority authority; /* stays reachable when a failure ends the process */
    char path[PATH_MAX];
    char key_path[PATH_MAX];
    make_directory(directory);
    authority.directory = directory;
    authority.lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (authority.lock < 0 || flock(authority.lock, LOCK_EX) != 0) {
        fail(directory, "cannot use the directory: ", strerror(errno));
    }
    authority.certificate = read_certificate(join(path, directory, "ca.crt"));
    if (access(join(key_path, directory, "ca.key"), F_OK) != 0 && authority.certificate != NULL) {
        fail(key_path, "the key of ca.crt is missing: put it back, or choose a new directory", "");
    }
    authority.key = access(key_path, F_OK) == 0 ? read_or_create_key(key_path) : NULL;
    for (unsigned i = 0; i < count; i++) {
        check_trust(directory, &holders[i], authority.key);
    }
    authority.key = authority.key != NULL ? authority.key : read_or_create_key(key_path);
    if (authority.certificate == NULL) {
        create_ca(&authority, path, cluster != NULL ? cluster : AUTHORITY_CLUSTER_DEFAULT);
    }
    if (openssl.X509_check_private_key(authority.certificate, authority.key) != 1) {
        fail(key_path, "it is not the key of ca.crt", "");
    }
    if (openssl.X509_cmp_current_time(openssl.X509_get0_notAfter(authority.certificate)) <= 0) {
        fail(path, "the CA has expired: choose a new directory", "");
    }
    if (openssl.X509_NAME_get_text_by_NID(openssl.X509_get_subject_name(authority.certificate),
                                          NID_organizationName, authority.cluster,
                                          sizeof authority.cluster) <= 0) {
        fail(path, "another program has created this CA: use it, or choose a new directory", "");
    }
    if (cluster != NULL && strcmp(cluster, authority.cluster) != 0) {
        fail(path, "choose a new directory, because this is the CA of cluster ", authority.cluster);
    }
    return &authority;
}

void authority_close(struct authority *authority)
{
    openssl.X509_free(authority->certificate);
    openssl.EVP_PKEY_free(authority->key);
    (void)close(authority->lock);
}

const char *authority_cluster(const struct authority *authority)
{
    return authority->cluster;
}

static void add_name(GENERAL_NAMES *names, int type, const char *text)
{
    GENERAL_NAME *name = openssl.a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);
    must(name != NULL && openssl.OPENSSL_sk_push(TLS_STACK(names), name) > 0);
}

static GENERAL_NAMES *names_of(const struct authority_holder *holder, const char *path)
{
    X509 *earlier = read_certificate(path);
    GENERAL_NAMES *kept = earlier == NULL
                              ? NULL
                              : openssl.X509_get_ext_d2i(earlier, NID_subject_alt_name, NULL, NULL);
    openssl.X509_free(earlier);
    GENERAL_NAMES *names = openssl.GENERAL_NAMES_new();
    must(names != NULL);
    bool is_uri = strncmp(holder->name, "uri:", KIND_BYTES) == 0;
    add_name(names, is_uri ? GEN_URI : GEN_DNS, holder->name + KIND_BYTES);
    bool is_another = kept != NULL &&
                      openssl.GENERAL_NAME_cmp(openssl.OPENSSL_sk_value(TLS_STACK(kept), 0),
                                               openssl.OPENSSL_sk_value(TLS_STACK(names), 0)) != 0;
    if (holder->host != NULL) {
        ASN1_OCTET_STRING *address = openssl.a2i_IPADDRESS(holder->host);
        add_name(names, address != NULL ? GEN_IPADD : GEN_DNS, holder->host);
        openssl.ASN1_OCTET_STRING_free(address);
    } else if (holder->node_id != 0 && openssl.OPENSSL_sk_num(TLS_STACK(kept)) == 2) {
        must(openssl.OPENSSL_sk_push(TLS_STACK(names), openssl.OPENSSL_sk_pop(TLS_STACK(kept))) >
             0);
    }
    openssl.GENERAL_NAMES_free(kept);
    if (is_another) {
        openssl.GENERAL_NAMES_free(names);
        fail(path, "it belongs to another name; move its directory away to issue ", holder->name);
    }
    return names;
}

int64_t authority_issue(struct authority *authority, const struct authority_holder *holder,
                        int64_t valid_s)
{
    char folder[PATH_MAX];
    char path[PATH_MAX];
    char other[PATH_MAX];
    struct tm end;
    X509 *ca = authority->certificate;
    bool is_node = holder->node_id != 0;
    make_directory(join(folder, authority->directory, holder->folder));
    /* During a change of the CA, this file has two of them. */
    if (access(join(other, folder, "ca.crt"), F_OK) != 0) {
        write_pem(other, ca, NULL);
    }
    GENERAL_NAMES *names = names_of(holder, join(path, folder, is_node ? "node.crt" : "client.crt"));
    EVP_PKEY *key = read_or_create_key(join(other, folder, is_node ? "node.key" : "client.key"));
    X509 *certificate = certificate_begin(key, holder->folder, valid_s);
    if (openssl.ASN1_TIME_compare(openssl.X509_get0_notAfter(certificate),
                                  openssl.X509_get0_notAfter(ca)) > 0) {
        must(openssl.X509_set1_notAfter(certificate, openssl.X509_get0_notAfter(ca)) == 1);
    }
    add_extension(certificate, ca, NID_authority_key_identifier, "keyid");
    add_extension(certificate, ca, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(certificate, ca, NID_key_usage, "critical,digitalSignature");
    add_extension(certificate, ca, NID_ext_key_usage, is_node ? "serverAuth,clientAuth" : "clientAuth");
    must(openssl.X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0,
                                   X509V3_ADD_DEFAULT) == 1);
    sign_and_write(authority, certificate, path);
    must(openssl.ASN1_TIME_to_tm(openssl.X509_get0_notAfter(certificate), &end) == 1);
    openssl.X509_free(certificate);
    openssl.EVP_PKEY_free(key);
    openssl.GENERAL_NAMES_free(names);
    return timegm(&end);
}
