/* count.h: counts entities beside long work, whose progress needs a total. Where that would take
 * many queries, the total is an estimate from the statistics. Private to cli. */
#ifndef CLI_COUNT_H
#define CLI_COUNT_H

#include "database.h"
#include "queryapi/transfer.h"

/* The caller sets the first two fields, and zeroes the rest. */
struct cli_count {
    const char *name_space; /* NULL: all */
    struct qry_names kinds;
    int64_t total; /* 0: it is not known yet, or the count has failed */
    struct cli_db db;
    struct ch_gate gate;
};
/* The count runs on its own fiber. It begins after a delay, so short work does not pay for it. */
void cli_count_start(struct cli_count *count, const struct cli_db *db);
/* Also accepts a count that does not run. */
void cli_count_stop(struct cli_count *count) CH_WAITS;

#endif
