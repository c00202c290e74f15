/* A key's project and database are part of its value. That holds in entities that were stored below
 * feature level 8 and in copies of a database, and a query on an own key never waits for it. */
#include "build/backfill.h"
#include "chassis/fault.h"
#include "chassis/version.h"
#include "entity/rows.h"
#include "posts.h"
#include "queryapi/checker.h"
#include "queryapi/fill.h"
#include "server/lifecycle.h"

#define IN(project, database, id)                                             \
    "{'partitionId':{'projectId':'" project "','databaseId':'" database "'}," \
    "'path':[{'kind':'F','id':" #id "}]}"
#define KEY_VALUE(key) "{'keyValue':" key "}"
#define OWN(id) KEY_VALUE(IN("", "", id))
#define OF_D(id) KEY_VALUE(IN("p", "d", id))
#define OF_A(id) KEY_VALUE(IN("a", "", id))
#define INNER(key) "{'entityValue':{'key':" key "}}"
#define ARRAY(values) "{'arrayValue':{'values':[" values "]}}"
#define N(n) ",'n':{'integerValue':" #n "}"
#define KEY "{'path':[{'kind':'K','name':'%s'}]}"
#define MUTATE(what) "{'mode':'NON_TRANSACTIONAL','mutations':[{" what "}]}"
#define PUT MUTATE("'upsert':{'key':" KEY ",'properties':{%s}}")
#define GQL "{'gqlQuery':{'queryString':'SELECT %s','allowLiterals':true}%s}"
#define TO_OWN "* FROM K WHERE v = KEY(F, 1)"
#define TO_D "* FROM K WHERE v = KEY(DATABASE(\\u0027d\\u0027), F, 1)"
#define TO_A "* FROM K WHERE v = KEY(PROJECT(\\u0027a\\u0027), DATABASE(\\u0027\\u0027), F, 1)"
#define IN_D ",'databaseId':'d'"
#define V_AND_N "{kind: K, properties: [{name: v, direction: desc}, {name: n}]}"
#define FINDS(query, options, wanted)                            \
    do {                                                         \
        const char *found = names(t, query, options);            \
        cr_assert_str_eq(found, wanted, "%s: %s", query, found); \
    } while (0)

/* Only this process hears of the level, and it forgets it at a restart. */
static void level(struct ch_env *env, const char *level)
{
    ch_cell_level_learn(env, base_bytes_str(level));
}

static CH_WAITS void put(struct bed *t, const char *name, const char *properties)
{
    bed_call(t, COMMIT, PUT, name, properties);
}

static CH_WAITS const char *names(struct bed *t, const char *query, const char *options)
{
    const qry_batch *batch = posts_ask(t, query, options).reply->batch;
    const char *text = "";
    for (size_t i = 0; i < batch->n_entity_results; i++)
        text = TEXT("%s%.*s", text,
                    BASE_FMT(ch_bytes_of(batch->entity_results[i]->entity->key->path[0]->name)));
    return text;
}

/* The projects and databases of the projected values. */
static CH_WAITS const char *places(struct bed *t, const char *query)
{
    const qry_batch *batch = posts_ask(t, query, "").reply->batch;
    const char *text = "";
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const qry_value *value = batch->entity_results[i]->entity->properties[0]->value;
        const qry_partition *its = value->key_value->partition_id;
        text = TEXT("%s%.*s/%.*s ", text, BASE_FMT(ch_bytes_of(its->project_id)),
                    BASE_FMT(ch_bytes_of(its->database_id)));
    }
    return text;
}

static CH_WAITS void assert_sound(struct bed *t, const char *database)
{
    struct qry_run run = { .cluster = { .env = t->env, .txn = t->server->txn } };
    const struct qry_check check = { .run = &run, .database = database };
    struct qry_check_totals totals;
    OK(qry_run_end(&run, qry_check_database(&check, &totals)));
    cr_assert(totals.entities > 0 && totals.left == 0, "%s", database);
}

static CH_WAITS enum qry_foreign_form form_of(struct bed *t, const char *database)
{
    struct qry_definitions *all;
    OK(qry_definitions_read(t->server->txn, database, 0, CH_NEVER, &all));
    enum qry_foreign_form form = qry_foreign_form_of(all);
    qry_definitions_drop(all);
    return form;
}

static CH_WAITS void await_form(struct bed *t, const char *database, enum qry_foreign_form form)
{
    for (int steps = 0; form_of(t, database) != form; steps++) {
        cr_assert_lt(steps, 200);
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
    }
}

