/* merge.h: makes one page of a scan from two sources: memory (rows.h) and a page of the data table
 * at the same timestamp. If both know a key, memory wins, deletes included. Pure: no waits. */
#ifndef TXLAYER_MERGE_H
#define TXLAYER_MERGE_H

#include "keys.h"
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
    /* Not 0: memory is reserved for only so many bytes. */
    size_t small_bytes;
    /* A row did not fit into those, and was left out. So the page is of no use. */
    bool too_large;
};
bool txn__page_full(const struct txn__page *page);
/* Appends each row's le64 timestamp, and its key and value with their lengths. */
void txn__page_pack(const struct txn__page *page, struct base_buf *out);
/* Takes one such row, which borrows the bytes. False: there is none. */
bool txn__page_take_row(struct base_bytes *in, struct txn__page_row *row);

/* A part of a scan's range: [from, to) when ascending. Descending, it begins below `from` and ends
 * at `to`, inclusive. `table` holds all the table's rows of the part, in the scan's order. */
struct txn__part {
    bool descending;
    struct base_bytes from, to;
    uint64_t timestamp;
    const struct txn__table_row *table;
    size_t count, looks_max;
    struct txn__rows *memory; /* may be NULL */
    /* Rows that the table may lack, in any order. Of these and the table's, each key's newest
     * version counts. Rows beyond the part are left out. */
    struct txn__table_row *recent;
    size_t recent_count;
    /* Results: in `arena`, or borrowed from the table and memory until those change. */
    struct base_arena *arena;
    struct base_bytes reached; /* `to`, or less after looks_max rows or when the page is full */
    size_t looks, dead_first;  /* rows up to there, and tombstones before the first live one */
};
/* Adds the part's live rows to the page, in order, until it is full. */
void txn__merge(struct txn__part *part, struct txn__page *page);

#endif
