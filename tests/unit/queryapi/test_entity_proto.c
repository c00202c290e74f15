/* Entities in the form that exports have: what is written comes back the same, what App Engine has
 * written is understood, and bad bytes are refused. */
#include "transfer/entity_proto.h"

#include "sample.h"

#define AT "'partitionId':{'projectId':'p','databaseId':'d','namespaceId':'n'}"
#define KEY "'key':{" AT ",'path':[{'kind':'A','name':'x'},{'kind':'B','id':'7'}]}"

static const char *json_of(const void *message)
{
    struct base_buf out = { 0 };
    struct base_status status = ch_proto_to_json(message, false, &out);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    return base_bytes_cstr(&arena, base_buf_bytes(&out));
}

static struct base_bytes written(const qry_entity *entity)
{
    struct base_buf out = { 0 };
    qry_entity_proto_put(&out, entity);
    return base_buf_keep(&arena, &out);
}

static qry_entity *taken(struct base_bytes bytes)
{
    qry_entity *entity;
    struct base_status status = qry_entity_proto_take(bytes, &arena, &entity);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    return entity;
}

/* Every type of value comes back as it was, alone, in an array, in an entity, and not indexed. */
Test(entity_proto, every_value_comes_back)
{
    static const char *const values[] = {
        "'nullValue':null",
        "'booleanValue':true",
        "'booleanValue':false",
        "'integerValue':'0'",
        "'integerValue':'-9223372036854775808'",
        "'doubleValue':0.1",
        "'doubleValue':-0.0",
        "'doubleValue':'NaN'",
        "'doubleValue':'-Infinity'",
        "'timestampValue':'2024-02-29T12:00:00.000001Z'",
        "'timestampValue':'1969-12-31T23:59:59.999999Z'",
        "'timestampValue':'0001-01-01T00:00:00Z'",
        "'stringValue':''",
        "'stringValue':'Z\xc3\xbcrich'",
        "'stringValue':'long','meaning':15",
        "'blobValue':'AP8='",
        "'blobValue':''",
        "'blobValue':'eJw=','meaning':22",
        "'geoPointValue':{'latitude':46.9,'longitude':-7.4}",
        "'keyValue':{" AT ",'path':[{'kind':'C','id':'-5'}]}",
        "'keyValue':{'partitionId':{'projectId':'other'},'path':[{'kind':'C','name':'y'}]}",
        "'entityValue':{'properties':{'a':{'entityValue':{" KEY "}}}}",
        "'entityValue':{'key':{'path':[{'kind':'Incomplete'}]}}",
    };
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        const char *v = values[i];
        qry_entity *entity = ENTITY(base_arena_printf(
            &arena,
            "{" KEY ",'properties':{'a':{%s},'b':{%s,'excludeFromIndexes':true},'c':{'arrayValue':"
            "{'values':[{%s},{%s,'excludeFromIndexes':true},{%s}]}},'d':{'entityValue':"
            "{'properties':{'e':{%s}}}}}}",
            v, v, v, v, v, v));
        qry_entity *again = taken(written(entity));
        cr_assert(ch_proto_equal(&entity->base, &again->base), "%s\n%s", json_of(entity),
                  json_of(again));
    }
}

/* An array without values is not the same as none. One that holds a vector keeps its mark. */
Test(entity_proto, arrays)
{
    qry_entity *entity = ENTITY(
        "{" KEY ",'properties':{'empty':{'arrayValue':{}},'one':{'arrayValue':{'values':"
        "[{'nullValue':null}]}},'v':{'arrayValue':{'values':[{'doubleValue':1,"
        "'excludeFromIndexes':true},{'doubleValue':2}]},'meaning':31},'w':{'arrayValue':{'values':"
        "[{'doubleValue':1},{'doubleValue':2}]},'meaning':31,'excludeFromIndexes':true}}}");
    qry_entity *again = taken(written(entity));
    cr_assert(ch_proto_equal(&entity->base, &again->base), "%s", json_of(again));
}

/* An array and its elements each keep their own meaning. NDB marks a compressed list as a whole. */
Test(entity_proto, meanings_of_arrays)
{
    static const char *const elements[] = { "", "{'blobValue':'eJw='},{'blobValue':'eJw='}",
                                            "{'doubleValue':1,'meaning':31}",
                                            "{'doubleValue':1},{'integerValue':'2','meaning':13}" };
    static const int meanings[] = { 0, 15, 22, 24, 31, -1 };
    for (size_t i = 0; i < sizeof(elements) / sizeof(elements[0]); i++)
        for (size_t k = 0; k < sizeof(meanings) / sizeof(meanings[0]); k++) {
            qry_entity *entity = ENTITY(base_arena_printf(
                &arena, "{" KEY ",'properties':{'a':{'arrayValue':{'values':[%s]},'meaning':%d}}}",
                elements[i], meanings[k]));
            qry_entity *again = taken(written(entity));
            cr_assert(ch_proto_equal(&entity->base, &again->base), "%s\n%s", json_of(entity),
                      json_of(again));
        }
}

