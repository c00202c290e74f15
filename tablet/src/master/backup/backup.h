/* backup.h: backups of tables, by linking their files (ADR 0025).
 *
 * A backup is a record in METADATA, and a directory in blockstore. That holds second names of the
 * table's files, and a manifest that says which rows each file is for. A request only writes a
 * record. One fiber of the leading master, the worker, does what the records ask for.
 *
 * Invariants:
 * 1. A record names a directory before anything is put there. Each attempt takes a new directory.
 * 2. A backup is READY only after its manifest is sealed. Then only a recovery changes its
 * directory.
 * 3. A directory is deleted when no record names it: as its own, or as the source of a copy or a
 *    restore. That one rule cleans up after deletion, expiry and every crash.
 * 4. A restored tablet serves only under names of its own for its files.
 * 5. An unfinished table (tablet/mark.h) gets no backup. Its deletion's copy keeps the mark. */
#ifndef TAB_BACKUP_H
#define TAB_BACKUP_H

#include <inttypes.h>

#include "master/admin/master_resource.h"

#define TAB_BACKUP_ROOT "/tablet/backup/"
#define TAB_BACKUP_DIRECTORY TAB_BACKUP_ROOT "%016" PRIx64 "/"
#define TAB_BACKUP_READY GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__STATE__READY
#define TAB_ADMIN_NEW(admin, Type, type)                            \
    CH_MESSAGE((admin)->arena, Google__Bigtable__Admin__V2__##Type, \
               google__bigtable__admin__v2__##type)

typedef Strata__Tablet__V1__BackupMeta tab_backup;
extern const struct tab_resource_kind tab_backups, tab_deleted_tables;

/* ---- for the rest of the master ---- */
void tab_register_backups(struct tab_master *master);
void tab_backup_worker_new(struct tab_master *master);
void tab_backup_worker_fiber(void *master);
void tab_backup_worker_free(struct tab_master *master);
/* Before a deletion. FAILED_PRECONDITION: the instance or cluster has a backup, or one is being
 * made of the table. Automated backups of the last hour are deleted instead. */
struct base_status tab_backups_make_way(struct tab_admin *admin,
                                        struct base_bytes name) CH_WAITS BASE_MUST_CHECK;
/* GetOperation. Leaves *reply alone if the name is not that of a backup's or a restore's. */
struct base_status tab_backup_get_operation(struct tab_admin *admin, struct base_bytes name,
                                            void **reply) CH_WAITS BASE_MUST_CHECK;

/* ---- requests.c ---- */
/* Fills in a new backup's record, but for its table and expiry. */
struct base_status tab_backup_plan(struct tab_admin *admin, ProtobufCBinaryData cluster,
                                   ProtobufCBinaryData id,
                                   tab_backup *backup) CH_WAITS BASE_MUST_CHECK;
/* Writes that record. *reply is the operation. RESOURCE_EXHAUSTED: the project has no room. */
struct base_status tab_backup_begin(struct tab_admin *admin, tab_backup *backup,
                                    struct base_bytes table, void **reply) CH_WAITS BASE_MUST_CHECK;
/* Creates `table` with the rows of a backup. `table->restore` must be set, and gets its source. */
struct base_status tab_backup_restore(struct tab_admin *admin, const tab_backup *backup,
                                      Strata__Tablet__V1__TableMeta *table,
                                      void **reply) CH_WAITS BASE_MUST_CHECK;

/* ---- deleted.c: the kept copies of deleted tables, which deletion.h makes ---- */
tab_admin_fn tab_undelete_table CH_WAITS;
void tab_register_deleted(struct tab_master *master);
bool tab_disks_are_full(struct tab_admin *admin) CH_WAITS;
/* Of the records below `prefix`, deletes those that have expired or exceed their project's limits,
 * and returns the others. No request may change a record meanwhile. */
struct base_status tab_expire_deleted(struct tab_admin *admin, const char *prefix,
                                      struct tab_resource **kept,
                                      size_t *count) CH_WAITS BASE_MUST_CHECK;

/* ---- automated.c ---- */
/* NULL, an empty policy or a disabled one turns automated backups off. A policy that `was_stored`
 * may have any keep_hot_duration, because releases up to 1.5.0 did not check it. */
struct base_status tab_set_backup_policy(
    struct ch_env *env, Strata__Tablet__V1__TableMeta *table,
    Google__Bigtable__Admin__V2__Table__AutomatedBackupPolicy *policy,
    bool was_stored) BASE_MUST_CHECK;
/* When the table's next automated backup is due. INT64_MAX: none is. */
int64_t tab_backup_due_us(const Strata__Tablet__V1__TableMeta *table);
/* Begins that backup if it is still due. No request may change a record meanwhile. */
struct base_status tab_backup_begin_due(struct tab_admin *admin,
                                        struct base_bytes table) CH_WAITS BASE_MUST_CHECK;
/* Whether the backup is automated, and older than damage of its table that nobody has accepted. It
 * may have the only copy of the lost rows, so it does not expire. */
struct base_status tab_backup_is_held(struct tab_admin *admin, const tab_backup *backup,
                                      bool *held) CH_WAITS BASE_MUST_CHECK;

/* ---- worker.c ---- */
void tab_backup_worker_wake(struct tab_master *master);
/* Waits until the worker has done all that it was woken for, or until the deadline. */
void tab_backup_worker_wait(struct tab_master *master, ch_time deadline) CH_WAITS;

/* ---- files.c. Each step has a deadline of its own. ---- */
/* Fills the backup's directory from its source. Sets its size and its number of tablets. No step
 * lasts beyond `until`. DATA_LOSS: a tablet is damaged, so a later attempt would fail too. */
struct base_status tab_backup_fill(struct tab_master *master, tab_backup *backup, ch_time until,
                                   struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_manifest_write(struct tab_master *master, const char *path,
                                      Strata__Tablet__V1__TabletMeta **parts, size_t count,
                                      ch_time until) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_manifest_read(
    struct tab_master *master, const char *path, struct base_arena *arena,
    Strata__Tablet__V1__BackupManifest **manifest) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_backup_manifest(
    struct tab_master *master, uint64_t directory, struct base_arena *arena,
    Strata__Tablet__V1__BackupManifest **manifest) CH_WAITS BASE_MUST_CHECK;
/* Appends the number of each directory, as a uint64_t. */
struct base_status tab_backup_directories(struct tab_master *master,
                                          struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_backup_remove(struct tab_master *master,
                                     uint64_t directory) CH_WAITS BASE_MUST_CHECK;

/* ---- replies.c: what clients see of the records. No waits. ---- */
/* With "/backups/" for "/snapshots/". */
struct base_bytes tab_backup_of_snapshot(struct base_bytes name, struct base_arena *arena);
Google__Bigtable__Admin__V2__Snapshot *tab_snapshot_reply(struct tab_admin *admin,
                                                          const tab_backup *backup);
Google__Bigtable__Admin__V2__BackupInfo *tab_backup_info(struct tab_admin *admin,
                                                         const tab_backup *backup);
Google__Longrunning__Operation *tab_backup_operation(struct tab_admin *admin,
                                                     const tab_backup *backup);
Google__Longrunning__Operation *tab_restore_operation(struct tab_admin *admin,
                                                      const Strata__Tablet__V1__TableMeta *table);

#endif
