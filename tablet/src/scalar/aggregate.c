/* aggregate.c: see aggregate.h. */
#include "aggregate.h"

#include <math.h>
#include <stdlib.h>

enum {
    COUNT,
    COUNTIF,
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
    VAR_POP,
    VAR_SAMP,
    STDDEV_POP,
    STDDEV_SAMP
};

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

/* NaN is both the least and the greatest. */
static bool replaces(int64_t variant, const struct sql_value *value, const struct sql_value *best)
{
    if (variant == ANY)
        return false;
    if (sql_is_nan(*value) || sql_is_nan(*best))
        return sql_is_nan(*value);
    return variant == LEAST ? sql_order(value, best) < 0 : sql_order(value, best) > 0;
}

void sql_total_add(struct sql_work *work, struct sql_total *total,
                   const struct sql_function *function, const struct sql_value *args, size_t count)
{
    struct sql_value value = args[0];
    if (function->variant != COLLECT &&
        (value.kind == SQL_NULL || args[count - 1].kind == SQL_NULL))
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
    case JOIN:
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

static struct sql_value collected(struct sql_work *work, const struct sql_kept *kept, size_t count)
{
    struct sql_value *items = sql_items(work, count);
    for (size_t i = count; items && kept; kept = kept->next)
        items[--i] = kept->value;
    return sql_list(work, SQL_ARRAY, items, count);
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
    if (total->count == 0 && function->variant > COUNTIF)
        return SQL_NO_VALUE;
    switch (function->variant) {
    case COUNT:
        return sql_int(total->count);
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
    case VAR_POP ... STDDEV_SAMP:
        return spread(total, function->variant);
    default:
        return total->whole == (int64_t)total->whole ? sql_int((int64_t)total->whole)
                                                     : SQL_ERROR(work, "INT64 overflow in SUM");
    }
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
    { "ARRAY_AGG", NULL, SQL_ANY | SQL_MANY, { SQL_ANY }, COLLECT },
    { "STRING_AGG", NULL, SQL_TEXT, { SQL_TEXT, SQL_TEXT | SQL_OPTIONAL }, JOIN },
    { "VAR_POP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_POP },
    { "VAR_SAMP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_SAMP },
    { "VARIANCE", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, VAR_SAMP },
    { "STDDEV_POP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_POP },
    { "STDDEV_SAMP", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_SAMP },
    { "STDDEV", NULL, SQL_FLOAT64, { SQL_FLOAT64 }, STDDEV_SAMP },
    { NULL },
};
