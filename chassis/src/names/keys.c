/* keys.c: see chassis/keys.h. */
#include "chassis/keys.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "chassis/log.h"
#include "chassis/metrics.h"

/* A token's place is decided by its digest. One that comes to a taken place pushes the other out,
 * which is then checked again when it comes back. */
enum { TOKENS = 4096, DIGEST = 32 };
struct token {
    uint8_t digest[DIGEST]; /* SHA-256 of the token */
    int64_t until;          /* 0: free */
    const struct ch_key *key;
};

struct ch_keys {
    struct ch_env *env;
    struct ch_name_watch *watch;
    struct ch_gate gate;
    bool known;              /* the watch has told the first state */
    struct base_arena arena; /* of `keys` */
    struct ch_key *keys;
    const struct ch_key **by_id; /* the same, sorted */
    size_t count;
    struct token tokens[TOKENS];
    struct ch_counter *remembered, *checked, *refused;
};

/* ---- keys ---- */

static int id_order(const void *a, const void *b)
{
    return strcmp((*(const struct ch_key *const *)a)->id, (*(const struct ch_key *const *)b)->id);
}

static void keys_renew(struct ch_keys *keys)
{
    size_t count;
    const struct ch_name_entry *entries = ch_name_watch_entries(keys->watch, &count);
    base_arena_reset(&keys->arena);
    memset(keys->tokens, 0, sizeof(keys->tokens));
    keys->keys = BASE_NEW_ARRAY(&keys->arena, struct ch_key, count);
    keys->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct base_status status =
            ch_key_decode(entries[i].value, &keys->arena, &keys->keys[keys->count]);
        if (base_failed(status))
            ch_error(keys->env, "%s: %s", entries[i].path, base_status_text(&status));
        else
            keys->count++;
        base_status_free(&status);
    }
    keys->by_id = BASE_NEW_ARRAY(&keys->arena, const struct ch_key *, keys->count + 1);
    for (size_t i = 0; i < keys->count; i++)
        keys->by_id[i] = &keys->keys[i];
    qsort(keys->by_id, keys->count, sizeof(const struct ch_key *), id_order);
    keys->known = true;
}

static CH_WAITS void follow(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_keys *keys = arg;
    uint64_t generation = 0;
    while (ch_name_watch_wait(keys->watch, &generation, CH_NEVER) == CH_OK)
        keys_renew(keys);
}

static struct ch_counter *counter(struct ch_env *env, const char *outcome)
{
    return ch_counter(
        env, "strata_keys_tokens_total", outcome,
        "Client tokens, by outcome: remembered (found in the cache), checked, refused.");
}

struct ch_keys *ch_keys_new(struct ch_env *env, struct ch_naming *naming, const char *cell)
{
    struct ch_keys *keys = base_calloc(1, sizeof(*keys));
    keys->env = env;
    keys->remembered = counter(env, "outcome=\"remembered\"");
    keys->checked = counter(env, "outcome=\"checked\"");
    keys->refused = counter(env, "outcome=\"refused\"");
    char *prefix = base_arena_printf(&keys->arena, "/%s/keys", cell);
    keys->watch = ch_name_watch(naming, prefix);
    ch_gate_init(&keys->gate, env, "keys");
    struct base_status status = ch_gate_spawn(&keys->gate, "keys", follow, keys);
    if (base_failed(status))
        ch_error(env, "%s: %s", prefix, base_status_text(&status));
    base_status_free(&status);
    return keys;
}

void ch_keys_free(struct ch_keys *keys)
{
    if (!keys)
        return;
    ch_gate_stop(&keys->gate);
    ch_name_watch_free(keys->watch);
    base_arena_free(&keys->arena);
    free(keys);
}

