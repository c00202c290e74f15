/* test_shares.c: the shares of followers (memory/shares.h), in a model whose loads follow them. */
#include <math.h>
#include <sys/param.h>

#include "memory/shares.h"
#include "test.h"

struct model {
    float demand;   /* of the reads, in threads */
    float other[3]; /* each member's load without them; the leader is last */
    float log_bytes;
    bool lagging; /* the followers cannot catch up */
    struct txn__shares shares;
    float own;
    bool on;
    unsigned switches;
};

/* The loads that a step sees follow from the shares before the previous step. */
static void run(struct model *model, int steps)
{
    model->shares.count = 2;
    for (struct txn__shares old = model->shares; steps--;) {
        float left = model->demand;
        for (size_t i = 0; i < 2; i++) {
            float part = old.followers[i].share * model->demand;
            model->shares.followers[i].able = true;
            model->shares.followers[i].silent = model->lagging && model->shares.followers[i].wanted;
            model->shares.followers[i].seen =
                (struct txn__reader_load){ MIN(1, part + model->other[i]), part * 10000 };
            left -= part;
        }
        old = model->shares;
        model->own = MIN(1, left + model->other[2]);
        bool on =
            txn__shares_step(&model->shares, (struct txn__reader_load){ model->own, left * 10000 },
                             model->log_bytes);
        model->switches += on != model->on;
        model->on = on;
    }
}

Test(shares, become_equal_and_do_not_flap_at_any_demand)
{
    for (int percent = 1; percent < 290; percent += 2) {
        struct model model = { (float)percent / 100 };
        run(&model, 30);
        for (int round = 0; round < 10; round++, run(&model, 7))
            cr_assert_float_eq(model.own, model.demand / (percent < 60 ? 1 : 3), 0.03, "%d",
                               percent);
        cr_assert_eq(model.switches, percent < 60 ? 0U : 1U, "%d", percent);
    }
}

Test(shares, end_when_the_leader_can_bear_the_reads)
{
    struct model model = { 2 };
    run(&model, 20);
    model.demand = 0.5f;
    run(&model, 20);
    cr_assert(model.on);
    model.demand = 0.3f;
    run(&model, 20);
    cr_assert(!model.on && model.switches == 2);
}

Test(shares, leave_out_a_follower_that_is_busy_otherwise)
{
    struct model model = { 1, { 0.95f } };
    run(&model, 30);
    cr_assert_not(model.shares.followers[0].wanted);
    cr_assert_float_eq(model.shares.followers[1].share, 0.5, 0.03);
}

Test(shares, take_nearly_all_reads_from_a_leader_that_is_busy_with_commits)
{
    struct model model = { 0.3f, { 0, 0, 0.7f } };
    run(&model, 30);
    cr_assert(model.own > 0.71f && model.own < 0.72f);
}

Test(shares, are_not_worth_it_for_few_reads_among_many_writes)
{
    struct model model = { 0.05f, { 0, 0, 0.9f }, .log_bytes = 10e6f };
    run(&model, 30);
    cr_assert_eq(model.switches, 0U);
}

Test(shares, outlast_a_short_silence_and_rest_after_a_long_one)
{
    struct model model = { 1 };
    run(&model, 20);
    model.lagging = true;
    run(&model, 2);
    cr_assert_gt(model.shares.followers[0].share, 0.3f);
    run(&model, 25);
    cr_assert(!model.on && model.switches == 2);
    model.lagging = false;
    run(&model, 10);
    cr_assert(model.on);
}

static void expect_part(struct txn__shares *shares, uint64_t flow, float reads, float from,
                        float to)
{
    struct txn__flow_part part = txn__shares_part(shares, flow, reads);
    cr_assert_float_eq(part.from, from, 0.001, "flow %d", (int)flow);
    cr_assert_float_eq(part.to, to, 0.001, "flow %d", (int)flow);
}

Test(shares, each_flow_gets_a_part_as_long_as_its_share_of_the_reads)
{
    struct txn__shares shares = { 0 };
    expect_part(&shares, 7, 1000, 0, 1);
    expect_part(&shares, 3, 3000, 0.25f, 1);
    expect_part(&shares, 7, 1000, 0, 0.25f);
    expect_part(&shares, 5, NAN, 0, 1);
    expect_part(&shares, 5, INFINITY, 0, 1);
    for (int step = 0; step < 3; step++) { /* flow 7 has ended */
        expect_part(&shares, 3, 3000, 0.25f, 1);
        txn__shares_step(&shares, (struct txn__reader_load){ 1, 4000 }, 0);
    }
    expect_part(&shares, 3, 3000, 0, 1);
}

Test(shares, a_flow_without_a_place_uses_all_readers)
{
    struct txn__shares shares = { 0 };
    for (uint64_t flow = 1; flow <= TXN__FLOWS_MAX; flow++)
        expect_part(&shares, flow, 100, 1 - 1 / (float)flow, 1);
    expect_part(&shares, 1000, 100, 0, 1);
    expect_part(&shares, 1, 100, 0, 1.0f / TXN__FLOWS_MAX);
}
