/* salvage_int.h: shared by the files of this folder. */
#ifndef TAB_SALVAGE_INT_H
#define TAB_SALVAGE_INT_H

#include "log/log_format.h"
#include "salvage.h"
#include "sstable/iter.h"
#include "sstable/key.h"

#define TAB_LOG_LOST "a part of its commit log is lost"
typedef Strata__Tablet__V1__TabletMeta tablet_meta;
typedef Strata__Tablet__V1__SstableMeta sstable_meta;

struct tab_segment { /* a file with records: of a dead server's log, or any that was kept */
    const char *path;
    const char *server; /* whose log it is part of; "": nobody's */
    bool deleted;       /* so it is not replayed with that log */
    bool after_hole;    /* bytes before it are lost */
};
struct tab_run { /* records of one tablet with consecutive numbers */
    uint64_t tablet, first, last;
    size_t segment; /* SIZE_MAX: they are in the tablet's redo file */
    bool flushed;   /* it is only a note that the numbers up to `last` were flushed */
};
struct tab_runs {
    struct tab_run *all;
    size_t count, cap;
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
    const Strata__Tablet__V1__TableMeta *table; /* that is being salvaged; NULL: METADATA */
    struct base_arena arena;
    struct tab_live *live;
    size_t live_count;
    struct tab_segment *segments;
    size_t segment_count;
    struct tab_runs runs;  /* of all segments, by tablet */
    struct blk_stat *kept; /* the files below BLK_KEPT_PATH */
    size_t kept_count;
    struct tab_copy *copies; /* of corrupt SSTables */
    uint64_t *readable;      /* hashes of the SSTables that were read without an error */
    size_t readable_count;
    tablet_meta **history; /* versions of tablets' records, in no order */
    size_t history_count;
    enum tab_salvage_step history_step; /* it has those that this step needs */
};

static inline ch_time tab__salvage_deadline(const struct tab_salvage *s)
{
    return ch_in(s->master->env, 60 * CH_S);
}

/* The name that a file of s->kept has, or had, outside BLK_KEPT_PATH. */
static inline const char *tab__own_path(const struct blk_stat *kept)
{
    return kept->path + strlen(BLK_KEPT_PATH);
}

static inline bool tab__has_prefix(const char *path, const char *prefix)
{
    return strncmp(path, prefix, strlen(prefix)) == 0;
}

/* salvage.c: records damage of s->table. */
struct base_status tab__salvage_damage(struct tab_salvage *s, struct base_bytes start,
                                       struct base_bytes end,
                                       const char *cause) CH_WAITS BASE_MUST_CHECK;

/* salvage_files.c */
/* Whether the SSTable is whole under its own name. */
struct base_status tab__is_whole(struct tab_salvage *s, const sstable_meta *file,
                                 bool *whole) CH_WAITS BASE_MUST_CHECK;
/* Backups and the halves of a split share files. This is the same for all names of one. */
uint64_t tab__file_hash(const sstable_meta *file);
/* Reads all of a whole SSTable. *readable: it passes the blockstore's checksums. */
struct base_status tab__is_readable(struct tab_salvage *s, const sstable_meta *file,
                                    bool *readable) CH_WAITS BASE_MUST_CHECK;
/* Looks for it under any name. *found is a copy of `file` with that name, or NULL. */
struct base_status tab__find_file(struct tab_salvage *s, const sstable_meta *file,
                                  struct base_arena *arena,
                                  sstable_meta **found) CH_WAITS BASE_MUST_CHECK;

/* salvage_corrupt.c */
typedef struct base_status tab__entry_fn(void *self, const struct tab_iter *at,
                                         const struct tab_key *key);
/* Calls `entry`, which may wait, for each entry of the file that can be read. */
struct base_status tab__read_entries(struct tab_salvage *s, const sstable_meta *named,
                                     tab__entry_fn *entry, void *self) CH_WAITS BASE_MUST_CHECK;
/* Writes those entries to `path`. *file then describes the new file. */
struct base_status tab__copy_readable(struct tab_salvage *s, sstable_meta *file,
                                      const char *path) CH_WAITS BASE_MUST_CHECK;

/* salvage_history.c */
void tab__history_add(struct tab_salvage *s, struct base_bytes record);
/* Completes s->history for the tablets of the present step. */
struct base_status tab__history_read(struct tab_salvage *s) CH_WAITS BASE_MUST_CHECK;

/* salvage_logs.c */
/* Says whether an incarnation is dead, and makes its lock show that to every master. */
struct base_status tab__settle_lock(struct tab_salvage *s, struct base_bytes server,
                                    bool *dead) CH_WAITS BASE_MUST_CHECK;
struct base_status tab__read_logs(struct tab_salvage *s) CH_WAITS BASE_MUST_CHECK;
void tab__runs_add(struct tab_runs *runs, struct tab_run run);
/* Adds the tablet's runs in the logs. */
void tab__runs_of(const struct tab_salvage *s, uint64_t tablet, struct tab_runs *runs);
/* Adds the tablet's runs in a redo file, unless that fails. */
struct base_status tab__read_redo(struct tab_salvage *s, struct base_bytes redo, uint64_t tablet,
                                  struct tab_runs *runs) CH_WAITS BASE_MUST_CHECK;
/* Reads each segment that has one of these runs beyond `seq`. `record` gets other records too. */
struct base_status tab__runs_read(struct tab_salvage *s, const struct tab_runs *runs, uint64_t seq,
                                  tab_record_fn *record, void *self) CH_WAITS BASE_MUST_CHECK;
/* The number up to which the runs follow `seq` without a gap. Sorts them. */
uint64_t tab__runs_reach(struct tab_runs *runs, uint64_t seq);

/* salvage_tablet.c */
/* Records the damage of the logs of a dead server's tablet. *sound: the record names all that is
 * readable and nothing else. */
struct base_status tab__examine(struct tab_salvage *s, const tablet_meta *meta,
                                bool *sound) CH_WAITS BASE_MUST_CHECK;

/* salvage_rebuild.c */
/* Makes a new record for the rows of `meta` from `start` on, and records what they lack. It may end
 * before `meta` does. The caller writes it. */
struct base_status tab__rebuild(struct tab_salvage *s, const tablet_meta *meta,
                                struct base_bytes start, struct base_arena *arena,
                                tablet_meta **rebuilt) CH_WAITS BASE_MUST_CHECK;
/* The same for a part of a backup, whose files it links into `directory`. A part has no redo file,
 * so no log is used. It gets no write beyond the part's flushed_seq, unless that is 0. */
struct base_status tab__rebuild_part(struct tab_salvage *s, const tablet_meta *part,
                                     struct base_bytes start, const char *directory,
                                     struct base_arena *arena,
                                     tablet_meta **rebuilt) CH_WAITS BASE_MUST_CHECK;

/* salvage_backups.c */
struct base_status tab__salvage_backups(struct tab_salvage *s,
                                        struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;

#endif
