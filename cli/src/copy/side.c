/* side.c: see side.h. A side with a service-account key signs its own tokens (Google's AIP-4111),
 * so no token endpoint is called. */
#include "side.h"

#include <ctype.h>
#include <jansson.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/backoff.h"

#define SYSTEM_CA "/etc/ssl/certs/ca-certificates.crt"
#define NO_PASSPHRASE ((void *)"") /* or OpenSSL asks for one at the terminal */

enum {
    FILE_BYTES_MAX = 4 << 20,
    REPLY_BYTES_MAX = 320 << 20, /* a row of 256 MiB may come in one message */
    CALL_S = 120,
    RETRIES_MAX = 20,
    TOKEN_LIFETIME_S = 3600,
    TOKEN_RENEWAL_S = 1800,
    SIGNATURE_BYTES_MAX = 1024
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

static CH_WAITS struct base_status key_read(struct copy_side *side)
{
    const char *text, *account, *id, *pem;

    BASE_TRY(text_read(side->cli, side->key_path, &text));
    json_t *file = json_loads(text, 0, NULL);

    if (file && json_unpack(file, "{s:s, s:s, s:s}", "client_email", &account, "private_key_id",
                            &id, "private_key", &pem) == 0) {
        BIO *bio = BIO_new_mem_buf(pem, -1);

        side->key = PEM_read_bio_PrivateKey(bio, NULL, NULL, NO_PASSPHRASE);
        side->account = base_arena_strdup(&side->cli->arena, account);
        side->key_id = base_arena_strdup(&side->cli->arena, id);
        BIO_free(bio);
        ERR_clear_error();
    }
    json_decref(file);
    if (side->key && EVP_PKEY_is_a(side->key, "RSA") && EVP_PKEY_get_bits(side->key) >= 1024 &&
        EVP_PKEY_get_size(side->key) <= SIGNATURE_BYTES_MAX)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "%s is not a service-account key: JSON in UTF-8 with client_email, "
                            "private_key_id and an RSA private_key",
                            side->key_path);
}

static const char *admin_address(const char *address)
{
    if (strcmp(address, "datastore.googleapis.com:443") == 0)
        return "firestore.googleapis.com:443";
    if (strcmp(address, "bigtable.googleapis.com:443") == 0)
        return "bigtableadmin.googleapis.com:443";
    return address;
}

struct base_status copy_side_open(struct copy_side *side)
{
    struct ch_client_options options = { .outside = true,
                                         .no_retry = true,
                                         .message_bytes_max = REPLY_BYTES_MAX };

    if (side->key_path)
        BASE_TRY(key_read(side));
    if (side->ca_path || side->key_path)
        BASE_TRY(ca_read(side->cli, side->ca_path ? side->ca_path : SYSTEM_CA, &options.ca));
    side->hosts[COPY_DATA_HOST].address = side->address;
    side->hosts[COPY_ADMIN_HOST].address = admin_address(side->address);
    for (int i = 0; i < COPY_HOSTS; i++)
        side->hosts[i].client = ch_client_new(side->cli->env, side->hosts[i].address, &options);
    return BASE_STATUS_OK;
}

void copy_side_close(struct copy_side *side)
{
    for (int i = 0; i < COPY_HOSTS; i++) {
        if (side->hosts[i].client)
            ch_client_free(side->hosts[i].client);
        base_buf_free(&side->hosts[i].authorization);
    }
    EVP_PKEY_free(side->key);
}

/* ---- metadata ---- */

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

static void token_sign(const struct copy_side *side, struct copy_host *host, int64_t now_s)
{
    struct base_buf *out = &host->authorization;
    uint8_t signature[SIGNATURE_BYTES_MAX];
    size_t len = sizeof(signature), start = strlen("Bearer ");
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    base_buf_set(out, BASE_BYTES_LIT("Bearer "));
    part_put(out, json_pack("{s:s, s:s, s:s}", "alg", "RS256", "typ", "JWT", "kid", side->key_id));
    base_buf_put_u8(out, '.');
    part_put(out, json_pack("{s:s, s:s, s:s+#+, s:I, s:I}", "iss", side->account, "sub",
                            side->account, "aud", "https://", host->address,
                            (int)(strrchr(host->address, ':') - host->address), "/", "iat",
                            (json_int_t)now_s, "exp", (json_int_t)now_s + TOKEN_LIFETIME_S));
    if (EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, side->key) != 1 ||
        EVP_DigestSign(context, signature, &len, out->data + start, out->len - start) != 1)
        len = 0; /* The key is damaged, and the server refuses the token. */
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    base_buf_put_u8(out, '.');
    base64url_put(out, signature, len);
    host->signed_s = now_s;
}

/* Google routes a call by the fields that name its resource, which a header must repeat. */
static void routing_put(struct base_buf *out, const char *prefix, const ProtobufCMessage *message)
{
    static const char *const names[] = { "project_id", "database_id", "table_name", "parent",
                                         "name",       "database",    "field" };

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field_by_name(message->descriptor, names[i]);

        if (!field)
            continue;
        const void *member = (const char *)message + field->offset;

        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            routing_put(out, names[i], *(ProtobufCMessage *const *)member);
            continue;
        }
        const ProtobufCBinaryData *text = member;

        if (text->len)
            base_buf_printf(out, "%s%s%s%s=", out->len ? "&" : "", prefix, *prefix ? "." : "",
                            names[i]);
        for (size_t at = 0; at < text->len; at++)
            base_buf_printf(out, isalnum(text->data[at]) || text->data[at] == '-' ? "%c" : "%%%02X",
                            text->data[at]);
    }
}

