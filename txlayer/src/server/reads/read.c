/* read.c: chooses the timestamp of a read: README.md, invariants R1 to R5.
 *
 * A read happens at one timestamp T. It waits until everything at or below T is decided and no
 * later commit can get such a timestamp. Then memory answers each key it knows, and the data table
 * at T answers the others, because what is not applied yet is in memory. A strong read takes the
 * greatest such T without waiting. It is good if this member still leads after T was chosen.
 * Spread databases have rules of their own (spread/settle.c). */
#include "server/lanes.h"

/* The first batch on its way with timestamps of this shard. NULL: none has. */
static const struct txn__flight *first_commits(const struct txn__lead *lead)
{
    const struct txn__flight *flight;
    TAILQ_FOREACH(flight, &lead->flights, link)
    if (flight->least_own != UINT64_MAX)
        return flight;
    return NULL;
}

/* Everything at or below it is decided for good. It may be below what other reads were promised. */
static uint64_t settled(struct txn__lead *lead)
{
    const struct txn__flight *first = first_commits(lead);
    uint64_t now = txn__lead_now(lead), top;
    if (first)
        top = first->least_own - 1;
    else
        top = now > lead->oracle.last ? now : lead->oracle.last;
    return top < lead->oracle.limit ? top : lead->oracle.limit;
}

struct base_status txn__read_now(struct txn__lead *lead, ch_time deadline, uint64_t *timestamp)
{
    if (lead->delegate)
        return txn__follow_now(lead, &lead->following, deadline, timestamp);
    for (;;) {
        *timestamp = settled(lead);
        if (*timestamp < lead->oracle.limit || *timestamp + TXN__STALE_US >= txn__lead_now(lead))
            break;
        /* The shard was idle for so long that the promised limit is far behind. One entry moves
         * it. */
        txn__log_touch(lead);
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for the shard's timestamp bound"));
    }
    BASE_ASSERT(txn__oracle_promise(&lead->oracle, *timestamp));
    return txn__lead_confirm(lead, deadline);
}

bool txn__read_is_future(struct txn__lead *lead, uint64_t timestamp)
{
    return timestamp > lead->oracle.last && timestamp > txn__lead_now(lead) + TXN__FUTURE_MAX_US;
}

struct base_status txn__read_promise(struct txn__lead *lead, uint64_t timestamp, ch_time deadline)
{
    if (txn__read_is_future(lead, timestamp))
        return base_status_make(
            BASE_INVALID_ARGUMENT, "read timestamp %llu is in the future: it is %llu now",
            (unsigned long long)timestamp, (unsigned long long)lead->oracle.now);
    while (!txn__oracle_promise(&lead->oracle, timestamp)) {
        if (timestamp > lead->limit_wanted)
            lead->limit_wanted = timestamp;
        txn__log_touch(lead);
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for the shard's timestamp bound"));
    }
    if (timestamp + TXN__LIMIT_SPARE_US / 2 > lead->oracle.limit) /* so the next need not wait */
        txn__log_touch(lead);
    return BASE_STATUS_OK;
}

struct base_status txn__read_at(struct txn__lead *lead, uint64_t timestamp, ch_time deadline)
{
    if (lead->delegate)
        return txn__follow_at(lead, &lead->following, timestamp, deadline);
    BASE_TRY(txn__read_promise(lead, timestamp, deadline));
    for (;;) {
        const struct txn__flight *first = first_commits(lead);
        if (!first || first->least_own > timestamp)
            return lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for commits below the read's timestamp"));
    }
}

/* The log may say that the database is spread while this waits for it. */
struct base_status txn__read_begin(struct txn__lead *lead, struct txn__reading *reading,
                                   ch_time deadline)
{
    uint64_t timestamp = reading->to ? 0 : reading->timestamp;
    if (!txn__lane_if_spread(lead, reading->database))
        BASE_TRY(timestamp ? txn__read_at(lead, timestamp, deadline)
                           : txn__read_now(lead, deadline, &timestamp));
    reading->lane = txn__lane_if_spread(lead, reading->database);
    if (reading->lane)
        return txn__settle(reading, deadline);
    reading->timestamp = timestamp;
    return reading->to ? txn__moved(lead) : BASE_STATUS_OK;
}

struct base_status txn__read_timestamp(struct txn__lead *lead, struct base_bytes database,
                                       ch_time deadline, uint64_t *timestamp)
{
    struct txn__reading reading = { .database = database, .any_map = true };
    BASE_TRY(txn__read_begin(lead, &reading, deadline));
    *timestamp = reading.timestamp;
    return BASE_STATUS_OK;
}
