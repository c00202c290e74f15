/* The master splits, moves and merges tablets when that pays, and then leaves them alone. Clients
 * hardly notice. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/naming.h"
#include "chassis/scaling.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "story.h"

#define PLANNED(steps) \
    ch_counter(cell->masters[0].env, "strata_tabletmaster_" steps "_total", "", "")->value

/* ---- load ---- */

static int low_rows(int i)
{
    return (int)ch_random_below(env, 100);
}

static int one_row(int i)
{
    return 77;
}

static int appends(int i)
{
    return i;
}

/* 60 requests a second. */
static CH_WAITS void load(struct tab_client *through, int (*row)(int), int seconds)
{
    ch_time begun = ch_now(env);
    for (int i = 0; i < 60 * seconds; i++) {
        write_row(through, row(i));
        ch_sleep_until(env, begun + i * CH_S / 60);
    }
}

static CH_WAITS Google__Bigtable__Admin__V2__ListHotTabletsResponse *hot_tablets(
    const char *cluster)
{
    Google__Bigtable__Admin__V2__ListHotTabletsRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__LIST_HOT_TABLETS_REQUEST__INIT;
    void *reply;
    request.parent = ch_data_str(cluster);
    OK(ask_master(
        &google__bigtable__admin__v2__bigtable_instance_admin__service
             .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_HOT_TABLETS],
        &request, &reply));
    return reply;
}

static CH_WAITS void hot_then_cold(void)
{
    write_rows(0, 100);
    pass_time(20 * CH_S);
    write_rows(5000, 5300); /* the middle of the bytes */
    pass_time(20 * CH_S);
    load(client, low_rows, 120);
    Strata__Tablet__V1__TabletMeta **halves = tablets_of(CELL_TABLE)->tablets;
    cr_assert(PLANNED("splits") == 1 && PLANNED("moves") == 1);
    cr_assert_lt(abs(atoi(base_bytes_cstr(&arena, ch_bytes_of(halves[0]->end))) - 50), 20);
    cr_assert_neq(server_of(halves[0]), server_of(halves[1]));
    cr_assert(strstr(ch_event_get(cell->masters[0].env, 0)->text, CH_SCALING_EVENT "A tablet"));

    Google__Bigtable__Admin__V2__ListHotTabletsResponse *hot =
        hot_tablets(CELL_INSTANCE "/clusters/c");
    cr_assert_eq(hot->n_hot_tablets, 2);
    cr_assert_float_eq(hot->hot_tablets[0]->node_cpu_usage_percent, 60, 15);
    cr_assert(base_bytes_eq_str(ch_bytes_of(hot->hot_tablets[0]->table_name), CELL_TABLE));
    cr_assert_eq(hot_tablets("projects/q/instances/i/clusters/c")->n_hot_tablets, 0);

    pass_time(25 * CH_S);
    cr_assert_eq(tablet_count(), 2);
    pass_time(30 * CH_S);
    cr_assert_eq(tablet_count(), 1);
    check_rows();
}

Test(balance, a_hot_tablet_splits_at_the_middle_of_its_load_and_merges_when_cold)
{
    story_run(hot_then_cold, 1, FLAGS("--busy-requests-per-second=60"), FLAGS("--merge-after=30s"));
}

static CH_WAITS void indivisible(void)
{
    load(client, one_row, 40);
    load(client, appends, 40);
    cr_assert_eq(hot_tablets(CELL_INSTANCE "/clusters/c")->n_hot_tablets, 1);
    cr_assert_eq(PLANNED("splits") + PLANNED("moves"), 0);
}

Test(balance, one_hot_row_and_appends_cause_no_split)
{
    story_run(indivisible, 1, FLAGS("--busy-requests-per-second=60"), NULL);
}

static CH_WAITS void door(void)
{
    int other = (server_of(tablets_of(CELL_TABLE)->tablets[0]) + 1) % SERVERS;
    struct tab_client *outside = cell_client_of(cell, other);
    load(outside, low_rows, 20);
    cr_assert_eq(server_of(tablets_of(CELL_TABLE)->tablets[0]), other);
    cr_assert_eq(PLANNED("splits") + PLANNED("moves"), 1);
    tab_client_free(outside);

    load(client, low_rows, 1);
    OK(move_to(0, (other + 1) % SERVERS));
    load(client, low_rows, 1);
    uint64_t hops = counted("strata_tablet_requests_passed_on_total");
    load(client, low_rows, 3);
    cr_assert_eq(counted("strata_tablet_requests_passed_on_total"), hops);
}

