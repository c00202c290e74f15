/* tap.c: the linker puts these functions in front of the product's. They spring the traps, show
 * each commit to the model, and make pages small.
 *
 * One commit is under way at a time, and no fault strikes during it, so its outcome is always
 * known. A delay between a job's reads and its commit gives the same orders as a slow network. */
#include "chassis/context.h"
#include "client/stored.h"
#include "copy/rows.h"
#include "queryapi/fill.h"
#include "server/resume.h"
#include "server/worker.h"
#include "simulation.h"

#define TAP(function)                                                  \
    __typeof__(function) real_##function __asm__("__real_" #function); \
    __typeof__(function) tap_##function __asm__("__wrap_" #function)

TAP(txn__stored_commit);
TAP(txn_scan);
TAP(txn_client_label);
TAP(qry_fill_release);
TAP(qry_write_check);
TAP(bak__ends_chunk);
TAP(qry_page_rows);
TAP(qry_worker_begin);
TAP(qry_resumable_reopen);
TAP(qry_run_check);
TAP(qry_resume_fiber);

enum { PAGE_ROWS = 7, PAGE_ENTITIES = 2 };

bool committing;

static struct host *server_here(void)
{
    struct host *host = hosts;
    while (host->server != ch_sim_node_of(ch_fiber_env()))
        host++;
    return host;
}

static struct job *job_here(void)
{
    const struct ch_context *context = ch_context_current();
    if (context && context->background.on && context->trace.shape_id)
        return plan_find((int)context->trace.shape_id, NULL);
    for (int i = 0; i < HOSTS; i++)
        if (hosts[i].job && (hosts[i].job->kind < WRITE || !hosts[i].job->name) &&
            job_node(hosts[i].job) == ch_sim_node_of(ch_fiber_env()))
            return hosts[i].job;
    return NULL;
}

static int database_of(const char *name)
{
    for (int d = 0; d < DATABASES; d++)
        if (strcmp(name, inner_names[d]) == 0)
            return d;
    return -1;
}

/* ---- traps ---- */

/* It polls, because a paused process would keep a mutex that it was handed. */
static CH_WAITS void turn_await(const struct job *job)
{
    struct ch_env *here = ch_fiber_env();
    while ((committing || (job && job->stopped)) && !ch_cancelled())
        (void)ch_sleep_until(here, ch_in(here, job && job->stopped ? 50 * CH_MS : CH_MS));
}

void tap_settle(void)
{
    turn_await(NULL);
}

/* The job counts as stopped, so other jobs come between this worker and the next. */
static CH_WAITS struct base_status operation_harm(struct job *job, enum fault fault, bool cleans_up)
{
    static const enum base_code codes[] = { BASE_INTERNAL, BASE_UNAVAILABLE,
                                            BASE_DEADLINE_EXCEEDED };
    enum base_code code = codes[cleans_up ? 1 : below(3)];
    job->stopped = true;
    job->doomed |= fault == FAIL && code == BASE_INTERNAL;
    if (fault == FAIL)
        return base_status_make(code, "an injected failure");
    if (fault != DELAY)
        server_harm(server_here(), fault);
    turn_await(job);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status step_take(struct job *job, enum step step)
{
    static const char *const faults[] = { "delayed", "paused", "killed", "interrupted", "refused" };
    static const char *const steps[] = { "",
                                         "before it begins",
                                         "before a read",
                                         "before a write",
                                         "before its last commit",
                                         "after its last commit",
                                         "after a write" };
    turn_await(job);
    if (!job || ch_cancelled() || job->trap.step != step || job->trap.skip-- > 0)
        return BASE_STATUS_OK;
    enum fault fault = job->trap.fault;
    say("job %d is %s %s", job->number, faults[fault], steps[step]);
    job->trap.step = NO_STEP;
    job->harmed |= fault != DELAY;
    job->faulted |= fault != DELAY || job->releasing;
    if (job->kind >= API_CLONE && job->name)
        return operation_harm(job, fault, step == AT_END);
    job->stopped = fault == DELAY || fault == PAUSE;
    job->killed = fault == KILL;
    job->was_paused |= fault == PAUSE;
    if (job->kind >= WRITE && (fault == KILL || fault == PAUSE))
        server_harm(job->host, fault);
    else if (fault == PAUSE)
        ch_sim_pause(job_node(job), true);
    else if (fault == KILL)
        ch_sim_kill(job_node(job));
    if (fault == CTRL_C) {
        committing = true; /* until the signal has reached all fibers */
        ch_sim_stop_begin(job_node(job));
        (void)ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_MS));
        committing = false;
    }
    turn_await(job);
    return fault == FAIL ? base_status_make(BASE_INTERNAL, "an injected failure") : BASE_STATUS_OK;
}

