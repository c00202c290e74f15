/* company.c: see chassis/company.h. */
#include "chassis/company.h"

#include <openssl/x509v3.h>

#include "trust_int.h"

/* NULL: there is none. */
static const char *flaw_of(X509 *certificate, EVP_PKEY *key, const char *name, time_t now)
{
    if (!certificate)
        return "it is not in PEM";
    if (!key)
        return "its key is not in PEM, or has a passphrase";
    if (X509_check_private_key(certificate, key) != 1)
        return "the key is not that of the first certificate in the file";
    if (X509_check_host(certificate, name, 0, 0, NULL) != 1)
        return "it is for other names";
    if (X509_cmp_time(X509_get0_notBefore(certificate), &now) > 0)
        return "it is not valid yet";
    return X509_cmp_time(X509_get0_notAfter(certificate), &now) <= 0 ? "it has expired" : NULL;
}

struct base_status ch_company_check(struct base_bytes pem, const char *name, int64_t now)
{
    BIO *for_certificate = ch__bio_read(pem), *for_key = ch__bio_read(pem);
    X509 *certificate = PEM_read_bio_X509(for_certificate, NULL, NULL, CH__NO_PASSPHRASE);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(for_key, NULL, NULL, CH__NO_PASSPHRASE);
    const char *flaw = flaw_of(certificate, key, name, now);
    EVP_PKEY_free(key);
    X509_free(certificate);
    BIO_free(for_key);
    BIO_free(for_certificate);
    ERR_clear_error();
    return flaw ? base_status_make(BASE_INVALID_ARGUMENT, "the certificate cannot serve %s: %s",
                                   name, flaw)
                : BASE_STATUS_OK;
}
