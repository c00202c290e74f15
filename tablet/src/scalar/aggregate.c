/* aggregate.c: see aggregate.h. */
#include "aggregate.h"

#include <math.h>
#include <stdlib.h>

#include "base/codec.h"
#include "hll.h"

enum {
    COUNT,
    COUNTIF,
    HLL_MERGE,
    HLL_MERGE_PARTIAL,
    HLL_INIT,
    SUM_WHOLE,
    SUM_REAL,
    AVG_WHOLE,
    AVG_REAL,
    LEAST,
    GREATEST,
    ANY,
    BIT_AND,
    BIT_OR,
    BIT_XOR,
    COLLECT,
    JOIN,
    CONCAT,
    QUANTILES,
    TOP_COUNT,
    TOP_SUM,
    COVAR_POP,
    COVAR_SAMP,
    CORR,
    VAR_POP,
    VAR_SAMP,
    STDDEV_POP,
    STDDEV_SAMP
};

enum { HLL_NEW_BYTES_MAX = 64 << 10 };

struct sql_kept {
    struct sql_kept *next;
    struct sql_value value, memory[];
};

static void keep(struct sql_work *work, struct sql_total *total, struct sql_value value)
{
    size_t size = sizeof(struct sql_kept) + value.weight;
    if (!sql_afford(work, 1, size) || !sql_spend(work, size))
        return;
    struct sql_kept *kept = base_malloc(size);
    kept->next = total->kept;
    kept->value = sql_copy(value, kept->memory);
    total->kept = kept;
    work->held += size;
}

void sql_total_destroy(struct sql_work *work, struct sql_total *total)
{
    for (struct sql_kept *kept; (kept = total->kept); free(kept)) {
        total->kept = kept->next;
        work->held -= sizeof(*kept) + kept->value.weight;
    }
}

/* The kept values, the oldest first. NULL: the query has failed. */
static struct sql_value *in_order(struct sql_work *work, const struct sql_kept *kept, size_t count)
{
    struct sql_value *items = sql_items(work, count);
    for (size_t i = count; items && kept; kept = kept->next)
        items[--i] = kept->value;
    return items;
}

static struct sql_value collected(struct sql_work *work, const struct sql_kept *kept, size_t count)
{
    return sql_list(work, SQL_ARRAY, in_order(work, kept, count), count);
}

/* NaN is both the least and the greatest. */
static bool replaces(int64_t variant, const struct sql_value *value, const struct sql_value *best)
{
    if (variant == ANY)
        return false;
    if (sql_is_nan(*value) || sql_is_nan(*best))
        return sql_is_nan(*value);
    return variant == LEAST ? sql_order(value, best) < 0 : sql_order(value, best) > 0;
}

/* Welford's method for pairs. The state is a kept value, so that all other totals stay small. */
struct moments {
    double mean_x, mean_y, xx, yy, xy;
};

static void add_pair(struct sql_work *work, struct sql_total *total, double x, double y)
{
    static const struct moments none;
    if (!total->kept)
        keep(work, total, sql_text(SQL_BYTES, base_bytes(&none, sizeof(none))));
    if (!total->kept)
        return;
    struct moments *sums = (void *)total->kept->value.text.data;
    double dx = x - sums->mean_x, dy = y - sums->mean_y;
    sums->mean_x += dx / (double)total->count;
    sums->mean_y += dy / (double)total->count;
    sums->xx += dx * (x - sums->mean_x);
    sums->yy += dy * (y - sums->mean_y);
    sums->xy += dx * (y - sums->mean_y);
}

