/* fleet_recover.c: cluster_recover of fleet.h. */
#include "clustermgr/recover.h"
#include "fleet.h"
#include "txlayer/recovery.h"

struct survivors {
    const int *tasks;
    size_t count;
    uint64_t incarnation;
};

/* A task keeps its directory only if the recovery pins it to its machine. */
static int recovery_main(struct ch_env *own, void *arg)
{
    CH_FIBER_ENTRY();
    const struct survivors *survivors = arg;
    const char **machines = BASE_NEW_ARRAY(&arena, const char *, survivors->count);
    CLU_PB(AgentState) *agent = CLU_NEW(&arena, AgentState, agent_state);
    CLU_PB(AgentTask) *task = CLU_NEW(&arena, AgentTask, agent_task);
    struct clu_recover_options options = { "/data",  world->zones[0].address, world->zones[0].name,
                                           machines, survivors->count,        "/data" };
    struct clu_remains remains;
    for (size_t i = 0; i < survivors->count; i++)
        machines[i] = clu_str(&arena, machine_name(zones[0].tasks[survivors->tasks[i]].machine));
    task->assignment = CLU_NEW(&arena, Assignment, assignment);
    task->assignment->index = (uint32_t)survivors->tasks[0];
    task->assignment->incarnation = task->assignment->data = survivors->incarnation;
    task->assignment->spec = CLU_NEW(&arena, JobSpec, job_spec);
    task->assignment->spec->name = ch_data_str(CH_CHOSEN_JOB);
    task->assignment->spec->pinned = true;
    agent->tasks = &task;
    agent->n_tasks = 1;
    OK(ch_file_write_all(own, "/data/agent-state", ch_proto_bytes(&arena, &agent->base)));
    OK(clu_remains_read(own, &options, &remains));
    for (size_t i = 0; i < survivors->count; i++)
        zones[0].tasks[survivors->tasks[i]].keeps_data =
            clu_remains_pin(&remains, CH_CHOSEN_JOB, (uint32_t)survivors->tasks[i]) != NULL;
    clu_remains_free(&remains);
    OK(clu_master_recover(own, &options));
    return 0;
}

/* False: try again. Adds the task whose log is used to *founders. */
static CH_WAITS bool shard_recover(unsigned shard, unsigned *founders)
{
    struct txn_recovery_server servers[TASKS_MAX];
    struct txn_recovery recovery = { env, &arena, shard, servers };
    int tasks[TASKS_MAX];
    for (int i = 0; i < TASKS_MAX; i++) {
        if (!zones[0].tasks[i].incarnation)
            continue;
        tasks[recovery.server_count] = i;
        servers[recovery.server_count++] = (struct txn_recovery_server){
            .target = world->servers[i].target, .address = world->servers[i].address, .runs = true
        };
    }
    if (base_status_drop(txn_recovery_plan(&recovery)) != BASE_OK)
        return false;
    if (recovery.survivor)
        *founders |= 1U << tasks[recovery.survivor - servers];
    return base_status_drop(txn_recovery_run(&recovery)) == BASE_OK;
}

unsigned cluster_recover(const int *tasks, size_t count, uint64_t incarnation)
{
    struct master *master = &zones[0].masters[0];
    unsigned founders = 0;
    for (int machine = 0; machine < MACHINES_MAX; machine++)
        zones[0].forgotten[machine] = true;
    ch_sim_crash(master->node);
    ch_sim_start(master->node, recovery_main, &(struct survivors){ tasks, count, incarnation });
    AWAIT(!ch_sim_running(master->node), WAIT_S);
    ch_sim_start(master->node, ch_service_main, &master->args);
    rest(3 * CH_S); /* The agents' loop sees the new placements. */
    for (size_t i = 0; i < count; i++)
        machine_switch(0, zones[0].tasks[tasks[i]].machine, true);
    rest(3 * CH_S);
    for (unsigned shard = 0; shard < TXN_FIRST_SHARDS_USUAL; shard++)
        AWAIT(shard_recover(shard, &founders), 30);
    return founders;
}
