/* votes.h: which members of a shard's group vote, when the group spans several zones. Pure.
 *
 * With three zones or more, none of them may have half of the votes: losing it would stop the
 * others. So each zone gets a vote for each of its members up to a common limit, which is the
 * greatest that keeps this promise. Members in excess stay learners: they have the log and can
 * serve their zone, but their answers are not needed for a commit. With two zones one of them
 * always has half, so all members vote. */
#ifndef TXLAYER_VOTES_H
#define TXLAYER_VOTES_H

#include <stdbool.h>
#include <stddef.h>

struct txn__seat {
    const char *zone;
    bool votes;
    bool leaves; /* its zone's plan has no place for it. Its successor gets a vote before it goes */
    bool ready;  /* it answers, and has caught up */
    bool leads;
};
/* The member that should get a vote next, by its place in `seats`. SIZE_MAX: none. */
size_t txn__votes_next(const struct txn__seat *seats, size_t count);
/* The voter that should leave in the step that gives `next` its vote, because it is silent and has
 * no place any more. With both, the group would need one more answer for a majority, and so would
 * not survive the successor's death. SIZE_MAX: there is none. */
size_t txn__votes_succeeded(const struct txn__seat *seats, size_t count, size_t next);
/* A member of a zone whose loss would stop two others or more. SIZE_MAX: there is no such zone. */
size_t txn__votes_heavy(const struct txn__seat *seats, size_t count);
/* The member that should be removed now, because a successor is ready. In a `full` group one goes
 * first, to make room. The leader never goes: it hands over before. SIZE_MAX: none. */
size_t txn__votes_going(const struct txn__seat *seats, size_t count, bool full);

#endif
