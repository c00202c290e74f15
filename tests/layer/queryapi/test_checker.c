/* The checker finds each planted fault and nothing else, and a repair leaves exactly the rows that
 * commits would have written, also while clients write and indexes come and go. */
#include "bed.h"
#include "build/build.h"
#include "old_entities.h"
#include "queryapi/checker.h"
#include "queryapi/fill.h"
#include "queryapi/key_text.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "strata/queryapi/v1/indexes.strata.h"
#include "txlayer/generations.h"

#define MUTATE(what) "{'mode':'NON_TRANSACTIONAL','mutations':[{" what "}]}"
#define KEY \
    "{'partitionId':{'namespaceId':'n'},'path':[{'kind':'T','name':'t'},{'kind':'A','id':%d}]}"
#define USER                                                                                \
    "{'meaning':20,'entityValue':{'properties':{'email':{'stringValue':'a'},'auth_domain':" \
    "{'stringValue':'x'}}}}"
#define INDEX(ancestor, first, direction)                                                    \
    "- kind: A\n  ancestor: " ancestor "\n  properties:\n  - name: " first "\n  - name: w\n" \
    "    direction: " direction "\n"
#define BOTH INDEX("no", "v", "asc") INDEX("yes", "tags", "desc")

static struct qry_check_totals totals;
static const char *last_text;

static ch_time soon(struct bed *t)
{
    return ch_in(t->env, 60 * CH_S);
}

static CH_WAITS void put(struct bed *t, int id, int v)
{
    bed_call(t, COMMIT,
             MUTATE("'upsert':{'key':" KEY ",'properties':{'v':{'integerValue':%d},'w':{'keyValue':"
                    "{'path':[{'kind':'B','name':'b'}]}},'none':{'arrayValue':{}},'tags':{"
                    "'arrayValue':{'values':[{'stringValue':'a\\u0000'},{'doubleValue':%d},"
                    "{'geoPointValue':{}},{'booleanValue':true}]}}}}"),
             id, v, v);
}

static CH_WAITS uint64_t load(struct bed *t, const char *indexes)
{
    const char *yaml = base_arena_printf(&t->arena, "indexes:\n%s", indexes);
    Strata__Queryapi__V1__LoadReply *reply =
        bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    return reply->added[0]->id;
}

static CH_WAITS void fill(struct bed *t, int count)
{
    load(t, BOTH);
    for (int id = 1; id <= count; id++)
        put(t, id, id);
}

/* A NULL value deletes the row. */
static CH_WAITS void plant(struct bed *t, struct base_bytes row, const struct base_bytes *value)
{
    struct txn_write write = { { .key = row }, !value, value ? *value : BASE_BYTES_EMPTY };
    OK(qry_write(t->server, "p/", (struct txn_commit){ .writes = &write, .write_count = 1 },
                 soon(t)));
}

static CH_WAITS struct txn_page rows_of(struct bed *t, const char *from, const char *to)
{
    return bed_rows(t, t->server->txn, "p/", from, to);
}

static CH_WAITS void has_rows(struct bed *t, struct txn_page wanted)
{
    struct txn_page now = rows_of(t, "C", "Q");
    cr_assert_eq(now.count, wanted.count);
    for (size_t i = 0; i < now.count; i++)
        cr_assert(base_bytes_eq(now.rows[i].key, wanted.rows[i].key) &&
                  base_bytes_eq(now.rows[i].value, wanted.rows[i].value));
}

static struct base_bytes entity_row(struct bed *t, int id)
{
    qry_key *key;
    OK(qry_key_from_text(&t->arena, base_arena_printf(&t->arena, "T/t/A/%d", id), "n", &key));
    return qry_row_of(&t->arena, key).key;
}

static void on_finding(void *self, const struct qry_finding *finding)
{
    last_text = base_arena_strdup(&((struct bed *)self)->arena, finding->text);
}

static uint64_t rows_read;

