/* tries.c: one operation for one shard. It finds the shard's leader, or for reads the server that
 * answers them in this zone, and sends it one RPC. If that is the wrong server, or the failure may
 * pass, it tries again until its deadline. Repeating is safe: reads change nothing, and commits
 * carry their id. A read's first try may go to a follower. */
#include <sys/param.h>

#include "base/backoff.h"
#include "chassis/reservation.h"
#include "chassis/trace.h"
#include "client_int.h"

void txn__tries_init(struct txn__tries *tries, struct txn_client *client, const char *database,
                     const txn__target *to, enum txn__way way, ch_time deadline)
{
    *tries = (struct txn__tries){ .client = client,
                                  .goal = { database, to ? to->shard : TXN__ANY_SHARD, way },
                                  .patience_ms = TXN__TRY_MS,
                                  .deadline = ch_context_deadline(deadline),
                                  .pause_ms = TXN__CLIENT_RETRY_MS_MIN };
}

static bool may_pass(enum base_code code)
{
    return code == BASE_UNAVAILABLE || code == BASE_RESOURCE_EXHAUSTED ||
           code == BASE_DEADLINE_EXCEEDED || code == BASE_CANCELLED;
}

/* Refused for now, by a server that does not know when it will take it: the disks are full. */
static bool is_refused(const struct base_status *status)
{
    return status->code == BASE_RESOURCE_EXHAUSTED && !status->retry_ms;
}

void txn__tries_pause(struct txn__tries *tries)
{
    struct ch_env *env = tries->client->env;
    int64_t asked_ms = tries->status.retry_ms, ms = tries->pause_ms + asked_ms / 2;
    ch_time wake = ch_in(env, (ch_time)ch_random_below(env, (uint64_t)(ms * CH_MS)) + CH_MS +
                                  asked_ms / 2 * CH_MS);
    tries->pause_ms = base_backoff(tries->pause_ms, TXN__CLIENT_RETRY_MS_MAX, 1);
    (void)!CH_TRACE_WAIT("the next attempt",
                         ch_sleep_until(env, wake < tries->deadline ? wake : tries->deadline));
}

/* Sets the time of the next try. False: there is none left, and tries->status is the result. */
static bool has_time(struct txn__tries *tries)
{
    ch_time now = ch_now(tries->client->env);
    ch_time ms = tries->patience_ms + (ch_time)(tries->bytes >> 20) * TXN__TRY_MIB_MS;
    tries->until = MIN(now + ms * CH_MS, tries->deadline);
    if (!ch_cancelled() && now < tries->deadline)
        return true;
    if (!base_failed(tries->status))
        tries->status = ch_outcome_status(ch_cancelled() ? CH_CANCELLED : CH_TIMEOUT,
                                          "reach the shard's leader");
    else if (tries->status.code != BASE_UNAVAILABLE &&
             (tries->unknown || tries->status.code != BASE_RESOURCE_EXHAUSTED))
        tries->status.code = ch_cancelled() ? BASE_CANCELLED : BASE_DEADLINE_EXCEEDED;
    return false;
}

static CH_WAITS void redirect(struct txn__tries *tries, const txn__outcome *outcome)
{
    struct txn__leaders *leaders = tries->client->leaders;
    if (outcome->older && tries->goal.way == TXN__WAY_READ) {
        tries->goal.way = TXN__WAY_READ_OLD;
        txn__route_set(leaders, tries->goal, ch_bytes_of(outcome->leader));
    } else {
        txn__route_wrong(leaders, tries->route, ch_bytes_of(outcome->leader));
    }
    /* Follow a hint at once, but pause when two servers point at each other. */
    if (!outcome->leader.len || tries->redirects++ % 2)
        txn__tries_pause(tries);
}

/* A server that cannot tell a newer map may itself be behind. */
static CH_WAITS void learn_map(struct txn__tries *tries, const txn__map *map)
{
    tries->moved = true;
    txn__maps_learn(tries->client, tries->goal.database, map);
    if (map)
        return;
    txn__route_wrong(tries->client->leaders, tries->route, BASE_BYTES_EMPTY);
    tries->pause_ms = TXN__MOVED_PAUSE_MS;
    txn__tries_pause(tries);
}

