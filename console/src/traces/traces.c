/* traces.c: finds traces in the processes that keep them (see console/traces.h). */
#include <stdlib.h>

#include "base/mentions.h"
#include "gaps.h"
#include "waterfall.h"

typedef Strata__Chassis__V1__Span span_t;
typedef Strata__Chassis__V1__FindTracesRequest find_t;

enum { LIMIT_DEFAULT = 20, LIMIT_MAX = 200, ID_BYTES = 16, ROUNDS_MAX = 4 };

struct found {
    struct console_census census;
    struct part {
        const Strata__Chassis__V1__Trace *trace;
        const span_t *span; /* the one that was asked for; NULL: none fits */
    } * parts;
    size_t count;
    ProtobufCBinaryData *silent;
    size_t silent_count;
    void **replies; /* one for each process of the census; NULL: it was silent */
};

/* Asks the processes of found->census. The last part has a NULL span. */
static CH_WAITS void find(struct console_cell *cell, const find_t *request,
                          struct base_arena *arena, struct found *found)
{
    void **replies = console_ask_all(cell, &found->census, NULL,
                                     strata__chassis__v1__tracer__service.methods, request, arena);

    found->replies = replies;
    found->parts = BASE_NEW_ARRAY(arena, struct part, found->census.count * request->limit + 1);
    found->silent = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, found->census.count);
    for (size_t p = 0; p < found->census.count; p++) {
        const Strata__Chassis__V1__FindTracesReply *reply = replies[p];

        if (!reply)
            found->silent[found->silent_count++] = ch_data_str(found->census.processes[p].name);
        for (size_t i = 0; reply && i < reply->n_traces && i < request->limit; i++)
            if (reply->traces[i]->root)
                found->parts[found->count++] =
                    (struct part){ reply->traces[i], reply->traces[i]->root };
    }
}

static int64_t duration_of(const span_t *span)
{
    return span ? span->duration_ns : -1;
}

static int slowest_first(const void *a, const void *b)
{
    int64_t x = duration_of(((const struct part *)a)->span);
    int64_t y = duration_of(((const struct part *)b)->span);
    return (x < y) - (x > y);
}

/* ---- calls that ran out of time: their servers keep the rest ---- */

struct unanswered {
    span_t *calls[LIMIT_MAX];
    uint64_t ids[LIMIT_MAX];
    size_t count;
};

static void unanswered_add(struct unanswered *open, const span_t *span)
{
    for (size_t i = 0; span && i < span->n_children && open->count < LIMIT_MAX; i++) {
        span_t *child = span->children[i];

        if (child->kind == STRATA__CHASSIS__V1__SPAN__KIND__CALL && child->id &&
            !child->n_children) {
            open->ids[open->count] = child->id;
            open->calls[open->count++] = child;
        }
        unanswered_add(open, child);
    }
}

/* Moves a span and all below it to the call's start, and cuts off what came after its end. */
static void fit(span_t *span, const span_t *call)
{
    int64_t room = call->duration_ns - 1; /* so the call keeps a share of the path */
    int64_t offset = span->start_ns < room ? span->start_ns : room;

    if (span->duration_ns > room - offset)
        span->duration_ns = room - offset;
    span->start_ns = call->start_ns + offset;
    for (size_t i = 0; i < span->n_children; i++)
        fit(span->children[i], call);
}

static void graft(const struct unanswered *open, const Strata__Chassis__V1__Trace *rest,
                  struct base_arena *arena)
{
    for (size_t i = 0; i < open->count; i++) {
        if (open->ids[i] != rest->parent)
            continue;
        span_t *work = (span_t *)ch_proto_copy(&rest->root->base, arena);
        fit(work, open->calls[i]);
        open->calls[i]->children = base_arena_memdup(arena, &work, sizeof(span_t *));
        open->calls[i]->n_children = 1;
    }
}

/* Each round goes one process further down. */
static CH_WAITS void complete(struct console_cell *cell, const struct found *found,
                              struct base_arena *arena)
{
    for (int round = 0; round < ROUNDS_MAX; round++) {
        find_t wanted = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
        struct found rests = { found->census };
        struct unanswered open = { 0 };

        for (size_t i = 0; i < found->count; i++)
            unanswered_add(&open, found->parts[i].span);
        wanted.parents = open.ids;
        wanted.n_parents = wanted.limit = (uint32_t)open.count;
        if (open.count)
            find(cell, &wanted, arena, &rests);
        if (!rests.count)
            return;
        for (size_t i = 0; i < rests.count; i++)
            graft(&open, rests.parts[i].trace, arena);
    }
}

/* ---- a list ---- */

static bool has(ProtobufCBinaryData text, ProtobufCBinaryData part)
{
    return base_bytes_mentions(ch_bytes_of(text), ch_bytes_of(part));
}

/* The slowest call of the method that the job served. `call` is the span's parent, or itself. */
static const span_t *served_by(const span_t *span, const span_t *call, ProtobufCBinaryData job,
                               ProtobufCBinaryData method)
{
    bool served = span == call || call->kind == STRATA__CHASSIS__V1__SPAN__KIND__CALL;
    const span_t *slowest = NULL;

    if (served && has(span->process, job) && has(call->name, method))
        return span;
    for (size_t i = 0; i < span->n_children; i++) {
        const span_t *below = served_by(span->children[i], span, job, method);

        if (duration_of(below) > duration_of(slowest))
            slowest = below;
    }
    return slowest;
}

