/* test_recover_machines.c: a cell with a past loses two of three machines, or one of two, or its
 * only machine has a damaged log. The recovery keeps every write from before the fault began, warns
 * of each later one that it loses, and reports no damage if the survivor did not lag. The data stays
 * when the damage is accepted, and new machines restore the three replicas. */
#include <sys/param.h>

#include "blockstore/blockstore.h"
#include "blockstore/recover.h"
#include "chassis/leader.h"
#include "clustermgr/recover.h"
#include "excused.h"
#include "recover_writes.h"
#include "seeds.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "strata/chassis/v1/audit.strata.h"
#include "swarm.h"
#include "test.h"
#include "txlayer/recovery.h"

enum { RUN_S = 2000, IN_FLIGHT_US = 50000, SECTOR = 512, FILES_MAX = 4000 };
enum { APPLY_US = 100000 }; /* a txserver gathers commits for so long */

struct fault {
    const char *name;
    void (*inject)(struct cell_program *program) CH_WAITS_SLOT;
    const char *program; /* of the survivor; NULL: the survivor has everything */
    bool loses_nothing;  /* not even the writes in flight */
    bool has_one_log;    /* and no flush or split */
};

static struct world {
    size_t machines, survivor;
    const struct fault *faults, *fault;
    size_t fault_count;
    struct writes_loss loss;
    size_t audit_records;
} world;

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

static void power(bool on)
{
    for (size_t i = 0; i < world.machines; i++)
        (on ? cell_machine_on : cell_machine_off)(i);
}

/* As `strata down`: each layer stops before the one below. */
static CH_WAITS void stop_in_order(struct cell_program *unused)
{
    static const char *const order[] = { "queryserver",  "txserver",    "tabletmaster",
                                         "tabletserver", "blockserver", "blockmaster" };

    for (size_t job = 0; job < sizeof(order) / sizeof(order[0]); job++)
        for (bool runs = true; runs; cell_rest(10 * CH_MS, 10 * CH_MS)) {
            runs = false;
            for (size_t i = 0; i < cell.program_count; i++) {
                struct cell_program *program = cell.programs[i];
                struct cell_machine *machine = &cell.machines[program->machine];

                machine->on = false;
                if (program == machine->agent) /* it would start the tasks again */
                    ch_sim_kill(program->node);
                if (strstr(program->name, order[job]) && ch_sim_running(program->node)) {
                    ch_sim_stop_begin(program->node);
                    runs = true;
                }
            }
        }
    power(false);
}

/* ---- the past ---- */

static CH_WAITS void *audit_call(size_t method, const void *request)
{
    struct ch_leader *leader = ch_leader_new(cell_env(), cell_masters(0), NULL);
    struct ch_leader_options options = { .deadline = recover_deadline() };
    void *reply;

    OK(ch_leader_call(leader, &strata__chassis__v1__audit__service.methods[method], request,
                      &options, &cell.arena, &reply));
    ch_leader_free(leader);
    return reply;
}

/* The cell has no client endpoint that would make one. */
static CH_WAITS void audit_append(void)
{
    Strata__Chassis__V1__AppendAuditRequest request =
        STRATA__CHASSIS__V1__APPEND_AUDIT_REQUEST__INIT;
    Strata__Chassis__V1__AuditRecord record = STRATA__CHASSIS__V1__AUDIT_RECORD__INIT,
                                     *all = &record;

    record.id = ++world.audit_records;
    record.kind = STRATA__CHASSIS__V1__AUDIT_RECORD__KIND__CLUSTER;
    record.time = CH_MESSAGE(&cell.arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);
    record.time->seconds = ch_wall_us(cell_env()) / 1000000;
    record.who = ch_data_str("admin:anna");
    request.records = &all;
    request.n_records = 1;
    audit_call(STRATA__CHASSIS__V1__AUDIT__APPEND, &request);
}

