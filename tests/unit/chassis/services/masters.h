/* masters.h: three simulated masters that serve a cell's names, for tests of their clients. */
#ifndef TESTS_MASTERS_H
#define TESTS_MASTERS_H

#include "names_double.h"
#include "ok.h"

enum { MEMBERS = NAMES_DOUBLE_MEMBERS };
static const char masters[] = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
static const char *const addresses[MEMBERS] = { "10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000" };

static struct ch_sim *sim;
static struct names_double *names;
static struct ch_sim_node *nodes[MEMBERS];

/* Runs body(env) on a fiber of the tester. */
static void run(ch_fiber_fn *body)
{
    sim = ch_sim_new(ch_sim_seed(7));
    names = names_double_new();
    for (int i = 0; i < MEMBERS; i++)
        nodes[i] = names_double_node(names, sim, addresses[i]);
    ch_sim_run(sim, NULL, NULL, ch_sim_now(sim) + 10 * CH_MS);
    ch_sim_do(sim, body, ch_sim_tester_env(sim), ch_sim_now(sim) + 600 * CH_S);
    ch_sim_free(sim);
    names_double_free(names);
}

#endif
