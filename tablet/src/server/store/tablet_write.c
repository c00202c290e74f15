/* tablet_write.c: takes a checked edit to the log and, once it is durable, into the memtable: see
 * tablet.h, invariants 1 and 2.
 *
 * tab_write_begin enters the tablet and locks the row. tab_write_queue waits for room in memory,
 * numbers the entries and hands them to the log. The log calls on_applied in order, which fills the
 * memtable, releases the lock, leaves the tablet and tells the waiter. If the log ends, on_applied
 * does the same without the memtable. */
#include <stdlib.h>

#include "server/changes/record.h"
#include "chassis/clock.h"
#include "chassis/trace.h"
#include "collect.h"
#include "log/log_format.h"
#include "tablet.h"
#include "chassis/usage.h"

enum {
    WRITING_BYTES_MAX = 32 << 20, /* of users' writes that are not in a memtable yet */
    FEW_KEY_BYTES = 64 << 10,     /* so many copies of a key need no turn */
    RESERVE_PARTS = 8             /* METADATA and the root tablet each get such a part */
};

/* ---- levels ---- */

enum tab_level tab_level_of(uint64_t table, struct base_bytes start)
{
    if (table != TAB_TABLE_METADATA)
        return TAB_LEVEL_USERS;
    return start.len ? TAB_LEVEL_METADATA : TAB_LEVEL_ROOT;
}

void tab_store_rooms_init(struct tab_store *store, uint64_t memory_bytes_max)
{
    uint64_t reserve = memory_bytes_max / RESERVE_PARTS, users = memory_bytes_max - 2 * reserve;
    uint64_t writing = users / 4 < WRITING_BYTES_MAX ? users / 4 : WRITING_BYTES_MAX;
    tab_room_init(&store->rooms[TAB_LEVEL_ROOT], store->env, reserve, reserve / 2);
    tab_room_init(&store->rooms[TAB_LEVEL_METADATA], store->env, reserve, reserve / 2);
    tab_room_init(&store->rooms[TAB_LEVEL_USERS], store->env, users, writing);
    ch_sem_init(&store->key_copies, 2 * TAB_KEY_COPIES_MAX);
}

/* ---- waiting ---- */

struct tab_wait *tab_wait_new(void)
{
    struct tab_wait *wait = base_calloc(1, sizeof(*wait));
    wait->refs = 1;
    return wait;
}

void tab_wait_unref(struct tab_wait *wait)
{
    if (--wait->refs > 0)
        return;
    base_status_free(&wait->status);
    free(wait);
}

struct base_status tab_wait_all(struct tab_wait *wait, ch_time deadline)
{
    while (wait->pending > 0) {
        wait->spans = ch_spans();
        enum ch_outcome outcome =
            CH_TRACE_WAIT("the commit log", ch_cond_wait(&wait->changed, deadline));
        wait->spans = NULL;
        if (wait->pending > 0 && outcome != CH_OK)
            return ch_outcome_status(outcome,
                                     "waiting for the commit log (the outcome is unknown)");
    }
    return base_status_copy(&wait->status);
}

/* ---- into the memtable ---- */

static void add_range(struct tab_tablet *tablet, uint64_t seq, struct base_bytes body)
{
    struct tab_range_delete list[TAB_RANGES_MAX];
    struct base_bytes start, end;
    if (!base_take_lenbytes(&body, &start) || !base_take_lenbytes(&body, &end))
        return;
    const struct tab_ranges *old = tablet->view->ranges;
    size_t count = 0;
    for (size_t i = 0; i < old->count && count < TAB_RANGES_MAX - 1; i++) {
        const struct tab_range_delete *range = &old->list[i];
        bool covered = base_bytes_cmp(range->start, start) >= 0 &&
                       (end.len == 0 || (range->end.len && base_bytes_cmp(range->end, end) <= 0));
        /* An older range inside the new one adds nothing. Readers at an older snapshot hold their
         * own view. */
        if (range->seq != seq && !(covered && range->seq < seq))
            list[count++] = *range;
    }
    list[count++] = (struct tab_range_delete){ start, end, seq };
    struct tab_view *view = tab__view_copy(tablet->view);
    tab__ranges_unref(view->ranges);
    view->ranges = tab__ranges_new(list, count);
    tab__view_install(tablet, view);
    if (count > TAB_RANGES_FEW) /* a range goes when it is flushed and no file needs it */
        tablet->want_flush = true;
}

