/* run.c: see queryapi/run.h. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include <bsd/sys/queue.h>

#include "chassis/context.h"
#include "chassis/background.h"
#include "chassis/env.h"
#include "chassis/proto.h"
#include "chassis/sim.h"
#include "records.h"
#include "entity/rows.h"
#include "queryapi/ended_ids.h"

enum {
    US_A_SECOND = 1000000,
    STEP_S = 300,
    HOLD_S = 20,
    LAST_RECORD_S = 3, /* a command waits so long for its record at its end */
    NOTE_MAX = 2000,
};

/* ---- beginning and end ---- */

void qry_run_add(struct qry_run *run, const char *database)
{
    BASE_GROW(&run->arena, run->record.databases, run->record.n_databases);
    run->record.databases[run->record.n_databases++] =
        ch_data_str(qry_database_resource(&run->arena, database));
}

void qry_run_begin(struct qry_run *run)
{
    struct ch_env *env = run->cluster.env;
    if (!run->kind || !run->cluster.txn)
        return;
    run->has_record = true;
    run->record.state = QRY_RECORD(RUNNING);
    run->asked = ch_now(env);
    run->record.begun_us = ch_wall_us(env);
    run->id =
        base_arena_printf(&run->arena, "%s-%08" PRIx32 "%08" PRIx32, run->kind,
                          (uint32_t)(run->record.begun_us / US_A_SECOND), (uint32_t)ch_random(env));
    txn_client_label(run->cluster.txn, run->id);
    ch_gate_init(&run->heartbeat, env, "operation");
    base_status_drop(ch_gate_spawn(&run->heartbeat, "record", qry_heartbeat_fiber, run));
}

/* It has a fiber of its own, because the run's fiber cannot wait after Ctrl-C. */
static void limit_last_record(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_run *run = arg;
    if (ch_done_wait(&run->recorded, ch_in(run->cluster.env, LAST_RECORD_S * CH_S)) == CH_TIMEOUT)
        ch_gate_cancel(&run->heartbeat);
}

struct base_status qry_run_end(struct qry_run *run, struct base_status status)
{
    base_status_free(&run->failure);
    run->failure = status;
    ch_done_set(&run->ended);
    if (run->record.state == QRY_RECORD(RUNNING)) {
        run->record.state = !base_failed(status) ? QRY_RECORD(SUCCEEDED)
                            : ch_cancelled()     ? QRY_RECORD(INTERRUPTED)
                                                 : QRY_RECORD(FAILED);
        base_status_drop(ch_gate_spawn(&run->heartbeat, "last record", limit_last_record, run));
        ch_gate_join_always(&run->heartbeat);
        ch_gate_stop(&run->heartbeat);
    }
    txn_hold_free(run->hold);
    base_arena_free(&run->arena);
    return status;
}

/* ---- the snapshot ---- */

struct qry_database qry_run_database(const struct qry_run *run, const char *name,
                                     struct base_arena *arena)
{
    struct ch_env *env = run->cluster.env;
    return (struct qry_database){ env, run->cluster.txn, name,
                                  run->deadline ? *run->deadline : ch_in(env, STEP_S * CH_S),
                                  arena };
}

struct base_status qry_run_hold(struct qry_run *run)
{
    return txn_hold_new(run->cluster.txn, CH_NEVER, &run->hold);
}

struct base_status qry_run_snapshot(struct qry_run *run, const char *database,
                                    enum qry_action action, uint64_t *at)
{
    struct qry_database source = qry_run_database(run, database, &run->arena);
    struct qry_state state;
    if (!source.txn)
        return BASE_STATUS_OK;
    if (!run->hold || !txn_hold_confirm(run->hold, source.deadline)) {
        txn_hold_free(run->hold);
        run->hold = NULL;
        ch_time deadline = MIN(source.deadline, ch_in(source.env, HOLD_S * CH_S));
        if (base_status_drop(txn_hold_new(source.txn, deadline, &run->hold)) != BASE_OK &&
            !ch_cancelled())
            qry_run_note(run, "the cluster cannot hold the snapshot, so this must end within the "
                              "database's retention");
    }
    BASE_TRY(qry_database_ask(source, action, *at, &state));
    /* An older time is readable while other work holds it, but this run's hold does not keep it. */
    struct txn_history history = { 0 };
    if (action == QRY_DO_CLONE)
        BASE_TRY(txn_history(source.txn, database, source.deadline, &history));
    if (state.read_at < history.earliest)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "That time is too old for the retention of %s. Choose a later one.",
                                qry_database_resource(&run->arena, database));
    run->held = base_arena_strdup(&run->arena, database);
    run->held_at = *at = state.read_at;
    return BASE_STATUS_OK;
}

