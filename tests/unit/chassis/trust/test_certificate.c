/* A certificate is believed exactly when the cell's authority has signed it and it is valid now.
 * Then it says who holds it. The `openssl` program must come to the same verdict. */
#include "chassis/certificate.h"

#include <ctype.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

#include "ok.h"

enum { DAY = 86400, SLOW_CLOCK = 300 };
static const int64_t now = 1800000000;
static const struct ch_identity m7 = { CH_MACHINE, "prod", "m7" };

static struct ch_credential authority_of(const char *cell)
{
    struct ch_credential authority;
    OK(ch_authority_make(cell, now, &authority));
    return authority;
}

/* A certificate for a day, with its key. */
static struct ch_credential signed_by(const struct ch_credential *authority,
                                      const struct ch_identity *identity)
{
    struct ch_credential made = { 0 };
    struct base_buf request = { 0 };
    ch_request_make(&made.key, &request);
    OK(ch_authority_sign(authority, base_buf_bytes(&request), identity, "", now, DAY,
                         &made.certificate));
    base_buf_free(&request);
    return made;
}

/* ---- the openssl program ---- */

static char folder[] = "/tmp/test-certificate-XXXXXX";

static void file_write(const char *name, const struct base_buf *data)
{
    char path[64];
    if (strstr(folder, "XXXXXX"))
        cr_assert_not_null(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    FILE *file = fopen(path, "w");
    cr_assert(file && fwrite(data->data, 1, data->len, file) == data->len && fclose(file) == 0);
}

static void folder_remove(void)
{
    char command[64];
    snprintf(command, sizeof(command), "rm -r %s", folder);
    cr_assert_eq(system(command), 0);
}

static bool openssl_accepts(int64_t when, const char *demands)
{
    char command[512];
    snprintf(command, sizeof(command),
             "cd %s && openssl verify -x509_strict -CAfile authority -attime %lld %s certificate "
             ">/dev/null 2>&1",
             folder, (long long)when, demands);
    return system(command) == 0;
}

/* Checks it as gRPC does, as a server's and as a client's. */
static bool openssl_verifies(int64_t when)
{
    bool as_server =
        openssl_accepts(when, "-purpose sslserver -verify_hostname " CH_CERTIFICATE_HOST);
    cr_assert_eq(openssl_accepts(when, "-purpose sslclient"), as_server);
    return as_server;
}

/* What `openssl x509` prints after "=", without colons and in small letters. */
static void openssl_says(const char *option, char *out, size_t size)
{
    char command[128], line[256] = "";
    snprintf(command, sizeof(command), "openssl x509 -noout %s -in %s/certificate", option, folder);
    FILE *pipe = popen(command, "r");
    cr_assert(pipe && fgets(line, sizeof(line), pipe) && strchr(line, '='));
    pclose(pipe);
    size_t len = 0;
    for (const char *c = strchr(line, '=') + 1; *c && len + 1 < size; c++)
        if (isxdigit((unsigned char)*c))
            out[len++] = (char)tolower((unsigned char)*c);
    out[len] = '\0';
}

/* ---- certificates ---- */

Test(certificate, says_who_holds_it)
{
    struct ch_credential authority = authority_of("prod"), made = signed_by(&authority, &m7);
    struct ch_certificate_facts facts;
    char expected[128];
    file_write("certificate", &made.certificate);
    OK(ch_certificate_read(base_buf_bytes(&made.certificate), &facts));
    cr_assert_eq(facts.identity.kind, CH_MACHINE);
    cr_assert_str_eq(facts.identity.cell, "prod");
    cr_assert_str_eq(facts.identity.name, "m7");
    cr_assert_eq(facts.from, now - SLOW_CLOCK);
    cr_assert_eq(facts.until, now + DAY);
    openssl_says("-fingerprint -sha256", expected, sizeof(expected));
    cr_assert_str_eq(facts.fingerprint, expected);
    openssl_says("-serial", expected, sizeof(expected));
    cr_assert_str_eq(facts.serial, expected);
    OK(ch_certificate_read(base_buf_bytes(&authority.certificate), &facts));
    cr_assert_eq(facts.identity.kind, CH_NOBODY);
    FAILS_WITH(BASE_INVALID_ARGUMENT, "does not decode",
               ch_certificate_read(base_buf_bytes(&made.key), &facts));
    folder_remove();
    ch_credential_free(&made);
    ch_credential_free(&authority);
}

/* Clients know no roster, so they would accept even a deleted administrator as their server. */
Test(certificate, of_an_administrator_is_only_a_clients)
{
    struct ch_credential authority = authority_of("prod");
    file_write("authority", &authority.certificate);
    for (enum ch_identity_kind kind = CH_ADMIN; kind <= CH_VIEWER; kind++) {
        struct ch_identity anna = { .kind = kind, .cell = "prod", .name = "anna" };
        struct ch_credential made = signed_by(&authority, &anna);
        file_write("certificate", &made.certificate);
        cr_assert(openssl_accepts(now, "-purpose sslclient"));
        cr_assert(!openssl_accepts(now, "-purpose sslserver"));
        cr_assert(!openssl_accepts(now, "-verify_hostname " CH_CERTIFICATE_HOST));
        ch_credential_free(&made);
    }
    folder_remove();
    ch_credential_free(&authority);
}

Test(certificate, is_believed_when_the_authority_signed_it_and_while_it_is_valid)
{
    struct ch_credential authority = authority_of("prod"), stranger = authority_of("prod"),
                         made = signed_by(&authority, &m7), made_by_m7 = signed_by(&made, &m7);
    const struct {
        const struct ch_credential *authority, *certificate;
        int64_t when;
        const char *says; /* NULL: believed */
    } cases[] = {
        { &authority, &made, now - SLOW_CLOCK, NULL },
        { &authority, &made, now + DAY - 1, NULL },
        { &authority, &made, now - SLOW_CLOCK - 1, "not yet valid" },
        { &authority, &made, now + DAY, "expired" },
        { &stranger, &made, now, "unable to get local issuer" },
        { &authority, &made_by_m7, now, "unable to get local issuer" },
        { &made, &made_by_m7, now, "unable to get issuer" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        file_write("authority", &cases[i].authority->certificate);
        file_write("certificate", &cases[i].certificate->certificate);
        struct base_status status =
            ch_certificate_verify(base_buf_bytes(&cases[i].certificate->certificate),
                                  base_buf_bytes(&cases[i].authority->certificate), cases[i].when);
        cr_assert_eq(openssl_verifies(cases[i].when), !cases[i].says, "openssl, case %zu", i);
        if (cases[i].says)
            FAILS_WITH(BASE_UNAUTHENTICATED, cases[i].says, status);
        else
            OK(status);
    }
    folder_remove();
    ch_credential_free(&made_by_m7);
    ch_credential_free(&made);
    ch_credential_free(&stranger);
    ch_credential_free(&authority);
}

Test(certificate, of_another_cell_is_worth_nothing_even_where_its_authority_is_trusted)
{
    struct ch_credential prod = authority_of("prod"), other = authority_of("other"),
                         forged = signed_by(&other, &m7);
    struct base_buf both = { 0 };
    base_buf_put_bytes(&both, base_buf_bytes(&prod.certificate));
    base_buf_put_bytes(&both, base_buf_bytes(&other.certificate));
    FAILS_WITH(
        BASE_UNAUTHENTICATED, "permitted subtree violation",
        ch_certificate_verify(base_buf_bytes(&forged.certificate), base_buf_bytes(&both), now));
    base_buf_free(&both);
    ch_credential_free(&forged);
    ch_credential_free(&other);
    ch_credential_free(&prod);
}

/* A cell that changes its authority believes both for a while. They have the same name. */
Test(certificate, may_be_signed_by_any_of_several_authorities)
{
    struct ch_credential old = authority_of("prod"), new = authority_of("prod"),
                         by_old = signed_by(&old, &m7), by_new = signed_by(&new, &m7);
    struct base_buf both = { 0 };
    base_buf_put_bytes(&both, base_buf_bytes(&old.certificate));
    base_buf_put_bytes(&both, base_buf_bytes(&new.certificate));
    OK(ch_certificate_verify(base_buf_bytes(&by_old.certificate), base_buf_bytes(&both), now));
    OK(ch_certificate_verify(base_buf_bytes(&by_new.certificate), base_buf_bytes(&both), now));
    FAILS_WITH(BASE_UNAUTHENTICATED, "refused",
               ch_certificate_verify(base_buf_bytes(&by_new.certificate), BASE_BYTES_EMPTY, now));
    base_buf_free(&both);
    ch_credential_free(&by_new);
    ch_credential_free(&by_old);
    ch_credential_free(&new);
    ch_credential_free(&old);
}

/* Calls `accepted` with a PEM text in which one character is another, for each one but those of the
 * last four, whose bits need not all count. */
static void change_each(struct base_buf *pem, bool (*accepted)(struct base_bytes, const void *),
                        const void *arg)
{
    char *text = (char *)pem->data, *first = memchr(text, '\n', pem->len),
         *last = memmem(text, pem->len, "\n-----END", 9);
    cr_assert(first && last && accepted(base_buf_bytes(pem), arg));
    for (char *at = first; at < last - 4; at++) {
        char was = *at;
        if (was == '\n')
            continue;
        *at = was == 'A' ? 'B' : 'A';
        cr_assert(!accepted(base_buf_bytes(pem), arg), "character %zu was changed", at - first);
        *at = was;
    }
}

static bool is_verified(struct base_bytes pem, const void *authority)
{
    return base_status_drop(ch_certificate_verify(
               pem, base_buf_bytes(&((const struct ch_credential *)authority)->certificate),
               now)) == BASE_OK;
}

static bool is_signed(struct base_bytes request, const void *authority)
{
    struct base_buf out = { 0 };
    enum base_code code =
        base_status_drop(ch_authority_sign(authority, request, &m7, "", now, DAY, &out));
    base_buf_free(&out);
    cr_assert(code == BASE_OK || code == BASE_INVALID_ARGUMENT);
    return code == BASE_OK;
}

Test(certificate, is_refused_when_any_character_was_changed)
{
    struct ch_credential authority = authority_of("prod"), made = signed_by(&authority, &m7);
    struct base_buf key = { 0 }, request = { 0 };
    change_each(&made.certificate, is_verified, &authority);
    ch_request_make(&key, &request);
    change_each(&request, is_signed, &authority);
    base_buf_free(&request);
    base_buf_free(&key);
    ch_credential_free(&made);
    ch_credential_free(&authority);
}

Test(certificate, is_made_only_for_names_and_keys_that_can_be_checked)
{
    struct ch_credential authority = authority_of("prod"), other = authority_of("prod");
    struct ch_identity bad = { CH_MACHINE, "prod", "m7,DNS:x" };
    struct base_buf key = { 0 }, request = { 0 }, out = { 0 };
    ch_request_make(&key, &request);
    FAILS_WITH(BASE_INVALID_ARGUMENT, "Prod", ch_authority_make("Prod", now, &other));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "m7,DNS:x",
               ch_authority_sign(&authority, base_buf_bytes(&request), &bad, "", now, DAY, &out));
    bad = (struct ch_identity){ CH_NOBODY, "prod", "m7" };
    FAILS_WITH(BASE_INVALID_ARGUMENT, "m7",
               ch_authority_sign(&authority, base_buf_bytes(&request), &bad, "", now, DAY, &out));

    X509_REQ *weak = X509_REQ_new();
    EVP_PKEY *rsa = EVP_RSA_gen(1024);
    BIO *bio = BIO_new(BIO_s_mem());
    char *text;
    cr_assert(X509_REQ_set_pubkey(weak, rsa) && X509_REQ_sign(weak, rsa, EVP_sha256()) &&
              PEM_write_bio_X509_REQ(bio, weak));
    long len = BIO_get_mem_data(bio, &text);
    FAILS_WITH(
        BASE_INVALID_ARGUMENT, "P-256",
        ch_authority_sign(&authority, base_bytes(text, (size_t)len), &m7, "", now, DAY, &out));
    cr_assert_eq(out.len, 0);
    BIO_free(bio);
    EVP_PKEY_free(rsa);
    X509_REQ_free(weak);
    base_buf_free(&request);
    base_buf_free(&key);
    ch_credential_free(&other);
    ch_credential_free(&authority);
}

/* ---- names ---- */

Test(identity, is_one_uri_and_nothing_like_it)
{
    static const char *const bad[] = {
        "",
        "spiffe://",
        "spiffe://prod/machine/",
        "spiffe://prod/machine/m7/",
        "spiffe://prod/machine/m7/x",
        "spiffe://prod/machine/m7?x",
        "spiffe://prod//m7",
        "spiffe:///machine/m7",
        "spiffe://prod/nobody/m7",
        "spiffe://prod/machines/m7",
        "spiffe://prod/machine/M7",
        "spiffe://prod/machine/-m7",
        "spiffe://prod/machine/m_7",
        "spiffe://prod/machine/ m7",
        " spiffe://prod/machine/m7",
        "https://prod/machine/m7",
        "spiffe://prod/machine/a123456789a123456789a123456789a123456789a123456789a123456789abcd",
    };
    struct ch_identity identity;
    cr_assert(ch_identity_parse(BASE_BYTES_LIT("spiffe://prod-2/admin/anna"), &identity));
    cr_assert_eq(identity.kind, CH_ADMIN);
    cr_assert_str_eq(identity.cell, "prod-2");
    cr_assert_str_eq(identity.name, "anna");
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        cr_assert(!ch_identity_parse(base_bytes_str(bad[i]), &identity), "%s", bad[i]);
        cr_assert_eq(identity.kind, CH_NOBODY);
    }
    cr_assert(!ch_identity_parse(BASE_BYTES_LIT("spiffe://prod/machine/m7\0"), &identity));
}

