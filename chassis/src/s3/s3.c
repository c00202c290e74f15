/* s3.c: see chassis/s3.h. The requests are PUT, GET, HEAD, DELETE and ListObjectsV2, with the
 * bucket in the path. libcurl signs them (AWS4-HMAC-SHA256).
 *
 * libcurl must not block the loop. So a fiber drives its request in small steps and sleeps in
 * between. A request has a connection of its own, which is kept for the next one. */
#include "chassis/s3.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/backoff.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum {
    STEP_MS = 1,
    CONNECT_S = 10,
    STALL_S = 30, /* a request that moves no byte for so long has failed */
    TRIES = 6,
    PAUSE_MS = 200, /* after the first failure; then twice as long */
    PAUSE_MAX_MS = 3200,
    ERROR_SHOWN = 500,
    XML_MAX = 16 << 20, /* of an error or a page of a list */
    SHA256_BYTES = 32,
};

struct connection {
    CURLM *multi;
    CURL *easy;
    struct connection *next;
};

struct ch_s3 {
    struct ch_env *env;
    struct base_arena arena;     /* the texts */
    const char *base;            /* "https://s3.eu-west-1.amazonaws.com/bucket" */
    const char *bucket;          /* "s3://bucket/" */
    const char *scope, *userpwd; /* for the signature */
    const char *token_header;    /* of a session; NULL: none */
    struct connection *idle;
};

struct request {
    const char *method, *url;
    const char *range; /* "0-99"; NULL: all */
    struct base_bytes body;
    size_t reply_max;
    struct base_buf reply;
    long code;
    curl_off_t length; /* the reply's Content-Length; -1: it has none */
};

static size_t take_reply(char *data, size_t size, size_t count, void *self)
{
    struct request *request = self;
    if (request->reply.len + size * count > MAX(request->reply_max, XML_MAX))
        return 0;
    base_buf_put(&request->reply, data, size * count);
    return size * count;
}

static struct connection *connection_take(struct ch_s3 *s3)
{
    struct connection *connection = s3->idle;
    if (connection) {
        s3->idle = connection->next;
        return connection;
    }
    connection = base_calloc(1, sizeof(*connection));
    connection->multi = curl_multi_init();
    connection->easy = curl_easy_init();
    BASE_ASSERT(connection->multi && connection->easy);
    return connection;
}

static struct curl_slist *headers_of(const struct ch_s3 *s3, const struct request *request)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    char line[128] = "x-amz-content-sha256:";
    size_t at = strlen(line);
    BASE_ASSERT(
        EVP_Digest(request->body.data, request->body.len, digest, NULL, EVP_sha256(), NULL));
    for (size_t i = 0; i < SHA256_BYTES; i++)
        at += (size_t)snprintf(line + at, sizeof(line) - at, "%02x", digest[i]);
    struct curl_slist *headers = curl_slist_append(NULL, line);
    /* No header may be empty here: libcurl 7.88 would sign it, and not send it. */
    headers = curl_slist_append(headers, "Content-Type: application/octet-stream");
    return s3->token_header ? curl_slist_append(headers, s3->token_header) : headers;
}

/* Runs one request to its end. OK: there is an answer, whatever its code. */
static CH_WAITS struct base_status run_once(struct ch_s3 *s3, struct request *request)
{
    struct connection *connection = connection_take(s3);
    struct curl_slist *headers = headers_of(s3, request);
    CURL *easy = connection->easy;
    int running = 1, left;
    bool cancelled = false;
    base_buf_clear(&request->reply);
    curl_easy_reset(easy);
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)STALL_S);
    curl_easy_setopt(easy, CURLOPT_AWS_SIGV4, s3->scope);
    curl_easy_setopt(easy, CURLOPT_USERPWD, s3->userpwd);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_reply);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, request);
    curl_easy_setopt(easy, CURLOPT_RANGE, request->range);
    if (strcmp(request->method, "HEAD") == 0) {
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
    } else if (strcmp(request->method, "PUT") == 0) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS,
                         request->body.len ? (const char *)request->body.data : "");
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, "PUT");
    } else {
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    }
    curl_multi_add_handle(connection->multi, easy);
    while (running && !cancelled) {
        if (curl_multi_perform(connection->multi, &running) != CURLM_OK)
            break;
        if (running)
            cancelled = ch_sleep_until(s3->env, ch_in(s3->env, STEP_MS * CH_MS)) == CH_CANCELLED;
    }
    const CURLMsg *done = curl_multi_info_read(connection->multi, &left);
    CURLcode result = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &request->code);
    curl_easy_getinfo(easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &request->length);
    curl_multi_remove_handle(connection->multi, easy);
    curl_slist_free_all(headers);
    connection->next = s3->idle;
    s3->idle = connection;
    if (cancelled)
        return ch_outcome_status(CH_CANCELLED, request->url);
    return result == CURLE_OK
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE, "%s", curl_easy_strerror(result));
}

