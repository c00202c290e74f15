/* value.c: see value.h. SQL_TYPE_DEPTH_MAX bounds the recursion. */
#include "value.h"

#include <ctype.h>

#include "base/codec.h"

/* ---- types ---- */

const struct sql_type *sql_scalar(enum sql_kind kind)
{
    static const struct sql_type types[] = { { SQL_NULL },    { SQL_BOOL },      { SQL_INT64 },
                                             { SQL_FLOAT32 }, { SQL_FLOAT64 },   { SQL_STRING },
                                             { SQL_BYTES },   { SQL_TIMESTAMP }, { SQL_DATE } };
    BASE_ASSERT(!sql_is_list(kind));
    return &types[kind];
}

static const struct sql_type *compose(struct sql_work *work, enum sql_kind kind,
                                      const struct sql_field *fields, size_t count)
{
    struct sql_type *type = BASE_NEW(work->arena, struct sql_type);
    *type =
        (struct sql_type){ kind, base_arena_memdup(work->arena, fields, count * sizeof(*fields)),
                           count };
    for (size_t i = 0; i < count; i++) {
        type->size += 1 + fields[i].type->size;
        if (type->depth <= fields[i].type->depth)
            type->depth = fields[i].type->depth + 1;
    }
    if (type->size > SQL_TYPE_SIZE_MAX || type->depth > SQL_TYPE_DEPTH_MAX)
        sql_fail(work, BASE_INVALID_ARGUMENT,
                 "A type has more than %d parts, or is nested deeper than %d", SQL_TYPE_SIZE_MAX,
                 SQL_TYPE_DEPTH_MAX);
    return type;
}

const struct sql_type *sql_struct_of(struct sql_work *work, const struct sql_field *fields,
                                     size_t count)
{
    return compose(work, SQL_STRUCT, fields, count);
}

const struct sql_type *sql_array_of(struct sql_work *work, const struct sql_type *element)
{
    return compose(work, SQL_ARRAY, &(struct sql_field){ .type = element }, 1);
}

const struct sql_type *sql_map_of(struct sql_work *work, const struct sql_type *value)
{
    struct sql_field entry[] = { { BASE_BYTES_LIT("key"), sql_scalar(SQL_BYTES) },
                                 { BASE_BYTES_LIT("value"), value } };
    return compose(work, SQL_MAP, &(struct sql_field){ .type = sql_struct_of(work, entry, 2) }, 1);
}

const char *sql_type_name(struct sql_work *work, const struct sql_type *type)
{
    static const char *const names[] = { "NULL",    "BOOL",   "INT64", "FLOAT32",
                                         "FLOAT64", "STRING", "BYTES", "TIMESTAMP",
                                         "DATE",    "ARRAY",  "STRUCT" };
    if (type->kind == SQL_ARRAY)
        return base_arena_printf(work->arena, "ARRAY<%s>", sql_type_name(work, sql_element(type)));
    if (type->kind == SQL_MAP)
        return base_arena_printf(work->arena, "MAP<BYTES, %s>",
                                 sql_type_name(work, sql_map_value(type)));
    return names[type->kind];
}

static bool scalar_converts(enum sql_kind from, enum sql_kind to, enum sql_conversion how)
{
    bool to_time = to == SQL_TIMESTAMP || to == SQL_DATE;
    if (from == to || (how >= SQL_IMPLICIT && sql_is_number(from) && to == SQL_FLOAT64))
        return true;
    if (how >= SQL_OF_LITERAL && from == SQL_STRING && (to == SQL_BYTES || to_time))
        return true;
    return how == SQL_EXPLICIT &&
           (from == SQL_STRING || to == SQL_STRING || (sql_is_number(from) && sql_is_number(to)) ||
            (from == SQL_BOOL && to == SQL_INT64) || (from == SQL_INT64 && to == SQL_BOOL) ||
            ((from == SQL_TIMESTAMP || from == SQL_DATE) && to_time));
}

