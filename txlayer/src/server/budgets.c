/* budgets.c: keeps a server's memory within bounds, however many shards it has.
 *
 * The limits of the row cache, the conflict index and the kept batches are those of one shard, and
 * four shards may use them fully. If more shards use one of them, they divide those four shares.
 * So a lone busy database has the same cache among twelve shards as among four. */
#include <sys/param.h>

#include "server.h"

enum {
    FULL_SHARES = 4,
    LITTLE_PARTS = 32, /* a member that uses less than one such part of a share does not count */
};

static size_t share_of(size_t full, size_t users)
{
    return users > FULL_SHARES ? full / users * FULL_SHARES : full;
}

void txn__budgets_share(struct txn__server *server)
{
    const struct txn__budgets full = { .cache = server->config->cache_bytes,
                                       .conflict = server->config->conflict_bytes,
                                       .kept =
                                           ch_memory_share(server->env, 64, TXN__KEPT_BYTES_MAX) };
    struct txn__budgets users = { 0 };
    for (uint32_t i = 0; i < server->shard_count; i++) {
        const struct txn__shard *shard = server->shards[i];
        const struct txn__lead *lead = shard->lead;
        users.cache += lead && txn__rows_bytes(lead->rows) > full.cache / LITTLE_PARTS;
        users.conflict +=
            lead && txn__conflict_bytes(lead->conflict) > full.conflict / LITTLE_PARTS;
        users.kept += shard->kept_bytes > full.kept / LITTLE_PARTS;
    }
    server->budgets = (struct txn__budgets){ .cache = share_of(full.cache, users.cache),
                                             .conflict = share_of(full.conflict, users.conflict),
                                             .kept = share_of(full.kept, users.kept) };
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct txn__lead *lead = server->shards[i]->lead;
        if (!lead)
            continue;
        txn__rows_limit(lead->rows, server->budgets.cache);
        txn__conflict_limit(lead->conflict, server->budgets.conflict);
    }
}
