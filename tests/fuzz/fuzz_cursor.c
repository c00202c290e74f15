/* Damaged cursors: they are refused, or are another place in the same query's results. */
#include "entity/rows.h"
#include "../unit/queryapi/old_cursor.h"
#include "plans.h"

static const char *const queries[] = {
    "{}",
    "{\"kind\":[{\"name\":\"K\"}],\"order\":[{\"property\":{\"name\":\"__key__\"}}],"
    "\"projection\":[{\"property\":{\"name\":\"b\"}},{\"property\":{\"name\":\"a\"}}]}",
    "{\"kind\":[{\"name\":\"K\"}]}",
    "{\"kind\":[{\"name\":\"K\"}],\"order\":[{\"property\":{\"name\":\"__key__\"},\"direction\":"
    "\"DESCENDING\"}]}",
    "{\"kind\":[{\"name\":\"K\"}],\"order\":[{\"property\":{\"name\":\"a\"},\"direction\":"
    "\"DESCENDING\"}]}",
    "{\"kind\":[{\"name\":\"K\"}],\"order\":[{\"property\":{\"name\":\"a\"}},{\"property\":{"
    "\"name\":\"b\"}}]}",
    "{\"kind\":[{\"name\":\"K\"}],\"projection\":[{\"property\":{\"name\":\"b\"}},{\"property\":{"
    "\"name\":\"a\"}}],\"distinctOn\":[{\"name\":\"a\"}]}",
    "{\"kind\":[{\"name\":\"K\"}],\"filter\":{\"propertyFilter\":{\"property\":{\"name\":\"a\"},"
    "\"op\":\"IN\",\"value\":{\"arrayValue\":{\"values\":[{\"integerValue\":\"1\"},{"
    "\"stringValue\":"
    "\"x\"}]}}}}}",
};
static const char *const values[] = {
    "{\"nullValue\":null}",
    "{\"integerValue\":\"-5\"}",
    "{\"booleanValue\":true}",
    "{\"stringValue\":\"x\\u0000y\"}",
    "{\"doubleValue\":1.5}",
    "{\"blobValue\":\"AP8B\"}",
    "{\"geoPointValue\":{\"latitude\":1}}",
    "{\"keyValue\":{\"partitionId\":{\"projectId\":\"p\"},\"path\":[{\"kind\":\"K\",\"id\":\"5\"}]}"
    "}",
};

static void *read_json(const ProtobufCMessageDescriptor *type, const char *json,
                       struct base_arena *arena)
{
    ProtobufCMessage *message;
    BASE_ASSERT(!refused(ch_proto_from_json(type, base_bytes_str(json), arena, &message)));
    return message;
}

#define ONE_OF(list) list[fuzz_below(sizeof(list) / sizeof(list[0]))]

static struct base_bytes valid_cursor(const struct qry_query *query, struct base_arena *arena)
{
    struct base_buf rank = { 0 }, one = { 0 };
    struct qry_cursor cursor = { .side = (enum qry_side)fuzz_below(QRY_AFTER_GROUP + 1) };
    for (size_t i = 0; i < query->order_count; i++) {
        base_buf_clear(&one);
        qry_put_value(&one,
                      read_json(&google__datastore__v1__value__descriptor, ONE_OF(values), arena));
        qry_rank_put(&rank, base_buf_bytes(&one), query->orders[i].descending);
    }
    base_buf_clear(&one);
    qry_put_path(&one, read_json(&google__datastore__v1__key__descriptor,
                                 "{\"path\":[{\"kind\":\"K\",\"name\":\"x\"}]}", arena));
    qry_rank_put_path(&rank, base_buf_bytes(&one), query->key_descending);
    cursor.rank = base_bytes_dup(arena, base_buf_bytes(&rank));
    base_buf_free(&rank);
    base_buf_clear(&one);
    for (size_t i = 0; cursor.side != QRY_AT_BEGIN && i < query->trailing_count; i++)
        qry_put_value(&one,
                      read_json(&google__datastore__v1__value__descriptor, ONE_OF(values), arena));
    cursor.tail = base_buf_keep(arena, &one);
    bool is_old = query->trailing_count == 0 && fuzz_below(2);
    struct base_bytes bytes =
        (is_old ? old_cursor_encode : qry_cursor_encode)(query, &cursor, arena);
    struct qry_cursor back;
    BASE_ASSERT(!refused(qry_cursor_decode(query, bytes, arena, &back)));
    return bytes;
}

static bool one_round(void)
{
    static const struct qry_scope scope = { { (const uint8_t *)"p", 1 }, { 0, 0 } };
    struct base_arena arena = { 0 };
    struct base_buf rank = { 0 };
    struct qry_query query;
    qry_query_proto *in =
        read_json(&google__datastore__v1__query__descriptor, ONE_OF(queries), &arena);
    BASE_ASSERT(!refused(qry_query_make(&scope, NULL, in, NULL, &arena, &query)));
    struct base_bytes cursor = valid_cursor(&query, &arena);
    size_t kept = fuzz_below(4) ? 11 : 0; /* mostly the head, which names the query */
    base_buf_put(&rank, cursor.data + kept, cursor.len - kept);
    if (fuzz_below(8))
        fuzz_damage(&rank);
    uint8_t *exact = base_arena_alloc(&arena, kept + rank.len);
    memcpy(exact, cursor.data, kept);
    if (rank.len)
        memcpy(exact + kept, rank.data, rank.len);
    in->start_cursor = ch_data_of(base_bytes(exact, kept + rank.len));
    in->end_cursor = fuzz_below(2) ? in->start_cursor : ch_data_of(cursor);
    struct qry_cursor ignored;
    bool accepted =
        plan_query(in, &arena) &&
        !refused(qry_cursor_decode(&query, ch_bytes_of(in->start_cursor), &arena, &ignored));
    base_buf_free(&rank);
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
