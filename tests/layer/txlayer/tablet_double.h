/* tablet_double.h: a google.bigtable.v2-behaving store in memory behind the functions of
 * tablet/tablet.h, with injected delays and failures: lost before the effect, lost after it, an
 * effect that comes late, reads that end half way. Its state outlives every client. Linked in
 * tests in place of the tablet client, which finds the one of its target's zone.
 *
 * Even without faults it draws its answers from all that the headers allow: counts and runs end
 * anywhere, runs are refused, a put arrives in two parts, and calls are late. */
#ifndef TESTS_TABLET_DOUBLE_H
#define TESTS_TABLET_DOUBLE_H

#include "tablet/versions.h"

struct tablet_double_faults {
    ch_time delay_min, delay_max;                      /* each way */
    ch_time slow_rows;                                 /* before MutateRows begins */
    uint32_t lose_before, lose_after, late, cut_reads; /* chances in 1000 */
    ch_time late_max; /* unless `late` is 0, half of the lost calls happen, at most so much later */
    const char *full; /* the refusal of what adds data, unless the reserve is asked for; or NULL */
    struct base_bytes large; /* a scan takes large_row for each row with this prefix */
    ch_time large_row;
    const char *stuck; /* MutateRows fails if a cell's value contains this; or NULL */
    bool no_runs;      /* as a plain Bigtable service, or an older tabletserver */
};

struct tablet_double;
/* `world`: an env whose fibers carry late effects; it outlives every client. */
struct tablet_double *tablet_double_new(struct ch_env *world, const char *zone);
void tablet_double_free(struct tablet_double *tablet) CH_WAITS;
void tablet_double_faults(struct tablet_double *tablet, const struct tablet_double_faults *faults);
/* Stops the draws, for a test that counts calls, rows or time. Faults still happen. */
void tablet_double_plain_answers(struct tablet_double *tablet, bool plain);
/* Calls of clients whose env's node is `node` hang until their deadline. */
void tablet_double_cut(struct tablet_double *tablet, const void *node, bool cut);

struct tablet_double_counts {
    uint64_t mutate_rows, mutations, reads, rows_read, lates, drops;
};
struct tablet_double_counts tablet_double_counts(const struct tablet_double *tablet);
/* Rows of a table, by the last part of its name; cells of one row. */
size_t tablet_double_rows(const struct tablet_double *tablet, const char *table);
size_t tablet_double_cells(const struct tablet_double *tablet, const char *table,
                           struct base_bytes row);

#endif
