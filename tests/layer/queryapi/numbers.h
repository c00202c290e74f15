/* numbers.h: reads and writes of entities of the kind A with one integer, for tests of
 * transactions. */
#ifndef TESTS_QUERYAPI_NUMBERS_H
#define TESTS_QUERYAPI_NUMBERS_H

#include "bed.h"

#define KEY(kind, name) "{'path':[{'kind':'" kind "','name':'" name "'}]}"

static inline CH_WAITS const char *begin(struct bed *t, const char *options)
{
    Google__Datastore__V1__BeginTransactionResponse *reply =
        bed_call(t, BEGIN, "{'transactionOptions':%s}", options);
    return bed_base64(t, reply->transaction);
}

static inline CH_WAITS struct base_status try_put(struct bed *t, const char *name, int value)
{
    struct base_status status;
    bed_send(t, COMMIT,
             bed_request(t, COMMIT,
                         "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{"
                         "'kind':'A','name':'%s'}]},'properties':{'v':{'integerValue':'%d'}}}}]}",
                         name, value),
             &status);
    return status;
}

static inline CH_WAITS void put(struct bed *t, const char *name, int value)
{
    OK(try_put(t, name, value));
}

/* The value, or -1; through a transaction when `transaction` is not "". */
static inline CH_WAITS int get(struct bed *t, const char *transaction, const char *name)
{
    qry_lookup_reply *reply =
        *transaction ? bed_call(t, LOOKUP,
                                "{'readOptions':{'transaction':'%s'},'keys':[{'path':[{'kind':'A','"
                                "name':'%s'}]}]}",
                                transaction, name)
                     : bed_call(t, LOOKUP, "{'keys':[{'path':[{'kind':'A','name':'%s'}]}]}", name);
    return reply->n_found ? (int)reply->found[0]->entity->properties[0]->value->integer_value : -1;
}

static inline CH_WAITS void *commit(struct bed *t, const char *transaction, const char *name,
                                    int value, struct base_status *status)
{
    return bed_send(t, COMMIT,
                    bed_request(t, COMMIT,
                                "{'transaction':'%s','mutations':[{'upsert':{'key':{'path':[{'kind'"
                                ":'A','name':'%s'}]},'properties':{'v':{'integerValue':'%d'}}}}]}",
                                transaction, name, value),
                    status);
}

static inline CH_WAITS int total(struct bed *t)
{
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{'query':{'kind':[{'name':'A'}]}}");
    int sum = 0;
    for (size_t i = 0; i < reply->batch->n_entity_results; i++)
        sum += (int)reply->batch->entity_results[i]->entity->properties[0]->value->integer_value;
    return sum;
}

static inline CH_WAITS void make_pessimistic(struct bed *t)
{
    put(t, "a0", 0); /* after it, the server runs */
    struct qry_request request = { .server = t->server,
                                   .arena = &t->arena,
                                   .deadline = ch_in(t->env, 10 * CH_S),
                                   .database = "p/" };
    qry_settings settings = STRATA__QUERYAPI__V1__SETTINGS__INIT;
    struct qry_definitions *definitions;
    OK(qry_catalog_reload(&request, &definitions));
    settings.pessimistic = true;
    OK(qry_settings_store(&request, definitions, &settings));
    qry_definitions_drop(definitions);
    OK(qry_catalog_reload(&request, &definitions));
    cr_assert(definitions->settings->pessimistic);
    qry_definitions_drop(definitions);
}

#endif
