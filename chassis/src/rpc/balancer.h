/* balancer.h (private to chassis): the endpoints of a client's target, and which of them takes the
 * next call.
 *
 * It uses the power of two choices: of two random endpoints, the one with fewer outstanding calls.
 * The draw is among those that are healthy and not ejected by their breaker. When more than half of
 * the breakers are open, they are ignored. When naming calls no endpoint healthy, all count as
 * healthy. So there is always a choice while there is an endpoint. */
#ifndef CHASSIS_BALANCER_H
#define CHASSIS_BALANCER_H

#include "breaker.h"
#include "carrier.h"

enum { CH__ENDPOINTS_MAX = 256 };

/* One address of a client's target. Reference-counted: calls keep it when the list has moved on. */
struct ch_endpoint {
    char address[256], via[128]; /* via "": none */
    struct ch_tchannel *channel; /* made on first use */
    struct ch__carriers carriers;
    struct ch_breaker breaker;
    uint32_t outstanding, refs;
    bool passes;  /* its health check, as naming says */
    bool healthy; /* and its machine is not degraded */
    bool listed;
};

struct ch_balancer {
    struct ch_endpoint *endpoints[CH__ENDPOINTS_MAX];
    size_t count;
};

/* NULL when there is no endpoint. `avoid` (the one that just failed; may be NULL) is taken only
 * when there is no other. The two random numbers make the draw. */
struct ch_endpoint *ch_balancer_pick(const struct ch_balancer *balancer,
                                     const struct ch_endpoint *avoid, ch_time now,
                                     uint64_t random_a, uint64_t random_b);
/* The endpoint with that address; NULL when it is unwell or to be avoided. */
struct ch_endpoint *ch_balancer_near(const struct ch_balancer *balancer, const char *address,
                                     const struct ch_endpoint *avoid, ch_time now);

#endif
