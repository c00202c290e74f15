/* test_full.c: the disks of a whole cell fill up. A client of google.datastore.v1 and one of
 * google.bigtable.v2 are told so at once and in words, delete, and write again. Nobody else does
 * anything. */
#include <time.h>

#include "base/codec.h"
#include "cell.h"
#include "chassis/proto.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "test.h"
#include "txlayer/txlayer.h"

enum { RESERVE = 16 << 20, ROOM = 8 << 20, VALUE_BYTES = 100000, MANY = 400, RUN_S = 3000 };
enum { SETTLED_S = 20, SMALL = 2000 };

/* Each program of the simulated machines has a disk of its own. */
static void limit_disks(void)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "blockserver"))
            ch_sim_disk_limit(cell.programs[i]->node,
                              ch_sim_disk_used(cell.programs[i]->node) + RESERVE + ROOM);
}

static const char *letters(struct base_arena *arena)
{
    char *text = base_arena_alloc(arena, VALUE_BYTES + 1);
    for (size_t i = 0; i < VALUE_BYTES; i++)
        text[i] = (char)('a' + cell_below(26)); /* does not compress well */
    text[VALUE_BYTES] = 0;
    return text;
}

static CH_WAITS enum ds_outcome write_one(struct ds_api *api, int64_t number, bool delete)
{
    struct base_arena arena = { 0 };
    const char *name = base_arena_printf(&arena, "n%" PRId64, number);
    const char *text = letters(&arena);
    ds_entity *entity = ds_entity_new(&arena, "Filling", name);
    ds_set_text(&arena, entity, "text", text);
    ds_mutation *mutation =
        delete ? ds_delete(&arena, ds_key_new(&arena, "Filling", name)) : ds_upsert(&arena, entity);
    enum ds_outcome outcome = ds_commit(api, &arena, BASE_BYTES_EMPTY, &mutation, 1, NULL);
    base_arena_free(&arena);
    return outcome;
}

/* Many small entities that stay. Counted by entries, the deletes are then a small part. */
static CH_WAITS void write_small(struct ds_api *api)
{
    struct base_arena arena = { 0 };
    ds_mutation **mutations = BASE_NEW_ARRAY(&arena, ds_mutation *, SMALL);
    for (int i = 0; i < SMALL; i++)
        mutations[i] =
            ds_upsert(&arena, ds_entity_new(&arena, "Small", base_arena_printf(&arena, "s%d", i)));
    MUST(ds_commit(api, &arena, BASE_BYTES_EMPTY, mutations, SMALL, NULL) == DS_DONE, "%s",
         api->said);
    base_arena_free(&arena);
}

static void expect_refusal(const struct ds_api *api, const char *who)
{
    MUST(strncmp(api->said, "RESOURCE_EXHAUSTED", 18) == 0 &&
             strstr(api->said, "no space: the disks of ") && strstr(api->said, " % full"),
         "%s was told: %s", who, api->said);
}

/* One MutateRow that adds a cell. */
static CH_WAITS bool write_row(struct ds_api *api)
{
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    bool unknown;
    request.table_name = ch_data_str(BT_TABLE);
    request.row_key = ch_data_str("row");
    request.mutations = &mutations;
    request.n_mutations = 1;
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    set.family_name = ch_data_str("f");
    bool done = bt_call(api,
                        &google__bigtable__v2__bigtable__service
                             .methods[GOOGLE__BIGTABLE__V2__BIGTABLE__MUTATE_ROW],
                        &request, &arena, &reply, &unknown);
    base_arena_free(&arena);
    return done;
}

/* The first refusal passes by itself, when logs are trimmed and the trash is emptied. This writes
 * until only deletes can make room. Returns how many entities there may be. */
static CH_WAITS int64_t fill_for_good(struct ds_api *api, int64_t count)
{
    for (ch_time taken = ch_now(cell_env()); ch_now(cell_env()) - taken < SETTLED_S * CH_S;) {
        MUST(count < MANY, "the disks do not stay full");
        if (write_one(api, count, false) == DS_DONE) {
            count++;
            taken = ch_now(cell_env());
            cell_rest(100 * CH_MS, 200 * CH_MS);
        } else {
            cell_rest(5 * CH_S, 6 * CH_S);
        }
    }
    return count + 1;
}

