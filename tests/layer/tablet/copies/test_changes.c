/* A tablet keeps its changes in few files, for the retention period and not much longer. Readers of
 * rows never meet them, and a reader of the stream's tail reads no file. */
#include "copies.h"
#include "sstable/change.h"

enum { SKEW_US = 200000, REFUSED = -BASE_INVALID_ARGUMENT };

/* How many changes there are from a time until now; below 0: the call's error code. */
static CH_WAITS int changes_since(int64_t start_us)
{
    stream_request *request =
        request_of(DATA(READ_CHANGE_STREAM), "{'tableName':'" CELL_TABLE "'}");
    struct ch_client *server = ch_client_new(env, cell->servers[0].address, NULL);
    struct ch_client_stream *stream;
    stream_response *response;
    enum base_code code;
    int count = 0;
    request->start_from_case =
        GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_REQUEST__START_FROM_START_TIME;
    request->start_time = tab_timestamp(start_us, &arena);
    request->end_time = tab_timestamp(ch_wall_us(env) + TAB_SECOND_US, &arena);
    OK(ch_client_open(server, DATA(READ_CHANGE_STREAM), NULL, &stream));
    OK(ch_stream_send(stream, request));
    OK(ch_stream_close_send(stream));
    while (!(code = base_status_drop(ch_stream_recv(stream, &arena, (void **)&response))) &&
           response)
        count += response->stream_record_case == RECORD(DATA_CHANGE);
    ch_stream_free(stream);
    ch_client_free(server);
    return code ? -(int)code : count;
}

static CH_WAITS uint64_t changes_in_files(void)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    uint64_t changes = 0;
    cr_assert(tablet->n_files <= 10 && ch_proto_size(&tablet->base) < 2000);
    for (size_t i = 0; i < tablet->n_files; i++)
        changes += tablet->files[i]->group == TAB_CHANGES ? tablet->files[i]->entries : 0;
    return changes;
}

static CH_WAITS void retention_story(void)
{
    enum { EACH_HOUR = 20 };
    keep_changes(1);
    for (int hour = 0; hour < 72; hour++) {
        jump_clocks(TAB_HOUR_US);
        write_rows(0, EACH_HOUR);
        pass_time(2 * CH_S);
        cr_assert_leq(changes_in_files(), 32 * EACH_HOUR);
    }
    cr_assert_eq(changes_since(ch_wall_us(env) - TAB_DAY_US + TAB_SECOND_US), 24 * EACH_HOUR);
    cr_assert_eq(changes_since(ch_wall_us(env) - 2 * TAB_DAY_US), -BASE_INVALID_ARGUMENT);
    keep_changes(3); /* that brings nothing back */
    cr_assert_eq(changes_since(ch_wall_us(env) - 2 * TAB_DAY_US), -BASE_INVALID_ARGUMENT);
    pass_time(150 * CH_S);
    jump_clocks(4 * TAB_DAY_US);
    pass_time(10 * CH_S);
    cr_assert_eq(changes_in_files(), 0);
    check_rows();
}

