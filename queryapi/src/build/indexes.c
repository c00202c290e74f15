/* indexes.c: the service strata.queryapi.v1.Indexes: Load, List, Delete. A definition is stored in
 * one commit with the version row, and every later commit maintains its entries. Longer work
 * happens in the background (builds.c), and Load waits for it.
 *
 * An id is not given while it has a definition, may have rows, or has ended. An index that is
 * loaded again after it failed, or while it is being deleted, gets a new id. */
#include <inttypes.h>

#include "base/backoff.h"
#include "build.h"
#include "chassis/version.h"
#include "entity/rows.h"
#include "request/server.h"

typedef Strata__Queryapi__V1__LoadRequest load_request;
typedef Strata__Queryapi__V1__LoadReply load_reply;
typedef Strata__Queryapi__V1__ListReply list_reply;

enum { WAIT_MS_MIN = 5, WAIT_MS_MAX = 500 };
enum { SPARE_DIVISOR = 10 }; /* of the time until the deadline, for saying why it is missed */

/* The newest index with the same entries that is not being deleted. */
static const struct qry_index *find(const struct qry_definitions *definitions,
                                    const struct qry_index *index)
{
    const struct qry_index *found = NULL;
    for (size_t i = 0; i < definitions->count; i++)
        if (definitions->indexes[i].state != QRY_INDEX_DELETING &&
            qry_index_same(&definitions->indexes[i], index))
            found = &definitions->indexes[i];
    return found;
}

static size_t name_bytes(const struct qry_index *index)
{
    size_t bytes = index->kind.len + index->vector.name.len;
    for (size_t i = 0; i < index->property_count; i++)
        bytes += index->properties[i].name.len;
    return bytes;
}

/* Raises *id until it surely has no rows. Damage, or a restore that 1.3.0 has abandoned, leaves
 * rows without a definition. It reads one page for each id, because a deleted index may have left
 * millions of tombstones. Whoever adds rows after `read_at` changes the version first. */
static CH_WAITS struct base_status skip_used_ids(struct qry_request *request, uint64_t read_at,
                                                 uint64_t *id)
{
    struct txn_ended ended;
    BASE_TRY(txn_ended_get(request->server->txn, request->database, read_at, request->deadline,
                           request->arena, &ended));
    for (;; ++*id) {
        if (qry_index_has_ended(&ended, *id))
            continue;
        uint8_t prefix[9] = { QRY_ROWS_COMPOSITE };
        base_put_be64(prefix + 1, *id);
        struct txn_scan scan = { base_bytes(prefix, sizeof(prefix)), .keys_only = true,
                                 .limit = 1 };
        struct txn_page page;
        scan.end = qry_prefix_end(request->arena, scan.start);
        BASE_TRY(txn_scan(request->server->txn, request->database, read_at, &scan,
                          request->deadline, request->arena, &page));
        if (page.count == 0 && !page.more)
            return BASE_STATUS_OK;
    }
}

/* Stores the wanted indexes that are missing. Tries once: ABORTED when another request changes the
 * definitions meanwhile. An index that has failed makes room for a new one. */