void tab__replay(struct tab_tablet *tablet, uint64_t seq, uint8_t kind, struct base_bytes body,
                 uint64_t segment)
{
    struct tab_memtable *memtable = tablet->view->memtables[0];
    uint64_t last = seq, entries = tab_memtable_entries(memtable);
    if (tab_memtable_empty(memtable))
        tab_memtable_set_begun_us(memtable, ch_expiry_us(tablet->store->env));
    if (kind == TAB_RECORD_RANGE) {
        add_range(tablet, seq, body);
        memtable = tablet->view->memtables[0];
    } else {
        struct base_bytes rest = body, key, value;
        for (size_t at = 0; tab_edit_next(&rest, &key, &value); at = body.len - rest.len) {
            if (tab_key_is_change(key))
                tab_changes_apply(tablet, key, value.len ? value : base_bytes(body.data, at));
            else
                tab_memtable_put(memtable, key, value);
            if (tablet->schema->versioned)
                tab_memtable_mark(memtable, key);
            last = tab_key_seq(key) > last ? tab_key_seq(key) : last;
        }
    }
    tab_memtable_note(memtable, last, segment);
    if (kind == TAB_RECORD_RANGE || tab_memtable_entries(memtable) > entries)
        tablet->written_seq = last;
    if (kind == TAB_RECORD_ENTRIES && tablet->written_seq == last)
        tab_collect_note_write(tablet, body);
    if (last > tablet->applied_seq)
        tablet->applied_seq = last;
    if (tablet->next_seq <= last)
        tablet->next_seq = last + 1;
}

static void note_growth(struct tab_tablet *tablet)
{
    bool was_short = tab_room_is_short(tablet->share.room);
    tab_room_set_memory(&tablet->share, tab_tablet_memory_bytes(tablet));
    if (tab_memtable_used(tablet->view->memtables[0]) >= tablet->store->memtable_bytes)
        tab_tablet_freeze(tablet);
    if (!was_short && tab_room_is_short(tablet->share.room))
        ch_cond_broadcast(&tablet->store->work);
}

/* Gives back all that the write holds. */
static void write_free(struct tab_write *write)
{
    struct tab_tablet *tablet = write->tablet;
    if (write->room)
        tab_room_written(&tablet->share, write->room);
    if (write->keys)
        ch_sem_release(&tablet->store->key_copies, write->keys);
    if (write->lock)
        tab_rowlock_release(&tablet->store->rowlocks, write->lock, write->alone);
    BASE_ASSERT(tablet->inside > 0);
    tablet->inside_alone -= write->alone;
    if (write->several && --tablet->inside_several == 0 && tablet->inside_alone > 0)
        ch_cond_broadcast(&tablet->changed);
    if (--tablet->inside == 0 && tablet->paused)
        ch_cond_broadcast(&tablet->changed);
    tab_edit_free(&write->edit);
    tab_tablet_unref(tablet);
    free(write);
}

static void on_applied(struct tab_op *op, uint64_t segment, const struct base_status *status)
{
    struct tab_write *write = (struct tab_write *)op;
    struct tab_tablet *tablet = write->tablet;
    struct tab_wait *wait = write->wait;
    struct tab_rowlocks *locks = &tablet->store->rowlocks;
    struct base_bytes spans = op->spans;
    if (!base_failed(*status)) {
        tab__replay(tablet, op->record.seq, op->record.kind, op->record.body, segment);
        if (tablet->store->gc_grace)
            tab_grace_note(&tablet->grace, op->record.seq, ch_now(tablet->store->env));
        if (op->record.seq == tablet->unrecorded_seq && tablet->schema->stream)
            ch_cond_broadcast(&tablet->changed);
        tablet->writes += write->rows;
        tablet->ingest.rows += write->rows;
        tablet->written_bytes += op->record.body.len;
        if (tablet->state != TAB_GONE)
            note_growth(tablet);
    } else if (!base_failed(wait->status)) {
        wait->status = base_status_copy(status);
    }
    write_free(write);
    if (--wait->pending == 0) {
        if (wait->token)
            tab_rowlock_release(locks, wait->token, true);
        ch_spans_copy(wait->spans, spans);
        ch_cond_broadcast(&wait->changed);
    }
    tab_wait_unref(wait);
}

/* ---- entering ---- */

static struct base_status check_serving(const struct tab_tablet *tablet)
{
    if (tablet->state == TAB_SERVING)
        return BASE_STATUS_OK;
    return base_status_make(BASE_OUT_OF_RANGE, "tablet %llx is not served here any more",
                            (unsigned long long)tablet->id);
}

