/* log_read.c: reads a sealed segment, which may have gaps, or a tablet's part of a sorted log,
 * which has none: see log_format.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/snappy.h"
#include "chassis/fiber.h"
#include "chassis/sim.h"
#include "log_format.h"

enum { WINDOW_BYTES = 8 << 20, SKIP_BYTES = 4096 };

struct log_reader {
    struct blk_reader *file;
    struct base_buf window; /* bytes of the file from `offset` on */
    uint64_t offset, length;
    uint64_t base;         /* where the file begins in its segment; not 0 after a hole */
    size_t at;             /* within the window */
    struct base_buf batch; /* pieces so far, uncompressed */
    uint64_t batch_number;
    uint16_t next_piece;
    bool whole; /* there are no gaps between frames */
    bool skips_damage;
    ch_time deadline;
};

/* Takes damaged bytes as they are, and zeros for those that no replica gives. Each frame has its
 * own checksum, and those behind the damage are found by their offsets. */
static CH_WAITS struct base_status read_around_damage(struct log_reader *reader, uint64_t offset,
                                                      uint8_t *into, size_t want, size_t *done)
{
    size_t step = want;
    for (*done = 0; *done < want;) {
        step = MIN(step, want - *done);
        struct base_status status = blk_read_record(reader->file, offset + *done, into + *done,
                                                    step, NULL, reader->deadline);
        bool damaged = status.code == BASE_DATA_LOSS;
        BASE_TRY(base_status_unless(status, BASE_DATA_LOSS));
        if (damaged && step > SKIP_BYTES) {
            step /= 2;
            continue;
        }
        if (damaged)
            memset(into + *done, 0, step);
        *done += step;
        step = damaged ? SKIP_BYTES : 2 * step;
    }
    return BASE_STATUS_OK;
}

/* Drops the bytes already used and reads more. *more is false at the end of the file. */
static CH_WAITS struct base_status fill(struct log_reader *reader, bool *more)
{
    if (reader->at) {
        memmove(reader->window.data, reader->window.data + reader->at,
                reader->window.len - reader->at);
        reader->window.len -= reader->at;
    }
    reader->offset += reader->at;
    reader->at = 0;
    uint64_t next = reader->offset + reader->window.len;
    size_t want = WINDOW_BYTES - reader->window.len;
    if (reader->length - next < want)
        want = (size_t)(reader->length - next);
    *more = want > 0;
    if (want == 0)
        return BASE_STATUS_OK;
    size_t got = 0;
    uint8_t *into = base_buf_extend(&reader->window, want);
    struct base_status status =
        reader->skips_damage ? read_around_damage(reader, next, into, want, &got)
                             : blk_read(reader->file, next, into, want, reader->deadline, &got);
    reader->window.len -= want - got;
    if (!base_failed(status) && got < want)
        reader->length = next + got;
    *more = got > 0;
    return status;
}

static CH_WAITS struct base_status give_records(struct base_bytes rest, tab_record_fn *record,
                                                void *self)
{
    struct base_bytes one;
    struct base_status status = BASE_STATUS_OK;
    while (rest.len && !base_failed(status)) {
        struct tab_record parsed;
        if (!base_take_lenbytes(&rest, &one) || !tab_record_parse(one, &parsed))
            return base_status_make(BASE_DATA_LOSS,
                                    "a log record has the right checksum but cannot be parsed");
        if (parsed.kind < TAB_RECORD_ENTRIES || parsed.kind > TAB_RECORD_ROOT)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "a log record has the unknown kind %d", parsed.kind);
        status = record(self, &parsed);
        ch_yield_if_long();
    }
    return status;
}

static CH_WAITS struct base_status take_frame(struct log_reader *reader,
                                              const struct tab_frame *frame, tab_record_fn *record,
                                              void *self)
{
    bool compressed = frame->kind == TAB_FRAME_SNAPPY;
    if (frame->kind == TAB_FRAME_END)
        return BASE_STATUS_OK;
    if (frame->kind != TAB_FRAME_RECORDS && !compressed)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the frame at offset %llu has the unknown kind %d; run the "
                                "version of Strata that wrote it",
                                (unsigned long long)(reader->offset + reader->at), frame->kind);
    if (compressed && reader->skips_damage)
        ch_sim_probe(ch_fiber_env(), "compressed frame salvaged");
    if (frame->pieces == 1 && !compressed)
        return give_records(frame->payload, record, self);
    if (frame->piece == 0) {
        base_buf_clear(&reader->batch);
        reader->batch_number = frame->batch;
        reader->next_piece = 0;
    }
    if (frame->batch != reader->batch_number || frame->piece != reader->next_piece)
        return BASE_STATUS_OK; /* left over from a failed append */
    if (!compressed)
        base_buf_put_bytes(&reader->batch, frame->payload);
    else if (!base_snappy_put_expanded(&reader->batch, frame->payload, TAB_FRAME_PAYLOAD_MAX))
        return base_status_make(BASE_DATA_LOSS,
                                "a log frame has the right checksum but cannot be decompressed");
    reader->next_piece++;
    if (frame->piece + 1 < frame->pieces)
        return BASE_STATUS_OK;
    return give_records(base_buf_bytes(&reader->batch), record, self);
}

