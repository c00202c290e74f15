/* rowread.c: see rowread.h. admit() holds the rules, both for reads and for compactions. */
#include "rowread.h"

#include <stdlib.h>

#include "chassis/fiber.h"
#include "sstable/change.h"
#include "token.h"

void tab_time_range_encode(uint8_t out[16], int64_t start, int64_t end)
{
    base_put_le64(out, (uint64_t)start);
    base_put_le64(out + 8, (uint64_t)end);
}

/* The greatest number, not above the snapshot, of a range deletion that covers `row` (not encoded);
 * 0: none. *end is the end of that range. */
static uint64_t range_deleted(const struct tab_row_reader *reader, struct base_bytes row,
                              struct base_bytes *end)
{
    const struct tab_range_delete *ranges = reader->ranges;
    uint64_t seq = 0;
    for (size_t i = 0; i < reader->range_count; i++) {
        if (ranges[i].seq <= seq || ranges[i].seq > reader->snapshot ||
            base_bytes_cmp(row, ranges[i].start) < 0 ||
            (ranges[i].end.len && base_bytes_cmp(row, ranges[i].end) >= 0))
            continue;
        seq = ranges[i].seq;
        *end = ranges[i].end;
    }
    return seq;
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
                                       .now_us = now_us };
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
    free(reader->times);
    *reader = (struct tab_row_reader){ 0 };
}

/* ---- the rules ---- */

static void begin_column(struct tab_row_reader *reader)
{
    reader->time_count = 0;
    reader->version_index = reader->emitted = 0;
    reader->any_in_column = false;
}

/* Enters the row that `key` begins with. *end is as for range_deleted. False: it is malformed. */
static bool enter_row(struct tab_row_reader *reader, struct base_bytes key, struct base_bytes *end)
{
    reader->in_row = tab_key_next_row(key, &reader->row, &reader->plain);
    reader->malformed |= !reader->in_row;
    reader->row_deleted = range_deleted(reader, base_buf_bytes(&reader->plain), end);
    reader->family_deleted = 0;
    reader->at_cell = false;
    begin_column(reader);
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

static void add_time_range(struct tab_row_reader *reader, uint64_t seq, struct base_bytes value)
{
    if (value.len != 16)
        return;
    BASE_RESERVE(reader->times, reader->time_cap, reader->time_count + 1);
    reader->times[reader->time_count++] =
        (struct tab_time_range){ (int64_t)base_get_le64(value.data),
                                 (int64_t)base_get_le64(value.data + 8), seq };
}

static bool deleted(const struct tab_row_reader *reader, const struct tab_key *key)
{
    if (key->seq < reader->row_deleted || key->seq < reader->family_deleted)
        return true;
    if (key->kind != TAB_CELL)
        return false;
    for (size_t i = 0; i < reader->time_count; i++) {
        const struct tab_time_range *range = &reader->times[i];
        if (key->seq < range->seq && key->timestamp_us >= range->start &&
            (range->end == 0 || key->timestamp_us < range->end))
            return true;
    }
    return false;
}

/* Applies the next cell of the current column. True: it is live. */
static bool admit_cell(struct tab_row_reader *reader, const struct tab_key *key)
{
    /* An older value of the same cell counts only as a part of an aggregate. */
    if (reader->any_in_column && reader->last_timestamp == key->timestamp_us)
        return reader->family->aggregate && reader->last_live && !deleted(reader, key);
    reader->any_in_column = true;
    reader->last_timestamp = key->timestamp_us;
    reader->last_live =
        !deleted(reader, key) &&
        !tab_gc_drops(&reader->family->gc, reader->gaps ? 0 : reader->version_index++,
                      key->timestamp_us, reader->now_us);
    return reader->last_live;
}

/* Applies the next entry of the current row. True: it is a live cell. *deletion_live: it is a
 * deletion that no newer one covers. */
static bool admit(struct tab_row_reader *reader, const struct tab_key *key, struct base_bytes value,
                  bool *deletion_live)
{
    *deletion_live = false;
    if (key->kind == TAB_ROW_DELETE) {
        *deletion_live = key->seq > reader->row_deleted;
        if (*deletion_live)
            reader->row_deleted = key->seq;
        return false;
    }
    if (!same_family(reader, key))
        enter_family(reader, key);
    if (reader->family_dropped)
        return false;
    if (key->kind == TAB_FAMILY_DELETE) {
        *deletion_live = !deleted(reader, key);
        if (key->seq > reader->family_deleted)
            reader->family_deleted = key->seq;
        return false;
    }
    enter_column(reader, key);
    if (key->kind == TAB_COLUMN_DELETE) {
        *deletion_live = !deleted(reader, key);
        add_time_range(reader, key->seq, value);
        return false;
    }
    return admit_cell(reader, key);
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
        if (!deleted(reader, &part))
            reader->malformed |= !tab_fold_part(&reader->fold, at->value);
        if (++parts % 64 == 0)
            ch_yield_if_long();
        tab_merge_next(merge);
    }
    if (parts > reader->parts_max)
        reader->parts_max = parts;
    return (struct tab_iter){ .valid = !reader->malformed,
                              .key = base_buf_bytes(newest),
                              .value = tab_fold_value(&reader->fold) };
}

