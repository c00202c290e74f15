/* The keys of entity values are indexed as `outer.__key__`, also in entities that were stored below
 * feature level 6, and no query answers from incomplete or stale rows. */
#include "bed.h"
#include "build/backfill.h"
#include "chassis/fault.h"
#include "old_entities.h"
#include "queryapi/checker.h"
#include "queryapi/fill.h"

#define WITH(path) "{'entityValue':{'key':{'path':[" path "]}}}"
#define TO(id) WITH("{'kind':'F','id':" #id "}")
#define ARRAY(values) "{'arrayValue':{'values':[" values "]}}"
#define MUTATE(what) "{'mode':'NON_TRANSACTIONAL','mutations':[{" what "}]}"
#define KEY "{'path':[{'kind':'K','name':'%s'}]}"
#define PUT MUTATE("'upsert':{'key':" KEY ",'properties':{%s}}")
#define GQL "{'gqlQuery':{'queryString':'%s','allowLiterals':true}%s}"
#define TO_1 "SELECT * FROM K WHERE v.__key__ = KEY(F, 1)"
#define TO_1_BY_N TO_1 " ORDER BY n DESC"
#define N(n) ",'n':{'integerValue':" #n "}"
#define READ_ONLY ",'readOptions':{'newTransaction':{'readOnly':{}}}"
#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
#define FINDS(query, options, wanted) cr_assert_str_eq(names(t, query, options), wanted)
#define REFUSES(query, options, text) \
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, text, GQL, query, options)

/* Returns the index updates. */
static CH_WAITS int put(struct bed *t, const char *name, const char *properties)
{
    return ((qry_commit_reply *)bed_call(t, COMMIT, PUT, name, properties))->index_updates;
}

static CH_WAITS void put_old(struct bed *t, const char *name, const char *properties)
{
    old_entity_store(t, BELOW_LEVEL_6, bed_request(t, COMMIT, PUT, name, properties));
}

static CH_WAITS void erase(struct bed *t, const char *name)
{
    bed_call(t, COMMIT, MUTATE("'delete':" KEY), name);
}

static CH_WAITS const qry_batch *run(struct bed *t, const char *query, const char *options)
{
    return ((Google__Datastore__V1__RunQueryResponse *)bed_call(t, RUN_QUERY, GQL, query, options))
        ->batch;
}

static CH_WAITS const char *names(struct bed *t, const char *query, const char *options)
{
    const qry_batch *batch = run(t, query, options);
    const char *text = "";
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const qry_key *key = batch->entity_results[i]->entity->key;
        text = TEXT("%s%.*s", text, BASE_FMT(ch_bytes_of(key->path[key->n_path - 1]->name)));
    }
    return text;
}

static CH_WAITS const char *as_of_now(struct bed *t)
{
    return TEXT(",'readOptions':{'readTime':%s}",
                bed_json(t, run(t, "SELECT * FROM K", "")->read_time));
}

static CH_WAITS void load_index(struct bed *t, const char *second)
{
    const char *yaml = TEXT("indexes:\n- kind: K\n  properties:\n  - name: v.__key__\n  - name: "
                            "%s\n    direction: desc\n",
                            second);
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
}

static size_t rows(struct bed *t, const char *prefix)
{
    return double_count(&t->store, "p/", base_bytes_str(prefix));
}

static CH_WAITS uint64_t repaired(struct bed *t)
{
    struct qry_run run = { { t->env, t->server->txn } };
    struct qry_check_totals totals;
    OK(qry_run_end(&run, qry_check_database(&(struct qry_check){ &run, "p/", true }, &totals)));
    cr_assert_eq(totals.left, 0);
    return totals.repaired;
}

/* -1: the backfill has not begun. */
static CH_WAITS int state(struct bed *t, const char *database)
{
    struct qry_definitions *all;
    OK(qry_definitions_read(t->server->txn, database, 0, CH_NEVER, &all));
    int state = all->inner_keys ? (int)all->inner_keys->state : -1;
    qry_definitions_drop(all);
    return state;
}

static CH_WAITS void plant(struct bed *t, struct txn_write write)
{
    OK(qry_write(t->server, "p/", (struct txn_commit){ .writes = &write, .write_count = 1 },
                 CH_NEVER));
}

static CH_WAITS void lose_first_row(struct bed *t, const char *from)
{
    struct txn_page page = bed_rows(t, t->server->txn, "p/", from, "");
    plant(t, (struct txn_write){ .key.key = page.rows[0].key, .is_delete = true });
}

