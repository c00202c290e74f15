/* bed.c: see bed.h. */
#include "bed.h"

#include <stdio.h>

#include "base/codec.h"
#include "client/rowset.h"
#include "engine/filter.h"
#include "sql/query.h"

#define VALUE(name) GOOGLE__BIGTABLE__V2__VALUE__KIND_##name##_VALUE
#define TYPE(name) GOOGLE__BIGTABLE__V2__TYPE__KIND_##name##_TYPE
#define MUST(call) BASE_ASSERT(!base_failed(call))
enum { STEPS_MAX = 2000 };

static void *from_json(struct bed *bed, const ProtobufCMessageDescriptor *type, const char *text)
{
    char *json = base_arena_strdup(&bed->arena, text);
    ProtobufCMessage *message;
    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    MUST(ch_proto_from_json(type, base_bytes_str(json), &bed->arena, &message));
    return message;
}

void bed_put(struct bed *bed, struct base_bytes key, const char *family, const char *qualifier,
             int64_t timestamp_us, struct base_bytes value)
{
    if (!bed->row_count || !base_bytes_eq(bed->rows[bed->row_count - 1].key, key))
        SQL_PUSH(&bed->arena, bed->rows, bed->row_count, { key });
    struct tab_row *row = &bed->rows[bed->row_count - 1];
    SQL_PUSH(&bed->arena, row->cells, row->cell_count,
             { base_bytes_str(family), base_bytes_str(qualifier), value, timestamp_us });
}

void bed_init(struct bed *bed)
{
#define B BASE_BYTES_LIT
    const struct sql_family families[] = { { B("f") }, { B("g") }, { B("n"), true } };
    *bed = (struct bed){ .options = { .now_us = 1700000000000000, .batch_bytes = 1 } };
    bed->table =
        (struct sql_table){ B("t"), base_arena_memdup(&bed->arena, families, sizeof(families)), 3 };
    bed->request = from_json(
        bed, &google__bigtable__v2__execute_query_request__descriptor,
        "{'params': {'i': {'intValue': 2}, 'k': {'bytesValue': 'Yg=='},"
        "'ks': {'arrayValue': {'values': [{'bytesValue': 'Yw=='}, {}, {'bytesValue': 'YQ=='}]}}}}");
    bed_put(bed, B("a"), "f", "x", 3, B("new"));
    bed_put(bed, B("a"), "f", "x", 1, B("old"));
    bed_put(bed, B("a"), "f", "y", 1, B("10"));
    bed_put(bed, B("a"), "n", "x", 2, B("\0\0\0\0\0\0\0\5"));
    bed_put(bed, B("ab"), "g", "z", 2, B(""));
    bed_put(bed, B("b"), "f", "x", 2, B("new"));
    bed_put(bed, B("b"), "f", "y", 2, B("9"));
    bed_put(bed, B("b"), "n", "x", 2, B("\xff\xff\xff\xff\xff\xff\xff\xfe"));
    bed_put(bed, B("c"), "f", "x", 4, B("other"));
}

void bed_destroy(struct bed *bed)
{
    base_arena_free(&bed->arena);
}

char *bed_read(struct base_arena *arena, const char *path)
{
    FILE *file = fopen(base_arena_printf(arena, ROOT "/%s", path), "r");
    char *text = base_arena_calloc(arena, 1, 1 << 17);
    BASE_ASSERT(file && fread(text, 1, 1 << 17, file) < 1 << 17);
    fclose(file);
    return text;
}

/* ---- ReadRows ---- */

struct reading {
    struct bed *bed;
    struct tab_row row, *rows;
    size_t count;
};

static void on_cell(void *self, const struct tab_out_cell *cell)
{
    struct reading *reading = self;
    struct base_arena *arena = &reading->bed->arena;
    reading->bed->bytes_sent += cell->value.len;
    SQL_PUSH(arena, reading->row.cells, reading->row.cell_count,
             { cell->family, base_bytes_dup(arena, cell->qualifier),
               base_bytes_dup(arena, cell->value), cell->timestamp_us });
}

