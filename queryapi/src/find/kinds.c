/* kinds.c: see kinds.h. An answer is an entity that is stored nowhere:
 *
 *   __namespace__    key __namespace__/NAME; the default namespace has the id 1
 *   __kind__         key __kind__/KIND
 *   __property__     key __kind__/KIND/__property__/PROPERTY, and the types of its values
 *
 * Kinds and properties that begin with "__" are left out. So is a namespace that has only
 * statistics. */
#include "kinds.h"

#include <sys/param.h>

#include "output.h"
#include "request/skip_scan.h"

enum { DEFAULT_NAMESPACE_ID = 1, NAMES_MAX = 2, PAGE_ROWS = 4000 };
enum { LOOK_PAGES = 4, LOOK_ROWS = 64 }; /* to learn whether the limit has cut the answers */

#define HIDDEN BASE_BYTES_LIT("__") /* kinds and properties begin so */

static const struct about {
    const char *kind;
    enum qry_row_space rows; /* that begin with the names */
    bool in_namespace;       /* the rows' first name is the query's own namespace */
    size_t names;            /* that make an answer */
} abouts[] = {
    { "__namespace__", QRY_ROWS_KIND, false, 1 },
    { "__kind__", QRY_ROWS_KIND, true, 1 },
    { "__property__", QRY_ROWS_PROPERTY, true, 2 },
};

struct listing {
    struct qry_request *request;
    struct qry_read *read;
    const struct qry_query *query;
    const struct about *about;
    struct base_buf prefix, from; /* of the rows; where to go on */
    struct base_bytes names[NAMES_MAX];
    bool own; /* the row at hand is of an entity of the service's */
    struct qry_cursor start, end;
    qry_batch *batch;
    size_t bytes;      /* of its results, about */
    size_t wanted;     /* further names, about */
    bool full;         /* the batch has reached the query's limit, so the search only looks ahead */
    size_t look_pages; /* that it may still read then */
    /* The rows that were read last, of which yield.rows are passed: */
    struct base_arena page_arena;
    struct txn_page page;
    struct qry_yield yield;
};

static const struct about *about_of(struct base_bytes kind)
{
    for (size_t i = 0; i < sizeof(abouts) / sizeof(abouts[0]); i++)
        if (base_bytes_eq_str(kind, abouts[i].kind))
            return &abouts[i];
    return NULL;
}

bool qry_is_about_kinds(struct base_bytes kind)
{
    return about_of(kind) != NULL;
}

/* ---- jumping ---- */

/* Reads the next rows from `from` on. A transaction reads no more than it must, because it would
 * conflict with their writers. */
static CH_WAITS struct base_status read_page(struct listing *l, struct base_bytes from)
{
    struct base_arena arena = { 0 };
    size_t for_wanted = l->wanted * (l->yield.rows + 1) / (l->yield.seeks + 1);
    size_t limit = MIN(qry_yield_limit(l->yield, 0), MIN(for_wanted + 1, PAGE_ROWS));
    if (l->full) /* the next row mostly tells, so these pages grow from one row to LOOK_ROWS */
        limit = (size_t)LOOK_ROWS >> 2 * l->look_pages;
    struct txn_scan scan = { base_bytes_cmp(from, l->page.next) > 0 ? from : l->page.next,
                             qry_prefix_end(&arena, base_buf_bytes(&l->prefix)), .keys_only = true,
                             .limit = l->read->in_transaction && !l->full ? 1 : limit };
    struct base_status status = BASE_STATUS_OK;
    l->page = (struct txn_page){ 0 };
    l->yield = (struct qry_yield){ 0 };
    if (base_bytes_cmp(scan.start, scan.end) < 0)
        status = qry_read_scan(l->request, l->read, &scan, &arena, &l->page);
    base_arena_free(&l->page_arena);
    l->page_arena = arena;
    return status;
}

/* The first row at or after `from`, if it has the prefix. It lasts until the next call, whose
 * `from` must not want an earlier row. *found false with l->page.more: l->look_pages are used
 * up. */
static CH_WAITS struct base_status seek(struct listing *l, struct base_bytes from,
                                        struct base_bytes prefix, struct base_bytes *key,
                                        bool *found)
{
    for (*found = false;;) {
        for (; l->yield.rows < l->page.count; l->yield.rows++) {
            *key = l->page.rows[l->yield.rows].key;
            if (base_bytes_cmp(*key, from) < 0)
                continue;
            *found = base_bytes_starts_with(*key, prefix);
            l->yield.seeks += *found;
            return BASE_STATUS_OK;
        }
        if (!l->page.more || (l->full && l->look_pages == 0))
            return BASE_STATUS_OK;
        l->look_pages -= l->full;
        BASE_TRY(read_page(l, from));
    }
}