bool sql_converts(const struct sql_type *from, const struct sql_type *to, enum sql_conversion how)
{
    if (from == to || (from->kind == SQL_NULL && how != SQL_SAME))
        return true;
    if (!sql_is_list(from->kind) && !sql_is_list(to->kind))
        return scalar_converts(from->kind, to->kind, how);
    bool fits = from->kind == to->kind && from->count == to->count;
    for (size_t i = 0; fits && i < from->count; i++)
        fits = sql_converts(from->fields[i].type, to->fields[i].type, how);
    return fits;
}

/* ---- values ---- */

struct sql_value sql_text_of(struct sql_work *work, enum sql_kind kind, struct base_buf *buf)
{
    struct sql_value value = SQL_NO_VALUE;
    if (sql_afford(work, buf->len, 1))
        value = sql_text(kind, base_bytes_dup(work->arena, base_buf_bytes(buf)));
    base_buf_free(buf);
    return value;
}

bool sql_append(struct sql_work *work, struct base_buf *buf, struct base_bytes text)
{
    if (!sql_spend(work, 16 + text.len) || !sql_afford(work, buf->len + text.len, 2))
        return false;
    base_buf_put_bytes(buf, text);
    return true;
}

struct sql_value *sql_items(struct sql_work *work, uint64_t count)
{
    if (!sql_afford(work, count, sizeof(struct sql_value)) || !sql_spend(work, count * 16))
        return NULL;
    return BASE_NEW_ARRAY(work->arena, struct sql_value, count);
}

struct sql_value sql_list(struct sql_work *work, enum sql_kind kind, const struct sql_value *items,
                          size_t count)
{
    if (sql_failed(work))
        return SQL_NO_VALUE;
    uint64_t weight = count * sizeof(*items);
    for (size_t i = 0; i < count; i++)
        weight += items[i].weight;
    if (weight <= SQL_WEIGHT_MAX)
        return (struct sql_value){ kind, (uint32_t)weight, .items = items, .count = count };
    sql_fail(work, BASE_RESOURCE_EXHAUSTED,
             "A row, map, array or struct is larger than %d MiB. Select fewer columns or versions",
             SQL_WEIGHT_MAX >> 20);
    return SQL_NO_VALUE;
}

struct sql_value sql_pair(struct sql_work *work, struct sql_value first, struct sql_value second)
{
    struct sql_value *items = sql_items(work, 2);
    if (!items)
        return SQL_NO_VALUE;
    items[0] = first;
    items[1] = second;
    return sql_list(work, SQL_STRUCT, items, 2);
}

/* Items fill the memory from the front and texts from the back, so nothing needs padding. */
static struct sql_value copy_between(struct sql_value value, struct sql_value **front,
                                     uint8_t **back)
{
    if (sql_is_text(value.kind)) {
        *back -= value.text.len;
        value.text.data = memcpy(*back, value.text.data, value.text.len);
    } else if (sql_is_list(value.kind)) {
        struct sql_value *items = *front;
        *front += value.count;
        for (size_t i = 0; i < value.count; i++)
            items[i] = copy_between(value.items[i], front, back);
        value.items = items;
    }
    return value;
}

struct sql_value sql_copy(struct sql_value value, void *memory)
{
    struct sql_value *front = memory;
    uint8_t *back = (uint8_t *)memory + value.weight;
    return copy_between(value, &front, &back);
}

enum rank { RANK_NULL, RANK_NAN, RANK_ORDINARY };

static enum rank rank_of(const struct sql_value *value)
{
    return value->kind == SQL_NULL ? RANK_NULL : sql_is_nan(*value) ? RANK_NAN : RANK_ORDINARY;
}

int sql_order(const void *x, const void *y)
{
    const struct sql_value *a = x, *b = y;
    if (rank_of(a) != RANK_ORDINARY || rank_of(b) != RANK_ORDINARY)
        return (int)rank_of(a) - (int)rank_of(b);
    if (sql_is_text(a->kind))
        return base_bytes_cmp(a->text, b->text);
    return sql_is_float(a->kind) ? (a->f > b->f) - (a->f < b->f) : (a->i > b->i) - (a->i < b->i);
}

