/* chassis/query_stats.h: statistics of a process's queries, for each database and shape of query,
 * as in PostgreSQL's pg_stat_statements. A shape is a query's text without its values. Memory is
 * bounded, however many shapes come. No waits. */
#ifndef CHASSIS_QUERY_STATS_H
#define CHASSIS_QUERY_STATS_H

#include "base/bytes.h"
#include "chassis/wait.h"

struct ch_env;

enum { CH_SHAPE_MAX = 1024 }; /* bytes that are kept; longer shapes that differ still do so */
enum {
    CH_SHAPES_MAX = 2000,      /* in a process; then the least costly eighth is evicted */
    CH_SHAPE_INDEXES_MAX = 6,  /* the last that a shape has used */
    CH_MISSING_MAX = 2048,     /* bytes of a shape's missing indexes; more are not suggested */
    CH_INDEX_USES_MAX = 20000, /* composite indexes whose last use a process knows */
    CH_QUERY_STEPS = 60,       /* of a shape's time series */
    CH_QUERY_STEP_S = 60,
};
#define CH_DEFAULT_DATABASE "(default)"

enum ch_query_api { CH_QUERY_DATASTORE, CH_QUERY_BIGTABLE };

struct ch_query_index {
    struct base_bytes name; /* "Order (customer, created DESC)" */
    uint64_t id;            /* of a composite index in its database; 0: a built-in index */
};

/* One call of a query. Names in its texts are the users', and may have any bytes. */
struct ch_query_call {
    enum ch_query_api api;
    struct base_bytes project, database;  /* or the instance; empty: the default database */
    struct base_bytes shape;              /* "SELECT * FROM Order WHERE customer = ?" */
    const struct ch_query_index *indexes; /* that it read, each once */
    size_t index_count;
    struct base_bytes missing; /* the indexes that it lacked, as entries of index.yaml; or empty */
    bool in_memory;            /* it was answered without them */
    ch_time took;
    uint64_t rows_read, rows_returned;
    enum base_code code;
    bool merges; /* it joined several indexes, and has `missing` only if that was wasteful */
};

/* Counts the call, and names its shape in the running request's trace. All is borrowed. */
void ch_query_record(struct ch_env *env, const struct ch_query_call *call);

/* The key under which a process reports the last use of a composite index. The name is a part of
 * it, because a deleted index's id can be given again. */
uint64_t ch_query_index_key(struct base_bytes project, struct base_bytes database,
                            const struct ch_query_index *index);

#endif
