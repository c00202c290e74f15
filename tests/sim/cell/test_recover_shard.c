/* test_recover_shard.c: shards lose most or all of their logs under load, and are recovered
 * (txlayer/recovery.h). The injected fault alone says which acknowledged commits may be lost
 * (may_be_lost), and the plan must warn of each that is. Timestamps go on above all earlier ones,
 * and old members that return are refused. In every second world the database is on several
 * shards, and two of three have history files. */
#include <sys/param.h>

#include "cell.h"
#include "chassis/naming.h"
#include "queryapi/checker.h"
#include "consensus/journal.h"
#include "excused.h"
#include "google/datastore/v1/datastore.strata.h"
#include "seeds.h"
#include "swarm.h"
#include "test.h"
#include "txlayer/plan.h"
#include "txlayer/recovery.h"

#define DS(name) Google__Datastore__V1__##name
#define DS_NEW(arena, Type, prefix) CH_MESSAGE(arena, DS(Type), google__datastore__v1__##prefix)

enum { SHARDS = 4, WRITERS = 3, WRITES_MAX = 4000, TAGS = 12, PATIENCE_S = 120, RUN_S = 2000 };
enum {
    IN_FLIGHT_MS = 50, /* a member that does not lag has an acknowledged commit after this time */
    APPLIED_MS = 1000, /* and so has a data table that is not stalled */
    LATE_S = 10, /* a commit whose outcome is unknown takes effect within this time, or never */
};
enum failure { TWO_LOGS, ALL_LOGS, TWO_LOGS_AND_A_BIT, TWO_SERVERS, TWO_LOGS_AND_A_GAP, FAILURES };
static const char *const FAILURE_NAMES[] = { "two logs", "all logs", "two logs and a bit",
                                             "two servers", "two logs and a gap" };

/* Commit n writes a new Account, and sets its writer's Transfer to n. */
static struct {
    enum failure failure;
    uint32_t shard;
    struct ds_api api;
    struct txn_client *txn;
    struct ch_gate writers, holders;
    size_t writes, acked;
    uint64_t timestamps[WRITES_MAX]; /* 0: not acknowledged */
    uint8_t writer_of[WRITES_MAX];
    ch_time ended[WRITES_MAX], think;
    size_t rank[WRITES_MAX]; /* in the order of acknowledgements, from 1 */
    bool seen[WRITES_MAX];   /* after the recovery */
    size_t checked;          /* the commits before this one were sent before the recovery */

    /* What was injected. Without a stall or a lag, its time is that of the next fault. */
    ch_time lag_from, stall_from;
    size_t gap_rank; /* of the commit whose entry was destroyed; 0: none was */
    bool lags, snapshot_lost;

    uint64_t safe_until; /* what the plans said; it excuses nothing */
} world;

#define UNTIL(cond, ...)                                               \
    for (ch_time end_ = ch_in(cell_env(), PATIENCE_S * CH_S); !(cond); \
         cell_rest(100 * CH_MS, 200 * CH_MS))                          \
    MUST(ch_now(cell_env()) < end_, __VA_ARGS__)

/* ---- the load ---- */

static const char *account_name(struct base_arena *arena, size_t n)
{
    return base_arena_printf(arena, "a%zu-%zu", n % 8, n);
}

static const char *transfer_name(struct base_arena *arena, size_t writer)
{
    return base_arena_printf(arena, "t%zu", 3 * writer);
}

static ds_mutation *upsert(struct base_arena *arena, const char *kind, const char *name, size_t n)
{
    ds_entity *entity = ds_entity_new(arena, kind, name);
    int64_t tags[TAGS];

    for (size_t i = 0; i < TAGS; i++)
        tags[i] = (int64_t)(n + i);
    ds_set_int(arena, entity, "n", (int64_t)n);
    ds_set_ints(arena, entity, "tags", tags, TAGS);
    return ds_upsert(arena, entity);
}