/* Bytes as App Engine writes them. */
static const char app_engine[] =
    /* key: s~atlas, Country CH, City 5, in the namespace "old" */
    "\x6a\x2a\x6a\x07\x73\x7e\x61\x74\x6c\x61\x73\x72\x19\x0b\x12\x07\x43\x6f\x75\x6e"
    "\x74\x72\x79\x22\x02\x43\x48\x0c\x0b\x12\x04\x43\x69\x74\x79\x18\x05\x0c\xa2\x01"
    "\x03\x6f\x6c\x64"
    /* name: text */
    "\x72\x10\x1a\x04\x6e\x61\x6d\x65\x20\x00\x2a\x06\x1a\x04\x42\x65\x72\x6e"
    /* founded: a time */
    "\x72\x1a\x08\x07\x1a\x07\x66\x6f\x75\x6e\x64\x65\x64\x20\x00\x2a\x0b\x08\x80\x80"
    "\x99\xc2\xe3\xf4\xa9\xd4\xff\x01"
    /* size: a number */
    "\x72\x0e\x1a\x04\x73\x69\x7a\x65\x20\x00\x2a\x04\x08\xfb\x95\x08"
    /* tags: two values */
    "\x72\x0d\x1a\x04\x74\x61\x67\x73\x20\x01\x2a\x03\x1a\x01\x61\x72\x0d\x1a\x04\x74"
    "\x61\x67\x73\x20\x01\x2a\x03\x1a\x01\x62"
    /* none: an empty list */
    "\x72\x0c\x08\x18\x1a\x04\x6e\x6f\x6e\x65\x20\x00\x2a\x00"
    /* at: a point */
    "\x72\x1e\x08\x09\x1a\x02\x61\x74\x20\x00\x2a\x14\x2b\x31\x00\x00\x00\x00\x00\x40"
    "\x47\x40\x39\x00\x00\x00\x00\x00\x00\x1d\x40\x2c"
    /* mayor: a key */
    "\x72\x29\x1a\x05\x6d\x61\x79\x6f\x72\x20\x00\x2a\x1e\x63\x6a\x07\x73\x7e\x61\x74"
    "\x6c\x61\x73\x73\x7a\x06\x50\x65\x72\x73\x6f\x6e\x80\x01\x09\x74\xa2\x01\x03\x6f"
    "\x6c\x64\x64"
    /* by: a user */
    "\x72\x20\x1a\x02\x62\x79\x20\x00\x2a\x18\x43\x4a\x06\x61\x40\x62\x2e\x63\x68\x52"
    "\x04\x62\x2e\x63\x68\x90\x01\x00\x9a\x01\x02\x37\x37\x44"
    /* note: long text, not indexed */
    "\x7a\x12\x08\x0f\x1a\x04\x6e\x6f\x74\x65\x20\x00\x2a\x06\x1a\x04\x6c\x6f\x6e\x67"
    /* flag: bytes, not indexed */
    "\x7a\x10\x08\x0e\x1a\x04\x66\x6c\x61\x67\x20\x00\x2a\x04\x1a\x02\xff\x00"
    /* zip: compressed */
    "\x7a\x15\x08\x0e\x12\x04\x5a\x4c\x49\x42\x1a\x03\x7a\x69\x70\x20\x00\x2a\x04\x1a"
    "\x02\x78\x9c"
    /* area: an entity */
    "\x7a\x24\x08\x13\x1a\x04\x61\x72\x65\x61\x20\x00\x2a\x18\x1a\x16\x6a\x00\x72\x12"
    "\x1a\x03\x6b\x6d\x32\x20\x00\x2a\x09\x21\x00\x00\x00\x00\x00\xc0\x49\x40"
    /* gone: nothing */
    "\x72\x0a\x1a\x04\x67\x6f\x6e\x65\x20\x00\x2a\x00"
    /* entity group */
    "\x82\x01\x0f\x0b\x12\x07\x43\x6f\x75\x6e\x74\x72\x79\x22\x02\x43\x48\x0c";

