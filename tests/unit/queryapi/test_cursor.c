/* Cursors: what was encoded comes back; anything else is refused, never misread. */
#include "query/cursor.h"

#include "entity/rows.h"
#include "old_cursor.h"
#include "sample.h"

static struct qry_query make(const char *json)
{
    static const struct qry_scope scope = { { (const uint8_t *)"p", 1 }, { 0, 0 } };
    struct qry_query query;
    struct base_status status = qry_query_make(&scope, NULL, QUERY_OF(json), NULL, &arena, &query);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    return query;
}

static void check_round_trip_and_damage(typeof(qry_cursor_encode) *encode)
{
    struct qry_query query = make("{'kind':[{'name':'K'}],'order':[{'property':{'name':'a'}}]}");
    struct qry_query other = make("{'kind':[{'name':'K'}],'order':[{'property':{'name':'b'}}]}");
    struct qry_query narrow = make("{'kind':[{'name':'K'}],'order':[{'property':{'name':'a'}}],'"
                                   "limit':3,'projection':[{'property':{'name':'__key__'}}]}");
    struct base_buf rank = { 0 };
    struct qry_cursor back;
    qry_put_value(&rank, VALUE_OF("{'stringValue':'x'}"));
    qry_put_path(&rank, KEY_OF("{'path':[{'kind':'K','id':'1'}]}"));
    struct qry_cursor cursor = { QRY_AFTER, base_buf_bytes(&rank) };
    struct base_bytes bytes = encode(&query, &cursor, &arena);
    cr_assert_eq(base_status_drop(qry_cursor_decode(&query, bytes, &arena, &back)), BASE_OK);
    cr_assert(back.side == QRY_AFTER && base_bytes_eq(back.rank, cursor.rank));
    cr_assert_eq(base_status_drop(qry_cursor_decode(&narrow, bytes, &arena, &back)), BASE_OK,
                 "limits and projections do not matter");
    struct base_status status = qry_cursor_decode(&other, bytes, &arena, &back);
    cr_assert_str_eq(base_status_text(&status), "cursor does not match query");
    base_status_free(&status);
    for (size_t cut = 0; cut < bytes.len; cut++)
        cr_assert_eq(
            base_status_drop(qry_cursor_decode(&query, base_bytes(bytes.data, cut), &arena, &back)),
            BASE_INVALID_ARGUMENT, "%zu", cut);
    uint8_t *damaged = base_arena_memdup(&arena, bytes.data, bytes.len);
    for (size_t i = 0; i < bytes.len; i++) /* refused or another place: it must not crash */
        for (int bit = 0; bit < 8; bit++) {
            damaged[i] ^= (uint8_t)(1 << bit);
            struct base_status any =
                qry_cursor_decode(&query, base_bytes(damaged, bytes.len), &arena, &back);
            cr_assert(!base_failed(any) || any.code == BASE_INVALID_ARGUMENT);
            base_status_free(&any);
            damaged[i] ^= (uint8_t)(1 << bit);
        }
    base_buf_free(&rank);
}

Test(cursor, round_trip_and_damage)
{
    check_round_trip_and_damage(old_cursor_encode);
    check_round_trip_and_damage(qry_cursor_encode);
}