/* An array of entity values with the ids from 1 on, or of these integers. */
static const char *many(struct bed *t, int count, bool keys)
{
    struct base_buf all = { 0 };
    for (int i = 1; i <= count; i++)
        base_buf_printf(&all, keys ? "%s" WITH("{'kind':'F','id':%d}") : "%s{'integerValue':%d}",
                        i > 1 ? "," : "", i);
    return TEXT(ARRAY("%s"), base_buf_keep_str(&t->arena, &all));
}

BED_TEST(an_inner_key_is_a_property_like_any_other)
{
    cr_assert_eq(put(t, "a", "'v':" TO(2) N(1)), 3);
    put(t, "b", "'v':" ARRAY(TO(3) "," TO(1) "," TO(1)) N(2));
    put(t, "c", "'v':" TO(1) N(3));
    put(t, "d", "'v':{'entityValue':{'properties':{'w':" TO(1) "}}}");
    FINDS(TO_1, "", "bc");
    FINDS("SELECT * FROM K WHERE v.w.__key__ = KEY(F, 1)", "", "d");
    FINDS("SELECT * FROM K WHERE `v.__key__` > KEY(F, 1)", "", "ab");
    FINDS("SELECT * FROM K ORDER BY v.__key__ DESC", "", "bac");
    FINDS("SELECT v.__key__ FROM K", "", "bcab");
    FINDS("SELECT v.__key__ FROM K ORDER BY __key__", "", "abbc");
    FINDS("SELECT DISTINCT v.__key__ FROM K", "", "bab");
    FINDS("SELECT * FROM __property__", "", "nv.__key__v.w.__key__");
    Google__Datastore__V1__RunQueryResponse *sorted =
        bed_call(t, bed_ad_hoc(RUN_QUERY), GQL, TO_1_BY_N, "");
    cr_assert_eq(sorted->batch->n_entity_results, 2);
    cr_assert_eq(put(t, "a", "'v':" TO(2) N(4)), 2, "the key's row stays");
    load_index(t, "n");
    FINDS(TO_1_BY_N, "", "cb");
    cr_assert_eq(repaired(t), 0);
}

BED_TEST(excluded_and_invalid_keys_have_no_rows)
{
    static const char *const values[] = {
        WITH(""),
        WITH("{'kind':'F'}"),
        WITH("{'kind':'F'},{'kind':'F','id':1}"),
        WITH("{'id':1}"),
        TO(0),
        "{'excludeFromIndexes':true,'entityValue':{'key':{'path':[{'kind':'F','id':1}]},'"
        "properties':{'w':" TO(1) "}}}",
    };
    for (size_t i = 0; i < sizeof(values) / sizeof(*values); i++) {
        put(t, "a", TEXT("'v':%s,'w':" TO(1), values[i]));
        cr_assert_eq(rows(t, "P"), 1, "%s", values[i]);
    }
}

BED_TEST(the_first_query_of_a_new_database_works_in_every_kind_of_read)
{
    FINDS(TO_1, "", "");
    cr_assert_eq(rows(t, ""), 0, "a query creates no database");
    put(t, "a", "'v':" TO(1));
    const char *before = as_of_now(t);
    put(t, "b", "'v':" TO(1));
    FINDS(TO_1, before, "a");
    FINDS(TO_1, READ_ONLY, "ab");
    FINDS(TO_1, before, "a");
}

static CH_WAITS void query_in_transaction(struct bed *t, bool conflict)
{
    put_old(t, "a", "'v':" TO(1));
    qry_lookup_reply *read =
        bed_call(t, LOOKUP, "{'keys':[" KEY "],'readOptions':{'newTransaction':{}}}", "a");
    const char *token = bed_base64(t, read->transaction);
    const char *options = TEXT(",'readOptions':{'transaction':'%s'}", token);
    if (conflict) {
        put(t, "a", "'v':" TO(2));
        bed_fails(t, RUN_QUERY, BASE_ABORTED, "", GQL, TO_1, options);
        return;
    }
    FINDS(TO_1, options, "a");
    bed_call(t, COMMIT, "{'transaction':'%s','mutations':[{'delete':" KEY "}]}", token, "a");
    cr_assert_eq(rows(t, "P"), 0);
}

BED_TEST(a_transaction_advances_past_the_backfill)
{
    query_in_transaction(t, false);
}

BED_TEST(a_transaction_does_not_advance_past_a_write_of_what_it_has_read)
{
    query_in_transaction(t, true);
}

