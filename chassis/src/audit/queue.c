/* queue.c: the records of a process until the clustermasters have them (chassis/audit.h).
 *
 * Invariants
 * 1. One fiber sends the records, in order. A batch is repeated unchanged until it is answered, so
 *    the clustermaster knows a repetition by its first record.
 * 2. A record that is not stored at the first try is in the process's log, once.
 * 3. No kind and no project can take the queue's room from another. */
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "audit_int.h"
#include "base/codec.h"
#include "chassis/context.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "chassis/trouble.h"
#include "env/env_int.h"

#define TROUBLE "the audit log"
#define TROUBLE_LOST "audit records are lost"

enum { WHY_MAX = 200 };
static const ch_time RETRY_AFTER = 500 * CH_MS, STOP_WAIT = CH_S, LOST_SHOWN = 3600 * CH_S;

struct waiting {
    struct waiting *prev, *next;
    uint64_t share; /* a hash of its kind and project */
    bool of_project, logged;
    struct base_buf encoded;
};

struct audit {
    struct ch_env *env;
    ch__audit_append_fn *append CH_WAITS_SLOT;
    bool running;
    void *self;
    char *server;
    struct ch_gate gate;
    struct waiting *queue;
    uint64_t entered, left; /* records, ever */
    size_t batch;           /* records at the head that were sent without an answer */
    bool failing;
    ch_time lost_at; /* 0: none was lost lately */
    struct ch_cond work, progress;
    struct ch__audit_repeats refusals, bulk;
    struct ch__audit_once once;
    struct ch_counter *stored, *suppressed, *lost;
    struct ch_gauge *queued;
};

static struct audit *audit_running(struct ch_env *env)
{
    struct audit *audit = env->ext[CH_EXT_AUDIT];

    return audit && audit->running ? audit : NULL;
}

/* ---- the queue ---- */

static ch__audit_record *decoded(const struct waiting *waiting, struct base_arena *arena)
{
    ProtobufCMessage *record = NULL;

    BASE_ASSERT(base_status_drop(ch_proto_decode(&strata__chassis__v1__audit_record__descriptor,
                                                 base_buf_bytes(&waiting->encoded), arena,
                                                 &record)) == BASE_OK);
    return (ch__audit_record *)record;
}

static void log_once(struct audit *audit, struct waiting *waiting)
{
    struct base_arena arena = { 0 };
    struct base_buf json = { 0 };

    if (waiting->logged)
        return;
    waiting->logged = true;
    base_status_drop(ch_proto_to_json(&decoded(waiting, &arena)->base, false, &json));
    ch_error(audit->env, "audit record not stored yet: %.*s", BASE_FMT(base_buf_bytes(&json)));
    base_buf_free(&json);
    base_arena_free(&arena);
}

static void lose(struct audit *audit, struct waiting *waiting)
{
    log_once(audit, waiting);
    ch_count(audit->lost, 1);
    audit->lost_at = ch_now(audit->env);
    ch_trouble_ahead(audit->env, TROUBLE_LOST, "%llu are only in this process's log",
                     (unsigned long long)audit->lost->value);
}

static void waiting_free(struct waiting *waiting)
{
    base_buf_free(&waiting->encoded);
    free(waiting);
}

static bool has_room(const struct audit *audit, const struct waiting *next)
{
    size_t of_share = 0, of_projects = 0;

    if (audit->entered - audit->left < CH_AUDIT_QUEUE_MAX)
        return true;
    for (const struct waiting *other = audit->queue; other; other = other->next) {
        of_share += other->share == next->share;
        of_projects += other->of_project && next->of_project;
    }
    return of_share < CH_AUDIT_QUEUE_MAX && of_projects < CH_AUDIT_PROJECTS_MAX;
}