/* ---- commits ---- */

/* A queryserver also builds indexes, and deletes the rows of earlier generations. */
static struct job *author_of(int database, const struct effect *e)
{
    struct job *job = job_here();
    if (!job || job->kind < WRITE)
        return job;
    return e->entities || e->settings || e->switches || e->staged_rows || e->staging || e->mark ||
                   e->retention || e->fence ||
                   (job->kind == INDEX && job->database == database && e->index == BUILDING)
               ? job
               : NULL;
}

static enum step step_of(const struct job *job, const struct effect *e)
{
    if (job && job->kind >= API_CLONE && e->fence == REMOVED)
        return AT_END;
    if (!job || (!job_fills(job) && job->kind != ABANDON))
        return AT_WRITE;
    if (e->switches || e->mark == REMOVED)
        return AT_END;
    return e->mark == SET || e->staging == SET ? AT_BEGIN : AT_WRITE;
}

CH_WAITS struct base_status tap_txn__stored_commit(struct txn_client *txn, const char *database,
                                                   const struct txn_commit *commit,
                                                   ch_time deadline, uint64_t *at)
{
    int d = database_of(database);
    if (strcmp(database, "builds") == 0 && job_here() && commit->write_count) {
        int listed = database_of(base_bytes_cstr(&arena, commit->writes->key.key));
        BASE_ASSERT(listed >= 0);
        job_here()->listed[listed] = true;
    }
    if (d < 0 || !commit->write_count)
        return real_txn__stored_commit(txn, database, commit, deadline, at);
    struct effect e = effect_of(commit, model[d]->generation);
    struct job *job = author_of(d, &e);
    enum step step = step_of(job, &e);
    *at = 0;
    BASE_TRY(step_take(job, step));
    if (ch_cancelled() || deadline < ch_in(env(), CH_S))
        return ch_outcome_status(ch_cancelled() ? CH_CANCELLED : CH_TIMEOUT, "commit");
    if (job && job->kind == OLD_MARK &&
        (model[d] != job->first[d] || !model_allows(job, d, model[d])))
        return base_status_make(BASE_FAILED_PRECONDITION, "1.2.0 would not have come so far");

    committing = true;
    struct base_status status = real_txn__stored_commit(txn, database, commit, deadline, at);
    committing = false;
    DEMAND(status.code != BASE_CANCELLED && status.code != BASE_DEADLINE_EXCEEDED &&
               status.code != BASE_UNAVAILABLE,
           "the outcome of a commit is unknown: %s", status.text);
    BASE_TRY(status);
    e = effect_of(commit, model[d]->generation);
    model_commit(job, d, &e, *at);
    if (step == AT_WRITE && job && job->trap.step == AFTER_WRITE)
        return step_take(job, AFTER_WRITE);
    return step == AT_END ? step_take(job, AFTER_END) : BASE_STATUS_OK;
}

/* ---- pages ---- */

