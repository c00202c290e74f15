/* chassis/s3.h: objects in one bucket of a service that speaks S3's protocol. It needs a real env.
 *
 * An object is named by its URL, "s3://BUCKET/KEY", in which nothing is escaped. A URL of another
 * bucket, or with a component "." or "..", is INVALID_ARGUMENT. A request is repeated for some
 * seconds while the service is unavailable, and is then ABORTED. NOT_FOUND: there is no such
 * object. The effect of a request is durable when it returns. A client that is given the wrong
 * region learns the right one from the service. Many fibers may share a client. */
#ifndef CHASSIS_S3_H
#define CHASSIS_S3_H

#include "chassis/env.h"
#include "chassis/proto.h"
#include "strata/s3/v1/s3.pb-c.h"

#define CH_S3_SCHEME "s3://"

static inline bool ch_s3_is_url(const char *text)
{
    return strncmp(text, CH_S3_SCHEME, strlen(CH_S3_SCHEME)) == 0;
}

typedef Strata__S3__V1__Options ch_s3_options;
struct ch_s3_access {
    struct base_bytes endpoint; /* empty: Amazon's */
    struct base_bytes region, key_id, secret, session_token;
    ch_s3_options *options; /* NULL: none */
};
/* Finds the user's settings, in `arena`. Credentials come from the first of these that is there:
 * AWS_ACCESS_KEY_ID, AWS_WEB_IDENTITY_TOKEN_FILE, a profile of the shared files. Each other setting
 * comes from the environment, or else from the profile. It sends no request. */
struct base_status ch_s3_access_find(struct ch_env *env, struct base_arena *arena,
                                     struct ch_s3_access *access) CH_WAITS BASE_MUST_CHECK;
/* ch_s3_access_find for a cluster to store. It refuses a session token, and puts a small CA
 * bundle's contents in place of its path. */
struct base_status ch_s3_access_for_cluster(struct ch_env *env, struct base_arena *arena,
                                            struct ch_s3_access *access) CH_WAITS BASE_MUST_CHECK;

/* A client of the bucket that `url` lies in. It copies `access`, and sends no request. */
struct ch_s3;
struct base_status ch_s3_open(struct ch_env *env, const char *url, struct ch_s3_access access,
                              struct ch_s3 **s3) BASE_MUST_CHECK;
void ch_s3_close(struct ch_s3 *s3); /* NULL is allowed */

struct base_status ch_s3_put(struct ch_s3 *s3, const char *url,
                             struct base_bytes bytes) CH_WAITS BASE_MUST_CHECK;
/* Appends the object to `out`. It fails if the object has more than `max` bytes. */
struct base_status ch_s3_get(struct ch_s3 *s3, const char *url, size_t max,
                             struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
/* Appends `len` > 0 bytes from `offset` on, or fewer at the object's end. */
struct base_status ch_s3_read(struct ch_s3 *s3, const char *url, uint64_t offset, size_t len,
                              struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_s3_size(struct ch_s3 *s3, const char *url,
                              uint64_t *size) CH_WAITS BASE_MUST_CHECK;
/* OK when it is gone already. */
struct base_status ch_s3_remove(struct ch_s3 *s3, const char *url) CH_WAITS BASE_MUST_CHECK;

struct ch_s3_object {
    char *url;
    uint64_t size;
};
/* All objects whose URLs begin with `folder` and a slash, sorted, in `arena`. RESOURCE_EXHAUSTED:
 * there are more than `max`. */
struct base_status ch_s3_list(struct ch_s3 *s3, const char *folder, size_t max,
                              struct base_arena *arena, struct ch_s3_object **objects,
                              size_t *count) CH_WAITS BASE_MUST_CHECK;

#endif
