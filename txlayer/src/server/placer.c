/* placer.c: opens this server's members of the shards that the plan gives it, and removes those
 * that their groups have let go. A group's leader decides when a member goes (voters.c).
 *
 * README.md, invariants N1 to N4. */
#include <inttypes.h>
#include <limits.h>
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/scaling.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "server.h"
#include "strata/txlayer/v1/placement.strata.h"

enum {
    BUSY_MS = 200,  /* between two looks while members come or go */
    IDLE_MS = 5000, /* otherwise */
    NAMES_MS = 2000,
    REJOIN_MS = 5000, /* a zone that is given up has lost all members of a shard by then */
};

/* ---- the shards ---- */

struct txn__shard *txn__shard_at(const struct txn__server *server, uint32_t index)
{
    return index < server->shard_count ? server->shards[index] : NULL;
}

static void shard_init(struct txn__server *server, uint32_t index)
{
    struct txn__shard *shard = server->shards[index];
    *shard = (struct txn__shard){ .env = server->env,
                                  .server = server,
                                  .config = server->config,
                                  .tables = &server->tables,
                                  .metrics = &server->metrics,
                                  .peers = server->peers,
                                  .client = server->client,
                                  .holds = &server->holds,
                                  .pages = server->pages,
                                  .index = index };
    snprintf(shard->self, sizeof(shard->self), "%s", server->tasks.self);
    txn__zone_of(shard->self, shard->zone);
    ch_gate_init(&shard->keeper, server->env, "txn keeper");
}

static void shards_grow(struct txn__server *server, uint32_t count)
{
    for (; server->shard_count < count; server->shard_count++) {
        server->shards[server->shard_count] = BASE_NEW_ARRAY(&server->arena, struct txn__shard, 1);
        shard_init(server, server->shard_count);
    }
}

static bool is_wanted(const struct txn__shard *shard)
{
    return txn__plans_place(&shard->server->plans, shard->index, shard->self) != TXN__NO_PLACE;
}

bool txn__has_joined_all(const struct txn__server *server)
{
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct txn__shard *shard = server->shards[i];
        if (is_wanted(shard) && (!shard->log || !txn__has_joined(shard)))
            return false;
    }
    return true;
}

/* The leader that the member follows, or is. NULL: none. */
static const char *leader_of(const struct con_log_view *view)
{
    for (size_t i = 0; i < view->count && !view->removed; i++)
        if (view->members[i].leads)
            return view->members[i].member.address;
    return NULL;
}

/* ---- members come and go ---- */

static CH_WAITS struct base_status member_open(struct txn__shard *shard)
{
    struct txn__server *server = shard->server;
    const struct txn__plans *plans = &server->plans;
    bool found =
        server->tasks.found && !plans->own.plan.servers && shard->index < server->first_shards;
    struct con_log_options options = {
        .node = server->node,
        .journal = server->journal,
        .self = server->tasks.self,
        .peers = server->tasks.peers,
        .peer_count = plans->own.plan.servers ? 0 : server->tasks.peer_count, /* 0: see search */
        .found = found,
        .witness = server->config->witness,
        /* The leader shares out the votes (voters.c). */
        .learner =
            (*plans->zones_file || plans->own.plan.servers) && !found && !server->config->witness,
    };
    struct base_status status = txn__shard_open(shard, &options, server->data_dir);
    if (!base_failed(status)) {
        con_log_replaced(shard->log, txn__recovered_term(shard));
        status = txn__keeper_start(shard);
    }
    if (base_failed(status)) {
        txn__shard_close(shard);
        shard_init(server, shard->index);
    }
    return status;
}

/* Takes several calls while requests still use the member. */
static CH_WAITS struct base_status member_remove(struct txn__shard *shard)
{
    char dir[PATH_MAX];
    ch_gate_stop(&shard->keeper);
    if (shard->users)
        return BASE_STATUS_OK;
    txn__shard_close(shard);
    ch_info(shard->env, "this server no longer keeps %s", shard->name);
    snprintf(dir, sizeof(dir), "%s/%s", shard->server->data_dir, shard->name);
    shard_init(shard->server, shard->index);
    return con_store_local_remove(shard->env, dir);
}

struct reopening {
    struct txn__shard *shard;
    txn__change_fn *change CH_WAITS_SLOT;
    void *arg;
    struct base_status status;
};

