/* test_losses_sim.c: the txservers replace one whose machine stays silent, and the cluster is never
 * less available for it. README.md, N2 and N7. */
#include "chassis/scaling.h"
#include "fleet.h"
#include "seeds.h"

#define REPLACE_AFTER "--replace-after=20s"
enum {
    REPLACE_S = 20,
    HEAL_S = 30, /* suffice for a replacement, or for a member to catch up */
    /* An election takes up to 2 s, and a split vote as long again. Then a client's try of 1 s at
     * the old leader may have just begun. */
    FAILOVER_S = 5,
};

static uint64_t below(uint64_t bound)
{
    return ch_random_below(env, bound);
}

static void expect_only_failovers(void)
{
    cr_assert_lt(longest_commit, FAILOVER_S * CH_S, "%d ms", (int)(longest_commit / CH_MS));
}

static CH_WAITS size_t machines_known(void)
{
    const CLU_PB(ListMachinesReply) *list =
        call(0, CLU_METHOD(cell, CELL__LIST_MACHINES),
             CLU_NEW(&arena, ListMachinesRequest, list_machines_request));
    for (size_t i = 0; i < list->n_machines; i++)
        cr_assert_neq(list->machines[i]->mode, CLU_MACHINE(DRAINING));
    return list->n_machines;
}

static CH_WAITS void expect_no_step(int seconds)
{
    uint64_t version = choice_get().version;
    rest(seconds * CH_S);
    cr_assert_eq(choice_get().version, version);
}

/* ---- when a replacement begins ---- */

static CH_WAITS void only_with_all_it_needs(void)
{
    int lost = zones[0].tasks[1].machine, other = zones[0].tasks[2].machine;
    SET(0, CH_SCALING_SWITCH_NAME, "on"); /* The loss pauses it. */
    machine_switch(0, lost, false);
    expect_no_step(2 * REPLACE_S); /* There is no spare machine. */
    machine_switch(0, other, false);
    machine_switch(0, 3, true);
    expect_no_step(2 * REPLACE_S); /* There is no majority. */
    mode_set(lost, CLU_MACHINE(MAINTENANCE));
    machine_switch(0, other, true);
    expect_no_step(2 * REPLACE_S);
    mode_set(lost, CLU_MACHINE(OPEN));
    expect_no_step(REPLACE_S - 2);
    AWAIT(has_settled(3) && !zones[0].tasks[1].placed, HEAL_S);
    cr_assert_eq(machines_known(), 4);
}

Test(losses_sim, a_replacement_needs_time_a_spare_machine_and_a_majority)
{
    fleet_run(ch_sim_seed(1), &(struct story){ only_with_all_it_needs, 1, .flag = REPLACE_AFTER });
}

static CH_WAITS void never(void)
{
    machines_on(0);
    machine_switch(0, zones[0].tasks[1].machine, false);
    expect_no_step(700);
}

Test(losses_sim, replacements_can_be_turned_off)
{
    fleet_run(ch_sim_seed(1), &(struct story){ never, 1, .flag = "--replace-after=0s" });
}

static bool keeps(const struct txn__placement *placement, unsigned shard, unsigned server)
{
    return memchr(placement->tasks[shard], (int)server, TXN_PLAN_MEMBERS);
}

/* Two of six are lost together, and no shard has both. The first successor cannot sync its log. */
static CH_WAITS void one_after_the_other(void)
{
    struct txn__placement placement;
    unsigned second = 1;
    machines_on(0);
    SET(0, TXN_PLAN_NAME, "0 0 0 6 0");
    AWAIT(has_settled(6), WAIT_S);
    txn__placement_make(6, &placement);
    while (second < 6 && keeps(&placement, 0, second) == keeps(&placement, 0, 0))
        second++;
    cr_assert_lt(second, 6);
    machine_switch(0, zones[0].tasks[0].machine, false);
    machine_switch(0, zones[0].tasks[second].machine, false);
    AWAIT(zones[0].tasks[6].incarnation && ch_sim_running(world->servers[6].node), REPLACE_S + 10);
    rest(300 * CH_MS);
    ch_sim_disk_hang(world->servers[6].node, true);
    AWAIT(choice_get().tasks[0] == 6, 10);
    expect_no_step(REPLACE_S);
    ch_sim_disk_hang(world->servers[6].node, false);
    AWAIT(has_settled(6), 2 * HEAL_S);
    expect_only_failovers();
}

