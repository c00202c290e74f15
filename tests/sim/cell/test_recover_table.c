/* test_recover_table.c: sectors are destroyed in one kind of the data table's files, on the only
 * machine or on the survivor of three. The fault touches no Raft log. So while the logs are too
 * short to be truncated, the recovery may lose nothing of Datastore: no entity, no delete, no index
 * row and no version of the past. A client reads throughout, and nothing restarts after the replay,
 * so an answer from before it would stay in the caches. */
#include <sys/param.h>

#include "blockstore/blockstore.h"
#include "queryapi/checker.h"
#include "recover_faults.h"
#include "seeds.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "swarm.h"
#include "tablet/tablet.h"
#include "test.h"
#include "txlayer/recovery.h"

#define DATA_TABLE TAB_OWN_INSTANCE "/tables/txdata"

enum { ACCOUNTS = 250, COMMITS = 120, NOTE_BYTES = 1500, SECTOR = 512, RUN_S = 2000 };
enum { LOG_SECTORS = 16 }; /* A single one often has only writes that were overwritten since. */
enum { JOURNAL_COMMITS = 20, JOURNAL_TAIL_BYTES = 32 << 10 };
/* A history file may begin like the current file that it was made from. So a file is recognized by
 * as much as the smallest block holds. */
enum { HEAD_BYTES = 64 << 10 };
enum { SHORT_RETENTION_S = 30, LONG_RETENTION_S = 3600 };
enum kind { JOURNAL, COMMIT_LOG, SSTABLE, HISTORY_FILE, METADATA, KINDS };
static const char *const KIND_NAMES[KINDS] = { "journal", "commit log", "SSTable", "history file",
                                               "METADATA" };

static struct story {
    enum kind kind;
    bool truncates;    /* the logs are short, so the past that a history file had may be lost */
    bool small_blocks; /* most seeds then draw SSTable blocks of a few cells */
    int64_t revs[ACCOUNTS]; /* 0: the account is deleted, or was never written */
    int64_t commits;
    struct sector {
        const char *path;
        size_t offset;
    } * sectors; /* that are to be destroyed */
    size_t sector_count;
} story;

/* ---- the load ---- */

/* The names lie in all the ranges that cell_shards.c moves. */
static const char *account_name(struct base_arena *arena, size_t account)
{
    return base_arena_printf(arena, "a%zu-%zu", account % CELL_ACCOUNTS, account);
}

static ds_mutation *account_change(struct base_arena *arena, size_t account)
{
    ds_entity *entity = ds_entity_new(arena, "Account", account_name(arena, account));

    story.revs[account] = story.revs[account] && cell_below(2) ? 0 : story.commits;
    ds_set_int(arena, entity, "rev", story.revs[account]);
    ds_set_text(arena, entity, "note", cell_text(arena, cell_below(UINT32_MAX), NOTE_BYTES));
    return story.revs[account] ? ds_upsert(arena, entity) : ds_delete(arena, entity->key);
}

/* Each commit creates, overwrites or deletes two accounts, which may be in different shards. */
static CH_WAITS void accounts_write(struct ds_api *api, size_t commits)
{
    for (size_t i = 0; i < commits; i++, cell_rest(0, 200 * CH_MS)) {
        struct base_arena arena = { 0 };
        size_t first = cell_below(ACCOUNTS);
        size_t second = (first + 1 + cell_below(ACCOUNTS - 1)) % ACCOUNTS;
        ds_mutation *mutations[2];

        story.commits++;
        mutations[0] = account_change(&arena, first);
        mutations[1] = account_change(&arena, second);
        /* A move of entity groups may abort it. */
        while (ds_commit(api, &arena, BASE_BYTES_EMPTY, mutations, 2, NULL) != DS_DONE)
            MUST(api->code == BASE_ABORTED, "%s", api->said);
        base_arena_free(&arena);
    }
}

/* False: the lookup has failed. */
static CH_WAITS bool accounts_check(struct ds_api *api)
{
    struct base_arena arena = { 0 };
    ds_key *keys[ACCOUNTS];
    ds_entity *found[ACCOUNTS];

    for (size_t i = 0; i < ACCOUNTS; i++)
        keys[i] = ds_key_new(&arena, "Account", account_name(&arena, i));
    bool answered = ds_lookup(api, &arena, BASE_BYTES_EMPTY, keys, ACCOUNTS, found);

    for (size_t i = 0; answered && i < ACCOUNTS; i++) {
        int64_t rev = found[i] ? ds_int(found[i], "rev") : 0;

        MUST(rev == story.revs[i], "%s: account %zu has rev %" PRId64 " instead of %" PRId64,
             KIND_NAMES[story.kind], i, rev, story.revs[i]);
    }
    base_arena_free(&arena);
    return answered;
}

