/* seats.c: see seats.h. */
#include "seats.h"

#include <string.h>

static bool stays(const struct clu_candidate *machine)
{
    return machine->seated && !machine->draining;
}

bool clu_seat_is_spare(const struct clu_candidate *machines, size_t count, size_t machine)
{
    size_t voters = 0, others = 0;

    for (size_t i = 0; i < count; i++) {
        voters += machines[i].votes;
        others += i != machine && machines[i].votes && machines[i].heard;
    }
    return 2 * others > voters;
}

/* The machine that should get the next seat, by rule 5. */
static size_t heir(const struct clu_candidate *machines, size_t count)
{
    size_t best = count;
    int best_rank = -1;

    for (size_t i = 0; i < count; i++) {
        bool alone = true;

        /* The look at the racks takes long in a large cluster, so it is made only if it matters. */
        if (!machines[i].open || machines[i].seated || 2 + machines[i].has_blockmaster <= best_rank)
            continue;
        for (size_t k = 0; k < count && alone; k++)
            alone = !stays(&machines[k]) || strcmp(machines[k].rack, machines[i].rack) != 0;
        int rank = 2 * alone + machines[i].has_blockmaster;

        if (rank > best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

/* The machine that should give its seat up. `count`: none. If there are too many seats, a silent
 * clustermaster goes first, and then one without a blockmaster beside it. */
static size_t leaver(const struct clu_candidate *machines, size_t count, bool too_many)
{
    size_t best = count;
    int best_rank = 0;

    for (size_t i = 0; i < count; i++) {
        int rank = 2 * !machines[i].heard + !machines[i].has_blockmaster;

        if (machines[i].seated && machines[i].draining)
            return i;
        if (machines[i].seated && too_many && rank >= best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

struct clu_seat_step clu_seats_next(const struct clu_candidate *machines, size_t count,
                                    size_t wanted)
{
    size_t staying = 0, usable = 0, voting = 0, learner = count;

    for (size_t i = 0; i < count; i++) {
        staying += stays(&machines[i]);
        usable += stays(&machines[i]) || machines[i].open;
        voting += stays(&machines[i]) && machines[i].votes;
        if (stays(&machines[i]) && !machines[i].votes)
            learner = i;
    }
    size_t target = usable >= wanted ? wanted : usable - (usable > 0 && usable % 2 == 0);
    size_t leaving = leaver(machines, count, staying > wanted);

    if (staying < target)
        return (struct clu_seat_step){ CLU_SEAT, heir(machines, count) };
    if (voting < target)
        return (struct clu_seat_step){ CLU_STUCK, learner, "has a seat, and does not vote yet" };
    if (leaving == count)
        return (struct clu_seat_step){ CLU_SETTLED };
    if (!clu_seat_is_spare(machines, count, leaving))
        return (struct clu_seat_step){
            CLU_STUCK, leaving, "keeps its seat, because too few other clustermasters answer"
        };
    return (struct clu_seat_step){ CLU_UNSEAT, leaving };
}
