/* log.c: see log.h.
 *
 * An appender fiber takes the whole queue as one batch, frames it at the segment's tail and calls
 * blk_append. Then finish() applies the durable batches in order. `pipeline` appenders run side by
 * side; blockstore keeps the order of their calls.
 *
 * The next segment is created ahead of time. When the current one is full, the log moves on at
 * once. Appends to the old segment end in their own time, and nobody waits for its seal.
 *
 * After a failure the log moves on too, to a segment that may lie on other blockservers, and writes
 * every unfinished batch again there. It tries until that works, with more patience each time. If
 * the lock is lost meanwhile, every operation fails. */
#include "log.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "chassis/usage.h"

enum {
    PIPELINE_DEFAULT = 3,
    PIPELINE_BYTES = 256 << 10,
    BATCH_BYTES = 4 << 20,
    FLYING_MAX = 16, /* batches not applied yet */
    APPEND_TIMEOUT_S = 5,
    APPEND_TIMEOUT_MAX_S = 60,
    OPEN_TIMEOUT_S = 5,
    RETRY_MS = 50,
    RETRY_MAX_MS = 6400,
    CLOSING_LOOK_MS = 100, /* while it waits for the lock */
    PATH_MAX_BYTES = 512
};
#define TROUBLE "commit log"
#define TRIMMING "deleting old log segments"

struct batch {
    struct batch *next;
    uint32_t refs; /* one of the list, one of the append under way */
    uint64_t number;
    uint64_t segment; /* where it is durable; until then, the first one it was written to */
    struct base_buf payload, spans;
    struct tab_op *ops;
    bool durable;
};

struct segment { /* a file that this log writes */
    struct tab_log *log;
    uint64_t number, tail;
    uint64_t plain_bytes; /* what this log has appended, before compression */
    struct blk_writer *writer;
    uint32_t refs; /* one for each append under way, one for being the newest; 0: seal it */
};

struct tab_log {
    struct ch_env *env;
    struct blk_client *blk;
    struct tab_log_options options;
    char directory[PATH_MAX_BYTES / 2];
    struct ch_gate gate;
    struct segment *segment, *ahead; /* ahead: the next one, created early */
    uint64_t first_segment, next_batch;
    struct tab_op *queue, **queue_end;
    size_t queued_bytes;
    size_t pipeline_bytes;              /* PIPELINE_BYTES, or less in a simulation */
    struct batch *flying, **flying_end; /* in order of numbers; durable ones leave from the head */
    size_t flying_count;
    bool repairing, alone, closing, ended, making_ahead;
    ch_time ahead_after;    /* after a failure: not before this time */
    struct ch_cond changed; /* something ended or failed */
    struct ch_cond work;    /* what idle appenders wait on */
    struct ch_histogram *append_ns, *batch_ops;
    struct ch_counter *repairs, *segments;
};

void tab_log_path(char *out, size_t size, const char *directory, uint64_t segment)
{
    snprintf(out, size, "%s/%08llu", directory, (unsigned long long)segment);
}

static void wake_all(struct tab_log *log)
{
    ch_cond_broadcast(&log->changed);
    ch_cond_broadcast(&log->work);
}

/* Waits while the lock is in doubt. Fails if it is lost, or if the log is closed meanwhile. */
static CH_WAITS struct base_status await_lock(struct tab_log *log)
{
    enum ch_outcome outcome;
    if (log->repairing && ch_lock_state(log->options.lock) == CH_LOCK_IN_DOUBT)
        ch_sim_probe(log->env, "tablet log repair in doubt");
    do
        outcome = ch_lock_wait_held(log->options.lock, ch_in(log->env, CLOSING_LOOK_MS * CH_MS));
    while (outcome == CH_TIMEOUT && !log->closing);
    return outcome == CH_OK ? BASE_STATUS_OK
                            : base_status_make(BASE_UNAVAILABLE, "the server lost its lock");
}

/* ---- segments ---- */

