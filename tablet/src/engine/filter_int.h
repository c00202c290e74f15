/* filter_int.h: the compiled tree, shared by filter_compile.c (checks, builds), filter.c (runs)
 * and filter_seek.c (says what to skip). */
#ifndef TAB_FILTER_INT_H
#define TAB_FILTER_INT_H

#include "filter.h"
#include "sstable/sstable_bridge.h"

enum tab_node_kind {
    NODE_PASS,
    NODE_BLOCK,
    NODE_SINK,
    NODE_ROW_REGEX,
    NODE_ROW_SAMPLE,
    NODE_FAMILY_REGEX,
    NODE_QUALIFIER_REGEX,
    NODE_VALUE_REGEX,
    NODE_COLUMN_RANGE,
    /* It stands for an interleave of column ranges that do not overlap, which are its branches, in
     * ascending order. Behind a cell it also passes a copy without the value, for the row's first
     * `count` cells. SQL learns from such a copy that a row exists. */
    NODE_COLUMN_LIST,
    NODE_VALUE_RANGE,
    NODE_VALUE_BITMASK,
    NODE_TIME_RANGE,
    NODE_ROW_OFFSET,
    NODE_ROW_LIMIT,
    NODE_COLUMN_LIMIT,
    NODE_STRIP,
    NODE_LABEL,
    NODE_INTERLEAVE,
    NODE_CONDITION,
    NODE_FORK_END,
    NODE_PREDICATE_END,
};

struct tab_bound {
    struct base_bytes value;
    bool set, open;
};

struct tab_held { /* a cell that a condition holds back */
    struct tab_held *next;
    struct tab_out_cell cell;
};

/* A chain is a list of nodes, linked by `next`. What leaves its last node goes to the output. A
 * branch of an interleave or condition ends in a FORK_END, which goes on after the fork. */
struct tab_node {
    enum tab_node_kind kind;
    struct tab_node *next;
    /* parameters */
    struct tab_bridge_regex *regex; /* NULL: it is plain `text` */
    struct base_bytes text;         /* pattern, label, mask, or family of a column range */
    bool is_prefix;                 /* Any bytes may follow the plain text. */
    struct tab_bound low, high;     /* of a range, or of all that the plain text matches */
    int64_t start, end;             /* times; end 0: none */
    int64_t count;                  /* of cells, or of the regex's instructions */
    double probability;
    /* This column limit is the hint's `column_cells`. */
    bool is_in_hint;
    /* All output passes this column list, in order. So nothing passes behind its last range. */
    bool ends_rows;
    struct tab_node **branches; /* interleave: all; condition: predicate, true, false (or NULL) */
    size_t branch_count;
    struct tab_node *fork;  /* of a FORK_END */
    struct tab_span *spans; /* that hold the regex's matches; NULL: not found yet */
    size_t span_count, misses;
    /* state of the row under evaluation */
    int64_t seen;
    struct base_buf column; /* of a column limit: the column being counted */
    bool matched, row_passes;
    bool decided; /* of a condition: an earlier pass over the row has set `matched` */
    struct tab_cell_position need;
    struct tab_held *held, **held_end;
    struct tab_node *all_next, *all_prev; /* all nodes, in the order in which cells reach them */
};

struct tab_filter {
    struct tab_node *first; /* NULL: pass everything */
    struct tab_node *all, *last;
    struct base_arena *arena;
    const tab_subset *subset;
    size_t conditions;
    bool reorders;    /* other cells could overtake those that a condition holds back */
    bool found_spans; /* for this seek hint; that takes long, so other nodes wait for the next */
    bool has_output;  /* in this row */
    bool lacks_value; /* the last cell came without its value, so the passes must begin */
    bool has_passes;  /* this row's conditions are decided by passes of their own */
    /* The last cell lay behind all ranges of a column list that ends rows. */
    bool is_behind_list;
    /* The reader applies the hint's column limit, so that node need not count the cells again. */
    bool reader_limits_columns;
    struct tab_node *deciding; /* the end of the predicate that this pass is for; NULL: none */
    struct base_arena row_arena;
    size_t held_bytes, held_cells;
    struct tab_claim *claim;
    int64_t claimed, copied;    /* bytes: the row's most so far; put out beyond the cell pushed */
    struct base_status refusal; /* of the claim, until it is returned */
    int64_t node_count, forks, steps_left, bytes_left, effort;
    const char *failure; /* of this row; NULL: none */
    tab_out_fn *out;
    void *self;
    struct tab_read_hint hint;
    uint32_t shortcuts; /* those of enum tab_shortcut that it has taken; the reader reports them */
};

/* Whether the row may still be read again, to decide its conditions by passes. */
static inline bool tab__may_begin_passes(const struct tab_filter *filter)
{
    return filter->conditions > 0 && filter->conditions <= TAB_CONDITION_PASSES_MAX &&
           !filter->has_passes && !filter->has_output;
}
/* The first range of a column list that does not end before the column. `branch_count`: none. */
size_t tab__find_range(const struct tab_node *list, struct base_bytes family,
                       struct base_bytes qualifier);
/* Whether a column limit is counting that column. */
bool tab__is_counted(const struct tab_node *node, struct base_bytes family,
                     struct base_bytes qualifier);
/* The functions of a filter's hint. */
struct tab_cell_position tab__filter_need(void *self, struct tab_cell_position from);
bool tab__filter_needs_value(void *self, struct tab_cell_position cell);

#endif
