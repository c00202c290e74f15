/* duplicates.h: finds the keys that a file has more than once, in a fixed amount of memory.
 *
 * This is hybrid hashing. A table takes the first keys. Once it is full, keys that it does not have
 * are partitioned into temporary files, and each of those is then searched in the same way. Keys
 * are compared by hashes of 128 bits. Private to cli. */
#ifndef CLI_DUPLICATES_H
#define CLI_DUPLICATES_H

#include "input.h"

enum { CLI_PARTITIONS = 32 };

/* Where a record is in its file. Both count from 1. */
struct cli_place {
    uint64_t line, record;
};

/* Set `capacity`, and zero the rest. */
struct cli_duplicates {
    size_t capacity;                /* keys in memory, which take 64 bytes each */
    uint64_t count;                 /* records whose key an earlier record has */
    struct cli_place first, second; /* the earliest such pair */
    struct cli_seen_key *table;
    size_t used;
    uint64_t depth; /* how often these keys have been partitioned */
    FILE *partitions[CLI_PARTITIONS];
};

/* Call it in the order of the file. */
struct base_status cli_duplicates_add(struct cli_duplicates *all, struct base_bytes key,
                                      struct cli_place place) BASE_MUST_CHECK;
/* Completes `count`, `first` and `second`. */
struct base_status cli_duplicates_finish(struct cli_duplicates *all) CH_WAITS BASE_MUST_CHECK;
/* Those three stay. */
void cli_duplicates_free(struct cli_duplicates *all);

#endif
