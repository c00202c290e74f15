/* sql.c: the life of a query, and the loop over its stages: see sql.h. */
#include <ctype.h>
#include <stdlib.h>

#include "base/codec.h"
#include "query.h"

enum {
    EFFORT_STEP = 256 << 10,
    READ_SHARE = 16, /* a query that finds little gets a token after reading so many batches */
};

/* ---- opening ---- */

static struct sql_query *query_new(void)
{
    struct sql_query *query = base_calloc(1, sizeof(*query));
    query->work.arena = &query->arena;
    query->source.work = &query->work;
    return query;
}

/* Clients from before PrepareQuery still send it. */
static struct base_bytes unprepared_text(const Google__Bigtable__V2__ExecuteQueryRequest *request)
{
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    return ch_bytes_of(request->query);
#pragma GCC diagnostic pop
}

static struct sql_query *parse(struct sql_query *query)
{
    query->source.text =
        query->prepare ? ch_bytes_of(query->prepare->query) : unprepared_text(query->execute);
    sql_parse(&query->source);
    sql_declare_parameters(query);
    struct base_bytes id = sql_table_id(query);
    for (size_t i = 0; i < id.len && !sql_failed(&query->work); i++)
        if (i == SQL_NAME_BYTES_MAX || (!isalnum(id.data[i]) && !memchr("_-.", id.data[i], 3)))
            sql_fail(&query->work, BASE_INVALID_ARGUMENT, "Invalid table name: %s",
                     sql_show(&query->work, id));
    return query;
}

struct sql_query *sql_open_prepare(const Google__Bigtable__V2__PrepareQueryRequest *request)
{
    struct sql_query *query = query_new();
    query->prepare = request;
    return parse(query);
}

struct sql_query *sql_open_execute(const Google__Bigtable__V2__ExecuteQueryRequest *request)
{
    struct sql_query *query = query_new();
    query->execute = request;
    if (!request->prepared_query.len == !unprepared_text(request).len)
        sql_fail(&query->work, BASE_INVALID_ARGUMENT,
                 "Exactly one of query and prepared_query must be set");
    else if (request->n_view_parameters)
        sql_fail(&query->work, BASE_UNIMPLEMENTED, "view_parameters is not supported");
    else if (request->prepared_query.len)
        sql_prepared_take(query);
    return parse(query);
}

struct base_bytes sql_table_id(const struct sql_query *query)
{
    return sql_failed(&query->work) ? BASE_BYTES_EMPTY : query->source.table_id;
}

bool sql_compile(struct sql_query *query, struct sql_table table)
{
    query->scan.table = table;
    query->work.effort = 0;
    if (query->execute && query->prepare)
        sql_prepared_check(query);
    if (!sql_failed(&query->work))
        sql_analyze(query);
    return !sql_failed(&query->work);
}

bool sql_start(struct sql_query *query, struct sql_options options)
{
    if (sql_failed(&query->work))
        return false;
    query->options = options;
    query->work.effort = 0;
    query->work.now_us = options.now_us;
    query->slots = BASE_NEW_ARRAY(&query->arena, struct sql_value, query->slot_count);
    sql_bind_parameters(query);
    if (query->execute->resume_token.len)
        sql_token_take(query);
    sql_plan(query);
    query->scan.ended = !query->scan.reads;
    return !sql_failed(&query->work);
}

const Google__Bigtable__V2__ReadRowsRequest *sql_reads(const struct sql_query *query)
{
    return query->scan.reads;
}

struct sql_summary sql_summary(const struct sql_query *query)
{
    struct base_bytes shape = query->source.shape;
    return (struct sql_summary){ shape.len ? shape : BASE_BYTES_LIT("(not SQL)"),
                                 query->scan.access, query->rows_returned, query->shortcuts,
                                 query->shortcut_count };
}

struct base_status sql_close(struct sql_query *query)
{
    struct base_status status = base_status_copy(&query->work.status);
    for (size_t i = 0; i < query->stage_count; i++) {
        sql_keep_destroy(&query->work, &query->stages[i]->keep);
        sql_keep_destroy(&query->work, &query->stages[i]->distinct);
        base_arena_free(&query->stages[i]->arena);
    }
    sql_work_destroy(&query->work);
    base_buf_free(&query->scan.last_key);
    base_buf_free(&query->batch);
    base_buf_free(&query->token);
    base_buf_free(&query->key);
    base_arena_free(&query->arena);
    free(query);
    return status;
}