static CH_WAITS void check_the_audit_log(void)
{
    Strata__Chassis__V1__ListAuditRequest request = STRATA__CHASSIS__V1__LIST_AUDIT_REQUEST__INIT;

    request.who = ch_data_str("admin:anna");
    const Strata__Chassis__V1__ListAuditReply *reply =
        audit_call(STRATA__CHASSIS__V1__AUDIT__LIST, &request);

    MUST(reply->n_records == world.audit_records, "%zu of %zu audit records are left",
         reply->n_records, world.audit_records);
}

static CH_WAITS void delete_a_database(struct ds_api *api)
{
    ds_mutation *mutation = ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "Write", "deleted"));

    api->database = CELL_DELETED_DATABASE;
    MUST(ds_commit(api, &cell.arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE &&
             ds_delete_database(api, &cell.arena) == DS_DONE,
         "%s", api->said);
    api->database = "";
}

static CH_WAITS void check_the_deleted_database(struct ds_api *api)
{
    ds_key *key = ds_key_new(&cell.arena, "Write", "deleted");
    ds_entity *found;

    api->database = CELL_DELETED_DATABASE;
    MUST(ds_lookup(api, &cell.arena, BASE_BYTES_EMPTY, &key, 1, &found), "%s", api->said);
    MUST(!found, "the deleted database is back");
    api->database = "";
}

/* Waits until each machine has a replica of each block. */
static CH_WAITS void wait_replicated(struct ds_api *api)
{
    struct ch_leader *leader = ch_leader_new(cell_env(), "/local/blockmaster", api->naming[0]);
    Strata__Blockstore__V1__GetStatusRequest request =
        STRATA__BLOCKSTORE__V1__GET_STATUS_REQUEST__INIT;
    Strata__Blockstore__V1__GetStatusReply *reply = NULL;
    struct ch_leader_options options = { .deadline = recover_deadline() };

    while (!reply || (world.machines == CELL_MACHINES && reply->blocks_growing_short > 0) ||
           (reply->bytes > 0 && reply->failures_survived + 1 < world.machines)) {
        cell_rest(CH_S, CH_S);
        OK(ch_leader_call(leader,
                          &strata__blockstore__v1__block_master__service
                               .methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__GET_STATUS],
                          &request, &options, &cell.arena, (void **)&reply));
    }
    ch_leader_free(leader);
}

/* The seed's small limits add compactions, splits and snapshots of logs. */
static CH_WAITS void live(struct ds_api *api)
{
    writes_everywhere(api);
    delete_a_database(api);
    audit_append();
    writes_start();
    cell_faults(FAULT_MOVE | (cell_below(2) ? FAULT_KILL | FAULT_STOP : 0), 10 * CH_S, 4 * CH_S);
    for (uint64_t restarts = cell_below(3); restarts > 0; restarts--) {
        if (cell_below(2))
            stop_in_order(NULL);
        power(false);
        power(true);
        cell_rest(4 * CH_S, 6 * CH_S);
    }
    cell_wait_healthy(60 * CH_S);
    writes_everywhere(api);
    audit_append();
    writes_leave_one_table();
    wait_replicated(api);
    cell_rest(4 * CH_S, 8 * CH_S);
}

/* ---- lags ---- */

/* Writes go on, and tablets are moved, split and merged. */
static CH_WAITS void go_on(struct cell_program *unused)
{
    ch_time length = (ch_time)cell_below(cell_below(4) ? 20 * CH_S : CH_S);

    cell_tablets_move(ch_in(cell_env(), length));
}

static CH_WAITS void hang(struct cell_program *program)
{
    ch_sim_pause(program->node, true);
    go_on(NULL);
}

/* It misses some blocks, and has later ones. */
static CH_WAITS void hang_and_return(struct cell_program *program)
{
    hang(program);
    ch_sim_pause(program->node, false);
    cell_rest(0, 2 * CH_S);
}

