/* waterfall.c: see waterfall.h. */
#include "waterfall.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/hex.h"

typedef Strata__Chassis__V1__Span span_t;
#define KIND(NAME) STRATA__CHASSIS__V1__SPAN__KIND__##NAME

struct fall {
    const Strata__Chassis__V1__Trace *trace;
    const char *id, *prefix; /* "/CELL/" */
    const struct console_census *census;
    struct base_arena *arena;
    CONSOLE_PB(Trace) * out;
};

static int64_t end_of(const span_t *span)
{
    return span->start_ns + span->duration_ns;
}

static size_t count_of(const span_t *span)
{
    size_t count = 1;
    for (size_t i = 0; i < span->n_children; i++)
        count += count_of(span->children[i]);
    return count;
}

/* ---- names ---- */

static const struct console_process *process_find(const struct fall *fall, const char *name)
{
    for (size_t i = 0; i < fall->census->count; i++) {
        const struct console_process *process = &fall->census->processes[i];
        if (strcmp(process->name, name) == 0 || strcmp(process->address, name) == 0)
            return process;
    }
    return NULL;
}

/* Takes a name or an address. A process of another zone keeps its cell in its name. */
static const char *name_of(const struct fall *fall, ProtobufCBinaryData known_as)
{
    const char *name = base_bytes_cstr(fall->arena, ch_bytes_of(known_as));
    if (strncmp(name, fall->prefix, strlen(fall->prefix)) == 0)
        return name + strlen(fall->prefix);
    const struct console_process *process = process_find(fall, name);
    return process ? process->name : name + (*name == '/');
}

static const char *callee_of(const struct fall *fall, const span_t *call)
{
    return name_of(fall, call->n_children ? call->children[0]->process : call->peer);
}

static CONSOLE_PB(Span) * row_add(struct fall *fall, const span_t *span, uint32_t depth)
{
    CONSOLE_PB(Span) *row = CONSOLE_NEW(fall->arena, Span, span);
    const char *process = name_of(fall, span->process);
    const struct console_process *known = process_find(fall, process);
    char *tenant = base_bytes_cstr(fall->arena, ch_bytes_of(fall->trace->tenant));

    row->trace = ch_data_str(fall->id);
    row->name = span->name;
    if (span->kind == KIND(CALL))
        row->name = ch_data_str(base_arena_printf(fall->arena, "call %.*s at %s",
                                                  BASE_FMT(ch_bytes_of(span->name)),
                                                  callee_of(fall, span)));
    row->process = ch_data_str(process);
    row->machine = ch_data_str(known ? known->machine : "");
    row->project = ch_data_str(strsep(&tenant, "/"));
    row->error = ch_data_str(span->code == BASE_OK ? "" : base_code_name(span->code));
    row->time = (double)(fall->trace->start_unix_ns + span->start_ns) / 1e9;
    row->offset_ns = (double)span->start_ns;
    row->duration_ns = (double)span->duration_ns;
    row->cpu_ns = (double)span->cpu_ns;
    row->bytes_in = (double)span->bytes_in;
    row->bytes_out = (double)span->bytes_out;
    row->shape = span->shape;
    if (span->shape.len)
        row->shape_id = ch_data_str(base_arena_printf(fall->arena, "%016" PRIx64, span->shape_id));
    row->depth = depth;
    row->waits = BASE_NEW_ARRAY(fall->arena, CONSOLE_PB(Share) *, span->n_children);
    fall->out->cpu_ns += row->cpu_ns;
    return fall->out->spans[fall->out->n_spans++] = row;
}

/* ---- the path ---- */

static void share_add(struct base_arena *arena, CONSOLE_PB(Share) * *shares, size_t *count,
                      ProtobufCBinaryData what, double ns)
{
    size_t at = 0;
    if (ns <= 0)
        return;
    while (at < *count && !base_bytes_eq(ch_bytes_of(shares[at]->what), ch_bytes_of(what)))
        at++;
    if (at == *count)
        shares[(*count)++] = CONSOLE_NEW(arena, Share, share);
    shares[at]->what = what;
    shares[at]->ns += ns;
}

static void path_add(struct fall *fall, CONSOLE_PB(Span) * row, const char *verb,
                     ProtobufCBinaryData object, double ns)
{
    const char *what =
        base_arena_printf(fall->arena, "%.*s: %s%.*s", BASE_FMT(ch_bytes_of(row->process)), verb,
                          BASE_FMT(ch_bytes_of(object)));
    share_add(fall->arena, fall->out->path, &fall->out->n_path, ch_data_str(what), ns);
    row->path_ns += ns;
}

