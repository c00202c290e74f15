/* count.c: lets the data table count the rest of a long range: README.md, invariant R7.
 *
 * Each page of a count begins as an ordinary scan of --count-rows rows. That makes the timestamp
 * final, checks the retention and the zone, and skips gaps. It is also all that a short range
 * needs, and all that a page gets while the table lacks commits. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "message.h"
#include "server/lanes.h"

enum { OWNERS_MS = 100 }; /* that the owners of a spread database get to apply their commits */
enum { KEY_COUNTS = 2 * TXN__KEY_ROWS }; /* rows that the table counts for the cost of one key */

/* Whether this zone's table has all commits up to the timestamp. If not, they are applied without
 * the usual delay, so that a later page finds them there. */
static CH_WAITS bool table_has_all(struct txn__lead *lead,
                                   const Strata__Txlayer__V1__ScanRequest *request,
                                   uint64_t timestamp, ch_time deadline, struct base_arena *arena)
{
    struct txn__lane *lane = txn__lane_if_spread(lead, ch_bytes_of(request->database));
    if (!lane)
        return !request->to && base_status_drop(txn__apply_await(lead, timestamp, false,
                                                                 ch_now(lead->env))) == BASE_OK;
    if (txn__recent_none(lane, timestamp))
        return true;
    if (lead->follower && /* it cannot hurry the applier, so it does not wait for it */
        base_status_drop(txn__apply_await(lead, timestamp, false, ch_now(lead->env))) != BASE_OK)
        return false;
    Strata__Txlayer__V1__ScanRequest asked = *request;
    struct txn__recent recent;
    asked.timestamp = timestamp;
    ch_time until = MIN(deadline, ch_in(lead->env, OWNERS_MS * CH_MS));
    return base_status_drop(txn__recent_ask(lane, &asked, TXN__WANT(WRITTEN), 0, until, arena,
                                            &recent)) == BASE_OK &&
           recent.since <= timestamp;
}

/* Whether the page's rows lie among so many tombstones that scans are the faster way to go on. */
static bool is_sparse(struct txn__lead *lead, const Strata__Txlayer__V1__ScanRequest *request,
                      const struct txn__data_range *rest, struct base_arena *arena)
{
    struct txn__stretch page = { .from = txn__full_key_in(arena, ch_bytes_of(request->database),
                                                          ch_bytes_of(request->start)),
                                 .to = rest->from,
                                 .keys.max = TXN__PAGE_ROWS };
    uint64_t floor = txn__conflict_floor(lead->conflict);
    return rest->timestamp >= floor && txn__gaps_find(lead->gaps, floor, arena, &page) &&
           page.keys.count && page.credit >= page.keys.count * KEY_COUNTS;
}

struct base_status txn__read_count(struct txn__lead *lead,
                                   const Strata__Txlayer__V1__ScanRequest *request,
                                   ch_time deadline, struct base_arena *arena,
                                   Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_bytes database = ch_bytes_of(request->database);
    const struct txn__data_range range = {
        .from = txn__full_key_in(arena, database, ch_bytes_of(reply->next)),
        .to = txn__full_end_in(arena, database, ch_bytes_of(request->end)),
        .timestamp = reply->read_at,
        .found_max = (request->limit ? request->limit : UINT32_MAX) - reply->count,
    };
    /* A page that is not full has passed many tombstones. Only scans record those as gaps. */
    if (!reply->more || request->descending || !range.found_max || lead->closed ||
        reply->count < (uint64_t)lead->shard->config->count_rows ||
        base_bytes_cmp(range.from, range.to) >= 0 || is_sparse(lead, request, &range, arena))
        return BASE_STATUS_OK;
    ch_time now = ch_now(lead->env);
    ch_time until = now + (deadline - now) / 2;
    struct base_bytes reached;
    size_t count = 0;
    /* After a failure the page still has its first rows, and the time to reach the caller. */
    if (!table_has_all(lead, request, reply->read_at, until, arena) ||
        base_status_drop(txn__data_count(lead->shard->tables, &range, until, arena, &count,
                                         &reached)) != BASE_OK)
        return BASE_STATUS_OK;
    if (lead->closed)
        return txn__lead_gone(lead);
    reply->count += count;
    reply->more = base_bytes_cmp(reached, range.to) < 0;
    reply->next =
        ch_data_of(base_bytes(reached.data + database.len + 1, reached.len - database.len - 1));
    ch_sim_probe(lead->env, request->to ? "txlayer spread range counted by the table"
                                        : "txlayer range counted by the table");
    return BASE_STATUS_OK;
}