static CH_WAITS void write_one(size_t writer, struct base_arena *arena)
{
    size_t n = world.writes++;
    DS(CommitRequest) *request = DS_NEW(arena, CommitRequest, commit_request);
    DS(CommitResponse) *reply = NULL;
    ds_mutation *mutations[] = { upsert(arena, "Account", account_name(arena, n), n),
                                 upsert(arena, "Transfer", transfer_name(arena, writer), n) };
    struct ch_call_options options = { .deadline = ch_in(cell_env(), 2 * CH_S), .no_retry = true };

    MUST(n < WRITES_MAX, "too many writes");
    world.writer_of[n] = (uint8_t)writer;
    world.ended[n] = options.deadline;
    request->project_id = ch_data_str("p");
    request->mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__TRANSACTIONAL;
    request->transaction_selector_case =
        GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_SINGLE_USE_TRANSACTION;
    request->single_use_transaction = DS_NEW(arena, TransactionOptions, transaction_options);
    request->mutations = mutations;
    request->n_mutations = 2;
    if (base_status_drop(ch_client_call(world.api.servers[writer % world.api.server_count],
                                        &google__datastore__v1__datastore__service
                                             .methods[GOOGLE__DATASTORE__V1__DATASTORE__COMMIT],
                                        request, &options, arena, (void **)&reply)) != BASE_OK)
        return;
    world.timestamps[n] = (uint64_t)reply->commit_time->seconds * 1000000 +
                          (uint64_t)reply->commit_time->nanos / 1000;
    world.ended[n] = ch_now(cell_env());
    world.rank[n] = ++world.acked;
}

static void run_writer(void *writer)
{
    CH_FIBER_ENTRY();
    while (!cell.stop) {
        struct base_arena arena = { 0 };

        write_one((size_t)(uintptr_t)writer, &arena);
        base_arena_free(&arena);
        cell_rest(0, world.think ?: 200 * CH_MS);
    }
}

static void writers_start(void)
{
    cell.stop = false;
    ch_gate_init(&world.writers, cell_env(), "writers");
    for (uintptr_t i = 0; i < WRITERS; i++)
        MUST(!base_failed(ch_gate_spawn(&world.writers, "writer", run_writer, (void *)i)), "spawn");
    if (cell.options.spread)
        cell_shards_move();
}

static CH_WAITS void writers_stop(void)
{
    cell.stop = true;
    ch_gate_close(&world.writers);
    ch_gate_join_always(&world.writers);
    cell_rest(4 * CH_S, 4 * CH_S); /* until the mover and the queryservers have given up */
}

static CH_WAITS void writes_go_on(size_t count)
{
    size_t wanted = world.acked + count;

    UNTIL(world.acked >= wanted, "commits do not go on");
}

/* ---- failures ---- */

static struct cell_program *txserver(size_t task)
{
    const char *prefix = base_arena_printf(&cell.arena, "txserver.%zu@", task);

    for (size_t i = 0; i < cell.program_count; i++)
        if (strncmp(cell.programs[i]->name, prefix, strlen(prefix)) == 0)
            return cell.programs[i];
    cell_fail(__FILE__, __LINE__, "there is no txserver %zu", task);
}

static const char *data_dir(const struct cell_program *program)
{
    for (char **arg = program->args.argv; *arg; arg++)
        if (strncmp(*arg, "--data-dir=", 11) == 0)
            return *arg + 11;
    cell_fail(__FILE__, __LINE__, "%s has no directory", program->name);
}

static const char *shard_dir(const struct cell_program *program)
{
    return base_arena_printf(&cell.arena, "%s/shard-%u", data_dir(program), world.shard);
}

/* Runs in the place of a txserver, so the agent starts the next one only afterwards. */
static int log_remove_main(struct ch_env *env, void *program)
{
    CH_FIBER_ENTRY();
    MUST(!base_failed(con_store_local_remove(env, shard_dir(program))), "the log stays");
    return 0;
}

/* Flips a bit in the used part of the newest snapshot or of some segment. */
static void bit_flip(struct cell_program *program, char **names, size_t count)
{
    struct base_buf bytes = { 0 };
    const char *path = NULL;
    size_t used = 0;

    while (used < 1024) {
        path =
            base_arena_printf(&cell.arena, "%s/%s", shard_dir(program), names[cell_below(count)]);
        base_buf_clear(&bytes);
        (void)ch_sim_disk_peek(program->node, path, &bytes);
        for (used = bytes.len; used > 0 && !bytes.data[used - 1];)
            used--;
    }
    ch_sim_disk_flip(program->node, path, cell_below(used - 512), 1);
    world.snapshot_lost = strstr(path, "/snapshot") != NULL;
    base_buf_free(&bytes);
}

