/* master_repair.c: carries out the jobs that upkeep plans (upkeep/upkeep.h), each on a fiber.
 *
 * Invariants:
 * 1. A replica joins a block's list after its bytes are durable on its server.
 * 2. Only the leadership that planned a job proposes its command. */
#include <inttypes.h>
#include <stdlib.h>

#include "chassis/trouble.h"
#include "master_int.h"

enum { COPY_MS = 120000, BARRIER_MS = 5000, STEPS_A_TURN = 8, TROUBLE_S = 60, RETRIED_S = 10 };
static const char TROUBLE[] = "re-replication of blocks";

struct run {
    struct blk__master *master;
    struct blk__job job;
    uint64_t term;
    BLK_PB(CopyRequest) * request;
    struct base_status answer; /* of the job's server */
    struct ch_done answered;
    struct base_arena arena;
};

static struct base_bytes address_of(struct run *run, uint64_t server)
{
    return base_bytes_dup(&run->arena,
                          base_bytes_str(blk__state_server(&run->master->state, server)->address));
}

static uint64_t subject_of(const struct blk__job *job)
{
    return job->part ? job->part : job->block;
}

static void call_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct run *run = arg;
    struct ch_call_options options = { .deadline = ch_in(run->master->env, COPY_MS * CH_MS) };
    void *reply;
    run->answer =
        ch_client_call(ch_client_cache_get(run->master->peers, address_of(run, run->job.server)),
                       BLK_SERVER(COPY), run->request, &options, &run->arena, &reply);
    ch_done_set(&run->answered);
}

/* A server whose disk hangs keeps its connections, and the block can have no other job meanwhile.
 * So the call is cancelled as soon as that server counts as dead. */
static CH_WAITS BASE_MUST_CHECK struct base_status call_while_alive(struct run *run)
{
    struct blk__master *master = run->master;
    struct ch_gate gate;
    ch_gate_init(&gate, master->env, "copy call");
    run->answered = (struct ch_done){ 0 };
    BASE_TRY(ch_gate_spawn(&gate, "copy call", call_main, run));
    while (ch_done_wait(&run->answered, ch_in(master->env, master->options.repair_every)) ==
           CH_TIMEOUT)
        if (blk__reports_health(&master->reports, run->job.server, ch_now(master->env)) == BLK_DEAD)
            break;
    ch_gate_stop(&gate);
    return run->answer;
}

static CH_WAITS BASE_MUST_CHECK struct base_status copy(struct run *run)
{
    struct blk__master *master = run->master;
    /* A leader that was deposed without noticing begins nothing. */
    BASE_TRY(blk__master_barrier(master, ch_in(master->env, BARRIER_MS * CH_MS)));
    if (master->term != run->term)
        return con_log_not_leader(master->log);
    const struct blk__block *block = blk__state_block(&master->state, subject_of(&run->job));
    if (!block)
        return base_status_make(BASE_NOT_FOUND, "its file was deleted");
    BLK_PB(CopyRequest) *request = run->request = BLK_NEW(&run->arena, CopyRequest, copy_request);
    request->block = block->id;
    request->epoch = block->epoch;
    request->start = block->start;
    request->length = block->length;
    request->generation = ++master->generation;
    request->sources = BASE_NEW_ARRAY(&run->arena, ProtobufCBinaryData, run->job.source_count);
    for (size_t i = 0; i < run->job.source_count; i++)
        request->sources[request->n_sources++] = ch_data_of(address_of(run, run->job.sources[i]));
    if (block->stripe)
        request->coded = blk__master_block(master, &run->arena, block->stripe->whole);
    return call_while_alive(run);
}

/* Invariant 2. */
static CH_WAITS BASE_MUST_CHECK struct base_status propose(struct run *run,
                                                           BLK_PB(Command) * command)
{
    if (run->master->term != run->term)
        return con_log_not_leader(run->master->log);
    return blk__master_propose(run->master, command, CH_NEVER, NULL);
}

static CH_WAITS BASE_MUST_CHECK struct base_status change_replicas(struct run *run)
{
    BLK_PB(ChangeReplicas) change = STRATA__BLOCKSTORE__V1__CHANGE_REPLICAS__INIT;
    change.block = subject_of(&run->job);
    if (run->job.kind == BLK_JOB_UNLIST) {
        change.remove_server = run->job.server;
    } else {
        BASE_TRY(copy(run));
        change.add_server = run->job.server;
        change.add_generation = run->request->generation;
    }
    return propose(run, BLK_COMMAND(CHANGE_REPLICAS, change_replicas, &change));
}

