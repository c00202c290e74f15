/* record_log.h: files of records in the format of LevelDB's log, as exports have them. Pure.
 *
 * A file is a row of blocks of 32 KiB. A record lies in one part or in several: the first, some in
 * the middle, the last. No part crosses the end of a block, and where less than a part's head is
 * left there are zeros. A part is
 *
 *   4 bytes  CRC-32C of what follows the length, masked
 *   2 bytes  length of the data
 *   1 byte   1: a whole record, 2: its first part, 3: one in the middle, 4: the last
 *   data
 *
 * with numbers in little-endian order. */
#ifndef QUERYAPI_RECORD_LOG_H
#define QUERYAPI_RECORD_LOG_H

#include "base/codec.h"

enum {
    QRY_LOG_BLOCK = 32 << 10,
    QRY_LOG_HEAD = 7,
    QRY_LOG_RECORD_MAX = 16 << 20 /* that a reader accepts */
};

/* Appends a record. *offset is how much of the file comes before; it grows by what was appended. */
void qry_log_put(struct base_buf *out, uint64_t *offset, struct base_bytes record);

/* Reads a file piece by piece. A zeroed struct is a reader at the file's beginning. */
struct qry_log_reader {
    struct base_bytes in; /* given and not yet read; borrowed */
    uint64_t offset;      /* of `in` in the file */
    struct base_buf parts;
    bool inside; /* a record that has begun */
};
/* Gives the reader the next bytes, once it has found no more records in the last ones: whole
 * blocks, unless the file ends with them. */
void qry_log_give(struct qry_log_reader *reader, struct base_bytes bytes);
/* Finds the next record; it is valid until the next call. *found false: give more. DATA_LOSS names
 * the damaged place. */
struct base_status qry_log_next(struct qry_log_reader *reader, bool *found,
                                struct base_bytes *record) BASE_MUST_CHECK;
/* For the end of the file: DATA_LOSS when it lies within a record. */
struct base_status qry_log_end(const struct qry_log_reader *reader) BASE_MUST_CHECK;
void qry_log_reader_free(struct qry_log_reader *reader);

#endif
