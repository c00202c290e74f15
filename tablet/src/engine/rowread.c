/* rowread.c: see rowread.h. admit() holds the rules, both for reads and for compactions. */
#include "rowread.h"

#include <sys/param.h>

#include "base/search.h"
#include "chassis/fiber.h"
#include "garbage.h"
#include "metadata/metadata_key.h"
#include "sstable/change.h"
#include "token.h"

enum {
    STEPS = 4,         /* cost about as much as a seek */
    STEP_BYTES = 1024, /* of a value count as one more step, because they fill blocks */
    ASK_AFTER_MAX = 32,
    PROOF_STEPS_MAX = 32 /* The proof that a row is empty is worth so many steps. */
};

void tab_time_range_encode(uint8_t out[16], int64_t start, int64_t end)
{
    base_put_le64(out, (uint64_t)start);
    base_put_le64(out + 8, (uint64_t)end);
}

/* Narrows the span around `row`, so that `edge` is not inside it. */
static void narrow(struct tab_span *span, struct base_bytes row, struct base_bytes edge)
{
    bool passed = base_bytes_cmp(edge, row) <= 0;
    tab_span_clip(span, passed ? edge : BASE_BYTES_EMPTY, passed ? BASE_BYTES_EMPTY : edge);
}

/* Lets an empty range cover the row, if that is newer than the deleted ranges there. */
static void find_empty(struct tab_row_reader *reader, struct base_bytes row)
{
    size_t next =
        BASE_SEARCH(i, reader->empty_count, base_bytes_cmp(reader->empty[i].start, row) <= 0);
    if (next < reader->empty_count)
        narrow(&reader->around, row, reader->empty[next].start);
    if (next == 0)
        return;
    const struct tab_range_delete *range = &reader->empty[next - 1];
    BASE_ASSERT(range->seq <= reader->snapshot + 1); /* Its finder had no later snapshot. */
    narrow(&reader->around, row, range->start);
    narrow(&reader->around, row, range->end);
    if (tab_range_holds(range->start, range->end, row) &&
        (!reader->covering || range->seq > reader->covering->seq)) {
        reader->covering = range;
        reader->shortcuts |= TAB_MET_EMPTY_RANGE;
    }
}

/* Sets reader->covering for a row that is not encoded. */
static void find_covering(struct tab_row_reader *reader, struct base_bytes row)
{
    if (reader->knows_around && tab_range_holds(reader->around.start, reader->around.end, row))
        return;
    reader->knows_around = true;
    reader->around = (struct tab_span){ 0 };
    reader->covering = NULL;
    for (size_t i = 0; i < reader->range_count; i++) {
        const struct tab_range_delete *range = &reader->ranges[i];
        narrow(&reader->around, row, range->start);
        narrow(&reader->around, row, range->end);
        if (range->seq <= reader->snapshot && tab_range_holds(range->start, range->end, row) &&
            (!reader->covering || range->seq > reader->covering->seq))
            reader->covering = range;
    }
    if (reader->now_us >= reader->empty_from_us)
        find_empty(reader, row);
}

void tab_row_reader_init(struct tab_row_reader *reader, struct tab_merge *merge,
                         const struct tab_schema *schema, const struct tab_range_delete *ranges,
                         size_t range_count, uint64_t snapshot, int64_t now_us)
{
    *reader = (struct tab_row_reader){ .merge = merge,
                                       .schema = schema,
                                       .ranges = ranges,
                                       .range_count = range_count,
                                       .snapshot = snapshot,
                                       .now_us = now_us,
                                       .ask_after = STEPS };
}

void tab_row_reader_destroy(struct tab_row_reader *reader)
{
    tab_merge_free(reader->merge);
    base_buf_free(&reader->row);
    base_buf_free(&reader->plain);
    base_buf_free(&reader->column);
    base_buf_free(&reader->scratch);
    base_buf_free(&reader->qualifier);
    base_buf_free(&reader->family_prefix);
    base_buf_free(&reader->fold_key);
    tab_fold_free(&reader->fold);
    tab_empty_finder_free(&reader->finder);
    tab_deleted_times_free(&reader->times);
    *reader = (struct tab_row_reader){ 0 };
}

/* ---- the rules ---- */

