/* groups.h: what tests of spread databases share. A key's first letter is its group. A key that
 * begins with '*' is common. */
#ifndef TESTS_TXLAYER_GROUPS_H
#define TESTS_TXLAYER_GROUPS_H

#include "calls.h"

/* The first shard of "db" is 0 here, and the others follow. */
uint32_t shard_number(uint32_t nth);
void move(const char *start, const char *end, uint32_t nth) CH_WAITS;
/* Gives the groups a, b and c a shard each. */
void spread_abc(void) CH_WAITS;
/* "a=1 b=2 c=": the last is a delete. `reads`: "a b", or a range: "a..c". `id` 0: a new one. */
struct base_status commit(uint64_t id, const char *reads, uint64_t read_at, const char *writes,
                          uint64_t *at) CH_WAITS;
uint64_t set(const char *writes) CH_WAITS;
uint64_t present(void) CH_WAITS;
/* The rows of these keys, or of a range, written as above. */
const char *shown(const char *keys, uint64_t timestamp) CH_WAITS;
uint64_t probes(const char *name);

#define SHOWS(keys, timestamp, expected)                            \
    do {                                                            \
        const char *shown_ = shown(keys, timestamp);                \
        cr_assert_str_eq(shown_, expected, "%s: %s", keys, shown_); \
    } while (0)

#endif