static CH_WAITS struct base_status segment_open(struct tab_log *log, uint64_t number,
                                                ch_time deadline, struct segment **result)
{
    char path[PATH_MAX_BYTES];
    tab_log_path(path, sizeof(path), log->directory, number);
    struct blk_append_options options = { .create = true, .fence = log->options.fence };
    struct segment *segment = base_calloc(1, sizeof(*segment));
    *segment = (struct segment){ .log = log, .number = number, .refs = 1 };
    struct base_status status =
        blk_open_append(log->blk, path, &options, deadline, &segment->writer, &segment->tail);
    if (base_failed(status))
        free(segment);
    else
        *result = segment;
    return status;
}

/* Nobody waits for the seal. If it fails, the master seals the file when it recovers the log. */
static CH_WAITS void segment_end(struct segment *segment)
{
    struct tab_log *log = segment->log;
    char path[PATH_MAX_BYTES];
    uint64_t length;
    tab_log_path(path, sizeof(path), log->directory, segment->number);
    ch_time deadline = ch_in(log->env, OPEN_TIMEOUT_S * CH_S);
    bool sealed = base_status_drop(blk_writer_seal(segment->writer, deadline)) == BASE_OK;
    blk_writer_close(segment->writer);
    if (!sealed && !log->closing)
        base_status_drop(blk_seal(log->blk, path, log->options.fence,
                                  ch_in(log->env, OPEN_TIMEOUT_S * CH_S), &length));
    free(segment);
}

static void segment_end_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    segment_end(arg);
}

static CH_WAITS void segment_unref(struct segment *segment)
{
    if (--segment->refs > 0)
        return;
    if (base_status_drop(ch_gate_spawn(&segment->log->gate, "old log segment", segment_end_fiber,
                                       segment)) != BASE_OK)
        segment_end(segment);
}

static void make_ahead_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_log *log = arg;
    struct base_status status = segment_open(log, log->segment->number + 1,
                                             ch_in(log->env, OPEN_TIMEOUT_S * CH_S), &log->ahead);
    if (base_failed(status)) {
        ch_warn(log->env, "cannot create the next log segment: %s", base_status_text(&status));
        base_status_free(&status);
        log->ahead_after = ch_in(log->env, CH_S);
    }
    log->making_ahead = false;
    wake_all(log);
}

static void make_ahead(struct tab_log *log)
{
    if (log->ahead || log->making_ahead || log->repairing || log->ended ||
        log->segment->plain_bytes < log->options.segment_bytes / 2 ||
        ch_now(log->env) < log->ahead_after || !ch_lock_held(log->options.lock))
        return;
    log->making_ahead = true;
    if (base_status_drop(ch_gate_spawn(&log->gate, "log segment", make_ahead_fiber, log)) !=
        BASE_OK)
        log->making_ahead = false;
}

static CH_WAITS void take_ahead(struct tab_log *log)
{
    struct segment *old = log->segment;
    log->segment = log->ahead;
    log->ahead = NULL;
    ch_count(log->segments, 1);
    segment_unref(old);
}

static CH_WAITS void end_full_segment(struct tab_log *log)
{
    if (log->segment->plain_bytes >= log->options.segment_bytes && log->ahead && !log->repairing &&
        !log->ended)
        take_ahead(log);
    make_ahead(log);
}

/* ---- finishing ---- */

static void batch_unref(struct batch *batch)
{
    if (--batch->refs > 0)
        return;
    base_buf_free(&batch->payload);
    base_buf_free(&batch->spans);
    free(batch);
}

/* Applies the first batch and takes it off the list. */
static void apply_first(struct tab_log *log, const struct base_status *status)
{
    struct batch *batch = log->flying;
    uint64_t count = 0;
    log->flying = batch->next;
    if (!log->flying)
        log->flying_end = &log->flying;
    log->flying_count--;
    while (batch->ops) {
        struct tab_op *op = batch->ops;
        batch->ops = op->next;
        op->spans = base_buf_bytes(&batch->spans);
        op->apply(op, batch->segment, status);
        count++;
    }
    ch_observe(log->batch_ops, count);
    if (count > 1)
        ch_sim_probe(log->env, "tablet group commit");
    batch_unref(batch);
}

static void finish(struct tab_log *log)
{
    static const struct base_status ok = { BASE_OK, NULL, 0 };
    while (log->flying && log->flying->durable)
        apply_first(log, &ok);
    wake_all(log);
}

