/* trace.c: begins and ends the traces of requests, and decides which are kept (see trace.h).
 *
 * 1. A server gives its spans to its caller if the trace is sampled, the call failed, or it took
 *    WORTH_TELLING. A faster call explains no slow request, and its caller has a span of it anyway.
 *    A query's span is always given, because only that span has the shape.
 * 2. A server whose caller has left keeps the spans itself, under the id of the caller's span.
 * 3. The cell's own background calls are kept only as samples, because many wait long on purpose.
 * 4. Ids come from a generator that the env seeds, so they are deterministic in the simulator. */
#include <stdlib.h>

#include "base/codec.h"
#include "env/env_int.h"
#include "trace_int.h"
#include "chassis/usage.h"

static const ch_time WORTH_TELLING = 2 * CH_MS, SAMPLE_EVERY = 30 * CH_S;

struct tracer {
    const char *process;
    const struct ch_trace_settings *settings;
    uint64_t state;
    struct ch__kept kept;
};

static void tracer_free(void *ext)
{
    struct tracer *tracer = ext;
    for (size_t i = 0; i < CH__KEPT_REASONS; i++) {
        struct ch__kept_ring *ring = &tracer->kept.rings[i];
        while (ring->first < ring->next)
            free(ring->traces[ring->first++ % CH__KEPT_MAX]);
        free(ring->traces);
    }
    free(tracer);
}

void ch__trace_setup(struct ch_env *env, const char *process,
                     const struct ch_trace_settings *settings)
{
    BASE_ASSERT(!env->ext[CH_EXT_TRACE]);
    struct tracer *tracer = ch__env_ext(env, CH_EXT_TRACE, sizeof(*tracer), tracer_free);
    *tracer = (struct tracer){ process, settings, ch_random(env) };
    tracer->kept.began = ch_now(env);
}

const char *ch_trace_process(struct ch_env *env)
{
    const struct tracer *tracer = env->ext[CH_EXT_TRACE];
    return tracer ? tracer->process : "";
}

struct ch__kept *ch__trace_kept(struct ch_env *env)
{
    return &((struct tracer *)env->ext[CH_EXT_TRACE])->kept;
}

/* splitmix64; never 0, which W3C forbids. */
static uint64_t id_next(struct tracer *tracer)
{
    uint64_t z;
    do {
        z = tracer->state += 0x9E3779B97F4A7C15ULL;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ULL;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EBULL;
        z ^= z >> 31;
    } while (z == 0);
    return z;
}

/* ---- traceparent: "00-<32 hex>-<16 hex>-<2 hex>" ---- */

uint64_t ch__trace_parent(char out[56])
{
    const struct ch_context *context = ch_context_current();
    static const char digits[] = "0123456789abcdef";
    if (!context || !context->trace.span)
        return 0;
    uint64_t span = id_next(ch_fiber_env()->ext[CH_EXT_TRACE]);
    uint64_t parts[3] = { context->trace.hi, context->trace.lo, span };
    char *at = out;
    *at++ = '0';
    *at++ = '0';
    for (int part = 0; part < 3; part++) {
        if (part != 1)
            *at++ = '-';
        for (int shift = 60; shift >= 0; shift -= 4)
            *at++ = digits[(parts[part] >> shift) & 15];
    }
    memcpy(at, context->trace.sampled ? "-01" : "-00", 4);
    return span;
}