struct sql_value sql_equal(struct sql_value a, struct sql_value b)
{
    if (a.kind == SQL_NULL || b.kind == SQL_NULL)
        return SQL_NO_VALUE;
    if (!sql_is_list(a.kind))
        return sql_bool(rank_of(&a) == RANK_ORDINARY && sql_order(&a, &b) == 0);
    if (a.count != b.count)
        return sql_bool(false);
    struct sql_value all = sql_bool(true);
    for (size_t i = 0; i < a.count; i++) {
        struct sql_value one = sql_equal(a.items[i], b.items[i]);
        if (one.kind == SQL_NULL)
            all = one;
        else if (!one.i)
            return one;
    }
    return all;
}

void sql_put_key(struct base_buf *key, struct sql_value value)
{
    base_buf_put_u8(key, rank_of(&value));
    if (rank_of(&value) != RANK_ORDINARY)
        return;
    if (sql_is_list(value.kind)) {
        base_buf_put_varint(key, value.count);
        for (size_t i = 0; i < value.count; i++)
            sql_put_key(key, value.items[i]);
    } else if (sql_is_text(value.kind)) {
        base_buf_put_ordered(key, value.text);
    } else if (sql_is_float(value.kind)) {
        base_buf_put_ordered_double(key, value.f);
    } else {
        base_buf_put_ordered_i64(key, value.i);
    }
}

struct sql_value sql_take_key(struct sql_work *work, struct base_bytes *key, enum sql_kind kind)
{
    struct sql_value value = { kind, .f = NAN };
    struct base_buf text = { 0 };
    uint8_t rank;
    bool good = base_take_u8(key, &rank);
    if (good && rank == RANK_ORDINARY)
        good = sql_is_text(kind)    ? base_take_ordered(key, &text)
               : sql_is_float(kind) ? base_take_ordered_double(key, &value.f)
                                    : base_take_ordered_i64(key, &value.i);
    if (!good)
        sql_fail(work, BASE_DATA_LOSS, "A stored value is malformed");
    if (sql_is_text(kind))
        value = sql_text_of(work, kind, &text);
    return good && rank != RANK_NULL ? value : SQL_NO_VALUE;
}

/* ---- text ---- */

/* How many bytes follow the first one in UTF-8. -1: it is no character. */
static int tail_of(int64_t code)
{
    if (code < 0 || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
        return -1;
    return (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
}

int32_t sql_take_char(struct base_bytes text, size_t *at)
{
    int32_t code = text.data[(*at)++];
    if (code < 0x80)
        return code;
    size_t tail = 1 + (code >= 0xe0) + (code >= 0xf0);
    if (code < 0xc0 || code >= 0xf8 || *at + tail > text.len)
        return -1;
    code &= 0x3f >> tail;
    for (size_t i = *at; i < *at + tail; i++) {
        if ((text.data[i] & 0xc0) != 0x80)
            return -1;
        code = code << 6 | (text.data[i] & 0x3f);
    }
    if (tail_of(code) != (int)tail)
        return -1;
    *at += tail;
    return code;
}

bool sql_put_char(struct base_buf *out, int64_t code)
{
    static const uint8_t heads[] = { 0, 0xc0, 0xe0, 0xf0 };
    int tail = tail_of(code);
    if (tail < 0)
        return false;
    base_buf_put_u8(out, (uint8_t)(heads[tail] | code >> 6 * tail));
    while (tail-- > 0)
        base_buf_put_u8(out, 0x80 | (code >> 6 * tail & 0x3f));
    return true;
}

bool sql_same_name(struct base_bytes a, struct base_bytes b)
{
    return a.len == b.len &&
           (a.len == 0 || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

bool sql_is_word(struct base_bytes name, const char *word)
{
    return name.len > 0 && toupper(name.data[0]) == toupper(word[0]) &&
           sql_same_name(name, base_bytes_str(word));
}