bool ch_keys_is_valid(const struct ch_keys *keys, const char *id)
{
    struct ch_key key = { 0 };
    const struct ch_key *wanted = &key, **found = NULL;
    snprintf(key.id, sizeof(key.id), "%s", id);
    if (keys->known)
        found = bsearch(&wanted, keys->by_id, keys->count, sizeof(const struct ch_key *), id_order);
    return found && (!(*found)->expires || (*found)->expires > ch_wall_us(keys->env) / 1000000);
}

/* ---- tokens ---- */

static struct base_status token_check(struct ch_keys *keys, struct base_bytes text,
                                      const struct token **found)
{
    int64_t now = ch_wall_us(keys->env) / 1000000;
    uint8_t digest[DIGEST];
    size_t place;
    if (!keys->known)
        return base_status_make(BASE_UNAVAILABLE, "the keys of this cluster are not known yet");
    BASE_ASSERT(EVP_Digest(text.data, text.len, digest, NULL, EVP_sha256(), NULL) == 1);
    memcpy(&place, digest, sizeof(place));
    struct token *token = &keys->tokens[place % TOKENS];
    *found = token;
    if (token->until > now && memcmp(token->digest, digest, DIGEST) == 0) {
        ch_count(keys->remembered, 1);
        return BASE_STATUS_OK;
    }
    struct token checked;
    struct base_status status =
        ch_token_check(text, keys->keys, keys->count, now, &checked.key, &checked.until);
    ch_count(base_failed(status) ? keys->refused : keys->checked, 1);
    if (!base_failed(status)) {
        memcpy(checked.digest, digest, DIGEST);
        *token = checked;
    }
    return status;
}

struct base_status ch_keys_check(struct ch_keys *keys, const char *authorization,
                                 struct ch_key *key)
{
    static const char scheme[] = "Bearer ";
    const struct token *token;
    if (!authorization || strncasecmp(authorization, scheme, strlen(scheme)) != 0)
        return base_status_make(
            BASE_UNAUTHENTICATED,
            "the call has no token; strata credentials create makes credentials");
    BASE_TRY(token_check(keys, base_bytes_str(authorization + strlen(scheme)), &token));
    *key = *token->key;
    key->public_key = BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}

static void answer(struct ch_http_reply *reply, int code, json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    BASE_ASSERT(text);
    reply->code = code;
    reply->content_type = "application/json";
    base_buf_put_str(&reply->body, text);
    free(text);
    json_decref(json);
}

static void refuse(struct ch_http_reply *reply, int code, const char *error, const char *why)
{
    answer(reply, code, json_pack("{s:s, s:s}", "error", error, "error_description", why));
}

void ch_keys_exchange(struct ch_keys *keys, const struct ch_http_request *request,
                      struct ch_http_reply *reply)
{
    const struct ch_http_request form = { .query = base_bytes_cstr(request->arena, request->body),
                                          .arena = request->arena };
    const char *type = ch_http_query(&form, "grant_type"),
               *assertion = ch_http_query(&form, "assertion");
    const struct token *token;
    if (!type || strcmp(type, "urn:ietf:params:oauth:grant-type:jwt-bearer") != 0) {
        refuse(reply, 400, "unsupported_grant_type", "only signed assertions are taken here");
        return;
    }
    if (!assertion) {
        refuse(reply, 400, "invalid_request", "there is no assertion");
        return;
    }
    struct base_status status = token_check(keys, base_bytes_str(assertion), &token);
    int64_t left = 0;
    if (status.code == BASE_UNAVAILABLE)
        refuse(reply, 503, "temporarily_unavailable", base_status_text(&status));
    else if (base_failed(status))
        refuse(reply, 400, "invalid_grant", base_status_text(&status));
    else {
        left = token->until - ch_wall_us(keys->env) / 1000000;
        answer(reply, 200,
               json_pack("{s:s, s:s, s:I}", "access_token", assertion, "token_type", "Bearer",
                         "expires_in", (json_int_t)(left > 0 ? left : 0)));
    }
    base_status_free(&status);
}
