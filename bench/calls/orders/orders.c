/* orders.c: see orders.h. */
#include "orders.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/random.h>
#include <time.h>

enum { CUSTOMER_ORDERS = 10, CITIES = 1000, TOTAL_MAX = 100000, LOAD_ORDERS = 500 };
enum { TOP_ORDERS = 10, STATUS_COUNT = 4 };
enum { WARM_STRIDE = 10 }; /* fewer orders than an SSTable block or a page of PostgreSQL holds */
static const uint64_t PRIME = 2654435761; /* multiplying by it permutes any smaller range */
static const int64_t LOADED_US = 1600000000000000;
/* A repriced order has an `updated` above REPRICED_US. Its total keeps its remainder by PRICE_STEP,
 * so a sum can be checked beside writers. */
static const int64_t REPRICED_US = 4000000000000000, PRICE_STEP = 1000;

static const struct mix {
    const char *name;
    enum { UNIFORM, EVERY_ORDER, EVERY_BLOCK, PERMUTED } keys;
    enum order_verb verb, other;
    bool is_mixed;  /* --update-percent of its calls have the other verb */
    bool is_steady; /* its requests have a bound, and the orders may have been repriced */
} MIXES[] = {
    { "orders-load", EVERY_ORDER, ORDER_PUT },
    { "orders-warm", EVERY_BLOCK, ORDER_QUERY },
    { "orders-warm-ranked", EVERY_BLOCK, ORDER_RANKED },
    { "orders-lookup", UNIFORM, ORDER_LOOKUP },
    { "orders-query", UNIFORM, ORDER_QUERY },
    { "orders-sort", UNIFORM, ORDER_RANKED },
    { "orders-ranked", UNIFORM, ORDER_RANKED },
    { "orders-update", UNIFORM, ORDER_UPDATE },
    { "orders-count", UNIFORM, ORDER_COUNT },
    { "orders-sum", UNIFORM, ORDER_SUM },
    { "orders-join", UNIFORM, ORDER_JOIN },
    { "steady-update", PERMUTED, ORDER_REPRICE },
    { "steady-lookup", UNIFORM, ORDER_LOOKUP },
    { "steady-mixed", UNIFORM, ORDER_LOOKUP, ORDER_REPRICE, .is_mixed = true },
    { "steady-query", UNIFORM, ORDER_QUERY, .is_steady = true },
    { "steady-top", UNIFORM, ORDER_TOP, .is_steady = true },
    { "steady-count", UNIFORM, ORDER_COUNT, .is_steady = true },
    { "steady-sum", UNIFORM, ORDER_SUM, .is_steady = true },
    { NULL },
};

struct orders {
    const struct workload_options *options;
    const struct order_dialect *dialect;
    const struct mix *mix;
    int64_t sum, begun_us, updates;
    /* Of the last answer: the sum, or the sum of the top orders' totals. */
    int64_t digest;
    /* By id: a repricing of this run has been acknowledged. */
    bool *is_updated;
    /* The numbers of loaded orders, for ORDER_JOIN. */
    int64_t loaded[CITIES][STATUS_COUNT];
    struct order_answer answer;
    unsigned short random[3];
};

/* ---- the table ---- */

static uint64_t hash(uint64_t number)
{
    for (int i = 0; i < 3; i++)
        number = (number ^ number >> 29) * PRIME * PRIME + 1;
    return number ^ number >> 32;
}

static int64_t total_of(int64_t id)
{
    return (int64_t)(hash((uint64_t)id) % TOTAL_MAX);
}

/* Each tenth of the table has one order of each customer. Later orders have new customers. */
static uint64_t customer_of(uint64_t rows, uint64_t row)
{
    uint64_t customers = rows / CUSTOMER_ORDERS;
    return row < rows ? (row * PRIME + hash(row / customers) % customers) % customers : row;
}

static uint64_t city_of(uint64_t customer)
{
    return hash(customer) % CITIES;
}

/* The status, the note and a repriced total follow from these bits. */
static uint64_t bits_of(int64_t id, int64_t updated)
{
    return hash(hash((uint64_t)id) + (uint64_t)updated);
}

/* The number of the loaded orders that have this one's city and status. */
static int64_t *loaded_like(struct orders *self, int64_t id)
{
    uint64_t city = city_of(customer_of((uint64_t)self->options->rows, (uint64_t)id - 1));
    return &self->loaded[city][bits_of(id, LOADED_US + id) % STATUS_COUNT];
}

