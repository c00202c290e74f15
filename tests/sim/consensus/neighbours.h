/* neighbours.h: a small journal in "data", and other stores that keep it busy. With them, the store
 * that a test looks at shares its syncs. */
#ifndef NEIGHBOURS_H
#define NEIGHBOURS_H

#include "consensus/journal.h"

struct neighbours {
    struct con_journal *journal;
    struct ch_gate gate;
    ch_time pause;
    int started;
};

/* The neighbours rest for `pause` after every few writes. */
struct base_status neighbours_start(struct neighbours *neighbours, struct ch_env *env,
                                    ch_time pause) CH_WAITS BASE_MUST_CHECK;
/* Closes the journal too. Does nothing when there is none. */
void neighbours_stop(struct neighbours *neighbours) CH_WAITS;

#endif