/* The request is repeated as after a move, until the table is gone or open again. */
static struct base_status check_open(const struct tab_tablet *tablet)
{
    if (tab_schema_is_closed(tablet->schema))
        return base_status_make(BASE_OUT_OF_RANGE, "the table is being deleted");
    return check_serving(tablet);
}

static struct tab_write *write_new(struct tab_tablet *tablet, uint8_t kind, bool alone)
{
    struct tab_write *write = base_malloc(sizeof(*write));
    *write =
        (struct tab_write){ .op = { .record = { tablet->id, .kind = kind }, .apply = on_applied },
                            .rows = 1,
                            .tablet = tab_tablet_ref(tablet),
                            .alone = alone };
    tablet->inside++;
    tablet->inside_alone += alone;
    return write;
}

struct base_status tab_write_begin(struct tab_tablet *tablet, struct base_bytes row, size_t entries,
                                   bool alone, ch_time deadline, struct tab_write **result)
{
    struct tab_store *store = tablet->store;
    BASE_TRY(tab_store_check(store));
    while (tablet->paused && tablet->state == TAB_SERVING) {
        BASE_TRY(ch_outcome_status(CH_TRACE_WAIT("a tablet that splits or moves",
                                                 ch_cond_wait(&tablet->changed, deadline)),
                                   "waiting for a tablet that splits or moves"));
        BASE_TRY(tab_store_check(store));
    }
    BASE_TRY(row.len ? check_open(tablet) : check_serving(tablet));
    store->served++;
    struct tab_write *write = *result = write_new(tablet, TAB_RECORD_ENTRIES, alone);
    enum ch_outcome outcome = CH_OK;
    while (alone && tablet->inside_several > 0 && outcome == CH_OK)
        outcome = CH_TRACE_WAIT("a row's lock", ch_cond_wait(&tablet->changed, deadline));
    if (outcome == CH_OK && row.len)
        outcome =
            tab_rowlock_take(&store->rowlocks, tablet->id, row, alone, deadline, &write->lock);
    /* An edit is made before it gets room. Many that wait for room must not fill the memory. */
    if (outcome == CH_OK && entries * row.len > FEW_KEY_BYTES) {
        outcome = CH_TRACE_WAIT("memory for large writes",
                                ch_sem_acquire(&store->key_copies, entries * row.len, deadline));
        write->keys = outcome == CH_OK ? entries * row.len : 0;
    }
    if (outcome != CH_OK)
        write_free(write);
    return ch_outcome_status(outcome, "waiting for the row");
}

struct tab_write *tab_write_begin_several(struct tab_tablet *tablet)
{
    if (tablet->paused || tablet->inside_alone > 0 || tablet->schema->stream ||
        base_status_drop(check_open(tablet)) != BASE_OK || !tab_store_holds_lock(tablet->store))
        return NULL;
    struct tab_write *write = write_new(tablet, TAB_RECORD_ENTRIES, false);
    write->several = true;
    write->rows = 0;
    tablet->inside_several++;
    tablet->store->served++;
    return write;
}

struct base_status tab_tablet_pause(struct tab_tablet *tablet, ch_time deadline)
{
    while (tablet->paused)
        if (ch_cond_wait(&tablet->changed, deadline) != CH_OK)
            return base_status_make(
                BASE_UNAVAILABLE, "tablet %llx is busy with another split, move or range deletion",
                (unsigned long long)tablet->id);
    tablet->paused = true;
    while (tablet->inside > 0) {
        enum ch_outcome outcome = ch_cond_wait(&tablet->changed, deadline);
        if (outcome != CH_OK && tablet->inside > 0) {
            tab_tablet_resume(tablet);
            return ch_outcome_status(outcome, "waiting for a tablet's writers");
        }
    }
    return BASE_STATUS_OK;
}

void tab_tablet_resume(struct tab_tablet *tablet)
{
    tablet->paused = false;
    ch_cond_broadcast(&tablet->changed);
}

/* ---- queueing ---- */

