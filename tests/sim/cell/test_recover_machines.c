/* test_recover_machines.c: a cell with a past loses two of three machines, or one of two, or its
 * only machine has a damaged log. The recovery keeps every write from before the fault began, warns
 * of each later one that it loses, and reports no damage if the survivor did not lag. The data
 * stays when the damage is accepted, and new machines restore the three replicas. */
#include <sys/param.h>

#include "blockstore/blockstore.h"
#include "blockstore/recover.h"
#include "chassis/leader.h"
#include "clustermgr/recover.h"
#include "excused.h"
#include "recover_faults.h"
#include "seeds.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "strata/chassis/v1/audit.strata.h"
#include "swarm.h"
#include "test.h"
#include "txlayer/recovery.h"

enum { RUN_S = 2000 };

/* Runs `fn` on the disk of a program that does not run. */
static CH_WAITS void on_disk(struct cell_program *program, ch_main_fn *fn)
{
    ch_sim_start(program->node, fn, program);
    while (ch_sim_running(program->node))
        cell_rest(10 * CH_MS, 10 * CH_MS);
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

void delete_a_database(struct ds_api *api)
{
    ds_mutation *mutation = ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "Write", "deleted"));

    api->database = CELL_DELETED_DATABASE;
    MUST(ds_commit(api, &cell.arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE &&
             ds_delete_database(api, &cell.arena) == DS_DONE,
         "%s", api->said);
    api->database = "";
}

void check_the_deleted_database(struct ds_api *api)
{
    ds_key *key = ds_key_new(&cell.arena, "Write", "deleted");
    ds_entity *found;

    api->database = CELL_DELETED_DATABASE;
    MUST(ds_lookup(api, &cell.arena, BASE_BYTES_EMPTY, &key, 1, &found), "%s", api->said);
    MUST(!found, "the deleted database is back");
    api->database = "";
}

void wait_replicated(struct ds_api *api)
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
    if (cell.options.history_s)
        cell_past_write(api);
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

void recover_machine(struct ds_api *api)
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
    fault_inject(fault);
    writes_stop();
    recover_machine(&api);
    backup_check(&api, &world.loss);
    writes_everywhere(&api);
    writes_check(&api, &world.loss);
    MUST(fault->program || world.loss.damage_count == 0, "%s, but %s is damaged: %s", fault->name,
         world.loss.damages[0].table, world.loss.damages[0].cause);
    if (cell.options.history_s)
        past_load.check(&api, &cell.arena);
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
    if (cell.options.history_s)
        past_load.check(&api, &cell.arena);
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

    static const int64_t history_s[] = { 0, 3600, 30, 0, 3600 };

    world.fault = &world.faults[seed % world.fault_count];
    /* Of four rounds of the faults, one has the previous level's formats, and one has both. */
    uint64_t round = (seed - 1) / world.fault_count % 4;

    cell_watch();
    cell_begin(seed, &(struct cell_options){
                         .machines = world.machines,
                         .upgrades = round == 2,
                         .stays_old = round == 1,
                         .history_s = world.fault->has_one_log || round == 1 || round == 2
                                          ? 0
                                          : history_s[seed % 5],
                         .limits = world.fault->has_one_log ? one_log : limits });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

/* The seeds take the faults in turn. */
static void run_seeds(size_t machines, const struct fault *faults, size_t count, uint64_t seeds)
{
    world = (struct world){ .machines = machines, .faults = faults, .fault_count = count };
    cr_assert_eq(swarm_run(seeds_first(1), seeds_count_all(seeds), run_seed), 0u);
    cr_assert(excused_judge());
}

Test(sim_cell, two_of_three_machines_are_lost, .timeout = 1200)
{
    run_seeds(3, LAGS, LAG_COUNT, LAG_COUNT);
}

Test(sim_cell, one_of_two_machines_is_lost, .timeout = 1200)
{
    run_seeds(2, LAGS, LAG_COUNT, 2);
}

Test(sim_cell, the_only_machine_has_a_damaged_log, .timeout = 1200)
{
    run_seeds(1, DAMAGES, DAMAGE_COUNT, DAMAGE_COUNT);
    cr_assert(seeds_first(1) != 1 || seeds_count_all(DAMAGE_COUNT) < DAMAGE_COUNT ||
              swarm_reached("compressed frame salvaged"));
}

Test(sim_cell, a_corrected_byte_costs_no_history, .timeout = 300)
{
    /* In this world a tablet has a wrong byte in a history file, and none in its current files. */
    world = (struct world){ .machines = 1, .faults = DAMAGES, .fault_count = DAMAGE_COUNT };
    run_seed(100006);
}

static void run_lost_file(void *current)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    history_lose_a_file(&api, *(bool *)current);
    power(false);
    recover_machine(&api);
    history_check(&api, *(bool *)current);
    ds_close(&api);
    cell_down();
}

static void lose_a_file(bool current)
{
    world = (struct world){ .machines = 1 };
    cell_begin(ch_sim_seed(1), &(struct cell_options){ .machines = 1 });
    ch_sim_do(cell.sim, run_lost_file, &current, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, a_lost_history_file_brings_back_no_deleted_row, .timeout = 300)
{
    /* Another history file has a version that the lost tombstone had hidden. */
    lose_a_file(false);
}

Test(sim_cell, a_lost_current_file_leaves_no_version_hidden, .timeout = 300)
{
    /* All reads see the version whose successor is lost, so that a repair sees it too. */
    lose_a_file(true);
}
