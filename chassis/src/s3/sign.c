/* sign.c: the headers of a request to S3, with their signature (AWS Signature Version 4).
 *
 * libcurl can sign too, but its version 8.14 signs a wrong text if the query has %2B, as the
 * continuation token of a listing often does. Strata writes its URLs in the signature's canonical
 * form, so the path and the query are signed here exactly as they are sent. */
#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <time.h>

#include "base/hex.h"
#include "s3_int.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

enum { SHA256_BYTES = 32, MD5_BYTES = 16 };

struct digest {
    uint8_t bytes[SHA256_BYTES];
};

struct signer {
    struct base_arena arena;
    CURLU *url;
    const char *content_hash;
    char time[sizeof("20060102T150405Z")];
    struct curl_slist *headers;
    const char *names, *lines; /* of those headers, as the signature lists them */
};

static struct digest sha256(struct base_bytes data)
{
    struct digest digest;
    BASE_ASSERT(EVP_Digest(data.data, data.len, digest.bytes, NULL, EVP_sha256(), NULL));
    return digest;
}

static struct digest hmac(const void *key, size_t key_len, const char *text)
{
    struct digest digest;
    BASE_ASSERT(HMAC(EVP_sha256(), key, (int)key_len, (const uint8_t *)text, strlen(text),
                     digest.bytes, NULL));
    return digest;
}

static const char *hex(struct base_arena *arena, struct digest digest)
{
    return base_hex_of(arena, base_bytes(digest.bytes, SHA256_BYTES));
}

/* "": the URL has no such part. */
static const char *url_part(struct signer *s, CURLUPart part)
{
    char *text = NULL;
    if (curl_url_get(s->url, part, &text, CURLU_NO_DEFAULT_PORT | CURLU_PUNYCODE) != CURLUE_OK)
        return "";
    const char *copy = base_arena_strdup(&s->arena, text);
    curl_free(text);
    return copy;
}

static void header_add(struct signer *s, const char *name, const char *value)
{
    const char *line = base_arena_printf(&s->arena, "%s:%s", name, value);
    s->headers = curl_slist_append(s->headers, line);
    s->names = base_arena_printf(&s->arena, "%s%s%s", s->names, *s->names ? ";" : "", name);
    s->lines = base_arena_printf(&s->arena, "%s%s\n", s->lines, line);
}

/* The signature wants the names in lower case and in order.
 *
 * A bucket with Object Lock refuses a PUT without a checksum. Content-MD5 is the one that all
 * services know, but OpenSSL has no MD5 in FIPS mode. */
static void headers_add(struct signer *s, const struct ch__s3_request *request)
{
    struct base_bytes body = request->body;
    struct digest content = sha256(body);
    const char *port = url_part(s, CURLUPART_PORT);
    uint8_t md5[MD5_BYTES], checksum[2 * SHA256_BYTES];
    bool is_put = strcmp(request->method, "PUT") == 0;
    bool has_md5 = is_put && EVP_Digest(body.data, body.len, md5, NULL, EVP_md5(), NULL);
    ERR_clear_error();
    EVP_EncodeBlock(checksum, has_md5 ? md5 : content.bytes, has_md5 ? MD5_BYTES : SHA256_BYTES);
    s->content_hash = hex(&s->arena, content);

    if (has_md5)
        header_add(s, "content-md5", (char *)checksum);
    header_add(s, "content-type", "application/octet-stream");
    header_add(s, "host",
               base_arena_printf(&s->arena, "%s%s%s", url_part(s, CURLUPART_HOST), *port ? ":" : "",
                                 port));
    if (is_put && !has_md5)
        header_add(s, "x-amz-checksum-sha256", (char *)checksum);
    header_add(s, "x-amz-content-sha256", s->content_hash);
    header_add(s, "x-amz-date", s->time);
    if (*request->key->session_token)
        header_add(s, "x-amz-security-token", request->key->session_token);
}

static const char *authorization(struct signer *s, const struct ch__s3_request *request)
{
    struct base_arena *arena = &s->arena;
    const char *day = base_arena_printf(arena, "%.8s", s->time);
    const char *scope = base_arena_printf(arena, "%s/%s/s3/aws4_request", day, request->region);
    const char *canonical = base_arena_printf(
        arena, "%s\n%s\n%s\n%s\n%s\n%s", request->method, url_part(s, CURLUPART_PATH),
        url_part(s, CURLUPART_QUERY), s->lines, s->names, s->content_hash);
    const char *to_sign = base_arena_printf(arena, ALGORITHM "\n%s\n%s\n%s", s->time, scope,
                                            hex(arena, sha256(base_bytes_str(canonical))));

    const char *secret = base_arena_printf(arena, "AWS4%s", request->key->secret);
    struct digest key = hmac(secret, strlen(secret), day);
    key = hmac(key.bytes, SHA256_BYTES, request->region);
    key = hmac(key.bytes, SHA256_BYTES, "s3");
    key = hmac(key.bytes, SHA256_BYTES, "aws4_request");
    return base_arena_printf(arena, ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                             request->key->id, scope, s->names,
                             hex(arena, hmac(key.bytes, SHA256_BYTES, to_sign)));
}

struct curl_slist *ch__s3_signed_headers(const struct ch__s3_request *request)
{
    struct signer s = { .url = curl_url(), .names = "", .lines = "" };
    time_t now = time(NULL);
    struct tm utc;
    strftime(s.time, sizeof(s.time), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    if (curl_url_set(s.url, CURLUPART_URL, request->url, CURLU_GUESS_SCHEME) == CURLUE_OK) {
        headers_add(&s, request);
        header_add(&s, "authorization", authorization(&s, request));
    }
    curl_url_cleanup(s.url);
    base_arena_free(&s.arena);
    return s.headers;
}
