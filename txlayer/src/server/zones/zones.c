/* zones.c: what the leader does for zones: README.md, zones.
 *
 * It keeps a line for each zone that has members in the group, and chooses the member that serves
 * it. Each entry of the log carries these lines, so all members agree on them. */
#include "server/lanes.h"

#include <stdio.h>

#include "chassis/log.h"
#include "chassis/sim.h"
#include "chassis/tick.h"
#include "server/server.h"

enum {
    TEND_MS = 1000,
    SILENT_MS = 3000, /* a member that was silent for longer does not serve a zone */
    /* The same for one that has not answered this leader yet. It is often the last leader, whose
     * silence has caused the election, and its zone serves nothing until it is replaced. */
    UNANSWERED_MS = 500,
};

void txn__zone_of(const char *target, char name[TXN__ZONE_NAME_MAX])
{
    const char *from = *target == '/' ? target + 1 : target;
    snprintf(name, TXN__ZONE_NAME_MAX, "%.*s", (int)strcspn(from, "/"), from);
}

static bool is_there(const struct con_log_member *member)
{
    int64_t patience = member->match ? SILENT_MS : UNANSWERED_MS;
    return !member->member.witness &&
           (member->self || (member->heard_ms >= 0 && member->heard_ms < patience));
}

/* The first zone has all there is. Others begin here in the log, and copy what was before. */
static struct txn__zone *zone_add(struct txn__lead *lead, const char *name)
{
    struct txn__shard *shard = lead->shard;
    struct txn__zones *zones = &shard->zones;
    if (zones->count == TXN__ZONES_MAX)
        return NULL;
    struct txn__zone *zone = &zones->at[zones->count++];
    *zone = (struct txn__zone){ .written = shard->whole, .complete = zones->count == 1 };
    lead->commits_of[zones->count - 1] = 0;
    snprintf(zone->name, sizeof(zone->name), "%s", name);
    ch_info(lead->env, "%s: zone %s takes part", shard->name, name);
    return zone;
}

/* The member that is to serve the zone: this one in its own; elsewhere one with the lowest
 * penalty among those that are there, and the present one if possible. */
static void choose_server(struct txn__lead *lead, const struct con_log_view *view,
                          struct txn__zone *zone)
{
    const char *server = NULL;
    uint32_t least = 0;
    for (size_t i = 0; i < view->count; i++) {
        const char *target = view->members[i].member.address;
        char name[TXN__ZONE_NAME_MAX];
        txn__zone_of(target, name);
        if (strcmp(name, zone->name) != 0 || !is_there(&view->members[i]))
            continue;
        uint32_t penalty = view->members[i].penalty;
        if (!server || view->members[i].self || penalty < least ||
            (penalty == least && strcmp(target, zone->server) == 0)) {
            server = target;
            least = penalty;
        }
        if (view->members[i].self)
            break;
    }
    if (!server || strcmp(server, zone->server) == 0)
        return;
    snprintf(zone->server, sizeof(zone->server), "%s", server);
    txn__log_touch(lead);
}

/* Forgets zones that have no members any more. */
static void zones_drop(struct txn__lead *lead, const struct con_log_view *view)
{
    struct txn__zones *zones = &lead->shard->zones;
    for (size_t i = zones->count; i-- > 0;) {
        bool used = strcmp(zones->at[i].name, lead->shard->zone) == 0;
        for (size_t m = 0; m < view->count && !used; m++) {
            char name[TXN__ZONE_NAME_MAX];
            txn__zone_of(view->members[m].member.address, name);
            used = strcmp(name, zones->at[i].name) == 0;
        }
        if (used)
            continue;
        ch_info(lead->env, "%s: zone %s is given up", lead->shard->name, zones->at[i].name);
        zones->at[i] = zones->at[--zones->count];
        lead->commits_of[i] = lead->commits_of[zones->count];
        txn__log_touch(lead);
    }
}

