/* cursor.c: see cursor.h. */
#include "cursor.h"

#include "base/codec.h"
#include "entity/rows.h"

enum { BY_SHAPE = 2, BY_SORT = 3 }; /* formats */
enum { HEAD = 11, TAIL_HEAD = 9, PART_MAX = 2 * TXN_KEY_MAX /* bytes of a value or a path */ };

#define MISMATCH BAD("cursor does not match query")
#define DAMAGED BAD("Error parsing cursor: it is damaged")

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

static struct base_bytes flipped(struct base_bytes bytes, struct base_arena *arena)
{
    uint8_t *out = base_arena_alloc(arena, bytes.len);
    for (size_t i = 0; i < bytes.len; i++)
        out[i] = (uint8_t)~bytes.data[i];
    return base_bytes(out, bytes.len);
}

static struct base_bytes take_path(struct base_bytes rank, bool descending,
                                   struct base_arena *arena)
{
    if (!descending)
        return rank;
    if (rank.len <= 2 || rank.data[rank.len - 1] != 0xff || rank.data[rank.len - 2] != 0xff)
        return BASE_BYTES_EMPTY;
    return flipped(base_bytes(rank.data, rank.len - 2), arena);
}

bool qry_rank_take(const struct qry_query *query, struct base_bytes rank, struct base_arena *arena,
                   struct base_bytes **values, struct base_bytes *path)
{
    if (values)
        *values = base_arena_alloc(arena, query->order_count * sizeof(**values));
    for (size_t i = 0; i < query->order_count; i++) {
        struct base_bytes value = rank;
        if (!qry_skip_value(&rank, query->orders[i].descending))
            return false;
        value.len -= rank.len;
        if (values)
            (*values)[i] = query->orders[i].descending ? flipped(value, arena) : value;
    }
    *path = take_path(rank, query->key_descending, arena);
    return qry_is_path(*path);
}

/* ---- writing cursors ---- */

static uint64_t hash_properties(const struct qry_query *q, const struct qry_order *orders,
                                size_t count)
{
    uint64_t hash = base_hash(q->name_space.data, q->name_space.len, 1);
    hash = base_hash(q->kind.data, q->kind.len, hash);
    for (size_t i = 0; i < count; i++)
        hash = base_hash(orders[i].property.data, orders[i].property.len, hash);
    return hash;
}

/* Of an order, or of the key behind the last one. */
static bool is_descending(const struct qry_query *q, size_t i)
{
    return i < q->order_count ? q->orders[i].descending : q->key_descending;
}

static uint8_t *put_bytes(uint8_t *at, struct base_bytes bytes)
{
    if (bytes.len > 0)
        memcpy(at, bytes.data, bytes.len);
    return at + bytes.len;
}

struct base_bytes qry_cursor_encode(const struct qry_query *q, const struct qry_cursor *cursor,
                                    struct base_arena *arena)
{
    struct base_bytes rank = cursor->side == QRY_AT_BEGIN ? BASE_BYTES_EMPTY : cursor->rank;
    size_t most = HEAD + 1 + (q->order_count + 1) + 4 + rank.len + TAIL_HEAD + cursor->tail.len;
    uint8_t *out = base_arena_alloc(arena, most), *at = out + HEAD;
    out[0] = 'C';
    out[1] = BY_SORT;
    base_put_le64(out + 2, hash_properties(q, q->orders, q->order_count));
    out[10] = (uint8_t)cursor->side;
    *at++ = q->distinct;
    for (size_t i = 0; i <= q->order_count; i++)
        *at++ = is_descending(q, i);
    base_put_le32(at, (uint32_t)rank.len);
    at += 4;
    at = put_bytes(at, rank);
    if (cursor->tail.len > 0) {
        base_put_le64(at, hash_properties(q, q->trailing, q->trailing_count));
        at[8] = cursor->inside;
        at = put_bytes(at + TAIL_HEAD, cursor->tail);
    }
    return base_bytes(out, (size_t)(at - out));
}

struct base_bytes qry_cursor_with_token(struct base_bytes token, struct base_bytes cursor,
                                        struct base_arena *arena)
{
    struct base_buf out = { 0 };
    BASE_ASSERT(token.len <= UINT8_MAX && cursor.len > 0);
    base_buf_put_u8(&out, 'T');
    base_buf_put_u8(&out, (uint8_t)token.len);
    base_buf_put_bytes(&out, token);
    base_buf_put_bytes(&out, cursor);
    return base_buf_keep(arena, &out);
}

/* ---- reading cursors ---- */

struct base_bytes qry_cursor_take_token(struct base_bytes *cursor)
{
    struct base_bytes rest = *cursor, token;
    uint8_t mark, len;
    if (!base_take_u8(&rest, &mark) || mark != 'T' || !base_take_u8(&rest, &len) ||
        !base_take_bytes(&rest, len, &token) || rest.len == 0)
        return BASE_BYTES_EMPTY;
    *cursor = rest;
    return token;
}

struct head {
    uint8_t format, side, distinct;
    struct base_bytes directions;
    bool reversed; /* the query runs the other way */
};

