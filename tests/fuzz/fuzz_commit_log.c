/* A tabletserver's damaged commit log is read to its end, or refused with a reason. Unless its
 * checksums were recomputed, it gives only records that were written. The functions blk_* below
 * stand in for the blockstore. */
#include "engine/mutation.h"
#include "fuzz_sim.h"
#include "log/log_format.h"
#include "../unit/tablet/plain_frames.h"
#include "sstable/change.h"

enum { CHECKSUM_AT = 4, OFFSET_AT = 8, LENGTH_AT = 24, PIECES_AT = 28 };

static struct base_buf file;
static struct tab_edit written;
static bool forged;

struct base_status blk_open_read(struct blk_client *client, const char *path, ch_time deadline,
                                 struct blk_reader **reader)
{
    *reader = NULL;
    return BASE_STATUS_OK;
}

struct base_status blk_read(struct blk_reader *reader, uint64_t offset, void *data, size_t len,
                            ch_time deadline, size_t *got)
{
    size_t left = offset < file.len ? file.len - offset : 0;
    *got = len < left ? len : left;
    if (*got)
        memcpy(data, file.data + offset, *got);
    return BASE_STATUS_OK;
}

struct base_status blk_read_record(struct blk_reader *reader, uint64_t offset, void *data,
                                   size_t len, bool (*is_whole)(struct base_bytes record),
                                   ch_time deadline)
{
    BASE_ASSERT(offset + len <= file.len);
    return blk_read(reader, offset, data, len, deadline, &len);
}

struct base_status blk_reader_length(struct blk_reader *reader, ch_time deadline, uint64_t *length)
{
    *length = file.len;
    return BASE_STATUS_OK;
}

void blk_reader_close(struct blk_reader *reader)
{
}

/* ---- reading ---- */

static bool try_key(struct base_bytes key)
{
    struct tab_key parsed = { 0 };
    if (!(tab_key_is_change(key) ? tab_change_parse : tab_key_parse)(key, &parsed))
        return false;
    fuzz_check_within(parsed.row, key);
    fuzz_check_within(parsed.qualifier, key);
    return true;
}

static struct base_status on_record(void *count, const struct tab_record *record)
{
    struct base_bytes rest = record->body, key, value;
    BASE_ASSERT(forged || base_bytes_eq(rest, base_buf_bytes(&written.bytes)));
    while (tab_edit_next(&rest, &key, &value))
        fuzz_exact(key, try_key);
    ++*(size_t *)count;
    return BASE_STATUS_OK;
}

/* Reads the file as a log, for a recovery, or as parts of a redo file. Returns the number of its
 * records, or 0 if it is refused. */
static CH_WAITS size_t file_read(struct base_bytes parts)
{
    size_t count = 0, way = fuzz_below(3);
    enum base_code code = base_status_drop(
        way == 0   ? tab_log_read(NULL, NULL, "/log", CH_NEVER, on_record, &count)
        : way == 1 ? tab_log_salvage(NULL, "/log", CH_NEVER, on_record, &count)
                   : tab_redo_read(NULL, NULL, parts, CH_NEVER, on_record, &count));
    BASE_ASSERT(code == BASE_OK || code == BASE_DATA_LOSS || code == BASE_FAILED_PRECONDITION);
    return code == BASE_OK ? count : 0;
}

/* ---- writing ---- */

static void checksums_recompute(void)
{
    for (size_t at = 0; at + TAB_FRAME_HEADER <= file.len; at++) {
        uint8_t *frame = file.data + at;
        size_t size = TAB_FRAME_HEADER + (size_t)base_get_le32(frame + LENGTH_AT);
        if (memcmp(frame, "TLOG", 4) != 0 || size > file.len - at)
            continue;
        base_put_le64(frame + OFFSET_AT, at);
        base_put_le32(frame + CHECKSUM_AT, base_crc32c(0, frame + OFFSET_AT, size - OFFSET_AT));
        at += size - 1;
    }
}

/* The real writer cuts only batches of megabytes into pieces. */
static void batch_put(uint64_t number)
{
    struct base_buf payload = { 0 };
    tab_record_put(&payload, &(struct tab_record){ 1, number, TAB_RECORD_ENTRIES,
                                                   base_buf_bytes(&written.bytes) });
    for (size_t i = 0, pieces = 1 + fuzz_below(3); i < pieces; i++) {
        size_t at = file.len, from = payload.len * i / pieces, to = payload.len * (i + 1) / pieces;
        struct base_bytes piece = base_bytes(payload.data + from, to - from);
        if (fuzz_below(2))
            tab_frames_put(&file, at, number, piece);
        else
            plain_frames_put(&file, number, TAB_FRAME_RECORDS, piece);
        base_put_le32(file.data + at + PIECES_AT, i | pieces << 16);
    }
    base_buf_free(&payload);
}

static bool one_round(void)
{
    CH_FIBER_ENTRY();
    static const uint8_t zeros[200]; /* make a piece worth compressing */
    struct base_bytes text = BASE_BYTES_LIT("a\0b");
    struct base_buf parts = { 0 };
    size_t batches = 1 + fuzz_below(4);
    written = (struct tab_edit){ 0 };
    tab_edit_delete_row(&written, text);
    tab_edit_set_cell(&written, text, &(struct tab_family){ .name = BASE_BYTES_LIT("f") }, text,
                      1000, base_bytes(zeros, fuzz_below(sizeof(zeros))));
    base_buf_put(&parts, "/redo", 5 + fuzz_below(2)); /* A damaged path may have a NUL. */
    for (size_t i = 0; i < batches; i++) {
        size_t at = file.len;
        batch_put(i);
        base_buf_printf(&parts, "%s%zu+%zu", i ? "," : "#", at, file.len - at);
    }
    checksums_recompute();
    forged = fuzz_below(4);
    BASE_ASSERT(file_read(base_buf_bytes(&parts)) == batches);
    bool replaced = fuzz_damage(fuzz_below(8) ? &file : &parts);
    if (forged)
        checksums_recompute();
    forged |= replaced;
    bool accepted = file_read(base_buf_bytes(&parts)) > 0;
    base_buf_free(&parts);
    base_buf_free(&file);
    tab_edit_free(&written);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_sim_main(argc, argv, one_round);
}
