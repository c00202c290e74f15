/* reservation.h (private to chassis): the state behind chassis/reservation.h. */
#ifndef CHASSIS_RESERVATION_INT_H
#define CHASSIS_RESERVATION_INT_H

#include <sys/queue.h>

#include "chassis/metrics.h"
#include "chassis/reservation.h"
#include "chassis/sync.h"
#include "env/budget.h"

enum { CH__GRANT_TURNS = 64, CH__GRANT_BUDGETS = 2 };

/* A budget for grants. */
struct ch__grants {
    /* Its units are the bytes that are not granted. */
    struct ch_sem free;
    /* Only one call of each project waits for those bytes, so projects take turns. The index is a
     * hash of the project, and of whether the call writes. */
    struct ch_mutex turns[CH__GRANT_TURNS];
    /* The calls that wait, for their turn or for the bytes. */
    size_t waiting;
    LIST_HEAD(, ch__reservation) holders;
};

/* A server's memory for reads. */
struct ch__read_memory {
    /* It is the first field, and runs while calls wait for grants. */
    struct ch_timer timer;
    struct ch_env *env;
    /* The second budget is for calls that forward. */
    struct ch__grants grants[CH__GRANT_BUDGETS];
    /* The size of each of those two. */
    size_t grants_max;
    /* The reads that have an allowance. */
    size_t reads;
    /* SIZE_MAX, unless a simulation has lowered the allowance of each read. */
    size_t allowance_max;
    /* What calls hold that have lost their grants to others, because their callers do not read. */
    struct ch__budget stalled;
    /* Both are NULL until the first reservation begins. */
    struct ch_gauge *granted;
    struct ch_counter *waits;
};

enum ch__reserved {
    CH__RESERVED_NOTHING,   /* no reservation has begun, so nothing is limited */
    CH__RESERVED_ALLOWANCE, /* the call may hold its allowance */
    CH__RESERVED_GRANT,     /* the call has its grant, and is among the holders */
    CH__RESERVED_STALLED,   /* what the call holds counts as `stalled` in place of its grant */
};

/* One call's part of that memory. Zeroed, it belongs to no call. */
struct ch__reservation {
    struct ch__read_memory *memory;
    /* NULL: it is an HTTP request's, whose reply has a budget of its own. */
    struct ch_call *call;
    /* The context through which the call's fibers find this. It holds a reference. */
    struct ch_context *context;
    enum ch__reserved state;
    struct ch_reservation_terms terms;
    size_t allowance;
    /* The bytes that the call has counted. */
    size_t held;
    /* The bytes that it has in `stalled`, and their owner there. */
    size_t stalled;
    uint64_t owner;
    ch_time granted_at;
    /* The size of the message that waits for the caller, and since when. 0: none does. */
    size_t unsent;
    ch_time unsent_since;
    /* One fiber of the call waits for the grant, and the others wait for that one. */
    struct ch_mutex asking;
    LIST_ENTRY(ch__reservation) link;
};

void ch__read_memory_init(struct ch__read_memory *memory, struct ch_env *env);
/* Lets the fibers of the current context, if there is one, reserve from `memory`. */
void ch__reservation_attach(struct ch__reservation *reservation, struct ch__read_memory *memory,
                            struct ch_call *call);
/* Ends the reservation. Fibers that outlive the call are not limited from here on. */
void ch__reservation_detach(struct ch__reservation *reservation);
/* A message of so many bytes waits for the caller from now on. 0: it has left. */
void ch__reservation_sending(struct ch__reservation *reservation, size_t bytes);

#endif