/* Takes all that stands before the rank, and checks that the query is ordered as it says. */
static struct base_status take_head(const struct qry_query *q, struct base_bytes *in,
                                    struct head *head)
{
    if (in->len < HEAD || in->data[0] != 'C' || in->data[1] < BY_SHAPE || in->data[1] > BY_SORT ||
        in->data[10] > (in->data[1] == BY_SHAPE ? QRY_AFTER_GROUP : QRY_BEFORE_GROUP))
        return BAD("Error parsing cursor: it is none of this service's");
    uint64_t hash = base_get_le64(in->data + 2);
    *head = (struct head){ .format = in->data[1], .side = in->data[10] };
    *in = base_bytes(in->data + HEAD, in->len - HEAD);
    if (head->format == BY_SHAPE)
        return hash == q->shape && q->trailing_count == 0 ? BASE_STATUS_OK : MISMATCH;
    if (hash != hash_properties(q, q->orders, q->order_count))
        return MISMATCH;
    if (!base_take_u8(in, &head->distinct) ||
        !base_take_bytes(in, q->order_count + 1, &head->directions))
        return DAMAGED;
    /* The planner chooses the directions of free orders, and with them the key's. The client cannot
     * know them, so pages would overlap unless they follow the cursor's. */
    bool any_free = q->free_from < q->order_count, all_free = any_free && q->free_from == 0;
    head->reversed = !all_free && (head->directions.data[0] != 0) != is_descending(q, 0);
    for (size_t i = q->free_from; any_free && i <= q->order_count; i++)
        if (((head->directions.data[i] != 0) != is_descending(q, i)) != head->reversed)
            return MISMATCH;
    return BASE_STATUS_OK;
}

bool qry_cursors_fit(const struct qry_query *q)
{
    struct base_bytes start = q->start_cursor, end = q->end_cursor;
    struct head head;
    return (start.len == 0 || base_status_drop(take_head(q, &start, &head)) == BASE_OK) &&
           (end.len == 0 || base_status_drop(take_head(q, &end, &head)) == BASE_OK);
}

/* Rewrites a rank from the cursor's directions to the query's. False: it is no rank. */
static bool turn_rank(const struct qry_query *q, const struct head *head, struct base_arena *arena,
                      struct base_bytes *rank)
{
    struct qry_query from = *q;
    struct base_bytes *values, path;
    struct base_buf out = { 0 };
    if (head->format == BY_SORT) {
        from.orders = BASE_NEW_ARRAY(arena, struct qry_order, q->order_count + 1);
        for (size_t i = 0; i < q->order_count; i++)
            from.orders[i].descending = head->directions.data[i];
        from.key_descending = head->directions.data[q->order_count];
    }
    if (rank->len > (q->order_count + 1) * PART_MAX ||
        !qry_rank_take(&from, *rank, arena, &values, &path))
        return false;
    for (size_t i = 0; i < q->order_count; i++)
        qry_rank_put(&out, values[i], q->orders[i].descending);
    qry_rank_put_path(&out, path, q->key_descending);
    *rank = base_buf_keep(arena, &out);
    return true;
}

static enum qry_side turn_side(const struct qry_query *q, const struct head *head)
{
    bool after = (head->side == QRY_AFTER || head->side == QRY_AFTER_GROUP) != head->reversed;
    /* With distinct_on, a place inside a group says that the group has had no result yet. A cursor
     * of a query without distinct_on cannot say that. */
    if (q->distinct && (head->side >= QRY_AFTER_GROUP || !head->distinct))
        return after ? QRY_AFTER_GROUP : QRY_BEFORE_GROUP;
    return after ? QRY_AFTER : QRY_BEFORE;
}

static struct base_status take_tail(const struct qry_query *q, struct base_bytes in,
                                    struct qry_cursor *cursor)
{
    struct base_buf plain = { 0 };
    uint64_t hash;
    uint8_t inside;
    if (!base_take_le64(&in, &hash) || !base_take_u8(&in, &inside))
        return DAMAGED;
    if (q->trailing_count == 0 || cursor->side >= QRY_AFTER_GROUP)
        return BASE_STATUS_OK;
    /* No place among the results of another projection is where half of an array was seen. */
    if (hash != hash_properties(q, q->trailing, q->trailing_count))
        return inside ? MISMATCH : BASE_STATUS_OK;
    cursor->tail = in;
    cursor->inside = inside;
    bool good = in.len <= q->trailing_count * PART_MAX;
    for (size_t i = 0; good && i < q->trailing_count; i++)
        good = qry_take_value(&in, false, &plain);
    base_buf_free(&plain);
    return good && in.len == 0 ? BASE_STATUS_OK : DAMAGED;
}

struct base_status qry_cursor_decode(const struct qry_query *q, struct base_bytes bytes,
                                     struct base_arena *arena, struct qry_cursor *cursor)
{
    struct head head = { 0 };
    struct base_bytes rest = BASE_BYTES_EMPTY;
    *cursor = (struct qry_cursor){ 0 };
    BASE_TRY(take_head(q, &bytes, &head));
    cursor->rank = bytes;
    if (head.format == BY_SORT) {
        uint32_t len;
        rest = bytes;
        if (!base_take_le32(&rest, &len) || !base_take_bytes(&rest, len, &cursor->rank))
            return DAMAGED;
    }
    if (head.side == QRY_AT_BEGIN)
        return cursor->rank.len == 0 && rest.len == 0 ? BASE_STATUS_OK : DAMAGED;
    if (!turn_rank(q, &head, arena, &cursor->rank))
        return DAMAGED;
    cursor->side = head.format == BY_SORT ? turn_side(q, &head) : (enum qry_side)head.side;
    return rest.len > 0 ? take_tail(q, rest, cursor) : BASE_STATUS_OK;
}

int qry_cursor_compare(const struct qry_cursor *a, const struct qry_cursor *b)
{
    static const int ranks[] = { [QRY_AT_BEGIN] = 0,
                                 [QRY_BEFORE_GROUP] = 1,
                                 [QRY_BEFORE] = 2,
                                 [QRY_AFTER] = 3,
                                 [QRY_AFTER_GROUP] = 4 };
    int order = base_bytes_cmp(a->rank, b->rank);
    return order ? order : ranks[a->side] - ranks[b->side];
}
