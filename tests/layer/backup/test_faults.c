/* test_faults.c: backups of a cluster that is in trouble: a restore is unfinished, a shard has no
 * majority, or timestamps are ahead of the clock. A backup has all that can be read, and names all
 * that it lacks. */
#include <stdio.h>

#include "backup/schedule.h"
#include "calls.h"
#include "chassis/service.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "client/shards.h"
#include "copy/part.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "memory/database.h"
#include "queryapi/ended_ids.h"
#include "store/lease.h"
#include "strata/queryapi/v1/indexes.pb-c.h"

/* These begin on shards 0, 1 and 2. */
#define USERS "projects/users/databases/(default)"
#define SHOP "projects/shop/databases/(default)"
#define BLOG "projects/blog/databases/(default)"
#define COPY "projects/copy/databases/it"

static const uint64_t HOUR_US = 3600ULL * 1000000;

extern const struct ch_service_def bak_scheduler_def;

static struct base_arena arena;
static struct bak_cell cell;
static struct bak_store *store;

/* ---- the cluster ---- */

/* `method` is the one that was called. */
static struct base_status list_nothing(void *method, struct ch_call *call, const void *request,
                                       void **reply)
{
    return ch_proto_decode(((const struct ch_method *)method)->reply, BASE_BYTES_EMPTY,
                           ch_call_arena(call), (ProtobufCMessage **)reply);
}

static CH_WAITS struct ch_server *serve_admin(void)
{
    const struct ch_method *tables =
        google__bigtable__admin__v2__bigtable_table_admin__service.methods;
    const struct ch_method *instances =
        google__bigtable__admin__v2__bigtable_instance_admin__service.methods;
    const struct ch_method *lists[] = {
        &tables[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__LIST_TABLES],
        &instances[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_INSTANCES],
        &instances[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_LOGICAL_VIEWS],
    };
    struct ch_server *server;
    OK(ch_server_new(env(), &(struct ch_server_options){ .address = "10.255.255.1:7200" },
                     &server));
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++)
        ch_server_handle(server, lists[i], list_nothing, (void *)lists[i]);
    OK(ch_server_start(server));
    names_double_publish(world->zones[0].names, "/local/tabletserver/0", ch_server_address(server),
                         true);
    return server;
}

static const char *inner_name(const char *database)
{
    return bak_database(&arena, base_bytes_str(database));
}

static CH_WAITS void write_row(const char *database, const char *key, const char *value)
{
    uint64_t id[2] = { 1, ++next_id }, at;
    struct txn_write write = { .key = key_of(key), .value = base_bytes_str(value) };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, inner_name(database), &commit, soon(), &at));
}

static CH_WAITS struct txn_value read_row(const char *database, const char *key)
{
    struct txn_key wanted = key_of(key);
    struct txn_value value;
    OK(txn_get(client, inner_name(database), 0, &wanted, 1, soon(), &arena, &value, NULL));
    return value;
}

static ch_fiber_fn *story;

static void run_story(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = world_naming(world, 0);
    struct ch_server *admin = serve_admin();
    bak_cell_open(&cell, env(), naming, "local");
    OK(bak_store_open(env(), "/vault", NULL, &store));
    write_row(USERS, "a", "before");
    write_row(SHOP, "a", "before");
    write_row(BLOG, "a", "before");
    rest(5 * CH_S);
    story(NULL);
    bak_store_close(store);
    bak_cell_close(&cell);
    ch_server_stop(admin, soon());
    ch_naming_free(naming);
    base_arena_free(&arena);
}

static void tell(ch_fiber_fn *fn, size_t servers)
{
    story = fn;
    run(run_story, servers, NULL);
}

/* ---- backups ---- */

static CH_WAITS const char *back_up(const char *database)
{
    const char *name;
    OK(bak_create(store, &cell, &(struct bak_options){ .database = database }, &arena, &name));
    OK(bak_verify(store, name, &(struct bak_options){ 0 }));
    return name;
}

static CH_WAITS bak_manifest *manifest_of(const char *name)
{
    bak_manifest *manifest;
    OK(bak_manifest_read(store, name, &arena, &manifest));
    return manifest;
}

