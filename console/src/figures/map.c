/* map.c: which job calls which (see console/figures.h).
 *
 * An edge shows what its caller saw, because only the caller knows of a call that never arrived.
 * The edges of clients show what the front doors saw. The method tells the callee's job. */
#include <math.h>

#include "figures_int.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define APPEND "strata.blockstore.v1.BlockServer/Append"

/* The first line that fits counts. */
static const struct {
    const char *prefix;
    const char *to;   /* NULL: not shown. Such calls look at all jobs, and would hide the work */
    const char *from; /* NULL: any */
} callees[] = {
    { "strata.consensus.", "txserver", "txserver" },
    { "strata.consensus.", "blockmaster", "blockmaster" },
    { "strata.consensus.", "clustermaster", "clustermaster" },
    { "strata.consensus.", NULL },
    { "strata.chassis.v1.Names/", "clustermaster" },
    { "strata.chassis.", NULL },
    { "grpc.", NULL },
    { "strata.clustermgr.v1.Cell/", "clustermaster" },
    { "strata.clustermgr.v1.Roster/", "clustermaster" },
    { "strata.clustermgr.", "clusteragent" },
    { "strata.blockstore.v1.BlockMaster/", "blockmaster" },
    { "strata.blockstore.", "blockserver" },
    { "strata.tablet.v1.Tabletmaster/", "tabletmaster" },
    { "strata.tablet.", "tabletserver" },
    { "google.bigtable.v2.", "tabletserver" },
    { "google.", "tabletmaster", "tabletserver" },
    { "google.bigtable.", "tabletserver" },
    { "google.", "queryserver" },
    { "strata.txlayer.", "txserver" },
    { "strata.queryapi.", "queryserver" },
    { "etcdserverpb.", "etcd" },
};

/* These calls last by design. Their time is no latency, and reaching the deadline is no error. */
static const char *const lasting[] = { "/Watch",        "/LeaseKeepAlive",   "/ReadChangeStream",
                                       "Names/Acquire", "Consensus/Deliver", APPEND };
/* Other codes are answers: NOT_FOUND, ABORTED, NOT_LEADER. */
static const char *const failures[] = { "UNKNOWN",  "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED",
                                        "INTERNAL", "UNAVAILABLE",       "DATA_LOSS" };

/* The map is a table of sums too. Its rows are (from, to, method), and these are its columns. */
enum column { CALLS, ERRORS, FAILED_CONNECTIONS, LATENCY, COLUMNS };

/* One row of a metric. */
struct fact {
    struct clu_sums *map;
    const char *from, *to, *method, *detail;
    const clu_sum_step *sum;
};

static bool has_any(const char *text, const char *const *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(text, parts[i]))
            return true;
    return false;
}

static bool lasts(const struct fact *fact)
{
    return has_any(fact->method, lasting, COUNT(lasting));
}

static const char *callee_of(const char *from, const char *method, struct base_arena *arena)
{
    for (size_t i = 0; i < COUNT(callees); i++)
        if (strncmp(method, callees[i].prefix, strlen(callees[i].prefix)) == 0 &&
            (!callees[i].from || strcmp(callees[i].from, from) == 0))
            return callees[i].to;
    /* `strata new-service NAME` makes the job NAME with the package strata.NAME.v1. */
    if (strncmp(method, "strata.", strlen("strata.")) == 0)
        method += strlen("strata.");
    return base_bytes_cstr(arena, base_bytes(method, strcspn(method, "./")));
}

/* Adds to the method's row and to that of the whole edge. */
static void note(const struct fact *fact, enum column column)
{
    const char *methods[] = { "", fact->method };

    for (size_t i = 0; i < COUNT(methods); i++) {
        ProtobufCBinaryData labels[] = { ch_data_str(fact->from), ch_data_str(fact->to),
                                         ch_data_str(methods[i]) };
        clu_sum_row *row = clu_sums_row(fact->map, labels);

        if (row)
            clu_sums_add_step(fact->map, row->steps[column], fact->sum);
    }
}

static void front_calls_note(const struct fact *fact)
{
    note(fact, CALLS);
    if (strcmp(fact->detail, "answered") != 0)
        note(fact, ERRORS);
}

static void calls_note(const struct fact *fact)
{
    note(fact, CALLS);
    if (has_any(fact->detail, failures, COUNT(failures)) &&
        !(lasts(fact) && strcmp(fact->detail, "DEADLINE_EXCEEDED") == 0))
        note(fact, ERRORS);
}

/* A stream that lasts does a call's work with each message. */
static void messages_note(const struct fact *fact)
{
    const char *direction = strstr(fact->method, "/Watch") ? "received" : "sent";

    if (lasts(fact) && strcmp(fact->detail, direction) == 0)
        note(fact, CALLS);
}

static void connections_note(const struct fact *fact)
{
    note(fact, FAILED_CONNECTIONS);
}

static void latency_note(const struct fact *fact)
{
    if (!lasts(fact))
        note(fact, LATENCY);
}

static void appends_note(const struct fact *fact)
{
    note(fact, LATENCY);
}

