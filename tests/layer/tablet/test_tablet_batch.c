/* Rows of a MutateRows call share log records and take no row locks. Yet a write that reads its row
 * must not miss them. A load puts merges off, and leaves few files and even tablets. */
#include "placing/story.h"

#define BATCHED counted("strata_tablet_rows_batched_total")

static void first_batch(void *unused)
{
    CH_FIBER_ENTRY();
    write_batch(0, 10, 1);
}

static void second_batch(void *unused)
{
    CH_FIBER_ENTRY();
    pass_time(400 * CH_MS);
    write_batch(10, 20, 1);
}

static CH_WAITS void condition(void)
{
    struct ch_gather batches;
    bool was_empty;
    write_rows(100, 101);
    slow_appends("/tablet/log/", CH_S);
    ch_gather_init(&batches, "batches");
    ch_gather_add(&batches, first_batch, NULL);
    ch_gather_add(&batches, second_batch, NULL);
    pass_time(200 * CH_MS);
    OK(cell_set_if_empty(client, key_of(5), BASE_BYTES_LIT("too late"), ch_in(env, 20 * CH_S),
                         &was_empty));
    ch_gather_wait(&batches);
    cr_assert_not(was_empty);
    cr_assert_eq(BATCHED, 10, "the second batch must lock its rows");
    check_rows();
}

Test(batch, a_conditional_write_waits_for_a_batch_in_the_log)
{
    story_run_on(1, condition, 1, NULL, NULL);
}

static CH_WAITS void crash(void)
{
    make_presplit(7);
    write_batch(0, ROWS, 7);
    cr_assert_gt(BATCHED, ROWS / 7 - 7);
    ch_sim_crash(cell->servers[server_of(tablets_of(CELL_TABLE)->tablets[0])].node);
    check_rows();
}

Test(batch, shared_records_are_replayed)
{
    story_run(crash, 1, NULL, NULL);
}

/* Eight flushes, over more than TAB_TIDY_S. Returns how many files the tablet then has. */
static CH_WAITS size_t load(bool with_scans)
{
    for (int i = 0; i < 30; i++) {
        write_batch(i, 240, 30);
        if (with_scans)
            check_rows();
        pass_time(CH_S);
    }
    return tablets_of(CELL_TABLE)->tablets[0]->n_files;
}

static CH_WAITS void unread(void)
{
    cr_assert_geq(load(false), 7);
    write_rows(300, 301);
    pass_time(10 * CH_S);
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    cr_assert(tablet->n_files == 1 && tablet->files[0]->rows == 241);
    check_rows();
}

static CH_WAITS void scanned(void)
{
    cr_assert_leq(load(true), 4);
}

Test(batch, merges_wait_for_the_end_of_a_load_unless_the_tablet_is_read)
{
    story_run_on(1, unread, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
    story_run_on(1, scanned, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
}

static CH_WAITS void overwrite(void)
{
    for (int i = 0; i < 90; i++) {
        uint64_t bytes = 0;
        write_batch(0, 100, 1);
        pass_time(3 * CH_S);
        const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
        for (size_t f = 0; f < tablet->n_files; f++)
            bytes += tablet->files[f]->length;
        cr_assert_lt(bytes, 300000);
    }
}

Test(batch, a_load_that_overwrites_leaves_bounded_garbage)
{
    story_run_on(1, overwrite, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
}

static CH_WAITS void ascending(void)
{
    int door = server_of(tablets_of(CELL_TABLE)->tablets[0]);
    struct tab_client *own = client;
    client = cell_client_of(cell, door);
    for (int row = 0; row < 2400; row += 30) {
        write_batch(row, row + 30, 1);
        pass_time(CH_S);
    }
    tab_client_free(client);
    client = own;
    pass_time(90 * CH_S);
    Strata__Tablet__V1__ListTabletsReply *all = tablets_of(CELL_TABLE);
    cr_assert_geq(all->n_tablets, 8);
    for (size_t i = 0; i < all->n_tablets; i++) {
        const Strata__Tablet__V1__TabletMeta *tablet = all->tablets[i];
        uint64_t bytes = 0;
        for (size_t f = 0; f < tablet->n_files; f++)
            bytes += tablet->files[f]->length - tablet->files[f]->foreign_bytes;
        cr_expect_eq(server_of(tablet), door);
        cr_expect_gt(bytes, 90000, "tablet %zu has %d bytes", i, (int)bytes);
    }
    check_rows();
}

Test(batch, an_ascending_load_leaves_even_tablets_at_its_endpoint)
{
    story_run(ascending, 1, FLAGS("--memtable-bytes=16KiB", "--tablet-split-bytes=256KiB"),
              FLAGS("--balance-bytes=256KiB"));
}
