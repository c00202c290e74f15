/* flood.h (private to chassis): keeps a project's flood in its own admission queue (ADR 0043).
 *
 * A running call waits in queues that all projects share: the loops of several servers, and the
 * kernel's run queue. So while another project calls too, one with many open calls runs only a
 * window of them. Calls may also wait for a disk, a lock or another zone, which delays nobody. The
 * window therefore grows for as long as the project has less than a fourth of the loop's time.
 *
 * A call takes several turns of the loop, so only a few of the flood's begin in each. Small batches
 * cost more CPU time, so a project that is alone is not limited. */
#ifndef CHASSIS_FLOOD_H
#define CHASSIS_FLOOD_H

#include "admission.h"

enum { CH__FLOOD_FROM = 128 /* open calls */, CH__FLOOD_WINDOW_MIN = 32 };

/* Of one project. Its owner clears the timer at the end. */
struct ch__flood {
    struct ch_timer timer; /* first; set while there is a window */
    struct ch_server *server;
    struct ch_admission *admission;
    struct ch_sem pace;
    ch_time looked;
    ch_time excess; /* the loop's time that it has had beyond its share */
};

void ch__flood_init(struct ch__flood *flood, struct ch_server *server,
                    struct ch_admission *admission);
/* A call of the project `owner` was admitted. */
void ch__flood_enter(struct ch__flood *flood, uint64_t owner) CH_WAITS;
/* The running fiber's call ends. */
void ch__flood_leave(struct ch__flood *flood);

#endif
