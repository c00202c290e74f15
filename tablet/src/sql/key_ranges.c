/* key_ranges.c: the row keys for which conditions on their fields can be true. See ranges.h.
 *
 * The conditions are brought into disjunctive normal form: a union of boxes, each of which has
 * ranges for some fields. A box gives keys field by field, as long as its ranges are single values.
 * Both steps multiply, so both have limits. At a limit the ranges get wider and are not exact. */
#include <sys/param.h>

#include "base/codec.h"
#include "ranges.h"

enum {
    BOXES_MAX = 1024, /* from an AND of ORs */
    SPANS_MAX = 1 << 16,
    KEY_BYTES_MAX = 2 << 20, /* of all spans */
    SPAN_BYTES = 8,          /* besides its keys */
    EFFORT_BOXES = SQL_EFFORT_MAX / 8 * 3,
};

/* ---- from conditions to boxes ---- */

struct box {
    struct sql_ranges *fields; /* one without spans may have any value */
    size_t count;              /* so may all fields from here on */
};
struct boxes {
    struct box *at;
    size_t count;
    bool exact;
};

static struct boxes boxes_of(struct sql_query *query, const struct sql_expr *condition);

static struct boxes any_key(bool exact)
{
    static struct box open;
    return (struct boxes){ &open, 1, exact };
}

static bool is_any_key(struct boxes boxes)
{
    return boxes.count == 1 && boxes.at->count == 0;
}

static bool is_too_costly(const struct sql_query *query)
{
    return query->work.effort > EFFORT_BOXES || sql_failed(&query->work);
}

static struct box box_new(struct sql_query *query, size_t count)
{
    sql_spend(&query->work, (count + 2) * SQL_EFFORT_NODE);
    return (struct box){ BASE_NEW_ARRAY(&query->arena, struct sql_ranges, count), count };
}

static struct sql_ranges field_in(struct box box, size_t index)
{
    return index < box.count ? box.fields[index] : (struct sql_ranges){ 0 };
}

/* A field's ranges in all boxes together. */
static struct sql_ranges field_in_all(struct sql_query *query, struct boxes boxes, size_t index)
{
    struct sql_ranges all = { 0 };
    if (boxes.count == 1)
        return field_in(*boxes.at, index);
    for (size_t i = 0; i < boxes.count; i++) {
        struct sql_ranges one = field_in(boxes.at[i], index);
        if (one.count == 0 || is_too_costly(query))
            return (struct sql_ranges){ 0 };
        for (size_t j = 0; j < one.count && sql_spend(&query->work, SQL_EFFORT_SORT); j++)
            SQL_PUSH(&query->arena, all.spans, all.count, one.spans[j]);
    }
    return sql_ranges_unite(all);
}

/* One box around all. */
static struct boxes hull_of(struct sql_query *query, struct boxes boxes)
{
    struct boxes hull = { 0 };
    SQL_PUSH(&query->arena, hull.at, hull.count, box_new(query, query->scan.key.count));
    for (size_t i = 0; i < hull.at->count; i++)
        hull.at->fields[i] = field_in_all(query, boxes, i);
    return hull;
}

static void add_overlap(struct sql_query *query, struct boxes *all, struct box a, struct box b)
{
    struct box both = box_new(query, MAX(a.count, b.count));
    for (size_t i = 0; i < both.count; i++) {
        struct sql_ranges x = field_in(a, i), y = field_in(b, i);
        both.fields[i] = x.count ? x : y;
        if (x.count == 0 || y.count == 0)
            continue;
        sql_spend(&query->work, (x.count + y.count) * SQL_EFFORT_NODE);
        both.fields[i] = sql_ranges_intersect(query, x, y);
        all->exact &= both.fields[i].exact;
        if (both.fields[i].count == 0)
            return;
    }
    SQL_PUSH(&query->arena, all->at, all->count, both);
}

