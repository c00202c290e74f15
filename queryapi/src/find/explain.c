/* explain.c: see explain.h. */
#include "explain.h"

#include <sys/param.h>

typedef Google__Protobuf__Struct fields;
typedef Google__Protobuf__Struct__FieldsEntry field;
typedef Google__Protobuf__Value field_value;
typedef Google__Datastore__V1__PlanSummary plan_summary;

enum {
    ROWS_A_READ = 1000, /* index rows that are billed as one read */
    /* A merge is wasteful if it fetches so many rows in all, and so many for each that it finds. */
    WASTEFUL_ROWS = 1000,
    WASTEFUL_ROWS_A_MATCH = 10,
};

struct qry_explained qry_explain_begin(struct qry_request *request,
                                       const Google__Datastore__V1__ExplainOptions *options)
{
    return (struct qry_explained){ .request = request,
                                   .wanted = options != NULL,
                                   .plan_only = options && !options->analyze,
                                   .began = ch_now(request->server->env) };
}

/* ---- google.protobuf.Struct ---- */

static fields *new_fields(struct base_arena *arena, size_t most)
{
    fields *out = CH_MESSAGE(arena, fields, google__protobuf__struct);
    out->fields = BASE_NEW_ARRAY(arena, field *, most);
    return out;
}

static field_value *add_field(struct base_arena *arena, fields *to, const char *name)
{
    field *entry = CH_MESSAGE(arena, field, google__protobuf__struct__fields_entry);
    entry->key = ch_data_str(name);
    entry->value = CH_MESSAGE(arena, field_value, google__protobuf__value);
    to->fields[to->n_fields++] = entry;
    return entry->value;
}

static void add_text(struct base_arena *arena, fields *to, const char *name, const char *text)
{
    field_value *value = add_field(arena, to, name);
    value->kind_case = GOOGLE__PROTOBUF__VALUE__KIND_STRING_VALUE;
    value->string_value = ch_data_str(text);
}

static void add_count(struct base_arena *arena, fields *to, const char *name, size_t count)
{
    add_text(arena, to, name, base_arena_printf(arena, "%zu", count));
}

/* ---- the plan ---- */

/* "(country ASC, __name__ ASC)" */
static const char *properties_of(const struct qry_scan *scan, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    base_buf_put_str(&out, "(");
    for (size_t i = 0; scan->index && i < scan->index->property_count; i++)
        base_buf_printf(&out, "%.*s %s, ", BASE_FMT(scan->index->properties[i].name),
                        scan->index->properties[i].descending ? "DESC" : "ASC");
    if (scan->property.len > 0)
        base_buf_printf(&out, "%.*s ASC, ", BASE_FMT(scan->property));
    base_buf_printf(&out, "__name__ %s",
                    scan->index && scan->index->key_descending ? "DESC" : "ASC");
    if (scan->index && scan->index->vector.dimension > 0)
        base_buf_printf(&out, ", %.*s VECTOR<%zu>", BASE_FMT(scan->index->vector.name),
                        scan->index->vector.dimension);
    base_buf_put_str(&out, ")");
    return base_buf_keep_str(arena, &out);
}

/* A field that is absent counts as empty. */
static bool has_text(const fields *used, const char *name, const char *text)
{
    for (size_t i = 0; i < used->n_fields; i++)
        if (base_bytes_eq_str(ch_bytes_of(used->fields[i]->key), name))
            return base_bytes_eq_str(ch_bytes_of(used->fields[i]->value->string_value), text);
    return !*text;
}

static void describe(plan_summary *summary, const struct qry_scan_read *read,
                     struct base_arena *arena)
{
    const struct qry_index *index = read->scan->index;
    const char *properties = properties_of(read->scan, arena);
    struct base_buf stanza = { 0 };
    if (read->recommended)
        qry_index_put_stanza(&stanza, read->recommended);
    const char *recommended = base_buf_keep_str(arena, &stanza);
    for (size_t i = 0; i < summary->n_indexes_used; i++)
        if (has_text(summary->indexes_used[i], "properties", properties) &&
            has_text(summary->indexes_used[i], "recommended_index", recommended))
            return;
    fields *used = new_fields(arena, 4);
    add_text(arena, used, "properties", properties);
    add_text(arena, used, "query_scope",
             index && index->ancestor ? "Includes ancestors" : "Collection group");
    if (read->in_memory)
        add_text(arena, used, "in_memory", "filter and sort");
    if (read->recommended)
        add_text(arena, used, "recommended_index", recommended);
    BASE_GROW(arena, summary->indexes_used, summary->n_indexes_used);
    summary->indexes_used[summary->n_indexes_used++] = used;
}

