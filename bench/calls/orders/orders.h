/* orders.h: a table of orders whose content follows from their ids, so that every answer can be
 * checked without a copy of the data. orders.c chooses the calls and judges the answers. A dialect
 * translates them for one kind of server. */
#ifndef BENCH_ORDERS_H
#define BENCH_ORDERS_H

#include "../workload.h"

enum { ORDER_NOTE_BYTES = 130, ORDER_WORD_BYTES = 24, ORDERS_IN_ANSWER_MAX = 100 };

/* About 250 bytes as JSON. All but the note is indexed. An update changes `updated`, from which
 * the status and the note follow. After ORDER_REPRICE the total follows from it too. */
struct order {
    int64_t id, total, updated;
    const char *status;
    char customer[ORDER_WORD_BYTES], city[ORDER_WORD_BYTES], note[ORDER_NOTE_BYTES + 1];
};

/* The table was loaded with the ids from 1 to `rows`. */
struct order order_make(long rows, int64_t id, int64_t updated);

enum order_verb {
    ORDER_PUT,     /* inserts or replaces the orders */
    ORDER_UPDATE,  /* replaces one that exists */
    ORDER_REPRICE, /* replaces several that exist, with new totals */
    ORDER_LOOKUP,
    ORDER_QUERY,  /* for the orders of this one's customer, by id */
    ORDER_RANKED, /* the same by descending total and id, with or without the composite index */
    ORDER_TOP,    /* the `count` orders with the highest totals */
    ORDER_COUNT,
    ORDER_SUM,  /* of the totals */
    ORDER_JOIN, /* counts the orders with this one's city and status, which no index has both of */
};

static inline bool order_verb_writes(enum order_verb verb)
{
    return verb == ORDER_PUT || verb == ORDER_UPDATE || verb == ORDER_REPRICE;
}

static inline bool order_verb_aggregates(enum order_verb verb)
{
    return verb == ORDER_COUNT || verb == ORDER_SUM || verb == ORDER_JOIN;
}

struct order_request {
    enum order_verb verb;
    const struct order *orders; /* one, or `count` for ORDER_PUT and ORDER_REPRICE */
    size_t count;
    /* Unless it is 0, a filter asks for totals below it, or with ORDER_QUERY for such ids. All
     * orders pass. It differs from call to call, so that no cache of results has the answer. */
    int64_t bound;
};

struct order_answer {
    int64_t number; /* the count, the sum, or how many orders were written or returned */
    struct order orders[ORDERS_IN_ANSWER_MAX];
};

struct order_dialect {
    void (*encode)(const struct workload_options *options, const struct order_request *request,
                   struct call *call, struct base_arena *scratch);
    /* False: the reply is malformed, or has an order that differs from order_make's. */
    bool (*decode)(long rows, const struct call *call, struct order_answer *answer,
                   struct base_arena *scratch);
    /* Likewise for a line of an export. */
    bool (*parse)(long rows, const char *line, struct order *order);
};
extern const struct order_dialect ORDERS_DATASTORE, ORDERS_SQL;

/* The number that follows the first `label` in the text, or 0. */
static inline int64_t order_number_after(const char *text, const char *label)
{
    const char *found = strstr(text, label);
    return found ? strtoll(found + strlen(label), NULL, 10) : 0;
}

#endif
