/* placed.c: see placed.h. */
#include "placed.h"

#include "chassis/rpc_client.h"
#include "memory/placement.h"
#include "test.h"

void plan_set(struct world *world, size_t zone, struct txn_plan plan)
{
    char path[64], text[40];
    snprintf(path, sizeof(path), TXN_PLAN_NAME, world->zones[zone].name);
    snprintf(text, sizeof(text), TXN_PLAN_FORMAT, plan.servers, plan.shards, plan.first_added);
    names_double_publish(world->zones[zone].names, path, text, true);
}

const Strata__Consensus__V1__GetGroupReply *placed_group(struct world *world, size_t server,
                                                         unsigned shard, struct base_arena *arena)
{
    const struct ch_method *methods = strata__consensus__v1__consensus__service.methods;
    struct ch_env *env = ch_sim_tester_env(world->sim);
    struct ch_client *client = ch_client_new(env, world->servers[server].address, NULL);
    struct ch_call_options options = { .deadline = ch_in(env, CH_S), .no_retry = true };
    Strata__Consensus__V1__GetGroupRequest request = STRATA__CONSENSUS__V1__GET_GROUP_REQUEST__INIT;
    void *reply;
    request.group = ch_data_str(base_arena_printf(arena, "shard-%u", shard));
    struct base_status status =
        ch_client_call(client, &methods[STRATA__CONSENSUS__V1__CONSENSUS__GET_GROUP], &request,
                       &options, arena, &reply);
    ch_client_free(client);
    return base_status_drop(status) == BASE_OK ? reply : NULL;
}

/* Describes the shard's fault on this server. NULL: it has none. */
static CH_WAITS const char *fault_of(struct world *world, size_t server, unsigned shard,
                                     const uint8_t *tasks, struct base_arena *arena)
{
    size_t task = server / world->zone_count, voters = 0, leaders = 0;
    if (!memchr(tasks, (int)task, TXN_PLAN_MEMBERS)) {
        struct base_buf id = { 0 };
        bool kept = ch_sim_disk_peek(world->servers[server].node,
                                     base_arena_printf(arena, "/data/shard-%u/ID", shard), &id);
        base_buf_free(&id);
        return kept && ch_sim_running(world->servers[server].node) ? "keeps its log" : NULL;
    }
    const Strata__Consensus__V1__GetGroupReply *group = placed_group(world, server, shard, arena);
    if (!group || group->removed || group->joint ||
        group->n_members != TXN_PLAN_MEMBERS * world->zone_count)
        return "is not in a group of the right size";
    for (size_t i = 0; i < group->n_members; i++) {
        voters += group->members[i]->member->voter;
        leaders += group->members[i]->leads;
    }
    if (voters < group->n_members || !leaders)
        return "sees a learner, or no leader";
    bool leads = base_bytes_eq_str(ch_bytes_of(group->leader), world->servers[server].target);
    return leads && task != tasks[0] ? "leads" : NULL;
}

void placed_wait(struct world *world, unsigned servers, unsigned shards)
{
    struct ch_env *env = ch_sim_tester_env(world->sim);
    ch_time until = ch_in(env, 120 * CH_S);
    struct base_arena arena = { 0 };
    struct txn__placement placement;
    const char *fault;
    txn__placement_make(servers, &placement);
    for (unsigned shard = 0; shard < shards; shard++, base_arena_free(&arena))
        for (size_t i = 0; i < world->server_count; i++)
            while ((fault = fault_of(world, i, shard, placement.tasks[shard], &arena))) {
                if (ch_now(env) >= until)
                    cr_assert_fail("shard %u: %s %s", shard, world->servers[i].target, fault);
                (void)!ch_sleep_until(env, ch_in(env, 500 * CH_MS));
                i = 0;
            }
}
