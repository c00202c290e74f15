/* along.c: makes a scan's reply of its page, and of the rows that the scan asks for along with it,
 * at the page's timestamp: the database's generation and ended ranges, a common row, and the rows
 * that the page's keys map to. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "client/ended.h"
#include "client/mapping.h"
#include "client/page.h"
#include "message.h"
#include "server/lanes.h"

typedef Strata__Txlayer__V1__ScanRequest scan_request;
typedef Strata__Txlayer__V1__ScanReply scan_reply;

enum { MAPPED_ROWS_MAX = 1000, MAPPED_TIME_DIVISOR = 2 };

/* A get at the page's timestamp, with room for `count` keys. */
static Strata__Txlayer__V1__GetOp *op_new(const scan_request *request, const scan_reply *reply,
                                          size_t count, struct base_arena *arena)
{
    Strata__Txlayer__V1__GetOp *op = TXN__MESSAGE(arena, GetOp, get_op);
    op->database = request->database;
    op->to = request->to;
    op->timestamp = reply->read_at;
    op->keys = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Key *, count);
    return op;
}

static void add_key(Strata__Txlayer__V1__GetOp *op, struct base_bytes key, struct base_arena *arena)
{
    op->keys[op->n_keys] = TXN__MESSAGE(arena, Key, key);
    op->keys[op->n_keys++]->key = ch_data_of(key);
}

static CH_WAITS struct base_status read_op(struct txn__lead *lead,
                                           const Strata__Txlayer__V1__GetOp *op, bool bulk,
                                           size_t small_bytes, ch_time deadline,
                                           struct base_arena *arena,
                                           Strata__Txlayer__V1__Value ***values)
{
    Strata__Txlayer__V1__GetResult result = STRATA__TXLAYER__V1__GET_RESULT__INIT;
    struct txn__get get = { .op = op, .result = &result, .bulk = bulk, .small_bytes = small_bytes };
    txn__read_get(lead, &get, 1, deadline, arena);
    if (get.too_large && !base_failed(get.status))
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "the rows are too large for a small read");
    *values = result.values;
    return get.status;
}

/* A failure only leaves the rows unread. The rest of the time is for the page to reach the caller,
 * who then reads them with a get. Returns the number of values. */
static CH_WAITS size_t read_mapped(struct txn__lead *lead, const scan_request *request,
                                   const struct txn__page *page, ch_time deadline,
                                   const scan_reply *reply, Strata__Txlayer__V1__Value ***values)
{
    struct base_arena *arena = page->arena;
    const Strata__Txlayer__V1__Mapping *asked = request->mapping;
    const struct txn_mapping mapping = { .prefix = ch_bytes_of(asked->prefix),
                                         .skip = asked->skip,
                                         .marker = ch_bytes_of(asked->marker),
                                         .trim = asked->trim,
                                         .invert = asked->invert };
    size_t factor = request->bulk ? TXN__BULK_MAPPED_PAGES : 1;
    struct txn_page run = { 0 };
    if (reply->run.len &&
        base_status_drop(txn__page_of_reply(reply, false, arena, &run)) != BASE_OK)
        return 0;
    size_t count = MIN(run.count ? run.count : page->count, asked->rows_max);
    Strata__Txlayer__V1__GetOp *op = op_new(request, reply, count, arena);
    op->bytes_max = asked->bytes_max ? MIN(asked->bytes_max, factor * TXN__PAGE_BYTES) : 1;
    size_t most = factor * ch_sim_threshold(lead->env, "txlayer mapped rows", 2, MAPPED_ROWS_MAX);
    for (size_t i = 0; i < count && i < most; i++) {
        struct base_bytes key =
            txn__mapped_key(&mapping, run.count ? run.rows[i].key : page->rows[i].key, arena);
        if (!key.len || TXN__KEY_LEN(key) > TXN_KEY_MAX)
            break;
        add_key(op, key, arena);
    }
    ch_time now = ch_now(lead->env);
    ch_time until = now + (deadline - now) / MAPPED_TIME_DIVISOR;
    size_t small_bytes = page->small_bytes;
    if (small_bytes) {
        small_bytes -= MIN(page->bytes + reply->run.len, small_bytes - 1);
        op->bytes_max = MIN(op->bytes_max, small_bytes);
    }
    if (!op->n_keys || base_status_drop(read_op(lead, op, request->bulk, small_bytes, until, arena,
                                                values)) != BASE_OK)
        return 0;
    ch_sim_probe(lead->env, "txlayer mapped rows read");
    return op->n_keys;
}

struct base_status txn__read_along(struct txn__lead *lead, const scan_request *request,
                                   const struct txn__page *page, ch_time deadline,
                                   scan_reply *reply)
{
    struct base_arena *arena = page->arena;
    Strata__Txlayer__V1__GetOp *op = op_new(request, reply, 3, arena);
    Strata__Txlayer__V1__Value **values = NULL;
    if (request->with_generation)
        add_key(op, TXN__GENERATION_KEY, arena);
    size_t ended = op->n_keys;
    if (request->with_ended)
        add_key(op, TXN__ENDED_KEY, arena);
    if (request->common.len)
        add_key(op, ch_bytes_of(request->common), arena);
    if (op->n_keys) {
        BASE_TRY(read_op(lead, op, false, 0, deadline, arena, &values));
        reply->generation = request->with_generation ? values[0] : NULL;
        reply->ended_at =
            request->with_ended && values[ended]->found ? values[ended]->timestamp : 0;
        reply->common = request->common.len ? values[op->n_keys - 1] : NULL;
    }
    if (request->count_only) {
        reply->count = page->count;
        return BASE_STATUS_OK;
    }
    Strata__Txlayer__V1__Value **mapped = NULL;
    size_t mapped_count = 0;
    /* In a spread database, other shards may own the mapped rows. */
    if (request->mapping && !txn__lane_if_spread(lead, ch_bytes_of(request->database)))
        mapped_count = read_mapped(lead, request, page, deadline, reply, &mapped);
    txn__page_to_reply(page, mapped, mapped_count, reply);
    return BASE_STATUS_OK;
}
