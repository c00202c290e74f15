/* versioned.h: stories about a versioned table, with a model of all its versions. Prefixes and rows
 * are numbers. Times are milliseconds of the cells' timestamps, and unrelated to the clock. */
#ifndef TESTS_TABLET_VERSIONED_H
#define TESTS_TABLET_VERSIONED_H

#include "../placing/story.h"
#include "tablet/versions.h"

#define VERSIONED TAB_OWN_INSTANCE "/tables/v"
#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define STORY(name)                  \
    static CH_WAITS void name(void); \
    Test(tablet_history, name)       \
    {                                \
        versioned_run(name, 1);      \
    }                                \
    static CH_WAITS void name(void)

enum { PREFIXES = 100, PREFIX_ROWS = 1000, LASTING = 3, NOW = 1000000 }; /* LASTING is a prefix */
enum kind { VALUE, TOMBSTONE };

extern int64_t horizons[PREFIXES];
extern struct tab_collected collected; /* by all calls of tell */

/* Odd seeds use a compactor. */
void versioned_run(void (*story)(void), uint64_t seed);
struct base_bytes row_of(int prefix, int row);

/* Writes the rows [from, to). A version that exists is written again as it was. */
void put(int prefix, int from, int to, int64_t time, enum kind kind) CH_WAITS;
/* Later values have so many random bytes, until the story ends. */
void set_value_bytes(size_t bytes);
/* Deletes all versions of a row, by a mutation. */
void erase(int prefix, int row) CH_WAITS;
void tell(int prefix, int64_t floor, int64_t horizon) CH_WAITS;
void flush(void) CH_WAITS;
/* Flushes, and waits until small tablets have done all that is due. */
void settle(void) CH_WAITS;
void restart(void) CH_WAITS;
struct base_status split(int prefix, int row) CH_WAITS;
struct base_status merge(int prefix, int row) CH_WAITS;

/* Compares every kind of read before `time` with the model. Some cover the next prefix too. */
void check(int prefix, int64_t time) CH_WAITS;
/* The entries that a scan of the prefix steps over. */
uint64_t scan_cost(int prefix, int64_t time) CH_WAITS;
/* The cursors that a read of the present opens for every `stride`th row of [from, to). */
uint64_t lookup_cursors(int prefix, int from, int to, int stride) CH_WAITS;

struct files {
    uint64_t current, history;
    uint64_t current_entries, history_entries, marks_max;
    int64_t written_us; /* of the newest */
};
struct files files(void) CH_WAITS;

#endif
