/* replayable.c: see replayable.h. */
#include "replayable.h"

bool txn__is_replayable(const struct txn__replay_limits *limits, const struct txn__logged *txn,
                        bool was_applied)
{
    const struct txn__mapped *sharded = txn__agreed_mapped(limits->agreed, txn->database);
    /* A sharded database may have the delete in another shard's log, which may be truncated. */
    if (txn->timestamp <= limits->collected_until)
        return limits->log_is_complete && !sharded;
    if (!sharded || !was_applied)
        return true;
    /* If entity groups have moved since the commit, their next owner has the later writes. Damage
     * may have taken those from the table, so that owner's log must still reach back this far. */
    return txn->timestamp >= sharded->database->map->version ||
           txn->timestamp > limits->all_logs_since;
}
