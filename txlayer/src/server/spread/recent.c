/* recent.c: the RPC Recent, from both sides: SPREAD.md, S5 and S9. The owners of a spread database
 * share one data table in each zone, and each has only its own newest rows in memory. */
#include <sys/param.h>

#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "server/lanes.h"

typedef Strata__Txlayer__V1__RecentRequest request_t;
typedef Strata__Txlayer__V1__RecentReply reply_t;
typedef Strata__Txlayer__V1__RecentReply__Row row_t;
typedef Strata__Txlayer__V1__ScanRequest scan_t;

struct base_status txn__lacking(const struct txn__shard *shard, struct base_bytes zone)
{
    return base_status_make(TXN__LACKING, "zone %.*s lacks rows of that time in shard %u",
                            BASE_FMT(zone), shard->index);
}

/* ---- answers ---- */

struct gathering {
    const scan_t *scan;
    struct base_arena *arena;
    reply_t *reply;
    struct base_buf rows; /* pointers */
    size_t looks, live, bytes;
};

/* Live rows that are applied count too: the table has them, so the page is full by then. */
static bool on_row(void *self, struct base_bytes key, const struct txn__seen *seen, bool applied)
{
    struct gathering *g = self;
    if (g->looks++ == TXN__PAGE_LOOKS || g->live > g->scan->limit || g->bytes >= TXN__PAGE_BYTES) {
        g->reply->reached = ch_data_of(
            txn__place(g->arena, base_bytes_dup(g->arena, key), g->scan->descending, false));
        return false;
    }
    g->live += seen && seen->found;
    if (applied)
        return true;
    row_t *row = TXN__MESSAGE(g->arena, RecentReply__Row, recent_reply__row);
    row->key = ch_data_of(base_bytes_dup(g->arena, key));
    if (!g->scan->keys_only)
        row->value = ch_data_of(base_bytes_dup(g->arena, seen->value));
    row->timestamp = seen->timestamp;
    row->deleted = !seen->found;
    base_buf_put(&g->rows, &row, sizeof(row));
    g->bytes += key.len + row->value.len;
    return true;
}

static void put_rows(struct txn__lane *lane, struct gathering *g, struct base_bytes low,
                     struct base_bytes high)
{
    bool down = g->scan->descending;
    struct txn__rows_walk walk = { .descending = down,
                                   .from = down ? high : low,
                                   .to = down ? low : high,
                                   .timestamp = g->scan->timestamp,
                                   .since = txn__map_moved(txn__lane_map(lane)),
                                   .visit = on_row,
                                   .self = g };
    g->reply->reached = ch_data_of(walk.to);
    txn__rows_walk(lane->lead->rows, &walk);
    g->reply->n_rows = g->rows.len / sizeof(row_t *);
    g->reply->rows = g->rows.len ? base_arena_memdup(g->arena, g->rows.data, g->rows.len) : NULL;
    base_buf_free(&g->rows);
}

static void put_changed(const struct txn__lead *lead, const request_t *request,
                        struct base_bytes low, struct base_bytes high, struct base_arena *arena,
                        reply_t *reply)
{
    struct txn__keys keys = { .max = request->name_changed
                                         ? MIN(request->scan->limit, TXN__PAGE_LOOKS)
                                         : 0 };
    reply->reached = ch_data_of(txn__conflict_unchanged(
        lead->conflict, low, high, request->scan->descending, request->after, &keys, arena));
    reply->changed = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, keys.count);
    for (size_t i = 0; i < keys.count; i++)
        reply->changed[reply->n_changed++] = ch_data_of(keys.at[i]);
}

struct base_status txn__recent_answer(struct txn__lead *lead, const request_t *request,
                                      bool at_once, ch_time deadline, struct base_arena *arena,
                                      reply_t *reply)
{
    const scan_t *scan = request->scan;
    struct txn__reading reading = { .database = ch_bytes_of(scan->database),
                                    .to = scan->to,
                                    .at_once = at_once,
                                    .timestamp = scan->timestamp,
                                    .range = scan };
    BASE_TRY(txn__read_begin(lead, &reading, deadline));
    reply->crowded = ch_thread_is_crowded(lead->env);
    const struct txn__zone *zone = txn__shard_zone(lead->shard);
    bool waits = request->want == TXN__WANT(WRITTEN) || request->want == TXN__WANT(LOGGED);
    if (!zone || !zone->complete)
        return txn__lacking(lead->shard, ch_bytes_of(request->zone));
    reply->since = txn__map_zone_since(txn__lane_map(reading.lane), ch_bytes_of(request->zone));
    reply->since = zone->since > reply->since ? zone->since : reply->since;
    if (waits)
        return txn__apply_await(lead, scan->timestamp, request->want == TXN__WANT(LOGGED),
                                deadline);
    if (scan->timestamp < reply->since)
        return txn__lacking(lead->shard, ch_bytes_of(request->zone));
    struct base_bytes low = txn__full_key_in(arena, reading.database, ch_bytes_of(scan->start)),
                      high = txn__full_end_in(arena, reading.database, ch_bytes_of(scan->end));
    if (request->want == TXN__WANT(UNCHANGED))
        put_changed(lead, request, low, high, arena, reply);
    else
        put_rows(reading.lane, &(struct gathering){ scan, arena, reply }, low, high);
    reply->applied = request->want == TXN__WANT(ROWS) && txn__settled_in_table(&reading);
    return BASE_STATUS_OK;
}

