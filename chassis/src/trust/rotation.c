/* rotation.c: see chassis/rotation.h. */
#include "chassis/rotation.h"

#include <openssl/x509.h>
#include <string.h>

#include "base/hex.h"
#include "trust_int.h"

static const char endorsement_name[] = "Strata key endorsement";

static X509 *certificate_decode(struct base_bytes pem)
{
    BIO *bio = ch__bio_read(pem);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, CH__NO_PASSPHRASE);
    BIO_free(bio);
    return certificate;
}

static EVP_PKEY *key_decode(struct base_bytes pem)
{
    BIO *bio = ch__bio_read(pem);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, CH__NO_PASSPHRASE);
    BIO_free(bio);
    return key;
}

static bool fingerprint_of(const X509 *certificate, char fingerprint[CH_FINGERPRINT_MAX])
{
    uint8_t digest[32];
    if (X509_pubkey_digest(certificate, EVP_sha256(), digest, NULL) != 1)
        return false;
    base_hex_write(fingerprint, base_bytes(digest, sizeof(digest)));
    return true;
}

bool ch_pem_next(struct base_bytes *rest, struct base_bytes *block)
{
    static const char end[] = "-----END ";
    const uint8_t *at = rest->len ? memmem(rest->data, rest->len, end, sizeof(end) - 1) : NULL;
    if (!at)
        return false;
    const uint8_t *newline = memchr(at, '\n', rest->len - (size_t)(at - rest->data));
    *block = base_bytes(rest->data, newline ? (size_t)(newline + 1 - rest->data) : rest->len);
    *rest = base_bytes(rest->data + block->len, rest->len - block->len);
    return true;
}

struct base_bytes ch_authorities_of(struct base_bytes authorities, const char *cell,
                                    struct base_arena *arena)
{
    struct base_buf found = { 0 };
    char its[CH_IDENTITY_NAME_MAX];
    for (struct base_bytes one; ch_pem_next(&authorities, &one);)
        if (base_status_drop(ch_authority_cell(one, its)) == BASE_OK && strcmp(its, cell) == 0)
            base_buf_put_bytes(&found, one);
    return base_buf_keep(arena, &found);
}

bool ch_certificate_is_signed_by(struct base_bytes certificate, struct base_bytes authorities)
{
    X509 *subject = certificate_decode(certificate), *issuer = certificate_decode(authorities);
    bool signed_by = subject && issuer && X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
    X509_free(issuer);
    X509_free(subject);
    ERR_clear_error();
    return signed_by;
}

bool ch_key_fingerprint(struct base_bytes key, char fingerprint[CH_FINGERPRINT_MAX])
{
    EVP_PKEY *decoded = key_decode(key);
    X509 *holder = X509_new();
    bool good = decoded && holder && X509_set_pubkey(holder, decoded) == 1 &&
                fingerprint_of(holder, fingerprint);
    X509_free(holder);
    EVP_PKEY_free(decoded);
    ERR_clear_error();
    return good;
}

struct base_bytes ch_key_of(struct base_bytes keys, struct base_bytes certificate)
{
    struct ch_certificate_facts facts;
    char fingerprint[CH_FINGERPRINT_MAX];
    if (base_status_drop(ch_certificate_read(certificate, &facts)) != BASE_OK)
        return BASE_BYTES_EMPTY;
    for (struct base_bytes key; ch_pem_next(&keys, &key);)
        if (ch_key_fingerprint(key, fingerprint) && strcmp(fingerprint, facts.identity.key) == 0)
            return key;
    return BASE_BYTES_EMPTY;
}

/* ---- endorsements ---- */

static bool name_add(X509_NAME *name, int nid, const char *text)
{
    return X509_NAME_add_entry_by_NID(name, nid, MBSTRING_UTF8, (const uint8_t *)text, -1, -1, 0);
}

static bool name_has(const X509_NAME *name, int nid, const char *text)
{
    char found[CH_FINGERPRINT_MAX + 1];
    return X509_NAME_get_text_by_NID(name, nid, found, sizeof(found)) > 0 &&
           strcmp(found, text) == 0;
}

struct base_status ch_endorsement_make(struct base_bytes old_key, const char *new_key, int64_t now,
                                       struct base_buf *out)
{
    EVP_PKEY *key = key_decode(old_key);
    if (!key)
        return ch__crypto_fail(BASE_DATA_LOSS, "the private key does not decode");
    X509 *made = X509_new();
    X509_NAME *name = X509_NAME_new();
    BIO *bio = BIO_new(BIO_s_mem());
    /* RFC 5280 has this date for a certificate that does not expire. */
    BASE_ASSERT(made && name && bio && name_add(name, NID_organizationName, endorsement_name) &&
                name_add(name, NID_commonName, new_key) && X509_set_subject_name(made, name) &&
                X509_set_issuer_name(made, name) && X509_set_pubkey(made, key) &&
                ASN1_INTEGER_set(X509_get_serialNumber(made), 1) &&
                ASN1_TIME_set(X509_getm_notBefore(made), now) &&
                ASN1_TIME_set_string(X509_getm_notAfter(made), "99991231235959Z") &&
                X509_sign(made, key, EVP_sha256()) > 0 && PEM_write_bio_X509(bio, made));
    ch__bio_take(bio, out);
    X509_NAME_free(name);
    X509_free(made);
    EVP_PKEY_free(key);
    return BASE_STATUS_OK;
}

bool ch_endorsement_follow(struct base_bytes pem, char key[CH_FINGERPRINT_MAX])
{
    X509 *endorsement = certificate_decode(pem);
    const X509_NAME *name = endorsement ? X509_get_subject_name(endorsement) : NULL;
    bool good = name && name_has(name, NID_organizationName, endorsement_name) &&
                name_has(name, NID_commonName, key) &&
                X509_verify(endorsement, X509_get0_pubkey(endorsement)) == 1 &&
                fingerprint_of(endorsement, key);
    X509_free(endorsement);
    ERR_clear_error();
    return good;
}
