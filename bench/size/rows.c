/* rows.c: see bench_size.h. */
#include "base/codec.h"
#include "bench_size.h"

enum { KEY_BYTES = 24 };

void size_rows_init(struct size_rows *rows, const struct size_kind *kind, uint64_t bytes)
{
    rows->kind = kind;
    rows->count = bytes / kind->value_bytes;
    rows->generations = calloc(rows->count + 1, 1);
    BASE_ASSERT(rows->generations != NULL);
}

static void key_of(char key[KEY_BYTES], const struct size_kind *kind, uint64_t number)
{
    uint32_t spread = (uint32_t)base_hash(&number, sizeof(number), 1);
    snprintf(key, KEY_BYTES, "%c%08x-%010llu", kind->letter, spread, (unsigned long long)number);
}

const char *size_key(struct base_arena *arena, const struct size_kind *kind, uint64_t number)
{
    char key[KEY_BYTES];
    key_of(key, kind, number);
    return base_arena_strdup(arena, key);
}

void size_value(uint8_t *value, const struct size_kind *kind, uint64_t number, uint8_t generation)
{
    uint64_t state = (number << 8 | generation) * 0x9e3779b97f4a7c15u + (uint8_t)kind->letter;
    size_t at = 0;
    for (; at + 8 <= kind->value_bytes; at += 8) {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        memcpy(value + at, &state, 8);
    }
    memset(value + at, generation, kind->value_bytes - at);
}

uint64_t size_rows_between(const struct size_rows *rows, const char *start, const char *end)
{
    uint64_t found = 0;
    for (uint64_t number = 0; number < rows->count; number++) {
        char key[KEY_BYTES];
        if (!size_exists(rows, number))
            continue;
        key_of(key, rows->kind, number);
        found += strcmp(key, start) >= 0 && strcmp(key, end) < 0;
    }
    return found;
}

static bool holds(const struct size_rows *rows, uint64_t number, uint8_t generation,
                  struct base_bytes value)
{
    uint8_t *expected = malloc(rows->kind->value_bytes);
    BASE_ASSERT(expected != NULL);
    size_value(expected, rows->kind, number, generation);
    bool same = memcmp(expected, value.data, rows->kind->value_bytes) == 0;
    free(expected);
    return same;
}

struct base_status size_check(const struct size_rows *rows, const struct tab_row *row, bool *sure)
{
    char key[KEY_BYTES] = "", again[KEY_BYTES] = "";
    uint64_t number = UINT64_MAX;
    if (row->key.len < sizeof(key))
        memcpy(key, row->key.data, row->key.len);
    if (strchr(key, '-'))
        number = strtoull(strchr(key, '-') + 1, NULL, 10);
    if (number < rows->count)
        key_of(again, rows->kind, number);
    if (number >= rows->count || strcmp(key, again) != 0 || !rows->generations[number])
        return base_status_make(BASE_DATA_LOSS, "row %s should not be there", key);
    if (row->cell_count != 1 || row->cells[0].value.len != rows->kind->value_bytes)
        return base_status_make(BASE_DATA_LOSS, "row %s has %zu cells, or one of another size", key,
                                row->cell_count);
    *sure = size_exists(rows, number);
    bool good = false;
    for (uint8_t generation = 1; generation <= SIZE_GENERATIONS && !good; generation++)
        if (!*sure || rows->generations[number] == generation)
            good = holds(rows, number, generation, row->cells[0].value);
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_DATA_LOSS, "row %s holds other bytes than were written",
                                   key);
}
