/* timeline.h: what happened to the calls since the previous report. A report has these lines:
 *
 *     error CODE COUNT TEXT     for each code, with its first text; repeated attempts count too
 *     calls DONE SECONDS AGO    the slowest call took SECONDS, and began AGO seconds ago */
#ifndef BENCH_TIMELINE_H
#define BENCH_TIMELINE_H

#include "connection.h"

struct timeline {
    double printed_s, slowest_s, slowest_begun_s;
    long done;
    struct {
        long count;
        char text[sizeof(((struct call *)NULL)->message)];
    } errors[BASE_UNAUTHENTICATED + 1]; /* by code; BASE_OK has the wrong replies */
};

/* An attempt has failed. */
void timeline_add_error(struct timeline *self, const struct call *call);
/* A call's last attempt has ended. */
void timeline_add_call(struct timeline *self, const struct call *call, bool is_done, double now_s);
/* Prints a report, and begins the next. */
void timeline_print(struct timeline *self);

#endif