static CH_WAITS void slow_down(struct cell_program *program)
{
    ch_sim_disk_delay(program->node, 100 * CH_MS, 2 * CH_S);
    go_on(NULL);
}

static CH_WAITS void cut_off(struct cell_program *program)
{
    const char *host = cell.machines[program->machine].host;

    for (size_t i = 0; i < CELL_MACHINES; i++) {
        ch_sim_net_cut(cell.sim, host, cell.machines[i].host, i != program->machine);
        ch_sim_net_cut(cell.sim, cell.machines[i].host, host, i != program->machine);
    }
    go_on(NULL);
}

static const struct fault LAGS[] = {
    { "no lag", go_on },
    { "the blockserver hangs", hang, "blockserver" },
    { "the blockmaster hangs", hang, "blockmaster" },
    { "the clustermaster hangs", hang, "clustermaster" },
    { "the blockserver hangs and returns", hang_and_return, "blockserver" },
    { "a stop in order", stop_in_order, NULL, true },
    { "the disk is slow", slow_down, "blockserver" },
    { "the machine is cut off", cut_off, "clusteragent" },
};

/* ---- damage: in logs it hits only what was written after the fault began ---- */

/* The tablets are flushed, and their new server begins a new log. */
static CH_WAITS void restart_the_tabletserver(void)
{
    ch_sim_stop_begin(program_of("tabletserver")->node);
    cell_rest(5 * CH_S, 5 * CH_S);
}

struct used {
    const char *path;
    size_t bytes; /* before the zeros at its end */
};

/* Lists the files in a directory of a running program. */
static CH_WAITS size_t list_used(struct cell_program *program, const char *below, struct used *used)
{
    const char *dir =
        base_arena_printf(&cell.arena, "%s%s", flag_of(program, "--data-dir="), below);
    size_t count;
    char **names;

    OK(ch_dir_list(program->env, dir, &cell.arena, &names, &count));
    MUST(count <= FILES_MAX, "%s has too many files", dir);
    for (size_t i = 0; i < count; i++) {
        struct base_buf bytes = { 0 };

        used[i].path = base_arena_printf(&cell.arena, "%s/%s", dir, names[i]);
        ch_sim_disk_peek(program->node, used[i].path, &bytes);
        while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0)
            bytes.len--;
        used[i].bytes = bytes.len;
        base_buf_free(&bytes);
    }
    return count;
}

/* Lets the cell go on, and cuts the power. Then it changes `len` bytes at the beginning of a sector,
 * in the newest file with `word` in its name that has grown meanwhile. */
static CH_WAITS void damage(struct cell_program *program, const char *below, const char *word,
                            size_t len)
{
    struct used *before = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct used *after = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    size_t count = list_used(program, below, before);

    for (;;) {
        go_on(NULL);
        for (size_t i = list_used(program, below, after); i-- > 0;) {
            size_t from = 0, end = after[i].bytes / SECTOR;

            for (size_t k = 0; k < count; k++)
                if (strcmp(before[k].path, after[i].path) == 0)
                    from = before[k].bytes / SECTOR + 1;
            if (!strstr(after[i].path, word) || end <= from + 1 + len / SECTOR)
                continue;
            size_t at = (from + cell_below(end - from - 1 - len / SECTOR)) * SECTOR;

            power(false);
            for (size_t k = 0; k < len; k++)
                ch_sim_disk_flip(program->node, after[i].path, at + 20 + k, 4);
            return;
        }
        if (cell_below(2)) /* so the masters have something to log */
            restart_the_tabletserver();
    }
}

static const char *log_of(const struct cell_program *master)
{
    return master == program_of("blockmaster") ? "/log" : "";
}

static CH_WAITS void damage_a_byte(struct cell_program *master)
{
    damage(master, log_of(master), "segment-", 1);
}