static bool only_reads(const struct ch_method *method)
{
    static const char *const verbs[] = { "Get",  "List",   "Lookup",         "RunQuery",
                                         "Read", "Sample", "GenerateInitial" };

    for (size_t i = 0; method->idempotent && i < sizeof(verbs) / sizeof(verbs[0]); i++)
        if (strncmp(method->name, verbs[i], strlen(verbs[i])) == 0)
            return true;
    return false;
}

/* Every call passes here. The options live in `arena`. */
static struct ch_client *call_prepare(struct copy_side *side, const struct ch_method *method,
                                      const void *request, struct base_arena *arena,
                                      struct ch_call_options *options)
{
    struct copy_host *host =
        &side->hosts[strstr(method->path, ".admin.") ? COPY_ADMIN_HOST : COPY_DATA_HOST];
    struct ch_metadata *pairs = BASE_NEW_ARRAY(arena, struct ch_metadata, 2);
    int64_t now_s = ch_wall_us(side->cli->env) / 1000000;
    struct base_buf routing = { 0 };

    BASE_ASSERT(!side->is_source || only_reads(method));
    if (side->key && now_s - host->signed_s > TOKEN_RENEWAL_S)
        token_sign(side, host, now_s);
    routing_put(&routing, "", request);
    pairs[0] = (struct ch_metadata){ "x-goog-request-params", base_buf_keep(arena, &routing) };
    pairs[1] = (struct ch_metadata){ "authorization",
                                     base_bytes_dup(arena, base_buf_bytes(&host->authorization)) };
    *options = (struct ch_call_options){ .deadline = ch_in(side->cli->env, CALL_S * CH_S),
                                         .metadata = pairs,
                                         .metadata_count = side->key ? 2 : 1 };
    return host->client;
}

/* ---- calls ---- */

static struct base_status call_end(struct copy_side *side, struct base_status status)
{
    const char *flag = side->is_source ? "--from" : "--to";

    side->answered |= !base_failed(status);
    if (!side->answered && !side->key &&
        (status.code == BASE_UNAVAILABLE || status.code == BASE_UNAUTHENTICATED))
        return base_status_wrap(status, "check %s, and for a server with TLS %s-key and %s-ca",
                                flag, flag, flag);
    return base_status_wrap(status, side->is_source ? "the source" : "the target");
}

struct base_status copy_call(struct copy_side *side, const struct ch_method *method,
                             const void *request, struct base_arena *arena, void *reply)
{
    struct base_status status;
    unsigned tries = 0;

    do {
        struct ch_call_options options;
        struct ch_client *client = call_prepare(side, method, request, arena, &options);

        status = call_end(side, ch_client_call(client, method, request, &options, arena, reply));
    } while (copy_retry(side, &status, &tries));
    return status;
}

static CH_WAITS struct base_status replies_take(struct ch_client_stream *stream,
                                                const void *request, struct base_arena *arena,
                                                copy_take_fn *take, void *self)
{
    BASE_TRY(ch_stream_send(stream, request));
    BASE_TRY(ch_stream_close_send(stream));
    for (bool enough = false; !enough; base_arena_reset(arena)) {
        void *reply;

        BASE_TRY(ch_stream_recv(stream, arena, &reply));
        if (!reply)
            break;
        BASE_TRY(take(self, reply, &enough));
    }
    return BASE_STATUS_OK;
}

struct base_status copy_stream(struct copy_side *side, const struct ch_method *method,
                               const void *request, copy_take_fn *take, void *self)
{
    struct base_arena arena = { 0 };
    struct ch_call_options options;
    struct ch_client_stream *stream;
    struct ch_client *client = call_prepare(side, method, request, &arena, &options);
    struct base_status status = ch_client_open(client, method, &options, &stream);

    if (!base_failed(status)) {
        status = replies_take(stream, request, &arena, take, self);
        ch_stream_free(stream);
    }
    base_arena_free(&arena);
    return call_end(side, status);
}

bool copy_retry(struct copy_side *side, struct base_status *status, unsigned *tries)
{
    struct ch_env *env = side->cli->env;
    bool may_pass = status->code == BASE_UNAVAILABLE || status->code == BASE_DEADLINE_EXCEEDED ||
                    status->code == BASE_ABORTED || status->code == BASE_RESOURCE_EXHAUSTED;

    if (!may_pass || !side->answered || *tries == RETRIES_MAX)
        return false;
    ch_time pause = base_backoff(50 * CH_MS, 10 * CH_S, (*tries)++);

    if (*tries == RETRIES_MAX / 3)
        fprintf(stderr, "retrying: %s\n", base_status_text(status));
    pause += (ch_time)ch_random_below(env, (uint64_t)pause) + status->retry_ms * CH_MS;
    if (ch_sleep_until(env, ch_in(env, pause)) == CH_CANCELLED)
        return false;
    base_status_free(status);
    return true;
}