/* ---- join tokens ---- */

Test(join_token, survives_as_text_and_nothing_else_does)
{
    struct ch_credential authority = authority_of("prod");
    struct ch_certificate_facts facts;
    struct ch_join_token token, again;
    struct base_buf text = { 0 };
    char hash[CH_FINGERPRINT_MAX];
    OK(ch_join_token_make("prod", base_buf_bytes(&authority.certificate), &token));
    OK(ch_certificate_read(base_buf_bytes(&authority.certificate), &facts));
    ch_join_token_text(&token, &text);
    base_buf_put_u8(&text, 0);
    cr_assert(ch_join_token_parse((char *)text.data, &again));
    cr_assert_str_eq(again.cell, "prod");
    cr_assert_str_eq(again.fingerprint, facts.fingerprint);
    cr_assert_str_eq(again.secret, token.secret);
    for (size_t cut = 0; cut + 1 < text.len; cut++) { /* a text that was not copied whole */
        char *part = strndup((char *)text.data, cut);
        cr_assert(!ch_join_token_parse(part, &again), "%s", part);
        free(part);
    }
    text.data[text.len - 1] = 'a';
    base_buf_put_u8(&text, 0);
    cr_assert(!ch_join_token_parse((char *)text.data, &again));
    ch_secret_hash("abc", hash); /* the example of FIPS 180-2 */
    cr_assert_str_eq(hash, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    base_buf_free(&text);
    ch_credential_free(&authority);
}
