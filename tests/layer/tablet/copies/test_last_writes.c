/* UndeleteTable brings back every acknowledged write, of each kind of call, although the table was
 * deleted under load while tablets split, merged and moved, and while processes crashed or hung.
 * None of these faults destroys data, so no loss is excused. */
#include "copies.h"
#include "seeds.h"
#include "../row_calls.h"

#define NAMED "{'name':'" CELL_TABLE "'}"
#define SET "[{'setCell':{'familyName':'f','timestampMicros':1000}}]"
#define WRITE(METHOD, fields) request_of(DATA(METHOD), "{'tableName':'" CELL_TABLE "'," fields "}")

enum { SEEDS = 8, ROUNDS = 4, STRIDE = 7919 /* coprime with ROWS */ };
enum call { MUTATE_ROW, MUTATE_ROWS, CHECK_AND_MUTATE, READ_MODIFY_WRITE, CALLS };

static struct {
    bool stop;
    int writers, writes;
    bool present[ROWS], dropped[ROWS]; /* by acknowledged calls */
} world;
static int acknowledged, deletions, failed_deletions;

static int below(int limit)
{
    return (int)ch_random_below(env, (uint64_t)limit);
}

static CH_WAITS struct base_status write_by(enum call call, ProtobufCBinaryData key)
{
    ch_time deadline = ch_in(env, 5 * CH_S);
    if (call == MUTATE_ROW) {
        Google__Bigtable__V2__MutateRowRequest *request = WRITE(MUTATE_ROW, "'mutations':" SET);
        request->row_key = key;
        return tab_mutate_row(client, request, deadline);
    }
    if (call == MUTATE_ROWS) {
        Google__Bigtable__V2__MutateRowsRequest *request =
            WRITE(MUTATE_ROWS, "'entries':[{'mutations':" SET "}]");
        request->entries[0]->row_key = key;
        return tab_mutate_rows(client, request, deadline);
    }
    if (call == CHECK_AND_MUTATE) {
        Google__Bigtable__V2__CheckAndMutateRowRequest *request =
            WRITE(CHECK_AND_MUTATE_ROW, "'falseMutations':" SET);
        bool matched;
        request->row_key = key;
        return check_and_mutate_row(client, request, deadline, &matched);
    }
    Google__Bigtable__V2__ReadModifyWriteRowRequest *request =
        WRITE(READ_MODIFY_WRITE_ROW, "'rules':[{'familyName':'f','incrementAmount':1}]");
    struct tab_row row;
    request->row_key = key;
    return read_modify_write_row(client, request, deadline, &arena, &row);
}

static CH_WAITS void drop(int row)
{
    Google__Bigtable__Admin__V2__DropRowRangeRequest *request =
        request_of(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','rowKeyPrefix':'AA=='}");
    request->row_key_prefix = ch_data_str(key_of(row));
    world.present[row] = false;
    world.dropped[row] =
        base_status_drop(ask_master(ADMIN(DROP_ROW_RANGE), request, NULL)) == BASE_OK;
}

/* Each row is written once. Only a write that the client never repeats is dropped again. */
static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    for (; !world.stop && world.writes < ROWS; pass_time(below(60) * CH_MS)) {
        int row = world.writes++ * STRIDE % ROWS;
        enum call call = below(CALLS);
        world.present[row] = base_status_drop(write_by(call, ch_data_str(key_of(row)))) == BASE_OK;
        acknowledged += world.present[row];
        if (!world.present[row])
            pass_time(200 * CH_MS);
        else if (call == READ_MODIFY_WRITE && below(4) == 0)
            drop(row);
    }
}

static void placing_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    for (; !world.stop; pass_time(below(200) * CH_MS)) {
        int row = below(ROWS), what = below(3);
        base_status_drop(what == 0   ? split_at(row)
                         : what == 1 ? merge_at(row)
                                     : move_to(row, below(SERVERS)));
    }
}