/* The APPROX aggregates are exact here, and keep all values. `whole` is their last argument. */
static void add_sample(struct sql_work *work, struct sql_total *total,
                       const struct sql_function *function, const struct sql_value *args,
                       size_t count)
{
    struct sql_value number = args[count - 1];
    struct sql_value weight = function->variant == TOP_SUM ? args[1] : sql_int(1);
    if (number.kind == SQL_NULL || number.i < 1 || (total->whole && total->whole != number.i))
        sql_fail(work, BASE_OUT_OF_RANGE, "The last argument of %s must be a constant above 0",
                 function->name);
    else if (weight.kind != SQL_NULL && !(weight.kind == SQL_INT64 ? weight.i >= 0 : weight.f >= 0))
        sql_fail(work, BASE_OUT_OF_RANGE, "A weight of APPROX_TOP_SUM is negative or NaN");
    total->whole = number.i;
    keep(work, total, function->variant == QUANTILES ? args[0] : sql_pair(work, args[0], weight));
}

static struct sql_value sketch_of(struct sql_work *work, const struct sql_total *total,
                                  int64_t variant)
{
    size_t count = total->hll.kept_count;
    return sql_hll_sketch(work, collected(work, total->kept, count),
                          variant == HLL_INIT ? total->hll.folded : count, total->hll.precision);
}

static void add_to_sketch(struct sql_work *work, struct sql_total *total, int64_t variant,
                          const struct sql_value *args, size_t count)
{
    int64_t precision = count > 1 ? args[1].i : SQL_HLL_PRECISION;
    if (precision < SQL_HLL_PRECISION_MIN || precision > SQL_HLL_PRECISION ||
        (total->hll.precision && total->hll.precision != precision))
        sql_fail(work, BASE_OUT_OF_RANGE,
                 "The precision of HLL_COUNT.INIT must be a constant from %d to %d",
                 SQL_HLL_PRECISION_MIN, SQL_HLL_PRECISION);
    keep(work, total, args[0]);
    total->hll.precision = (uint32_t)precision;
    total->hll.kept_count++;
    total->hll.new_bytes += sizeof(struct sql_kept) + args[0].weight;
    if (total->hll.new_bytes < HLL_NEW_BYTES_MAX || sql_failed(work))
        return;
    struct sql_value sketch = sketch_of(work, total, variant);
    sql_total_destroy(work, total);
    keep(work, total, sketch);
    total->hll.kept_count = 1;
    total->hll.new_bytes = 0;
    total->hll.folded = true;
}

void sql_total_add(struct sql_work *work, struct sql_total *total,
                   const struct sql_function *function, const struct sql_value *args, size_t count)
{
    struct sql_value value = args[0];
    bool sees_null = function->flags & SQL_SEES_NULL;
    if (!sees_null && (value.kind == SQL_NULL || args[count - 1].kind == SQL_NULL))
        return;
    bool first = total->count++ == 0;
    switch (function->variant) {
    case COUNT:
        break;
    case COUNTIF:
    case SUM_WHOLE:
    case AVG_WHOLE:
        total->whole += value.i;
        break;
    case SUM_REAL:
    case AVG_REAL:
        total->real += value.f;
        break;
    case BIT_AND:
        total->whole = first ? value.i : total->whole & value.i;
        break;
    case BIT_OR:
        total->whole |= value.i;
        break;
    case BIT_XOR:
        total->whole ^= value.i;
        break;
    case LEAST:
    case GREATEST:
    case ANY:
        if (!total->kept || replaces(function->variant, &value, &total->kept->value)) {
            sql_total_destroy(work, total);
            keep(work, total, value);
        }
        break;
    case QUANTILES ... TOP_SUM:
        add_sample(work, total, function, args, count);
        break;
    case HLL_MERGE ... HLL_INIT:
        add_to_sketch(work, total, function->variant, args, count);
        break;
    case COVAR_POP ... CORR:
        add_pair(work, total, value.f, args[1].f);
        break;
    case JOIN:
    case CONCAT:
    case COLLECT:
        if (function->variant == JOIN && !first)
            keep(work, total, count > 1 ? args[1] : sql_text(value.kind, BASE_BYTES_LIT(",")));
        keep(work, total, value);
        break;
    default: { /* Welford's method */
        double distance = value.f - total->real;
        total->real += distance / (double)total->count;
        total->squares += distance * (value.f - total->real);
    }
    }
}

