/* bench_size.h: the rows that bench_size writes: what is in them follows from their number, and
 * what should be in the table now is one byte a row. */
#ifndef BENCH_SIZE_H
#define BENCH_SIZE_H

#include "mutations.h"

#define SIZE_INSTANCE "projects/bench/instances/size"
#define SIZE_TABLE SIZE_INSTANCE "/tables/size"

struct size_kind {
    const char *name;
    char letter; /* of its keys */
    size_t value_bytes, batch;
};

struct size_rows {
    const struct size_kind *kind;
    uint64_t count;
    uint8_t *generations; /* of each row: which value it holds; 0: there is no such row */
};
enum {
    SIZE_GENERATIONS = 2,
    SIZE_UNSURE = 0x80 /* a call that failed may have written it: it holds any value, or is none */
};
/* It must be there. */
static inline bool size_exists(const struct size_rows *rows, uint64_t number)
{
    return rows->generations[number] && !(rows->generations[number] & SIZE_UNSURE);
}

/* As many rows as `bytes` of values are. */
void size_rows_init(struct size_rows *rows, const struct size_kind *kind, uint64_t bytes);
/* Keys are spread evenly: a row's number cannot be told from where it stands. */
const char *size_key(struct base_arena *arena, const struct size_kind *kind, uint64_t number);
/* Bytes that do not compress. */
void size_value(uint8_t *value, const struct size_kind *kind, uint64_t number, uint8_t generation);
/* Rows that must be there with keys in [start, end). */
uint64_t size_rows_between(const struct size_rows *rows, const char *start, const char *end);
/* DATA_LOSS: a row that should not be there, or with other bytes. *sure: it had to be there. */
struct base_status size_check(const struct size_rows *rows, const struct tab_row *row,
                              bool *sure) BASE_MUST_CHECK;

#endif
