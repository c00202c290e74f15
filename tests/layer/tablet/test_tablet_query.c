/* A query reads its own server's tablets on its own fiber. It must still get each row once while
 * they move, and must not keep memory from other reads while it waits for its client. */
#include <stdlib.h>

#include "chassis/rpc_client.h"
#include "model/ask.h"
#include "placing/story.h"

typedef Google__Bigtable__V2__ExecuteQueryResponse response;

/* A client that takes no results until it is told to. */
struct idle_query {
    struct ch_client *client;
    struct ch_call_options options;
    struct ch_client_stream *stream;
};

static CH_WAITS void begin_query(struct idle_query *query, int server, const char *text)
{
    const char *json =
        base_arena_printf(&arena, "{'instanceName':'" CELL_INSTANCE "','query':'%s'}", text);
    *query =
        (struct idle_query){ .client = ch_client_new(env, cell->servers[server].address, nullptr),
                             .options.deadline = cell_in(cell, 600 * CH_S) };
    OK(ch_client_open(query->client, DATA(EXECUTE_QUERY), &query->options, &query->stream));
    OK(ch_stream_send(query->stream, ask_parse("ExecuteQuery", json, &arena)));
    OK(ch_stream_close_send(query->stream));
}

/* The results must have two columns, of which the first has the keys of the rows below `count`. */
static CH_WAITS void expect_rows(struct idle_query *query, int count)
{
    int next = 0;
    for (;;) {
        response *message;
        Google__Bigtable__V2__ProtoRows *rows;
        OK(ch_stream_recv(query->stream, &arena, (void **)&message));
        if (!message)
            break;
        if (message->response_case !=
                GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_RESULTS ||
            !message->results->proto_rows_batch)
            continue;
        OK(ch_proto_decode(&google__bigtable__v2__proto_rows__descriptor,
                           ch_bytes_of(message->results->proto_rows_batch->batch_data), &arena,
                           (void *)&rows));
        for (size_t i = 0; i < rows->n_values; i += 2, next++)
            cr_assert(base_bytes_eq_str(ch_bytes_of(rows->values[i]->bytes_value), key_of(next)),
                      "row %d is not next", next);
    }
    cr_assert_eq(next, count);
    ch_stream_free(query->stream);
    ch_client_free(query->client);
}

/* Returns the server that then has all the rows in a file. */
static CH_WAITS int fill(int rows, size_t value_bytes)
{
    uint8_t *zeros = calloc(1, value_bytes);
    for (int row = 0; row < rows; row++)
        OK(cell_set(client, key_of(row), "q", 1000, base_bytes(zeros, value_bytes),
                    cell_in(cell, 60 * CH_S)));
    free(zeros);
    int server = !server_of(tablets_of(CELL_TABLE)->tablets[0]);
    OK(move_to(0, server));
    return server;
}

static uint64_t reached(const char *probe)
{
    return ch_sim_probe_count(cell->sim, probe);
}

static CH_WAITS void reshape_under_queries()
{
    enum { COUNT = 40, VALUE_BYTES = 100 << 10 };
    struct idle_query query;
    int here = fill(COUNT, VALUE_BYTES);
    for (uint64_t round = 0; round < 3; round++) {
        begin_query(&query, here, "SELECT _key, f FROM t");
        pass_time(CH_S);
        if (round == 0)
            OK(split_at(COUNT - 5));
        else if (round == 1)
            OK(merge_at(0));
        else
            OK(move_to(0, !here));
        expect_rows(&query, COUNT);
        cr_assert_eq(reached("sql tablet left during a direct read"), round + 1);
        cr_assert_eq(reached("sql rows read from another server") > 0, round == 2);
    }
}

Test(tablet_query, each_row_comes_once_while_its_tablet_splits_merges_or_moves)
{
    story_run_on(2, reshape_under_queries, 1, nullptr, nullptr);
}

static CH_WAITS void stall_at_large_cells()
{
    enum { COUNT = 2, CELL_BYTES = 5 << 20 };
    struct idle_query query;
    int here = fill(COUNT, CELL_BYTES);
    begin_query(&query, here, "SELECT _key, f FROM t");
    pass_time(CH_S);
    ch_time begun = ch_now(env);
    cr_assert_eq(row_count(60 * CH_S), COUNT);
    cr_assert_lt(ch_now(env) - begun, CH_S, "a read has waited for the query's client");
    cr_assert_gt(reached("sql read paused"), 0);
    expect_rows(&query, COUNT);
}

/* Only one reader at a time may exceed the memory for large blocks. */
Test(tablet_query, an_idle_client_does_not_keep_the_turn_for_large_blocks)
{
    story_run_on(2, stall_at_large_cells, 1, FLAGS("--block-cache-bytes=1MiB"), nullptr);
}

static CH_WAITS void exceed_query_memory()
{
    int here = fill(1, 3 << 20);
    for (int server = 0; server < 2; server++) {
        struct answer answer =
            ask(cell, server, "ExecuteQuery",
                "{'instanceName':'" CELL_INSTANCE "','query':'SELECT COUNT(f) FROM t'}", &arena);
        cr_assert(answer.code == BASE_INVALID_ARGUMENT && strstr(answer.error, "query-bytes"),
                  "%s: %s", server == here ? "local" : "remote", answer.error);
    }
}

Test(tablet_query, a_row_counts_as_the_memory_of_its_query)
{
    story_run_on(2, exceed_query_memory, 1, FLAGS("--query-bytes=2MiB"), nullptr);
}