static void begin_column(struct tab_row_reader *reader)
{
    tab_deleted_times_clear(&reader->times);
    reader->column_deleted = 0;
    reader->version_index = reader->emitted = 0;
    reader->any_in_column = false;
}

static void begin_row(struct tab_row_reader *reader)
{
    reader->row_deleted = reader->covering ? reader->covering->seq : 0;
    reader->family_deleted = 0;
    reader->at_cell = reader->at_start = reader->at_end = false;
    reader->unasked = 0;
    begin_column(reader);
}

/* Enters the row that `key` begins with. False: it is malformed. */
static bool enter_row(struct tab_row_reader *reader, struct base_bytes key)
{
    reader->in_row = tab_key_next_row(key, &reader->row, &reader->plain);
    reader->malformed |= !reader->in_row;
    if (reader->range_count || reader->empty_count)
        find_covering(reader, base_buf_bytes(&reader->plain));
    if (reader->finder.is_open && reader->in_row)
        tab_empty_finder_advance(&reader->finder, base_buf_bytes(&reader->plain),
                                 tab_merge_moves(reader->merge));
    reader->finder.row = reader->finder.report ? TAB_ROW_PROVING : TAB_ROW_UNPROVEN;
    begin_row(reader);
    return reader->in_row;
}

static void enter_family(struct tab_row_reader *reader, const struct tab_key *key)
{
    base_buf_clear(&reader->column);
    base_buf_set(&reader->family_prefix, key->family);
    base_buf_put_le32(&reader->family_prefix, key->family_id);
    reader->family_deleted = 0;
    reader->family = tab_schema_family(reader->schema, key->family);
    reader->family_dropped = !reader->family || reader->family->id != key->family_id;
}

static bool same_family(const struct tab_row_reader *reader, const struct tab_key *key)
{
    const struct base_buf *prefix = &reader->family_prefix;
    return prefix->len == key->family.len + 4 &&
           memcmp(prefix->data, key->family.data, key->family.len) == 0 &&
           base_get_le32(prefix->data + key->family.len) == key->family_id;
}

static void enter_column(struct tab_row_reader *reader, const struct tab_key *key)
{
    struct base_bytes column =
        base_bytes(key->column.data + key->row.len, key->column.len - key->row.len);
    if (base_bytes_eq(column, base_buf_bytes(&reader->column)))
        return;
    base_buf_set(&reader->column, column);
    begin_column(reader);
}

/* Enters the key's family and column, as far as it has them. False: the family was dropped. */
static bool enter(struct tab_row_reader *reader, const struct tab_key *key)
{
    if (key->kind == TAB_ROW_DELETE)
        return true;
    if (!same_family(reader, key))
        enter_family(reader, key);
    if (!reader->family_dropped && key->kind != TAB_FAMILY_DELETE)
        enter_column(reader, key);
    return !reader->family_dropped;
}

/* False: newer deletions make it needless. */
static bool add_time_range(struct tab_row_reader *reader, uint64_t seq, struct base_bytes value)
{
    if (value.len != 16)
        return true;
    struct tab_time_range range = { (int64_t)(base_get_le64(value.data) & INT64_MAX),
                                    (int64_t)((base_get_le64(value.data + 8) - 1) & INT64_MAX),
                                    seq };
    if (range.first > 0 || range.last < INT64_MAX)
        return tab_deleted_times_add(&reader->times, range);
    reader->column_deleted = seq;
    return true;
}

/* The deleted time range that hides a cell; NULL: there is none. */
static const struct tab_time_range *hiding_range(struct tab_row_reader *reader,
                                                 const struct tab_key *key)
{
    if (!reader->times.count || key->kind != TAB_CELL)
        return NULL;
    const struct tab_time_range *range = tab_deleted_times_find(&reader->times, key->timestamp_us);
    return range && key->seq < range->seq ? range : NULL;
}

/* For an entry of the current column. */
static bool deleted(struct tab_row_reader *reader, const struct tab_key *key)
{
    return key->seq < reader->row_deleted || key->seq < reader->family_deleted ||
           key->seq < reader->column_deleted || hiding_range(reader, key);
}

