/* certificate.c: see chassis/certificate.h. Building a certificate fails only when memory runs out,
 * so those steps are asserted. */
#include "chassis/certificate.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <time.h>

#include "base/hex.h"
#include "trust_int.h"

enum { HOSTS_MAX = 1000, URI_MAX = 2 * CH_IDENTITY_NAME_MAX + 20, SERIAL_BITS = 128 };
enum { EARLIER_S = 300 }; /* a new certificate is valid for machines whose clocks are slow */
static const int64_t AUTHORITY_S = 10 * 365 * (int64_t)86400;
/* No machine or person can have this name: nothing else has the authority's subject. */
static const char authority_name[] = "Strata authority";
/* By ch_identity_kind. */
static const char *const kinds[] = { "nobody", "machine", "admin", "viewer" };

/* ---- identities ---- */

const char *ch_identity_kind_name(enum ch_identity_kind kind)
{
    return kinds[kind];
}

bool ch_identity_parse(struct base_bytes uri, struct ch_identity *identity)
{
    struct ch_identity found = { 0 };
    char text[URI_MAX], kind[8];
    int end = 0;
    *identity = found;
    if (uri.len >= sizeof(text))
        return false;
    snprintf(text, sizeof(text), "%.*s", BASE_FMT(uri));
    if (sscanf(text, "spiffe://%63[^/]/%7[^/]/%63[^/]%n", found.cell, kind, found.name, &end) !=
            3 ||
        (size_t)end != uri.len || !ch__name_valid(found.cell) || !ch__name_valid(found.name))
        return false;
    for (found.kind = CH_VIEWER; found.kind != CH_NOBODY; found.kind--)
        if (strcmp(kind, kinds[found.kind]) == 0)
            break;
    if (found.kind != CH_NOBODY)
        *identity = found;
    return found.kind != CH_NOBODY;
}

/* False: the identity is none that ch_identity_parse would read. */
static bool identity_uri(const struct ch_identity *identity, char uri[URI_MAX])
{
    struct ch_identity same;
    snprintf(uri, URI_MAX, "spiffe://%s/%s/%s", identity->cell, kinds[identity->kind],
             identity->name);
    return ch_identity_parse(base_bytes_str(uri), &same);
}

/* A certificate that has several URIs, or a foreign one, names nobody. */
static struct ch_identity identity_of(const X509 *certificate)
{
    struct ch_identity identity = { 0 };
    int uris = 0;
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_URI)
            continue;
        const ASN1_STRING *uri = name->d.uniformResourceIdentifier;
        ch_identity_parse(base_bytes(ASN1_STRING_get0_data(uri), (size_t)ASN1_STRING_length(uri)),
                          &identity);
        uris++;
    }
    GENERAL_NAMES_free(names);
    return uris == 1 ? identity : (struct ch_identity){ 0 };
}

/* ---- making ---- */

void ch_credential_free(struct ch_credential *credential)
{
    OPENSSL_cleanse(credential->key.data, credential->key.cap);
    base_buf_free(&credential->key);
    base_buf_free(&credential->certificate);
}

static EVP_PKEY *key_new(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BASE_ASSERT(key);
    return key;
}

static void certificate_put(X509 *certificate, struct base_buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());
    BASE_ASSERT(bio && PEM_write_bio_X509(bio, certificate) == 1);
    ch__bio_take(bio, out);
}

static void subject_set(X509 *certificate, const char *cell, const char *name)
{
    X509_NAME *subject = X509_NAME_new();
    BASE_ASSERT(subject &&
                X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_UTF8, (const uint8_t *)cell, -1,
                                           -1, 0) == 1 &&
                X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1,
                                           -1, 0) == 1 &&
                X509_set_subject_name(certificate, subject) == 1);
    X509_NAME_free(subject);
}

/* Without issuer, extensions and signature. */
static X509 *certificate_new(EVP_PKEY *key, int64_t now, int64_t lifetime_s)
{
    X509 *certificate = X509_new();
    BIGNUM *serial = BN_new();
    BASE_ASSERT(certificate && serial &&
                BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
                BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) &&
                X509_set_version(certificate, X509_VERSION_3) == 1 &&
                X509_set_pubkey(certificate, key) == 1 &&
                ASN1_TIME_set(X509_getm_notBefore(certificate), now - EARLIER_S) &&
                ASN1_TIME_set(X509_getm_notAfter(certificate), now + lifetime_s));
    BN_free(serial);
    return certificate;
}

