/* sharing.c: lets followers serve reads while the member that serves their zone is busy: README.md,
 * invariants F1 to F4. That member asks them for their load once a second, invites those that
 * memory/shares.h wants, and names them in its answers. */
#include <stdio.h>

#include "chassis/fault.h"
#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "server/serving.h"

typedef Strata__Txlayer__V1__InviteRequest invite_request;
typedef Strata__Txlayer__V1__InviteReply invite_reply;

enum { STEP_MS = 1000, INVITE_MS = 800, CATCH_UP_MS = 600, ROWS_PER_READ = 4 };
static const float STARVED = 0.1f; /* then a thread on the same host would be of no help */

/* Tests set this fault point to make a member look saturated by reads. */
static bool pretends_busy(struct ch_env *env)
{
    return ch_fault_hit(env, "txlayer_busy_with_reads");
}

static float load_of(struct ch_env *env)
{
    struct ch_thread_load thread = ch_thread_load(env);
    return thread.busy + thread.starved;
}

static uint64_t read_work(const struct txn__shard *shard)
{
    return shard->reads + shard->rows_read / ROWS_PER_READ;
}

/* ---- a follower ---- */

/* F2: the follower's lease counts from before it asks the leader. */
static CH_WAITS struct base_status catch_up(struct txn__shard *shard)
{
    ch_time deadline = ch_in(shard->env, CATCH_UP_MS * CH_MS);
    ch_time until = shard->invited_until = ch_in(shard->env, TXN__FRESH_MS * CH_MS);
    uint64_t timestamp;
    ch_cond_broadcast(&shard->turn);
    while (!shard->lead || !shard->lead->ready)
        BASE_TRY(ch_outcome_status(ch_cond_wait(&shard->turn, deadline), "begin to serve reads"));
    struct txn__lead *lead = shard->lead;
    if (!lead->follower)
        return base_status_make(BASE_UNAVAILABLE, "this member serves the zone itself");
    txn__lead_ref(lead);
    struct base_status status = txn__follow_now(lead, &lead->following, deadline, &timestamp);
    if (!base_failed(status))
        lead->fresh_until = until;
    txn__lead_unref(lead);
    return status;
}

struct base_status txn__sharing_invited(struct txn__shard *shard, const invite_request *request,
                                        invite_reply *reply)
{
    reply->load = load_of(shard->env);
    reply->read_work = read_work(shard);
    reply->address = ch_data_str(ch_server_address(shard->server->rpc));
    if (!request->wanted) {
        shard->invited_until = 0;
        if (shard->lead && shard->lead->follower)
            txn__lead_close(shard->lead, base_status_make(BASE_UNAVAILABLE, "it is not needed"));
        return BASE_STATUS_OK;
    }
    shard->users++;
    struct base_status status = catch_up(shard);
    shard->users--;
    return status;
}

/* ---- the member that serves the zone ---- */

/* Lists the zone's other members. Those that keep their place keep their state. */
static void list_followers(struct txn__lead *lead)
{
    struct txn__sharing *sharing = &lead->sharing;
    struct con_log_view view;
    size_t count = 0;
    con_log_look(lead->shard->log, &view);
    for (size_t i = 0; i < view.count && count < TXN__FOLLOWERS_MAX; i++) {
        const struct con_member *member = &view.members[i].member;
        struct txn__invitee *invitee = &sharing->invitees[count];
        char zone[TXN__ZONE_NAME_MAX];
        txn__zone_of(member->address, zone);
        if (view.members[i].self || member->witness || view.members[i].penalty ||
            strcmp(zone, lead->shard->zone) != 0)
            continue;
        if (count >= sharing->shares.count || strcmp(invitee->target, member->address) != 0) {
            *invitee = (struct txn__invitee){ .lead = lead };
            snprintf(invitee->target, sizeof(invitee->target), "%s", member->address);
            sharing->shares.followers[count] = (struct txn__follower){ 0 };
        }
        count++;
    }
    sharing->shares.count = count;
}