/* Whether a newer entry of the same cell has just been applied. */
static bool repeats_cell(const struct tab_row_reader *reader, const struct tab_key *key)
{
    return reader->any_in_column && reader->last_timestamp == key->timestamp_us;
}

/* Applies the next cell of the current column. True: it is live. */
static bool admit_cell(struct tab_row_reader *reader, const struct tab_key *key)
{
    /* An older value of the same cell counts only as a part of an aggregate. */
    if (repeats_cell(reader, key))
        return reader->family->aggregate && reader->last_live && !deleted(reader, key);
    /* The garbage rules count versions from the newest, so no seek may have gone back. */
    BASE_ASSERT(!reader->any_in_column || key->timestamp_us < reader->last_timestamp);
    reader->any_in_column = true;
    reader->last_timestamp = key->timestamp_us;
    bool spared = reader->spared_from_seq && key->seq >= reader->spared_from_seq;
    reader->last_live =
        !deleted(reader, key) &&
        (reader->family->gc.kind == TAB_GC_KEEP ||
         !tab_gc_drops(&reader->family->gc, reader->gaps ? 0 : reader->version_index++,
                       key->timestamp_us, spared ? 0 : reader->now_us));
    return reader->last_live;
}

/* Applies the next entry of the current row, which has been entered. True: it is a live cell, or a
 * deletion that no newer one covers. */
static bool admit(struct tab_row_reader *reader, const struct tab_key *key, struct base_bytes value)
{
    switch (key->kind) {
    case TAB_ROW_DELETE:
        reader->row_deleted = MAX(reader->row_deleted, key->seq);
        return key->seq == reader->row_deleted;
    case TAB_FAMILY_DELETE:
        reader->family_deleted = MAX(reader->family_deleted, key->seq);
        return key->seq == reader->family_deleted && key->seq >= reader->row_deleted;
    case TAB_COLUMN_DELETE:
        return !deleted(reader, key) && add_time_range(reader, key->seq, value);
    default:
        return admit_cell(reader, key);
    }
}

static void count_dead(struct tab_row_reader *reader, uint64_t seq)
{
    ++*(seq > reader->flushed_seq ? &reader->dead_in_memory : &reader->dead_in_files);
}

struct tab_iter tab_row_reader_fold(struct tab_row_reader *reader, struct tab_merge *merge,
                                    struct tab_key *key)
{
    const struct tab_iter *at = tab_merge_at(merge);
    struct base_buf *newest = &reader->fold_key;
    struct tab_key part = *key;
    uint64_t parts = 0;
    base_buf_set(newest, at->key);
    reader->malformed |= !tab_key_parse(base_buf_bytes(newest), key);
    struct base_bytes cell = base_bytes(newest->data, newest->len - sizeof(key->seq));
    tab_fold_begin(&reader->fold, reader->family->aggregate);
    for (; at && base_bytes_starts_with(at->key, cell); at = tab_merge_at(merge)) {
        part.seq = tab_key_seq(at->key);
        if (deleted(reader, &part)) /* and so are all older parts */
            break;
        if (at->unloaded && !tab_merge_load(merge))
            break;
        reader->malformed |= !tab_fold_part(&reader->fold, at->value);
        if (parts)
            count_dead(reader, part.seq);
        if (++parts % 64 == 0)
            ch_yield_if_long();
        tab_merge_next(merge);
    }
    return (struct tab_iter){ .valid = !reader->malformed,
                              .key = base_buf_bytes(newest),
                              .value = tab_fold_value(&reader->fold) };
}

static bool is_token(const struct tab_key *key)
{
    return key->kind == TAB_CELL && key->family_id == TAB_TOKENS;
}

static bool is_pinned(struct tab_keep *keep, const struct tab_key *key)
{
    struct base_bytes row = tab_key_plain(key->row, true, &keep->reader.scratch);
    for (size_t i = 0; i < keep->other_count; i++)
        if (tab_file_pins_cell(keep->others[i], keep->reader.family, key, row))
            return true;
    return false;
}

/* Pinned garbage counts as live, so all parts of such an aggregate stay with its newest one. */
static bool keep_cell(struct tab_keep *keep, const struct tab_key *key)
{
    struct tab_row_reader *reader = &keep->reader;
    bool repeats = repeats_cell(reader, key);
    if (admit_cell(reader, key))
        return true;
    if (repeats || deleted(reader, key))
        return false;
    reader->last_live = is_pinned(keep, key);
    return reader->last_live;
}