/* Changes two bytes of commit n, if the file has it. The checksum would correct one. */
static bool commit_destroy(struct cell_program *program, const char *file, size_t n)
{
    const char *path = base_arena_printf(&cell.arena, "%s/%s", shard_dir(program), file);
    const char *name = account_name(&cell.arena, n);
    struct base_buf bytes = { 0 };

    (void)ch_sim_disk_peek(program->node, path, &bytes);
    const uint8_t *at = bytes.len ? memmem(bytes.data, bytes.len, name, strlen(name) + 1) : NULL;
    bool found = at != NULL;

    for (size_t i = 0; found && i < 2; i++)
        ch_sim_disk_flip(program->node, path, (size_t)(at - bytes.data) + i, 4);
    base_buf_free(&bytes);
    return found;
}

/* It takes one of the last commits, which the data table may lack. */
static void gap_make(struct cell_program *program, char **names, size_t count)
{
    for (size_t n = world.writes - cell_below(20); n-- > 0 && !world.gap_rank;)
        for (size_t i = 0; i < count && world.rank[n] && !world.gap_rank; i++)
            if (strstr(names[i], "segment-") && commit_destroy(program, names[i], n))
                world.gap_rank = world.rank[n];
    if (world.gap_rank)
        ch_sim_probe(cell_env(), "a commit's entry destroyed");
}

static int log_damage_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_program *program = arg;
    struct con_journal *journal;
    char **names;
    size_t count;

    MUST(!base_failed(con_journal_open(env, data_dir(program), 0, &journal)), "no journal");
    con_journal_close(journal); /* its replay would mend the damage */
    MUST(!base_failed(ch_dir_list(env, shard_dir(program), &cell.arena, &names, &count)), "no log");
    (world.failure == TWO_LOGS_AND_A_BIT ? bit_flip : gap_make)(program, names, count);
    return 0;
}

/* Keeps a txserver from running, with its disk as it is. */
static void run_holder(void *program)
{
    CH_FIBER_ENTRY();
    for (; !ch_cancelled(); cell_rest(CH_MS, 2 * CH_MS))
        ch_sim_kill(((struct cell_program *)program)->node);
}

static void table_stall(bool stalls)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "blockserver"))
            ch_sim_pause(cell.programs[i]->node, stalls);
}

/* The survivor may lag by seconds, and may have been the leader. The data table may stall before,
 * so that only the logs have the last commits. */
static CH_WAITS void fail(size_t survivor)
{
    struct cell_program *lasting = txserver(survivor);
    bool stalls = cell_below(3) > 0;

    world.stall_from = ch_now(cell_env());
    table_stall(stalls);
    cell_rest(0, stalls ? 2 * CH_S : 0);
    world.lags = cell_below(2);
    world.lag_from = ch_now(cell_env());
    ch_sim_pause(lasting->node, world.lags);
    cell_rest(0, world.lags ? 4 * CH_S : 0);
    ch_sim_pause(lasting->node, false);
    table_stall(false);
    for (size_t task = 0; task < CELL_MACHINES; task++) {
        struct cell_program *program = txserver(task);

        ch_sim_crash(program->node);
        if (world.failure == TWO_SERVERS && task != survivor)
            MUST(!base_failed(ch_gate_spawn(&world.holders, "holder", run_holder, program)),
                 "spawn");
        else if (task != survivor || world.failure == ALL_LOGS)
            ch_sim_start(program->node, log_remove_main, program);
        else if (world.failure == TWO_LOGS_AND_A_BIT || world.failure == TWO_LOGS_AND_A_GAP)
            ch_sim_start(program->node, log_damage_main, program);
    }
}

/* ---- recovering ---- */