static CH_WAITS struct base_status read_frames(struct log_reader *reader, tab_record_fn *record,
                                               void *self)
{
    bool more = true;
    struct base_status status = fill(reader, &more);
    while (!base_failed(status) && reader->at < reader->window.len) {
        struct tab_frame frame;
        struct base_bytes rest =
            base_bytes(reader->window.data + reader->at, reader->window.len - reader->at);
        enum tab_frame_found found =
            tab_frame_parse(rest, reader->base + reader->offset + reader->at, &frame);
        if (found == TAB_FRAME_NONE && reader->whole)
            return base_status_make(BASE_DATA_LOSS, "no frame at offset %llu",
                                    (unsigned long long)(reader->offset + reader->at));
        switch (found) {
        case TAB_FRAME_GOOD:
            status = take_frame(reader, &frame, record, self);
            reader->at += frame.size;
            break;
        case TAB_FRAME_SHORT:
            status = fill(reader, &more);
            if (!base_failed(status) && !more && reader->whole)
                status = base_status_make(BASE_DATA_LOSS, "the file ends in the middle of a frame");
            if (base_failed(status) || more)
                break;
            reader->at++; /* the file ends here: this is no frame */
            break;
        case TAB_FRAME_NONE: {
            const uint8_t *next = memchr(rest.data + 1, TAB_FRAME_FIRST_BYTE, rest.len - 1);
            reader->at += next ? (size_t)(next - rest.data) : rest.len;
            break;
        }
        }
        if (!base_failed(status) && reader->at == reader->window.len)
            status = fill(reader, &more);
    }
    return status;
}

static CH_WAITS struct base_status read_log(struct blk_client *blk, const char *path,
                                            bool skips_damage, ch_time deadline,
                                            tab_record_fn *record, void *self)
{
    struct log_reader reader = { .deadline = deadline,
                                 .batch_number = UINT64_MAX,
                                 .skips_damage = skips_damage };
    /* A recovery names the part after a hole PATH+OFFSET (blockstore.h), and may do so again. */
    for (const char *at = strrchr(path, '/'); at && (at = strchr(at + 1, '+'));)
        reader.base += strtoull(at + 1, NULL, 10);
    struct base_status status = blk_open_read(blk, path, deadline, &reader.file);
    if (base_failed(status))
        return base_status_wrap(status, "read log %s", path);
    status = blk_reader_length(reader.file, deadline, &reader.length);
    if (!base_failed(status))
        status = read_frames(&reader, record, self);
    blk_reader_close(reader.file);
    base_buf_free(&reader.window);
    base_buf_free(&reader.batch);
    return base_status_wrap(status, "read log %s", path);
}

struct base_status tab_log_read(struct ch_env *env, struct blk_client *blk, const char *path,
                                ch_time deadline, tab_record_fn *record, void *self)
{
    return read_log(blk, path, false, deadline, record, self);
}

struct base_status tab_log_salvage(struct blk_client *blk, const char *path, ch_time deadline,
                                   tab_record_fn *record, void *self)
{
    return read_log(blk, path, true, deadline, record, self);
}

/* ---- redo ---- */

struct base_bytes tab_redo_path(struct base_bytes redo)
{
    const uint8_t *parts = redo.len ? memchr(redo.data, '#', redo.len) : NULL;
    return parts ? base_bytes(redo.data, (size_t)(parts - redo.data)) : redo;
}

bool tab_redo_own(struct base_bytes redo)
{
    return tab_redo_path(redo).len == redo.len;
}

static CH_WAITS struct base_status read_part(struct blk_reader *file, uint64_t offset,
                                             uint64_t length, ch_time deadline,
                                             tab_record_fn *record, void *self)
{
    struct log_reader reader = { .file = file,
                                 .offset = offset,
                                 .length = offset + length,
                                 .batch_number = UINT64_MAX,
                                 .whole = true,
                                 .deadline = deadline };
    struct base_status status = read_frames(&reader, record, self);
    if (!base_failed(status) && reader.offset + reader.at != offset + length)
        status = base_status_make(BASE_DATA_LOSS, "the tablet's part ends at offset %llu, not %llu",
                                  (unsigned long long)(reader.offset + reader.at),
                                  (unsigned long long)(offset + length));
    base_buf_free(&reader.window);
    base_buf_free(&reader.batch);
    return status;
}

struct base_status tab_redo_read(struct ch_env *env, struct blk_client *blk, struct base_bytes redo,
                                 ch_time deadline, tab_record_fn *record, void *self)
{
    struct base_arena arena = { 0 };
    const char *path = base_bytes_cstr(&arena, tab_redo_path(redo));
    struct blk_reader *file;
    struct base_status status = BASE_STATUS_OK;
    if (tab_redo_own(redo)) {
        status = tab_log_read(env, blk, path, deadline, record, self);
        base_arena_free(&arena);
        return status;
    }
    char *at = base_bytes_cstr(&arena, redo) + tab_redo_path(redo).len;
    status = blk_open_read(blk, path, deadline, &file);
    if (!base_failed(status)) {
        while (*at && !base_failed(status)) {
            uint64_t offset = strtoull(at + 1, &at, 10);
            uint64_t length = *at == '+' ? strtoull(at + 1, &at, 10) : 0;
            if (length == 0 || (*at && *at != ','))
                status = base_status_make(BASE_DATA_LOSS,
                                          "METADATA's list of the tablet's parts is malformed");
            else
                status = read_part(file, offset, length, deadline, record, self);
        }
        blk_reader_close(file);
    }
    if (base_failed(status))
        status = base_status_wrap(status, "read %s", path);
    base_arena_free(&arena);
    return status;
}
