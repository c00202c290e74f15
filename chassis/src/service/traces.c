/* traces.c: see traces.h. Machines' clocks differ by more than a call takes. So a span of another
 * process is put in the middle of the call that caused it, as if both ways took the same time. */
#include "traces.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/hex.h"
#include "base/mentions.h"
#include "rpc/rpc_server_int.h"

typedef Strata__Chassis__V1__Span span_t;

enum { FOUND_MAX = 200, SHOWN_MAX = 20 };

static int64_t within(__int128 value, int64_t most)
{
    return value < 0 ? 0 : value > most ? most : (int64_t)value;
}

/* Gives the span `start` in the root's time, and the same for all below it. */
static void place(span_t *span, int64_t start)
{
    for (size_t i = 0; i < span->n_children; i++) {
        span_t *child = span->children[i];
        __int128 from = child->process.len ? ((__int128)span->duration_ns - child->duration_ns) / 2
                                           : (__int128)child->start_ns - span->start_ns;
        int64_t offset = within(from, span->duration_ns);
        child->duration_ns = within(from + child->duration_ns - offset, span->duration_ns - offset);
        if (!child->process.len)
            child->process = span->process;
        place(child, start + offset);
    }
    span->start_ns = start;
}

Strata__Chassis__V1__Trace *ch__trace_decode(const struct ch__kept_trace *kept,
                                             struct base_arena *arena)
{
    ProtobufCMessage *list;
    if (base_status_drop(ch_proto_decode(&strata__chassis__v1__span__descriptor, kept->spans, arena,
                                         &list)) != BASE_OK)
        return NULL;
    Strata__Chassis__V1__Trace *trace =
        CH_MESSAGE(arena, Strata__Chassis__V1__Trace, strata__chassis__v1__trace);
    trace->id = ch_data_of(base_bytes_dup(arena, base_bytes(kept->id, sizeof(kept->id))));
    trace->parent = kept->parent;
    trace->start_unix_ns = kept->start_unix_ns;
    trace->tenant = ch_data_str(base_bytes_show(arena, base_bytes_str(kept->tenant), 256));
    trace->root = ((span_t *)list)->children[0];
    place(trace->root, 0);
    return trace;
}

static bool is_wanted(const struct ch__kept_trace *trace,
                      const Strata__Chassis__V1__FindTracesRequest *request, int64_t now_unix_ns)
{
    struct base_bytes project = base_bytes(trace->tenant, strcspn(trace->tenant, "/"));
    ch_time age = now_unix_ns - trace->start_unix_ns - trace->duration;
    if ((request->id.len && !base_bytes_eq(ch_bytes_of(request->id), base_bytes(trace->id, 16))) ||
        (request->seconds && age > request->seconds * CH_S) ||
        (request->failed && !trace->failed) || (request->from_clients && !trace->front) ||
        (request->project.len && (request->project.len != project.len ||
                                  !base_bytes_mentions(project, ch_bytes_of(request->project)))))
        return false;
    for (size_t i = 0; i < request->n_mentions; i++)
        if (!base_bytes_mentions(trace->spans, ch_bytes_of(request->mentions[i])))
            return false;
    for (size_t i = 0; i < request->n_parents; i++)
        if (request->parents[i] == trace->parent)
            return true;
    return request->n_parents == 0;
}

static int slowest_first(const void *a, const void *b)
{
    const struct ch__kept_trace *const *x = a, *const *y = b;
    return ((*x)->duration < (*y)->duration) - ((*x)->duration > (*y)->duration);
}

/* The sampled traces do not count, because they are never complete. */
static ch_time complete_for(struct ch_env *env, int64_t now_unix_ns)
{
    const struct ch__kept *kept = ch__trace_kept(env);
    ch_time complete = ch_now(env) - kept->began;
    for (int reason = CH__KEPT_SLOW; reason <= CH__KEPT_FAILED; reason++) {
        const struct ch__kept_ring *ring = &kept->rings[reason];
        if (ring->first == 0) /* It has dropped none. */
            continue;
        const struct ch__kept_trace *oldest = ring->traces[ring->first % CH__KEPT_MAX];
        complete = MIN(complete, now_unix_ns - oldest->start_unix_ns - oldest->duration);
    }
    return MAX(complete, 1);
}

Strata__Chassis__V1__FindTracesReply *ch__traces_find(
    struct ch_env *env, const Strata__Chassis__V1__FindTracesRequest *request,
    struct base_arena *arena)
{
    const struct ch__kept_ring *rings = ch__trace_kept(env)->rings;
    struct ch__kept_trace **found =
        BASE_NEW_ARRAY(arena, struct ch__kept_trace *, CH__KEPT_REASONS * CH__KEPT_MAX);
    size_t count = 0;
    size_t limit = request->limit && request->limit < FOUND_MAX ? request->limit : FOUND_MAX;
    int64_t now = ch_wall_us(env) * 1000;
    for (const struct ch__kept_ring *ring = rings; ring < rings + CH__KEPT_REASONS; ring++)
        for (uint64_t n = ring->first; n < ring->next; n++)
            if (is_wanted(ring->traces[n % CH__KEPT_MAX], request, now))
                found[count++] = ring->traces[n % CH__KEPT_MAX];
    qsort(found, count, sizeof(struct ch__kept_trace *), slowest_first);

    Strata__Chassis__V1__FindTracesReply *reply = CH_MESSAGE(
        arena, Strata__Chassis__V1__FindTracesReply, strata__chassis__v1__find_traces_reply);
    reply->complete_ns = complete_for(env, now);
    reply->traces = BASE_NEW_ARRAY(arena, Strata__Chassis__V1__Trace *, limit);
    for (size_t i = 0; i < count && reply->n_traces < limit; i++)
        if ((reply->traces[reply->n_traces] = ch__trace_decode(found[i], arena)))
            reply->n_traces++;
    return reply;
}

static struct base_status find_traces(void *env, struct ch_call *call, const void *request,
                                      void **reply)
{
    *reply = ch__traces_find(env, request, ch_call_arena(call));
    return BASE_STATUS_OK;
}

void ch__traces_register(struct ch_server *server)
{
    const struct ch_service *service = &strata__chassis__v1__tracer__service;
    ch_server_add_service(server, service);
    ch__server_handle_internal(server, &service->methods[STRATA__CHASSIS__V1__TRACER__FIND_TRACES],
                               find_traces, NULL, server->env);
}

void ch__traces_text(struct ch_env *env, struct base_arena *arena, struct base_buf *out)
{
    Strata__Chassis__V1__FindTracesRequest request = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
    request.limit = SHOWN_MAX;
    const Strata__Chassis__V1__FindTracesReply *reply = ch__traces_find(env, &request, arena);
    base_buf_put_str(out, "the slowest traces kept here; strata trace ID shows one\n");
    for (size_t i = 0; i < reply->n_traces; i++) {
        const span_t *root = reply->traces[i]->root;
        base_buf_put_str(out, base_hex_of(arena, ch_bytes_of(reply->traces[i]->id)));
        base_buf_printf(out, " %10.3f ms  %-18s %.*s\n", (double)root->duration_ns / 1e6,
                        base_code_name(root->code), BASE_FMT(ch_bytes_of(root->name)));
    }
}
