/* gaps.c: see gaps.h. A red-black tree of disjoint ranges by their start. */
#include "gaps.h"

#include <stdlib.h>
#include <sys/param.h>

#include <bsd/sys/tree.h>

enum {
    FORGET_LOOKS = 16,   /* gaps of which the least useful is evicted */
    CALL_ROWS = 256,     /* tombstones that are worth a call to the table */
    KEYS_PER_CREDIT = 4, /* so over time, a scan reads one tombstone again for so many live rows */
    SPLIT_CREDIT = 64,   /* that a new gap takes at most from one that it replaces only in part */
};

struct claim {
    uint64_t timestamp, credit;
    bool has_row; /* at the gap's first key */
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
    size_t bytes, bytes_max;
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

static uint64_t use_of(const struct gap *gap, uint64_t floor)
{
    return gap->claim.timestamp < floor ? 0 : gap->claim.credit;
}

static void forget(struct txn__gaps *gaps, uint64_t floor)
{
    while (gaps->bytes > gaps->bytes_max) {
        struct gap *least = NULL;
        for (int i = 0; i < FORGET_LOOKS; i++) {
            if (!gaps->hand)
                gaps->hand = RB_MIN(gap_tree, &gaps->tree);
            if (!least || use_of(gaps->hand, floor) < use_of(least, floor))
                least = gaps->hand;
            gaps->hand = RB_NEXT(gap_tree, &gaps->tree, gaps->hand);
        }
        take_out(gaps, least);
        free(least);
    }
}

static bool has_newer(struct txn__gaps *gaps, struct base_bytes low, struct base_bytes high,
                      uint64_t timestamp)
{
    for (struct gap *gap = first_within(gaps, low, high);
         gap && base_bytes_cmp(start_of(gap), high) < 0; gap = RB_NEXT(gap_tree, &gaps->tree, gap))
        if (gap->claim.timestamp > timestamp)
            return true;
    return false;
}

/* Cuts [low, high) out of the gaps, and returns the credit that it takes from them. */
static uint64_t cut(struct txn__gaps *gaps, struct base_bytes low, struct base_bytes high,
                    uint64_t split_max)
{
    uint64_t credit = 0;
    for (struct gap *gap; (gap = first_within(gaps, low, high)); free(gap)) {
        struct claim rest = gap->claim;
        unsigned rests =
            (base_bytes_cmp(start_of(gap), low) < 0) + (base_bytes_cmp(high, end_of(gap)) < 0);
        uint64_t taken = rests ? MIN(rest.credit / 2, split_max) : rest.credit;
        credit += taken;
        rest.credit = (rest.credit - taken) / MAX(rests, 1);
        take_out(gaps, gap);
        put(gaps, start_of(gap), low, rest);
        rest.has_row = false;
        put(gaps, high, end_of(gap), rest);
    }
    return credit;
}

void txn__gaps_add(struct txn__gaps *gaps, const struct txn__stretch *seen, uint64_t floor)
{
    bool down = seen->descending;
    struct base_bytes low = down ? seen->to : seen->from, high = down ? seen->from : seen->to;
    size_t count = seen->keys.count;
    if (seen->newest < floor || base_bytes_cmp(low, high) >= 0 ||
        has_newer(gaps, low, high, seen->newest))
        return;
    uint64_t credit = seen->credit + cut(gaps, low, high, (count + 1) * SPLIT_CREDIT);
    credit -= MIN(credit, howmany(count, KEYS_PER_CREDIT));
    struct base_arena arena = { 0 };
    if (credit < count * TXN__KEY_ROWS / 2) { /* the gap before the first row costs no read */
        *(down ? &low : &high) = txn__place(&arena, seen->keys.at[0], down, false);
        count = 0;
    }
    for (size_t i = 0; i <= count; i++) {
        struct base_bytes end = i < count ? seen->keys.at[down ? count - 1 - i : i] : high;
        uint64_t share = base_bytes_eq(low, end) ? 0 : credit / (count + 1 - i);
        put(gaps, low, end, (struct claim){ seen->newest, share, .has_row = i > 0 });
        credit -= share;
        low = end;
    }
    base_arena_free(&arena);
    forget(gaps, floor);
}

/* Whether a scan that has come to a place goes on within the gap. */
static bool leads_on(const struct gap *gap, struct base_bytes at, bool descending)
{
    int start = base_bytes_cmp(start_of(gap), at), end = base_bytes_cmp(at, end_of(gap));
    return descending ? start < 0 && end <= 0 : start <= 0 && end < 0;
}

/* A scan reads all keys of a stretch that were written since its oldest gap. So gaps with different
 * timestamps share a stretch only while they are not worth a call each. */
static bool belongs(const struct gap *gap, const struct txn__stretch *stretch)
{
    return !stretch->newest || gap->claim.timestamp == stretch->oldest ||
           stretch->credit + gap->claim.credit < CALL_ROWS + 2 * stretch->keys.max;
}

bool txn__gaps_find(struct txn__gaps *gaps, uint64_t floor, struct base_arena *arena,
                    struct txn__stretch *stretch)
{
    bool down = stretch->descending;
    struct base_bytes at = stretch->from, low = down ? stretch->to : at;
    struct gap *gap = last_at(gaps, at, down);
    stretch->oldest = UINT64_MAX;
    while (gap && txn__comes_before(at, stretch->to, down) && leads_on(gap, at, down) &&
           gap->claim.timestamp >= floor && belongs(gap, stretch)) {
        if (gap->claim.has_row && base_bytes_cmp(start_of(gap), low) >= 0 &&
            !txn__keys_add(&stretch->keys, base_bytes_dup(arena, start_of(gap)), arena))
            break;
        stretch->oldest = MIN(stretch->oldest, gap->claim.timestamp);
        stretch->newest = MAX(stretch->newest, gap->claim.timestamp);
        stretch->credit += gap->claim.credit;
        at = down ? start_of(gap) : end_of(gap);
        gap = down ? RB_PREV(gap_tree, &gaps->tree, gap) : RB_NEXT(gap_tree, &gaps->tree, gap);
    }
    if (txn__comes_before(at, stretch->to, down))
        stretch->to = base_bytes_dup(arena, at);
    return stretch->newest != 0;
}

size_t txn__gaps_bytes(const struct txn__gaps *gaps)
{
    return gaps->bytes;
}