bool tab_keep_entry(struct tab_keep *keep, const struct tab_key *key, struct base_bytes value)
{
    struct tab_row_reader *reader = &keep->reader;
    if (!base_bytes_eq(key->row, base_buf_bytes(&reader->row))) {
        base_buf_set(&reader->row, key->row);
        if (reader->range_count) /* nothing else needs the row decoded */
            find_covering(reader, tab_key_plain(key->row, true, &reader->scratch));
        begin_row(reader);
    }
    if (!enter(reader, key))
        return is_token(key) && tab_token_is_kept(key->timestamp_us, reader->now_us);
    if (key->kind == TAB_CELL)
        return keep_cell(keep, key);
    return admit(reader, key, value) && !keep->major;
}

/* ---- reading ---- */

/* The reader has passed the last entry of its row. A malformed entry may hide live cells, and later
 * scans must report it too. */
static void end_row(struct tab_row_reader *reader)
{
    if (reader->finder.row == TAB_ROW_PROVING && !reader->malformed)
        tab_empty_finder_prove(&reader->finder, base_buf_bytes(&reader->plain),
                               tab_merge_moves(reader->merge));
}

/* The reader has found no further row. After a failure there may be some all the same. */
static void end_rows(struct tab_row_reader *reader)
{
    if (reader->finder.is_open && base_status_drop(tab_row_reader_status(reader)) == BASE_OK)
        tab_empty_finder_advance(&reader->finder, BASE_BYTES_EMPTY, tab_merge_moves(reader->merge));
    tab_empty_finder_close(&reader->finder);
}

void tab_row_reader_seek(struct tab_row_reader *reader, struct base_bytes row)
{
    tab_empty_finder_close(&reader->finder);
    reader->finder.reversed = false;
    base_buf_clear(&reader->scratch);
    tab_key_put_row(&reader->scratch, row);
    tab_merge_seek(reader->merge, base_buf_bytes(&reader->scratch));
    reader->in_row = false;
}

static CH_WAITS void leave_row(struct tab_row_reader *reader)
{
    reader->in_row = false;
    if (reader->at_end)
        return;
    if (reader->at_cell)
        tab_merge_next(reader->merge);
    const struct tab_iter *at = tab_merge_at(reader->merge);
    if (!at || !base_bytes_starts_with(at->key, base_buf_bytes(&reader->row)))
        return;
    reader->shortcuts |= TAB_SOUGHT_PAST_ROW;
    tab_key_seek_past(&reader->scratch, base_buf_bytes(&reader->row));
    tab_merge_advance(reader->merge, base_buf_bytes(&reader->scratch));
}

/* An empty row stays empty. */
static struct base_bytes encode_row(struct base_buf *out, struct base_bytes row)
{
    base_buf_clear(out);
    if (row.len)
        tab_key_put_row(out, row);
    return base_buf_bytes(out);
}

bool tab_row_reader_next_row(struct tab_row_reader *reader, struct base_bytes *row)
{
    if (reader->in_row)
        leave_row(reader);
    for (;;) {
        const struct tab_iter *at = tab_merge_at(reader->merge);
        if (!at || !enter_row(reader, at->key)) {
            end_rows(reader);
            return false;
        }
        *row = base_buf_bytes(&reader->plain);
        reader->at_start = !reader->covering || tab_key_seq(at->key) >= reader->row_deleted;
        if (reader->at_start)
            return true;
        reader->shortcuts |= TAB_SOUGHT_PAST_RANGE;
        tab_merge_skip(reader->merge, encode_row(&reader->scratch, reader->covering->end),
                       reader->row_deleted);
        at = tab_merge_at(reader->merge);
        if (at && base_bytes_starts_with(at->key, base_buf_bytes(&reader->row)))
            return true;
        end_row(reader);
        reader->in_row = false;
    }
}