/* One fault, at about the time of the deletion. */
static void fault_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_sim_node *node =
        below(2) ? cell->masters[0].node : cell->servers[below(SERVERS)].node;
    int what = below(4);
    pass_time((900 + below(500)) * CH_MS);
    if (what == 0) {
        ch_sim_pause(node, true);
        pass_time(below(8000) * CH_MS);
        ch_sim_pause(node, false);
    } else if (what == 1) {
        slow_appends(TEXT("/tablet/log/%d", below(SERVERS)), below(800) * CH_MS);
        pass_time(2 * CH_S);
    } else {
        ch_sim_crash(node);
    }
    pass_time(below(1000) * CH_MS);
    revive();
}

static CH_WAITS void check_table(void)
{
    bool *found = BASE_NEW_ARRAY(&arena, bool, ROWS);
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, ch_in(env, 120 * CH_S), &arena, &rows, &count));
    for (size_t i = 0; i < count; i++)
        found[strtol(base_bytes_cstr(&arena, rows[i].key), NULL, 10)] = true;
    for (int row = 0; row < ROWS; row++)
        if (found[row] ? world.dropped[row] : world.present[row])
            cr_assert_fail("row %d is %s", row, found[row] ? "back" : "lost");
}

static CH_WAITS void one_round(void)
{
    struct ch_gate gate;
    world.stop = false;
    blk_double_faults(&(struct blk_double_faults){ CH_MS, 20 * CH_MS });
    ch_gate_init(&gate, env, "round");
    OK(ch_gate_spawn(&gate, "placing", placing_fiber, NULL));
    OK(ch_gate_spawn(&gate, "fault", fault_fiber, NULL));
    for (int i = 0; i < CALLS; i++)
        OK(ch_gate_spawn(&gate, "writer", writer_fiber, NULL));
    pass_time(CH_S);
    if (below(2))
        delete_table("t");
    else
        code_of(ADMIN(DELETE_TABLE), NAMED);
    world.stop = true;
    ch_gate_join_always(&gate);
    for (int i = 0; i < 2; i++) { /* a process that hung may exit late */
        pass_time(10 * CH_S);
        revive();
    }
    if (code_of(ADMIN(GET_TABLE), NAMED) == BASE_NOT_FOUND) {
        await_operation(ASK(ADMIN(UNDELETE_TABLE), NAMED));
        ASK(ADMIN(UPDATE_TABLE), "{'table':" NAMED ",'updateMask':'deletionProtection'}");
        deletions++;
    } else {
        failed_deletions++;
    }
    check_table();
    int row = world.writes++ * STRIDE % ROWS;
    write_row(client, row); /* the table is open */
    world.present[row] = true;
}

static CH_WAITS void chaos_story(void)
{
    memset(&world, 0, sizeof(world));
    for (int i = 0; i < ROUNDS; i++)
        one_round();
    await_no_garbage();
}

Test(last_writes, seeds)
{
    FOR_SEEDS (seed, 1, SEEDS)
        story_run(chaos_story, seed, FLAGS("--memtable-bytes=16KiB"),
                  FLAGS("--sweep-interval=20s"));
    fprintf(stderr, "%d acknowledged writes, none excused; %d deletions, and %d that failed\n",
            acknowledged, deletions, failed_deletions);
    cr_assert(acknowledged && (deletions || seeds_count(SEEDS) < SEEDS));
}

static void late_writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    enum call call = world.writers++;
    pass_time(500 * CH_MS);
    cr_assert_eq(base_status_drop(write_by(call, ch_data_str("row"))), BASE_NOT_FOUND, "call %d",
                 call);
}

static CH_WAITS void late_story(void)
{
    struct ch_gate gate;
    OK(ch_fault_set(cell->masters[0].env, "deleted_table_kept", "delay:1000"));
    ch_gate_init(&gate, env, "writers");
    for (int i = 0; i < CALLS; i++)
        OK(ch_gate_spawn(&gate, "writer", late_writer_fiber, NULL));
    delete_table("t");
    ch_gate_join_always(&gate);
}

Test(last_writes, a_write_during_a_deletion_gets_not_found)
{
    story_run(late_story, 1, NULL, NULL);
}
