/* budgets.c: keeps a server's memory within bounds, however many shards it has.
 *
 * All shards share one cache of rows and one of pages. Each cache evicts what was used longest ago,
 * so its memory goes to the busy shards, and it keeps its limit at every moment.
 *
 * The limits of the conflict index and the kept batches are those of one shard, and four shards may
 * use them fully. If more shards use one of them, they divide those four shares. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "server.h"

enum {
    FULL_SHARES = 4,
    LITTLE_PARTS = 32, /* a member that uses less than one such part of a share does not count */
    /* The cached page of a query's index entries is about so many times smaller than its rows. */
    ROW_BYTES_PER_PAGE_BYTE = 4,
    PAGES_BYTES_MIN = 16 << 20, /* A small row cache leaves the pages so much, if memory allows. */
};

/* This is the row cache of a whole server, unless --cache-bytes names a size. */
static const struct ch_config_auto AUTO_ROWS = { .usual_mib = 256, .parts = 16, .most_mib = 2048 };

void txn__budgets_open(struct txn__server *server)
{
    struct ch_env *env = server->env;
    struct txn__row_cache *rows = &server->row_cache;
    if (server->config->cache_bytes < 0) {
        rows->bytes_max = ch_sim_threshold(env, "txlayer bytes of cached rows", 4096,
                                           (size_t)ch_config_auto_size(&AUTO_ROWS));
        rows->map_bytes_max = rows->bytes_max;
    } else {
        /* An operator with one database may have given it most of the memory. */
        rows->map_bytes_max = (size_t)server->config->cache_bytes;
        rows->bytes_max = MIN(rows->map_bytes_max, SIZE_MAX / FULL_SHARES) * FULL_SHARES;
    }
    size_t pages = MAX(rows->map_bytes_max / ROW_BYTES_PER_PAGE_BYTE,
                       ch_memory_share(env, 64, PAGES_BYTES_MIN));
    server->pages = txn__pages_new(
        ch_sim_threshold(env, "txlayer bytes of cached pages", 64 << 10, pages), ch_random(env));
    txn__budgets_share(server);
}

static size_t share_of(size_t full, size_t users)
{
    return users > FULL_SHARES ? full / users * FULL_SHARES : full;
}

void txn__budgets_share(struct txn__server *server)
{
    const struct txn__budgets full = { .conflict = server->config->conflict_bytes,
                                       .kept =
                                           ch_memory_share(server->env, 64, TXN__KEPT_BYTES_MAX) };
    struct txn__budgets users = { 0 };
    for (uint32_t i = 0; i < server->shard_count; i++) {
        const struct txn__shard *shard = server->shards[i];
        const struct txn__lead *lead = shard->lead;
        users.conflict +=
            lead && txn__conflict_bytes(lead->conflict) > full.conflict / LITTLE_PARTS;
        users.kept += shard->kept_bytes > full.kept / LITTLE_PARTS;
    }
    server->budgets = (struct txn__budgets){ .conflict = share_of(full.conflict, users.conflict),
                                             .kept = share_of(full.kept, users.kept) };
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct txn__lead *lead = server->shards[i]->lead;
        if (lead)
            txn__conflict_limit(lead->conflict, server->budgets.conflict);
    }
}