Test(entity_proto, of_app_engine)
{
    qry_entity *wanted = ENTITY(
        "{'key':{'partitionId':{'projectId':'atlas','namespaceId':'old'},'path':[{'kind':'Country',"
        "'name':'CH'},{'kind':'City','id':'5'}]},'properties':{"
        "'name':{'stringValue':'Bern'},'founded':{'timestampValue':'1190-12-02T00:00:00Z'},"
        "'size':{'integerValue':'133883'},"
        "'tags':{'arrayValue':{'values':[{'stringValue':'a'},{'stringValue':'b'}]}},"
        "'none':{'arrayValue':{}},'at':{'geoPointValue':{'latitude':46.5,'longitude':7.25}},"
        "'mayor':{'keyValue':{'partitionId':{'projectId':'atlas','namespaceId':'old'},"
        "'path':[{'kind':'Person','id':'9'}]}},"
        "'by':{'entityValue':{'properties':{'email':{'stringValue':'a@b.ch'},"
        "'auth_domain':{'stringValue':'b.ch'},'user_id':{'stringValue':'77'}}},'meaning':20},"
        "'note':{'stringValue':'long','meaning':15,'excludeFromIndexes':true},"
        "'flag':{'blobValue':'/wA=','excludeFromIndexes':true},"
        "'zip':{'blobValue':'eJw=','meaning':22,'excludeFromIndexes':true},"
        "'area':{'entityValue':{'properties':{'km2':{'doubleValue':51.5}}},"
        "'excludeFromIndexes':true},'gone':{'nullValue':null}}}");
    qry_entity *entity = taken(base_bytes(app_engine, sizeof(app_engine) - 1));
    cr_assert(ch_proto_equal(&entity->base, &wanted->base), "%s\n%s", json_of(entity),
              json_of(wanted));
    entity = taken(written(entity));
    cr_assert(ch_proto_equal(&entity->base, &wanted->base), "%s", json_of(entity));
}

/* Cut anywhere, or with any bit changed, bytes are refused or mean something, and the something can
 * be written. */
Test(entity_proto, damaged_bytes)
{
    size_t refused = 0;
    for (size_t i = 0; i < (sizeof(app_engine) - 1) * 9; i++) {
        size_t at = i / 9, len = i % 9 == 8 ? at : sizeof(app_engine) - 1;
        uint8_t *bytes = malloc(len + 1); /* as long as it says: a sanitizer sees reads behind it */
        qry_entity *entity;
        memcpy(bytes, app_engine, len);
        if (i % 9 < 8)
            bytes[at] ^= (uint8_t)(1 << i % 9);
        struct base_status status = qry_entity_proto_take(base_bytes(bytes, len), &arena, &entity);
        if (base_failed(status))
            cr_assert(status.code == BASE_INVALID_ARGUMENT && ++refused);
        else
            taken(written(entity));
        base_status_free(&status);
        free(bytes);
    }
    cr_assert(refused > 500);
}

/* Entities in entities end at the depth that the API allows. */
Test(entity_proto, nesting_ends)
{
    qry_entity *entity = ENTITY("{" KEY "}");
    for (int depth = 1; depth <= 100; depth++) {
        qry_entity *outer = ENTITY("{" KEY ",'properties':{'a':{'entityValue':{}}}}"), *again;
        outer->properties[0]->value->entity_value = entity;
        entity = outer;
        struct base_status status = qry_entity_proto_take(written(entity), &arena, &again);
        cr_assert(base_failed(status) == (depth > QRY_NESTING_MAX), "%d", depth);
        if (base_failed(status))
            cr_assert(strstr(base_status_text(&status), "nested too deep"));
        base_status_free(&status);
    }
}

/* An entity that moves takes along the keys that name its old place, and no others. */
Test(entity_proto, moves)
{
    static const char form[] =
        "{'key':{'partitionId':{%s,'namespaceId':'n'},'path':[{'kind':'A','id':'1'}]},"
        "'properties':{'a':{'arrayValue':{'values':[{'keyValue':{'partitionId':{%s},'path':"
        "[{'kind':'A','id':'2'}]}}]}},'b':{'entityValue':{'properties':{'c':{'keyValue':"
        "{'partitionId':{'projectId':'else'},'path':[{'kind':'A','id':'3'}]}}}}}}}";
    static const struct qry_scope scope = { { (const uint8_t *)"new", 3 },
                                            { (const uint8_t *)"base", 4 } };
    const char *old = "'projectId':'old'", *new = "'projectId':'new','databaseId':'base'";
    qry_entity *entity = ENTITY(base_arena_printf(&arena, form, old, old));
    qry_entity *wanted = ENTITY(base_arena_printf(&arena, form, new, new));
    qry_entity_move(entity, &scope);
    cr_assert(ch_proto_equal(&entity->base, &wanted->base), "%s", json_of(entity));
}