Test(losses_sim, the_next_replacement_waits_until_the_last_successor_votes)
{
    fleet_run(ch_sim_seed(1), &(struct story){ one_after_the_other, 1, .machines = 8, .shards = 2,
                                               .commits = true, .flag = REPLACE_AFTER });
}

/* ---- a mishap at each step ---- */

enum step { STEP_SILENT, STEP_STARTED, STEP_PLANNED, STEP_VOTES, STEP_STOPPED, STEPS };
enum { LOST = 1, HEALTHY = 2, SUCCESSOR = 3 }; /* tasks */
static enum step step;
static int lost_machine;
static uint64_t lost_incarnation;

static CH_WAITS bool successor_votes(void)
{
    size_t leader = world_leader(world, 0);
    const Strata__Consensus__V1__GetGroupReply *group =
        leader == SIZE_MAX ? NULL : placed_group(world, leader, 0, &arena);
    for (size_t i = 0; group && i < group->n_members; i++)
        if (clu_str_same(world->servers[SUCCESSOR].target, group->members[i]->member->target))
            return group->members[i]->member->voter;
    return false;
}

static CH_WAITS bool has_reached(enum step goal)
{
    return goal == STEP_STARTED   ? choice_get().version != 0
           : goal == STEP_PLANNED ? choice_get().tasks[LOST] == SUCCESSOR
           : goal == STEP_VOTES   ? successor_votes()
                                  : !zones[0].tasks[LOST].placed;
}

/* Loses a machine, and returns at the step, or within a second after it. */
static CH_WAITS void lose_until_step(void)
{
    machines_on(0);
    SET(0, CH_SCALING_SWITCH_NAME, "on");
    lost_machine = zones[0].tasks[LOST].machine;
    lost_incarnation = zones[0].tasks[LOST].placed;
    machine_switch(0, lost_machine, false);
    rest((REPLACE_S - 2) * CH_S);
    for (ch_time end = ch_in(env, HEAL_S * CH_S); step != STEP_SILENT && !has_reached(step);) {
        cr_assert_lt(ch_now(env), end);
        rest(20 * CH_MS);
    }
    rest((ch_time)below(2) * (ch_time)below(CH_S));
}

/* Before the successor votes, two of three are down. So the cluster can only wait for the
 * second. */
static CH_WAITS void second_failure(void)
{
    lose_until_step();
    int machine = zones[0].tasks[HEALTHY].machine;
    machine_switch(0, machine, false);
    rest(15 * CH_S);
    machine_switch(0, machine, true);
    AWAIT(has_settled(3) && !zones[0].tasks[LOST].placed, 2 * HEAL_S);
    if (step == STEP_STOPPED)
        expect_only_failovers();
}

static CH_WAITS void machine_returns(void)
{
    lose_until_step();
    machine_switch(0, lost_machine, true);
    rest(2 * HEAL_S * CH_S);
    cr_assert(has_settled(3), "an idle cluster keeps no further txserver");
    expect_only_failovers();
}

static CH_WAITS void successor_dies(void)
{
    lose_until_step();
    AWAIT(zones[0].tasks[SUCCESSOR].placed, HEAL_S);
    int machine = zones[0].tasks[SUCCESSOR].machine;
    machine_switch(0, machine, false);
    rest(REPLACE_S * CH_S);
    AWAIT(has_settled(3), 2 * HEAL_S);
    expect_only_failovers();
    cr_assert_eq(machines_known(), 7);
}

/* All machines fail. That of a healthy member survives, and the silent one turns up again. */
static CH_WAITS void cluster_is_recovered(void)
{
    lose_until_step();
    commits_pause(true);
    for (int machine = 0; machine < MACHINES_MAX; machine++)
        machine_switch(0, machine, false);
    rest(2 * CH_S);
    bool was_stopped = !zones[0].tasks[LOST].placed;
    unsigned founders = cluster_recover((int[]){ LOST, HEALTHY }, 2, lost_incarnation);
    cr_assert_eq(founders & ~(1U << HEALTHY), 0U);
    cr_assert_eq(zones[0].tasks[LOST].keeps_data, !was_stopped);
    zones[0].tasks[LOST].keeps_data &= zones[0].tasks[LOST].incarnation != 0;
    commits_pause(false);
    machines_on(0);
    AWAIT(has_settled(3), WAIT_S);
}

