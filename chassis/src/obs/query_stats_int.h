/* query_stats_int.h (private to chassis): the tables behind chassis/query_stats.h. */
#ifndef CHASSIS_QUERY_STATS_INT_H
#define CHASSIS_QUERY_STATS_INT_H

#include <uthash.h>

#include "chassis/query_stats.h"

/* A shape has the buckets of chassis/sample.h from 8 µs to 18 minutes. The first and the last also
 * count the calls beyond them. */
enum { CH__SHAPE_BUCKET_FIRST = 88, CH__SHAPE_BUCKETS = 216 };

struct ch__query_totals {
    uint64_t calls, ns, errors;
};

/* Its texts are on the heap, and are safe to show (base/escape.h). */
struct ch__shape {
    UT_hash_handle hh;
    uint64_t id;
    enum ch_query_api api;
    struct base_bytes project, database, text;
    struct base_bytes missing; /* as it was given */
    bool merges;               /* as the call that set `missing` */
    struct ch__query_totals totals;
    uint64_t longest_ns, rows_read, rows_returned, in_memory_calls;
    enum base_code last_error;
    int64_t first_us, last_us, missing_us;
    struct ch__shape_index {
        uint64_t hash;
        uint64_t call; /* the number of the last call that used it; 0: the slot is free */
        struct base_bytes name;
    } indexes[CH_SHAPE_INDEXES_MAX];
    struct ch__shape_step {
        uint32_t number; /* since 1970; the step is at number % CH_QUERY_STEPS */
        uint32_t calls;
        uint64_t ns;
    } steps[CH_QUERY_STEPS];
    uint64_t buckets[CH__SHAPE_BUCKETS];
};

struct ch__index_use {
    UT_hash_handle hh;
    uint64_t key;
    ch_time last;
};

/* The times of this struct and of its uses are those of ch_now, which does not step. */
struct ch__query_stats {
    ch_time since;
    struct ch__shape *shapes;
    uint64_t evicted_shapes;
    struct ch__query_totals evicted;
    struct ch__index_use *uses; /* has every composite index that was read after `uses_since` */
    ch_time uses_since;
};

/* The statistics count from the first call of this. Entries are borrowed until a wait. */
struct ch__query_stats *ch__query_stats(struct ch_env *env);

#endif