/* Fails every operation, with UNAVAILABLE: the master may still find unfinished ones in the log. A
 * writer must not take this for a refusal, as blockstore's FAILED_PRECONDITION would be. */
static void end_log(struct tab_log *log, struct base_status why)
{
    why.code = BASE_UNAVAILABLE;
    log->ended = true;
    while (log->flying)
        apply_first(log, &why);
    while (log->queue) {
        struct tab_op *op = log->queue;
        log->queue = op->next;
        op->apply(op, log->segment->number, &why);
    }
    log->queue_end = &log->queue;
    log->queued_bytes = 0;
    wake_all(log);
    if (log->options.ended)
        log->options.ended(log->options.self, why);
    else
        base_status_free(&why);
}

/* ---- appending ---- */

static struct batch *take_batch(struct tab_log *log)
{
    struct batch *batch = base_calloc(1, sizeof(*batch));
    batch->refs = 2;
    batch->number = log->next_batch++;
    batch->segment = log->segment->number;
    struct tab_op **end = &batch->ops;
    if (log->queued_bytes <= BATCH_BYTES) /* an eighth more for the records' heads */
        base_buf_reserve(&batch->payload, log->queued_bytes + log->queued_bytes / 8);
    while (log->queue &&
           (!batch->ops || batch->payload.len + log->queue->record.body.len <= BATCH_BYTES)) {
        struct tab_op *op = log->queue;
        log->queue = op->next;
        op->next = NULL;
        *end = op;
        end = &op->next;
        tab_record_put(&batch->payload, &op->record);
        log->queued_bytes -= op->record.body.len;
    }
    if (!log->queue)
        log->queue_end = &log->queue;
    if (log->flying)
        ch_sim_probe(log->env, "tablet log appends overlapped");
    *log->flying_end = batch;
    log->flying_end = &batch->next;
    log->flying_count++;
    return batch;
}

/* Writes the batch to the newest segment. batch->durable says that one of its copies is durable. */
static CH_WAITS struct base_status append(struct tab_log *log, struct batch *batch, ch_time timeout)
{
    struct segment *segment = log->segment;
    struct base_buf frames = { 0 };
    uint64_t at = segment->tail, offset = 0;
    segment->tail += tab_frames_put(&frames, at, batch->number, base_buf_bytes(&batch->payload));
    segment->plain_bytes += tab_frames_size(batch->payload.len);
    segment->refs++;
    ch_time deadline = ch_in(log->env, timeout);
    struct base_status status = BASE_STATUS_OK;
    for (size_t done = 0; done < frames.len && !base_failed(status);) {
        size_t len = frames.len - done < BLK_APPEND_MAX ? frames.len - done : BLK_APPEND_MAX;
        struct base_bytes part = base_bytes(frames.data + done, len);
        status = blk_append(segment->writer, &part, 1, deadline, &offset);
        if (!base_failed(status) && offset != at + done)
            status = base_status_make(BASE_DATA_LOSS, "log append went to offset %llu, not %llu",
                                      (unsigned long long)offset, (unsigned long long)(at + done));
        done += len;
    }
    if (!base_failed(status) && !batch->durable) {
        batch->durable = true;
        batch->segment = segment->number;
        blk_writer_trace(segment->writer, at + frames.len, deadline - timeout, &batch->spans);
    }
    base_buf_free(&frames);
    segment_unref(segment);
    return status;
}

/* ---- repair ---- */

static struct batch *first_unfinished(const struct tab_log *log)
{
    struct batch *batch = log->flying;
    while (batch && batch->durable)
        batch = batch->next;
    return batch;
}

/* Moves to the next segment and writes everything unfinished there. Segments are created one after
 * the other: see log.h. */
static CH_WAITS struct base_status write_again(struct tab_log *log, ch_time timeout)
{
    while (log->making_ahead)
        ch_cond_wait_always(&log->changed);
    BASE_TRY(await_lock(log));
    if (!log->ahead)
        BASE_TRY(
            segment_open(log, log->segment->number + 1, ch_in(log->env, timeout), &log->ahead));
    take_ahead(log);
    /* No batch joins the list meanwhile. One may leave it, if its first copy succeeds after all. */
    for (;;) {
        BASE_TRY(await_lock(log));
        struct batch *batch = first_unfinished(log);
        if (!batch)
            return BASE_STATUS_OK;
        batch->refs++;
        struct base_status status = append(log, batch, timeout);
        batch_unref(batch);
        BASE_TRY(status);
    }
}

