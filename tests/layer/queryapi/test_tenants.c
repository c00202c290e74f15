/* Walks over many namespaces find every entity, and cost about as much as in one namespace. Several
 * new indexes of a kind share a walk. */
#include "bed.h"
#include "build/build.h"
#include "chassis/fault.h"
#include "request/kind_walk.h"
#include "server/lifecycle.h"
#include "server/transfers.h"

#define PROPERTIES "'v':{'integerValue':'5'},'at':{'timestampValue':'2001-01-01T00:00:00Z'}"
#define UNINDEXED "'at':{'timestampValue':'2001-01-01T00:00:00Z','excludeFromIndexes':true}"
#define DATABASE "projects/%s/databases/(default)"

enum { TENANTS = 1000 };

static CH_WAITS void pass(struct bed *t, int seconds)
{
    ch_sleep_until(t->env, ch_in(t->env, seconds * CH_S));
}

static CH_WAITS void begin(struct bed *t)
{
    pass(t, 1);
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    ((struct qry_config *)t->server->config)->export_dir = "/exports";
}

/* Entities with the ids from 1 on, which the namespaces from "t1000" on take in turn. */
static CH_WAITS void put(struct bed *t, const char *project, const char *kind, int count,
                         int tenants, const char *properties)
{
    struct base_buf all = { 0 };
    for (int i = 0; i < count; i++)
        base_buf_printf(&all,
                        "%s{'upsert':{'key':{'partitionId':{'namespaceId':'t%d'},'path':[{'kind':"
                        "'%s','id':'%d'}]},'properties':{%s}}}",
                        i ? "," : "", 1000 + i % tenants, kind, i + 1, properties);
    bed_call(t, COMMIT, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[%s]}", project,
             base_buf_keep_str(&t->arena, &all));
}

static size_t count(struct bed *t, const char *project, const char *letter)
{
    return double_count(&t->store, base_arena_printf(&t->arena, "%s/", project),
                        base_bytes_str(letter));
}

static uint64_t requests(const struct bed *t)
{
    return t->store.scans + t->store.gets + t->store.commits_done;
}

/* ---- each walk, over the kind B ---- */

static CH_WAITS void index_create(struct bed *t, const char *project, const char *first,
                                  const char *second)
{
    bed_call(t, ADMIN_CREATE_INDEX,
             "{'projectId':'%s','index':{'kind':'B','ancestor':'NONE','properties':[{'name':'%s',"
             "'direction':'ASCENDING'},{'name':'%s','direction':'ASCENDING'}]}}",
             project, first, second);
}

static CH_WAITS void build(struct bed *t, const char *project)
{
    index_create(t, project, "v", "at");
    pass(t, 5);
    cr_assert_eq(count(t, project, "C"), TENANTS);
}

static CH_WAITS void export(struct bed *t, const char *project)
{
    qry_operation *o = bed_call(
        t, EXPORT,
        "{'projectId':'%s','outputUrlPrefix':'gs://all/%s','entityFilter':{'kinds':['B']}}",
        project, project);
    o = bed_call(t, WAIT_OPERATION, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(o->name)));
    const qry_transfer_metadata *metadata = bed_unpack(
        t, o->metadata, &google__datastore__admin__v1__export_entities_metadata__descriptor);
    cr_assert_eq(metadata->progress_entities->work_completed, TENANTS);
}

static CH_WAITS void bulk_delete(struct bed *t, const char *project)
{
    bed_call(t, bed_method(qry_documents_delete), "{'name':'" DATABASE "','collectionIds':['B']}",
             project);
    pass(t, 5);
    cr_assert_eq(count(t, project, "E"), 2 * TENANTS);
}

static CH_WAITS void policy_set(struct bed *t, const char *project, const char *kind, int offset_s)
{
    bed_call(t, bed_method(qry_field_update),
             "{'field':{'name':'" DATABASE "/collectionGroups/%s/fields/at','ttlConfig':{"
             "'expirationOffset':'%ds'}},'updateMask':'ttlConfig'}",
             project, kind, offset_s);
}

static CH_WAITS void expire(struct bed *t, const char *project)
{
    policy_set(t, project, "B", 0);
    pass(t, 70);
    cr_assert_eq(count(t, project, "E"), 2 * TENANTS);
}

