/* leader.c: see leader.h. leader_members.c knows who the members are and whether they live.
 *
 * Invariants
 * 1. A call is sent again only when no member acted on the try before (it was refused or provably
 *    not seen), or it may be repeated.
 * 2. Every call ends by its deadline. After a round in which no member led there is a pause with
 *    jitter.
 *
 * Happy path: the member that led last time is asked, and answers. */
#include "leader_int.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "chassis/degraded.h"
#include "chassis/startup.h"
#include "chassis/trace.h"

enum {
    BACKOFF_MS = 20,
    BACKOFF_MAX_MS = 200,
    DEADLINE_DEFAULT_S = 60,
    UNKNOWN_MAX = 5, /* failed tries of one call that some member may have acted on */
};

struct ch_leader_stream {
    struct ch_leader *leader;
    struct ch_client_stream *stream;
    struct ch__owing owing;
    bool ended;
};

/* ---- making and freeing ---- */

struct ch_leader *ch_leader_new(struct ch_env *env, const char *target, struct ch_naming *naming)
{
    struct ch_leader *leader = base_calloc(1, sizeof(*leader));

    leader->env = env;
    leader->slack = 1;
    leader->naming = naming;
    leader->target = base_strdup(target);
    ch_gate_init(&leader->gate, env, "leader");
    ch_gate_init(&leader->reapers, env, "leader reapers");
    if (*target == '/') {
        if (naming)
            base_status_drop(
                ch_gate_spawn(&leader->gate, "leader names", ch__leader_follow_fiber, leader));
    } else {
        char *text = base_strdup(target), *state = NULL;

        for (char *address = strtok_r(text, ", ", &state); address;
             address = strtok_r(NULL, ", ", &state))
            (void)ch__leader_member_add(leader, address, address);
        free(text);
    }
    return leader;
}

void ch_leader_free(struct ch_leader *leader)
{
    if (!leader)
        return;
    leader->closed = true;
    ch_gate_stop(&leader->gate);
    ch_cond_broadcast(&leader->changed);
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++) {
        struct ch_client *client = leader->members[i].client;

        leader->members[i].client = NULL;
        if (client)
            ch_client_free(client);
    }
    ch_gate_close(&leader->reapers);
    ch_gate_join_always(&leader->reapers);
    while (leader->inside > 0)
        ch_cond_wait_always(&leader->changed);
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        ch__leader_member_clear(&leader->members[i]);
    free(leader->target);
    free(leader);
}

static void leave(struct ch_leader *leader)
{
    if (--leader->inside == 0 && leader->closed)
        ch_cond_broadcast(&leader->changed);
}

/* ---- calls ---- */

void ch_leader_set_slack(struct ch_leader *leader, uint32_t slack)
{
    leader->slack = slack;
}

ch_time ch_leader_backoff(const struct ch_leader *leader, unsigned round)
{
    uint64_t ms = (uint64_t)base_backoff(BACKOFF_MS, BACKOFF_MAX_MS, round);
    ch_time pause = CH_MS + (ch_time)ch_random_below(leader->env, ms * leader->slack * CH_MS);

    return leader->slack > 1 ? pause : ch_startup_pause(leader->env, pause);
}

/* Whether the member to ask first is on a degraded machine, and is not known to lead. */
static bool has_stepped_aside(const struct ch_leader *leader)
{
    const struct ch__member *member = &leader->members[leader->at];

    return leader->refusals == 0 && ch_degraded_at(leader->env, base_bytes_str(member->address)) &&
           ch_now(leader->env) - member->heard > CH__LEADER_SILENT_MS * CH_MS;
}

/* Waits until there is a member to ask. */
static CH_WAITS BASE_MUST_CHECK struct base_status members_wait(struct ch_leader *leader,
                                                                ch_time deadline)
{
    while (leader->slack > 1 && !leader->closed && ch_now(leader->env) < leader->held_until) {
        enum ch_outcome outcome = ch_cond_wait(
            &leader->changed, deadline < leader->held_until ? deadline : leader->held_until);

        if (outcome == CH_CANCELLED || (outcome == CH_TIMEOUT && ch_now(leader->env) >= deadline))
            return ch_outcome_status(outcome, "waiting for its turn to look for the leader");
    }
    while (!leader->closed && ch_leader_members(leader) == 0) {
        enum ch_outcome outcome;

        if (*leader->target != '/' || !leader->naming)
            return base_status_make(BASE_FAILED_PRECONDITION, "no members are configured");
        outcome = ch_cond_wait(&leader->changed, deadline);
        if (outcome != CH_OK)
            return base_status_wrap(ch_outcome_status(outcome, "no member is registered"), "%s",
                                    leader->target);
    }
    if (leader->closed)
        return base_status_make(BASE_CANCELLED, "%s: its client is closed", leader->target);
    if (!ch__leader_listed(&leader->members[leader->at]) || has_stepped_aside(leader))
        ch__leader_go_on(leader, leader->at, NULL);
    return BASE_STATUS_OK;
}

