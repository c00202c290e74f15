/* A damaged segment of a Raft log is read to its end, as a recovery reads it: each step advances,
 * and each record lies within its batch. Entries are also read as those of the shared journal. */
#include "base/codec.h"
#include "fuzz.h"
#include "store/journal_replay.h"

static size_t records_read;

static bool try_records(struct base_bytes records)
{
    struct base_bytes rest = records;
    struct con_record record;
    struct con__redo redo;
    for (; con__record_take(&rest, &record); records_read++) {
        fuzz_check_within(record.entry.data, records);
        if (con__redo_take(record.entry.data, &redo)) {
            fuzz_check_within(redo.name, record.entry.data);
            fuzz_check_within(redo.batch.records, record.entry.data);
        }
    }
    return rest.len == 0;
}

static bool try_segment(struct base_bytes segment)
{
    struct con_segment_head head;
    struct base_buf payload = { 0 };
    const char *why;
    size_t len;
    uint64_t sequence = 1;
    bool whole = con__segment_scan(segment, fuzz_below(2), &head, &len, &why) == CON_SCAN_WHOLE;
    BASE_ASSERT(len <= segment.len);
    records_read = 0;
    for (size_t at = CON_SECTOR, steps = 0; at < segment.len; at += len) {
        struct base_bytes rest = base_bytes(segment.data + at, segment.len - at);
        struct con_batch batch;
        enum con_scan found = con__batch_take(rest, sequence, &payload, &batch, &len, &why);
        BASE_ASSERT(len <= rest.len && steps++ <= 2 * (segment.len / CON_SECTOR));
        if (found == CON_SCAN_WHOLE) {
            fuzz_check_within(batch.records, base_buf_bytes(&payload));
            whole &= fuzz_exact(batch.records, try_records);
            sequence++;
        } else {
            whole &= found == CON_SCAN_END;
            len = con__batch_find(rest, &sequence);
        }
    }
    base_buf_free(&payload);
    return whole;
}

/* Returns their number. */
static uint32_t records_put(struct base_buf *out)
{
    static const uint8_t data[CON_SECTOR];
    uint32_t count = 1 + fuzz_below(4);
    for (uint32_t i = 0; i < count; i++) {
        struct con__redo redo = { BASE_BYTES_LIT("group"), 1, 1, CON_SECTOR };
        struct con_record record = { CON_RECORD_ENTRY + fuzz_below(3), .term = 2, .index = 300 };
        struct base_buf entry = { 0 };
        redo.batch.records = base_bytes(data, fuzz_below(fuzz_below(4) ? 8 : sizeof(data)));
        con__redo_put(&redo, &entry);
        record.entry = (struct con_entry){ .index = 1 + i, .data = base_buf_bytes(&entry) };
        con__record_put(out, &record);
        base_buf_free(&entry);
    }
    return count;
}

static bool one_round(void)
{
    struct base_buf segment = { 0 }, records = { 0 };
    size_t written = 0;
    con__segment_head_put(&(struct con_segment_head){ .sequence = 1 },
                          base_buf_extend(&segment, CON_SECTOR));
    for (uint64_t sequence = 1, last = 1 + fuzz_below(3); sequence <= last; sequence++) {
        base_buf_clear(&records);
        uint32_t count = records_put(&records);
        con__batch_put(&(struct con_batch){ sequence, count, base_buf_bytes(&records) }, &segment);
        written += count;
    }
    base_buf_put(&segment, (uint8_t[CON_SECTOR]){ 0 }, CON_SECTOR);
    BASE_ASSERT(try_segment(base_buf_bytes(&segment)) && records_read == written);
    fuzz_try_damaged(&records, try_records);

    bool recomputes = fuzz_below(4);
    fuzz_damage(&segment);
    for (size_t at = 0; recomputes && at + CON_SECTOR <= segment.len; at += CON_SECTOR)
        if (segment.data[at + CON_SECTOR - 1])
            base_put_le32(segment.data + at, base_crc32c(0, segment.data + at + 4, CON_SECTOR - 4));
    if (fuzz_below(16) == 0)
        BASE_ASSERT(con__sectors_correct(segment.data, segment.len) <= segment.len);
    bool accepted = fuzz_exact(base_buf_bytes(&segment), try_segment);
    base_buf_free(&segment);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
