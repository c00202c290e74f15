/* txlayer/plan.h: what an administrator has decided about the shards of a zone. `strata shards`
 * writes it to the cell's names as five numbers, and the txservers follow. The first shards must
 * have been founded. The txservers may overlay it with a choice of their own (chassis/chosen.h). */
#ifndef TXLAYER_PLAN_H
#define TXLAYER_PLAN_H

#include <stdbool.h>
#include <stdio.h>

#define TXN_PLAN_NAME "/%s/settings/shards" /* %s is the cell */
#define TXN_PLAN_FORMAT "%u %u %u"
#define TXN_PLAN_FORMAT_ALL TXN_PLAN_FORMAT " %u %u"

enum {
    TXN_PLAN_MEMBERS = 3, /* of a shard, in one zone */
    TXN_PLAN_SERVERS_MAX = 128,
    TXN_PLAN_SHARDS_MAX = 1024,
};

/* A database begins on one of the *first shards*, by a hash of its name. So their number must be
 * equal on all txservers of all zones, and must never change. The command that creates a zone
 * writes it to this name, once. With TXN_FIRST_SHARDS_ASK, the txservers ask those of the other
 * zones, and write the answer there. Without the name their flag counts, or else
 * TXN_FIRST_SHARDS_USUAL. */
#define TXN_FIRST_SHARDS_NAME "/%s/settings/first-shards"
#define TXN_FIRST_SHARDS_ASK "as the other zones"
enum { TXN_FIRST_SHARDS_USUAL = 4 };

struct txn_plan {
    /* The tasks below this index share the members. 0: each task is a member of every shard. */
    unsigned servers;
    /* The system has at least `shards`. This zone founds those from `first_added` on, and no other
     * zone may. Both 0: it has added none. */
    unsigned shards, first_added;
    /* The txservers work towards this number. 0: they follow the machines. */
    unsigned servers_wanted;
    /* They add no shard beyond this number. 0: only their own cap holds. */
    unsigned shards_max;
};

/* False: the text is no plan. */
static inline bool txn_plan_parse(const char *text, struct txn_plan *plan)
{
    int count = sscanf(text, TXN_PLAN_FORMAT_ALL, &plan->servers, &plan->shards, &plan->first_added,
                       &plan->servers_wanted, &plan->shards_max);
    if (count < 3)
        return false;
    if (count < 5) {
        plan->servers_wanted = plan->servers;
        plan->shards_max = 0;
    }
    return (!plan->servers_wanted || plan->servers_wanted >= TXN_PLAN_MEMBERS) &&
           plan->servers_wanted <= TXN_PLAN_SERVERS_MAX &&
           (!plan->servers || plan->servers >= TXN_PLAN_MEMBERS) &&
           plan->servers <= TXN_PLAN_SERVERS_MAX && plan->shards <= TXN_PLAN_SHARDS_MAX &&
           plan->first_added <= plan->shards;
}

#endif
