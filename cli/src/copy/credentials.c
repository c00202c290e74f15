/* credentials.c: see credentials.h. */
#include "credentials.h"

#include <ctype.h>
#include <curl/curl.h>
#include <jansson.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/param.h>

#include "chassis/form.h"

#define SYSTEM_CA "/etc/ssl/certs/ca-certificates.crt"
#define GOOGLE_TOKEN_URL "https://oauth2.googleapis.com/token"
#define NO_PASSPHRASE ((void *)"") /* or OpenSSL asks for one at the terminal */

enum {
    FILE_BYTES_MAX = 4 << 20,
    SIGNATURE_BYTES_MAX = 1024,
    TOKEN_LIFETIME_S = 3600,
    REFRESH_S = 30,       /* the timeout of a request for a token */
    REFRESH_AGAIN_S = 30, /* after a failure, while the old token is valid */
    REFRESH_REPLY_BYTES_MAX = 64 << 10
};

/* ---- files ---- */

static CH_WAITS struct base_status text_read(struct cli *cli, const char *path, const char **text)
{
    struct base_buf file = { 0 };
    struct base_status status = ch_file_read_all(cli->env, path, FILE_BYTES_MAX, &file);

    *text = base_buf_keep_str(&cli->arena, &file);
    if (strncmp(*text, "\xef\xbb\xbf", 3) == 0) /* a byte order mark */
        *text += 3;
    return status;
}

static CH_WAITS struct base_status ca_read(struct cli *cli, const char *path, const char **pem)
{
    BASE_TRY(text_read(cli, path, pem));
    BIO *bio = BIO_new_mem_buf(*pem, -1);
    X509 *first = PEM_read_bio_X509(bio, NULL, NULL, NO_PASSPHRASE);

    BIO_free(bio);
    ERR_clear_error();
    if (!first)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s has no certificate in PEM", path);
    X509_free(first);
    return BASE_STATUS_OK;
}

/* NULL: it is missing or empty, or is no text. */
static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text && *text ? text : NULL;
}

static bool fits_header(const char *text)
{
    for (; *text; text++)
        if (!isgraph((uint8_t)*text))
            return false;
    return true;
}

static bool account_take(struct base_arena *arena, struct copy_credentials *out, json_t *file)
{
    const char *account, *id, *pem;

    if (json_unpack(file, "{s:s, s:s, s:s}", "client_email", &account, "private_key_id", &id,
                    "private_key", &pem) != 0)
        return false;
    BIO *bio = BIO_new_mem_buf(pem, -1);

    out->key = PEM_read_bio_PrivateKey(bio, NULL, NULL, NO_PASSPHRASE);
    out->account = base_arena_strdup(arena, account);
    out->key_id = base_arena_strdup(arena, id);
    BIO_free(bio);
    ERR_clear_error();
    return out->key && EVP_PKEY_is_a(out->key, "RSA") && EVP_PKEY_get_bits(out->key) >= 1024 &&
           EVP_PKEY_get_size(out->key) <= SIGNATURE_BYTES_MAX;
}

static bool user_take(struct base_arena *arena, struct copy_credentials *out, const json_t *file)
{
    static const char *const names[] = { "client_id", "client_secret", "refresh_token" };
    const char *form = "grant_type=refresh_token";

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (!text_of(file, names[i]))
            return false;
        char *escaped = curl_easy_escape(NULL, text_of(file, names[i]), 0);

        BASE_ASSERT(escaped);
        form = base_arena_printf(arena, "%s&%s=%s", form, names[i], escaped);
        curl_free(escaped);
    }
    out->refresh_form = form;
    if (!out->token_url && text_of(file, "token_uri"))
        out->token_url = base_arena_strdup(arena, text_of(file, "token_uri"));
    return true;
}

static CH_WAITS struct base_status key_read(struct cli *cli, struct copy_credentials *out)
{
    const char *text;

    BASE_TRY(text_read(cli, out->key_path, &text));
    json_t *file = json_loads(text, 0, NULL);
    const char *type = text_of(file, "type"), *project = text_of(file, "quota_project_id");
    bool good = type && strcmp(type, "authorized_user") == 0 ? user_take(&cli->arena, out, file)
                                                             : account_take(&cli->arena, out, file);

    out->quota_project = project ? base_arena_strdup(&cli->arena, project) : NULL;
    json_decref(file);
    if (!good)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s is not a service-account key (JSON in UTF-8 with client_email, "
                                "private_key_id and an RSA private_key), nor an authorized_user "
                                "file (with client_id, client_secret and refresh_token)",
                                out->key_path);
    if (out->quota_project && !fits_header(out->quota_project))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: quota_project_id is no project's id",
                                out->key_path);
    return BASE_STATUS_OK;
}