static struct sql_value concatenated(struct sql_work *work, const struct sql_total *total)
{
    size_t count = 0;
    for (const struct sql_kept *kept = total->kept; kept; kept = kept->next)
        count += kept->value.count;
    struct sql_value *items = sql_items(work, count);
    size_t at = count;
    for (const struct sql_kept *kept = total->kept; items && kept; kept = kept->next)
        for (size_t i = kept->value.count; i-- > 0;)
            items[--at] = kept->value.items[i];
    return sql_list(work, SQL_ARRAY, items, count);
}

static struct sql_value *sorted(struct sql_work *work, const struct sql_total *total,
                                int (*order)(const void *, const void *))
{
    size_t count = (size_t)total->count;
    struct sql_value *items = in_order(work, total->kept, count);
    if (!sql_spend(work, count * SQL_EFFORT_SORT))
        return NULL;
    qsort(items, count, sizeof(*items), order);
    return items;
}

static struct sql_value quantiles(struct sql_work *work, const struct sql_total *total)
{
    size_t parts = (size_t)total->whole, count = (size_t)total->count;
    struct sql_value *values = sorted(work, total, sql_order), *items = sql_items(work, parts + 1);
    for (size_t i = 0; values && items && i <= parts; i++)
        items[i] = values[i ? (i * count - 1) / parts : 0];
    return sql_list(work, SQL_ARRAY, items, parts + 1);
}

static int by_value(const void *a, const void *b)
{
    return sql_order(((const struct sql_value *)a)->items, ((const struct sql_value *)b)->items);
}

static int heaviest_first(const void *a, const void *b)
{
    const struct sql_value *x = a, *y = b;
    return sql_order(&y->items[1], &x->items[1]) ?: by_value(a, b);
}

static struct sql_value plus(struct sql_work *work, struct sql_value a, struct sql_value b)
{
    if (a.kind == SQL_NULL || b.kind == SQL_NULL)
        return a.kind == SQL_NULL ? b : a;
    if (a.kind == SQL_FLOAT64)
        return sql_float(a.f + b.f);
    return a.i > INT64_MAX - b.i ? SQL_ERROR(work, "INT64 overflow in APPROX_TOP_SUM")
                                 : sql_int(a.i + b.i);
}

static struct sql_value top(struct sql_work *work, const struct sql_total *total)
{
    struct sql_value *pairs = sorted(work, total, by_value);
    size_t count = 0;
    for (int64_t i = 0; pairs && i < total->count && !sql_failed(work);) {
        struct sql_value first = pairs[i], sum = SQL_NO_VALUE;
        for (; i < total->count && by_value(&first, &pairs[i]) == 0; i++)
            sum = plus(work, sum, pairs[i].items[1]);
        pairs[count++] = sql_pair(work, first.items[0], sum);
    }
    if (!pairs || sql_failed(work))
        return SQL_NO_VALUE;
    qsort(pairs, count, sizeof(*pairs), heaviest_first);
    return sql_list(work, SQL_ARRAY, pairs, count < total->whole ? count : (size_t)total->whole);
}

static struct sql_value covariance(const struct sql_total *total, int64_t variant)
{
    const struct moments *sums = (const void *)total->kept->value.text.data;
    int64_t freedom = total->count - (variant != COVAR_POP);
    if (freedom == 0)
        return SQL_NO_VALUE;
    return sql_float(sums->xy /
                     (variant == CORR ? sqrt(sums->xx) * sqrt(sums->yy) : (double)freedom));
}

static struct sql_value joined(struct sql_work *work, const struct sql_total *total)
{
    struct sql_value pieces = collected(work, total->kept, 2 * (size_t)total->count - 1);
    struct base_buf out = { 0 };
    for (size_t i = 0; !sql_failed(work) && i < pieces.count; i++)
        sql_append(work, &out, pieces.items[i].text);
    return sql_text_of(work, total->kept->value.kind, &out);
}

