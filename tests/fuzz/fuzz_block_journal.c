/* The replay of a blockserver's damaged journal ends, and gives only records that lie within the
 * segment and match their checksums. An undamaged one gives all records, and reports no damage. */
#include <sys/param.h>

#include "base/codec.h"
#include "fuzz.h"
#include "journal/journal_replay.h"
#include "journal/sums.h"

enum { BATCHES_MAX = 3, SEGMENT_HEAD = 48 };

static size_t records_read, damages;

/* As in a state record: a length, and a checksum for each of its chunks. */
static bool try_sums(struct base_bytes bytes)
{
    struct blk__sums sums = { 0 };
    uint64_t length;
    bool accepted = base_take_le64(&bytes, &length) && blk__sums_take(&sums, length, &bytes);
    BASE_ASSERT(!accepted || length == 0 || sums.cap > 0);
    blk__sums_free(&sums);
    return accepted;
}

static void on_record(void *segment, const struct blk__record *record, uint64_t seq)
{
    struct base_bytes all = *(struct base_bytes *)segment;
    fuzz_check_within(record->payload, all);
    BASE_ASSERT(base_crc32c(0, record->payload.data, record->payload.len) == record->payload_crc);
    BASE_ASSERT(records_read++ < all.len);
    fuzz_exact(record->payload, try_sums);
}

static void on_damage(void *segment, uint64_t block, const char *what)
{
    BASE_ASSERT(damages++ < ((struct base_bytes *)segment)->len);
}

/* `next` is the head of the following segment, or NULL. */
static bool replay(struct base_bytes segment, const struct blk__segment_head *next)
{
    struct blk__replay_visitor visitor = { on_record, on_damage, &segment };
    struct blk__replay state = { 0 };
    struct blk__segment_head head;
    records_read = damages = 0;
    if (segment.len < BLK_PAGE || !blk__segment_head_take(segment.data, &head))
        return false;
    blk__replay_segment(&state, &head, segment, next, &visitor);
    return records_read > 0 && damages == 0;
}

static bool try_segment(struct base_bytes segment)
{
    struct blk__segment_head next = { 2 };
    next.first_batch = fuzz_below(BATCHES_MAX + 2);
    next.torn_batch = fuzz_below(BATCHES_MAX + 1);
    next.torn_records = fuzz_below(4);
    return replay(segment, fuzz_below(2) ? &next : NULL);
}

/* ---- writing; journal_format.h has the offsets ---- */

/* Returns the number of its records. */
static uint32_t batch_put(uint64_t number, struct base_buf *out)
{
    static const uint8_t sums[12] = { 1 };
    struct blk__record record = { BLK_RECORD_STATE, 1, .payload = { sums, sizeof(sums) } };
    uint32_t count = 1 + fuzz_below(3);
    record.payload_crc = base_crc32c(0, sums, sizeof(sums));
    blk__batch_head_put(1, number, count * (BLK_RECORD_HEAD + sizeof(sums)), count,
                        base_buf_extend(out, BLK_BATCH_HEAD));
    for (uint32_t i = 0; i < count; i++) {
        blk__record_head_put(&record, number, base_buf_extend(out, BLK_RECORD_HEAD));
        base_buf_put_bytes(out, record.payload);
    }
    return count;
}

static void checksums_recompute(struct base_buf *part, bool is_head)
{
    size_t at = is_head ? SEGMENT_HEAD : BLK_BATCH_HEAD;
    if (part->len < at)
        return;
    base_put_le32(part->data + 4, base_crc32c(0, part->data + 8, at - 8));
    for (size_t len; !is_head && at + BLK_RECORD_HEAD <= part->len; at += BLK_RECORD_HEAD + len) {
        uint8_t *record = part->data + at;
        uint32_t of_number = base_crc32c(0, part->data + 16, 8);
        len = MIN(base_get_le32(record + 8), part->len - at - BLK_RECORD_HEAD);
        base_put_le32(record + 4, base_crc32c(0, record + BLK_RECORD_HEAD, len));
        base_put_le32(record, base_crc32c(of_number, record + 4, BLK_RECORD_HEAD - 4));
    }
}

/* A part is damaged before it is padded to its page, or most damage would hit the padding. */
static bool one_round(void)
{
    static const uint8_t zeros[BLK_PAGE];
    struct base_buf segment = { 0 }, part = { 0 };
    size_t batches = 1 + fuzz_below(BATCHES_MAX), damaged = fuzz_below(batches + 2), written = 0;
    bool recomputes = fuzz_below(4);
    blk__segment_head_put(&(struct blk__segment_head){ 1, 1 }, base_buf_extend(&part, BLK_PAGE));
    part.len = SEGMENT_HEAD;
    for (size_t i = 0; i <= batches; i++) {
        written += i ? batch_put(i, &part) : 0;
        if (i == damaged)
            fuzz_damage(&part);
        if (recomputes)
            checksums_recompute(&part, i == 0);
        base_buf_put(&segment, zeros, -segment.len % BLK_PAGE);
        base_buf_put_bytes(&segment, base_buf_bytes(&part));
        base_buf_free(&part);
    }
    if (damaged > batches)
        BASE_ASSERT(replay(base_buf_bytes(&segment), NULL) && records_read == written);
    bool accepted = fuzz_exact(base_buf_bytes(&segment), try_segment);
    base_buf_free(&segment);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
