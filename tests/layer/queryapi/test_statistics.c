/* Statistics are complete for any number of namespaces and kinds, and their cost does not grow by a
 * request for each namespace. test_upkeep.c has their properties, and who sees them. */
#include "bed.h"
#include "chassis/event.h"
#include "chassis/fault.h"

#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
enum { DEFAULT = -1 }; /* in place of a tenant's number */

struct span {
    int from, to;
};
#define SPAN(from, to) ((struct span){ from, to })

static const char *name_space_of(struct bed *t, int tenant)
{
    return tenant == DEFAULT ? "" : TEXT("t%04d", tenant);
}

/* Writes or deletes one entity of each kind for each tenant. */
static CH_WAITS void change(struct bed *t, bool writes, struct span tenants, struct span kinds)
{
    struct base_buf all = { 0 };
    for (int tenant = tenants.from; tenant < tenants.to; tenant++)
        for (int kind = kinds.from; kind < kinds.to; kind++)
            base_buf_printf(&all, /* a kind in lower case sorts behind the statistics */
                            "%s{%s:{'partitionId':{'namespaceId':'%s'},'path':[{'kind':'%c%d','id':"
                            "1}]}}%s",
                            all.len ? "," : "", writes ? "'upsert':{'key'" : "'delete'",
                            name_space_of(t, tenant), "Kk"[kind % 2], kind, writes ? "}" : "");
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &all));
}

static CH_WAITS void count(struct bed *t)
{
    ((struct qry_config *)t->server->config)->statistics_every = 60 * CH_S;
    ch_sleep_until(t->env, ch_in(t->env, 300 * CH_S));
}

/* About twenty tallies fit in memory, and three namespaces are always rewritten. */
static void lower_limits(struct bed *t)
{
    OK(ch_fault_set(t->server->env, "queryapi.small_statistics", "fail"));
}

static CH_WAITS int64_t sum(struct bed *t, int tenant, const char *property, const char *from)
{
    Google__Datastore__V1__RunAggregationQueryResponse *reply =
        bed_call(t, AGGREGATE,
                 "{'partitionId':{'namespaceId':'%s'},'gqlQuery':{'allowLiterals':true,"
                 "'queryString':'SELECT SUM(`%s`) FROM %s'}}",
                 name_space_of(t, tenant), property, from);
    return reply->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value;
}

/* Requires so many kinds with the timestamp of their total, and no others. Returns the timestamp.
 * `prefix` is that of the statistics' names. */
static CH_WAITS int64_t check(struct bed *t, int tenant, const char *prefix, size_t kinds,
                              int64_t entities)
{
    const char *names[] = { TEXT("%sTotal__", prefix), TEXT("%sKind__", prefix) };
    const size_t counts[] = { entities > 0, kinds };
    int64_t timestamp = 0;
    for (size_t i = 0; i < 2; i++) {
        qry_run_query_reply *reply =
            bed_call(t, RUN_QUERY,
                     "{'partitionId':{'namespaceId':'%s'},'gqlQuery':{'queryString':'SELECT "
                     "`timestamp` FROM %s'}}",
                     name_space_of(t, tenant), names[i]);
        cr_assert_eq(reply->batch->n_entity_results, counts[i], "%zu of %s in tenant %d",
                     reply->batch->n_entity_results, names[i], tenant);
        for (size_t k = 0; k < counts[i]; k++) {
            const qry_value *value = reply->batch->entity_results[k]->entity->properties[0]->value;
            timestamp = timestamp ?: value->integer_value;
            cr_assert_eq(value->integer_value, timestamp);
        }
        cr_assert_eq(sum(t, tenant, "count", names[i]), counts[i] ? entities : 0);
    }
    return timestamp;
}
#define DATABASE(kinds, entities) check(t, DEFAULT, "__Stat_", kinds, entities)
#define TENANT(tenant, kinds) check(t, tenant, "__Stat_Ns_", kinds, kinds)

static size_t entities(struct bed *t)
{
    return double_count(&t->store, "p/", BASE_BYTES_LIT("E"));
}

BED_TEST(the_last_tenant_has_its_kinds)
{
    change(t, true, SPAN(0, 1000), SPAN(0, 20));
    change(t, true, SPAN(999, 1000), SPAN(20, 21));
    struct double_store before = t->store;
    count(t);
    cr_assert_lt(t->store.commits_done - before.commits_done, 50u);
    cr_assert_lt(t->store.gets + t->store.scans - before.gets - before.scans, 200u);
    cr_assert_eq(DATABASE(21, 20001), TENANT(999, 21));
    cr_assert_eq(entities(t), 20001u + 22 + 21001);
}

BED_TEST(unchanged_tenants_are_not_rewritten)
{
    lower_limits(t);
    change(t, true, SPAN(DEFAULT, 40), SPAN(0, 3));
    count(t);
    int64_t first = DATABASE(3, 123);
    change(t, true, SPAN(10, 12), SPAN(4, 5));
    change(t, false, SPAN(11, 13), SPAN(0, 1)); /* the total of tenant 11 stays the same */
    change(t, false, SPAN(39, 40), SPAN(0, 3));
    t->store.looks_max = 50;
    t->store.timeout_every = 4;
    count(t);
    t->store.timeout_every = 0;
    int64_t second = DATABASE(4, 120);
    cr_assert_gt(second, first);
    for (int tenant = DEFAULT; tenant < 10; tenant++)
        cr_assert_eq(TENANT(tenant, 3), tenant < 3 ? second : first, "tenant %d", tenant);
    cr_assert_eq(TENANT(10, 4), second);
    cr_assert_eq(TENANT(11, 3), second);
    cr_assert_eq(TENANT(12, 2), second);
    TENANT(39, 0);
}

BED_TEST(the_default_namespace_has_statistics_only_beside_others)
{
    change(t, true, SPAN(DEFAULT, 2), SPAN(0, 2));
    for (int left = 2; left >= 0; left--) {
        count(t);
        DATABASE(2, 2 + 2 * left);
        TENANT(DEFAULT, left ? 2 : 0);
        change(t, false, left ? SPAN(0, 3 - left) : SPAN(DEFAULT, 0), SPAN(0, 2));
    }
    count(t);
    cr_assert_eq(entities(t), 0u);
}

BED_TEST(kinds_that_do_not_fit_in_memory_take_several_walks)
{
    lower_limits(t);
    change(t, true, SPAN(DEFAULT, 8), SPAN(0, 2));
    count(t);
    change(t, true, SPAN(7, 8), SPAN(2, 100));
    count(t);
    cr_assert_eq(DATABASE(100, 116), TENANT(7, 100));
    TENANT(DEFAULT, 2);
    TENANT(6, 2);
    change(t, false, SPAN(7, 8), SPAN(3, 100));
    count(t);
    cr_assert_eq(DATABASE(3, 19), TENANT(7, 3));
}

BED_TEST(with_too_many_kinds_only_totals_stay_and_an_event_says_so)
{
    lower_limits(t);
    change(t, true, SPAN(0, 8), SPAN(0, 2));
    count(t);
    change(t, true, SPAN(7, 8), SPAN(2, 600));
    count(t);
    DATABASE(0, 614);
    cr_assert_eq(entities(t), 614u + 1 + 8);
    cr_assert(strstr(ch_event_get(t->server->env, 0)->text, "p/ has too many kinds"));
    change(t, false, SPAN(7, 8), SPAN(2, 600));
    count(t);
    cr_assert_eq(DATABASE(2, 16), TENANT(6, 2));
}
