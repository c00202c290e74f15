/* test_entry.c: the log's bytes. */
#include <stdio.h>

#include "memory/entry.h"
#include "model.h"
#include "memory/database.h"
#include "test.h"

static void make_body(struct dice *dice, struct base_buf *body, size_t txns)
{
    static uint8_t noise[3000];
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)(i * 7);
    for (size_t t = 0; t < txns; t++) {
        struct txn__logged_write writes[5];
        size_t count = roll(dice, 6);
        for (size_t w = 0; w < count; w++)
            writes[w] =
                (struct txn__logged_write){ roll(dice, 2), base_bytes(noise, roll(dice, 20)),
                                            base_bytes(noise + w, roll(dice, 200)),
                                            base_bytes(noise, roll(dice, 3000)) };
        struct txn__logged txn = { base_bytes(noise, 16), BASE_BYTES_LIT("db"), 1000 + t, writes,
                                   count };
        txn__logged_encode(&txn, body);
    }
}

Test(entry, what_is_encoded_is_decoded)
{
    /* A batch comes back whole: timestamps, ids, writes, deletes. */
    struct dice dice = { 5 };
    struct base_buf body = { 0 }, again = { 0 }, bytes = { 0 };
    struct base_arena arena = { 0 };
    struct txn__logged *txns;
    size_t count;
    make_body(&dice, &body, 40);
    struct txn__zones zones = { 2,
                                { { "zone-a", "/zone-a/txserver/0", 1ULL << 40, true, 0 },
                                  { "zone-b", "", 7, false, 1ULL << 50 } } },
                      read;
    struct txn__entry entry = { true, 7, 12345, 99, &zones, base_buf_bytes(&body) }, out;
    txn__entry_encode(&entry, &bytes);
    cr_assert_eq(base_status_drop(txn__entry_decode(base_buf_bytes(&bytes), &out, &read)), BASE_OK);
    cr_assert(out.more && out.term == 7 && out.limit == 12345 && out.closed == 99);
    cr_assert(memcmp(&zones, &read, sizeof(zones)) == 0);
    cr_assert_eq(base_status_drop(txn__body_decode(out.body, &arena, &txns, &count)), BASE_OK);
    cr_assert_eq(count, 40);
    for (size_t i = 0; i < count; i++)
        txn__logged_encode(&txns[i], &again);
    cr_assert(base_bytes_eq(base_buf_bytes(&body), base_buf_bytes(&again)));
    base_buf_free(&body);
    base_buf_free(&again);
    base_buf_free(&bytes);
    base_arena_free(&arena);
}

Test(entry, what_is_too_short_or_too_new_is_refused)
{
    /* The log's own checksums find damage. What is left are entries and snapshots of another
     * version, and a program that guessed at those would lose commits. */
    struct base_buf bytes = { 0 };
    struct txn__zones zones = { 1, { { .name = "z" } } }, found;
    struct txn__entry entry = { false, 7, 12345, 99, &zones, BASE_BYTES_EMPTY }, out;
    struct txn__image image = { .index = 1, .timestamp = 2, .limit = 3, .zones = &zones }, read;
    txn__entry_encode(&entry, &bytes);
    cr_assert_eq(base_status_drop(txn__entry_decode(base_buf_bytes(&bytes), &out, &found)),
                 BASE_OK);
    for (size_t i = 0; i < bytes.len; i++)
        cr_assert_eq(base_status_drop(txn__entry_decode(base_bytes(bytes.data, i), &out, &found)),
                     BASE_DATA_LOSS);
    bytes.data[0]++;
    cr_assert_eq(base_status_drop(txn__entry_decode(base_buf_bytes(&bytes), &out, &found)),
                 BASE_DATA_LOSS);
    base_buf_clear(&bytes);
    txn__image_encode(&image, &bytes);
    for (size_t i = 0; i < bytes.len; i++)
        cr_assert_eq(base_status_drop(txn__image_decode(base_bytes(bytes.data, i), &read, &found)),
                     BASE_DATA_LOSS);
    base_buf_put(&bytes, "le64 ts.0123456789abcdef", TXN__ID_RECORD);
    cr_assert_eq(base_status_drop(txn__image_decode(base_buf_bytes(&bytes), &read, &found)),
                 BASE_OK);
    cr_assert(read.index == 1 && read.timestamp == 2 && read.limit == 3 &&
              read.ids.len == TXN__ID_RECORD);
    bytes.len--;
    cr_assert_eq(base_status_drop(txn__image_decode(base_buf_bytes(&bytes), &read, &found)),
                 BASE_DATA_LOSS);
    base_buf_free(&bytes);
}

