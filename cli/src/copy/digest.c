/* digest.c: see digest.h.
 *
 * In a file, a digest has `unknown`, base_s, `lasting`, the number of its buckets that are not 0,
 * and the index and the sum of each. Sums have 8 bytes, and other numbers are varints. */
#include "digest.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/heap.h"

enum {
    /* The first 16 buckets span a second each. Then the span doubles after every 8 buckets. */
    BUCKETS_A_DOUBLING = 8,
    EXACT_S = 2 * BUCKETS_A_DOUBLING,
    /* They reach 2^32 s, or 136 years. Data that lives longer counts as lasting. */
    BUCKETS = 30 * BUCKETS_A_DOUBLING
};

uint64_t copy_hash(struct base_bytes bytes, uint64_t seed)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.len, seed);
}

static size_t bucket_of(uint32_t distance_s)
{
    size_t doublings = 0;

    for (; distance_s >= EXACT_S; distance_s /= 2)
        doublings++;
    return doublings * BUCKETS_A_DOUBLING + distance_s;
}

static uint64_t bucket_sum(const struct copy_digest *digest, size_t bucket)
{
    return digest->expiring ? digest->expiring[bucket] : 0;
}

static void bucket_add(struct copy_digest *digest, size_t bucket, uint64_t hash)
{
    BASE_ASSERT(bucket < BUCKETS);
    if (!digest->expiring)
        digest->expiring = base_calloc(BUCKETS, sizeof(*digest->expiring));
    digest->expiring[bucket] += hash;
}

/* The seconds from the base time to `time_s`, as far as the buckets reach. */
static uint32_t distance_of(const struct copy_digest *digest, double time_s)
{
    double distance_s = time_s - (double)digest->base_s;

    if (distance_s >= UINT32_MAX)
        return UINT32_MAX;
    return distance_s > 0 ? (uint32_t)distance_s : 0;
}

void copy_digest_reset(struct copy_digest *digest, int64_t base_s)
{
    free(digest->expiring);
    *digest = (struct copy_digest){ .base_s = base_s };
}

void copy_digest_assign(struct copy_digest *to, const struct copy_digest *from)
{
    copy_digest_reset(to, from->base_s);
    copy_digest_merge(to, from);
}

void copy_digest_add(struct copy_digest *digest, uint64_t hash, double expires_s)
{
    uint32_t distance_s = distance_of(digest, expires_s);

    if (distance_s == UINT32_MAX)
        digest->lasting += hash;
    else
        bucket_add(digest, bucket_of(distance_s), hash);
}

void copy_digest_merge(struct copy_digest *digest, const struct copy_digest *part)
{
    BASE_ASSERT(digest->base_s == part->base_s);
    digest->unknown |= part->unknown;
    digest->lasting += part->lasting;
    for (size_t i = 0; part->expiring && i < BUCKETS; i++)
        bucket_add(digest, i, part->expiring[i]);
}

bool copy_digest_matches(const struct copy_digest *kept, const struct copy_digest *found,
                         int64_t now_s)
{
    size_t current = bucket_of(distance_of(kept, (double)now_s));

    BASE_ASSERT(!kept->unknown && !found->unknown && kept->base_s == found->base_s);
    for (size_t i = 0; i < BUCKETS; i++) {
        /* Nothing can have expired from a bucket that was empty. */
        bool may_have_expired = i <= current && bucket_sum(kept, i) != 0;

        if (!may_have_expired && bucket_sum(kept, i) != bucket_sum(found, i))
            return false;
    }
    return kept->lasting == found->lasting;
}

void copy_digest_put(struct base_buf *out, const struct copy_digest *digest)
{
    size_t count = 0;

    for (size_t i = 0; digest->expiring && i < BUCKETS; i++)
        count += digest->expiring[i] != 0;
    base_buf_put_u8(out, digest->unknown);
    base_buf_put_varint(out, (uint64_t)digest->base_s);
    base_buf_put_le64(out, digest->lasting);
    base_buf_put_varint(out, count);
    for (size_t i = 0; digest->expiring && i < BUCKETS; i++) {
        if (digest->expiring[i] == 0)
            continue;
        base_buf_put_varint(out, i);
        base_buf_put_le64(out, digest->expiring[i]);
    }
}

bool copy_digest_take(struct base_bytes *in, struct copy_digest *digest)
{
    uint64_t base_s, count, bucket, sum;
    uint8_t unknown;

    if (!base_take_u8(in, &unknown) || !base_take_varint(in, &base_s))
        return false;
    copy_digest_reset(digest, (int64_t)base_s);
    digest->unknown = unknown;
    if (!base_take_le64(in, &digest->lasting) || !base_take_varint(in, &count))
        return false;
    for (; count > 0; count--) {
        if (!base_take_varint(in, &bucket) || bucket >= BUCKETS || !base_take_le64(in, &sum))
            return false;
        bucket_add(digest, bucket, sum);
    }
    return true;
}
