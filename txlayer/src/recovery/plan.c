/* plan.c: see txlayer/recovery.h. */
#include "txlayer/recovery.h"

#include <sys/param.h>

#include "chassis/rpc_client.h"
#include "consensus/recover.h"
#include "spread/wire.h"
#include "strata/txlayer/v1/recovery.strata.h"

#define METHOD(name) \
    (&strata__txlayer__v1__recovery__service.methods[STRATA__TXLAYER__V1__RECOVERY__##name])

enum {
    ASK_S = 3,
    READ_LOGS_S = 600,
    READ_TABLE_S = 7 * 86400,
    LEAD_S = 30,
    LOOK_MS = 50,
};

typedef Strata__Txlayer__V1__InspectShardReply told_t;
typedef Strata__Txlayer__V1__Partner partner_t;

static CH_WAITS struct base_status call(const struct txn_recovery *recovery,
                                        const struct txn_recovery_server *server,
                                        const struct ch_method *method, const void *request,
                                        int64_t seconds, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(recovery->env, seconds * CH_S),
                                       .no_retry = true };
    struct ch_client *client = ch_client_new(recovery->env, server->address, NULL);
    struct base_status status =
        ch_client_call(client, method, request, &options, recovery->arena, reply);
    ch_client_free(client);
    return status;
}

static CH_WAITS struct base_status inspect(const struct txn_recovery *recovery,
                                           struct txn_recovery_server *server, bool with_log)
{
    Strata__Txlayer__V1__InspectShardRequest request =
        STRATA__TXLAYER__V1__INSPECT_SHARD_REQUEST__INIT;
    request.shard = recovery->shard;
    request.with_log = with_log;
    server->told = NULL;
    struct base_status status = *server->address
                                    ? call(recovery, server, METHOD(INSPECT_SHARD), &request,
                                           with_log ? READ_LOGS_S : ASK_S, &server->told)
                                    : base_status_make(BASE_UNAVAILABLE, "it has no address yet");
    if (status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED)
        return status;
    server->told = NULL;
    base_status_free(&status);
    if (!server->runs && !with_log)
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNAVAILABLE,
                            "%s may have a log of shard %u. It does not answer, but its machine is "
                            "up. Try again when it answers, or when the machine is down",
                            server->target, recovery->shard);
}

/* ---- whether to recover ---- */

/* Marks the members of earlier groups, and finds the leader. Returns the greatest term. */
static uint64_t groups_tell_apart(struct txn_recovery *recovery)
{
    struct txn_recovery_server *end = recovery->servers + recovery->server_count;
    uint64_t term = 0;
    for (const struct txn_recovery_server *at = recovery->servers; at < end; at++)
        if (at->told)
            term = MAX(term, MAX(at->told->term, at->told->recovered_term));
    recovery->leader = NULL;
    recovery->old_count = 0;
    recovery->was_recovered = con_generation(term) > 0;
    for (struct txn_recovery_server *at = recovery->servers; at < end; at++) {
        at->is_old =
            at->told && at->told->term && con_generation(at->told->term) < con_generation(term);
        recovery->old_count += at->is_old;
        if (at->told && at->told->leads && !at->is_old)
            recovery->leader = at;
    }
    return term;
}

static bool answers(const struct txn_recovery *recovery, uint64_t member)
{
    for (size_t i = 0; i < recovery->server_count; i++)
        if (recovery->servers[i].told && recovery->servers[i].told->member == member)
            return true;
    return false;
}

/* Whether the members that answer are a majority of the configuration, and of the old one during a
 * change. */
static bool has_majority(const struct txn_recovery *recovery, const told_t *told)
{
    int voters = 0, there = 0, old_voters = 0, old_there = 0;
    for (size_t i = 0; i < told->n_members; i++) {
        bool is_there = answers(recovery, told->members[i]->id);
        voters += told->members[i]->voter;
        there += told->members[i]->voter && is_there;
        old_voters += told->members[i]->voter_old;
        old_there += told->members[i]->voter_old && is_there;
    }
    return 2 * there > voters && (!old_voters || 2 * old_there > old_voters);
}

/* 0: the server has no member. 1: its log says that the group has removed it. 2: any other. */
static int standing(const told_t *told)
{
    bool named = !told->n_members;
    for (size_t i = 0; i < told->n_members; i++)
        named |= told->members[i]->id == told->member;
    return !told->member ? 0 : 1 + named;
}

/* Raft's order of logs. A removed member's log ends at its removal or before, so no log that knows
 * of the removal is older. Of equal ones a sound log is preferred, and then a member's. */
static bool is_newer(const told_t *a, const told_t *b)
{
    return a->last_term != b->last_term                  ? a->last_term > b->last_term
           : a->last != b->last                          ? a->last > b->last
           : a->last && !a->damage.len != !b->damage.len ? !a->damage.len
                                                         : standing(a) > standing(b);
}

/* The server with the newest log. `running`: of those whose member has its log and is not old. */
static struct txn_recovery_server *newest(const struct txn_recovery *recovery, bool running)
{
    struct txn_recovery_server *best = NULL;
    for (size_t i = 0; i < recovery->server_count; i++) {
        struct txn_recovery_server *at = &recovery->servers[i];
        if (at->told && (!running || (at->told->n_members && !at->is_old)) &&
            (!best || is_newer(at->told, best->told)))
            best = at;
    }
    return best;
}