Test(entry, random_bodies_do_not_crash)
{
    /* The log has checked the bytes, but a decoder trusts nothing: counts and lengths beyond
     * the bytes are refused. */
    struct dice dice = { 11 };
    struct base_arena arena = { 0 };
    for (int round = 0; round < 3000; round++) {
        struct base_buf body = { 0 };
        struct txn__logged *txns;
        size_t count;
        make_body(&dice, &body, 2);
        for (size_t i = 0; i < 3; i++)
            body.data[roll(&dice, body.len < 60 ? body.len : 60)] = (uint8_t)roll(&dice, 256);
        body.len = 1 + roll(&dice, body.len);
        base_status_drop(txn__body_decode(base_buf_bytes(&body), &arena, &txns, &count));
        base_arena_reset(&arena);
        base_buf_free(&body);
    }
    base_arena_free(&arena);
}

Test(entry, shards_of_names_never_change)
{
    /* Where a database lives is part of the stored format. */
    cr_assert_eq(txn__shard_of(BASE_BYTES_LIT("p/d"), 4), 2);
    cr_assert_eq(txn__shard_of(BASE_BYTES_LIT("another"), 1000), 38);
    size_t counts[4] = { 0 };
    for (int i = 0; i < 400; i++) {
        char name[16];
        counts[txn__shard_of(base_bytes(name, (size_t)snprintf(name, sizeof(name), "db%d", i)),
                             4)]++;
    }
    for (int s = 0; s < 4; s++)
        cr_assert(counts[s] > 60, "shard %d has %zu of 400", s, counts[s]);
    cr_assert_eq(
        base_status_drop(txn__database_check(BASE_BYTES_LIT("projects/p/databases/(default)"))),
        BASE_OK);
    cr_assert_eq(base_status_drop(txn__database_check(BASE_BYTES_LIT("a\0b"))),
                 BASE_INVALID_ARGUMENT);
    cr_assert_eq(base_status_drop(txn__database_check(BASE_BYTES_EMPTY)), BASE_INVALID_ARGUMENT);
}

/* Encodes `len` zeros with compression, cuts bytes off the entry's end, and takes it. */
static enum base_code zeros_take(size_t len, size_t cut, uint32_t level)
{
    static uint8_t zeros[TXN__PIECE_MAX + 1];
    struct txn__zones zones = { 0 };
    struct txn__entry entry = { .zones = &zones, .body = { zeros, len }, .compressed = true };
    struct txn__pieces pieces = { 0 };
    struct txn__taken taken;
    struct base_buf bytes = { 0 };
    txn__entry_encode(&entry, &bytes);
    bytes.len -= cut;
    cr_assert_eq(txn__entry_level(base_buf_bytes(&bytes)), level);
    enum base_code code =
        base_status_drop(txn__entry_take(&pieces, 1, base_buf_bytes(&bytes), &taken));
    cr_assert(code != BASE_OK || base_bytes_eq(base_buf_bytes(&taken.commits), entry.body));
    base_buf_free(&taken.commits);
    base_buf_free(&bytes);
    return code;
}

Test(entry, a_compressed_piece_is_bounded)
{
    /* A short body stays plain. A compressed one must be whole, and no larger than a piece. */
    cr_assert_eq(zeros_take(20, 0, 1), BASE_OK);
    cr_assert_eq(zeros_take(TXN__PIECE_MAX, 0, 6), BASE_OK);
    cr_assert_eq(zeros_take(TXN__PIECE_MAX, 1, 6), BASE_DATA_LOSS);
    cr_assert_eq(zeros_take(TXN__PIECE_MAX + 1, 0, 6), BASE_DATA_LOSS);
}