/* Runs in one appender. The others take no new batch meanwhile. */
static CH_WAITS void repair(struct tab_log *log, struct base_status why)
{
    ch_time timeout = APPEND_TIMEOUT_S * CH_S;
    log->repairing = true;
    for (unsigned retries = 0; base_failed(why); retries++) {
        if (why.code == BASE_FAILED_PRECONDITION ||
            ch_lock_state(log->options.lock) == CH_LOCK_LOST || log->closing || ch_cancelled()) {
            end_log(log, base_status_wrap(why, "commit log ended"));
            return;
        }
        ch_trouble_because(log->env, TROUBLE, why.reason,
                           "writes are not acknowledged; retrying in new log segment %llu: %s",
                           (unsigned long long)log->segment->number + 1, base_status_text(&why));
        base_status_free(&why);
        ch_count(log->repairs, 1);
        ch_time pause = base_backoff(RETRY_MS, RETRY_MAX_MS, retries) * CH_MS;
        ch_sleep_until(log->env, ch_in(log->env, pause));
        why = write_again(log, timeout);
        if (timeout < APPEND_TIMEOUT_MAX_S * CH_S)
            timeout *= 2; /* starting anew makes a slow append no faster */
    }
    ch_trouble_over(log->env, TROUBLE);
    log->repairing = false;
    finish(log);
}

static CH_WAITS void append_next(struct tab_log *log)
{
    struct batch *batch = take_batch(log);
    /* A large batch is appended in parts, and no other may come between them. */
    bool alone = tab_frames_size(batch->payload.len) > BLK_APPEND_MAX;
    log->alone = alone;
    ch_time start = ch_now(log->env);
    struct base_status status = append(log, batch, APPEND_TIMEOUT_S * CH_S);
    if (alone)
        log->alone = false;
    if (!base_failed(status))
        ch_observe(log->append_ns, (uint64_t)(ch_now(log->env) - start));
    if (base_failed(status) && !batch->durable && !log->repairing && !log->ended)
        repair(log, status);
    else
        base_status_free(&status); /* repair() writes it again */
    batch_unref(batch);
    if (!log->ended)
        finish(log);
}

/* An append costs three servers a sync, however small it is. So small writes gather while one is
 * under way. */
static bool has_work(const struct tab_log *log)
{
    return log->queue && !log->repairing && !log->alone && log->flying_count < FLYING_MAX &&
           (!log->flying || log->queued_bytes >= log->pipeline_bytes);
}

/* Another appender may begin a repair during the wait. That one ends the log then. */
static CH_WAITS void await_lock_or_end(struct tab_log *log)
{
    ch_sim_probe(log->env, "tablet log append in doubt");
    struct base_status status = await_lock(log);
    if (base_failed(status) && !log->ended && !log->repairing)
        end_log(log, base_status_wrap(status, "commit log ended"));
    else
        base_status_free(&status);
}

static void appender(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct tab_log *log = arg;
    while (!log->ended) {
        if (has_work(log) && !ch_lock_held(log->options.lock)) {
            await_lock_or_end(log);
            continue;
        }
        if (has_work(log)) {
            append_next(log);
            end_full_segment(log);
            continue;
        }
        if (log->closing && !log->queue && !log->repairing)
            break;
        ch_cond_wait_always(&log->work);
    }
}

/* ---- interface ---- */

