/* report.c: Tabletserver.Report (see report.h). Changes are found by comparing, not by recording
 * them where they happen. So none can be forgotten. */
#include <stdlib.h>
#include <sys/param.h>

#include "internal.h"
#include "tablet/tablet.h"

typedef Strata__Tablet__V1__TabletReport tablet_report;
typedef Strata__Tablet__V1__ReportReply report_reply;

static const ch_time WINDOW_MIN = 2 * CH_S;

bool tab_clients_follow(const struct tab_schema *schema)
{
    return base_bytes_starts_with(base_bytes_str(schema->name),
                                  BASE_BYTES_LIT(TAB_OWN_INSTANCE "/"));
}

uint64_t tab_server_split_bytes(const struct tab_server *server, const struct tab_tablet *tablet)
{
    if (tablet->table != TAB_TABLE_METADATA)
        return server->config->split_bytes;
    return tablet->is_root ? 0 : server->config->metadata_split_bytes;
}

/* The loop's busy time is shared out among the tablets by their requests. */
static void close_window(struct tab_server *server)
{
    struct tab_reports *reports = &server->reports;
    struct ch_loop_times loop = ch_loop_times(server->env);
    double ns = (double)(ch_now(server->env) - reports->begun),
           work = (double)reports->passed.total;
    double busy = (double)(loop.busy_ns - reports->loop.busy_ns) / ns;
    reports->seconds = ns / CH_S;
    for (size_t i = 0; i < server->tablet_count; i++)
        work += tab_load_work(&server->tablets[i]->load);
    if (server->config->busy_requests > 0)
        busy = MAX(busy, MIN(1, work / reports->seconds / (double)server->config->busy_requests));
    for (size_t i = 0; i < server->tablet_count; i++)
        tab_load_close(&server->tablets[i]->load, reports->seconds, busy / MAX(work, 1));
    reports->busy_before = reports->busy;
    reports->busy = (float)busy;
    reports->starved = (float)((double)(loop.starved_ns - reports->loop.starved_ns) / ns);
    reports->last_passed = reports->passed;
    reports->passed = (struct tab_passed){ 0 };
    reports->loop = loop;
    reports->begun = ch_now(server->env);
}

static void add_load(const struct tab_reports *reports, report_reply *report,
                     struct base_arena *arena)
{
    report->busy = reports->busy;
    report->busy_before = reports->busy_before;
    report->starved = reports->starved;
    report->passed = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__PassedOn *, TAB_PASSED_SLOTS);
    for (size_t i = 0; i < TAB_PASSED_SLOTS; i++) {
        const struct tab_passed_slot *slot = &reports->last_passed.slots[i];
        if (!slot->requests)
            continue;
        Strata__Tablet__V1__PassedOn *passed = report->passed[report->n_passed++] =
            CH_MESSAGE(arena, Strata__Tablet__V1__PassedOn, strata__tablet__v1__passed_on);
        passed->tablet = slot->tablet;
        passed->requests = (float)((double)slot->requests / reports->seconds);
    }
}

static tablet_report *describe(const struct tab_server *server, const struct tab_tablet *tablet,
                               struct base_arena *arena)
{
    tablet_report *one = CH_MESSAGE(arena, tablet_report, strata__tablet__v1__tablet_report);
    one->id = tablet->id;
    one->table = tablet->table;
    one->start = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->start)));
    one->end = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->end)));
    one->serving = tablet->state == TAB_SERVING;
    one->file_bytes = tab_tablet_file_bytes(tablet);
    one->memory_bytes = tab_tablet_memory_bytes(tablet);
    one->files = (uint32_t)tablet->view->file_count;
    one->reads = tablet->reads;
    one->writes = tablet->writes;
    one->load = tablet->load.share;
    one->requests = tablet->load.requests_per_s;
    one->direct = tab_clients_follow(tablet->schema) ? 0 : tablet->load.direct_per_s;
    one->divisible = tablet->load.divisible;
    one->replayed = tablet->redo_count == 0;
    one->split_bytes = tab_server_split_bytes(server, tablet);
    return one;
}

static void add_tablets(const struct tab_server *server, report_reply *report,
                        struct base_arena *arena)
{
    size_t count = server->tablet_count;
    for (const struct tab_loading *loading = server->loading; loading; loading = loading->next)
        count++;
    report->tablets = BASE_NEW_ARRAY(arena, tablet_report *, count);
    for (size_t i = 0; i < server->tablet_count; i++)
        report->tablets[report->n_tablets++] = describe(server, server->tablets[i], arena);
    for (const struct tab_loading *loading = server->loading; loading; loading = loading->next) {
        report->tablets[report->n_tablets] =
            CH_MESSAGE(arena, tablet_report, strata__tablet__v1__tablet_report);
        report->tablets[report->n_tablets++]->id = loading->id;
    }
}