static struct boxes both_of(struct sql_query *query, struct boxes a, struct boxes b)
{
    if (is_any_key(a) || is_any_key(b)) {
        a.exact = b.exact = a.exact && b.exact;
        return is_any_key(a) ? b : a;
    }
    if (b.count > 1 && a.count > 1 && a.count * b.count > BOXES_MAX)
        b = hull_of(query, b);
    struct boxes all = { .exact = a.exact && b.exact };
    for (size_t i = 0; i < a.count * b.count; i++) {
        if (is_too_costly(query))
            return (struct boxes){ a.at, a.count, false };
        add_overlap(query, &all, a.at[i / b.count], b.at[i % b.count]);
    }
    return all;
}

static struct boxes either_of(struct sql_query *query, struct boxes a, struct boxes b)
{
    if (is_any_key(a) || is_any_key(b))
        return is_any_key(a) ? a : b;
    for (size_t i = 0; i < b.count && sql_spend(&query->work, SQL_EFFORT_NODE); i++)
        SQL_PUSH(&query->arena, a.at, a.count, b.at[i]);
    a.exact &= b.exact;
    return a;
}

/* (a, b) IN ((1, 2), (3, 4)) means a = 1 AND b = 2 OR a = 3 AND b = 4. */
static struct boxes of_tuples(struct sql_query *query, struct sql_exprs subjects,
                              const struct sql_value *tuples, size_t count)
{
    static const struct sql_function equals = { "=", sql_fn_compare, .variant = SQL_EQUAL };
    struct boxes all = { .exact = true };
    for (size_t i = 0; i < count && !is_any_key(all); i++) {
        struct boxes one = any_key(true);
        if (tuples[i].kind == SQL_NULL)
            continue;
        for (size_t j = 0; j < subjects.count; j++) {
            struct sql_expr value = { OP_VALUE, .type = subjects.at[j]->type,
                                      .value = tuples[i].items[j] };
            struct sql_expr *args[] = { subjects.at[j], &value };
            struct sql_expr test = { OP_CALL, .function = &equals, .args = { args, 2 } };
            one = both_of(query, one, boxes_of(query, &test));
        }
        all = either_of(query, all, one);
    }
    return all;
}

static struct boxes of_one_field(struct sql_query *query, const struct sql_expr *test)
{
    const struct sql_expr *subject = test;
    size_t index;
    while (subject->op == OP_CALL && subject->args.count)
        subject = subject->args.at[subject->args.count > 1 && subject->args.at[0]->op == OP_VALUE];
    if (!sql_is_key_field(query, subject, &index))
        return any_key(false);
    struct sql_ranges ranges = sql_ranges_of(query, test, subject);
    struct boxes one = { .exact = ranges.exact };
    if (sql_ranges_are_everything(ranges))
        return any_key(ranges.exact);
    if (ranges.count) {
        SQL_PUSH(&query->arena, one.at, one.count, box_new(query, index + 1));
        one.at->fields[index] = ranges;
    }
    return one;
}

static struct boxes boxes_of(struct sql_query *query, const struct sql_expr *condition)
{
    struct sql_exprs args = condition->args;
    struct boxes none = { .exact = true };
    if (is_too_costly(query) || !sql_spend(&query->work, SQL_EFFORT_NODE + query->stage_count))
        return any_key(false);
    if (condition->op == OP_VALUE)
        return sql_is_true(condition->value) ? any_key(true) : none;
    if (condition->op == OP_AND || condition->op == OP_OR) {
        struct boxes all = condition->op == OP_AND ? any_key(true) : none;
        for (size_t i = 0; i < args.count; i++)
            all = (condition->op == OP_AND ? both_of : either_of)(query, all,
                                                                  boxes_of(query, args.at[i]));
        return all;
    }
    if (condition->op == OP_CALL && args.count == 2 && args.at[0]->op == OP_STRUCT &&
        sql_is_list(args.at[1]->value.kind)) {
        const struct sql_value *value = &args.at[1]->value;
        if (condition->function->fn == sql_fn_in)
            return of_tuples(query, args.at[0]->args, value->items, value->count);
        if (condition->function->fn == sql_fn_compare && condition->function->variant == SQL_EQUAL)
            return of_tuples(query, args.at[0]->args, value, 1);
    }
    return of_one_field(query, condition);
}

