/* walk.c: see walk.h. Google's messages do not declare the extension, so it is an unknown field in
 * both directions. Stored entities pass through without being decoded.
 *
 * While enough of the entities are of the wanted kind, the walk reads all their rows, and does
 * without the index of kinds. Each page decides that for the next one.
 *
 * A cursor has what the walk has learned about its costs, as varints, and then the next row. */
#include "walk.h"

#include <sys/param.h>

#include "entity/stored.h"
#include "find/explain.h"
#include "find/tally.h"
#include "request/kind_walk.h"
#include "strata/queryapi/v1/walk.pb-c.h"

#define OPTION(type) GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_##type

enum {
    WALK_FIELD = 600,
    TAG_BYTES = 2, /* of that field */
    HINTS = 5,
    HINT_MAX = 1 << 20,
    DENSE_ROWS_MIN = 16, /* after a smaller page, the walk keeps to the index */
    DENSE_RATIO = 8, /* a scan may read so much more than it keeps, and beat the index and a get */
    ROW_BYTES = 512, /* that cost a scan as much as one more row */
    SPARSE_PAGES = 16, /* that use the index, after a page that was mostly of other kinds */
};

struct paging {
    struct qry_request *request;
    const Strata__Queryapi__V1__Walk *asked;
    struct qry_kind_walk walk;
    struct base_bytes kind, name_space; /* of the walk */
    struct base_bytes kind_start;       /* of a path element of that kind */
    bool was_sparse;                    /* so the next page uses the index too */
    Strata__Queryapi__V1__WalkPage out;
};