static bool is_token(const struct tab_key *key)
{
    return key->kind == TAB_CELL && key->family_id == TAB_TOKENS;
}

bool tab_keep_entry(struct tab_keep *keep, const struct tab_key *key, struct base_bytes value)
{
    struct tab_row_reader *reader = &keep->reader;
    struct base_bytes end;
    if (!base_bytes_eq(key->row, base_buf_bytes(&reader->row)))
        enter_row(reader, key->row, &end);
    bool deletion_live;
    if (admit(reader, key, value, &deletion_live))
        return true;
    if (is_token(key))
        return tab_token_is_kept(key->timestamp_us, reader->now_us);
    return deletion_live && !keep->major;
}

/* ---- reading ---- */

void tab_row_reader_seek(struct tab_row_reader *reader, struct base_bytes row)
{
    base_buf_clear(&reader->scratch);
    tab_key_put_row(&reader->scratch, row);
    struct base_bytes key = base_buf_bytes(&reader->scratch);
    if (reader->in_row && base_bytes_cmp(key, base_buf_bytes(&reader->row)) > 0)
        tab_merge_advance(reader->merge, key);
    else
        tab_merge_seek(reader->merge, key);
    reader->in_row = false;
}

static CH_WAITS void leave_row(struct tab_row_reader *reader)
{
    reader->in_row = false;
    if (reader->at_cell)
        tab_merge_next(reader->merge);
    const struct tab_iter *at = tab_merge_at(reader->merge);
    if (!at || !base_bytes_starts_with(at->key, base_buf_bytes(&reader->row)))
        return;
    base_buf_set(&reader->scratch, base_buf_bytes(&reader->row));
    base_buf_put_u8(&reader->scratch, 0xff);
    tab_merge_advance(reader->merge, base_buf_bytes(&reader->scratch));
}

bool tab_row_reader_next_row(struct tab_row_reader *reader, struct base_bytes *row)
{
    if (reader->in_row)
        leave_row(reader);
    for (;;) {
        const struct tab_iter *at = tab_merge_at(reader->merge);
        struct base_bytes end = BASE_BYTES_EMPTY;
        if (!at || !enter_row(reader, at->key, &end))
            return false;
        *row = base_buf_bytes(&reader->plain);
        if (reader->row_deleted == 0)
            return true;
        if (end.len == 0)
            return true; /* the range has no end to jump to: walk */
        base_buf_clear(&reader->qualifier);
        tab_key_put_row(&reader->qualifier, end);
        tab_merge_skip(reader->merge, base_buf_bytes(&reader->qualifier), reader->row_deleted);
        at = tab_merge_at(reader->merge);
        if (at && base_bytes_starts_with(at->key, base_buf_bytes(&reader->row)))
            return true;
        reader->in_row = false;
    }
}

