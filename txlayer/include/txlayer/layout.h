/* txlayer/layout.h: which rows of the data table hold which keys of a database. With it, a reader
 * can tell what a damaged range of that table has cost. All functions are pure. */
#ifndef TXLAYER_LAYOUT_H
#define TXLAYER_LAYOUT_H

#include "txlayer/txlayer.h"

#define TXN_DATA_TABLE_ID "txdata"

/* Borrowed from `row`. NULL: the row belongs to no database. */
const char *txn_database_of_row(struct base_bytes row);
/* The rows of all generations of a database, in `arena`. */
struct txn_range txn_rows_of_database(struct base_arena *arena, const char *database);
/* Turns a range of rows into the keys that one generation of a database has there. They borrow from
 * the rows. An empty end is open in both. False: no key lies there. */
bool txn_keys_of_rows(const char *database, uint64_t generation, struct txn_range *range);

#endif