struct order order_make(long rows, int64_t id, int64_t updated)
{
    static const char *const STATUSES[STATUS_COUNT] = { "placed", "paid", "shipped", "delivered" };
    uint64_t customer = customer_of((uint64_t)rows, (uint64_t)id - 1);
    uint64_t bits = bits_of(id, updated);
    struct order order = { id, total_of(id), updated, STATUSES[bits % STATUS_COUNT] };
    if (updated > REPRICED_US)
        order.total = (order.total + (int64_t)(hash(bits) % TOTAL_MAX) * PRICE_STEP) % TOTAL_MAX;
    snprintf(order.customer, sizeof(order.customer), "c%08" PRIu64, customer);
    snprintf(order.city, sizeof(order.city), "city %03" PRIu64, city_of(customer));
    for (int i = 0; i < ORDER_NOTE_BYTES; i++) {
        bits = bits * PRIME + 1;
        order.note[i] = (char)('a' + ((bits >> 32) * 26 >> 32));
    }
    return order;
}

static bool is_stale(const struct workload_options *options, const struct order *order)
{
    return options->repriced_since_s &&
           order->updated < REPRICED_US + options->repriced_since_s * 1000000;
}

/* ---- calls ---- */

/* The id of the order at this place of a call that reprices. */
static int64_t repriced_id(const struct orders *self, const struct call *call, size_t place)
{
    return 1 + (int64_t)((call->key + place) * PRIME % (uint64_t)self->options->rows);
}

static void call_choose(struct orders *self, struct call *call, uint64_t *position)
{
    const struct mix *mix = self->mix;
    uint64_t rows = (uint64_t)self->options->rows, row,
             count = mix->verb == ORDER_TOP ? TOP_ORDERS : 1;
    long percent = mix->is_mixed ? self->options->update_percent : 0;
    call->verb = nrand48(self->random) % 100 < percent ? mix->other : mix->verb;
    if (mix->keys == EVERY_ORDER) {
        row = (*position)++ * LOAD_ORDERS;
        count = MIN(LOAD_ORDERS, rows - row);
    } else if (mix->keys == EVERY_BLOCK) {
        row = (*position)++ * WARM_STRIDE;
    } else if (mix->keys == PERMUTED) {
        count = WORKLOAD_COMMIT_ROWS;
        row = ((uint64_t)self->options->first_row + (*position)++ * count) % rows;
    } else {
        row = (uint64_t)nrand48(self->random) % rows;
    }
    call->key = row + 1;
    call->count = call->verb == ORDER_QUERY || call->verb == ORDER_RANKED ? CUSTOMER_ORDERS : count;
    call->follows_update = call->verb == ORDER_LOOKUP && self->is_updated[call->key];
}

static void next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    struct orders *self = arg;
    call_choose(self, call, position);
    size_t count = order_verb_writes(call->verb) ? call->count : 1;
    struct order *orders = BASE_NEW_ARRAY(scratch, struct order, count);
    for (size_t i = 0; i < count; i++) {
        int64_t id = (int64_t)(call->key + i);
        int64_t at = call->verb == ORDER_UPDATE ? self->begun_us + self->updates++ : LOADED_US + id;
        if (call->verb == ORDER_REPRICE) {
            id = repriced_id(self, call, i);
            at = REPRICED_US + self->begun_us + self->updates++;
        }
        orders[i] = order_make(self->options->rows, id, at);
    }
    struct order_request request = { call->verb, orders, call->count };
    if (self->mix->is_steady)
        request.bound = WORKLOAD_ROWS_MAX + 1 + nrand48(self->random);
    self->dialect->encode(self->options, &request, call, scratch);
}

/* Whether the answer's order at this place is one that the call asked for, and in sequence. */
static bool belongs(const struct orders *self, const struct call *call, size_t place)
{
    const struct order *order = &self->answer.orders[place];
    uint64_t rows = (uint64_t)self->options->rows, id = (uint64_t)order->id;
    if ((call->follows_update || !self->mix->is_mixed) && is_stale(self->options, order))
        return false;
    if (call->verb == ORDER_LOOKUP)
        return id == call->key + place;
    if (call->verb == ORDER_TOP)
        return place == 0 || (order[-1].total >= order->total && order[-1].id != order->id);
    if (customer_of(rows, id - 1) != customer_of(rows, call->key - 1))
        return false;
    if (place == 0)
        return true;
    if (call->verb == ORDER_QUERY)
        return order[-1].id < order->id;
    return order[-1].total == order->total ? order[-1].id > order->id
                                           : order[-1].total > order->total;
}

static bool digest_take(struct orders *self, int64_t digest)
{
    bool has_changed = self->digest && self->digest != digest;
    self->digest = digest;
    return !has_changed || !self->options->has_no_writers;
}