static void run_invitation(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__invitee *invitee = arg;
    struct txn__sharing *sharing = &invitee->lead->sharing;
    struct txn__shard *shard = invitee->lead->shard;
    struct txn__follower *follower = &sharing->shares.followers[invitee - sharing->invitees];
    struct ch_call_options options = { .deadline = ch_in(shard->env, INVITE_MS * CH_MS),
                                       .no_retry = true };
    struct base_arena arena = { 0 };
    invite_request request = STRATA__TXLAYER__V1__INVITE_REQUEST__INIT;
    invite_reply *reply;
    request.shard = shard->index;
    request.wanted = follower->wanted;
    struct base_status status =
        ch_client_call(ch_client_cache_get(shard->peers, base_bytes_str(invitee->target)),
                       TXN__METHOD(INVITE), &request, &options, &arena, (void **)&reply);
    bool answered = base_status_drop(status) == BASE_OK;
    invitee->serves = answered && request.wanted;
    follower->silent = !answered;
    follower->seen.reads = 0;
    if (answered) {
        /* Followers that have begun make the host fuller, which must not end their work. */
        follower->able = request.wanted || ch_thread_load(shard->env).starved < STARVED ||
                         !ch_share_cores(ch_server_address(shard->server->rpc),
                                         base_bytes_cstr(&arena, ch_bytes_of(reply->address)));
        follower->seen.load = reply->load;
        if (request.wanted && reply->read_work > invitee->read_work)
            follower->seen.reads = (float)(reply->read_work - invitee->read_work);
        invitee->read_work = reply->read_work;
    }
    follower->able &= shard->config->follower_reads;
    base_arena_free(&arena);
}

static CH_WAITS void invite_all(struct txn__lead *lead)
{
    struct txn__sharing *sharing = &lead->sharing;
    list_followers(lead);
    ch_gather_each("txn invitations", run_invitation, sharing->invitees, sharing->shares.count,
                   sizeof(*sharing->invitees));
}

/* Measures for a second, and changes the shares. */
static CH_WAITS void step(struct txn__lead *lead)
{
    struct txn__shard *shard = lead->shard;
    struct txn__sharing *sharing = &lead->sharing;
    uint64_t work = read_work(shard), bytes = shard->bytes;
    if (ch_sleep_until(lead->env, ch_in(lead->env, STEP_MS * CH_MS)) == CH_CANCELLED)
        return;
    struct txn__reader_load own = { load_of(lead->env), (float)(read_work(shard) - work) };
    float log_bytes = (float)(shard->bytes - bytes);
    if (pretends_busy(lead->env))
        own = (struct txn__reader_load){ 1, 1e9f };
    if (!sharing->on &&
        !(shard->config->follower_reads && txn__shares_are_worthwhile(own.reads, log_bytes)))
        return;
    invite_all(lead);
    if (txn__shares_step(&sharing->shares, own, log_bytes) == sharing->on || lead->closed)
        return;
    sharing->on = !sharing->on;
    if (sharing->on)
        ch_scaling_event(lead->env,
                         "The followers of %s serve reads too, because the thread of %s is %.0f %% "
                         "full.",
                         shard->name, shard->self + 1, 100.0 * own.load);
    else
        ch_scaling_event(
            lead->env,
            "Task %s serves the reads of %s alone, because its followers are not needed or "
            "have no room.",
            shard->self + 1, shard->name);
    invite_all(lead);
}

static void run_sharing(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    while (!lead->closed && !ch_cancelled())
        if (lead->sharing.on || ch_cond_wait(&lead->sharing.busy, CH_NEVER) == CH_OK)
            step(lead);
}

struct base_status txn__sharing_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn sharing", run_sharing, lead);
}

/* ---- answers ---- */

void txn__sharing_count(struct txn__lead *lead, size_t rows)
{
    lead->shard->reads++;
    lead->shard->rows_read += rows;
    if (lead->follower) {
        ch_count(lead->shard->metrics->follower_reads, 1);
        ch_sim_probe(lead->env, "txlayer read at a follower");
    }
}

Strata__Txlayer__V1__Readers *txn__sharing_tell(struct txn__lead *lead,
                                                const Strata__Txlayer__V1__Flow *flow,
                                                struct base_arena *arena)
{
    struct txn__sharing *sharing = &lead->sharing;
    if (!lead->follower && !sharing->on) {
        if (load_of(lead->env) >= TXN__SHARING_LOAD || pretends_busy(lead->env))
            ch_cond_signal(&lead->sharing.busy);
        return NULL;
    }
    Strata__Txlayer__V1__Readers *readers = TXN__MESSAGE(arena, Readers, readers);
    readers->by_follower = lead->follower;
    readers->followers = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, sharing->shares.count);
    readers->shares = BASE_NEW_ARRAY(arena, float, sharing->shares.count);
    for (size_t i = 0; i < sharing->shares.count; i++) {
        if (!sharing->invitees[i].serves || !sharing->shares.followers[i].wanted)
            continue;
        readers->followers[readers->n_followers++] =
            ch_data_str(base_arena_strdup(arena, sharing->invitees[i].target));
        readers->shares[readers->n_shares++] = sharing->shares.followers[i].share;
    }
    if (flow && !lead->follower) {
        struct txn__flow_part part = txn__shares_part(&sharing->shares, flow->id, flow->reads);
        readers->from = part.from;
        readers->to = part.to;
    }
    return readers;
}
