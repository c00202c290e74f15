/* queryapi/project.h: keeps the history of a deleted project from the next owner of its name.
 *
 * A project is only a name, and three things outlive its deletion: the old versions of its
 * databases, the files of its exports, and its operations. Operators need the first two, and the
 * files may lie on machines that are down. So they stay where they are, and one row records when
 * the project was last deleted. The API clones nothing from before that time, and the time is part
 * of the name of the directory that gs:// means. The operations are deleted.
 *
 * The row is in the txlayer, so all zones have it. It never expires, and backups contain it. */
#ifndef QUERYAPI_PROJECT_H
#define QUERYAPI_PROJECT_H

#include "queryapi/operations.h"

/* A project for the length of one step. All is borrowed, and results lie in `arena`. */
struct qry_project {
    struct qry_cluster cluster;
    struct base_bytes name;
    ch_time deadline;
    struct base_arena *arena;
};

/* The timestamp of the project's last deletion; 0: it was never deleted. */
struct base_status qry_project_deleted_at(struct qry_project project,
                                          uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* The name of the project's directory among the exports of a secured cluster. */
struct base_status qry_project_directory(struct qry_project project,
                                         const char **name) CH_WAITS BASE_MUST_CHECK;

/* ---- deleting ---- */

/* Whether the project has had a database since its last deletion, or has an operation. */
struct base_status qry_project_has_history(struct qry_project project,
                                           bool *has) CH_WAITS BASE_MUST_CHECK;
/* Records the deletion, and deletes the operations that have ended. Call it after the databases are
 * deleted, and only from feature level 8 on, because older queryservers ignore the record. It can
 * be repeated, and full disks take it. */
struct base_status qry_project_close_history(struct qry_project project) CH_WAITS BASE_MUST_CHECK;

/* ---- backups ---- */

struct qry_deleted_project {
    struct base_bytes name;
    uint64_t deleted_at;
};
/* Lists all projects that were ever deleted, in `arena`. */
struct base_status qry_deleted_projects_list(struct qry_cluster cluster, ch_time deadline,
                                             struct base_arena *arena,
                                             struct qry_deleted_project **projects,
                                             size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Records a deletion, unless the cluster knows of a later one. */
struct base_status qry_project_record_deletion(struct qry_project project,
                                               uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;

#endif