/* The text between <tag> and </tag> from *at on, which moves behind it. False: there is none. */
static bool take_tag(const char **at, const char *tag, struct base_bytes *text)
{
    char open[64], close[64];
    snprintf(open, sizeof(open), "<%s>", tag);
    snprintf(close, sizeof(close), "</%s>", tag);
    const char *from = strstr(*at, open), *to = from ? strstr(from, close) : NULL;
    if (!to)
        return false;
    from += strlen(open);
    *text = base_bytes(from, (size_t)(to - from));
    *at = to + strlen(close);
    return true;
}

/* An error's XML has a code and a sentence. Whatever else has answered is shown as it is. */
static struct base_status judge(struct request *request)
{
    enum base_code code = request->code == 404                           ? BASE_NOT_FOUND
                          : request->code == 429 || request->code >= 500 ? BASE_UNAVAILABLE
                                                                         : BASE_FAILED_PRECONDITION;
    if (request->code == 416 && request->range) { /* it begins behind the object's end */
        base_buf_clear(&request->reply);
        return BASE_STATUS_OK;
    }
    if (request->code / 100 == 2)
        return BASE_STATUS_OK;
    if (request->reply.len > ERROR_SHOWN)
        request->reply.len = ERROR_SHOWN;
    base_buf_put_u8(&request->reply, 0);
    const char *xml = (const char *)request->reply.data;
    struct base_bytes name, text = base_bytes_str(xml);
    if (take_tag(&xml, "Code", &name) && take_tag(&xml, "Message", &text))
        return base_status_make(code, "%.*s: %.*s", BASE_FMT(name), BASE_FMT(text));
    return base_status_make(code, "HTTP status %ld %.*s", request->code, BASE_FMT(text));
}

static CH_WAITS struct base_status run(struct ch_s3 *s3, struct request *request)
{
    for (int tries = 1;; tries++) {
        struct base_status status = run_once(s3, request);
        if (!base_failed(status))
            status = judge(request);
        if (status.code == BASE_UNAVAILABLE && tries == TRIES)
            status.code = BASE_ABORTED; /* callers take UNAVAILABLE for a fault of the cell */
        ch_time pause = base_backoff(PAUSE_MS, PAUSE_MAX_MS, (unsigned)tries - 1) * CH_MS;
        if (status.code != BASE_UNAVAILABLE ||
            ch_sleep_until(s3->env, ch_in(s3->env, pause)) == CH_CANCELLED)
            return base_status_wrap(status, "%s %s", request->method, request->url);
        base_status_free(&status);
    }
}

/* ---- objects ---- */

/* libcurl would follow ".." out of the bucket. */
static struct base_status key_of(const struct ch_s3 *s3, const char *url, const char **key)
{
    bool good = strncmp(url, s3->bucket, strlen(s3->bucket)) == 0;
    *key = good ? url + strlen(s3->bucket) : "";
    for (const char *at = *key; good && *at; at += *at == '/') {
        size_t len = strcspn(at, "/");
        good = len == 0 || len > 2 || strspn(at, ".") < len;
        at += len;
    }
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT, "%s does not name an object in %s", url,
                                   s3->bucket);
}

/* The signature covers the URL as it is sent, so this is the escaping that S3 calls canonical. */
static const char *escaped(struct base_arena *arena, const char *text, const char *also_plain)
{
    struct base_buf out = { 0 };
    for (; *text; text++)
        if (strchr(PLAIN "~", *text) || strchr(also_plain, *text))
            base_buf_put_u8(&out, (uint8_t)*text);
        else
            base_buf_printf(&out, "%%%02X", (uint8_t)*text);
    return base_buf_keep_str(arena, &out);
}

