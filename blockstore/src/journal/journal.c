/* journal.c: a blockserver's one journal, with group commit.
 *
 * Invariants:
 * 1. `done(ok)` is called after the sync that covers the record, in the order of the puts.
 * 2. One write with its sync runs at a time. It takes everything that queued while the one before
 *    it ran.
 * 3. Batch k+1 is written only when batch k is durable. A segment's head is written only when
 *    everything in the segment before it is.
 * 4. After a failed write or sync nothing is written any more, because only a restart can tell what
 *    the disk holds.
 * 5. Ordinary records leave the last free segment to the checkpoint, which is what frees segments.
 *    They neither begin it nor go on in it. The checkpoint never waits for a segment: when the last
 *    one is full too, the journal makes another.
 * Happy path: put -> the writer fiber gathers a batch -> one write with sync -> done, done, done.
 * Failure: after a failed write every entry, now and later, gets done(false). */
#include <stdlib.h>

#include "chassis/sim.h"
#include "journal_int.h"
#include "chassis/usage.h"

enum {
    BATCH_RECORDS_MAX = 400,
    BATCH_BYTES_MAX = 4 << 20,
    MARK_DELAY_MS = 20,  /* after so long without a record the last batch is marked as durable */
    GROW_RETRY_MS = 500, /* when the disk was too full for another segment */
};

static void queue_init(struct blk__entries *q)
{
    q->first = 0;
    q->last = &q->first;
    q->count = 0;
}

static void queue_put(struct blk__entries *q, struct blk__entry *entry)
{
    entry->next = 0;
    *q->last = entry;
    q->last = &entry->next;
    q->count++;
}

static struct blk__entry *queue_take(struct blk__entries *q)
{
    struct blk__entry *entry = q->first;
    q->first = entry->next;
    if (!q->first)
        q->last = &q->first;
    q->count--;
    return entry;
}

static size_t entry_bytes(const struct blk__entry *entry)
{
    return BLK_RECORD_HEAD + entry->record.payload.len;
}

static size_t page_up(size_t bytes)
{
    return (bytes + BLK_PAGE - 1) / BLK_PAGE * BLK_PAGE;
}

size_t blk__journal_free(const struct blk__journal *j)
{
    size_t n = 0;
    for (size_t i = 0; i < j->segment_count; i++)
        n += j->segments[i].seq == 0;
    return n;
}

static void fail(struct blk__journal *j, struct base_status why)
{
    if (!j->failed)
        ch_error(j->env, "journal %s: %s: the disk is not used until a restart", j->dir,
                 base_status_text(&why));
    base_status_free(&why);
    j->failed = true;
}

/* ---- the writer ---- */

static struct blk__segment *free_segment(const struct blk__journal *j)
{
    for (size_t i = 0; i < j->segment_count; i++)
        if (j->segments[i].seq == 0)
            return &j->segments[i];
    return 0;
}

/* Makes one segment more than configured, for the checkpoint's records. */
static CH_WAITS void grow(struct blk__journal *j)
{
    struct base_status status = blk__journal_make_segment(j);
    if (!base_failed(status)) {
        ch_info(j->env,
                "journal %s: the checkpoint's records fill the last segment: now %zu segments",
                j->dir, j->segment_count);
    } else if (status.code == BASE_RESOURCE_EXHAUSTED) {
        ch_warn(j->env, "journal %s: no room for another segment: %s: appends wait until there is",
                j->dir, base_status_text(&status));
        j->grow_after = ch_in(j->env, GROW_RETRY_MS * CH_MS);
        base_status_free(&status);
    } else {
        fail(j, status);
    }
}

