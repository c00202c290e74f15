/* test_machines.c: machines come and go under load. In maintenance, a machine may be away without
 * anything being moved. A machine that is lost with its disks is forgotten, and a new one of the
 * same name takes its place: it joins all groups, gets copies of all blocks, and nothing is lost.
 * */
#include "cell.h"
#include "chassis/leader.h"
#include "excused.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "strata/clustermgr/v1/cell.strata.h"
#include "test.h"

#define METHOD(name) \
    (&strata__clustermgr__v1__cell__service.methods[STRATA__CLUSTERMGR__V1__CELL__##name])

#define BLOCK_STATUS                                \
    (&strata__blockstore__v1__block_master__service \
          .methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__GET_STATUS])

enum { AWAY_S = 20, COPIED_S = 60, SERVED_S = 30, HEALTHY_S = 60, RUN_S = 1000, LOST = 2 };

static CH_WAITS struct base_status call(struct ch_leader *leader, const struct ch_method *method,
                                        const void *request, struct base_arena *arena, void *reply)
{
    struct ch_leader_options options = { .deadline = ch_in(cell_env(), 10 * CH_S) };

    return ch_leader_call(leader, method, request, &options, arena, reply);
}

/* "blockmaster/0 m1, …": where each task is. */
static CH_WAITS const char *places(struct ch_leader *leader, struct base_arena *arena)
{
    Strata__Clustermgr__V1__ListTasksRequest request =
        STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    Strata__Clustermgr__V1__ListTasksReply *reply = NULL;
    const char *text = "";

    MUST(base_status_drop(call(leader, METHOD(LIST_TASKS), &request, arena, &reply)) == BASE_OK,
         "no list of tasks");
    for (size_t i = 0; i < reply->n_tasks; i++)
        text = base_arena_printf(
            arena, "%s%.*s/%u %.*s, ", text, BASE_FMT(ch_bytes_of(reply->tasks[i]->job)),
            reply->tasks[i]->index, BASE_FMT(ch_bytes_of(reply->tasks[i]->machine)));
    return text;
}

static CH_WAITS void maintenance(struct ch_leader *leader, size_t machine)
{
    Strata__Clustermgr__V1__SetMachineRequest request =
        STRATA__CLUSTERMGR__V1__SET_MACHINE_REQUEST__INIT;
    struct base_arena arena = { 0 };
    const char *before = places(leader, &arena);
    void *reply;

    request.name = ch_data_str(cell.machines[machine].name);
    request.mode = STRATA__CLUSTERMGR__V1__MACHINE_MODE__MACHINE_MAINTENANCE;
    request.for_ms = 2 * AWAY_S * 1000;
    MUST(base_status_drop(call(leader, METHOD(SET_MACHINE), &request, &arena, &reply)) == BASE_OK,
         "no maintenance");
    cell_machine_off(machine);
    cell_rest(AWAY_S * CH_S, AWAY_S * CH_S);
    cell_machine_on(machine);
    cell_wait_healthy(HEALTHY_S * CH_S);
    MUST(strcmp(before, places(leader, &arena)) == 0, "tasks moved: %s, then %s", before,
         places(leader, &arena));
    cell_rest(2 * AWAY_S * CH_S, 2 * AWAY_S * CH_S); /* until it is over */
    base_arena_free(&arena);
}

/* Waits until blockstore has noticed that `lost` servers are gone for good, and has copied so much
 * that another one may go: some blocks are always new, so not all have three copies at a time. */
static CH_WAITS void copies_wait(struct ds_api *api, size_t lost)
{
    struct ch_leader *leader = ch_leader_new(cell_env(), "/local/blockmaster", api->naming[0]);
    ch_time deadline = ch_in(cell_env(), COPIED_S * CH_S);

    for (size_t dead = 0, before = 0;; before = dead) {
        Strata__Blockstore__V1__GetStatusRequest request =
            STRATA__BLOCKSTORE__V1__GET_STATUS_REQUEST__INIT;
        Strata__Blockstore__V1__GetStatusReply *reply = NULL;
        struct base_arena arena = { 0 };
        uint32_t spare = 0;

        dead = 0;
        if (base_status_drop(call(leader, BLOCK_STATUS, &request, &arena, &reply)) == BASE_OK) {
            spare = reply->failures_survived;
            for (size_t i = 0; i < reply->n_servers; i++)
                dead += !reply->servers[i]->live;
        }
        base_arena_free(&arena);
        if (before == lost && dead == lost && spare > 0)
            break;
        MUST(ch_now(cell_env()) < deadline, "%zu servers are gone, %u more may go", dead, spare);
        cell_rest(2 * CH_S, 3 * CH_S); /* a sweep */
    }
    ch_leader_free(leader);
}

static CH_WAITS void lose(struct ch_leader *leader, size_t machine)
{
    Strata__Clustermgr__V1__ForgetMachineRequest request =
        STRATA__CLUSTERMGR__V1__FORGET_MACHINE_REQUEST__INIT;
    struct base_arena arena = { 0 };
    struct base_status status;
    void *reply;

    cell_machine_off(machine);
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine == machine)
            ch_sim_disk_lose(cell.programs[i]->node);
    request.name = ch_data_str(cell.machines[machine].name);
    for (int tries = 0;; tries++) { /* it counts as up for a while */
        status = call(leader, METHOD(FORGET_MACHINE), &request, &arena, &reply);
        if (!base_failed(status))
            break;
        MUST(tries < 100, "it is not forgotten: %s", base_status_text(&status));
        base_status_free(&status);
        cell_rest(100 * CH_MS, 200 * CH_MS);
    }
    cell_machine_on(machine);
    cell_wait_healthy(HEALTHY_S * CH_S);
    base_arena_free(&arena);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_leader *leader;
    struct ds_api api;

    cell_up();
    leader = ch_leader_new(cell_env(), cell_masters(0), NULL);
    ds_open(&api, cell_env(), 0);
    cell_loads_begin(&api);
    cell_clients_start();
    cell_wait_served(SERVED_S * CH_S);
    maintenance(leader, LOST);
    lose(leader, LOST);
    cell_wait_served(SERVED_S * CH_S);
    copies_wait(&api, 1);
    lose(leader, 0); /* what only two machines had is on three again */
    cell_wait_served(SERVED_S * CH_S);
    cell_clients_stop();
    cell_loads_check(&api);
    ds_close(&api);
    ch_leader_free(leader);
    cell_down();
}

Test(sim_cell, machines_come_and_go, .timeout = 600)
{
    static const struct cell_options honest = { .loads = 0x3 };
    cell_begin(ch_sim_seed(1), &honest);
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
    cr_assert(excused_judge());
}
