/* value.h: the types and values of GoogleSQL. Both are immutable, and share their parts. So both
 * know how large they would be written out, and that size is what is limited. */
#ifndef SQL_VALUE_H
#define SQL_VALUE_H

#include <math.h>

#include "work.h"

/* Materialized views store the numbers of the scalar kinds. */
enum sql_kind {
    SQL_NULL = 0, /* as a type: that of the literal NULL, which fits everywhere */
    SQL_BOOL = 1,
    SQL_INT64 = 2,
    SQL_FLOAT32 = 3,
    SQL_FLOAT64 = 4,
    SQL_STRING = 5, /* always valid UTF-8 */
    SQL_BYTES = 6,
    SQL_TIMESTAMP = 7,
    SQL_DATE = 8,
    SQL_ARRAY,
    SQL_STRUCT,
    SQL_MAP, /* like an array of STRUCT<key, value>, sorted by key */
};
enum { SQL_TYPE_SIZE_MAX = 8192, SQL_TYPE_DEPTH_MAX = 16, SQL_WEIGHT_MAX = 24 << 20 };

/* ---- types ---- */
struct sql_field {
    struct base_bytes name;
    const struct sql_type *type;
};
struct sql_type {
    enum sql_kind kind;
    const struct sql_field *fields; /* an array or a map has one: its element */
    size_t count;
    size_t size, depth; /* of the types inside */
};
const struct sql_type *sql_scalar(enum sql_kind kind);
/* These return a type even when they fail. `fields` is copied. */
const struct sql_type *sql_struct_of(struct sql_work *work, const struct sql_field *fields,
                                     size_t count);
const struct sql_type *sql_array_of(struct sql_work *work, const struct sql_type *element);
const struct sql_type *sql_map_of(struct sql_work *work,
                                  const struct sql_type *value); /* keys are BYTES */
static inline const struct sql_type *sql_element(const struct sql_type *type)
{
    return type->fields[0].type;
}
static inline const struct sql_type *sql_map_value(const struct sql_type *map)
{
    return sql_element(map)->fields[1].type;
}
const char *sql_type_name(struct sql_work *work, const struct sql_type *type);

/* When a value may change its type. Each allows more than the one before. */
enum sql_conversion { SQL_SAME, SQL_IMPLICIT, SQL_OF_LITERAL, SQL_EXPLICIT };
bool sql_converts(const struct sql_type *from, const struct sql_type *to, enum sql_conversion how);

/* ---- values ---- */
struct sql_value {
    enum sql_kind kind;
    uint32_t weight; /* bytes of all that it points to */
    union {
        int64_t i; /* also BOOL; TIMESTAMP in microseconds and DATE in days, since 1970 */
        double f;
        struct base_bytes text;
        struct {
            const struct sql_value *items;
            size_t count;
        };
    };
};
#define SQL_NO_VALUE ((struct sql_value){ SQL_NULL })
/* Fails with an error that depends on values, and is NULL. */
#define SQL_ERROR(work, ...) (sql_fail(work, BASE_OUT_OF_RANGE, __VA_ARGS__), SQL_NO_VALUE)
/* The same, where Google's service answers INVALID_ARGUMENT. */
#define SQL_INVALID(work, ...)                                                                  \
    ((work)->of_value |= !sql_failed(work), sql_fail(work, BASE_INVALID_ARGUMENT, __VA_ARGS__), \
     SQL_NO_VALUE)

static inline bool sql_is_float(enum sql_kind kind)
{
    return kind == SQL_FLOAT32 || kind == SQL_FLOAT64;
}
static inline bool sql_is_number(enum sql_kind kind)
{
    return kind == SQL_INT64 || sql_is_float(kind);
}
static inline bool sql_is_text(enum sql_kind kind)
{
    return kind == SQL_STRING || kind == SQL_BYTES;
}
static inline bool sql_is_list(enum sql_kind kind)
{
    return kind >= SQL_ARRAY;
}
static inline bool sql_is_nan(struct sql_value value)
{
    return sql_is_float(value.kind) && isnan(value.f);
}
static inline bool sql_is_true(struct sql_value value)
{
    return value.kind == SQL_BOOL && value.i;
}
static inline struct sql_value sql_bool(bool truth)
{
    return (struct sql_value){ SQL_BOOL, .i = truth };
}
static inline struct sql_value sql_int(int64_t i)
{
    return (struct sql_value){ SQL_INT64, .i = i };
}
static inline struct sql_value sql_float(double f)
{
    return (struct sql_value){ SQL_FLOAT64, .f = f };
}
/* Borrows the bytes. The value's pointer is never NULL, so memcpy may have it. */
static inline struct sql_value sql_text(enum sql_kind kind, struct base_bytes text)
{
    return (struct sql_value){ kind, (uint32_t)text.len,
                               .text = text.len ? text : BASE_BYTES_LIT("") };
}
/* Frees the buffer. */
struct sql_value sql_text_of(struct sql_work *work, enum sql_kind kind, struct base_buf *buf);
/* Appends, if the query can afford it. */
bool sql_append(struct sql_work *work, struct base_buf *buf, struct base_bytes text);
/* Room for the items of a list, all NULL. NULL: the query has failed. */
struct sql_value *sql_items(struct sql_work *work, uint64_t count);
/* Borrows the items. */
struct sql_value sql_list(struct sql_work *work, enum sql_kind kind, const struct sql_value *items,
                          size_t count);
struct sql_value sql_pair(struct sql_work *work, struct sql_value first, struct sql_value second);
/* A deep copy in value.weight bytes of aligned memory. */
struct sql_value sql_copy(struct sql_value value, void *memory);

/* The order of two scalars of one type: NULL first, then NaN. It also serves qsort and bsearch. */
int sql_order(const void *a, const void *b);
/* The operator "=": TRUE, FALSE or NULL. */
struct sql_value sql_equal(struct sql_value a, struct sql_value b);
/* Appends bytes that sort as the values do, and that are equal if GROUP BY takes them for equal.
 * Materialized views store them. */
void sql_put_key(struct base_buf *key, struct sql_value value);
/* Takes a scalar of this kind from such bytes. */
struct sql_value sql_take_key(struct sql_work *work, struct base_bytes *key, enum sql_kind kind);
/* cast.c. The types must convert. */
struct sql_value sql_cast(struct sql_work *work, struct sql_value value, const struct sql_type *to);

/* ---- text ---- */
static inline struct base_bytes sql_slice(struct base_bytes text, size_t from, size_t to)
{
    return base_bytes(text.data + from, to - from);
}
/* Returns the character at *at, and moves behind it. -1: the byte there begins none. */
int32_t sql_take_char(struct base_bytes text, size_t *at);
/* False: Unicode has no such character. */
bool sql_put_char(struct base_buf *out, int64_t code);
/* Names are compared without regard to case. */
bool sql_same_name(struct base_bytes a, struct base_bytes b);
bool sql_is_word(struct base_bytes name, const char *word);

#endif
