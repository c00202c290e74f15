/* admission.h (private to chassis): how many calls a server runs at once, which wait, and which are
 * turned away.
 *
 * A server must bound its memory and the delay of its loop, which also keeps sessions alive and
 * answers health checks. So at most `calls_max` calls run, and `bytes_max` bytes of requests are
 * held. While the loop is slow (ch_loop_delay), new calls are let in at a pace that halves; it
 * doubles again once the loop is quick. How long calls take says nothing, because most wait for
 * others.
 *
 * A call that is not let in waits its turn: critical ones first, in order among equals. It waits
 * for at most half of the time that its deadline leaves, so that it can still be done. */
#ifndef CHASSIS_ADMISSION_H
#define CHASSIS_ADMISSION_H

#include "chassis/context.h"
#include "chassis/sync.h"
#include "fiber/loop.h"

enum {
    CH__CRITICAL_SHARE = 8,  /* critical calls may exceed the limit, by limit / this */
    CH__SHED_RETRY_MS = 1000 /* clients are told to come back after this */
};
static const ch_time CH__QUEUE_WAIT = 30 * CH_S, CH__PACE_EVERY = 100 * CH_MS,
                     CH__LOOP_DELAY_MAX = 50 * CH_MS;

struct ch_admission {
    struct ch_env *env;
    size_t calls_max, running;
    size_t queued_max, queued; /* calls_max, unless it is set after init */
    size_t window;             /* ch_admission_narrow */
    size_t bytes_max, bytes;
    struct ch_wait_list waiters[CH_BACKGROUND + 1];
    /* until pace_until `pace` calls may enter; calls_max or more: any number */
    size_t pace, entered;
    ch_time pace_until;
    struct ch_timer timer; /* set while calls wait */
    uint64_t shed;
};

void ch_admission_init(struct ch_admission *admission, struct ch_env *env, size_t calls_max,
                       size_t bytes_max);
/* Whether a call that came now would surely be turned away. Asked before its message is
 * received. */
bool ch_admission_full(const struct ch_admission *admission, enum ch_criticality criticality);
/* OK: the call runs until ch_admission_leave. RESOURCE_EXHAUSTED: it is turned away. CANCELLED: the
 * client left while it waited. */
struct base_status ch_admission_enter(struct ch_admission *admission,
                                      enum ch_criticality criticality,
                                      ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void ch_admission_leave(struct ch_admission *admission);
/* Lets only `window` calls run, and as many more wait as that keeps out. SIZE_MAX ends it. */
void ch_admission_narrow(struct ch_admission *admission, size_t window);
/* A running call holds `now` bytes of requests instead of `before`. */
void ch_admission_hold(struct ch_admission *admission, size_t before, size_t now);
/* Called when no call is inside any more. */
void ch_admission_end(struct ch_admission *admission);

#endif