static CH_WAITS void compare(struct bed *t, const char *properties,
                             void (*walk)(struct bed *, const char *) CH_WAITS_SLOT)
{
    uint64_t made[2];
    t->store.plain_answers = true;
    begin(t);
    for (int many = 0; many < 2; many++) {
        const char *project = many ? "many" : "one";
        for (char kind[] = "A"; kind[0] <= 'C'; kind[0]++)
            put(t, project, kind, TENANTS, many ? TENANTS : 1, properties);
        uint64_t before = requests(t);
        walk(t, project);
        made[many] = requests(t) - before;
    }
    cr_assert_leq(made[1], 2 * made[0], "%d requests against %d", (int)made[1], (int)made[0]);
}

BED_TEST(a_build_covers_many_namespaces_at_once)
{
    compare(t, PROPERTIES, build);
}

BED_TEST(an_export_covers_many_namespaces_at_once)
{
    compare(t, PROPERTIES, export);
}

BED_TEST(a_bulk_delete_covers_many_namespaces_at_once)
{
    compare(t, PROPERTIES, bulk_delete);
}

BED_TEST(expiry_covers_many_namespaces_at_once)
{
    compare(t, PROPERTIES, expire);
}

BED_TEST(the_walk_of_expiry_covers_many_namespaces_at_once)
{
    compare(t, UNINDEXED, expire);
}

BED_TEST(each_entity_of_a_page_has_the_policy_of_its_kind)
{
    begin(t);
    for (char kind[] = "A"; kind[0] <= 'C'; kind[0]++)
        put(t, "p", kind, kind[0], 20, UNINDEXED);
    policy_set(t, "p", "C", 0);
    policy_set(t, "p", "B", INT32_MAX);
    policy_set(t, "p", "A", 0);
    pass(t, 70);
    cr_assert_eq(count(t, "p", "E"), 'B');
}

BED_TEST(a_damaged_index_does_not_stop_expiry_in_later_namespaces)
{
    begin(t);
    policy_set(t, "p", "B", 0);
    pass(t, 70); /* so no walk over the entities is due */
    put(t, "p", "A", 10, 10, "'damaged':{'nullValue':null}");
    put(t, "p", "B", 20, 20, PROPERTIES);
    t->store.damaged = "damaged";
    pass(t, 400);
    cr_assert_eq(count(t, "p", "E"), 10);
}

/* ---- the walk itself ---- */

/* Checks that the entities ascend, and that each has its own value. Returns their number. */
static CH_WAITS size_t walk_all(struct bed *t, const char *name, struct qry_kind_walk walk)
{
    struct qry_database d = { t->server->env, t->server->txn, name, ch_in(t->env, 60 * CH_S),
                              &t->arena };
    struct qry_kind_page page = { .scanned.more = true };
    struct base_bytes last = BASE_BYTES_EMPTY;
    size_t found = 0;
    for (; page.scanned.more; walk.from = page.scanned.next) {
        OK(qry_kind_page_read(&walk, d, &page));
        cr_assert_leq(page.scanned.count, walk.limit);
        for (size_t i = 0; i < page.scanned.count; i++, found++) {
            struct txn_value value;
            uint64_t read_at;
            OK(txn_get(d.txn, name, 0, &page.keys[i], 1, d.deadline, d.arena, &value, &read_at));
            cr_assert(value.found && base_bytes_eq(value.value, page.values[i].value));
            cr_assert_lt(base_bytes_cmp(last, page.scanned.rows[i].key), 0);
            last = page.scanned.rows[i].key;
        }
    }
    return found;
}