bool tab_row_reader_prev_row(struct tab_row_reader *reader, struct base_bytes before, bool from_end,
                             struct base_bytes *row)
{
    base_buf_clear(&reader->scratch);
    tab_key_put_row(&reader->scratch, before);
    reader->in_row = false;
    if (!tab_merge_before(reader->merge, base_buf_bytes(&reader->scratch), from_end,
                          &reader->qualifier) ||
        tab_key_is_change(base_buf_bytes(&reader->qualifier)))
        return false;
    struct base_bytes end;
    if (!enter_row(reader, base_buf_bytes(&reader->qualifier), &end))
        return false;
    tab_merge_seek(reader->merge, base_buf_bytes(&reader->row));
    *row = base_buf_bytes(&reader->plain);
    return true;
}

static bool too_new(const struct tab_row_reader *reader, const struct tab_key *key)
{
    return reader->hint.timestamp_end && key->timestamp_us >= reader->hint.timestamp_end;
}

/* Jumps over cells that the caller does not need: newer than the hint's bound, or beyond its count
 * for their column. `same`: the key is a cell of the current column. */
static CH_WAITS bool jump(struct tab_row_reader *reader, const struct tab_key *key, bool same)
{
    const struct tab_read_hint *hint = &reader->hint;
    if (key->kind != TAB_CELL || (!hint->column_cells && !hint->timestamp_end))
        return false;
    if (!same && !same_family(reader, key))
        enter_family(reader, key);
    bool enough = same && hint->column_cells && reader->emitted >= hint->column_cells;
    /* A rule that keeps the newest n versions would not count those that are jumped over. */
    bool counts = !reader->family_dropped && reader->family->gc.kind != TAB_GC_KEEP &&
                  reader->family->gc.kind != TAB_GC_AGE;
    if (!enough && (counts || !too_new(reader, key)))
        return false;
    base_buf_set(&reader->qualifier, key->column);
    base_buf_put_u8(&reader->qualifier, enough ? 3 : 2); /* 3: after every entry of the column */
    if (!enough)
        base_buf_put_be64(&reader->qualifier,
                          ~((uint64_t)(hint->timestamp_end - 1) ^ (1ULL << 63)));
    tab_merge_advance(reader->merge, base_buf_bytes(&reader->qualifier));
    return true;
}

bool tab_row_reader_next_cell(struct tab_row_reader *reader, struct tab_cell_view *cell)
{
    const struct tab_iter *at;
    if (!reader->in_row)
        return false;
    if (reader->at_cell)
        tab_merge_next(reader->merge);
    reader->at_cell = false;
    while ((at = tab_merge_at(reader->merge))) {
        struct tab_key key;
        if (!base_bytes_starts_with(at->key, base_buf_bytes(&reader->row)))
            return false;
        bool same = reader->column.len &&
                    tab_key_parse_cell(at->key, reader->row.len, base_buf_bytes(&reader->column),
                                       reader->family->name.len, &key);
        reader->malformed |= !same && !tab_key_parse(at->key, &key);
        if (reader->malformed || is_token(&key)) /* no cell follows the tokens */
            return false;
        if (++reader->walked % 256 == 0 || reader->hint.costly)
            ch_yield_if_long();
        if (jump(reader, &key, same))
            continue;
        bool deletion;
        /* A cell that is too new is admitted all the same: the garbage rules count it. */
        if (key.seq <= reader->snapshot &&
            (same ? admit_cell(reader, &key) : admit(reader, &key, at->value, &deletion)) &&
            !too_new(reader, &key)) {
            reader->at_cell = !reader->family->aggregate;
            cell->value = reader->at_cell ? at->value
                                          : tab_row_reader_fold(reader, reader->merge, &key).value;
            cell->family = reader->family;
            cell->qualifier = tab_key_plain(key.qualifier, false, &reader->qualifier);
            cell->timestamp_us = key.timestamp_us;
            reader->emitted++;
            return !reader->malformed;
        }
        tab_merge_next(reader->merge);
    }
    return false;
}

struct base_status tab_row_reader_status(const struct tab_row_reader *reader)
{
    if (reader->malformed)
        return base_status_make(BASE_DATA_LOSS, "a malformed key or aggregate");
    return tab_merge_status(reader->merge);
}
