/* s3.c: see chassis/s3.h. The requests are PUT, GET, HEAD, DELETE and ListObjectsV2. */
#include <curl/curl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "s3_int.h"

enum { EMPTY_PAGES_MAX = 10000 }; /* in a row. A bucket with many delete markers has such pages */

struct ch_s3 {
    struct base_arena arena; /* the texts */
    const char *endpoint, *style, *name;
    const char *bucket;           /* "s3://bucket/" */
    char region[CH__S3_NAME_MAX]; /* the given one, until the service names another */
    struct ch__s3_identity identity;
    struct ch__s3_http http;
};

/* ---- requests ---- */

/* Sends a request to the bucket's address followed by `rest`. *moved: the bucket is in another
 * region, which the next request will use. */
static CH_WAITS struct base_status try_once(struct ch_s3 *s3, const char *rest,
                                            struct ch__s3_request *request,
                                            struct base_arena *arena, bool *moved)
{
    const char *address;
    BASE_TRY(ch__s3_identity_refresh(&s3->identity, &s3->http));
    request->region = base_arena_strdup(arena, s3->region);
    BASE_TRY(ch__s3_bucket_address(s3->endpoint, s3->region, s3->name, s3->style, arena, &address));
    request->url = base_arena_printf(arena, "%s%s", address, rest);
    request->key = &s3->identity.key;
    request->hidden = request->key->session_token;
    struct base_status status = ch__s3_send(&s3->http, request);
    bool redirected = request->code == 301 || request->code == 307;
    if (*request->bucket_region && (redirected || request->code == 400)) {
        *moved = strcmp(request->bucket_region, request->region) != 0;
        memcpy(s3->region, request->bucket_region, sizeof(s3->region));
        if (*moved || redirected)
            status = base_status_wrap(status, "the bucket is in the region %s", s3->region);
    }
    if (*s3->identity.token_file && strcmp(request->error, "ExpiredToken") == 0) {
        s3->identity.renewal = s3->identity.expiry = 0;
        status.code = BASE_UNAVAILABLE;
    }
    return base_status_wrap(status, "%s %s", request->method, request->url);
}

static CH_WAITS struct base_status run(struct ch_s3 *s3, const char *rest,
                                       struct ch__s3_request *request)
{
    struct base_arena arena = { 0 };
    struct base_status status;
    for (unsigned tries = 1;; tries++) {
        bool moved = false;
        request->code = 0;
        status = try_once(s3, rest, request, &arena, &moved);
        if (moved && tries < CH__S3_TRIES)
            base_status_free(&status);
        else if (!ch__s3_back_off(s3->http.env, tries, &status))
            break;
    }
    base_arena_free(&arena);
    return status;
}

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

/* ---- lists ---- */

struct listing {
    struct base_arena *arena;
    const char *prefix;
    const char *token; /* of the next page. Before the first page and after the last it is "" */
    bool first_only;
    struct ch_s3_object *objects;
    size_t count;
};

/* XML cannot carry every key, so listings ask for URL encoding. Some services ignore that. */
static char *url_of(const struct ch_s3 *s3, const char *key, bool encoded, struct base_arena *arena)
{
    char *url = base_arena_printf(arena, "%s%s", s3->bucket, key);
    if (!encoded)
        return url;
    for (char *plus = url; (plus = strchr(plus, '+'));)
        *plus = ' ';
    char *plain = curl_easy_unescape(NULL, url, 0, NULL);
    BASE_ASSERT(plain);
    memcpy(url, plain, strlen(plain) + 1);
    curl_free(plain);
    return url;
}

