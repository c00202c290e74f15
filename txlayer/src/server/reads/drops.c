/* drops.c: drops a database's ended ranges from this zone's table (README.md, E6).
 *
 * A range that has ended stays so. A late or repeated drop is therefore harmless, and needs no
 * confirmation of the term (A3). Nothing records what was dropped, because a copy from another zone
 * or a replay can bring rows back. The table itself tells whether any are left. */
#include "base/codec.h"
#include "chassis/sim.h"
#include "client/ended.h"
#include "message.h"
#include "server/lead.h"
#include "tables/ranges.h"

/* The table has all commits up to the horizon. A zone that has copied may lack these rows' versions
 * of that time, which only delays the drop. */
static CH_WAITS struct base_status ended_at(struct txn__tables *tables, struct base_bytes database,
                                            uint64_t horizon, ch_time deadline,
                                            struct base_arena *arena, struct txn_ended *ended)
{
    const struct base_bytes keys[] = { txn__full_key_in(arena, database, TXN__GENERATION_KEY),
                                       txn__full_key_in(arena, database, TXN__ENDED_KEY) };
    struct txn__seen rows[2];
    size_t got;
    BASE_TRY(txn__data_get(tables, horizon, keys, 2, TXN_VALUE_MAX, 0, false, deadline, arena, rows,
                           &got));
    if (rows[0].found && !base_take_be64(&rows[0].value, &ended->generation))
        return base_status_make(BASE_DATA_LOSS, "the database's generation does not decode");
    return txn__ended_decode(rows[1].value, arena, ended);
}

struct base_status txn__drops_run(struct txn__lead *lead, struct base_bytes database,
                                  uint64_t horizon, ch_time deadline)
{
    struct txn__tables *tables = lead->shard->tables;
    struct base_arena arena = { 0 };
    struct txn_ended ended = { 0 };
    struct base_status status = ended_at(tables, database, horizon, deadline, &arena, &ended);
    struct txn__row_range *ranges = BASE_NEW_ARRAY(&arena, struct txn__row_range, ended.count);
    for (size_t i = 0; i < ended.count; i++) {
        ranges[i].from = txn__full_key_in(&arena, database, ended.ranges[i].start);
        ranges[i].to = txn__full_end_in(&arena, database, ended.ranges[i].end);
    }
    for (bool more = ended.count > 0; more && !base_failed(status);) {
        status = txn__data_drop_first(tables, ranges, ended.count, deadline, &more);
        if (more)
            ch_sim_probe(lead->env, "txlayer range dropped");
    }
    base_arena_free(&arena);
    return status;
}
