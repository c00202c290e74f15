/* test_planner_sim.c: real txservers and a real clustermaster in each zone follow machines that
 * join, are drained and are forgotten. README.md, N5 and N6. */
#include "chassis/scaling.h"
#include "fleet.h"
#include "seeds.h"
#include "strata/txlayer/v1/placement.strata.h"

enum { MACHINES = 7, SHARDS = 4 };

static bool crashes;

/* Soon after each step, the clustermaster or a txserver loses its power. */
static void run_crashes(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_name_watch *watch = ch_name_watch(zones[0].naming, NAME(CH_CHOSEN_NAME, 0));
    for (uint64_t generation = 0, seen = 0; crashes;) {
        if (ch_name_watch_wait(watch, &generation, ch_in(env, CH_S)) != CH_OK || !crashes)
            continue;
        size_t count;
        const struct ch_name_entry *choice = ch_name_watch_entries(watch, &count);
        if (!count || choice->version == seen) /* A restarted clustermaster tells it again. */
            continue;
        seen = choice->version;
        rest((ch_time)ch_random_below(env, 2 * CH_S));
        struct ch_sim_node *node = world->servers[ch_random_below(env, MACHINES)].node;
        if (ch_sim_running(node)) {
            ch_sim_crash(node);
        } else {
            ch_sim_crash(world->zones[0].node);
            ch_sim_start(world->zones[0].node, ch_service_main, &zones[0].masters[0].args);
        }
    }
    ch_name_watch_free(watch);
}

/* The linker puts these two around the real functions, so that this server asks for a shard. */
static const char *saturated;
__typeof__(txn__plans_note_load) __real_txn__plans_note_load, __wrap_txn__plans_note_load;
__typeof__(txn__plans_search) __real_txn__plans_search, __wrap_txn__plans_search;

void __wrap_txn__plans_note_load(struct txn__plans *plans,
                                 const Strata__Txlayer__V1__ListShardsReply *told)
{
    if (saturated && told->n_kept)
        told->kept[0]->wants_shard = true;
    __real_txn__plans_note_load(plans, told);
}

CH_WAITS struct txn__census __wrap_txn__plans_search(struct txn__plans *plans,
                                                     struct base_arena *in)
{
    struct txn__census census = __real_txn__plans_search(plans, in);
    for (size_t i = 0; saturated && i < census.count; i++)
        if (strcmp(census.answers[i].target, saturated) == 0) {
            census.answers[i].told->kept[0]->wants_shard = true;
            census.answers[i].told->kept[0]->commits = 1000;
        }
    return census;
}

static CH_WAITS void load_begin(size_t zone)
{
    SET(zone, CH_SCALING_SWITCH_NAME, "on");
    zones[zone].loaded = true;
}

/* Returns the task's machine. */
static CH_WAITS int drain(size_t task, unsigned servers_left)
{
    mode_set(zones[0].tasks[task].machine, CLU_MACHINE(DRAINING));
    AWAIT(!zones[0].tasks[task].incarnation && has_settled(servers_left), WAIT_S);
    return zones[0].tasks[task].machine;
}

static CH_WAITS void lead_move(unsigned shard, const char *target)
{
    const struct ch_method *methods = strata__consensus__v1__consensus__service.methods;
    Strata__Consensus__V1__TransferLeadershipRequest request =
        STRATA__CONSENSUS__V1__TRANSFER_LEADERSHIP_REQUEST__INIT;
    size_t leader = world_leader(world, shard);
    const Strata__Consensus__V1__GetGroupReply *group = placed_group(world, leader, shard, &arena);
    struct ch_client *client = ch_client_new(env, world->servers[leader].address, NULL);
    struct ch_call_options options = { .deadline = ch_in(env, 10 * CH_S) };
    void *reply;
    request.group = ch_data_str(base_arena_printf(&arena, "shard-%u", shard));
    for (size_t i = 0; i < group->n_members; i++)
        if (clu_str_same(target, group->members[i]->member->target))
            request.id = group->members[i]->member->id;
    OK(ch_client_call(client, &methods[STRATA__CONSENSUS__V1__CONSENSUS__TRANSFER_LEADERSHIP],
                      &request, &options, &arena, &reply));
    ch_client_free(client);
}

/* ---- the stories ---- */

static CH_WAITS void grow_and_shrink(void)
{
    nothing_changes();
    load_begin(0);
    AWAIT(has_settled(6), crashes ? WAIT_S : 100);
    nothing_changes();
    mode_set(drain(0, 5), CLU_MACHINE(OPEN));
    AWAIT(has_settled(6), WAIT_S);
    SET(0, TXN_PLAN_NAME, "0 0 0 5 0");
    AWAIT(has_settled(5), WAIT_S);
    drain(1, 5);
    cr_assert(crashes || longest_commit < 700 * CH_MS, "%d ms", (int)(longest_commit / CH_MS));

    machine_switch(0, zones[0].tasks[2].machine, false);
    nothing_changes();
    machine_forget(0, zones[0].tasks[2].machine);
    AWAIT(has_settled(4), WAIT_S);
}

static CH_WAITS void stay_at_three(void)
{
    load_begin(0);
    rest(60 * CH_S);
    cr_assert_eq(choice_get().version, 0);
    drain(1, 3);
}

static CH_WAITS void drain_the_unhealthy(void)
{
    zones[0].tasks[1].broken = true;
    ch_sim_crash(world->servers[1].node);
    nothing_changes();
    drain(1, 3);
    zones[0].tasks[1].broken = false;
    zones[0].tasks[0].unhealthy = true;
    drain(0, 3);
}

enum { SURVIVOR = 4 }; /* a task */