static CH_WAITS struct base_status try_check(struct bed *t, bool repair)
{
    struct qry_run run = { { t->env, t->server->txn } };
    struct base_status status =
        qry_check_database(&(struct qry_check){ &run, "p/", repair, on_finding, t }, &totals);
    rows_read = run.done;
    return qry_run_end(&run, status);
}

static CH_WAITS uint64_t found(struct bed *t, bool repair)
{
    OK(try_check(t, repair));
    return totals.left + totals.repaired;
}

/* Each row in turn is taken away, and given another value. */
BED_TEST(every_index_row_is_checked)
{
    t->store.plain_answers = true;
    fill(t, 2);
    struct txn_page good = rows_of(t, "C", "Q");
    uint64_t gets = t->store.gets;
    cr_assert_eq(found(t, true), 0u);
    cr_assert(totals.entities == 2 && totals.index_rows == 2 * (1 + 7 + 1 + 8));
    cr_assert(rows_read == good.count && t->store.gets <= gets + 2, "one scan is enough");
    for (size_t i = 0; i < 2 * good.count; i++) {
        struct base_bytes row = good.rows[i / 2].key;
        if (row.data[0] == QRY_ROWS_ENTITY || row.data[0] == QRY_ROWS_META)
            continue;
        plant(t, row, i % 2 ? &BASE_BYTES_LIT("x") : NULL);
        cr_assert(found(t, false) == 1 && totals.left == 1);
        cr_assert_eq(totals.found[i % 2 ? QRY_FLAW_WRONG : QRY_FLAW_MISSING], 1u);
        cr_assert(strstr(last_text, "of entity T/t/A/") && strstr(last_text, " in namespace n"),
                  "%s", last_text);
        cr_assert(found(t, true) == 1 && totals.left == 0, "a check alone changes nothing");
        has_rows(t, good);
    }
}

BED_TEST(entities_that_were_lost_or_went_back)
{
    fill(t, 1);
    struct txn_page first = rows_of(t, "C", "Q"), old = rows_of(t, "E", "F");
    put(t, 1, 7);
    for (int id = 2; id <= 60; id++) { /* more rows than a batch */
        put(t, id, id);
        plant(t, entity_row(t, id), NULL);
    }
    plant(t, old.rows[0].key, &old.rows[0].value);
    found(t, true);
    cr_assert(totals.found[QRY_FLAW_MISSING] == 5 && totals.found[QRY_FLAW_WRONG] == 6);
    cr_assert(totals.found[QRY_FLAW_STRAY] >= 5 + 59 * 17 && totals.left == 0);
    has_rows(t, first);
}

/* The next index gets the lost one's id, and must not inherit its rows. */
BED_TEST(rows_of_a_lost_definition_are_stray)
{
    fill(t, 3);
    struct txn_page definitions = rows_of(t, "MX", "MY");
    plant(t, definitions.rows[1].key, NULL);
    cr_assert(found(t, true) == 3 * 8 && totals.found[QRY_FLAW_STRAY] == 3 * 8);
    cr_assert_str_eq(last_text, "a row of composite index 2");
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("C")), 3u);
    plant(t, definitions.rows[0].key, &BASE_BYTES_LIT("\xff"));
    cr_assert_neq(base_status_drop(try_check(t, true)), BASE_OK);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("C")), 3u);
}

BED_TEST(index_rows_that_are_cut_short_are_stray)
{
    fill(t, 1);
    struct txn_page good = rows_of(t, "C", "Q");
    for (const struct txn_row *row = good.rows; row < good.rows + good.count; row++)
        for (size_t len = 1; len < row->key.len && strchr("CKP", row->key.data[0]); len++)
            plant(t, base_bytes(row->key.data, len), &BASE_BYTES_EMPTY);
    size_t planted = rows_of(t, "C", "Q").count - good.count;
    cr_assert(found(t, true) == planted && totals.found[QRY_FLAW_STRAY] == planted);
    has_rows(t, good);
}

