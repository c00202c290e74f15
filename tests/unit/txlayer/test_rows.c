/* test_rows.c: memory and table together, gets and merged scans, against a store that keeps
 * every version. */
#include "memory/merge.h"
#include "model.h"
#include "test.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 40, STEPS = 3000, VERSIONS = STEPS };

/* One map may use all of this cache, which lives as long as the enclosing block. */
#define CACHE_OF(bytes) (&(struct txn__row_cache){ .bytes_max = (bytes), .map_bytes_max = (bytes) })

/* Everything ever committed; `applied` of them are in the table. */
struct model {
    struct write {
        struct base_bytes key;
        uint64_t ts;
        bool gone;
        struct txn__version *version;
    } writes[VERSIONS];
    size_t count, applied;
};

static struct base_bytes value_of(uint64_t ts)
{
    static char text[VERSIONS + 1][8];
    size_t len = (size_t)snprintf(text[ts], 8, "v%llu", (unsigned long long)ts);
    return base_bytes(text[ts], len);
}

static struct base_bytes key_at(size_t i)
{
    return model_key(1 + i);
}

/* What a key is at a timestamp, by the first n writes. */
static struct txn__seen look(const struct model *model, size_t n, struct base_bytes key,
                             uint64_t ts)
{
    struct txn__seen seen = { 0 };
    for (size_t i = 0; i < n; i++)
        if (model->writes[i].ts <= ts && base_bytes_eq(model->writes[i].key, key))
            seen = (struct txn__seen){ !model->writes[i].gone, model->writes[i].ts,
                                       model->writes[i].gone ? BASE_BYTES_EMPTY
                                                             : value_of(model->writes[i].ts) };
    return seen;
}

static int order_rows(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct txn__table_row *)a)->key,
                          ((const struct txn__table_row *)b)->key);
}

/* The distinct keys of a range that exist (or are deleted) by the first n writes, in the scan's
 * order. */
static size_t table_page(const struct model *model, size_t n, bool down, struct base_bytes from,
                         struct base_bytes to, uint64_t ts, struct txn__table_row *rows)
{
    size_t count = 0;
    for (size_t k = 0; k < KEYS; k++) {
        struct base_bytes key = key_at(k);
        struct txn__seen seen = look(model, n, key, ts);
        bool in = down ? base_bytes_cmp(key, from) < 0 && base_bytes_cmp(key, to) >= 0
                       : base_bytes_cmp(key, from) >= 0 && base_bytes_cmp(key, to) < 0;
        bool twice = false;
        for (size_t i = 0; i < count; i++)
            twice |= base_bytes_eq(rows[i].key, key);
        if (in && seen.timestamp && !twice)
            rows[count++] = (struct txn__table_row){ key, seen };
    }
    qsort(rows, count, sizeof(*rows), order_rows);
    for (size_t i = 0; down && i < count / 2; i++) {
        struct txn__table_row row = rows[i];
        rows[i] = rows[count - 1 - i];
        rows[count - 1 - i] = row;
    }
    return count;
}

static void check_scan(struct txn__rows *rows, const struct model *model, size_t table_at,
                       struct dice *dice, uint64_t ts)
{
    struct txn__table_row table[KEYS], want[KEYS];
    struct base_arena arena = { 0 };
    bool down = roll(dice, 2);
    struct base_bytes from = key_at(roll(dice, KEYS)), to = key_at(roll(dice, KEYS));
    struct txn__page page = { .arena = &arena,
                              .row_max = 1 + roll(dice, KEYS),
                              .byte_max = SIZE_MAX };
    struct txn__part part = { .descending = down,
                              .from = from,
                              .to = to,
                              .timestamp = ts,
                              .memory = rows,
                              .table = table,
                              .count = table_page(model, table_at, down, from, to, ts, table),
                              .looks_max = roll(dice, 2) ? SIZE_MAX : 1 + roll(dice, 9),
                              .arena = &arena };
    txn__merge(&part, &page);
    while (!txn__page_full(&page) && !base_bytes_eq(part.reached, to)) { /* in parts */
        part.from = part.reached;
        part.count = table_page(model, table_at, down, part.from, to, ts, table);
        txn__merge(&part, &page);
    }
    size_t wanted = table_page(model, model->count, down, from, to, ts, want), n = 0;
    for (size_t i = 0; i < wanted && n < page.row_max; i++)
        if (want[i].seen.found) {
            cr_assert(n < page.count && base_bytes_eq(page.rows[n].key, want[i].key));
            cr_assert(page.rows[n].timestamp == want[i].seen.timestamp &&
                      base_bytes_eq(page.rows[n].value, want[i].seen.value));
            n++;
        }
    cr_assert_eq(n, page.count);
    base_arena_free(&arena);
}