static void at_each_step(uint64_t first_seed, void (*tell)(void))
{
    FOR_SEEDS (seed, first_seed, 3)
        for (step = 0; step < STEPS; step++)
            fleet_run(seed, &(struct story){ tell, 1, .commits = true, .flag = REPLACE_AFTER });
}

Test(losses_sim, a_second_failure_at_each_step)
{
    at_each_step(100, second_failure);
}

Test(losses_sim, the_machine_returns_at_each_step)
{
    at_each_step(200, machine_returns);
}

Test(losses_sim, the_successor_dies_at_each_step)
{
    at_each_step(300, successor_dies);
}

Test(losses_sim, the_cluster_is_recovered_at_each_step)
{
    at_each_step(400, cluster_is_recovered);
}

/* ---- a cluster's life ---- */

enum { EVENTS = 8, MACHINES = 7 };

/* -1: there is none. */
static int machine_choose(size_t zone, bool on, const bool *lost)
{
    for (int i = 0, from = (int)below(MACHINES); i < MACHINES; i++)
        if (zones[zone].on[(from + i) % MACHINES] == on && !lost[(from + i) % MACHINES])
            return (from + i) % MACHINES;
    return -1;
}

static CH_WAITS void grow(size_t zone, const bool *lost)
{
    for (int count = 1 + (int)below(3), machine;
         count > 0 && (machine = machine_choose(zone, false, lost)) >= 0; count--)
        machine_switch(zone, machine, true);
    zones[zone].loaded = below(3) > 0;
    rest((ch_time)(20 + below(50)) * CH_S);
    zones[zone].loaded = false;
}

/* Only a lost master needs a command. Most other machines stay silent for good. The time to heal is
 * fixed, so that a cluster which fails to heal is not waited for. */
static CH_WAITS void fail(size_t zone, bool *lost)
{
    int machine = machine_choose(zone, true, lost);
    bool reboots = below(2);
    machine_switch(zone, machine, false);
    rest((ch_time)below((REPLACE_S + 15) * CH_S));
    if (reboots) {
        machine_switch(zone, machine, true);
    } else if (machine < MASTERS || below(4) == 0) { /* strata machine replace */
        machine_forget(zone, machine);
        machine_switch(zone, machine, true);
    } else {
        lost[machine] = true;
        rest(REPLACE_S * CH_S);
    }
    rest(HEAL_S * CH_S);
}

static CH_WAITS void life(void)
{
    bool lost[WORLD_ZONES_MAX][MACHINES] = { { false } };
    for (size_t zone = 0; zone < world->zone_count; zone++)
        SET(zone, CH_SCALING_SWITCH_NAME, "on");
    for (int event = 0; event < EVENTS; event++) {
        size_t zone = below(2) ? 0 : below(world->zone_count);
        if (event == 0 || below(4) == 0)
            grow(zone, lost[zone]);
        else
            fail(zone, lost[zone]);
        expect_only_failovers();
    }
    fprintf(stderr, "longest commit: %d ms\n", (int)(longest_commit / CH_MS));
}

static void live(uint64_t seed, size_t zone_count)
{
    fleet_run(seed,
              &(struct story){ life, zone_count, .machines = MACHINES, .shards = 2 + seed / 2 % 5,
                               .commits = true, .masters = true, .flag = REPLACE_AFTER });
}

Test(losses_sim, no_database_is_down_for_longer_than_a_failover)
{
    FOR_SEEDS (seed, 1000, 12)
        live(seed, 1);
}

/* Three zones fill a Raft group, so that a successor finds no room beside the old member. */
Test(losses_sim, nor_is_one_in_two_or_three_zones)
{
    FOR_SEEDS (seed, 2000, 6)
        live(seed, 2 + seed % 2);
}