static struct sql_value spread(const struct sql_total *total, int64_t variant)
{
    int64_t freedom = total->count - (variant == VAR_SAMP || variant == STDDEV_SAMP);
    if (freedom == 0)
        return SQL_NO_VALUE;
    double variance = total->squares / (double)freedom;
    return sql_float(variant >= STDDEV_POP ? sqrt(variance) : variance);
}

struct sql_value sql_total_result(struct sql_work *work, const struct sql_total *total,
                                  const struct sql_function *function)
{
    if (total->count == 0)
        return function->variant <= HLL_MERGE ? sql_int(0) : SQL_NO_VALUE;
    switch (function->variant) {
    case COUNT:
        return sql_int(total->count);
    case HLL_MERGE:
        return sql_hll_count(work, sketch_of(work, total, HLL_MERGE));
    case HLL_MERGE_PARTIAL:
    case HLL_INIT:
        return sketch_of(work, total, function->variant);
    case SUM_REAL:
        return sql_float(total->real);
    case AVG_WHOLE:
        return sql_float((double)total->whole / (double)total->count);
    case AVG_REAL:
        return sql_float(total->real / (double)total->count);
    case LEAST:
    case GREATEST:
    case ANY:
        return total->kept->value;
    case COLLECT:
        return collected(work, total->kept, (size_t)total->count);
    case JOIN:
        return joined(work, total);
    case CONCAT:
        return concatenated(work, total);
    case QUANTILES:
        return quantiles(work, total);
    case TOP_COUNT:
    case TOP_SUM:
        return top(work, total);
    case COVAR_POP ... CORR:
        return covariance(total, function->variant);
    case VAR_POP ... STDDEV_SAMP:
        return spread(total, function->variant);
    default:
        return total->whole == (int64_t)total->whole ? sql_int((int64_t)total->whole)
                                                     : SQL_ERROR(work, "INT64 overflow in SUM");
    }
}

/* ---- stored totals ---- */

/* For LEAST, GREATEST and ANY, `whole` counts the further parts that have the same value. */
struct part {
    struct sql_total total;
    struct sql_value value;
};

static bool is_sketch(int64_t variant)
{
    return variant >= HLL_MERGE && variant <= HLL_INIT;
}

enum sql_merging sql_total_merging(const struct sql_function *function)
{
    int64_t variant = function->variant;
    if (variant > BIT_XOR || function->flags & SQL_ONCE)
        return SQL_NO_MERGE;
    bool subtracts =
        variant <= COUNTIF || variant == SUM_WHOLE || variant == AVG_WHOLE || variant == BIT_XOR;
    return subtracts ? SQL_SUBTRACTS : SQL_MERGES;
}

const struct sql_function *sql_total_merger(const struct sql_function *function)
{
    return function->variant == HLL_INIT
               ? sql_function_find(BASE_BYTES_LIT("HLL_COUNT.MERGE_PARTIAL"))
               : function;
}

void sql_total_put(struct sql_work *work, const struct sql_total *total,
                   const struct sql_function *function, struct base_buf *out)
{
    bool sketch = is_sketch(function->variant);
    unsigned __int128 whole = sketch ? 0 : total->whole;
    if (total->count == 0)
        return;
    base_buf_put_varint(out, (uint64_t)total->count);
    base_buf_put_varint(out, (uint64_t)whole);
    base_buf_put_varint(out, (uint64_t)(whole >> 64));
    if (!total->kept)
        return;
    struct sql_value value =
        sketch ? sketch_of(work, total, function->variant) : total->kept->value;
    base_buf_put_u8(out, value.kind);
    sql_put_key(out, value);
}