/* Takes the names off a row's key, and moves `from` behind all rows that have them, or behind a
 * kind of statistics in a namespace. */
static bool take_names(struct listing *l, struct base_bytes key)
{
    struct base_bytes rest = base_bytes(key.data + l->prefix.len, key.len - l->prefix.len);
    struct base_buf name = { 0 };
    bool good = true;
    for (size_t i = 0; good && i < l->about->names; i++) {
        base_buf_clear(&name);
        good = base_take_ordered(&rest, &name);
        l->names[i] = base_bytes_dup(l->request->arena, base_buf_bytes(&name));
    }
    base_buf_free(&name);
    base_buf_clear(&l->from);
    l->own = !l->about->in_namespace && qry_begins_with_statistic(rest);
    rest.len -= l->own ? qry_ordered_len(rest) : 0;
    return good && base_prefix_end(base_bytes(key.data, key.len - rest.len), &l->from);
}

/* ---- answers ---- */

static void add_element(struct base_arena *arena, qry_key *key, const char *kind,
                        struct base_bytes name)
{
    qry_path_element *out = qry_element_add(arena, key);
    out->kind = ch_data_str(kind);
    out->id_type_case = name.len > 0 ? ELEMENT(NAME) : ELEMENT(ID);
    if (name.len > 0)
        out->name = ch_data_of(name);
    else
        out->id = DEFAULT_NAMESPACE_ID;
}

static qry_key *key_of(const struct listing *l)
{
    struct base_arena *arena = l->request->arena;
    qry_key *key = DS_NEW(arena, Key, key);
    key->partition_id = (qry_partition *)l->query->partition;
    if (l->about->names == 2)
        add_element(arena, key, "__kind__", l->names[0]);
    add_element(arena, key, l->about->kind, l->names[l->about->names - 1]);
    return key;
}

static const char *type_name(const qry_value *value)
{
    switch (value->value_type_case) {
    case VALUE(INTEGER_VALUE):
        return "INT64";
    case VALUE(DOUBLE_VALUE):
        return "DOUBLE";
    case VALUE(BOOLEAN_VALUE):
        return "BOOLEAN";
    case VALUE(GEO_POINT_VALUE):
        return "POINT";
    case VALUE(ENTITY_VALUE):
        return "USER";
    case VALUE(KEY_VALUE):
        return "REFERENCE";
    case VALUE(NULL_VALUE):
        return "NULL";
    default:
        return "STRING";
    }
}

static void add_type(struct base_arena *arena, qry_array *types, const char *name)
{
    qry_value *value = qry_value_new(arena, VALUE(STRING_VALUE));
    value->string_value = ch_data_str(name);
    types->values[types->n_values++] = value;
}

/* The types of a property's values. In the index all values of a type stand together, behind a tag
 * byte, so one jump a type finds them. */
static CH_WAITS struct base_status add_representation(struct listing *l, qry_entity *entity)
{
    enum { TYPES_MAX = 16 };
    struct base_arena *arena = l->request->arena;
    struct base_buf prefix = { 0 }, from = { 0 }, plain = { 0 };
    qry_array *types = DS_NEW(arena, ArrayValue, array_value);
    struct base_status status = BASE_STATUS_OK;
    bool found = true;
    types->values = BASE_NEW_ARRAY(arena, qry_value *, TYPES_MAX);
    qry_put_property_prefix(&prefix, l->query->name_space, l->names[0], l->names[1]);
    base_buf_put_bytes(&from, base_buf_bytes(&prefix));
    while (types->n_values < TYPES_MAX) {
        struct base_bytes key, value;
        qry_value *decoded;
        status = seek(l, base_buf_bytes(&from), base_buf_bytes(&prefix), &key, &found);
        if (base_failed(status) || !found)
            break;
        value = base_bytes(key.data + prefix.len, key.len - prefix.len);
        base_buf_clear(&plain);
        if (!qry_take_value(&value, false, &plain) ||
            !qry_value_decode(base_buf_bytes(&plain), arena, &decoded)) {
            status = QRY_DAMAGED;
            break;
        }
        add_type(arena, types, type_name(decoded));
        base_buf_set(&from, base_buf_bytes(&prefix));
        qry_put_type_end(&from, base_buf_bytes(&plain));
    }
    base_buf_free(&prefix);
    base_buf_free(&from);
    base_buf_free(&plain);
    qry_property_add(arena, entity, BASE_BYTES_LIT("property_representation"), VALUE(ARRAY_VALUE))
        ->array_value = types;
    return status;
}

