/* tablet/mark.h: a table is *unfinished* while it has a mark, and nothing may copy it as whole.
 *
 * A mark is a node of the name service, at a hash of the table's name. Its text is
 * "WORK into table ID[ from SOURCE] in operation OWNER", of which this layer reads only the ID.
 *
 * 1. The mark is written before the table's record (CreateUnfinishedTable, UndeleteTable). So a
 *    table that was once seen whole stays whole, for as long as it has the same id.
 * 2. A mark does not count for a table with a greater id. It counts for a lesser one, because a
 *    dead master's record may arrive after the next master's mark.
 * 3. A mark has no ID if it was written by a command or for a master of version 1.3.0 or older.
 *    It then counts for any table that CreateTable has made. */
#ifndef TABLET_MARK_H
#define TABLET_MARK_H

#include "chassis/naming.h"
#include "strata/tablet/v1/tablet.pb-c.h"

#define TAB_MARKS "/%s/restores/tables" /* %s is the cell */
/* A restore creates a logical view with this etag. The view may then have a query that an older
 * release accepted, and that is refused for a new view. */
#define TAB_RESTORED_ETAG "restored"

/* All results are in `arena`. */
struct tab_marking {
    struct ch_env *env;
    struct ch_naming *naming;
    const char *cell;
    ch_time deadline;
    struct base_arena *arena;
};

struct tab_mark {
    uint64_t table;   /* its id; 0: there is no such table */
    const char *text; /* with that id. Empty: no mark counts for the table. */
    uint64_t version; /* of the node, even if it does not count; 0: there is none */
};

struct base_status tab_mark_read(struct tab_marking m, struct base_bytes table,
                                 struct tab_mark *mark) CH_WAITS BASE_MUST_CHECK;
/* A NULL `text` deletes the mark. UNAVAILABLE: the node's version is not `version`, or the outcome
 * is unknown. Read the mark again in both cases. */
struct base_status tab_mark_write(struct tab_marking m, struct base_bytes table, const char *text,
                                  uint64_t version) CH_WAITS BASE_MUST_CHECK;
/* The text with this id, in place of any other. */
const char *tab_mark_for(struct base_arena *arena, const char *text, uint64_t table);

/* Fills in one mark for each of these records, with one call. */
struct base_status tab_marks_of(struct tab_marking m, Strata__Tablet__V1__TableMeta *const *tables,
                                size_t count, struct tab_mark *marks) CH_WAITS BASE_MUST_CHECK;

#endif