static void check_get(struct txn__rows *rows, const struct model *model, struct dice *dice,
                      uint64_t ts, size_t *hits)
{
    struct base_bytes key = key_at(roll(dice, KEYS));
    struct txn__seen want = look(model, model->count, key, ts), seen;
    bool hit = txn__rows_get(rows, key, ts, 0, &seen);
    if (!hit)
        seen = look(model, model->applied, key, ts); /* the table's answer */
    cr_assert(seen.found == want.found && seen.timestamp == want.timestamp,
              "ts %llu: %llu, model %llu, hit %d", (unsigned long long)ts,
              (unsigned long long)seen.timestamp, (unsigned long long)want.timestamp, hit);
    cr_assert(!seen.found || base_bytes_eq(seen.value, want.value));
    *hits += hit;
    if (!hit)
        txn__rows_fill(rows, key, ts, &seen);
}

static void run(uint64_t seed, size_t bytes_max)
{
    struct dice dice = { seed };
    struct model *model = calloc(1, sizeof(*model));
    struct txn__row_cache *cache = CACHE_OF(bytes_max);
    struct txn__rows *rows = txn__rows_new(cache, 0, 1), *other = txn__rows_new(cache, 0, 2);
    struct txn__pin pin;
    size_t pinned_at = 0, hits = 0;
    bool pinned = false;
    uint64_t pin_ts = 0;
    for (int step = 0; step < STEPS; step++) {
        if (roll(&dice, 3) == 0) {
            struct write *write = &model->writes[model->count];
            *write = (struct write){ key_at(roll(&dice, KEYS)), model->count + 1,
                                     roll(&dice, 4) == 0, NULL };
            write->version = txn__rows_put(rows, write->key, write->ts, write->gone,
                                           write->gone ? BASE_BYTES_EMPTY : value_of(write->ts),
                                           seed % 2 && roll(&dice, 2));
            model->count++;
        }
        if (roll(&dice, 4) == 0) {
            size_t upto = model->applied + roll(&dice, model->count - model->applied + 1);
            for (; model->applied < upto; model->applied++)
                txn__rows_applied(rows, model->writes[model->applied].version);
            txn__rows_applied_all(rows);
        }
        if (seed % 3 == 0 && roll(&dice, 2) == 0) /* Another shard takes the cache. */
            txn__rows_fill(other, key_at(roll(&dice, KEYS)), 1, &(struct txn__seen){ 0 });
        /* A scan: it reads the table at the pin, and merges later. */
        if (!pinned && roll(&dice, 8) == 0) {
            txn__rows_pin(rows, &pin);
            pinned = true;
            pinned_at = model->applied;
            pin_ts = roll(&dice, 4) ? model->count : roll(&dice, model->count + 1);
        } else if (pinned && roll(&dice, 8) == 0) {
            check_scan(rows, model, pinned_at, &dice, pin_ts);
            txn__rows_unpin(rows, &pin);
            pinned = false;
        }
        check_get(rows, model, &dice, roll(&dice, 4) ? model->count : roll(&dice, model->count + 1),
                  &hits);
        txn__rows_check(rows);
    }
    cr_assert(hits > STEPS / 50);
    if (pinned)
        txn__rows_unpin(rows, &pin);
    txn__rows_free(rows);
    txn__rows_free(other);
    free(model);
}

Test(rows, memory_and_table_are_one_store)
{
    /* Whatever is applied, evicted, filled in or pinned: a get at any timestamp, and a scan
     * whose table page was read earlier, give what a store of all versions gives. */
    for (uint64_t seed = 1; seed <= 30; seed++) {
        run(seed, SIZE_MAX);
        run(seed, 3000);
        run(seed, 0);
    }
}

Test(rows, memory_is_bounded)
{
    /* Applied rows leave when the limit is passed; what is not applied stays. */
    struct txn__rows *rows = txn__rows_new(CACHE_OF(10000), 0, 1);
    uint8_t value[100] = { 0 };
    for (uint64_t ts = 1; ts <= 2000; ts++) {
        uint8_t key[2] = { (uint8_t)ts, (uint8_t)(ts >> 8) };
        struct txn__version *version =
            txn__rows_put(rows, base_bytes(key, 2), ts, false, base_bytes(value, 100), false);
        if (ts > 10) {
            txn__rows_applied(rows, version);
            txn__rows_applied_all(rows);
            cr_assert(txn__rows_bytes(rows) <= 10000 + 400);
        }
    }
    struct txn__seen seen;
    cr_assert(txn__rows_get(rows, base_bytes("\1\0", 2), 2000, 0, &seen));
    cr_assert(!txn__rows_get(rows, base_bytes("\x20\0", 2), 2000, 0, &seen));
    cr_assert(txn__rows_unapplied(rows) > 0);
    txn__rows_free(rows);
}

