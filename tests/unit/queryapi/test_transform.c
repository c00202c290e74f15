/* Transforms of arrays: which elements are the same. */
#include "entity/transform.h"

#include "entity/mask.h"
#include "sample.h"

static void becomes(const char *had, const char *transform, const char *wanted)
{
    qry_entity *entity = ENTITY(base_arena_printf(
        &arena, "{'key':{'path':[{'kind':'A','id':'1'}]},'properties':{'a':{'arrayValue':%s}}}",
        had));
    qry_transform *one = sample(&google__datastore__v1__property_transform__descriptor, transform);
    qry_value *result;
    struct qry_growth growth = { .arena = &arena };
    struct base_status status = qry_transform_apply(one, 0, entity, &growth, &result);
    qry_growth_end(&growth);
    cr_assert(!base_failed(status));
    struct base_buf out = { 0 };
    qry_value *want = VALUE_OF(base_arena_printf(&arena, "{'arrayValue':%s}", wanted));
    status = ch_proto_to_json(&entity->base, false, &out);
    cr_assert(!base_failed(status) &&
                  ch_proto_equal(&entity->properties[0]->value->base, &want->base),
              "%s by %s: %.*s", had, transform, BASE_FMT(base_buf_bytes(&out)));
    base_buf_free(&out);
}

#define MIXED                                                                                      \
    "{'values':[{'integerValue':'3'},{'doubleValue':'NaN'},{'nullValue':null},{'stringValue':'x'}" \
    ",{'doubleValue':0.5}]}"

/* Numbers are the same by what they are worth, not by their type; NaN is the same as NaN; text is
 * not the same as bytes; what is excluded from indexes is the same as what is not. */
Test(transform, append_missing_elements)
{
    becomes(MIXED,
            "{'property':'a','appendMissingElements':{'values':[{'doubleValue':3},{'doubleValue':'"
            "NaN'},{'nullValue':null},{'stringValue':'x','excludeFromIndexes':true},{'doubleValue':"
            "0.5}]}}",
            MIXED);
    becomes("{'values':[{'doubleValue':-0.0}]}",
            "{'property':'a','appendMissingElements':{'values':[{'integerValue':'0'},{'integerValue"
            "':'7'},{'doubleValue':7},{'blobValue':'eA=='},{'stringValue':'x'}]}}",
            "{'values':[{'doubleValue':-0.0},{'integerValue':'7'},{'blobValue':'eA=='},{'"
            "stringValue':'x'}]}");
    /* 2^53 + 1 has no double. */
    becomes("{'values':[{'integerValue':'9007199254740993'}]}",
            "{'property':'a','appendMissingElements':{'values':[{'doubleValue':9007199254740992}]}"
            "}",
            "{'values':[{'integerValue':'9007199254740993'},{'doubleValue':9007199254740992}]}");
}

Test(transform, remove_all_from_array)
{
    becomes("{'values':[{'integerValue':'3'},{'doubleValue':3},{'integerValue':'4'},{'integerValue'"
            ":'3'},{'doubleValue':'NaN'}]}",
            "{'property':'a','removeAllFromArray':{'values':[{'doubleValue':3},{'doubleValue':'NaN'"
            "}]}}",
            "{'values':[{'integerValue':'4'}]}");
}

/* Entities are the same when their properties are, in any order. */
Test(transform, entities_in_arrays)
{
    becomes("{'values':[{'entityValue':{'properties':{'a':{'integerValue':'1'},'b':{'doubleValue':2"
            "}}}},{'entityValue':{'properties':{'a':{'integerValue':'1'}}}}]}",
            "{'property':'a','removeAllFromArray':{'values':[{'entityValue':{'properties':{'b':{'"
            "integerValue':'2'},'a':{'doubleValue':1}}}}]}}",
            "{'values':[{'entityValue':{'properties':{'a':{'integerValue':'1'}}}}]}");
}

/* An entity in an array may have a key, and then that tells it from others. */
Test(transform, entities_with_keys_in_arrays)
{
    becomes("{'values':[{'entityValue':{'key':{'path':[{'kind':'A','id':'1'}]}}},"
            "{'entityValue':{'key':{'path':[{'kind':'A'}]}}}]}",
            "{'property':'a','removeAllFromArray':{'values':["
            "{'entityValue':{'key':{'path':[{'kind':'A','id':'1'}]}}}]}}",
            "{'values':[{'entityValue':{'key':{'path':[{'kind':'A'}]}}}]}");
}

/* The time that many elements take grows with their number, not with its square. */
Test(transform, many_elements, .timeout = 60)
{
    struct base_buf values = { 0 };
    for (int i = 0; i < 100000; i++)
        base_buf_printf(&values, "%s{'integerValue':'%d'}", i ? "," : "", i);
    base_buf_put_u8(&values, 0);
    const char *array = base_arena_printf(&arena, "{'values':[%s]}", (char *)values.data);
    base_buf_free(&values);
    becomes(array, base_arena_printf(&arena, "{'property':'a','appendMissingElements':%s}", array),
            array);
}

/* Each new property of a large entity must not copy the list of all others: a single request could
 * else take all of a server's memory. */
Test(transform, large_entities_grow_at_little_cost)
{
    enum { OLD = 50000 };
    struct base_buf json = { 0 }, paths = { 0 };
    base_buf_put_str(&json, "{'properties':{");
    for (int i = 0; i < OLD; i++)
        base_buf_printf(&json, "%s'o%d':{'nullValue':null}", i ? "," : "", i);
    base_buf_put(&json, "}}", 3);
    qry_entity *old = ENTITY((char *)json.data);
    base_buf_clear(&json);
    base_buf_put_str(&json, "{'properties':{");
    base_buf_put_str(&paths, "{'paths':[");
    for (int i = 0; i < QRY_MASK_PATHS_MAX; i++) {
        base_buf_printf(&json, "%s'n%d':{'nullValue':null}", i ? "," : "", i);
        base_buf_printf(&paths, "%s'n%d'", i ? "," : "", i);
    }
    base_buf_put(&json, "}}", 3);
    base_buf_put_str(&paths, ",'one.more'");
    base_buf_put(&paths, "]}", 3);
    qry_mask *mask = sample(&google__datastore__v1__property_mask__descriptor, (char *)paths.data);
    struct base_status status = qry_mask_check(mask);
    cr_assert(strstr(base_status_text(&status), "more than 1000 paths"));
    base_status_free(&status);
    mask->n_paths--;
    cr_assert(!base_failed(qry_mask_check(mask)));
    struct base_arena own = { 0 };
    qry_entity *merged;
    cr_assert(!base_failed(qry_mask_merge(mask, old, ENTITY((char *)json.data), &own, &merged)));
    cr_assert_eq(merged->n_properties, (size_t)OLD + QRY_MASK_PATHS_MAX);
    cr_assert_lt(own.bytes, 64u << 20);
    base_arena_free(&own);
    base_buf_free(&json);
    base_buf_free(&paths);
}
