/* test_outage.c: how long clients stand still when a machine is cut off from everybody, while it
 * runs on and takes itself for the owner of all it had: its tablets, its logs, its lead.
 *
 * About 3 s, mostly; 5 to 7 s when it was that of the leading clustermaster, the tabletmaster and
 * the tabletservers at once: 1.5 s until the next clustermaster leads, 3 s until the old leases are
 * surely over, and a second for each step that still tries the dead machine's blockserver. */
#include "cell.h"
#include "test.h"

enum { OUTAGE_MS_MAX = 9000, CUT_S = 20, HEALTHY_S = 60, RUN_S = 1000, PROBES = 4 };

struct probe {
    struct ch_gate *gate;
    size_t index;
    ch_time last, worst; /* when a commit and its reading back last succeeded */
};
static bool stop;

/* One entity a probe, so that each has a place of its own in the tables. */
static CH_WAITS bool write_and_read(struct ds_api *api, struct base_arena *arena, size_t index,
                                    int64_t value)
{
    const char *name = base_arena_printf(arena, "%c%zu", (char)('a' + index * 6), index);
    ds_entity *entity = ds_entity_new(arena, "Probe", name), *found = NULL;
    ds_key *key = ds_key_new(arena, "Probe", name);
    ds_set_int(arena, entity, "n", value);
    ds_mutation *mutation = ds_upsert(arena, entity);
    return ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE &&
           ds_lookup(api, arena, BASE_BYTES_EMPTY, &key, 1, &found) && found;
}

static void probe_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct probe *probe = arg;
    struct ds_api api;
    ds_open(&api, cell_env(), probe->index);
    probe->last = ch_now(cell_env());
    for (int64_t i = 0; !stop; i++) {
        struct base_arena arena = { 0 };
        if (write_and_read(&api, &arena, probe->index, i)) {
            ch_time now = ch_now(cell_env());
            probe->worst = now - probe->last > probe->worst ? now - probe->last : probe->worst;
            probe->last = now;
        }
        base_arena_free(&arena);
        cell_rest(10 * CH_MS, 50 * CH_MS);
    }
    ds_close(&api);
}

static void cut_off(size_t machine, bool cut)
{
    const char *host = cell.machines[machine].host, *tester = "10.255.255.1";
    for (size_t i = 0; i <= CELL_MACHINES; i++) {
        const char *other = i < CELL_MACHINES ? cell.machines[i].host : tester;
        if (i == machine)
            continue;
        ch_sim_net_cut(cell.sim, host, other, cut);
        ch_sim_net_cut(cell.sim, other, host, cut);
    }
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct probe probes[PROBES];
    struct ch_gate gate;
    ch_time worst = 0;
    stop = false;
    cell_up();
    ch_gate_init(&gate, cell_env(), "probes");
    for (size_t i = 0; i < PROBES; i++) {
        probes[i] = (struct probe){ .index = i };
        MUST(base_status_drop(ch_gate_spawn(&gate, "probe", probe_main, &probes[i])) == BASE_OK,
             "no probe");
    }
    cell_rest(5 * CH_S, 6 * CH_S);
    for (size_t machine = 0; machine < CELL_MACHINES; machine++) {
        for (size_t i = 0; i < PROBES; i++)
            probes[i].worst = 0;
        cut_off(machine, true);
        cell_rest(CUT_S * CH_S, CUT_S * CH_S);
        for (size_t i = 0; i < PROBES; i++) {
            ch_time still = ch_now(cell_env()) - probes[i].last;
            ch_time gap = still > probes[i].worst ? still : probes[i].worst;
            worst = gap > worst ? gap : worst;
            fprintf(stderr, "m%zu cut off: probe %zu stood still for %.2f s\n", machine + 1, i,
                    (double)gap / 1e9);
        }
        cut_off(machine, false);
        cell_wait_healthy(HEALTHY_S * CH_S);
        cell_rest(2 * CH_S, 2 * CH_S);
    }
    stop = true;
    ch_gate_join_always(&gate);
    cell_down();
    MUST(worst < OUTAGE_MS_MAX * CH_MS, "clients stood still for %.2f s", (double)worst / 1e9);
}

Test(sim_cell, a_machine_that_is_cut_off_costs_others_seconds, .timeout = 600)
{
    static const struct cell_options honest = { 0 };
    cell_begin(ch_sim_seed(1), &honest);
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}