/* It gives back its effort, which sql_key_ranges will need. So a plan may ask only once. */
struct tab_span *sql_key_bounds(struct sql_query *query, struct sql_exprs conditions)
{
    struct tab_span *bounds = BASE_NEW_ARRAY(&query->arena, struct tab_span, query->scan.key.count);
    uint64_t effort = query->work.effort;
    struct boxes boxes = boxes_of(query, &(struct sql_expr){ OP_AND, .args = conditions });
    for (size_t i = 0; i < query->scan.key.count; i++) {
        struct sql_ranges all = field_in_all(query, boxes, i);
        if (all.count)
            bounds[i] = (struct tab_span){ all.spans->start, all.spans[all.count - 1].end };
        bounds[i].point = sql_span_is_point(bounds[i]);
    }
    query->work.effort = effort;
    return bounds;
}

/* ---- from boxes to keys ---- */

struct builder {
    struct base_arena *arena;
    const struct sql_key_format *format;
    struct box box;
    struct sql_ranges keys;
    size_t bytes; /* beyond KEY_BYTES_MAX the attempt is given up */
};
/* The keys whose first fields have certain values. */
struct stem {
    size_t field;             /* the next one */
    struct base_bytes prefix; /* those fields, each with its delimiter */
    struct base_bytes least;  /* may be shorter: ordered code leaves out empty fields at the end */
    size_t room;              /* about so many spans may be made of them */
};

static void add_keys(struct builder *builder, struct stem stem);

static struct base_bytes join(struct builder *builder, struct base_bytes prefix,
                              struct base_bytes field, struct base_bytes suffix)
{
    struct base_buf key = { 0 };
    builder->bytes += prefix.len + field.len + suffix.len;
    if (builder->bytes > KEY_BYTES_MAX)
        return prefix;
    base_buf_put_bytes(&key, prefix);
    (builder->format->layout == KEY_ORDERED_CODE ? sql_key_put_escaped : base_buf_put_bytes)(&key,
                                                                                             field);
    base_buf_put_bytes(&key, suffix);
    return base_buf_keep(builder->arena, &key);
}

static void add_span(struct builder *builder, struct tab_span keys)
{
    builder->bytes += SPAN_BYTES + keys.end.len;
    if (tab_span_clip(&keys, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY))
        SQL_PUSH(builder->arena, builder->keys.spans, builder->keys.count, keys);
}

/* The keys in which a delimiter follows this field. */
static struct tab_span keys_with(struct builder *builder, struct stem stem, struct base_bytes field)
{
    return sql_span_of_prefix(builder->arena,
                              join(builder, stem.prefix, field, builder->format->delimiter));
}

/* A delimiter need not sort before the bytes of a field: a#1 comes after a!#1. So the keys of a
 * field that is a prefix of a bound may lie on the wrong side of that bound. Only texts can have
 * several such prefixes. */
static void add_delimited(struct builder *builder, struct stem stem, struct tab_span fields,
                          struct tab_span keys)
{
    const struct sql_key_part *type = &builder->format->fields[stem.field];
    struct base_bytes start = fields.start, end = fields.end;
    bool text = sql_is_text(type->kind);
    builder->keys.exact &= !text;
    if (text ? start.len && start.data[start.len - 1] == 0
             : start.len > sql_key_number_length(type, start)) {
        struct tab_span excluded = keys_with(builder, stem, sql_slice(start, 0, start.len - 1));
        struct tab_span before = keys;
        if (text && tab_span_clip(&before, BASE_BYTES_EMPTY, excluded.start))
            add_span(builder, before);
        keys.start = excluded.end;
        if (excluded.end.len)
            add_span(builder, keys);
    } else {
        add_span(builder, keys);
    }
    for (size_t len = text ? 0 : sql_key_number_length(type, end);
         len < end.len && builder->bytes <= KEY_BYTES_MAX; len++) {
        if (end.data[len] > builder->format->delimiter.data[0])
            continue;
        builder->bytes += len / 64; /* for the time of the comparison */
        if (base_bytes_cmp(sql_slice(end, 0, len), start) >= 0)
            add_span(builder, keys_with(builder, stem, sql_slice(end, 0, len)));
    }
}