/* `rest`: the span's time that neither a child nor a wait explains. */
static void path_take(struct fall *fall, const span_t *span, CONSOLE_PB(Span) * row, double rest)
{
    double cpu = row->cpu_ns < rest ? row->cpu_ns : rest;

    for (size_t i = 0; i < row->n_waits; i++)
        path_add(fall, row, "wait for ", row->waits[i]->what, row->waits[i]->ns);
    path_add(fall, row, "", ch_data_str("CPU"), cpu);
    if (span->kind == KIND(CALL) && span->n_children)
        path_add(fall, row, "network and queues to ", ch_data_str(callee_of(fall, span)), rest);
    else
        path_add(fall, row, "", span->cpu_ns ? ch_data_str("other waits") : row->name, rest - cpu);
}

/* Gives the time between two children to the waits in it. Returns what is left. */
static int64_t gap_explain(struct fall *fall, const span_t *span, CONSOLE_PB(Span) * row,
                           int64_t from, int64_t to)
{
    int64_t left = to - from;

    for (size_t i = 0; i < span->n_children; i++) {
        const span_t *wait = span->children[i];
        int64_t start = wait->start_ns > from ? wait->start_ns : from;
        int64_t end = end_of(wait) < to ? end_of(wait) : to;

        if (wait->kind != KIND(WAIT) || start >= end)
            continue;
        share_add(fall->arena, row->waits, &row->n_waits, wait->name, (double)(end - start));
        left -= end - start;
        from = end;
    }
    return left;
}

/* The child that ended last by `time`; n_children: there is none. */
static size_t last_before(const span_t *span, int64_t time)
{
    size_t last = span->n_children;

    for (size_t i = 0; i < span->n_children; i++) {
        const span_t *child = span->children[i];

        if (child->kind != KIND(WAIT) && child->duration_ns > 0 && end_of(child) <= time &&
            (last == span->n_children || end_of(child) > end_of(span->children[last])))
            last = i;
    }
    return last;
}

static int by_start(const void *a, const void *b)
{
    const span_t *const *x = a, *const *y = b;
    return ((*x)->start_ns > (*y)->start_ns) - ((*x)->start_ns < (*y)->start_ns);
}

static void walk(struct fall *fall, const span_t *span, uint32_t depth, bool on_path)
{
    CONSOLE_PB(Span) *row = row_add(fall, span, depth);
    bool *awaited = BASE_NEW_ARRAY(fall->arena, bool, span->n_children);
    int64_t time = end_of(span), rest = 0;

    if (span->n_children)
        qsort(span->children, span->n_children, sizeof(span_t *), by_start);
    for (size_t i; (i = last_before(span, time)) < span->n_children;) {
        awaited[i] = true;
        rest += gap_explain(fall, span, row, end_of(span->children[i]), time);
        time = span->children[i]->start_ns;
    }
    rest += gap_explain(fall, span, row, span->start_ns, time);
    if (on_path)
        path_take(fall, span, row, (double)rest);
    for (size_t i = 0; i < span->n_children; i++)
        if (span->children[i]->kind != KIND(WAIT))
            walk(fall, span->children[i], depth + 1, on_path && awaited[i]);
}

static int largest_first(const void *a, const void *b)
{
    const CONSOLE_PB(Share) *const *x = a, *const *y = b;
    return ((*x)->ns < (*y)->ns) - ((*x)->ns > (*y)->ns);
}

CONSOLE_PB(Trace) * console__waterfall(const Strata__Chassis__V1__Trace *trace, const span_t *root,
                                       const char *cell, const struct console_census *census,
                                       struct base_arena *arena)
{
    CONSOLE_PB(Trace) *out = CONSOLE_NEW(arena, Trace, trace);
    const char *id = base_hex_of(arena, ch_bytes_of(trace->id));
    struct fall fall = { trace, id, base_arena_printf(arena, "/%s/", cell), census, arena, out };

    out->spans = BASE_NEW_ARRAY(arena, CONSOLE_PB(Span) *, count_of(root));
    out->path = BASE_NEW_ARRAY(arena, CONSOLE_PB(Share) *, 2 * count_of(root));
    walk(&fall, root, 0, true);
    qsort(out->path, out->n_path, sizeof(void *), largest_first);
    out->spans[0]->mostly = out->n_path ? out->path[0] : NULL;
    return out;
}
