/* test_planner_sim.c: real txservers and a real clustermaster in each zone follow machines that
 * join, are drained and are lost. The test plays the agents. README.md, N5 and N6. */
#include "chassis/leader.h"
#include "chassis/scaling.h"
#include "chassis/version.h"
#include "clustermgr/recover.h"
#include "master/master.h"
#include "ok.h"
#include "placed.h"
#include "seeds.h"
#include "server/plans.h"
#include "strata/txlayer/v1/placement.strata.h"
#include "txlayer/recovery.h"

enum { MACHINES = 7, SHARDS = 4, WAIT_S = 300 };

static struct zone {
    struct ch_service_args args;
    struct ch_leader *leader;
    struct ch_naming *naming;
    bool on[MACHINES];
    struct {
        uint64_t incarnation; /* 0: it does not run */
        int machine;
        bool broken, unhealthy; /* it does not start; it runs, but fails its health checks */
        bool keeps_data;        /* in its next placement */
    } tasks[MACHINES];
} zones[WORLD_ZONES_MAX];

static struct world *world;
static struct ch_env *env;
static struct base_arena arena;
static const char *network; /* of the machines' addresses */
static bool crashes, is_over;
static ch_time longest_commit;

static CH_WAITS void rest(ch_time time)
{
    (void)!ch_sleep_until(env, ch_in(env, time));
}

static CH_WAITS void *call(size_t zone, const struct ch_method *method, const void *request)
{
    struct ch_leader_options options = { .deadline = ch_in(env, 30 * CH_S) };
    void *reply = NULL;
    OK(ch_leader_call(zones[zone].leader, method, request, &options, &arena, &reply));
    return reply;
}

#define NAME(format, zone) base_arena_printf(&arena, format, world->zones[zone].name)
#define SET(zone, format, text)                                                               \
    OK(ch_name_set(zones[zone].naming, NAME(format, zone), base_bytes_str(text), CH_NAME_ANY, \
                   false, ch_in(env, 30 * CH_S), NULL))

static ProtobufCBinaryData machine_name(int machine)
{
    return ch_data_str(base_arena_printf(&arena, "m%d", machine));
}

/* ---- the agents ---- */

/* A task may be stopped only when no leader counts on it. */
static CH_WAITS void unneeded_check(const struct world_server *server)
{
    for (unsigned shard = 0; shard < SHARDS; shard++) {
        size_t leader = world_leader(world, shard), voters = 0;
        const Strata__Consensus__V1__GetGroupReply *group =
            leader == SIZE_MAX ? NULL : placed_group(world, leader, shard, &arena);
        for (size_t i = 0; group && i < group->n_members; i++) {
            cr_assert(!clu_str_same(server->target, group->members[i]->member->target));
            voters += group->members[i]->member->voter;
        }
        cr_assert(!group || voters >= TXN_PLAN_MEMBERS * world->zone_count);
    }
}

/* `task` is NULL if no machine that is on has this index. A placement gets an empty directory. */
static CH_WAITS void task_follow(size_t z, size_t index, CLU_PB(Task) * task)
{
    struct zone *zone = &zones[z];
    struct world_server *server = &world->servers[index * world->zone_count + z];
    uint64_t incarnation = task ? task->incarnation : 0;
    if (zone->tasks[index].incarnation != incarnation && ch_sim_running(server->node)) {
        if (zone->on[zone->tasks[index].machine])
            unneeded_check(server);
        if (ch_sim_running(server->node))
            ch_sim_crash(server->node);
    }
    zone->tasks[index].incarnation = incarnation;
    if (!task)
        return;
    zone->tasks[index].machine = task->machine.data[1] - '0';
    task->state = CLU_TASK(RUNNING);
    task->endpoint = ch_data_str(server->address);
    task->healthy = ch_sim_running(server->node) && !zone->tasks[index].unhealthy;
    if (ch_sim_running(server->node) || zone->tasks[index].broken)
        return;
    for (int i = 1; i < server->argc && !zone->tasks[index].keeps_data; i++)
        if (strcmp(server->argv[i - 1], "--data-dir") == 0)
            server->argv[i] = base_arena_printf(&arena, "/data%u", (unsigned)incarnation);
    world_start(world, (size_t)(server - world->servers));
}

