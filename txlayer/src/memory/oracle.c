/* oracle.c: see oracle.h. */
#include "oracle.h"

#include <sys/param.h>

#include "base/status.h"

void txn__oracle_init(struct txn__oracle *oracle, uint64_t limit, int64_t wall_us, int64_t mono_ns)
{
    *oracle = (struct txn__oracle){ .last = limit,
                                    .limit = limit,
                                    .now = wall_us > 0 ? (uint64_t)wall_us : 0,
                                    .mono_ns = mono_ns };
}

uint64_t txn__oracle_now(struct txn__oracle *oracle, int64_t wall_us, int64_t mono_ns)
{
    int64_t passed_us = (mono_ns - oracle->mono_ns) / 1000;
    if (passed_us <= 0)
        return oracle->now;
    int64_t bend_max = passed_us / TXN__SLEW_DIVISOR,
            off = wall_us - (int64_t)oracle->now - passed_us;
    if (off > bend_max)
        off = bend_max;
    if (off < -bend_max)
        off = -bend_max;
    BASE_ASSERT(passed_us + off > 0); /* T3: the clock never falls */
    oracle->now += (uint64_t)(passed_us + off);
    oracle->mono_ns += passed_us * 1000;
    return oracle->now;
}

uint64_t txn__oracle_commit(struct txn__oracle *oracle, uint64_t now)
{
    BASE_ASSERT(oracle->last < UINT64_MAX); /* T1: a greater timestamp exists */
    oracle->last = MAX(oracle->last + 1, now);
    return oracle->last;
}

void txn__oracle_learn(struct txn__oracle *oracle, uint64_t timestamp)
{
    oracle->last = MAX(oracle->last, timestamp);
}

uint64_t txn__oracle_entry_limit(const struct txn__oracle *oracle, uint64_t now)
{
    return MAX(oracle->limit, MAX(oracle->last + TXN__LIMIT_SPARE_US, now + TXN__LIMIT_AHEAD_US));
}

void txn__oracle_decided(struct txn__oracle *oracle, uint64_t limit)
{
    oracle->limit = MAX(oracle->limit, limit);
}

bool txn__oracle_promise(struct txn__oracle *oracle, uint64_t timestamp)
{
    if (timestamp > oracle->limit)
        return false;
    oracle->last = MAX(oracle->last, timestamp);
    return true;
}
