/* reads.c: what clients read, now and in the past, is what the model has. */
#include "backup/backup.h"
#include "google/firestore/admin/v1/database.pb-c.h"
#include "request/server.h"
#include "simulation.h"

#define DATABASE(name) GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__##name

static CH_WAITS struct base_status ask(const char *method, int d, const char *fields, void *reply)
{
    struct base_status status = server_call(
        &hosts[HOSTS], method, TEXT("{'projectId':'p','databaseId':'d%d',%s}", d, fields), reply);
    tap_settle();
    return status;
}

static int key_in(const qry_result *result)
{
    return (int)result->entity->key->path[0]->id - 1;
}

/* `at` 0: now. */
static CH_WAITS void lookup_check(int d, uint64_t at)
{
    Google__Datastore__V1__LookupResponse *reply;
    const struct state *first = model[d];
    const char *keys = "", *options = at ? TEXT("'readTime':'%s'", bak_time_text(&arena, at)) : "";
    uint32_t values[KEYS] = { 0 };
    for (int k = 0; k < KEYS; k++)
        keys = TEXT("%s%s{'path':[{'kind':'A','id':'%d'}]}", keys, k ? "," : "", k + 1);
    struct base_status status =
        ask("Lookup", d, TEXT("'keys':[%s],'readOptions':{%s}", keys, options), &reply);
    if (at && status.code == BASE_NOT_FOUND && model_was_deleted_after(model[d], at)) {
        probe("a read before a deletion is refused");
        base_status_free(&status);
        return;
    }
    DEMAND(!base_failed(status) || (at && first->retained_since != model[d]->retained_since),
           "a lookup in d%d fails: %s", d, status.text);
    if (base_status_drop(status) != BASE_OK)
        return;
    const struct state *s = model_at(d, at ? at : (uint64_t)qry_time_us(reply->read_time));
    DEMAND(!at || !model_was_deleted_after(first, at), "a lookup reads the deleted d%d", d);
    DEMAND(at || s->at >= first->at, "a lookup in d%d is stale", d);
    for (size_t i = 0; i < reply->n_found; i++) {
        const qry_entity *entity = reply->found[i]->entity;
        values[key_in(reply->found[i])] = (uint32_t)entity->properties[0]->value->integer_value;
        DEMAND(
            base_bytes_eq_str(ch_bytes_of(entity->key->partition_id->database_id), TEXT("d%d", d)),
            "an entity of d%d names another database", d);
    }
    for (int k = 0; k < KEYS; k++)
        DEMAND(values[k] == s->contents.values[k], "key %d of d%d has %u, and not %u", k, d,
               values[k], s->contents.values[k]);
    if (s->generation < first->generation)
        probe("a read sees an earlier generation");
}

/* It asks for keys, so that the answer comes from the index rows alone. */
static CH_WAITS void query_check(int d, const char *order)
{
    qry_run_query_reply *reply;
    const struct state *first = model[d];
    struct base_status status =
        ask("RunQuery", d, TEXT("'gqlQuery':{'queryString':'SELECT __key__ FROM A %s'}", order),
            &reply);
    DEMAND(!base_failed(status) || first != model[d], "a query of d%d fails: %s", d, status.text);
    if (base_status_drop(status) != BASE_OK)
        return;
    const struct state *s = model_at(d, (uint64_t)qry_time_us(reply->batch->read_time));
    uint32_t last = 0;
    size_t count = 0;
    if (s->fill.unfinished)
        return;
    for (int k = 0; k < KEYS; k++)
        count += s->contents.values[k] != 0;
    DEMAND(reply->batch->n_entity_results == count, "the query '%s' of d%d finds %zu of %zu", order,
           d, reply->batch->n_entity_results, count);
    for (size_t i = 0; i < count; i++) {
        uint32_t value = s->contents.values[key_in(reply->batch->entity_results[i])];
        DEMAND(value > last, "the query '%s' of d%d disagrees with lookups", order, d);
        last = *order ? value : 0;
    }
}

static CH_WAITS void description_check(int d)
{
    Google__Firestore__Admin__V1__Database *reply;
    const struct state *s = model[d];
    enum base_code code = base_status_drop(
        server_call(&hosts[HOSTS], "GetDatabase", TEXT("{'name':'%s'}", resources[d]), &reply));
    tap_settle();
    if (s != model[d])
        return;
    DEMAND(code == (model_is_deleted(s) ? BASE_NOT_FOUND : BASE_OK), "GetDatabase of d%d gives %s",
           d, base_code_name(code));
    if (code != BASE_OK)
        return;
    DEMAND(s->contents.protected == (reply->delete_protection_state ==
                                     DATABASE(DELETE_PROTECTION_STATE__DELETE_PROTECTION_ENABLED)),
           "d%d has the wrong delete protection", d);
}

void reads_check(int d)
{
    const struct state *past = model[d];
    lookup_check(d, 0);
    description_check(d);
    for (uint64_t n = below(100); n && past->before && model_is_readable(d, past->before->at); n--)
        past = past->before;
    if (past->at && model_is_readable(d, past->at))
        lookup_check(d, past->at);
    if (model[d]->fill.unfinished)
        return;
    query_check(d, "");
    query_check(d, chance(50) ? "ORDER BY a" : "ORDER BY b");
    if (model[d]->contents.index == READY)
        query_check(d, "ORDER BY a, b");
}