/* Restores a database under a new name, and checks its row "a". */
static CH_WAITS void expect_in(const char *name, const char *database, const char *value)
{
    struct bak_restore restore = { .options.database = database,
                                   .as = base_arena_printf(&arena, "projects/new/databases/d%d",
                                                           (int)++next_id) };
    OK(bak_restore(store, &cell, name, &restore));
    cr_assert(base_bytes_eq_str(read_row(restore.as, "a").value, value), "%s", database);
}

/* ---- unfinished restores ---- */

struct command {
    struct ch_gate gate;
    const char *backup; /* NULL: a clone */
    struct bak_restore restore;
};

static void press_ctrl_c(void *command, const struct bak_progress *progress)
{
    if (progress->rows)
        ch_gate_cancel(&((struct command *)command)->gate);
}

static void command_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct command *c = arg;
    FAILS(BASE_CANCELLED, c->backup ? bak_restore(store, &cell, c->backup, &c->restore)
                                    : bak_clone(env(), &cell, &c->restore));
}

/* Runs a restore or a clone until its first page is written. */
static CH_WAITS void interrupt(const char *backup, struct bak_restore restore)
{
    struct command command = { .backup = backup, .restore = restore };
    command.restore.options.tell = press_ctrl_c;
    command.restore.options.self = &command;
    ch_gate_init(&command.gate, env(), "command");
    OK(ch_gate_spawn(&command.gate, "command", command_run, &command));
    ch_gate_join_always(&command.gate);
    rest(CH_S); /* for the commits in flight */
}

/* Gives SHOP rows for two chunks, with a row "M…" in each. Returns a backup of it. */
static CH_WAITS const char *back_up_two_chunks(void)
{
    enum { LARGE = 1 << 20, CHUNKS = 2 };
    char *large = base_arena_calloc(&arena, LARGE + 1, 1);
    const char *name = NULL;
    memset(large, 'x', LARGE);
    write_row(SHOP, "MV", "version");
    write_row(SHOP, "MX", "index");
    write_row(SHOP, "z", "last");
    for (int i = 0; i < 4 || manifest_of(name)->parts[0]->chunks.len < (size_t)CHUNKS * BAK__DIGEST;
         i++) {
        write_row(SHOP, base_arena_printf(&arena, "MW%d", i), "setting");
        write_row(SHOP, base_arena_printf(&arena, "Q%d", i), large);
        name = i >= 3 ? back_up(SHOP) : NULL;
    }
    return name;
}

static CH_WAITS uint64_t present_of(const char *database)
{
    uint64_t timestamp;
    OK(txn_read_timestamp(client, inner_name(database), soon(), &timestamp));
    return timestamp;
}

static void half_restored(void *arg)
{
    CH_FIBER_ENTRY();
    const char *source = back_up_two_chunks(), *name;
    struct bak_restore restore = { .options.database = SHOP, .as = COPY };
    interrupt(source, restore);
    cr_assert(read_row(COPY, "Q0").found);
    cr_assert(!read_row(COPY, "MX").found);
    uint64_t meanwhile = present_of(COPY);

    name = back_up(NULL);
    cr_assert(bak_is_partial(name));
    cr_assert_eq(manifest_of(name)->n_parts, 3);
    FAILS_WITH(BASE_FAILED_PRECONDITION, "lacks " COPY " (the restore of backup 2",
               bak_check_complete(store, name));

    restore.resume = true;
    OK(bak_restore(store, &cell, source, &restore));
    cr_assert_eq(read_row(COPY, "MV").timestamp, read_row(COPY, "MX").timestamp);
    cr_assert_gt(read_row(COPY, "MV").timestamp, read_row(COPY, "z").timestamp);
    name = back_up(NULL);
    OK(bak_check_complete(store, name));
    cr_assert_eq(manifest_of(back_up(COPY))->parts[0]->rows, manifest_of(source)->parts[0]->rows);

    struct bak_restore past = { .options = { .database = COPY, .at = meanwhile },
                                .as = "projects/copy/databases/past" };
    FAILS_WITH(BASE_FAILED_PRECONDITION, "has not finished", bak_clone(env(), &cell, &past));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "has not finished",
               bak_create(store, &cell, &past.options, &arena, &name));
    OK(bak_check_complete(store, back_up(NULL))); /* the refused clone has left no mark */
}

Test(backup_faults, a_half_restored_database_is_left_out_also_in_its_past)
{
    /* Its index definitions come in one commit after all else, however the chunks are cut. */
    tell(half_restored, 1);
}