/* One request about an object. The reply is appended to `out`, unless that is NULL. */
static CH_WAITS struct base_status about(struct ch_s3 *s3, const char *url, struct request *request,
                                         struct base_buf *out)
{
    struct base_arena arena = { 0 };
    const char *key;
    BASE_TRY(key_of(s3, url, &key));
    request->url = base_arena_printf(&arena, "%s/%s", s3->base, escaped(&arena, key, "/"));
    struct base_status status = run(s3, request);
    if (out && !base_failed(status) && request->reply.len > request->reply_max)
        status = base_status_make(BASE_FAILED_PRECONDITION, "%s: more than %zu bytes have come",
                                  url, request->reply_max);
    if (out && !base_failed(status))
        base_buf_put_bytes(out, base_buf_bytes(&request->reply));
    base_buf_free(&request->reply);
    base_arena_free(&arena);
    return status;
}

struct base_status ch_s3_put(struct ch_s3 *s3, const char *url, struct base_bytes bytes)
{
    return about(s3, url, &(struct request){ "PUT", .body = bytes }, NULL);
}

struct base_status ch_s3_get(struct ch_s3 *s3, const char *url, size_t max, struct base_buf *out)
{
    return about(s3, url, &(struct request){ "GET", .reply_max = max }, out);
}

struct base_status ch_s3_read(struct ch_s3 *s3, const char *url, uint64_t offset, size_t len,
                              struct base_buf *out)
{
    char range[48];
    snprintf(range, sizeof(range), "%" PRIu64 "-%" PRIu64, offset, offset + len - 1);
    struct request request = { "GET", .range = range, .reply_max = len };
    BASE_TRY(about(s3, url, &request, out));
    return request.code == 200 && offset > 0
               ? base_status_make(BASE_FAILED_PRECONDITION, "%s: the service ignores ranges", url)
               : BASE_STATUS_OK;
}

struct base_status ch_s3_size(struct ch_s3 *s3, const char *url, uint64_t *size)
{
    struct request request = { "HEAD" };
    BASE_TRY(about(s3, url, &request, NULL));
    *size = (uint64_t)MAX(request.length, 0);
    return BASE_STATUS_OK;
}

struct base_status ch_s3_remove(struct ch_s3 *s3, const char *url)
{
    return base_status_unless(about(s3, url, &(struct request){ "DELETE" }, NULL), BASE_NOT_FOUND);
}

/* ---- lists ---- */

static int by_url(const void *a, const void *b)
{
    return strcmp(((const struct ch_s3_object *)a)->url, ((const struct ch_s3_object *)b)->url);
}

/* Replaces XML's references to ASCII characters. Services send all others as they are. */
static char *unescaped(struct base_arena *arena, struct base_bytes xml)
{
    static const char *const names[] = { "&amp;", "&lt;", "&gt;", "&quot;", "&apos;" };
    char *text = base_bytes_cstr(arena, xml), *to = text;
    for (char *at = text, *end; *at; at = end + 1) {
        long c = (uint8_t)*at;
        end = at;
        for (size_t i = 0; *at == '&' && i < sizeof(names) / sizeof(names[0]); i++)
            if (strncmp(at, names[i], strlen(names[i])) == 0) {
                c = (uint8_t) "&<>\"'"[i];
                end = strchr(at, ';');
            }
        if (at[0] == '&' && at[1] == '#' && strchr(at, ';')) {
            c = at[2] == 'x' ? strtol(at + 3, NULL, 16) : strtol(at + 2, NULL, 10);
            end = strchr(at, ';');
        }
        *to++ = (char)c;
    }
    *to = 0;
    return text;
}

/* Adds the objects of a page. Returns the token of the next page; NULL: this is the last. */
static const char *take_page(const struct ch_s3 *s3, const char *xml, struct base_arena *arena,
                             struct ch_s3_object **objects, size_t *count)
{
    struct base_arena page = { 0 };
    struct base_bytes contents, text;
    for (const char *at = xml; take_tag(&at, "Contents", &contents);) {
        const char *key = base_bytes_cstr(&page, contents), *size = key;
        if (!take_tag(&key, "Key", &text))
            continue;
        BASE_GROW(arena, *objects, *count);
        struct ch_s3_object *object = &(*objects)[(*count)++];
        object->url = base_arena_printf(arena, "%s%s", s3->bucket, unescaped(&page, text));
        object->size =
            take_tag(&size, "Size", &text) ? strtoull((const char *)text.data, NULL, 10) : 0;
    }
    base_arena_free(&page);
    return take_tag(&xml, "NextContinuationToken", &text) ? unescaped(arena, text) : NULL;
}

