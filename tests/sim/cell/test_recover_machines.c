/* test_recover_machines.c: a cell under load loses two of three machines, or one of two, or its
 * only machine has a damaged log. The survivor lags in a way that the seed chooses. After the
 * recovery the cell serves again, and every acknowledged write is there, unless it is newer than
 * the time that the recovery named, or lies in a range that is recorded as damaged. Then new
 * machines join a cell that had three, and blocks have three replicas again. */
#include <sys/param.h>

#include "blockstore/recover.h"
#include "cell.h"
#include "chassis/leader.h"
#include "clustermgr/recover.h"
#include "seeds.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "swarm.h"
#include "tablet/damage.h"
#include "tablet/tablet.h"
#include "test.h"
#include "txlayer/recovery.h"

#define BT(name) Google__Bigtable__V2__##name
#define BT_NEW(arena, Type, prefix) CH_MESSAGE(arena, BT(Type), google__bigtable__v2__##prefix)
#define OK(call)                                                                  \
    do {                                                                          \
        struct base_status failure = (call);                                      \
        MUST(!base_failed(failure), "%s: %s", #call, base_status_text(&failure)); \
    } while (0)

enum { WRITES_MAX = 2000, WRITERS = 4, VALUE_BYTES = 600, PATIENCE_S = 120, RUN_S = 2000 };
static const char *const TABLES[] = { "projects/p/instances/i/tables/a",
                                      "projects/p/instances/i/tables/b" };
static const char *const KEEPERS[] = { "blockmaster", "blockserver", "clustermaster" };
enum { TABLE_COUNT = 2, DATASTORE = TABLE_COUNT };

static struct world {
    size_t machines, survivor;
    struct write {
        char key[16];
        size_t place;    /* a table, or DATASTORE */
        int64_t done_us; /* 0: it was not acknowledged */
    } writes[WRITES_MAX];
    size_t count;
    int64_t safe_before_us, shards_safe_until;
    struct tab_damage *damages;
    size_t damage_count;
} world;

static ch_time patience(void)
{
    return ch_in(cell_env(), PATIENCE_S * CH_S);
}

/* ---- the load: each write has a key of its own ---- */

static const char *value_of(struct base_arena *arena, const struct write *write)
{
    return cell_text(arena, (uint64_t)(write - world.writes), VALUE_BYTES);
}

static CH_WAITS bool put_row(struct ds_api *api, const struct write *write,
                             struct base_arena *arena)
{
    BT(MutateRowRequest) *request = BT_NEW(arena, MutateRowRequest, mutate_row_request);
    BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);

    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = BT_NEW(arena, Mutation__SetCell, mutation__set_cell);
    mutation->set_cell->family_name = ch_data_str("f");
    mutation->set_cell->value = ch_data_str(value_of(arena, write));
    request->table_name = ch_data_str(TABLES[write->place]);
    request->row_key = ch_data_str(write->key);
    request->mutations = &mutation;
    request->n_mutations = 1;
    return base_status_drop(tab_mutate_row(api->bigtable, request, ch_in(api->env, 3 * CH_S))) ==
           BASE_OK;
}

static CH_WAITS bool put_entity(struct ds_api *api, const struct write *write,
                                struct base_arena *arena)
{
    ds_entity *entity = ds_entity_new(arena, "Write", write->key);
    ds_mutation *mutation = ds_upsert(arena, entity);

    ds_set_text(arena, entity, "value", value_of(arena, write));
    return ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE;
}

static CH_WAITS bool put(struct ds_api *api, size_t place)
{
    struct base_arena arena = { 0 };
    struct write *write = &world.writes[world.count];

    MUST(world.count++ < WRITES_MAX, "too many writes");
    snprintf(write->key, sizeof(write->key), "%04x-%u", (unsigned)cell_below(1 << 16),
             (unsigned)world.count);
    write->place = place;
    if (place == DATASTORE ? put_entity(api, write, &arena) : put_row(api, write, &arena))
        write->done_us = ch_wall_us(cell_env());
    base_arena_free(&arena);
    return write->done_us > 0;
}

static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    ds_open(&api, cell_env(), cell_below(CELL_QUERYSERVERS));
    while (!cell.stop) {
        put(&api, cell_below(DATASTORE + 1));
        cell_rest(20 * CH_MS, 400 * CH_MS);
    }
    ds_close(&api);
}

static CH_WAITS void put_everywhere(struct ds_api *api)
{
    ch_time deadline = patience();

    for (size_t i = 0; i < TABLE_COUNT; i++)
        OK(tab_ensure_table(api->bigtable, "projects/p/instances/i", strrchr(TABLES[i], '/') + 1,
                            &(struct tab_family_def){ "f" }, 1, deadline));
    for (size_t place = 0; place <= DATASTORE; place++)
        while (!put(api, place)) {
            MUST(ch_now(cell_env()) < deadline, "place %zu takes no write: %s", place, api->said);
            cell_rest(CH_S, CH_S);
        }
}

