/* missing.c: see missing.h. */
#include "missing.h"

#include <sys/param.h>

#include "build/build.h"
#include "query/plan.h"

enum { ADD_S = 5 }; /* for which an answer waits until its index is defined */

void qry_missing_reset(struct qry_missing *missing, const struct qry_request *request)
{
    BASE_ASSERT(missing->held.memory == 0);
    missing->held.server = request->server;
    missing->count = missing->entities = missing->bytes_read = 0;
    missing->needed = missing->declared = false;
}

void qry_missing_note(struct qry_missing *missing, const struct qry_index *index)
{
    for (size_t i = 0; i < missing->count; i++)
        if (qry_index_same(missing->indexes[i], index))
            return;
    if (missing->count < QRY_CONJUNCTIONS_MAX)
        missing->indexes[missing->count++] = index;
}

bool qry_missing_may_sort(const struct qry_request *request)
{
    const struct qry_config *config = request->server->config;
    return request->ad_hoc || (config->unindexed_entities > 0 &&
                               (config->unindexed_queries || config->create_indexes));
}

/* ---- limits ---- */

static struct base_status past_limit(struct qry_missing *missing, uint64_t limit, const char *unit)
{
    missing->needed = true;
    return base_status_wrap(qry_plans_refuse(missing->indexes[0]),
                            "without an index the query would read more than %llu %s (the setting "
                            "unindexed-%s)",
                            (unsigned long long)limit, unit, unit);
}

size_t qry_missing_entities_left(const struct qry_missing *missing)
{
    size_t most = (size_t)MAX(missing->held.server->config->unindexed_entities, 0);
    return most - MIN(most, missing->entities);
}

struct base_status qry_missing_take_entities(struct qry_missing *missing, size_t count)
{
    if (count > qry_missing_entities_left(missing))
        return past_limit(missing, (uint64_t)missing->held.server->config->unindexed_entities,
                          "entities");
    missing->entities += count;
    return BASE_STATUS_OK;
}

struct base_status qry_missing_read(struct qry_missing *missing, size_t bytes)
{
    uint64_t most = missing->held.server->config->unindexed_bytes;
    missing->bytes_read += bytes;
    return missing->bytes_read + missing->held.memory > most ? past_limit(missing, most, "bytes")
                                                             : BASE_STATUS_OK;
}

struct base_status qry_missing_hold(struct qry_missing *missing, size_t *held, size_t bytes)
{
    bool grows = bytes > *held;
    struct base_status status =
        qry_memory_count(&missing->held, missing->held.memory - *held + bytes);
    missing->needed = missing->needed || base_failed(status);
    BASE_TRY(status);
    *held = bytes;
    return grows ? qry_missing_read(missing, 0) : BASE_STATUS_OK;
}

/* ---- making the indexes ---- */

/* The definition that serves the same queries, or NULL. */
static const struct qry_index *defined_like(const struct qry_definitions *definitions,
                                            struct qry_index index)
{
    for (size_t i = 0; i < definitions->count; i++) {
        index.key_descending = definitions->indexes[i].key_descending;
        if (definitions->indexes[i].state != QRY_INDEX_DELETING &&
            qry_index_same(&definitions->indexes[i], &index))
            return &definitions->indexes[i];
    }
    return NULL;
}

/* The missing indexes, each in the form in which it is defined already. */
struct wanted {
    struct qry_index all[QRY_CONJUNCTIONS_MAX]; /* the fresh ones first */
    size_t fresh;                               /* that are not defined yet */
    bool failed, building;                      /* one of the others is so */
    bool has_room;                              /* the database, for the fresh ones */
};

static CH_WAITS struct base_status list_wanted(const struct qry_missing *missing,
                                               struct qry_request *request, struct wanted *wanted)
{
    struct qry_definitions *definitions;
    size_t last = missing->count;
    BASE_TRY(qry_catalog_get(request, &definitions));
    for (size_t i = 0; i < missing->count; i++) {
        const struct qry_index *defined = defined_like(definitions, *missing->indexes[i]);
        struct qry_index *index = &wanted->all[defined ? --last : wanted->fresh++];
        *index = *missing->indexes[i];
        if (!defined)
            continue;
        index->key_descending = defined->key_descending;
        wanted->failed = wanted->failed || defined->state == QRY_INDEX_FAILED;
        wanted->building = wanted->building || defined->state == QRY_INDEX_BUILDING;
    }
    wanted->has_room = definitions->count + wanted->fresh <= QRY_INDEXES_MAX;
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

static void tell_fresh(const struct qry_request *request, const struct wanted *wanted)
{
    for (size_t i = 0; i < wanted->fresh; i++) {
        struct base_buf stanza = { 0 };
        qry_index_put_stanza(&stanza, &wanted->all[i]);
        ch_info(request->server->env, "%s: a query needs an index, which is made now:\n%.*s",
                request->database, BASE_FMT(base_buf_bytes(&stanza)));
        base_buf_free(&stanza);
    }
}

/* The query has its answer, so a failure here is only logged. The next such query tries again. A
 * build that came with a restore or a clone may have no server yet. */
static CH_WAITS void make_behind(const struct qry_request *of, const struct wanted *wanted)
{
    struct qry_request request = *of;
    struct base_status status = BASE_STATUS_OK;
    ch_time now = ch_now(of->server->env);
    request.deadline = now + MIN(ADD_S * CH_S, (of->deadline - now) / 2);
    if (wanted->fresh > 0 && wanted->has_room) {
        tell_fresh(of, wanted);
        status = qry_indexes_begin(&request, wanted->all, wanted->fresh);
    } else if (wanted->building) {
        status = qry_builds_begin(of->server, of->database);
    }
    if (base_failed(status))
        ch_warn(of->server->env, "%s: the index that a query lacks was not made: %s", of->database,
                base_status_text(&status));
    base_status_free(&status);
}

/* A build that has failed is repeated while the query waits. Otherwise the program would never
 * hear that its index cannot be built, and would be refused in production. */
bool qry_missing_settle(struct qry_missing *missing, struct qry_request *request,
                        struct qry_read *read, struct base_status *status)
{
    if (missing->count == 0 || !(request->server->config->create_indexes || missing->declared) ||
        request->ad_hoc || read->at_given_time || read->aborted || read->newer ||
        (base_failed(*status) && !missing->needed) || missing->waits > QRY_CONJUNCTIONS_MAX)
        return true;
    struct wanted *wanted = BASE_NEW(request->arena, struct wanted);
    if (base_status_drop(list_wanted(missing, request, wanted)) != BASE_OK)
        return true;
    if (!missing->needed && !wanted->failed) {
        make_behind(request, wanted);
        return true;
    }
    missing->waits++;
    tell_fresh(request, wanted);
    base_status_free(status);
    *status = qry_indexes_ensure(request, wanted->all, missing->count);
    if (!base_failed(*status) && read->in_transaction)
        *status =
            base_status_make(BASE_ABORTED, "An index was made for a query of this transaction; "
                                           "begin it again, and not at an earlier read_time.");
    if (base_failed(*status))
        return true;
    read->timestamp = 0;
    return false;
}
