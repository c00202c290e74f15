/* combine.c: see chassis/combine.h.
 *
 * The adaptive window uses the signal of TCP Vegas. The fastest recent round trip is what distance
 * and syncs cost, and more messages in flight hide that cost. A message may also wait for the sync
 * of an earlier one. What it takes beyond twice the fastest trip is work, or a queue for a CPU, and
 * fewer, larger messages reduce both. So the delay between messages is twice that excess. At four
 * times the fastest trip it is a whole trip, and only one message is in flight.
 *
 * While the client or the server is short of CPU time, a further message in flight gains nothing.
 * Then the windows of all kinds adapt, and to all that a trip takes beyond the fastest. The fastest
 * trip is not renewed meanwhile, because every trip includes a queue. */
#include "chassis/combine.h"

#include <sys/param.h>

#include "chassis/scaling.h"
#include "chassis/trace.h"
#include "chassis/usage.h"
#include "fiber/loop.h"

enum {
    WINDOW = 3,          /* messages in flight before operations wait to share one */
    WAITING_MAX = 20000, /* operations waiting for a message */
    RETRY_MS = 400,      /* for an operation beyond those */
    PATIENCE_MS = 200,
    /* While the window has room, more than this is split into several messages, so that the client
     * and the server work at the same time. */
    SMALL_BYTES = 48 << 10,
    DELAY_MS_MAX = 10,
    CROWDED_DELAY_MS_MAX = 150,
    DELAYED_MAX = 32, /* operations; more would save little for each */
    DELAY_TRIPS = 8,  /* the delay is a moving average of so many */
    PERIOD_S = 5,
};
enum { CALL_WAITING = 1, CALL_ALONE, CALL_TAKEN, CALL_DONE };

struct ch__shared {
    struct ch_fiber *fiber;
    size_t callers; /* that still wait for the message */
};

void ch_combiner_init(struct ch_combiner *combiner, const struct ch_combiner_kind *kind, void *self,
                      struct ch_env *env, struct ch_gate *gate)
{
    *combiner = (struct ch_combiner){ .kind = kind, .self = self, .env = env, .gate = gate };
    TAILQ_INIT(&combiner->calls);
}

static ch_time delay_max(const struct ch_combiner *combiner)
{
    if (combiner->crowded)
        return CROWDED_DELAY_MS_MAX * CH_MS;
    return combiner->kind->is_urgent ? DELAY_MS_MAX * CH_MS : 0;
}

static void adapt(struct ch_combiner *combiner, ch_time trip,
                  const struct ch_combined_message *message)
{
    combiner->crowded = message->crowded || ch_thread_is_crowded(combiner->env);
    if (!combiner->period_end ||
        (!combiner->crowded && ch_now(combiner->env) >= combiner->period_end)) {
        combiner->fastest_before = combiner->period_end ? combiner->fastest : trip;
        combiner->fastest = trip;
        combiner->period_end = ch_in(combiner->env, PERIOD_S * CH_S);
    }
    combiner->fastest = MIN(combiner->fastest, trip);
    ch_time fastest = MIN(combiner->fastest, combiner->fastest_before), excess = trip - fastest;
    /* Single operations show that there is too little load for a delay to gain anything. */
    if (!combiner->crowded)
        excess = message->count > 1 ? MAX(0, excess - fastest) : 0;
    ch_time delay = 2 * MIN(excess, delay_max(combiner));
    combiner->delay = (combiner->delay * (DELAY_TRIPS - 1) + delay) / DELAY_TRIPS;
}

static ch_time delay_end(const struct ch_combiner *combiner)
{
    const struct ch_combined *oldest = TAILQ_FIRST(&combiner->calls);
    ch_time since = oldest ? MIN(oldest->arrived, combiner->begun) : combiner->begun;
    return since + MIN(combiner->delay, delay_max(combiner));
}

/* Whether the next message waits for those in flight, although the window has room. */
static bool is_delayed(const struct ch_combiner *combiner)
{
    if (!combiner->delay || !combiner->under_way || combiner->waiting >= DELAYED_MAX ||
        ch_now(combiner->env) >= delay_end(combiner))
        return false;
    for (struct ch_combined *call = TAILQ_FIRST(&combiner->calls); call;
         call = TAILQ_NEXT(call, link))
        if (combiner->kind->is_urgent && combiner->kind->is_urgent(call->op))
            return false;
    return true;
}

