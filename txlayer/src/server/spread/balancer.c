/* balancer.c: a leader's fiber that measures the load of its databases. For those whose first shard
 * it leads, it asks the other owners for theirs, and commits the map that spread/balance.h
 * finds. */
#include <stdio.h>

#include "chassis/event.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "server/lanes.h"
#include "server/server.h"

enum {
    CANDIDATES = 8, /* shards that are asked whether they have time for more */
    SURVEY_MS = 1000,
    CHANGE_MS = 3000,
    TROUBLE_S = 60, /* for which every period has had a failure */
    SETTLE_S = TXN__ID_MEMORY_S + 10,
};

/* ---- measuring ---- */

static uint64_t a_second(uint64_t count, ch_time period)
{
    return count * 1000 / (uint64_t)(period / CH_MS + 1);
}

static void end_period(struct txn__lead *lead, ch_time period)
{
    for (struct txn__lane *lane = lead->lanes, *next; lane; lane = next) {
        next = lane->hh.next;
        if (!lane->first_map && !lane->load.commits && !lane->queue_bytes &&
            !lane->unapplied_bytes) {
            txn__lane_free(lane);
            continue;
        }
        txn__sample_free(&lane->last_load.groups);
        lane->last_load = lane->load;
        lane->last_load.commits = a_second(lane->load.commits, period);
        lane->load = (struct txn__load){ 0 };
    }
    lead->measured = true;
}

static uint32_t voters_of(const struct txn__shard *shard)
{
    struct con_log_view view;
    uint32_t count = 0;
    con_log_look(shard->log, &view);
    for (size_t i = 0; i < view.count; i++)
        count += view.members[i].member.voter;
    return count;
}

void txn__balancer_survey(struct txn__lead *lead, struct base_bytes database,
                          struct base_arena *arena, txn__survey *survey)
{
    const struct txn__shard *shard = lead->shard;
    const struct txn__mapped *mapped = txn__agreed_mapped(&shard->agreed, database);
    const struct txn__load *load = &txn__lane_of(lead, database)->last_load;
    survey->map = mapped ? txn__map_copy(arena, mapped->database->map)
                         : txn__shard_first_map(shard, database, arena);
    survey->shard = shard->index;
    survey->voters = voters_of(shard);
    survey->shard_count = shard->server->shard_count;
    survey->leader = ch_data_str(base_arena_strdup(arena, shard->self));
    survey->timestamp = lead->oracle.last;
    survey->measured = lead->measured && !load->mixed;
    survey->commits = load->commits;
    survey->all_commits = lead->server_commits;
    survey->groups = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, load->groups.count);
    for (size_t i = 0; i < load->groups.count; i++)
        survey->groups[survey->n_groups++] =
            ch_data_of(base_bytes_dup(arena, base_buf_bytes(&load->groups.groups[i])));
    survey->zones = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__SurveyReply__Zone *, TXN__ZONES_MAX);
    for (const struct txn__zone *at = shard->logged.at; at < shard->logged.at + shard->logged.count;
         at++) {
        Strata__Txlayer__V1__SurveyReply__Zone *zone =
            TXN__MESSAGE(arena, SurveyReply__Zone, survey_reply__zone);
        zone->name = ch_data_str(base_arena_strdup(arena, at->name));
        zone->complete = at->complete;
        zone->written =
            mapped && (at->written >= mapped->database->index || at->written >= shard->batched);
        zone->since = at->since;
        survey->zones[survey->n_zones++] = zone;
    }
}

/* Of several databases, the one with the lowest first shard counts. So no two follow each other. */
const char *txn__balancer_zone(struct txn__lead *lead)
{
    struct txn__shard *shard = lead->shard;
    const txn__map *best = NULL;
    for (const struct txn__mapped *at = shard->agreed.mapped; at; at = at->hh.next) {
        const txn__map *map = at->database->map;
        if (map->n_owners > 1 && txn__map_has(map, shard->index) &&
            (!best || map->owners[0]->shard < best->owners[0]->shard))
            best = map;
    }
    if (!best || best->owners[0]->shard == shard->index)
        return NULL;
    const struct txn__zone *zone = txn__shard_zone_named(shard, ch_bytes_of(best->zone));
    return zone ? zone->name : NULL;
}

/* ---- changing maps ---- */

static size_t choose_candidates(const struct txn__shard *shard, const txn__map *map, uint32_t *out)
{
    uint32_t shards = shard->server->shard_count,
             from = (uint32_t)ch_random_below(shard->env, shards);
    size_t count = 0;
    for (uint32_t i = 0; i < shards && count < CANDIDATES; i++)
        if (!txn__map_has(map, (from + i) % shards))
            out[count++] = (from + i) % shards;
    return count;
}

