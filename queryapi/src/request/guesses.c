/* guesses.c: see guesses.h. */
#include "guesses.h"

#include <stdlib.h>
#include <uthash.h>

/* A wrong guess adds to the doubt, and a right one takes away as much. */
enum { DOUBT_TO_STOP = 4, DOUBT_MAX = 8, SKIPS_MAX = 15 };

struct qry_kept_row {
    UT_hash_handle hh;
    uint64_t timestamp;
    size_t value_len;
    uint8_t bytes[]; /* the value, then the database, a NUL and the row's key */
};

static size_t size_of(size_t value_len, size_t key_len)
{
    return sizeof(struct qry_kept_row) + value_len + key_len;
}

static void forget(struct qry_guesses *guesses, struct qry_kept_row *kept)
{
    guesses->bytes -= size_of(kept->value_len, kept->hh.keylen);
    HASH_DEL(guesses->rows, kept);
    free(kept);
}

void qry_guesses_free(struct qry_guesses *guesses)
{
    struct qry_kept_row *kept = guesses->rows;
    HASH_CLEAR(hh, guesses->rows);
    while (kept) {
        struct qry_kept_row *next = kept->hh.next;
        free(kept);
        kept = next;
    }
    base_buf_free(&guesses->key);
}

/* Leaves the full key in guesses->key. */
static struct qry_kept_row *find(struct qry_guesses *guesses, const char *database,
                                 struct base_bytes key)
{
    struct qry_kept_row *kept;
    base_buf_clear(&guesses->key);
    base_buf_put(&guesses->key, database, strlen(database) + 1);
    base_buf_put_bytes(&guesses->key, key);
    HASH_FIND(hh, guesses->rows, guesses->key.data, guesses->key.len, kept);
    return kept;
}

struct txn_value qry_guesses_row(struct qry_guesses *guesses, const char *database,
                                 struct base_bytes key, struct base_arena *arena)
{
    const struct qry_kept_row *kept = find(guesses, database, key);
    if (!kept)
        return (struct txn_value){ 0 };
    return (struct txn_value){ .found = true,
                               .value =
                                   base_bytes_dup(arena, base_bytes(kept->bytes, kept->value_len)),
                               .timestamp = kept->timestamp };
}

void qry_guesses_keep(struct qry_guesses *guesses, const char *database, struct base_bytes key,
                      const struct txn_value *row)
{
    struct qry_kept_row *kept = find(guesses, database, key);
    size_t len = row->value.len, size = size_of(len, guesses->key.len);
    if (kept)
        forget(guesses, kept);
    if (!row->found || len > QRY_GUESSED_VALUE_MAX)
        return;
    while (guesses->rows && guesses->bytes + size > guesses->bytes_max)
        forget(guesses, guesses->rows);
    kept = base_calloc(1, size);
    kept->timestamp = row->timestamp;
    kept->value_len = len;
    memcpy(kept->bytes, row->value.data, len);
    memcpy(kept->bytes + len, guesses->key.data, guesses->key.len);
    HASH_ADD_KEYPTR(hh, guesses->rows, kept->bytes + len, guesses->key.len, kept);
    guesses->bytes += size;
}

bool qry_guesses_try(struct qry_guesses *guesses, enum qry_guess_kind kind)
{
    if (guesses->kinds[kind].doubt >= DOUBT_TO_STOP && guesses->kinds[kind].skipped++ < SKIPS_MAX)
        return false;
    guesses->kinds[kind].skipped = 0;
    return true;
}

void qry_guesses_learn(struct qry_guesses *guesses, enum qry_guess_kind kind, bool right)
{
    unsigned *doubt = &guesses->kinds[kind].doubt;
    if (right && *doubt > 0)
        --*doubt;
    else if (!right && *doubt < DOUBT_MAX)
        ++*doubt;
}