static CH_WAITS struct base_status send_calls(struct ch_combiner *combiner,
                                              struct ch_combined *const *calls, size_t count,
                                              ch_time deadline, struct base_arena *arena,
                                              ProtobufCMessage ***results)
{
    struct ch_combined_message message = { .ops = BASE_NEW_ARRAY(arena, ProtobufCMessage *, count),
                                           .count = count,
                                           .calls = calls,
                                           .options = { .deadline = deadline, .no_retry = true },
                                           .arena = arena };
    for (size_t i = 0; i < count; i++)
        message.ops[i] = calls[i]->op;
    ch_time sent = ch_now(combiner->env);
    combiner->sharing = count > 1;
    BASE_TRY(combiner->kind->send(combiner->self, &message));
    combiner->patient_until =
        message.crowded ? ch_in(combiner->env, CH_CROWDED_SILENCE_MS * CH_MS) : 0;
    if (combiner->kind->is_urgent ? message.typical : !combiner->kind->windowless)
        adapt(combiner, ch_now(combiner->env) - sent, &message);
    *results = message.results;
    if (message.result_count != count)
        return base_status_make(BASE_INTERNAL, "%zu operations, but %zu results", count,
                                message.result_count);
    return BASE_STATUS_OK;
}

static void hold(struct ch_combiner *combiner, bool held)
{
    if (combiner->kind->hold)
        combiner->kind->hold(combiner->self, held);
}

static bool has_room(const struct ch_combiner *combiner)
{
    return combiner->kind->windowless || combiner->under_way < WINDOW;
}

/* Whether the first operation lets the other ready fibers add theirs. */
static bool yields(const struct ch_combiner *combiner, const struct ch_combined *call)
{
    return combiner->kind->impatient || combiner->kind->windowless ||
           ((combiner->under_way || combiner->sharing) && call->bytes <= SMALL_BYTES);
}

/* ---- shared ---- */

static void finish(struct ch_combined *call, struct base_status status)
{
    call->status = status;
    call->state = CALL_DONE;
    ch_cond_signal(&call->changed);
}

static bool same_client(const struct ch_combined *one, const struct ch_combined *other)
{
    const struct ch_context *a = one->context, *b = other->context;
    return one->account == other->account &&
           (a == b ||
            (a && b && a->criticality == b->criticality && a->background.on == b->background.on));
}

/* Takes the first waiting operation and those that may share its message. */
static size_t gather(struct ch_combiner *combiner, struct ch_combined **calls)
{
    size_t count = 0, bytes = 0, keys = 0, bytes_max = combiner->kind->bytes_max;
    if (combiner->kind->is_urgent && has_room(combiner))
        bytes_max = MIN(bytes_max, SMALL_BYTES);
    struct ch_combined *call, *next, *first = TAILQ_FIRST(&combiner->calls);
    for (call = first; call && count < combiner->kind->ops_max; call = next) {
        next = TAILQ_NEXT(call, link);
        if (!same_client(call, first))
            continue;
        if (count &&
            (bytes + call->bytes > bytes_max || keys + call->keys > combiner->kind->keys_max))
            break;
        TAILQ_REMOVE(&combiner->calls, call, link);
        combiner->waiting--;
        call->state = CALL_TAKEN;
        call->place = &calls[count];
        bytes += call->bytes;
        keys += call->keys;
        calls[count++] = call;
    }
    return count;
}

/* A message is sampled if one of its operations is. */
static const struct ch_context *context_for(struct ch_combined *const *calls, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (calls[i]->spans && calls[i]->context->trace.sampled)
            return calls[i]->context;
    return calls[0]->context;
}

static void start_next(struct ch_combiner *combiner);

static void advance(struct ch_combiner *combiner)
{
    if (!combiner->gathering && has_room(combiner))
        start_next(combiner);
    else if (!is_delayed(combiner))
        ch_cond_signal(&combiner->hurry);
}

static void begin_message(struct ch_combiner *combiner)
{
    combiner->under_way++;
    combiner->begun = ch_now(combiner->env);
}

static void end_message(struct ch_combiner *combiner)
{
    combiner->under_way -= combiner->under_way > 0; /* a slow one may no longer count */
    advance(combiner);
}

static void run_message(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_combiner *combiner = arg;
    struct ch_combined *calls[CH_COMBINE_OPS_MAX];
    while (is_delayed(combiner) && ch_cond_wait(&combiner->hurry, delay_end(combiner)) == CH_OK)
        continue;
    begin_message(combiner);
    size_t count = gather(combiner, calls);
    struct ch__shared shared = { ch_fiber_current(), count };
    combiner->gathering--;
    advance(combiner); /* for those that could not share this message */
    if (count) {
        struct base_arena arena = { 0 };
        ProtobufCMessage **results = NULL;
        ch_time deadline = 0;
        for (size_t i = 0; i < count; i++) {
            deadline = MAX(deadline, calls[i]->deadline);
            calls[i]->shared = &shared;
        }
        ch_context_share(context_for(calls, count));
        ch_account_enter(calls[0]->account);
        struct base_status status = send_calls(combiner, calls, count, deadline, &arena, &results);
        for (size_t i = 0; i < count; i++) {
            if (!calls[i]) /* its caller has left */
                continue;
            if (!base_failed(status))
                calls[i]->result = ch_proto_copy(results[i], calls[i]->arena);
            if (ch_spans())
                ch_spans_copy(calls[i]->spans, base_buf_bytes(ch_spans()));
            finish(calls[i], base_status_copy(&status));
        }
        base_status_free(&status);
        base_arena_free(&arena);
    }
    end_message(combiner);
    hold(combiner, false);
}

