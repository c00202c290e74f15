/* Two tablets that are merged show exactly the rows that they showed apart, wherever their server
 * dies, and however late an old write to METADATA comes. */
#include "metadata/metadata.h"
#include "story.h"

static CH_WAITS void drop_rows(const char *prefix, int from, int to)
{
    Google__Bigtable__Admin__V2__DropRowRangeRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__INIT;
    request.name = ch_data_str(CELL_TABLE);
    request.target_case =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__TARGET_ROW_KEY_PREFIX;
    request.row_key_prefix = ch_data_str(prefix);
    OK(ask_master(ADMIN(DROP_ROW_RANGE), &request, NULL));
    while (from < to)
        written[from++] = 0;
}

/* The left half compacts its deletion away. The right half's file still has the deleted rows. */
static CH_WAITS void stale_rows(void)
{
    write_rows(0, 400);
    OK(split_at(20));
    OK(move_to(0, 1));
    OK(move_to(20, 2));
    drop_rows("000", 0, 10);
    write_rows(15, 25);
    pass_time(200 * CH_S);
    Strata__Tablet__V1__TabletMeta **halves = tablets_of(CELL_TABLE)->tablets;
    cr_assert_eq(halves[0]->n_ranges, 0);
    cr_assert(base_bytes_eq_str(ch_bytes_of(halves[1]->files[0]->first_row), "0000"));
    OK(merge_at(0));
    cr_assert_eq(tablet_count(), 1);
    check_rows();
    FAILS(BASE_FAILED_PRECONDITION, merge_at(0));
}

Test(merge, rows_that_a_split_left_in_a_file_stay_dead)
{
    story_run(stale_rows, 1, NULL, FLAGS("--balance=false"));
}

/* One deletion has a high number on the left, and a low one on the right. */
static CH_WAITS void own_numbers(void)
{
    OK(split_at(105));
    write_rows(0, 110);
    for (int i = 0; i < 4; i++) /* puts both into files */
        OK(move_to(i % 2 * 105, i / 2));
    drop_rows("010", 100, 110);
    write_rows(107, 109);
    OK(merge_at(0));
    cr_assert_eq(tablets_of(CELL_TABLE)->tablets[0]->n_ranges, 2);
    check_rows();
    write_rows(98, 102);
    check_rows();
    pass_time(200 * CH_S);
    check_rows();
}

Test(merge, each_tablets_numbers_and_deleted_ranges_keep_their_meaning)
{
    story_run(own_numbers, 1, NULL, FLAGS("--balance=false"));
}

static const char *step;
static size_t outcomes[3]; /* by the number of tablets */

static CH_WAITS void crash(void)
{
    int victim = (int)ch_random_below(env, SERVERS);
    OK(move_to(0, victim));
    write_rows(0, 20);
    OK(split_at(10));
    write_rows(5, 15);
    OK(ch_fault_set(cell->servers[victim].env, step, "crash"));
    cr_assert_neq(base_status_drop(merge_at(0)), BASE_OK);
    check_rows();
    write_rows(8, 12);
    size_t count = tablet_count();
    outcomes[count]++;
    OK(count == 1 ? split_at(10) : merge_at(0));
    check_rows();
}

static void crash_at(const char *name, uint64_t seeds)
{
    step = name;
    outcomes[1] = outcomes[2] = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++)
        story_run(crash, seed, NULL, FLAGS("--balance=false"));
}

Test(merge, a_crash_at_every_step)
{
    crash_at("tablet_commit_files", 3);
    cr_assert_eq(outcomes[1], 0);
    crash_at("tablet_merge_prepared", 20);
    cr_assert(outcomes[1] && outcomes[2], "the master's two assignments did not race");
    crash_at("tablet_merge_decided", 3);
    cr_assert_eq(outcomes[2], 0);
    crash_at("tablet_merge_written", 3);
    cr_assert_eq(outcomes[2], 0);
}

/* A paused master wakes up, and finishes a split that is long over. */
static CH_WAITS void late_write(void)
{
    struct ch_naming *naming = cell_naming(cell);
    struct tab_metadata *metadata = tab_metadata_new(env, naming, "local");
    write_rows(0, 20);
    OK(split_at(10));
    Strata__Tablet__V1__TabletMeta **halves = tablets_of(CELL_TABLE)->tablets;
    halves[1]->left = halves[0];
    OK(merge_at(0));
    pass_time(200 * CH_S);
    OK(tab_meta_ensure_tablet(metadata, halves[1]->left, ch_in(env, CH_S), NULL));
    cr_assert_eq(tablet_count(), 1);
    OK(split_at(10));
    cr_assert_eq(tablet_count(), 2);
    check_rows();
    tab_metadata_free(metadata);
    ch_naming_free(naming);
}

Test(merge, a_late_write_brings_no_tablet_back)
{
    story_run(late_write, 1, NULL, FLAGS("--balance=false"));
}

/* The compaction after a split holds the tablet's commit mutex while it waits for METADATA. */
static CH_WAITS void stop_without_metadata(void)
{
    int keeper = server_of(tablets_of("")->tablets[0]), other = (keeper + 1) % SERVERS;
    OK(move_to(0, other));
    write_rows(0, 20);
    OK(split_at(10));
    write_rows(5, 15);
    ch_sim_crash(cell->masters[0].node);
    ch_sim_crash(cell->servers[keeper].node);
    pass_time(20 * CH_S);
    ch_sim_stop_begin(cell->servers[other].node);
    pass_time(9 * CH_S);
    cr_assert(!ch_sim_running(cell->servers[other].node));
    cell_start(&cell->masters[0]);
    check_rows();
}

Test(stop, takes_eight_seconds_at_most_though_a_compaction_waits_for_metadata)
{
    story_run(stop_without_metadata, 1, NULL, FLAGS("--balance=false"));
}

static CH_WAITS void damaged_replica(void)
{
    write_rows(0, 600);
    OK(split_at(300));
    blk_double_faults(&(struct blk_double_faults){ .damage_records = true });
    check_rows();
    OK(merge_at(0));
    check_rows();
}

Test(merge, its_compactions_and_scans_read_past_a_damaged_replica)
{
    story_run(damaged_replica, 1, NULL, FLAGS("--balance=false"));
}