static CH_WAITS void damage_sectors(struct cell_program *master)
{
    damage(master, log_of(master), "segment-", cell_below(2) ? 16 : 7 * SECTOR);
}

/* Destroys all entries that name a file of the backup, or some of them. */
static CH_WAITS void damage_the_backup(struct cell_program *master)
{
    static const char name[] = "/tablet/backup/";
    struct used *files = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    uint64_t one_in = 1 + cell_below(2);

    cell_rest(2 * CH_S, 2 * CH_S);
    size_t count = list_used(master, "/log", files);

    power(false);
    for (size_t i = 0; i < count; i++) {
        struct base_buf bytes = { 0 };

        if (strstr(files[i].path, "segment-"))
            ch_sim_disk_peek(master->node, files[i].path, &bytes);
        for (size_t at = 0; at + sizeof(name) < bytes.len; at++)
            if (memcmp(bytes.data + at, name, sizeof(name) - 1) == 0 && !cell_below(one_in))
                for (size_t k = 0; k < sizeof(name); k++)
                    ch_sim_disk_flip(master->node, files[i].path, at + k, 4);
        base_buf_free(&bytes);
    }
}

static CH_WAITS void damage_the_journal(struct cell_program *blockserver)
{
    damage(blockserver, "/journal", "journal", 1);
}

/* Lists the finished first blocks of logs that are not among the `old` files. */
static CH_WAITS size_t list_new_logs(struct cell_program *blockserver, const struct used *old,
                                     size_t old_count, struct used *files)
{
    struct base_buf bytes = { 0 };
    size_t count = 0;

    for (size_t i = 0, all = list_used(blockserver, "/blocks", files); i < all; i++) {
        bool is_new = strstr(files[i].path, ".blk") != NULL;

        for (size_t k = 0; k < old_count; k++)
            is_new &= strcmp(old[k].path, files[i].path) != 0;
        base_buf_clear(&bytes);
        if (is_new && ch_sim_disk_peek(blockserver->node, files[i].path, &bytes) &&
            base_bytes_starts_with(base_buf_bytes(&bytes), BASE_BYTES_LIT("TLOG")))
            files[count++] = files[i];
    }
    base_buf_free(&bytes);
    return count;
}

/* Flips a bit in the first chunk of each new commit log. */
static CH_WAITS void damage_commit_logs(struct cell_program *blockserver)
{
    struct used *old = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct used *logs = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    size_t count;

    restart_the_tabletserver();
    size_t old_count = list_used(blockserver, "/blocks", old);

    if (world.fault->has_one_log) { /* the load fills a chunk within this time */
        cell_rest(5 * CH_S, 5 * CH_S);
        world.loss.possible_until_us = ch_wall_us(cell_env());
        cell_rest(10 * CH_S, 90 * CH_S); /* the trash of that time may be gone */
    }
    do {
        if (world.fault->has_one_log)
            cell_rest(CH_S, CH_S);
        else
            go_on(NULL);
    } while ((count = list_new_logs(blockserver, old, old_count, logs)) == 0);
    for (size_t i = 0; i < count; i++)
        ch_sim_disk_flip(blockserver->node, logs[i].path, 4, 4);
    if (cell_below(2)) { /* the blockserver notices it before the recovery */
        power(false);
        power(true);
        cell_rest(8 * CH_S, 8 * CH_S);
    }
}

/* Flips a bit in the first entry of every finished SSTable, however old. */
static CH_WAITS void damage_sstables(struct cell_program *blockserver)
{
    struct used *files = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct base_bytes magic = BASE_BYTES_LIT("\x57\xfb\x80\x8b\x24\x75\x47\xdb"); /* LevelDB's */

    restart_the_tabletserver();
    writes_stop(); /* a client must never get DATA_LOSS in this cell */
    for (size_t i = list_used(blockserver, "/blocks", files); i-- > 0;) {
        struct base_buf bytes = { 0 };

        if (strstr(files[i].path, ".blk") && files[i].bytes > 300 &&
            ch_sim_disk_peek(blockserver->node, files[i].path, &bytes) &&
            memmem(bytes.data, bytes.len, magic.data, magic.len))
            ch_sim_disk_flip(blockserver->node, files[i].path, 10, 4);
        base_buf_free(&bytes);
    }
    cell_rest(0, 3 * CH_S);
}

