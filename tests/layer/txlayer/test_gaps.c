/* test_gaps.c: scans of live rows that are scattered among tombstones (D1 to D4, S6). Each scan is
 * compared with a model, and its cost is counted at the table. */
#include <sys/param.h>

#include "groups.h"

enum { SLOTS = 1 << 18, BATCH = 2000, POLLS = 10 };

/* Without a row cache, the table gets every read. The collector adds none. */
static const char *const flags[] = { "--spread-commits=0", "--cache-bytes=1", "--count-rows=50",
                                     "--sweep-every=10h", NULL };
static bool sharded;
static int padding; /* of keys */
static size_t value_len = 1;
static struct {
    uint64_t born, died;
} slots[SLOTS]; /* in the order of their keys */

static struct txn_key key_in(struct base_arena *arena, size_t slot)
{
    char *text =
        base_arena_printf(arena, "%c%*s%06zu", (int)('a' + slot * 3 / SLOTS), padding, "", slot);
    return (struct txn_key){ base_bytes(text, 1), base_bytes_str(text) };
}

/* Creates or finishes the tasks [first, end), whose keys are scattered. */
static CH_WAITS void write_tasks(size_t first, size_t end, bool finish)
{
    for (; first < end; first += BATCH) {
        struct base_arena arena = { 0 };
        uint64_t id[2] = { 100, ++next_id }, at;
        size_t count = MIN(BATCH, end - first), len = finish ? 0 : value_len;
        struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, count);
        size_t *slot = BASE_NEW_ARRAY(&arena, size_t, count);
        struct base_bytes value = base_bytes(base_arena_calloc(&arena, len + 1, 1), len);
        for (size_t i = 0; i < count; i++) {
            slot[i] = (first + i) * 162013 % SLOTS;
            writes[i] = (struct txn_write){ key_in(&arena, slot[i]), finish, value };
        }
        struct txn_commit all = { .writes = writes,
                                  .write_count = count,
                                  .idempotency_id = base_bytes(id, sizeof(id)) };
        OK(txn_commit(client, "db", &all, soon(), &at));
        for (size_t i = 0; i < count; i++)
            *(finish ? &slots[slot[i]].died : &slots[slot[i]].born) = at;
        base_arena_free(&arena);
    }
}

/* The first position from n on, in the scan's order, that has a live row. */
static size_t next_live(size_t n, bool descending, uint64_t at)
{
    for (; n < SLOTS; n++) {
        size_t i = descending ? SLOTS - 1 - n : n;
        if (slots[i].born && slots[i].born <= at && (!slots[i].died || slots[i].died > at))
            break;
    }
    return n;
}

struct cost {
    size_t rows, calls;
};

static CH_WAITS struct cost check_scan(struct txn_scan scan, uint64_t at)
{
    struct tablet_double_counts before = tablet_double_counts(world->tablet);
    struct base_arena arena = { 0 };
    struct txn_page page = { .more = true, .read_at = at };
    size_t n = 0, found = 0, limit = scan.limit ? scan.limit : SIZE_MAX;
    scan.start = BASE_BYTES_LIT("a");
    for (; page.more && found < limit; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), &arena, &page));
        for (size_t i = 0; i < page.count; i++, n++, found++) {
            n = next_live(n, scan.descending, page.read_at);
            cr_assert_lt(n, SLOTS, "a deleted row has returned");
            cr_assert(scan.count_only ||
                      base_bytes_eq(page.rows[i].key,
                                    key_in(&arena, scan.descending ? SLOTS - 1 - n : n).key));
        }
    }
    cr_assert(page.more || next_live(n, scan.descending, page.read_at) == SLOTS, "a row is lost");
    base_arena_free(&arena);
    struct tablet_double_counts after = tablet_double_counts(world->tablet);
    return (struct cost){ after.rows_read - before.rows_read, after.reads - before.reads };
}

static CH_WAITS void begin(size_t finished, size_t pending)
{
    memset(slots, 0, sizeof(slots));
    if (sharded)
        spread_abc();
    write_tasks(0, finished, true);
    write_tasks(finished, finished + pending, false);
    rest(CH_S);
}

static void run_both(ch_fiber_fn *fn)
{
    sharded = false;
    run(fn, 1, flags);
    sharded = true;
    run(fn, 3, flags);
}

/* Before each poll, five tasks are finished and five arrive. The first polls are free. */
static CH_WAITS struct cost poll_queue(struct txn_scan scan, size_t *finished, size_t pending)
{
    struct cost sum = { 0 };
    for (int i = -3; i < POLLS; i++, *finished += 5) {
        uint64_t earlier = present();
        write_tasks(*finished, *finished + 5, true);
        write_tasks(*finished + pending, *finished + pending + 5, false);
        rest(CH_S / 2);
        struct cost now = check_scan(scan, 0), past = check_scan(scan, earlier);
        sum.rows += i < 0 ? 0 : MAX(now.rows, past.rows);
        sum.calls += i < 0 ? 0 : MAX(now.calls, past.calls);
    }
    return sum;
}