static bool check(void *arg, const struct call *call, struct base_arena *scratch)
{
    struct orders *self = arg;
    struct order_answer *answer = &self->answer;
    answer->number = 0;
    if (!self->dialect->decode(self->options->rows, call, answer, scratch))
        return false;
    if (call->verb == ORDER_JOIN)
        return answer->number == *loaded_like(self, (int64_t)call->key);
    if (call->verb == ORDER_SUM && self->mix->is_steady)
        return answer->number > 0 && answer->number % PRICE_STEP == self->sum % PRICE_STEP &&
               digest_take(self, answer->number);
    if (call->verb == ORDER_COUNT || call->verb == ORDER_SUM)
        return answer->number == (call->verb == ORDER_SUM ? self->sum : self->options->rows);
    if (answer->number != (int64_t)call->count)
        return false;
    for (size_t i = 0; call->verb == ORDER_REPRICE && i < call->count; i++)
        self->is_updated[repriced_id(self, call, i)] = true;
    if (order_verb_writes(call->verb))
        return true;
    int64_t totals = 0;
    for (size_t i = 0; i < call->count; i++) {
        if (!belongs(self, call, i))
            return false;
        totals += answer->orders[i].total;
    }
    return call->verb != ORDER_TOP || digest_take(self, totals);
}

static const struct order_dialect *dialect_of(const struct workload_options *options)
{
    return options->postgres ? &ORDERS_SQL : &ORDERS_DATASTORE;
}

bool orders_open(struct base_arena *arena, const struct workload_options *options,
                 struct workload *workload)
{
    const struct mix *mix = MIXES;
    while (mix->name && strcmp(mix->name, options->operation) != 0)
        mix++;
    if (!mix->name)
        return false;
    uint64_t rows = (uint64_t)options->rows;
    struct orders *self = BASE_NEW(arena, struct orders);
    *self = (struct orders){ options, dialect_of(options), mix, .begun_us = time(NULL) * 1000000 };
    self->is_updated = BASE_NEW_ARRAY(arena, bool, rows + 1);
    BASE_ASSERT(getrandom(self->random, sizeof(self->random), 0) > 0);
    for (int64_t id = 1; mix->verb == ORDER_SUM && id <= options->rows; id++)
        self->sum += total_of(id);
    for (int64_t id = 1; mix->verb == ORDER_JOIN && id <= options->rows; id++)
        ++*loaded_like(self, id);
    *workload = (struct workload){ self, 0, next, check, .digest = &self->digest };
    if (mix->keys == EVERY_ORDER)
        workload->calls = howmany(rows, LOAD_ORDERS);
    else if (mix->keys == EVERY_BLOCK)
        workload->calls = rows / CUSTOMER_ORDERS / WARM_STRIDE;
    return true;
}

/* ---- exports ---- */

/* `orders` has the number of orders with each total. */
static void digests_print(const int64_t orders[TOTAL_MAX])
{
    int64_t sum = 0, top = 0, places = TOP_ORDERS;
    for (int64_t total = TOTAL_MAX - 1; total >= 0; total--) {
        sum += total * orders[total];
        top += total * MIN(places, orders[total]);
        places -= MIN(places, orders[total]);
    }
    printf("{\"sum\": %" PRId64 ", \"top\": %" PRId64 "}\n", sum, top);
}

struct base_status orders_check_export(const struct workload_options *options, const char *path)
{
    FILE *file = fopen(path, "r");
    if (!file)
        return base_status_errno(errno, path);
    long rows = options->rows, lines = 0;
    bool *is_seen = base_calloc((size_t)rows + 1, sizeof(bool)), is_right = true;
    int64_t *with_total = base_calloc(TOTAL_MAX, sizeof(int64_t));
    for (char line[2000]; is_right && fgets(line, sizeof(line), file); lines++) {
        struct order order;
        is_right = dialect_of(options)->parse(rows, line, &order) && order.id >= 1 &&
                   order.id <= rows && !is_seen[order.id] && !is_stale(options, &order);
        if (is_right) {
            is_seen[order.id] = true;
            with_total[order.total]++;
        }
    }
    digests_print(with_total);
    free(with_total);
    free(is_seen);
    fclose(file);
    if (!is_right)
        return base_status_make(BASE_DATA_LOSS, "line %ld of %s is wrong", lines, path);
    if (lines != rows)
        return base_status_make(BASE_DATA_LOSS, "%s has %ld of %ld orders", path, lines, rows);
    return BASE_STATUS_OK;
}
