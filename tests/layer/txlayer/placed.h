/* placed.h: gives a world's zones plans (txlayer/plan.h), and sees whether the servers follow. */
#ifndef TESTS_TXLAYER_PLACED_H
#define TESTS_TXLAYER_PLACED_H

#include "strata/consensus/v1/consensus.strata.h"
#include "txlayer/plan.h"
#include "world.h"

void plan_set(struct world *world, size_t zone, struct txn_plan plan);
/* Waits until each shard has exactly the members that `servers` a zone should give it, no other
 * running server has its log, and the first of some zone leads. Fails the test after two
 * minutes. */
void placed_wait(struct world *world, unsigned servers, unsigned shards) CH_WAITS;
/* A shard's group as a server tells of it. NULL: the server is no member, or does not answer. */
const Strata__Consensus__V1__GetGroupReply *placed_group(struct world *world, size_t server,
                                                         unsigned shard,
                                                         struct base_arena *arena) CH_WAITS;

#endif