bool tab_row_reader_prev_row(struct tab_row_reader *reader, struct base_bytes before, bool from_end,
                             struct base_bytes *row)
{
    struct base_bytes found;
    struct base_buf start = { 0 };
    const struct tab_range_delete *range = NULL;
    base_buf_clear(&reader->scratch);
    bool goes_on =
        !from_end && reader->in_row && base_bytes_eq(before, base_buf_bytes(&reader->plain));
    if (!goes_on || !reader->finder.reversed)
        tab_empty_finder_close(&reader->finder);
    reader->finder.reversed = true;
    if (goes_on)
        base_buf_put_bytes(&reader->scratch, base_buf_bytes(&reader->row));
    else if (!from_end)
        tab_key_put_row(&reader->scratch, before);
    /* In a deleted range it looks again, and then older sources begin before that range. */
    for (;;) {
        reader->in_row = false;
        if (!tab_merge_before(reader->merge, base_buf_bytes(&reader->scratch),
                              range ? range->seq : 0, base_buf_bytes(&start), &found) ||
            tab_key_is_change(found) || !enter_row(reader, found) || reader->covering == range ||
            tab_key_seq(found) >= reader->row_deleted)
            break;
        reader->shortcuts |= TAB_SOUGHT_BEFORE_RANGE;
        end_row(reader); /* If the row has newer entries, the next search enters it again. */
        range = reader->covering;
        encode_row(&start, range->start);
        tab_key_seek_past(&reader->scratch, base_buf_bytes(&reader->row));
    }
    base_buf_free(&start);
    reader->shortcuts |= TAB_SOUGHT_BACKWARDS;
    if (reader->in_row)
        tab_merge_seek_found(reader->merge, base_buf_bytes(&reader->row));
    else
        end_rows(reader);
    *row = base_buf_bytes(&reader->plain);
    return reader->in_row;
}

void tab_row_reader_rewind(struct tab_row_reader *reader)
{
    tab_merge_seek(reader->merge, base_buf_bytes(&reader->row));
    begin_row(reader);
}

/* ---- seeking within a row. The merge stands at `key`, and targets are in reader->scratch. ---- */

static size_t steps_of(const struct tab_iter *at)
{
    return 1 + at->value.len / STEP_BYTES;
}

/* Whether the rule must still count the column's cells, of which `counted` have been seen. */
static bool counts_versions(const struct tab_gc *gc, uint64_t counted)
{
    bool counts = gc->kind == TAB_GC_VERSIONS && counted < (uint64_t)gc->versions;
    for (size_t i = 0; i < gc->rule_count; i++)
        counts |= counts_versions(&gc->rules[i], counted);
    return counts;
}

static bool is_garbage(const struct tab_row_reader *reader, int64_t timestamp_us)
{
    /* The caller skips all older cells too, but one of them may be spared. */
    int64_t now_us = reader->spared_from_seq ? 0 : reader->now_us;
    return tab_gc_drops(&reader->family->gc, reader->version_index, timestamp_us, now_us);
}

/* Finds the end of the dead entries that begin with this one. Returns the number below which
 * entries are dead there: UINT64_MAX for all of them, 0 for none. */
static uint64_t aim_past_dead(struct tab_row_reader *reader, const struct tab_key *key)
{
    struct base_buf *target = &reader->scratch;
    if (key->kind == TAB_ROW_DELETE || key->seq < reader->row_deleted) {
        tab_key_seek_past(target, key->row);
        return reader->row_deleted;
    }
    if (key->kind == TAB_FAMILY_DELETE || reader->family_dropped ||
        key->seq < reader->family_deleted) {
        tab_key_seek_past(target, tab_key_family_prefix(key));
        return reader->family_dropped ? UINT64_MAX : reader->family_deleted;
    }
    tab_key_seek_past(target, key->column);
    if (key->kind == TAB_CELL && is_garbage(reader, key->timestamp_us))
        return UINT64_MAX; /* a rule that drops a cell drops all older ones too */
    if (key->kind == TAB_COLUMN_DELETE || key->seq < reader->column_deleted)
        return reader->column_deleted;
    const struct tab_time_range *range = hiding_range(reader, key);
    tab_key_seek_time(target, key, (range ? range->first : MAX(key->timestamp_us, 0)) - 1);
    return range ? range->seq : UINT64_MAX; /* without a range, the cell was overwritten */
}

