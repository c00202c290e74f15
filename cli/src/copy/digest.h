/* digest.h: a digest of a set's data, which tells whether someone has written to the set.
 *
 * It is the sum of the hashes of all entities or cells. So ranges may be read in any order, and a
 * write adjusts it without another read.
 *
 * A GC rule or a time to live removes data without any write, and on each side at another time. So
 * data that expires is summed in buckets, by its time of expiry, and a comparison leaves out the
 * buckets that time alone may have changed. A bucket spans at most an eighth of its distance from
 * the digest's base time, which keeps their number small. No function here waits. */
#ifndef CLI_COPY_DIGEST_H
#define CLI_COPY_DIGEST_H

#include "base/codec.h"

/* A zeroed one is that of an empty set. */
struct copy_digest {
    bool unknown;       /* The sums lack some of the set's data, so they say nothing. */
    int64_t base_s;     /* The buckets begin at this time. */
    uint64_t lasting;   /* The sum of what never expires. */
    uint64_t *expiring; /* The sums of the buckets, or NULL if all are 0. */
};

/* Unlike base_hash, this must never change, because state files keep its results. */
uint64_t copy_hash(struct base_bytes bytes, uint64_t seed);

/* Frees the digest, and leaves an empty one with this base time. */
void copy_digest_reset(struct copy_digest *digest, int64_t base_s);
void copy_digest_assign(struct copy_digest *to, const struct copy_digest *from);
/* `expires_s` may be infinite. Adding the negated hash removes the data again. */
void copy_digest_add(struct copy_digest *digest, uint64_t hash, double expires_s);
/* Both must have the same base time. */
void copy_digest_merge(struct copy_digest *digest, const struct copy_digest *part);
/* Whether `found` has the data of `kept`, apart from what may have expired until `now_s`. Both must
 * be known, and have the same base time. */
bool copy_digest_matches(const struct copy_digest *kept, const struct copy_digest *found,
                         int64_t now_s);

void copy_digest_put(struct base_buf *out, const struct copy_digest *digest);
bool copy_digest_take(struct base_bytes *in, struct copy_digest *digest) BASE_MUST_CHECK;

#endif