struct base_status tab_log_open(struct ch_env *env, struct blk_client *blk,
                                const struct tab_log_options *options, ch_time deadline,
                                struct tab_log **result)
{
    struct tab_log *log = base_calloc(1, sizeof(*log));
    log->env = env;
    log->blk = blk;
    log->options = *options;
    log->pipeline_bytes = ch_sim_threshold(env, "tablet log pipeline bytes", 64, PIPELINE_BYTES);
    snprintf(log->directory, sizeof(log->directory), "%s", options->directory);
    if (log->options.pipeline == 0)
        log->options.pipeline = PIPELINE_DEFAULT;
    log->first_segment = 1;
    log->queue_end = &log->queue;
    log->flying_end = &log->flying;
    ch_gate_init(&log->gate, env, "commit log");
    log->append_ns =
        ch_histogram(env, "strata_tablet_log_append_ns", "", "Time of a write-ahead log append");
    log->batch_ops =
        ch_histogram(env, "strata_tablet_log_batch_ops", "", "Operations in one log append");
    log->segments = ch_counter(env, "strata_tablet_log_segments_total", "", "Log rotations");
    log->repairs =
        ch_counter(env, "strata_tablet_log_repairs_total", "", "Log rotations after a failure");
    struct base_status status = segment_open(log, 1, deadline, &log->segment);
    for (size_t i = 0; i < log->options.pipeline && !base_failed(status); i++)
        status = ch_gate_spawn(&log->gate, "log appender", appender, log);
    if (base_failed(status)) {
        log->options.ended = NULL;
        log->ended = true;
        tab_log_close(log, false);
        return base_status_wrap(status, "open commit log %s", options->directory);
    }
    *result = log;
    return BASE_STATUS_OK;
}

struct base_status tab_log_queue(struct tab_log *log, struct tab_op *op)
{
    if (log->ended || log->closing)
        return base_status_make(BASE_UNAVAILABLE, "the commit log has ended");
    op->next = NULL;
    *log->queue_end = op;
    log->queue_end = &op->next;
    log->queued_bytes += op->record.body.len;
    if (has_work(log))
        ch_cond_signal(&log->work);
    return BASE_STATUS_OK;
}

static void drop_note(struct tab_op *op, uint64_t segment, const struct base_status *status)
{
    free(op);
}

void tab_log_note_flushed(struct tab_log *log, uint64_t tablet, uint64_t seq)
{
    struct tab_op *op = base_calloc(1, sizeof(*op));
    *op = (struct tab_op){ .record = { .tablet = tablet, .seq = seq, .kind = TAB_RECORD_FLUSHED },
                           .apply = drop_note };
    if (base_status_drop(tab_log_queue(log, op)) != BASE_OK)
        drop_note(op, 0, NULL);
}

uint64_t tab_log_segment(const struct tab_log *log)
{
    return log->segment->number;
}

void tab_log_limit(struct tab_log *log, uint64_t segment_bytes)
{
    log->options.segment_bytes = segment_bytes;
    if (!log->closing)
        end_full_segment(log);
}

void tab_log_trim(struct tab_log *log, uint64_t segment)
{
    if (segment > log->segment->number)
        segment = log->segment->number;
    /* A batch in an older segment may not be in its memtable yet. */
    for (const struct batch *batch = log->flying; batch; batch = batch->next)
        if (batch->segment < segment)
            segment = batch->segment;
    while (log->first_segment < segment) {
        char path[PATH_MAX_BYTES];
        tab_log_path(path, sizeof(path), log->directory, log->first_segment);
        struct base_status status = base_status_unless(
            blk_delete(log->blk, path, ch_in(log->env, OPEN_TIMEOUT_S * CH_S)), BASE_NOT_FOUND);
        if (base_failed(status) && !ch_cancelled())
            ch_trouble_because(log->env, TRIMMING, status.reason, "%s", base_status_text(&status));
        if (base_status_drop(status) != BASE_OK)
            return; /* tried again next time */
        log->first_segment++;
    }
    ch_trouble_over(log->env, TRIMMING);
}

void tab_log_close(struct tab_log *log, bool remove)
{
    log->closing = true;
    wake_all(log);
    ch_gate_close(&log->gate);
    ch_gate_join_always(&log->gate);
    uint64_t last = log->segment ? log->segment->number + 1 : 0;
    struct segment *open[2] = { log->segment, log->ahead };
    for (int i = 0; i < 2; i++)
        if (open[i]) {
            blk_writer_close(open[i]->writer);
            free(open[i]);
        }
    if (remove)
        for (uint64_t segment = log->first_segment; segment <= last; segment++) {
            char path[PATH_MAX_BYTES];
            tab_log_path(path, sizeof(path), log->directory, segment);
            base_status_drop(blk_delete(log->blk, path, ch_in(log->env, OPEN_TIMEOUT_S * CH_S)));
        }
    free(log);
}
