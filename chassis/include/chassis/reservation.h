/* chassis/reservation.h: a call reserves the memory for what it reads, before it takes it
 * (ADR 0034).
 *
 * A read seldom knows its size beforehand, and most reads are small. So a call begins with an
 * *allowance*, for which it never waits. Each further call that runs at the same time gets a
 * smaller one. A call that needs more gives back what it has read, waits for a *grant*, and reads
 * again. The grant is as much as the call can hold at once, and all grants fit into one budget.
 *
 *     begin -> take or room -> (too little: wait) -> read -> end
 *
 * A call has at most one grant, and never waits for another while it has one. So the calls of a
 * server cannot deadlock here. A call must not wait for its grant while it holds anything that a
 * call with a grant may wait for.
 *
 * The functions work on the call of the running fiber. Until `begin`, and on a fiber that serves no
 * call, nothing is limited. So a server's own work, such as a replay or a compaction, never waits
 * here. */
#ifndef CHASSIS_RESERVATION_H
#define CHASSIS_RESERVATION_H

#include "chassis/env.h"

struct ch_reservation_terms {
    /* The size of the call's grant, including the copies that it makes. 0: it will ask for none. */
    size_t grant_bytes;
    /* The number of reads that share the call. It gets an allowance for each. */
    size_t reads;
    /* The call may wait for a call at another server of the same job, which waits for its grant
     * there. Such calls have a budget of their own, or two servers could wait for each other. */
    bool forwards;
    /* The call reads in order to write. It does not wait behind all reads of its project, because
     * those and the project's writes take turns. */
    bool writes;
};
/* Ends an earlier reservation of the call. While half of the budget is free, the call gets its
 * grant at once, so that a large read at an idle server is not made twice. */
void ch_reservation_begin(struct ch_reservation_terms terms);
/* A reservation also ends by itself, when the call's reply has been sent. */
void ch_reservation_end(void);

/* The bytes that the call may still read without a wait. SIZE_MAX: it has its grant. */
size_t ch_reservation_room(void);
/* Counts bytes that the call is going to hold. False: it must wait for its grant first. */
bool ch_reservation_take(size_t bytes) BASE_MUST_CHECK;
/* Counts bytes that the call holds, whether it has room for them or not. */
void ch_reservation_add(size_t bytes);
void ch_reservation_give(size_t bytes);

/* Waits until the call has its grant. Projects take turns. RESOURCE_EXHAUSTED, with a retry delay:
 * half of the time until the deadline has passed, or 30 s. */
struct base_status ch_reservation_wait(ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* A stream asks between two rows. True: other calls need its grant, so it is to free what it holds,
 * and begin again. */
bool ch_reservation_is_over(void);

#endif