/* All txservers must answer, except those that are held. */
static CH_WAITS enum base_code plan(uint32_t shard, size_t survivor, struct txn_recovery *recovery)
{
    struct base_arena *arena = &cell.arena;
    struct txn_recovery_server *servers =
        BASE_NEW_ARRAY(arena, struct txn_recovery_server, CELL_MACHINES);

    for (size_t task = 0; task < CELL_MACHINES; task++) {
        struct ch_name_entry name = { 0 };

        servers[task].target = base_arena_printf(arena, "/local/txserver/%zu", task);
        base_status_drop(ch_name_get(world.api.naming[0], servers[task].target,
                                     ch_in(cell_env(), CH_S), arena, &name));
        servers[task].address = base_bytes_cstr(arena, name.value);
        servers[task].runs = task == survivor || !world.holders.inside;
    }
    *recovery = (struct txn_recovery){ cell_env(), arena, shard, servers, CELL_MACHINES };
    struct base_status status = txn_recovery_plan(recovery);

    MUST(!base_failed(status) || status.code == BASE_UNAVAILABLE || status.code == BASE_NOT_FOUND,
         "no plan: %s", base_status_text(&status));
    return base_status_drop(status);
}

static void run_attempt(void *recovery)
{
    CH_FIBER_ENTRY();
    base_status_drop(txn_recovery_run(recovery));
}

/* The first attempt is cut short, sometimes with the survivor's power. */
static CH_WAITS void recover(uint32_t shard, size_t survivor)
{
    struct txn_recovery recovery;
    struct ch_gate attempt;

    UNTIL(plan(shard, survivor, &recovery) == BASE_OK, "shard %u has no plan", shard);
    MUST(recovery.survivor, "shard %u has a leader", shard);
    MUST(world.failure == ALL_LOGS || recovery.survivor == &recovery.servers[survivor] ||
             !recovery.survivor->told->last,
         "another log was chosen");
    MUST(world.failure == TWO_LOGS_AND_A_BIT ||
             (recovery.servers[survivor].told->damage.len > 0) == (world.gap_rank > 0),
         "the plan is wrong about damage: '%.*s'",
         BASE_FMT(ch_bytes_of(recovery.servers[survivor].told->damage)));
    if (recovery.outlook->table->database_count || shard == world.shard)
        world.safe_until = MIN(world.safe_until, recovery.outlook->safe_until);
    ch_gate_init(&attempt, cell_env(), "attempt");
    MUST(!base_failed(ch_gate_spawn(&attempt, "attempt", run_attempt, &recovery)), "spawn");
    cell_rest(0, 20 * CH_MS);
    if (cell_below(3) == 0)
        ch_sim_crash(txserver((size_t)(recovery.survivor - recovery.servers))->node);
    ch_gate_stop(&attempt);
    UNTIL(plan(shard, survivor, &recovery) == BASE_OK &&
              base_status_drop(txn_recovery_run(&recovery)) == BASE_OK,
          "shard %u is not recovered", shard);
}

/* Both come back at once, so they are a majority of each old group. */
static CH_WAITS void old_members_return(size_t survivor)
{
    struct txn_recovery recovery;

    ch_gate_stop(&world.holders);
    UNTIL(plan(0, survivor, &recovery) == BASE_OK, "the old members do not answer");
    writes_go_on(60);
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        UNTIL(plan(shard, survivor, &recovery) == BASE_OK, "shard %u has no plan", shard);
        MUST(recovery.old_count == 2 && recovery.leader == &recovery.servers[survivor] &&
                 recovery.leader->told->n_members == 1,
             "old members disturb shard %u", shard);
        for (size_t task = 0; task < CELL_MACHINES; task++)
            MUST(task == survivor || !recovery.servers[task].told->leads, "an old member leads");
        MUST(base_status_drop(txn_recovery_run(&recovery)) == BASE_OK, "old members stay");
    }
}

/* ---- checking ---- */

static CH_WAITS ds_entity *lookup(struct base_arena *arena, const char *kind, const char *name)
{
    ds_key *key = ds_key_new(arena, kind, name);
    ds_entity *found;

    UNTIL(ds_lookup(&world.api, arena, BASE_BYTES_EMPTY, &key, 1, &found), "no lookup: %s",
          world.api.said);
    return found;
}

