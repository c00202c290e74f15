/* A plan takes a step only when it pays, and under a steady load the steps come to an end. */
#include <stdlib.h>

#include "placing/plan.h"
#include "test.h"

enum { HOSTS = 3, TABLETS = 24 };

struct world {
    struct {
        int host;
        float requests; /* a second */
        uint64_t mib;
    } tablets[TABLETS];
    float cost, starved; /* seconds a request; of host 0 */
    bool door;           /* all requests come to host 0 */
    bool one_computer, divisible;
    bool small; /* all hosts have CPU quotas, and other work */
};

static Strata__Tablet__V1__ReportReply report_of(const struct world *world, int host,
                                                 struct base_arena *arena)
{
    Strata__Tablet__V1__ReportReply report = { .starved = host ? 0 : world->starved };
    report.tablets = base_arena_calloc(arena, TABLETS, sizeof(void *));
    report.passed = base_arena_calloc(arena, TABLETS, sizeof(void *));
    for (int i = 0; i < TABLETS; i++) {
        float requests = world->tablets[i].requests, direct = world->door && !host ? requests : 0;
        Strata__Tablet__V1__PassedOn passed = { .tablet = i, .requests = direct };
        Strata__Tablet__V1__TabletReport tablet = { .id = i,
                                                    .table = 16 + i,
                                                    .serving = true,
                                                    .file_bytes = world->tablets[i].mib << 20,
                                                    .requests = requests,
                                                    .direct = direct,
                                                    .load = requests * world->cost,
                                                    .divisible = world->divisible };
        if (world->tablets[i].host == host)
            report.tablets[report.n_tablets++] = base_arena_memdup(arena, &tablet, sizeof(tablet));
        else
            report.passed[report.n_passed++] = base_arena_memdup(arena, &passed, sizeof(passed));
        report.busy += world->tablets[i].host == host ? tablet.load : direct * 150e-6f;
    }
    if (world->small)
        report.starved = report.busy > 0.075f ? 0.75f : 0.4f;
    report.busy_before = report.busy;
    return report;
}

/* Plans a step, and takes it if it is a move. No tablet ever rests. */
static enum tab_step step(struct world *world)
{
    struct base_arena arena = { 0 };
    struct tab_atlas atlas = { 0 };
    Strata__Tablet__V1__ReportReply reports[HOSTS];
    for (int i = 0; i < HOSTS; i++) {
        reports[i] = report_of(world, i, &arena);
        const char *address =
            base_arena_printf(&arena, "%d.0.0.%d:1", world->one_computer ? 127 : 10, i);
        tab_atlas_learn(&atlas, tab_atlas_host(&atlas, base_arena_printf(&arena, "%d", i), address),
                        &reports[i], 0);
    }
    tab_atlas_order(&atlas);
    tab_atlas_learn_doors(&atlas, atlas.hosts, &reports[0]);
    struct tab_plan plan = tab_plan_next(
        &atlas, &(struct tab_plan_rules){
                    .measured = true, .slack_bytes = 1 << 30, .scaling = world->small });
    if (plan.step == TAB_MOVE)
        world->tablets[plan.tablet->report.id].host = atoi(plan.to->server);
    tab_atlas_free(&atlas);
    base_arena_free(&arena);
    return plan.step;
}

Test(plan, load_is_spread_only_when_that_pays)
{
    struct world world = { { { 0, 9000 } }, .cost = 100e-6f, .divisible = true };
    cr_assert_eq(step(&world), TAB_SPLIT);
    world.door = true;
    cr_assert_eq(step(&world), TAB_STAY, "to pass a request on costs as much as to answer it");
    world.cost = 1e-3f;
    world.tablets[0].requests = 700;
    cr_assert_eq(step(&world), TAB_STAY, "the server is not busy");
    world.starved = 0.3f;
    cr_assert_eq(step(&world), TAB_SPLIT);
    world.one_computer = true;
    cr_assert_eq(step(&world), TAB_STAY, "the others would wait for the same cores");
}

Test(plan, bytes_are_spread_and_a_few_more_tablets_are_not)
{
    struct world world = { 0 };
    int left = TABLETS;
    cr_assert_eq(step(&world), TAB_STAY);
    for (int i = 0; i < TABLETS; i++)
        world.tablets[i].mib = 250;
    while (left > 0 && step(&world) == TAB_MOVE)
        left--;
    cr_assert_eq(left, 10);
}

Test(plan, no_steady_load_makes_tablets_flap)
{
    int all = 0;
    for (unsigned seed = 1; seed <= 2000; seed++) {
        unsigned state = seed;
        struct world world = { .cost = 20e-6f * (float)(1 + rand_r(&state) % 40),
                               .door = seed & 1,
                               .one_computer = seed & 2,
                               .starved = seed & 4 ? 0.25f : 0 };
        for (int i = 0; i < TABLETS; i++) {
            world.tablets[i].host = rand_r(&state) % (1 + seed % HOSTS);
            world.tablets[i].mib = rand_r(&state) % 256;
            world.tablets[i].requests =
                rand_r(&state) % 3 ? 0 : (float)(rand_r(&state) % 30) / 100 / world.cost;
        }
        for (int moves = 0; step(&world) == TAB_MOVE; moves++, all++)
            cr_assert_lt(moves, 2 * TABLETS, "seed %u", seed);
    }
    cr_assert_gt(all, 2000);
}

Test(plan, starved_servers_share_their_load_and_come_to_rest)
{
    struct world world = { { { 0, 900 } }, .cost = 100e-6f, .small = true };
    cr_assert_eq(step(&world), TAB_STAY, "the tablet would starve its next server too");
    world.divisible = true;
    cr_assert_eq(step(&world), TAB_SPLIT);
    world.one_computer = true;
    cr_assert_eq(step(&world), TAB_STAY);
    for (unsigned seed = 1; seed <= 200; seed++) {
        unsigned state = seed, used = 0;
        world = (struct world){ .cost = 250e-6f, .small = true };
        for (int i = 0; i < 8; i++)
            world.tablets[i].requests = (float)(100 + rand_r(&state) % 100);
        for (int moves = 0; step(&world) == TAB_MOVE; moves++)
            cr_assert_lt(moves, 8, "seed %u", seed);
        for (int i = 0; i < 8; i++)
            used |= 1u << world.tablets[i].host;
        cr_assert_eq(used, 7, "seed %u", seed);
    }
}

Test(plan, servers_follow_the_data_but_not_its_compactions)
{
    static const unsigned steps[][2] = { { 0, 0 },  { 8, 0 },  { 9, 2 },  { 5, 2 }, { 40, 5 },
                                         { 20, 5 }, { 16, 4 }, { 32, 4 }, { 4, 0 } };
    for (size_t i = 1; i < sizeof(steps) / sizeof(steps[0]); i++)
        cr_assert_eq(tab_plan_servers(steps[i][0], 8, steps[i - 1][1]), steps[i][1], "step %zu", i);
    cr_assert_eq(tab_plan_servers(40, 0, 5), 0);
}