static CH_WAITS void wait_for_room(struct ds_api *api)
{
    ch_time begun = ch_now(cell_env());
    while (write_one(api, 0, false) != DS_DONE) {
        MUST(ch_now(cell_env()) - begun < 400 * CH_S, "no room after 400 s: %s", api->said);
        cell_rest(CH_S, 2 * CH_S);
    }
    fprintf(stderr, "room %.0f s after the deletes\n", (double)(ch_now(cell_env()) - begun) / 1e9);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    int64_t count = 0;
    enum ds_outcome outcome = DS_DONE;
    cell_up();
    ds_open(&api, cell_env(), 0);
    write_small(&api);
    limit_disks();
    while (count < MANY && outcome == DS_DONE) {
        outcome = write_one(&api, count++, false);
        cell_rest(20 * CH_MS, 40 * CH_MS);
    }
    MUST(outcome == DS_FAILED, "after %" PRId64 " entities: %s", count, api.said);
    expect_refusal(&api, "the client of datastore");
    ch_time begun = ch_now(cell_env());
    MUST(write_one(&api, count, false) == DS_FAILED, "taken again at once");
    MUST(ch_now(cell_env()) - begun < CH_S, "refused after %.1f s",
         (double)(ch_now(cell_env()) - begun) / 1e9);
    /* A tabletserver asks how full the disks are when it is first written to. */
    for (int tries = 0; tries < 20 && !write_row(&api) && strncmp(api.said, "RES", 3) != 0; tries++)
        cell_rest(100 * CH_MS, 200 * CH_MS);
    expect_refusal(&api, "the client of bigtable");

    count = fill_for_good(&api, count);
    for (int64_t i = 0; i < count; i++)
        MUST(write_one(&api, i, true) == DS_DONE, "delete %" PRId64 ": %s", i, api.said);
    wait_for_room(&api);
    ds_close(&api);
    cell_down();
}

/* Other files take all free space of the blockservers, and a part of their reserve. */
static CH_WAITS void fill_with_other_files(struct ds_api *api)
{
    cell_rest(SETTLED_S * CH_S, SETTLED_S * CH_S + 1);
    for (size_t i = 0; i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "blockserver"))
            ch_sim_disk_limit(cell.programs[i]->node,
                              ch_sim_disk_used(cell.programs[i]->node) + RESERVE - ROOM / 2);
    for (int tries = 0; write_one(api, 0, false) == DS_DONE; tries++) {
        MUST(tries < 10, "new data is not refused");
        cell_rest(CH_S, 2 * CH_S);
    }
    expect_refusal(api, "the client of datastore");
}

static void run_database(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    struct base_arena arena = { 0 };
    cell_up();
    ds_open(&api, cell_env(), 0);
    api.database = CELL_DELETED_DATABASE;
    write_small(&api);
    limit_disks();
    fill_for_good(&api, 0);
    MUST(ds_delete_database(&api, &arena) == DS_DONE, "%s", api.said);
    MUST(write_one(&api, 0, false) == DS_FAILED, "there is room before the rows are gone");
    wait_for_room(&api);
    base_arena_free(&arena);
    ds_close(&api);
    cell_down();
}

#define TABLE_ADMIN(NAME)                                        \
    (&google__bigtable__admin__v2__bigtable_table_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME])
#define MUTATE_ROW \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__MUTATE_ROW])

static CH_WAITS void must_call(struct ds_api *api, const struct ch_method *method, const char *json)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *request;
    void *reply;
    bool unknown;
    struct base_status status =
        ch_proto_from_json(method->request, base_bytes_str(json), &arena, &request);
    MUST(!base_failed(status), "%s", base_status_text(&status));
    MUST(bt_call(api, method, request, &arena, &reply, &unknown), "%s: %s", method->name,
         api->said);
    base_arena_free(&arena);
}

static uint64_t blocks_bytes(void)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "blockserver"))
            sum += ch_sim_disk_used(cell.programs[i]->node);
    return sum;
}