/* Judges a try and takes `trip`. True: try again. False: tries->status is the result. */
static CH_WAITS bool judge(struct txn__tries *tries, struct base_status trip,
                           const txn__outcome *outcome)
{
    if (!base_failed(trip) && !outcome)
        trip = base_status_make(BASE_INTERNAL, "the txserver's reply has no outcome");
    if (base_failed(trip))
        tries->status = base_status_wrap(trip, "leader %s", ch_client_target(tries->route->leader));
    else
        tries->status = txn__outcome_status(outcome);
    if (outcome && outcome->not_leader) {
        redirect(tries, outcome);
        return true;
    }
    if (outcome && outcome->readers)
        txn__followers_learn(tries->client, tries->route, outcome->readers);
    if (outcome && outcome->moved)
        learn_map(tries, outcome->map);
    enum base_code code = tries->status.code;
    tries->unknown = tries->unknown || (tries->once && !outcome) ||
                     (code != BASE_RESOURCE_EXHAUSTED && (!outcome || may_pass(code)));
    /* A caller that is cancelled or out of time proves nothing against the leader. */
    bool suspect =
        code == BASE_DEADLINE_EXCEEDED
            ? tries->until < tries->deadline
            : code == BASE_UNAVAILABLE || code == BASE_CANCELLED || code == BASE_OUT_OF_RANGE;
    if (suspect && !ch_cancelled())
        txn__route_wrong(tries->client->leaders, tries->route, BASE_BYTES_EMPTY);
    if (!may_pass(code) || is_refused(&tries->status) || (tries->once && tries->unknown))
        return false;
    if (code == BASE_DEADLINE_EXCEEDED && tries->timeouts++ > 0 &&
        2 * tries->patience_ms <= TXN__TRY_MS_MAX)
        tries->patience_ms *= 2;
    txn__tries_pause(tries);
    return true;
}

/* Every reply begins with its outcome. */
static const txn__outcome *outcome_in(const ProtobufCMessage *reply)
{
    return *(txn__outcome *const *)((const uint8_t *)reply + reply->descriptor->fields[0].offset);
}

/* F3: only a follower's success counts. NULL: the route's own server must answer. */
static CH_WAITS void *try_follower(struct txn__tries *tries, struct txn__route *follower,
                                   enum txn__kind kind, struct ch_combined call)
{
    struct ch_env *env = tries->client->env;
    ch_time now = ch_now(env);
    ch_time until = tries->is_long ? tries->until : now + TXN__FOLLOWER_TRY_MS * CH_MS;
    call.deadline = MIN(until, now + (tries->deadline - now) / 2);
    follower->refs++;
    bool answered = base_status_drop(ch_combine(&follower->combiners[kind], &call)) == BASE_OK;
    const txn__outcome *outcome = answered ? outcome_in(call.result) : NULL;
    bool gave_up = ch_cancelled() || (call.deadline < until && ch_now(env) >= call.deadline);
    if (!gave_up && (!outcome || outcome->not_leader || may_pass(outcome->code)))
        txn__follower_failed(tries->route->followers, follower, ch_now(env));
    txn__route_drop(follower);
    return outcome && outcome->code == BASE_OK ? call.result : NULL;
}

/* The follower for a read's first try. NULL: the read goes to the route's own server. */
static struct txn__route *follower_for(const struct txn__tries *tries, enum txn__kind kind,
                                       const struct ch_combined *call)
{
    struct txn__followers *followers = tries->route->followers;
    ch_time now = ch_now(tries->client->env);
    Strata__Txlayer__V1__Flow *flow =
        tries->is_long ? NULL : txn__followers_report(followers, now, call->arena);
    if (kind == TXN__GETS)
        ((Strata__Txlayer__V1__GetOp *)call->op)->flow = flow;
    else
        ((Strata__Txlayer__V1__ScanRequest *)call->op)->flow = flow;
    return flow ? NULL : txn__follower_choose(followers, tries->is_long, now);
}