/* The entity "d" has an own key between two that name the database d. */
static CH_WAITS void put_all(struct bed *t)
{
    posts_begin(t, V_AND_N);
    put(t, "a", "'v':" OWN(1) N(1));
    put(t, "b", "'v':" OF_D(1) N(2));
    put(t, "c", "'v':" OF_A(1) N(3));
    put(t, "d", "'v':" ARRAY(OF_D(2) "," OWN(3) "," OF_D(3) "," OF_D(4)) N(4));
    put(t, "e", "'w':" INNER(IN("p", "d", 1)));
}

/* Begins the backfill of a database of level 7 by a filter on an own key, and lets it stall. */
static CH_WAITS void stall_backfill(struct bed *t)
{
    level(t->server->env, "8");
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    cr_assert_eq(names(t, TO_OWN, "")[0], 'a');
    await_form(t, "p/", QRY_FOREIGN_MIXED);
}

BED_TEST(filters_orders_and_projections_tell_databases_apart)
{
    put_all(t);
    cr_assert_eq(form_of(t, "p/"), QRY_FOREIGN_LONG);
    FINDS(TO_OWN, "", "a");
    FINDS(TO_D, READ_ONLY, "b");
    FINDS(TO_A, "", "c");
    FINDS("* FROM K WHERE v >= KEY(F, 1) AND v < KEY(F, 3)", "", "a");
    FINDS("* FROM K WHERE v != KEY(F, 1)", "", "dcb");
    FINDS("* FROM K ORDER BY v DESC, n", "", "dbca");
    FINDS("* FROM K WHERE w.__key__ = KEY(F, 1)", "", "");
    cr_assert_str_eq(places(t, "w.__key__ FROM K"), "p/d ");
    cr_assert_str_eq(places(t, "DISTINCT v FROM K"), "p/ p/ a/ p/d p/d p/d p/d ");
    cr_assert_str_eq(places(t, "v FROM K ORDER BY __key__"), "p/ p/d a/ p/ p/d p/d p/d ");
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "mismatched databases", GQL,
              "* FROM K WHERE __key__ HAS ANCESTOR KEY(DATABASE(\\u0027d\\u0027), F, 1)", "");
    assert_sound(t, "p/");
}

BED_TEST(array_transforms_tell_databases_apart)
{
    static const char *const pairs[][2] = {
        { OWN(1), OF_D(1) },
        { INNER(IN("", "", 1)), INNER(IN("a", "", 1)) },
        { INNER(IN("", "", 1)),
          INNER("{'partitionId':{'namespaceId':'n'},'path':[{'kind':'F','id':1}]}") },
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
        const char *own = pairs[i][0], *other = pairs[i][1];
        bed_call(t, COMMIT,
                 MUTATE("'upsert':{'key':" KEY ",'properties':{'v':" ARRAY(
                     "%s") "}},"
                           "'propertyTransforms':["
                           "{'property':'v','appendMissingElements':{'values':[%s,%s]}},"
                           "{'property':'v','removeAllFromArray':{'values':[%s]}}]"),
                 "a", own, other, other, own);
        const qry_entity *left =
            posts_ask(t, "* FROM K", "").reply->batch->entity_results[0]->entity;
        cr_assert_eq(left->properties[0]->value->array_value->n_values, 1, "%s", other);
    }
}

/* ---- the backfill ---- */

/* Release 1.5.0 may share the cluster, and knows no other rows. */
BED_TEST_AT(7, below_level_8_rows_and_filters_have_the_short_form)
{
    put_all(t);
    struct txn_page rows = bed_rows(t, t->server->txn, "p/", "P", "Q");
    for (size_t i = 0; i < rows.count; i++)
        cr_assert_eq(qry_foreign_key_of_row(rows.rows[i].key).len, 0);
    FINDS(TO_D, "", "abc");
    FINDS("* FROM K ORDER BY v DESC, n DESC", "", "dcba");
    cr_assert_eq(form_of(t, "p/"), QRY_FOREIGN_SHORT);
    assert_sound(t, "p/");
}

BED_TEST_AT(7, a_filter_on_a_foreign_key_waits_for_the_backfill)
{
    put_all(t);
    level(t->server->env, "8");
    const char *before = TEXT(",'readOptions':{'readTime':%s}",
                              bed_json(t, posts_ask(t, "* FROM K", "").reply->batch->read_time));
    FINDS(TO_D, READ_WRITE, "b");
    FINDS(TO_OWN, "", "a");
    FINDS("* FROM K ORDER BY v DESC, n", "", "dbca");
    FINDS("* FROM K WHERE w.__key__ = KEY(F, 1)", "", "");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "read_time", GQL, TO_D, before);
    cr_assert_eq(names(t, TO_OWN, before)[0], 'a');
    assert_sound(t, "p/");
}

