/* A cursor is a position, and holds in other queries with the same sort properties. test_model.c
 * tries that at random. Here are the refusals, the formats, and projections sorted by key. */
#include "bed.h"

/* What 1.1.0 issues after the second result of "SELECT * FROM A ORDER BY n". */
#define OLD_CURSOR "QwJEDWfCQ5f0gQECgAAAAAAAAAFBAAEBgAAAAAAAAAI="

static CH_WAITS void put(struct bed *t, int id, const char *properties)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A','id':"
             "'%d'}]},'properties':{%s}}}]}",
             id, properties);
}

/* The property `name`, with the numbers from 1 to `count`. */
static const char *array(struct bed *t, const char *name, int count)
{
    struct base_buf out = { 0 };
    base_buf_printf(&out, "'%s':{'arrayValue':{'values':[", name);
    for (int i = 1; i <= count; i++)
        base_buf_printf(&out, "%s{'integerValue':'%d'}", i > 1 ? "," : "", i);
    base_buf_put_str(&out, "]}}");
    return base_buf_keep_str(&t->arena, &out);
}

/* Entities 1 to 4, with n = 1, 1, 2, 2, with w = 4 to 1, and with m = [1, 2]. */
static CH_WAITS void fill(struct bed *t)
{
    for (int i = 1; i <= 4; i++)
        put(t, i,
            base_arena_printf(&t->arena, "'n':{'integerValue':'%d'},'w':{'integerValue':'%d'},%s",
                              (i + 1) / 2, 5 - i, array(t, "m", 2)));
}

static const char *request(struct bed *t, const char *name_space, const char *gql,
                           const char *cursor)
{
    const char *binding = base_arena_printf(&t->arena, "'c':{'cursor':'%s'}", cursor);
    return base_arena_printf(&t->arena,
                             "{'partitionId':{'namespaceId':'%s'},'gqlQuery':{'queryString':'%s',"
                             "'allowLiterals':true,'namedBindings':{%s}}}",
                             name_space, gql, *cursor ? binding : "");
}

static CH_WAITS const qry_batch *run(struct bed *t, const char *gql, const char *cursor)
{
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "%s", request(t, "", gql, cursor));
    return reply->batch;
}

static CH_WAITS const char *cursor_of(struct bed *t, const char *gql, const char *cursor)
{
    return bed_base64(t, run(t, gql, cursor)->end_cursor);
}

/* `expected` has the id of each result, and its projected values after colons. */
static CH_WAITS void finds(struct bed *t, const char *gql, const char *cursor, const char *expected)
{
    const qry_batch *batch = run(t, gql, cursor);
    struct base_buf out = { 0 };
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const qry_entity *entity = batch->entity_results[i]->entity;
        base_buf_printf(&out, "%s%d", i ? " " : "", (int)entity->key->path[0]->id);
        for (size_t k = 0; k < entity->n_properties; k++)
            if (entity->properties[k]->value->meaning == QRY_PROJECTED)
                base_buf_printf(&out, ":%d", (int)entity->properties[k]->value->integer_value);
    }
    const char *got = base_buf_keep_str(&t->arena, &out);
    cr_assert_str_eq(got, expected, "%s: %s", gql, got);
}

static CH_WAITS void refuses(struct bed *t, const char *name_space, const char *gql,
                             const char *cursor)
{
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "cursor does not match query", "%s",
              request(t, name_space, gql, cursor));
}

static CH_WAITS void load(struct bed *t, const char *properties)
{
    const char *yaml =
        base_arena_printf(&t->arena, "indexes: [{kind: A, properties: [%s]}]", properties);
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
}

BED_TEST(an_old_cursor_stays_valid)
{
    fill(t);
    cr_assert_str_neq(cursor_of(t, "SELECT * FROM A ORDER BY n LIMIT 2", ""), OLD_CURSOR);
    finds(t, "SELECT * FROM A ORDER BY n OFFSET @c", OLD_CURSOR, "3 4");
    finds(t, "SELECT * FROM A ORDER BY n LIMIT @c", OLD_CURSOR, "1 2");
    refuses(t, "", "SELECT * FROM A ORDER BY n DESC OFFSET @c", OLD_CURSOR);
}

