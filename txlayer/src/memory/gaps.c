/* gaps.c: see gaps.h. A red-black tree of disjoint ranges by their start. */
#include "gaps.h"

#include <stdlib.h>

#include <bsd/sys/tree.h>

enum {
    JOIN_LOOKS = 64, /* neighbours checked when a gap is added */
    FEW_ROWS = 8,
    FORGET_LOOKS = 16, /* gaps of which the least useful is forgotten */
    AGE_SHARE = 2,     /* joined gaps differ in age by at most their age divided by this */
};

struct claim {
    uint64_t since, oldest; /* newest and oldest timestamp of the joined gaps */
    uint64_t rows;
};
struct gap {
    RB_ENTRY(gap) tree;
    struct claim claim;
    size_t start_len, end_len;
    uint8_t bytes[]; /* start, end */
};
RB_HEAD(gap_tree, gap);

struct txn__gaps {
    struct gap_tree tree;
    struct gap *hand; /* where forgetting goes on */
    size_t bytes, bytes_max, count;
};

static struct base_bytes start_of(const struct gap *gap)
{
    return base_bytes(gap->bytes, gap->start_len);
}

static struct base_bytes end_of(const struct gap *gap)
{
    return base_bytes(gap->bytes + gap->start_len, gap->end_len);
}

static int gap_cmp(struct gap *a, struct gap *b)
{
    return base_bytes_cmp(start_of(a), start_of(b));
}

RB_GENERATE_INTERNAL(gap_tree, gap, tree, gap_cmp, __attribute__((unused)) static)

struct txn__gaps *txn__gaps_new(size_t bytes_max)
{
    struct txn__gaps *gaps = base_calloc(1, sizeof(*gaps));
    RB_INIT(&gaps->tree);
    gaps->bytes_max = bytes_max;
    return gaps;
}

static size_t bytes_of(const struct gap *gap)
{
    return sizeof(*gap) + gap->start_len + gap->end_len;
}

/* Takes a gap off the tree. The caller frees it. */
static void take_out(struct txn__gaps *gaps, struct gap *gap)
{
    if (gaps->hand == gap)
        gaps->hand = RB_NEXT(gap_tree, &gaps->tree, gap);
    RB_REMOVE(gap_tree, &gaps->tree, gap);
    gaps->bytes -= bytes_of(gap);
    gaps->count--;
}

void txn__gaps_free(struct txn__gaps *gaps)
{
    struct gap *gap;
    if (!gaps)
        return;
    while ((gap = RB_ROOT(&gaps->tree))) {
        take_out(gaps, gap);
        free(gap);
    }
    free(gaps);
}

/* Adds a gap where there is none. */
static void put(struct txn__gaps *gaps, struct base_bytes start, struct base_bytes end,
                struct claim claim)
{
    if (base_bytes_cmp(start, end) >= 0)
        return;
    struct gap *gap = base_malloc(sizeof(*gap) + start.len + end.len);
    *gap = (struct gap){ .claim = claim, .start_len = start.len, .end_len = end.len };
    if (start.len)
        memcpy(gap->bytes, start.data, start.len);
    memcpy(gap->bytes + start.len, end.data, end.len);
    BASE_ASSERT(!RB_INSERT(gap_tree, &gaps->tree, gap));
    gaps->bytes += bytes_of(gap);
    gaps->count++;
}

/* The last gap that starts at or before `key` (`below`: before it), or NULL. */
static struct gap *last_at(const struct txn__gaps *gaps, struct base_bytes key, bool below)
{
    struct gap *at = RB_ROOT(&gaps->tree), *last = NULL;
    while (at) {
        int order = base_bytes_cmp(start_of(at), key);
        if (order < 0 || (order == 0 && !below)) {
            last = at;
            at = RB_RIGHT(at, tree);
        } else {
            at = RB_LEFT(at, tree);
        }
    }
    return last;
}

/* The first gap that overlaps [from, to). */
static struct gap *first_within(struct txn__gaps *gaps, struct base_bytes from,
                                struct base_bytes to)
{
    struct gap *gap = last_at(gaps, from, false);
    if (!gap)
        gap = RB_MIN(gap_tree, &gaps->tree);
    else if (base_bytes_cmp(end_of(gap), from) <= 0)
        gap = RB_NEXT(gap_tree, &gaps->tree, gap);
    return gap && base_bytes_cmp(start_of(gap), to) < 0 ? gap : NULL;
}

/* Whether two neighbours may become one gap, with the claim *both. Reads at a timestamp between
 * theirs lose the older gap. So that one must spare hardly any rows, or both must be of about the
 * same age. */
static bool joined(const struct claim *a, const struct claim *b, uint64_t now, struct claim *both)
{
    const struct claim *old = a->since < b->since ? a : b, *young = old == a ? b : a;
    uint64_t age = now > young->since ? now - young->since : 0;
    bool few = old->rows <= FEW_ROWS;
    *both = *young;
    both->rows += old->rows;
    if (!few && old->oldest < both->oldest)
        both->oldest = old->oldest;
    return few || both->since - both->oldest <= age / AGE_SHARE;
}

static bool touch(const struct gap *left, const struct gap *right)
{
    return base_bytes_eq(end_of(left), start_of(right));
}