static void run_reopening(void *arg)
{
    CH_FIBER_ENTRY();
    struct reopening *reopening = arg;
    struct txn__shard *shard = reopening->shard;
    struct txn__server *server = shard->server;
    ch_mutex_lock_always(&server->placing);
    ch_gate_stop(&shard->keeper);
    while (shard->users &&
           ch_sleep_until(shard->env, ch_in(shard->env, BUSY_MS * CH_MS)) != CH_CANCELLED)
        continue;
    if (shard->users) { /* the process is ending */
        reopening->status = base_status_make(BASE_UNAVAILABLE, "the server is stopping");
    } else {
        txn__shard_close(shard);
        shard_init(server, shard->index);
        reopening->status = reopening->change(reopening->arg);
        struct base_status status = member_open(shard);
        if (base_failed(status))
            ch_service_fail(shard->env, status);
        txn__fence_tend(shard);
    }
    ch_mutex_unlock(&server->placing);
}

struct base_status txn__member_reopen(struct txn__shard *shard, txn__change_fn *change, void *arg)
{
    struct reopening reopening = { shard, change, arg };
    struct ch_gate gate;
    ch_gate_init(&gate, shard->env, "txn reopening");
    BASE_TRY(ch_gate_spawn(&gate, "txn reopening", run_reopening, &reopening));
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
    return reopening.status;
}

/* Founds an added shard, if this member is the first to put its id into the names (N3). */
static CH_WAITS struct base_status claim(struct txn__shard *shard, uint64_t member,
                                         struct base_arena *arena)
{
    const struct txn__plans *plans = &shard->server->plans;
    if (shard->index < plans->own.plan.first_added || shard->index >= plans->own.plan.shards ||
        shard->index < shard->server->first_shards || shard->config->witness)
        return BASE_STATUS_OK;
    const char *path = base_arena_printf(arena, "/%s/groups/%s", shard->zone, shard->name);
    struct base_bytes id = base_bytes_str(base_arena_printf(arena, "%016" PRIx64, member));
    ch_time deadline = ch_in(shard->env, NAMES_MS * CH_MS);
    struct ch_name_entry first;
    base_status_drop(ch_name_set(plans->naming, path, id, 0, false, deadline, NULL));
    BASE_TRY(ch_name_get(plans->naming, path, deadline, arena, &first));
    if (base_bytes_eq(first.value, id))
        con_log_found(shard->log);
    return BASE_STATUS_OK;
}

/* Finds the groups of the members that follow no leader. They may have moved to any server. */
static CH_WAITS void search(struct txn__server *server)
{
    struct base_arena arena = { 0 };
    ch_time begun = ch_now(server->env);
    const struct txn__sighting *seen = txn__plans_search(&server->plans, &arena).seen;
    bool names_answer = true;
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct txn__shard *shard = server->shards[i];
        struct con_log_view view;
        if (!shard->log)
            continue;
        con_log_look(shard->log, &view);
        if (view.replaced) /* its log stays until an administrator has it set aside */
            continue;
        if (view.removed) /* N4 */
            shard->obsolete |= seen[i].in_zone && shard->rejoin_at && begun >= shard->rejoin_at;
        else if (seen[i].leader && !view.last && !is_wanted(shard))
            shard->obsolete = true;
        else if (seen[i].leader)
            con_log_introduce(shard->log, seen[i].leader);
        else if (!view.last && names_answer)
            names_answer = base_status_drop(claim(shard, view.id, &arena)) == BASE_OK;
    }
    base_arena_free(&arena);
}

struct look {
    bool leaving, lost; /* some member is to go; some member follows no leader */
};

static CH_WAITS struct base_status tend(struct txn__shard *shard, struct look *look)
{
    struct con_log_view view;
    if (!shard->log && !is_wanted(shard))
        return BASE_STATUS_OK;
    if (!shard->log)
        BASE_TRY(member_open(shard));
    con_log_look(shard->log, &view);
    if (view.replaced)
        return BASE_STATUS_OK;
    if (view.removed && !shard->rejoin_at)
        shard->rejoin_at = ch_in(shard->env, REJOIN_MS * CH_MS);
    shard->obsolete |= view.removed && !is_wanted(shard);
    look->leaving |= shard->obsolete || !is_wanted(shard);
    look->lost |= !shard->obsolete && !leader_of(&view);
    return shard->obsolete ? member_remove(shard) : BASE_STATUS_OK;
}

