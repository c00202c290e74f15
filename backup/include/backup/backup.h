/* backup/backup.h: copies of a running cell's data, in a folder or an object store.
 *
 * A backup has databases of the transaction layer, all as they were at one timestamp, and tables of
 * Bigtable's interface, row by row as they were read. Its rows lie in chunks that are named by
 * their content, so a backup writes only what no earlier one in the same target has. A manifest
 * lists the chunks. It is written last. A backup that lacks a database or a table is *partial*: its
 * name says so, and its manifest says what it lacks.
 *
 * All calls wait, and repeat what may pass. Errors name the backup, and the database or table. */
#ifndef BACKUP_BACKUP_H
#define BACKUP_BACKUP_H

#include "chassis/rpc_client.h"
#include "queryapi/run.h"
#include "strata/backup/v1/backup.pb-c.h"
#include "tablet/tablet.h"
#include "txlayer/txlayer.h"

typedef Strata__Backup__V1__Manifest bak_manifest;
typedef Strata__Backup__V1__Part bak_part;
typedef Strata__Backup__V1__S3Access bak_s3_access;

/* ---- where backups are ---- */
struct bak_store;
/* The user's settings, as a cluster can store them for its schedule. */
struct base_status bak_s3_for_cluster(struct ch_env *env, struct base_arena *arena,
                                      bak_s3_access **access) CH_WAITS BASE_MUST_CHECK;
/* `target` is a folder, which is made when missing, or "s3://BUCKET/PREFIX". The latter needs a
 * real env, and `s3`; NULL: the user's variables and profile. */
struct base_status bak_store_open(struct ch_env *env, const char *target, const bak_s3_access *s3,
                                  struct bak_store **store) CH_WAITS BASE_MUST_CHECK;
void bak_store_close(struct bak_store *store) CH_WAITS;

/* ---- the cell ---- */
struct bak_cell {
    struct txn_client *txn;
    struct tab_client *tablet;
    struct ch_client *admin; /* of the same target: for google.bigtable.admin.v2 */
    struct ch_naming *naming;
    const char *name;
    struct base_arena targets;
};
/* `naming` is lent until bak_cell_close. */
void bak_cell_open(struct bak_cell *cell, struct ch_env *env, struct ch_naming *naming,
                   const char *name);
void bak_cell_close(struct bak_cell *cell) CH_WAITS;

struct bak_progress {
    uint64_t rows, bytes;                   /* read from the cell, or from the backup */
    uint64_t chunks, new_chunks, new_bytes; /* new: written; their bytes are compressed */
    /* What `bytes` will be in the end. 0: it is not known, as in bak_create. */
    uint64_t total_bytes;
    uint64_t total_rows; /* the same for `rows` */
};
struct bak_options {
    /* One part: "projects/P/databases/D" or "projects/P/instances/I/tables/T". Both NULL: all. */
    const char *database, *table;
    uint64_t at;          /* the timestamp at which `database` is read; 0: now */
    const char *schedule; /* for the manifest: the owner of the schedule; NULL: made by hand */
    uint64_t rate;        /* bytes a second, before compression; 0: as fast as possible */
    /* Told after each chunk. May be NULL. */
    void (*tell)(void *self, const struct bak_progress *progress);
    void *self;
    void (*note)(void *self, const char *text); /* gets lines for the operator; may be NULL */
    struct qry_origin origin;
};

/* The transaction layer's name for "projects/P/databases/D": "P/D", and "P/" for "(default)". NULL:
 * this is not such a name. In `arena`. */
const char *bak_database(struct base_arena *arena, struct base_bytes name);
/* INVALID_ARGUMENT: this is not the name of a client's database, or table. */
struct base_status bak_part_check(struct base_bytes name, bool table) BASE_MUST_CHECK;

/* Makes a backup. *name is its name, in `arena`. When it was killed, the next one finds the chunks
 * that were written. Databases without a slash in their names are left out: there servers keep
 * notes for each other. Parts that are unavailable, or that a restore has not finished, are left
 * out too, and the backup is partial. So is a backup of damaged data, which has all rows that can
 * be read. The call fails if no part remains. If the target is full, it deletes the chunks that no
 * backup needs. */
struct base_status bak_create(struct bak_store *store, const struct bak_cell *cell,
                              const struct bak_options *options, struct base_arena *arena,
                              const char **name) CH_WAITS BASE_MUST_CHECK;

/* A timestamp as "2026-12-24T18:30:00Z", with microseconds if it has any; in `arena`. */
const char *bak_time_text(struct base_arena *arena, uint64_t us);
/* Checks that the state of `database` at the timestamp `at` is its state at that time of the wall
 * clock. FAILED_PRECONDITION: its timestamps are so far ahead that it is not; `force` accepts that.
 * INVALID_ARGUMENT: `at` is in the future. *ahead_us: how far its timestamps are ahead, or 0. */