/* A listing that silently lacks a backup would let a deletion remove that backup's chunks. */
static struct base_status page_take(const struct ch_s3 *s3, struct ch__s3_xml xml,
                                    struct listing *listing)
{
    const char *truncated = ch__s3_text_of(xml, "IsTruncated"),
               *token = ch__s3_text_of(xml, "NextContinuationToken");
    bool encoded = strcmp(ch__s3_text_of(xml, "EncodingType"), "url") == 0;
    bool more = *truncated ? strcmp(truncated, "false") != 0 : *token;
    if (!xml.whole || strcmp(xml.elements[xml.count - 1].name, "ListBucketResult") != 0)
        return base_status_make(
            BASE_FAILED_PRECONDITION,
            "list %s%s: the answer is not a listing; check the endpoint and the "
            "addressing style",
            s3->bucket, listing->prefix);
    if (more && (!*token || strcmp(token, listing->token) == 0) && !listing->first_only)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "list %s%s: the listing is truncated, and the service does not say "
                                "how it continues; it must support ListObjectsV2",
                                s3->bucket, listing->prefix);
    listing->token = more ? base_arena_strdup(listing->arena, token) : "";
    for (size_t i = 0, first = 0; i < xml.count; i++) {
        if (strcmp(xml.elements[i].name, "Contents") != 0)
            continue;
        struct ch__s3_xml object = { xml.elements + first, i - first };
        if (!*ch__s3_text_of(object, "Key"))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "list %s%s: the answer is not a listing: an entry has no key",
                                    s3->bucket, listing->prefix);
        BASE_GROW(listing->arena, listing->objects, listing->count);
        listing->objects[listing->count++] = (struct ch_s3_object){
            url_of(s3, ch__s3_text_of(object, "Key"), encoded, listing->arena),
            strtoull(ch__s3_text_of(object, "Size"), NULL, 10),
        };
        first = i;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status page_read(struct ch_s3 *s3, struct listing *listing)
{
    struct ch__s3_request request = { .method = "GET" };
    struct base_arena page = { 0 };
    const char *token = listing->token;
    /* The parameters are in the order of their names, as the signature wants them. */
    const char *query = base_arena_printf(
        &page, "?%s%s%sencoding-type=url&list-type=2&%sprefix=%s",
        *token ? "continuation-token=" : "", ch__s3_escaped(&page, token, ""), *token ? "&" : "",
        listing->first_only ? "max-keys=1&" : "", ch__s3_escaped(&page, listing->prefix, ""));
    struct base_status status = run(s3, query, &request);
    if (!base_failed(status))
        status = page_take(s3, ch__s3_xml_read(&page, (const char *)request.reply.data), listing);
    else if (strcmp(request.error, "AccessDenied") == 0)
        status = base_status_wrap(status, "s3:ListBucket is needed for %s%s", s3->bucket,
                                  listing->prefix);
    base_buf_free(&request.reply);
    base_arena_free(&page);
    return status;
}

static CH_WAITS struct base_status pages_read(struct ch_s3 *s3, struct listing *listing, size_t max)
{
    size_t empty = 0;
    listing->token = "";
    do {
        size_t before = listing->count;
        BASE_TRY(page_read(s3, listing));
        empty = listing->count == before ? empty + 1 : 0;
        if (listing->count > max)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "%s%s has more than %zu objects",
                                    s3->bucket, listing->prefix, max);
        if (empty > EMPTY_PAGES_MAX)
            return base_status_make(BASE_ABORTED, "list %s%s: %d pages in a row were empty",
                                    s3->bucket, listing->prefix, EMPTY_PAGES_MAX);
    } while (*listing->token && !(listing->first_only && listing->count));
    return BASE_STATUS_OK;
}

static int by_url(const void *a, const void *b)
{
    return strcmp(((const struct ch_s3_object *)a)->url, ((const struct ch_s3_object *)b)->url);
}

struct base_status ch_s3_list(struct ch_s3 *s3, const char *folder, size_t max,
                              struct base_arena *arena, struct ch_s3_object **objects,
                              size_t *count)
{
    struct listing listing = { arena };
    *objects = NULL;
    *count = 0;
    BASE_TRY(key_of(s3, base_arena_printf(arena, "%s/", folder), &listing.prefix));
    BASE_TRY(pages_read(s3, &listing, max));
    if (listing.count)
        qsort(listing.objects, listing.count, sizeof(**objects), by_url);
    *objects = listing.objects;
    *count = listing.count;
    return BASE_STATUS_OK;
}

/* ---- objects ---- */

/* Amazon answers 403 for a missing object to a caller without s3:ListBucket. A policy may grant
 * that only for a prefix, so a listing decides. It also has an error's text, which HEAD lacks.
 * Takes `denial`. */
static CH_WAITS struct base_status denial_explain(struct ch_s3 *s3, const char *url,
                                                  struct ch__s3_request *request,
                                                  struct base_status denial)
{
    struct base_arena arena = { 0 };
    struct listing listing = { &arena, url + strlen(s3->bucket), .first_only = true };
    struct base_status status = pages_read(s3, &listing, SIZE_MAX);
    if (base_failed(status))
        status = base_status_wrap(status, "%s %s was denied", request->method, url);
    else if (!listing.count || strcmp(listing.objects[0].url, url) != 0)
        status = base_status_make(BASE_NOT_FOUND, "%s does not exist", url);
    else if (strcmp(request->method, "HEAD") == 0) /* it may have been written meanwhile */
        request->length = (int64_t)listing.objects[0].size;
    else
        status = base_status_make(denial.code, "%s", base_status_text(&denial));
    base_status_free(&denial);
    base_arena_free(&arena);
    return status;
}

/* One request about an object. The reply is appended to `out`, unless that is NULL. */
static CH_WAITS struct base_status about(struct ch_s3 *s3, const char *url,
                                         struct ch__s3_request *request, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    const char *key;
    BASE_TRY(key_of(s3, url, &key));
    struct base_status status =
        run(s3, base_arena_printf(&arena, "/%s", ch__s3_escaped(&arena, key, "/")), request);
    if (request->code == 403 && (strcmp(request->method, "HEAD") == 0 ||
                                 (out && strcmp(request->error, "AccessDenied") == 0)))
        status = denial_explain(s3, url, request, status);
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
    return about(s3, url, &(struct ch__s3_request){ "PUT", .body = bytes }, NULL);
}

