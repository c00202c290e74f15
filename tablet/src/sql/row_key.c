/* row_key.c: the fields of a row key schema are columns. A key is decoded only where a query uses a
 * field, so other queries can read keys that do not fit. The master has checked the schema.
 *
 * The key of a materialized view is a struct in Google's OrderedCodeBytes. NULL is the empty field,
 * so a text that has only zero bytes, or none, gets one more. All other kinds are numbers in
 * ordered code. A float's number has its sign and its other bits, and NaN is the least number. */
#include "base/codec.h"
#include "client/rowset.h"
#include "resolve.h"
#include "scalar/calendar.h"

#define ADMIN(NAME) GOOGLE__BIGTABLE__ADMIN__V2__TYPE__##NAME
#define ENCODED(schema, NAME) \
    ((schema)->encoding->encoding_case == ADMIN(STRUCT__ENCODING__ENCODING_##NAME))

typedef Google__Bigtable__Admin__V2__Type type_t;
typedef Google__Bigtable__Admin__V2__Type__Struct schema_t;

enum { NUMBER_BYTES_MAX = 10 };

/* ---- columns ---- */

static enum sql_kind kind_of(const type_t *type)
{
    return type->kind_case == ADMIN(KIND_STRING_TYPE)      ? SQL_STRING
           : type->kind_case == ADMIN(KIND_INT64_TYPE)     ? SQL_INT64
           : type->kind_case == ADMIN(KIND_TIMESTAMP_TYPE) ? SQL_TIMESTAMP
                                                           : SQL_BYTES;
}

static bool is_big_endian(const type_t *type)
{
    if (sql_is_text(kind_of(type)))
        return false;
    const Google__Bigtable__Admin__V2__Type__Int64__Encoding *encoding =
        kind_of(type) == SQL_INT64 ? type->int64_type->encoding
                                   : type->timestamp_type->encoding->unix_micros_int64;
    return encoding->encoding_case == ADMIN(INT64__ENCODING__ENCODING_BIG_ENDIAN_BYTES);
}

static struct sql_key_format format_of(struct base_arena *arena, const struct sql_table *table)
{
    const schema_t *schema = table->key_schema;
    struct sql_key_format format = { KEY_ORDERED_CODE, BASE_BYTES_LIT("\0\1") };
    for (size_t i = 0; i < table->view_key.len; i++)
        SQL_PUSH(arena, format.fields, format.count,
                 { base_bytes_str(base_arena_printf(arena, "$%zu", i)), table->view_key.data[i],
                   .nullable = true });
    for (size_t i = 0; schema && i < schema->n_fields; i++)
        SQL_PUSH(arena, format.fields, format.count,
                 { ch_bytes_of(schema->fields[i]->field_name), kind_of(schema->fields[i]->type),
                   is_big_endian(schema->fields[i]->type) });
    if (schema && !ENCODED(schema, ORDERED_CODE_BYTES))
        format.layout = ENCODED(schema, SINGLETON) ? KEY_SINGLETON : KEY_DELIMITED;
    if (schema && format.layout == KEY_DELIMITED)
        format.delimiter = ch_bytes_of(schema->encoding->delimited_bytes->delimiter);
    return format;
}

static struct sql_expr *field_of(struct sql_query *query, struct sql_expr *key, size_t index)
{
    struct sql_expr field = { OP_KEY_FIELD, .type = sql_scalar(query->scan.key.fields[index].kind),
                              .node = key->node, .index = index };
    sql_add(query, &field.args, key);
    return sql_expr_copy(query, &field);
}

/* In "*" the fields stand for _key. */
void sql_key_columns(struct sql_query *query, struct sql_scope *scope)
{
    struct sql_key_format format = query->scan.key = format_of(&query->arena, &query->scan.table);
    struct sql_scope plain = *scope;
    if (format.count == 0)
        return;
    *scope = (struct sql_scope){ 0 };
    plain.columns[0].hidden = true;
    sql_scope_add(query, scope, plain.columns[0]);
    for (size_t i = 0; i < format.count; i++)
        sql_scope_add(query, scope,
                      (struct sql_column){ .name = format.fields[i].name,
                                           .expr = field_of(query, plain.columns[0].expr, i) });
    for (size_t i = 1; i < plain.count; i++)
        sql_scope_add(query, scope, plain.columns[i]);
}

/* A FLOAT32 is encoded as its FLOAT64 is, so that cast changes nothing. */
bool sql_is_key_field(const struct sql_query *query, const struct sql_expr *expr, size_t *index)
{
    if (expr->op == OP_CAST && expr->type->kind == SQL_FLOAT64 &&
        expr->args.at[0]->type->kind == SQL_FLOAT32)
        expr = expr->args.at[0];
    for (size_t i = 0; expr->op == OP_SLOT && i < query->stage_count; i++) {
        const struct sql_stage *stage = query->stages[i];
        if (stage->kind == STAGE_PROJECT && expr->index - stage->slot < stage->exprs.count)
            expr = stage->exprs.at[expr->index - stage->slot];
    }
    *index = expr->index;
    return expr->op == OP_KEY_FIELD && expr->args.at[0]->index == SQL_KEY_SLOT;
}

/* ---- numbers ---- */

static int64_t number_of(struct sql_value value)
{
    if (sql_is_nan(value))
        return INT64_MIN;
    return sql_is_float(value.kind) && value.i < 0 ? -(value.i & INT64_MAX) : value.i;
}

static struct sql_value value_of(struct sql_work *work, enum sql_kind kind, int64_t number)
{
    if (kind == SQL_TIMESTAMP || kind == SQL_DATE)
        return sql_moment(work, kind, (__int128)number * (kind == SQL_DATE ? SQL_DAY_US : 1));
    if (sql_is_float(kind) && number == INT64_MIN)
        return (struct sql_value){ kind, .f = NAN };
    return (struct sql_value){ kind, .i = sql_is_float(kind) && number < 0 ? -number | INT64_MIN
                                                                           : number };
}

/* A number in ordered code begins with as many one bits as it has bytes, and a zero. In a negative
 * one all bits are inverted. */
static size_t ordered_length(struct base_bytes in)
{
    uint8_t invert = in.len && in.data[0] < 0x80 ? 0xff : 0;
    size_t ones = 0;
    while (ones < 16 && ones / 8 < in.len && (in.data[ones / 8] ^ invert) & (0x80 >> ones % 8))
        ones++;
    return ones;
}

size_t sql_key_number_length(const struct sql_key_part *type, struct base_bytes in)
{
    return type->big_endian ? 8 : ordered_length(in);
}

static bool take_number(const struct sql_key_part *type, struct base_bytes in, int64_t *number)
{
    bool ordered = !type->big_endian;
    if (in.len == 0 || in.len > NUMBER_BYTES_MAX || in.len != sql_key_number_length(type, in))
        return false;
    bool negative = ordered && in.data[0] < 0x80;
    unsigned __int128 bits = 0;
    for (size_t i = 0; i < in.len; i++)
        bits = bits << 8 | (uint8_t)(negative ? ~in.data[i] : in.data[i]);
    if (ordered)
        bits &= ((unsigned __int128)1 << 7 * in.len) - 1;
    *number = (int64_t)(uint64_t)(negative ? ~bits : bits);
    /* A number with more bytes than it needs would sort in the wrong place. */
    return !ordered || (bits <= INT64_MAX && (in.len == 1 || bits >> (7 * in.len - 8)));
}

static struct base_bytes ordered_number(int64_t number, uint8_t memory[NUMBER_BYTES_MAX])
{
    unsigned __int128 bits = (uint64_t)(number < 0 ? ~number : number);
    size_t len = 1;
    while (bits >> (7 * len - 1))
        len++;
    bits |= ~(unsigned __int128)0 << 7 * len;
    for (size_t i = len; i-- > 0; bits >>= 8)
        memory[i] = (uint8_t)(number < 0 ? ~bits : bits);
    return base_bytes(memory, len);
}

/* ---- making a key ---- */

static bool is_zeros(struct base_bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i])
            return false;
    return true;
}

