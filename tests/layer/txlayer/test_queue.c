/* test_queue.c: a queue: rows that are written, found first in order, and deleted again. */
#include "calls.h"

enum { QUEUE_ROWS = 40000 };

/* Writes or deletes q000000 and on, `count` rows in one commit that has read them all at
 * `read_at`. */
static CH_WAITS struct base_status put_rows(size_t count, bool is_delete, uint64_t read_at,
                                            uint64_t *at)
{
    struct base_arena arena = { 0 };
    uint64_t id[2] = { 100, ++next_id };
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, count);
    struct txn_key *keys = BASE_NEW_ARRAY(&arena, struct txn_key, count);
    for (size_t i = 0; i < count; i++) {
        keys[i] = key_of(base_arena_printf(&arena, "q%06zu", i));
        writes[i] = (struct txn_write){ .key = keys[i],
                                        .is_delete = is_delete,
                                        .value = base_bytes_str(is_delete ? "" : "v") };
    }
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = keys,
                                 .read_key_count = read_at ? count : 0,
                                 .writes = writes,
                                 .write_count = count,
                                 .idempotency_id = base_bytes(id, 16) };
    struct base_status status = txn_commit(client, "db", &commit, soon(), at);
    base_arena_free(&arena);
    return status;
}

static void many_rows(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ROWS = 200000 };
    uint64_t read, written, gone;
    OK(txn_read_timestamp(client, "db", soon(), &read));
    OK(put_rows(ROWS, false, read, &written));
    FAILS(BASE_ABORTED, put_rows(ROWS, true, read, &gone));
    OK(put_rows(ROWS, true, written, &gone));
    cr_assert_str_eq(get_at("q199999", written), "v");
    cr_assert_str_eq(get_at("q199999", 0), "-");
    restart();
    cr_assert_str_eq(get_at("q199999", written), "v");
    cr_assert_str_eq(get_at("q199999", 0), "-");
}

Test(queue, a_commit_has_any_number_of_rows)
{
    /* What is limited is a commit's bytes. */
    run(many_rows, 1, NULL);
}

/* Pages until the first row of [start, end_key) at a time (0: now), or from above the last one; it
 * must be `value`. */
static CH_WAITS size_t pages_at(uint64_t at, const char *start, const char *end_key,
                                bool descending, const char *value)
{
    struct base_arena arena = { 0 };
    struct txn_page page = { .more = true, .read_at = at };
    size_t pages = 0;
    struct txn_scan scan = { .start = base_bytes_str(start),
                             .end = base_bytes_str(end_key),
                             .descending = descending,
                             .limit = 1 };
    for (; page.more && !page.count; pages++) {
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), &arena, &page));
        cr_assert(!page.more || (base_bytes_cmp(page.next, scan.start) >= 0 &&
                                 base_bytes_cmp(page.next, scan.end) <= 0));
        txn_scan_advance(&scan, &page);
    }
    cr_assert_eq(page.count, 1);
    cr_assert(base_bytes_eq_str(page.rows[0].value, value));
    base_arena_free(&arena);
    return pages;
}

static CH_WAITS size_t pages_to(const char *start, const char *end_key, bool descending,
                                const char *value)
{
    return pages_at(0, start, end_key, descending, value);
}

static void deleted_rows(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, earlier;
    OK(put("p", "first", &t));
    OK(put("r", "last", &t));
    OK(put_rows(QUEUE_ROWS, false, 0, &t));
    OK(put_rows(QUEUE_ROWS, true, 0, &t));
    restart();
    OK(txn_read_timestamp(client, "db", soon(), &earlier));
    cr_assert_gt(pages_to("q", "s", false, "last"), 1);
    uint64_t before = tablet_double_counts(world->tablet).rows_read;
    cr_assert_eq(pages_at(earlier, "q", "s", false, "last"), 1); /* one that began first */
    cr_assert_eq(pages_to("q", "s", false, "last"), 1);
    cr_assert_eq(pages_to("p", "r", true, "first"), 1);
    OK(put("q010000", "new", &t));
    cr_assert_eq(pages_to("q", "s", false, "new"), 1);
    cr_assert_eq(pages_to("p", "r", true, "new"), 1);
    OK(put("q010000", NULL, &t));
    cr_assert_eq(pages_to("q", "s", false, "last"), 1);
    cr_assert_lt(tablet_double_counts(world->tablet).rows_read, before + 100);
}

Test(queue, what_was_deleted_is_passed_over_once)
{
    /* Deleted rows are still there for reads of the past. The first scan of a new leader passes
     * over them page by page, each of which ends when it has cost enough and says how far it has
     * come; later ones jump, but never over a row that was written since. */
    run(deleted_rows, 1, NULL);
}

static void just_deleted(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t;
    OK(put("r", "last", &t));
    OK(put_rows(QUEUE_ROWS, false, 0, &t));
    rest(10 * CH_S); /* and the table has them */
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .slow_rows = 3 * CH_S });
    OK(put_rows(QUEUE_ROWS, true, 0, &t));
    uint64_t before = tablet_double_counts(world->tablet).reads;
    pages_to("q", "s", false, "last");
    uint64_t reads = tablet_double_counts(world->tablet).reads - before;
    cr_assert_lt(reads, 50, "%llu reads", (unsigned long long)reads);
}

Test(queue, what_was_just_deleted_is_passed_over_in_large_steps)
{
    /* The table has the rows still, alive; only the leader's memory knows that they are gone. */
    run(just_deleted, 1, NULL);
}

static void find_last(void *arg)
{
    CH_FIBER_ENTRY();
    pages_to("q", "s", false, "last");
}

/* How long `workers` need that look at once, after a restart. */
static CH_WAITS ch_time time_of(size_t workers)
{
    uint64_t t;
    restart();
    OK(put("r", "last", &t)); /* there is a leader */
    ch_time begun = ch_now(env());
    struct ch_gather gather;
    ch_gather_init(&gather, "workers");
    for (size_t i = 0; i < workers; i++)
        ch_gather_add(&gather, find_last, NULL);
    ch_gather_wait(&gather);
    return ch_now(env()) - begun;
}

static void many_workers(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ROWS = 200000 };
    uint64_t t;
    OK(put_rows(ROWS, false, 0, &t));
    OK(put_rows(ROWS, true, 0, &t));
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .delay_min = 40 * CH_MS,
                                                                        .delay_max = 40 * CH_MS });
    ch_time alone = time_of(1), together = time_of(32);
    cr_assert_lt(together, 3 * alone, "%lld ms, alone %lld ms", (long long)(together / CH_MS),
                 (long long)(alone / CH_MS));
}

Test(queue, workers_pass_over_deleted_rows_together)
{
    /* One goes ahead, the others wait; each that has its turn gets on. */
    run(many_workers, 1, NULL);
}

static void keep_clean(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ROWS = 100000 };
    uint64_t t;
    OK(put_rows(ROWS, false, 0, &t));
    OK(put_rows(ROWS, true, 0, &t));
    /* The retention, its slack, and then 10 s for a hundred thousand rows. */
    for (int i = 0; i < 21; i++) {
        rest(5 * CH_S);
        OK(put("clock", "v", &t));
    }
    rest(10 * CH_S);
    cr_assert_lt(tablet_double_rows(world->tablet, "txdata"), 10, "%zu rows",
                 tablet_double_rows(world->tablet, "txdata"));
}

Test(queue, cleaning_up_keeps_pace)
{
    /* As fast as a busy queue leaves deleted rows behind, and faster than it was written here. */
    static const char *const extra[] = { "--retention", "40s", "--sweep-every", "1s", NULL };
    run(keep_clean, 1, extra);
}
