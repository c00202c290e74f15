/* merge.h: makes one page of a scan from two sources: memory (rows.h) and a page of the data table
 * at the same timestamp. If both know a key, memory wins, deletes included. Pure: no waits. */
#ifndef TXLAYER_MERGE_H
#define TXLAYER_MERGE_H

#include "rows.h"

/* A row of the data table at a timestamp. A delete is a row that is not found. */
struct txn__table_row {
    struct base_bytes key; /* full key */
    struct txn__seen seen;
};

/* The rows for a reply. Their keys lack the database and are copied into the arena. */
struct txn__page_row {
    struct base_bytes key, value;
    uint64_t timestamp;
};
struct txn__page {
    struct base_arena *arena;
    size_t row_max, byte_max; /* full at row_max rows, or when at or over byte_max */
    size_t prefix;            /* leading bytes of full keys to leave out */
    bool keys_only;
    struct txn__page_row *rows;
    size_t count, bytes;
};
bool txn__page_full(const struct txn__page *page);
/* Appends each row's le64 timestamp, and its key and value with their lengths. */
void txn__page_pack(const struct txn__page *page, struct base_buf *out);
/* Takes one such row, which borrows the bytes. False: there is none. */
bool txn__page_take_row(struct base_bytes *in, struct txn__page_row *row);

/* A range without a live row, in which `rows` rows were looked at. */
struct txn__run {
    struct base_bytes low, high;
    size_t rows;
};

/* A part of a scan's range: [from, to) when ascending. Descending, it begins below `from` and ends
 * at `to`, inclusive. `table` holds all the table's rows of the part, in the scan's order. */
struct txn__part {
    bool descending;
    struct base_bytes from, to;
    uint64_t timestamp;
    const struct txn__table_row *table;
    size_t count, looks_max;
    /* Results: in `arena`, or borrowed from the table and memory until those change. */
    struct base_arena *arena;
    struct base_bytes reached; /* how far the merge came: `to`, or less after looks_max rows. Unused
                                  when the page is full */
    struct txn__run *runs;     /* the empty ranges up to there */
    size_t run_count, looks;
};
/* The place just before a key, or just past it, in the scan's direction. It is the key itself or
 * the next possible key, in `arena`. */
struct base_bytes txn__place(struct base_arena *arena, struct base_bytes key, bool descending,
                             bool past);

/* Adds the part's live rows to the page, in order, until it is full. `memory` may be NULL. */
void txn__merge(struct txn__rows *memory, struct txn__part *part, struct txn__page *page);
/* Puts rows that shards have told of among the part's table rows. Of each key the newest version
 * stays. Rows beyond the part are left out. */
void txn__merge_recent(struct txn__part *part, const struct txn__table_row *recent, size_t count);

#endif