struct base_bytes sql_key_encode(struct base_arena *arena, const struct sql_key_part *type,
                                 struct sql_value value)
{
    if (sql_is_text(value.kind))
        return type->nullable && is_zeros(value.text) ? tab_key_after(arena, value.text)
                                                      : value.text;
    uint8_t *memory = base_arena_alloc(arena, NUMBER_BYTES_MAX);
    if (!type->big_endian)
        return ordered_number(number_of(value), memory);
    base_put_be64(memory, (uint64_t)value.i);
    return base_bytes(memory, 8);
}

void sql_key_put_escaped(struct base_buf *key, struct base_bytes field)
{
    for (size_t i = 0; i < field.len; i++) {
        base_buf_put_u8(key, field.data[i]);
        if (field.data[i] == 0)
            base_buf_put_u8(key, 0xff);
    }
}

void sql_view_key_put(struct base_buf *key, const struct sql_value *fields, size_t count)
{
    uint8_t memory[NUMBER_BYTES_MAX];
    while (count && fields[count - 1].kind == SQL_NULL)
        count--;
    if (count == 0)
        base_buf_put(key, "\0\0", 2);
    for (size_t i = 0; i < count; i++) {
        bool text = sql_is_text(fields[i].kind);
        BASE_ASSERT(!sql_is_list(fields[i].kind));
        if (i)
            base_buf_put(key, "\0\1", 2);
        if (fields[i].kind == SQL_NULL)
            base_buf_put(key, "\0\0", 2);
        else
            sql_key_put_escaped(key, text ? fields[i].text
                                          : ordered_number(number_of(fields[i]), memory));
        if (text && is_zeros(fields[i].text))
            sql_key_put_escaped(key, BASE_BYTES_LIT("\0"));
    }
}