static void add_range(struct builder *builder, struct stem stem, struct tab_span fields)
{
    const struct sql_key_format *format = builder->format;
    struct tab_span keys = {
        fields.start.len ? join(builder, stem.prefix, fields.start, BASE_BYTES_EMPTY) : stem.least,
        fields.end.len ? join(builder, stem.prefix, fields.end, BASE_BYTES_EMPTY)
                       : sql_span_of_prefix(builder->arena, stem.prefix).end
    };
    builder->keys.exact &= stem.field + 1 >= builder->box.count;
    if (format->layout == KEY_DELIMITED && stem.field + 1 < format->count &&
        (fields.start.len || fields.end.len))
        add_delimited(builder, stem, fields, keys);
    else
        add_span(builder, keys);
}

/* For a field that is not the last. */
static void add_value(struct builder *builder, struct stem stem, struct base_bytes field)
{
    const struct sql_key_part *type = &builder->format->fields[stem.field];
    struct base_bytes delimiter = builder->format->delimiter;
    struct base_bytes prefix = join(builder, stem.prefix, field, delimiter);
    struct stem next = { stem.field + 1, prefix, prefix, stem.room };
    if (builder->bytes > KEY_BYTES_MAX)
        return;
    if (builder->format->layout == KEY_DELIMITED) {
        const uint8_t *text = prefix.data + stem.prefix.len;
        if (sql_is_text(type->kind) &&
            memmem(text, field.len + delimiter.len - 1, delimiter.data, delimiter.len))
            return; /* no key has this field, because the delimiter would end it earlier */
    } else if (field.len) {
        next.least.len -= delimiter.len;
    } else {
        if (!type->nullable) /* an application may have left out the 00 00 of an empty field */
            add_keys(builder, next);
        next.prefix = join(builder, stem.prefix, field, BASE_BYTES_LIT("\0\0\0\1"));
        next.least = stem.least;
    }
    add_keys(builder, next);
}

/* Without room for each of the field's ranges, neighbours are joined. */
static void add_keys(struct builder *builder, struct stem stem)
{
    struct sql_ranges ranges = field_in(builder->box, stem.field);
    if (ranges.count == 0) {
        add_range(builder, stem, (struct tab_span){ 0 });
        return;
    }
    size_t step = howmany(ranges.count, MAX(stem.room, 1));
    stem.room /= ranges.count;
    builder->keys.exact &= step == 1;
    for (size_t i = 0; i < ranges.count && builder->bytes <= KEY_BYTES_MAX; i += step) {
        struct tab_span fields = { ranges.spans[i].start,
                                   ranges.spans[MIN(i + step, ranges.count) - 1].end };
        if (sql_span_is_point(fields) && stem.field + 1 < builder->format->count) {
            add_value(builder, stem, fields.start);
        } else if (sql_span_is_point(fields) && fields.start.len) {
            struct base_bytes key = join(builder, stem.prefix, fields.start, BASE_BYTES_EMPTY);
            add_span(builder, (struct tab_span){ key, tab_key_after(builder->arena, key) });
        } else {
            add_range(builder, stem, fields);
        }
    }
}

struct sql_ranges sql_key_ranges(struct sql_query *query, struct sql_exprs conditions)
{
    struct boxes boxes = boxes_of(query, &(struct sql_expr){ OP_AND, .args = conditions });
    for (size_t room = SPANS_MAX; room && !is_any_key(boxes); room /= 16) {
        if (boxes.count > room)
            boxes = hull_of(query, boxes);
        struct builder builder = { &query->arena, &query->scan.key, .keys.exact = boxes.exact };
        for (size_t i = 0; i < boxes.count && builder.bytes <= KEY_BYTES_MAX; i++) {
            builder.box = boxes.at[i];
            add_keys(&builder, (struct stem){ .room = room / boxes.count });
        }
        if (builder.bytes <= KEY_BYTES_MAX)
            return sql_ranges_unite(builder.keys);
    }
    return (struct sql_ranges){ BASE_NEW(&query->arena, struct tab_span), 1,
                                is_any_key(boxes) && boxes.exact };
}