static CH_WAITS struct look tend_all(struct txn__server *server)
{
    static const char what[] = "moving shard replicas";
    struct look look = { 0 };
    bool failed = false;
    shards_grow(server, server->plans.shards);
    if (!txn__plans_exist(&server->plans) && server->shard_count == server->first_shards)
        return look; /* all members were opened at the start, and find each other */
    for (uint32_t i = 0; i < server->shard_count && !ch_cancelled(); i++) {
        struct base_status status = tend(server->shards[i], &look);
        if (base_failed(status))
            ch_trouble_because(server->env, what, status.reason, "%s", base_status_text(&status));
        failed |= base_status_drop(status) != BASE_OK;
    }
    if (!failed)
        ch_trouble_over(server->env, what);
    return look;
}

static Strata__Txlayer__V1__ListShardsReply *shards_tell(const struct txn__server *server,
                                                         struct base_arena *arena);

static void load_note(struct txn__server *server)
{
    struct base_arena arena = { 0 };
    if (server->plans.scaling == TXN__SCALING_ACTIVE)
        txn__plans_note_load(&server->plans, shards_tell(server, &arena));
    base_arena_free(&arena);
}

static void run_placer(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__server *server = arg;
    struct ch_env *env = server->env;
    ch_time ask_at = 0, search_at = 0, pause = 0;
    uint64_t seen = server->plans.changes;
    for (enum ch_outcome news = CH_OK; !ch_cancelled();) {
        if (ch_now(env) >= ask_at) {
            ask_at = ch_in(env, IDLE_MS * CH_MS);
            txn__plans_ask_all(&server->plans);
            load_note(server);
            txn__budgets_share(server);
        }
        ch_mutex_lock_always(&server->placing);
        for (uint32_t i = 0; i < server->shard_count; i++)
            txn__fence_tend(server->shards[i]);
        struct look look = tend_all(server);
        if (news == CH_OK || !look.lost)
            search_at = pause = 0;
        if (look.lost && ch_now(env) >= search_at) {
            search(server);
            pause += pause < IDLE_MS * CH_MS ? BUSY_MS * CH_MS : 0;
            search_at = ch_in(env, pause);
        }
        ch_mutex_unlock(&server->placing);
        news = txn__plans_wait(&server->plans, &seen,
                               look.lost || look.leaving ? ch_in(env, BUSY_MS * CH_MS) : ask_at);
    }
}

/* ---- the service strata.txlayer.v1.Placement ---- */

static void zones_tell(const struct txn__shard *shard, struct base_arena *arena,
                       Strata__Txlayer__V1__KeptShard *kept)
{
    kept->index = shard->whole;
    kept->copied_rows = shard->copied_rows;
    kept->copied_bytes = shard->copied_bytes;
    kept->n_zones = shard->logged.count;
    kept->zones = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__KeptShard__Zone *, kept->n_zones);
    for (size_t i = 0; i < kept->n_zones; i++) {
        kept->zones[i] = CH_MESSAGE(arena, Strata__Txlayer__V1__KeptShard__Zone,
                                    strata__txlayer__v1__kept_shard__zone);
        kept->zones[i]->name = ch_data_str(base_arena_strdup(arena, shard->logged.at[i].name));
        kept->zones[i]->complete = shard->logged.at[i].complete;
    }
}

/* Whether the group is changing, or has a member in this zone that the plan does not name. */
static bool is_moving(const struct txn__shard *shard, const struct con_log_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const char *target = view->members[i].member.address;
        char zone[TXN__ZONE_NAME_MAX];
        txn__zone_of(target, zone);
        if (strcmp(zone, shard->zone) == 0 &&
            txn__plans_place(&shard->server->plans, shard->index, target) == TXN__NO_PLACE)
            return true;
    }
    return view->joint;
}

/* A recovered plan may lack an added shard, which then only the databases' maps name. */
static uint32_t shards_named(const struct txn__server *server)
{
    uint32_t count = server->shard_count;
    for (uint32_t i = 0; i < server->shard_count; i++)
        for (const struct txn__mapped *at = server->shards[i]->agreed.mapped; at; at = at->hh.next)
            for (size_t k = 0; k < at->database->map->n_owners; k++)
                count = MAX(count, at->database->map->owners[k]->shard + 1);
    return count;
}