/* As when the clustermaster's snapshot is damaged. */
static CH_WAITS void lose_the_root(struct cell_program *unused)
{
    struct ch_naming *naming = ch_naming_new(cell_env(), cell_masters(0));

    restart_the_tabletserver();
    go_on(NULL);
    ch_sim_pause(program_of("tabletmaster")->node, true);
    OK(ch_name_delete(naming, "/local/tablet/root", CH_NAME_ANY, recover_deadline()));
    ch_naming_free(naming);
}

static const struct fault DAMAGES[] = {
    { "a byte of the blockmaster's log", damage_a_byte, "blockmaster", true },
    { "sectors of the blockmaster's log", damage_sectors, "blockmaster", true },
    { "a backup's entries in that log", damage_the_backup, "blockmaster", true },
    { "sectors of the clustermaster's log", damage_sectors, "clustermaster", true },
    { "a byte of the blockserver's journal", damage_the_journal, "blockserver" },
    { "a byte of each commit log", damage_commit_logs, "blockserver" },
    { "a byte of a long commit log", damage_commit_logs, "blockserver", false, true },
    { "a byte of each SSTable", damage_sstables, "blockserver", true },
    { "the root tablet's record", lose_the_root, "clustermaster", true },
};

static CH_WAITS void fail(const struct fault *fault)
{
    int64_t began_us = ch_wall_us(cell_env());

    world.loss = (struct writes_loss){ .fault = fault->name,
                                       .possible_until_us = INT64_MAX,
                                       .apply_us = fault->program ? APPLY_US : 0,
                                       .safe_before_us = INT64_MAX,
                                       .shards_safe_until = INT64_MAX };
    fault->inject(fault->program ? program_of(fault->program) : NULL);
    power(false);
    if (!fault->program)
        began_us = ch_wall_us(cell_env());
    world.loss.possible_from_us = fault->loses_nothing ? INT64_MAX : began_us - IN_FLIGHT_US;
    ch_sim_net_heal(cell.sim);
    for (size_t i = 0; i < cell.program_count; i++) {
        ch_sim_pause(cell.programs[i]->node, false);
        ch_sim_disk_delay(cell.programs[i]->node, 100 * CH_US, 300 * CH_US);
        if (cell.programs[i]->machine != world.survivor)
            ch_sim_disk_lose(cell.programs[i]->node);
    }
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
    world.loss.safe_before_us = MIN(world.loss.safe_before_us, report.safe_before_us);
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

    base_status_drop(
        ch_name_get(api->naming[0], server.target, recover_deadline(), &cell.arena, &name));
    server.address = base_bytes_cstr(&cell.arena, name.value);
    struct base_status status = txn_recovery_plan(&recovery);

    if (!base_failed(status) && recovery.survivor) {
        if (recovery.outlook->table->database_count || recovery.outlook->commits)
            world.loss.shards_safe_until =
                MIN(world.loss.shards_safe_until, (int64_t)recovery.outlook->safe_until);
        status = txn_recovery_run(&recovery);
    }
    snprintf(api->said, sizeof(api->said), "%s", base_status_text(&status));
    return base_status_drop(status);
}

static CH_WAITS void recover_shards(struct ds_api *api)
{
    ch_time deadline = recover_deadline();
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
    OK(tab_damage_wait(cell_env(), api->naming[0], cell_name(0), recover_deadline()));
    OK(tab_damage_list(api->naming[0], cell_name(0), recover_deadline(), &cell.arena,
                       &world.loss.damages, &world.loss.damage_count));
    recover_shards(api);
}

