/* filter_int.h: the compiled tree, shared by filter_compile.c (checks, builds) and filter.c
 * (runs). */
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
    struct base_bytes text;         /* literal, label, mask, or family of a column range */
    struct tab_bound low, high;
    int64_t start, end; /* times; end 0: none */
    int64_t count;      /* of cells, or of the regex's instructions */
    double probability;
    struct tab_node **branches; /* interleave: all; condition: predicate, true, false (or NULL) */
    size_t branch_count;
    struct tab_node *fork; /* of a FORK_END */
    /* state of the row under evaluation */
    int64_t seen;
    struct base_buf column; /* of a column limit: the column being counted */
    bool matched, row_passes;
    struct tab_held *held, **held_end;
    struct tab_node *all_next; /* list of all nodes, to reset and free */
};

struct tab_filter {
    struct tab_node *first; /* NULL: pass everything */
    struct tab_node *all;
    struct base_arena row_arena;
    size_t held_bytes;
    struct tab_claim *claim;
    int64_t claimed, copied;    /* bytes: the row's most so far; put out beyond the cell pushed */
    struct base_status refusal; /* of the claim, until it is returned */
    int64_t node_count, forks, steps_left, bytes_left, effort;
    const char *failure; /* of this row; NULL: none */
    tab_out_fn *out;
    void *self;
    struct tab_read_hint hint;
};

/* False: the nodes drop all cells of the family, before any node that counts cells across
 * families. */
bool tab__nodes_want(struct tab_filter *filter, const struct tab_node *node,
                     struct base_bytes family);

#endif