Test(balance, a_tablet_follows_its_front_door_and_our_client_follows_a_tablet_within_a_second)
{
    story_run(door, 1, NULL, NULL);
}

static CH_WAITS void initial_splits(void)
{
    make_presplit(5);
    write_rows(1990, 2010);
    pass_time(190 * CH_S);
    cr_assert_eq(tablet_count(), 5);
    pass_time(100 * CH_S);
    cr_assert_eq(tablet_count(), 1);
    check_rows();
}

Test(balance, initial_splits_stay_for_their_time)
{
    story_run(initial_splits, 1, NULL, FLAGS("--merge-after=10s", "--keep-initial-splits=200s"));
}

/* ---- what clients notice ---- */

static ch_time longest;
static bool enough;

static void ask_on(void *writes)
{
    CH_FIBER_ENTRY();
    struct tab_client *outside = cell_client_of(cell, 0);
    while (!enough) {
        ch_time begun = ch_now(env);
        int row = (int)ch_random_below(env, 3500);
        struct tab_row *found;
        if (writes)
            write_row(outside, row);
        else
            OK(cell_read_row(outside, key_of(row), ch_in(env, CH_S), &arena, &found));
        longest = MAX(longest, ch_now(env) - begun);
    }
    tab_client_free(outside);
}

/* Each call to the blockstore takes 4 to 8 ms. */
static CH_WAITS void gaps(void)
{
    struct ch_gather clients;
    OK(move_to(0, 1));
    for (int i = 0; i < 3500; i++)
        write_row(client, i * 337 % 3500);
    cr_assert_geq(tablets_of(CELL_TABLE)->tablets[0]->n_files, 2);
    blk_double_faults(&(struct blk_double_faults){ 4 * CH_MS, 8 * CH_MS });
    ch_gather_init(&clients, "clients");
    ch_gather_add(&clients, ask_on, NULL);
    ch_gather_add(&clients, ask_on, &clients);
    for (int i = 0; i < 6; i++) {
        longest = 0;
        OK(i % 3 == 0 ? move_to(0, i ? 0 : 2) : i % 3 == 1 ? split_at(1700) : merge_at(0));
        pass_time(CH_S);
        cr_assert(longest > 20 * CH_MS && longest < 200 * CH_MS, "step %d: %d ms", i,
                  (int)(longest / CH_MS));
    }
    enough = true;
    ch_gather_wait(&clients);
    check_rows();
}

Test(balance, a_move_a_split_and_a_merge_cost_a_client_under_200_ms)
{
    story_run(gaps, 1, FLAGS("--memtable-bytes=768KiB"), FLAGS("--balance=false"));
}

static CH_WAITS struct ch_name_entry wanted_later(void)
{
    struct ch_naming *naming = cell_naming(cell);
    struct ch_name_entry entry = { 0 };
    pass_time(12 * CH_S);
    base_status_drop(
        ch_name_get(naming, "/local/scaling/wants/tabletserver", ch_in(env, CH_S), &arena, &entry));
    ch_naming_free(naming);
    return entry;
}

static CH_WAITS void wants(void)
{
    cr_assert_eq(wanted_later().version, 0);
    write_batch(0, 2000, 1);
    cr_assert_not(base_failed(split_at(1000))); /* which writes the rows to a file */
    struct ch_name_entry entry = wanted_later();
    cr_assert_geq(atoi(base_bytes_cstr(&arena, entry.value)), 2);
    cr_assert_eq(wanted_later().version, entry.version);
    make_presplit(2);
    cr_assert_eq(wanted_later().version, 0);
}

Test(balance, the_master_asks_for_servers_only_when_the_data_changes)
{
    story_run(wants, 1, NULL, FLAGS("--tabletserver-bytes=4KiB"));
}
