/* salvage_logs.c: finds which records of which tablets the dead servers' logs and the kept files
 * still have. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/search.h"
#include "log/log_format.h"
#include "salvage_int.h"

#define LOG_PREFIX "/tablet/log/"
enum { OPEN_RUNS = 4096 };

/* ---- locks ---- */

/* The name service may not have heard of the incarnation, which would then look young for ever. */
struct base_status tab__settle_lock(struct tab_salvage *s, struct base_bytes server, bool *dead)
{
    struct tab_master *master = s->master;
    ch_time deadline = tab__salvage_deadline(s);
    uint64_t number;
    if (tab_incarnation_of(s->live, s->live_count, server) == TAB_YOUNGER) {
        struct base_bytes name = tab_server_name(server, &number);
        const char *path = base_arena_printf(&s->arena, "/%s/locks/tabletserver/%.*s", master->cell,
                                             BASE_FMT(name));
        /* The node exists, or a live server holds it, if these fail. The list below tells. */
        base_status_drop(
            ch_name_set(master->naming, path, BASE_BYTES_EMPTY, 0, false, deadline, &number));
        base_status_drop(ch_lock_break(master->naming, path, false, deadline, &number));
        BASE_TRY(tab_master_live(master, deadline, &s->arena, &s->live, &s->live_count));
    }
    enum tab_incarnation found = tab_incarnation_of(s->live, s->live_count, server);
    *dead = found == TAB_DEAD;
    return found != TAB_YOUNGER
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE, "the lock of %.*s has an older epoch",
                                  BASE_FMT(server));
}

/* ---- runs ---- */

struct scan {
    struct tab_salvage *s;
    struct tab_runs *runs;
    size_t segment;
    uint64_t tablet;        /* 0: all */
    size_t open[OPEN_RUNS]; /* by a hash of the tablet: 1 + the index of a run that may grow */
};

void tab__runs_add(struct tab_runs *runs, struct tab_run run)
{
    BASE_RESERVE(runs->all, runs->cap, runs->count + 1);
    runs->all[runs->count++] = run;
}

static uint64_t last_seq(const struct tab_record *record)
{
    struct base_bytes rest = record->body, key, value;
    uint64_t count = 0;
    while (record->kind == TAB_RECORD_ENTRIES && base_take_lenbytes(&rest, &key) &&
           base_take_lenbytes(&rest, &value))
        count++;
    return record->seq + MAX(count, 1) - 1;
}

static struct base_status on_record(void *self, const struct tab_record *record)
{
    struct scan *scan = self;
    struct tab_run run = { record->tablet, record->seq, last_seq(record), scan->segment,
                           record->kind == TAB_RECORD_FLUSHED };
    size_t *open = &scan->open[(run.tablet >> 1) % OPEN_RUNS];
    struct tab_run *before = *open ? &scan->runs->all[*open - 1] : NULL;
    if (record->kind == TAB_RECORD_ROOT)
        tab__history_add(scan->s, record->body);
    if (scan->tablet && scan->tablet != run.tablet)
        return BASE_STATUS_OK;
    if (!run.flushed && before && before->tablet == run.tablet && before->last + 1 == run.first) {
        before->last = run.last;
        return BASE_STATUS_OK;
    }
    tab__runs_add(scan->runs, run);
    *open = run.flushed ? *open : scan->runs->count;
    return BASE_STATUS_OK;
}

/* A segment is read as a redo file that has no list of parts. No load reads a deleted one, so it
 * may have damage. */
static CH_WAITS struct base_status read_runs(struct tab_salvage *s, struct base_bytes redo,
                                             size_t segment, uint64_t tablet, struct tab_runs *runs)
{
    struct scan *scan = base_calloc(1, sizeof(*scan));
    size_t before = runs->count;
    scan->s = s;
    scan->runs = runs;
    scan->segment = segment;
    scan->tablet = tablet;
    ch_time deadline = tab__salvage_deadline(s);
    struct base_status status =
        segment != SIZE_MAX && s->segments[segment].deleted
            ? tab_log_salvage(s->master->blk, s->segments[segment].path, deadline, on_record, scan)
            : tab_redo_read(s->master->env, s->master->blk, redo, deadline, on_record, scan);
    if (base_failed(status))
        runs->count = before;
    free(scan);
    return status;
}

struct base_status tab__read_redo(struct tab_salvage *s, struct base_bytes redo, uint64_t tablet,
                                  struct tab_runs *runs)
{
    return read_runs(s, redo, SIZE_MAX, tablet, runs);
}

static int by_tablet_and_first(const void *a, const void *b)
{
    const struct tab_run *x = a, *y = b;
    if (x->tablet != y->tablet)
        return x->tablet < y->tablet ? -1 : 1;
    return (x->first > y->first) - (x->first < y->first);
}

static void sort_runs(struct tab_runs *runs)
{
    if (runs->count)
        qsort(runs->all, runs->count, sizeof(*runs->all), by_tablet_and_first);
}

