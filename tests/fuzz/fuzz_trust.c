/* What strangers say about who they are: tokens, certificates and the names in them. Nothing that
 * was changed is believed, and nothing is read beyond its end. Some tokens are signed after the
 * damage, so that it reaches the code behind the signature's check. */
#include <stdio.h>

#include "chassis/certificate.h"
#include "chassis/token.h"
#include "fuzz.h"
#include "signed_token.h"

static const int64_t now = 1800000000;
static struct base_arena scratch;
static struct ch_key key = { .project = "p", .role = CH_READER };
static EVP_PKEY *signer;
static struct ch_credential authority, machine;

static bool token_is_good(struct base_bytes token)
{
    const struct ch_key *found;
    int64_t until;
    enum base_code code = base_status_drop(ch_token_check(token, &key, 1, now, &found, &until));
    BASE_ASSERT(code == BASE_UNAUTHENTICATED || (found == &key && until <= now + 3660));
    return code == BASE_OK;
}

static bool try_token(void)
{
    struct base_buf header = { 0 }, claims = { 0 }, token = { 0 };
    base_buf_printf(&header, "{\"alg\":\"RS256\",\"kid\":\"%s\"}", key.id);
    base_buf_printf(&claims, "{\"iss\":\"%s\",\"iat\":%lld,\"exp\":%lld}", key.account,
                    (long long)now, (long long)now + 3600);
    bool signed_after = fuzz_below(2);
    if (signed_after)
        fuzz_damage(fuzz_below(2) ? &header : &claims);
    token_sign(signer, base_buf_bytes(&header), base_buf_bytes(&claims), &token);
    size_t signed_len = (size_t)((uint8_t *)memrchr(token.data, '.', token.len) - token.data);
    struct base_bytes before = base_bytes_dup(&scratch, base_bytes(token.data, signed_len));
    if (!signed_after && fuzz_below(16)) /* hardly any damaged token is good */
        fuzz_damage(&token);
    bool good = fuzz_exact(base_buf_bytes(&token), token_is_good);
    BASE_ASSERT(!good || base_bytes_starts_with(base_buf_bytes(&token), before));
    base_arena_reset(&scratch);
    base_buf_free(&token);
    base_buf_free(&claims);
    base_buf_free(&header);
    return good;
}

static bool identity_is_good(struct base_bytes uri)
{
    struct ch_identity identity;
    char again[256];
    if (!ch_identity_parse(uri, &identity))
        return false;
    snprintf(again, sizeof(again), "spiffe://%s/%s/%s", identity.cell,
             identity.kind == CH_ADMIN ? "admin" : "machine", identity.name);
    BASE_ASSERT(base_bytes_eq_str(uri, again));
    return true;
}

static bool try_identity(void)
{
    static const char *const samples[] = { "spiffe://c/machine/m7", "spiffe://a-b/admin/anna",
                                           NULL };
    static const char *const pieces[] = {
        "/", "a", "-", "%2f", "machine/", "spiffe://", ".", NULL
    };
    struct base_buf uri = { 0 };
    fuzz_text(&uri, samples, pieces);
    bool good = fuzz_exact(base_buf_bytes(&uri), identity_is_good);
    base_buf_free(&uri);
    return good;
}

static bool certificate_is_good(struct base_bytes pem)
{
    struct ch_certificate_facts facts, real;
    bool verified =
        base_status_drop(ch_certificate_verify(pem, base_buf_bytes(&authority.certificate), now)) ==
        BASE_OK;
    bool readable = base_status_drop(ch_certificate_read(pem, &facts)) == BASE_OK;
    BASE_ASSERT(!verified || readable);
    BASE_ASSERT(!base_failed(ch_certificate_read(base_buf_bytes(&machine.certificate), &real)));
    BASE_ASSERT(!verified || strcmp(facts.fingerprint, real.fingerprint) == 0);
    return verified;
}

static bool try_certificate(void)
{
    struct base_buf pem = { 0 };
    base_buf_put_bytes(&pem, base_buf_bytes(&machine.certificate));
    fuzz_damage(&pem);
    bool good = fuzz_exact(base_buf_bytes(&pem), certificate_is_good);
    base_buf_free(&pem);
    return good;
}

static bool one_round(void)
{
    switch (fuzz_below(3)) {
    case 0:
        return try_token();
    case 1:
        return try_identity();
    default:
        return try_certificate();
    }
}

int main(int argc, char **argv)
{
    static const struct ch_identity m7 = { CH_MACHINE, "c", "m7" };
    struct base_arena arena = { 0 };
    struct base_buf file = { 0 }, request = { 0 };
    BASE_ASSERT(!base_failed(ch_key_make("k", "", &key, &arena, &file)));
    signer = token_signer(base_buf_bytes(&file));
    ch_request_make(&machine.key, &request);
    BASE_ASSERT(!base_failed(ch_authority_make("c", now, &authority)));
    BASE_ASSERT(!base_failed(ch_authority_sign(&authority, base_buf_bytes(&request), &m7, "", now,
                                               60, &machine.certificate)));
    int value = fuzz_main(argc, argv, one_round);
    EVP_PKEY_free(signer);
    ch_credential_free(&machine);
    ch_credential_free(&authority);
    base_buf_free(&request);
    base_buf_free(&file);
    base_arena_free(&scratch);
    base_arena_free(&arena);
    return value;
}