static CH_WAITS uint64_t index_rows_wrong(bool repair)
{
    struct qry_run run = { { cell_env(), world.txn } };
    struct qry_check check = { &run, "p/", repair };
    struct qry_check_totals totals;

    UNTIL(base_status_drop(qry_check_database(&check, &totals)) == BASE_OK, "no check");
    base_status_drop(qry_run_end(&run, BASE_STATUS_OK));
    if (totals.repaired)
        ch_sim_probe(cell_env(), "recovery left index rows to repair");
    return totals.left;
}

/* Whether the injected fault can have taken an acknowledged commit from both the table and the log.
 * A gap costs its own batch and the next, and each has at most one commit of each writer. The ranks
 * do not tell the batches of a sharded database, whose snapshots also hold prepare records. */
static bool may_be_lost(size_t n)
{
    if (n >= world.checked || world.ended[n] < world.stall_from - APPLIED_MS * CH_MS)
        return false;
    if (world.failure == ALL_LOGS || world.ended[n] >= world.lag_from - IN_FLIGHT_MS * CH_MS)
        return true;
    if (cell.options.spread)
        return world.gap_rank || world.snapshot_lost;
    return world.gap_rank && world.rank[n] + WRITERS > world.gap_rank &&
           world.rank[n] < world.gap_rank + (size_t)2 * WRITERS;
}

/* `transfer` is the value of the Transfer of commit n's writer. */
static void commit_check(size_t n, bool there, int64_t transfer)
{
    /* An earlier commit of the writer whose outcome was unknown may have come later. */
    bool whole = there && (transfer >= (int64_t)n ||
                           (transfer >= 0 && !world.timestamps[transfer] &&
                            world.ended[transfer] + LATE_S * CH_S > world.ended[n]));

    MUST(there || !world.seen[n], "commit %zu was recovered, and is lost now", n);
    world.seen[n] = there;
    if (!world.timestamps[n])
        return;
    MUST(whole || may_be_lost(n), "%s: commit %zu is lost%s, from %" PRId64 " ms before the %s",
         FAILURE_NAMES[world.failure], n, there ? " in part" : "",
         (int64_t)((world.lag_from - world.ended[n]) / CH_MS), world.lags ? "lag" : "failure");
    MUST(whole || world.timestamps[n] > world.safe_until,
         "commit %zu at %" PRIu64 " is lost; the bound is %" PRIu64, n, world.timestamps[n],
         world.safe_until);
    if (n < world.checked && world.timestamps[n] <= world.safe_until)
        ch_sim_probe(cell_env(), "recovery promised a commit");
}

static void losses_count(void)
{
    size_t excused = 0, lost = 0;

    for (size_t n = 0; n < world.checked; n++) {
        excused += world.timestamps[n] && may_be_lost(n);
        lost += world.timestamps[n] && !world.seen[n];
    }
    excused_add("acknowledged commits", excused, world.acked);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": %s, %s: %zu commits, %zu excused, %zu lost\n", cell.seed,
                FAILURE_NAMES[world.failure], world.lags ? "lag" : "no lag", world.acked, excused,
                lost);
}

/* Returns a checksum of what lookups find. */
static CH_WAITS uint64_t check(void)
{
    struct base_arena arena = { 0 };
    struct ds_asked by_index = { "Account", .order = { { "n" } }, .in_pieces = true };
    int64_t transfers[WRITERS];
    ds_entity **listed;
    size_t listed_count, found = 0;
    uint64_t sum = 0;

    UNTIL(ds_query(&world.api, &arena, BASE_BYTES_EMPTY, &by_index, &listed, &listed_count),
          "no query: %s", world.api.said);
    for (size_t i = 0; i < WRITERS; i++) {
        ds_entity *transfer = lookup(&arena, "Transfer", transfer_name(&arena, i));

        transfers[i] = transfer ? ds_int(transfer, "n") : -1;
        sum = sum * 31 + (uint64_t)transfers[i];
    }
    for (size_t n = 0; n < world.writes; n++) {
        bool there = lookup(&arena, "Account", account_name(&arena, n));

        commit_check(n, there, transfers[world.writer_of[n]]);
        MUST(!there || (found < listed_count && ds_int(listed[found++], "n") == (int64_t)n),
             "a query lacks account %zu", n);
        sum = sum * 31 + there;
    }
    MUST(found == listed_count, "a query finds %zu accounts, and lookups %zu", listed_count, found);
    if (cell.options.history_s)
        past_load.check(&world.api, &arena);
    base_arena_free(&arena);
    return sum;
}