static txn__map *next_map(const struct txn__lane *lane, const txn__map *map,
                          txn__survey *const *surveys, size_t count, struct base_arena *arena,
                          const char **why)
{
    const struct txn__shard *shard = lane->lead->shard;
    txn__map *next = txn__balance_zone(arena, map, surveys, shard->zone);
    *why = "its leaders follow the first shard's to this zone";
    if (!next && ch_now(shard->env) - lane->mapped_at >= SETTLE_S * CH_S) {
        next = txn__balance_settle(arena, map, surveys);
        *why = "its last move is settled";
    }
    if (next || !shard->config->spread_commits)
        return next;
    return txn__balance(arena, map, surveys, count, (uint64_t)shard->config->spread_commits, why);
}

static CH_WAITS struct base_status tend(struct txn__lane *lane, struct base_arena *arena)
{
    struct txn__lead *lead = lane->lead;
    struct txn__shard *shard = lead->shard;
    uint64_t busy = (uint64_t)shard->config->spread_commits;
    const txn__map *map = txn__lane_map(lane);
    bool unusual =
        map && (map->n_owners > 1 || !base_bytes_eq_str(ch_bytes_of(map->zone), shard->zone));
    if (!lane->first || (!unusual && !(busy && lane->last_load.commits > busy)))
        return BASE_STATUS_OK;
    uint32_t others[CANDIDATES];
    txn__survey **surveys;
    const char *why;
    size_t count;
    map = map ? txn__map_copy(arena, map) : txn__shard_first_map(shard, lane->database, arena);
    BASE_TRY(txn__survey_all(shard->client, lane->name, map, others,
                             busy ? choose_candidates(shard, map, others) : 0,
                             ch_in(lead->env, SURVEY_MS * CH_MS), arena, &surveys, &count));
    for (size_t i = 0; i < map->n_owners; i++) /* or an owner that is ahead takes reads for old */
        txn__oracle_learn(&lead->oracle, surveys[i]->timestamp);
    txn__map *next = next_map(lane, map, surveys, count, arena, &why);
    if (!next)
        return BASE_STATUS_OK;
    BASE_TRY(
        txn__map_change(shard->client, lane->name, map, next, ch_in(lead->env, CHANGE_MS * CH_MS)));
    ch_event(lead->env, CH_LOG_INFO, "database %s: %s; its ranges of entity groups: %zu",
             lane->name, why, next->n_ranges);
    ch_count(shard->metrics->maps, 1);
    ch_sim_probe(lead->env, why);
    return BASE_STATUS_OK;
}

/* Returns the last failure. */
static CH_WAITS struct base_status tend_all(struct txn__lead *lead)
{
    struct base_status failure = BASE_STATUS_OK;
    for (struct txn__lane *lane = lead->lanes;
         lane && !lead->closed && ch_cell_level(lead->env) >= 2; lane = lane->hh.next) {
        struct base_arena arena = { 0 };
        struct base_status status = tend(lane, &arena);
        base_arena_free(&arena);
        if (!base_failed(status))
            continue;
        base_status_free(&failure);
        failure = base_status_wrap(status, "the map of database %s stays", lane->name);
        if (!lead->closed)
            ch_info(lead->env, "%s", base_status_text(&failure));
    }
    return failure;
}

/* Only this fiber frees lanes. */
static void run_balancer(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    const struct txn__shard *shard = lead->shard;
    uint64_t commits = shard->metrics->commits->value;
    ch_time begun = ch_now(lead->env), well = begun;
    char trouble[32];
    snprintf(trouble, sizeof(trouble), "balancing of shard %u", shard->index);
    while (!lead->closed &&
           ch_sleep_until(lead->env, begun + shard->config->spread_every) != CH_CANCELLED) {
        ch_time period = ch_now(lead->env) - begun;
        end_period(lead, period);
        lead->server_commits = a_second(shard->metrics->commits->value - commits, period);
        commits = shard->metrics->commits->value;
        begun += period;
        struct base_status status = tend_all(lead);
        if (!base_failed(status)) {
            well = begun;
            ch_trouble_over(lead->env, trouble);
        } else if (!lead->closed && begun - period - well >= TROUBLE_S * CH_S) {
            ch_trouble_because(lead->env, trouble, status.reason, "%s", base_status_text(&status));
        }
        base_status_free(&status);
    }
    ch_trouble_over(lead->env, trouble);
}

struct base_status txn__balancer_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn balancer", run_balancer, lead);
}