/* ---- cutting a key into fields ---- */

/* Takes a field and its delimiter. A number knows its length, so it may contain the delimiter. */
static bool take_delimited(const struct sql_key_format *format, size_t index,
                           struct base_bytes *rest, struct base_bytes *field)
{
    struct base_bytes delimiter = format->delimiter;
    const struct sql_key_part *type = &format->fields[index];
    bool last = index + 1 == format->count;
    size_t len = sql_is_text(type->kind) ? 0 : sql_key_number_length(type, *rest);
    if (len > rest->len)
        return false;
    const uint8_t *end = memmem(rest->data + len, rest->len - len, delimiter.data, delimiter.len);
    *field = end ? sql_slice(*rest, 0, (size_t)(end - rest->data)) : *rest;
    *rest = sql_slice(*rest, end ? field->len + delimiter.len : rest->len, rest->len);
    return last == !end;
}

/* 00 01 ends a field, 00 FF is a zero, and 00 00 is an empty field. Empty fields at the end are
 * left out. `memory` has room for all of `rest`. */
static bool take_ordered(bool last, struct base_bytes *rest, uint8_t *memory,
                         struct base_bytes *field)
{
    size_t at = base_bytes_starts_with(*rest, BASE_BYTES_LIT("\0\0")) ? 2 : 0, len = 0;
    bool empty = at > 0, ended = false;
    while (at < rest->len && !ended) {
        uint8_t byte = rest->data[at++];
        int escape = byte == 0 && at < rest->len ? rest->data[at++] : -1;
        ended = escape == 1;
        if (!ended && (empty || (byte == 0 && escape != 0xff)))
            return false;
        if (!ended)
            memory[len++] = byte;
    }
    *field = base_bytes(memory, len);
    *rest = sql_slice(*rest, at, rest->len);
    return !(last && ended);
}

/* False: the key does not have the schema's number of fields. */
static bool cut(struct sql_query *query, struct base_bytes key, size_t index,
                struct base_bytes *wanted)
{
    const struct sql_key_format *format = &query->scan.key;
    bool ordered = format->layout == KEY_ORDERED_CODE;
    uint8_t *memory = ordered ? base_arena_alloc(query->work.arena, key.len + 1) : NULL;
    *wanted = key;
    for (size_t i = 0; i < format->count && format->layout != KEY_SINGLETON; i++) {
        struct base_bytes field = { 0 };
        if (ordered ? !take_ordered(i + 1 == format->count, &key, memory, &field)
                    : !take_delimited(format, i, &key, &field))
            return false;
        if (i == index)
            *wanted = field;
        if (i == index && ordered)
            memory += field.len;
    }
    return true;
}

struct sql_value sql_key_field(struct sql_query *query, struct base_bytes key, size_t index)
{
    struct sql_work *work = &query->work;
    const struct sql_key_part *type = &query->scan.key.fields[index];
    enum sql_kind kind = type->kind;
    struct base_bytes field;
    int64_t number;
    if (!sql_spend(work, 4 * key.len + SQL_EFFORT_NODE * query->scan.key.count) ||
        !sql_afford(work, key.len, 1))
        return SQL_NO_VALUE;
    if (cut(query, key, index, &field)) {
        if (type->nullable && field.len == 0)
            return SQL_NO_VALUE;
        field.len -= type->nullable && sql_is_text(kind) && is_zeros(field);
        if (kind == SQL_BYTES || (kind == SQL_STRING && base_is_utf8(field)))
            return sql_text(kind, field);
        if (kind != SQL_STRING && take_number(type, field, &number))
            return value_of(work, kind, number);
    }
    return SQL_ERROR(work, "The row key %s does not fit the table's row key schema",
                     sql_show(work, key));
}