struct base_status ch_s3_list(struct ch_s3 *s3, const char *folder, size_t max,
                              struct base_arena *arena, struct ch_s3_object **objects,
                              size_t *count)
{
    const char *prefix, *token = NULL;
    struct base_status status;
    *objects = NULL;
    *count = 0;
    BASE_TRY(key_of(s3, base_arena_printf(arena, "%s/", folder), &prefix));
    do {
        struct request request = { .method = "GET" };
        /* The parameters are in the order of their names, as the signature wants them. */
        request.url = base_arena_printf(
            arena, "%s?%s%s%slist-type=2&prefix=%s", s3->base, token ? "continuation-token=" : "",
            escaped(arena, token ? token : "", ""), token ? "&" : "", escaped(arena, prefix, ""));
        status = run(s3, &request);
        base_buf_put_u8(&request.reply, 0);
        token = base_failed(status)
                    ? NULL
                    : take_page(s3, (const char *)request.reply.data, arena, objects, count);
        base_buf_free(&request.reply);
        if (*count > max)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "%s has more than %zu objects", folder,
                                    max);
    } while (token);
    if (*count)
        qsort(*objects, *count, sizeof(**objects), by_url);
    return status;
}

/* ---- opening ---- */

static struct base_bytes setting(const char *name, const char *other, const char *fallback)
{
    const char *value = getenv(name);
    if ((!value || !*value) && other)
        value = getenv(other);
    return base_bytes_str(value && *value ? value : fallback);
}

struct ch_s3_access ch_s3_access_from_environment(void)
{
    return (struct ch_s3_access){
        .endpoint = setting("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", ""),
        .region = setting("AWS_REGION", "AWS_DEFAULT_REGION", "us-east-1"),
        .key_id = setting("AWS_ACCESS_KEY_ID", NULL, ""),
        .secret = setting("AWS_SECRET_ACCESS_KEY", NULL, ""),
        .session_token = setting("AWS_SESSION_TOKEN", NULL, ""),
    };
}

struct base_status ch_s3_open(struct ch_env *env, const char *url, struct ch_s3_access access,
                              struct ch_s3 **out)
{
    struct base_bytes endpoint = access.endpoint;
    const char *bucket = ch_s3_is_url(url) ? url + strlen(CH_S3_SCHEME) : "";
    int length = (int)strspn(bucket, PLAIN ":");
    if (!length || *bucket == '.' || (bucket[length] && bucket[length] != '/'))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s is not of the form s3://BUCKET/PATH",
                                url);
    if (!access.key_id.len || !access.secret.len)
        return base_status_make(BASE_UNAUTHENTICATED,
                                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    struct ch_s3 *s3 = *out = base_calloc(1, sizeof(*s3));
    struct base_arena *arena = &s3->arena;
    curl_global_init(CURL_GLOBAL_DEFAULT);
    s3->env = env;
    if (access.session_token.len)
        s3->token_header =
            base_arena_printf(arena, "x-amz-security-token:%.*s", BASE_FMT(access.session_token));
    endpoint.len -= endpoint.len && endpoint.data[endpoint.len - 1] == '/';
    s3->base = endpoint.len
                   ? base_arena_printf(arena, "%.*s/%.*s", BASE_FMT(endpoint), length, bucket)
                   : base_arena_printf(arena, "https://s3.%.*s.amazonaws.com/%.*s",
                                       BASE_FMT(access.region), length, bucket);
    s3->bucket = base_arena_printf(arena, CH_S3_SCHEME "%.*s/", length, bucket);
    s3->scope = base_arena_printf(arena, "aws:amz:%.*s:s3", BASE_FMT(access.region));
    s3->userpwd =
        base_arena_printf(arena, "%.*s:%.*s", BASE_FMT(access.key_id), BASE_FMT(access.secret));
    return BASE_STATUS_OK;
}

void ch_s3_close(struct ch_s3 *s3)
{
    if (!s3)
        return;
    for (struct connection *next; s3->idle; s3->idle = next) {
        next = s3->idle->next;
        curl_easy_cleanup(s3->idle->easy);
        curl_multi_cleanup(s3->idle->multi);
        free(s3->idle);
    }
    base_arena_free(&s3->arena);
    free(s3);
}