/* Makes a table of `rows` rows, whose versions have twice the ROOM. Returns the blocks' bytes
 * without them. */
static CH_WAITS uint64_t write_table(struct ds_api *api, uint64_t rows)
{
    struct base_arena arena = { 0 };
    must_call(api, TABLE_ADMIN(CREATE_TABLE),
              "{\"parent\":\"projects/p/instances/i\",\"tableId\":\"rows\","
              "\"table\":{\"columnFamilies\":{\"f\":{}}}}");
    uint64_t empty = blocks_bytes();
    for (uint64_t i = 0; i < 2 * ROOM / VALUE_BYTES; i++) /* letters are base64 */
        must_call(api, MUTATE_ROW,
                  base_arena_printf(&arena,
                                    "{\"tableName\":\"" BT_TABLE "\",\"rowKey\":\"0000%04" PRIu64
                                    "\",\"mutations\":[{\"setCell\":{\"familyName\":\"f\","
                                    "\"timestampMicros\":%" PRIu64 ",\"value\":\"%s\"}}]}",
                                    i % rows, i * 1000, letters(&arena)));
    base_arena_free(&arena);
    return empty;
}

static CH_WAITS void wait_for_table_bytes(struct ds_api *api, uint64_t empty)
{
    wait_for_room(api);
    for (int waited_s = 0; blocks_bytes() > empty + ROOM; waited_s++) {
        MUST(waited_s < 400, "the table's %" PRIu64 " bytes stay", blocks_bytes() - empty);
        cell_rest(CH_S, CH_S + 1);
    }
}

static void run_table(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    cell_up();
    ds_open(&api, cell_env(), 0);
    uint64_t empty = write_table(&api, MANY);
    fill_with_other_files(&api);
    cell_rest(15 * CH_S, 16 * CH_S); /* a flush is tried, for which there is no room */
    must_call(&api, MUTATE_ROW,
              "{\"tableName\":\"" BT_TABLE "\",\"rowKey\":\"00000000\","
              "\"mutations\":[{\"deleteFromRow\":{}}]}");
    must_call(&api, TABLE_ADMIN(DROP_ROW_RANGE),
              "{\"name\":\"" BT_TABLE "\",\"rowKeyPrefix\":\"00000001\"}");
    must_call(&api, TABLE_ADMIN(DELETE_TABLE), "{\"name\":\"" BT_TABLE "\"}");
    wait_for_table_bytes(&api, empty);
    ds_close(&api);
    cell_down();
}

/* The backup puts all cells into files, and keeps those until it is deleted too. */
static CH_WAITS void shrink_table(const struct ch_method *method, const char *fields)
{
    struct ds_api api;
    char expiry[32];
    cell_up();
    ds_open(&api, cell_env(), 0);
    uint64_t empty = write_table(&api, 2);
    time_t tomorrow = ch_wall_us(cell_env()) / 1000000 + 86400;
    strftime(expiry, sizeof(expiry), "%FT%TZ", gmtime(&tomorrow));
    must_call(
        &api, TABLE_ADMIN(CREATE_BACKUP),
        base_arena_printf(&cell.arena,
                          "{\"parent\":\"projects/p/instances/i/clusters/c\",\"backupId\":\"b\","
                          "\"backup\":{\"sourceTable\":\"" BT_TABLE "\",\"expireTime\":\"%s\"}}",
                          expiry));
    fill_with_other_files(&api);
    must_call(&api, method,
              base_arena_printf(&cell.arena, "{\"name\":\"" BT_TABLE "\",%s}", fields));
    must_call(&api, TABLE_ADMIN(DELETE_BACKUP),
              "{\"name\":\"projects/p/instances/i/clusters/c/backups/b\"}");
    wait_for_table_bytes(&api, empty);
    ds_close(&api);
    cell_down();
}

static void run_family(void *arg)
{
    CH_FIBER_ENTRY();
    shrink_table(TABLE_ADMIN(MODIFY_COLUMN_FAMILIES),
                 "\"modifications\":[{\"id\":\"f\",\"drop\":true}]");
}