static void queue(void *arg)
{
    CH_FIBER_ENTRY();
    enum { KINDS = 5, PENDING = 10 };
    static const struct txn_scan polls[KINDS] = { { .limit = 20, .descending = true },
                                                  { .limit = 20 },
                                                  { .limit = 3 },
                                                  { .limit = 1, .descending = true },
                                                  { .count_only = true } };
    struct cost young[KINDS];
    size_t finished = 2000, many = 20000;
    begin(finished, PENDING);
    for (size_t i = 0; i < KINDS; i++)
        young[i] = poll_queue(polls[i], &finished, PENDING);
    uint64_t before = present();
    write_tasks(finished, many, true);
    write_tasks(many, many + PENDING, false);
    for (size_t i = 0; i < KINDS; i++) {
        struct cost old = poll_queue(polls[i], &many, PENDING);
        cr_expect(old.rows <= 2 * young[i].rows && old.calls <= 2 * young[i].calls &&
                      old.rows < POLLS * 50,
                  "poll %zu: %zu rows in %zu calls", i, old.rows, old.calls);
    }
    check_scan(polls[0], before);
}

Test(gaps, a_poll_does_not_pay_for_finished_tasks)
{
    /* That holds in both directions, for counts, and a little in the past. */
    run_both(queue);
}

static size_t dead_each; /* tombstones for each live row */

static void long_scans(void *arg)
{
    CH_FIBER_ENTRY();
    size_t live = 20000 / dead_each;
    tablet_double_plain_answers(world->tablet, true);
    begin(live * dead_each, live);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .no_runs = true });
    struct cost first = check_scan((struct txn_scan){ .bulk = true }, 0);
    for (int i = 0; i < 4; i++) {
        tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .no_runs = i < 3 });
        check_scan((struct txn_scan){ .limit = 20 + i }, 0);
        struct cost again = check_scan((struct txn_scan){ .bulk = true, .descending = i == 1 }, 0);
        cr_expect(again.calls <= first.calls ||
                      again.rows + 2000 * (again.calls - first.calls) <= first.rows,
                  "scan %d: %zu rows in %zu calls, at first %zu in %zu", i, again.rows, again.calls,
                  first.rows, first.calls);
    }
    if (dead_each >= 50)
        cr_expect_lt(check_scan((struct txn_scan){ .count_only = true }, 0).rows, 3 * live);
}

Test(gaps, a_long_scan_makes_no_call_for_each_gap)
{
    /* A further call must save 2,000 rows. A long count does not leave large gaps to the table,
     * which would read them. */
    static const size_t shares[] = { 4, 8, 12, 50 };
    for (size_t i = 0; i < 4; i++) {
        dead_each = shares[i];
        run(long_scans, 1, flags);
    }
}

static void sparse_runs(void *arg)
{
    CH_FIBER_ENTRY();
    begin(3000, 10);
    check_scan((struct txn_scan){ .bulk = true }, 0);
    cr_expect_lt(check_scan((struct txn_scan){ .bulk = true }, 0).rows, 50);
}

Test(gaps, a_bulk_scan_records_and_skips_large_gaps)
{
    /* R9. A run would read all the tombstones each time. */
    run_both(sparse_runs);
}

static void large_rows(void *arg)
{
    CH_FIBER_ENTRY();
    begin(300, 12);
    for (size_t i = 0; i < 6; i++) {
        check_scan((struct txn_scan){ .descending = i % 2 }, 0);
        tablet_double_faults(world->tablet,
                             &(struct tablet_double_faults){ .slow_rows = 3 * CH_S });
        write_tasks(300 + i, 301 + i, true);
    }
    cr_assert_gt(probes(sharded ? "txlayer spread gap skipped" : "txlayer gap skipped"), 0);
}

Test(gaps, large_values_end_a_read_by_keys_early)
{
    /* The table then has left out the rows that a descending scan needs first. */
    value_len = 300000;
    run_both(large_rows);
}

Test(gaps, long_keys_bring_no_neighbours)
{
    /* They share a row of the table, in which a neighbour's delete may still be missing. */
    padding = 4100;
    run_both(large_rows);
}

static void former_owner(void *arg)
{
    CH_FIBER_ENTRY();
    sharded = true;
    begin(300, 0);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .stuck = "stuck" });
    set("b1=stuck");
    move("b", "c", 2);
    set("b1=");
    for (int i = 0; i < 3; i++) {
        set("a0=1");
        rest(CH_S);
        SHOWS("a..z", 0, "a0=1");
    }
}

Test(gaps, a_former_owners_row_stays_deleted)
{
    /* That owner has not applied the row, and the next owner's tombstone lies in a gap. */
    run(former_owner, 3, flags);
}
