/* sim_meter.c: lets the CPU time of one node pass on the simulated clock. */

#include "fiber/clock.h"
#include "fiber/fiber_int.h"
#include "sim_int.h"

void ch_sim_meter(struct ch_sim_node *node, struct ch_sim_meter *meter)
{
    node->meter = meter;
}

void ch__sim_run_metered(struct ch_sim_node *node, struct ch_fiber *fiber)
{
    struct ch_sim *sim = node->sim;
    struct ch_sim_meter *meter = node->meter;
    ch_time begin = ch__clock_read(CLOCK_THREAD_CPUTIME_ID);
    sim->loop.slice_start = sim->now - CH_MS; /* the fiber yields wherever it offers to */
    ch_fiber_enter(&sim->loop, fiber);
    ch_time took = ch__clock_read(CLOCK_THREAD_CPUTIME_ID) - begin;
    sim->now += took;
    sim->instant_steps = 0;
    meter->cpu += took;
    if (took > meter->longest)
        meter->longest = took;
}
