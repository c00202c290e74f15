/* plans.c: see plans.h. */
#include "plans.h"

#include <stdlib.h>

#include "chassis/scaling.h"
#include "chassis/trouble.h"
#include "chassis/zones.h"
#include "lead.h"
#include "strata/txlayer/v1/placement.strata.h"

enum { ASK_MS = 1000, ASKED_AT_ONCE = 16 };

/* zone_count: there is none of that name. */
static size_t zone_of(const struct txn__plans *plans, const char *target)
{
    char name[TXN__ZONE_NAME_MAX];
    size_t at = 0;
    txn__zone_of(target, name);
    while (at < plans->zone_count && strcmp(plans->zones[at].name, name) != 0)
        at++;
    return at;
}

static void changed(struct txn__plans *plans)
{
    plans->changes++;
    ch_cond_broadcast(&plans->news);
}

static void servers_learn(struct txn__zone_plan *zone, unsigned servers, struct base_bytes tasks)
{
    if (servers > TXN_PLAN_SERVERS_MAX)
        return;
    for (unsigned i = 0; i < servers; i++)
        zone->tasks[i] = i < tasks.len ? tasks.data[i] : (uint8_t)i;
    if (servers != zone->servers)
        txn__placement_make(servers, &zone->placement);
    zone->servers = servers;
}

static void shards_learn(struct txn__plans *plans, unsigned shards)
{
    if (shards <= plans->shards || shards > TXN_PLAN_SHARDS_MAX)
        return;
    plans->shards = shards;
    changed(plans);
}

/* ---- this zone's plan ---- */

struct name {
    const char *text;
    uint64_t version; /* 0: it is missing */
};

static struct name name_of(struct ch_name_watch *watch, const char *path, struct base_arena *arena)
{
    size_t count;
    const struct ch_name_entry *names = ch_name_watch_entries(watch, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i].path, path) == 0)
            return (struct name){ base_bytes_cstr(arena, names[i].value), names[i].version };
    return (struct name){ "" };
}

static void offer_learn(struct txn__plans *plans, const char *text)
{
    for (size_t i = 0; i < CH_CHOSEN_MAX; i++)
        if (plans->offer.states[i] != CH_TASK_SILENT)
            plans->silent_since[i] = ch_now(plans->env);
    plans->offer = txn__offer_parse(text);
}

static void names_read(struct txn__plans *plans)
{
    static const char what[] = "placement";
    struct base_arena arena = { 0 };
    struct name set = name_of(plans->set_watch, plans->set_name, &arena);
    struct name chosen = name_of(plans->scaling_watch, plans->chosen_name, &arena);
    struct name state = name_of(plans->scaling_watch, plans->state_name, &arena);
    struct txn_plan plan = { 0 };
    struct txn__choice own;
    bool malformed = set.version && !txn_plan_parse(set.text, &plan);
    plans->scaling = strcmp(state.text, CH_SCALING_ACTIVE) == 0 ? TXN__SCALING_ACTIVE
                     : !state.version || strcmp(state.text, CH_SCALING_OFF) == 0
                         ? TXN__SCALING_OFF
                         : TXN__SCALING_PAUSED;
    offer_learn(plans, name_of(plans->scaling_watch, plans->offer_name, &arena).text);
    if (malformed || !txn__choice_parse(&plan, chosen.text, chosen.version, &own)) {
        plans->offer = txn__offer_parse(""); /* so that the planner takes no step */
        ch_trouble(plans->env, what, "%s holds \"%s\", which is not a placement plan",
                   malformed ? plans->set_name : plans->chosen_name,
                   malformed ? set.text : chosen.text);
    } else if (set.version || chosen.version) {
        ch_trouble_over(plans->env, what);
        if (own.version != plans->own.version || own.plan.shards != plans->own.plan.shards)
            plans->planned_at = ch_now(plans->env);
        plans->own = own;
        servers_learn(&plans->zones[0], own.plan.servers, base_bytes(own.tasks, own.plan.servers));
        shards_learn(plans, own.plan.shards);
    }
    changed(plans);
    base_arena_free(&arena);
}

struct watcher {
    struct txn__plans *plans;
    struct ch_name_watch *watch;
    uint64_t generation;
};