static void read_row(struct reading *reading, struct tab_filter *filter, const struct tab_row *row)
{
    CH_FIBER_ENTRY(); /* a filter without a claim never waits */
    bool done = !tab_filter_begin(filter, row->key, 0, on_cell, reading);
    reading->bed->rows_seen++;
    reading->row = (struct tab_row){ row->key };
    for (const struct tab_cell *cell = row->cells; !done && cell < row->cells + row->cell_count;
         cell++) {
        struct tab_cell_view view = { &(struct tab_family){ .name = cell->family }, cell->qualifier,
                                      cell->value, cell->timestamp_us };
        MUST(tab_filter_push(filter, &view, &done));
    }
    MUST(tab_filter_end(filter));
    if (reading->row.cell_count)
        SQL_PUSH(&reading->bed->arena, reading->rows, reading->count, reading->row);
}

static void read_rows(struct reading *reading, const Google__Bigtable__V2__ReadRowsRequest *request)
{
    struct bed *bed = reading->bed;
    struct tab_filter *filter;
    struct tab_span *spans;
    size_t count;
    BASE_ASSERT(request->rows_limit >= 0);
    MUST(tab_rowset_spans(request->rows, &bed->arena, &spans, &count));
    MUST(tab_filter_compile(request->filter, NULL, &bed->arena, &filter));
    for (size_t i = 0; i < bed->row_count && reading->count < (size_t)(request->rows_limit ?: -1);
         i++) {
        const struct tab_row *row = &bed->rows[request->reversed ? bed->row_count - 1 - i : i];
        for (size_t j = 0; j < count; j++)
            if (base_bytes_cmp(spans[j].start, row->key) <= 0 &&
                (!spans[j].end.len || base_bytes_cmp(row->key, spans[j].end) < 0))
                read_row(reading, filter, row);
    }
    tab_filter_destroy(filter);
}

/* ---- results ---- */

static void show(struct base_buf *out, const Google__Bigtable__V2__Value *value,
                 const Google__Bigtable__V2__Type *type);

static void show_list(struct base_buf *out, const Google__Bigtable__V2__ArrayValue *list,
                      const Google__Bigtable__V2__Type *type)
{
    const char *brackets = type->kind_case == TYPE(MAP)     ? "{}"
                           : type->kind_case == TYPE(ARRAY) ? "[]"
                                                            : "()";
    BASE_ASSERT(*brackets != '(' ||
                (type->kind_case == TYPE(STRUCT) && type->struct_type->n_fields == list->n_values));
    base_buf_put(out, brackets, 1);
    for (size_t i = 0; i < list->n_values; i++) {
        base_buf_put_str(out, i ? ", " : "");
        if (*brackets != '{') {
            show(out, list->values[i],
                 *brackets == '[' ? type->array_type->element_type
                                  : type->struct_type->fields[i]->type);
            continue;
        }
        show(out, list->values[i]->array_value->values[0], type->map_type->key_type);
        base_buf_put_str(out, ": ");
        show(out, list->values[i]->array_value->values[1], type->map_type->value_type);
    }
    base_buf_put(out, brackets + 1, 1);
}

/* A value must have the type that the metadata promised. */
static void show(struct base_buf *out, const Google__Bigtable__V2__Value *value,
                 const Google__Bigtable__V2__Type *type)
{
#define IS(kind, type_kind) (value->kind_case == VALUE(kind) && type->kind_case == TYPE(type_kind))
    struct base_arena arena = { 0 };
    if (value->kind_case == VALUE(ARRAY))
        show_list(out, value->array_value, type);
    else if (IS(BOOL, BOOL))
        base_buf_put_str(out, value->bool_value ? "TRUE" : "FALSE");
    else if (IS(INT, INT64))
        base_buf_printf(out, "%lld", (long long)value->int_value);
    else if (IS(FLOAT, FLOAT32) || IS(FLOAT, FLOAT64))
        base_buf_printf(out, "%g%c", value->float_value, IS(FLOAT, FLOAT32) ? 'f' : 'd');
    else if (IS(STRING, STRING))
        base_buf_printf(out, "'%.*s'", BASE_FMT(ch_bytes_of(value->string_value)));
    else if (IS(BYTES, BYTES))
        base_buf_printf(out, "b'%s'",
                        base_bytes_show(&arena, ch_bytes_of(value->bytes_value), 100));
    else if (IS(TIMESTAMP, TIMESTAMP))
        base_buf_printf(out, "@%lld",
                        value->timestamp_value->seconds * 1000000LL +
                            value->timestamp_value->nanos / 1000);
    else if (IS(DATE, DATE))
        base_buf_printf(out, "%d-%d-%d", value->date_value->year, value->date_value->month,
                        value->date_value->day);
    else if (value->kind_case == 0)
        base_buf_put_str(out, "NULL");
    else
        BASE_ASSERT(!"a value of the column's type");
    base_arena_free(&arena);
}

