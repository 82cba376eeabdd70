/* A certificate as text. Strangers choose its contents, so all results are printable ASCII. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "net/tls_internal.h"

enum { KIND_BYTES = 4, SERIAL_BYTES_MAX = 20, SHOWN_NAME_BYTES = 100 };

static bool is_word(const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (data[i] <= ' ' || data[i] > '~') {
            return false;
        }
    }
    return size > 0;
}

void tls_certificate_names(const X509 *certificate, char ret_names[TLS_NAMES_BYTES])
{
    GENERAL_NAMES *names = openssl.X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    size_t used = 0;
    for (int i = 0; i < openssl.OPENSSL_sk_num(TLS_STACK(names)); i++) {
        const GENERAL_NAME *name = openssl.OPENSSL_sk_value(TLS_STACK(names), i);
        bool is_dns = name->type == GEN_DNS;
        if (!is_dns && name->type != GEN_URI) {
            continue;
        }
        const uint8_t *data = openssl.ASN1_STRING_get0_data(name->d.ia5);
        size_t size = (size_t)openssl.ASN1_STRING_length(name->d.ia5);
        if (!is_word(data, size) || used + 1 + KIND_BYTES + size >= TLS_NAMES_BYTES) {
            continue;
        }
        used += (size_t)snprintf(ret_names + used, TLS_NAMES_BYTES - used, "%s%s",
                                 used > 0 ? " " : "", is_dns ? "dns:" : "uri:");
        for (size_t at = 0; at < size; at++) {
            bool lowers = is_dns && data[at] >= 'A' && data[at] <= 'Z';
            ret_names[used++] = (char)(lowers ? data[at] - 'A' + 'a' : data[at]);
        }
    }
    ret_names[used] = '\0';
    openssl.GENERAL_NAMES_free(names);
}

int64_t tls_certificate_expiry(const X509 *certificate)
{
    struct tm end;
    return openssl.ASN1_TIME_to_tm(openssl.X509_get0_notAfter(certificate), &end) == 1
               ? timegm(&end)
               : 0;
}

void tls_certificate_text(const X509 *certificate, char ret_text[TLS_TEXT_BYTES])
{
    char name[TLS_NAMES_BYTES];
    char issuer[SHOWN_NAME_BYTES] = "";
    char serial[2 * SERIAL_BYTES_MAX + 1] = "";
    char until[24] = "?";
    struct tm end;
    tls_certificate_names(certificate, name);
    name[strcspn(name, " ")] = '\0';
    if (name[0] == '\0') {
        /* It escapes all bytes that are not printable. */
        (void)openssl.X509_NAME_oneline(openssl.X509_get_subject_name(certificate), name,
                                        SHOWN_NAME_BYTES);
    }
    (void)openssl.X509_NAME_oneline(openssl.X509_get_issuer_name(certificate), issuer,
                                    sizeof issuer);
    const ASN1_INTEGER *number = openssl.X509_get0_serialNumber(certificate);
    for (size_t i = 0; i < (size_t)openssl.ASN1_STRING_length(number) && i < SERIAL_BYTES_MAX;
         i++) {
        (void)snprintf(serial + 2 * i, 3, "%02X", openssl.ASN1_STRING_get0_data(number)[i]);
    }
    if (openssl.ASN1_TIME_to_tm(openssl.X509_get0_notAfter(certificate), &end) == 1) {
        (void)strftime(until, sizeof until, "%Y-%m-%dT%H:%M:%SZ", &end);
    }
    (void)snprintf(ret_text, TLS_TEXT_BYTES, "%.*s (serial %s, valid until %s, issuer %s)",
                   SHOWN_NAME_BYTES, name, serial, until, issuer);
}

void tls_certificate_fault(const X509_STORE_CTX *check, char *ret_text, size_t size)
{
    char text[TLS_TEXT_BYTES];
    int error = openssl.X509_STORE_CTX_get_error(check);
    bool of_ca = openssl.X509_STORE_CTX_get_error_depth(check) > 0;
    const char *fault = "is invalid: ";
    const char *detail = "";
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        fault = of_ca ? "is from a CA that has expired" : "has expired";
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        fault = of_ca ? "is from a CA that is not valid yet" : "is not valid yet";
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        fault = "is not from a trusted CA";
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        fault = "has the wrong key usage (clients need clientAuth, nodes also serverAuth)";
        break;
    default:
        detail = openssl.X509_verify_cert_error_string(error);
    }
    tls_certificate_text(openssl.X509_STORE_CTX_get0_cert(check), text);
    (void)snprintf(ret_text, size, "%s%s: %s", fault, detail, text);
}
