/* operations.h: the requests of bench_calls, and the checks of their replies. A request is encoded
 * once, with placeholders. Each call copies those bytes and overwrites the placeholders. */
#ifndef BENCH_OPERATIONS_H
#define BENCH_OPERATIONS_H

#include "connection.h"

enum {
    WORKLOAD_FILL_ROWS = 100, /* in one call of fill-entities or fill-rows */
    WORKLOAD_ROWS_MAX = 100000000,
    WORKLOAD_VALUE_BYTES_MIN = 8,
    WORKLOAD_VALUE_BYTES_MAX = 1000000,
};

struct workload_options {
    const char *operation, *project;
    long first_row, rows; /* the entities or rows that it uses */
    bool in_order;        /* again and again from the first to the last, instead of at random */
    long value_bytes;
};

/* It lives in the arena, and borrows the options. NULL: there is no such operation. */
struct workload *workload_new(struct base_arena *arena, const struct workload_options *options);
const char *workload_path(const struct workload *workload);
/* The number of calls after which it is complete, or 0 if it can go on for any time. */
uint64_t workload_calls(const struct workload *workload);
/* Sets the call's request and key, and advances the caller's position among the rows. */
void workload_next(struct workload *workload, struct call *call, uint64_t *position);
/* Whether a call that ended with OK got the right reply. It decodes into `scratch`. */
bool workload_check(const struct workload *workload, const struct call *call,
                    struct base_arena *scratch);

#endif
