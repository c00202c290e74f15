/* placement.c: see placement.h. */
#include "placement.h"

static void server_add(struct txn__placement *placement, uint8_t added)
{
    unsigned leads[TXN_PLAN_SERVERS_MAX] = { 0 }, keeps[TXN_PLAN_SERVERS_MAX] = { 0 };
    for (unsigned shard = 0; shard < TXN_PLAN_SHARDS_MAX; shard++) {
        uint8_t *tasks = placement->tasks[shard];
        unsigned busier = keeps[tasks[1]] > keeps[tasks[2]] ? 1 : 2;
        if (leads[tasks[0]] > leads[added])
            tasks[0] = added;
        else if (keeps[tasks[busier]] > keeps[added])
            tasks[busier] = added;
        unsigned idler = leads[tasks[1]] <= leads[tasks[2]] ? 1 : 2;
        uint8_t first = tasks[0];
        if (leads[tasks[idler]] < leads[first]) {
            tasks[0] = tasks[idler];
            tasks[idler] = first;
        }
        leads[tasks[0]]++;
        for (unsigned i = 0; i < TXN_PLAN_MEMBERS; i++)
            keeps[tasks[i]]++;
    }
}

void txn__placement_make(unsigned servers, struct txn__placement *placement)
{
    for (unsigned shard = 0; shard < TXN_PLAN_SHARDS_MAX; shard++)
        for (unsigned i = 0; i < TXN_PLAN_MEMBERS; i++)
            placement->tasks[shard][i] = (uint8_t)((shard + i) % TXN_PLAN_MEMBERS);
    for (unsigned added = TXN_PLAN_MEMBERS; added < servers; added++)
        server_add(placement, (uint8_t)added);
}
