/* keeper.c: one fiber a shard. It serves the shard while this member leads the shard's group, is
 * its zone's delegate, or is invited to serve reads as a follower.
 *
 * The members share the shards. A leader stays in its zone, unless most commits come from another
 * one. Of the n members there that are heard, the one at place i in the order of their names
 * prefers the shards s with s mod n = i. In a zone with a plan, the places decide instead. A leader
 * that another member is preferred to hands the shard over after a while. Only the members with
 * the lowest penalty (consensus/log.h) count. */
#include "chassis/event.h"
#include "lanes.h"
#include "old_log.h"
#include "server.h"
#include "chassis/log.h"
#include "chassis/trouble.h"

enum {
    LOOK_S = 5, /* between two looks at who is preferred */
    LOOKS_BEFORE_HANDOVER = 2,
    HANDOVER_MS = 2000,
    HEARD_MS = 2000,  /* a member that was silent for longer is not there */
    COMMITS_MIN = 50, /* that say where they come from */
    DECLINE_MS = 200,
};

const char *txn__shard_leader(const struct txn__shard *shard)
{
    if (!shard->log)
        return txn__plans_member(&shard->server->plans, shard->index);
    /* This member may lead and not be ready. Then no name is the better answer. */
    return shard->term ? "" : con_log_leader(shard->log);
}

/* Whether the zone can lead: it has all there is. */
static bool is_complete(struct txn__shard *shard, const char *name)
{
    const struct txn__zone *zone = txn__zone_find(&shard->zones, name);
    return zone ? zone->complete : !shard->zones.count;
}

/* The zone that should have the leader: that of a spread database's first shard, or else
 * that of most commits since the last look. */
static const char *preferred_zone(struct txn__lead *lead)
{
    struct txn__shard *shard = lead->shard;
    const char *zone = shard->zone, *spread = txn__balancer_zone(lead);
    uint64_t all = 0;
    for (size_t i = 0; i < shard->zones.count; i++)
        all += lead->commits_of[i];
    for (size_t i = 0; i < shard->zones.count; i++) {
        if (all >= COMMITS_MIN && lead->commits_of[i] > all / 3 * 2 && shard->zones.at[i].complete)
            zone = shard->zones.at[i].name;
        lead->commits_of[i] = 0;
    }
    return spread ? spread : zone;
}

static int place_of(const struct txn__shard *shard, const struct con_log_member *member)
{
    return txn__plans_place(&shard->server->plans, shard->index, member->member.address);
}

static bool can_lead(struct txn__shard *shard, const struct con_log_member *member)
{
    char zone[TXN__ZONE_NAME_MAX];
    txn__zone_of(member->member.address, zone);
    return member->member.voter && !member->member.witness && is_complete(shard, zone) &&
           (member->leads || (member->heard_ms >= 0 && member->heard_ms <= HEARD_MS));
}

/* The member that should lead the shard: one of `zone`; NULL: of any zone that can. 0: this one, or
 * there is none. */
static uint64_t preferred(struct txn__shard *shard, const char *zone)
{
    struct con_log_view view;
    const struct con_log_member *there[CON_MEMBERS_MAX];
    size_t count = 0;
    uint32_t penalty = UINT32_MAX;
    con_log_look(shard->log, &view);
    for (size_t i = 0; i < view.count; i++)
        if (view.members[i].penalty < penalty && can_lead(shard, &view.members[i]))
            penalty = view.members[i].penalty;
    for (size_t i = 0; i < view.count; i++) {
        const struct con_log_member *member = &view.members[i];
        char name[TXN__ZONE_NAME_MAX];
        size_t at = count;
        txn__zone_of(member->member.address, name);
        if (!can_lead(shard, member) || member->penalty > penalty ||
            (zone && strcmp(name, zone) != 0))
            continue;
        for (; at > 0 && strcmp(there[at - 1]->member.address, member->member.address) > 0; at--)
            there[at] = there[at - 1];
        there[at] = member;
        count++;
    }
    if (!count)
        return 0;
    const struct con_log_member *best = there[shard->index % count];
    for (size_t i = 0; i < count; i++)
        if (place_of(shard, there[i]) < place_of(shard, best))
            best = there[i];
    return best->leads ? 0 : best->member.id;
}

uint64_t txn__shard_successor(void *self)
{
    struct txn__shard *shard = self;
    if (!shard->log)
        return 0;
    uint64_t near = preferred(shard, shard->zone);
    return near ? near : preferred(shard, NULL);
}

static bool is_invited(const struct txn__shard *shard)
{
    return ch_now(shard->env) < shard->invited_until;
}

static CH_WAITS void lead_until_over(struct txn__shard *shard, struct txn__lead *lead)
{
    int looks = 0;
    while (!lead->closed) {
        enum ch_outcome outcome = ch_cond_wait(&lead->over, ch_in(lead->env, LOOK_S * CH_S));
        if (outcome == CH_CANCELLED)
            txn__lead_close(lead, base_status_make(BASE_UNAVAILABLE, "the server is stopping"));
        if (lead->follower && !is_invited(shard))
            txn__lead_close(lead, base_status_make(BASE_UNAVAILABLE, "its invitation has ended"));
        if (outcome != CH_TIMEOUT || lead->delegate)
            continue;
        txn__lead_check_clock(lead);
        uint64_t member = preferred(shard, preferred_zone(lead));
        looks = member ? looks + 1 : 0;
        if (looks < LOOKS_BEFORE_HANDOVER)
            continue;
        looks = 0;
        struct base_status status =
            con_log_transfer(shard->log, member, ch_in(lead->env, HANDOVER_MS * CH_MS));
        if (base_failed(status))
            ch_info(lead->env, "hand %s over: %s", shard->name, base_status_text(&status));
        base_status_free(&status);
    }
}