static CH_WAITS struct base_status add_missing(struct qry_request *request,
                                               const struct qry_index *wanted, size_t count,
                                               bool *was_there)
{
    struct qry_definitions *definitions;
    struct base_status status = BASE_STATUS_OK;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    struct qry_index *stored = BASE_NEW_ARRAY(request->arena, struct qry_index, 2 * count + 1);
    size_t stored_count = 0, added = 0, bytes = 0;
    uint64_t next = 1;
    for (size_t i = 0; i < definitions->count; i++) {
        next = definitions->indexes[i].id >= next ? definitions->indexes[i].id + 1 : next;
        bytes += name_bytes(&definitions->indexes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        const struct qry_index *there = find(definitions, &wanted[i]);
        was_there[i] = there && there->state != QRY_INDEX_FAILED;
        if (was_there[i])
            continue;
        if (there) {
            stored[stored_count] = *there;
            stored[stored_count++].state = QRY_INDEX_DELETING;
        }
        stored[stored_count] = wanted[i];
        stored[stored_count].id = 0;
        stored[stored_count++].state = QRY_INDEX_BUILDING;
        bytes += name_bytes(&wanted[i]);
        added++;
    }
    if (definitions->count + added > QRY_INDEXES_MAX)
        status = BAD("a database cannot have more than %d composite indexes", QRY_INDEXES_MAX);
    else if (added > 0 && bytes > QRY_INDEX_NAMES_MAX)
        status = BAD("the names in a database's composite indexes cannot have more than %d MiB",
                     QRY_INDEX_NAMES_MAX >> 20);
    for (size_t i = 0; i < stored_count && !base_failed(status); i++) {
        if (stored[i].id != 0)
            continue;
        status = skip_used_ids(request, definitions->read_at, &next);
        stored[i].id = next++;
    }
    if (added > 0 && !base_failed(status))
        status = qry_definitions_store(request, definitions, stored, stored_count);
    qry_definitions_drop(definitions);
    return status;
}

static struct base_status cannot_be_built(const struct qry_index *index)
{
    struct base_buf stanza = { 0 };
    qry_index_put_stanza(&stanza, index);
    struct base_status status =
        base_status_make(BASE_FAILED_PRECONDITION,
                         "an index cannot be built: %.*s. Change what is named, then load "
                         "the index again:\n%.*s",
                         BASE_FMT(index->failure), BASE_FMT(base_buf_bytes(&stanza)));
    base_buf_free(&stanza);
    return status;
}

/* Waits until no server builds any of the wanted indexes. *definitions is the set after that. */
static CH_WAITS struct base_status wait_for(struct qry_request *request,
                                            const struct qry_index *wanted, size_t count,
                                            struct qry_definitions **definitions)
{
    struct ch_env *env = request->server->env;
    for (unsigned retries = 0;; retries++) {
        bool building = false;
        BASE_TRY(qry_catalog_reload(request, definitions));
        for (size_t i = 0; i < count; i++) {
            const struct qry_index *index = find(*definitions, &wanted[i]);
            building = building || (index && index->state == QRY_INDEX_BUILDING);
        }
        if (!building)
            return BASE_STATUS_OK;
        qry_definitions_drop(*definitions);
        BASE_TRY(qry_builds_expect(request));
        ch_time wake = ch_in(env, base_backoff(WAIT_MS_MIN, WAIT_MS_MAX, retries) * CH_MS);
        enum ch_outcome outcome =
            ch_sleep_until(env, wake < request->deadline ? wake : request->deadline);
        if (outcome == CH_CANCELLED || wake >= request->deadline)
            return ch_outcome_status(outcome, "wait for the index build, which goes on");
    }
}

static struct base_status report(struct qry_request *request,
                                 const struct qry_definitions *definitions,
                                 const struct qry_index *wanted, size_t count,
                                 const bool *was_there, load_reply *out)
{
    out->added = BASE_NEW_ARRAY(request->arena, qry_index_proto *, count + 1);
    out->present = BASE_NEW_ARRAY(request->arena, qry_index_proto *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct qry_index *index = find(definitions, &wanted[i]);
        if (!index)
            continue;
        if (index->state == QRY_INDEX_FAILED)
            return cannot_be_built(index);
        qry_index_proto *proto = (qry_index_proto *)ch_proto_copy(
            &qry_index_to_proto(index, request->arena)->base, request->arena);
        if (was_there[i])
            out->present[out->n_present++] = proto;
        else
            out->added[out->n_added++] = proto;
    }
    return BASE_STATUS_OK;
}

/* Adds the wanted indexes that are missing. */
static CH_WAITS struct base_status add(struct qry_request *request, const struct qry_index *wanted,
                                       size_t count, bool *was_there)
{
    struct base_status status;
    int tries = 0;
    for (size_t i = 0; i < count; i++)
        if (wanted[i].vector.dimension > 0)
            BASE_TRY(
                ch_level_needed(request->server->env, QRY_VECTOR_INDEX_LEVEL, "a vector index"));
    BASE_TRY(qry_builds_add(request));
    do
        status = add_missing(request, wanted, count, was_there);
    while (qry_try_again(request->server->env, &status, &tries));
    BASE_TRY(status);
    return qry_builds_add(request);
}

/* The same, and waits until all are built. */
static CH_WAITS struct base_status load(struct qry_request *request, const struct qry_index *wanted,
                                        size_t count, load_reply *out)
{
    struct qry_definitions *definitions;
    bool *was_there = BASE_NEW_ARRAY(request->arena, bool, count + 1);
    BASE_TRY(add(request, wanted, count, was_there));
    BASE_TRY(wait_for(request, wanted, count, &definitions));
    struct base_status status = report(request, definitions, wanted, count, was_there, out);
    qry_definitions_drop(definitions);
    return status;
}

/* A file that loads with 1.5.0 must also load during the upgrade, and searches work without. */
static size_t without_early_vectors(struct ch_env *env, struct qry_index *indexes, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (indexes[i].vector.dimension == 0 || ch_cell_level(env) >= QRY_VECTOR_INDEX_LEVEL)
            indexes[kept++] = indexes[i];
    return kept;
}

struct base_status qry_indexes_load(struct qry_request *request, void *message, void **reply)
{
    load_request *in = message;
    struct qry_index *wanted;
    size_t count;
    *reply = CH_MESSAGE(request->arena, load_reply, strata__queryapi__v1__load_reply);
    struct base_buf yaml = { 0 };
    base_buf_put_bytes(&yaml, ch_bytes_of(in->yaml));
    if (in->vector_yaml.len > 0)
        base_buf_printf(&yaml, "\n---\n%.*s", BASE_FMT(ch_bytes_of(in->vector_yaml)));
    BASE_TRY(qry_index_parse_yaml(base_buf_keep(request->arena, &yaml), request->arena, &wanted,
                                  &count));
    load_reply *out = *reply;
    count = without_early_vectors(request->server->env, wanted, count);
    BASE_TRY(load(request, wanted, count, out));
    if (out->n_added + out->n_present < count)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "an index or its database was deleted during the build. Load the "
                                "indexes again");
    return BASE_STATUS_OK;
}

