/* combine.c: operations on one database that wait at the same time share one message. There is no
 * timer: the first ones go at once, and the rest gathers while they are in flight.
 *
 * A single operation is sent on its caller's own fiber. A shared message has its own fiber, the
 * latest deadline of its operations, and the context that all its callers have in common. So a
 * caller that is cancelled or out of time leaves, and the others notice nothing. Operations are
 * encoded in the same turn that takes them off the queue. After that, nobody needs a caller's
 * memory. */
#include "client_int.h"

#include "chassis/trace.h"
#include "chassis/usage.h"

typedef Strata__Txlayer__V1__GetRequest get_request_t;
typedef Strata__Txlayer__V1__CommitRequest commit_request_t;

void txn__combiner_init(struct txn__combiner *combiner, struct txn__route *route,
                        const struct ch_method *method)
{
    *combiner = (struct txn__combiner){ .route = route, .method = method };
    TAILQ_INIT(&combiner->calls);
}

/* ---- messages ---- */

/* Both kinds of messages have one repeated field: operations in a request, results in a reply. */
static void *make_request(const struct txn__combiner *combiner, struct txn__call *const *calls,
                          size_t count, struct base_arena *arena)
{
    ProtobufCMessage **ops = BASE_NEW_ARRAY(arena, ProtobufCMessage *, count);
    for (size_t i = 0; i < count; i++)
        ops[i] = calls[i]->op;
    if (combiner->method->request == &strata__txlayer__v1__get_request__descriptor) {
        get_request_t *request = CH_MESSAGE(arena, get_request_t, strata__txlayer__v1__get_request);
        request->ops = (Strata__Txlayer__V1__GetOp **)ops;
        request->n_ops = count;
        return request;
    }
    commit_request_t *request =
        CH_MESSAGE(arena, commit_request_t, strata__txlayer__v1__commit_request);
    request->zone = ch_data_str(combiner->route->zone);
    request->label = ch_data_str(combiner->route->label);
    request->ops = (Strata__Txlayer__V1__CommitOp **)ops;
    request->n_ops = count;
    return request;
}

static size_t results_of(const struct txn__combiner *combiner, void *reply,
                         ProtobufCMessage ***results)
{
    if (combiner->method->request == &strata__txlayer__v1__get_request__descriptor) {
        *results = (ProtobufCMessage **)((Strata__Txlayer__V1__GetReply *)reply)->results;
        return ((Strata__Txlayer__V1__GetReply *)reply)->n_results;
    }
    *results = (ProtobufCMessage **)((Strata__Txlayer__V1__CommitReply *)reply)->results;
    return ((Strata__Txlayer__V1__CommitReply *)reply)->n_results;
}

static CH_WAITS struct base_status send_calls(struct txn__combiner *combiner,
                                              struct txn__call *const *calls, size_t count,
                                              ch_time deadline, struct base_arena *arena,
                                              ProtobufCMessage ***results)
{
    struct ch_call_options options = { .deadline = deadline, .no_retry = true };
    void *reply = NULL;
    struct base_status status =
        ch_client_call(combiner->route->leader, combiner->method,
                       make_request(combiner, calls, count, arena), &options, arena, &reply);
    if (!base_failed(status) && results_of(combiner, reply, results) != count)
        status = base_status_make(BASE_INTERNAL, "%s: %zu operations, but not as many results",
                                  combiner->method->name, count);
    return status;
}

/* ---- shared ---- */

static void finish(struct txn__call *call, struct base_status status)
{
    call->status = status;
    call->state = TXN__CALL_DONE;
    ch_cond_signal(&call->changed);
}

static bool same_client(const struct txn__call *one, const struct txn__call *other)
{
    const struct ch_context *a = one->context, *b = other->context;
    return one->account == other->account &&
           (a == b || (a && b && a->criticality == b->criticality));
}

/* Takes the first waiting operation and those that may share its message. */
static size_t gather(struct txn__combiner *combiner, struct txn__call **calls)
{
    size_t count = 0, bytes = 0, keys = 0;
    struct txn__call *call, *next, *first = TAILQ_FIRST(&combiner->calls);
    for (call = first; call && count < TXN__COMBINE_OPS_MAX; call = next) {
        next = TAILQ_NEXT(call, link);
        if (!same_client(call, first))
            continue;
        if (count && (bytes + call->bytes > TXN__COMBINE_BYTES_MAX ||
                      keys + call->keys > TXN__MESSAGE_KEYS_MAX))
            break;
        TAILQ_REMOVE(&combiner->calls, call, link);
        combiner->waiting--;
        call->state = TXN__CALL_TAKEN;
        call->place = &calls[count];
        bytes += call->bytes;
        keys += call->keys;
        calls[count++] = call;
    }
    return count;
}