/* Joins two neighbours that touch. NULL: they must stay apart. */
static struct gap *join(struct txn__gaps *gaps, struct gap *left, struct gap *right, uint64_t now)
{
    struct claim claim;
    if (!joined(&left->claim, &right->claim, now, &claim))
        return NULL;
    take_out(gaps, left);
    take_out(gaps, right);
    put(gaps, start_of(left), end_of(right), claim);
    struct gap *both = last_at(gaps, start_of(left), false);
    free(left);
    free(right);
    return both;
}

/* Joins the gaps that touch around `at`, from right to left. */
static void join_around(struct txn__gaps *gaps, struct base_bytes at, uint64_t now)
{
    struct gap *right = last_at(gaps, at, false), *left, *both;
    for (int i = 0; right && i < JOIN_LOOKS; i++) {
        left = RB_PREV(gap_tree, &gaps->tree, right);
        if (!left || !touch(left, right))
            return;
        both = join(gaps, left, right, now);
        right = both ? both : left;
    }
}

static void forget(struct txn__gaps *gaps)
{
    while (gaps->bytes > gaps->bytes_max) {
        struct gap *least = NULL;
        for (int i = 0; i < FORGET_LOOKS; i++) {
            if (!gaps->hand)
                gaps->hand = RB_MIN(gap_tree, &gaps->tree);
            if (!least || gaps->hand->claim.rows < least->claim.rows)
                least = gaps->hand;
            gaps->hand = RB_NEXT(gap_tree, &gaps->tree, gaps->hand);
        }
        take_out(gaps, least);
        free(least);
    }
}

void txn__gaps_add(struct txn__gaps *gaps, struct base_bytes start, struct base_bytes end,
                   uint64_t since, uint64_t rows, uint64_t now)
{
    struct claim claim = { .since = since, .oldest = since, .rows = rows };
    struct base_buf at = { 0 };
    struct gap *gap;
    if (base_bytes_cmp(start, end) >= 0)
        return;
    base_buf_put_bytes(&at, start);
    while ((gap = first_within(gaps, base_buf_bytes(&at), end))) {
        if (gap->claim.since <= since) { /* it serves more reads */
            put(gaps, base_buf_bytes(&at), start_of(gap), claim);
            base_buf_set(&at, end_of(gap));
            continue;
        }
        take_out(gaps, gap);
        put(gaps, start_of(gap), base_buf_bytes(&at), gap->claim);
        put(gaps, end, end_of(gap), gap->claim);
        free(gap);
    }
    put(gaps, base_buf_bytes(&at), end, claim);
    base_buf_free(&at);
    join_around(gaps, end, now);
    forget(gaps);
}

/* The 4 bytes of a key from `from` on, as a number. */
static uint64_t number_at(struct base_bytes key, size_t from)
{
    uint64_t number = 0;
    for (size_t i = from; i < from + 4; i++)
        number = number << 8 | (i < key.len ? key.data[i] : 0);
    return number;
}

/* Estimates how many of a gap's rows lie below a key in it, as if they were spread evenly. */
static uint64_t rows_below(const struct gap *gap, struct base_bytes key)
{
    struct base_bytes start = start_of(gap), end = end_of(gap);
    size_t same = 0;
    while (same < start.len && same < end.len && start.data[same] == end.data[same])
        same++;
    uint64_t low = number_at(start, same), width = number_at(end, same) - low;
    return width ? gap->claim.rows * (number_at(key, same) - low) / width : 0;
}

void txn__gaps_cut(struct txn__gaps *gaps, struct base_bytes key)
{
    struct gap *gap = last_at(gaps, key, false);
    if (!gap || base_bytes_cmp(key, end_of(gap)) >= 0)
        return;
    struct claim below = gap->claim, above = gap->claim;
    struct base_buf after = { 0 };
    below.rows = rows_below(gap, key);
    above.rows -= below.rows;
    base_buf_put_bytes(&after, key);
    base_buf_put_u8(&after, 0);
    take_out(gaps, gap);
    put(gaps, start_of(gap), key, below);
    put(gaps, base_buf_bytes(&after), end_of(gap), above);
    free(gap);
    base_buf_free(&after);
    forget(gaps);
}

bool txn__gaps_skip(struct txn__gaps *gaps, bool descending, struct base_bytes at,
                    uint64_t timestamp, uint64_t now, struct base_bytes *to)
{
    struct gap *gap = last_at(gaps, at, descending), *next, *both;
    int order = gap ? base_bytes_cmp(end_of(gap), at) : -1;
    if ((descending ? order < 0 : order <= 0) || gap->claim.since > timestamp)
        return false;
    /* Go on over gaps that touch, and join those that are old enough by now. */
    for (;;) {
        next =
            descending ? RB_PREV(gap_tree, &gaps->tree, gap) : RB_NEXT(gap_tree, &gaps->tree, gap);
        if (!next || next->claim.since > timestamp ||
            !(descending ? touch(next, gap) : touch(gap, next)))
            break;
        both = descending ? join(gaps, next, gap, now) : join(gaps, gap, next, now);
        gap = both ? both : next;
    }
    *to = descending ? start_of(gap) : end_of(gap);
    return true;
}

size_t txn__gaps_count(const struct txn__gaps *gaps)
{
    return gaps->count;
}

size_t txn__gaps_bytes(const struct txn__gaps *gaps)
{
    return gaps->bytes;
}
