/* contention.c: see contention.h. */
#include "contention.h"

#include "chassis/heat.h"
#include "lead.h"

void txn__contention_count(struct txn__lead *lead, struct base_bytes full_key, ch_time waited,
                           bool aborted)
{
    if (!waited && !aborted)
        return;
    if (waited)
        ch_observe(lead->shard->metrics->lock_wait_ns, (uint64_t)waited);
    ch_count(lead->shard->metrics->aborts, aborted);
    const uint8_t *separator = full_key.len ? memchr(full_key.data, 0, full_key.len) : NULL;
    if (!separator)
        return;
    struct base_bytes database = base_bytes(full_key.data, (size_t)(separator - full_key.data));
    ch_heat_contend(lead->env, database, base_bytes(separator + 1, full_key.len - database.len - 1),
                    waited, aborted);
}