static void half_cloned(void *arg)
{
    CH_FIBER_ENTRY();
    back_up_two_chunks();
    struct bak_restore clone = { .options = { .database = SHOP, .at = present_of(SHOP) },
                                 .as = COPY };
    struct bak_options copy = { .database = COPY };
    interrupt(NULL, clone);
    FAILS_WITH(BASE_FAILED_PRECONDITION, "lacks " COPY " (the clone of " SHOP,
               bak_check_complete(store, back_up(NULL)));
    OK(bak_abandon(env(), &cell, &copy));
    FAILS(BASE_NOT_FOUND, bak_abandon(env(), &cell, &copy));
    OK(bak_check_complete(store, back_up(NULL)));
    cr_assert(read_row(COPY, "Q0").found);
}

Test(backup_faults, a_half_made_clone_is_left_out_until_it_is_abandoned)
{
    tell(half_cloned, 1);
}

static void prefix_ended(void *arg)
{
    CH_FIBER_ENTRY();
    bool done;
    write_row(SHOP, "Cx1", "ended");
    OK(txn_prefix_end(cell.txn, inner_name(SHOP), BASE_BYTES_LIT("Cx"), key_of("a"), 0, soon(),
                      &done));
    OK(bak_restore(store, &cell, back_up(SHOP), &(struct bak_restore){ { SHOP }, COPY }));
    cr_assert(read_row(COPY, "a").found && !read_row(COPY, "Cx1").found);
}

Test(backup_faults, rows_that_wait_for_their_drop_are_left_out)
{
    tell(prefix_ended, 1);
}

/* ---- feature levels ---- */

static CH_WAITS uint32_t level_recorded_at(uint32_t level)
{
    bak_manifest *manifest;
    names_double_level(world->zones[0].names, "local", level);
    OK(bak_manifest_read(store, back_up(SHOP), &arena, &manifest));
    return manifest->level;
}

static void level_rises(void *self, const struct bak_progress *progress)
{
    names_double_level(world->zones[0].names, "local", ch_program_level() + 1);
}

static void levels_recorded(void *arg)
{
    CH_FIBER_ENTRY();
    const char *name;
    char **names;
    size_t count;
    cr_assert_eq(level_recorded_at(CH_LEVEL_FLOOR), CH_LEVEL_FLOOR);
    cr_assert_eq(level_recorded_at(ch_program_level()), ch_program_level());
    FAILS_WITH(
        BASE_FAILED_PRECONDITION,
        base_arena_printf(&arena, "the cluster has feature level %u", ch_program_level() + 1),
        bak_create(store, &cell, &(struct bak_options){ SHOP, .tell = level_rises }, &arena,
                   &name));
    OK(bak_list(store, &arena, &names, &count));
    cr_assert_eq(count, 2);
}

/* A backup that an upgrade overtakes may lack the new kinds of data. */
Test(backup_faults, a_backup_records_its_level_and_only_a_known_one)
{
    tell(levels_recorded, 1);
}

/* A recovery has lost only the index's deletion. The backup lacks the index's entries. */
static void index_id_ended(void *arg)
{
    CH_FIBER_ENTRY();
    const struct txn_key row = { .key = BASE_BYTES_LIT("MX\0\0\0\0\0\0\0\1") };
    Strata__Queryapi__V1__Index index = STRATA__QUERYAPI__V1__INDEX__INIT;
    Strata__Queryapi__V1__Index__Property property = STRATA__QUERYAPI__V1__INDEX__PROPERTY__INIT;
    Strata__Queryapi__V1__Index__Property *properties[] = { &property };
    uint64_t id[2] = { 1, ++next_id }, at;
    struct txn_value restored;
    ProtobufCMessage *decoded;
    bool done;
    index.kind = property.name = ch_data_str("A");
    index.properties = properties;
    index.n_properties = 1;
    index.id = 1;
    index.ready = true;
    const struct txn_write write = { .key = row, .value = ch_proto_bytes(&arena, &index.base) };
    const struct txn_commit commit = { .writes = &write,
                                       .write_count = 1,
                                       .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, inner_name(SHOP), &commit, soon(), &at));
    OK(txn_prefix_end(cell.txn, inner_name(SHOP), BASE_BYTES_LIT("C\0\0\0\0\0\0\0\1"), key_of("a"),
                      0, soon(), &done));
    OK(bak_restore(store, &cell, back_up(SHOP), &(struct bak_restore){ { SHOP }, COPY }));
    OK(txn_get(cell.txn, inner_name(COPY), 0, &row, 1, soon(), &arena, &restored, NULL));
    OK(ch_proto_decode(index.base.descriptor, restored.value, &arena, &decoded));
    index = *(Strata__Queryapi__V1__Index *)decoded;
    cr_assert(!index.ready && base_bytes_eq_str(ch_bytes_of(index.failure), QRY_ENDED_ID_FAILURE));
}

