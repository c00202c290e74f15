/* Requests at the edges of what google.bigtable.v2 allows, and at unlucky moments. */
#include "google/longrunning/operations.strata.h"
#include "model/ask.h"
#include "placing/story.h"
#include "row_calls.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define OF_TABLE "{'tableName':'" CELL_TABLE "',"

static CH_WAITS const char *expect(size_t server, const char *method, const char *json,
                                   enum base_code code)
{
    struct answer answer = ask(cell, server, method, json, &arena);
    cr_assert_eq(answer.code, code, "%s %.200s: %d %s", method, json, answer.code, answer.error);
    return ask_show(answer, &arena);
}

static const char *repeated(const char *text, size_t count)
{
    struct base_buf all = { 0 };
    while (count--)
        base_buf_put_str(&all, text);
    return ask_text(&all, &arena);
}

/* ---- reading ---- */

static CH_WAITS void read_backwards(void)
{
    const char *edge = TEXT("a%s", repeated("\xff", 100));
    OK(cell_split(cell, edge, 20 * CH_S));
    OK(cell_set(client, edge, "q", 1000, BASE_BYTES_LIT("v"), ch_in(env, 20 * CH_S)));
    for (size_t server = 0; server < SERVERS; server++)
        cr_assert(strstr(
            expect(server, "ReadRows",
                   OF_TABLE "'reversed':true,'rows':{'rowRanges':[{'endKeyOpen':<b>}]}}", BASE_OK),
            "f:q@1000=v"));
}

/* A reversed read begins in the last tablet below its end, however near to it that one begins. */
Test(tablet_edges, a_reversed_read_skips_no_tablet)
{
    story_run(read_backwards, 1, NULL, NULL);
}

static void wake_soon(void *node)
{
    CH_FIBER_ENTRY();
    pass_time(100 * CH_MS);
    ch_sim_pause(node, false);
}

static CH_WAITS void read_from_a_sleeper(void)
{
    int old = server_of(tablets_of(CELL_TABLE)->tablets[0]);
    const char *read = OF_TABLE "'rows':{'rowKeys':[<0001>]}}";
    struct tab_client *other = cell_client_of(cell, (size_t)(old + 1) % SERVERS);
    struct ch_gather gather;
    expect((size_t)old, "ReadRows", read, BASE_OK); /* so it knows the table */
    ch_sim_pause(cell->servers[old].node, true);
    pass_time(20 * CH_S);
    write_row(other, 1);
    tab_client_free(other);
    ch_gather_init(&gather, "waker");
    ch_gather_add(&gather, wake_soon, cell->servers[old].node);
    struct answer answer = ask(cell, (size_t)old, "ReadRows", read, &arena);
    cr_assert(answer.code || answer.count, "a row that was acknowledged is said to be missing");
    ch_gather_wait(&gather);
}

/* A server sleeps beyond its lease, and another one takes a write to its tablet. When it wakes up,
 * it must not say that there is no such row. */
Test(tablet_edges, a_server_without_its_lock_misses_no_row)
{
    for (uint64_t seed = 1; seed <= 3; seed++)
        story_run(read_from_a_sleeper, seed, NULL, NULL);
}

/* ---- writing ---- */

#define APPEND(family, qualifier, value) \
    "{'familyName':'" family "','columnQualifier':<" qualifier ">,'appendValue':<" value ">},"