/* Makes one try. *again: nothing was done, or it may be done again. */
static CH_WAITS struct base_status attempt(struct ch_leader *leader, const struct ch_method *method,
                                           const void *request, struct ch_leader_options *options,
                                           struct base_arena *arena, void **reply, bool *again)
{
    size_t at = leader->at;
    struct ch__member *member = &leader->members[at];
    struct ch_call_options call = { .deadline = options->deadline, .no_retry = true };
    struct base_status status;
    struct ch__owing owing;
    bool bounded = false;

    *again = true;
    member->uses++;
    if (member->suspect &&
        !ch__leader_ping(leader, member, CH__LEADER_PING_SUSPECT_MS, options->deadline)) {
        status = base_status_make(BASE_UNAVAILABLE, "%s to %s: it does not answer", method->name,
                                  member->address);
        ch__leader_go_on(leader, at, NULL);
        ch__leader_member_release(member);
        return status;
    }
    options->sent = ch_now(leader->env);
    if (options->attempt && options->sent + options->attempt < call.deadline) {
        call.deadline = options->sent + options->attempt;
        bounded = true;
    }
    ch__leader_owe(leader, &owing, at, CH__LEADER_OWING_MS);
    status =
        ch_client_call(ch__leader_client(leader, member), method, request, &call, arena, reply);
    ch__leader_owe_no_more(leader, &owing);
    if (status.code == BASE_CANCELLED && !ch_cancelled() && !leader->closed)
        status.code = BASE_UNAVAILABLE; /* the watchdog gave the member up */
    if (!base_failed(status)) {
        leader->refusals = 0;
        leader->lost_since = 0;
        member->suspect = false;
        member->heard = ch_now(leader->env);
    } else if (status.leader) {
        member->suspect = false;
        ch__leader_go_on(leader, at, status.leader);
    } else if (status.code == BASE_UNAVAILABLE ||
               (status.code == BASE_DEADLINE_EXCEEDED && bounded)) {
        options->outcome_unknown = options->outcome_unknown || call.outcome_unknown;
        *again = options->repeatable || method->idempotent || !call.outcome_unknown;
        if (status.code == BASE_UNAVAILABLE) {
            member->suspect = true;
            ch__leader_go_on(leader, at, NULL);
        }
        if (!*again)
            status = base_status_wrap(status, "outcome unknown");
    } else {
        options->outcome_unknown = options->outcome_unknown || call.outcome_unknown;
        *again = false;
    }
    *again = *again && base_failed(status);
    ch__leader_member_release(member);
    return status;
}

/* *maybe: some member may have acted on it. */
static CH_WAITS struct base_status calls(struct ch_leader *leader, const struct ch_method *method,
                                         const void *request, struct ch_leader_options *options,
                                         struct base_arena *arena, void **reply, bool *maybe)
{
    unsigned unknown = 0;

    for (unsigned tries = 1;; tries++) {
        bool again = false;
        size_t count;
        ch_time pause = 0;
        struct base_status status = members_wait(leader, options->deadline);

        if (!base_failed(status))
            status = attempt(leader, method, request, options, arena, reply, &again);
        if (options->outcome_unknown && again) {
            options->outcome_unknown = false;
            *maybe = true;
            again = ++unknown < UNKNOWN_MAX;
        }
        if (!again)
            return status;
        count = ch_leader_members(leader);
        if (count == 0 || tries % count == 0)
            pause = ch_leader_backoff(leader, tries / (unsigned)(count ? count : 1));
        if (ch_in(leader->env, pause) >= options->deadline) {
            status.code = BASE_DEADLINE_EXCEEDED;
            return base_status_because(base_status_wrap(status, "no leader answered in time"),
                                       BASE_REASON_NO_LEADER);
        }
        if (ch_cancelled() ||
            (pause &&
             CH_TRACE_WAIT("a leader", ch_sleep_until(leader->env, ch_in(leader->env, pause))) ==
                 CH_CANCELLED)) {
            status.code = BASE_CANCELLED;
            return base_status_wrap(status, "cancelled");
        }
        base_status_free(&status);
    }
}

