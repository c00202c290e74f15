/* import_files.h: reads an export's files, of this service or of the public one. */
#ifndef QUERYAPI_IMPORT_FILES_H
#define QUERYAPI_IMPORT_FILES_H

#include "queryapi/transfer.h"
#include "record_log.h"

/* The files in a folder and in those below it, sorted; in `arena`. Those of an export that lies
 * inside another one are left out. */
struct base_status qry_files_below(struct ch_objects volume, const char *folder,
                                   struct base_arena *arena, struct ch_s3_object **files,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;

/* Reads one of them. Set the store and the path of `file`, and zero the rest. */
struct qry_import {
    struct ch_object file;
    struct qry_log_reader log;
};
/* The next entity, in `arena`; NULL: that was the last. Errors name the file and the place. */
struct base_status qry_import_next(struct qry_import *import, struct base_arena *arena,
                                   qry_entity **entity) CH_WAITS BASE_MUST_CHECK;
void qry_import_close(struct qry_import *import) CH_WAITS;

#endif
