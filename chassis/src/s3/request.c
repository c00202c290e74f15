/* request.c: one HTTP request to S3 or STS, and what its answer means. Redirects are never
 * followed, so a key reaches only the chosen service.
 *
 * libcurl must not block the loop. So a fiber drives its request in small steps and sleeps in
 * between. A request has a connection of its own, which is kept for the next one. */
#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/backoff.h"
#include "s3_int.h"

enum {
    STEP_MS = 1,
    CONNECT_S = 10,
    STALL_S = 30,   /* a request that moves no byte for so long has failed */
    PAUSE_MS = 200, /* after the first failure; then twice as long. Jitter adds up to a fourth */
    PAUSE_MAX_MS = 3200,
    ERROR_SHOWN = 500,
    XML_MAX = 16 << 20, /* of an error or a page of a list */
};

struct ch__s3_connection {
    CURLM *multi;
    CURL *easy;
    struct ch__s3_connection *next;
};

/* ---- the request ---- */

static size_t take_reply(char *data, size_t size, size_t count, void *self)
{
    struct ch__s3_request *request = self;
    if (request->reply.len + size * count > MAX(request->reply_max, XML_MAX))
        return 0;
    base_buf_put(&request->reply, data, size * count);
    return size * count;
}

static struct ch__s3_connection *connection_take(struct ch__s3_http *http)
{
    struct ch__s3_connection *connection = http->idle;
    if (connection) {
        http->idle = connection->next;
        return connection;
    }
    connection = base_calloc(1, sizeof(*connection));
    connection->multi = curl_multi_init();
    connection->easy = curl_easy_init();
    BASE_ASSERT(connection->multi && connection->easy);
    return connection;
}

static struct curl_slist *headers_of(const struct ch__s3_request *request)
{
    if (request->key)
        return ch__s3_signed_headers(request);
    return curl_slist_append(NULL, "Content-Type:application/x-www-form-urlencoded");
}

static void options_set(CURL *easy, const struct ch__s3_http *http, struct ch__s3_request *request)
{
    struct curl_blob pem = { (void *)http->ca_pem.data, http->ca_pem.len, CURL_BLOB_NOCOPY };
    curl_easy_reset(easy);
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)STALL_S);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_reply);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, request);
    curl_easy_setopt(easy, CURLOPT_RANGE, request->range);
    if (pem.len)
        curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &pem);
    else if (*http->ca_file)
        curl_easy_setopt(easy, CURLOPT_CAINFO, http->ca_file);
    if (strcmp(request->method, "HEAD") == 0) {
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
        return;
    }
    if (strcmp(request->method, "PUT") == 0 || request->body.len) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS,
                         request->body.len ? (const char *)request->body.data : "");
    }
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
}

/* Runs one request to its end. CURLE_OK: there is an answer, whatever its code. */
static CH_WAITS CURLcode perform(struct ch__s3_http *http, struct ch__s3_request *request)
{
    struct ch__s3_connection *connection = connection_take(http);
    struct curl_slist *headers = headers_of(request);
    struct curl_header *region;
    CURL *easy = connection->easy;
    curl_off_t length = -1;
    int running = 1, left;
    options_set(easy, http, request);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_multi_add_handle(connection->multi, easy);
    while (curl_multi_perform(connection->multi, &running) == CURLM_OK && running &&
           ch_sleep_until(http->env, ch_in(http->env, STEP_MS * CH_MS)) != CH_CANCELLED)
        continue;
    const CURLMsg *done = curl_multi_info_read(connection->multi, &left);
    CURLcode result = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &request->code);
    curl_easy_getinfo(easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    request->length = length;
    if (result == CURLE_OK &&
        curl_easy_header(easy, "x-amz-bucket-region", 0, CURLH_HEADER, -1, &region) == CURLHE_OK &&
        ch__s3_is_region(region->value))
        snprintf(request->bucket_region, sizeof(request->bucket_region), "%s", region->value);
    curl_multi_remove_handle(connection->multi, easy);
    curl_slist_free_all(headers);
    connection->next = http->idle;
    http->idle = connection;
    return result;
}

/* ---- the answer ---- */

