/* checker.h: compares the index rows of a database with its entities, and repairs them.
 *
 * Invariants
 * 1. All findings are of one snapshot, and of the index definitions in that snapshot. So writes,
 *    builds and replacements that run meanwhile cause none.
 * 2. A repair is a transaction that reads the entity and the definitions again, and gives an index
 *    row the state that they demand then. It never writes an entity.
 * 3. Memory holds a page of rows, a batch of findings and a fixed number of checksums.
 *
 * No id needs a repair, because the ids of entities are random. The rows of an index without a
 * definition count as stray. */
#ifndef QUERYAPI_CHECKER_H
#define QUERYAPI_CHECKER_H

#include "queryapi/run.h"

enum qry_flaw {
    QRY_FLAW_ENTITY,  /* an entity does not decode; no repair changes it or its index rows */
    QRY_FLAW_MISSING, /* an entity lacks an index row */
    QRY_FLAW_WRONG,   /* an index row has another value than its entity gives it */
    QRY_FLAW_STRAY,   /* an index row has no matching entity */
    QRY_FLAWS
};
struct qry_finding {
    enum qry_flaw flaw;
    struct base_bytes row; /* its key in the txlayer */
    const char *text;      /* qry_row_describe of that key */
    bool repaired;         /* the row is right now */
};
struct qry_check_totals {
    uint64_t timestamp; /* of the snapshot */
    uint64_t entities, index_rows;
    uint64_t found[QRY_FLAWS], repaired;
    uint64_t left;           /* found and not repaired */
    bool restoring, deleted; /* why the database was not checked */
};
struct qry_check {
    struct qry_run
        *run; /* which counts rows. A database with findings is read up to three times. */
    const char *database; /* "project/database" */
    bool repair;
    /* May be NULL. What it gets is valid until it returns. */
    void (*found)(void *self, const struct qry_finding *finding);
    void *self;
    /* NULL, or the mark of the caller's own unfinished fill. NOT_FOUND: it is fenced. */
    const char *mark;
};
/* Findings are no failure. After a failure, *totals has what was found until then. */
struct base_status qry_check_database(const struct qry_check *check,
                                      struct qry_check_totals *totals) CH_WAITS BASE_MUST_CHECK;

/* Says what a row key stands for, as in "the index row of property size of entity City/5". The key
 * may be any bytes. The text has users' bytes, unescaped. `definitions` may be NULL. */
struct qry_definitions;
const char *qry_row_describe(struct base_arena *arena, const struct qry_definitions *definitions,
                             struct base_bytes row);

#endif