static void run_agents(void *arg)
{
    CH_FIBER_ENTRY();
    struct zone *zone = arg;
    size_t z = (size_t)(zone - zones);
    for (; !is_over; rest(CH_S)) {
        CLU_PB(ListTasksReply) *list = call(z, CLU_METHOD(cell, CELL__LIST_TASKS),
                                            CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
        CLU_PB(Task) * tasks[MACHINES] = { 0 };
        for (size_t i = 0; i < list->n_tasks; i++)
            if (list->tasks[i]->machine.len && zone->on[list->tasks[i]->machine.data[1] - '0'])
                tasks[list->tasks[i]->index] = list->tasks[i];
        for (size_t i = 0; i < MACHINES; i++)
            task_follow(z, i, tasks[i]);
        for (int i = 0; i < MACHINES; i++) {
            CLU_PB(ReportRequest) *report = CLU_NEW(&arena, ReportRequest, report_request);
            report->level = ch_program_level();
            report->machine = CLU_NEW(&arena, Machine, machine);
            report->machine->name = machine_name(i);
            report->machine->address = ch_data_str(base_arena_printf(&arena, "%s.%d", network, i));
            report->machine->capacity = CLU_NEW(&arena, Resources, resources);
            report->machine->capacity->cpu_millis = i == MACHINES - 1 ? 100 : 1000; /* no room */
            report->tasks = list->tasks; /* those of other machines are ignored */
            report->n_tasks = list->n_tasks;
            if (zone->on[i])
                call(z, CLU_METHOD(cell, CELL__REPORT), report);
        }
    }
}

/* ---- crashes and load ---- */

/* Soon after each step, the clustermaster or a txserver loses its power. */
static void run_crashes(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_name_watch *watch = ch_name_watch(zones[0].naming, NAME(CH_CHOSEN_NAME, 0));
    for (uint64_t generation = 0; !is_over;) {
        if (ch_name_watch_wait(watch, &generation, ch_in(env, CH_S)) != CH_OK || !crashes)
            continue;
        rest((ch_time)ch_random_below(env, 2 * CH_S));
        struct ch_sim_node *node = world->servers[ch_random_below(env, world->server_count)].node;
        if (ch_sim_running(node)) {
            ch_sim_crash(node);
        } else {
            ch_sim_crash(world->zones[0].node);
            ch_sim_start(world->zones[0].node, ch_service_main, &zones[0].args);
        }
    }
    ch_name_watch_free(watch);
}

static void run_commits(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_client *client = world_client(world, zones[0].naming, 0);
    for (uint64_t id = 1; !is_over; id++, rest(300 * CH_MS)) {
        ch_time begun = ch_now(env);
        struct txn_write write = { .key = { base_bytes_str("g"), base_bytes_str("k") } };
        uint64_t ids[2] = { ch_random(env), id }, timestamp;
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(ids, sizeof(ids)) };
        OK(txn_commit(client, arg, &commit, ch_in(env, 60 * CH_S), &timestamp));
        if (ch_now(env) - begun > longest_commit)
            longest_commit = ch_now(env) - begun;
    }
    txn_client_free(client);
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

/* ---- what the first zone has ---- */

static CH_WAITS struct txn__choice choice_get(void)
{
    struct ch_name_entry name = { 0 };
    struct txn__choice choice;
    OK(base_status_unless(
        ch_name_get(zones[0].naming, NAME(CH_CHOSEN_NAME, 0), ch_in(env, 30 * CH_S), &arena, &name),
        BASE_NOT_FOUND));
    cr_assert(txn__choice_parse(&(struct txn_plan){ TXN_PLAN_MEMBERS },
                                base_bytes_cstr(&arena, name.value), name.version, &choice));
    return choice;
}

static CH_WAITS bool has_settled(unsigned servers)
{
    struct txn__choice choice = choice_get();
    struct txn__placement placement;
    CLU_PB(ListTasksReply) *list = call(0, CLU_METHOD(cell, CELL__LIST_TASKS),
                                        CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
    if (choice.plan.servers != servers || list->n_tasks != servers)
        return false;
    txn__placement_make(servers, &placement);
    for (unsigned shard = 0; shard < SHARDS || shard < choice.plan.shards; shard++) {
        size_t leader = world_leader(world, shard), voters = 0;
        if (leader == SIZE_MAX ||
            (world->servers[leader].zone == 0 &&
             leader / world->zone_count != choice.tasks[placement.tasks[shard][0]]))
            return false;
        const Strata__Consensus__V1__GetGroupReply *group =
            placed_group(world, leader, shard, &arena);
        for (size_t i = 0; group && i < group->n_members; i++)
            voters += group->members[i]->member->voter && group->members[i]->heard_ms < 2000;
        if (voters != TXN_PLAN_MEMBERS * world->zone_count || voters != group->n_members)
            return false;
    }
    return true;
}

#define AWAIT(condition, seconds)                                              \
    for (ch_time until = ch_in(env, (seconds)*CH_S); !(condition); rest(CH_S)) \
    cr_assert(ch_now(env) < until, "in vain: " #condition)

static CH_WAITS void nothing_changes(void)
{
    uint64_t version = choice_get().version;
    rest(15 * CH_S);
    cr_assert_eq(choice_get().version, version);
}

static CH_WAITS void mode_set(int machine, CLU_PB(MachineMode) mode)
{
    CLU_PB(SetMachineRequest) *request = CLU_NEW(&arena, SetMachineRequest, set_machine_request);
    request->name = machine_name(machine);
    request->mode = mode;
    call(0, CLU_METHOD(cell, CELL__SET_MACHINE), request);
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
    CLU_PB(ForgetMachineRequest) *forget =
        CLU_NEW(&arena, ForgetMachineRequest, forget_machine_request);
    nothing_changes();
    SET(0, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    AWAIT(has_settled(6), crashes ? WAIT_S : 60);
    nothing_changes();
    mode_set(drain(0, 5), CLU_MACHINE(OPEN));
    AWAIT(has_settled(6), WAIT_S);
    SET(0, TXN_PLAN_NAME, "0 0 0 5 0");
    AWAIT(has_settled(5), WAIT_S);
    drain(1, 5);
    cr_assert(crashes || longest_commit < 700 * CH_MS, "%d ms", (int)(longest_commit / CH_MS));

    SET(0, CH_SCALING_STATE_NAME, "a machine is down");
    zones[0].on[zones[0].tasks[2].machine] = false;
    nothing_changes();
    forget->name = machine_name(zones[0].tasks[2].machine);
    call(0, CLU_METHOD(cell, CELL__FORGET_MACHINE), forget);
    AWAIT(has_settled(4), WAIT_S);
}

static CH_WAITS void stay_at_three(void)
{
    SET(0, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    nothing_changes();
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

static int recovery_main(struct ch_env *own, void *arg)
{
    CH_FIBER_ENTRY();
    const char *machine = clu_str(&arena, machine_name(zones[0].tasks[SURVIVOR].machine));
    CLU_PB(AgentState) *agent = CLU_NEW(&arena, AgentState, agent_state);
    CLU_PB(AgentTask) *task = CLU_NEW(&arena, AgentTask, agent_task);
    struct clu_recover_options options = {
        "/data", world->zones[0].address, world->zones[0].name, &machine, 1, "/data"
    };
    task->assignment = CLU_NEW(&arena, Assignment, assignment);
    task->assignment->index = SURVIVOR;
    task->assignment->spec = CLU_NEW(&arena, JobSpec, job_spec);
    task->assignment->spec->name = ch_data_str(CH_CHOSEN_JOB);
    task->assignment->spec->pinned = true;
    agent->tasks = &task;
    agent->n_tasks = 1;
    OK(ch_file_write_all(own, "/data/agent-state", ch_proto_bytes(&arena, &agent->base)));
    OK(clu_master_recover(own, &options));
    return 0;
}

static CH_WAITS bool shard_recover(unsigned shard)
{
    struct txn_recovery_server server = { .target = world->servers[SURVIVOR].target,
                                          .address = world->servers[SURVIVOR].address,
                                          .runs = true };
    struct txn_recovery recovery = { env, &arena, shard, &server, 1 };
    return base_status_drop(txn_recovery_plan(&recovery)) == BASE_OK &&
           base_status_drop(txn_recovery_run(&recovery)) == BASE_OK;
}

/* Five of six machines are lost. `stale`: the surviving log lacks every choice. */
static CH_WAITS void recover(bool stale)
{
    SET(0, TXN_PLAN_NAME, "0 0 0 6 0");
    AWAIT(has_settled(6), WAIT_S);
    memset(zones[0].on, false, sizeof(zones[0].on));
    rest(3 * CH_S);
    if (stale) {
        SET(0, CH_CHOSEN_NAME, "+++");
        OK(ch_name_delete(zones[0].naming, NAME(CH_CHOSEN_NAME, 0), CH_NAME_ANY,
                          ch_in(env, 30 * CH_S)));
    }
    ch_sim_crash(world->zones[0].node);
    ch_sim_start(world->zones[0].node, recovery_main, NULL);
    AWAIT(!ch_sim_running(world->zones[0].node), WAIT_S);
    ch_sim_start(world->zones[0].node, ch_service_main, &zones[0].args);
    zones[0].on[zones[0].tasks[SURVIVOR].machine] = zones[0].tasks[SURVIVOR].keeps_data = true;
    AWAIT(zones[0].tasks[SURVIVOR].incarnation, 30);
    for (unsigned shard = 0; shard < SHARDS; shard++)
        AWAIT(shard_recover(shard), 30);
    rest(10 * CH_S);
    struct txn__choice choice = choice_get();
    cr_assert(choice.plan.servers == 3 && memchr(choice.tasks, SURVIVOR, 3));
    for (unsigned machine = 0, count = 1; machine < MACHINES - 1; machine++) {
        count += !zones[0].on[machine];
        zones[0].on[machine] = true;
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

static CH_WAITS void wait_for_the_other_zone(void)
{
    SET(0, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    nothing_changes();
    SET(1, CH_LEVEL_NAME, "6");
    AWAIT(has_settled(6), WAIT_S);
    /* The other zone takes over the shards, so its leaders must follow the first zone's plan. */
    for (unsigned shard = 0; shard < SHARDS; shard++)
        lead_move(shard, world->servers[1].target);
    drain(0, 5);
    SET(0, CH_SCALING_STATE_NAME, "off");
    SET(1, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    saturated = world->servers[5].target;
    rest(40 * CH_S);
    cr_assert_eq(world_leader(world, SHARDS), SIZE_MAX, "only the first zone adds shards");
    SET(0, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    AWAIT(choice_get().plan.shards == SHARDS + 1 && has_settled(5), WAIT_S);
}

static CH_WAITS void add_shards(void)
{
    SET(0, TXN_PLAN_NAME, "0 0 0 0 5");
    SET(0, CH_SCALING_STATE_NAME, CH_SCALING_ACTIVE);
    AWAIT(has_settled(6), WAIT_S);
    saturated = world->servers[0].target;
    AWAIT(choice_get().plan.shards == 5 && has_settled(6), WAIT_S);
    nothing_changes();
    nothing_changes();
    SET(0, TXN_PLAN_NAME, "0 0 0 0 0");
    AWAIT(choice_get().plan.shards == 6 && has_settled(6), WAIT_S);
}

static CH_WAITS void zone_start(size_t z, struct ch_gate *gate)
{
    static const char yaml[] = "name: txserver\ncommand: txserver\ntasks: 3\nspread: machine\n"
                               "pinned: true\nresources: { cpu: 300m }";
    CLU_PB(SubmitJobRequest) *submit = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);
    char *argv[] = { "clustermaster",      "--listen", world->zones[z].address,
                     NAME("--cell=%s", z), "--admin=", "--data-dir=/data" };
    zones[z] = (struct zone){
        .args = { .def = &clu_master_def,
                  .argc = sizeof(argv) / sizeof(argv[0]),
                  .argv = base_arena_memdup(&arena, argv, sizeof(argv)) },
        .leader = ch_leader_new(env, world->zones[z].address, NULL),
        .naming = world_naming(world, z),
        .on = { true, true, true },
    };
    ch_sim_start(world->zones[z].node, ch_service_main, &zones[z].args);
    OK(clu_job_parse(base_bytes_str(yaml), "txserver", &arena, &submit->spec));
    call(z, CLU_METHOD(cell, CELL__SUBMIT_JOB), submit);
    SET(z, CH_LEVEL_NAME, z ? "5" : "6");
    OK(ch_gate_spawn(gate, "agents", run_agents, &zones[z]));
}

/* Stops the doubles of the names, and makes the txservers' nodes, for the agents to start. */
static CH_WAITS void nodes_prepare(void)
{
    rest(CH_S);
    for (size_t z = 0; z < world->zone_count; z++)
        ch_sim_crash(world->zones[z].node);
    while (world->server_count < MACHINES * world->zone_count)
        world_add(world);
    rest(CH_S);
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_crash(world->servers[i].node);
}

struct story {
    void (*tell)(void) CH_WAITS_SLOT;
    size_t zones;
    int databases; /* that get commits */
    bool crashes, one_host;
};

static void run_story(void *arg)
{
    CH_FIBER_ENTRY();
    const struct story *story = arg;
    struct ch_gate gate;
    env = ch_fiber_env();
    ch_gate_init(&gate, env, "story");
    nodes_prepare();
    for (size_t z = 0; z < world->zone_count; z++)
        zone_start(z, &gate);
    AWAIT(has_settled(3), WAIT_S);
    OK(ch_gate_spawn(&gate, "crashes", run_crashes, NULL));
    for (int i = 0; i < story->databases; i++)
        OK(ch_gate_spawn(&gate, "commits", run_commits, base_arena_printf(&arena, "db%d", i)));
    memset(zones[0].on, true, sizeof(zones[0].on));
    story->tell();
    is_over = true;
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
    for (size_t z = 0; z < world->zone_count; z++) {
        ch_leader_free(zones[z].leader);
        ch_naming_free(zones[z].naming);
    }
}

static void run(uint64_t first_seed, struct story story)
{
    world_stamp = CH_STAMP_MARK "6 test";
    network = story.one_host ? "127.0.0" : "10.9.0";
    crashes = story.crashes;
    FOR_SEEDS (seed, first_seed, 1) {
        is_over = false;
        saturated = NULL;
        longest_commit = 0;
        world = world_new(seed, story.zones, 0, NULL);
        ch_sim_do(world->sim, run_story, &story, 3000 * CH_S);
        world_free(world);
        base_arena_free(&arena);
    }
}

Test(planner_sim, txservers_follow_the_machines_and_no_commit_waits_a_second)
{
    run(1, (struct story){ grow_and_shrink, 1, .databases = 8 });
}

Test(planner_sim, each_step_survives_a_crash)
{
    run(100, (struct story){ grow_and_shrink, 1, .databases = 1, .crashes = true });
}

Test(planner_sim, shards_are_added_up_to_the_limit)
{
    run(400, (struct story){ add_shards, 1, .crashes = true });
}

Test(planner_sim, one_host_keeps_three_txservers)
{
    run(200, (struct story){ stay_at_three, 1, .one_host = true });
}

Test(planner_sim, an_unhealthy_txserver_is_drained)
{
    run(500, (struct story){ drain_the_unhealthy, 1, .databases = 1 });
}

Test(planner_sim, one_survivor_takes_all_shards_and_the_plan_grows_again)
{
    run(600, (struct story){ recover_with_the_choice, 1 });
}

Test(planner_sim, a_recovery_keeps_a_txserver_that_the_log_lacks)
{
    run(700, (struct story){ recover_without_the_choice, 1 });
}

Test(planner_sim, other_zones_must_understand_the_plan)
{
    run(300, (struct story){ wait_for_the_other_zone, 2 });
}