static void tend(struct txn__lead *lead)
{
    struct txn__shard *shard = lead->shard;
    struct con_log_view view;
    con_log_look(shard->log, &view);
    zones_drop(lead, &view);
    if (!txn__shard_zone(shard))
        zone_add(lead, shard->zone);
    for (size_t i = 0; i < view.count; i++) {
        char name[TXN__ZONE_NAME_MAX];
        txn__zone_of(view.members[i].member.address, name);
        if (!txn__zone_find(&shard->zones, name) && !view.members[i].member.witness &&
            txn__first_shards_agree(shard->server, view.members[i].member.address))
            zone_add(lead, name);
    }
    for (size_t i = 0; i < shard->zones.count; i++) {
        struct txn__zone *zone = &shard->zones.at[i];
        choose_server(lead, &view, zone);
        /* Reads make entries too. A zone that has all commits needs none of those. */
        if (zone->written >= shard->batched && zone->written < shard->whole)
            zone->written = shard->whole;
        if (strcmp(zone->name, shard->zone) == 0 || !txn__shard_far_behind(shard, zone->written) ||
            txn__claims_need_zone(lead, zone->name))
            continue;
        ch_warn(lead->env, "%s: zone %s is too far behind and has to copy", shard->name,
                zone->name);
        ch_sim_probe(lead->env, "txlayer zone left behind");
        zone->written = zone->missed = shard->whole;
        zone->complete = false;
        txn__log_touch(lead);
    }
}

static void run_tending(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    do
        tend(lead);
    while (ch_sleep_until(lead->env, ch_next_tick(lead->env, TEND_MS * CH_MS)) != CH_CANCELLED &&
           !lead->closed);
}

struct base_status txn__zones_start(struct txn__lead *lead)
{
    BASE_TRY(txn__voters_start(lead));
    return ch_gate_spawn(&lead->gate, "txn zones", run_tending, lead);
}

void txn__zones_count(struct txn__lead *lead, struct base_bytes name)
{
    const struct txn__zone *zone = txn__shard_zone_named(lead->shard, name);
    if (zone)
        lead->commits_of[zone - lead->shard->zones.at]++;
}

/* Notes how far the zone is. Only the member that serves it knows. */
static void take_report(struct txn__lead *lead, const Strata__Txlayer__V1__FollowRequest *request)
{
    struct txn__zones *zones = &lead->shard->zones;
    for (size_t i = 0; i < zones->count; i++) {
        struct txn__zone *zone = &zones->at[i];
        if (!base_bytes_eq_str(ch_bytes_of(request->member), zone->server))
            continue;
        const struct txn__zone *logged = txn__zone_find(&lead->shard->logged, zone->name);
        if (lead->has_spread && logged && logged->written < lead->shard->batched &&
            lead->shard->batched <= request->written)
            txn__log_touch(lead); /* other shards go by what the log says */
        if (zone->written < request->written)
            zone->written = request->written;
        if (request->copied && request->missed == zone->missed && !zone->complete) {
            zone->complete = true;
            zone->since = lead->oracle.last; /* no page was read later */
            ch_info(lead->env, "%s: zone %s is complete", lead->shard->name, zone->name);
            txn__log_touch(lead);
        }
    }
}

struct base_status txn__zones_follow(struct txn__lead *lead,
                                     const Strata__Txlayer__V1__FollowRequest *request,
                                     ch_time deadline, Strata__Txlayer__V1__FollowReply *reply)
{
    reply->timestamp = request->timestamp;
    if (request->database.len)
        BASE_TRY(txn__settle_log(txn__lane_spread(lead, ch_bytes_of(request->database)), deadline,
                                 &reply->timestamp));
    else
        BASE_TRY(request->timestamp ? txn__read_at(lead, request->timestamp, deadline)
                                    : txn__read_now(lead, deadline, &reply->timestamp));
    take_report(lead, request);
    reply->index = lead->taken;
    if (request->taken < reply->index)
        con_log_spread(lead->shard->log);
    return BASE_STATUS_OK;
}