/* ---- running ---- */

size_t sql_memory(const struct sql_query *query)
{
    return query->work.held + query->work.arena->bytes + query->batch.cap + query->key.cap;
}

void sql_feed(struct sql_query *query, const struct tab_row *row)
{
    query->scan.row = row;
    query->scan.ended = !row;
    if (!row)
        return;
    base_buf_set(&query->scan.last_key, row->key);
    for (size_t i = 0; i < row->cell_count; i++)
        query->progress += (sizeof(row->cells[i]) + row->cells[i].value.len) / READ_SHARE;
}

/* New values now go to the arena of the stage that is asked next. */
static struct sql_stage *enter(struct sql_query *query)
{
    struct sql_stage *stage = query->stages[query->at];
    query->work.held += query->work.arena->bytes - stage->arena.bytes;
    query->work.arena = &stage->arena;
    return stage;
}

/* Moves one row on by one stage, or goes back a stage for more. Unlike recursion, this can stop
 * anywhere. */
static void advance(struct sql_query *query)
{
    bool given = sql_stage_give(query, enter(query), query->at == query->first);
    if (!sql_spend(&query->work, SQL_EFFORT_NODE))
        return;
    if (given) {
        query->at++;
        struct sql_stage *stage = enter(query);
        sql_stage_take(query, stage);
        if (stage->kind == STAGE_LIMIT && stage->seen == stage->stop)
            query->first = query->at;
    } else if (query->at > query->first) {
        query->at--;
    } else if (query->at > 0 || query->scan.ended) {
        query->at = ++query->first;
    }
}

/* A token cannot hold the rows that a stage keeps. Such a query has one token, at its end. */
static bool can_resume(const struct sql_query *query)
{
    for (size_t i = 0; i < query->stage_count; i++)
        if (query->stages[i]->keep.count)
            return false;
    return !query->options.naive;
}

/* A call's first message resets, so the client drops what a broken call sent after its last token.
 * estimated_batch_size stays 0: Google's Node client fails on any other value. */
static enum sql_state offer(struct sql_query *query, bool with_token)
{
    Google__Bigtable__V2__PartialResultSet *results = &query->results;
    google__bigtable__v2__partial_result_set__init(results);
    results->reset = !query->sent;
    query->sent = true;
    if (query->batch.len) {
        google__bigtable__v2__proto_rows_batch__init(&query->rows);
        query->rows.batch_data = ch_data_of(base_buf_bytes(&query->batch));
        results->partial_rows_case =
            GOOGLE__BIGTABLE__V2__PARTIAL_RESULT_SET__PARTIAL_ROWS_PROTO_ROWS_BATCH;
        results->proto_rows_batch = &query->rows;
        results->_batch_checksum_case =
            GOOGLE__BIGTABLE__V2__PARTIAL_RESULT_SET___BATCH_CHECKSUM_BATCH_CHECKSUM;
        results->batch_checksum = base_crc32c(0, query->batch.data, query->batch.len);
        base_buf_clear(&query->batch);
    }
    if (with_token) {
        sql_token_put(query);
        results->resume_token = ch_data_of(base_buf_bytes(&query->token));
        query->progress = 0;
    }
    return SQL_RESULTS;
}

enum sql_state sql_step(struct sql_query *query)
{
    size_t batch_bytes = query->options.batch_bytes;
    for (uint64_t effort = 0; effort < EFFORT_STEP; effort += query->work.effort) {
        if (query->over || sql_failed(&query->work))
            return SQL_OVER;
        query->over = query->first == query->stage_count;
        if (query->over || query->batch.len >= batch_bytes)
            return offer(query, query->over);
        if (query->at == 0 && !query->scan.row && !query->scan.ended)
            return query->progress >= batch_bytes && can_resume(query) ? offer(query, true)
                                                                       : SQL_HUNGRY;
        query->work.effort = 0;
        advance(query);
    }
    return SQL_BUSY;
}

Google__Bigtable__V2__PartialResultSet *sql_results(struct sql_query *query)
{
    return &query->results;
}