struct base_status qry_indexes_begin(struct qry_request *request, const struct qry_index *indexes,
                                     size_t count)
{
    BASE_TRY(add(request, indexes, count, BASE_NEW_ARRAY(request->arena, bool, count)));
    return qry_builds_begin(request->server, request->database);
}

/* A database has one walk at a time, so `building` may be an index that this one waits for. */
static CH_WAITS struct base_status still_building(struct qry_request *request,
                                                  const struct qry_index *index,
                                                  const struct qry_index *building)
{
    struct base_buf text = { 0 };
    uint64_t entities;
    BASE_TRY(qry_builds_progress(request, index, &entities));
    if (entities > 0)
        building = index;
    if (building != index)
        BASE_TRY(qry_builds_progress(request, building, &entities));
    base_buf_printf(&text, "The query needs index %" PRIu64 ", ", index->id);
    qry_index_put_name(&text, index);
    if (building == index)
        base_buf_put_str(&text, ", which is being built");
    else
        base_buf_printf(&text, ", which waits for the build of index %" PRIu64, building->id);
    struct base_status status = base_status_make(
        BASE_DEADLINE_EXCEEDED,
        "%.*s: at least %" PRIu64 " entities are indexed so far. The build goes on, and strata "
        "status shows it. Query again later.",
        BASE_FMT(base_buf_bytes(&text)), entities);
    base_buf_free(&text);
    return status;
}