BED_TEST_AT(7, own_filters_and_writes_go_on_during_the_backfill)
{
    put_all(t);
    stall_backfill(t);
    bed_fails(t, RUN_QUERY, BASE_DEADLINE_EXCEEDED, "keys of other databases", GQL, TO_D, "");
    put(t, "b", "'v':" OF_D(1) N(5));
    bed_call(t, COMMIT, MUTATE("'delete':" KEY), "c");
    FINDS(TO_OWN, "", "a");
    FINDS(TO_OWN, READ_ONLY, "a");
    FINDS(TO_OWN, READ_WRITE, "a");
    assert_sound(t, "p/");

    bed_restart(t); /* This server has not heard of the level. */
    put(t, "f", "'v':" OF_D(1));
    FINDS(TO_D, "", "bf");
    assert_sound(t, "p/");
}

/* The entities "b" and "d" keep the short form, and "c" and "f" get the long one. */
BED_TEST_AT(7, queries_that_read_entities_lose_none_during_the_backfill)
{
    put_all(t);
    stall_backfill(t);
    put(t, "c", "'v':" OF_A(1) N(6));
    put(t, "f", "'v':" ARRAY(OF_D(2) "," OWN(5)) N(7));
    FINDS("* FROM K ORDER BY v DESC", "", "fcdba");
    FINDS("* FROM K ORDER BY v DESC, n DESC", "", "fcdba");
    FINDS("* FROM K WHERE v < KEY(F, 3) OR v > KEY(F, 3) ORDER BY v DESC", "", "fcdba");
    FINDS("* FROM K WHERE (v < KEY(F, 4) AND n = 4) OR (v > KEY(F, 3) AND n = 7) ORDER BY v DESC",
          "", "fd");
}

/* The first entity's key is too long for the long form. The backfill still converts the others. */
BED_TEST_AT(7, an_entity_that_cannot_be_indexed_fails_only_filters_on_foreign_keys)
{
    const char *too_long = TEXT("'v':" KEY_VALUE(IN("%08192d", "", 1)), 0);
    const char *join = "* FROM L WHERE x = 1 AND y = 1 ORDER BY v";
    posts_begin(t, "{kind: L, properties: [{name: x}, {name: v}]}");
    put(t, "a", too_long);
    put(t, "b", "'v':" OWN(2));
    put(t, "z", "'v':" OF_D(2));
    bed_call(t, COMMIT,
             MUTATE("'upsert':{'key':{'path':[{'kind':'L','name':'l'}]},'properties':{'v':" OF_D(
                 1) ",'x':{'integerValue':1},'y':{'integerValue':1}}}"));
    level(t->server->env, "8");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "[K: \"a\"]", GQL, TO_D, "");
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "longer than", PUT, "c", too_long);
    FINDS("* FROM K WHERE v = KEY(F, 2)", "", "b");
    /* A new index gives the entity the long form in the older index too, or they would not join. */
    posts_begin(t, "{kind: L, properties: [{name: y}, {name: v}]}");
    FINDS(join, "", "l");
    put(t, "a", "'v':" OF_D(1));
    FINDS(TO_D, "", "a");
    assert_sound(t, "p/");
}

BED_TEST_AT(7, an_entity_can_be_deleted_although_no_commit_holds_its_rows_in_both_forms)
{
    enum { KEYS = 11000 };
    const char *name = TEXT("%01500d", 0);
    struct base_buf all = { 0 };
    for (int id = 1; id <= KEYS; id++)
        base_buf_printf(
            &all, "%s{'keyValue':{'partitionId':{'projectId':'a'},'path':[{'kind':'F','id':%d}]}}",
            id > 1 ? "," : "", id);
    posts_begin(t, V_AND_N);
    put(t, name, TEXT("'v':" ARRAY("%s"), base_buf_keep_str(&t->arena, &all)));
    level(t->server->env, "8");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "one commit can replace", GQL, TO_D, "");
    bed_call(t, COMMIT, MUTATE("'delete':" KEY), name);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("P")), 0);
}

/* ---- fills ---- */

/* Gives the fill its pages as a restore does. The level is that of t->env. */
static CH_WAITS void restore(struct bed *t, const char *database, enum qry_action action)
{
    struct qry_run run = { .cluster = { .env = t->env, .txn = t->server->txn }, .id = "1" };
    struct qry_fill fill = {
        .run = &run, .database = database, .action = action, .work.what = "a restore", .moves = true
    };
    const struct txn_scan all = { 0 };
    bool again;
    OK(qry_fill_begin(&fill));
    OK(qry_run_rows(&run, "p/", 0, all, (struct qry_stage){ qry_fill_page, &fill }, 1));
    OK(qry_fill_end_pages(&fill, &again));
    if (again)
        OK(qry_run_rows(&run, "p/", 0, all, (struct qry_stage){ qry_fill_reindex_page, &fill }, 1));
    OK(qry_run_end(&run, qry_fill_finish(&fill)));
}

