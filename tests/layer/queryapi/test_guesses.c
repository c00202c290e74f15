/* A commit that guesses its old entities must answer exactly as one that reads them, whatever
 * another queryserver has done meanwhile. */
#include "bed.h"

#define KEY "{'path':[{'kind':'A','id':'%d'}]}"
#define COMMIT_OF(verb)                                                \
    "{'mode':'NON_TRANSACTIONAL','mutations':[{'" verb "':{'key':" KEY \
    ",'properties':{'v':{'integerValue':'%d'}}}}]}"

static CH_WAITS const qry_mutation_result *put(struct bed *t, int id, int value)
{
    const qry_commit_reply *reply = bed_call(t, COMMIT, COMMIT_OF("upsert"), id, value);
    return reply->mutation_results[0];
}

/* The first server has written v = 1 to entity 1. */
static CH_WAITS void begin(struct bed *t)
{
    bed_second(t);
    put(t, 1, 0); /* A database's first commit outdates the cached definitions. */
    put(t, 1, 1);
}

/* A value of 0 deletes entity 1. */
static CH_WAITS void elsewhere(struct bed *t, int value)
{
    t->client = t->second;
    if (value)
        put(t, 1, value);
    else
        bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[{'delete':" KEY "}]}", 1);
    t->client = t->first;
}

static CH_WAITS size_t indexed(struct bed *t, int value)
{
    const qry_run_query_reply *reply = bed_call(
        t, RUN_QUERY,
        "{'gqlQuery':{'queryString':'SELECT __key__ FROM A WHERE v = %d','allowLiterals':true}}",
        value);
    return reply->batch->n_entity_results;
}

BED_TEST(known_and_new_entities_are_written_without_a_read)
{
    begin(t);
    uint64_t gets = t->store.entity_gets;
    const qry_mutation_result *created = put(t, 2, 5), *changed = put(t, 2, 6);
    put(t, 1, 6);
    cr_assert_eq(t->store.entity_gets, gets);
    cr_assert_eq(qry_time_us(changed->create_time), created->version);
    cr_assert_gt(changed->version, created->version);
    cr_assert_eq(indexed(t, 1) + indexed(t, 5), 0u);
    cr_assert_eq(indexed(t, 6), 2u);
}

BED_TEST(a_refusal_brings_the_current_entity)
{
    begin(t);
    elsewhere(t, 2);
    uint64_t gets = t->store.entity_gets, aborted = t->store.aborted;
    put(t, 1, 3);
    cr_assert_eq(t->store.entity_gets, gets);
    cr_assert_eq(t->store.aborted - aborted, 1u);
    cr_assert_eq(indexed(t, 1) + indexed(t, 2), 0u);
    cr_assert_eq(indexed(t, 3), 1u);
}

BED_TEST(a_write_that_equals_the_guess_is_not_lost)
{
    begin(t);
    elsewhere(t, 2);
    put(t, 1, 1);
    cr_assert_eq(indexed(t, 1), 1u);
    cr_assert_eq(indexed(t, 2), 0u);
}

BED_TEST(existence_is_never_guessed)
{
    begin(t);
    elsewhere(t, 0);
    bed_call(t, COMMIT, COMMIT_OF("insert"), 1, 4);
    elsewhere(t, 0);
    bed_fails(t, COMMIT, BASE_NOT_FOUND, "no entity", COMMIT_OF("update"), 1, 5);
    t->client = t->second;
    put(t, 7, 7);
    t->client = t->first;
    bed_fails(t, COMMIT, BASE_ALREADY_EXISTS, "exists", COMMIT_OF("insert"), 7, 8);
    cr_assert_eq(indexed(t, 4) + indexed(t, 5) + indexed(t, 8), 0u);
}

BED_TEST(a_guess_that_keeps_failing_is_rarely_tried)
{
    begin(t);
    uint64_t aborted = 0; /* of the first server's commits */
    for (int i = 1; i <= 100; i++) {
        elsewhere(t, 2 * i);
        uint64_t before = t->store.aborted;
        put(t, 1, 2 * i + 1);
        aborted += t->store.aborted - before;
    }
    cr_assert(aborted >= 4 && aborted <= 12, "%d", (int)aborted);
    for (int i = 0; i < 100; i++)
        put(t, 1, 1000 + i);
    uint64_t gets = t->store.entity_gets;
    put(t, 1, 1);
    put(t, 1, 2);
    cr_assert_eq(t->store.entity_gets, gets);
}

Test(guesses, the_oldest_rows_make_room)
{
    struct qry_guesses guesses = { .bytes_max = 2500 };
    struct base_arena arena = { 0 };
    static const uint8_t value[1000];
    const char *const keys[] = { "a", "b", "a", "c" };
    for (uint64_t i = 0; i < 4; i++)
        qry_guesses_keep(&guesses, "db", base_bytes_str(keys[i]),
                         &(struct txn_value){ true, base_bytes(value, sizeof(value)), i + 1 });
    cr_assert_leq(guesses.bytes, guesses.bytes_max);
    cr_assert_eq(qry_guesses_row(&guesses, "db", BASE_BYTES_LIT("a"), &arena).timestamp, 3u);
    cr_assert(!qry_guesses_row(&guesses, "db", BASE_BYTES_LIT("b"), &arena).found);
    cr_assert(!qry_guesses_row(&guesses, "other", BASE_BYTES_LIT("c"), &arena).found);
    qry_guesses_free(&guesses);
    base_arena_free(&arena);
}