static CH_WAITS void many_rules(void)
{
    typedef Google__Bigtable__V2__ReadModifyWriteRule rule_t;
    enum { RULES = 100000, BYTES = 50 };
    Google__Bigtable__V2__ReadModifyWriteRowRequest *request =
        ask_parse("ReadModifyWriteRow",
                  OF_TABLE "'rowKey':<r>,'rules':[" APPEND("g", "a", "1") APPEND("f", "b", "2")
                      APPEND("f", "a", "3") APPEND("f", "b", "4") "]}",
                  &arena);
    struct tab_row row;
    struct base_buf shown = { 0 };
    for (int round = 0; round < 2; round++)
        OK(read_modify_write_row(client, request, ch_in(env, 60 * CH_S), &arena, &row));
    for (size_t i = 0; i < row.cell_count; i++)
        base_buf_printf(&shown, "%.*s:%.*s=%.*s ", BASE_FMT(row.cells[i].family),
                        BASE_FMT(row.cells[i].qualifier), BASE_FMT(row.cells[i].value));
    const char *text = ask_text(&shown, &arena);

    rule_t *one = request->rules[0];
    one->column_qualifier = ch_data_str("long");
    one->append_value = ch_data_str(repeated("x", BYTES));
    request->n_rules = RULES;
    request->rules = BASE_NEW_ARRAY(&arena, rule_t *, RULES);
    for (size_t i = 0; i < RULES; i++)
        request->rules[i] = one;
    OK(read_modify_write_row(client, request, ch_in(env, 60 * CH_S), &arena, &row));
    cr_assert_eq(row.cells[0].value.len, RULES * BYTES);
    cr_assert_str_eq(text, "f:a=33 f:b=2424 g:a=11 ");
}

/* The rules of a column hold in their order, and the reply is sorted as a row is. A server that
 * made the value anew for each of 100,000 appends would need 250 GB. */
Test(tablet_edges, many_rules_cost_no_more_than_their_bytes)
{
    story_run(many_rules, 1, NULL, NULL);
}

static const char *deletions(size_t count)
{
    return TEXT(OF_TABLE "'rowKey':<%s>,'mutations':[%s]}", repeated("k", 4096),
                repeated("{'deleteFromRow':{}},", count));
}

static void delete_often(void *unused)
{
    CH_FIBER_ENTRY();
    expect(0, "MutateRow", deletions(300), BASE_OK);
}

static CH_WAITS void long_keys(void)
{
    struct ch_gather gather;
    expect(0, "MutateRow", deletions(4097), BASE_INVALID_ARGUMENT);
    ch_gather_init(&gather, "writers");
    for (int i = 0; i < 4; i++)
        ch_gather_add(&gather, delete_often, NULL);
    ch_gather_wait(&gather);
}

/* Each mutation is stored with its row's key, so a small request can make a large write. The
 * largest are refused. Large ones take turns, and all come through. */
Test(tablet_edges, a_long_key_with_many_mutations)
{
    story_run(long_keys, 1, FLAGS("--memory-bytes-max=4MiB"), NULL);
}

static void append_to(void *row)
{
    CH_FIBER_ENTRY();
    struct tab_row reply;
    const char *json =
        TEXT(OF_TABLE "'rowKey':<%s>,'rules':[" APPEND("f", "a", "1") APPEND("f", "q", "2") "]}",
             (const char *)row);
    OK(read_modify_write_row(client, ask_parse("ReadModifyWriteRow", json, &arena),
                             ch_in(env, 60 * CH_S), &arena, &reply));
    cr_assert(reply.cell_count == 2 && base_bytes_eq_str(reply.cells[0].value, "1"));
    cr_assert_eq(reply.cells[1].value.len, 1100001);
}

static CH_WAITS void append_to_large_cells(void)
{
    enum { WRITERS = 6 };
    struct base_bytes large = base_bytes_str(repeated("x", 1100000));
    struct ch_gather gather;
    for (int row = 0; row < WRITERS; row++)
        OK(cell_set(client, key_of(row), "q", 1000, large, ch_in(env, 20 * CH_S)));
    blk_double_faults(
        &(struct blk_double_faults){ .slow = "/tablet/log/", .slow_by = 100 * CH_MS });
    ch_time begun = ch_now(env);
    ch_gather_init(&gather, "writers");
    for (int row = 0; row < WRITERS; row++)
        ch_gather_add(&gather, append_to, base_arena_strdup(&arena, key_of(row)));
    ch_gather_wait(&gather);
    cr_assert_geq(ch_now(env) - begun, WRITERS * 100 * CH_MS, "they were in the log together");
    blk_double_faults(&(struct blk_double_faults){ 0 });
}

/* An append of one byte copies its cell, which may have 32 MiB. So those to large cells take
 * turns: each waits until the one before it has left the log. */
Test(tablet_edges, appends_to_large_cells_take_turns)
{
    story_run(append_to_large_cells, 1, NULL, NULL);
}

