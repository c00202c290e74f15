/* upkeep_int.h: shared by the files of upkeep. */
#ifndef BLK_UPKEEP_INT_H
#define BLK_UPKEEP_INT_H

#include <stdlib.h>
#include <sys/param.h>

#include "upkeep.h"

enum { BLK_TICKET_ID_BITS = 54 };

/* The condition of a sealed block. The arrays follow its list of replicas. */
struct blk__survey {
    struct blk__block *block;
    struct blk__site *sites[BLK_REPLICAS_MAX];
    struct blk__repair_view views[BLK_REPLICAS_MAX];
    const struct blk__candidate *good[BLK_REPLICAS_MAX]; /* only step.good of them */
    struct blk__repair_step step;
    bool huddled;    /* it is whole, but needlessly within one rack or zone */
    uint64_t ticket; /* 0: it needs nothing */
};

/* survey.c */
void blk__survey_take(struct blk__upkeep *upkeep, struct blk__block *block,
                      struct blk__survey *survey);
/* Counts the block anew, and queues what it needs. `block` may be growing, or NULL. */
void blk__upkeep_survey(struct blk__upkeep *upkeep, struct blk__block *block);
void blk__upkeep_uncount(struct blk__upkeep *upkeep, struct blk__block *block);
/* orders.c: whether the writer should leave this growing block because of this server. */
bool blk__must_end(const struct blk__block *block, const struct blk__site *site);
/* plan.c */
const struct blk__job *blk__plan_next(struct blk__upkeep *upkeep);
/* NULL: the job waits for its first source. */
const struct blk__job *blk__job_begin(struct blk__upkeep *upkeep, const struct blk__job *job);
/* Queues a target's most urgent ticket again, unless that would still have to wait. */
void blk__lane_wake(struct blk__upkeep *upkeep, struct blk__lane *lane);
/* balance.c */
void blk__balance_tick(struct blk__upkeep *upkeep, ch_time now);
void blk__balance_consider(struct blk__upkeep *upkeep, struct blk__site *site, ch_time now);
const struct blk__job *blk__balance_next(struct blk__upkeep *upkeep, ch_time now);

static inline struct blk__site *blk__site_of(const struct blk__candidate *candidate)
{
    return (struct blk__site *)candidate;
}

static inline uint64_t blk__upkeep_random(struct blk__upkeep *upkeep)
{
    return blk__mix(++upkeep->random);
}

#endif
