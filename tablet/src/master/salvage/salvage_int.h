/* salvage_int.h: shared by the files of this folder. */
#ifndef TAB_SALVAGE_INT_H
#define TAB_SALVAGE_INT_H

#include "salvage.h"

#define TAB_LOST_PREFIX "/tablet/lost"
typedef Strata__Tablet__V1__TabletMeta tablet_meta;

struct tab_segment { /* of a dead server's log */
    const char *path, *server;
    bool first;      /* the log begins here, so none of it was deleted */
    bool after_hole; /* bytes before it are lost */
};
struct tab_run { /* records of one tablet with consecutive numbers */
    uint64_t tablet, first, last;
    size_t segment; /* SIZE_MAX: they are in a redo file */
    bool flushed;   /* it is only a note that the numbers up to `last` were flushed */
};
struct tab_runs {
    struct tab_run *all;
    size_t count, cap;
};
/* A tablet without evidence that its record is its newest. It may have flushed a file that the
 * record does not name, and its server may have deleted those writes from the log. */
struct tab_unproven {
    const char *table;
    struct base_bytes start, end;
    const char *server; /* that would have written the file; "": any */
};

enum tab_salvage_step {
    TAB_SALVAGE_LOGS,
    TAB_SALVAGE_ROOT,
    TAB_SALVAGE_METADATA,
    TAB_SALVAGE_TABLES
};
struct tab_salvage {
    struct tab_master *master;
    enum tab_salvage_step step;
    struct base_arena arena;
    struct tab_live *live;
    size_t live_count;
    struct tab_segment *segments;
    size_t segment_count;
    struct tab_runs runs; /* of all segments, by tablet */
    struct tab_unproven *unproven;
    size_t unproven_count;
    struct base_buf named; /* an array of the hashes of all paths that records name */
};

static inline ch_time tab__salvage_deadline(const struct tab_salvage *s)
{
    return ch_in(s->master->env, 60 * CH_S);
}

/* salvage.c */
struct base_status tab__salvage_damage(struct tab_salvage *s, const char *table,
                                       struct base_bytes start, struct base_bytes end,
                                       const char *cause) CH_WAITS BASE_MUST_CHECK;
/* Moves a file below TAB_LOST_PREFIX, if it exists. */
struct base_status tab__set_aside(struct tab_salvage *s, const char *path) CH_WAITS BASE_MUST_CHECK;

/* salvage_logs.c */
/* Says whether an incarnation is dead, and makes its lock show that to every master. */
struct base_status tab__settle_lock(struct tab_salvage *s, struct base_bytes server,
                                    bool *dead) CH_WAITS BASE_MUST_CHECK;
struct base_status tab__read_logs(struct tab_salvage *s) CH_WAITS BASE_MUST_CHECK;
/* Adds the tablet's runs in the logs. */
void tab__runs_of(const struct tab_salvage *s, uint64_t tablet, struct tab_runs *runs);
/* Adds the tablet's runs in a redo file, unless that fails. */
struct base_status tab__read_redo(struct tab_salvage *s, struct base_bytes redo, uint64_t tablet,
                                  struct tab_runs *runs) CH_WAITS BASE_MUST_CHECK;
/* The number up to which the runs follow `seq` without a gap. Sorts them. */
uint64_t tab__runs_reach(struct tab_runs *runs, uint64_t seq);

/* salvage_tablet.c */
/* Changes the record of a dead server's tablet, in `arena`, so that it names all that is readable
 * and nothing else. The caller writes it. */
struct base_status tab__salvage_tablet(struct tab_salvage *s, const char *table, tablet_meta *meta,
                                       struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
void tab__unproven(struct tab_salvage *s, const char *table, const tablet_meta *meta,
                   struct base_bytes server);

#endif