CH_WAITS struct base_status tap_txn_scan(struct txn_client *txn, const char *database, uint64_t at,
                                         const struct txn_scan *scan, ch_time deadline,
                                         struct base_arena *pages, struct txn_page *page)
{
    struct job *job = job_here();
    struct txn_scan small = *scan;
    bool copies = !scan->end.len && !scan->limit;
    if (job && database_of(database) >= 0 && (copies || !job_fills(job))) {
        small.limit = copies ? PAGE_ROWS : scan->limit;
        if (job->trap.step == AT_READ || job->stopped)
            BASE_TRY(step_take(job, AT_READ));
    }
    struct base_status status = real_txn_scan(txn, database, at, &small, deadline, pages, page);
    if (status.code != BASE_INVALID_ARGUMENT || !copies || !job || !job->was_paused ||
        job->disturbed)
        return status;
    /* The pause has cost the job its hold. If the txserver had admitted this scan just before,
     * the rows could have been collected while it ran. */
    probe("a scan finds its snapshot collected");
    *page = (struct txn_page){ .read_at = at };
    return base_status_unless(status, BASE_INVALID_ARGUMENT);
}

size_t tap_qry_page_rows(const struct qry_server *server, size_t rows)
{
    return job_here() && job_here()->kind >= API_CLONE ? PAGE_ENTITIES : rows;
}

bool tap_bak__ends_chunk(struct base_bytes key, size_t value_bytes)
{
    return base_hash(key.data, key.len, (uint64_t)job_here()->number) % PAGE_ROWS == 0;
}

/* ---- what a job is doing ---- */

void tap_txn_client_label(struct txn_client *txn, const char *operation)
{
    if (operation && job_here())
        job_here()->id = TEXT("%s", operation);
    real_txn_client_label(txn, operation);
}

CH_WAITS void tap_qry_fill_release(struct qry_fill *fill)
{
    if (job_here())
        job_here()->releasing = true;
    real_qry_fill_release(fill);
}

/* ---- operations of the API ---- */

CH_WAITS struct base_status tap_qry_worker_begin(struct qry_transfer *t)
{
    struct job *job = job_here();
    tap_settle();
    if (ch_cancelled())
        return ch_outcome_status(CH_CANCELLED, "record");
    committing = true;
    job->id = TEXT("%s", t->run.id);
    struct base_status status = real_qry_worker_begin(t);
    committing = false;
    BASE_TRY(status);
    job->name = TEXT("%s/operations/%s", resources[job->database], job->id);
    job->accepted = model[job->database];
    return BASE_STATUS_OK;
}

/* A worker's fibers share their context, and run no query that would use this field. */
static void worker_mark(const struct qry_run *run)
{
    if (run->project.len)
        ch_context_current()->trace.shape_id = (uint64_t)plan_find(0, run->id)->number;
}

CH_WAITS struct base_status tap_qry_run_check(struct qry_run *run)
{
    worker_mark(run);
    return real_qry_run_check(run);
}

CH_WAITS struct base_status tap_qry_resumable_reopen(struct qry_transfer *t)
{
    worker_mark(&t->run);
    BASE_TRY(real_qry_resumable_reopen(t));
    say("job %d is adopted by host %td", job_here()->number, server_here() - hosts);
    probe(TEXT("%s is adopted", kind_names[job_here()->kind]));
    return BASE_STATUS_OK;
}

/* The server of reads.c must stay up, so no trap may spring there. */
void tap_qry_resume_fiber(void *server)
{
    if (server_here() != &hosts[HOSTS])
        real_qry_resume_fiber(server);
}

/* ---- release 1.2.0 ---- */

/* A server of 1.2.0 lets clients write into any database. Only a resumed run keeps such rows. */
CH_WAITS struct base_status tap_qry_write_check(const struct qry_request *request,
                                                const struct qry_definitions *definitions)
{
    const struct job *job = job_here();
    if (job && job->kind == OLD_WRITE) {
        tap_settle();
        if (model_allows(job, job->database, model[job->database]))
            return BASE_STATUS_OK;
    }
    return real_qry_write_check(request, definitions);
}
