/* watch.h: calls that wait for news: watches of names, agents' assignments, and their roster. Each
 * is parked (chassis/rpc_park.h) under a topic, so a command costs nothing for those that it does
 * not concern. A watch ends with the leadership it began under. */
#ifndef CLU_WATCH_H
#define CLU_WATCH_H

#include <bsd/sys/tree.h>

#include "chassis/rpc_server.h"
#include "state.h"

struct clu_master;

struct clu_watch {
    enum clu_topic topic;
    const char *name; /* a path without its last slash, a machine, or "" */
    /* Runs at the beginning, after news, when the voters change, and at `until`, which it may set.
     * A failure or a reply ends the watch. */
    struct base_status (*tell)(struct clu_watch *watch, void **reply) CH_WAITS_SLOT;
    const void *request;
    ch_time until;
    bool queued; /* for `tell`: its news waits for `until` */
    /* ---- set by watch.c ---- */
    struct clu_master *master;
    struct ch_call *call;
    bool begun;    /* `tell` has run before */
    uint64_t news; /* the version of the first change that is not told; 0: none. `tell` resets it */
    uint64_t term, id;
    RB_ENTRY(clu_watch) entry;
};
RB_HEAD(clu_watches, clu_watch);

/* A handler's last step, after its read barrier. `reply` is that of a unary call, else NULL. */
struct base_status clu__watch(struct clu_master *master, struct ch_call *call,
                              struct clu_watch watch, void **reply) CH_WAITS BASE_MUST_CHECK;
/* The state's callback `news`. */
void clu__watches_wake(void *master, enum clu_topic topic, const char *name);
void clu__watches_wake_all(struct clu_master *master);

#endif
