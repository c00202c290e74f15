/* model.h: a naive model of one table. A row is a sorted array of its cells. A write changes the
 * array at once, and garbage goes at once. A filter makes a list from a list. Of the layer's code
 * it uses only the encoding of sketches, which has a test of its own. */
#ifndef TESTS_TABLET_DATA_MODEL_H
#define TESTS_TABLET_DATA_MODEL_H

#include "ask.h"

/* On the real blockstore the table is large enough for files of many blocks. */
#ifndef ON_BLOCKSTORE
#define ON_BLOCKSTORE 0
#endif

enum { ROWS = ON_BLOCKSTORE ? 243 : 9, FAMILIES = 4, QUALIFIERS = 6, CELLS_MAX = 256 };
#define HOUR_US 3600000000LL
extern const char *const model_keys[ROWS];

struct model_family { /* named "a", "b", … */
    enum { ABSENT, PLAIN, SUM, MINIMUM, MAXIMUM, DISTINCT } kind;
    int versions;   /* 0: all */
    int64_t age_us; /* 0: any */
    bool both;      /* the two rules are an intersection */
};

struct model_view {
    bool exists;
    const char *prefixes[2];
    enum { NO_COLUMN, COLUMN_P, PREFIX_P, ANY_COLUMN } columns[FAMILIES];
};

struct model_cell {
    struct tab_cell is;
    uint32_t members, adds; /* of DISTINCT: a bit for each number, and how many were added */
};

struct model_row {
    struct model_cell cells[CELLS_MAX];
    size_t count;
};

/* Cells point into requests, so those must be in `arena` too. */
struct model {
    struct base_arena arena;
    bool micros;
    bool has_fields; /* its row key schema has the texts k and n, with a colon between them */
    struct model_family families[FAMILIES];
    struct model_view view;
    struct model_row rows[ROWS];
};

/* Drops garbage, and cells of absent families. Returns how many. */
size_t model_collect(const struct model *model, struct model_row *row, int64_t now_us);
/* Applies a MutateRowRequest, CheckAndMutateRowRequest or ReadModifyWriteRowRequest to `row`,
 * which is useless after a failure. */
enum base_code model_write(struct model *model, const void *request, int64_t now_us,
                           struct model_row *row, bool *matched);
/* As ask_show gives them. */
const char *model_show(struct model *model, const char *key, const struct model_row *row);
/* Leaves out each row i with left_out[i], unless that is NULL. */
const char *model_read(const struct model *model,
                       const Google__Bigtable__V2__ReadRowsRequest *request, const bool *left_out,
                       struct base_arena *arena);

#endif