Test(backup_faults, an_index_whose_id_has_ended_is_restored_as_failed)
{
    tell(index_id_ended, 1);
}

/* ---- rows that a recovery has lost ---- */

static void lose_rows(void *self, const struct bak_progress *progress)
{
    CH_FIBER_ENTRY();
    struct txn_page page;
    OK(txn_scan(client, inner_name(COPY), 0, &(struct txn_scan){ BASE_BYTES_LIT("\1") }, soon(),
                &arena, &page));
    for (size_t i = 0; i < page.count; i++) {
        uint64_t id[2] = { 1, ++next_id }, at;
        struct txn_write lost = { .key.key = page.rows[i].key, .is_delete = true };
        struct txn_commit commit = { .writes = &lost,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, sizeof(id)) };
        if (base_bytes_eq_str(page.rows[i].value, "before"))
            OK(txn_commit(client, inner_name(COPY), &commit, soon(), &at));
    }
}

static void rows_lost(void *arg)
{
    CH_FIBER_ENTRY();
    const char *name = back_up(SHOP);
    struct bak_restore restore = { { SHOP, .tell = lose_rows }, COPY };
    FAILS_WITH(BASE_DATA_LOSS, "with --resume", bak_restore(store, &cell, name, &restore));
    OK(bak_restore(store, &cell, name, &(struct bak_restore){ { SHOP }, COPY, .resume = true }));
    cr_assert(read_row(COPY, "a").found);
    restore.replace = true;
    FAILS_WITH(BASE_DATA_LOSS, "are gone", bak_restore(store, &cell, name, &restore));
    restore.options.tell = NULL;
    OK(bak_restore(store, &cell, name, &restore));
}

Test(backup_faults, a_restore_that_has_lost_written_rows_does_not_finish)
{
    tell(rows_lost, 1);
}

/* A large chunk takes several commits. A recovery can lose one between others that survive. */
enum { MANY_ROWS = 30000 };

static CH_WAITS void write_many(const char *database, int from, int to, bool is_delete)
{
    uint64_t id[2] = { 1, ++next_id }, at;
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, (size_t)(to - from));
    for (int i = from; i < to; i++)
        writes[i - from] =
            (struct txn_write){ .key.key = base_bytes_str(base_arena_printf(&arena, "r%05d", i)),
                                .is_delete = is_delete };
    struct txn_commit commit = { .writes = writes,
                                 .write_count = (size_t)(to - from),
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, inner_name(database), &commit, soon(), &at));
}

static void lose_middle(void *self, const struct bak_progress *progress)
{
    CH_FIBER_ENTRY();
    write_many(COPY, MANY_ROWS / 4, MANY_ROWS / 4 * 3, true);
}

static void middle_lost(void *arg)
{
    CH_FIBER_ENTRY();
    write_many(SHOP, 0, MANY_ROWS, false);
    const char *name = back_up(SHOP);
    bak_manifest *manifest;
    OK(bak_manifest_read(store, name, &arena, &manifest));
    cr_assert_eq(manifest->parts[0]->chunks.len, 32, "the rows are not in one chunk");
    struct bak_restore restore = { { SHOP, .tell = lose_middle }, COPY };
    FAILS_WITH(BASE_DATA_LOSS, "with --resume", bak_restore(store, &cell, name, &restore));
}

Test(backup_faults, a_restore_that_has_lost_a_part_of_a_chunk_does_not_finish)
{
    tell(middle_lost, 1);
}