static void run_range(void *arg)
{
    CH_FIBER_ENTRY();
    shrink_table(TABLE_ADMIN(DROP_ROW_RANGE), "\"rowKeyPrefix\":\"0000\"");
}

static void run_rule(void *arg)
{
    CH_FIBER_ENTRY();
    shrink_table(
        TABLE_ADMIN(MODIFY_COLUMN_FAMILIES),
        "\"modifications\":[{\"id\":\"f\",\"update\":{\"gcRule\":{\"maxNumVersions\":1}}}]");
}

static CH_WAITS void must_administer(struct ds_api *api, size_t index, const char *json)
{
    struct ds_api datastore = *api;
    datastore.tablets = api->servers[0];
    must_call(&datastore, &google__firestore__admin__v1__firestore_admin__service.methods[index],
              json);
}

/* The kinds Filling and Small get different shards. */
static CH_WAITS void shard(struct ds_api *api)
{
    struct txn_client_options options = { api->naming[0], "/local/txserver" };
    struct txn_client *txn = txn_client_new(cell_env(), &options);
    struct base_buf cut = { 0 };
    base_buf_put_ordered(&cut, BASE_BYTES_EMPTY);
    base_buf_put_ordered(&cut, BASE_BYTES_LIT("G"));
    const struct base_bytes bounds[] = { BASE_BYTES_EMPTY, base_buf_bytes(&cut), BASE_BYTES_EMPTY };
    for (uint32_t i = 0; i < 2; i++) {
        struct base_status status =
            txn_move(txn, "p/", bounds[i], bounds[i + 1], i, ch_in(cell_env(), 30 * CH_S));
        MUST(!base_failed(status), "%s", base_status_text(&status));
    }
    base_buf_free(&cut);
    txn_client_free(txn);
}

#define DATABASE_ADMIN(NAME) GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__##NAME
#define DEFAULT_DATABASE "\"name\":\"projects/p/databases/(default)\""
#define PITR(state)                    \
    "{\"database\":{" DEFAULT_DATABASE \
    ",\"pointInTimeRecoveryEnablement\":\"POINT_IN_TIME_RECOVERY_" state "\"}}"

static void run_kind(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    cell_up();
    ds_open(&api, cell_env(), 0);
    must_administer(&api, DATABASE_ADMIN(UPDATE_DATABASE), PITR("ENABLED"));
    write_small(&api);
    limit_disks();
    int64_t count = fill_for_good(&api, 0);
    shard(&api);
    must_administer(&api, DATABASE_ADMIN(BULK_DELETE_DOCUMENTS),
                    "{" DEFAULT_DATABASE ",\"collectionIds\":[\"Filling\",\"Small\"]}");
    cell_rest(5 * CH_S, 6 * CH_S);
    /* The disks are only just full, so a little room may appear without the deleted entities. */
    int64_t more = fill_for_good(&api, count) - count - 1;
    fprintf(stderr, "room for %" PRId64 " of %" PRId64 " with the history\n", more, count);
    MUST(more < count / 4, "there is room while the history is kept");
    must_administer(&api, DATABASE_ADMIN(UPDATE_DATABASE), PITR("DISABLED"));
    wait_for_room(&api);
    ds_close(&api);
    cell_down();
}