BED_TEST(random_walks_find_their_entities)
{
    enum { KINDS = 5 };
    static const char *const json[KINDS] = { "A", "A\\u0000", "AB", "B", "C" };
    const struct base_bytes names[KINDS] = { BASE_BYTES_LIT("A"), BASE_BYTES_LIT("A\0"),
                                             BASE_BYTES_LIT("AB"), BASE_BYTES_LIT("B"),
                                             BASE_BYTES_LIT("C") };
    const struct base_bytes first = BASE_BYTES_LIT("t1000");
    begin(t);
    for (int round = 0; round < 10; round++) {
        const char *project = base_arena_printf(&t->arena, "p%d", round);
        int counts[KINDS], tenants[KINDS];
        for (size_t k = 0; k < KINDS; k++) {
            counts[k] = 1 + (int)(ch_random(t->env) % 300);
            tenants[k] = 1 << ch_random(t->env) % 8;
            put(t, project, json[k], counts[k], tenants[k], "");
        }
        for (unsigned chosen = 0; chosen < 1U << KINDS; chosen++) {
            struct base_bytes kinds[KINDS];
            struct qry_kind_walk walk = { ch_random(t->env) % 4 ? NULL : &first, kinds };
            size_t expected = 0;
            for (size_t k = 0; k < KINDS; k++) {
                if (chosen >> k & 1)
                    kinds[walk.kind_count++] = names[k];
                if (chosen >> k & 1 || !chosen)
                    expected +=
                        (size_t)(walk.name_space ? (counts[k] - 1) / tenants[k] + 1 : counts[k]);
            }
            walk.limit = (size_t)1 << ch_random(t->env) % 10;
            t->store.looks_max = ch_random(t->env) % 3 * 20;
            cr_assert_eq(walk_all(t, base_arena_printf(&t->arena, "%s/", project), walk), expected);
        }
    }
}

BED_TEST(a_walk_seeks_over_large_kinds_and_scans_a_dense_one)
{
    struct base_bytes kind = BASE_BYTES_LIT("B");
    struct qry_kind_walk walk = { NULL, &kind, 1, .limit = QRY_KIND_PAGE_ROWS };
    begin(t);
    put(t, "p", "A", 4000, 4, "");
    put(t, "p", "B", 20, 4, "");
    put(t, "p", "C", 4000, 4, "");
    t->store.scanned = 0;
    cr_assert_eq(walk_all(t, "p/", walk), 20);
    cr_assert_lt(t->store.scanned, 1000);
    walk.name_space = &BASE_BYTES_LIT("t1001");
    kind = BASE_BYTES_LIT("C");
    t->store.gets = 0;
    cr_assert_eq(walk_all(t, "p/", walk), 1000);
    cr_assert_eq(t->store.gets, 1000, "only those of the test itself");
}

/* ---- metadata ---- */

static CH_WAITS size_t namespaces(struct bed *t, const char *rest)
{
    const qry_run_query_reply *reply = bed_call(
        t, RUN_QUERY,
        "{'gqlQuery':{'allowLiterals':true,'queryString':'SELECT * FROM __namespace__ %s'}}", rest);
    return reply->batch->n_entity_results;
}

BED_TEST(namespaces_are_listed_in_pages_from_their_bound)
{
    t->store.plain_answers = true;
    begin(t);
    put(t, "p", "__A", 3 * TENANTS, TENANTS, ""); /* not a reserved kind */
    t->store.scans = 0;
    cr_assert_eq(namespaces(t, ""), TENANTS);
    cr_assert_lt(t->store.scans, 10);
    t->store.scanned = 0;
    cr_assert_eq(namespaces(t, "WHERE __key__ > KEY(__namespace__, \\'t1900\\') LIMIT 5"), 5);
    cr_assert_lt(t->store.scanned, 40);
    cr_assert_eq(namespaces(t, "WHERE __key__ >= KEY(__namespace__, \\'t1997\\')"), 3);
    cr_assert_eq(namespaces(t, "WHERE __key__ >= KEY(A, \\'t1997\\')"), TENANTS);
}

/* ---- shared builds ---- */

/* A letter for each index: ready, failed or building. */
static CH_WAITS const char *states(struct bed *t)
{
    const Strata__Queryapi__V1__ListReply *list = bed_call(t, LIST_INDEXES, "{}");
    char *text = BASE_NEW_ARRAY(&t->arena, char, list->n_indexes + 1);
    for (size_t i = 0; i < list->n_indexes; i++)
        text[i] = "bfr"[list->indexes[i]->ready ? 2 : list->indexes[i]->failure.len > 0];
    return text;
}

