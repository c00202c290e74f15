/* tally.c: see tally.h. */
#include "tally.h"

#include <sys/param.h>

#include "chassis/query_stats.h"
#include "query/shape.h"

struct used {
    struct base_arena *arena;
    struct base_buf text;
    struct ch_query_index *indexes;
    size_t count, built_in;
};

static struct base_bytes take_text(struct used *used)
{
    struct base_bytes text = base_bytes_dup(used->arena, base_buf_bytes(&used->text));
    base_buf_clear(&used->text);
    return text;
}

/* Every composite index is noted, so that none looks unused. A shape shows only a few others. */
static void note_scan(struct used *used, struct base_bytes kind, const struct qry_scan *scan)
{
    struct qry_index_property property = { scan->property };
    const struct qry_index built_in = { .kind = kind,
                                        .properties = &property,
                                        .property_count = scan->property.len > 0 };
    const struct qry_index *index = scan->index ? scan->index : &built_in;
    for (size_t i = 0; index->id && i < used->count; i++)
        if (used->indexes[i].id == index->id)
            return;
    if (!index->id && used->built_in == CH_SHAPE_INDEXES_MAX)
        return;
    base_buf_clear(&used->text);
    qry_index_put_name(&used->text, index);
    for (size_t i = 0; !index->id && i < used->count; i++)
        if (base_bytes_eq(used->indexes[i].name, base_buf_bytes(&used->text)))
            return;
    used->built_in += !index->id;
    BASE_GROW(used->arena, used->indexes, used->count);
    used->indexes[used->count++] = (struct ch_query_index){ take_text(used), index->id };
}

/* As many whole entries as the statistics keep. */
static void put_missing(struct base_buf *text, const struct qry_explained *e)
{
    struct qry_missing all = e->missing;
    for (size_t i = 0; i < e->scan_count && all.count < QRY_CONJUNCTIONS_MAX; i++)
        if (e->scans[i].recommended && !e->scans[i].in_memory)
            qry_missing_note(&all, e->scans[i].recommended);
    for (size_t i = 0; i < all.count; i++) {
        size_t len = text->len;
        base_buf_put_str(text, len > 0 ? "\n" : "");
        qry_index_put_stanza(text, all.indexes[i]);
        text->len = len > 0 && text->len > CH_MISSING_MAX ? len : text->len;
    }
}

void qry_tally(const struct qry_explained *e, const qry_query_proto *query,
               const Google__Datastore__V1__AggregationQuery *aggregation, enum base_code code)
{
    const struct qry_request *request = e->request;
    struct used used = { request->arena };
    struct ch_query_call call = { .api = CH_QUERY_DATASTORE,
                                  .project = request->scope.project,
                                  .database = request->scope.database,
                                  .in_memory = e->missing.count > 0 && code == BASE_OK,
                                  .took = ch_now(request->server->env) - e->began,
                                  .rows_read = MAX(e->rows_scanned, e->entities_read),
                                  .rows_returned = code == BASE_OK ? e->results : 0,
                                  .code = code,
                                  .merges = e->merges && e->missing.count == 0 };
    if (e->plan_only)
        return;
    qry_shape_put(&used.text, query, aggregation);
    call.shape = take_text(&used);
    put_missing(&used.text, e);
    call.missing = take_text(&used);
    for (size_t i = 0; i < e->scan_count; i++)
        note_scan(&used, e->kind, e->scans[i].scan);
    call.indexes = used.indexes;
    call.index_count = used.count;
    ch_query_record(request->server->env, &call);
    base_buf_free(&used.text);
}