/* Starts the next message. A single operation goes on its caller's fiber. */
static void start_next(struct ch_combiner *combiner)
{
    struct ch_combined *call = TAILQ_FIRST(&combiner->calls);
    if (!call)
        return;
    if (combiner->waiting > 1 || is_delayed(combiner)) {
        hold(combiner, true);
        struct base_status status =
            ch_gate_spawn(combiner->gate, "shared message", run_message, combiner);
        if (!base_failed(status)) {
            combiner->gathering++;
            return;
        }
        base_status_free(&status); /* too many fibers: use the caller's */
        hold(combiner, false);
    }
    begin_message(combiner);
    TAILQ_REMOVE(&combiner->calls, call, link);
    combiner->waiting--;
    call->state = CALL_ALONE;
    ch_cond_signal(&call->changed);
}

/* ---- callers ---- */

/* Waits until the call is done or must be sent alone. Gives up at its deadline. */
static CH_WAITS void wait_turn(struct ch_combiner *combiner, struct ch_combined *call)
{
    call->state = CALL_WAITING;
    TAILQ_INSERT_TAIL(&combiner->calls, call, link);
    combiner->waiting++;
    ch_time until = call->deadline;
    if (combiner->kind->impatient) {
        until = MIN(until, ch_in(combiner->env, PATIENCE_MS * CH_MS));
        if (combiner->waiting % combiner->kind->ops_max == 0)
            start_next(combiner);
    }
    if (yields(combiner, call) && !combiner->gathering && has_room(combiner)) {
        combiner->gathering++;
        ch_yield();
        combiner->gathering--;
    }
    advance(combiner);
    while (call->state == CALL_WAITING || call->state == CALL_TAKEN) {
        enum ch_outcome outcome =
            CH_TRACE_WAIT(combiner->kind->waits_for, ch_cond_wait(&call->changed, until));
        if (outcome == CH_OK)
            continue;
        /* At a crowded server all operations are slow. To send each again would double its work. */
        if (outcome == CH_TIMEOUT && until < MIN(call->deadline, combiner->patient_until)) {
            until = MIN(MIN(call->deadline, combiner->patient_until), until + PATIENCE_MS * CH_MS);
            continue;
        }
        if (call->state == CALL_WAITING) {
            TAILQ_REMOVE(&combiner->calls, call, link);
            combiner->waiting--;
            finish(call, ch_outcome_status(outcome, "wait for a message to the server"));
        } else if (call->state == CALL_TAKEN) {
            *call->place = NULL;
            if (--call->shared->callers == 0 && combiner->kind->windowless)
                ch_fiber_cancel(call->shared->fiber);
            finish(call, ch_outcome_status(outcome, "wait for the server's answer"));
        }
    }
}

static CH_WAITS struct base_status send_alone(struct ch_combiner *combiner,
                                              struct ch_combined *call)
{
    ProtobufCMessage **results = NULL;
    BASE_TRY(send_calls(combiner, &call, 1, call->deadline, call->arena, &results));
    call->result = results[0];
    return BASE_STATUS_OK;
}

/* Whether an operation that a shared message has not answered is to be sent alone. */
static bool tries_alone(struct ch_combiner *combiner, const struct ch_combined *call)
{
    enum base_code code = call->status.code;
    if (code == BASE_OK || !combiner->kind->impatient || ch_now(combiner->env) >= call->deadline)
        return false;
    return code == BASE_DEADLINE_EXCEEDED ||
           (code == BASE_RESOURCE_EXHAUSTED && !call->status.retry_ms);
}

struct base_status ch_combine(struct ch_combiner *combiner, struct ch_combined *call)
{
    ch_time now = ch_now(combiner->env);
    if (call->apart)
        return send_alone(combiner, call);
    if (combiner->waiting >= WAITING_MAX)
        return base_status_retry_in(base_status_make(BASE_RESOURCE_EXHAUSTED,
                                                     "%d operations wait for the server",
                                                     WAITING_MAX),
                                    RETRY_MS);
    call->arrived = now;
    call->changed = (struct ch_cond){ 0 };
    call->context = ch_context_current();
    call->spans = ch_spans();
    call->account = ch_account_current();
    call->status = BASE_STATUS_OK;
    if (combiner->kind->impatient && now - combiner->begun >= PATIENCE_MS * CH_MS) {
        combiner->under_way = 0;
        advance(combiner);
    }
    bool others_may_join =
        is_delayed(combiner) || (yields(combiner, call) && ch_loop_current()->ready_len > 0);
    if (has_room(combiner) && !combiner->waiting && !combiner->gathering && !others_may_join) {
        call->state = CALL_ALONE;
        begin_message(combiner);
    } else {
        wait_turn(combiner, call);
    }
    if (call->state == CALL_ALONE) {
        call->status = send_alone(combiner, call);
        end_message(combiner);
    } else if (tries_alone(combiner, call)) {
        base_status_free(&call->status);
        call->status = send_alone(combiner, call);
    }
    return call->status;
}
