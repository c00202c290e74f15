/* contention.c: see contention.h. */
#include "contention.h"

#include <sys/param.h>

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

/* The key of an index row holds an indexed value, which read-only administrators may not see. So
 * only the start is kept, which names the index (queryapi/src/entity/rows.h has the formats). */
static struct base_bytes without_value(struct base_bytes key)
{
    enum { INDEX_ID_BYTES = 8 };
    bool built_in = base_bytes_starts_with(key, BASE_BYTES_LIT("P"));
    bool composite = base_bytes_starts_with(key, BASE_BYTES_LIT("C"));
    if (!built_in && !composite)
        return key;
    size_t len = MIN(key.len, composite ? 1 + INDEX_ID_BYTES : 1);
    /* Both go on with a namespace, and a built-in index then with a kind and a property. */
    for (int names = built_in ? 3 : 1; names > 0; names--) {
        const uint8_t *end = memmem(key.data + len, key.len - len, "\0\1", 2);
        len = end ? (size_t)(end + 2 - key.data) : key.len;
    }
    return base_bytes(key.data, len);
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
    ch_heat_contend(lead->env, database, without_value(without_generation(key)), waited, aborted);
}