struct base_status ch_s3_get(struct ch_s3 *s3, const char *url, size_t max, struct base_buf *out)
{
    return about(s3, url, &(struct ch__s3_request){ "GET", .reply_max = max }, out);
}

struct base_status ch_s3_read(struct ch_s3 *s3, const char *url, uint64_t offset, size_t len,
                              struct base_buf *out)
{
    char range[48];
    snprintf(range, sizeof(range), "%" PRIu64 "-%" PRIu64, offset, offset + len - 1);
    struct ch__s3_request request = { "GET", .range = range, .reply_max = len };
    BASE_TRY(about(s3, url, &request, out));
    return request.code == 200 && offset > 0
               ? base_status_make(BASE_FAILED_PRECONDITION, "%s: the service ignores ranges", url)
               : BASE_STATUS_OK;
}

struct base_status ch_s3_size(struct ch_s3 *s3, const char *url, uint64_t *size)
{
    struct ch__s3_request request = { "HEAD" };
    BASE_TRY(about(s3, url, &request, NULL));
    *size = (uint64_t)MAX(request.length, 0);
    return BASE_STATUS_OK;
}

struct base_status ch_s3_remove(struct ch_s3 *s3, const char *url)
{
    return base_status_unless(about(s3, url, &(struct ch__s3_request){ "DELETE" }, NULL),
                              BASE_NOT_FOUND);
}

/* ---- opening ---- */

static const char *text_of(struct ch_s3 *s3, ProtobufCBinaryData data)
{
    return base_bytes_cstr(&s3->arena, ch_bytes_of(data));
}

static struct base_status access_take(struct ch_s3 *s3, struct ch_s3_access access)
{
    static const ch_s3_options none = STRATA__S3__V1__OPTIONS__INIT;
    const ch_s3_options *options = access.options ? access.options : &none;
    struct base_arena *arena = &s3->arena;
    const char *address;
    snprintf(s3->region, sizeof(s3->region), "%.*s", BASE_FMT(access.region));
    s3->endpoint = base_bytes_cstr(arena, access.endpoint);
    s3->style = text_of(s3, options->addressing_style);
    s3->http.ca_file = text_of(s3, options->ca_file);
    s3->http.ca_pem = base_bytes_dup(arena, ch_bytes_of(options->ca_pem));
    s3->identity = (struct ch__s3_identity){
        .key = { base_bytes_cstr(arena, access.key_id), base_bytes_cstr(arena, access.secret),
                 base_bytes_cstr(arena, access.session_token) },
        .token_file = text_of(s3, options->token_file),
        .role_arn = text_of(s3, options->role_arn),
        .session_name = options->session_name.len ? text_of(s3, options->session_name) : "strata",
        .sts = options->sts_endpoint.len ? text_of(s3, options->sts_endpoint)
                                         : ch__s3_sts_address(s3->region, arena),
    };
    if (!options->token_file.len && (!access.key_id.len || !access.secret.len))
        return base_status_make(BASE_UNAUTHENTICATED,
                                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, "
                                "or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN");
    if (options->token_file.len && !options->sts_endpoint.len && !ch__s3_is_region(s3->region))
        return base_status_make(BASE_INVALID_ARGUMENT, "\"%s\" is not a region; check AWS_REGION",
                                s3->region);
    return ch__s3_bucket_address(s3->endpoint, s3->region, s3->name, s3->style, arena, &address);
}

struct base_status ch_s3_open(struct ch_env *env, const char *url, struct ch_s3_access access,
                              struct ch_s3 **out)
{
    const char *bucket = ch_s3_is_url(url) ? url + strlen(CH_S3_SCHEME) : "";
    int length = (int)strspn(bucket, CH__S3_ALNUM ".-_:");
    // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): strspn stays within the string.
    if (!length || *bucket == '.' || (bucket[length] && bucket[length] != '/'))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s is not of the form s3://BUCKET/PATH",
                                url);
    struct ch_s3 *s3 = base_calloc(1, sizeof(*s3));
    s3->http.env = env;
    s3->name = base_arena_printf(&s3->arena, "%.*s", length, bucket);
    s3->bucket = base_arena_printf(&s3->arena, CH_S3_SCHEME "%s/", s3->name);
    struct base_status status = access_take(s3, access);
    if (base_failed(status)) {
        ch_s3_close(s3);
        return status;
    }
    curl_global_init(CURL_GLOBAL_DEFAULT);
    *out = s3;
    return status;
}

void ch_s3_close(struct ch_s3 *s3)
{
    if (!s3)
        return;
    ch__s3_http_end(&s3->http);
    base_arena_free(&s3->identity.arena);
    base_arena_free(&s3->arena);
    free(s3);
}
