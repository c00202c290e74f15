/* balancer.c: a leader's fiber that measures the load of its databases. For those whose first shard
 * it leads, it asks the other owners for theirs, and commits the map that spread/balance.h
 * finds. */
#include <stdio.h>

#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "server/lanes.h"
#include "server/server.h"

enum {
    CANDIDATES = 8, /* shards that are asked whether they have time for more */
    AUTO_COMMITS = 5000,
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

/* `work` and `scans`: those of the whole server in the period. */
static void end_period(struct txn__lead *lead, ch_time period, struct ch_thread_load thread,
                       uint64_t work, uint64_t scans)
{
    lead->period.commits = 0;
    lead->period.busy = thread.busy;
    lead->period.starved = thread.starved;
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
        lane->last_load.writing = thread.writing * (float)lane->load.work.all / (float)(work + 1);
        lane->last_load.scanning = thread.scanning * (float)lane->load.scans / (float)(scans + 1);
        lane->last_load.depth = lane->load.depth * (double)CH_S / (double)period;
        lane->last_load.notable =
            lead->shard->config->spread_commits < 0 &&
            txn__balance_notable(thread.busy, thread.starved, lane->last_load.writing);
        lead->period.commits += lane->last_load.commits;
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
    const char *address = ch_server_address(shard->server->rpc);
    survey->address = ch_data_of(base_bytes_dup(arena, base_bytes(address, strcspn(address, ","))));
    survey->busy = lead->period.busy;
    survey->starved = lead->period.starved;
    survey->writing = load->writing;
    survey->scanning = load->scanning;
    survey->depth = (float)load->depth;
    survey->movable = (float)load->work.movable / (float)(load->work.all + 1);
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

uint64_t txn__balancer_commits(const struct txn__config *config)
{
    return config->spread_commits < 0 ? AUTO_COMMITS : (uint64_t)config->spread_commits;
}

/* The trend goes on while scaling pauses, so that a new machine is used soon after. */
static CH_WAITS struct txn__advice advise_by_load(struct txn__lane *lane, const txn__map *map,
                                                  txn__survey *const *surveys, size_t count,
                                                  struct base_arena *arena)
{
    const struct txn__server *server = lane->lead->shard->server;
    struct txn__advice by_commits =
        txn__balance(arena, map, surveys, count, txn__balancer_commits(server->config));
    if (server->config->spread_commits > 0)
        return by_commits;
    /* Few commits may be much work, so their number merges nothing that saturation has divided. */
    bool merges = by_commits.next && by_commits.from->commits <= AUTO_COMMITS;
    if (merges ? map->saturated_at > 0
               : by_commits.next && !txn__balance_gains(map, surveys, by_commits.from))
        by_commits.next = NULL;
    unsigned servers =
        server->plans.own.plan.servers ? server->plans.own.plan.servers : TXN_PLAN_MEMBERS;
    struct txn__advice by_time =
        txn__balance_time(arena, map, surveys, count, servers, &lane->trend);
    bool matters = by_commits.next || by_time.next || by_time.wants_shard;
    return matters && ch_scaling_ask(server->holds.naming, server->cell,
                                     ch_in(server->env, SURVEY_MS * CH_MS))
               ? by_time
               : by_commits;
}

static CH_WAITS struct txn__advice advise(struct txn__lane *lane, const txn__map *map,
                                          txn__survey *const *surveys, size_t count,
                                          struct base_arena *arena)
{
    const struct txn__shard *shard = lane->lead->shard;
    struct txn__advice advice = { txn__balance_zone(arena, map, surveys, shard->zone),
                                  "its leaders follow the first shard's to this zone" };
    if (!advice.next && ch_now(shard->env) - lane->mapped_at >= SETTLE_S * CH_S)
        advice = (struct txn__advice){ txn__balance_settle(arena, map, surveys),
                                       "its last move is settled" };
    if (advice.next || !shard->config->spread_commits)
        return advice;
    return advise_by_load(lane, map, surveys, count, arena);
}

static void announce(const struct txn__lane *lane, const struct txn__advice *advice)
{
    const txn__survey *from = advice->from, *to = advice->to;
    if (!from) {
        ch_event(lane->lead->env, CH_LOG_INFO, "database %s: %s; its ranges of entity groups: %zu",
                 lane->name, advice->why, advice->next->n_ranges);
        return;
    }
    ch_scaling_event(
        lane->lead->env,
        "Entity groups of database %s moved from shard %u to shard %u: %s. Its %llu commits a "
        "second took %.0f %% of a core at %.*s, where %.0f were in flight. That thread ran or "
        "waited for a core %.0f %% of the time, and that of %.*s %.0f %%.",
        lane->name, from->shard, to->shard, advice->why, (unsigned long long)from->commits,
        100 * from->writing, BASE_FMT(ch_bytes_of(from->leader)), from->depth,
        100 * (from->busy + from->starved), BASE_FMT(ch_bytes_of(to->leader)),
        100 * (to->busy + to->starved));
}

static CH_WAITS struct base_status tend(struct txn__lane *lane, struct base_arena *arena,
                                        bool *wants_shard)
{
    struct txn__lead *lead = lane->lead;
    struct txn__shard *shard = lead->shard;
    uint64_t busy = txn__balancer_commits(shard->config);
    const txn__map *map = txn__lane_map(lane);
    bool unusual =
        map && (map->n_owners > 1 || !base_bytes_eq_str(ch_bytes_of(map->zone), shard->zone));
    if (!lane->first ||
        (!unusual && !lane->last_load.notable && !(busy && lane->last_load.commits > busy))) {
        lane->trend = (struct txn__trend){ 0 };
        return BASE_STATUS_OK;
    }
    uint32_t others[CANDIDATES];
    txn__survey **surveys;
    size_t count;
    map = map ? txn__map_copy(arena, map) : txn__shard_first_map(shard, lane->database, arena);
    BASE_TRY(txn__survey_all(shard->client, lane->name, map, others,
                             busy ? choose_candidates(shard, map, others) : 0,
                             ch_in(lead->env, SURVEY_MS * CH_MS), arena, &surveys, &count));
    for (size_t i = 0; i < map->n_owners; i++) /* or an owner that is ahead takes reads for old */
        txn__oracle_learn(&lead->oracle, surveys[i]->timestamp);
    struct txn__advice advice = advise(lane, map, surveys, count, arena);
    *wants_shard |= advice.wants_shard;
    if (!advice.next)
        return BASE_STATUS_OK;
    BASE_TRY(txn__map_change(shard->client, lane->name, map, advice.next,
                             ch_in(lead->env, CHANGE_MS * CH_MS)));
    announce(lane, &advice);
    ch_count(shard->metrics->maps, 1);
    ch_sim_probe(lead->env, advice.why);
    return BASE_STATUS_OK;
}

/* Returns the last failure. */
static CH_WAITS struct base_status tend_all(struct txn__lead *lead)
{
    struct base_status failure = BASE_STATUS_OK;
    bool wants_shard = false;
    for (struct txn__lane *lane = lead->lanes; lane && !lead->closed; lane = lane->hh.next) {
        struct base_arena arena = { 0 };
        struct base_status status = tend(lane, &arena, &wants_shard);
        base_arena_free(&arena);
        if (!base_failed(status))
            continue;
        base_status_free(&failure);
        failure = base_status_wrap(status, "the map of database %s stays", lane->name);
        if (!lead->closed)
            ch_info(lead->env, "%s", base_status_text(&failure));
    }
    lead->period.wants_shard = wants_shard;
    return failure;
}

/* Only this fiber frees lanes. */
static void run_balancer(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    const struct txn__shard *shard = lead->shard;
    uint64_t commits = shard->metrics->commits->value, work = shard->server->work;
    uint64_t scans = shard->server->scans;
    struct ch_load_mark mark = { 0 };
    ch_thread_load_since(lead->env, &mark);
    ch_time begun = ch_now(lead->env), well = begun;
    char trouble[32];
    snprintf(trouble, sizeof(trouble), "balancing of shard %u", shard->index);
    while (!lead->closed &&
           ch_sleep_until(lead->env, begun + shard->config->spread_every) != CH_CANCELLED) {
        ch_time period = ch_now(lead->env) - begun;
        end_period(lead, period, ch_thread_load_since(lead->env, &mark), shard->server->work - work,
                   shard->server->scans - scans);
        scans = shard->server->scans;
        work = shard->server->work;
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