Test(rows, a_bulk_commit_leaves_the_cache_as_it_was)
{
    /* Its rows are many times the limit. The rows that were read stay, with their new values. */
    enum { READ = 20, WRITTEN = 5000 };
    static struct txn__version *versions[WRITTEN];
    struct txn__rows *rows = txn__rows_new(CACHE_OF(10000), 0, 1);
    struct txn__seen seen;
    for (uint32_t i = 0; i < 2 * READ; i++) /* the loader finds the second half missing */
        txn__rows_fill(rows, base_bytes(&i, 4), 1, &(struct txn__seen){ i < READ, i < READ });
    for (uint32_t i = READ / 2; i < WRITTEN; i++)
        versions[i] = txn__rows_put(rows, base_bytes(&i, 4), 2, false, value_of(2), true);
    txn__rows_check(rows);
    for (uint32_t i = READ / 2; i < WRITTEN; i++) {
        txn__rows_applied(rows, versions[i]);
        txn__rows_applied_all(rows);
    }
    for (uint32_t i = 0; i < WRITTEN; i++) {
        cr_assert_eq(txn__rows_get(rows, base_bytes(&i, 4), 2, 0, &seen), i < READ);
        cr_assert(i >= READ || seen.timestamp == (i < READ / 2 ? 1 : 2));
    }
    txn__rows_check(rows);
    txn__rows_free(rows);
}

static struct txn__version *put_bare(struct txn__rows *rows, struct base_bytes key)
{
    return txn__rows_put(rows, key, 2, false, BASE_BYTES_EMPTY, false);
}

Test(rows, index_entries_do_not_evict_entities)
{
    /* An update writes several rows without a value. Only the newest of them stay. */
    enum { READ = 400, WRITTEN = 5000, BYTES_MAX = 100000 };
    struct txn__rows *rows = txn__rows_new(CACHE_OF(BYTES_MAX), 0, 1);
    struct txn__seen seen = { true, 1, value_of(1) };
    for (uint32_t i = 1; i < READ; i++)
        txn__rows_fill(rows, base_bytes(&i, 4), 1, &seen);
    for (uint64_t at = 1; at <= 2; at++) { /* the first entity is deleted, and written again */
        struct base_bytes value = at == 1 ? BASE_BYTES_EMPTY : seen.value;
        txn__rows_applied(rows,
                          txn__rows_put(rows, base_bytes("\0\0\0", 4), at, at == 1, value, false));
        txn__rows_applied_all(rows);
    }
    for (uint32_t i = READ; i < WRITTEN; i++) {
        txn__rows_applied(rows, put_bare(rows, base_bytes(&i, 4)));
        txn__rows_applied_all(rows);
        BASE_ASSERT(txn__rows_bytes(rows) <= BYTES_MAX);
    }
    for (uint32_t i = 0; i < WRITTEN; i++)
        if (i < READ || i >= WRITTEN - 10)
            cr_assert(txn__rows_get(rows, base_bytes(&i, 4), 2, 0, &seen), "row %u", i);
    txn__rows_check(rows);
    txn__rows_free(rows);
}

/* Reads the rows below `count`, and fills in those that are missing. Returns their number. */
static size_t misses(struct txn__rows *rows, uint32_t count)
{
    size_t missed = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct txn__seen seen = { .found = true, .timestamp = 1, .value = BASE_BYTES_LIT("v") };
        if (txn__rows_get(rows, base_bytes(&i, 4), 2, 0, &seen))
            continue;
        txn__rows_fill(rows, base_bytes(&i, 4), 2, &seen);
        missed++;
    }
    return missed;
}

