/* plan.h: which tablet to move, split or merge next. A pure function of the atlas (ADR 0026).
 *
 * The first rule that finds something decides:
 * 1. Relief. A loop has been 80 % full for two windows, and another one is at most half full. A
 *    tablet moves there. If those that matter are too hot for that, one is split.
 *    With `scaling`, a loop that waits for a core is compared with those of other hosts instead.
 * 2. Door. Most of a tablet's requests are passed on by one server. It moves there, if that is less
 *    work for this server, or leaves it at most 60 % full, or both wait for the same cores.
 * 3. Merge. Two neighbours have long been cold, and together have a quarter of the size at which
 *    a tablet splits.
 * 4. Size. One server has `slack_bytes` more than another, and a quarter more. A tablet moves.
 * Each limit lies well apart from that of the rule which would undo the step. */
#ifndef TAB_PLAN_H
#define TAB_PLAN_H

#include "atlas.h"

struct tab_plan_rules {
    ch_time now;
    bool measured;        /* the servers' figures already show the last step by load */
    ch_time cold_for;     /* before a merge; 0: never */
    uint64_t slack_bytes; /* each tablet counts a 64th of it more, for its memtable */
    const uint64_t *kept; /* tables whose tablets are not merged */
    size_t kept_count;
    bool scaling; /* is active (chassis/scaling.h); it matters only if tab_plan_starves */
};

struct tab_plan {
    enum tab_step { TAB_STAY, TAB_MOVE, TAB_SPLIT, TAB_MERGE } step;
    const char *why;
    const struct tab_seen *tablet;
    struct tab_host *to;         /* of a move */
    const struct tab_seen *next; /* of a merge */
    bool by_load;                /* the next such step has to wait for new figures */
    bool relieves;               /* a move by the first rule */
};
/* All hosts must be alive, and take tablets. Engaged ones are left out. The plan borrows from
 * the atlas. */
struct tab_plan tab_plan_next(const struct tab_atlas *atlas, const struct tab_plan_rules *rules);
/* Whether a server with some work waits so long for a core that it needs relief. */
bool tab_plan_starves(const struct tab_atlas *atlas);
/* The number of servers for `bytes` of data, if it was `before` until now. 0: one is enough. */
unsigned tab_plan_servers(uint64_t bytes, uint64_t server_bytes, unsigned before);

#endif