static CH_WAITS void seek_past_dead(struct tab_row_reader *reader, const struct tab_key *key)
{
    uint64_t below = aim_past_dead(reader, key);
    tab_merge_next(reader->merge);
    if (!below)
        return;
    reader->shortcuts |= below == UINT64_MAX ? TAB_SOUGHT_PAST_GARBAGE : TAB_SOUGHT_PAST_DELETED;
    tab_merge_skip(reader->merge, base_buf_bytes(&reader->scratch), below);
}

/* Aims at a time in the key's column. False: the reader must step there, because it has yet to see
 * the column's deletions, or to count its versions. */
static bool aim_at_time(struct tab_row_reader *reader, const struct tab_key *key,
                        int64_t timestamp_us)
{
    if (timestamp_us == TAB_COLUMN_END) {
        tab_key_seek_past(&reader->scratch, key->column);
        return true;
    }
    if (key->kind != TAB_CELL || key->timestamp_us <= timestamp_us ||
        counts_versions(&reader->family->gc, reader->version_index))
        return false;
    tab_key_seek_time(&reader->scratch, key, timestamp_us);
    return true;
}

static struct tab_cell_position position_of(struct tab_row_reader *reader,
                                            const struct tab_key *key)
{
    return (struct tab_cell_position){ TAB_IN_COLUMN, key->family,
                                       tab_key_plain(key->qualifier, false, &reader->qualifier),
                                       key->kind == TAB_CELL ? key->timestamp_us
                                                             : TAB_COLUMN_START };
}

enum course { STAY, SEEK, LEAVE_ROW };

static enum course ask(struct tab_row_reader *reader, const struct tab_key *key)
{
    struct tab_cell_position from = position_of(reader, key);
    struct tab_cell_position need = reader->hint.need(reader->hint.self, from);
    BASE_ASSERT(!tab_cell_position_is_before(&need, &from)); /* a seek only moves forward */
    if (need.kind == TAB_ROW_END) {
        reader->shortcuts |= TAB_FILTER_LEFT_ROW;
        return LEAVE_ROW;
    }
    if (!base_bytes_eq(need.family, from.family)) {
        reader->shortcuts |= TAB_FILTER_SOUGHT_FAMILY;
        tab_key_seek_family(&reader->scratch, key, need.family);
    } else if (need.kind == TAB_FAMILY_END) {
        reader->shortcuts |= TAB_FILTER_SOUGHT_FAMILY;
        tab_key_seek_past(&reader->scratch, tab_key_family_prefix(key));
    } else if (!base_bytes_eq(need.qualifier, from.qualifier)) {
        reader->shortcuts |= TAB_FILTER_SOUGHT_COLUMN;
        tab_key_seek_column(&reader->scratch, key, need.qualifier);
    } else if (aim_at_time(reader, key, need.timestamp_us)) {
        reader->shortcuts |= TAB_FILTER_SOUGHT_TIME;
    } else {
        return STAY;
    }
    return SEEK;
}

/* Seeks past what the caller does not need, from an entry of a column. A question costs about as
 * much as a step, so questions become rarer while they save nothing. But one comes before each
 * large value, and before each aggregate, which may have many parts. */
static CH_WAITS enum course follow_hint(struct tab_row_reader *reader, const struct tab_iter *at,
                                        const struct tab_key *key)
{
    const struct tab_read_hint *hint = &reader->hint;
    bool enough = hint->column_cells && reader->emitted >= hint->column_cells;
    reader->unasked += steps_of(at);
    if ((enough || hint->timestamp_end > 0) &&
        aim_at_time(reader, key, enough ? TAB_COLUMN_END : hint->timestamp_end - 1)) {
        reader->shortcuts |= enough ? TAB_SOUGHT_PAST_VERSIONS : TAB_SOUGHT_TIME;
        tab_merge_advance(reader->merge, base_buf_bytes(&reader->scratch));
        return SEEK;
    }
    if (!hint->need ||
        (reader->unasked < reader->ask_after && !reader->family->aggregate && !at->unloaded))
        return STAY;
    enum course course = ask(reader, key);
    uint64_t moves = tab_merge_moves(reader->merge);
    if (course == SEEK)
        tab_merge_advance(reader->merge, base_buf_bytes(&reader->scratch));
    bool saved = course == LEAVE_ROW || tab_merge_moves(reader->merge) - moves > 2;
    reader->ask_after = saved ? 2 : MIN(2 * reader->ask_after, (size_t)ASK_AFTER_MAX);
    reader->unasked = 0;
    return course;
}

