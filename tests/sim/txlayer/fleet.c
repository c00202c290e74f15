/* fleet.c: see fleet.h. */
#include "fleet.h"

#include "chassis/version.h"
#include "memory/database.h"

struct zone zones[WORLD_ZONES_MAX];
struct world *world;
struct ch_env *env;
struct base_arena arena;
bool is_over;
ch_time longest_commit;

static struct story story;
static bool is_paused;
static unsigned committing;

void rest(ch_time time)
{
    (void)!ch_sleep_until(env, ch_in(env, time));
}

static CH_WAITS struct base_status try_call(size_t zone, const struct ch_method *method,
                                            const void *request, struct base_arena *in, void *reply)
{
    struct ch_leader_options options = { .deadline = ch_in(env, 30 * CH_S) };
    return ch_leader_call(zones[zone].leader, method, request, &options, in, reply);
}

void *call(size_t zone, const struct ch_method *method, const void *request)
{
    void *reply = NULL;
    OK(try_call(zone, method, request, &arena, &reply));
    return reply;
}

/* ---- machines ---- */

ProtobufCBinaryData machine_name(int machine)
{
    return ch_data_str(base_arena_printf(&arena, "m%d", machine));
}

static struct world_server *server_of(size_t zone, size_t task)
{
    return &world->servers[task * world->zone_count + zone];
}

void machine_switch(size_t z, int machine, bool on)
{
    struct zone *zone = &zones[z];
    struct master *master = story.masters && machine < MASTERS ? &zone->masters[machine] : NULL;
    if (zone->on[machine] == on)
        return;
    zone->on[machine] = on;
    zone->forgotten[machine] = false;
    if (master && on)
        ch_sim_start(master->node, ch_service_main, &master->args);
    else if (master)
        ch_sim_crash(master->node);
    for (size_t i = 0; i < TASKS_MAX && !on; i++)
        if (zone->tasks[i].machine == machine && ch_sim_running(server_of(z, i)->node))
            ch_sim_crash(server_of(z, i)->node);
}

void machines_on(size_t zone)
{
    for (int i = 0; i <= (int)story.machines; i++)
        machine_switch(zone, i, true);
}

void machine_forget(size_t zone, int machine)
{
    CLU_PB(ForgetMachineRequest) *forget =
        CLU_NEW(&arena, ForgetMachineRequest, forget_machine_request);
    void *reply;
    forget->name = machine_name(machine);
    zones[zone].forgotten[machine] = true;
    AWAIT(base_status_drop(try_call(zone, CLU_METHOD(cell, CELL__FORGET_MACHINE), forget, &arena,
                                    &reply)) == BASE_OK,
          30);
    if (story.masters && machine < MASTERS)
        ch_sim_disk_lose(zones[zone].masters[machine].node);
    rest(2 * CH_S); /* The agents' loop sees that its tasks have left. */
}

void mode_set(int machine, CLU_PB(MachineMode) mode)
{
    CLU_PB(SetMachineRequest) *request = CLU_NEW(&arena, SetMachineRequest, set_machine_request);
    request->name = machine_name(machine);
    request->mode = mode;
    request->for_ms = mode == CLU_MACHINE(MAINTENANCE) ? WAIT_S * 1000 : 0;
    call(0, CLU_METHOD(cell, CELL__SET_MACHINE), request);
}

/* ---- the agents ---- */