Test(changes, are_kept_for_the_retention_period)
{
    story_run(retention_story, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
}

enum { BATCH_ROWS = 500 };

static void large_batch(void *unused)
{
    CH_FIBER_ENTRY();
    write_batch(0, BATCH_ROWS, 1);
}

static CH_WAITS void batch_story(void)
{
    struct ch_gather batch;
    write_rows(0, 1);
    slow_appends("/tablet/sst/", 10 * CH_S);
    ch_gather_init(&batch, "batch");
    ch_gather_add(&batch, large_batch, NULL);
    pass_time(CH_S);
    keep_changes(1);
    pass_time(CH_S);
    int64_t start_us = ch_wall_us(env);
    int left = BATCH_ROWS - (int)row_count(CH_S);
    cr_assert_gt(left, 0);
    slow_appends(NULL, 0);
    ch_gather_wait(&batch);
    cr_assert_eq(changes_since(start_us), left);
    check_rows();
}

Test(changes, begin_while_rows_of_one_log_record_wait_for_memory)
{
    story_run(batch_story, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
}

static CH_WAITS size_t rows_with_age(int days)
{
    struct tab_row *rows;
    size_t count;
    ASK(ADMIN(MODIFY_COLUMN_FAMILIES),
        "{'name':'" CELL_TABLE
        "','modifications':[{'id':'f','update':{'gcRule':{'maxAge':'%ds'}}}]}",
        days * 86400);
    OK(cell_read_all(client, true, ch_in(env, 60 * CH_S), &arena, &rows, &count));
    return count;
}

static CH_WAITS void drop_story(void)
{
    keep_changes(1);
    ASK(DATA(MUTATE_ROW),
        "{'tableName':'" CELL_TABLE "','rowKey':'YQ==','mutations':[{'setCell':{'familyName':'f','"
        "timestampMicros':'%lld000'}}]}",
        (long long)(ch_wall_us(env) - 10 * TAB_DAY_US) / 1000);
    cr_assert_eq(rows_with_age(30), 1);
    cr_assert_eq(rows_with_age(7), 0);
    ASK(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
    cr_assert_eq(rows_with_age(30), 0);
}

Test(changes, dropped_rows_do_not_return_with_a_longer_rule)
{
    story_run(drop_story, 1, NULL, NULL);
}

static CH_WAITS void tail_story(void)
{
    struct tab_row *rows;
    size_t count;
    write_rows(0, 10);
    cr_assert_eq(changes_since(0), -BASE_FAILED_PRECONDITION);
    keep_changes(1);
    int64_t begun_us = ch_wall_us(env) + SKEW_US;
    pass_time(CH_S);
    write_rows(0, 500);
    pass_time(300 * CH_S);
    cr_assert_eq(changes_in_files(), 500);
    cr_assert_eq(changes_since(begun_us), 500);
    int64_t tail_us = ch_wall_us(env);
    pass_time(CH_S); /* clocks differ */
    write_rows(7, 10);
    uint64_t reads = blk_double_counts().reads;
    cr_assert_eq(changes_since(tail_us), 3);
    cr_assert_eq(blk_double_counts().reads, reads);
    OK(cell_read_all(client, true, ch_in(env, 60 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 500);
    keep_changes(0);
    pass_time(30 * CH_S);
    cr_assert_eq(changes_in_files(), 0);
    check_rows();
}

Test(changes, the_tail_is_read_from_memory_and_all_go_with_the_stream)
{
    story_run(tail_story, 1, NULL, NULL);
}

/* A time that is after all before this call and before all after it, by every clock. */
static CH_WAITS int64_t time_between(void)
{
    pass_time(CH_S);
    int64_t now_us = ch_wall_us(env);
    pass_time(CH_S);
    return now_us;
}

static CH_WAITS void gap_story(void)
{
    int64_t new_us = time_between();
    keep_changes(1);
    write_rows(0, 2);
    cr_assert_eq(changes_since(new_us), 2);
    cr_assert_eq(changes_since(0), 2);

    int64_t on_us = time_between();
    keep_changes(0);
    write_rows(2, 3);
    keep_changes(1);
    int64_t again_us = time_between();
    write_rows(3, 4);
    cr_assert_eq(changes_since(on_us), REFUSED);
    cr_assert_eq(changes_since(again_us), 1);

    delete_table("t");
    int64_t deleted_us = time_between();
    ASK(ADMIN(CREATE_TABLE), "{'parent':'" CELL_INSTANCE "','tableId':'t','table':"
                             "{'changeStreamConfig':{'retentionPeriod':'86400s'}}}");
    cr_assert_eq(changes_since(again_us), REFUSED);
    cr_assert_eq(changes_since(deleted_us), 0);

    delete_table("t");
    deleted_us = time_between();
    await_operation(ASK(ADMIN(UNDELETE_TABLE), "{'name':'" CELL_TABLE "'}"));
    keep_changes(1);
    cr_assert_eq(changes_since(deleted_us), REFUSED);
}

Test(changes, a_start_time_is_refused_if_a_write_may_lie_before_the_stream)
{
    story_run(gap_story, 1, NULL, NULL);
}

static CH_WAITS void last_tablet_story(void)
{
    OK(split_at(5));
    keep_changes(1);
    cr_assert_eq(changes_since(0), 0);
    keep_changes(0);
    write_rows(7, 8);
    OK(split_at(6));
    keep_changes(1);
    cr_assert_eq(changes_since(0), REFUSED);
}

Test(changes, a_write_to_any_tablet_lies_before_the_stream)
{
    story_run(last_tablet_story, 1, NULL, NULL);
}

static void slow_write(void *unused)
{
    CH_FIBER_ENTRY();
    write_rows(0, 1);
}

static CH_WAITS void slow_log_story(void)
{
    struct ch_gather writer;
    for (int server = 0; server < SERVERS; server++) { /* Some server has no part of METADATA. */
        keep_changes(0);
        ASK(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
        if (server_of(tablets_of(CELL_TABLE)->tablets[0]) != server)
            OK(move_to(0, server));
        slow_appends(TEXT("/tablet/log/%.*s/",
                          BASE_FMT(ch_bytes_of(tablets_of(CELL_TABLE)->tablets[0]->server))),
                     3 * CH_S);
        int64_t before_us = time_between();
        ch_gather_init(&writer, "writer");
        ch_gather_add(&writer, slow_write, NULL);
        pass_time(100 * CH_MS);
        keep_changes(1);
        cr_assert_eq(row_count(CH_S), 1);
        slow_appends(NULL, 0);
        ch_gather_wait(&writer);
        cr_assert_eq(changes_since(before_us + 2 * TAB_SECOND_US), REFUSED);
    }
}

Test(changes, begin_after_the_last_write_that_was_not_recorded)
{
    story_run(slow_log_story, 1, NULL, NULL);
}

static CH_WAITS struct ch_client_stream *stream_open(struct ch_client *server,
                                                     const stream_request *request)
{
    struct ch_client_stream *stream;
    OK(ch_client_open(server, DATA(READ_CHANGE_STREAM), NULL, &stream));
    OK(ch_stream_send(stream, request));
    OK(ch_stream_close_send(stream));
    return stream;
}

/* The next message that is no heartbeat. */
static CH_WAITS stream_response *record_next(struct ch_client_stream *stream)
{
    stream_response *response;
    do
        OK(ch_stream_recv(stream, &arena, (void **)&response));
    while (response && response->stream_record_case == RECORD(HEARTBEAT));
    return response;
}

static CH_WAITS void expect_changes(struct ch_client_stream *stream, int from, int to)
{
    for (int row = from; row < to; row++) {
        const stream_response *response = record_next(stream);
        cr_assert(response && response->stream_record_case == RECORD(DATA_CHANGE));
        cr_assert(base_bytes_eq_str(ch_bytes_of(response->data_change->row_key), key_of(row)));
    }
}

/* Reads through a server that stops, and goes on through another. */
static CH_WAITS void stop_reading_server(bool has_the_tablet)
{
    keep_changes(1);
    pass_time(5 * CH_S);
    int first = (server_of(tablets_of(CELL_TABLE)->tablets[0]) + !has_the_tablet) % SERVERS;
    struct ch_client *stops = ch_client_new(env, cell->servers[first].address, NULL);
    struct ch_client *stays =
        ch_client_new(env, cell->servers[(first + 1) % SERVERS].address, NULL);
    stream_request *request =
        request_of(DATA(READ_CHANGE_STREAM), "{'tableName':'" CELL_TABLE "'}");
    struct ch_client_stream *stream = stream_open(stops, request);
    pass_time(CH_S);
    write_rows(0, 5);
    expect_changes(stream, 0, 5);
    ch_sim_stop_begin(cell->servers[first].node);
    write_rows(5, 10);
    const stream_response *last = record_next(stream);
    cr_assert(last && last->stream_record_case == RECORD(CLOSE_STREAM));
    cr_assert(last->close_stream->status->code == BASE_OUT_OF_RANGE &&
              last->close_stream->n_new_partitions == 1);
    cr_assert_null(record_next(stream));
    ch_stream_free(stream);

    Google__Bigtable__V2__StreamContinuationTokens tokens =
        GOOGLE__BIGTABLE__V2__STREAM_CONTINUATION_TOKENS__INIT;
    tokens.tokens = last->close_stream->continuation_tokens;
    tokens.n_tokens = last->close_stream->n_continuation_tokens;
    request->partition = last->close_stream->new_partitions[0];
    request->start_from_case =
        GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_REQUEST__START_FROM_CONTINUATION_TOKENS;
    request->continuation_tokens = &tokens;
    stream = stream_open(stays, request);
    expect_changes(stream, 5, 10);
    ch_stream_free(stream);
    ch_client_free(stops);
    ch_client_free(stays);
}

static CH_WAITS void owner_stops_story(void)
{
    stop_reading_server(true);
}

static CH_WAITS void forwarder_stops_story(void)
{
    stop_reading_server(false);
}

Test(changes, a_server_that_stops_tells_its_readers_where_to_go_on)
{
    story_run(owner_stops_story, 1, NULL, NULL);
}

Test(changes, so_does_one_that_passes_the_stream_through)
{
    story_run(forwarder_stops_story, 1, NULL, NULL);
}
