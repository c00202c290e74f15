/* export_folder.h: writes an export: a folder of files as the public Datastore writes them.
 *
 *   NAME.overall_export_metadata
 *   all_namespaces/all_kinds/all_namespaces_all_kinds.export_metadata
 *   all_namespaces/all_kinds/output-0, output-1 …
 *
 * An export of chosen namespaces or kinds has a part for each pair of them, such as
 * namespace_N/kind_K. The output files hold the entities (record_log.h, entity_proto.h). The
 * metadata of a part with one kind describe its properties (kind_schema.h).
 *
 * Invariants
 * 1. A file that has its name is whole and on stable storage. In a directory it is first written
 *    under a name that belongs to the attempt, and ends with ".unfinished".
 * 2. An empty file whose name has the export's id and ends with ".unfinished" is the mark. It is
 *    made first and removed last. While it is there, the export is under way or was interrupted. A
 *    second export into the same folder is refused.
 * 3. The same entities in the same order make the same output files. So an earlier attempt that
 *    still runs replaces such a file only by an equal one. */
#ifndef QUERYAPI_EXPORT_FOLDER_H
#define QUERYAPI_EXPORT_FOLDER_H

#include "kind_schema.h"
#include "queryapi/transfer.h"

/* The size after which the next file begins. A file for a bucket is in memory until it is whole. */
enum { QRY_EXPORT_FILE_BYTES = 256 << 20, QRY_EXPORT_OBJECT_BYTES = 8 << 20 };

struct qry_export_part {
    struct qry_export_part *next;
    const char *folder, *name; /* "all_namespaces/all_kinds", "all_namespaces_all_kinds" */
    size_t files;              /* that are whole */
    uint64_t entities, bytes;
    struct qry_kind_schema *schema; /* NULL: the part has all kinds */
    size_t unread;                  /* so many first files are not in the schema yet */
};

/* What stays the same in all attempts at an export. */
struct qry_export_plan {
    uint64_t id, file_bytes;
    int64_t begun_us;
};

struct qry_export {
    struct ch_objects volume;
    struct base_arena arena;
    const char *folder, *name;
    struct qry_export_plan plan;
    uint32_t attempt;
    uint64_t entities, bytes;      /* so far */
    struct qry_export_part *parts; /* newest first */
    struct ch_object file;         /* under way */
    uint64_t size;                 /* of that file */
};

/* Begins an export. ALREADY_EXISTS: the folder has files. After a success, end it by _finish,
 * _abandon or _close. */
struct base_status qry_export_open(struct qry_export *export, struct ch_objects volume,
                                   const char *folder, const char *name) CH_WAITS BASE_MUST_CHECK;
/* Begins a further attempt, whose number is greater than all before. The caller then repeats the
 * calls of _part, each followed by _skip. NOT_FOUND: the export is not in this folder. `all_put`:
 * the last attempt may have finished it. End it as above, also after a failure. */
struct base_status qry_export_reopen(struct qry_export *export, struct ch_objects volume,
                                     const char *folder, const char *name,
                                     struct qry_export_plan plan, uint32_t attempt,
                                     bool all_put) CH_WAITS BASE_MUST_CHECK;
/* The current part has so many whole files already. */
void qry_export_skip(struct qry_export *export, size_t files, uint64_t entities, uint64_t bytes);
/* Whether all entities so far are in whole files, so that another attempt could go on from here. */
static inline bool qry_export_is_stored(const struct qry_export *export)
{
    return export->size == 0;
}
/* Begins the next part. NULL stands for all namespaces, or all kinds. */
struct base_status qry_export_part(struct qry_export *export, const struct base_bytes *name_space,
                                   const struct base_bytes *kind) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_export_put(struct qry_export *export,
                                  const qry_entity *entity) CH_WAITS BASE_MUST_CHECK;
/* Ends the output file under way, if there is one. */
struct base_status qry_export_cut(struct qry_export *export) CH_WAITS BASE_MUST_CHECK;
/* Adds a file of an earlier attempt to its part's schema. *found false: none is left. */
struct base_status qry_export_reread(struct qry_export *export,
                                     bool *found) CH_WAITS BASE_MUST_CHECK;
/* The export is whole and on stable storage. After a failure, abandon it. */
struct base_status qry_export_finish(struct qry_export *export) CH_WAITS BASE_MUST_CHECK;
/* Removes the files, as far as that is possible. */
void qry_export_abandon(struct qry_export *export) CH_WAITS;
/* Leaves the files to another attempt. */
void qry_export_close(struct qry_export *export) CH_WAITS;

/* Begins the next part of an exporter's files (exporter.c). */
struct base_status qry_exporter_part(struct qry_exporter *exporter) CH_WAITS BASE_MUST_CHECK;
/* qry_export_finish for an export that may have had earlier attempts. */
struct base_status qry_exporter_finish(struct qry_exporter *exporter) CH_WAITS BASE_MUST_CHECK;

#endif