BED_TEST(another_kind_namespace_or_sort_property_is_refused)
{
    fill(t);
    load(t, "{name: n}, {name: w}");
    const char *cursor = cursor_of(t, "SELECT * FROM A ORDER BY n LIMIT 2", "");
    refuses(t, "other", "SELECT * FROM A ORDER BY n OFFSET @c", cursor);
    refuses(t, "", "SELECT * FROM B ORDER BY n OFFSET @c", cursor);
    refuses(t, "", "SELECT * FROM A ORDER BY w OFFSET @c", cursor);
    refuses(t, "", "SELECT * FROM A ORDER BY w LIMIT @c", cursor);
    refuses(t, "", "SELECT * FROM A ORDER BY n, w OFFSET @c", cursor);
    refuses(t, "", "SELECT * FROM A OFFSET @c", cursor);
    /* The projection ordered these by w too, so the place is none among those by n and key. */
    refuses(t, "", "SELECT * FROM A ORDER BY n OFFSET @c",
            cursor_of(t, "SELECT w FROM A ORDER BY n LIMIT 1", ""));
}

/* The index would put entity 2 before entity 1. The pages go on in the order of the first. */
BED_TEST(a_projection_keeps_the_order_of_its_cursor)
{
    fill(t);
    load(t, "{name: n}, {name: w}");
    const char *cursor = cursor_of(t, "SELECT * FROM A ORDER BY n LIMIT 1", "");
    finds(t, "SELECT n FROM A ORDER BY n OFFSET @c", cursor, "2:1 3:2 4:2");
    finds(t, "SELECT w FROM A ORDER BY n OFFSET @c", cursor, "2:3 3:2 4:1");
    cursor = cursor_of(t, "SELECT w FROM A ORDER BY n LIMIT 2 OFFSET @c", cursor);
    finds(t, "SELECT w FROM A ORDER BY n OFFSET @c", cursor, "4:1");
    finds(t, "SELECT w FROM A ORDER BY n DESC OFFSET @c", cursor, "3:2 2:3 1:4");
}

/* A new index offers the projected property in the other direction. */
BED_TEST(directions_that_the_planner_chose_follow_the_cursor)
{
    fill(t);
    load(t, "{name: n}, {name: w, direction: desc}");
    const char *cursor = cursor_of(t, "SELECT w FROM A ORDER BY n LIMIT 3", "");
    load(t, "{name: n}, {name: w}");
    finds(t, "SELECT w FROM A ORDER BY n OFFSET @c", cursor, "4:1");
    finds(t, "SELECT w FROM A ORDER BY n DESC OFFSET @c", cursor, "3:2 2:3 1:4");
}

BED_TEST(a_sort_order_on_the_only_key_allows_an_inequality)
{
    fill(t);
    finds(t, "SELECT * FROM A WHERE __key__ = KEY(A, 3) AND n > 1 ORDER BY __key__", "", "3");
    finds(t, "SELECT w FROM A WHERE __key__ = KEY(A, 3) AND m > 0 ORDER BY __key__", "", "3:2");
    finds(t, "SELECT * FROM A WHERE __key__ = KEY(A, 2) AND n > 1 ORDER BY __key__", "", "");
}

BED_TEST(distinct_on_may_come_and_go)
{
    fill(t);
    finds(t, "SELECT DISTINCT n FROM A OFFSET @c", cursor_of(t, "SELECT n FROM A LIMIT 1", ""),
          "3:2");
    finds(t, "SELECT n FROM A OFFSET @c", cursor_of(t, "SELECT DISTINCT n FROM A LIMIT 1", ""),
          "2:1 3:2 4:2");
}

BED_TEST(a_cursor_inside_an_array_needs_the_same_projection)
{
    fill(t);
    finds(t, "SELECT m FROM A ORDER BY __key__, m DESC LIMIT 3", "", "1:2 1:1 2:2");
    const char *inside = cursor_of(t, "SELECT m FROM A ORDER BY __key__ LIMIT 5", "");
    const char *behind = cursor_of(t, "SELECT m FROM A ORDER BY __key__ LIMIT 6", "");
    finds(t, "SELECT m FROM A ORDER BY __key__ OFFSET @c", inside, "3:2 4:1 4:2");
    finds(t, "SELECT * FROM A OFFSET @c", inside, "4");
    refuses(t, "", "SELECT m, w FROM A ORDER BY __key__ OFFSET @c", inside);
    finds(t, "SELECT w, m FROM A ORDER BY __key__ OFFSET @c", behind, "4:1:1 4:2:1");
}

BED_TEST(a_projection_by_key_has_the_limit_of_an_index)
{
    put(t, 1,
        base_arena_printf(&t->arena, "%s,%s,%s", array(t, "a", 200), array(t, "b", 100),
                          array(t, "c", 101)));
    finds(t, "SELECT a, b FROM A ORDER BY __key__ OFFSET 19999", "", "1:200:100");
    finds(t, "SELECT a, c, none FROM A ORDER BY __key__", "", "");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "more than 20000 combinations", "%s",
              request(t, "", "SELECT a, c FROM A ORDER BY __key__", ""));
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "filters on __key__", "%s",
              request(t, "", "SELECT a FROM __kind__ ORDER BY __key__", ""));
}
