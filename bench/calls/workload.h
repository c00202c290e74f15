/* workload.h: what bench_calls asks of a source of calls. */
#ifndef BENCH_WORKLOAD_H
#define BENCH_WORKLOAD_H

#include "connection.h"

enum {
    WORKLOAD_FILL_ROWS = 100,  /* in one call of fill-entities or fill-rows */
    WORKLOAD_COMMIT_ROWS = 20, /* in one call of steady-update or sessions-insert */
    WORKLOAD_ROWS_MAX = 100000000,
    WORKLOAD_VALUE_BYTES_MIN = 8,
    WORKLOAD_VALUE_BYTES_MAX = 1000000,
};

struct workload_options {
    const char *operation, *project;
    long first_row, rows; /* the entities or rows that it uses */
    bool in_order;        /* again and again from the first to the last, instead of at random */
    long value_bytes, accounts;
    bool postgres;
    long update_percent; /* of the calls of steady-mixed */
    /* Unless it is 0, every order was repriced at or after this Unix time, so an older version is a
     * wrong answer. For steady-mixed that holds only of the orders that it has repriced itself. */
    long repriced_since_s;
    bool has_no_writers; /* so all calls of steady-sum or steady-top must get the same answer */
};

/* A positive id for each number, scattered like the ids that Datastore allocates. */
static inline int64_t workload_scattered_id(uint64_t number)
{
    return 1 + (int64_t)(number * 0x9e3779b97f4a7 % (1ULL << 52));
}

enum stage { STAGE_RUN, STAGE_RESET, STAGE_AUDIT };
enum progress { PROGRESS_DONE, PROGRESS_CONTINUES, PROGRESS_GAVE_UP, PROGRESS_FAILED };

struct workload {
    void *self;
    uint64_t calls; /* after which it is complete, or 0 if it can go on for any time */
    /* Sets the call's method and request, and advances the caller's position among the rows. */
    void (*next)(void *self, struct call *call, uint64_t *position, struct base_arena *scratch);
    /* Whether a call that ended with OK got the right reply. */
    bool (*check)(void *self, const struct call *call, struct base_arena *scratch);
    /* A workload whose operations take several calls has this instead of `check`. It sees every
     * status, and sets the next request if the operation continues. Such a workload gets one
     * operation with STAGE_RESET before the run, and one with STAGE_AUDIT after it. */
    enum progress (*proceed)(void *self, struct call *call, struct base_arena *scratch);
    /* NULL, or a number that stands for the answers, which the report has. It is for answers that
     * only the parent can check, because they depend on the writes of other runs. */
    const int64_t *digest;
};

/* Each makes a workload that lives in the arena, and borrows the options. False: it has no such
 * operation. */
bool operations_open(struct base_arena *arena, const struct workload_options *options,
                     struct workload *workload);
bool accounts_open(struct base_arena *arena, const struct workload_options *options,
                   struct workload *workload);
bool orders_open(struct base_arena *arena, const struct workload_options *options,
                 struct workload *workload);
bool tasks_open(struct base_arena *arena, const struct workload_options *options,
                struct workload *workload);
bool sessions_open(struct base_arena *arena, const struct workload_options *options,
                   struct workload *workload);

/* Fails unless the file has each order once, with the right content. It prints a line of JSON with
 * the digests that steady-sum and steady-top have on those orders. */
struct base_status orders_check_export(const struct workload_options *options, const char *path);

#endif