/* N5: a task may be given up only when no leader counts on it. */
static CH_WAITS void unneeded_check(const struct world_server *server)
{
    for (unsigned shard = 0; shard < story.shards; shard++) {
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

/* `task` is NULL if no machine has this index. A placement gets an empty directory. */
static CH_WAITS void task_follow(size_t z, size_t index, CLU_PB(Task) * task)
{
    struct zone *zone = &zones[z];
    struct world_server *server = server_of(z, index);
    uint64_t placed = task ? task->incarnation : 0;
    if (zone->tasks[index].placed && zone->tasks[index].placed != placed) {
        if (!zone->forgotten[zone->tasks[index].machine])
            unneeded_check(server);
        if (ch_sim_running(server->node))
            ch_sim_crash(server->node);
    }
    zone->tasks[index].placed = placed;
    zone->tasks[index].incarnation = 0;
    if (!task)
        return;
    zone->tasks[index].machine = task->machine.data[1] - '0';
    if (!zone->on[zone->tasks[index].machine])
        return;
    zone->tasks[index].incarnation = placed;
    task->state = CLU_TASK(RUNNING);
    task->endpoint = ch_data_str(server->address);
    task->healthy = ch_sim_running(server->node) && !zone->tasks[index].unhealthy;
    task->thread_busy_millis = zone->loaded ? 900 : 0;
    if (ch_sim_running(server->node) || zone->tasks[index].broken)
        return;
    for (int i = 1; i < server->argc && !zone->tasks[index].keeps_data; i++)
        if (strcmp(server->argv[i - 1], "--data-dir") == 0)
            server->argv[i] = base_arena_printf(&arena, "/data%u", (unsigned)placed);
    world_start(world, (size_t)(server - world->servers));
}

/* A report may be lost when the clustermasters change their leader. */
static CH_WAITS void machine_report(size_t z, int machine, CLU_PB(ListTasksReply) * list,
                                    struct base_arena *in)
{
    CLU_PB(ReportRequest) *report = CLU_NEW(in, ReportRequest, report_request);
    const char *host =
        base_arena_printf(in, "%s.%d", story.one_host ? "127.0.0" : "10.9.0", machine);
    void *reply;
    report->level = ch_program_level();
    report->machine = CLU_NEW(in, Machine, machine);
    report->machine->name = ch_data_str(base_arena_printf(in, "m%d", machine));
    report->machine->address = ch_data_str(host);
    report->machine->agent = ch_data_str(base_arena_printf(in, "%s:1", host));
    report->machine->capacity = CLU_NEW(in, Resources, resources);
    report->machine->capacity->cpu_millis = machine == (int)story.machines ? 100 : 1000;
    report->tasks = list->tasks; /* those of other machines are ignored */
    report->n_tasks = list->n_tasks;
    base_status_drop(try_call(z, CLU_METHOD(cell, CELL__REPORT), report, in, &reply));
}

static void run_agents(void *arg)
{
    CH_FIBER_ENTRY();
    struct zone *zone = arg;
    size_t z = (size_t)(zone - zones);
    for (; !is_over; rest(CH_S)) {
        struct base_arena in = { 0 };
        CLU_PB(ListTasksReply) * list;
        CLU_PB(Task) * tasks[TASKS_MAX] = { 0 };
        OK(try_call(z, CLU_METHOD(cell, CELL__LIST_TASKS),
                    CLU_NEW(&in, ListTasksRequest, list_tasks_request), &in, &list));
        for (size_t i = 0; i < list->n_tasks; i++) {
            cr_assert_lt(list->tasks[i]->index, TASKS_MAX);
            if (list->tasks[i]->machine.len)
                tasks[list->tasks[i]->index] = list->tasks[i];
        }
        for (size_t i = 0; i < TASKS_MAX; i++)
            task_follow(z, i, tasks[i]);
        for (int i = 0; i < MACHINES_MAX; i++)
            if (zone->on[i])
                machine_report(z, i, list, &in);
        base_arena_free(&in);
    }
}

/* ---- the load ---- */

/* Commit n writes n to the key n mod 256. It first reads that key and the one before, so no write
 * can be lost unseen. */
static void run_commits(void *database)
{
    CH_FIBER_ENTRY();
    struct txn_client *client = world_client(world, zones[0].naming, 0);
    for (int64_t number = 0; !is_over; rest(400 * CH_MS)) {
        if (is_paused)
            continue;
        struct base_arena in = { 0 };
        ch_time begun = ch_now(env);
        int64_t earlier[2] = { number - 256, number - 1 };
        uint8_t names[2] = { (uint8_t)earlier[0], (uint8_t)earlier[1] };
        struct txn_key keys[2] = { { base_bytes_str("g"), base_bytes(&names[0], 1) },
                                   { base_bytes_str("g"), base_bytes(&names[1], 1) } };
        struct txn_value values[2];
        uint64_t ids[2] = { ch_random(env), (uint64_t)number }, timestamp;
        committing++;
        OK(txn_get(client, database, 0, keys, 2, ch_in(env, 60 * CH_S), &in, values, NULL));
        for (size_t i = 0; i < 2; i++)
            cr_assert(earlier[i] < 0 ? !values[i].found
                                     : base_bytes_eq(values[i].value, base_bytes(&earlier[i], 8)));
        struct txn_write write = { .key = keys[0], .value = base_bytes(&number, 8) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(ids, sizeof(ids)) };
        OK(txn_commit(client, database, &commit, ch_in(env, 60 * CH_S), &timestamp));
        committing--;
        number++;
        if (ch_now(env) - begun > longest_commit)
            longest_commit = ch_now(env) - begun;
        base_arena_free(&in);
    }
    txn_client_free(client);
}

void commits_pause(bool paused)
{
    is_paused = paused;
    AWAIT(!paused || !committing, 60);
}

static char *database_of(unsigned shard)
{
    for (int i = 0;; i++) {
        char *name = base_arena_printf(&arena, "db%d", i);
        if (txn__shard_of(base_bytes_str(name), story.shards) == shard)
            return name;
    }
}

/* ---- what the first zone has ---- */

struct txn__choice choice_get(void)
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

bool has_settled(unsigned servers)
{
    struct txn__choice choice = choice_get();
    struct txn__placement placement;
    CLU_PB(ListTasksReply) *list = call(0, CLU_METHOD(cell, CELL__LIST_TASKS),
                                        CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
    if (choice.plan.servers != servers || list->n_tasks != servers)
        return false;
    txn__placement_make(servers, &placement);
    for (unsigned shard = 0; shard < story.shards || shard < choice.plan.shards; shard++) {
        size_t leader = world_leader(world, shard), voters = 0;
        if (leader == SIZE_MAX ||
            (world->servers[leader].zone == 0 &&
             leader / world->zone_count != choice.tasks[placement.tasks[shard][0]]))
            return false;
        const Strata__Consensus__V1__GetGroupReply *group =
            placed_group(world, leader, shard, &arena);
        for (size_t i = 0; group && i < group->n_members; i++)
            voters += group->members[i]->member->voter && group->members[i]->heard_ms < 2000;
        if (!group || voters != TXN_PLAN_MEMBERS * world->zone_count || voters != group->n_members)
            return false;
    }
    return true;
}

void nothing_changes(void)
{
    uint64_t version = choice_get().version;
    rest(15 * CH_S);
    cr_assert_eq(choice_get().version, version);
}

/* ---- beginning and end ---- */

/* The first one founds the group, but not again after it has lost its disk. */
static void masters_start(size_t z)
{
    struct world_zone *zone = &world->zones[z];
    if (story.masters)
        snprintf(zone->address, sizeof(zone->address),
                 "10.0.%zu.2:7000,10.0.%zu.3:7000,10.0.%zu.4:7000", z, z, z);
    for (size_t i = 0; i < (story.masters ? MASTERS : 1); i++) {
        struct master *master = &zones[z].masters[i];
        char *host = base_arena_printf(&arena, "10.0.%zu.%zu", z, 2 + i);
        char *argv[] = {
            "clustermaster",
            base_arena_printf(&arena, "--listen=%s:7000", host),
            NAME("--cell=%s", z),
            "--admin=",
            "--data-dir=/data",
            base_arena_printf(&arena, "--members=%s", story.masters ? zone->address : ""),
            "--found=true"
        };
        master->node = i ? ch_sim_node(world->sim, host, host) : zone->node;
        master->args =
            (struct ch_service_args){ .def = &clu_master_def,
                                      .argc = story.masters && i == 0 ? 7 : 6,
                                      .argv = base_arena_memdup(&arena, argv, sizeof(argv)) };
        ch_sim_start(master->node, ch_service_main, &master->args);
    }
}

static CH_WAITS void zone_start(size_t z, struct ch_gate *gate)
{
    static const char yaml[] = "name: txserver\ncommand: txserver\ntasks: 3\nspread: machine\n"
                               "pinned: true\nresources: { cpu: 300m }";
    CLU_PB(SubmitJobRequest) *submit = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);
    zones[z].leader = ch_leader_new(env, world->zones[z].address, NULL);
    zones[z].naming = world_naming(world, z);
    SET(z, TXN_FIRST_SHARDS_NAME,
        z ? TXN_FIRST_SHARDS_ASK : base_arena_printf(&arena, "%u", story.shards));
    zones[z].masters[0].args.argc = 6;
    OK(clu_job_parse(base_bytes_str(yaml), "txserver", &arena, &submit->spec));
    call(z, CLU_METHOD(cell, CELL__SUBMIT_JOB), submit);
    OK(ch_gate_spawn(gate, "agents", run_agents, &zones[z]));
}

/* Stops the doubles of the names, and makes the txservers' nodes, for the agents to start. */
static CH_WAITS void nodes_prepare(void)
{
    rest(CH_S);
    for (size_t z = 0; z < world->zone_count; z++)
        ch_sim_crash(world->zones[z].node);
    while (world->server_count < TASKS_MAX * world->zone_count)
        world_add(world);
    rest(CH_S);
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_crash(world->servers[i].node);
}

static void run_story(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;
    env = ch_fiber_env();
    ch_gate_init(&gate, env, "story");
    nodes_prepare();
    for (size_t z = 0; z < world->zone_count; z++) {
        zones[z] = (struct zone){ .on = { true, true, true } };
        masters_start(z);
    }
    for (size_t z = 0; z < world->zone_count; z++)
        zone_start(z, &gate);
    AWAIT(has_settled(3), WAIT_S);
    for (unsigned i = 0; i < story.shards && story.commits; i++)
        OK(ch_gate_spawn(&gate, "commits", run_commits, database_of(i)));
    story.tell();
    rest(CH_S); /* Each database is read once more. */
    is_over = true;
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
    for (size_t z = 0; z < world->zone_count; z++) {
        ch_leader_free(zones[z].leader);
        ch_naming_free(zones[z].naming);
        for (size_t i = 0; i < MASTERS && story.masters; i++)
            machine_switch(z, (int)i, false);
    }
}

void fleet_run(uint64_t seed, const struct story *given)
{
    story = *given;
    story.machines = story.machines ?: 6;
    story.shards = story.shards ?: TXN_FIRST_SHARDS_USUAL;
    is_over = is_paused = false;
    longest_commit = 0;
    world = world_new(seed, story.zones, 0, (const char *const[]){ story.flag, NULL });
    ch_sim_do(world->sim, run_story, NULL, 3000 * CH_S);
    world_free(world);
    base_arena_free(&arena);
}