static void run_watcher(void *arg)
{
    CH_FIBER_ENTRY();
    struct watcher *watcher = arg;
    while (ch_name_watch_wait(watcher->watch, &watcher->generation, CH_NEVER) == CH_OK)
        names_read(watcher->plans);
}

static CH_WAITS struct base_status watchers_start(struct txn__plans *plans)
{
    struct watcher *watchers = BASE_NEW_ARRAY(&plans->arena, struct watcher, 2);
    watchers[0] = (struct watcher){ plans, plans->set_watch };
    watchers[1] = (struct watcher){ plans, plans->scaling_watch };
    for (struct watcher *at = watchers; at < watchers + 2; at++) {
        enum ch_outcome outcome = ch_name_watch_wait(at->watch, &at->generation, CH_NEVER);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "read the shards' plan");
    }
    names_read(plans);
    BASE_TRY(ch_gate_spawn(&plans->watchers, "txn plan", run_watcher, &watchers[0]));
    return ch_gate_spawn(&plans->watchers, "txn choice", run_watcher, &watchers[1]);
}

enum ch_outcome txn__plans_wait(struct txn__plans *plans, uint64_t *seen, ch_time deadline)
{
    enum ch_outcome outcome = CH_OK;
    while (*seen == plans->changes && outcome == CH_OK)
        outcome = ch_cond_wait(&plans->news, deadline);
    *seen = plans->changes;
    return outcome;
}

struct base_status txn__plans_open(struct txn__plans *plans, const struct ch_service_start *how,
                                   struct ch_client_cache *peers)
{
    const char *cell = how->common->cell, *task = how->common->task;
    struct base_arena *arena = &plans->arena;
    plans->env = how->env;
    plans->naming = how->naming;
    plans->peers = peers;
    plans->job = base_arena_printf(arena, "%.*s", (int)strcspn(task, "/"), task);
    plans->zones_file = base_arena_strdup(arena, how->common->zones);
    for (unsigned i = 0; i < CH_CHOSEN_MAX; i++)
        plans->targets[i] = base_arena_printf(arena, "/%s/%s/%u", cell, plans->job, i);
    txn__zone_of(cell, plans->zones[plans->zone_count++].name);
    plans->is_first = !*plans->zones_file;
    plans->planned_at = ch_now(how->env);
    txn__choice_parse(&(struct txn_plan){ 0 }, "", 0, &plans->own);
    plans->set_name = base_arena_printf(arena, TXN_PLAN_NAME, cell);
    plans->chosen_name = base_arena_printf(arena, CH_CHOSEN_NAME, cell);
    plans->offer_name = base_arena_printf(arena, CH_OFFER_NAME, cell);
    plans->state_name = base_arena_printf(arena, CH_SCALING_STATE_NAME, cell);
    ch_gate_init(&plans->watchers, how->env, "txn plans");
    plans->set_watch = ch_name_watch(how->naming, plans->set_name);
    plans->scaling_watch =
        ch_name_watch(how->naming, base_arena_printf(arena, "/%s/scaling", cell));
    return watchers_start(plans);
}

void txn__plans_close(struct txn__plans *plans)
{
    if (plans->set_watch) {
        ch_gate_stop(&plans->watchers);
        ch_name_watch_free(plans->set_watch);
        ch_name_watch_free(plans->scaling_watch);
    }
    base_arena_free(&plans->arena);
}

/* ---- places ---- */

bool txn__plans_exist(const struct txn__plans *plans)
{
    for (size_t i = 0; i < plans->zone_count; i++)
        if (plans->zones[i].servers)
            return true;
    return false;
}

static int task_at(const struct txn__zone_plan *zone, uint32_t shard, int place)
{
    return zone->tasks[zone->placement.tasks[shard][place]];
}

int txn__plans_place(const struct txn__plans *plans, uint32_t shard, const char *target)
{
    size_t at = zone_of(plans, target);
    const char *slash = strrchr(target, '/');
    int place = 0;
    if (at == plans->zone_count || !plans->zones[at].servers || !slash)
        return TXN__UNPLANNED;
    while (place < TXN__NO_PLACE && task_at(&plans->zones[at], shard, place) != atoi(slash + 1))
        place++;
    return place;
}