/* A refresh token must not cross a network in the clear. */
static bool is_private(const char *text)
{
    CURLU *url = curl_url();
    char *scheme = NULL, *host = NULL;
    bool good = !curl_url_set(url, CURLUPART_URL, text, 0) &&
                !curl_url_get(url, CURLUPART_SCHEME, &scheme, 0) &&
                !curl_url_get(url, CURLUPART_HOST, &host, 0) &&
                (strcmp(scheme, "https") == 0 ||
                 (strcmp(scheme, "http") == 0 &&
                  (strcmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0 ||
                   strcmp(host, "[::1]") == 0)));

    curl_free(scheme);
    curl_free(host);
    curl_url_cleanup(url);
    return good;
}

struct base_status copy_credentials_read(struct cli *cli, struct copy_credentials *out,
                                         bool google_host)
{
    if (out->key_path)
        BASE_TRY(key_read(cli, out));
    if (out->ca_path || out->key_path)
        BASE_TRY(ca_read(cli, out->ca_path ? out->ca_path : SYSTEM_CA, &out->ca));
    if (!out->refresh_form)
        return BASE_STATUS_OK;
    if (!out->token_url && !google_host)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s has a Google user's credentials, but the host is not under "
                                "googleapis.com; if it leads to Google, add "
                                "--from-token-url or --to-token-url",
                                out->key_path);
    if (!out->token_url)
        out->token_url = GOOGLE_TOKEN_URL;
    if (!is_private(out->token_url))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "the token endpoint %s must be a URL with https, or with http on "
                                "localhost",
                                out->token_url);
    out->token_proxy = copy_proxy_for_url(out->token_url, &cli->arena);
    return BASE_STATUS_OK;
}

void copy_credentials_free(struct copy_credentials *credentials)
{
    EVP_PKEY_free(credentials->key);
}

/* ---- a service account's token ---- */

static void base64url_put(struct base_buf *out, const void *data, size_t len)
{
    uint8_t *text = base_buf_extend(out, len / 3 * 4 + 5); /* with room for a NUL */
    int count = EVP_EncodeBlock(text, data, (int)len);

    for (; count > 0 && *text != '='; count--, text++)
        *text = *text == '+' ? '-' : *text == '/' ? '_' : *text;
    out->len = (size_t)(text - out->data);
}

/* Frees `json`. */
static void part_put(struct base_buf *out, json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);

    BASE_ASSERT(text);
    base64url_put(out, text, strlen(text));
    free(text);
    json_decref(json);
}

static void token_sign(const struct copy_credentials *credentials, const char *address,
                       int64_t now_s, struct base_buf *out)
{
    uint8_t signature[SIGNATURE_BYTES_MAX];
    size_t len = sizeof(signature), start = strlen("Bearer ");
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    base_buf_set(out, BASE_BYTES_LIT("Bearer "));
    part_put(out, json_pack("{s:s, s:s, s:s}", "alg", "RS256", "typ", "JWT", "kid",
                            credentials->key_id));
    base_buf_put_u8(out, '.');
    part_put(out, json_pack("{s:s, s:s, s:s+#+, s:I, s:I}", "iss", credentials->account, "sub",
                            credentials->account, "aud", "https://", address,
                            (int)(strrchr(address, ':') - address), "/", "iat", (json_int_t)now_s,
                            "exp", (json_int_t)now_s + TOKEN_LIFETIME_S));
    if (EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, credentials->key) != 1 ||
        EVP_DigestSign(context, signature, &len, out->data + start, out->len - start) != 1)
        len = 0; /* The key is damaged, and the server refuses the token. */
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    base_buf_put_u8(out, '.');
    base64url_put(out, signature, len);
}

/* ---- a user's token ---- */