struct base_status bak_time_check(struct ch_env *env, const struct bak_cell *cell,
                                  const char *database, uint64_t at, bool force,
                                  uint64_t *ahead_us) CH_WAITS BASE_MUST_CHECK;

/* Whether this is the name of a partial backup. */
bool bak_is_partial(const char *name);
/* FAILED_PRECONDITION: the backup is partial. The text says what it lacks, and why. */
struct base_status bak_check_complete(struct bak_store *store,
                                      const char *name) CH_WAITS BASE_MUST_CHECK;

/* The names of all backups, oldest first. */
struct base_status bak_list(struct bak_store *store, struct base_arena *arena, char ***names,
                            size_t *count) CH_WAITS BASE_MUST_CHECK;
struct base_status bak_manifest_read(struct bak_store *store, const char *name,
                                     struct base_arena *arena,
                                     bak_manifest **manifest) CH_WAITS BASE_MUST_CHECK;
/* FAILED_PRECONDITION: the backup is of a feature level that this program does not know. */
struct base_status bak_level_check(const bak_manifest *manifest) BASE_MUST_CHECK;

/* Whether damage has cost the backup rows of this database or table; NULL: of any. */
bool bak_is_damaged(const bak_manifest *manifest, const char *part);
/* Chooses the backup to restore one part from. That is *name, unless damage has cost it some or all
 * of the part. Then *name becomes the newest backup with a sound copy, if there is one. */
struct base_status bak_prefer_sound(struct bak_store *store, const char *part,
                                    struct base_arena *arena,
                                    const char **name) CH_WAITS BASE_MUST_CHECK;

/* Reads a whole backup. DATA_LOSS names the first chunk that is damaged or missing. */
struct base_status bak_verify(struct bak_store *store, const char *name,
                              const struct bak_options *options) CH_WAITS BASE_MUST_CHECK;

struct bak_restore {
    struct bak_options options;
    const char *as; /* another name, for the one part that `options` name; else NULL */
    /* Goes on with the same restore, and fences its earlier runs. It leaves the parts alone that
     * are there without its mark. FAILED_PRECONDITION: all are. */
    bool resume;
    /* With `resume`: the cell does not remember that this restore has begun, as when another zone
     * began it. Then `options` must name one database, whose destination has the mark. */
    bool marked_only;
    /* The one database that is written may have rows. They stay until all new ones replace them in
     * one commit (txlayer/generations.h). Its retention stays too. This cannot be resumed. */
    bool replace;
    /* Called when all parts were found free, before anything is written. May be NULL. */
    struct base_status (*begins)(void *self) CH_WAITS_SLOT;
    void *self;
};
/* Writes a backup's parts into a cell. FAILED_PRECONDITION: one of them is there and not empty,
 * or bak_level_check fails; nothing was written. Until it has succeeded, backups leave them out,
 * the databases refuse clients' writes, and nobody else should write to the tables.
 *
 * A table comes with its authorized views, policies and locality groups. If it keeps its ID, its
 * materialized views come too, and their fills may outlast the call. A whole restore also adds
 * Bigtable's instances, logical views, quotas, prices and usage records. The cell keeps those of
 * these *resources* that it has already, and `options.note` is told of each that differs or is
 * refused. */
struct base_status bak_restore(struct bak_store *store, const struct bak_cell *cell,
                               const char *name,
                               const struct bak_restore *restore) CH_WAITS BASE_MUST_CHECK;

/* Writes `options.database`, as it was at `options.at`, into the same cell under the name `as`.
 * This is bak_create and bak_restore in one step. To resume, give the same time. */
struct base_status bak_clone(struct ch_env *env, const struct bak_cell *cell,
                             const struct bak_restore *restore) CH_WAITS BASE_MUST_CHECK;

/* Gives up the unfinished restore or clone into the part that `options` name. What was written
 * stays, and backups include it from now on. NOT_FOUND: none is unfinished. */
struct base_status bak_abandon(struct ch_env *env, const struct bak_cell *cell,
                               const struct bak_options *options) CH_WAITS BASE_MUST_CHECK;

/* Deletes a backup, and all chunks that no backup needs. While another backup is being made, chunks
 * stay: *kept is true, and the next call removes them. It deletes nothing from a target
 * that has a backup which fails bak_level_check. */
struct base_status bak_delete(struct bak_store *store, const char *name,
                              bool *kept) CH_WAITS BASE_MUST_CHECK;

#endif