const char *txn__plans_member(const struct txn__plans *plans, uint32_t shard)
{
    if (!plans->own.plan.servers)
        return "";
    int place = (int)ch_random_below(plans->env, TXN_PLAN_MEMBERS);
    return plans->targets[task_at(&plans->zones[0], shard, place)];
}

const char *txn__plans_leader(const struct txn__plans *plans, uint32_t shard, const char *target,
                              struct base_arena *arena)
{
    size_t at = zone_of(plans, target);
    if (at == plans->zone_count)
        return "";
    const struct txn__zone_plan *zone = &plans->zones[at];
    return base_arena_printf(arena, "/%s/%s/%d", zone->name, plans->job,
                             zone->servers ? task_at(zone, shard, 0)
                                           : (int)(shard % TXN_PLAN_MEMBERS));
}

unsigned txn__plans_first_shards(const struct txn__plans *plans, const char *target)
{
    size_t zone = zone_of(plans, target);
    return zone < plans->zone_count ? plans->zones[zone].first_shards : 0;
}

/* ---- for the planner ---- */

bool txn__plans_can_choose(const struct txn__plans *plans)
{
    return txn__offer_covers(&plans->offer, &plans->own);
}

bool txn__wants_shard(const Strata__Txlayer__V1__ListShardsReply *told)
{
    for (size_t i = 0; i < told->n_kept; i++)
        if (told->kept[i]->wants_shard)
            return true;
    return false;
}

void txn__plans_note_load(struct txn__plans *plans,
                          const Strata__Txlayer__V1__ListShardsReply *told)
{
    if (!txn__wants_shard(told))
        return;
    plans->shard_wanted = true;
    ch_cond_broadcast(&plans->news);
}

/* ---- asking other txservers ---- */

struct survey {
    struct txn__plans *plans;
    struct base_arena *arena;
    struct txn__census *census; /* may be NULL */
    struct ch_gather gather;
    size_t asked;
};

struct question {
    struct survey *survey;
    const char *target;
    const char *way; /* NULL, an address, or a name that is watched only for this question */
    bool exists;
};

static void run_question(void *arg)
{
    CH_FIBER_ENTRY();
    const struct question *question = arg;
    struct survey *survey = question->survey;
    struct txn__plans *plans = survey->plans;
    const struct ch_method *method = &strata__txlayer__v1__placement__service
                                          .methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS];
    struct ch_call_options options = { .deadline = ch_in(plans->env, ASK_MS * CH_MS),
                                       .no_retry = true };
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    Strata__Txlayer__V1__ListShardsReply *reply;
    struct ch_client_options by_name = { .resolver = ch_naming_resolver(plans->naming) };
    /* Searches come in quick succession, and a new connection costs both sides a TLS handshake. */
    const char *way = question->way ? question->way : question->target;
    bool once = question->way && *way == '/';
    struct ch_client *client = once ? ch_client_new(plans->env, way, &by_name)
                                    : ch_client_cache_get(plans->peers, base_bytes_str(way));
    struct base_status status =
        ch_client_call(client, method, &request, &options, survey->arena, (void **)&reply);
    if (once)
        ch_client_free(client);
    struct txn__census *census = survey->census;
    if (census && question->exists && base_failed(status))
        census->complete = false;
    if (base_status_drop(status) != BASE_OK)
        return;
    size_t zone = zone_of(plans, question->target);
    if (zone > 0 && zone < plans->zone_count) {
        servers_learn(&plans->zones[zone], reply->servers, ch_bytes_of(reply->tasks));
        plans->zones[zone].first_shards = reply->first_shards;
    }
    shards_learn(plans, reply->shards);
    if (!census) {
        txn__plans_note_load(plans, reply);
        return;
    }
    BASE_GROW(survey->arena, census->answers, census->count);
    census->answers[census->count++] = (struct txn__answer){ question->target, reply };
    for (size_t i = 0; i < reply->n_kept; i++) {
        const Strata__Txlayer__V1__KeptShard *kept = reply->kept[i];
        if (!kept->leader.len || kept->shard >= TXN_PLAN_SHARDS_MAX)
            continue;
        struct txn__sighting *sighting = &census->seen[kept->shard];
        sighting->leader = base_bytes_cstr(survey->arena, ch_bytes_of(kept->leader));
        sighting->in_zone |= zone == 0;
    }
}