/* What Amazon's SDKs repeat, and the conflicts for which its documentation asks for that. */
static bool is_repeatable(const struct ch__s3_request *request)
{
    static const char *const errors[] = {
        "RequestTimeout",
        "RequestTimeoutException",
        "PriorRequestNotComplete",
        "SlowDown",
        "Throttling",
        "ThrottlingException",
        "OperationAborted",
        "ConditionalRequestConflict",
        "IDPCommunicationError",
    };
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
        if (strcmp(request->error, errors[i]) == 0)
            return true;
    return request->code == 408 || request->code == 429 ||
           (request->code >= 500 && request->code != 501);
}

/* An error's XML has a code and a sentence. Whatever else has answered is shown as it is. */
static struct base_status refusal_of(struct ch__s3_request *request, const char *hidden)
{
    struct base_arena arena = { 0 };
    const char *reply = (const char *)request->reply.data;
    struct ch__s3_xml xml = ch__s3_xml_read(&arena, reply);
    const char *region = ch__s3_text_of(xml, "Region");
    snprintf(request->error, sizeof(request->error), "%s", ch__s3_text_of(xml, "Code"));
    if (!*request->bucket_region && ch__s3_is_region(region))
        snprintf(request->bucket_region, sizeof(request->bucket_region), "%s", region);
    enum base_code code = request->code == 404     ? BASE_NOT_FOUND
                          : is_repeatable(request) ? BASE_UNAVAILABLE
                                                   : BASE_FAILED_PRECONDITION;
    const char *text = *request->error ? ch__s3_text_of(xml, "Message") : reply;
    if (*hidden && strstr(text, hidden))
        text = "(the text is left out, because it repeats the token)";
    struct base_status status =
        *request->error
            ? base_status_make(code, "%s%s%.*s", request->error, *text ? ": " : "", ERROR_SHOWN,
                               text)
            : base_status_make(code, "HTTP status %ld %.*s", request->code, ERROR_SHOWN, text);
    base_arena_free(&arena);
    return status;
}

static struct base_status failure_of(const struct ch__s3_http *http, CURLcode result)
{
    if (ch_cancelled())
        return ch_outcome_status(CH_CANCELLED, "the request");
    if (result == CURLE_PEER_FAILED_VERIFICATION)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the server's certificate is not trusted, or is for another name. "
                                "AWS_CA_BUNDLE names the file of a private CA");
    if (result == CURLE_SSL_CACERT_BADFILE)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the CA bundle %s%sis missing, or has no certificate in PEM form; "
                                "check AWS_CA_BUNDLE",
                                http->ca_file, *http->ca_file ? " " : "");
    return base_status_make(BASE_UNAVAILABLE, "%s", curl_easy_strerror(result));
}

struct base_status ch__s3_send(struct ch__s3_http *http, struct ch__s3_request *request)
{
    /* A copy, because another fiber may renew the key meanwhile. */
    char *hidden = base_strdup(request->hidden ? request->hidden : "");
    struct base_status status = BASE_STATUS_OK;
    base_buf_clear(&request->reply);
    request->error[0] = request->bucket_region[0] = '\0';
    CURLcode result = perform(http, request);
    base_buf_put_u8(&request->reply, 0);
    request->reply.len--;
    if (result != CURLE_OK)
        status = failure_of(http, result);
    else if (request->code == 416 && request->range) /* it begins behind the object's end */
        base_buf_clear(&request->reply);
    else if (request->code / 100 != 2)
        status = refusal_of(request, hidden);
    free(hidden);
    return status;
}

bool ch__s3_back_off(struct ch_env *env, unsigned tries, struct base_status *status)
{
    if (status->code != BASE_UNAVAILABLE)
        return false;
    ch_time pause = base_backoff(PAUSE_MS, PAUSE_MAX_MS, tries - 1) * CH_MS;
    pause += (ch_time)(ch_random(env) % (uint64_t)(pause / 4));
    if (tries >= CH__S3_TRIES) {
        status->code = BASE_ABORTED; /* callers take UNAVAILABLE for a fault of the cluster */
        return false;
    }
    if (ch_sleep_until(env, ch_in(env, pause)) == CH_CANCELLED) {
        status->code = BASE_CANCELLED;
        return false;
    }
    base_status_free(status);
    return true;
}

void ch__s3_http_end(struct ch__s3_http *http)
{
    for (struct ch__s3_connection *next; http->idle; http->idle = next) {
        next = http->idle->next;
        curl_easy_cleanup(http->idle->easy);
        curl_multi_cleanup(http->idle->multi);
        free(http->idle);
    }
}