/* ---- questions ---- */

static void join(const struct txn__question *questions, size_t count, bool descending,
                 struct base_arena *arena, struct txn__recent *recent)
{
    size_t rows = 0;
    for (size_t i = 0; i < count; i++)
        rows += ((const reply_t *)questions[i].reply)->n_rows;
    *recent = (struct txn__recent){ .rows = BASE_NEW_ARRAY(arena, struct txn__table_row, rows),
                                    .applied = true };
    for (size_t i = 0; i < count; i++) {
        const reply_t *reply = questions[i].reply;
        if (!i || txn__comes_before(ch_bytes_of(reply->reached), recent->reached, descending))
            recent->reached = ch_bytes_of(reply->reached);
        recent->since = reply->since > recent->since ? reply->since : recent->since;
        recent->applied = recent->applied && reply->applied;
        for (size_t k = 0; k < reply->n_changed; k++) {
            BASE_GROW(arena, recent->changed.at, recent->changed.count);
            recent->changed.at[recent->changed.count++] = ch_bytes_of(reply->changed[k]);
        }
        for (size_t r = 0; r < reply->n_rows; r++) {
            const row_t *row = reply->rows[r];
            recent->rows[recent->count++] = (struct txn__table_row){
                ch_bytes_of(row->key), { !row->deleted, row->timestamp, ch_bytes_of(row->value) }
            };
        }
    }
}

struct base_status txn__recent_ask(struct txn__lane *lane, const scan_t *scan,
                                   Strata__Txlayer__V1__RecentRequest__Want want, uint64_t after,
                                   ch_time deadline, struct base_arena *arena,
                                   struct txn__recent *recent)
{
    struct txn__shard *shard = lane->lead->shard;
    BASE_TRY(txn__lane_check(lane, txn__target_map(scan->to)));
    const txn__map *map = txn__lane_map(lane);
    size_t own = txn__map_place(map, shard->index), count = scan->own ? 1 : map->n_owners;
    struct txn__asking asking = { shard->client, lane->name, TXN__METHOD(RECENT),
                                  true,          deadline,   arena };
    struct txn__question *questions = BASE_NEW_ARRAY(arena, struct txn__question, count);
    for (size_t i = 0; i < count; i++) { /* the first is for this shard */
        request_t *request = TXN__MESSAGE(arena, RecentRequest, recent_request);
        questions[i] =
            (struct txn__question){ map->owners[(own + i) % map->n_owners]->shard, request };
        request->scan = base_arena_memdup(arena, scan, sizeof(*scan));
        request->scan->to = txn__target_new(arena, questions[i].shard, map->version);
        request->zone = ch_data_str(shard->zone);
        request->want = want;
        request->after = after;
        request->name_changed = want == TXN__WANT(UNCHANGED);
    }
    bool brief = !scan->bulk && (want == TXN__WANT(ROWS) || want == TXN__WANT(UNCHANGED));
    if (!brief || !txn__round_ask(lane, questions + 1, count - 1, deadline, arena))
        BASE_TRY(txn__ask(&asking, questions + 1, count - 1));
    questions[0].reply = TXN__MESSAGE(arena, RecentReply, recent_reply);
    BASE_TRY(txn__recent_answer(lane->lead, questions[0].request, false, deadline, arena,
                                questions[0].reply));
    if (brief && !scan->own)
        txn__round_note_load(lane, questions, count);
    join(questions, count, scan->descending, arena, recent);
    if (recent->applied && !scan->own && lane->applied_to < scan->timestamp) {
        lane->applied_from = recent->since;
        lane->applied_to = scan->timestamp;
    }
    return BASE_STATUS_OK;
}

bool txn__recent_none(const struct txn__lane *lane, uint64_t timestamp)
{
    bool none = lane->applied_from <= timestamp && timestamp <= lane->applied_to;
    if (none)
        ch_sim_probe(lane->lead->env, "txlayer no owner asked");
    return none;
}

struct base_status txn__recent_await(struct txn__lane *lane, uint64_t timestamp,
                                     Strata__Txlayer__V1__RecentRequest__Want want,
                                     ch_time deadline, uint64_t *since)
{
    struct base_arena arena = { 0 };
    struct txn__recent recent = { .since = *since };
    scan_t all = STRATA__TXLAYER__V1__SCAN_REQUEST__INIT;
    all.database = ch_data_of(lane->database);
    all.timestamp = timestamp;
    all.to = txn__target_new(&arena, lane->lead->shard->index, txn__lane_map(lane)->version);
    struct base_status status = txn__recent_ask(lane, &all, want, 0, deadline, &arena, &recent);
    *since = recent.since;
    base_arena_free(&arena);
    return status;
}
