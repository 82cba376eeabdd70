/* The functions of OpenSSL that tls_library.c looks up. */
#ifndef LOCKSTEP_NET_OPENSSL_OPENSSL_FUNCTIONS_H
#define LOCKSTEP_NET_OPENSSL_OPENSSL_FUNCTIONS_H

#define OPENSSL_FUNCTIONS(X) \
    X(ASN1_OCTET_STRING_free) X(ASN1_STRING_get0_data) X(ASN1_STRING_length) \
    X(ASN1_TIME_compare) X(ASN1_TIME_to_tm) X(BIO_clear_flags) X(BIO_free) X(BIO_get_data) \
    X(BIO_meth_new) X(BIO_meth_set_ctrl) X(BIO_meth_set_read_ex) X(BIO_meth_set_write_ex) \
    X(BIO_new) X(BIO_new_mem_buf) X(BIO_set_data) X(BIO_set_flags) X(BIO_set_init) X(BN_free) \
    X(BN_new) X(BN_rand) X(BN_to_ASN1_INTEGER) X(ERR_clear_error) X(ERR_peek_error) \
    X(ERR_peek_last_error) X(ERR_reason_error_string) X(EVP_PKEY_Q_keygen) \
    X(EVP_PKEY_free) X(EVP_sha256) X(GENERAL_NAMES_free) X(GENERAL_NAMES_new) \
    X(GENERAL_NAME_cmp) X(OPENSSL_init_ssl) X(OPENSSL_sk_num) X(OPENSSL_sk_pop) \
    X(OPENSSL_sk_push) X(OPENSSL_sk_value) X(PEM_read_PrivateKey) X(PEM_read_X509) \
    X(PEM_read_bio_PrivateKey) X(PEM_read_bio_X509_AUX) X(PEM_write_PrivateKey) \
    X(PEM_write_X509) X(RAND_bytes) X(SHA256) X(SSL_CTX_ctrl) X(SSL_CTX_free) \
    X(SSL_CTX_get0_certificate) X(SSL_CTX_get_cert_store) X(SSL_CTX_new) \
    X(SSL_CTX_set_num_tickets) X(SSL_CTX_use_PrivateKey) X(SSL_CTX_use_certificate) \
    X(SSL_do_handshake) X(SSL_free) X(SSL_get0_peer_certificate) X(SSL_get_error) \
    X(SSL_get_ex_data_X509_STORE_CTX_idx) X(SSL_get_rbio) \
    X(SSL_get_verify_result) X(SSL_new) X(SSL_pending) X(SSL_read_ex) X(SSL_set_accept_state) \
    X(SSL_set_bio) X(SSL_set_connect_state) X(SSL_set_verify) X(SSL_shutdown) X(SSL_write_ex) \
    X(TLS_method) X(X509V3_EXT_nconf_nid) X(X509V3_set_ctx) X(X509_EXTENSION_free) \
    X(X509_NAME_add_entry_by_NID) X(X509_NAME_get_text_by_NID) X(X509_NAME_oneline) \
    X(X509_STORE_CTX_free) X(X509_STORE_CTX_get0_cert) X(X509_STORE_CTX_get0_chain) \
    X(X509_STORE_CTX_get_error) X(X509_STORE_CTX_get_error_depth) X(X509_STORE_CTX_get_ex_data) \
    X(X509_STORE_CTX_init) X(X509_STORE_CTX_new) X(X509_STORE_CTX_set_purpose) \
    X(X509_STORE_add_cert) X(X509_STORE_set_flags) X(X509_add1_ext_i2d) X(X509_add_ext) \
    X(X509_check_private_key) X(X509_cmp_current_time) X(X509_free) X(X509_get0_notAfter) \
    X(X509_get0_serialNumber) X(X509_get_ext_d2i) X(X509_get_issuer_name) \
    X(X509_get_serialNumber) X(X509_get_subject_name) X(X509_getm_notAfter) \
    X(X509_getm_notBefore) X(X509_gmtime_adj) X(X509_new) X(X509_set1_notAfter) \
    X(X509_set_issuer_name) X(X509_set_pubkey) X(X509_set_version) X(X509_sign) \
    X(X509_verify_cert) X(X509_verify_cert_error_string) X(a2i_GENERAL_NAME) X(a2i_IPADDRESS)

#endif
