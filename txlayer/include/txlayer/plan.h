/* txlayer/plan.h: what an administrator has decided about the shards of a zone. `strata shards`
 * writes it to the cell's names as three numbers, and the txservers follow. It needs feature
 * level 2, and the first shards must have been founded. */
#ifndef TXLAYER_PLAN_H
#define TXLAYER_PLAN_H

#include <stdbool.h>
#include <stdio.h>

#define TXN_PLAN_NAME "/%s/settings/shards" /* %s is the cell */
#define TXN_PLAN_FORMAT "%u %u %u"

enum {
    TXN_PLAN_MEMBERS = 3, /* of a shard, in one zone */
    TXN_PLAN_SERVERS_MAX = 128,
    TXN_PLAN_SHARDS_MAX = 1024,
};

struct txn_plan {
    /* The tasks below this index share the members. 0: each task is a member of every shard. */
    unsigned servers;
    /* The system has at least `shards`. This zone founds those from `first_added` on, and no other
     * zone may. Both 0: it has added none. */
    unsigned shards, first_added;
};

/* False: the text is no plan. */
static inline bool txn_plan_parse(const char *text, struct txn_plan *plan)
{
    return sscanf(text, TXN_PLAN_FORMAT, &plan->servers, &plan->shards, &plan->first_added) == 3 &&
           (!plan->servers || plan->servers >= TXN_PLAN_MEMBERS) &&
           plan->servers <= TXN_PLAN_SERVERS_MAX && plan->shards <= TXN_PLAN_SHARDS_MAX &&
           plan->first_added <= plan->shards;
}

#endif
