/* trace_int.h (private to chassis): a trace's beginning and end, and the traces that are kept. */
#ifndef CHASSIS_TRACE_INT_H
#define CHASSIS_TRACE_INT_H

#include "base/arena.h"
#include "chassis/sync.h"
#include "chassis/trace.h"

/* The cell's processes send this in place of "traceparent". It asks for the spans. */
#define CH__TRACE_HEADER "x-strata-traceparent"

/* Tracing is off until this is called. Both are lent for the env's life. */
void ch__trace_setup(struct ch_env *env, const char *process,
                     const struct ch_trace_settings *settings);

/* The beginning of a request. A bad or empty `traceparent` begins a new trace. `inner`: it came as
 * CH__TRACE_HEADER. `sample_due` is the method's own, so that a rare method has samples too. */
void ch__trace_begin(struct ch_env *env, struct ch_context *context, struct base_bytes traceparent,
                     bool inner, ch_time *sample_due);
/* Writes "00-<trace>-<span>-01" for a call, and returns its new span. 0: there is no trace. */
uint64_t ch__trace_parent(char out[56]);
/* "/google.datastore.v1.Datastore/Commit" -> "Datastore/Commit", in the same memory. */
const char *ch__trace_name(const char *path);

/* A request that was forwarded gets the shape of the query that the other server ran. The shape is
 * borrowed from the span's children. */
void ch__span_inherit_shape(struct ch_span *span);

struct ch__served {
    const char *path;
    ch_time start;
    enum base_code code;
    uint64_t bytes_in, bytes_out;
    bool front; /* it came through a front door */
    bool gone;  /* its caller has left */
};
/* The end of the running fiber's request. Puts into `back` what its caller gets. True: this
 * process keeps the trace. */
bool ch__trace_end(struct ch_env *env, const struct ch__served *served, struct base_buf *back);

/* Each reason has a ring of its own, so that a flood of failures leaves the slow ones alone. */
enum { CH__KEPT_SLOW, CH__KEPT_FAILED, CH__KEPT_SAMPLED, CH__KEPT_REASONS };
enum { CH__KEPT_MAX = 2048 };

struct ch__kept_trace {
    uint8_t id[16];
    uint64_t parent;
    uint64_t shape_id; /* 0: the request ran no query */
    int64_t start_unix_ns;
    ch_time duration;
    bool failed, front;
    const char *tenant;
    struct base_bytes spans; /* a list of one */
};
struct ch__kept {
    struct ch__kept_ring {
        struct ch__kept_trace **traces; /* number n is at n % CH__KEPT_MAX */
        uint64_t first, next;
    } rings[CH__KEPT_REASONS];
    struct ch_cond grown;
    ch_time began;
};
/* Only after the setup. A trace is borrowed until a wait. */
struct ch__kept *ch__trace_kept(struct ch_env *env);

#endif