static void never_reached(void *arg)
{
    CH_FIBER_ENTRY();
    const char *name = back_up(NULL);
    uint64_t id[2] = { 1, ++next_id }, at;
    struct txn_write writes[] = {
        { .key.key = BASE_BYTES_LIT("\0restoring"),
          .value = base_bytes_str(base_arena_printf(&arena, "the restore of backup %s", name)) },
        { key_of("a"), .is_delete = true }
    };
    struct txn_commit commit = { .writes = writes,
                                 .write_count = 2,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, inner_name(SHOP), &commit, soon(), &at));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "may never have reached",
               bak_restore(store, &cell, name, &(struct bak_restore){ .resume = true }));
    expect_in(back_up(SHOP), SHOP, "before");
}

Test(backup_faults, resuming_a_restore_of_1_2_0_fails_if_it_must_skip_a_database)
{
    tell(never_reached, 1);
}

/* ---- progress ---- */

static void progress_keep(void *last, const struct bak_progress *progress)
{
    *(struct bak_progress *)last = *progress;
}

static void total_check(struct bak_progress *last)
{
    cr_assert_gt(last->bytes, 0);
    cr_assert_eq(last->total_bytes, last->bytes);
    *last = (struct bak_progress){ 0 };
}

static void totals(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_progress last = { 0 };
    struct bak_restore restore = { .options = { SHOP, .tell = progress_keep, .self = &last },
                                   .as = COPY };
    back_up_two_chunks();
    write_row(BLOG, "a", "not restored");
    const char *name = back_up(NULL);
    OK(bak_verify(store, name, &restore.options));
    total_check(&last);
    OK(bak_restore(store, &cell, name, &restore));
    total_check(&last);
    restore.options.at = present_of(SHOP);
    restore.as = "projects/copy/databases/clone";
    OK(bak_clone(env(), &cell, &restore));
    total_check(&last);
}

Test(backup_faults, progress_ends_at_its_total)
{
    tell(totals, 1);
}

/* ---- a shard without a majority ---- */

static int lose_log(struct ch_env *node, void *arg)
{
    CH_FIBER_ENTRY();
    char **names;
    size_t count;
    OK(ch_dir_list(node, "/data/shard-2", &arena, &names, &count));
    for (size_t i = 0; i < count; i++)
        OK(ch_file_remove(node, base_arena_printf(&arena, "/data/shard-2/%s", names[i])));
    OK(ch_dir_sync(node, "/data/shard-2"));
    return 0;
}

static CH_WAITS void lose_shard_2(void)
{
    for (size_t i = 1; i < world->server_count; i++) {
        ch_sim_kill(world->servers[i].node);
        ch_sim_start(world->servers[i].node, lose_log, NULL);
    }
    rest(CH_S);
    for (size_t i = 1; i < world->server_count; i++)
        world_start(world, i);
    rest(10 * CH_S);
}

static void shard_lost(void *arg)
{
    CH_FIBER_ENTRY();
    const char *name;
    cr_assert_eq(txn__shard_of(base_bytes_str(inner_name(BLOG)), 4), 2);
    lose_shard_2();
    OK(bak_check_complete(store, back_up(SHOP)));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "would lack " BLOG,
               bak_create(store, &cell, &(struct bak_options){ .database = BLOG }, &arena, &name));
    name = back_up(NULL);
    FAILS_WITH(BASE_FAILED_PRECONDITION, "lacks the databases of shard 2",
               bak_check_complete(store, name));
    cr_assert_eq(manifest_of(name)->n_parts, 2);

    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_kill(world->servers[i].node);
    struct base_status status = bak_create(store, &cell, &(struct bak_options){ 0 }, &arena, &name);
    cr_assert_neq(base_status_drop(status), BASE_OK, "without any txserver it must end, and fail");
}

Test(backup_faults, a_lost_shard_is_named_and_blocks_no_other)
{
    tell(shard_lost, 3);
}

static ch_time after_move;

static void owner_lost(void *arg)
{
    CH_FIBER_ENTRY();
    OK(txn_move(client, inner_name(USERS), base_bytes_str("f"), BASE_BYTES_EMPTY, 2, soon()));
    rest(after_move);
    lose_shard_2();
    const char *name = back_up(NULL);
    FAILS_WITH(BASE_FAILED_PRECONDITION, USERS, bak_check_complete(store, name));
    cr_assert_eq(manifest_of(name)->n_parts, 1);
}

Test(backup_faults, a_database_with_groups_on_a_lost_shard_is_left_out)
{
    /* While the move is undecided, the database has no timestamp. Later only its scan fails. */
    tell(owner_lost, 3);
    after_move = 10 * CH_S;
    tell(owner_lost, 3);
}

