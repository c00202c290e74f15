/* The commit log of a tabletserver when blockstore fails it, on the simulated world. */
#include <sys/param.h>

#include "log/log_format.h"
#include "placing/story.h"
#include "../../unit/tablet/plain_frames.h"

static CH_WAITS void write_within(int from, int to, ch_time most)
{
    while (from < to)
        OK(cell_set(client, key_of(from++), "q", 1000, BASE_BYTES_LIT("value"), ch_in(env, most)));
}

static CH_WAITS void stuck_segment(void)
{
    write_within(0, 10, 5 * CH_S);
    slow_appends("/tablet/log/0@1/00000001", 3600 * CH_S);
    write_within(10, 20, 10 * CH_S);
    ch_sim_crash(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    cr_assert_eq(row_count(30 * CH_S), 20);
}

/* No append to the log's newest file ever ends, while other files can be written: the log goes on
 * in a new one after seconds, by itself, and nothing is lost by that. */
Test(tablet_log, a_segment_that_is_stuck)
{
    story_run_on(1, stuck_segment, 1, NULL, NULL);
}

static CH_WAITS void slow_store(void)
{
    slow_appends("/tablet/log/", 12 * CH_S);
    write_within(0, 1, 60 * CH_S);
}

/* Every append takes longer than the log waits at first. It waits longer each time, so the write
 * ends; with one patience for ever, it would be begun anew for ever. */
Test(tablet_log, a_store_that_is_slow)
{
    story_run_on(1, slow_store, 2, NULL, NULL);
}

static CH_WAITS void slow_deletion(void)
{
    int64_t count = 0;
    void *reply;
    OK(cell_increment(client, "row", "n", 5, cell_in(cell, 10 * CH_S), &count));
    Strata__Tablet__V1__DropRangeRequest drop = STRATA__TABLET__V1__DROP_RANGE_REQUEST__INIT;
    cr_assert_eq(tablet_count(), 1);
    drop.id = tablets_of(CELL_TABLE)->tablets[0]->id;
    slow_appends("/tablet/log/", 3 * CH_S);
    struct base_status status =
        cell_call(cell, 0, SERVER(DROP_RANGE), &drop, cell_in(cell, CH_S), &arena, &reply);
    cr_assert(base_failed(status), "the log is not slow");
    base_status_free(&status);
    OK(cell_increment(client, "row", "n", 1, cell_in(cell, 20 * CH_S), &count));
    cr_assert_eq(count, 1, "an increment after the deletion made it %lld", (long long)count);
}

/* All rows are deleted; the answer comes too late for the caller, but the deletion happens. Whoever
 * counts on from a row afterwards must not have read it before. */
Test(tablet_log, a_deletion_whose_outcome_is_unknown)
{
    story_run_on(1, slow_deletion, 3, NULL, NULL);
}

/* ---- frames ---- */

static struct base_buf frames;

/* Appends a batch of one record, whose body is `len` times its one-letter name. */
static void batch_put(uint8_t kind, char name, size_t len)
{
    struct base_buf payload = { 0 };
    struct base_bytes body = base_bytes(memset(base_arena_alloc(&arena, len), name, len), len);
    tab_record_put(&payload, &(struct tab_record){ 1, len, TAB_RECORD_ENTRIES, body });
    size_t size = kind == TAB_FRAME_SNAPPY
                      ? tab_frames_put(&frames, frames.len, name, base_buf_bytes(&payload))
                      : plain_frames_put(&frames, name, kind, base_buf_bytes(&payload));
    cr_assert_eq(size < len, kind == TAB_FRAME_SNAPPY);
    base_buf_free(&payload);
}

static struct base_status name_note(void *names, const struct tab_record *record)
{
    const uint8_t *body = record->body.data;
    cr_assert(record->body.len == record->seq && memcmp(body, body + 1, record->seq - 1) == 0);
    base_buf_put_u8(names, *body);
    return BASE_STATUS_OK;
}

/* Moves the frames to a file. A replay and a recovery must both read these records from it. */
static CH_WAITS void frames_give(const char *names, enum base_code code)
{
    struct blk_client *blk = blk_client_new(env, &(struct blk_client_options){ 0 });
    struct blk_writer *writer;
    uint64_t offset;
    OK(blk_open_append(blk, "/log", &(struct blk_append_options){ .create = true }, CH_NEVER,
                       &writer, &offset));
    for (size_t at = 0; at < frames.len; at += BLK_APPEND_MAX) {
        struct base_bytes part = base_bytes(frames.data + at, MIN(frames.len - at, BLK_APPEND_MAX));
        OK(blk_append(writer, &part, 1, CH_NEVER, &offset));
    }
    OK(blk_writer_seal(writer, CH_NEVER));
    blk_writer_close(writer);
    for (int salvages = 0; salvages < 2; salvages++) {
        struct base_buf found = { 0 };
        struct base_status status =
            salvages ? tab_log_salvage(blk, "/log", CH_NEVER, name_note, &found)
                     : tab_log_read(env, blk, "/log", CH_NEVER, name_note, &found);
        cr_assert_eq(base_status_drop(status), code);
        const char *text = base_buf_keep_str(&arena, &found);
        cr_assert_str_eq(text, names);
    }
    OK(blk_delete(blk, "/log", CH_NEVER));
    blk_client_free(blk);
    base_buf_free(&frames);
}

static CH_WAITS void damage_frames_of(uint8_t kind)
{
    batch_put(kind, 'a', 1000);
    batch_put(kind, 'b', 1000);
    frames.data[frames.len - 9] ^= 1;
    batch_put(kind, 'c', 1000);
    batch_put(kind, 'd', TAB_FRAME_PAYLOAD_MAX + 1000);
    frames.len -= 9;                             /* a torn append */
    batch_put(kind, 'e', TAB_FRAME_PAYLOAD_MAX); /* its last piece is too short to be compressed */
    batch_put(TAB_FRAME_RECORDS, 'f', 1000);
    frames_give("acef", BASE_OK);
}

static CH_WAITS void damaged_frames(void)
{
    damage_frames_of(TAB_FRAME_RECORDS);
    damage_frames_of(TAB_FRAME_SNAPPY);
}

/* Damage costs only the batch that it hits, with and without compression. */
Test(tablet_log, frames_behind_damage_are_read)
{
    story_run_on(1, damaged_frames, 4, NULL, NULL);
}

static CH_WAITS void other_kinds(void)
{
    batch_put(TAB_FRAME_END, 'a', 1000);
    batch_put(TAB_FRAME_RECORDS, 'b', 1000);
    batch_put(TAB_FRAME_SNAPPY + 1, 'c', 1000);
    batch_put(TAB_FRAME_RECORDS, 'd', 1000);
    frames_give("b", BASE_FAILED_PRECONDITION);
}

/* Only the kind that ended the oldest logs is skipped. Any other may hold acknowledged writes. */
Test(tablet_log, an_unknown_frame_is_an_error)
{
    story_run_on(1, other_kinds, 5, NULL, NULL);
}

/* Writes 400 kB, which must fill several segments. Returns the bytes that were stored. */
static CH_WAITS uint64_t stored_of(bool is_random, int first_row)
{
    static uint8_t value[20000];
    uint64_t bytes = blk_double_counts().appended_bytes;
    uint64_t segments = counted("strata_tablet_log_segments_total");
    for (size_t i = 0; i < sizeof(value); i++)
        value[i] = is_random ? (uint8_t)ch_random(env) : 0;
    for (int row = first_row; row < first_row + 20; row++)
        OK(cell_set(client, key_of(row), "q", 1000, base_bytes(value, sizeof(value)),
                    ch_in(env, CH_S)));
    cr_assert_geq(counted("strata_tablet_log_segments_total") - segments, 2);
    return blk_double_counts().appended_bytes - bytes;
}

static CH_WAITS void random_then_zeros(void)
{
    cr_assert_gt(stored_of(true, 0), 400000);
    cr_assert_lt(stored_of(false, 20), 40000);
    ch_sim_crash(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    cr_assert_eq(row_count(30 * CH_S), 40);
}

/* A segment holds no more records with compression than without, so a replay takes no longer. */
Test(tablet_log, is_compressed_where_that_helps)
{
    story_run_on(1, random_then_zeros, 6, FLAGS("--log-segment-bytes=128KiB"), NULL);
}
