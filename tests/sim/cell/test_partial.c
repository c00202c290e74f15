/* test_partial.c: availability while a machine or a link is half broken (ADR 0044). Soon after the
 * fault begins, every endpoint that says that it is ready serves, and at least two of three do. */
#include "cell.h"
#include "chassis/leader.h"
#include "seeds.h"
#include "strata/clustermgr/v1/cell.strata.h"
#include "swarm.h"
#include "test.h"

typedef Strata__Clustermgr__V1__Machine machine_proto;

enum {
    SERVES_S = 10,
    SLOW_DISK_S = 20,
    FAULT_S = 45,
    RETURNS_S = 45,
    HEALTHY_S = 60,
    RUN_S = 2000
};
/* Under heavy loss, each step of a failover may wait for TCP to repeat a packet. */
enum { SERVES_WITH_LOSS_S = 15 };
enum { NOBODY = CELL_MACHINES };

struct verdict {
    size_t degraded;
    char leader[32]; /* of the clustermasters */
    char fault[200]; /* of any machine */
};

static CH_WAITS struct verdict verdict_ask(void)
{
    const struct ch_method *methods = strata__clustermgr__v1__cell__service.methods;
    Strata__Clustermgr__V1__ListMachinesRequest request =
        STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;
    struct ch_leader *leader = ch_leader_new(cell_env(), cell_masters(0), NULL);
    Strata__Clustermgr__V1__ListMachinesReply *reply;
    struct verdict verdict = { NOBODY };
    struct base_status status =
        ch_leader_call(leader, &methods[STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES], &request,
                       NULL, &cell.arena, (void **)&reply);

    MUST(!base_failed(status), "%s", base_status_text(&status));
    for (size_t i = 0; i < reply->n_machines; i++) {
        const machine_proto *machine = reply->machines[i];

        MUST(!machine->degraded || verdict.degraded == NOBODY, "a majority is degraded");
        if (machine->degraded)
            verdict.degraded = i;
        if (machine->fault.len)
            snprintf(verdict.fault, sizeof(verdict.fault), "%.*s",
                     BASE_FMT(ch_bytes_of(machine->fault)));
    }
    snprintf(verdict.leader, sizeof(verdict.leader), "%s", ch_leader_address(leader));
    ch_leader_free(leader);
    return verdict;
}

static CH_WAITS void rest(int64_t seconds)
{
    cell_rest(seconds * CH_S, seconds * CH_S);
}

static CH_WAITS void stays(size_t degraded, int64_t seconds)
{
    struct verdict before = verdict_ask();
    int elections = 0;

    for (ch_time end = ch_in(cell_env(), seconds * CH_S); ch_now(cell_env()) < end; rest(1)) {
        struct verdict now = verdict_ask();

        MUST(now.degraded == degraded, "machine %zu is degraded, not %zu: %s", now.degraded,
             degraded, now.fault);
        elections += strcmp(now.leader, before.leader) != 0;
        MUST(elections <= 1, "the clustermasters' leadership moves back and forth");
        before = now;
    }
}

/* If the only tabletmaster ended there, a disk that hangs would keep it from starting again. */
static CH_WAITS void has_no_tabletmaster(size_t machine)
{
    const struct ch_method *methods = strata__clustermgr__v1__cell__service.methods;
    Strata__Clustermgr__V1__ListTasksRequest request =
        STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    struct ch_leader *leader = ch_leader_new(cell_env(), cell_masters(0), NULL);
    Strata__Clustermgr__V1__ListTasksReply *reply;

    request.job = ch_data_str("tabletmaster");
    struct base_status status =
        ch_leader_call(leader, &methods[STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS], &request, NULL,
                       &cell.arena, (void **)&reply);

    MUST(!base_failed(status), "%s", base_status_text(&status));
    MUST(reply->n_tasks == 1 && reply->tasks[0]->machine.len > 0, "no tabletmaster is placed");
    MUST(!base_bytes_eq_str(ch_bytes_of(reply->tasks[0]->machine), cell.machines[machine].name),
         "the tabletmaster stays on the degraded machine");
    ch_leader_free(leader);
}

static void served_since(ch_time began, enum partial_kind kind)
{
    const char *fault = cell_partial_names[kind];
    struct cell_outage outage = cell_endpoints_outage();
    double seconds = outage.last > began ? (double)(outage.last - began) / 1e9 : 0;

    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr,
                "seed %" PRIu64
                ": %s: the last failure began after %.1f s; %zu and %zu endpoints are ready\n",
                cell.seed, fault, seconds, cell_endpoints_ready(0), cell_endpoints_ready(1));
    MUST(seconds < (kind == PARTIAL_LOSS ? SERVES_WITH_LOSS_S : SERVES_S),
         "%s at %.1f s: %.1f s later %s", fault, (double)began / 1e9, seconds, outage.what);
}

static CH_WAITS void begin(void)
{
    cell_up();
    cell_endpoints_start();
    cell_rest(14 * CH_S, 16 * CH_S); /* the shards' leaders spread over the machines */
}

static CH_WAITS void end(void)
{
    cell_wait_healthy(HEALTHY_S * CH_S);
    MUST(verdict_ask().degraded == NOBODY, "a machine has not returned");
    MUST(cell_endpoints_ready(0) == CELL_MACHINES && cell_endpoints_ready(1) == CELL_MACHINES,
         "an endpoint has not returned");
    cell_endpoints_stop();
    cell_down();
}

