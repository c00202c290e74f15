/* upkeep_int.h: shared by the files of upkeep. */
#ifndef BLK_UPKEEP_INT_H
#define BLK_UPKEEP_INT_H

#include <stdlib.h>
#include <sys/param.h>

#include "upkeep.h"

enum { BLK_TICKET_ID_BITS = 54 };
/* A block that lacks replicas has the number of further losses that it survives as its urgency.
 * These come after all such blocks. */
enum { BLK_URGENCY_UNLIST = BLK_REPLICAS_MAX, BLK_URGENCY_HUDDLED, BLK_URGENCY_HOPELESS };
enum { BLK_FAILURES_HOPELESS = 5 };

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

/* survey.c: fills in all but `huddled` and `ticket`. `block` may be a part. */
void blk__survey_look(struct blk__upkeep *upkeep, struct blk__block *block, size_t wanted,
                      struct blk__survey *survey);
size_t blk__survey_expected(const struct blk__survey *survey); /* as in a tally */
void blk__upkeep_count(struct blk__upkeep *upkeep, struct blk__block *block, size_t wanted,
                       size_t held, size_t expected);
/* Looks at a block that is not coded, and counts it. */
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
/* The server for another replica. NULL: none fits. */
struct blk__site *blk__plan_target(struct blk__upkeep *upkeep, const struct blk__survey *survey);
/* Begins a copy, or lets its ticket wait: for a lane, or for room when `to` is NULL. */
const struct blk__job *blk__plan_begin(struct blk__upkeep *upkeep, struct blk__job *job,
                                       struct blk__site *to, uint64_t ticket);
/* stripe.c: the survey and the plan of a coded block */
uint64_t blk__stripe_ticket(struct blk__upkeep *upkeep, struct blk__block *block);
const struct blk__job *blk__stripe_plan(struct blk__upkeep *upkeep, struct blk__block *block,
                                        uint64_t ticket);
/* Whether the part's block needs nothing. Fills in the servers of the other parts. */
bool blk__part_may_leave(struct blk__upkeep *upkeep, const struct blk__block *part,
                         struct blk__wish *wish);
/* Whether the candidate and the others would exceed `most` in one of several racks or zones. */
bool blk__overfills(const struct blk__placement *placement, const struct blk__candidate *candidate,
                    const struct blk__candidate *const *others, size_t count, size_t most);
/* Whether a coded block may go back to replicas on this disk without urgent need. */
bool blk__is_roomy(const struct blk__candidate *candidate);
/* cold.c */
bool blk__cold_is_due(const struct blk__upkeep *upkeep);
const struct blk__job *blk__cold_next(struct blk__upkeep *upkeep);
void blk__cold_again(struct blk__upkeep *upkeep,
                     const struct blk__file *file); /* a block loses its parts */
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
