/* salvage_tablet.c: compares one tablet's record with its files and with the logs.
 *
 * A tablet numbers its writes without gaps. So it is whole if its files are there, and the records
 * that follow them leave no gap, up to the end of a log without holes. */
#include <stdlib.h>
#include <sys/param.h>

#include "salvage_int.h"

struct exam {
    struct tab_salvage *s;
    const tablet_meta *meta;
    struct base_arena arena;
    struct tab_runs all, replayed; /* in any file, and in those that a load of the record reads */
    bool sound;
    const char *damage;
};

/* Only the root's record can be older than one in the history, if the name service has lagged. The
 * logs that it names were flushed then. */
static CH_WAITS struct base_status find_newer(struct exam *e, bool *found)
{
    const struct tab_salvage *s = e->s;
    *found = false;
    for (size_t i = 0; i < s->history_count && s->step == TAB_SALVAGE_ROOT && !*found; i++) {
        *found = s->history[i]->flushed_seq > e->meta->flushed_seq;
        for (size_t k = 0; k < s->history[i]->n_files && *found; k++)
            BASE_TRY(tab__is_whole(e->s, s->history[i]->files[k], found));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status check_redo(struct exam *e, struct base_bytes redo)
{
    struct base_status status = tab__read_redo(e->s, redo, e->meta->id, &e->replayed);
    e->sound &= !base_failed(status);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        redo = base_bytes_str(base_arena_printf(&e->arena, BLK_KEPT_PATH "%.*s", BASE_FMT(redo)));
        status = tab__read_redo(e->s, redo, e->meta->id, &e->replayed);
    }
    if (status.code != BASE_NOT_FOUND && status.code != BASE_DATA_LOSS)
        return status;
    base_status_free(&status);
    e->damage = "the log of an earlier tabletserver is lost";
    return BASE_STATUS_OK;
}

static void check_log(struct exam *e)
{
    const struct tab_salvage *s = e->s;
    struct base_bytes server = ch_bytes_of(e->meta->server);
    bool has_log = false, hole = false;
    for (size_t i = 0; i < s->segment_count; i++) {
        bool own = base_bytes_eq_str(server, s->segments[i].server);
        has_log |= own;
        hole |= own && s->segments[i].after_hole && !s->segments[i].deleted;
    }
    if (server.len > 0 && (hole || !has_log))
        e->damage = TAB_LOG_LOST;
}

/* The record is old if the tablet was flushed or has moved since. */
static void check_runs(struct exam *e)
{
    uint64_t flushed = e->meta->flushed_seq, last = flushed;
    tab__runs_of(e->s, e->meta->id, &e->all);
    for (size_t i = 0; i < e->all.count; i++) {
        struct tab_run run = e->all.all[i];
        const struct tab_segment *segment = &e->s->segments[run.segment];
        last = MAX(last, run.last);
        e->sound &= !run.flushed || run.last <= flushed;
        if (!segment->deleted && base_bytes_eq_str(ch_bytes_of(e->meta->server), segment->server))
            tab__runs_add(&e->replayed, run);
    }
    e->sound &= tab__runs_reach(&e->replayed, flushed) >= last;
}

static CH_WAITS struct base_status examine(struct exam *e)
{
    const tablet_meta *meta = e->meta;
    bool outdated;
    BASE_TRY(find_newer(e, &outdated));
    e->sound = !outdated;
    if (outdated)
        return BASE_STATUS_OK;
    for (size_t i = 0; i < meta->n_files && e->sound; i++)
        BASE_TRY(tab__is_whole(e->s, meta->files[i], &e->sound));
    for (size_t i = 0; i < meta->n_files && e->sound; i++)
        BASE_TRY(tab__is_readable(e->s, meta->files[i], &e->sound));
    for (size_t i = 0; i < meta->n_redo; i++)
        BASE_TRY(check_redo(e, ch_bytes_of(meta->redo[i])));
    check_log(e);
    check_runs(e);
    return e->damage ? tab__salvage_damage(e->s, ch_bytes_of(meta->start), ch_bytes_of(meta->end),
                                           e->damage)
                     : BASE_STATUS_OK;
}

struct base_status tab__examine(struct tab_salvage *s, const tablet_meta *meta, bool *sound)
{
    struct exam e = { s, meta };
    struct base_status status = examine(&e);
    *sound = e.sound;
    free(e.all.all);
    free(e.replayed.all);
    base_arena_free(&e.arena);
    return status;
}