/* Afterwards no file is kept, and the tablets need none that was. */
static CH_WAITS void accept_the_damage(struct ds_api *api)
{
    struct blk_client *blk =
        blk_client_new(cell_env(), &(struct blk_client_options){ api->naming[0], cell_name(0) });
    ch_time deadline = recover_deadline();
    struct blk_stat *files;
    size_t count;

    OK(blk_list(blk, BLK_KEPT_PATH "/", "", 1, deadline, &cell.arena, &files, &count));
    MUST(count > 0, "the recovery keeps no file");
    OK(tab_damage_accept(api->naming[0], cell_name(0), world.loss.damages, world.loss.damage_count,
                         deadline));
    while (count > 0) {
        cell_rest(CH_S, CH_S);
        OK(blk_list(blk, BLK_KEPT_PATH, "", 1, deadline, &cell.arena, &files, &count));
    }
    blk_client_free(blk);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    const struct fault *fault = world.fault;
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    live(&api);
    world.survivor = cell_below(world.machines);
    backup_start();
    cell_rest(0, cell_below(4) ? 0 : 2 * CH_S);
    fail(fault);
    writes_stop();
    recover(&api);
    backup_check(&api, &world.loss);
    writes_everywhere(&api);
    writes_check(&api, &world.loss);
    MUST(fault->program || world.loss.damage_count == 0, "%s, but %s is damaged: %s", fault->name,
         world.loss.damages[0].table, world.loss.damages[0].cause);
    check_the_audit_log();
    check_the_deleted_database(&api);
    writes_start();
    accept_the_damage(&api);
    if (world.machines == CELL_MACHINES) {
        power(true);
        wait_replicated(&api);
    }
    cell_tablets_move(ch_in(cell_env(), 2 * CH_S));
    writes_stop();
    writes_check(&api, NULL);
    ds_close(&api);
    cell_down();
}

/* A lag outlasts the trash. Nothing can notice damage in time, so it meets the default. */
static void run_seed(uint64_t seed)
{
    const char *const limits[] = { world.machines > 1 ? "--trash-keep=4s" : "--trash-keep=60s",
                                   NULL };

    static const char *const one_log[] = { "--block-bytes=256KiB",
                                           "--log-segment-bytes=64MiB",
                                           "--memtable-bytes=16MiB",
                                           "--memory-bytes-max=256MiB",
                                           "--tablet-split-bytes=256MiB",
                                           "--metadata-split-bytes=32MiB",
                                           "--merge-after=600s",
                                           "--busy-requests-per-second=0",
                                           "--balance-bytes=1GiB",
                                           "--trash-keep=60s",
                                           NULL };

    world.fault = &world.faults[seed % world.fault_count];
    cell_watch();
    cell_begin(seed,
               &(struct cell_options){ .machines = world.machines,
                                       .limits = world.fault->has_one_log ? one_log : limits });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

/* The seeds take the faults in turn. */
static void run_seeds(size_t machines, const struct fault *faults, size_t count, uint64_t seeds)
{
    world = (struct world){ .machines = machines, .faults = faults, .fault_count = count };
    cr_assert_eq(swarm_run(seeds_first(1), seeds_count(seeds), run_seed), 0u);
    cr_assert(excused_judge());
}

Test(sim_cell, two_of_three_machines_are_lost, .timeout = 1200)
{
    run_seeds(3, LAGS, sizeof(LAGS) / sizeof(LAGS[0]), 8);
}

Test(sim_cell, one_of_two_machines_is_lost, .timeout = 1200)
{
    run_seeds(2, LAGS, sizeof(LAGS) / sizeof(LAGS[0]), 2);
}

Test(sim_cell, the_only_machine_has_a_damaged_log, .timeout = 1200)
{
    run_seeds(1, DAMAGES, sizeof(DAMAGES) / sizeof(DAMAGES[0]), 9);
}