/* ---- the plan ---- */

static bool has_leader(const struct txn_recovery *recovery, uint32_t shard)
{
    for (size_t i = 0; i < recovery->server_count; i++) {
        const told_t *told = recovery->servers[i].told;
        for (size_t p = 0; told && p < told->n_partners; p++)
            if (told->partners[p]->shard == shard && told->partners[p]->leads)
                return true;
    }
    return false;
}

/* A leader's word about its shard counts, or else that of all its logs. */
static void partners_gather(struct txn_recovery *recovery)
{
    Strata__Txlayer__V1__RecoverShardRequest *request = recovery->request;
    for (size_t i = 0; i < recovery->server_count; i++) {
        const told_t *told = recovery->servers[i].told;
        for (size_t p = 0; told && p < told->n_partners; p++) {
            partner_t *partner = told->partners[p];
            if (!partner->leads && has_leader(recovery, partner->shard))
                continue;
            BASE_GROW(recovery->arena, request->partners, request->n_partners);
            request->partners[request->n_partners++] = partner;
        }
    }
}

struct base_status txn_recovery_plan(struct txn_recovery *recovery)
{
    uint64_t term = 0;
    recovery->survivor = NULL;
    for (int with_log = 0; with_log < 2; with_log++) {
        for (size_t i = 0; i < recovery->server_count; i++)
            if (!with_log || recovery->servers[i].told)
                BASE_TRY(inspect(recovery, &recovery->servers[i], with_log));
        term = groups_tell_apart(recovery);
        if (recovery->leader)
            return BASE_STATUS_OK;
    }
    const struct txn_recovery_server *running = newest(recovery, true);
    if (running && has_majority(recovery, running->told))
        return base_status_make(BASE_UNAVAILABLE,
                                "a majority of the members of shard %u answers, so they can elect "
                                "a leader; if they do not, check that they reach each other",
                                recovery->shard);
    recovery->survivor = newest(recovery, false);
    if (!recovery->survivor)
        return base_status_make(BASE_UNAVAILABLE, "no txserver answers");
    Strata__Txlayer__V1__RecoverShardRequest *request = recovery->request =
        TXN__MESSAGE(recovery->arena, RecoverShardRequest, recover_shard_request);
    request->shard = recovery->shard;
    request->dry_run = true;
    request->last = recovery->survivor->told->last;
    request->last_term = recovery->survivor->told->last_term;
    request->term_seen = term;
    partners_gather(recovery);
    return call(recovery, recovery->survivor, METHOD(RECOVER_SHARD), request, READ_TABLE_S,
                &recovery->outlook);
}

/* ---- carrying it out ---- */

static CH_WAITS struct base_status found_anew(struct txn_recovery *recovery)
{
    struct txn_recovery_server *survivor =
        &recovery->servers[recovery->survivor - recovery->servers];
    struct txn_recovery again = *recovery;
    /* Members may have come back while the administrator read the plan. */
    again.servers = base_arena_memdup(recovery->arena, recovery->servers,
                                      recovery->server_count * sizeof(*recovery->servers));
    for (size_t i = 0; i < again.server_count; i++) {
        BASE_TRY(inspect(&again, &again.servers[i], false));
        if (again.servers[i].told && !recovery->servers[i].told)
            return base_status_make(BASE_UNAVAILABLE, "%s answers again; run the command again",
                                    again.servers[i].target);
    }
    recovery->request->dry_run = false;
    recovery->request->table = recovery->outlook->table;
    BASE_TRY(call(recovery, survivor, METHOD(RECOVER_SHARD), recovery->request, READ_TABLE_S,
                  &recovery->outlook));
    for (ch_time deadline = ch_in(recovery->env, LEAD_S * CH_S);
         ch_now(recovery->env) < deadline;) {
        BASE_TRY(inspect(recovery, survivor, false));
        if (survivor->told && survivor->told->leads) {
            recovery->leader = survivor;
            return BASE_STATUS_OK;
        }
        if (ch_sleep_until(recovery->env, ch_in(recovery->env, LOOK_MS * CH_MS)) == CH_CANCELLED)
            break;
    }
    return base_status_make(BASE_DEADLINE_EXCEEDED, "%s has the new log, but does not lead yet",
                            survivor->target);
}

struct base_status txn_recovery_run(struct txn_recovery *recovery)
{
    Strata__Txlayer__V1__RejoinShardRequest request =
        STRATA__TXLAYER__V1__REJOIN_SHARD_REQUEST__INIT;
    void *reply;
    if (!recovery->leader)
        BASE_TRY(found_anew(recovery));
    request.shard = recovery->shard;
    request.term = recovery->leader->told->term;
    request.leader = ch_data_str(recovery->leader->target);
    for (size_t i = 0; i < recovery->server_count; i++) {
        const struct txn_recovery_server *server = &recovery->servers[i];
        if (server->told)
            BASE_TRY(base_status_wrap(
                call(recovery, server, METHOD(REJOIN_SHARD), &request, READ_LOGS_S, &reply),
                "%s does not join the new group", server->target));
    }
    return BASE_STATUS_OK;
}