static CH_WAITS void ask(struct survey *survey, const char *target, const char *way, bool exists)
{
    struct question question = { survey, target, way, exists };
    if (++survey->asked % ASKED_AT_ONCE == 0) {
        ch_gather_wait(&survey->gather);
        ch_gather_init(&survey->gather, "txn search");
    }
    ch_gather_add(&survey->gather, run_question,
                  base_arena_memdup(survey->arena, &question, sizeof(question)));
}

static CH_WAITS void ask_zones(struct txn__plans *plans, size_t first, size_t end)
{
    struct base_arena arena = { 0 };
    struct survey survey = { plans, &arena };
    ch_gather_init(&survey.gather, "txn plans");
    for (size_t i = first; i < end; i++)
        ask(&survey, base_arena_printf(&arena, "/%s/%s", plans->zones[i].name, plans->job), NULL,
            true);
    ch_gather_wait(&survey.gather);
    base_arena_free(&arena);
}

void txn__plans_ask(struct txn__plans *plans, const char *zone)
{
    size_t at = zone_of(plans, zone);
    if (at > 0 && at < plans->zone_count)
        ask_zones(plans, at, at + 1);
}

static void zones_learn(struct txn__plans *plans, const struct ch_zone *zones, size_t count)
{
    for (size_t i = plans->zone_count; i-- > 1;)
        if (!ch_zone_find(zones, count, plans->zones[i].name))
            plans->zones[i] = plans->zones[--plans->zone_count];
    for (size_t i = 0; i < count && plans->zone_count < CON_MEMBERS_MAX; i++)
        if (zone_of(plans, zones[i].name) == plans->zone_count) {
            plans->zones[plans->zone_count].servers = 0;
            plans->zones[plans->zone_count].first_shards = 0;
            txn__zone_of(zones[i].name, plans->zones[plans->zone_count++].name);
        }
    plans->is_first = !count || zone_of(plans, zones[0].name) == 0;
}

void txn__plans_ask_all(struct txn__plans *plans)
{
    struct base_arena arena = { 0 };
    struct ch_zone *zones;
    size_t count;
    if (!*plans->zones_file)
        return;
    enum base_code code =
        base_status_drop(ch_zones_read(plans->env, plans->zones_file, &arena, &zones, &count));
    if (code == BASE_NOT_FOUND && plans->zone_count == 1) /* until another zone comes */
        zones_learn(plans, NULL, 0);
    if (code == BASE_OK) {
        zones_learn(plans, zones, count);
        /* This zone too: when the zone that added shards is given up, only their members know. */
        ask_zones(plans, 0, plans->zone_count);
    }
    base_arena_free(&arena);
}

struct txn__census txn__plans_search(struct txn__plans *plans, struct base_arena *arena)
{
    struct txn__census census = { BASE_NEW_ARRAY(arena, struct txn__sighting, TXN_PLAN_SHARDS_MAX),
                                  .complete = true };
    struct survey survey = { plans, arena, &census };
    const char *job = base_arena_printf(arena, "/%s/%s", plans->zones[0].name, plans->job);
    struct ch_name_entry *tasks;
    size_t count;
    /* Tasks beyond the plan may still keep shards. */
    if (base_status_drop(ch_name_list(plans->naming, job, ch_in(plans->env, ASK_MS * CH_MS), arena,
                                      &tasks, &count)) != BASE_OK)
        count = 0;
    ch_gather_init(&survey.gather, "txn search");
    for (size_t i = 0; i < count; i++)
        ask(&survey, tasks[i].path, base_bytes_cstr(arena, tasks[i].value), true);
    for (size_t z = 1; z < plans->zone_count; z++)
        for (unsigned i = 0; i < plans->zones[z].servers || i < TXN_PLAN_MEMBERS; i++) {
            bool planned = i < plans->zones[z].servers;
            const char *task =
                base_arena_printf(arena, "/%s/%s/%u", plans->zones[z].name, plans->job,
                                  planned ? plans->zones[z].tasks[i] : i);
            ask(&survey, task, task, planned || i == 0);
        }
    ch_gather_wait(&survey.gather);
    return census;
}