static struct part part_of(struct sql_work *work, struct base_bytes in)
{
    struct part part = { 0 };
    uint64_t count = 0, low = 0, high = 0;
    uint8_t kind;
    if (in.len && !(base_take_varint(&in, &count) && base_take_varint(&in, &low) &&
                    base_take_varint(&in, &high)))
        sql_fail(work, BASE_DATA_LOSS, "A stored total is malformed");
    part.total.count = (int64_t)count;
    part.total.whole = (__int128)((unsigned __int128)high << 64 | low);
    if (base_take_u8(&in, &kind))
        part.value = sql_take_key(work, &in, kind);
    return part;
}

static void merge_part(struct sql_work *work, struct sql_total *total, int64_t variant,
                       const struct part *part)
{
    switch (variant) {
    case HLL_MERGE ... HLL_INIT:
        add_to_sketch(work, total, variant, &part->value, 1);
        break;
    case SUM_REAL:
    case AVG_REAL:
        total->real += part->total.real;
        break;
    case LEAST ... ANY:
        if (total->kept && sql_order(&part->value, &total->kept->value) == 0) {
            total->whole += part->total.whole + 1;
        } else if (!total->kept || replaces(variant, &part->value, &total->kept->value)) {
            sql_total_destroy(work, total);
            keep(work, total, part->value);
            total->whole = part->total.whole;
        }
        break;
    case BIT_AND:
        total->whole = total->count ? total->whole & part->total.whole : part->total.whole;
        break;
    case BIT_OR:
        total->whole |= part->total.whole;
        break;
    case BIT_XOR:
        total->whole ^= part->total.whole;
        break;
    default:
        total->whole += part->total.whole;
    }
    total->count += part->total.count;
}

/* A sketch or a set of bits forgets nothing, which is right if the new part contains the old. */
static bool retract_part(struct sql_work *work, struct sql_total *total, int64_t variant,
                         const struct part *old, const struct part *fresh)
{
    total->count -= old->total.count;
    switch (variant) {
    case HLL_MERGE ... HLL_INIT:
        return fresh->total.count &&
               sql_is_true(sql_equal(fresh->value,
                                     sql_hll_sketch(work, sql_pair(work, fresh->value, old->value),
                                                    2, SQL_HLL_PRECISION)));
    case SUM_REAL:
    case AVG_REAL: /* rounding errors would add up, and an infinity would stay */
        return false;
    case LEAST ... ANY:
        return total->kept && (sql_order(&old->value, &total->kept->value) || total->whole-- > 0);
    case BIT_AND:
        return fresh->total.count && !(fresh->total.whole & ~old->total.whole);
    case BIT_OR:
        return !(old->total.whole & ~fresh->total.whole);
    case BIT_XOR:
        total->whole ^= old->total.whole;
        return true;
    default:
        total->whole -= old->total.whole;
        return true;
    }
}

bool sql_total_replace(struct sql_work *work, struct sql_total *total,
                       const struct sql_function *function, struct base_bytes before,
                       struct base_bytes after)
{
    if (base_bytes_eq(before, after))
        return true;
    struct part old = part_of(work, before), fresh = part_of(work, after);
    bool alone = old.total.count == total->count;
    if (alone) {
        sql_total_destroy(work, total);
        *total = (struct sql_total){ 0 };
    }
    if (fresh.total.count && !sql_failed(work))
        merge_part(work, total, function->variant, &fresh);
    return (alone || !old.total.count ||
            retract_part(work, total, function->variant, &old, &fresh)) &&
           !sql_failed(work);
}