Test(rows, maps_share_one_cache)
{
    /* The rows that were used longest ago leave, whichever map has them. But a map that reads more
     * than the cache holds cannot take the few rows of a quiet one. */
    enum { BYTES_MAX = 100000, MOST = 550, FEW = 20, FLOOD = 5000 };
    struct txn__row_cache *cache = CACHE_OF(BYTES_MAX);
    struct txn__rows *a = txn__rows_new(cache, 0, 1), *b = txn__rows_new(cache, 0, 2),
                     *quiet = txn__rows_new(cache, 0, 3);
    cr_assert_eq(misses(quiet, FEW), FEW);
    for (int turn = 0; turn < 4; turn++) {
        struct txn__rows *busy = turn % 2 ? a : b;
        cr_assert_gt(misses(busy, MOST), MOST / 2);
        cr_assert_eq(misses(busy, MOST), 0);
        cr_assert_gt(txn__rows_bytes(busy), BYTES_MAX * 3 / 4);
        cr_assert_leq(txn__rows_bytes(a) + txn__rows_bytes(b) + txn__rows_bytes(quiet), BYTES_MAX);
    }
    cr_assert_not(txn__rows_has_room(quiet, 1000));
    misses(a, FLOOD);
    cr_assert_eq(misses(quiet, FEW), 0);
    txn__rows_free(a);
    cr_assert(txn__rows_has_room(quiet, BYTES_MAX * 3 / 4));
    txn__rows_check(b);
    txn__rows_free(b);
    txn__rows_free(quiet);
}

Test(rows, index_entries_of_all_maps_share_an_eighth)
{
    /* Otherwise eight shards with writes could evict all entities of a shard with reads. */
    enum { WRITERS = 9, READ = 500, WRITTEN = 300, BYTES_MAX = 100000 };
    struct txn__row_cache *cache = CACHE_OF(BYTES_MAX);
    struct txn__rows *reader = txn__rows_new(cache, 0, 1), *writers[WRITERS];
    size_t bytes = 0;
    misses(reader, READ);
    for (size_t w = 0; w < WRITERS; w++) {
        writers[w] = txn__rows_new(cache, 0, 1);
        for (uint32_t i = 0; i < WRITTEN; i++)
            txn__rows_applied(writers[w], put_bare(writers[w], base_bytes(&i, 4)));
        txn__rows_applied_all(writers[w]);
    }
    cr_assert_eq(misses(reader, READ), 0);
    for (size_t w = 0; w < WRITERS; w++) {
        bytes += txn__rows_bytes(writers[w]);
        txn__rows_free(writers[w]);
    }
    cr_assert(bytes > 0 && bytes <= BYTES_MAX / 8);
    txn__rows_free(reader);
}

Test(rows, a_map_that_shrinks_gives_back_its_hash_table)
{
    /* txn__rows_check asserts that the table is not much larger than its rows need. */
    enum { ROWS = 60000, STEP_BYTES = 1 << 20 };
    struct txn__rows *rows = txn__rows_new(CACHE_OF(SIZE_MAX), 0, 1);
    misses(rows, ROWS);
    for (size_t before = txn__rows_bytes(rows); txn__rows_shrink(rows, STEP_BYTES);) {
        cr_assert_lt(before - txn__rows_bytes(rows), STEP_BYTES + 1000);
        before = txn__rows_bytes(rows);
    }
    cr_assert_eq(txn__rows_bytes(rows), 0);
    txn__rows_check(rows);
    txn__rows_free(rows);
}

static size_t scanned(struct txn__rows *rows, const char *from, const char *to)
{
    struct txn__rows_cursor at = { rows, strcmp(from, to) > 0, base_bytes_str(to), 2 };
    size_t count = 0;
    for (bool has = txn__rows_first(&at, base_bytes_str(from)); has; has = txn__rows_next(&at))
        count++;
    return count;
}

Test(rows, rows_are_sorted_only_for_a_scan_that_comes_near_them)
{
    /* An index build scans beside what it writes. No scan sorts a whole backlog, and while scans
     * do come, the writers sort. */
    enum { WRITTEN = 40000 };
    struct txn__rows *rows = txn__rows_new(CACHE_OF(0), 0, 1);
    char key[16];
    put_bare(rows, base_bytes_str("d"));
    put_bare(rows, base_bytes_str("c"));
    cr_assert(!scanned(rows, "a", "c") && !scanned(rows, "c", "a") && !scanned(rows, "e", "f"));
    cr_assert_eq(txn__rows_unsorted(rows), 2);
    for (int i = 2; i < WRITTEN; i++)
        put_bare(rows, base_bytes(key, (size_t)snprintf(key, sizeof(key), "c%d", i)));
    cr_assert_lt(txn__rows_unsorted(rows), WRITTEN);
    cr_assert_eq(scanned(rows, "e", "d"), 1);
    put_bare(rows, base_bytes_str("b"));
    cr_assert_eq(txn__rows_unsorted(rows), 0);
    for (int i = 0; i < 100; i++)
        txn__rows_applied_all(rows);
    put_bare(rows, base_bytes_str("a"));
    cr_assert_eq(txn__rows_unsorted(rows), 1);
    cr_assert_eq(scanned(rows, "a", "z"), WRITTEN + 2);
    txn__rows_check(rows);
    txn__rows_free(rows);
}