/* A message is sampled if one of its operations is. */
static const struct ch_context *context_for(struct txn__call *const *calls, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (calls[i]->spans && calls[i]->context->trace.sampled)
            return calls[i]->context;
    return calls[0]->context;
}

static void start_next(struct txn__combiner *combiner);

static void run_message(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__combiner *combiner = arg;
    struct txn__call *calls[TXN__COMBINE_OPS_MAX];
    size_t count = gather(combiner, calls);
    if (count) {
        struct base_arena arena = { 0 };
        ProtobufCMessage **results = NULL;
        ch_time deadline = 0;
        for (size_t i = 0; i < count; i++)
            deadline = calls[i]->deadline > deadline ? calls[i]->deadline : deadline;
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
    combiner->under_way--;
    start_next(combiner);
    txn__route_drop(combiner->route);
}

/* A message has ended: starts the next one. A single operation goes on its caller's fiber. */
static void start_next(struct txn__combiner *combiner)
{
    struct txn__call *call = TAILQ_FIRST(&combiner->calls);
    if (!call)
        return;
    combiner->under_way++;
    if (combiner->waiting > 1) {
        combiner->route->refs++;
        struct base_status status =
            ch_gate_spawn(combiner->route->gate, "txn message", run_message, combiner);
        if (!base_failed(status))
            return;
        base_status_free(&status); /* too many fibers: use the caller's */
        combiner->route->refs--;
    }
    TAILQ_REMOVE(&combiner->calls, call, link);
    combiner->waiting--;
    call->state = TXN__CALL_ALONE;
    ch_cond_signal(&call->changed);
}

/* ---- callers ---- */

/* Waits until the call is done or must be sent alone. Gives up at its deadline. */
static CH_WAITS void wait_turn(struct txn__combiner *combiner, struct txn__call *call)
{
    call->state = TXN__CALL_WAITING;
    TAILQ_INSERT_TAIL(&combiner->calls, call, link);
    combiner->waiting++;
    while (call->state == TXN__CALL_WAITING || call->state == TXN__CALL_TAKEN) {
        enum ch_outcome outcome = CH_TRACE_WAIT("a shared message to the txserver",
                                                ch_cond_wait(&call->changed, call->deadline));
        if (outcome == CH_OK)
            continue;
        if (call->state == TXN__CALL_WAITING) {
            TAILQ_REMOVE(&combiner->calls, call, link);
            combiner->waiting--;
            finish(call, ch_outcome_status(outcome, "wait for a message to the leader"));
        } else if (call->state == TXN__CALL_TAKEN) {
            *call->place = NULL;
            finish(call, ch_outcome_status(outcome, "wait for the leader's answer"));
        }
    }
}

static CH_WAITS struct base_status send_alone(struct txn__combiner *combiner,
                                              struct txn__call *call)
{
    ProtobufCMessage **results = NULL;
    BASE_TRY(send_calls(combiner, &call, 1, call->deadline, call->arena, &results));
    call->result = results[0];
    return BASE_STATUS_OK;
}

struct base_status txn__combine(struct txn__combiner *combiner, struct txn__call *call)
{
    if (call->apart)
        return send_alone(combiner, call);
    if (combiner->waiting >= TXN__WAITING_MAX)
        return base_status_retry_in(base_status_make(BASE_RESOURCE_EXHAUSTED,
                                                     "%d operations wait for the leader",
                                                     TXN__WAITING_MAX),
                                    TXN__CLIENT_RETRY_MS_MAX);
    call->changed = (struct ch_cond){ 0 };
    call->context = ch_context_current();
    call->spans = ch_spans();
    call->account = ch_account_current();
    call->status = BASE_STATUS_OK;
    if (combiner->under_way < TXN__WINDOW && !combiner->waiting) {
        call->state = TXN__CALL_ALONE;
        combiner->under_way++;
    } else {
        wait_turn(combiner, call);
    }
    if (call->state == TXN__CALL_ALONE) {
        call->status = send_alone(combiner, call);
        combiner->under_way--;
        start_next(combiner);
    }
    return call->status;
}
