/* owners.c: see owners.h. */
#include "owners.h"

#include <sys/param.h>

#include "chassis/sim.h"
#include "message.h"

/* The scan's request for the range between two places. */
static Strata__Txlayer__V1__ScanRequest question(const struct txn__owners *owners,
                                                 struct base_bytes from, struct base_bytes to,
                                                 uint64_t timestamp, size_t limit)
{
    Strata__Txlayer__V1__ScanRequest scan = *owners->request;
    struct base_bytes low = scan.descending ? to : from, high = scan.descending ? from : to;
    size_t prefix = scan.database.len + 1;
    scan.start = ch_data_of(base_bytes(low.data + prefix, low.len - prefix));
    scan.end = ch_data_of(base_bytes(high.data + prefix, high.len - prefix));
    scan.timestamp = timestamp;
    scan.limit = (uint32_t)limit;
    return scan;
}

uint64_t txn__owners_floor(const struct txn__owners *owners)
{
    uint64_t floor = txn__conflict_floor(owners->lead->conflict);
    if (owners->lane) /* a former owner takes its conflict index with it */
        return MAX(floor, txn__lane_map(owners->lane)->version);
    /* If the database was sharded during the scan, newer gaps reflect other shards' deletes. */
    return txn__lane_if_spread(owners->lead, ch_bytes_of(owners->request->database)) ? UINT64_MAX
                                                                                     : floor;
}

struct base_status txn__owners_update(const struct txn__owners *owners, struct base_arena *arena,
                                      struct txn__stretch *stretch)
{
    bool down = stretch->descending;
    uint64_t after = MIN(stretch->oldest, owners->timestamp);
    uint64_t until = MAX(stretch->newest, owners->timestamp);
    struct txn__recent recent = { .changed.max = stretch->keys.max };
    if (after == until)
        return BASE_STATUS_OK;
    if (after < txn__owners_floor(owners)) {
        recent.reached = stretch->from;
    } else if (owners->lane) {
        Strata__Txlayer__V1__ScanRequest scan =
            question(owners, stretch->from, stretch->to, until, stretch->keys.max);
        BASE_TRY(txn__recent_ask(owners->lane, &scan, TXN__WANT(UNCHANGED), after, owners->deadline,
                                 arena, &recent));
    } else {
        recent.reached = txn__conflict_unchanged(
            owners->lead->conflict, down ? stretch->to : stretch->from,
            down ? stretch->from : stretch->to, down, after, &recent.changed, arena);
    }
    stretch->to = txn__keys_join(&stretch->keys, &recent.changed, down, recent.reached, arena);
    return BASE_STATUS_OK;
}

/* Takes the rows that memory knows (R3). The table has the others. */
static void take_from_memory(const struct txn__owners *owners, struct txn__keys *keys,
                             struct txn__part *part)
{
    size_t left = 0, bytes = 0;
    part->recent = BASE_NEW_ARRAY(part->arena, struct txn__table_row, keys->count);
    for (size_t i = 0; i < keys->count; i++) {
        struct txn__table_row row = { .key = keys->at[i] };
        if (bytes >= TXN__PAGE_BYTES) {
            part->to = txn__place(part->arena, row.key, part->descending, false);
            break;
        }
        if (txn__rows_get(owners->lead->rows, row.key, owners->timestamp, 0, &row.seen)) {
            row.seen.value = base_bytes_dup(part->arena, row.seen.value);
            bytes += row.seen.value.len;
            part->recent[part->recent_count++] = row;
        } else {
            keys->at[left++] = row.key;
        }
    }
    keys->count = left;
    if (part->recent_count > 0)
        ch_sim_probe(owners->lead->env, "txlayer keys of a gap found in memory");
}

static CH_WAITS struct base_status ask_for_rows(const struct txn__owners *owners, size_t limit,
                                                const struct txn__keys *keys,
                                                struct txn__part *part)
{
    struct txn__recent recent;
    if ((keys && !keys->count) || txn__recent_none(owners->lane, owners->timestamp))
        return BASE_STATUS_OK;
    Strata__Txlayer__V1__ScanRequest scan =
        question(owners, part->from, part->to, owners->timestamp, limit);
    BASE_TRY(txn__recent_ask(owners->lane, &scan, TXN__WANT(ROWS), 0, owners->deadline, part->arena,
                             &recent));
    part->to = recent.reached;
    part->recent = recent.rows;
    /* A former owner may still tell of a row in a gap, whose tombstone the scan will not read. */
    for (size_t i = 0; i < recent.count; i++)
        if (!keys || txn__keys_have(keys, recent.rows[i].key, part->descending))
            part->recent[part->recent_count++] = recent.rows[i];
    return BASE_STATUS_OK;
}

struct base_status txn__owners_rows(const struct txn__owners *owners, size_t limit,
                                    struct txn__keys *keys, struct txn__part *part)
{
    if (owners->lane)
        return ask_for_rows(owners, limit, keys, part);
    if (keys)
        take_from_memory(owners, keys, part);
    else
        part->memory = owners->lead->rows;
    return BASE_STATUS_OK;
}
