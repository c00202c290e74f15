/* history.c: how far back a database can be read: README.md, invariants G2, G5 and G6.
 *
 * Reads and the collector ask the same function, txn__history_at. Its answer follows from a
 * timestamp and from one row of the database at that timestamp, so all members of all zones agree
 * on it. It never falls as the timestamp grows. Reads ask about the present and the collector about
 * the past, so the collector removes only what reads are refused. */
#include "base/codec.h"
#include "server/lanes.h"
#include "message.h"

enum { US_A_SECOND = 1000000 };

static uint64_t before(uint64_t timestamp, uint64_t us)
{
    return timestamp > us ? timestamp - us : 0;
}

static uint64_t usual_us(const struct txn__lead *lead)
{
    return (uint64_t)(lead->shard->config->retention / CH_US);
}

/* A retention cannot bring back what was gone when its row was written. */
static struct txn_history history_of(const struct txn__seen *row, uint64_t usual, uint64_t at)
{
    bool extended = row->found && row->value.len == 4;
    uint64_t own = extended ? (uint64_t)base_get_le32(row->value.data) * US_A_SECOND : 0,
             retention = own > usual ? own : usual, earliest = before(at, retention),
             begun = extended ? before(row->timestamp, usual) : 0;
    return (struct txn_history){ .earliest = earliest > begun ? earliest : begun,
                                 .retention_s = retention / US_A_SECOND,
                                 .extended = extended };
}

struct base_status txn__history_at(struct txn__lead *lead, struct base_bytes database, uint64_t at,
                                   ch_time deadline, struct txn_history *history)
{
    Strata__Txlayer__V1__Key wanted = STRATA__TXLAYER__V1__KEY__INIT, *keys = &wanted;
    struct txn__reading reading = { .any_map = true,
                                    .alone = true,
                                    .timestamp = at,
                                    .keys = &keys,
                                    .key_count = 1,
                                    .lane = txn__lane_if_spread(lead, database) };
    wanted.key = ch_data_of(TXN__RETENTION_KEY);
    if (reading.lane)
        BASE_TRY(txn__settle(&reading, deadline));
    struct base_arena arena = { 0 };
    struct base_bytes key = txn__full_key_in(&arena, database, TXN__RETENTION_KEY);
    struct base_status status = lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
    struct txn__seen row = { 0 };
    size_t got;
    if (!base_failed(status) && !txn__rows_get(lead->rows, key, at, reading.since, &row)) { /* R3 */
        status = txn__data_get(lead->shard->tables, at, &key, 1, TXN_VALUE_MAX, 0, false, deadline,
                               &arena, &row, &got);
        if (!base_failed(status) && !lead->closed)
            txn__rows_fill(lead->rows, key, at, &row);
    }
    *history = history_of(&row, usual_us(lead), at);
    base_arena_free(&arena);
    return status;
}

struct base_status txn__history_check(struct txn__lead *lead, struct base_bytes database,
                                      uint64_t timestamp, ch_time deadline)
{
    uint64_t now = lead->delegate ? lead->following.decided : lead->oracle.last, held;
    const struct txn__lane *lane = txn__lane_if_spread(lead, database);
    struct txn_history history;
    now = lead->shard->closed > now ? lead->shard->closed : now;
    if (lane && lane->following.decided > now) /* the collector has asked about that time */
        now = lane->following.decided;
    if (timestamp >= before(now, usual_us(lead)))
        return BASE_STATUS_OK;
    BASE_TRY(txn__read_timestamp(lead, database, deadline, &now));
    BASE_TRY(txn__history_at(lead, database, now, deadline, &history));
    if (timestamp < history.earliest) {
        BASE_TRY(txn__holds_oldest(lead->shard, &held));
        if (held < now)
            BASE_TRY(txn__history_at(lead, database, held, deadline, &history));
    }
    if (timestamp < history.earliest)
        return txn__history_refusal(timestamp, history.earliest);
    return lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
}

struct base_status txn__history_refusal(uint64_t timestamp, uint64_t earliest)
{
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "read timestamp %llu is too old: the oldest kept is %llu",
                            (unsigned long long)timestamp, (unsigned long long)earliest);
}
