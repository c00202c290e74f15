/* views.c: see views.h. */
#include "views.h"

#include <fnmatch.h>
#include <inttypes.h>

#define KIND(NAME) GOOGLE__BIGTABLE__V2__VALUE__KIND_##NAME##_VALUE

void run_with_views(void (*story)(void), uint64_t seed, const char *const *server_flags)
{
    story_run(story, seed, server_flags, FLAGS("--sweep-interval=20s", KEEP_NONE));
}

struct answer try_call(const char *method, const char *json)
{
    return ask(cell, ch_random_below(env, SERVERS), method, json, &arena);
}

struct answer expect(const char *method, const char *json, enum base_code code, const char *pattern)
{
    struct answer answer = try_call(method, json);
    for (int i = 0; i < 50 && answer.code == BASE_UNAVAILABLE; i++) {
        pass_time(500 * CH_MS);
        revive();
        answer = try_call(method, json);
    }
    const char *shown = answer.code || strcmp(pattern, "*") != 0 ? ask_show(answer, &arena) : "";
    cr_assert(answer.code == code && fnmatch(pattern, shown, FNM_NOESCAPE) == 0,
              "%s %.500s: %d %.2000s", method, json, answer.code, shown);
    return answer;
}

const char *view_request(const char *id, const char *query)
{
    return TEXT("{'parent':'" CELL_INSTANCE
                "','materializedViewId':'%s','materializedView':{'query':'%s'}}",
                id, ask_escape(query, &arena));
}

const char *old_view_request(const char *id, const char *query)
{
    return TEXT("{'parent':'" CELL_INSTANCE "','materializedViewId':'%s','materializedView':{"
                "'query':'%s','strataOmitsNulls':false}}",
                id, ask_escape(query, &arena));
}

const char *query_request(const char *query)
{
    return TEXT("{'instanceName':'" CELL_INSTANCE "','query':'%s'}", ask_escape(query, &arena));
}

void create_view(const char *id, const char *query)
{
    await_operation(
        expect("CreateMaterializedView", view_request(id, query), BASE_OK, "*").replies[0]);
}

const char *family_request(const char *family, const char *change)
{
    return TEXT("{'name':'" CELL_TABLE "','modifications':[{'id':'%s',%s}]}", family, change);
}

const char *set_cell(const char *column, int64_t time_us, const char *value)
{
    return TEXT("{'setCell':{'familyName':'%c','columnQualifier':<%s>,'timestampMicros':'%" PRId64
                "','value':<%s>}},",
                column[0], column + 2, time_us, value);
}

void mutate(const char *row, const char *mutations)
{
    CALL("MutateRow", "{'tableName':'" CELL_TABLE "','rowKey':<%s>,'mutations':[%s]}", row,
         mutations);
}

static void put_values(struct base_buf *out, Google__Bigtable__V2__Value *const *values,
                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Google__Bigtable__V2__Value *value = values[i];
        if (value->kind_case == KIND(ARRAY)) {
            base_buf_put_u8(out, '[');
            put_values(out, value->array_value->values, value->array_value->n_values);
            out->len -= value->array_value->n_values > 0;
            base_buf_put_u8(out, ']');
        } else if (value->kind_case == KIND(BYTES) || value->kind_case == KIND(STRING)) {
            base_buf_put_str(out, base_bytes_show(&arena, ch_bytes_of(value->bytes_value), 100));
        } else if (value->kind_case == KIND(INT)) {
            base_buf_printf(out, "%" PRId64, value->int_value);
        } else if (value->kind_case) {
            OK(ch_proto_to_json(&value->base, false, out));
        } else {
            base_buf_put_str(out, "NULL");
        }
        base_buf_put_u8(out, ' ');
    }
}

const char *result_of(const char *query)
{
    struct answer answer = expect("ExecuteQuery", query_request(query), BASE_OK, "*");
    struct base_buf out = { 0 };
    for (size_t i = 1; i < answer.count; i++) {
        const Google__Bigtable__V2__ExecuteQueryResponse *message = answer.replies[i];
        Google__Bigtable__V2__ProtoRows *rows;
        if (!message->results->partial_rows_case)
            continue;
        OK(ch_proto_decode(&google__bigtable__v2__proto_rows__descriptor,
                           ch_bytes_of(message->results->proto_rows_batch->batch_data), &arena,
                           (ProtobufCMessage **)&rows));
        put_values(&out, rows->values, rows->n_values);
    }
    return ask_text(&out, &arena);
}

Strata__Tablet__V1__ViewState *await_view(const char *id)
{
    for (ch_time began = ch_now(env);; revive()) {
        pass_time(500 * CH_MS);
        int64_t waited_us = (ch_now(env) - began) / CH_US;
        struct answer answer = CALL("ListViewStates", "{}");
        const Strata__Tablet__V1__ListViewStatesReply *list = answer.replies[0];
        for (size_t i = 0; i < list->n_views; i++) {
            Strata__Tablet__V1__ViewState *view = list->views[i];
            if (base_bytes_eq_str(ch_bytes_of(view->name), TEXT(VIEWS "%s", id)) &&
                !view->filling && !view->problem.len && view->lag_us < waited_us)
                return view;
        }
        cr_assert(waited_us < 200 * TAB_SECOND_US, "%s stays behind: %s", id,
                  ask_show(answer, &arena));
    }
}

void shows(const char *id, const char *values)
{
    await_view(id);
    const char *shown = result_of(TEXT("SELECT * FROM %s", id));
    cr_assert_str_eq(shown, values, "%s shows\n%.3000s\nand not\n%.3000s", id, shown, values);
}

const char *state_table_of(const char *id)
{
    struct answer answer = try_call("ListTablets", TEXT("{'table':'" VIEWS "%s'}", id));
    const Strata__Tablet__V1__ListTabletsReply *list = answer.replies[0];
    return TEXT(VIEWS "%s/state-%" PRIu64, id,
                !answer.code && list->n_tablets ? list->tablets[0]->table : 0);
}