static bool take_hex(const uint8_t *at, size_t digits, uint64_t *value)
{
    uint64_t v = 0;
    for (size_t i = 0; i < digits; i++) {
        uint8_t c = at[i];
        if (c >= '0' && c <= '9')
            v = v << 4 | (uint64_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            v = v << 4 | (uint64_t)(c - 'a' + 10);
        else
            return false;
    }
    *value = v;
    return true;
}

/* A newer version may have more after the fields that we know (§2.2.2 of the recommendation). */
static bool traceparent_parse(struct base_bytes text, uint64_t *hi, uint64_t *lo, uint64_t *span,
                              uint64_t *flags)
{
    uint64_t version;
    if (text.len < 55 || text.data[2] != '-' || text.data[35] != '-' || text.data[52] != '-' ||
        !take_hex(text.data, 2, &version) || version == 0xff)
        return false;
    if (text.len > 55 && (version == 0 || text.data[55] != '-'))
        return false;
    if (!take_hex(text.data + 3, 16, hi) || !take_hex(text.data + 19, 16, lo) ||
        !take_hex(text.data + 36, 16, span) || !take_hex(text.data + 53, 2, flags))
        return false;
    return (*hi | *lo) != 0 && *span != 0;
}

/* ---- a request ---- */

static bool sample_draw(struct tracer *tracer, ch_time now, ch_time *due)
{
    uint64_t sample = (uint64_t)tracer->settings->sample;
    if (!sample || (now < *due && id_next(tracer) % sample != 0))
        return false;
    *due = now + SAMPLE_EVERY;
    return true;
}

void ch__trace_begin(struct ch_env *env, struct ch_context *context, struct base_bytes traceparent,
                     bool inner, ch_time *sample_due)
{
    struct tracer *tracer = env->ext[CH_EXT_TRACE];
    struct ch_trace *trace = &context->trace;
    uint64_t flags;
    if (!tracer || !tracer->settings->on)
        return;
    if (traceparent_parse(traceparent, &trace->hi, &trace->lo, &trace->parent, &flags)) {
        trace->sampled = flags & 1;
        trace->inner = inner;
    } else {
        trace->hi = id_next(tracer);
        trace->lo = id_next(tracer);
        trace->parent = 0;
    }
    if (!trace->inner && !trace->sampled)
        trace->sampled = sample_draw(tracer, env->loop->slice_start, sample_due);
    trace->span = id_next(tracer);
}

const char *ch__trace_name(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot ? dot + 1 : path;
}

void ch_trace_http(const char *path, enum base_code code)
{
    struct ch_context *context = ch_context_current();
    if (!context)
        return;
    context->trace.http_path = path;
    context->trace.http_code = code;
}

static void keep(struct ch_env *env, struct ch__kept_ring *ring, const struct ch_span *span,
                 bool front)
{
    const struct ch_context *context = ch_context_current();
    struct base_buf spans = { 0 };
    size_t tenant_size = strlen(ch_tenant()) + 1;
    ch_spans_add(&spans, span);
    struct ch__kept_trace *trace = base_malloc(sizeof(*trace) + tenant_size + spans.len);
    if (!ring->traces)
        ring->traces = base_calloc(CH__KEPT_MAX, sizeof(struct ch__kept_trace *));
    char *rest = (char *)(trace + 1);
    *trace = (struct ch__kept_trace){
        .parent = context->trace.parent,
        .shape_id = span->shape_id,
        .start_unix_ns = ch_wall_us(env) * 1000 - span->duration,
        .duration = span->duration,
        .failed = span->code != BASE_OK,
        .front = front,
        .tenant = memcpy(rest, ch_tenant(), tenant_size),
        .spans = base_bytes(memcpy(rest + tenant_size, spans.data, spans.len), spans.len),
    };
    base_put_be64(trace->id, context->trace.hi);
    base_put_be64(trace->id + 8, context->trace.lo);
    base_buf_free(&spans);
    if (ring->next - ring->first == CH__KEPT_MAX)
        free(ring->traces[ring->first++ % CH__KEPT_MAX]);
    ring->traces[ring->next++ % CH__KEPT_MAX] = trace;
}

bool ch__trace_end(struct ch_env *env, const struct ch__served *served, struct base_buf *back)
{
    if (!ch_spans())
        return false;
    struct tracer *tracer = env->ext[CH_EXT_TRACE];
    const struct ch_trace *trace = &ch_context_current()->trace;
    ch_time now = ch_now(env), took = now - served->start;
    bool tells = trace->inner && !served->gone && now < ch_context_deadline(CH_NEVER);
    bool awaited = served->front || trace->inner || trace->shape.len ||
                   strncmp(served->path, "/google.", 8) == 0;
    bool slow = awaited && took >= (tells ? WORTH_TELLING : tracer->settings->slow);
    bool failed = awaited && served->code != BASE_OK;
    if (!slow && !failed && !trace->sampled && !(tells && trace->shape.len))
        return false;
    struct ch_span span = {
        .name = ch__trace_name(served->path),
        .process = tracer->process,
        .start = served->start,
        .duration = took,
        .code = served->code,
        .cpu_ns = trace->cpu_ns + (uint64_t)(now - env->loop->slice_start),
        .bytes_in = served->bytes_in,
        .bytes_out = served->bytes_out,
        .id = trace->span,
        .children = base_buf_bytes(&trace->spans),
        .shape = base_buf_bytes(&trace->shape),
        .shape_id = trace->shape_id,
    };
    if (tells) {
        ch_spans_add(back, &span);
        return false;
    }
    ch__span_inherit_shape(&span);
    size_t reason = slow ? CH__KEPT_SLOW : failed ? CH__KEPT_FAILED : CH__KEPT_SAMPLED;
    keep(env, &tracer->kept.rings[reason], &span, served->front);
    ch_cond_signal(&tracer->kept.grown);
    return true;
}