static CH_WAITS void ask_for_the_reserve(void)
{
    struct tab_client_options options = { .target = "10.0.1.10:8086" };
    ch_sim_stop_begin(cell->servers[0].node);
    pass_time(20 * CH_S);
    cell->servers[0].argv[cell->servers[0].argc++] = "--front=127.0.0.1:8086";
    cell_start(&cell->servers[0]);
    blk_double_faults(&(struct blk_double_faults){ .full = "no space" });
    pass_time(5 * CH_S);
    const Google__Bigtable__V2__MutateRowRequest *request =
        ask_parse("MutateRow",
                  OF_TABLE "'appProfileId':'" TAB_PROFILE_RESERVE
                           "','rowKey':<r>,'mutations':[{'setCell':{'familyName':'f'}}]}",
                  &arena);
    struct tab_client *outside = tab_client_new(env, &options);
    cr_assert_eq(base_status_drop(tab_mutate_row(outside, request, ch_in(env, 20 * CH_S))),
                 BASE_RESOURCE_EXHAUSTED);
    OK(tab_mutate_row(client, request, ch_in(env, 20 * CH_S)));
    tab_client_free(outside);
}

/* The disks' reserve is for the cell's own layers. A client of the front door does not get it by
 * naming their profile. */
Test(tablet_edges, no_client_takes_the_reserve)
{
    story_run(ask_for_the_reserve, 1, NULL, NULL);
}

/* ---- administration ---- */

static CH_WAITS void drop_prefix(const char *prefix, enum base_code code)
{
    expect(0, "DropRowRange", TEXT("{'name':'" CELL_TABLE "','rowKeyPrefix':<%s>}", prefix), code);
}

static CH_WAITS void drop_many(void)
{
    for (int row = 0; row < 300; row++) {
        write_row(client, row);
        drop_prefix(key_of(row), BASE_OK);
        written[row] = 0;
        pass_time(100 * CH_MS);
    }
    check_rows();
}

/* A tablet keeps at most 255 dropped ranges. It gets rid of them in time, even if it gets too few
 * writes to fill a memtable. */
Test(tablet_edges, many_ranges_are_dropped)
{
    story_run(drop_many, 1, NULL, NULL);
}

static CH_WAITS void drop_long(void)
{
    drop_prefix(repeated("k", 4096), BASE_OK);
    drop_prefix(repeated("k", 4097), BASE_INVALID_ARGUMENT);
}

/* A dropped range is kept in its tablet's record. With prefixes of megabytes that record could not
 * be written any more, and the tablet never be flushed. */
Test(tablet_edges, a_prefix_is_no_longer_than_a_key)
{
    story_run(drop_long, 1, NULL, NULL);
}

static CH_WAITS void grow_the_schema(void)
{
    const char *name = repeated("n", 5500000);
    for (int i = 0; i < 2; i++)
        expect(0, "ModifyColumnFamilies",
               TEXT("{'name':'" CELL_TABLE "','modifications':[{'id':'big%d','create':{'valueType':"
                    "{'structType':{'fields':[{'fieldName':'%s'}]}}}}]}",
                    i, name),
               i ? BASE_INVALID_ARGUMENT : BASE_OK);
}

/* A record that no server would take is refused at once. Else the master would send it for a
 * minute, and change no other table meanwhile. */
Test(tablet_edges, a_schema_fits_into_a_request)
{
    story_run(grow_the_schema, 1, NULL, NULL);
}

#define CREATE "{'parent':'" CELL_INSTANCE "','tableId':'t','table':{'columnFamilies':{'f':{}}}}"
#define NAMED "{'name':'" CELL_TABLE "'}"

