/* s3_int.h (private to chassis): the parts of the S3 client. s3.c has objects and listings, and
 * access.c finds the user's settings. */
#ifndef CHASSIS_S3_INT_H
#define CHASSIS_S3_INT_H

#include "chassis/s3.h"
#include "chassis/sync.h"

#define CH__S3_ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum {
    CH__S3_TRIES = 6,
    CH__S3_NAME_MAX = 64, /* of a region or an error's code */
};

/* ---- address.c: pure ---- */
bool ch__s3_is_region(const char *text);
/* The URL of a bucket, without a slash at its end. `endpoint` "": Amazon's for the region. `style`
 * is "path", "virtual", or "", which means virtual-hosted at Amazon if the bucket's name allows it,
 * and path style everywhere else. */
struct base_status ch__s3_bucket_address(const char *endpoint, const char *region,
                                         const char *bucket, const char *style,
                                         struct base_arena *arena,
                                         const char **address) BASE_MUST_CHECK;
/* The URL of Amazon's STS for a region. */
const char *ch__s3_sts_address(const char *region, struct base_arena *arena);
/* The percent-encoding that the signature calls canonical. */
const char *ch__s3_escaped(struct base_arena *arena, const char *text, const char *also_plain);

/* ---- xml.c: pure ---- */
struct ch__s3_xml {
    struct ch__s3_element {
        const char *name, *text;
    } * elements; /* in the order of their ends, so each follows its children */
    size_t count;
    bool whole; /* false: these are only the elements before an error */
};
/* A DOCTYPE is an error, so no entity is ever declared or fetched. */
struct ch__s3_xml ch__s3_xml_read(struct base_arena *arena, const char *text);
/* The text of the first such element. "": there is none. */
const char *ch__s3_text_of(struct ch__s3_xml xml, const char *name);

/* ---- request.c ---- */
struct ch__s3_key {
    const char *id, *secret, *session_token; /* the last is "" for a permanent key */
};
struct ch__s3_http {
    struct ch_env *env;
    const char *ca_file; /* "": none */
    struct base_bytes ca_pem;
    struct ch__s3_connection *idle;
};
struct ch__s3_request {
    const char *method, *url;
    const char *range; /* "0-99"; NULL: all */
    struct base_bytes body;
    size_t reply_max;
    const struct ch__s3_key *key; /* NULL: the body is a form, and is not signed */
    const char *region;           /* of the signature */
    const char *hidden;           /* a token that no error's text may repeat; NULL or "": none */
    /* The answer: */
    struct base_buf reply; /* followed by a NUL; the caller frees it */
    long code;
    int64_t length;                      /* its Content-Length; -1: it has none */
    char error[CH__S3_NAME_MAX];         /* "AccessDenied"; "": none */
    char bucket_region[CH__S3_NAME_MAX]; /* where a refusal says the bucket is; "": it does not */
};
/* Sends a request once. UNAVAILABLE: another try may succeed. */
struct base_status ch__s3_send(struct ch__s3_http *http,
                               struct ch__s3_request *request) CH_WAITS BASE_MUST_CHECK;
/* Looks at the outcome of the try number `tries`, from 1. True: it has waited for the next try, and
 * freed the status. False: the status is final, and is not UNAVAILABLE. */
bool ch__s3_back_off(struct ch_env *env, unsigned tries, struct base_status *status) CH_WAITS;
void ch__s3_http_end(struct ch__s3_http *http);

/* ---- sign.c ---- */
/* All headers of a request that has a key. The caller frees them. NULL: the URL is malformed, which
 * libcurl reports when the request is sent. */
struct curl_slist *ch__s3_signed_headers(const struct ch__s3_request *request);

/* ---- identity.c ---- */
struct ch__s3_identity {
    struct ch__s3_key key;
    /* The rest is for a web identity. token_file "": the key never changes. */
    const char *token_file, *role_arn, *session_name, *sts;
    struct base_arena arena; /* of the key */
    ch_time renewal, expiry;
    struct ch_mutex renewing;
};
/* Makes `key` usable now. It is valid until the caller's next wait. Never NOT_FOUND or
 * UNAVAILABLE. */
struct base_status ch__s3_identity_refresh(struct ch__s3_identity *identity,
                                           struct ch__s3_http *http) CH_WAITS BASE_MUST_CHECK;

/* ---- access.c: pure ---- */
/* Without white space at its ends, and without a byte order mark. Changes the text. */
char *ch__s3_trimmed(char *text);
bool ch__s3_has_control(const char *text);

#endif
