/* chassis/trace.h: where a request's time went (ADR 0017).
 *
 * While a request is served, its context collects spans: the calls it made and what it waited for.
 * A server sends them back with its reply. So the process at which the request came in ends up
 * with the whole trace, and keeps it if the request was slow, failed or was sampled.
 *
 * The RPC code makes the spans of calls. Other code names its waits:
 *
 *     enum ch_outcome outcome = CH_TRACE_WAIT("a row's lock", ch_done_wait(&done, deadline));
 *
 * A list of spans is a string of bytes. Work that many requests share, such as one write of a log,
 * copies its spans to each of them. No function here waits. */
#ifndef CHASSIS_TRACE_H
#define CHASSIS_TRACE_H

#include "base/bytes.h"
#include "chassis/context.h"

struct ch_env;

struct ch_trace_settings {
    bool on;
    int64_t sample; /* one request in so many; 0: none */
    ch_time slow;
};

/* A list that grows beyond this loses its shortest spans. */
enum { CH_SPANS_BYTES_MAX = 3000 };

enum ch_span_kind { CH_SPAN_WORK, CH_SPAN_CALL, CH_SPAN_WAIT };
/* As in proto/strata/chassis/v1/trace.proto. `process` and `peer` may be NULL. */
struct ch_span {
    enum ch_span_kind kind;
    const char *name, *process, *peer;
    ch_time start, duration;
    enum base_code code;
    uint64_t cpu_ns, bytes_in, bytes_out, id;
    struct base_bytes children;
    struct base_bytes shape; /* of a query; valid UTF-8 */
    uint64_t shape_id;
};

/* The spans of the request that the running fiber serves. NULL: there is none, or tracing is off.
 * The functions below do nothing with NULL. */
struct base_buf *ch_spans(void);
void ch_spans_add(struct base_buf *spans, const struct ch_span *span);
void ch_spans_copy(struct base_buf *spans, struct base_bytes more);
/* Adds `call`, with `work` as its child. For a stream whose answers say how long the work took. */
void ch_spans_add_remote(struct base_buf *spans, struct ch_span call, const struct ch_span *work);

/* Has the value of `expression`. `what` completes "waited for …". */
#define CH_TRACE_WAIT(what, expression)                  \
    ({                                                   \
        ch_time ch_since_ = ch_trace_clock();            \
        __typeof__(expression) ch_value_ = (expression); \
        ch_trace_waited((what), ch_since_);              \
        ch_value_;                                       \
    })
/* Its two halves, for a wait that has no value. */
ch_time ch_trace_clock(void);
void ch_trace_waited(const char *what, ch_time since);

/* This process's name in traces: "/local/txserver/1". */
const char *ch_trace_process(struct ch_env *env);
/* Names the running HTTP request by its method's path, and says how it ended. The traces of other
 * HTTP requests are not kept. */
void ch_trace_http(const char *path, enum base_code code);

#endif