/* Entries get their numbers here. After a failure the write is still the caller's. */
static CH_WAITS struct base_status queue_record(struct tab_write *write, struct tab_wait *wait,
                                                ch_time deadline)
{
    struct tab_tablet *tablet = write->tablet;
    struct tab_record *record = &write->op.record;
    struct tab_edit *edit = &write->edit;
    BASE_TRY(tab_room_take(&tablet->share, edit->bytes.len, deadline));
    write->room = edit->bytes.len;
    BASE_TRY(check_serving(tablet));
    /* A client's change is a whole record with one row, and no change stands for a range. The
     * caller tries again, as after a move. */
    if ((write->several && tablet->schema->stream) ||
        (record->kind == TAB_RECORD_RANGE && tab_schema_records_changes(tablet->schema)))
        return base_status_make(BASE_OUT_OF_RANGE, "the table's change stream is being enabled");
    record->seq = tablet->next_seq;
    if (record->kind == TAB_RECORD_ENTRIES) {
        if (write->batch)
            BASE_TRY(tab_changes_fence(tablet, write));
        else if (tab_schema_records_changes(tablet->schema) || edit->count == 0)
            tab_changes_stamp(tablet, edit);
        tab_edit_number(edit, record->seq);
    }
    record->body = base_buf_bytes(&edit->bytes);
    BASE_TRY(tab_log_queue(tablet->store->log, &write->op));
    tablet->next_seq += edit->count;
    if (!tablet->schema->stream)
        tablet->unrecorded_seq = record->seq;
    write->wait = wait;
    wait->refs++;
    wait->pending++;
    return BASE_STATUS_OK;
}

struct base_status tab_write_queue(struct tab_write *write, struct base_status status,
                                   struct tab_wait *wait, ch_time deadline)
{
    bool is_mark = !write->lock && !write->several;
    if (!base_failed(status) && (write->edit.count || is_mark)) {
        if (write->op.record.kind == TAB_RECORD_ENTRIES)
            ch_usage_wrote(write->rows, write->edit.bytes.len);
        status = queue_record(write, wait, deadline);
    }
    if (!write->wait)
        write_free(write);
    return status;
}

struct base_status tab_write_finish(struct tab_write *write, struct base_status status,
                                    ch_time deadline)
{
    struct tab_wait *wait = tab_wait_new();
    status = tab_write_queue(write, status, wait, deadline);
    if (!base_failed(status))
        status = tab_wait_all(wait, deadline);
    tab_wait_unref(wait);
    return status;
}

static bool is_full_of_ranges(const struct tab_tablet *tablet)
{
    return tablet->view->ranges->count >= TAB_RANGES_MAX - 1;
}

/* Pauses the tablet once it has room for another deleted range. Writers go on until then. */
static CH_WAITS struct base_status pause_with_room(struct tab_tablet *tablet, ch_time deadline)
{
    for (;;) {
        while (is_full_of_ranges(tablet)) {
            BASE_TRY(check_open(tablet));
            if (tablet->damaged)
                return base_status_make(BASE_DATA_LOSS,
                                        "tablet %llx has too many dropped row ranges, and a "
                                        "damaged file prevents their compaction; see strata status",
                                        (unsigned long long)tablet->id);
            tablet->want_flush |=
                tablet->view->ranges->list[TAB_RANGES_FEW].seq > tablet->flushed_seq;
            ch_cond_broadcast(&tablet->store->work);
            BASE_TRY(ch_outcome_status(ch_cond_wait(&tablet->changed, deadline),
                                       "waiting for the compaction of row ranges dropped earlier"));
        }
        BASE_TRY(tab_tablet_pause(tablet, deadline));
        if (!is_full_of_ranges(tablet))
            return BASE_STATUS_OK;
        tab_tablet_resume(tablet);
    }
}

struct base_status tab_tablet_drop_range(struct tab_tablet *tablet, struct base_bytes start,
                                         struct base_bytes end, ch_time deadline)
{
    if (tab_schema_records_changes(tablet->schema))
        return tab_changes_drop_rows(tablet, start, end, deadline);
    /* No operation may be between reading a row and writing it. */
    BASE_TRY(pause_with_room(tablet, deadline));
    struct tab_write *write = write_new(tablet, TAB_RECORD_RANGE, false);
    struct tab_wait *wait = tab_wait_new();
    write->edit.count = 1;
    base_buf_put_lenbytes(&write->edit.bytes, start);
    base_buf_put_lenbytes(&write->edit.bytes, end);
    struct base_status status = tab_write_queue(write, check_open(tablet), wait, deadline);
    if (!base_failed(status))
        status = tab_wait_all(wait, deadline);
    /* Wait beyond the deadline too: an operation that reads a row and then writes it must see what
     * was deleted. The log finishes the write, or ends with this server. */
    while (wait->pending > 0)
        ch_cond_wait_always(&wait->changed);
    tab_wait_unref(wait);
    tab_tablet_resume(tablet);
    return status;
}