/* The history's own beginning does not suffice, because it may count a hold that is lost. */
static CH_WAITS struct base_status snapshot_check(struct qry_run *run)
{
    if (run->hold ? txn_hold_confirm(run->hold, ch_context_deadline(CH_NEVER)) : !run->held)
        return BASE_STATUS_OK;
    if (run->held) {
        struct qry_database d = qry_run_database(run, run->held, NULL);
        struct txn_history history;
        uint64_t now;
        BASE_TRY(txn_history(d.txn, d.name, d.deadline, &history));
        BASE_TRY(txn_read_timestamp(d.txn, d.name, d.deadline, &now));
        if (history.earliest <= run->held_at &&
            now <= run->held_at + history.retention_s * US_A_SECOND)
            return BASE_STATUS_OK;
    }
    return base_status_make(BASE_ABORTED, "the clustermasters were unreachable for seconds, so the "
                                          "snapshot may be gone. Run this again");
}

/* ---- steps ---- */

void qry_run_fail(struct qry_run *run, struct base_status status)
{
    if (!base_failed(status) || base_failed(run->failure) || run->ended.set) {
        base_status_free(&status);
        return;
    }
    run->failure = status;
    ch_done_set(&run->failed);
}

struct base_status qry_run_check(struct qry_run *run)
{
    ch_yield_if_long();
    run->checked = ch_now(run->cluster.env);
    /* A command that was suspended may have been reported as cancelled. */
    if (run->has_record && run->checked > run->asked + QRY_RECORD_DEAD_S * CH_S / 2)
        qry_run_fail(run, qry_run_wanted(run));
    BASE_TRY(base_status_copy(&run->failure));
    if (run->keep)
        BASE_TRY(run->keep(run));
    return snapshot_check(run);
}

void qry_run_count(struct qry_run *run, uint64_t count, uint64_t bytes)
{
    ch_time now = ch_now(run->cluster.env);
    run->counted = now;
    run->obstacle = NULL;
    run->pages += count > 0;
    run->done += count;
    run->bytes += bytes;
    if (run->tell)
        run->tell(run);
    if (!run->rate || !bytes)
        return;
    run->next = MAX(run->next, now) + (ch_time)((double)bytes / (double)run->rate * (double)CH_S);
    if (ch_done_wait(&run->failed, run->next) == CH_CANCELLED)
        qry_run_fail(run, base_status_make(BASE_CANCELLED, "interrupted"));
}