struct base_status console_list_traces(struct console_cell *cell,
                                       const CONSOLE_PB(ListTracesRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(ListTracesReply) * *reply)
{
    const char *full = base_bytes_cstr(arena, ch_bytes_of(request->method));
    ProtobufCBinaryData method = ch_data_str(strrchr(full, '.') ? strrchr(full, '.') + 1 : full);
    ProtobufCBinaryData mentions[] = { request->job, method };
    find_t wanted = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
    struct found found = { 0 };

    wanted.limit = request->limit ? request->limit : LIMIT_DEFAULT;
    wanted.limit = wanted.limit < LIMIT_MAX ? wanted.limit : LIMIT_MAX;
    wanted.seconds = request->seconds;
    wanted.failed = request->failed;
    wanted.from_clients = !request->job.len;
    wanted.project = request->project;
    wanted.mentions = mentions;
    wanted.n_mentions = sizeof(mentions) / sizeof(mentions[0]);
    BASE_TRY(console_census_take(cell, arena, &found.census));
    find(cell, &wanted, arena, &found);
    for (struct part *part = found.parts; part < found.parts + found.count; part++)
        part->span = served_by(part->span, part->span, request->job, method);
    qsort(found.parts, found.count, sizeof(struct part), slowest_first);
    complete(cell, &found, arena);

    CONSOLE_PB(ListTracesReply) *list = *reply =
        CONSOLE_NEW(arena, ListTracesReply, list_traces_reply);
    list->incomplete =
        ch_data_str(console__trace_gaps(&found.census, found.replies, request, arena));
    list->spans = BASE_NEW_ARRAY(arena, CONSOLE_PB(Span) *, wanted.limit);
    for (const struct part *part = found.parts; part->span && list->n_spans < wanted.limit; part++)
        list->spans[list->n_spans++] =
            console__waterfall(part->trace, part->span, cell->name, &found.census, arena)->spans[0];
    return BASE_STATUS_OK;
}

/* ---- one ---- */

static bool id_parse(const char *text, uint8_t id[ID_BYTES])
{
    if (strlen(text) != 2 * ID_BYTES || text[strspn(text, "0123456789abcdefABCDEF")])
        return false;
    for (size_t i = 0; i < ID_BYTES; i++)
        id[i] = (uint8_t)strtoul((char[]){ text[2 * i], text[2 * i + 1], 0 }, NULL, 16);
    return true;
}

static int earliest_first(const void *a, const void *b)
{
    int64_t x = ((const struct part *)a)->trace->start_unix_ns;
    int64_t y = ((const struct part *)b)->trace->start_unix_ns;
    return (x > y) - (x < y);
}

static bool contains(const span_t *span, uint64_t id)
{
    for (size_t i = 0; i < span->n_children; i++)
        if (span->children[i]->id == id || contains(span->children[i], id))
            return true;
    return false;
}

static bool is_grafted(const struct found *found, const struct part *part)
{
    for (size_t i = 0; i < found->count; i++)
        if (contains(found->parts[i].span, part->span->id))
            return true;
    return false;
}

/* A trace has several parts when a client gave one id to several requests. They stand below each
 * other, by their machines' clocks. The path is the first one's. */
static void part_append(CONSOLE_PB(Trace) * whole, const CONSOLE_PB(Trace) * part,
                        struct base_arena *arena)
{
    CONSOLE_PB(Span) **rows =
        BASE_NEW_ARRAY(arena, CONSOLE_PB(Span) *, whole->n_spans + part->n_spans);

    whole->spans = memcpy(rows, whole->spans, whole->n_spans * sizeof(void *));
    for (size_t i = 0; i < part->n_spans; i++) {
        part->spans[i]->offset_ns = (part->spans[i]->time - rows[0]->time) * 1e9;
        part->spans[i]->path_ns = 0;
        rows[whole->n_spans++] = part->spans[i];
    }
    whole->cpu_ns += part->cpu_ns;
}

struct base_status console_get_trace(struct console_cell *cell,
                                     const CONSOLE_PB(GetTraceRequest) * request,
                                     struct base_arena *arena, CONSOLE_PB(Trace) * *reply)
{
    const char *text = base_bytes_show(arena, ch_bytes_of(request->id), 4 * ID_BYTES);
    find_t wanted = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
    uint8_t id[ID_BYTES];
    struct found found = { 0 };

    if (!id_parse(text, id))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" is no trace's id: that has 32 hexadecimal digits", text);
    wanted.id = (ProtobufCBinaryData){ sizeof(id), id };
    wanted.limit = LIMIT_DEFAULT;
    BASE_TRY(console_census_take(cell, arena, &found.census));
    find(cell, &wanted, arena, &found);
    complete(cell, &found, arena);
    qsort(found.parts, found.count, sizeof(struct part), earliest_first);
    *reply = NULL;
    for (const struct part *part = found.parts; part->span; part++) {
        if (is_grafted(&found, part))
            continue;
        CONSOLE_PB(Trace) *rows =
            console__waterfall(part->trace, part->span, cell->name, &found.census, arena);
        if (*reply)
            part_append(*reply, rows, arena);
        else
            *reply = rows;
    }
    if (!*reply && found.silent_count > 0)
        return base_status_make(BASE_NOT_FOUND, "trace %s was not found, but %.*s did not answer",
                                text, BASE_FMT(found.silent[0]));
    if (!*reply)
        return base_status_make(BASE_NOT_FOUND,
                                "no process keeps trace %s: the request was not slow, failed or "
                                "sampled, or it was too long ago",
                                text);
    (*reply)->silent = found.silent;
    (*reply)->n_silent = found.silent_count;
    return BASE_STATUS_OK;
}