static CH_WAITS void reuse_the_name(void)
{
    int cut_off = 0;
    for (ch_time patience = CH_MS / 2; patience < 20 * CH_MS; patience += CH_MS / 4) {
        void *reply;
        for (size_t i = 0; i < SERVERS; i++)
            expect(i, "MutateRow",
                   OF_TABLE "'rowKey':<old>,'mutations':[{'setCell':{'familyName':'f'}}]}",
                   BASE_OK);
        enum base_code code = base_status_drop(cell_call(cell, 0, ADMIN(DELETE_TABLE),
                                                         ask_parse("DeleteTable", NAMED, &arena),
                                                         ch_in(env, patience), &arena, &reply));
        pass_time(20 * CH_MS);
        cut_off += ask(cell, 0, "DeleteTable", NAMED, &arena).code == BASE_NOT_FOUND && code;
        expect(0, "CreateTable", CREATE, BASE_OK);
        for (size_t i = 0; i < SERVERS; i++)
            expect(i, "MutateRow",
                   TEXT(OF_TABLE "'rowKey':<%zu>,'mutations':[{'setCell':{'familyName':'f'}}]}", i),
                   BASE_OK);
        for (int turn = 0; turn < 2; turn++) {
            for (size_t i = 0; i < SERVERS; i++)
                cr_assert_str_eq(expect(i, "ReadRows", OF_TABLE "}", BASE_OK),
                                 "0 f:@0=;1 f:@0=;2 f:@0=;");
            pass_time(8 * CH_S); /* servers that doubt read their schemas again */
        }
    }
    cr_assert_gt(cut_off, 0);
}

/* A DeleteTable may end between its commit and telling the servers. A new table of that name must
 * not show the old rows through any server, nor lose writes to the old tablets. */
Test(tablet_edges, a_new_table_is_not_taken_for_one_whose_deletion_was_cut_off)
{
    story_run(reuse_the_name, 1, NULL, NULL);
}

/* Makes a table in an instance that was never created, and returns an operation on it. */
static CH_WAITS const char *operate_in(const char *instance)
{
    expect(0, "CreateTable", TEXT("{'parent':'%s','tableId':'t','table':{}}", instance), BASE_OK);
    struct answer answer =
        ask(cell, 0, "UpdateTable",
            TEXT("{'table':{'name':'%s/tables/t'},'updateMask':'deletionProtection'}", instance),
            &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s", answer.error);
    return base_bytes_cstr(
        &arena, ch_bytes_of(((Google__Longrunning__Operation *)answer.replies[0])->name));
}

static CH_WAITS bool is_kept(const char *operation)
{
    Google__Longrunning__GetOperationRequest request =
        GOOGLE__LONGRUNNING__GET_OPERATION_REQUEST__INIT;
    request.name = ch_data_str(operation);
    return base_status_drop(
               ask_master(&google__longrunning__operations__service
                               .methods[GOOGLE__LONGRUNNING__OPERATIONS__GET_OPERATION],
                          &request, NULL)) == BASE_OK;
}

static CH_WAITS void many_operations(void)
{
    const char *other = operate_in("projects/p2/instances/i");
    const char *first = operate_in("projects/p/instances/z");
    const char *second = operate_in("projects/p/instances/a");
    for (int i = 0; i < 99; i++)
        expect(0, "UpdateTable",
               "{'table':{'name':'" CELL_TABLE "'},'updateMask':'deletionProtection'}", BASE_OK);
    cr_assert(!is_kept(first) && is_kept(second) && is_kept(other));
}

/* A project keeps its last 100 operations, whatever their instances. An instance need not be
 * created, so a limit for each would be none. */
Test(tablet_edges, old_operations_go_in_any_instance)
{
    story_run(many_operations, 1, NULL, NULL);
}

/* ---- stopping ---- */

static CH_WAITS void stop_on_stuck_disks(void)
{
    struct cell_node *server = &cell->servers[server_of(tablets_of(CELL_TABLE)->tablets[0])];
    write_rows(0, 10);
    blk_double_faults(&(struct blk_double_faults){ .slow = "/tablet/sst/", .slow_by = 600 * CH_S });
    ch_sim_stop_begin(server->node);
    pass_time(12 * CH_S);
    cr_assert(!ch_sim_running(server->node), "it still waits for its flush");
    blk_double_faults(&(struct blk_double_faults){ 0 });
    check_rows();
}

/* A server that cannot flush leaves its tablets to the master after 8 s, with its log. */
Test(tablet_edges, a_flush_that_hangs_does_not_hold_up_the_end)
{
    story_run(stop_on_stuck_disks, 1, NULL, NULL);
}