static void world_run(uint64_t seed, struct cell_options options, ch_fiber_fn *story)
{
    cell_watch();
    options.endpoints = true;
    cell_begin(seed, &options);
    ch_sim_do(cell.sim, story, NULL, RUN_S * CH_S);
    cell_end();
}

/* ---- each kind of fault ---- */

static void one_fault(void *arg)
{
    CH_FIBER_ENTRY();
    static const char *const causes[PARTIAL_KINDS] = { "time out",     "are refused", "time out",
                                                       "is cut",       "are lost",    "hangs",
                                                       "ms for a sync" };
    enum partial_kind kind = cell.seed % PARTIAL_KINDS;
    size_t victim = cell.seed % CELL_MACHINES, next = (victim + 1) % CELL_MACHINES;
    bool one_link = kind == PARTIAL_LINK || (kind < PARTIAL_DISK_HANGS && cell.seed % 4 == 0);

    begin();
    ch_time began = ch_now(cell_env());

    cell_partial(kind, victim, one_link, true);
    rest(kind == PARTIAL_DISK_SLOW ? SLOW_DISK_S : SERVES_S);
    struct verdict verdict = verdict_ask();

    MUST(verdict.degraded == victim || (one_link && verdict.degraded == next),
         "%s at %.1f s on machine %zu, but %zu is degraded", cell_partial_names[kind],
         (double)began / 1e9, victim, verdict.degraded);
    MUST(strstr(verdict.fault, causes[kind]), "%s, but the cause is: %s", cell_partial_names[kind],
         verdict.fault);
    stays(verdict.degraded, FAULT_S - SERVES_S);
    has_no_tabletmaster(verdict.degraded);
    served_since(began, kind);
    if (kind != PARTIAL_LOSS && !one_link)
        MUST(cell_endpoints_ready(0) == CELL_MACHINES && cell_endpoints_ready(1) == CELL_MACHINES,
             "%s: the degraded machine reaches the others, but does not serve",
             cell_partial_names[kind]);
    began = ch_now(cell_env());
    cell_partial(kind, victim, one_link, false);
    rest(RETURNS_S);
    served_since(began, kind);
    end();
}

static void one_fault_run(uint64_t seed)
{
    world_run(seed, (struct cell_options){ 0 }, one_fault);
}

Test(sim_cell, serves_during_a_partial_failure, .timeout = 30000)
{
    /* Any 21 seeds in a row have each kind on each machine. */
    cr_assert_eq(swarm_run(seeds_first(21), seeds_count(21), one_fault_run), 0u);
}

static void zone_link(void *arg)
{
    CH_FIBER_ENTRY();
    enum partial_kind kind = cell.seed % PARTIAL_DISK_HANGS;
    size_t victim = cell.seed % CELL_MACHINES;

    begin();
    ch_time began = ch_now(cell_env());

    cell_partial(kind, victim, true, true);
    rest(FAULT_S);
    served_since(began, kind);
    cell_partial(kind, victim, true, false);
    rest(RETURNS_S);
    end();
}

static void zone_link_run(uint64_t seed)
{
    world_run(seed, (struct cell_options){ .zones = true }, zone_link);
}

Test(sim_cell, serves_while_a_link_between_zones_fails, .timeout = 30000)
{
    cr_assert_eq(swarm_run(seeds_first(3), seeds_count(5), zone_link_run), 0u);
}

/* ---- the cure is safe ---- */

static void no_fault_of_one(void *arg)
{
    CH_FIBER_ENTRY();
    begin();
    /* A short outage of the network. */
    cell_partial(PARTIAL_DROP, 1, false, true);
    rest(1);
    cell_partial(PARTIAL_DROP, 1, false, false);
    stays(NOBODY, 5);
    /* Tasks that are too busy to answer. */
    for (int paused = 1; paused >= 0; paused--) {
        for (size_t i = 0; i < cell.program_count; i++)
            if (cell.programs[i]->machine == 2 && cell.programs[i]->port_file)
                ch_sim_pause(cell.programs[i]->node, paused);
        stays(NOBODY, 8);
    }
    /* A reboot. */
    cell_machine_off(0);
    stays(NOBODY, 8);
    cell_machine_on(0);
    stays(NOBODY, 10);
    /* A burst of writes on one disk. */
    for (int on = 1; on >= 0; on--) {
        cell_partial(PARTIAL_DISK_SLOW, 1, false, on);
        stays(NOBODY, 8);
    }
    /* Disks that are all slow. */
    for (int on = 1; on >= 0; on--) {
        for (size_t i = 0; i < CELL_MACHINES; i++)
            cell_partial(PARTIAL_DISK_SLOW, i, false, on);
        stays(NOBODY, on ? SLOW_DISK_S : 10);
    }
    end();
}

static void no_fault_run(uint64_t seed)
{
    world_run(seed, (struct cell_options){ 0 }, no_fault_of_one);
}

Test(sim_cell, overload_and_clean_failures_degrade_no_machine, .timeout = 30000)
{
    cr_assert_eq(swarm_run(seeds_first(1), seeds_count(2), no_fault_run), 0u);
}

static void relapse(void *arg)
{
    CH_FIBER_ENTRY();
    begin();
    for (int64_t hold = 30; hold <= 60; hold *= 2) {
        cell_partial(PARTIAL_REFUSE, 2, false, true);
        rest(SERVES_S);
        cell_partial(PARTIAL_REFUSE, 2, false, false);
        stays(2, hold - 2);
        rest(6);
        stays(NOBODY, 2);
    }
    end();
}

Test(sim_cell, a_machine_that_fails_again_returns_later, .timeout = 300)
{
    world_run(ch_sim_seed(1), (struct cell_options){ 0 }, relapse);
}