static void enqueue(void *self, ch__audit_record *record)
{
    struct audit *audit = self;
    struct waiting *waiting = base_calloc(1, sizeof(*waiting));
    Google__Protobuf__Timestamp time = GOOGLE__PROTOBUF__TIMESTAMP__INIT;
    int64_t now_us = ch_wall_us(audit->env);

    time.seconds = now_us / 1000000;
    time.nanos = (int32_t)(now_us % 1000000 * 1000);
    record->time = &time;
    record->id = ch_random(audit->env);
    record->server = ch_data_str(audit->server);
    ch_proto_encode(&record->base, &waiting->encoded);
    record->time = NULL;
    waiting->of_project = record->kind == CH__AUDIT_KIND(PROJECT);
    waiting->share = waiting->of_project ? base_hash(record->project.data, record->project.len, 0)
                                         : (uint64_t)record->kind;
    if (!has_room(audit, waiting)) {
        lose(audit, waiting);
        waiting_free(waiting);
        return;
    }
    if (audit->failing)
        log_once(audit, waiting);
    DL_APPEND(audit->queue, waiting);
    audit->queued->value = (int64_t)(++audit->entered - audit->left);
    ch_cond_signal(&audit->work);
}

static void dequeue(struct audit *audit, size_t count, bool lost)
{
    for (; count > 0 && audit->queue; count--) {
        struct waiting *first = audit->queue;

        if (lost)
            lose(audit, first);
        DL_DELETE(audit->queue, first);
        waiting_free(first);
        audit->left++;
    }
    audit->batch = 0;
    audit->queued->value = (int64_t)(audit->entered - audit->left);
    ch_cond_broadcast(&audit->progress);
}

/* ---- sending ---- */

static CH_WAITS struct base_status batch_send(struct audit *audit)
{
    Strata__Chassis__V1__AppendAuditRequest request =
        STRATA__CHASSIS__V1__APPEND_AUDIT_REQUEST__INIT;
    struct base_arena arena = { 0 };

    if (audit->batch == 0)
        audit->batch = MIN(audit->entered - audit->left, CH_AUDIT_BATCH_MAX);
    request.records = BASE_NEW_ARRAY(&arena, ch__audit_record *, audit->batch);
    for (struct waiting *at = audit->queue; at && request.n_records < audit->batch; at = at->next)
        request.records[request.n_records++] = decoded(at, &arena);
    struct base_status status =
        audit->append(audit->self, &request, ch_in(audit->env, CH_AUDIT_WAIT_MS * CH_MS));

    base_arena_free(&arena);
    return status;
}

/* Takes the status. */
static void batch_settle(struct audit *audit, struct base_status status)
{
    bool refused = status.code == BASE_INVALID_ARGUMENT || status.code == BASE_PERMISSION_DENIED;

    audit->failing = base_failed(status) && !refused;
    if (!base_failed(status))
        ch_count(audit->stored, audit->batch);
    if (audit->failing) {
        ch_trouble_because(audit->env, TROUBLE, status.reason, "%lld records are not stored: %s",
                           (long long)audit->queued->value, base_status_text(&status));
        for (struct waiting *at = audit->queue; at; at = at->next)
            log_once(audit, at);
        ch_cond_broadcast(&audit->progress);
    } else {
        ch_trouble_over(audit->env, TROUBLE);
        dequeue(audit, audit->batch, refused);
    }
    base_status_free(&status);
}

static ch_time windows_close(struct audit *audit, ch_time now)
{
    ch_time next = ch__audit_windows_close(&audit->refusals, now, enqueue, audit),
            next_bulk = ch__audit_windows_close(&audit->bulk, now, enqueue, audit);

    return MIN(next, next_bulk);
}

static void sender_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct audit *audit = arg;

    while (!ch_cancelled()) {
        ch_time now = ch_now(audit->env), next = windows_close(audit, now);

        if (audit->lost_at && now >= audit->lost_at + LOST_SHOWN) {
            audit->lost_at = 0;
            ch_trouble_over(audit->env, TROUBLE_LOST);
        }
        if (audit->queue)
            batch_settle(audit, batch_send(audit));
        else if (ch_cond_wait(&audit->work, audit->lost_at ? MIN(next, audit->lost_at + LOST_SHOWN)
                                                           : next) == CH_CANCELLED)
            return;
        if (audit->failing)
            ch_sleep_until(audit->env, ch_in(audit->env, RETRY_AFTER));
    }
}

/* Waits for all records that are in the queue now, also on a fiber that SIGINT has cancelled. */
static CH_WAITS void stored_wait(struct audit *audit, ch_time deadline)
{
    uint64_t last = audit->entered;

    while (audit->left < last && !audit->failing && ch_now(audit->env) < deadline) {
        struct ch_wait_node node = { 0 };

        (void)ch_wait_on(&audit->progress.waiters, &node, deadline, true, "the audit log");
    }
}

