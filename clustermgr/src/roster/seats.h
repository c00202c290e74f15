/* seats.h: decides which machines of a fleet run a clustermaster. A pure function: the machines go
 * in, and the next step comes out. master/seating.c takes the step, and asks again.
 *
 * Rules
 * 1. The cell has the wanted number of seats, or with too few machines the largest odd number that
 *    they can fill. It never gives a seat up only because machines were lost.
 * 2. A machine that is drained keeps its seat until its successor votes.
 * 3. A seat is taken away only if the other voters that are heard are a majority of all voters.
 * 4. A machine that is only silent keeps its seat, because it may be rebooting.
 * 5. Seats go to different racks, and beyond that to the machines that have a blockmaster. A
 *    recovery needs both masters, so it can then start from any one of those machines. */
#ifndef CLU_SEATS_H
#define CLU_SEATS_H

#include <stdbool.h>
#include <stddef.h>

struct clu_candidate {
    const char *rack;
    bool open; /* it is up, and takes new tasks */
    bool draining;
    bool seated;
    bool votes, heard; /* its clustermaster, as the group's leader knows it */
    bool has_blockmaster;
};

struct clu_seat_step {
    enum { CLU_SETTLED, CLU_SEAT, CLU_UNSEAT, CLU_STUCK } kind;
    size_t machine;
    const char *why; /* CLU_STUCK: goes on after the machine's name */
};
struct clu_seat_step clu_seats_next(const struct clu_candidate *machines, size_t count,
                                    size_t wanted);
/* Rule 3: whether the group goes on without this machine. */
bool clu_seat_is_spare(const struct clu_candidate *machines, size_t count, size_t machine);

#endif