void tab__runs_of(const struct tab_salvage *s, uint64_t tablet, struct tab_runs *runs)
{
    size_t at = BASE_SEARCH(i, s->runs.count, s->runs.all[i].tablet < tablet);
    for (; at < s->runs.count && s->runs.all[at].tablet == tablet; at++)
        tab__runs_add(runs, s->runs.all[at]);
}

uint64_t tab__runs_reach(struct tab_runs *runs, uint64_t seq)
{
    sort_runs(runs);
    for (size_t i = 0; i < runs->count; i++)
        if (!runs->all[i].flushed && runs->all[i].first <= seq + 1)
            seq = MAX(seq, runs->all[i].last);
    return seq;
}

struct base_status tab__runs_read(struct tab_salvage *s, const struct tab_runs *runs, uint64_t seq,
                                  tab_record_fn *record, void *self)
{
    bool *done = base_calloc(s->segment_count + 1, sizeof(*done));
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < runs->count && !base_failed(status); i++) {
        const struct tab_run *run = &runs->all[i];
        if (run->flushed || run->last <= seq || done[run->segment])
            continue;
        done[run->segment] = true;
        status = tab_log_salvage(s->master->blk, s->segments[run->segment].path,
                                 tab__salvage_deadline(s), record, self);
    }
    free(done);
    return status;
}

/* ---- logs ---- */

/* A segment whose only replica fails its checksums becomes a hole, as the blockstore marks one. */
static CH_WAITS struct base_status make_hole(struct tab_salvage *s, struct tab_segment *segment)
{
    const char *path = base_arena_printf(&s->arena, "%s+0", segment->path);
    struct blk_append_options options = { .create = true };
    struct blk_writer *writer;
    uint64_t length;
    BASE_TRY(blk_open_append(s->master->blk, path, &options, tab__salvage_deadline(s), &writer,
                             &length));
    blk_writer_close(writer);
    segment->after_hole = true;
    return blk_delete(s->master->blk, segment->path, tab__salvage_deadline(s)); /* it is kept */
}

/* `own_path` is the file's name outside BLK_KEPT_PATH. */
static CH_WAITS struct base_status read_segment(struct tab_salvage *s, const struct blk_stat *file,
                                                const char *own_path)
{
    const char *name = tab__has_prefix(own_path, LOG_PREFIX) ? own_path + strlen(LOG_PREFIX) : "";
    struct base_bytes server = base_bytes(name, strcspn(name, "/"));
    bool dead;
    uint64_t length;
    BASE_TRY(tab__settle_lock(s, server, &dead));
    if (!dead)
        return BASE_STATUS_OK;
    struct tab_segment *segment = &s->segments[s->segment_count++];
    *segment = (struct tab_segment){ .path = file->path,
                                     .server = base_bytes_cstr(&s->arena, server),
                                     .deleted = own_path != file->path,
                                     .after_hole = strchr(name + server.len, '+') != NULL };
    if (!file->sealed)
        BASE_TRY(blk_seal(s->master->blk, file->path, 0, tab__salvage_deadline(s), &length));
    struct base_status status =
        read_runs(s, base_bytes_str(file->path), s->segment_count - 1, 0, &s->runs);
    if (status.code != BASE_DATA_LOSS)
        return status;
    base_status_free(&status);
    return segment->deleted ? BASE_STATUS_OK : make_hole(s, segment);
}

static bool may_have_records(const char *path)
{
    return tab__has_prefix(path, LOG_PREFIX) || tab__has_prefix(path, TAB_REDO_PREFIX) ||
           tab__has_prefix(path, TAB_ROOT_PREFIX) || tab__has_prefix(path, BLK_UNNAMED);
}

static CH_WAITS struct base_status list_logs(struct tab_salvage *s, struct blk_stat **logs,
                                             size_t *count)
{
    return blk_list(s->master->blk, LOG_PREFIX, "", SIZE_MAX, tab__salvage_deadline(s), &s->arena,
                    logs, count);
}

struct base_status tab__read_logs(struct tab_salvage *s)
{
    struct blk_stat *logs;
    size_t count;
    BASE_TRY(list_logs(s, &logs, &count));
    s->segments = BASE_NEW_ARRAY(&s->arena, struct tab_segment, count + s->kept_count);
    s->segment_count = s->runs.count = 0;
    for (size_t i = 0; i < count; i++)
        BASE_TRY(read_segment(s, &logs[i], logs[i].path));
    BASE_TRY(list_logs(s, &logs, &count)); /* without those that have become holes */
    for (size_t k = 0; k < s->kept_count; k++) {
        const char *path = tab__own_path(&s->kept[k]);
        size_t at = BASE_SEARCH(i, count, strcmp(logs[i].path, path) < 0);
        if (may_have_records(path) && (at == count || strcmp(logs[at].path, path) != 0))
            BASE_TRY(read_segment(s, &s->kept[k], path));
    }
    sort_runs(&s->runs);
    return BASE_STATUS_OK;
}