bool blk__journal_rotate(struct blk__journal *j)
{
    if (!free_segment(j))
        grow(j);
    struct blk__segment *next = free_segment(j);
    if (!next)
        return false;
    uint8_t page[BLK_PAGE];
    next->head = (struct blk__segment_head){ .seq = j->last_seq + 1,
                                             .first_batch = j->next_batch,
                                             .torn_batch = j->replay.torn_batch,
                                             .torn_records = j->replay.torn_records,
                                             .oldest = j->oldest };
    j->replay.torn_batch = j->replay.torn_records = 0;
    blk__segment_head_put(&next->head, page);
    next->seq = ++j->last_seq;
    struct base_bytes part = base_bytes(page, sizeof page);
    struct base_status status = ch_file_write(next->file, 0, &part, 1, true);
    if (base_failed(status)) {
        fail(j, base_status_wrap(status, "new segment"));
        return false;
    }
    j->active = next;
    j->at = BLK_PAGE;
    return true;
}

struct batch {
    struct blk__entries entries;
    size_t bytes; /* with the head, without padding */
};

static void gather(struct blk__entries *from, struct batch *batch, size_t room)
{
    while (from->first && batch->entries.count < BATCH_RECORDS_MAX &&
           batch->bytes < BATCH_BYTES_MAX &&
           page_up(batch->bytes + entry_bytes(from->first)) <= room) {
        batch->bytes += entry_bytes(from->first);
        queue_put(&batch->entries, queue_take(from));
    }
}

static const uint8_t zeros[BLK_PAGE];

static CH_WAITS struct base_status write_batch(struct blk__journal *j, struct batch *batch)
{
    size_t n = batch->entries.count, k = 0;
    uint8_t head[BLK_BATCH_HEAD];
    uint8_t(*record_heads)[BLK_RECORD_HEAD] = base_malloc(n * sizeof *record_heads);
    struct base_bytes *parts = base_malloc((2 * n + 2) * sizeof *parts);
    blk__batch_head_put(j->active->seq, j->next_batch, (uint32_t)(batch->bytes - BLK_BATCH_HEAD),
                        (uint32_t)n, head);
    parts[k++] = base_bytes(head, sizeof head);
    size_t i = 0;
    for (struct blk__entry *e = batch->entries.first; e; e = e->next, i++) {
        e->seq = j->active->seq;
        blk__record_head_put(&e->record, j->next_batch, record_heads[i]);
        parts[k++] = base_bytes(record_heads[i], BLK_RECORD_HEAD);
        if (e->record.payload.len)
            parts[k++] = e->record.payload;
    }
    size_t padded = page_up(batch->bytes);
    if (padded > batch->bytes)
        parts[k++] = base_bytes(zeros, padded - batch->bytes);
    ch_time began = ch_now(j->env);
    struct base_status status = ch_file_write(j->active->file, j->at, parts, k, true);
    ch_observe(j->sync_ns, (uint64_t)(ch_now(j->env) - began));
    ch_observe(j->batch_records, n);
    if (n > 1)
        ch_sim_probe(j->env, "blockstore group commit");
    ch_count(j->bytes, padded);
    j->at += padded;
    j->next_batch++;
    free(parts);
    free(record_heads);
    return status;
}

static void finish(struct blk__entries *entries, bool ok)
{
    while (entries->first) {
        struct blk__entry *entry = queue_take(entries);
        entry->done(entry, ok);
    }
}

static bool has_room(const struct blk__journal *j, const struct blk__entry *entry)
{
    return j->at + page_up(BLK_BATCH_HEAD + entry_bytes(entry)) <= j->segment_bytes;
}

/* Invariant 5. Urgent records are the checkpoint's. */
static bool may_write(const struct blk__journal *j, const struct blk__entry *entry, bool urgent)
{
    size_t free = blk__journal_free(j);
    if (!entry)
        return false;
    if (urgent)
        return has_room(j, entry) || free > 0 || ch_now(j->env) >= j->grow_after;
    return free >= (has_room(j, entry) ? 1 : 2);
}

/* Makes room for at least one entry, in the active segment or a new one. */
static CH_WAITS bool make_room(struct blk__journal *j, const struct blk__entry *entry, bool urgent)
{
    return may_write(j, entry, urgent) && (has_room(j, entry) || blk__journal_rotate(j));
}