/* ---- the failure ---- */

/* The survivor's program whose name begins so. */
static struct cell_program *program_of(const char *name)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine == world.survivor &&
            strncmp(cell.programs[i]->name, name, strlen(name)) == 0)
            return cell.programs[i];
    cell_fail(__FILE__, __LINE__, "the survivor has no %s", name);
}

static const char *flag_of(const struct cell_program *program, const char *flag)
{
    for (int i = 0; i < program->args.argc; i++)
        if (strncmp(program->args.argv[i], flag, strlen(flag)) == 0)
            return program->args.argv[i] + strlen(flag);
    cell_fail(__FILE__, __LINE__, "%s has no %s", program->name, flag);
}

/* Runs `fn` on the disk of a program that does not run. */
static CH_WAITS void on_disk(struct cell_program *program, ch_main_fn *fn)
{
    ch_sim_start(program->node, fn, program);
    while (ch_sim_running(program->node))
        cell_rest(10 * CH_MS, 10 * CH_MS);
}

static CH_WAITS void lag(void)
{
    const char *host = cell.machines[world.survivor].host;
    uint64_t how = cell_below(8);

    if (how < 3)
        ch_sim_pause(program_of(KEEPERS[how])->node, true);
    if (how == 3)
        ch_sim_disk_delay(program_of("blockserver")->node, 100 * CH_MS, 2 * CH_S);
    for (size_t i = 0; how == 4 && i < CELL_MACHINES; i++)
        if (i != world.survivor) {
            ch_sim_net_cut(cell.sim, host, cell.machines[i].host, true);
            ch_sim_net_cut(cell.sim, cell.machines[i].host, host, true);
        }
    if (how == 5) { /* it misses some blocks, and has later ones */
        ch_sim_pause(program_of("blockserver")->node, true);
        cell_rest(CH_S, 3 * CH_S);
        ch_sim_pause(program_of("blockserver")->node, false);
    }
    cell_rest(0, cell_below(2) ? CH_S : 15 * CH_S);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "lag %" PRIu64 ", ", how);
}

/* Flips a bit in the second half of what the last used segment of the program's log holds. */
static int damage_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_program *program = arg;
    bool journal = program == program_of("blockserver");
    const char *below = journal ? "/journal" : program == program_of("blockmaster") ? "/log" : "";
    const char *dir =
        base_arena_printf(&cell.arena, "%s%s", flag_of(program, "--data-dir="), below);
    const char *last = "";
    size_t count, used = 0;
    char **names;

    OK(ch_dir_list(env, dir, &cell.arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = base_arena_printf(&cell.arena, "%s/%s", dir, names[i]);
        struct base_buf bytes = { 0 };

        if ((journal || strstr(names[i], "segment-")) && strcmp(path, last) > 0)
            ch_sim_disk_peek(program->node, path, &bytes);
        while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0)
            bytes.len--;
        last = bytes.len ? path : last;
        used = bytes.len ? bytes.len : used;
        base_buf_free(&bytes);
    }
    MUST(used > 0, "there is no segment in %s", dir);
    ch_sim_disk_flip(program->node, last, used - 1 - cell_below(used / 2 + 1), 4);
    return 0;
}

/* Flips a bit in the finished first blocks of commit logs and redo files, unnoticed so far. */
static int rot_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_program *program = arg;
    const char *dir = base_arena_printf(&cell.arena, "%s/blocks", flag_of(program, "--data-dir="));
    struct base_buf bytes = { 0 };
    char **names;
    size_t count;

    OK(ch_dir_list(env, dir, &cell.arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = base_arena_printf(&cell.arena, "%s/%s", dir, names[i]);

        base_buf_clear(&bytes);
        if (strstr(path, ".blk") && ch_sim_disk_peek(program->node, path, &bytes) &&
            base_bytes_starts_with(base_buf_bytes(&bytes), BASE_BYTES_LIT("TLOG")))
            ch_sim_disk_flip(program->node, path, 4, 4);
    }
    base_buf_free(&bytes);
    return 0;
}

static CH_WAITS void fail(void)
{
    if (world.machines > 1)
        lag();
    for (size_t i = 0; i < CELL_MACHINES; i++)
        cell_machine_off(i);
    ch_sim_net_heal(cell.sim);
    for (size_t i = 0; i < cell.program_count; i++) {
        ch_sim_pause(cell.programs[i]->node, false);
        ch_sim_disk_delay(cell.programs[i]->node, 100 * CH_US, 300 * CH_US);
        if (cell.programs[i]->machine != world.survivor)
            ch_sim_disk_lose(cell.programs[i]->node);
    }
    if (world.machines == 1)
        on_disk(program_of(KEEPERS[cell_below(3)]), damage_main);
    if (world.machines == 1 && cell.seed % 3 == 0)
        on_disk(program_of("blockserver"), rot_main);
}