static ch_time deadline_of(struct ch_leader *leader, ch_time given)
{
    ch_time deadline = ch_context_deadline(given ? given : CH_NEVER);

    return deadline == CH_NEVER ? ch_in(leader->env, DEADLINE_DEFAULT_S * CH_S) : deadline;
}

struct base_status ch_leader_call(struct ch_leader *leader, const struct ch_method *method,
                                  const void *request, struct ch_leader_options *options,
                                  struct base_arena *arena, void **reply)
{
    struct ch_leader_options own = { 0 };
    struct base_status status;
    bool maybe = false;

    options = options ? options : &own;
    options->deadline = deadline_of(leader, options->deadline);
    options->outcome_unknown = false;
    leader->inside++;
    status = calls(leader, method, request, options, arena, reply, &maybe);
    /* Without a majority, a member that runs keeps a call until its deadline. */
    if (status.code == BASE_DEADLINE_EXCEEDED && !status.reason)
        status.reason = BASE_REASON_NO_LEADER;
    options->outcome_unknown = (options->outcome_unknown || maybe) && base_failed(status);
    leave(leader);
    return status;
}

/* ---- streams ---- */

/* The stream has ended. If its member is to blame, the next one is opened at another member. */
static void stream_ended(struct ch_leader_stream *stream, const struct base_status *status)
{
    struct ch_leader *leader = stream->leader;
    struct ch__member *member = &leader->members[stream->owing.member];
    bool answered = status->code == BASE_NOT_FOUND ||
                    (status->code == BASE_DEADLINE_EXCEEDED && stream->owing.stream);

    if (stream->ended)
        return;
    stream->ended = true;
    ch__leader_owe_no_more(leader, &stream->owing);
    if (status->leader) {
        ch__leader_go_on(leader, stream->owing.member, status->leader);
    } else if (base_failed(*status) && !answered && !ch_cancelled()) {
        member->suspect = member->suspect || status->code == BASE_UNAVAILABLE;
        ch__leader_go_on(leader, stream->owing.member, NULL);
    }
}

struct base_status ch_leader_open(struct ch_leader *leader, const struct ch_method *method,
                                  const void *request, ch_time deadline,
                                  struct ch_leader_stream **out)
{
    struct ch_call_options options = { .deadline = deadline };
    ch_time latest = deadline ? deadline : CH_NEVER;
    struct ch_leader_stream *stream = NULL;
    struct ch__member *member;
    struct base_status status;
    size_t at;

    *out = NULL;
    leader->inside++;
    status = members_wait(leader, latest);
    if (base_failed(status)) {
        leave(leader);
        return status;
    }
    at = leader->at;
    member = &leader->members[at];
    member->uses++;
    stream = base_calloc(1, sizeof(*stream));
    stream->leader = leader;
    ch__leader_owe(leader, &stream->owing, at, CH__LEADER_OWING_MS);
    if (member->suspect && !ch__leader_ping(leader, member, CH__LEADER_PING_SUSPECT_MS, latest))
        status = base_status_make(BASE_UNAVAILABLE, "%s to %s: it does not answer", method->name,
                                  member->address);
    if (!base_failed(status))
        status =
            ch_client_open(ch__leader_client(leader, member), method, &options, &stream->stream);
    if (!base_failed(status))
        status = ch_stream_send(stream->stream, request);
    if (!base_failed(status))
        status = ch_stream_close_send(stream->stream);
    if (base_failed(status)) {
        stream_ended(stream, &status);
        ch_leader_close(stream);
        return status;
    }
    *out = stream;
    return status;
}

struct base_status ch_leader_recv(struct ch_leader_stream *stream, struct base_arena *arena,
                                  void **message)
{
    struct base_status status = ch_stream_recv(stream->stream, arena, message);

    if (base_failed(status) || !*message) {
        stream_ended(stream, &status);
    } else {
        struct ch__member *member = &stream->leader->members[stream->owing.member];

        member->suspect = false;
        member->heard = stream->owing.since = ch_now(stream->leader->env);
        stream->leader->lost_since = 0;
        stream->owing.stream = true;
        stream->owing.patience = CH__LEADER_SILENT_MS * CH_MS;
    }
    return status;
}

void ch_leader_close(struct ch_leader_stream *stream)
{
    struct ch_leader *leader = stream->leader;

    if (!stream->ended)
        ch__leader_owe_no_more(leader, &stream->owing);
    if (stream->stream)
        ch_stream_free(stream->stream);
    ch__leader_member_release(&leader->members[stream->owing.member]);
    free(stream);
    leave(leader);
}