/* `value` as in OpenSSL's configuration files. */
static void extension_add(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    BASE_ASSERT(extension && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

static void certificate_sign(X509 *certificate, X509 *issuer, EVP_PKEY *issuer_key)
{
    BASE_ASSERT(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
                X509_sign(certificate, issuer_key, EVP_sha256()) > 0);
}

struct base_status ch_authority_make(const char *cell, int64_t now, struct ch_credential *authority)
{
    if (!ch__name_valid(cell))
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "\"%s\" cannot be the name of a cluster: it may have small letters, "
            "digits and hyphens",
            cell);
    /* It can name holders of its own cell alone. So cells may trust each other's authorities. */
    char constraint[CH_IDENTITY_NAME_MAX + 40];
    snprintf(constraint, sizeof(constraint), "critical,permitted;URI:%s", cell);
    EVP_PKEY *key = key_new();
    X509 *certificate = certificate_new(key, now, AUTHORITY_S);
    subject_set(certificate, cell, authority_name);
    extension_add(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    extension_add(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign");
    extension_add(certificate, certificate, NID_subject_key_identifier, "hash");
    extension_add(certificate, certificate, NID_name_constraints, constraint);
    certificate_sign(certificate, certificate, key);
    *authority = (struct ch_credential){ 0 };
    certificate_put(certificate, &authority->certificate);
    ch__private_key_put(key, &authority->key);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return BASE_STATUS_OK;
}

static void request_put(EVP_PKEY *key, struct base_buf *request)
{
    X509_REQ *req = X509_REQ_new();
    BIO *bio = BIO_new(BIO_s_mem());
    BASE_ASSERT(req && bio && X509_REQ_set_version(req, X509_REQ_VERSION_1) == 1 &&
                X509_REQ_set_pubkey(req, key) == 1 && X509_REQ_sign(req, key, EVP_sha256()) > 0 &&
                PEM_write_bio_X509_REQ(bio, req) == 1);
    ch__bio_take(bio, request);
    X509_REQ_free(req);
}

void ch_request_make(struct base_buf *key, struct base_buf *request)
{
    EVP_PKEY *made = key_new();
    request_put(made, request);
    ch__private_key_put(made, key);
    EVP_PKEY_free(made);
}

/* ---- signing ---- */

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

struct base_status ch_request_again(struct base_bytes key, struct base_buf *request)
{
    EVP_PKEY *decoded = key_decode(key);
    if (!decoded)
        return ch__crypto_fail(BASE_DATA_LOSS, "the private key does not decode");
    request_put(decoded, request);
    EVP_PKEY_free(decoded);
    return BASE_STATUS_OK;
}

/* The key for which the request asks, borrowed from it. NULL: it is no P-256 key, or the sender did
 * not prove that he holds it. */
static EVP_PKEY *request_key(X509_REQ *request)
{
    EVP_PKEY *key = request ? X509_REQ_get0_pubkey(request) : NULL;
    char group[32];
    if (!key || EVP_PKEY_get_group_name(key, group, sizeof(group), NULL) != 1 ||
        strcmp(group, "prime256v1") != 0)
        return NULL;
    return X509_REQ_verify(request, key) == 1 ? key : NULL;
}

static bool is_address(const char *host, int len)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    return snprintf(text, sizeof(text), "%.*s", len, host) < (int)sizeof(text) &&
           (inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1);
}

/* Appends "IP:10.0.0.1" or "DNS:db.example" for each. False: one is neither. */
static bool hosts_add(const char *hosts, char *names, size_t size)
{
    while (*hosts) {
        int whole = (int)strcspn(hosts, ","), brackets = *hosts == '[' && hosts[whole - 1] == ']';
        int len = whole - 2 * brackets;
        const char *host = hosts + brackets;
        bool v6 = memchr(host, ':', (size_t)len) != NULL;
        bool address = v6 || strspn(host, "0123456789.") == (size_t)len;
        size_t at = strlen(names);
        if (len == 0 || (brackets && !v6) || (address && !is_address(host, len)) ||
            strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                         "0123456789.:-") < (size_t)len ||
            snprintf(names + at, size - at, ",%s:%.*s", address ? "IP" : "DNS", len, host) >=
                (int)(size - at))
            return false;
        hosts += whole + (hosts[whole] == ',');
    }
    return true;
}

struct base_status ch_authority_sign(const struct ch_credential *authority,
                                     struct base_bytes request, const struct ch_identity *identity,
                                     const char *hosts, int64_t now, int64_t lifetime_s,
                                     struct base_buf *certificate)
{
    char uri[URI_MAX], names[URI_MAX + 40 + HOSTS_MAX];
    if (!identity_uri(identity, uri))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" cannot be a name: it may have small letters, digits and "
                                "hyphens",
                                identity->name);
    /* Clients know no roster, so they would accept any holder of a server's names for a year. Only
     * machines serve. Others get neither the names nor the purpose, in case a client checks one. */
    bool serves = identity->kind == CH_MACHINE;
    snprintf(names, sizeof(names), "URI:%s%s", uri, serves ? ",DNS:" CH_CERTIFICATE_HOST : "");
    if (serves && !hosts_add(hosts, names, sizeof(names)))
        return base_status_make(BASE_INVALID_ARGUMENT, "\"%s\" are no names of hosts", hosts);

    struct base_status status = BASE_STATUS_OK;
    X509 *issuer = certificate_decode(base_buf_bytes(&authority->certificate));
    EVP_PKEY *issuer_key = key_decode(base_buf_bytes(&authority->key));
    BIO *bio = ch__bio_read(request);
    X509_REQ *req = PEM_read_bio_X509_REQ(bio, NULL, NULL, CH__NO_PASSPHRASE);
    EVP_PKEY *key = request_key(req);
    if (!issuer || !issuer_key || X509_check_private_key(issuer, issuer_key) != 1)
        status = ch__crypto_fail(BASE_DATA_LOSS, "the authority's certificate and key are damaged");
    else if (!key)
        status =
            ch__crypto_fail(BASE_INVALID_ARGUMENT, "this is no signed request for a P-256 key");
    if (!base_failed(status)) {
        X509 *made = certificate_new(key, now, lifetime_s);
        subject_set(made, identity->cell, identity->name);
        extension_add(made, issuer, NID_basic_constraints, "critical,CA:FALSE");
        extension_add(made, issuer, NID_key_usage, "critical,digitalSignature");
        extension_add(made, issuer, NID_ext_key_usage,
                      serves ? "serverAuth,clientAuth" : "clientAuth");
        extension_add(made, issuer, NID_subject_alt_name, names);
        extension_add(made, issuer, NID_subject_key_identifier, "hash");
        extension_add(made, issuer, NID_authority_key_identifier, "keyid");
        certificate_sign(made, issuer, issuer_key);
        certificate_put(made, certificate);
        X509_free(made);
    }
    X509_REQ_free(req);
    BIO_free(bio);
    EVP_PKEY_free(issuer_key);
    X509_free(issuer);
    return status;
}

