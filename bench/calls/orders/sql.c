/* sql.c: the orders as jsonb documents in PostgreSQL. postgres.js has the schema. */
#include <inttypes.h>

#include "orders.h"

enum { DOCUMENT_BYTES = 400 };

#define OF_CUSTOMER "SELECT id, doc FROM orders WHERE doc ->> 'customer' = $1 "
static const char *const STATEMENTS[] = {
    [ORDER_PUT] = "INSERT INTO orders SELECT key::bigint, value FROM jsonb_each($1)",
    [ORDER_UPDATE] = "UPDATE orders SET doc = $2 WHERE id = $1",
    [ORDER_REPRICE] = "UPDATE orders SET doc = value FROM jsonb_each($1) WHERE id = key::bigint",
    [ORDER_LOOKUP] = "SELECT id, doc FROM orders WHERE id = $1",
    [ORDER_QUERY] = (OF_CUSTOMER "ORDER BY id"),
    [ORDER_RANKED] = (OF_CUSTOMER "ORDER BY (doc -> 'total')::bigint DESC, id DESC"),
    [ORDER_TOP] = "SELECT id, doc FROM orders ORDER BY (doc -> 'total')::bigint DESC LIMIT 10",
    [ORDER_COUNT] = "SELECT count(*) FROM orders",
    [ORDER_SUM] = "SELECT sum((doc -> 'total')::bigint) FROM orders",
    [ORDER_JOIN] =
        "SELECT count(*) FROM orders WHERE doc ->> 'city' = $1 AND doc ->> 'status' = $2",
};
#define TOTAL_BELOW " FROM orders WHERE (doc -> 'total')::bigint < $1"
/* PostgreSQL has no cache of results, so the other statements leave out a request's bound. */
static const char BOUNDED_COUNT[] = "SELECT count(*)" TOTAL_BELOW;
static const char BOUNDED_SUM[] = "SELECT sum((doc -> 'total')::bigint)" TOTAL_BELOW;

/* As PostgreSQL prints it, with the shorter keys first. */
static const char *document_of(const struct order *order, char text[DOCUMENT_BYTES])
{
    snprintf(text, DOCUMENT_BYTES,
             "{\"city\": \"%s\", \"note\": \"%s\", \"total\": %" PRId64 ", \"status\": \"%s\", "
             "\"updated\": %" PRId64 ", \"customer\": \"%s\"}",
             order->city, order->note, order->total, order->status, order->updated,
             order->customer);
    return text;
}

static void encode(const struct workload_options *options, const struct order_request *request,
                   struct call *call, struct base_arena *scratch)
{
    const struct order *order = request->orders;
    struct base_buf *out = &call->request;
    char text[DOCUMENT_BYTES];
    call->method = STATEMENTS[request->verb];
    base_buf_clear(out);
    switch (request->verb) {
    case ORDER_PUT:
    case ORDER_REPRICE:
        for (size_t i = 0; i < request->count; i++)
            base_buf_printf(out, "%c\"%" PRId64 "\": %s", i ? ',' : '{', order[i].id,
                            document_of(&order[i], text));
        base_buf_put_u8(out, '}');
        break;
    case ORDER_UPDATE:
        base_buf_printf(out, "%" PRId64 "%c%s", order->id, 0, document_of(order, text));
        break;
    case ORDER_LOOKUP:
        base_buf_printf(out, "%" PRId64, order->id);
        break;
    case ORDER_QUERY:
    case ORDER_RANKED:
        base_buf_printf(out, "%s", order->customer);
        break;
    case ORDER_JOIN:
        base_buf_printf(out, "%s%c%s", order->city, 0, order->status);
        break;
    case ORDER_COUNT:
    case ORDER_SUM:
        if (!request->bound)
            return;
        call->method = request->verb == ORDER_COUNT ? BOUNDED_COUNT : BOUNDED_SUM;
        base_buf_printf(out, "%" PRId64, request->bound);
        break;
    default:
        return;
    }
    base_buf_put_u8(out, 0);
}

static bool parse(long rows, const char *line, struct order *order)
{
    char *rest, text[DOCUMENT_BYTES];
    *order = order_make(rows, strtoll(line, &rest, 10), order_number_after(line, "\"updated\": "));
    size_t len = strlen(document_of(order, text));
    return *rest == '\t' && strncmp(rest + 1, text, len) == 0 && rest[1 + len] == '\n';
}

static bool decode(long rows, const struct call *call, struct order_answer *answer,
                   struct base_arena *scratch)
{
    const char *line = (const char *)call->reply.data;
    if (order_verb_writes(call->verb) || order_verb_aggregates(call->verb)) {
        answer->number = strtoll(line, NULL, 10);
        return true;
    }
    for (; *line; line = strchr(line, '\n') + 1)
        if (answer->number == ORDERS_IN_ANSWER_MAX ||
            !parse(rows, line, &answer->orders[answer->number++]))
            return false;
    return true;
}

const struct order_dialect ORDERS_SQL = { encode, decode, parse };
