/* token.c: checks the tokens of clients (see chassis/token.h). A token is a JWT, which is three
 * parts in base64 with dots between them: a header, claims, and the signature of the first two. */
#include "chassis/token.h"

#include "proto/proto_json_read.h"
#include "trust_int.h"

enum { TOKEN_MAX = 8 << 10, LIFETIME_S = 3600, CLOCKS_DIFFER_S = 60 };

struct parts {
    struct base_bytes header, claims, signature;
    struct base_bytes signed_text; /* the first two, as they were sent */
};

static bool split(struct base_bytes jwt, struct parts *parts)
{
    const uint8_t *end = jwt.data + jwt.len, *dot = jwt.len ? memchr(jwt.data, '.', jwt.len) : NULL,
                  *last = dot ? memchr(dot + 1, '.', (size_t)(end - dot - 1)) : NULL;
    if (!last)
        return false;
    parts->header = base_bytes(jwt.data, (size_t)(dot - jwt.data));
    parts->claims = base_bytes(dot + 1, (size_t)(last - dot - 1));
    parts->signature = base_bytes(last + 1, (size_t)(end - last - 1));
    parts->signed_text = base_bytes(jwt.data, (size_t)(last - jwt.data));
    return true;
}

/* NULL: the part is not JSON in base64. */
static json_t *part_decode(struct base_bytes part, struct base_arena *arena)
{
    struct base_bytes text;
    json_t *json = NULL;
    if (!ch_base64_take(part, arena, &text) ||
        base_status_drop(ch__json_parse(text, &json)) != BASE_OK)
        return NULL;
    return json;
}

static struct base_status refuse(const char *why)
{
    return base_status_make(BASE_UNAUTHENTICATED, "the token was refused: %s", why);
}

static bool signed_by(const struct ch_key *key, struct base_bytes text, struct base_bytes signature)
{
    const uint8_t *der = key->public_key.data;
    EVP_PKEY *public_key = d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, (long)key->public_key.len);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    BASE_ASSERT(context);
    bool good = public_key &&
                EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, public_key) == 1 &&
                EVP_DigestVerify(context, signature.data, signature.len, text.data, text.len) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(public_key);
    ERR_clear_error();
    return good;
}

static struct base_status header_check(const json_t *header)
{
    const char *algorithm = json_string_value(json_object_get(header, "alg"));
    if (!algorithm || strcmp(algorithm, "RS256") != 0)
        return refuse("it must be signed by RS256");
    if (json_object_get(header, "crit"))
        return refuse("it demands extensions that are not known here");
    return BASE_STATUS_OK;
}

static bool has_expired(const struct ch_key *key, int64_t now)
{
    return key->expires && key->expires <= now;
}

struct search { /* for the key that has signed a token */
    const struct ch_key *keys;
    size_t count;
    struct base_bytes text, signature;
};

static struct base_status signer_by_id(const struct search *search, const char *id,
                                       const struct ch_key **key)
{
    for (size_t i = 0; id && i < search->count; i++) {
        *key = &search->keys[i];
        if (strcmp((*key)->id, id) == 0)
            return signed_by(*key, search->text, search->signature)
                       ? BASE_STATUS_OK
                       : refuse("its signature is wrong");
    }
    return refuse("it does not name a key that is valid here; the key may be deleted");
}

/* The issuer is not verified yet, and only narrows the search. There is one text for all failures,
 * so that it does not tell which accounts exist. */
static struct base_status signer_by_issuer(const struct search *search, const char *issuer,
                                           int64_t now, const struct ch_key **key)
{
    for (size_t i = 0, tried = 0; issuer && i < search->count && tried < CH_ACCOUNT_KEYS_MAX; i++) {
        *key = &search->keys[i];
        if (strcmp((*key)->account, issuer) != 0 || has_expired(*key, now))
            continue;
        if (signed_by(*key, search->text, search->signature))
            return BASE_STATUS_OK;
        tried++;
    }
    return base_status_make(BASE_UNAUTHENTICATED,
                            "the token was refused: it has no kid, and no key of its issuer has "
                            "signed it; the key may be deleted or expired, or the account may "
                            "have more than %d keys",
                            CH_ACCOUNT_KEYS_MAX);
}

/* The order matters: each comparison relies on the ones before it to have no overflow. */
static struct base_status claims_check(const json_t *claims, const struct ch_key *key, int64_t now,
                                       int64_t *until)
{
    const char *issuer = json_string_value(json_object_get(claims, "iss"));
    const json_t *from = json_object_get(claims, "iat"), *to = json_object_get(claims, "exp");
    int64_t issued = json_integer_value(from), ends = json_integer_value(to);
    if (!issuer || strcmp(issuer, key->account) != 0)
        return refuse("its issuer is not the account of its key");
    if (!json_is_integer(from) || !json_is_integer(to))
        return refuse("it must say by iat and exp, in seconds, when it is valid");
    if (issued > now + CLOCKS_DIFFER_S)
        return refuse("it comes from the future; compare the clocks");
    if (ends > (issued < now ? issued : now) + LIFETIME_S + CLOCKS_DIFFER_S)
        return refuse("it is valid for more than an hour");
    if (ends <= now - CLOCKS_DIFFER_S)
        return refuse("it has expired");
    if (has_expired(key, now))
        return refuse("its key has expired; strata credentials create makes another");
    *until = key->expires && key->expires < ends ? key->expires : ends;
    return BASE_STATUS_OK;
}

struct base_status ch_token_check(struct base_bytes jwt, const struct ch_key *keys, size_t count,
                                  int64_t now, const struct ch_key **key, int64_t *until)
{
    struct base_arena arena = { 0 };
    struct search search = { keys, count };
    struct parts parts = { 0 };
    json_t *header = NULL, *claims = NULL;
    struct base_status status = BASE_STATUS_OK;
    *key = NULL;
    *until = 0;
    if (jwt.len > TOKEN_MAX)
        return refuse("it is too long");
    if (!split(jwt, &parts) || !(header = part_decode(parts.header, &arena)) ||
        !(claims = part_decode(parts.claims, &arena)) ||
        !ch_base64_take(parts.signature, &arena, &search.signature))
        status = refuse("it is not a JWT");
    if (!base_failed(status))
        status = header_check(header);
    const json_t *id = json_object_get(header, "kid"), *issuer = json_object_get(claims, "iss");
    search.text = parts.signed_text;
    if (!base_failed(status))
        status = id ? signer_by_id(&search, json_string_value(id), key)
                    : signer_by_issuer(&search, json_string_value(issuer), now, key);
    if (!base_failed(status))
        status = claims_check(claims, *key, now, until);
    if (base_failed(status))
        *key = NULL;
    json_decref(header);
    json_decref(claims);
    base_arena_free(&arena);
    return status;
}