BED_TEST(indexes_that_are_created_in_turn_share_a_walk)
{
    begin(t);
    put(t, "p", "B", 4000, 1, PROPERTIES ",'w':{'nullValue':null}");
    t->store.scan_us = 100000;
    t->store.scanned = 0;
    index_create(t, "p", "v", "at");
    index_create(t, "p", "at", "v");
    index_create(t, "p", "w", "v");
    pass(t, 20);
    cr_assert_str_eq(states(t), "rrr");
    cr_assert_eq(count(t, "p", "C"), 3 * 4000);
    cr_assert_lt(t->store.scanned, 3 * 4000, "one walk reads each key and each entity");
}

BED_TEST(only_the_index_that_exceeds_a_limit_fails)
{
    struct base_buf values = { 0 };
    begin(t);
    for (int i = 0; i < 150; i++)
        base_buf_printf(&values, "%s{'integerValue':'%d'}", i ? "," : "", i);
    const char *array = base_buf_keep_str(&t->arena, &values);
    put(t, "p", "B", 300, 1, PROPERTIES);
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'partitionId':{"
             "'namespaceId':'z'},'path':[{'kind':'B','id':'1'}]},'properties':{" PROPERTIES
             ",'x':{'arrayValue':{'values':[%s]}},'y':{'arrayValue':{'values':[%s]}}}}}]}",
             array, array);
    t->store.scan_us = 100000;
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    index_create(t, "p", "v", "at");
    index_create(t, "p", "x", "y");
    index_create(t, "p", "at", "v");
    OK(ch_fault_set(t->server->env, "queryapi.build", "off"));
    pass(t, 30);
    cr_assert_str_eq(states(t), "rfr");
    cr_assert(strstr(bed_json(t, bed_call(t, LIST_INDEXES, "{}")), "in the namespace z"));
    cr_assert_eq(count(t, "p", "C"), 2 * 301);
}

/* Below feature level 6 a checkpoint named only its first index (build/checkpoint.c). */
static CH_WAITS void checkpoint_make_old(struct bed *t)
{
    enum { HEAD = 24, FURTHER_INDEX = 17 };
    struct base_buf value = { 0 };
    struct txn_page rows = bed_rows(t, t->server->txn, "builds", "a", "");
    cr_assert_eq(rows.count, 1);
    struct base_bytes stored = rows.rows[0].value;
    cr_assert(stored.len > HEAD + FURTHER_INDEX && stored.data[HEAD] == 0);
    base_buf_put(&value, stored.data, HEAD);
    base_buf_put(&value, stored.data + HEAD + FURTHER_INDEX, stored.len - HEAD - FURTHER_INDEX);
    const struct txn_write old = { .key.key = rows.rows[0].key,
                                   .value = base_buf_keep(&t->arena, &value) };
    OK(qry_write(t->server, "builds", (struct txn_commit){ .writes = &old, .write_count = 1 },
                 CH_NEVER));
}

/* Returns whether the second index goes on from the checkpoint. The third is too late to join. */
static CH_WAITS bool restart_a_shared_walk(struct bed *t, bool is_old, const char *project)
{
    begin(t);
    put(t, project, "B", 300, 1, PROPERTIES ",'w':{'nullValue':null}");
    t->store.scan_us = 400000;
    t->store.delay_us_max = 10; /* or the calls of a killed server would still succeed */
    OK(ch_fault_set(t->server->env, "queryapi.small_pages", "fail"));
    index_create(t, project, "v", "at");
    index_create(t, project, "at", "v");
    pass(t, 15);
    index_create(t, project, "w", "v");
    pass(t, 15);
    const struct qry_progress *progress = &t->server->builds->progress;
    cr_assert(progress->indexes.count == 2 && progress->entities > 100);
    if (is_old)
        checkpoint_make_old(t);
    bed_restart(t);
    begin(t);
    while (!t->server->builds || t->server->builds->progress.entities == 0)
        ch_sleep_until(t->env, ch_in(t->env, 10 * CH_MS));
    bool shared = t->server->builds->progress.indexes.count == 2;
    pass(t, 100);
    cr_assert_eq(count(t, project, "C"), 3 * 300);
    return shared;
}

BED_TEST(a_checkpoint_holds_only_for_the_indexes_that_it_names)
{
    cr_assert(!restart_a_shared_walk(t, true, "before"));
    cr_assert(restart_a_shared_walk(t, false, "after"));
}