BED_TEST(earlier_entities_get_their_rows_in_ready_indexes_too)
{
    load_index(t, "n");
    put_old(t, "a", "'v':" TO(1) N(1));
    put_old(t, "b", "'v':" TO(1) N(2));
    put_old(t, "c", "'v.__key__':{'integerValue':1},'v':" TO(1) N(3));
    cr_assert(rows(t, "P") == 4 && rows(t, "C") == 1 && repaired(t) == 0);
    put(t, "a", "'v':" TO(1) N(4));
    cr_assert_eq(repaired(t), 0);
    const char *before = as_of_now(t);
    bed_fails(t, RUN_QUERY, BASE_ABORTED, "begin it again", GQL, TO_1, READ_ONLY);
    REFUSES(TO_1, before, "read_time");
    FINDS(TO_1_BY_N, "", "acb");
    FINDS("SELECT * FROM K ORDER BY v.__key__ DESC", "", "cba");
    const char *after = as_of_now(t);
    load_index(t, "m");

    bed_restart(t);
    put(t, "d", "'v':" TO(1) N(5));
    lose_first_row(t, "C");
    lose_first_row(t, "C");
    cr_assert_eq(repaired(t), 2);
    FINDS(TO_1_BY_N, "", "dacb");
    FINDS(TO_1_BY_N, after, "acb");
}

/* Statistics start it, and the next server finishes it. */
BED_TEST(writes_and_checks_go_on_during_the_backfill)
{
    enum { ENTITIES = 40 };
    int steps = 0;
    load_index(t, "n");
    for (int i = 0; i < ENTITIES; i++)
        put_old(t, TEXT("%d", i), "'v':" ARRAY(TO(1) "," TO(2)) N(1));
    t->store.looks_max = 1;
    t->store.scan_us = 100000;
    while (state(t, "p/") < 0) {
        cr_assert_lt(steps++, 1000);
        ch_sleep_until(t->env, ch_in(t->env, CH_S));
    }
    t->store.down = "down"; /* or the double would serve the dying server */
    bed_restart(t);
    t->store.down = NULL;
    for (steps = 0; state(t, "p/") == QRY_INDEX_BUILDING; steps++) {
        put(t, TEXT("%d", steps * 7 % ENTITIES), TEXT("'v':%s" N(1), many(t, 1 + steps % 3, true)));
        if (steps == 5)
            cr_assert_eq(repaired(t), 0);
    }
    t->store.looks_max = t->store.scan_us = 0;
    cr_assert_gt(steps, 5, "%d", steps);
    cr_assert_eq(repaired(t), 0);
    cr_assert_eq(run(t, TO_1_BY_N, "")->n_entity_results, ENTITIES);
}

BED_TEST(the_backfill_pauses_for_a_new_index_and_keeps_its_place)
{
    t->store.plain_answers = true;
    enum { ENTITIES = 200 };
    for (int i = 0; i < ENTITIES; i++)
        put_old(t, TEXT("%d", i), "'v':" TO(1));
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    OK(ch_fault_set(t->server->env, "queryapi.small_pages", "fail"));
    t->store.scan_us = 2000000;
    bed_fails(t, RUN_QUERY, BASE_DEADLINE_EXCEEDED, "", GQL, TO_1, "");
    bed_call(
        t, LOAD_INDEXES, "{'yaml':'%s'}",
        bed_base64(t, ch_data_str("indexes: [{kind: L, properties: [{name: a}, {name: b}]}]")));
    cr_assert_eq(state(t, "p/"), QRY_INDEX_BUILDING);
    t->store.scan_us = 0;
    t->store.looks_max = 3; /* so the search for stale rows takes several steps */
    size_t left = ENTITIES - rows(t, "P");
    uint64_t commits = t->store.commits_done;
    cr_assert_eq(run(t, TO_1, "")->n_entity_results, ENTITIES);
    cr_assert_lt(t->store.commits_done - commits, left / 3 + 8);
}

BED_TEST(a_query_that_joins_the_wait_does_not_overwrite_the_checkpoint)
{
    put_old(t, "a", "'v':" TO(1));
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    struct txn_page notes[2];
    for (int i = 0; i < 2; i++) {
        bed_fails(t, RUN_QUERY, BASE_DEADLINE_EXCEEDED, "", GQL, TO_1, "");
        notes[i] = bed_rows(t, t->server->txn, "builds", "p", "");
        cr_assert_eq(notes[i].count, 1);
    }
    cr_assert_eq(notes[0].rows->timestamp, notes[1].rows->timestamp);
}

