/* wire.h: short names for the messages and methods of strata.txlayer.v1. */
#ifndef TXLAYER_WIRE_H
#define TXLAYER_WIRE_H

#include "chassis/proto.h"
#include "strata/txlayer/v1/txlayer.pb-c.h"
#include "strata/txlayer/v1/txlayer.strata.h"

#define TXN__MESSAGE(arena, Type, prefix) \
    CH_MESSAGE(arena, Strata__Txlayer__V1__##Type, strata__txlayer__v1__##prefix)
#define TXN__METHOD(name) \
    (&strata__txlayer__v1__tx_layer__service.methods[STRATA__TXLAYER__V1__TX_LAYER__##name])
#define TXN__STANDING(name) STRATA__TXLAYER__V1__COMMIT_RESULT__STANDING__##name
#define TXN__STEP(name) STRATA__TXLAYER__V1__STEP__STEP_##name
#define TXN__WANT(name) STRATA__TXLAYER__V1__RECENT_REQUEST__WANT__##name

/* The code of a status that stands for Outcome.moved. */
#define TXN__MOVED BASE_FAILED_PRECONDITION

typedef Strata__Txlayer__V1__Attempt txn__attempt;
typedef Strata__Txlayer__V1__CommitOp txn__commit_op;
typedef Strata__Txlayer__V1__CommitResult txn__commit_result;
typedef Strata__Txlayer__V1__Decided txn__decided;
typedef Strata__Txlayer__V1__Map txn__map;
typedef Strata__Txlayer__V1__Map__Owner txn__owner;
typedef Strata__Txlayer__V1__Outcome txn__outcome;
typedef Strata__Txlayer__V1__Step txn__step;
typedef Strata__Txlayer__V1__SurveyReply txn__survey;
typedef Strata__Txlayer__V1__Target txn__target;

static inline txn__target *txn__target_new(struct base_arena *arena, uint32_t shard, uint64_t map)
{
    txn__target *to = TXN__MESSAGE(arena, Target, target);
    to->shard = shard;
    to->map = map;
    return to;
}

static inline uint64_t txn__target_map(const txn__target *to)
{
    return to ? to->map : 0;
}

#endif