static void timestamps_check(void)
{
    uint64_t before = 0;

    for (size_t n = 0; n < world.writes; n++)
        if (n < world.checked)
            before = MAX(before, world.timestamps[n]);
        else
            MUST(!world.timestamps[n] || world.timestamps[n] > before, "timestamps went back");
}

static CH_WAITS void txservers_restart(void)
{
    for (size_t task = 0; task < CELL_MACHINES; task++)
        ch_sim_crash(txserver(task)->node);
}

/* ---- the stories ---- */

static CH_WAITS void world_up(void)
{
    cell_up();
    ds_open(&world.api, cell_env(), 0);
    world.txn = txn_client_new(
        cell_env(), &(struct txn_client_options){ world.api.naming[0], "/local/txserver", true });
    ch_gate_init(&world.holders, cell_env(), "holders");
}

static CH_WAITS void world_down(void)
{
    txn_client_free(world.txn);
    ds_close(&world.api);
    cell_down();
}

/* The database is deleted once, and check() would find the account from before. Then servers
 * restart under load. The seed's small limits add compactions, splits and snapshots of logs. */
static CH_WAITS void live(void)
{
    ds_mutation *old = upsert(&cell.arena, "Account", "deleted", WRITES_MAX);

    MUST(ds_commit(&world.api, &cell.arena, BASE_BYTES_EMPTY, &old, 1, NULL) == DS_DONE, "%s",
         world.api.said);
    world.api.database = "(default)";
    MUST(ds_delete_database(&world.api, &cell.arena) == DS_DONE, "%s", world.api.said);
    world.api.database = "";
    if (cell.options.history_s)
        cell_past_write(&world.api);
    world.think = 2 * CH_S;
    writers_start();
    cell_faults(FAULT_MOVE | FAULT_KILL | FAULT_STOP | FAULT_POWER_ALL, 5 * CH_S, 2 * CH_S);
    cell_wait_healthy(PATIENCE_S * CH_S);
    writes_go_on(5);
    writers_stop();
    world.think = 0;
}

static CH_WAITS void shard_choose(void)
{
    struct txn_placed *ranges;
    size_t count;

    UNTIL(base_status_drop(txn_placement(world.txn, "p/", ch_in(cell_env(), CH_S), &cell.arena,
                                         &ranges, &count)) == BASE_OK,
          "no map");
    world.shard = ranges[cell_below(count)].shard;
}

/* While a majority has its logs, no plan has a survivor. */
static CH_WAITS void election_watch(void)
{
    struct txn_recovery recovery;

    txservers_restart();
    UNTIL(plan(0, 0, &recovery) == BASE_OK, "no leader");
    MUST(recovery.leader, "a shard that has its majority is to be recovered");
}

/* Too little for the cluster's time to correct it. */
static void clocks_step(int64_t seconds)
{
    for (size_t task = 0; task < CELL_MACHINES; task++)
        ch_sim_clock_jump(txserver(task)->node, seconds * 1000000);
}