/* Its index rows stay, because they are all that is left of it. */
BED_TEST(an_entity_that_does_not_decode_is_named)
{
    static const char *const properties[] = { "{}", "{'keyValue':{'path':[{'kind':'K'}]}}",
                                              "{'arrayValue':{'values':[{}]}}" };
    fill(t, 2);
    struct txn_page entities = rows_of(t, "E", "F");
    struct base_bytes row = entities.rows[0].key, good = entities.rows[0].value;
    struct base_bytes bad[7] = { BASE_BYTES_EMPTY, base_bytes(good.data, good.len - 1),
                                 BASE_BYTES_LIT("\1\0\0"), entities.rows[1].value };
    for (size_t i = 0; i < 3; i++) {
        qry_commit_request *request = bed_request(
            t, COMMIT, MUTATE("'upsert':{'key':" KEY ",'properties':{'v':%s}}"), 1, properties[i]);
        bad[4 + i] = qry_stored_encode(0, request->mutations[0]->upsert, &t->arena);
    }
    for (size_t i = 0; i < 7; i++) {
        plant(t, row, &bad[i]);
        struct txn_page before = rows_of(t, "C", "Q");
        cr_assert(found(t, true) == 1 && totals.found[QRY_FLAW_ENTITY] == 1 && totals.left == 1);
        cr_assert_str_eq(last_text, "entity T/t/A/1 in namespace n");
        has_rows(t, before);
    }
    for (size_t bit = 0; bit < 8 * good.len; bit += 3) { /* no damage ends the checker */
        uint8_t *flipped = base_arena_memdup(&t->arena, good.data, good.len);
        flipped[bit / 8] ^= (uint8_t)(1 << bit % 8);
        plant(t, row, &(struct base_bytes){ flipped, good.len });
        found(t, false);
    }
}

BED_TEST(large_entities_are_read_a_few_at_a_time)
{
    char *text = base_arena_calloc(&t->arena, 900001, 1);
    memset(text, 'x', 900000);
    for (int id = 1; id <= 10; id++)
        bed_call(t, COMMIT,
                 MUTATE("'upsert':{'key':" KEY ",'properties':{'v':{'stringValue':'%s',"
                        "'excludeFromIndexes':true}}}"),
                 id, text);
    struct txn_page kinds = rows_of(t, "K", "L");
    for (size_t i = 0; i < kinds.count; i++)
        plant(t, kinds.rows[i].key, NULL);
    cr_assert(found(t, true) == 10 && found(t, false) == 0);
}

BED_TEST(the_rows_of_users_count_when_their_backfill_is_ready)
{
    old_entity_store(t, BELOW_LEVEL_4,
                     bed_request(t, COMMIT,
                                 MUTATE("'upsert':{'key':" KEY
                                        ",'properties':{'v':{'arrayValue':{'values':[" USER
                                        ",{'integerValue':1}]}}}}"),
                                 1));
    size_t before = rows_of(t, "P", "Q").count;
    cr_assert_eq(found(t, true), 0u);
    bed_call(t, RUN_QUERY,
             "{'query':{'kind':[{'name':'A'}],'filter':{'propertyFilter':{'property':"
             "{'name':'v'},'op':'EQUAL','value':" USER "}}}}");
    cr_assert_eq(found(t, false), 0u);
    struct txn_page rows = rows_of(t, "P", "Q");
    cr_assert_eq(rows.count, before + 1);
    for (size_t i = 0; i < rows.count; i++)
        plant(t, rows.rows[i].key, NULL);
    cr_assert(found(t, true) == rows.count && found(t, false) == 0);
}

