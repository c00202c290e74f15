/* With thousands of tablets, METADATA splits, and the master's work grows only with what changes.
 * Its rare sweep deletes the files that nothing will name, and no others. */
#include <stdio.h>
#include <stdlib.h>

#include "story.h"

enum { TABLETS = 2000 };

struct work {
    uint64_t calls, bytes, listed;
};

/* The master's work since the last time. */
static struct work work_for(const char *what)
{
    static const char CALLS[] = "\nstrata_rpc_client_calls_total{";
    static struct work last;
    struct ch_env *master = cell->masters[0].env;
    struct work all = {
        .bytes = ch_counter(master, "strata_tablet_metadata_read_bytes_total", "", "")->value +
                 ch_counter(master, "strata_tabletmaster_report_bytes_total", "", "")->value,
        .listed = blk_double_counts().listed
    };
    struct base_buf text = { 0 };
    ch_metrics_text(master, &text);
    base_buf_put_u8(&text, 0);
    for (char *at = (char *)text.data, *end; (at = strstr(at, CALLS)); at = end) {
        end = strchr(at, '}');
        if (memmem(at, (size_t)(end - at), "Tabletserver/", 13))
            all.calls += strtoull(end + 1, NULL, 10);
    }
    base_buf_free(&text);
    struct work work = { all.calls - last.calls, all.bytes - last.bytes, all.listed - last.listed };
    last = all;
    fprintf(stderr, "%s: %d calls to tabletservers, %d bytes read, %d files listed\n", what,
            (int)work.calls, (int)work.bytes, (int)work.listed);
    return work;
}

static CH_WAITS void masters_work(void)
{
    make_presplit(TABLETS);
    for (int row = 0; row < ROWS; row += 200)
        write_row(client, row);
    pass_time(250 * CH_S); /* The last flush of the root lists files too. */
    work_for("2,000 new tablets");
    pass_time(60 * CH_S);
    struct work work = work_for("an idle minute");
    cr_assert(work.calls > 0 && work.calls <= 13 * SERVERS && work.bytes < 2000 &&
              work.listed == 0);
    OK(split_at(4002));
    pass_time(10 * CH_S);
    work = work_for("a split");
    cr_assert(work.calls < 30 && work.bytes < 3000 && work.listed == 0);

    ch_sim_crash(cell->servers[1].node);
    pass_time(20 * CH_S);
    work = work_for("a dead server with a third of them");
    cr_assert(work.calls < TABLETS / 3 * 4 && work.bytes < TABLETS / 3 * 250 && work.listed < 100);
    cr_assert_eq(blk_double_names("/tablet/log/1@") + blk_double_names("/tablet/redo/"), 0);
    check_rows();
}

Test(many, the_masters_work_grows_with_what_changes)
{
    story_run(masters_work, 1, NULL, FLAGS("--balance=false", KEEP_NONE));
}

/* Spreads METADATA's tablets over all servers, and gives them unflushed writes. */
static CH_WAITS void stir(int round)
{
    Strata__Tablet__V1__ListTabletsReply *list = tablets_of("");
    Strata__Tablet__V1__MoveTabletRequest move = STRATA__TABLET__V1__MOVE_TABLET_REQUEST__INIT;
    cr_assert_geq(list->n_tablets, 8);
    for (size_t i = 0; i < list->n_tablets; i++) {
        move.row = list->tablets[i]->start;
        move.server = ch_data_str(base_arena_printf(&arena, "%zu", i % SERVERS));
        OK(ask_master(MASTER(MOVE_TABLET), &move, NULL));
    }
    for (int row = 10 + round; row < ROWS; row += 1000) {
        OK(split_at(row));
        OK(merge_at(row));
        write_rows(row - 1, row + 1);
    }
}

static CH_WAITS void split_metadata(void)
{
    make_presplit(400);
    for (int round = 0; round <= SERVERS; round++) {
        pass_time(150 * CH_S);
        stir(round * 100);
        if (round < SERVERS)
            ch_sim_crash(cell->servers[round].node);
        for (int i = 0; i < SERVERS && round == SERVERS; i++)
            ch_sim_stop_begin(cell->servers[i].node);
        pass_time(10 * CH_S);
        cr_assert(round < SERVERS || blk_double_names("/tablet/log/") == 0,
                  "a server left its log");
        for (int i = 0; i < SERVERS; i++)
            cell_start(&cell->servers[i]);
        check_rows();
        cr_assert_eq(tablet_count(), 400);
    }
}

Test(many, metadata_splits_and_outlives_crashes_and_stops)
{
    story_run(split_metadata, 1, FLAGS("--metadata-split-bytes=3KiB"),
              FLAGS("--balance=false", "--sweep-interval=60s"));
}

static CH_WAITS void sweeps(void)
{
    OK(move_to(0, 2));
    pass_time(2 * CH_S); /* between two sweeps */
    write_rows(0, 10);
    OK(ch_fault_set(cell->servers[2].env, "tablet_commit_files", "fail:1"));
    cr_assert_neq(base_status_drop(move_to(0, 1)), BASE_OK);
    pass_time(100 * CH_MS);
    cr_assert_eq(blk_double_names("/tablet/sst/2@"), 2, "one lost file, and the second try");
    pass_time(15 * CH_S);
    cr_assert_eq(blk_double_names("/tablet/sst/2@"), 1);

    /* Several sweeps go by between writing a file and naming it. */
    write_rows(10, 20);
    OK(ch_fault_set(cell->servers[2].env, "tablet_commit_files", "delay:30000"));
    OK(move_to(0, 1));
    OK(ch_fault_set(cell->servers[2].env, "tablet_commit_files", "off"));
    check_rows();
}

Test(many, the_sweep_takes_a_live_servers_lost_file_and_leaves_one_in_the_making)
{
    story_run(sweeps, 1, NULL, FLAGS("--sweep-interval=5s"));
}
