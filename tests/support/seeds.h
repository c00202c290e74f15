/* seeds.h: which seeds a test runs. Each test has seeds of its own, and the environment can name
 * others:
 *
 *   STRATA_SEED=n           only this one, to replay a failure
 *   STRATA_SEEDS_FROM=n     new ones, from n on (tools/soak)
 *   STRATA_SEEDS=n          so many of them
 *   STRATA_SEEDS_PERCENT=n  that share of its own, but at least six (.ci/run) */
#ifndef SEEDS_H
#define SEEDS_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SEEDS_SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SEEDS_SANITIZED 1
#endif
#endif
#ifndef SEEDS_SANITIZED
#define SEEDS_SANITIZED 0
#endif

/* How many of `plain` rounds this build runs, at least one. Under a sanitizer a round costs three
 * to ten times as much, and bad memory or undefined behaviour shows in far fewer. */
static inline uint64_t rounds_count(uint64_t plain)
{
    return SEEDS_SANITIZED ? (plain + 7) / 8 : plain;
}

static inline uint64_t seeds_setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

static inline uint64_t seeds_first(uint64_t own)
{
    return seeds_setting("STRATA_SEED", seeds_setting("STRATA_SEEDS_FROM", own));
}

/* For a test in which each seed stands for another fault, so that none is a repetition. */
static inline uint64_t seeds_count_all(uint64_t own)
{
    return getenv("STRATA_SEED") ? 1 : seeds_setting("STRATA_SEEDS", rounds_count(own));
}

static inline uint64_t seeds_count(uint64_t own)
{
    enum { FEWEST = 6 };
    uint64_t some = own * seeds_setting("STRATA_SEEDS_PERCENT", 100) / 100;
    return seeds_count_all(some > FEWEST ? some : own < FEWEST ? own : FEWEST);
}

/* A loop over the seeds. It prints each one first, so that even a crash can be replayed. */
#define FOR_SEEDS(seed, first, count)                                               \
    for (uint64_t seed = seeds_first(first), seeds_end = seed + seeds_count(count); \
         seed < seeds_end && fprintf(stderr, "STRATA_SEED=%" PRIu64 "\n", seed); seed++)

#endif