static const ProtobufCMessageUnknownField *field_find(const qry_run_query_request *message)
{
    for (size_t i = 0; i < message->base.n_unknown_fields; i++) {
        const ProtobufCMessageUnknownField *field = &message->base.unknown_fields[i];
        if (field->tag == WALK_FIELD && field->wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
            return field;
    }
    return NULL;
}

bool qry_asks_for_walk(const qry_run_query_request *message)
{
    return field_find(message) != NULL;
}

/* ---- bounds and cursors ---- */

static bool take_name_space(struct base_bytes *in, struct base_arena *arena,
                            struct base_bytes *name_space)
{
    struct base_buf name = { 0 };
    bool good = base_take_ordered(in, &name);
    *name_space = base_buf_keep(arena, &name);
    return good;
}

/* The first scanned row behind a position. */
static struct base_status row_behind(const struct paging *p, ProtobufCBinaryData position,
                                     struct base_bytes *name_space, struct base_bytes *row)
{
    struct base_bytes path = ch_bytes_of(position);
    struct base_buf out = { 0 };
    if (!take_name_space(&path, p->request->arena, name_space))
        return BAD("A bound of the walk is not a position.");
    if (p->walk.kind_count)
        qry_put_kind_prefix(&out, *name_space, p->kind);
    else
        qry_put_space(&out, QRY_ROWS_ENTITY, *name_space);
    base_buf_put_bytes(&out, path);
    out.len = MIN(out.len, TXN_KEY_MAX); /* no row is longer */
    base_buf_put_u8(&out, 0);
    *row = base_buf_keep(p->request->arena, &out);
    return BASE_STATUS_OK;
}

static size_t *hint_at(struct qry_kind_walk *walk, size_t i)
{
    size_t *hints[HINTS] = { &walk->yield.rows, &walk->yield.kept, &walk->yield.seeks,
                             &walk->fitting, &walk->sparse_pages };
    return hints[i];
}

static ProtobufCBinaryData cursor_make(struct paging *p, struct base_bytes row)
{
    struct base_buf out = { 0 };
    for (size_t i = 0; i < HINTS; i++)
        base_buf_put_varint(&out, *hint_at(&p->walk, i));
    base_buf_put_bytes(&out, row);
    return ch_data_of(base_buf_keep(p->request->arena, &out));
}

static bool cursor_take(struct paging *p, struct base_bytes in)
{
    for (size_t i = 0; i < HINTS; i++) {
        uint64_t hint;
        if (!base_take_varint(&in, &hint))
            return false;
        *hint_at(&p->walk, i) = MIN(hint, HINT_MAX);
    }
    p->walk.from = in;
    if (in.len && in.data[0] == QRY_ROWS_ENTITY)
        p->walk.kind_count = 0;
    return in.len && in.data[0] == (p->walk.kind_count ? QRY_ROWS_KIND : QRY_ROWS_ENTITY);
}

static struct base_status range_set(struct paging *p)
{
    const Strata__Queryapi__V1__Walk *asked = p->asked;
    struct base_bytes first = BASE_BYTES_EMPTY;
    if (asked->after.len)
        BASE_TRY(row_behind(p, asked->after, &first, &p->walk.from));
    if (asked->cursor.len && !cursor_take(p, ch_bytes_of(asked->cursor)))
        return BAD("The cursor of the walk is not valid.");
    if (asked->last.len)
        BASE_TRY(row_behind(p, asked->last, &p->name_space, &p->walk.end));
    if (asked->last.len && base_bytes_eq(first, p->name_space))
        p->walk.name_space = &p->name_space;
    if (p->kind.len > QRY_NAME_MAX || p->walk.from.len > TXN_KEY_MAX + 1)
        return BAD("The kind or the cursor of the walk is too long.");
    return BASE_STATUS_OK;
}

/* ---- a page ---- */

/* Only a walk of their kind finds statistics. */
static bool is_wanted(const struct paging *p, struct base_bytes path)
{
    if (!p->kind.len)
        return !qry_begins_with_statistic(path);
    for (size_t len = qry_path_root_len(path); len > 0 && len < path.len;
         len = qry_path_root_len(path))
        path = base_bytes(path.data + len, path.len - len);
    return base_bytes_starts_with(path, p->kind_start);
}

static struct base_bytes position_of(const struct qry_kind_page *page, size_t i)
{
    return base_bytes(page->keys[i].key.data + 1, page->keys[i].key.len - 1);
}

/* Leaves *entity empty if it is not wanted. */
static struct base_status entity_of(const struct paging *p, const struct qry_kind_page *page,
                                    size_t i, struct base_bytes *entity)
{
    struct qry_request *request = p->request;
    struct base_bytes position = position_of(page, i), name_space;
    size_t head = qry_ordered_len(position);
    struct base_bytes path = base_bytes(position.data + head, position.len - head);
    if (!is_wanted(p, path))
        return BASE_STATUS_OK;
    if (!p->walk.keys_only) {
        struct qry_stored stored;
        BASE_TRY(qry_stored_decode(&page->values[i], &stored));
        *entity = stored.entity;
        return stored.found ? BASE_STATUS_OK : QRY_DAMAGED;
    }
    if (!take_name_space(&position, request->arena, &name_space))
        return QRY_DAMAGED;
    qry_partition partition = GOOGLE__DATASTORE__V1__PARTITION_ID__INIT;
    qry_entity bare = GOOGLE__DATASTORE__V1__ENTITY__INIT;
    partition.project_id = ch_data_of(request->scope.project);
    partition.database_id = ch_data_of(request->scope.database);
    partition.namespace_id = ch_data_of(name_space);
    if (!qry_take_path(path, &partition, request->arena, &bare.key))
        return QRY_DAMAGED;
    *entity = ch_proto_bytes(request->arena, &bare.base);
    return BASE_STATUS_OK;
}

/* Chooses the rows of the next page, after one that has kept `bytes` of its first `count` rows.
 * Returns whether they are other rows than before. */
static bool rows_switch(struct paging *p, const struct qry_kind_page *page, size_t count,
                        size_t bytes)
{
    size_t read = 0;
    if (!p->kind.len || p->walk.keys_only)
        return false;
    if (p->walk.kind_count) {
        p->walk.kind_count = count < DENSE_ROWS_MIN || p->was_sparse;
        return !p->walk.kind_count;
    }
    for (size_t i = 0; i < count; i++)
        read += ROW_BYTES + page->values[i].value.len;
    if (read <= DENSE_RATIO * (bytes + ROW_BYTES * p->out.n_entities))
        return false;
    p->walk.kind_count = 1;
    p->walk.sparse_pages = SPARSE_PAGES;
    return true;
}

static CH_WAITS struct base_status page_make(struct paging *p)
{
    struct qry_kind_page page;
    p->was_sparse = p->walk.sparse_pages > 0;
    BASE_TRY(qry_kind_page_read(&p->walk, qry_database_of(p->request), &page));
    const struct txn_page *scanned = &page.scanned;
    size_t count = scanned->count, at = 0, bytes = 0;
    p->out.entities = BASE_NEW_ARRAY(p->request->arena, ProtobufCBinaryData, count);
    for (; at < count && bytes < QRY_KIND_PAGE_BYTES; at++) {
        struct base_bytes entity = BASE_BYTES_EMPTY;
        BASE_TRY(entity_of(p, &page, at, &entity));
        if (entity.len)
            p->out.entities[p->out.n_entities++] = ch_data_of(entity);
        bytes += entity.len;
    }
    if (at == count && !scanned->more)
        return BASE_STATUS_OK;
    struct base_bytes next = at < count ? scanned->rows[at].key : scanned->next, name_space;
    struct base_bytes position = base_bytes(next.data + 1, next.len - 1);
    if (at > 0 && rows_switch(p, &page, at, bytes)) {
        BASE_TRY(row_behind(p, ch_data_of(position_of(&page, at - 1)), &name_space, &next));
    } else if (at == 0 && p->kind.len && !p->walk.kind_count && qry_ordered_len(position)) {
        p->walk.kind_count = 1; /* the page had only tombstones, which may be of another kind */
        BASE_TRY(row_behind(p, ch_data_of(position), &name_space, &next));
        next.len--; /* that position has not been read */
    }
    p->out.cursor = cursor_make(p, next);
    return BASE_STATUS_OK;
}

/* ---- the request ---- */

static CH_WAITS struct base_status request_take(struct paging *p, const qry_run_query_request *in)
{
    const ProtobufCMessageUnknownField *field = field_find(in);
    const qry_read_options *options = in->read_options;
    struct base_bytes raw = base_bytes(field->data, field->len), body;
    ProtobufCMessage *asked;
    struct qry_read read;
    bool whole = base_take_lenbytes(&raw, &body);
    BASE_ASSERT(whole);
    BASE_TRY(
        ch_proto_decode(&strata__queryapi__v1__walk__descriptor, body, p->request->arena, &asked));
    if (options && (options->consistency_type_case == OPTION(TRANSACTION) ||
                    options->consistency_type_case == OPTION(NEW_TRANSACTION)))
        return BAD("A walk cannot be part of a transaction.");
    /* it holds nothing outside of one */
    BASE_TRY(qry_read_open(p->request, options, BASE_BYTES_EMPTY, &read));
    size_t most = qry_page_rows(p->request->server, QRY_KIND_PAGE_ROWS);
    p->asked = (const Strata__Queryapi__V1__Walk *)asked;
    p->kind = ch_bytes_of(p->asked->kind);
    p->kind_start = qry_span_of_kind(p->request->arena, p->kind).start;
    p->walk =
        (struct qry_kind_walk){ .kinds = &p->kind,
                                .kind_count = p->kind.len > 0,
                                .keys_only = p->asked->keys_only,
                                .timestamp = read.timestamp,
                                .limit = p->asked->limit ? MIN(p->asked->limit, most) : most };
    return range_set(p);
}

/* Usage, quotas and the query statistics count a page as a query of its kind. */
static void account(const struct paging *p, struct qry_explained *explained, enum base_code code)
{
    qry_query_proto query = GOOGLE__DATASTORE__V1__QUERY__INIT;
    Google__Datastore__V1__KindExpression kind = GOOGLE__DATASTORE__V1__KIND_EXPRESSION__INIT;
    Google__Datastore__V1__KindExpression *kinds = &kind;
    kind.name = ch_data_of(p->kind);
    query.kind = &kinds;
    query.n_kind = p->kind.len > 0;
    explained->results = explained->rows_read = explained->rows_scanned = p->out.n_entities;
    explained->entities_read = p->walk.keys_only ? 0 : p->out.n_entities;
    qry_explain_end(explained);
    qry_tally(explained, &query, NULL, code);
}

static qry_run_query_reply *reply_of(Strata__Queryapi__V1__WalkPage *page, struct base_arena *arena)
{
    qry_run_query_reply *out = DS_NEW(arena, RunQueryResponse, run_query_response);
    Strata__Queryapi__V1__WalkReply view = STRATA__QUERYAPI__V1__WALK_REPLY__INIT;
    view.page = page;
    uint8_t *raw = base_arena_alloc(arena, ch_proto_size(&view.base));
    size_t size = protobuf_c_message_pack(&view.base, raw);
    out->base.n_unknown_fields = 1;
    out->base.unknown_fields = BASE_NEW(arena, ProtobufCMessageUnknownField);
    *out->base.unknown_fields =
        (ProtobufCMessageUnknownField){ WALK_FIELD, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED,
                                        size - TAG_BYTES, raw + TAG_BYTES };
    return out;
}

struct base_status qry_run_walk(struct qry_request *request, void *message, void **reply)
{
    struct paging p = { request, .out = STRATA__QUERYAPI__V1__WALK_PAGE__INIT };
    struct qry_explained explained = qry_explain_begin(request, NULL);
    BASE_TRY(request_take(&p, message));
    struct base_status status = page_make(&p);
    account(&p, &explained, status.code);
    *reply = reply_of(&p.out, request->arena);
    return status;
}