/* A new leader takes into memory what the log has decided before. A follower judges no commit, so
 * it needs only what the table lacks. */
static CH_WAITS struct base_status take_batches(struct txn__lead *lead)
{
    struct txn__batch *batch =
        lead->follower ? lead->shard->unwritten : TAILQ_FIRST(&lead->shard->batches);
    for (; batch && !lead->closed; batch = TAILQ_NEXT(batch, link))
        BASE_TRY(txn__lead_take(lead, batch));
    lead->taken = lead->shard->whole;
    return BASE_STATUS_OK;
}

static struct base_status start_fibers(struct txn__lead *lead)
{
    if (lead->follower)
        return txn__apply_start(lead);
    if (lead->delegate) {
        BASE_TRY(txn__copy_start(lead));
    } else {
        BASE_TRY(txn__commit_start(lead));
        BASE_TRY(txn__resolver_start(lead));
        BASE_TRY(txn__balancer_start(lead));
        BASE_TRY(txn__zones_start(lead));
    }
    BASE_TRY(txn__apply_start(lead));
    BASE_TRY(txn__sharing_start(lead));
    return txn__horizons_start(lead);
}

static CH_WAITS void serve_term(struct txn__shard *shard)
{
    struct txn__lead *lead = txn__lead_new(shard);
    shard->lead = lead;
    if (!lead->follower)
        ch_event(shard->env, CH_LOG_INFO, "this member now %s %s",
                 lead->delegate ? "is its zone's delegate for" : "leads", shard->name);
    struct base_status status = take_batches(lead);
    lead->ready = true;
    ch_cond_broadcast(&shard->turn);
    if (!base_failed(status))
        status = start_fibers(lead);
    if (base_failed(status))
        txn__lead_close(lead, status);
    ch_info(lead->env, "%s %s in term %llu",
            lead->follower   ? "serving reads of"
            : lead->delegate ? "serving this zone for"
                             : "leading",
            shard->name, (unsigned long long)lead->term);
    shard->metrics->leading->value += !lead->delegate;
    lead_until_over(shard, lead);
    shard->metrics->leading->value -= !lead->delegate;
    ch_info(lead->env, "%s, term %llu: stepped down: %s", shard->name,
            (unsigned long long)lead->term, base_status_text(&lead->why));
    ch_gate_stop(&lead->gate);
    while (shard->taking) /* it waits for nothing, and takes no more for a closed lead */
        ch_yield();
    shard->lead = NULL;
    shard->zones = shard->logged;
    ch_cond_broadcast(&shard->turn);
    txn__lead_unref(lead);
    if (base_failed(status)) /* without a fiber to spare, the next try would fail at once too */
        (void)!ch_sleep_until(shard->env, ch_in(shard->env, DECLINE_MS * CH_MS));
}

/* A zone that has not copied everything cannot lead. Its members vote and keep the log all the
 * same, and may be elected. Then they pass it on. */
static CH_WAITS void decline(struct txn__shard *shard, const char *what)
{
    uint64_t member = preferred(shard, NULL);
    if (member)
        base_status_drop(
            con_log_transfer(shard->log, member, ch_in(shard->env, HANDOVER_MS * CH_MS)));
    else
        ch_trouble(shard->env, what, "no replica in a zone that has all rows is available to lead");
    (void)!ch_sleep_until(shard->env, ch_in(shard->env, DECLINE_MS * CH_MS));
}

static void keep_shard(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__shard *shard = arg;
    char what[32];
    snprintf(what, sizeof(what), "%s, leading", shard->name);
    (void)!ch_done_wait(&shard->server->may_serve, CH_NEVER);
    while (!ch_cancelled()) {
        bool declines = shard->term && !is_complete(shard, shard->zone);
        if (!declines)
            ch_trouble_over(shard->env, what);
        if (txn__shard_outdated(shard) || txn__is_replaced(shard) ||
            (!shard->term && !txn__shard_serves(shard) && !is_invited(shard)))
            (void)!ch_cond_wait(&shard->turn, CH_NEVER);
        else if (shard->term && !TAILQ_EMPTY(&shard->arrivals)) /* decided before */
            (void)!ch_cond_wait(&shard->taken, CH_NEVER);
        else if (declines)
            decline(shard, what);
        else if (txn__replay_is_due(shard))
            txn__replay_step(shard);
        else if (txn__old_log_apply(shard))
            serve_term(shard);
    }
    ch_trouble_over(shard->env, what);
}

struct base_status txn__keeper_start(struct txn__shard *shard)
{
    return ch_gate_spawn(&shard->keeper, "txn keeper", keep_shard, shard);
}