static void run_reader(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    ds_open(&api, cell_env(), 0);
    for (; !cell.stop; cell_rest(10 * CH_MS, 200 * CH_MS))
        accounts_check(&api);
    ds_close(&api);
}

static bool is_in_logs(enum kind kind)
{
    return kind == JOURNAL || kind == COMMIT_LOG;
}

/* METADATA is flushed, so the new logs have mostly Datastore. */
static CH_WAITS void tabletservers_restart(void)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (base_bytes_starts_with(base_bytes_str(cell.programs[i]->name),
                                   BASE_BYTES_LIT("tabletserver"))) {
            ch_sim_stop_begin(cell.programs[i]->node);
            cell_rest(5 * CH_S, 5 * CH_S);
        }
}

static CH_WAITS void live(struct ds_api *api)
{
    delete_a_database(api);
    if (cell.options.spread)
        cell_shards_move();
    if (is_in_logs(story.kind)) {
        past_load.begin(api);
        tabletservers_restart();
    } else {
        cell_past_write(api);
    }
    accounts_write(api, COMMITS);
    for (size_t i = 0; i < 10; i++)
        past_load.step(api, &cell.arena, NULL);
    if (cell.options.history_s == SHORT_RETENTION_S) /* tombstones are collected meanwhile */
        cell_rest(2 * SHORT_RETENTION_S * CH_S, 3 * SHORT_RETENTION_S * CH_S);
    accounts_write(api, COMMITS / 4);
    cell.stop = true;
    cell_rest(4 * CH_S, 4 * CH_S); /* until the mover has given up */
}

/* ---- the damage ---- */

/* Chooses a sector in each of the survivor's files in that directory that begin with `head`. */
static CH_WAITS void sectors_choose(const char *below, struct base_bytes head)
{
    struct cell_program *blockserver = program_of("blockserver");
    const char *dir =
        base_arena_printf(&cell.arena, "%s%s", flag_of(blockserver, "--data-dir="), below);
    char **names = NULL;
    size_t count = 0;

    OK(ch_dir_list(blockserver->env, dir, &cell.arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = base_arena_printf(&cell.arena, "%s/%s", dir, names[i]);
        struct base_buf bytes = { 0 };

        ch_sim_disk_peek(blockserver->node, path, &bytes);
        while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0)
            bytes.len--;
        if (bytes.len > 0 && base_bytes_starts_with(base_buf_bytes(&bytes), head)) {
            /* The journal needs only its newest records, and a block's file has a trailer. */
            size_t offset = head.len ? cell_below(bytes.len / 2 + 1)
                                     : bytes.len - MIN(bytes.len, JOURNAL_TAIL_BYTES);

            BASE_GROW(&cell.arena, story.sectors, story.sector_count);
            story.sectors[story.sector_count++] =
                (struct sector){ .path = path, .offset = offset / SECTOR * SECTOR };
        }
        base_buf_free(&bytes);
    }
}

static CH_WAITS void sstable_choose(struct blk_client *blk, const char *path)
{
    struct blk_reader *reader = NULL;
    uint8_t *head = base_arena_alloc(&cell.arena, HEAD_BYTES);
    size_t got = 0;

    /* A compaction may have replaced the file meanwhile. */
    if (base_status_drop(blk_open_read(blk, path, recover_deadline(), &reader)) != BASE_OK)
        return;
    if (base_status_drop(blk_read(reader, 0, head, HEAD_BYTES, recover_deadline(), &got)) ==
        BASE_OK)
        sectors_choose("/blocks", base_bytes(head, got));
    blk_reader_close(reader);
}

static CH_WAITS void sstables_choose(struct ds_api *api)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__ListTabletsRequest request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    Strata__Tablet__V1__ListTabletsReply *reply = NULL;
    bool unknown = false;

    request.table = ch_data_str(story.kind == METADATA ? "" : DATA_TABLE);
    if (!bt_call(api, &methods[STRATA__TABLET__V1__TABLETMASTER__LIST_TABLETS], &request,
                 &cell.arena, (void **)&reply, &unknown))
        return;
    struct blk_client *blk = blk_client_new(
        cell_env(), &(struct blk_client_options){ .naming = api->naming[0], .cell = cell_name(0) });

    for (size_t i = 0; i < reply->n_tablets; i++)
        for (size_t k = 0; k < reply->tablets[i]->n_files; k++) {
            const Strata__Tablet__V1__SstableMeta *file = reply->tablets[i]->files[k];

            if ((file->marks && file->marks->history) == (story.kind == HISTORY_FILE))
                sstable_choose(blk, base_bytes_cstr(&cell.arena, ch_bytes_of(file->path)));
        }
    blk_client_free(blk);
}

