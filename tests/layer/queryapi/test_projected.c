/* The result of a projection has only some of an entity's properties, so storing it would drop the
 * others. Its values have meaning 18, and no mutation may have such a value. */
#include "bed.h"
#include "entity/stored.h"
#include "google/longrunning/operations.strata.h"

#define KEY "{'path':[{'kind':'A','id':'1'}]}"
#define PROJECTED "{'integerValue':'1','meaning':18}"
#define MUTATE "{'mode':'NON_TRANSACTIONAL','mutations':[{%s}]}"
#define WITH(op, value) "'" op "':{'key':" KEY ",'properties':{'n':" value "}}"
#define TRANSFORM(what) "'upsert':{'key':" KEY "},'propertyTransforms':[{'property':'n'," what "}]"

static CH_WAITS const char *looked_up(struct bed *t, const char *project)
{
    return bed_json(t, bed_call(t, LOOKUP, "{'projectId':'%s','keys':[" KEY "]}", project));
}

BED_TEST(no_mutation_takes_a_projected_value)
{
    static const char *const mutations[] = {
        WITH("upsert", PROJECTED),
        WITH("insert", PROJECTED),
        WITH("update", PROJECTED),
        WITH("update", PROJECTED) ",'propertyMask':{'paths':['n']}",
        WITH("upsert", "{'arrayValue':{'values':[{'nullValue':null}," PROJECTED "]}}"),
        WITH("upsert", "{'arrayValue':{},'meaning':18}"),
        WITH("upsert", "{'entityValue':{'properties':{'inner':" PROJECTED "}}}"),
        TRANSFORM("'increment':" PROJECTED),
        TRANSFORM("'maximum':" PROJECTED),
        TRANSFORM("'appendMissingElements':{'values':[" PROJECTED "]}"),
        TRANSFORM("'removeAllFromArray':{'values':[" PROJECTED "]}"),
    };
    bed_call(t, COMMIT, MUTATE,
             WITH("upsert", "{'integerValue':'1'},'note':{'stringValue':'kept'}"));
    for (size_t i = 0; i < sizeof(mutations) / sizeof(mutations[0]); i++)
        bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "is from a projection", MUTATE, mutations[i]);
    cr_assert(strstr(looked_up(t, "p"), "kept"));
    qry_run_query_reply *found =
        bed_call(t, RUN_QUERY,
                 "{'query':{'kind':[{'name':'A'}],'filter':{'propertyFilter':{'property':{'name':"
                 "'n'},'op':'EQUAL','value':" PROJECTED "}}}}");
    cr_assert_eq(found->batch->n_entity_results, 1u, "a filter may have one");
}

static CH_WAITS void succeeds(struct bed *t, const Google__Longrunning__Operation *begun)
{
    const Google__Longrunning__Operation *o = bed_call(
        t, WAIT_OPERATION, "{'name':'%.*s','timeout':'900s'}", BASE_FMT(ch_bytes_of(begun->name)));
    cr_assert(o->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE, "%s",
              bed_json(t, o));
}

/* Earlier releases stored such values. */
BED_TEST(stored_projected_values_stay_usable)
{
    bed_call(t, COMMIT, MUTATE, WITH("upsert", "{'integerValue':'1'}"));
    qry_commit_request *old = bed_request(t, COMMIT, MUTATE, WITH("upsert", PROJECTED));
    qry_entity *entity = old->mutations[0]->upsert;
    OK(qry_check_key(&(struct qry_scope){ BASE_BYTES_LIT("p") }, entity->key, QRY_COMPLETE,
                     &t->arena));
    struct txn_write write = { .key = qry_row_of(&t->arena, entity->key),
                               .value = qry_stored_encode(0, entity, &t->arena) };
    OK(qry_write(t->server, "p/", (struct txn_commit){ .writes = &write, .write_count = 1 },
                 ch_in(t->env, CH_S)));
    cr_assert(strstr(looked_up(t, "p"), "\"meaning\":18"));
    ((struct qry_config *)t->server->config)->export_dir = "/exports";
    succeeds(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"));
    succeeds(t, bed_call(t, IMPORT, "{'projectId':'q','inputUrl':'gs://b/x'}"));
    cr_assert(strstr(looked_up(t, "q"), "integerValue") && !strstr(looked_up(t, "q"), "meaning"));
    bed_call(t, COMMIT, MUTATE,
             "'update':{'key':" KEY ",'properties':{'m':{'stringValue':'new'}}},"
             "'propertyMask':{'paths':['m']}");
    cr_assert(strstr(looked_up(t, "p"), "integerValue") && strstr(looked_up(t, "p"), "new"));
}