/* The state of a build that has passed an entity, because that lacked its kind's row. */
BED_TEST(a_repair_makes_up_for_a_running_build)
{
    struct qry_request request = {
        .server = t->server, .arena = &t->arena, .database = "p/", .deadline = soon(t)
    };
    struct qry_index_property properties[] = { { BASE_BYTES_LIT("tags") },
                                               { BASE_BYTES_LIT("w") } };
    struct qry_index index = { 1, BASE_BYTES_LIT("A"), false, properties, 2 };
    put(t, 1, 1);
    put(t, 2, 2);
    OK(qry_definitions_store(&request, &(struct qry_definitions){ .read_at = t->store.last },
                             &index, 1));
    cr_assert_eq(found(t, true), 0u);
    plant(t, rows_of(t, "K", "L").rows[0].key, NULL);
    cr_assert_eq(found(t, true), 1u);
    cr_assert_eq(rows_of(t, "C", "D").count, 4u);
}

BED_TEST(an_unfinished_restore_is_skipped)
{
    fill(t, 1);
    plant(t, entity_row(t, 1), NULL);
    plant(t, BASE_BYTES_LIT("\0restoring"), &BASE_BYTES_LIT("the restore"));
    cr_assert(found(t, true) == 0 && totals.restoring);
}

/* ---- the end of a fill ---- */

static CH_WAITS void definitions_lose(struct bed *t)
{
    struct txn_page rows = rows_of(t, "MV", "MY");
    for (size_t i = 0; i < rows.count; i++)
        plant(t, rows.rows[i].key, NULL);
}

/* The rows of index 2 are left, so the new indexes get the ids 1 and 3. */
BED_TEST(a_new_index_inherits_no_rows)
{
    t->store.plain_answers = true;
    fill(t, 1);
    definitions_lose(t);
    plant(t, rows_of(t, "C", "D").rows[0].key, NULL);
    cr_assert_eq(load(t, BOTH), 1u);
    cr_assert(found(t, true) == 8 && totals.found[QRY_FLAW_STRAY] == 8);
    definitions_lose(t);
    ((struct qry_config *)t->server->config)->create_indexes = true;
    bed_call(t, RUN_QUERY, "{'gqlQuery':{'queryString':'SELECT * FROM A ORDER BY w, v'}}");
    cr_assert_eq(load(t, INDEX("no", "v", "desc")), 4u, "the query has taken 2");
}

static CH_WAITS struct base_status abandon(struct bed *t)
{
    struct qry_run run = { { t->env, t->server->txn }, .id = "repair-1" };
    return qry_run_end(&run, qry_fill_abandon(&run, "p/"));
}

BED_TEST(an_abandon_needs_space_only_for_missing_rows_and_passes_damaged_entities)
{
    fill(t, 2);
    definitions_lose(t);
    plant(t, rows_of(t, "K", "L").rows[0].key, NULL);
    plant(t, entity_row(t, 2), &BASE_BYTES_LIT("x"));
    plant(t, QRY_MARK_ROW, &BASE_BYTES_LIT("the restore"));
    t->store.full = true;
    FAILS_WITH(BASE_RESOURCE_EXHAUSTED, "free disk space and repeat", abandon(t));
    t->store.full = false;
    bed_fails(t, COMMIT, BASE_FAILED_PRECONDITION, "abandon has not finished",
              MUTATE("'delete':" KEY), 1);
    OK(abandon(t));
    cr_assert(found(t, false) == 1 && totals.found[QRY_FLAW_ENTITY] == 1);

    plant(t, entity_row(t, 2), NULL);
    plant(t, QRY_MARK_ROW, &BASE_BYTES_LIT("the restore"));
    t->store.full = true;
    OK(abandon(t));
    cr_assert(found(t, false) == 0 && !totals.restoring);
}

BED_TEST(a_database_stays_listed_for_builds_while_it_is_filled)
{
    plant(t, QRY_VERSION_ROW, &QRY_VERSION_FILLING);
    OK(qry_builds_note((struct qry_database){ t->env, t->server->txn, "p/", soon(t), &t->arena }));
    ch_sleep_until(t->env, soon(t));
    cr_assert_eq(double_count(&t->store, "builds", BASE_BYTES_LIT("p/")), 1u);
    plant(t, QRY_VERSION_ROW, &QRY_VERSION_PLAIN);
    ch_sleep_until(t->env, soon(t));
    cr_assert_eq(double_count(&t->store, "builds", BASE_BYTES_LIT("p/")), 0u);
}