/* Afterwards the power is off, and only the survivor has its disks. */
static CH_WAITS void damage(struct ds_api *api)
{
    ch_time deadline = recover_deadline();

    if (story.kind == JOURNAL) {
        accounts_write(api, JOURNAL_COMMITS);
        cell_rest(200 * CH_MS, 200 * CH_MS); /* a survivor of three has the last entry by then */
    }
    for (; story.sector_count == 0; cell_rest(0, story.sector_count ? 0 : CH_S)) {
        MUST(ch_now(cell_env()) < deadline, "there is no %s to damage", KIND_NAMES[story.kind]);
        if (story.kind == JOURNAL)
            sectors_choose("/journal", BASE_BYTES_EMPTY);
        else if (story.kind == COMMIT_LOG)
            sectors_choose("/blocks", BASE_BYTES_LIT("TLOG"));
        else
            sstables_choose(api);
        if (story.sector_count == 0) /* all history files may have been collected */
            accounts_write(api, JOURNAL_COMMITS);
    }
    power(false);
    struct ch_sim_node *disk = program_of("blockserver")->node;
    size_t length = (size_t)SECTOR * (is_in_logs(story.kind) ? LOG_SECTORS : 1);

    for (const struct sector *at = story.sectors; at < story.sectors + story.sector_count; at++) {
        struct base_buf bytes = { 0 };

        ch_sim_disk_peek(disk, at->path, &bytes);
        for (size_t i = at->offset; i < at->offset + length && i < bytes.len; i++)
            ch_sim_disk_flip(disk, at->path, i, bytes.data[i]); /* to zero */
        base_buf_free(&bytes);
    }
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine != world.survivor)
            ch_sim_disk_lose(cell.programs[i]->node);
}

/* ---- the story ---- */

static CH_WAITS void index_rows_check(struct ds_api *api)
{
    struct txn_client *txn = txn_client_new(
        cell_env(), &(struct txn_client_options){ api->naming[0], "/local/txserver", true });
    struct qry_run run = { { cell_env(), txn } };
    struct qry_check check = { &run, "p/", false };
    struct qry_check_totals totals;

    OK(qry_check_database(&check, &totals));
    base_status_drop(qry_run_end(&run, BASE_STATUS_OK));
    MUST(totals.left == 0, "%s: %" PRIu64 " index rows are wrong", KIND_NAMES[story.kind],
         totals.left);
    txn_client_free(txn);
}

static CH_WAITS void everything_check(struct ds_api *api)
{
    for (ch_time deadline = recover_deadline(); !accounts_check(api); cell_rest(0, CH_S))
        MUST(ch_now(cell_env()) < deadline, "the accounts cannot be read: %s", api->said);
    if (!story.truncates)
        past_load.check(api, &cell.arena);
    check_the_deleted_database(api);
    index_rows_check(api);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    struct ch_gate reader;
    struct txn_replayed replayed;
    struct tab_damage *records = NULL;
    size_t record_count = 0;

    cell_up();
    ds_open(&api, cell_env(), 0);
    world.survivor = cell_below(world.machines);
    live(&api);
    wait_replicated(&api);
    damage(&api);
    cell.stop = false;
    ch_gate_init(&reader, cell_env(), "reader");
    OK(ch_gate_spawn(&reader, "reader", run_reader, NULL));
    recover_machine(&api);
    if (cell_below(3) == 0) { /* the power fails in the middle of the replay, or soon after */
        cell_rest(0, 100 * CH_MS);
        cell_machine_off(world.survivor);
        cell_machine_on(world.survivor);
    }
    OK(txn_replay_wait(cell_env(), api.naming[0], cell_name(0), recover_deadline(), &replayed));
    /* One log of three is not provably current if its shard has been idle for the retention. */
    bool may_lag = world.machines > 1 && cell.options.history_s == SHORT_RETENTION_S;

    MUST(story.truncates ||
             (replayed.commits >= (uint64_t)story.commits && (may_lag || replayed.left_out == 0)),
         "%" PRIu64 " commits are replayed, and %" PRIu64 " left out", replayed.commits,
         replayed.left_out);
    if (replayed.left_out > 0)
        ch_sim_probe(cell_env(), "commits left out of a replay");
    everything_check(&api);
    cell.stop = true;
    ch_gate_join_always(&reader);
    accounts_write(&api, 10);
    cell_rest(20 * CH_S, 20 * CH_S); /* compactions meet the replayed versions */
    everything_check(&api);
    OK(tab_damage_list(api.naming[0], cell_name(0), recover_deadline(), &cell.arena, &records,
                       &record_count));
    MUST(record_count == world.loss.damage_count, "the replay has cleared a record of damage");
    if (record_count > 0)
        ch_sim_probe(cell_env(), KIND_NAMES[story.kind]);
    ds_close(&api);
    cell_down();
}