/* ---- limits ---- */

BED_TEST(inner_keys_count_towards_no_limit)
{
    load_index(t, "n");
    put(t, "a",
        TEXT("'w':%s,'v':%s" N(1), many(t, QRY_ENTRIES_MAX - 1, false),
             many(t, QRY_ENTRIES_MAX + 1, true)));
    FINDS(TO_1_BY_N, "", "a");
    erase(t, "a");
    cr_assert(rows(t, "P") == 0 && rows(t, "C") == 0);
}

BED_TEST(a_query_names_the_entity_whose_keys_have_no_rows)
{
    const char *name = TEXT("%01500d", 0), *element = TEXT("{'kind':'%s','name':'%s'}", name, name);
    const char *values[] = { TEXT(WITH("%s,%s"), element, element), many(t, 2080, true),
                             many(t, 3000, true) };
    put(t, "b", "'v':" TO(1));
    for (size_t i = 0; i < 3; i++) {
        put(t, "a",
            TEXT("'v':" TO(1) ",'%s':{'entityValue':{'properties':{'%s':%s}}}", name, name,
                 values[i]));
        REFUSES(TO_1, "", "[K: \"a\"]");
        FINDS("SELECT * FROM L ORDER BY v.__key__", "", "");
        FINDS("SELECT * FROM __property__", "", "v.__key__");
        cr_assert_eq(repaired(t), 0);
        put(t, "a", "'v':" TO(1));
        FINDS(TO_1, "", "ab");
    }
}

BED_TEST(an_earlier_entity_that_explodes_in_a_ready_index_stays_writable)
{
    const char *square = TEXT("'v':%s,'n':%s", many(t, 2000, true), many(t, 2000, false));
    load_index(t, "n");
    put_old(t, "a", square);
    REFUSES(TO_1, "", "[K: \"a\"]");
    put(t, "a", TEXT("%s,'w':" TO(1), square));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "composite", PUT, "b", square);
    erase(t, "a");
    put(t, "b", "'v':" TO(1) N(1));
    FINDS(TO_1_BY_N, "", "b");
    cr_assert_eq(repaired(t), 0);
}

/* ---- fills ---- */

/* Returns the state of the copy's backfill. */
static CH_WAITS int copy(struct bed *t, const char *id, enum qry_action action)
{
    struct qry_run run = { { t->env, t->server->txn }, .id = "1" };
    struct qry_fill fill = { &run, TEXT("p/%s", id), action, { "a clone" } };
    uint64_t at = 0;
    OK(qry_run_snapshot(&run, "p/", QRY_DO_CLONE, &at));
    OK(qry_fill_begin(&fill));
    OK(qry_run_end(&run, qry_fill_clone(&fill, 1)));
    int after = state(t, fill.database);
    FINDS(TO_1_BY_N, TEXT(",'databaseId':'%s'", id), "a");
    return after;
}

BED_TEST(a_copy_needs_a_backfill_unless_it_is_complete)
{
    load_index(t, "n");
    put_old(t, "a", "'v':" TO(1) N(1));
    cr_assert_eq(copy(t, "early", QRY_DO_FILL), -1);
    FINDS(TO_1, "", "a");
    cr_assert_eq(copy(t, "filled", QRY_DO_FILL), QRY_INDEX_READY);
    cr_assert_eq(copy(t, "staged", QRY_DO_CREATE), QRY_INDEX_READY);
    cr_assert_eq(copy(t, "resumed", QRY_DO_RESUME), -1);
}

/* Release 1.3.0 restores the database, and deletes an entity. */
BED_TEST(the_backfill_deletes_stale_rows_and_skips_other_properties)
{
    load_index(t, "w.__key__");
    put(t, "a", "'v':" TO(1) ",'w':" TO(1));
    put(t, "b", TEXT("'v':" TO(1) ",'w':" TO(1) ",'n':%s", many(t, 5000, false)));
    FINDS(TO_1, "", "ab");
    plant(t, (struct txn_write){ .key.key = QRY_VERSION_ROW, .value = QRY_VERSION_PLAIN });
    lose_first_row(t, "E");
    lose_first_row(t, "K");
    REFUSES(TO_1, as_of_now(t), "read_time");
    uint64_t before = t->store.bulk_rows;
    FINDS(TO_1, "", "b");
    cr_assert_lt(t->store.bulk_rows - before, 1000);
    cr_assert(rows(t, "C") == 1 && repaired(t) == 0);
}