/* ---- reading and checking ---- */

struct base_status ch_authority_cell(struct base_bytes pem, char cell[CH_IDENTITY_NAME_MAX])
{
    X509 *certificate = certificate_decode(pem);
    int len = certificate
                  ? X509_NAME_get_text_by_NID(X509_get_subject_name(certificate),
                                              NID_organizationName, cell, CH_IDENTITY_NAME_MAX)
                  : -1;
    X509_free(certificate);
    return len > 0 ? BASE_STATUS_OK
                   : ch__crypto_fail(BASE_INVALID_ARGUMENT, "this is no authority's certificate");
}

struct base_bytes ch_certificate_first(struct base_bytes pem)
{
    static const char end[] = "-----END CERTIFICATE-----\n";
    const uint8_t *at = pem.len ? memmem(pem.data, pem.len, end, sizeof(end) - 1) : NULL;
    return at ? base_bytes(pem.data, (size_t)(at - pem.data) + sizeof(end) - 1) : pem;
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

struct base_status ch_certificate_read(struct base_bytes pem, struct ch_certificate_facts *facts)
{
    uint8_t digest[32];
    X509 *certificate = certificate_decode(pem);
    *facts = (struct ch_certificate_facts){ 0 };
    if (!certificate)
        return ch__crypto_fail(BASE_INVALID_ARGUMENT, "the certificate does not decode");
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    size_t serial_len = (size_t)ASN1_STRING_length(serial);
    if (serial_len > sizeof(facts->serial) / 2) { /* longer than RFC 5280 allows */
        X509_free(certificate);
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "the certificate's serial number is too long");
    }
    BASE_ASSERT(X509_digest(certificate, EVP_sha256(), digest, NULL) == 1);
    base_hex_write(facts->fingerprint, base_bytes(digest, sizeof(digest)));
    base_hex_write(facts->serial, base_bytes(ASN1_STRING_get0_data(serial), serial_len));
    facts->from = seconds_of(X509_get0_notBefore(certificate));
    facts->until = seconds_of(X509_get0_notAfter(certificate));
    facts->lifetime_s = facts->until - facts->from - EARLIER_S;
    facts->identity = identity_of(certificate);
    if (X509_pubkey_digest(certificate, EVP_sha256(), digest, NULL) == 1)
        base_hex_write(facts->identity.key, base_bytes(digest, sizeof(digest)));
    X509_free(certificate);
    ERR_clear_error(); /* of a name that did not decode */
    return BASE_STATUS_OK;
}

static X509_STORE *store_new(struct base_bytes authorities)
{
    X509_STORE *store = X509_STORE_new();
    BIO *bio = ch__bio_read(authorities);
    X509 *authority;
    BASE_ASSERT(store);
    while ((authority = PEM_read_bio_X509(bio, NULL, NULL, CH__NO_PASSPHRASE))) {
        BASE_ASSERT(X509_STORE_add_cert(store, authority) == 1);
        X509_free(authority);
    }
    ERR_clear_error(); /* the end of the text is an error too */
    BIO_free(bio);
    return store;
}

struct base_status ch_certificate_verify(struct base_bytes pem, struct base_bytes authorities,
                                         int64_t now)
{
    struct base_status status = BASE_STATUS_OK;
    X509 *certificate = certificate_decode(pem);
    if (!certificate)
        return ch__crypto_fail(BASE_UNAUTHENTICATED, "the certificate does not decode");
    X509_STORE *store = store_new(authorities);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    BASE_ASSERT(check && X509_STORE_CTX_init(check, store, certificate, NULL) == 1);
    X509_STORE_CTX_set_time(check, 0, (time_t)now);
    if (X509_verify_cert(check) != 1)
        status = base_status_make(BASE_UNAUTHENTICATED, "the certificate was refused: %s",
                                  X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
    ERR_clear_error();
    X509_STORE_CTX_free(check);
    X509_STORE_free(store);
    X509_free(certificate);
    return status;
}
