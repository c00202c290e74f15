/* record_file.h: writes a new file of records (log_format.h), which tab_log_read can read. */
#ifndef TAB_RECORD_FILE_H
#define TAB_RECORD_FILE_H

#include "log_format.h"

struct tab_record_file {
    struct ch_env *env;
    struct blk_client *blk;
    const char *path;
    ch_time deadline; /* the owner may move it */
    /* private, and zero at first */
    struct blk_writer *writer;
    struct tab_outbox *outbox;
    uint64_t length, batches;
};

/* The first record creates the file. */
struct base_status tab_record_file_add(struct tab_record_file *file,
                                       const struct tab_record *record) CH_WAITS BASE_MUST_CHECK;
/* Seals the file if `status` is OK, and else returns `status`. It frees the memory in any case. */
struct base_status tab_record_file_end(struct tab_record_file *file,
                                       struct base_status status) CH_WAITS BASE_MUST_CHECK;

#endif