/* OK: no wanted index is being built. */
static CH_WAITS struct base_status tell_progress(struct qry_request *request,
                                                 const struct qry_index *wanted, size_t count)
{
    struct qry_definitions *definitions;
    struct base_status status = BASE_STATUS_OK;
    BASE_TRY(qry_catalog_get(request, &definitions));
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        const struct qry_index *index = find(definitions, &wanted[i]),
                               *first = definitions->indexes;
        if (!index || index->state != QRY_INDEX_BUILDING)
            continue;
        while (first->state != QRY_INDEX_BUILDING)
            first++;
        status = still_building(request, index, first);
    }
    qry_definitions_drop(definitions);
    return status;
}

struct base_status qry_indexes_ensure(struct qry_request *request, const struct qry_index *indexes,
                                      size_t count)
{
    load_reply unused = STRATA__QUERYAPI__V1__LOAD_REPLY__INIT;
    struct qry_request waiting = *request;
    waiting.deadline -= (request->deadline - ch_now(request->server->env)) / SPARE_DIVISOR;
    struct base_status status = load(&waiting, indexes, count, &unused);
    if (status.code != BASE_DEADLINE_EXCEEDED)
        return status;
    struct base_status progress = tell_progress(request, indexes, count);
    if (!base_failed(progress))
        return status;
    base_status_free(&status);
    return progress;
}

struct base_status qry_index_add(struct qry_request *request, const struct qry_index *index,
                                 bool *was_there, uint64_t *id)
{
    struct qry_definitions *definitions;
    BASE_TRY(add(request, index, 1, was_there));
    BASE_TRY(qry_catalog_reload(request, &definitions));
    const struct qry_index *there = find(definitions, index);
    *id = there ? there->id : 0;
    qry_definitions_drop(definitions);
    return qry_builds_begin(request->server, request->database);
}

/* Tries once, like add_missing. */
static CH_WAITS struct base_status mark_deleted(struct qry_request *request, uint64_t id)
{
    struct qry_definitions *definitions;
    struct base_status status = BASE_STATUS_OK;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    struct qry_index index = { 0 };
    for (size_t i = 0; i < definitions->count; i++)
        if (definitions->indexes[i].id == id)
            index = definitions->indexes[i];
    if (index.id == 0)
        status = base_status_make(BASE_NOT_FOUND, "no index of %s has the id %llu",
                                  request->database, (unsigned long long)id);
    else if (index.state != QRY_INDEX_DELETING) {
        index.state = QRY_INDEX_DELETING;
        status = qry_definitions_store(request, definitions, &index, 1);
    }
    qry_definitions_drop(definitions);
    return status;
}

struct base_status qry_index_remove(struct qry_request *request, uint64_t id)
{
    struct base_status status;
    int tries = 0;
    BASE_TRY(qry_builds_add(request));
    do
        status = mark_deleted(request, id);
    while (qry_try_again(request->server->env, &status, &tries));
    BASE_TRY(status);
    BASE_TRY(qry_builds_add(request));
    return qry_builds_begin(request->server, request->database);
}

struct base_status qry_indexes_delete(struct qry_request *request, void *message, void **reply)
{
    Strata__Queryapi__V1__DeleteRequest *in = message;
    *reply = CH_MESSAGE(request->arena, Strata__Queryapi__V1__DeleteReply,
                        strata__queryapi__v1__delete_reply);
    return qry_index_remove(request, in->id);
}

struct base_status qry_indexes_list(struct qry_request *request, void *message, void **reply)
{
    list_reply *out = CH_MESSAGE(request->arena, list_reply, strata__queryapi__v1__list_reply);
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    out->indexes = BASE_NEW_ARRAY(request->arena, qry_index_proto *, definitions->count + 1);
    for (size_t i = 0; i < definitions->count; i++) {
        qry_index_proto *index = qry_index_to_proto(&definitions->indexes[i], request->arena);
        index->ready_since_us = index->ready ? (int64_t)definitions->indexes[i].since : 0;
        out->indexes[out->n_indexes++] =
            (qry_index_proto *)ch_proto_copy(&index->base, request->arena);
    }
    qry_definitions_drop(definitions);
    *reply = out;
    return BASE_STATUS_OK;
}
