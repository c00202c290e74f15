/* cursor.c: see cursor.h. */
#include "cursor.h"

#include "base/codec.h"
#include "entity/rows.h"

enum { HEAD = 11, FORMAT = 2, PART_MAX = 2 * TXN_KEY_MAX /* bytes of a value or a path */ };

/* ---- ranks ---- */

void qry_rank_put(struct base_buf *out, struct base_bytes value, bool descending)
{
    if (descending)
        qry_put_flipped(out, value);
    else
        base_buf_put_bytes(out, value);
}

void qry_rank_put_path(struct base_buf *out, struct base_bytes path, bool descending)
{
    static const uint8_t flipped_end[2] = { 0xff, 0xff };
    qry_rank_put(out, path, descending);
    if (descending)
        base_buf_put(out, flipped_end, 2);
}

static struct base_bytes take_path(struct base_bytes rank, bool descending,
                                   struct base_arena *arena)
{
    struct base_buf plain = { 0 };
    if (!descending)
        return rank;
    if (rank.len <= 2 || rank.data[rank.len - 1] != 0xff || rank.data[rank.len - 2] != 0xff)
        return BASE_BYTES_EMPTY;
    qry_put_flipped(&plain, base_bytes(rank.data, rank.len - 2));
    return base_buf_keep(arena, &plain);
}

bool qry_rank_take(const struct qry_query *query, struct base_bytes rank, struct base_arena *arena,
                   struct base_bytes **values, struct base_bytes *path)
{
    struct base_buf plain = { 0 };
    bool good = true;
    if (values)
        *values = BASE_NEW_ARRAY(arena, struct base_bytes, query->order_count);
    for (size_t i = 0; good && i < query->order_count; i++) {
        base_buf_clear(&plain);
        good = qry_take_value(&rank, query->orders[i].descending, &plain);
        if (values)
            (*values)[i] = base_bytes_dup(arena, base_buf_bytes(&plain));
    }
    base_buf_free(&plain);
    *path = good ? take_path(rank, query->key_descending, arena) : BASE_BYTES_EMPTY;
    return good && qry_is_path(*path);
}

/* ---- cursors ---- */

struct base_bytes qry_cursor_encode(const struct qry_query *query, const struct qry_cursor *cursor,
                                    struct base_arena *arena)
{
    uint8_t *out = base_arena_alloc(arena, HEAD + cursor->rank.len);
    out[0] = 'C';
    out[1] = FORMAT;
    base_put_le64(out + 2, query->shape);
    out[10] = (uint8_t)cursor->side;
    if (cursor->side == QRY_AT_BEGIN)
        return base_bytes(out, HEAD);
    memcpy(out + HEAD, cursor->rank.data, cursor->rank.len);
    return base_bytes(out, HEAD + cursor->rank.len);
}

static bool is_cursor(struct base_bytes bytes)
{
    return bytes.len >= HEAD && bytes.data[0] == 'C' && bytes.data[1] == FORMAT &&
           bytes.data[10] <= QRY_AFTER_GROUP;
}

uint64_t qry_cursor_shape(struct base_bytes bytes)
{
    return is_cursor(bytes) ? base_get_le64(bytes.data + 2) : 0;
}

struct base_status qry_cursor_decode(const struct qry_query *query, struct base_bytes bytes,
                                     struct qry_cursor *cursor)
{
    struct base_arena arena = { 0 };
    *cursor = (struct qry_cursor){ 0 };
    if (!is_cursor(bytes))
        return BAD("Error parsing cursor: it is none of this service's");
    if (qry_cursor_shape(bytes) != query->shape)
        return BAD("cursor does not match query");
    cursor->side = (enum qry_side)bytes.data[10];
    cursor->rank = base_bytes(bytes.data + HEAD, bytes.len - HEAD);
    struct base_bytes path;
    bool good = cursor->side == QRY_AT_BEGIN
                    ? cursor->rank.len == 0
                    : cursor->rank.len <= (query->order_count + 1) * PART_MAX &&
                          qry_rank_take(query, cursor->rank, &arena, NULL, &path);
    base_arena_free(&arena);
    return good ? BASE_STATUS_OK : BAD("Error parsing cursor: it is damaged");
}

int qry_cursor_compare(const struct qry_cursor *a, const struct qry_cursor *b)
{
    static const int ranks[] = {
        [QRY_AT_BEGIN] = 0, [QRY_BEFORE] = 1, [QRY_AFTER] = 2, [QRY_AFTER_GROUP] = 3
    };
    int order = base_bytes_cmp(a->rank, b->rank);
    return order ? order : ranks[a->side] - ranks[b->side];
}
