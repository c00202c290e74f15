/* poller.h (private to chassis): descriptors and precise timers for a loop that blocks in gRPC's
 * completion queue, which can wait for neither (ADR 0001).
 *
 * The loop does all reading and writing itself. While it is busy, it polls its descriptors once a
 * turn. Before it blocks, it leaves them to a thread that does nothing but wake it. All functions
 * belong to the loop's thread. */
#ifndef CHASSIS_POLLER_H
#define CHASSIS_POLLER_H

#include <sys/epoll.h>
#include <sys/queue.h>

#include "env/env_int.h"

struct ch__poller;

/* A descriptor, watched level-triggered. */
struct ch__watch {
    int fd;
    bool urgent; /* others cannot delay it, however many are ready */
    void (*ready)(struct ch__watch *watch, uint32_t events);
    void (*flush)(struct ch__watch *watch); /* see ch__watch_flush_soon */
    /* The poller's: */
    struct ch__poller *poller;
    uint32_t events;
    bool flushing;
    TAILQ_ENTRY(ch__watch) link;
};

/* False: the kernel has no room for it. */
bool ch__watch_start(struct ch__poller *poller, struct ch__watch *watch, uint32_t events);
void ch__watch_change(struct ch__watch *watch, uint32_t events);
/* Calls `flush` once, at the end of this turn. */
void ch__watch_flush_soon(struct ch__watch *watch);
/* Nothing is being served, and a descriptor may soon bring the next request. The loop then waits
 * for it a moment itself, which saves the thread's wake-up, and delays gRPC's events as long. */
void ch__poller_expect(struct ch__poller *poller);
/* No callback comes after it. A callback may stop and free its own watch. */
void ch__watch_stop(struct ch__watch *watch);

/* ---- env_real.c ---- */
struct ch__poller *ch__poller_of(struct ch_env *env);
/* `alarm` runs on the loop when the time that ch__poller_alarm has set is over. */
struct ch__poller *ch__poller_new(struct ch_env *env, void (*alarm)(struct ch_env *env));
/* Ends the thread. Its last posts must run before ch__poller_free. */
void ch__poller_stop(struct ch__poller *poller);
void ch__poller_free(struct ch__poller *poller);
/* Sets the alarm, unless it is set for an earlier time. It counts in real time from now on. */
void ch__poller_alarm(struct ch__poller *poller, ch_time at);
/* Begins a turn of a loop that would block `until` then; 0: it would not. True: descriptors are
 * ready, so the loop must not block. */
bool ch__poller_look(struct ch__poller *poller, ch_time until);
/* Calls `ready` of those descriptors, for a limited time. The rest comes first in the next turn. */
void ch__poller_run(struct ch__poller *poller);
/* Ends a turn. */
void ch__poller_flush(struct ch__poller *poller);

#endif
