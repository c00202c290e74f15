/* aggregate.h: the running state of one aggregate function for one group. */
#ifndef SQL_AGGREGATE_H
#define SQL_AGGREGATE_H

#include "function.h"

/* A zeroed struct has seen no rows. */
struct sql_total {
    union {
        __int128 whole; /* so a sum may pass INT64's limits on its way */
        struct {
            double real, squares; /* a sum; or a mean, and the squared distances from it */
        };
        struct { /* HLL_COUNT keeps its arguments, and from time to time makes one sketch of them */
            uint32_t kept_count, new_bytes, precision;
            bool folded; /* the oldest kept value is that sketch */
        } hll;
    };
    int64_t count;
    struct sql_kept *kept; /* copies of values, the newest first; they count in work->held */
};
void sql_total_add(struct sql_work *work, struct sql_total *total,
                   const struct sql_function *function, const struct sql_value *args, size_t count);
/* The value borrows from `total`. */
struct sql_value sql_total_result(struct sql_work *work, const struct sql_total *total,
                                  const struct sql_function *function);
void sql_total_destroy(struct sql_work *work, struct sql_total *total);

/* ---- for materialized views, which store totals and merge them ---- */
enum sql_merging { SQL_NO_MERGE, SQL_MERGES, SQL_SUBTRACTS };
enum sql_merging sql_total_merging(const struct sql_function *function);
/* The function to use for a total into which those of `function` are merged. */
const struct sql_function *sql_total_merger(const struct sql_function *function);
/* Appends nothing if the total has no values. Otherwise it appends varints of the count and of both
 * halves of `whole`, and then perhaps a value's kind and its sql_put_key. */
void sql_total_put(struct sql_work *work, const struct sql_total *total,
                   const struct sql_function *function, struct base_buf *out);
/* Takes one stored total out, and merges another in. Either may be empty. False: the result cannot
 * be known without all other parts, and the total is useless. */
bool sql_total_replace(struct sql_work *work, struct sql_total *total,
                       const struct sql_function *function, struct base_bytes before,
                       struct base_bytes after);

#endif