/* Without a method, the operation shares a message of that kind. */
static CH_WAITS void *deliver(struct txn__tries *tries, const struct ch_method *method,
                              enum txn__kind kind, struct ch_combined call)
{
    bool may_follow = kind == TXN__GETS || kind == TXN__SCANS;
    for (bool again = true; again && has_time(tries);) {
        base_status_free(&tries->status);
        tries->status =
            txn__route_find(tries->client->leaders, tries->goal, tries->until, &tries->route);
        if (base_failed(tries->status)) {
            if (!may_pass(tries->status.code))
                break;
            txn__tries_pause(tries);
            continue;
        }
        struct txn__route *follower = may_follow ? follower_for(tries, kind, &call) : NULL;
        may_follow = false;
        if (follower) {
            call.result = try_follower(tries, follower, kind, call);
            again = !call.result;
            txn__route_drop(tries->route);
            continue;
        }
        struct ch_call_options options = { .deadline = tries->until, .no_retry = true };
        call.deadline = tries->until;
        struct base_status trip = method ? ch_client_call(tries->route->leader, method, call.op,
                                                          &options, call.arena, &call.result)
                                         : ch_combine(&tries->route->combiners[kind], &call);
        again = judge(tries, trip, base_failed(trip) ? NULL : outcome_in(call.result));
        txn__route_drop(tries->route);
    }
    return base_failed(tries->status) ? NULL : call.result;
}

void *txn__tries_call(struct txn__tries *tries, const struct ch_method *method, const void *request,
                      struct base_arena *arena)
{
    return deliver(tries, method, TXN__KINDS,
                   (struct ch_combined){ .op = (void *)request, .arena = arena });
}

void *txn__tries_combine(struct txn__tries *tries, enum txn__kind kind, struct ch_combined call)
{
    return deliver(tries, NULL, kind, call);
}

void *txn__tries_read(struct txn__tries *tries, enum txn__kind kind, struct ch_combined call,
                      uint64_t *small_bytes, protobuf_c_boolean *large)
{
    if (!*large) {
        *small_bytes = MAX(1, MIN(ch_reservation_room(), UINT32_MAX));
        void *result = deliver(tries, nullptr, kind, call);
        if (!result || !outcome_in(result)->too_large)
            return result;
        tries->status = ch_reservation_wait(tries->deadline);
        if (base_failed(tries->status))
            return nullptr;
    }
    *small_bytes = 0;
    *large = true;
    call.apart = true; /* it may wait for the server's memory, and small reads must not */
    return deliver(tries, nullptr, kind, call);
}

bool txn__tries_moved(struct txn__tries *tries)
{
    if (tries->moved)
        base_status_free(&tries->status);
    return tries->moved;
}

struct base_status txn__tries_result(const struct txn__tries *tries, const char *what)
{
    if (is_refused(&tries->status)) /* its text is for clients */
        return tries->status;
    return base_status_inner(
        base_status_wrap(tries->status, "%s in database %s", what, tries->goal.database));
}

struct base_status txn__outcome_status(const txn__outcome *outcome)
{
    if (outcome->code == BASE_OK)
        return BASE_STATUS_OK;
    enum base_code code = outcome->not_leader ? BASE_UNAVAILABLE : (enum base_code)outcome->code;
    struct base_status status =
        base_status_make(code, "%.*s", BASE_FMT(ch_bytes_of(outcome->text)));
    return base_status_retry_in(ch_status_received(status, ch_bytes_of(outcome->reason)),
                                outcome->retry_ms);
}

static void run_question(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__question *question = arg;
    const struct txn__asking *asking = question->asking;
    struct txn__tries tries;
    txn__tries_init(&tries, asking->client, asking->database,
                    txn__target_new(asking->arena, question->shard, 0),
                    asking->readers ? TXN__WAY_READ : TXN__WAY_WRITE, asking->deadline);
    question->reply = txn__tries_call(&tries, asking->method, question->request, asking->arena);
    question->status = base_status_wrap(tries.status, "ask shard %u", question->shard);
}

struct base_status txn__ask(const struct txn__asking *asking, struct txn__question *questions,
                            size_t count)
{
    struct base_status first = BASE_STATUS_OK;
    for (size_t i = 0; i < count; i++)
        questions[i].asking = asking;
    ch_gather_each("txn shards", run_question, questions, count, sizeof(*questions));
    for (size_t i = 0; i < count; i++) {
        if (!base_failed(first))
            first = base_status_copy(&questions[i].status);
        base_status_free(&questions[i].status);
    }
    return first;
}