static void take_results(struct bed *bed, struct sql_query *query, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    const Google__Bigtable__V2__PartialResultSet *results = sql_results(query);
    const Google__Bigtable__V2__ProtoSchema *schema = sql_metadata(query, &arena)->proto_schema;
    BASE_ASSERT(results->reset == (out->len == 0 && bed->token_count == 0));
    if (results->proto_rows_batch) {
        struct base_bytes data = ch_bytes_of(results->proto_rows_batch->batch_data);
        Google__Bigtable__V2__ProtoRows *rows;
        BASE_ASSERT(results->batch_checksum == base_crc32c(0, data.data, data.len));
        MUST(ch_proto_decode(&google__bigtable__v2__proto_rows__descriptor, data, &arena,
                             (ProtobufCMessage **)&rows));
        for (size_t i = 0; i < rows->n_values; i++) {
            show(out, rows->values[i], schema->columns[i % schema->n_columns]->type);
            base_buf_put_str(out, (i + 1) % schema->n_columns ? ", " : "; ");
        }
    }
    if (results->resume_token.len && bed->token_count < 64)
        bed->tokens[bed->token_count++] = (struct bed_token){
            ch_data_of(base_bytes_dup(&bed->arena, ch_bytes_of(results->resume_token))), out->len
        };
    base_arena_free(&arena);
}

/* ---- queries ---- */

static const char *finish(struct bed *bed, struct sql_query *query, struct base_buf *out)
{
    bed->rows_returned = sql_summary(query).rows_returned;
    bed->access = sql_summary(query).access;
    struct base_status status = sql_close(query);
    const char *text =
        base_failed(status)
            ? base_arena_printf(&bed->arena, "%s: %s", base_code_name(status.code), status.text)
            : base_bytes_cstr(&bed->arena, base_buf_bytes(out));
    bed->code = base_status_drop(status);
    base_buf_free(out);
    return text;
}

static bool compile(const struct bed *bed, struct sql_query *query)
{
    if (bed->view && sql_is_word(sql_table_id(query), "V"))
        sql_expand_view(query, base_bytes_str(bed->view));
    return sql_compile(query, sql_table_id(query).len ? bed->table : (struct sql_table){ 0 });
}

const char *bed_execute(struct bed *bed)
{
    struct sql_query *query = sql_open_execute(bed->request);
    struct reading reading = { bed };
    struct base_buf out = { 0 };
    size_t fed = 0, steps = 0;
    bed->rows_seen = bed->bytes_sent = bed->token_count = 0;
    compile(bed, query);
    if (sql_start(query, bed->options) && sql_reads(query))
        read_rows(&reading, sql_reads(query));
    for (enum sql_state state; (state = sql_step(query)) != SQL_OVER && ++steps < STEPS_MAX;) {
        BASE_ASSERT(sql_memory(query) < 2 * SQL_MEMORY_MAX);
        if (state == SQL_HUNGRY)
            sql_feed(query, fed < reading.count ? &reading.rows[fed++] : NULL);
        else if (state == SQL_RESULTS)
            take_results(bed, query, &out);
    }
    bed->rows_fed = fed;
    if (steps == STEPS_MAX)
        sql_fail(&query->work, BASE_DEADLINE_EXCEEDED, "too many steps");
    return finish(bed, query, &out);
}

const char *bed_query(struct bed *bed, struct base_bytes text)
{
    Google__Bigtable__V2__PrepareQueryRequest *request =
        from_json(bed, &google__bigtable__v2__prepare_query_request__descriptor,
                  "{'paramTypes': {'i': {'int64Type': {}}, 'k': {'bytesType': {}},"
                  "'ks': {'arrayType': {'elementType': {'bytesType': {}}}}}}");
    request->query = ch_data_of(text);
    struct sql_query *query = sql_open_prepare(request);
    if (compile(bed, query))
        bed->request->prepared_query = ch_data_of(sql_prepared(query, &bed->arena));
    const char *error = finish(bed, query, &(struct base_buf){ 0 });
    bed->request->resume_token.len = 0;
    return bed->code == BASE_OK ? bed_execute(bed) : error;
}