void qry_run_note(struct qry_run *run, const char *format, ...)
{
    char text[NOTE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (run->note)
        run->note(run, text);
}

/* ---- pages ---- */

struct flow {
    struct qry_run *run;
    struct qry_stage source, sink;
    bool reads_ahead;
    size_t workers;
    struct ch_mutex reading, writing; /* the second only if it reads ahead */
    bool drained;
    struct base_status failure;   /* the first one. The run may go on with other work. */
    TAILQ_HEAD(, qry_turn) turns; /* These are the pages in flight, in the order of the source. */
    struct ch_cond turn_ended;
};

struct qry_turn {
    TAILQ_ENTRY(qry_turn) link;
    struct flow *flow;
    uint64_t series;
};

static bool is_first_of_series(const struct qry_turn *turn)
{
    const struct qry_turn *first = TAILQ_FIRST(&turn->flow->turns);
    while (first->series != turn->series)
        first = TAILQ_NEXT(first, link);
    return first == turn;
}

struct base_status qry_page_await_turn(const struct qry_page *page)
{
    if (!page->turn) /* The page is not from qry_run_pages. */
        return BASE_STATUS_OK;
    struct flow *f = page->turn->flow;
    while (!is_first_of_series(page->turn)) {
        ch_sim_probe(f->run->cluster.env, "queryapi page waited for its turn");
        ch_cond_wait_always(&f->turn_ended); /* A cancellation ends the earlier pages too. */
    }
    return base_status_copy(&f->failure);
}

/* Returns whether it has filled the page. */
static CH_WAITS bool page_read(struct flow *f, struct qry_page *page, struct qry_turn *turn,
                               struct base_status *status)
{
    ch_mutex_lock_always(&f->reading);
    bool reads = !f->drained;
    if (reads) {
        *status = f->source.call(f->source.self, page);
        if (!base_failed(*status) && !f->reads_ahead)
            *status = qry_run_check(f->run);
        f->drained = f->drained || page->last || base_failed(*status);
    }
    reads = reads && !base_failed(*status);
    if (reads) {
        *turn = (struct qry_turn){ .flow = f, .series = page->series };
        TAILQ_INSERT_TAIL(&f->turns, turn, link);
        page->turn = turn;
    }
    ch_mutex_unlock(&f->reading);
    return reads;
}

/* The workers queue for the mutex in the order of their pages. The check takes its turn too,
 * because it may store the sink's checkpoint. */
static CH_WAITS struct base_status page_write_in_turn(struct flow *f, struct qry_page *page)
{
    ch_mutex_lock_always(&f->writing);
    struct base_status status = base_status_copy(&f->failure);
    ch_yield(); /* so that the other worker asks for the next page first */
    if (!base_failed(status))
        status = qry_run_check(f->run);
    if (!base_failed(status))
        status = f->sink.call(f->sink.self, page);
    ch_mutex_unlock(&f->writing);
    return status;
}

static void worker_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct flow *f = arg;
    struct qry_page page = { 0 };
    struct qry_turn turn;
    struct base_status status = BASE_STATUS_OK;
    ch_time began = ch_now(f->run->cluster.env);
    while (page_read(f, &page, &turn, &status)) {
        status = f->reads_ahead ? page_write_in_turn(f, &page) : f->sink.call(f->sink.self, &page);
        TAILQ_REMOVE(&f->turns, &turn, link);
        ch_cond_broadcast(&f->turn_ended);
        if (base_failed(status)) /* The next page runs only after f->failure is set below. */
            break;
        qry_run_count(f->run, page.count, page.bytes);
        if (!f->drained)
            ch_background_rest(began, f->workers);
        began = ch_now(f->run->cluster.env);
        base_arena_reset(&page.arena);
        page = (struct qry_page){ page.arena };
    }
    base_arena_free(&page.arena);
    f->drained = true;
    if (base_failed(f->failure))
        base_status_free(&status);
    else
        f->failure = status;
}

struct base_status qry_run_pages(struct qry_run *run, struct qry_stage source,
                                 struct qry_stage sink, size_t workers)
{
    struct flow f = { run, source, sink, workers == QRY_READ_AHEAD };
    TAILQ_INIT(&f.turns);
    f.workers = f.reads_ahead ? 2 : workers;
    if (workers == 1)
        worker_run(&f);
    else
        ch_gather_many("pages", f.workers, worker_run, &f);
    return base_failed(f.failure) ? f.failure : base_status_copy(&run->failure);
}

struct scanning {
    struct qry_run *run;
    const char *database;
    uint64_t timestamp;
    struct txn_scan scan;
    struct base_buf next;
};

static CH_WAITS struct base_status rows_read(void *self, struct qry_page *page)
{
    struct scanning *s = self;
    struct qry_database d = qry_run_database(s->run, s->database, &page->arena);
    struct txn_page rows;
    /* Only prefixes of composite indexes end. */
    bool skips = !s->scan.start.len || s->scan.start.data[0] <= QRY_ROWS_COMPOSITE;
    s->scan.common = skips ? txn_ended_key().key : BASE_BYTES_EMPTY;
    BASE_TRY(skips
                 ? txn_scan_live(d.txn, d.name, s->timestamp, &s->scan, d.deadline, d.arena, &rows)
                 : txn_scan(d.txn, d.name, s->timestamp, &s->scan, d.deadline, d.arena, &rows));
    if (skips) /* A copy lacks the ended entries, so it must not get their index as ready. */
        BASE_TRY(qry_ended_ids_fail(d, &rows));
    page->items = rows.rows;
    page->count = rows.count;
    page->last = !rows.more;
    for (size_t i = 0; i < rows.count; i++)
        page->bytes += rows.rows[i].key.len + rows.rows[i].value.len;
    base_buf_set(&s->next, rows.more ? rows.next : BASE_BYTES_EMPTY);
    rows.next = base_buf_bytes(&s->next);
    txn_scan_advance(&s->scan, &rows);
    return BASE_STATUS_OK;
}

struct base_status qry_run_rows(struct qry_run *run, const char *database, uint64_t timestamp,
                                struct txn_scan scan, struct qry_stage sink, size_t workers)
{
    struct scanning s = { run, database, timestamp, scan };
    struct base_status status =
        qry_run_pages(run, (struct qry_stage){ rows_read, &s }, sink, workers);
    base_buf_free(&s.next);
    return status;
}