static void simulate(ch_fiber_fn *story)
{
    /* Memtables and logs have their real sizes: small ones would be flushed by chance. */
    static const char *const limits[] = { "--space-reserve-bytes=16MiB",
                                          "--space-reserve-percent=50",
                                          "--retention=30s",
                                          "--sweep-every=3s",
                                          "--memtable-bytes=16MiB",
                                          "--memory-bytes-max=256MiB",
                                          "--log-segment-bytes=64MiB",
                                          "--tablet-split-bytes=256MiB",
                                          NULL };
    static const struct cell_options honest = { .limits = limits };
    cell_begin(ch_sim_seed(1), &honest);
    ch_sim_do(cell.sim, story, NULL, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, full_disks_are_told_of_and_freed_by_deletes, .timeout = 600)
{
    simulate(run);
}

Test(sim_cell, full_disks_are_freed_by_deleting_a_database, .timeout = 600)
{
    simulate(run_database);
}

Test(sim_cell, full_disks_are_freed_by_deleting_a_sharded_kind_and_its_history, .timeout = 600)
{
    simulate(run_kind);
}

Test(sim_cell, full_disks_are_freed_by_deleting_a_table, .timeout = 600)
{
    simulate(run_table);
}

Test(sim_cell, full_disks_are_freed_by_dropping_a_family, .timeout = 600)
{
    simulate(run_family);
}

Test(sim_cell, full_disks_are_freed_by_dropping_a_row_range, .timeout = 600)
{
    simulate(run_range);
}

Test(sim_cell, full_disks_are_freed_by_a_stricter_gc_rule, .timeout = 600)
{
    simulate(run_rule);
}

/* ---- deleted files alone fill the disks ---- */

enum { OVERWRITTEN = 4, ROW_WRITES = 240, ENTITY_WRITES = 100 };

/* The client's deadline is shorter than some waits, so it tries again when it is told to. */
static CH_WAITS void overwrite_row(struct ds_api *api, int row)
{
    struct base_arena arena = { 0 };
    const char *json = base_arena_printf(
        &arena,
        "{\"tableName\":\"" BT_TABLE "\",\"rowKey\":\"%04d\",\"mutations\":[{\"setCell\":"
        "{\"familyName\":\"f\",\"timestampMicros\":-1,\"value\":\"%s\"}}]}",
        row, letters(&arena));
    ch_time deadline = ch_in(cell_env(), 20 * CH_S);
    ProtobufCMessage *request;
    void *reply;
    bool unknown;
    MUST(base_status_drop(ch_proto_from_json(MUTATE_ROW->request, base_bytes_str(json), &arena,
                                             &request)) == BASE_OK,
         "%s", json);
    while (!bt_call(api, MUTATE_ROW, request, &arena, &reply, &unknown)) {
        MUST(strstr(api->said, "deleted files") && ch_now(cell_env()) < deadline, "%s", api->said);
        cell_rest(CH_S, CH_S);
    }
    base_arena_free(&arena);
}

/* Each byte is written to a log, to a file and by merges, so the trash of a minute is several times
 * the room. All writes must get through. Datastore keeps its old versions, so it gets only as many
 * as fit. */
static void run_overwrites(void *of_entities)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    cell_up();
    ds_open(&api, cell_env(), 0);
    must_call(&api, TABLE_ADMIN(CREATE_TABLE),
              "{\"parent\":\"projects/p/instances/i\",\"tableId\":\"rows\",\"table\":"
              "{\"columnFamilies\":{\"f\":{\"gcRule\":{\"maxNumVersions\":1}}}}}");
    limit_disks();
    for (int i = 0; i < (*(bool *)of_entities ? ENTITY_WRITES : ROW_WRITES); i++) {
        if (*(bool *)of_entities)
            MUST(write_one(&api, i % OVERWRITTEN, false) == DS_DONE, "write %d: %s", i, api.said);
        else
            overwrite_row(&api, i % OVERWRITTEN);
        cell_rest(200 * CH_MS, 300 * CH_MS);
    }
    MUST(ch_sim_probe_count(cell.sim, "blockstore trash freed early") > 0, "the disks had room");
    ds_close(&api);
    cell_down();
}

static void overwrite(bool of_entities)
{
    static const char *const limits[] = { "--space-reserve-bytes=8MiB",
                                          "--space-reserve-percent=50",
                                          "--trash-keep=60s",
                                          "--memtable-bytes=256KiB",
                                          "--memory-bytes-max=256MiB",
                                          "--log-segment-bytes=256KiB",
                                          "--tablet-split-bytes=256MiB",
                                          NULL };
    cell_begin(ch_sim_seed(1), &(struct cell_options){ .limits = limits });
    ch_sim_do(cell.sim, run_overwrites, &of_entities, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, full_disks_of_deleted_files_refuse_no_row, .timeout = 600)
{
    overwrite(false);
}

Test(sim_cell, full_disks_of_deleted_files_refuse_no_entity, .timeout = 600)
{
    overwrite(true);
}