static const struct source {
    const char *metric;
    void (*note)(const struct fact *fact);
    const char *detail; /* a further label */
    bool front;
    const char *method; /* for a metric without that label */
} sources[] = {
    { "strata_front_calls_total", front_calls_note, "outcome", .front = true },
    { "strata_front_latency_ns", latency_note, .front = true },
    { "strata_rpc_client_calls_total", calls_note, "code" },
    { "strata_rpc_client_messages_total", messages_note, "direction" },
    { "strata_rpc_client_unreached_total", connections_note },
    { "strata_rpc_client_latency_ns", latency_note },
    { "strata_blockstore_append_ns", appends_note, .method = APPEND },
};

/* Sets *observed_s to the part of `seconds` that the samples cover. */
static CH_WAITS struct base_status source_read(struct console__survey *survey,
                                               const struct source *source, uint32_t seconds,
                                               struct clu_sums *map, double *observed_s)
{
    ProtobufCBinaryData by[] = { ch_data_str("job"), ch_data_str("method"),
                                 ch_data_str(source->detail ? source->detail : "none") };
    clu_sum_request request = STRATA__CLUSTERMGR__V1__SUM_REQUEST__INIT;
    struct base_arena *arena = survey->arena;
    struct clu_sums sums;

    request.metric = ch_data_str(source->metric);
    request.by = by;
    request.n_by = COUNT(by);
    request.steps = 1;
    request.step_us = seconds * 1000000LL;
    BASE_TRY(console__survey_sum(survey, &request, &sums));
    *observed_s = console__survey_seconds(survey, &sums, 0);
    for (size_t i = 0; i < sums.table->n_rows; i++) {
        const clu_sum_row *row = sums.table->rows[i];
        const char *job = base_bytes_cstr(arena, ch_bytes_of(row->labels[0]));
        const char *method =
            source->method ? source->method : base_bytes_cstr(arena, ch_bytes_of(row->labels[1]));
        struct fact fact = { .map = map,
                             .from = source->front ? "clients" : job,
                             .to = source->front ? job : callee_of(job, method, arena),
                             .method = method,
                             .detail = base_bytes_cstr(arena, ch_bytes_of(row->labels[2])),
                             .sum = row->steps[0] };

        if (fact.to && *method && fact.sum->value > 0)
            source->note(&fact);
    }
    return clu_sums_check(map);
}

static CONSOLE_PB(Edge) * edge_of(const clu_sum_row *row, double seconds, struct base_arena *arena)
{
    CONSOLE_PB(Edge) *edge = CONSOLE_NEW(arena, Edge, edge);

    edge->from = row->labels[0];
    edge->to = row->labels[1];
    edge->method = row->labels[2];
    edge->rate = row->steps[CALLS]->value / seconds;
    edge->errors = row->steps[ERRORS]->value / seconds;
    edge->failed_connections = row->steps[FAILED_CONNECTIONS]->value / seconds;
    edge->p50_ns = fmax(0, clu_sums_quantile(row->steps[LATENCY], 0.5)); /* 0 for NaN */
    edge->p99_ns = fmax(0, clu_sums_quantile(row->steps[LATENCY], 0.99));
    edge->p999_ns = fmax(0, clu_sums_quantile(row->steps[LATENCY], 0.999));
    return edge;
}

struct base_status console_get_map(struct console_cell *cell,
                                   const CONSOLE_PB(GetMapRequest) * request,
                                   struct base_arena *arena, CONSOLE_PB(GetMapReply) * *out)
{
    ProtobufCBinaryData by[] = { ch_data_str("from"), ch_data_str("to"), ch_data_str("method") };
    clu_sum_request shape = {
        .metric = ch_data_str("map"), .by = by, .n_by = COUNT(by), .steps = COLUMNS, .step_us = 1
    };
    CONSOLE_PB(GetMapReply) *reply = CONSOLE_NEW(arena, GetMapReply, get_map_reply);
    struct console__survey survey = { cell, arena };
    struct clu_sums map;

    BASE_TRY(clu_sums_init(&map, &shape, arena));
    BASE_TRY(console__survey_begin(&survey));
    for (size_t i = 0; i < COUNT(sources); i++)
        BASE_TRY(
            source_read(&survey, &sources[i], request->seconds, &map, &reply->observed_seconds));
    /* The rows are sorted, so an edge's methods follow it. */
    CONSOLE_PB(Edge) **all = BASE_NEW_ARRAY(arena, CONSOLE_PB(Edge) *, map.table->n_rows);
    reply->edges = BASE_NEW_ARRAY(arena, CONSOLE_PB(Edge) *, map.table->n_rows);
    for (size_t i = 0; i < map.table->n_rows; i++) {
        all[i] = edge_of(map.table->rows[i], reply->observed_seconds, arena);
        if (all[i]->method.len) {
            reply->edges[reply->n_edges - 1]->n_methods++;
        } else {
            all[i]->methods = &all[i + 1];
            reply->edges[reply->n_edges++] = all[i];
        }
    }
    reply->silent = console__survey_silent(&survey, &reply->n_silent);
    reply->gap = ch_data_str(survey.gap ? survey.gap : "");
    *out = reply;
    return BASE_STATUS_OK;
}
