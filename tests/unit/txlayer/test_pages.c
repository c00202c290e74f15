/* test_pages.c: cached pages against a store that remembers every version of every key. */
#include "memory/pages.h"
#include "model.h"
#include "test.h"

enum { KEYS = 40, STEPS = 3000, PAST = 40 };

/* Key i is the byte i behind the database's "d". A row's value is the step that wrote it. */
struct store {
    uint16_t written[STEPS + 1][KEYS]; /* at each timestamp; 0: there is no row */
    uint8_t keys[KEYS + 1][2];
    struct txn__conflict *conflict;
    struct base_arena arena;
};

static struct store *store_new(size_t conflict_bytes)
{
    struct store *store = base_calloc(1, sizeof(*store));
    for (size_t i = 0; i <= KEYS; i++) {
        store->keys[i][0] = 'd';
        store->keys[i][1] = (uint8_t)i;
    }
    store->conflict = txn__conflict_new(conflict_bytes, 0);
    return store;
}

static void store_free(struct store *store)
{
    txn__conflict_free(store->conflict);
    base_arena_free(&store->arena);
    free(store);
}

static struct base_bytes full_key(const struct store *store, size_t i)
{
    return base_bytes(store->keys[i], 2);
}

static struct txn__page empty_page(struct store *store, size_t row_max, bool keys_only)
{
    return (struct txn__page){ .arena = &store->arena,
                               .row_max = row_max,
                               .byte_max = SIZE_MAX,
                               .prefix = 1,
                               .keys_only = keys_only };
}

static void scan_store(struct store *store, const struct txn__page_scan *scan,
                       struct txn__page *page)
{
    size_t low = scan->low.data[1];
    size_t high = scan->high.data[1];
    page->rows = BASE_NEW_ARRAY(page->arena, struct txn__page_row, KEYS);
    for (size_t n = 0; n < high - low && !txn__page_full(page); n++) {
        size_t i = scan->descending ? high - 1 - n : low + n;
        const uint16_t *written = &store->written[scan->timestamp][i];
        if (*written)
            page->rows[page->count++] =
                (struct txn__page_row){ base_bytes(&store->keys[i][1], 1),
                                        base_bytes(written, page->keys_only ? 0 : 2), *written };
    }
}

static bool same_pages(const struct txn__page *a, const struct txn__page *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; same && i < a->count; i++)
        same = base_bytes_eq(a->rows[i].key, b->rows[i].key) &&
               base_bytes_eq(a->rows[i].value, b->rows[i].value) &&
               a->rows[i].timestamp == b->rows[i].timestamp;
    return same;
}

static void step_store(struct store *store, struct dice *dice, uint16_t now)
{
    memcpy(store->written[now], store->written[now - 1], sizeof(store->written[now]));
    if (roll(dice, 8) == 0) {
        size_t i = roll(dice, KEYS);
        store->written[now][i] = roll(dice, 3) ? now : 0;
        txn__conflict_add(store->conflict, full_key(store, i), now);
    }
    if (now > PAST && roll(dice, 50) == 0)
        txn__conflict_trim(store->conflict, now - roll(dice, PAST));
}

/* Returns the number of hits. */
static size_t run(uint64_t seed, size_t bytes_max, size_t conflict_bytes)
{
    struct dice dice = { seed };
    struct store *store = store_new(conflict_bytes);
    struct txn__pages *pages = txn__pages_new(bytes_max, seed);
    size_t hits = 0;
    for (unsigned now = 1; now <= STEPS; now++) {
        step_store(store, &dice, (uint16_t)now);
        size_t low = roll(&dice, 2) * KEYS / 2;
        struct txn__page_scan scan = { .conflict = store->conflict,
                                       .low = full_key(store, low),
                                       .high = full_key(store, roll(&dice, 2) ? low + 5 : KEYS),
                                       .descending = roll(&dice, 2),
                                       .timestamp = now - roll(&dice, now < PAST ? now : PAST) };
        struct txn__page right = empty_page(store, 1 + 3 * roll(&dice, 2), roll(&dice, 4) == 0);
        struct txn__page cached = right;
        scan_store(store, &scan, &right);
        if (txn__pages_get(pages, &scan, &cached)) {
            hits++;
            cr_assert(same_pages(&cached, &right), "seed %llu, step %u", (unsigned long long)seed,
                      now);
        } else {
            cr_assert_eq(cached.count, 0);
            txn__pages_put(pages, &scan, &right);
        }
        cr_assert_leq(txn__pages_bytes(pages), bytes_max);
    }
    txn__pages_free(pages);
    store_free(store);
    return hits;
}

Test(pages, a_cached_page_is_the_page_at_any_timestamp)
{
    /* Also while the conflict index forgets or joins keys, and while the cache evicts. */
    for (uint64_t seed = 1; seed <= 12; seed++)
        cr_assert_gt(run(seed, seed % 2 ? 1 << 20 : 4000, seed % 3 ? 1 << 20 : 2000), 50);
}

Test(pages, only_a_write_up_to_the_last_row_ends_a_page)
{
    /* Nor does another owner find it, whose conflict index may not know all writes. */
    struct store *store = store_new(1 << 20);
    struct txn__pages *pages = txn__pages_new(1 << 20, 1);
    struct txn__page_scan scan = { store->conflict,       7,     full_key(store, 0),
                                   full_key(store, KEYS), false, 1 };
    struct txn__page page = empty_page(store, 1, false);
    store->written[1][5] = 1;
    scan_store(store, &scan, &page);
    txn__pages_put(pages, &scan, &page);
    const struct {
        size_t written;
        uint64_t owner;
        bool hit;
    } steps[] = { { 6, 7, true }, { 7, 8, false }, { 8, 7, true }, { 5, 7, false } };
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        page = empty_page(store, 1, false);
        scan.owner = steps[i].owner;
        txn__conflict_add(store->conflict, full_key(store, steps[i].written), ++scan.timestamp);
        cr_assert_eq(txn__pages_get(pages, &scan, &page) != 0, steps[i].hit, "step %zu", i);
    }
    cr_assert_eq(txn__pages_bytes(pages), 0);
    txn__pages_free(pages);
    store_free(store);
}