/* ---- recording ---- */

void ch_audit_record(struct ch_env *env, const struct ch_audit_call *call, enum base_code outcome)
{
    struct audit *audit = audit_running(env);
    struct base_arena arena = { 0 };
    struct ch_audit_call facts = *call;
    ch_time now = ch_now(env);
    enum ch__audit_novelty novelty = audit && call->once
                                         ? ch__audit_once_see(&audit->once, call, outcome, now)
                                         : CH__AUDIT_FIRST;

    if (!audit || novelty == CH__AUDIT_AGAIN)
        return;
    if (novelty == CH__AUDIT_TOO_MANY) {
        facts.bulk = true;
        facts.operation = NULL; /* or a flood of names would take the windows of the resources */
    }
    ch__audit_record *record = ch__audit_describe(&facts, outcome, &arena);

    if (record && facts.bulk && !ch__audit_passes(&audit->bulk, record, now)) {
        ch_count(audit->suppressed, 1);
        record = NULL;
    }
    if (record)
        enqueue(audit, record);
    base_arena_free(&arena);
    /* A change that is made must not look failed because its reply came too late. */
    if (record)
        stored_wait(audit,
                    now + MIN(CH_AUDIT_WAIT_MS * CH_MS, (ch_context_deadline(CH_NEVER) - now) / 2));
}

void ch_audit_refusal(struct ch_env *env, const struct ch_audit_call *call, enum base_code outcome,
                      const char *why)
{
    struct audit *audit = audit_running(env);
    struct base_arena arena = { 0 };
    struct ch_audit_call brief = *call;

    if (!audit)
        return;
    brief.bulk = true;
    ch__audit_record *record = ch__audit_describe(&brief, outcome, &arena);

    if (!record) {
        brief.request = NULL;
        record = ch__audit_describe(&brief, outcome, &arena);
    }
    record->kind = CH__AUDIT_KIND(REFUSED);
    record->details = ch__audit_text(&arena, why, WHY_MAX);
    if (ch__audit_passes(&audit->refusals, record, ch_now(env)))
        enqueue(audit, record);
    else
        ch_count(audit->suppressed, 1);
    base_arena_free(&arena);
}

void ch_audit_via(struct ch_env *env, const char *via)
{
    env->via = via;
}

/* ---- start and stop ---- */

static struct ch_counter *counter(struct ch_env *env, const char *labels)
{
    return ch_counter(env, "strata_audit_records_total", labels,
                      "Audit records, by outcome: stored, suppressed (by the rate limit), lost.");
}

struct base_status ch__audit_start(struct ch_env *env, ch__audit_append_fn *append, void *self,
                                   const char *server)
{
    struct audit *audit = ch__env_ext(env, CH_EXT_AUDIT, sizeof(*audit), free);

    BASE_ASSERT(!audit->running);
    *audit = (struct audit){
        .env = env,
        .append = append,
        .running = true,
        .self = self,
        .server = base_strdup(server),
        .once.seed = ch_random(env),
        .stored = counter(env, "outcome=\"stored\""),
        .suppressed = counter(env, "outcome=\"suppressed\""),
        .lost = counter(env, "outcome=\"lost\""),
        .queued =
            ch_gauge(env, "strata_audit_records_waiting", "", "Audit records not stored yet."),
    };
    ch_gate_init(&audit->gate, env, "audit");
    return ch_gate_spawn(&audit->gate, "audit", sender_fiber, audit);
}

void ch_audit_flush(struct ch_env *env)
{
    struct audit *audit = audit_running(env);

    if (!audit)
        return;
    windows_close(audit, CH_NEVER);
    stored_wait(audit, ch_in(env, STOP_WAIT));
}

void ch_audit_stop(struct ch_env *env)
{
    struct audit *audit = audit_running(env);

    if (!audit)
        return;
    ch_audit_flush(env);
    ch_gate_stop(&audit->gate);
    windows_close(audit, CH_NEVER);
    dequeue(audit, SIZE_MAX, true);
    audit->running = false;
    free(audit->once.seen);
    free(audit->server);
}