static CH_WAITS struct base_status add_answer(struct listing *l, qry_key *key,
                                              struct base_bytes path)
{
    struct base_arena *arena = l->request->arena;
    qry_result *result = DS_NEW(arena, EntityResult, entity_result);
    result->entity = DS_NEW(arena, Entity, entity);
    result->entity->key = key;
    result->cursor =
        qry_cursor_issue(l->request, l->query, &(struct qry_cursor){ QRY_AFTER, path });
    l->batch->entity_results[l->batch->n_entity_results++] = result;
    l->bytes += 2 * path.len;
    if (l->about->names < 2 || l->query->output == QRY_KEYS)
        return BASE_STATUS_OK;
    return add_representation(l, result->entity);
}

/* ---- the query ---- */

static bool is_hidden(const struct listing *l)
{
    for (size_t i = 0; l->about->in_namespace && i < l->about->names; i++)
        if (base_bytes_starts_with(l->names[i], HIDDEN))
            return true;
    return l->own;
}

/* Statistics have a dozen kinds, which would take a request each. */
static void pass_hidden_kinds(struct listing *l)
{
    if (!l->about->in_namespace || !base_bytes_starts_with(l->names[0], HIDDEN))
        return;
    base_buf_set(&l->from, base_buf_bytes(&l->prefix));
    base_buf_put_bytes(&l->from, qry_prefix_end(l->request->arena, HIDDEN));
}

/* Whether a key is among those that the query asks for. *beyond: it is behind all of them. */
static bool is_wanted(const struct listing *l, struct base_bytes path, bool *beyond)
{
    const struct qry_conjunction *c = &l->query->conjunctions[0];
    const struct qry_range *range = qry_range_of(c, BASE_BYTES_LIT("__key__"));
    struct qry_cursor here = { QRY_AFTER, path };
    *beyond = (range && range->upper.set && base_bytes_cmp(path, range->upper.value) > 0) ||
              (l->query->end_cursor.len > 0 && qry_cursor_compare(&here, &l->end) > 0) ||
              (c->ancestor.len > 0 && !base_bytes_starts_with(path, c->ancestor) &&
               base_bytes_cmp(path, c->ancestor) > 0);
    return !*beyond && base_bytes_starts_with(path, c->ancestor) &&
           (!range || qry_range_has(range, path)) && qry_cursor_compare(&here, &l->start) > 0;
}

/* Leaves out the names before those in a key, which may be an ancestor's or any other. */
static void begin_at(struct listing *l, struct base_bytes path)
{
    struct base_buf from = { 0 };
    qry_key *key;
    if (path.len == 0 || !qry_take_path(path, l->query->partition, l->request->arena, &key))
        return;
    base_buf_set(&from, base_buf_bytes(&l->prefix));
    for (size_t i = 0; i < key->n_path && i < l->about->names; i++) {
        const qry_path_element *element = key->path[i];
        const char *kind = i + 1 < l->about->names ? "__kind__" : l->about->kind;
        if (element->id_type_case != ELEMENT(NAME) ||
            !base_bytes_eq_str(ch_bytes_of(element->kind), kind))
            break;
        base_buf_put_ordered(&from, ch_bytes_of(element->name));
    }
    if (base_bytes_cmp(base_buf_bytes(&from), base_buf_bytes(&l->from)) > 0)
        base_buf_set(&l->from, base_buf_bytes(&from));
    base_buf_free(&from);
}

/* Moves to the next name that the query asks for. *answer is its key and `path` its path. NULL: the
 * search has found none, and *ended says whether there is none. */
static CH_WAITS struct base_status next_name(struct listing *l, qry_key **answer,
                                             struct base_buf *path, bool *ended)
{
    for (*answer = NULL, *ended = false; !*ended;) {
        struct base_bytes row;
        bool found;
        BASE_TRY(seek(l, base_buf_bytes(&l->from), base_buf_bytes(&l->prefix), &row, &found));
        if (!found) {
            *ended = !l->page.more;
            break;
        }
        if (!take_names(l, row))
            return QRY_DAMAGED;
        pass_hidden_kinds(l);
        if (is_hidden(l))
            continue;
        qry_key *key = key_of(l);
        base_buf_clear(path);
        qry_put_path(path, key);
        if (is_wanted(l, base_buf_bytes(path), ended)) {
            *answer = key;
            break;
        }
    }
    return BASE_STATUS_OK;
}

