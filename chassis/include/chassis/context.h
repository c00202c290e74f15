/* chassis/context.h: on whose behalf a fiber works: the deadline, trace and retry budget of
 * the request it serves. A handler's fiber has its call's. Calls that the fiber makes and fibers
 * that it spawns with _inherit carry it on. */
#ifndef CHASSIS_CONTEXT_H
#define CHASSIS_CONTEXT_H

#include "base/bytes.h"
#include "chassis/wait.h"

enum ch_criticality { CH_CRITICAL = 0, CH_DEFAULT = 1, CH_SHEDDABLE = 2, CH_BACKGROUND = 3 };

/* This process's part of a trace (trace.h). */
struct ch_trace {
    uint64_t hi, lo, span, parent; /* W3C's ids; span 0: the request is not traced */
    bool sampled;
    bool inner; /* the caller collects the spans */
    struct base_buf spans;
    struct base_buf shape; /* of the query that the request ran (query_stats.h) */
    uint64_t shape_id;
    uint64_t cpu_ns;
    const char *http_path;
    enum base_code http_code;
};

/* See background.h. */
struct ch_background {
    bool on;
    uint32_t rows; /* of a step; 0: any number */
    uint32_t load; /* the highest that replies have carried lately */
    ch_time load_until;
};

struct ch_context {
    ch_time deadline;
    struct ch_trace trace;
    bool retries_forbidden; /* a caller above retries already, or its budget is spent */
    enum ch_criticality criticality;
    struct ch_background background;
    uint32_t refs; /* fibers sharing it */
};

/* The running fiber's context; NULL when it serves no request. */
struct ch_context *ch_context_current(void);
/* From here on the running fiber works on behalf of the request of `like` (NULL: of none), but
 * without its deadline, and with spans of its own. For work that several requests share. */
void ch_context_share(const struct ch_context *like);
/* The earlier of `deadline` and the current context's. */
ch_time ch_context_deadline(ch_time deadline);

#endif