const struct sql_function sql_aggregate_functions[] = {
    { "COUNT", NULL, SQL_INT64, { SQL_ANY }, COUNT },
    { "COUNTIF", NULL, SQL_INT64, { SQL_BOOL }, COUNTIF },
    { "SUM", NULL, SQL_INT64, { SQL_INT64 }, SUM_WHOLE },
    { "SUM", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, SUM_REAL },
    { "AVG", NULL, SQL_FLOAT64, { SQL_INT64 }, AVG_WHOLE },
    { "AVG", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, AVG_REAL },
    { "MIN", NULL, SQL_ORDERED, { SQL_ORDERED }, LEAST },
    { "MAX", NULL, SQL_ORDERED, { SQL_ORDERED }, GREATEST },
    { "ANY_VALUE", NULL, SQL_ANY, { SQL_ANY }, ANY },
    { "LOGICAL_AND", NULL, SQL_BOOL, { SQL_BOOL }, LEAST },
    { "LOGICAL_OR", NULL, SQL_BOOL, { SQL_BOOL }, GREATEST },
    { "BIT_AND", NULL, SQL_INT64, { SQL_INT64 }, BIT_AND },
    { "BIT_OR", NULL, SQL_INT64, { SQL_INT64 }, BIT_OR },
    { "BIT_XOR", NULL, SQL_INT64, { SQL_INT64 }, BIT_XOR },
    { "ARRAY_AGG", NULL, SQL_ANY | SQL_MANY, { SQL_ANY }, COLLECT, SQL_SEES_NULL },
    { "ARRAY_CONCAT_AGG", NULL, SQL_ANY | SQL_MANY, { SQL_ANY | SQL_MANY }, CONCAT },
    { "APPROX_COUNT_DISTINCT", NULL, SQL_INT64, { SQL_ANY }, COUNT, SQL_ONCE },
    { "APPROX_QUANTILES", NULL, SQL_ORDERED | SQL_MANY, { SQL_ORDERED, SQL_INT64 }, QUANTILES },
    { "APPROX_TOP_COUNT",
      NULL,
      SQL_COUNTED | SQL_MANY,
      { SQL_ORDERED, SQL_INT64 },
      TOP_COUNT,
      SQL_SEES_NULL },
    { "APPROX_TOP_SUM",
      NULL,
      SQL_SUMMED | SQL_MANY,
      { SQL_ORDERED, SQL_INT64, SQL_INT64 },
      TOP_SUM,
      SQL_SEES_NULL },
    { "APPROX_TOP_SUM",
      NULL,
      SQL_SUMMED | SQL_MANY,
      { SQL_ORDERED, SQL_FLOAT64, SQL_INT64 },
      TOP_SUM,
      SQL_SEES_NULL },
    { "HLL_COUNT.INIT", NULL, SQL_BYTES, { SQL_INT64, SQL_INT64 | SQL_OPTIONAL }, HLL_INIT },
    { "HLL_COUNT.INIT", NULL, SQL_BYTES, { SQL_TEXT, SQL_INT64 | SQL_OPTIONAL }, HLL_INIT },
    { "HLL_COUNT.MERGE", NULL, SQL_INT64, { SQL_BYTES }, HLL_MERGE },
    { "HLL_COUNT.MERGE_PARTIAL", NULL, SQL_BYTES, { SQL_BYTES }, HLL_MERGE_PARTIAL },
    { "HLL_COUNT.EXTRACT", sql_fn_hll_extract, SQL_INT64, { SQL_BYTES }, 0, SQL_SEES_NULL },
    { "COVAR_POP", NULL, SQL_FLOAT64, { SQL_FLOAT64, SQL_FLOAT64 }, COVAR_POP },
    { "COVAR_SAMP", NULL, SQL_FLOAT64, { SQL_FLOAT64, SQL_FLOAT64 }, COVAR_SAMP },
    { "CORR", NULL, SQL_FLOAT64, { SQL_FLOAT64, SQL_FLOAT64 }, CORR },
    { "STRING_AGG", NULL, SQL_TEXT, { SQL_TEXT, SQL_TEXT | SQL_OPTIONAL }, JOIN },
    { "VAR_POP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_POP },
    { "VAR_SAMP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_SAMP },
    { "VARIANCE", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_SAMP },
    { "STDDEV_POP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_POP },
    { "STDDEV_SAMP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_SAMP },
    { "STDDEV", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_SAMP },
    { NULL },
};
