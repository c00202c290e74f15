/* identity.c: exchanges a web identity's token for a temporary key (AssumeRoleWithWebIdentity).
 *
 * The first request after half of a key's life renews it. Other fibers go on with the old key
 * meanwhile, and so does that one if STS fails. Only an expired key makes requests wait or fail. */
#include <time.h>

#include "s3_int.h"

enum { TOKEN_BYTES_MAX = 64 << 10, RENEW_AGAIN_S = 30, LIFE_MAX_S = 12 * 3600 };

static struct base_status key_take(struct ch__s3_identity *identity, struct ch_env *env,
                                   const char *reply)
{
    struct base_arena arena = { 0 };
    struct ch__s3_xml xml = ch__s3_xml_read(&arena, reply);
    struct tm end = { 0 };
    struct ch__s3_key key = {
        ch__s3_text_of(xml, "AccessKeyId"), ch__s3_text_of(xml, "SecretAccessKey"),
        ch__s3_trimmed(base_arena_strdup(&arena, ch__s3_text_of(xml, "SessionToken")))
    };
    if (!xml.whole || !strptime(ch__s3_text_of(xml, "Expiration"), "%Y-%m-%dT%H:%M:%S", &end) ||
        !*key.id || !*key.secret || ch__s3_has_control(key.id) ||
        ch__s3_has_control(key.session_token)) {
        base_arena_free(&arena);
        return base_status_make(BASE_FAILED_PRECONDITION, "the answer has no credentials");
    }
    int64_t life_s = timegm(&end) - ch_wall_us(env) / 1000000;
    ch_time life = (life_s < 1 ? 1 : life_s > LIFE_MAX_S ? LIFE_MAX_S : life_s) * CH_S;
    base_arena_free(&identity->arena);
    identity->arena = arena;
    identity->key = key;
    identity->renewal = ch_in(env, life / 2);
    identity->expiry = ch_in(env, life - life / 10); /* a request takes time, and clocks differ */
    return BASE_STATUS_OK;
}

/* The file is read each time, because Kubernetes replaces the token in it. */
static CH_WAITS struct base_status token_read(const struct ch__s3_identity *identity,
                                              struct ch_env *env, struct base_arena *arena,
                                              const char **token)
{
    struct base_buf file = { 0 };
    struct base_status status = ch_file_read_all(env, identity->token_file, TOKEN_BYTES_MAX, &file);
    *token = ch__s3_trimmed(base_buf_keep_str(arena, &file));
    BASE_TRY(base_status_wrap(status, "read the web identity's token"));
    return **token ? BASE_STATUS_OK
                   : base_status_make(BASE_FAILED_PRECONDITION, "%s has no token",
                                      identity->token_file);
}

static CH_WAITS struct base_status renew_once(struct ch__s3_identity *identity,
                                              struct ch__s3_http *http)
{
    struct base_arena arena = { 0 };
    struct ch__s3_request request = { "POST", identity->sts };
    struct base_status status = token_read(identity, http->env, &arena, &request.hidden);
    request.body = base_bytes_str(base_arena_printf(
        &arena,
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=%s&RoleSessionName=%s"
        "&WebIdentityToken=%s",
        ch__s3_escaped(&arena, identity->role_arn, ""),
        ch__s3_escaped(&arena, identity->session_name, ""),
        ch__s3_escaped(&arena, request.hidden, "")));
    if (!base_failed(status))
        status = ch__s3_send(http, &request);
    if (!base_failed(status))
        status = key_take(identity, http->env, (const char *)request.reply.data);
    if (status.code == BASE_NOT_FOUND) /* callers would take it for a missing object */
        status.code = BASE_FAILED_PRECONDITION;
    base_buf_free(&request.reply);
    base_arena_free(&arena);
    return base_status_wrap(status, "assume the role %s at %s", identity->role_arn, identity->sts);
}

struct base_status ch__s3_identity_refresh(struct ch__s3_identity *identity,
                                           struct ch__s3_http *http)
{
    struct ch_env *env = http->env;
    struct base_status status = BASE_STATUS_OK;
    if (!*identity->token_file)
        return status;
    if (ch_now(env) >= identity->renewal && ch_now(env) < identity->expiry &&
        ch_mutex_try_lock(&identity->renewing)) {
        if (base_status_drop(renew_once(identity, http)) != BASE_OK)
            identity->renewal = ch_in(env, RENEW_AGAIN_S * CH_S);
        ch_mutex_unlock(&identity->renewing);
    }
    if (ch_now(env) < identity->expiry)
        return status;
    if (ch_mutex_lock(&identity->renewing, CH_NEVER) != CH_OK)
        return ch_outcome_status(CH_CANCELLED, "wait for a temporary key");
    for (unsigned tries = 1; ch_now(env) >= identity->expiry; tries++) {
        status = renew_once(identity, http);
        if (!ch__s3_back_off(env, tries, &status))
            break;
    }
    ch_mutex_unlock(&identity->renewing);
    return status;
}
