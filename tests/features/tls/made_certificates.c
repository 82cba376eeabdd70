/* See made_certificates.h. */
#include "tests/features/tls/made_certificates.h"

#include <ftw.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <unistd.h>

enum { NAME_BYTES = 64, DAY_S = 86400 };

char made_message[TLS_MESSAGE_BYTES];
static char directory[] = "/tmp/lockstep-tls-XXXXXX";

static const char *name_of(char ret_name[NAME_BYTES], const char *file, const char *suffix)
{
    (void)snprintf(ret_name, NAME_BYTES, "%s.%s", file, suffix);
    return ret_name;
}

static FILE *open_file(const char *file, const char *suffix, const char *mode)
{
    char name[NAME_BYTES];
    FILE *opened = fopen(name_of(name, file, suffix), mode);
    assert_non_null(opened);
    return opened;
}

static void add_names(X509 *certificate, const char *const *texts)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    for (; *texts != NULL; texts++) {
        int type = **texts == 'u' ? GEN_URI : **texts == 'd' ? GEN_DNS : GEN_EMAIL;
        GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, *texts + 4, 0);
        name->d.ia5->data[strcspn(*texts + 4, "|")] = 0;
        assert_true(sk_GENERAL_NAME_push(names, name) > 0);
    }
    assert_int_equal(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0), 1);
    GENERAL_NAMES_free(names);
}

static void extend(X509 *certificate, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, NULL, nid, value);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

static void set_name(X509_NAME *name, const char *text)
{
    const unsigned char *bytes = (const unsigned char *)text;
    assert_true(X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_ASC, bytes, -1, -1, 0));
}

void make(struct made made)
{
    char passphrase[] = "passphrase";
    const char *issuer = made.issuer != NULL ? made.issuer : made.file;
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    const EVP_CIPHER *cipher = made.encrypted ? EVP_aes_128_cbc() : NULL;
    FILE *file = open_file(made.file, "key", "we");
    assert_true(PEM_write_PrivateKey(file, key, cipher, NULL, 0, NULL, passphrase));
    (void)fclose(file);
    X509 *certificate = X509_new();
    (void)X509_set_version(certificate, X509_VERSION_3);
    (void)ASN1_INTEGER_set(X509_get_serialNumber(certificate), 0x1234);
    (void)X509_set_pubkey(certificate, key);
    (void)X509_gmtime_adj(X509_getm_notBefore(certificate), -10L * DAY_S);
    (void)X509_gmtime_adj(X509_getm_notAfter(certificate), (made.days != 0 ? made.days : 30) * DAY_S);
    set_name(X509_get_subject_name(certificate), made.file);
    set_name(X509_get_issuer_name(certificate), issuer);
    extend(certificate, NID_basic_constraints, made.is_ca ? "CA:TRUE" : "CA:FALSE");
    if (made.usage != NULL) {
        extend(certificate, NID_ext_key_usage, made.usage);
    }
    if (made.names[0] != NULL) {
        add_names(certificate, made.names);
    }
    file = open_file(issuer, "key", "re");
    EVP_PKEY *signer = PEM_read_PrivateKey(file, NULL, NULL, passphrase);
    (void)fclose(file);
    assert_true(X509_sign(certificate, signer, EVP_sha256()) > 0);
    file = open_file(made.file, "crt", "we");
    assert_true(PEM_write_X509(file, certificate));
    (void)fclose(file);
    X509_free(certificate);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
}

struct tls_credentials *made_load(const char *ca, const char *file, bool of_node)
{
    char names[3][NAME_BYTES];
    struct tls_files files = {.ca = name_of(names[0], ca, "crt"), .of_node = of_node};
    if (file != NULL) {
        files.certificate = name_of(names[1], file, "crt");
        files.key = name_of(names[2], file, "key");
    }
    return tls_credentials_load(&files, NULL, made_message);
}

int made_begin(void **state)
{
    (void)state;
    if (mkdtemp(directory) == NULL || chdir(directory) != 0) {
        return -1;
    }
    make((struct made){.file = "ca", .is_ca = true});
    make((struct made){.file = "node", .issuer = "ca", .names = {"uri:lockstep://7/node/1"}});
    make((struct made){.file = "web", .issuer = "ca", .names = {"dns:web"}, .usage = "clientAuth"});
    return 0;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

int made_end(void **state)
{
    (void)state;
    return nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" is not in \"%s\"", part, text);
    }
}