static CH_WAITS BASE_MUST_CHECK struct base_status set_parts(struct run *run)
{
    BLK_PB(SetParts) set = STRATA__BLOCKSTORE__V1__SET_PARTS__INIT;
    set.block = run->job.block;
    set.parts = run->job.parts;
    set.data_parts = run->job.data_parts;
    return propose(run, BLK_COMMAND(SET_PARTS, set_parts, &set));
}

void blk__master_failing_over(struct blk__master *master)
{
    master->failing_since = master->failed_at = 0;
    ch_trouble_over(master->env, TROUBLE);
}

/* A job that keeps failing shows as soon as no other one succeeds. */
static void tell(const struct run *run, const struct base_status *status)
{
    struct blk__master *master = run->master;
    if (!base_failed(*status) || master->term != run->term) {
        blk__master_failing_over(master);
        return;
    }
    master->failed_at = ch_now(master->env);
    if (!master->failing_since)
        master->failing_since = master->failed_at;
    if (master->failed_at - master->failing_since >= TROUBLE_S * CH_S)
        ch_trouble_because(master->env, TROUBLE, status->reason,
                           "block %" PRIu64 " on server %016" PRIx64 ": %s", run->job.block,
                           run->job.server, base_status_text(status));
}

static void run_end(struct run *run, bool ok)
{
    struct blk__master *master = run->master;
    if (ok && blk__job_copies(&run->job))
        ch_count(run->job.kind == BLK_JOB_MOVE ? master->moves : master->copies, 1);
    if (master->term == run->term)
        blk__upkeep_done(&master->upkeep, run->job.block, ok, ch_now(master->env));
    blk__master_changed(master);
    base_arena_free(&run->arena);
    free(run);
}

static void run_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct run *run = arg;
    struct ch_env *env = run->master->env;
    struct base_status status =
        run->job.kind == BLK_JOB_SET_PARTS ? set_parts(run) : change_replicas(run);
    tell(run, &status);
    if (base_failed(status) && !ch_cancelled()) {
        ch_warn(env, "%s block %" PRIu64 " on server %016" PRIx64 ": %s",
                blk__job_copies(&run->job) ? "copy" : "change", run->job.block, run->job.server,
                base_status_text(&status));
        /* Without a pause, a server that refuses at once would be asked without end. */
        (void)!ch_sleep_until(env, ch_in(env, run->master->options.repair_every / 10));
    }
    run_end(run, base_status_drop(status) == BASE_OK);
}

static void run_begin(struct blk__master *master, const struct blk__job *job)
{
    struct run *run = base_malloc(sizeof *run);
    *run = (struct run){ .master = master, .job = *job, .term = master->term };
    if (base_status_drop(ch_gate_spawn(&master->gate, "copy", run_main, run)) != BASE_OK)
        run_end(run, false);
}

void blk__master_changed(struct blk__master *master)
{
    if (blk__upkeep_totals(&master->upkeep).bytes_at_risk == 0)
        master->at_risk_since = 0;
    else if (master->at_risk_since == 0)
        master->at_risk_since = ch_now(master->env);
    if (master->failed_at && !master->upkeep.jobs.count &&
        ch_now(master->env) - master->failed_at >= RETRIED_S * CH_S)
        blk__master_failing_over(master); /* the job is no longer wanted */
    ch_count(master->surveys, master->upkeep.surveys);
    master->upkeep.surveys = 0;
    if (blk__upkeep_has_work(&master->upkeep))
        ch_cond_signal(&master->work);
}

void blk__repair_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    while (!ch_cancelled()) {
        while (master->state.salvage.running)
            if (ch_cond_wait(&master->work, CH_NEVER) != CH_OK)
                return;
        for (size_t i = 0; i < STEPS_A_TURN && blk__upkeep_has_work(&master->upkeep); i++) {
            const struct blk__job *job = blk__upkeep_step(&master->upkeep, ch_now(master->env));
            if (job)
                run_begin(master, job);
        }
        blk__master_changed(master);
        if (blk__upkeep_has_work(&master->upkeep))
            ch_yield();
        else if (ch_cond_wait(&master->work, CH_NEVER) != CH_OK)
            return;
    }
}
