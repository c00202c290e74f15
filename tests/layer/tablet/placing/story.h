/* story.h: tests of a tablet cell, in few words. A story runs on the tester's fiber, in a cell that
 * has the table CELL_TABLE. Rows are numbers of four digits. */
#ifndef TESTS_TABLET_STORY_H
#define TESTS_TABLET_STORY_H

#include "blk_double.h"
#include "cell.h"
#include "chassis/fault.h"
#include "chassis/metrics.h"
#include "expect.h"

enum { SERVERS = 3, ROWS = 10000 };
extern struct cell *cell;
extern struct ch_env *env;
extern struct tab_client *client; /* asks each row's own server */
extern struct base_arena arena;
extern uint64_t written[ROWS]; /* what each row must hold; 0: nothing */

/* Both lists of flags end with NULL, or are NULL. */
#define FLAGS(...) ((const char *const[]){ __VA_ARGS__, NULL })
/* A flag of the master, for a story in which a deleted table must leave no files. */
#define KEEP_NONE "--keep-deleted-tables=0s"
void story_run(void (*story)(void), uint64_t seed, const char *const *server_flags,
               const char *const *master_flags);
/* The same with another number of servers than SERVERS. */
void story_run_on(size_t servers, void (*story)(void), uint64_t seed,
                  const char *const *server_flags, const char *const *master_flags);
/* As story_run, in a cell that begins at the previous release's feature level. */
void story_run_at_floor(void (*story)(void), uint64_t seed);

void pass_time(ch_time ns) CH_WAITS;
const char *key_of(int row);
void write_row(struct tab_client *through, int row) CH_WAITS;
void write_rows(int from, int to) CH_WAITS;
void write_batch(int from, int to, int stride) CH_WAITS; /* by one MutateRows */
void check_rows(void) CH_WAITS;
size_t row_count(ch_time patience) CH_WAITS;
/* Appends to the files below `prefix` take so much longer. It is inline, so that a story on the
 * real blockstore links without the double. */
static inline void slow_appends(const char *prefix, ch_time by)
{
    blk_double_faults(
        &(struct blk_double_faults){ 100 * CH_US, 400 * CH_US, .slow = prefix, .slow_by = by });
}
/* A request, from JSON with ' for ". */
void *request_of(const struct ch_method *method, const char *json);
/* Sends such a request to a server, once. It must succeed. Returns the reply. */
void *ask_server(size_t server, const struct ch_method *method, const char *json) CH_WAITS;
/* `reply` may be NULL. */
struct base_status ask_master(const struct ch_method *method, const void *request,
                              void *reply) CH_WAITS;
struct base_status split_at(int row) CH_WAITS;
struct base_status merge_at(int row) CH_WAITS;
struct base_status move_to(int row, int server) CH_WAITS;
/* Makes the table anew, with initial splits that divide the rows evenly. */
void make_presplit(int tablets) CH_WAITS;
/* Also checks that each begins where the last one ends. */
Strata__Tablet__V1__ListTabletsReply *tablets_of(const char *table) CH_WAITS;
size_t tablet_count(void) CH_WAITS;
int server_of(const Strata__Tablet__V1__TabletMeta *tablet);
/* A counter's sum over the servers that run. */
uint64_t counted(const char *name);

#endif