static void delete_first_index(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    while (!double_count(&t->store, "p/", BASE_BYTES_LIT("MX\0")))
        ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
}

BED_TEST(a_load_fails_if_its_index_is_deleted_meanwhile)
{
    struct ch_gate gate;
    put(t, 1, 1);
    t->store.scan_us = 50000;
    ch_gate_init(&gate, t->env, "delete");
    OK(ch_gate_spawn(&gate, "delete", delete_first_index, t));
    bed_fails(t, LOAD_INDEXES, BASE_FAILED_PRECONDITION, "deleted during the build",
              "{'yaml':'%s'}", bed_base64(t, ch_data_str("indexes:\n" BOTH)));
    ch_gate_join_always(&gate);
}

/* ---- beside other work ---- */

enum { BUSY = 12 };
static bool stop;
static unsigned turns;

static void write_always(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    while (!stop) {
        int id = 1 + (int)ch_random_below(t->env, BUSY), v = (int)ch_random_below(t->env, 3);
        if (v)
            put(t, id, v);
        else
            bed_call(t, COMMIT, MUTATE("'delete':" KEY), id);
    }
}

static void build_always(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    for (; !stop; turns++) {
        uint64_t id = load(t, turns % 2 ? INDEX("no", "tags", "asc") : INDEX("yes", "v", "desc"));
        bed_call(t, DELETE_INDEX, "{'id':'%llu'}", (unsigned long long)id);
    }
}

static void replace_always(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    for (; !stop; turns++) {
        struct txn_commit commit = { .idempotency_id = qry_commit_id(t->env, &t->arena) };
        for (int id = 1; id <= 3; id++)
            put(t, id, id);
        OK(txn_replace(t->server->txn, "p/", &(struct txn_replacement){ .deleted = turns % 2 },
                       &commit, soon(t)));
    }
}

static CH_WAITS void begin(struct bed *t, struct ch_gather *all, void (*other)(void *))
{
    t->store.delay_us_max = 2000;
    t->store.looks_max = 100;
    ch_gather_init(all, "beside the checker");
    ch_gather_add(all, other, t);
}

BED_TEST(writes_and_builds_cause_no_finding)
{
    struct ch_gather all;
    fill(t, 40);
    begin(t, &all, build_always);
    ch_gather_add(&all, write_always, t);
    for (int checks = 0; turns < 10 || checks < 20; checks++)
        cr_assert_eq(found(t, true), 0u, "%s", last_text);
    stop = true;
    ch_gather_wait(&all);
}

BED_TEST(replacements_and_deletions_cause_no_finding)
{
    struct ch_gather all;
    begin(t, &all, replace_always);
    while (turns < 20)
        cr_assert_eq(found(t, true), 0u, "%s", last_text);
    stop = true;
    ch_gather_wait(&all);
}

/* The faults are in the entities that change, so a repair by the snapshot would make new ones. */
BED_TEST(a_repair_beside_writes_leaves_no_fault)
{
    struct ch_gather all;
    uint64_t repaired = 0;
    fill(t, BUSY);
    begin(t, &all, build_always);
    ch_gather_add(&all, write_always, t);
    for (int round = 0; round < 20; round++) {
        int id = 1 + round % BUSY;
        struct txn_page kinds = rows_of(t, "K", "L");
        plant(t, entity_row(t, id), NULL);
        for (size_t i = 0; i < kinds.count; i++)
            plant(t, kinds.rows[i].key, NULL);
        repaired += found(t, true);
        cr_assert_eq(totals.left, 0u);
        cr_assert_eq(found(t, false), 0u, "%s", last_text);
    }
    cr_assert(repaired > 100 && t->store.aborted > 0);
    stop = true;
    ch_gather_wait(&all);
}