static CH_WAITS void write_some(struct blk__journal *j)
{
    struct batch batch = { .bytes = BLK_BATCH_HEAD };
    queue_init(&batch.entries);
    if (make_room(j, j->urgent.first, true))
        gather(&j->urgent, &batch, j->segment_bytes - j->at);
    if (batch.entries.count > 0 ? blk__journal_free(j) > 0 : make_room(j, j->ordinary.first, false))
        gather(&j->ordinary, &batch, j->segment_bytes - j->at);
    if (j->failed || batch.entries.count == 0) {
        finish(&batch.entries, false);
        return;
    }
    struct base_status status = write_batch(j, &batch);
    if (base_failed(status))
        fail(j, status);
    j->marked = false;
    finish(&batch.entries, !j->failed);
}

static CH_WAITS void write_mark(struct blk__journal *j)
{
    struct batch batch = { .bytes = BLK_BATCH_HEAD };
    queue_init(&batch.entries);
    j->marked = true;
    if (j->at + BLK_PAGE > j->segment_bytes)
        return; /* the next segment's head will do as well */
    struct base_status status = write_batch(j, &batch);
    if (base_failed(status))
        fail(j, status);
}

static bool can_write(const struct blk__journal *j)
{
    return may_write(j, j->urgent.first, true) || may_write(j, j->ordinary.first, false);
}

void blk__journal_writer_main(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct blk__journal *j = arg;
    while (!j->closing || j->ordinary.first || j->urgent.first) {
        if (j->failed) {
            finish(&j->urgent, false);
            finish(&j->ordinary, false);
        }
        if (!j->failed && can_write(j)) {
            write_some(j);
            continue;
        }
        if (j->closing && !j->failed) { /* the checkpoint is gone: nothing will free a segment */
            finish(&j->urgent, false);
            finish(&j->ordinary, false);
            continue;
        }
        ch_time until = j->marked || j->failed ? CH_NEVER : ch_in(j->env, MARK_DELAY_MS * CH_MS);
        if (j->urgent.first && !j->failed && j->grow_after < until)
            until = j->grow_after;
        enum ch_outcome outcome = ch_cond_wait(&j->changed, until);
        if (outcome == CH_TIMEOUT && !can_write(j) && !j->failed && !j->marked)
            write_mark(j);
        else if (outcome == CH_CANCELLED)
            j->closing = true;
    }
}

void blk__journal_put(struct blk__journal *j, struct blk__entry *entry, bool first)
{
    BASE_ASSERT(page_up(BLK_BATCH_HEAD + entry_bytes(entry)) + BLK_PAGE <= j->segment_bytes);
    if (j->failed || j->closing) {
        entry->done(entry, false);
        return;
    }
    queue_put(first ? &j->urgent : &j->ordinary, entry);
    ch_cond_signal(&j->changed);
}

void blk__journal_fail(struct blk__journal *j)
{
    j->failed = true;
    ch_cond_signal(&j->changed);
}

bool blk__journal_failed(const struct blk__journal *j)
{
    return j->failed;
}

uint64_t blk__journal_seq(const struct blk__journal *j)
{
    return j->active->seq;
}

uint32_t blk__journal_live(const struct blk__journal *j, uint32_t *segments)
{
    *segments = (uint32_t)j->segment_count;
    return (uint32_t)(j->segment_count - blk__journal_free(j));
}

void blk__journal_release(struct blk__journal *j, uint64_t seq)
{
    if (seq > j->oldest)
        j->oldest = seq;
    for (size_t i = 0; i < j->segment_count; i++)
        if (j->segments[i].seq < seq && &j->segments[i] != j->active)
            j->segments[i].seq = 0;
    ch_cond_signal(&j->changed);
}

void blk__journal_end_segment(struct blk__journal *j)
{
    j->at = j->segment_bytes;
}