static plan_summary *summary_of(const struct qry_explained *e)
{
    struct base_arena *arena = e->request->arena;
    plan_summary *summary = DS_NEW(arena, PlanSummary, plan_summary);
    for (size_t i = 0; i < e->scan_count; i++)
        describe(summary, &e->scans[i], arena);
    return summary;
}

/* ---- a run ---- */

static bool is_wasteful(const struct qry_walk *walk)
{
    size_t matches = walk->rows / walk->plan->scan_count;
    return walk->fetched >= MAX(WASTEFUL_ROWS, matches * WASTEFUL_ROWS_A_MATCH);
}

static void take_scans(struct qry_explained *e, const struct qry_walk *walk)
{
    const struct qry_plan *plan = walk->plan;
    const struct qry_index *better = qry_plan_better_index(plan, e->request->arena);
    const struct qry_index *recommended = plan->sources       ? &plan->sources->missing
                                          : is_wasteful(walk) ? better
                                                              : NULL;
    const struct qry_plan *read[QRY_SOURCES_MAX + 1];
    size_t count = qry_sources_read(plan, read);
    e->merges = e->merges || better;
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < read[i]->scan_count; k++) {
            BASE_GROW(e->request->arena, e->scans, e->scan_count);
            e->scans[e->scan_count++] =
                (struct qry_scan_read){ &read[i]->scans[k], recommended, plan->sources != NULL };
        }
}

void qry_explain_close(struct qry_explained *e, struct qry_results *results)
{
    e->kind = results->query->kind;
    e->scans = NULL;
    e->scan_count = 0;
    e->merges = false;
    for (size_t i = 0; results->parts && i < results->query->conjunction_count; i++)
        take_scans(e, &results->parts[i].walk);
    e->rows_read = qry_results_rows(results);
    e->entities_read = results->entities_read;
    qry_results_close(results);
}

bool qry_explain_finish(struct qry_explained *e, struct qry_read *read, struct base_status *status)
{
    bool planned = e->plan_only && !base_failed(*status);
    e->rows_scanned = read->rows_scanned;
    return (planned || qry_missing_settle(&e->missing, e->request, read, status)) &&
           qry_read_finish(e->request, read, status);
}

/* ---- what the query cost ---- */

static Google__Datastore__V1__ExecutionStats *stats_of(const struct qry_explained *e)
{
    struct base_arena *arena = e->request->arena;
    Google__Datastore__V1__ExecutionStats *out = DS_NEW(arena, ExecutionStats, execution_stats);
    fields *debug = new_fields(arena, 3), *bill = new_fields(arena, 4);
    ch_time took = ch_now(e->request->server->env) - e->began;
    size_t billed_rows = e->entities_read > 0 ? 0 : e->rows_read;
    out->results_returned = (int64_t)e->results;
    out->read_operations =
        (int64_t)(e->entities_read > 0 ? e->entities_read
                                       : (billed_rows + ROWS_A_READ - 1) / ROWS_A_READ);
    out->execution_duration =
        CH_MESSAGE(arena, Google__Protobuf__Duration, google__protobuf__duration);
    out->execution_duration->seconds = took / CH_S;
    out->execution_duration->nanos = (int32_t)(took % CH_S);
    add_count(arena, debug, "documents_scanned", e->entities_read);
    add_count(arena, debug, "index_entries_scanned", e->rows_scanned);
    add_count(arena, bill, "documents_billable", e->entities_read);
    add_count(arena, bill, "index_entries_billable", billed_rows);
    add_count(arena, bill, "small_ops", 0);
    add_count(arena, bill, "min_query_cost", 0);
    field_value *details = add_field(arena, debug, "billing_details");
    details->kind_case = GOOGLE__PROTOBUF__VALUE__KIND_STRUCT_VALUE;
    details->struct_value = bill;
    out->debug_stats = debug;
    return out;
}

static void charge(const struct qry_explained *e)
{
    size_t reads = e->entities_read > 0 ? e->entities_read : e->rows_read / ROWS_A_READ;
    ch_usage_add(CH_READS, (int64_t)e->entities_read);
    ch_usage_add(CH_INDEX_ENTRIES, (int64_t)e->rows_read);
    if (reads > 1)
        ch_quota_owe(CH_READ_RATE, reads - 1);
}

qry_explain_metrics *qry_explain_end(struct qry_explained *e)
{
    struct base_arena *arena = e->request->arena;
    /* A candidate that is read again as a result counts once. */
    e->entities_read = MAX(e->entities_read, e->missing.entities_read);
    e->rows_read += e->missing.rows_read;
    charge(e);
    if (!e->wanted)
        return NULL;
    qry_explain_metrics *out = DS_NEW(arena, ExplainMetrics, explain_metrics);
    out->plan_summary = summary_of(e);
    out->execution_stats = e->plan_only ? NULL : stats_of(e);
    return out;
}
