/* presplit.h: gives the rows of a large restore or clone tablets of their own (ADR 0056).
 *
 * Those rows arrive in key order, so the files that a tablet flushes need no merge. But a single
 * write to another database in the same tablet makes a file overlap all its neighbours. So when the
 * large commits of a database have long ascended, the applier splits the table before the next rows
 * and at the end of their generation. It needs nothing but the log, so every zone does the same.
 * A split changes no row. So a wrong guess or a failure costs only time. */
#ifndef TXLAYER_PRESPLIT_H
#define TXLAYER_PRESPLIT_H

#include "tables/tables.h"

enum { TXN__ASCENTS = 4 }; /* So many databases are watched at a time. */

/* Large commits of one database, each with greater keys than the one before. */
struct txn__ascent {
    struct base_buf database;
    struct base_buf last_key;
    uint64_t bytes;
    /* The table is yet to be split at this key, unless it is empty. */
    struct base_buf split_key;
};

struct txn__presplit {
    struct txn__ascent ascents[TXN__ASCENTS];
    size_t next;      /* The next new database replaces this ascent. */
    size_t rows_min;  /* A commit with so many rows is large. */
    size_t bytes_min; /* An ascent of so many bytes is long. */
};

void txn__presplit_init(struct txn__presplit *presplit, struct ch_env *env, size_t rows_min);
void txn__presplit_free(struct txn__presplit *presplit);
/* Call it for each commit in the order of the log, before the commit's rows are written. */
void txn__presplit_note(struct txn__presplit *presplit, const struct txn__logged *txn);
/* Makes the splits that are due. Each is tried only once. */
void txn__presplit_run(struct txn__presplit *presplit, struct txn__tables *tables) CH_WAITS;

#endif
