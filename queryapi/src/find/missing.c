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
    missing->needed = false;
}

void qry_missing_note(struct qry_missing *missing, const struct qry_index *index)
{
    for (size_t i = 0; i < missing->count; i++)
        if (qry_index_same(missing->indexes[i], index))
            return;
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

/* The missing indexes, each in the form in which it is defined already. *fresh: one is not. */
static CH_WAITS struct base_status list_wanted(const struct qry_missing *missing,
                                               struct qry_request *request,
                                               struct qry_index *wanted, size_t *count, bool *fresh)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_get(request, &definitions));
    *count = 0;
    *fresh = false;
    for (size_t i = 0; i < missing->count; i++) {
        const struct qry_index *defined = defined_like(definitions, *missing->indexes[i]);
        if (!missing->needed && (defined || definitions->count + *count >= QRY_INDEXES_MAX))
            continue;
        struct qry_index *index = &wanted[(*count)++];
        *index = *missing->indexes[i];
        index->key_descending = (defined ? defined : index)->key_descending;
        *fresh = *fresh || !defined;
    }
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

/* Waits for the builds only if the query needs them. */
static CH_WAITS struct base_status make(const struct qry_missing *missing,
                                        struct qry_request *request)
{
    struct qry_index *wanted = BASE_NEW_ARRAY(request->arena, struct qry_index, missing->count);
    size_t count;
    bool fresh;
    BASE_TRY(list_wanted(missing, request, wanted, &count, &fresh));
    for (size_t i = 0; fresh && i < count; i++) {
        struct base_buf stanza = { 0 };
        qry_index_put_stanza(&stanza, &wanted[i]);
        ch_info(request->server->env, "%s: a query needs an index, which is made now:\n%.*s",
                request->database, BASE_FMT(base_buf_bytes(&stanza)));
        base_buf_free(&stanza);
    }
    if (missing->needed)
        return qry_indexes_ensure(request, wanted, count);
    return count > 0 ? qry_indexes_begin(request, wanted, count) : BASE_STATUS_OK;
}

/* The query has its answer, so a failure here is only logged. The next such query tries again. */
static CH_WAITS void make_behind(const struct qry_missing *missing, const struct qry_request *of)
{
    struct qry_request request = *of;
    ch_time now = ch_now(of->server->env);
    request.deadline = now + MIN(ADD_S * CH_S, (of->deadline - now) / 2);
    struct base_status status = make(missing, &request);
    if (base_failed(status))
        ch_warn(of->server->env, "%s: the index that a query lacks was not made: %s", of->database,
                base_status_text(&status));
    base_status_free(&status);
}

bool qry_missing_settle(struct qry_missing *missing, struct qry_request *request,
                        struct qry_read *read, struct base_status *status)
{
    if (missing->count == 0 || !request->server->config->create_indexes || request->ad_hoc ||
        read->at_given_time) /* a new index would not serve the past */
        return true;
    if (!base_failed(*status))
        make_behind(missing, request);
    if (!missing->needed || read->aborted || read->newer || missing->waits++ > QRY_CONJUNCTIONS_MAX)
        return true;
    base_status_free(status);
    *status = make(missing, request);
    if (base_failed(*status))
        return true;
    if (read->in_transaction) {
        *status =
            base_status_make(BASE_ABORTED, "An index was made for a query of this transaction; "
                                           "begin it again, and not at an earlier read_time.");
        return true;
    }
    read->timestamp = 0;
    return false;
}