/* ---- timestamps that are ahead ---- */

/* Moves the timestamps of a database's shard, as another shard with a wrong clock does. */
static CH_WAITS void drag(const char *database, uint64_t ahead_us)
{
    Strata__Txlayer__V1__StampRequest request = STRATA__TXLAYER__V1__STAMP_REQUEST__INIT;
    const char *name = inner_name(database);
    struct txn__asking asking = { client, name, TXN__METHOD(STAMP), .deadline = soon(),
                                  .arena = &arena };
    struct txn__question question = { .shard = txn__shard_of(base_bytes_str(name), 4),
                                      .request = &request };
    request.database = ch_data_str(name);
    request.at_least = (uint64_t)ch_wall_us(env()) + ahead_us;
    OK(txn__ask(&asking, &question, 1));
}

static CH_WAITS struct base_status check_age(const char *database, uint64_t age_s, bool force)
{
    uint64_t ahead_us, at = (uint64_t)ch_wall_us(env()) - age_s * 1000000;
    return bak_time_check(env(), &cell, database, at, force, &ahead_us);
}

static void dragged(void *arg)
{
    CH_FIBER_ENTRY();
    const char *const all[] = { USERS, SHOP, BLOG };
    const bak_manifest *usual = manifest_of(back_up(NULL));
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(usual->parts[i]->timestamp, 0, "all have one timestamp");
    for (size_t ahead = 0; ahead < 3; ahead++) { /* by 2 hours, 3 weeks, and 6 weeks */
        const char *value = base_arena_printf(&arena, "after %zu", ahead);
        drag(all[ahead], (2 + 500 * ahead) * HOUR_US);
        for (size_t i = 0; i < 3; i++)
            write_row(all[i], "a", value);
        restart();
        rest(10 * CH_S);
        const char *name = back_up(NULL);
        OK(bak_check_complete(store, name));
        for (size_t i = 0; i < 3; i++) {
            expect_in(name, all[i], value);
            FAILS(i <= ahead ? BASE_FAILED_PRECONDITION : BASE_OK, check_age(all[i], 1, false));
        }
    }
    FAILS_WITH(BASE_FAILED_PRECONDITION, "ahead of the clock", check_age(USERS, 86400, false));
    OK(check_age(USERS, 1, true));
}

Test(backup_faults, timestamps_that_are_ahead_cost_no_acknowledged_write)
{
    tell(dragged, 1);
}

static void caught_up(void *arg)
{
    CH_FIBER_ENTRY();
    drag(USERS, HOUR_US / 30);
    write_row(USERS, "a", "after");
    FAILS(BASE_FAILED_PRECONDITION, check_age(USERS, 600, false));
    rest(90 * CH_S);
    OK(check_age(USERS, 600, false)); /* half a minute may be skew */
    FAILS(BASE_FAILED_PRECONDITION, check_age(USERS, 1, false));
    rest(35 * CH_S);
    OK(check_age(USERS, 1, false));
    struct bak_restore clone = {
        .options = { .database = USERS, .at = (uint64_t)ch_wall_us(env()) - 1000000 }, .as = COPY
    };
    OK(bak_clone(env(), &cell, &clone));
    cr_assert(base_bytes_eq_str(read_row(COPY, "a").value, "after"));
}

Test(backup_faults, clones_work_again_when_the_clock_has_caught_up)
{
    tell(caught_up, 1);
}

/* ---- the scheduler ---- */

static struct bak_store *target; /* on the scheduler's disk */
static struct bak__lease deletion;

/* Runs the scheduler beside a deletion that never ends. */
static int scheduler_main(struct ch_env *node, void *arg)
{
    CH_FIBER_ENTRY();
    char *argv[] = { BAK_SCHEDULER, "--listen", "10.0.0.99:7100", "--names",
                     world->zones[0].address };
    OK(bak_store_open(node, "/nightly", NULL, &target));
    OK(bak__lease_take(&deletion, target, "delete"));
    int value = ch_service_main(
        node, &(struct ch_service_args){ .def = &bak_scheduler_def, .argc = 5, .argv = argv });
    bak_store_close(target);
    return value;
}

static bool has_trouble(struct ch_env *node, const char *wanted)
{
    struct base_buf text = { 0 };
    ch_trouble_text(node, &text);
    bool found = strstr(base_bytes_cstr(&arena, base_buf_bytes(&text)), wanted) != NULL;
    base_buf_free(&text);
    return found;
}