/* A hint that leaves out deleted entries would spoil the proof that their row is empty. So the
 * reader steps over a few of them unasked. `steps` counts them. */
static bool proves_row(const struct tab_row_reader *reader, const struct tab_key *key,
                       size_t *steps)
{
    return reader->finder.row == TAB_ROW_PROVING &&
           key->seq < MAX(reader->row_deleted, reader->family_deleted) &&
           ++*steps <= PROOF_STEPS_MAX;
}

/* ---- cells ---- */

static CH_WAITS bool take_cell(struct tab_row_reader *reader, const struct tab_iter *at,
                               struct tab_key *key, struct tab_cell_view *cell)
{
    const struct tab_read_hint *hint = &reader->hint;
    if (at->unloaded) {
        if (hint->needs_value && !hint->needs_value(hint->self, position_of(reader, key)))
            reader->shortcuts |= TAB_VALUE_LEFT_OUT;
        else if (!tab_merge_load(reader->merge))
            return false;
    }
    reader->at_cell = !reader->family->aggregate;
    cell->value =
        reader->at_cell ? at->value : tab_row_reader_fold(reader, reader->merge, key).value;
    cell->family = reader->family;
    cell->qualifier = tab_key_plain(key->qualifier, false, &reader->qualifier);
    cell->timestamp_us = key->timestamp_us;
    reader->emitted++;
    reader->live++;
    return !reader->malformed;
}

bool tab_row_reader_next_cell(struct tab_row_reader *reader, struct tab_cell_view *cell)
{
    const struct tab_iter *at;
    size_t dead_steps = 0, proof_steps = 0;
    if (!reader->in_row)
        return false;
    if (reader->at_cell)
        tab_merge_next(reader->merge);
    reader->at_cell = false;
    while ((at = tab_merge_at(reader->merge))) {
        struct tab_key key;
        reader->at_end =
            !reader->at_start && !base_bytes_starts_with(at->key, base_buf_bytes(&reader->row));
        reader->at_start = false;
        if (reader->at_end)
            break;
        bool same = reader->column.len &&
                    tab_key_parse_cell(at->key, reader->row.len, base_buf_bytes(&reader->column),
                                       reader->family->name.len, &key);
        reader->malformed |= !same && !tab_key_parse_in_row(at->key, reader->row.len, &key);
        if (reader->malformed || is_token(&key)) /* no cell follows the tokens */
            break;
        if (++reader->walked % 256 == 0 || reader->hint.costly)
            ch_yield_if_long();
        bool entered = same || enter(reader, &key);
        bool in_column = entered && (key.kind == TAB_CELL || key.kind == TAB_COLUMN_DELETE);
        bool asks = in_column && !proves_row(reader, &key, &proof_steps);
        enum course course = asks ? follow_hint(reader, at, &key) : STAY;
        if (course != STAY)
            reader->finder.row = TAB_ROW_UNPROVEN;
        if (course == LEAVE_ROW)
            return false;
        if (course == SEEK)
            continue;
        bool seen = key.seq <= reader->snapshot;
        if (seen && entered && admit(reader, &key, at->value) && key.kind == TAB_CELL) {
            reader->finder.row = TAB_ROW_UNPROVEN;
            /* A cell that is too new is admitted all the same: the garbage rules count it. */
            if (!reader->hint.timestamp_end || key.timestamp_us < reader->hint.timestamp_end)
                return take_cell(reader, at, &key, cell);
        } else if (seen) {
            count_dead(reader, key.seq);
            dead_steps += steps_of(at);
        }
        if (dead_steps < STEPS) {
            tab_merge_next(reader->merge);
        } else {
            seek_past_dead(reader, &key);
            dead_steps = 0;
        }
    }
    end_row(reader);
    return false;
}

struct base_status tab_row_reader_status(const struct tab_row_reader *reader)
{
    if (reader->malformed)
        return base_status_make(BASE_DATA_LOSS, "a malformed key or aggregate");
    return tab_merge_status(reader->merge);
}
