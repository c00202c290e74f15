/* model.h: a naive model of one table. A row is a sorted array of its cells. A write changes the
 * array at once, and garbage moves to a list of hidden cells at once. A filter makes a list from a
 * list. Of the layer's code it uses only the encoding of sketches, which has a test of its own. */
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

/* A cell that a garbage rule hides, with a value that it may have if it reappears. A plain cell has
 * only its last value. An aggregate may have been collected before any addition that found it
 * hidden, so each such addition begins one more value. Copies of a row share the list, so a node
 * never changes. */
struct model_hidden {
    struct model_cell cell;
    const struct model_hidden *next;
};

struct model_row {
    struct model_cell cells[CELLS_MAX];
    size_t count;
    const struct model_hidden *hidden;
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

/* Hides garbage, and drops the cells of absent families. Returns how many cells have left. */
size_t model_collect(struct model *model, struct model_row *row, int64_t now_us);
/* Lets the cell reappear in the row with this value. */
void model_hide(struct model *model, struct model_row *row, struct model_cell cell);
bool model_same_column(const struct tab_cell *a, const struct tab_cell *b);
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