static uint64_t row_bytes(const struct tab_tablet *tablet)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < tablet->view->memtable_count; i++)
        bytes += tab_memtable_used(tablet->view->memtables[i]);
    for (size_t i = 0; i < tablet->view->file_count; i++)
        if (tablet->view->files[i]->meta->group != TAB_CHANGES)
            bytes += tab__own_bytes(tablet, tablet->view->files[i]);
    return bytes;
}

static void add_sizes(const struct tab_server *server, uint64_t table, report_reply *report,
                      struct base_arena *arena)
{
    report->tablets = BASE_NEW_ARRAY(arena, tablet_report *, server->tablet_count);
    for (size_t i = 0; i < server->tablet_count; i++) {
        if (server->tablets[i]->table != table)
            continue;
        report->tablets[report->n_tablets] = describe(server, server->tablets[i], arena);
        report->tablets[report->n_tablets++]->row_bytes = row_bytes(server->tablets[i]);
    }
}

/* Only a flush, a compaction or a split of a tablet names a new file, and each knows the outcome
 * when it ends. A server that stops may not know it, and a tablet that loads is in no list yet. */
static uint64_t settled_files(struct tab_server *server)
{
    uint64_t least = server->store.next_file;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (!tablet->flushing && !tablet->compacting && !tablet->splitting)
            tablet->settled_files = server->store.next_file;
        least = MIN(least, tablet->settled_files);
    }
    return server->loading || server->retiring || !tab_store_holds_lock(&server->store) ? 0 : least;
}

/* A tablet is listed twice at the end of its load. Then the entry that serves comes first. */
static int by_id(const void *a, const void *b)
{
    const tablet_report *x = *(tablet_report *const *)a, *y = *(tablet_report *const *)b;
    return x->id == y->id ? y->serving - x->serving : x->id < y->id ? -1 : 1;
}

static void keep_changes(struct tab_reports *reports, report_reply *report,
                         struct base_arena *arena)
{
    size_t all = report->n_tablets, count = 0, at = 0,
           known = report->partial ? reports->told_count : 0;
    struct tab_told *told = base_calloc(all + 1, sizeof(*told));
    struct base_buf bytes = { 0 };
    qsort(report->tablets, all, sizeof(*report->tablets), by_id);
    report->gone = BASE_NEW_ARRAY(arena, uint64_t, known);
    report->n_tablets = 0;
    for (size_t i = 0; i < all; i++) {
        tablet_report *one = report->tablets[i];
        if (count && told[count - 1].id == one->id)
            continue;
        base_buf_clear(&bytes);
        ch_proto_encode(&one->base, &bytes);
        uint64_t digest = base_hash(bytes.data, bytes.len, 0);
        told[count++] = (struct tab_told){ one->id, digest };
        while (at < known && reports->told[at].id < one->id)
            report->gone[report->n_gone++] = reports->told[at++].id;
        bool was_there = at < known && reports->told[at].id == one->id;
        if (!was_there || reports->told[at].digest != digest)
            report->tablets[report->n_tablets++] = one;
        at += was_there;
    }
    while (at < known)
        report->gone[report->n_gone++] = reports->told[at++].id;
    base_buf_free(&bytes);
    free(reports->told);
    reports->told = told;
    reports->told_count = count;
}

/* The bounds of some tablets hold users' values, and ListTablets has those that may be shown. */
static void hide_bounds(report_reply *report)
{
    for (size_t i = 0; i < report->n_tablets; i++)
        report->tablets[i]->start.len = report->tablets[i]->end.len = 0;
}

struct base_status tab_on_report(void *self, struct ch_call *call, const void *message,
                                 void **reply)
{
    struct tab_server *server = self;
    struct tab_reports *reports = &server->reports;
    const Strata__Tablet__V1__ReportRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    report_reply *report = *reply =
        CH_MESSAGE(arena, report_reply, strata__tablet__v1__report_reply);
    bool for_viewer = ch_call_identity(call).kind == CH_VIEWER;
    if ((request->follows || request->doubt) && for_viewer)
        return base_status_make(BASE_PERMISSION_DENIED,
                                "a read-only administrator may not ask as a tabletmaster");
    if (request->sizes_of) {
        add_sizes(server, request->sizes_of, report, arena);
        if (for_viewer)
            hide_bounds(report);
        return BASE_STATUS_OK;
    }
    if (request->follows && ch_now(server->env) - reports->begun >= WINDOW_MIN)
        close_window(server);
    report->server = ch_data_str(base_arena_strdup(arena, server->store.server));
    report->retiring = server->retiring;
    tab_doubt_hear(server, request->doubt);
    add_tablets(server, report, arena);
    if (for_viewer)
        hide_bounds(report);
    if (!request->follows)
        return BASE_STATUS_OK;
    add_load(reports, report, arena);
    report->settled_files = settled_files(server);
    for (size_t i = 0; i < server->tablet_count; i++)
        report->closed |= tab_schema_is_closed(server->tablets[i]->schema);
    report->partial = request->since && request->since == reports->number;
    report->number = ++reports->number;
    keep_changes(reports, report, arena);
    return BASE_STATUS_OK;
}
