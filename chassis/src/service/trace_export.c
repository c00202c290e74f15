/* trace_export.c: sends the kept traces to --trace-collector, by OTLP over gRPC.
 *
 * The rings of kept traces are the only queue. While the collector is away, the exporter stays at
 * its place in them and tries again. A trace that a ring overwrites before it is sent is
 * counted.
 *
 * As the OTLP specification demands, a batch is sent again only after a retryable error, with
 * exponential backoff that begins at the delay of the collector's RetryInfo. After any other error
 * the batch is dropped and counted. A partial success is never repeated. */
#include <inttypes.h>
#include <sys/param.h>

#include "base/backoff.h"
#include "base/codec.h"
#include "chassis/metrics.h"
#include "chassis/trouble.h"
#include "opentelemetry/proto/collector/trace/v1/trace_service.strata.h"
#include "service_int.h"
#include "traces.h"

#define OTLP(Type) Opentelemetry__Proto__Collector__Trace__V1__##Type
#define OTLP_NEW(arena, Type, lower) \
    CH_MESSAGE(arena, OTLP(Type), opentelemetry__proto__collector__trace__v1__##lower)
#define OTLP_VALUE(KIND) OPENTELEMETRY__PROTO__COLLECTOR__TRACE__V1__ANY_VALUE__VALUE_##KIND##_VALUE
#define TROUBLE "the trace collector gets no traces"

enum { TRACES_A_CALL = 64, ATTRIBUTES_MAX = 6 }; /* traces of each ring */
/* A ring adds no further trace to a call with so many of its spans. Collectors take 4 MiB. */
enum { SPANS_A_CALL = 2000 };
enum { KIND_INTERNAL = 1, KIND_SERVER, KIND_CLIENT, STATUS_ERROR = 2 };
static const ch_time GATHER = 200 * CH_MS, PATIENCE = 10 * CH_S;
static const ch_time RETRY_FIRST = CH_S, RETRY_MAX = 30 * CH_S, THROTTLE_MAX = 3600 * CH_S;

/* ---- a trace as OTLP ---- */

struct batch {
    struct base_arena arena;
    struct base_buf resources; /* of OTLP(ResourceSpans) * */
    const Strata__Chassis__V1__Trace *trace;
    uint64_t last_id; /* spans without an id count on from the root's */
    uint64_t traces, malformed;
};

static OTLP(KeyValue) *
    text_attribute(struct base_arena *arena, const char *key, ProtobufCBinaryData text)
{
    OTLP(KeyValue) *pair = OTLP_NEW(arena, KeyValue, key_value);
    pair->key = ch_data_str(key);
    pair->value = OTLP_NEW(arena, AnyValue, any_value);
    pair->value->value_case = OTLP_VALUE(STRING);
    pair->value->string_value = text;
    return pair;
}

static void text_add(struct base_arena *arena, OTLP(Span) * span, const char *key,
                     ProtobufCBinaryData text)
{
    if (text.len)
        span->attributes[span->n_attributes++] = text_attribute(arena, key, text);
}

static void number_add(struct base_arena *arena, OTLP(Span) * span, const char *key,
                       uint64_t number)
{
    if (!number)
        return;
    OTLP(KeyValue) *pair = text_attribute(arena, key, ch_data_str(""));
    pair->value->value_case = OTLP_VALUE(INT);
    pair->value->int_value = (int64_t)number;
    span->attributes[span->n_attributes++] = pair;
}

static ProtobufCBinaryData id_bytes(struct base_arena *arena, uint64_t id)
{
    uint8_t *bytes = base_arena_alloc(arena, sizeof(id));
    base_put_be64(bytes, id);
    return (ProtobufCBinaryData){ id ? sizeof(id) : 0, bytes };
}

/* `process`: "/CELL/JOB/INDEX". */
static void resource_add(struct batch *batch, ProtobufCBinaryData process, OTLP(Span) * span)
{
    struct base_arena *arena = &batch->arena;
    char *rest, *cell = strtok_r(base_bytes_cstr(arena, ch_bytes_of(process)), "/", &rest);
    char *job = cell ? strtok_r(NULL, "/", &rest) : NULL;
    OTLP(KeyValue) * names[] = {
        text_attribute(arena, "service.name", job ? ch_data_str(job) : process),
        text_attribute(arena, "service.instance.id", process),
    };
    OTLP(ScopeSpans) *scope = OTLP_NEW(arena, ScopeSpans, scope_spans);
    OTLP(ResourceSpans) *all = OTLP_NEW(arena, ResourceSpans, resource_spans);
    scope->spans = base_arena_memdup(arena, &span, sizeof(void *));
    all->scope_spans = base_arena_memdup(arena, &scope, sizeof(void *));
    scope->n_spans = all->n_scope_spans = 1;
    all->resource = OTLP_NEW(arena, Resource, resource);
    all->resource->attributes = base_arena_memdup(arena, names, sizeof(names));
    all->resource->n_attributes = sizeof(names) / sizeof(names[0]);
    base_buf_put(&batch->resources, &all, sizeof(void *));
}

static void span_add(struct batch *batch, const Strata__Chassis__V1__Span *span, uint64_t parent)
{
    struct base_arena *arena = &batch->arena;
    OTLP(Span) *out = OTLP_NEW(arena, Span, span);
    uint64_t id = span->id ? span->id : ++batch->last_id;
    enum ch_span_kind kind = (enum ch_span_kind)span->kind;
    out->trace_id = batch->trace->id;
    out->span_id = id_bytes(arena, id);
    out->parent_span_id = id_bytes(arena, parent);
    out->name =
        ch_data_str(base_arena_printf(arena, "%s%.*s", kind == CH_SPAN_WAIT ? "wait for " : "",
                                      BASE_FMT(ch_bytes_of(span->name))));
    out->kind = kind == CH_SPAN_CALL ? KIND_CLIENT : span->id ? KIND_SERVER : KIND_INTERNAL;
    out->start_time_unix_nano = (uint64_t)(batch->trace->start_unix_ns + span->start_ns);
    out->end_time_unix_nano = out->start_time_unix_nano + (uint64_t)span->duration_ns;
    out->attributes = BASE_NEW_ARRAY(arena, OTLP(KeyValue) *, ATTRIBUTES_MAX);
    if (span == batch->trace->root)
        text_add(arena, out, "strata.tenant", batch->trace->tenant);
    text_add(arena, out, "db.query.text", span->shape);
    text_add(arena, out, "server.address", span->peer);
    number_add(arena, out, "strata.cpu_ns", span->cpu_ns);
    number_add(arena, out, "strata.bytes_in", span->bytes_in);
    number_add(arena, out, "strata.bytes_out", span->bytes_out);
    if (span->code != BASE_OK) {
        out->status = OTLP_NEW(arena, Status, status);
        out->status->code = STATUS_ERROR;
        out->status->message = ch_data_str(base_code_name(span->code));
    }
    resource_add(batch, span->process, out);
    for (size_t i = 0; i < span->n_children; i++)
        span_add(batch, span->children[i], id);
}

/* ---- sending ---- */

struct exporter {
    struct ch_env *env;
    struct ch__kept *kept;
    uint64_t sent[CH__KEPT_REASONS];
    struct ch_counter *dropped, *rejected;
    unsigned retries; /* since the collector last gave a final answer */
    ch_time not_before;
};

static bool has_unsent(const struct exporter *exporter)
{
    for (size_t i = 0; i < CH__KEPT_REASONS; i++)
        if (exporter->sent[i] < exporter->kept->rings[i].next)
            return true;
    return false;
}

static size_t span_count(const struct batch *batch)
{
    return batch->resources.len / sizeof(void *);
}

/* Returns how far the ring is sent with this batch. */
static uint64_t ring_add(struct exporter *exporter, size_t reason, struct batch *batch)
{
    const struct ch__kept_ring *ring = &exporter->kept->rings[reason];
    uint64_t *sent = &exporter->sent[reason], n;
    size_t spans_max = span_count(batch) + SPANS_A_CALL;
    if (*sent < ring->first) {
        ch_count(exporter->dropped, ring->first - *sent);
        *sent = ring->first;
    }
    for (n = *sent; n < ring->next && n < *sent + TRACES_A_CALL && span_count(batch) < spans_max;
         n++) {
        batch->trace = ch__trace_decode(ring->traces[n % CH__KEPT_MAX], &batch->arena);
        batch->malformed += !batch->trace;
        if (!batch->trace)
            continue;
        batch->traces++;
        batch->last_id = batch->trace->root->id;
        span_add(batch, batch->trace->root, batch->trace->parent);
    }
    return n;
}

static bool is_retryable(const struct base_status *status)
{
    switch (status->code) {
    case BASE_CANCELLED:
    case BASE_DEADLINE_EXCEEDED:
    case BASE_ABORTED:
    case BASE_OUT_OF_RANGE:
    case BASE_UNAVAILABLE:
    case BASE_DATA_LOSS:
        return true;
    case BASE_RESOURCE_EXHAUSTED:
        return status->retry_ms > 0;
    default:
        return false;
    }
}

/* The jitter only lengthens the delay, because the collector's is a minimum. */
static void retry_plan(struct exporter *exporter, uint32_t throttle_ms)
{
    ch_time first = MIN(MAX(throttle_ms * CH_MS, RETRY_FIRST), THROTTLE_MAX);
    ch_time delay = base_backoff(first, MAX(first, RETRY_MAX), exporter->retries++);

    delay += (ch_time)ch_random_below(exporter->env, (uint64_t)delay / 2);
    exporter->not_before = ch_in(exporter->env, delay);
}

static void success_note(struct exporter *exporter, const OTLP(ExportTracePartialSuccess) * partial,
                         size_t spans)
{
    if (!partial || partial->rejected_spans <= 0) {
        ch_trouble_over(exporter->env, TROUBLE);
        return;
    }
    uint64_t rejected = MIN((uint64_t)partial->rejected_spans, spans);

    ch_count(exporter->rejected, rejected);
    ch_trouble_ahead(exporter->env, TROUBLE, "it rejected %" PRIu64 " of %zu spans: %.*s", rejected,
                     spans, BASE_FMT(ch_bytes_of(partial->error_message)));
}

static CH_WAITS void send_some(struct exporter *exporter, struct ch_client *client)
{
    struct ch_call_options options = { .deadline = ch_in(exporter->env, PATIENCE) };
    struct batch batch = { 0 };
    uint64_t upto[CH__KEPT_REASONS];
    OTLP(ExportTraceServiceResponse) *reply = NULL;
    for (size_t i = 0; i < CH__KEPT_REASONS; i++)
        upto[i] = ring_add(exporter, i, &batch);
    OTLP(ExportTraceServiceRequest) *request =
        OTLP_NEW(&batch.arena, ExportTraceServiceRequest, export_trace_service_request);
    request->resource_spans = (OTLP(ResourceSpans) **)batch.resources.data;
    request->n_resource_spans = span_count(&batch);
    struct base_status status = ch_client_call(
        client, opentelemetry__proto__collector__trace__v1__trace_service__service.methods, request,
        &options, &batch.arena, (void **)&reply);
    if (!base_failed(status))
        success_note(exporter, reply->partial_success, span_count(&batch));
    else if (!ch_cancelled())
        ch_trouble_ahead(exporter->env, TROUBLE, "%s", base_status_text(&status));
    if (is_retryable(&status)) {
        retry_plan(exporter, status.retry_ms);
    } else {
        ch_count(exporter->dropped, batch.malformed + (base_failed(status) ? batch.traces : 0));
        ch_count(exporter->rejected, base_failed(status) ? span_count(&batch) : 0);
        memcpy(exporter->sent, upto, sizeof(upto));
        exporter->retries = 0;
    }
    base_buf_free(&batch.resources);
    base_arena_free(&batch.arena);
    base_status_free(&status);
}

static void export_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_env *env = service->env;
    struct exporter exporter = { env, ch__trace_kept(env) };
    const char *address;
    exporter.dropped = ch_counter(env, "strata_chassis_traces_dropped_total", "",
                                  "Traces that the collector did not get.");
    exporter.rejected = ch_counter(env, "strata_chassis_spans_rejected_total", "",
                                   "Spans that the collector refused for good.");
    for (size_t i = 0; i < CH__KEPT_REASONS; i++)
        exporter.sent[i] = exporter.kept->rings[i].next;
    while (*(address = service->common.trace_collector) && !ch_cancelled()) {
        struct ch_client *client = ch_client_new(
            env, address, &(struct ch_client_options){ .outside = true, .no_retry = true });
        exporter.retries = 0;
        exporter.not_before = 0;
        while (strcmp(address, service->common.trace_collector) == 0 && !ch_cancelled()) {
            if (ch_now(env) < exporter.not_before) /* a new address ends this wait too */
                (void)!ch_cond_wait(&exporter.kept->grown, exporter.not_before);
            else if (has_unsent(&exporter))
                send_some(&exporter, client);
            else if (ch_cond_wait(&exporter.kept->grown, CH_NEVER) == CH_OK)
                ch_sleep_until(env, ch_in(env, GATHER));
        }
        ch_client_free(client);
        ch_trouble_over(env, TROUBLE);
    }
    service->exporting = false;
}

struct base_status ch__export_start(struct ch__service *service)
{
    const char *address = service->common.trace_collector;
    if (*address && (!strchr(address, ':') || strchr(address, '/')))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--trace-collector is \"%s\", must be host:port (usually 4317)",
                                address);
    ch_cond_signal(&ch__trace_kept(service->env)->grown);
    if (service->exporting || !*address)
        return BASE_STATUS_OK;
    BASE_TRY(ch_gate_spawn(&service->gate, "trace exporter", export_fiber, service));
    service->exporting = true;
    return BASE_STATUS_OK;
}
