/* rebalance.h (private to chassis): which of its clients' connections an endpoint asks to
 * reconnect. These are pure functions, and rebalancer.c acts on them.
 *
 * A load balancer or a shared port decides where a client goes next, and it may come back. So an
 * endpoint asks again while the imbalance lasts, but ever more rarely. */
#ifndef CHASSIS_REBALANCE_H
#define CHASSIS_REBALANCE_H

#include "chassis/env.h"
#include "chassis/scaling.h"

enum {
    CH__REBALANCE_WINDOW_S = 3, /* calls are counted for so long between two decisions */
    CH__REBALANCE_PEERS = 8,    /* that one decision looks at */
    CH__REBALANCE_SLOTS = 4096,
};

struct ch__endpoint_load {
    float rate; /* clients' calls a second */
    struct ch_thread_load thread;
    /* Only of a peer: */
    bool ready, shares_cores;
    ch_time since; /* when it started, or when health checks began to find it ready */
};

/* A connection, found by a hash of its address and port. Those that collide count as one. */
struct ch__rebalance_slot {
    uint32_t running, last; /* its calls in this window, and in the one before */
    bool settled;           /* it also called before that, so `last` covers a whole window */
    bool chosen;            /* its next call asks it to reconnect */
};

struct ch__rebalance {
    unsigned tries; /* against the present imbalance */
    ch_time first_try, next_try;
    struct ch__rebalance_slot slots[CH__REBALANCE_SLOTS];
};

struct ch__rebalance_choice {
    size_t connections;
    const struct ch__endpoint_load *idlest; /* NULL: no peer has much less load */
};

/* Whether an endpoint has enough load to look at its peers. */
bool ch__rebalance_is_loaded(const struct ch__endpoint_load *own);
/* Counts a call. True: its connection is to reconnect. */
bool ch__rebalance_count(struct ch__rebalance *state, uint64_t connection);
void ch__rebalance_end_window(struct ch__rebalance *state);
/* Chooses connections by their calls in the window that has ended. */
struct ch__rebalance_choice ch__rebalance_choose(struct ch__rebalance *state,
                                                 const struct ch__endpoint_load *own,
                                                 const struct ch__endpoint_load *peers,
                                                 size_t peer_count, ch_time now, uint64_t random);

#endif