/* Every third world has three machines. */
static void world_run(uint64_t seed, bool sharded, int64_t retention_s, const char *const *limits)
{
    world = (struct world){ .machines = seed % 3 ? 1 : CELL_MACHINES };
    cell_watch();
    cell_begin(seed, &(struct cell_options){ .machines = world.machines,
                                             .spread = sharded,
                                             .history_s = retention_s,
                                             .thresholds = story.small_blocks,
                                             .limits = limits });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

/* The seeds take the kinds of file in turn, and every second world is sharded. Old commits of a
 * sharded database are not replayed, so only the other worlds may have the short retention. */
static void run_with_whole_logs(uint64_t seed)
{
    static const char *const flushing[] = { "--log-bytes=32MiB", NULL };
    static const char *const logging[] = { "--log-bytes=32MiB",
                                           "--block-bytes=64KiB",
                                           "--direct-append-bytes=256KiB",
                                           "--log-segment-bytes=64MiB",
                                           "--memtable-bytes=16MiB",
                                           "--memory-bytes-max=256MiB",
                                           "--tablet-split-bytes=256MiB",
                                           "--busy-requests-per-second=0",
                                           "--balance-bytes=1GiB",
                                           "--sweep-every=600s",
                                           NULL };

    story = (struct story){ .kind = (enum kind)(seed % KINDS) };
    world_run(seed, seed % 2, seed % 4 ? LONG_RETENTION_S : SHORT_RETENTION_S,
              is_in_logs(story.kind) ? logging : flushing);
}

Test(sim_cell, a_replay_repairs_a_damaged_table, .timeout = 30000)
{
    uint64_t count = seeds_count_all(8 * KINDS);

    cr_assert_eq(swarm_run(seeds_first(1), count, run_with_whole_logs), 0u);
    cr_assert(seeds_first(1) != 1 || count < 8 * KINDS || swarm_missed(KIND_NAMES, KINDS) == 0);
}

/* METADATA has many rows and small blocks, so the damage often ends in the middle of a row. */
static void run_with_many_tablets(uint64_t seed)
{
    story = (struct story){ .kind = METADATA, .small_blocks = true };
    world_run(seed, seed % 2, LONG_RETENTION_S,
              (const char *const[]){ "--log-bytes=32MiB", "--tablet-split-bytes=32KiB",
                                     "--memtable-bytes=8KiB", NULL });
}

Test(sim_cell, a_replay_follows_the_loss_of_half_a_row_of_metadata, .timeout = 30000)
{
    uint64_t count = seeds_count_all(12);

    cr_assert_eq(swarm_run(seeds_first(1), count, run_with_many_tablets), 0u);
    cr_assert(seeds_first(1) != 1 || count < 12 || swarm_reached("tablet METADATA row is partial"));
}

/* The loss of history files takes tombstones from the table, but leaves its present state right.
 * The replay must not spoil that, although each shard's log now begins at another time. */
static void run_with_short_logs(uint64_t seed)
{
    story = (struct story){ .kind = HISTORY_FILE, .truncates = true };
    world_run(seed, true, seed % 2 ? LONG_RETENTION_S : SHORT_RETENTION_S,
              (const char *const[]){ "--log-bytes=64KiB", NULL });
}

Test(sim_cell, a_replay_of_truncated_logs_brings_nothing_back, .timeout = 30000)
{
    uint64_t count = seeds_count_all(4);

    cr_assert_eq(swarm_run(seeds_first(1), count, run_with_short_logs), 0u);
    cr_assert(seeds_first(1) != 1 || count < 4 || swarm_reached("commits left out of a replay"));
}