static Strata__Txlayer__V1__ListShardsReply *shards_tell(const struct txn__server *server,
                                                         struct base_arena *arena)
{
    Strata__Txlayer__V1__ListShardsReply *answer = CH_MESSAGE(
        arena, Strata__Txlayer__V1__ListShardsReply, strata__txlayer__v1__list_shards_reply);
    struct ch_thread_load load = ch_thread_load(server->env);
    answer->busy = load.busy;
    answer->starved = load.starved;
    answer->level = ch_cell_level(server->env);
    answer->can_choose = txn__plans_can_choose(&server->plans);
    const char *address = ch_server_address(server->rpc);
    answer->address = ch_data_of(base_bytes(address, strcspn(address, ",")));
    answer->tasks = ch_data_of(
        base_bytes_dup(arena, base_bytes(server->plans.own.tasks, server->plans.own.plan.servers)));
    answer->shards = shards_named(server);
    answer->servers = server->plans.own.plan.servers;
    answer->settled = answer->joined = txn__has_joined_all(server);
    answer->first_shards = server->first_shards;
    answer->kept = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__KeptShard *, server->shard_count);
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct con_log_view view;
        if (!server->shards[i]->log)
            continue;
        Strata__Txlayer__V1__KeptShard *kept =
            CH_MESSAGE(arena, Strata__Txlayer__V1__KeptShard, strata__txlayer__v1__kept_shard);
        con_log_look(server->shards[i]->log, &view);
        kept->reads = server->shards[i]->reads_a_second;
        kept->shard = i;
        const struct txn__lead *lead = server->shards[i]->lead;
        kept->commits = lead ? lead->period.commits : 0;
        kept->wants_shard = lead && lead->period.wants_shard;
        zones_tell(server->shards[i], arena, kept);
        if (leader_of(&view))
            kept->leader = ch_data_str(base_arena_strdup(arena, leader_of(&view)));
        answer->settled &= is_wanted(server->shards[i]) && kept->leader.len;
        answer->settled &= !is_moving(server->shards[i], &view);
        answer->kept[answer->n_kept++] = kept;
    }
    return answer;
}

static CH_WAITS struct base_status list_shards(void *self, struct ch_call *call,
                                               const void *request, void **reply)
{
    *reply = shards_tell(self, ch_call_arena(call));
    return BASE_STATUS_OK;
}

/* ---- start and stop ---- */

/* Opens the members that have a log here, wanted or not (N1). */
static CH_WAITS struct base_status open_kept(struct txn__server *server)
{
    char **names;
    size_t count;
    BASE_TRY(ch_dir_list(server->env, server->data_dir, &server->arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *dir = base_arena_printf(&server->arena, "%s/%s", server->data_dir, names[i]);
        unsigned index;
        char more;
        if (sscanf(names[i], "shard-%u%c", &index, &more) != 1 || index >= TXN_PLAN_SHARDS_MAX ||
            !con_store_local_exists(server->env, dir))
            continue;
        shards_grow(server, index + 1);
        if (!server->shards[index]->log)
            BASE_TRY(member_open(server->shards[index]));
    }
    return BASE_STATUS_OK;
}

struct base_status txn__placer_start(struct txn__server *server)
{
    const struct ch_service *service = &strata__txlayer__v1__placement__service;
    shards_grow(server, server->first_shards);
    shards_grow(server, server->plans.shards);
    BASE_TRY(open_kept(server));
    for (uint32_t i = 0; i < server->shard_count; i++)
        if (!server->shards[i]->log && is_wanted(server->shards[i]))
            BASE_TRY(member_open(server->shards[i]));
    server->tasks.found = false; /* a member that is opened later joins */
    ch_server_add_service(server->rpc, service);
    ch_server_handle(server->rpc, &service->methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS],
                     list_shards, server);
    BASE_TRY(ch_gate_spawn(&server->gate, "txn planner", txn__planner_fiber, server));
    return ch_gate_spawn(&server->gate, "txn placer", run_placer, server);
}

void txn__shards_close(struct txn__server *server)
{
    for (uint32_t i = 0; i < server->shard_count; i++)
        ch_gate_cancel(&server->shards[i]->keeper);
    for (uint32_t i = 0; i < server->shard_count; i++)
        ch_gate_stop(&server->shards[i]->keeper);
    for (uint32_t i = 0; i < server->shard_count; i++)
        txn__shard_close(server->shards[i]);
}
