/* request.h: builds the few google.bigtable.v2 messages that this layer uses, in an arena. Bytes
 * are borrowed. */
#ifndef TXLAYER_REQUEST_H
#define TXLAYER_REQUEST_H

#include "chassis/proto.h"
#include "google/bigtable/v2/bigtable.pb-c.h"

#define TXN__FAMILY "d" /* the only one */

typedef Google__Bigtable__V2__RowFilter txn__filter;

Google__Bigtable__V2__Mutation *txn__set_cell(struct base_arena *arena, struct base_bytes qualifier,
                                              int64_t timestamp, struct base_bytes value);
/* Versions with timestamps in [0, end). */
Google__Bigtable__V2__Mutation *txn__delete_versions(struct base_arena *arena,
                                                     struct base_bytes qualifier, int64_t end);
/* Filters. */
txn__filter *txn__filter_before(struct base_arena *arena, int64_t end); /* timestamps < end */
txn__filter *txn__filter_newest(struct base_arena *arena, int32_t versions);
txn__filter *txn__filter_strip(struct base_arena *arena);
/* Cells whose value is exactly `value`. */
txn__filter *txn__filter_value(struct base_arena *arena, struct base_bytes value);
/* Cells whose value is from `first` to `last`. */
txn__filter *txn__filter_values(struct base_arena *arena, struct base_bytes first,
                                struct base_bytes last);
/* The first cell of each row. */
txn__filter *txn__filter_first(struct base_arena *arena);
/* Cells that any of the filters lets through, once for each that does. */
txn__filter *txn__filter_interleave(struct base_arena *arena, txn__filter **filters, size_t count);
txn__filter *txn__filter_chain(struct base_arena *arena, txn__filter **filters, size_t count);

Google__Bigtable__V2__ReadRowsRequest *txn__read_request(struct base_arena *arena,
                                                         struct base_bytes table);
/* Adds the rows [start, end). An empty end means no end. */
void txn__read_range(struct base_arena *arena, Google__Bigtable__V2__ReadRowsRequest *request,
                     struct base_bytes start, struct base_bytes end);

/* MutateRows, one row at a time. */
struct txn__mutate {
    struct base_arena *arena;
    Google__Bigtable__V2__MutateRowsRequest *request;
    size_t cap;
};
void txn__mutate_init(struct txn__mutate *mutate, struct base_arena *arena, struct base_bytes table,
                      size_t cap);
void txn__mutate_add(struct txn__mutate *mutate, struct base_bytes row,
                     Google__Bigtable__V2__Mutation *mutation);

#endif