/* Skips as much of the offset as one batch may. Up to `most` answers are wanted after it. */
static CH_WAITS struct base_status skip_offset(struct listing *l, size_t most, bool *ended)
{
    struct base_buf path = { 0 }, last = { 0 };
    struct base_status status = BASE_STATUS_OK;
    int32_t skips = MIN(l->query->offset, QRY_BATCH_SKIPS);
    while (l->batch->skipped_results < skips) {
        qry_key *answer;
        l->wanted = most + (size_t)(skips - l->batch->skipped_results);
        status = next_name(l, &answer, &path, ended);
        if (base_failed(status) || *ended)
            break;
        base_buf_set(&last, base_buf_bytes(&path));
        l->batch->skipped_results++;
    }
    struct qry_cursor place = { .side = QRY_AFTER, .rank = base_buf_bytes(&last) };
    if (l->batch->skipped_results > 0)
        l->batch->skipped_cursor = qry_cursor_issue(l->request, l->query, &place);
    base_buf_free(&path);
    base_buf_free(&last);
    return status;
}

static CH_WAITS struct base_status list(struct listing *l)
{
    const struct qry_query *q = l->query;
    size_t limit = q->limit < 0 ? SIZE_MAX : (size_t)q->limit;
    size_t most = limit < QRY_BATCH_KEYS ? limit : QRY_BATCH_KEYS;
    struct base_buf path = { 0 };
    qry_key *answer;
    bool ended = false;
    struct base_status status = skip_offset(l, most, &ended);
    bool has_skipped = l->batch->skipped_results == q->offset;
    l->batch->entity_results = BASE_NEW_ARRAY(l->request->arena, qry_result *, most + 1);
    while (!base_failed(status) && !ended && has_skipped && l->batch->n_entity_results < most &&
           l->bytes < QRY_BATCH_BYTES) {
        l->wanted = most - l->batch->n_entity_results;
        status = next_name(l, &answer, &path, &ended);
        if (!base_failed(status) && !ended)
            status =
                add_answer(l, answer, base_bytes_dup(l->request->arena, base_buf_bytes(&path)));
    }
    l->full = !ended && has_skipped && l->batch->n_entity_results == limit;
    l->look_pages = qry_read_is_recorded(l->read) ? 0 : LOOK_PAGES;
    if (l->full && !base_failed(status)) /* a failure is left to the query for the next page */
        base_status_drop(next_name(l, &answer, &path, &ended));
    base_buf_free(&path);
    if (!ended)
        l->batch->more_results = l->full ? MORE(MORE_RESULTS_AFTER_LIMIT) : MORE(NOT_FINISHED);
    else
        l->batch->more_results =
            q->end_cursor.len > 0 ? MORE(MORE_RESULTS_AFTER_CURSOR) : MORE(NO_MORE_RESULTS);
    return status;
}

static struct base_status check(const struct qry_query *q)
{
    if (q->conjunction_count != 1 || q->conjunctions[0].equal_count > 0 || q->order_count > 0 ||
        q->trailing_count > 0 || q->key_descending)
        return BAD("Queries of %.*s take filters on __key__ and its ascending order only, without "
                   "IN or OR.",
                   BASE_FMT(q->kind));
    return BASE_STATUS_OK;
}

struct base_status qry_run_kinds(struct qry_request *request, struct qry_read *read,
                                 const struct qry_query *query, qry_batch *batch)
{
    struct listing l = { .request = request,
                         .read = read,
                         .query = query,
                         .about = about_of(query->kind),
                         .batch = batch,
                         .page.more = true };
    struct qry_cursor begin = { 0 };
    BASE_TRY(check(query));
    if (query->start_cursor.len > 0)
        BASE_TRY(qry_cursor_decode(query, query->start_cursor, request->arena, &l.start));
    if (query->end_cursor.len > 0)
        BASE_TRY(qry_cursor_decode(query, query->end_cursor, request->arena, &l.end));
    if (l.about->in_namespace)
        qry_put_space(&l.prefix, l.about->rows, query->name_space);
    else
        base_buf_put_u8(&l.prefix, (uint8_t)l.about->rows);
    base_buf_put_bytes(&l.from, base_buf_bytes(&l.prefix));
    const struct qry_range *range = qry_range_of(query->conjunctions, BASE_BYTES_LIT("__key__"));
    begin_at(&l, query->conjunctions->ancestor);
    begin_at(&l, l.start.rank);
    if (range && range->lower.set)
        begin_at(&l, range->lower.value);
    struct base_status status = list(&l);
    batch->end_cursor = batch->n_entity_results > 0
                            ? batch->entity_results[batch->n_entity_results - 1]->cursor
                        : batch->skipped_results > 0  ? batch->skipped_cursor
                        : query->start_cursor.len > 0 ? ch_data_of(query->start_cursor)
                                                      : qry_cursor_issue(request, query, &begin);
    base_buf_free(&l.prefix);
    base_buf_free(&l.from);
    base_arena_free(&l.page_arena);
    return status;
}