/* `reply` is NULL if it is no JSON. */
static struct base_status refusal_of(const struct copy_credentials *credentials, long http_code,
                                     const json_t *reply)
{
    const char *error = text_of(reply, "error"), *about = text_of(reply, "error_description");

    if (http_code == 200)
        return base_status_make(BASE_UNAVAILABLE, "the reply has no access token");
    if (http_code == 408 || http_code == 429 || http_code >= 500 ||
        (error && (strcmp(error, "internal_failure") == 0 || strcmp(error, "server_error") == 0 ||
                   strcmp(error, "temporarily_unavailable") == 0)))
        return base_status_make(BASE_UNAVAILABLE, "HTTP status %ld", http_code);
    if (!error)
        return base_status_make(BASE_UNAUTHENTICATED, "HTTP status %ld; check the URL", http_code);
    return base_status_make(BASE_UNAUTHENTICATED,
                            "%.100s%s%.200s; renew %s with gcloud auth application-default login",
                            error, about ? ": " : "", about ? about : "", credentials->key_path);
}

/* Leaves `out` as it is after a failure. */
static CH_WAITS struct base_status token_fetch(struct ch_env *env,
                                               const struct copy_credentials *credentials,
                                               struct base_buf *out, int64_t *life_s)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_buf text = { 0 };
    long http_code = 0;
    const struct copy_proxy *proxy = credentials->token_proxy;
    const struct ch_form form = { .url = credentials->token_url,
                                  .fields = credentials->refresh_form,
                                  .ca = credentials->ca,
                                  .no_proxy = true,
                                  .proxy = proxy ? proxy->url : NULL,
                                  .timeout_s = REFRESH_S,
                                  .reply_bytes_max = REFRESH_REPLY_BYTES_MAX };
    CURLcode result = ch_form_post(env, &form, &text, &http_code);
    json_t *reply = json_loadb((const char *)text.data, text.len, 0, NULL);
    const char *token = text_of(reply, "access_token");
    json_int_t stated_s = json_integer_value(json_object_get(reply, "expires_in"));

    if (result != CURLE_OK) {
        status = base_status_make(BASE_UNAVAILABLE, "%s", curl_easy_strerror(result));
        if (proxy)
            status = base_status_wrap(status, "through the proxy %s", proxy->tunnel.address);
    } else if (http_code != 200 || !token || !fits_header(token)) {
        status = refusal_of(credentials, http_code, reply);
    } else {
        base_buf_set(out, BASE_BYTES_LIT("Bearer "));
        base_buf_put_str(out, token);
        *life_s = stated_s > 0 ? MIN(stated_s, TOKEN_LIFETIME_S) : TOKEN_LIFETIME_S;
    }
    json_decref(reply);
    base_buf_free(&text);
    return base_status_wrap(status, "get a token from %s", credentials->token_url);
}

/* ---- renewal ---- */

static CH_WAITS struct base_status renew(struct ch_env *env,
                                         const struct copy_credentials *credentials,
                                         const char *address, struct copy_token *token)
{
    int64_t now_s = ch_wall_us(env) / 1000000, life_s = TOKEN_LIFETIME_S;
    struct base_status status = BASE_STATUS_OK;

    if (now_s < token->renewal_s)
        return status;
    if (credentials->key)
        token_sign(credentials, address, now_s, &token->authorization);
    else
        status = token_fetch(env, credentials, &token->authorization, &life_s);
    if (!base_failed(status)) {
        token->renewal_s = now_s + (life_s + 1) / 2;
        token->expiry_s = now_s + life_s;
        return status;
    }
    now_s = ch_wall_us(env) / 1000000;
    if (now_s + REFRESH_AGAIN_S >= token->expiry_s)
        return status;
    token->renewal_s = now_s + REFRESH_AGAIN_S;
    return base_status_unless(status, BASE_UNAVAILABLE);
}

struct base_status copy_token_renew(struct ch_env *env, const struct copy_credentials *credentials,
                                    const char *address, struct copy_token *token)
{
    if (!credentials->key_path)
        return BASE_STATUS_OK;
    if (ch_mutex_lock(&token->renewing, CH_NEVER) != CH_OK)
        return ch_outcome_status(CH_CANCELLED, "wait for a token");
    struct base_status status = renew(env, credentials, address, token);

    ch_mutex_unlock(&token->renewing);
    return status;
}