/* ---- the recovery ---- */

static int clustermaster_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const char *survivor = cell.machines[world.survivor].name;
    struct clu_recover_options options = { flag_of(arg, "--data-dir="), flag_of(arg, "--listen="),
                                           cell_name(0), &survivor, 1 };

    OK(clu_master_recover(env, &options));
    return 0;
}

static int blockmaster_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const char *survivor = cell.machines[world.survivor].name;
    struct blk_recover_options options = { flag_of(arg, "--data-dir="),
                                           base_arena_printf(&cell.arena, "/%s/%s", cell_name(0),
                                                             flag_of(arg, "--task=")),
                                           &survivor, 1 };
    struct blk_recover_report report;

    OK(blk_master_recover(env, &options, &cell.arena, &report));
    world.safe_before_us = MIN(world.safe_before_us, report.safe_before_us);
    return 0;
}

static CH_WAITS void recover_masters(void)
{
    on_disk(program_of("clustermaster"), clustermaster_main);
    on_disk(program_of("blockmaster"), blockmaster_main);
    cell_machine_on(world.survivor);
}

/* NOT_FOUND: there is no such shard. */
static CH_WAITS enum base_code recover_shard(struct ds_api *api, uint32_t shard)
{
    struct txn_recovery_server server = { .target = base_arena_printf(
                                              &cell.arena, "/local/%s",
                                              flag_of(program_of("txserver"), "--task=")),
                                          .runs = true };
    struct txn_recovery recovery = { cell_env(), &cell.arena, shard, &server, 1 };
    struct ch_name_entry name = { 0 };

    base_status_drop(ch_name_get(api->naming[0], server.target, patience(), &cell.arena, &name));
    server.address = base_bytes_cstr(&cell.arena, name.value);
    struct base_status status = txn_recovery_plan(&recovery);

    if (!base_failed(status) && recovery.survivor) {
        if (recovery.outlook->table->database_count || recovery.outlook->commits)
            world.shards_safe_until =
                MIN(world.shards_safe_until, (int64_t)recovery.outlook->safe_until);
        status = txn_recovery_run(&recovery);
    }
    snprintf(api->said, sizeof(api->said), "%s", base_status_text(&status));
    return base_status_drop(status);
}

static CH_WAITS void recover_shards(struct ds_api *api)
{
    ch_time deadline = patience();
    enum base_code code;

    for (uint32_t shard = 0; (code = recover_shard(api, shard)) != BASE_NOT_FOUND;
         shard += code == BASE_OK) {
        MUST(ch_now(cell_env()) < deadline, "shard %u is not recovered: %s", shard, api->said);
        cell_rest(0, 200 * CH_MS);
    }
}

static CH_WAITS void recover(struct ds_api *api)
{
    uint64_t how = cell_below(4); /* the power fails meanwhile, and then it may all be repeated */

    recover_masters();
    if (how < 2) {
        cell_rest(0, 3 * CH_S);
        cell_machine_off(world.survivor);
        if (how == 0)
            recover_masters();
        cell_machine_on(world.survivor);
    }
    OK(tab_damage_wait(cell_env(), api->naming[0], cell_name(0), patience()));
    OK(tab_damage_list(api->naming[0], cell_name(0), patience(), &cell.arena, &world.damages,
                       &world.damage_count));
    recover_shards(api);
}

/* ---- the checks ---- */

static bool is_in_damage(const struct write *write)
{
    struct base_bytes key = base_bytes_str(write->key);

    for (const struct tab_damage *d = world.damages; d < world.damages + world.damage_count; d++) {
        if (strcmp(d->table, TAB_DAMAGE_METADATA) == 0)
            return true;
        if (write->place == DATASTORE
                ? strncmp(d->table, TAB_OWN_INSTANCE, strlen(TAB_OWN_INSTANCE)) == 0
                : strcmp(d->table, TABLES[write->place]) == 0 &&
                      base_bytes_cmp(key, d->start) >= 0 &&
                      (d->end.len == 0 || base_bytes_cmp(key, d->end) < 0))
            return true;
    }
    return false;
}

