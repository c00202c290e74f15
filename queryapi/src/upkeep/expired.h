/* expired.h: reads the entities that expiry.c has found, and deletes those that have expired. */
#ifndef QUERYAPI_EXPIRED_H
#define QUERYAPI_EXPIRED_H

#include "upkeep.h"

typedef Strata__Queryapi__V1__Settings__TimeToLive qry_time_to_live;

/* A round of expiry. */
struct qry_expiry {
    struct qry_round *round;
    const struct qry_definitions *definitions;
    struct base_arena arena;
    bool stale;                 /* the definitions have changed: the next round reads them */
    struct base_status skipped; /* the first error that did not end the round */
    /* The pass through the indexes, or the walk: */
    int64_t period_us; /* between the beginnings of two */
    int64_t began_us;
    int64_t next_us; /* the first expiry that no index shows, of the entities that stay */
    /* The page at hand: */
    bool urgent; /* its commits must pass those of loaders */
    size_t deleted;
    size_t entity_bytes; /* a moving average */
    int64_t waited_us; /* the longest time since one of its entities both existed and had expired */
    const qry_time_to_live *latest; /* the policy of that entity */
};

/* A failure in one kind or entity does not keep the others from their turn, unless it is not about
 * that one. */
struct base_status qry_expiry_judge(struct qry_expiry *x,
                                    struct base_status status) BASE_MUST_CHECK;
/* Deletes those of a page's entities that have expired. *read: how many it has come to. */
struct base_status qry_expire_keys(struct qry_expiry *x, struct txn_key *keys, size_t count,
                                   size_t *read) CH_WAITS BASE_MUST_CHECK;

#endif