static CH_WAITS bak_record *record_now(void)
{
    struct ch_name_entry entry;
    ProtobufCMessage *record;
    OK(ch_name_get(cell.naming, "/local/backups/record", soon(), &arena, &entry));
    OK(ch_proto_decode(&strata__backup__v1__record__descriptor, entry.value, &arena, &record));
    return (bak_record *)record;
}

static void scheduled(void *arg)
{
    CH_FIBER_ENTRY();
    bak_schedule schedule = STRATA__BACKUP__V1__SCHEDULE__INIT;
    schedule.target = ch_data_str("/nightly");
    schedule.owner = ch_data_str("me");
    schedule.every_s = schedule.keep_s = 86400;
    schedule.id = 1;
    OK(ch_name_set(cell.naming, "/local/settings/secrets/backups",
                   ch_proto_bytes(&arena, &schedule.base), CH_NAME_ANY, false, soon(), NULL));
    interrupt(back_up(SHOP), (struct bak_restore){ .options.database = SHOP, .as = COPY });
    struct ch_sim_node *node = ch_sim_node(world->sim, "scheduler", "10.0.0.99");
    struct ch_env *there = ch_sim_start(node, scheduler_main, NULL);
    rest(500 * CH_S);
    cr_assert(!has_trouble(there, "scheduled backup"));
    rest(150 * CH_S);
    cr_assert(has_trouble(there, "it is copying, and has handled no chunk of /nightly"));

    ch_gate_stop(&deletion.gate);
    rest(50 * CH_S);
    cr_assert(!has_trouble(there, "scheduled backup"));
    cr_assert_eq(record_now()->good.len, 0, "a partial backup is not good");
    cr_assert(strstr(base_bytes_cstr(&arena, ch_bytes_of(record_now()->failure)), "lacks " COPY));

    OK(bak_abandon(env(), &cell, &(struct bak_options){ .database = COPY }));
    rest(70 * CH_S);
    cr_assert_gt(record_now()->good.len, 0);
    ch_sim_stop_begin(node);
    rest(10 * CH_S);
}

Test(backup_faults, the_scheduler_reports_a_stall_and_a_partial_backup)
{
    tell(scheduled, 1);
}

/* Changes a large row of two databases, and has the scheduler try once. */
static CH_WAITS void try_changed(bak_schedule *schedule)
{
    static char text[20000];
    for (int part = 0; part < 2; part++) {
        for (size_t i = 0; i + 1 < sizeof(text); i++)
            text[i] = (char)('a' + ch_random_below(env(), 26));
        write_row(part ? SHOP : BLOG, "a", text);
    }
    schedule->extra++;
    OK(ch_name_set(cell.naming, "/local/settings/secrets/backups",
                   ch_proto_bytes(&arena, &schedule->base), CH_NAME_ANY, false, soon(), NULL));
    rest(45 * CH_S);
}

static void target_full(void *arg)
{
    CH_FIBER_ENTRY();
    bak_schedule schedule = STRATA__BACKUP__V1__SCHEDULE__INIT;
    schedule.target = ch_data_str("/nightly");
    schedule.owner = ch_data_str("me");
    schedule.every_s = schedule.keep_s = 86400;
    schedule.id = 1;
    struct ch_sim_node *node = ch_sim_node(world->sim, "scheduler", "10.0.0.99");
    ch_sim_start(node, scheduler_main, NULL);
    rest(CH_S);
    ch_gate_stop(&deletion.gate);
    try_changed(&schedule);
    try_changed(&schedule);
    uint64_t used = ch_sim_disk_used(node);
    ch_sim_disk_limit(node, used + used / 3); /* one of the two new chunks fits */
    try_changed(&schedule);
    cr_assert_eq(record_now()->failures, 1);
    cr_assert_eq(ch_sim_disk_used(node), used);

    schedule.keep_s = 1;
    schedule.id++;
    try_changed(&schedule);
    cr_assert(record_now()->good.len && !record_now()->failures);
    cr_assert_lt(ch_sim_disk_used(node), used);
    ch_sim_stop_begin(node);
    rest(10 * CH_S);
}

Test(backup_faults, a_full_target_keeps_no_stray_chunks_and_is_freed_by_expiry)
{
    tell(target_full, 1);
}