/* Empty: it is not there. */
static CH_WAITS struct base_bytes get(struct ds_api *api, const struct write *write,
                                      struct base_arena *arena)
{
    if (write->place == DATASTORE) {
        ds_key *key = ds_key_new(arena, "Write", write->key);
        ds_entity *found;

        for (ch_time end = patience(); !ds_lookup(api, arena, BASE_BYTES_EMPTY, &key, 1, &found);) {
            MUST(ch_now(cell_env()) < end, "%s cannot be read: %s", write->key, api->said);
            cell_rest(CH_MS, 100 * CH_MS);
        }
        return found ? ds_text(found, "value") : BASE_BYTES_EMPTY;
    }
    BT(ReadRowsRequest) *request = BT_NEW(arena, ReadRowsRequest, read_rows_request);
    ProtobufCBinaryData key = ch_data_str(write->key);
    struct tab_row *rows;
    size_t count;

    request->table_name = ch_data_str(TABLES[write->place]);
    request->rows = BT_NEW(arena, RowSet, row_set);
    request->rows->row_keys = &key;
    request->rows->n_row_keys = 1;
    OK(tab_read_all(api->bigtable, request, patience(), arena, &rows, &count));
    return count ? rows[0].cells[0].value : BASE_BYTES_EMPTY;
}

/* The first `old` writes are from before the recovery, which excuses no others. */
static CH_WAITS void check(struct ds_api *api, size_t old)
{
    size_t done = 0, missing = 0, promised = 0;

    for (struct write *write = world.writes; write < world.writes + world.count; write++) {
        struct base_arena arena = { 0 };

        if (write->done_us == 0)
            continue;
        struct base_bytes value = get(api, write, &arena);
        bool late = write->done_us >= world.safe_before_us ||
                    (write->place == DATASTORE && write->done_us > world.shards_safe_until);
        bool excused = write < world.writes + old && (late || is_in_damage(write));
        MUST(value.len == 0 ? excused : base_bytes_eq_str(value, value_of(&arena, write)),
             "write %s to place %zu is %s; it is from %.3f s before the bound", write->key,
             write->place, value.len ? "wrong" : "missing",
             (double)(world.safe_before_us - write->done_us) / 1e6);
        done++;
        missing += value.len == 0;
        promised += !excused;
        base_arena_free(&arena);
    }
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr,
                "seed %" PRIu64 ": %zu writes, %zu promised, %zu missing, %zu ranges: %s %s\n",
                cell.seed, done, promised, missing, world.damage_count,
                world.damage_count ? world.damages[0].table : "",
                world.damage_count ? world.damages[0].cause : "");
}

static CH_WAITS void wait_three_replicas(struct ds_api *api)
{
    struct ch_leader *leader = ch_leader_new(cell_env(), "/local/blockmaster", api->naming[0]);
    Strata__Blockstore__V1__GetStatusRequest request =
        STRATA__BLOCKSTORE__V1__GET_STATUS_REQUEST__INIT;
    Strata__Blockstore__V1__GetStatusReply *reply = NULL;
    struct ch_leader_options options = { .deadline = patience() };

    while (!reply || reply->failures_survived < 2) {
        cell_rest(CH_S, CH_S);
        OK(ch_leader_call(leader,
                          &strata__blockstore__v1__block_master__service
                               .methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__GET_STATUS],
                          &request, &options, &cell.arena, (void **)&reply));
    }
    ch_leader_free(leader);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate writers;
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    put_everywhere(&api);
    ch_gate_init(&writers, cell_env(), "writers");
    for (size_t i = 0; i < WRITERS; i++)
        OK(ch_gate_spawn(&writers, "writer", writer_fiber, NULL));
    cell_faults(FAULT_MOVE | (cell.seed % 2 ? FAULT_KILL : 0), 10 * CH_S, 4 * CH_S);
    cell_rest(8 * CH_S, 10 * CH_S);
    world.survivor = cell_below(world.machines);
    fail();
    cell.stop = true;
    ch_gate_join_always(&writers);
    size_t old = world.count;
    recover(&api);
    put_everywhere(&api);
    check(&api, old);
    if (world.machines == CELL_MACHINES) {
        for (size_t i = 0; i < CELL_MACHINES; i++)
            cell_machine_on(i);
        wait_three_replicas(&api);
        put_everywhere(&api);
    }
    ds_close(&api);
    cell_down();
}

static void run_seed(uint64_t seed)
{
    cell_watch();
    world.safe_before_us = world.shards_safe_until = INT64_MAX;
    cell_begin(seed, &(struct cell_options){ .machines = world.machines });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

static void run_seeds(size_t machines)
{
    world.machines = machines;
    cr_assert_eq(swarm_run(seeds_first(1), seeds_count(3), run_seed), 0u);
}

Test(sim_cell, two_of_three_machines_are_lost, .timeout = 1200)
{
    run_seeds(3);
}

Test(sim_cell, one_of_two_machines_is_lost, .timeout = 1200)
{
    run_seeds(2);
}

Test(sim_cell, the_only_machine_has_a_damaged_log, .timeout = 1200)
{
    run_seeds(1);
}
