/* record.c: see record.h. */
#include "record.h"

#include <sys/param.h>

#include "chassis/sim.h"
#include "client/rowset.h"

bool tab_change_uncovers(const struct tab_schema *schema, struct base_bytes change)
{
    struct base_bytes encoded, value;
    struct tab_key key;
    if (tab_change_is_note(change))
        return change.data[1];
    while (tab_edit_next(&change, &encoded, &value)) {
        /* A deletion that begins at the time 0 leaves no older version. */
        if (value.len != 16 || !tab_key_parse(encoded, &key) || key.kind != TAB_COLUMN_DELETE ||
            base_get_le64(value.data) == 0)
            continue;
        const struct tab_family *family = tab_schema_family(schema, key.family);
        if (family && tab_gc_counts_versions(&family->gc))
            return true;
    }
    return false;
}

static void put_change(struct tab_edit *edit, int64_t time_us, struct base_bytes row,
                       struct base_bytes note)
{
    base_buf_clear(&edit->key);
    tab_change_put_prefix(&edit->key, time_us, row);
    base_buf_put_be64(&edit->key, 0); /* room for its number */
    tab_edit_put(edit, base_buf_bytes(&edit->key), note);
}

void tab_changes_stamp(struct tab_tablet *tablet, struct tab_edit *edit)
{
    const Strata__Tablet__V1__StreamMeta *stream = tablet->schema->stream;
    struct base_buf scratch = { 0 };
    int64_t least_us = stream ? MAX(stream->since_us, stream->kept_from_us) : 0;
    int64_t now_us = MAX(ch_wall_us(tablet->store->env), least_us);
    size_t at = 0, end = edit->bytes.len;
    do {
        struct base_bytes rest =
                              end ? base_bytes(edit->bytes.data + at, end - at) : BASE_BYTES_EMPTY,
                          row;
        struct base_bytes entries = tab_edit_next_row(&rest, &scratch, &row);
        uint8_t note[] = { 0, !stream && tab_change_uncovers(tablet->schema, entries) };
        at += entries.len;
        tablet->stamped_us = MAX(now_us, MAX(tablet->stamped_us, tablet->changes_us) + 1);
        put_change(edit, tablet->stamped_us, row,
                   base_bytes(note, stream || !end ? 0 : sizeof(note)));
    } while (at < end);
    base_buf_free(&scratch);
}

struct base_status tab_changes_fence(struct tab_tablet *tablet, struct tab_write *write)
{
    if (write->batch - write->opens_batch < MAX(tablet->stamped_us, tablet->changes_us)) {
        ch_sim_probe(tablet->store->env, "view batch fenced off");
        return base_status_make(BASE_ABORTED, "another maintainer has written to the view");
    }
    tablet->stamped_us = write->batch;
    put_change(&write->edit, write->batch, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

void tab_changes_apply(struct tab_tablet *tablet, struct base_bytes key, struct base_bytes value)
{
    struct tab_key change;
    BASE_ASSERT(tab_change_parse(key, &change));
    if (!base_bytes_eq(change.row, TAB_CHANGES_END)) { /* which is the empty row of a mark */
        tab_memtable_put(tablet->view->memtables[0], key, value);
        tablet->rows_changed_us = MAX(tablet->rows_changed_us, change.timestamp_us);
    }
    tablet->changes_us = MAX(tablet->changes_us, change.timestamp_us);
    ch_cond_broadcast(&tablet->changed);
}

struct base_status tab_changes_mark(struct tab_tablet *tablet, ch_time deadline)
{
    struct tab_write *write;
    BASE_TRY(tab_write_begin(tablet, BASE_BYTES_EMPTY, 0, false, deadline, &write));
    return tab_write_finish(write, BASE_STATUS_OK, deadline);
}

struct tab_merge *tab_changes_open(const struct tab_tablet *tablet, int64_t from_us,
                                   struct tab_claim *claim)
{
    const struct tab_view *view = tablet->view;
    struct tab_iter *sources[TAB_MEMTABLES_MAX + TAB_FILES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < view->memtable_count; i++)
        sources[count++] = tab_memtable_iter(view->memtables[i]);
    for (size_t i = 0; i < view->file_count; i++)
        if (view->files[i]->meta->group == TAB_CHANGES &&
            view->files[i]->meta->last_us >= from_us) {
            sources[count] = tab_sstable_iter(view->files[i], false);
            tab_sstable_limit(sources[count++], claim);
        }
    return tab_merge_new(sources, count);
}

static CH_WAITS struct base_status delete_row(struct tab_tablet *tablet, struct base_bytes row,
                                              struct tab_wait *wait, ch_time deadline)
{
    struct tab_write *write;
    BASE_TRY(tab_write_begin(tablet, row, 1, false, deadline, &write));
    tab_edit_delete_row(&write->edit, row);
    return tab_write_queue(write, BASE_STATUS_OK, wait, deadline);
}

struct base_status tab_changes_drop_rows(struct tab_tablet *tablet, struct base_bytes start,
                                         struct base_bytes end, ch_time deadline)
{
    enum { UNDER_WAY_MAX = 1000 };
    struct tab_span span = { start, end };
    struct base_status status = BASE_STATUS_OK;
    if (!tab_span_clip(&span, base_buf_bytes(&tablet->start), base_buf_bytes(&tablet->end)))
        return status;
    struct tab_wait *wait = tab_wait_new();
    struct tab_cursor cursor;
    struct tab_cell_view cell;
    struct base_bytes row;
    tab_cursor_open(&cursor, tablet, NULL, (struct tab_read_hint){ 0 });
    cursor.claim.all = NULL; /* it waits for rows whose writers may wait for the turn */
    cursor.reader.now_us =
        0; /* rows that are hidden by their age would return with a longer rule */
    tab_row_reader_seek(&cursor.reader, span.start);
    while (!base_failed(status) && tab_row_reader_next_row(&cursor.reader, &row) &&
           tab_range_holds(span.start, span.end, row)) {
        if (tab_row_reader_next_cell(&cursor.reader, &cell))
            status = delete_row(tablet, row, wait, deadline);
        if (!base_failed(status) && wait->pending >= UNDER_WAY_MAX)
            status = tab_wait_all(wait, deadline);
        ch_yield_if_long();
    }
    status = tab_cursor_close(&cursor, status);
    if (!base_failed(status))
        status = tab_wait_all(wait, deadline);
    tab_wait_unref(wait);
    return status;
}