/* The new group cannot know what was written since this timestamp. */
static CH_WAITS void old_transaction_check(uint64_t read_at)
{
    struct txn_write write = { .key = { BASE_BYTES_LIT("group"), BASE_BYTES_LIT("key") } };
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = &write.key,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = BASE_BYTES_LIT("0123456789abcdef") };
    uint64_t timestamp;

    MUST(base_status_drop(txn_commit(world.txn, "p/", &commit, ch_in(cell_env(), 30 * CH_S),
                                     &timestamp)) == BASE_ABORTED,
         "a transaction from before the recovery commits");
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    size_t survivor = cell_below(CELL_MACHINES);
    int64_t ahead_s = cell.seed % 3 == 1 ? 40 : 0;
    uint64_t read_at;

    world_up();
    live();
    clocks_step(ahead_s);
    if (ahead_s)
        election_watch();
    writers_start();
    writes_go_on(20 + cell_below(cell.options.spread ? 400 : 150));
    shard_choose();
    UNTIL(base_status_drop(
              txn_read_timestamp(world.txn, "p/", ch_in(cell_env(), CH_S), &read_at)) == BASE_OK,
          "no timestamp");
    fail(survivor);
    clocks_step(-ahead_s);
    writers_stop();
    world.checked = world.writes;
    for (uint32_t shard = 0; shard < SHARDS; shard++)
        if (shard == world.shard || world.failure == TWO_SERVERS)
            recover(shard, survivor);
    if (!cell.options.spread)
        old_transaction_check(read_at);
    MUST(index_rows_wrong(true) == 0, "index rows are not repaired");
    uint64_t sum = check();

    losses_count();
    ch_sim_crash(txserver(survivor)->node); /* nothing was right only in a leader's memory */
    MUST(check() == sum, "the data changes without a commit");
    writers_start();
    writes_go_on(20);
    if (world.failure == TWO_SERVERS)
        old_members_return(survivor);
    cell_wait_healthy(PATIENCE_S * CH_S);
    txservers_restart();
    writes_go_on(20);
    writers_stop();
    check();
    timestamps_check();
    MUST(index_rows_wrong(false) == 0, "index rows are wrong");
    world_down();
}

static void run_seed(uint64_t seed)
{
    memset(&world, 0, sizeof(world));
    world.failure = seed / 2 % FAILURES;
    world.safe_until = UINT64_MAX;
    /* Of four rounds of the failures, one has the previous level's formats, and one has both. */
    uint64_t round = seed / 2 / FAILURES % 4;

    /* The check reads one snapshot for longer than the shortest retention. */
    cell_begin(seed, &(struct cell_options){
                         .loads = 1,
                         .spread = seed % 2,
                         .upgrades = round == 2,
                         .stays_old = round == 1,
                         .history_s = seed / 3 % 3 && round != 1 && round != 2 ? 3600 : 0,
                         .limits = (const char *[]){ "--retention=3600s", NULL } });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    MUST(ch_sim_probe_count(cell.sim, "txlayer compressed entry taken"),
         "the log has the wrong format");
    cell_end();
}

Test(sim_cell, shards_are_recovered, .timeout = 30000)
{
    uint64_t count = seeds_count_all(2 * FAILURES);

    if (count == 1)
        run_seed(seeds_first(12000));
    else
        cr_assert_eq(swarm_run(seeds_first(12000), count, run_seed), 0u);
    cr_assert(count < FAILURES || swarm_reached("recovery promised a commit"));
    cr_assert(count / 2 < FAILURES || swarm_reached("a commit's entry destroyed"));
    cr_assert(excused_judge());
}

static CH_WAITS void name_set(const char *path, const char *value)
{
    MUST(!base_failed(ch_name_set(world.api.naming[0], path, base_bytes_str(value), CH_NAME_ANY,
                                  false, ch_in(cell_env(), 5 * CH_S), NULL)),
         "%s is not set", path);
}

static void run_never_founded(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_recovery recovery;

    world_up();
    name_set("/local/groups/shard-4", "0123456789abcdef"); /* a member whose disk is lost */
    name_set(base_arena_printf(&cell.arena, TXN_PLAN_NAME, "local"), "3 5 4");
    cell_rest(10 * CH_S, 10 * CH_S);
    MUST(plan(SHARDS + 1, 0, &recovery) == BASE_NOT_FOUND, "a shard that does not exist");
    world.failure = ALL_LOGS;
    recover(SHARDS, 0);
    UNTIL(base_status_drop(txn_move(world.txn, "p/", BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, SHARDS,
                                    ch_in(cell_env(), 3 * CH_S))) == BASE_OK,
          "the shard takes no entity groups");
    writers_start();
    writes_go_on(10);
    writers_stop();
    check();
    world_down();
}

Test(sim_cell, a_shard_that_was_never_founded_is_recovered)
{
    cell_begin(ch_sim_seed(1), &(struct cell_options){ .loads = 1 });
    ch_sim_do(cell.sim, run_never_founded, NULL, RUN_S * CH_S);
    cell_end();
}
