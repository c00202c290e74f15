/* contention.c: see contention.h. */
#include "contention.h"

#include "chassis/heat.h"
#include "lead.h"
#include "message.h"

/* The key as the layer above knows it (txlayer/generations.h). */
static struct base_bytes without_generation(struct base_bytes key)
{
    if (key.len < TXN__PREFIX_BYTES || key.data[0] != 1)
        return key;
    return base_bytes(key.data + TXN__PREFIX_BYTES, key.len - TXN__PREFIX_BYTES);
}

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
    struct base_bytes key = base_bytes(separator + 1, full_key.len - database.len - 1);
    ch_heat_contend(lead->env, database, without_generation(key), waited, aborted);
}