/* Five of six machines are lost. `stale`: the surviving log lacks every choice. */
static CH_WAITS void recover(bool stale)
{
    SET(0, TXN_PLAN_NAME, "0 0 0 6 0");
    AWAIT(has_settled(6), WAIT_S);
    for (int machine = 0; machine < MACHINES; machine++)
        machine_switch(0, machine, false);
    rest(3 * CH_S);
    if (stale) {
        SET(0, CH_CHOSEN_NAME, "+++");
        OK(ch_name_delete(zones[0].naming, NAME(CH_CHOSEN_NAME, 0), CH_NAME_ANY,
                          ch_in(env, 30 * CH_S)));
    }
    /* A log without the choices would lack the placement too. */
    cluster_recover((int[]){ SURVIVOR }, 1, stale ? UINT32_MAX : zones[0].tasks[SURVIVOR].placed);
    rest(10 * CH_S);
    struct txn__choice choice = choice_get();
    cr_assert(choice.plan.servers == 3 && memchr(choice.tasks, SURVIVOR, 3));
    for (unsigned machine = 0, count = 1; machine < MACHINES - 1; machine++) {
        count += !zones[0].on[machine];
        machine_switch(0, (int)machine, true);
        AWAIT(count < 3 || has_settled(count), WAIT_S);
    }
}

static CH_WAITS void recover_with_the_choice(void)
{
    recover(false);
}

static CH_WAITS void recover_without_the_choice(void)
{
    recover(true);
}

static CH_WAITS void lead_in_the_other_zone(void)
{
    load_begin(0);
    AWAIT(has_settled(6), WAIT_S);
    /* The other zone takes over the shards, so its leaders must follow the first zone's plan. */
    for (unsigned shard = 0; shard < SHARDS; shard++)
        lead_move(shard, world->servers[1].target);
    drain(0, 5);
    SET(0, CH_SCALING_SWITCH_NAME, "off");
    load_begin(1);
    saturated = world->servers[5].target;
    rest(55 * CH_S);
    cr_assert_eq(world_leader(world, SHARDS), SIZE_MAX, "only the first zone adds shards");
    load_begin(0);
    AWAIT(choice_get().plan.shards == SHARDS + 1 && has_settled(5), WAIT_S);
}

static CH_WAITS void add_shards(void)
{
    SET(0, TXN_PLAN_NAME, "0 0 0 0 5");
    load_begin(0);
    AWAIT(has_settled(6), WAIT_S);
    saturated = world->servers[0].target;
    AWAIT(choice_get().plan.shards == 5 && has_settled(6), WAIT_S);
    nothing_changes();
    nothing_changes();
    SET(0, TXN_PLAN_NAME, "0 0 0 0 0");
    AWAIT(choice_get().plan.shards == 6 && has_settled(6), WAIT_S);
}

/* An idle cluster gains nothing from further txservers, but would depend on their hosts. */
static CH_WAITS void grow_only_under_load(void)
{
    SET(0, CH_SCALING_SWITCH_NAME, "on");
    rest(120 * CH_S);
    for (int spike = 0; spike < 5; spike++, rest(15 * CH_S)) {
        zones[0].loaded = true;
        rest(15 * CH_S);
        zones[0].loaded = false;
    }
    cr_assert(has_settled(3) && !choice_get().version);
    zones[0].loaded = true;
    AWAIT(has_settled(8), WAIT_S);
    bool leads[TASKS_MAX] = { false };
    for (unsigned shard = 0; shard < 8; shard++) {
        cr_assert(!leads[world_leader(world, shard)]);
        leads[world_leader(world, shard)] = true;
    }
}

static struct story told;

static CH_WAITS void tell(void)
{
    struct ch_gate gate;
    ch_gate_init(&gate, env, "crashes");
    OK(ch_gate_spawn(&gate, "crashes", run_crashes, NULL));
    machines_on(0);
    told.tell();
    crashes = false;
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
}

static void run(uint64_t first_seed, bool with_crashes, struct story story)
{
    told = story;
    story.tell = tell;
    FOR_SEEDS (seed, first_seed, 1) {
        crashes = with_crashes;
        saturated = NULL;
        fleet_run(seed, &story);
    }
}

Test(planner_sim, eight_shards_get_eight_leaders_but_only_under_load)
{
    run(800, false, (struct story){ grow_only_under_load, 1, .machines = 8, .shards = 8 });
}

Test(planner_sim, txservers_follow_the_machines_and_no_commit_waits_a_second)
{
    run(1, false, (struct story){ grow_and_shrink, 1, .commits = true });
}

Test(planner_sim, each_step_survives_a_crash)
{
    run(100, true, (struct story){ grow_and_shrink, 1, .commits = true });
}

Test(planner_sim, shards_are_added_up_to_the_limit)
{
    run(400, true, (struct story){ add_shards, 1 });
}

Test(planner_sim, one_host_keeps_three_txservers)
{
    run(200, false, (struct story){ stay_at_three, 1, .one_host = true });
}

Test(planner_sim, an_unhealthy_txserver_is_drained)
{
    run(500, false, (struct story){ drain_the_unhealthy, 1, .commits = true });
}

Test(planner_sim, one_survivor_takes_all_shards_and_the_plan_grows_again)
{
    run(600, false, (struct story){ recover_with_the_choice, 1 });
}

Test(planner_sim, a_recovery_keeps_a_txserver_that_the_log_lacks)
{
    run(700, false, (struct story){ recover_without_the_choice, 1 });
}

Test(planner_sim, other_zones_follow_the_plan_and_add_no_shards)
{
    run(300, false, (struct story){ lead_in_the_other_zone, 2 });
}
