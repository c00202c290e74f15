/* rebalancer.h (private to chassis): a client endpoint compares its load with that of its job's
 * other tasks, and asks some connections to reconnect if it has more than its share. */
#ifndef CHASSIS_REBALANCER_H
#define CHASSIS_REBALANCER_H

#include "chassis/naming.h"
#include "chassis/rpc_server.h"
#include "chassis/sync.h"
#include "rebalance.h"

struct ch__rebalancer {
    /* The caller sets these, and zeroes the rest. They are lent until the server has stopped. */
    struct ch_server *server;
    struct ch_naming *naming;
    const char *job_name, *scaling_name; /* in the name service */

    ch_time started, window_begun;
    uint64_t calls;                /* in this window */
    struct ch__endpoint_load load; /* in the one before */
    struct ch_cond window_ended;   /* with enough load */
    struct ch__rebalance *state;   /* NULL: it has never had enough load */
    char idlest[128];              /* the address of the peer that lacked load last; "": none */
    ch_time quiet_until;           /* it logs no event before */
    struct ch_counter *comparisons, *reconnects;
};

/* Before the server starts. It acts until the gate is stopped. */
struct base_status ch__rebalancer_start(struct ch__rebalancer *rebalancer,
                                        struct ch_gate *gate) BASE_MUST_CHECK;

#endif
