/* fuzz.h: what the fuzzers share: random numbers, random damage, and the loop over rounds.
 *
 *   fuzz_NAME [ROUNDS [SEED [FIRST]]]
 *
 * An input that a server accepts or refuses must cost about as much as it is long. So inputs also
 * repeat parts of themselves thousands of times, and fuzz_check_arena looks at the memory taken. A
 * round that takes seconds is told with its number; `fuzz_NAME 1 SEED ROUND` repeats it.
 *
 * The preset `fuzz` links the same rounds with libFuzzer (guided.c), which then chooses the random
 * numbers or the result of the damage. So a round takes all its randomness from here, and computes
 * checksums after the damage. */
#ifndef TESTS_FUZZ_H
#define TESTS_FUZZ_H

#include "base/arena.h"
#include "base/bytes.h"

uint64_t fuzz_next(void);
size_t fuzz_below(size_t limit); /* 0 if the limit is */

/* Changes, cuts, doubles or adds some bytes. Now and then it leaves an empty buffer.
 * True: libFuzzer has chosen the bytes instead, so their checksums may be right. */
bool fuzz_damage(struct base_buf *buf);
/* One of the samples, with parts of others and random pieces put in; some are repeated very often.
 * "#" in a repeated piece becomes a number, so that names differ. Both lists end with NULL. Now
 * and then the text is empty. */
void fuzz_text(struct base_buf *out, const char *const *samples, const char *const *pieces);
/* Calls `try` with a copy of exactly the size, so that a sanitizer sees one byte too far. Empty
 * input has no data, as in a decoded message. Each `try` gets that before its first input. */
bool fuzz_exact(struct base_bytes input, bool (*try)(struct base_bytes input));
/* fuzz_text, then fuzz_exact. */
bool fuzz_try_text(const char *const *samples, const char *const *pieces,
                   bool (*try)(struct base_bytes input));
/* fuzz_damage, then fuzz_exact. Frees the buffer. */
bool fuzz_try_damaged(struct base_buf *buf, bool (*try)(struct base_bytes input));
/* Fails unless `part`, which a parser has returned, lies within its input. */
void fuzz_check_within(struct base_bytes part, struct base_bytes input);
/* The path of a file in memory that holds `content`, until the next call. */
const char *fuzz_file(struct base_bytes content);
/* Fails when an input has taken many times its own length. */
void fuzz_check_arena(const struct base_arena *arena, size_t input);

/* The main program: runs `round`, which returns whether its input was accepted. It exits with 1
 * if no round was accepted, or if some `try` has accepted nothing. */
int fuzz_main(int argc, char **argv, bool (*round)(void));

#endif