static CH_WAITS void clone_into_d(struct bed *t, enum qry_action action)
{
    struct qry_run run = { .cluster = { .env = t->env, .txn = t->server->txn }, .id = "1" };
    struct qry_fill fill = {
        .run = &run, .database = "p/d", .action = action, .work.what = "a clone"
    };
    uint64_t at = 0;
    OK(qry_run_snapshot(&run, "p/", QRY_DO_CLONE, &at));
    OK(qry_fill_begin(&fill));
    OK(qry_run_end(&run, qry_fill_clone(&fill, 1)));
}

static CH_WAITS void check_and_delete_d(struct bed *t)
{
    cr_assert_eq(form_of(t, "p/d"), QRY_FOREIGN_LONG);
    assert_sound(t, "p/d");
    FINDS(TO_OWN, IN_D, "ab");
    FINDS(TO_OWN, IN_D ",'partitionId':{'projectId':'p'}", "ab");
    FINDS(TO_A, IN_D, "c");
    FINDS("v FROM K ORDER BY v DESC, n", IN_D, "cdddab");
    FINDS("* FROM K WHERE w.__key__ = KEY(F, 1)", IN_D, "e");
    bed_call(t, bed_method(qry_database_delete), "{'name':'projects/p/databases/d'}");
}

BED_TEST(a_clone_into_the_database_that_a_key_names_makes_it_an_own_key)
{
    static const enum qry_action actions[] = { QRY_DO_RESUME, QRY_DO_FILL, QRY_DO_CREATE,
                                               QRY_DO_REPLACE };
    put_all(t);
    for (size_t i = 0; i < sizeof(actions) / sizeof(*actions); i++) {
        clone_into_d(t, actions[i]);
        check_and_delete_d(t);
    }
}

BED_TEST(a_clone_of_the_api_does_so_too)
{
    put_all(t);
    bed_call(t, bed_method(qry_database_clone),
             "{'parent':'projects/p','databaseId':'d','pitrSnapshot':"
             "{'database':'projects/p/databases/(default)','snapshotTime':%s}}",
             bed_json(t, posts_ask(t, "* FROM K", "").reply->batch->read_time));
    await_form(t, "p/d", QRY_FOREIGN_LONG);
    check_and_delete_d(t);
}

BED_TEST_AT(7, a_clone_finishes_the_backfill_of_its_source)
{
    level(t->env, "8");
    put_all(t);
    stall_backfill(t);
    put(t, "b", "'v':" OF_D(1) N(5));
    clone_into_d(t, QRY_DO_CREATE);
    FINDS("* FROM K WHERE v = KEY(F, 1) AND n = 5", IN_D, "b");
    OK(ch_fault_set(t->server->env, "queryapi.build", "off"));
    await_form(t, "p/d", QRY_FOREIGN_LONG);
    check_and_delete_d(t);
}

BED_TEST_AT(7, an_old_backup_gets_its_backfill_without_a_query)
{
    put_all(t);
    level(t->server->env, "8");
    level(t->env, "8");
    restore(t, "p/old", QRY_DO_FILL);
    await_form(t, "p/old", QRY_FOREIGN_LONG);
    FINDS(TO_OWN, ",'databaseId':'old'", "a");
    assert_sound(t, "p/old");
}

BED_TEST_AT(7, a_restore_keeps_the_long_form_only_at_level_8)
{
    static const enum qry_action actions[] = { QRY_DO_FILL, QRY_DO_RESUME, QRY_DO_CREATE };
    level(t->server->env, "8");
    put_all(t);
    bed_restart(t);
    FINDS(TO_D, "", "b"); /* after it, the server runs */
    for (size_t i = 0; i < sizeof(actions) / sizeof(*actions); i++) {
        const char *database = TEXT("p/lower%zu", i);
        restore(t, database, actions[i]);
        cr_assert_eq(form_of(t, database), QRY_FOREIGN_SHORT);
        assert_sound(t, database);
    }
    level(t->env, "8");
    restore(t, "p/same", QRY_DO_FILL);
    FINDS(TO_OWN, ",'databaseId':'same'", "a");
    FINDS(TO_D, ",'databaseId':'same'", "b");
    assert_sound(t, "p/same");
}
