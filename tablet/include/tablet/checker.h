/* tablet/checker.h: reads all rows of a cell's tables, and names the key ranges that cannot be
 * read.
 *
 * It reads tablet by tablet, so one that fails does not hide the next. Tables that are being
 * created, restored or deleted cause no finding. The ranges of a table come in key order.
 * The tables of materialized views are read too, but only for `unreadable`, and are not counted. */
#ifndef TABLET_CHECKER_H
#define TABLET_CHECKER_H

#include "tablet/tablet.h"

struct tab_check {
    struct ch_env *env;
    struct ch_naming *naming;
    const char *cell;
    const char *prefix;           /* of the tables' full names; "": all */
    const char *except;           /* the name of a table to leave out, or NULL */
    struct base_bytes start, end; /* of the rows to read in each; an empty end is open */
    /* Each may be NULL. What they get is valid until they return. */
    void (*row)(void *self, struct base_bytes table, struct base_bytes key);
    void (*unreadable)(void *self, struct base_bytes table, struct base_bytes start,
                       struct base_bytes end, const char *reason);
    void *self;
    bool exact; /* `prefix` is the whole name of one table */
    void (*table)(void *self, struct base_bytes table); /* before its first read; may be NULL */
};
/* Adds the number of tables that it read to *tables. It fails if they cannot be listed. */
struct base_status tab_check_tables(const struct tab_check *check,
                                    uint64_t *tables) CH_WAITS BASE_MUST_CHECK;

#endif
