/* cell_clients.c: clients, each a program of its own on a machine of its own: one step of a load
 * after the other, chosen by the seed, until they are told to stop. */
#include "cell.h"
#include "chassis/sync.h"
#include "excused.h"

static const struct cell_load *const loads[LOADS] = {
    &bank_load,      &items_load,    &lists_load, &registers_load, &rows_load,
    &tasks_load,     &indexes_load,  &wide_load,  &databases_load, &tickets_load,
    &hot_lists_load, &counters_load, &past_load
};
enum { THINK_MS = 300, HURRY_MS = 40, HURRY_STEPS = 200, BIG = 100000, SERVED_POLL_MS = 100 };
enum { CROWD_MAX = 6, CROWD_EVERY_MS = 400 };

static bool is_on(size_t load)
{
    return (cell.options.loads ? cell.options.loads : LOADS_ALL) >> load & 1;
}

void cell_loads_begin(struct ds_api *api)
{
    MUST(cell.options.mode != CELL_PESSIMISTIC || ds_set_pessimistic(api, &cell.arena, true),
         "the database stays optimistic: %s", api->said);
    for (size_t i = 0; i < LOADS; i++)
        if (is_on(i))
            loads[i]->begin(api);
}

void cell_loads_check(struct ds_api *api)
{
    for (size_t i = 0; i < LOADS; i++) {
        struct base_arena arena = { 0 };

        if (is_on(i))
            loads[i]->check(api, &arena);
        base_arena_free(&arena);
    }
}

void cell_loads_free(void)
{
    for (size_t i = 0; i < LOADS; i++)
        if (loads[i]->free)
            loads[i]->free();
}

static uint64_t missing(const struct cell_client *client)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < LOADS; i++)
        bits |= is_on(i) && !(client->kinds_done >> i & 1) ? UINT64_C(1) << i : 0;
    return bits;
}

/* While somebody waits for all of them, rather one that this client has not got through with. */
static size_t choose(struct ch_env *env, const struct cell_client *client)
{
    bool any = ch_random_below(env, 2);
    size_t load;

    do
        load = ch_random_below(env, cell.options.loads > LOADS_ALL ? LOADS : LOADS_USUAL);
    while (!is_on(load) || (!any && missing(client) && !(missing(client) >> load & 1)));
    return load;
}

struct crowd {
    struct ds_api *api;
    cell_caller_fn *caller;
    bool done;
};

static void caller_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct crowd *crowd = arg;
    struct base_arena arena = { 0 };

    if (crowd->caller(crowd->api, &arena))
        crowd->done = true;
    base_arena_free(&arena);
}

bool cell_crowd(struct ds_api *api, cell_caller_fn *caller)
{
    struct crowd crowd = { api, caller, false };
    ch_time period = CROWD_EVERY_MS * CH_MS;

    (void)!ch_sleep_until(api->env, ch_in(api->env, period - ch_sim_now(cell.sim) % period));
    ch_gather_many("crowd", 1 + ch_random_below(api->env, CROWD_MAX), caller_main, &crowd);
    return crowd.done;
}

static int client_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_client *client = arg;
    struct ds_api api;
    ch_time counts_from = 0;

    ds_open(&api, env, client->index);
    while (!cell.stop && !ch_cancelled()) {
        size_t load = choose(env, client);
        /* They think, or in some worlds they are in a hurry for a while, so that they meet. */
        bool hurry = cell.seed % 3 == 0 && cell.value_max < BIG && client->done < HURRY_STEPS;
        uint64_t think_ms = hurry ? HURRY_MS : THINK_MS;
        struct base_arena arena = { 0 };
        bool done = loads[load]->step(&api, &arena, client);

        /* A step that fails gives its checker nothing that must be there. In an outage steps fail
         * at once, so only one a second counts. */
        if (done || ch_now(env) >= counts_from) {
            excused_add(base_arena_printf(&arena, "steps of %s", loads[load]->name), !done, 1);
            counts_from = done ? 0 : ch_in(env, CH_S);
        }
        if (done) {
            client->done++;
            client->kinds_done |= UINT64_C(1) << load;
        }
        base_arena_free(&arena);
        (void)!ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, think_ms) * CH_MS));
    }
    ds_close(&api);
    return 0;
}

void cell_clients_start(void)
{
    cell.stop = false;
    for (size_t i = 0; i < CELL_CLIENTS; i++) {
        struct cell_client *client = &cell.clients[i];

        client->index = i;
        snprintf(client->name, sizeof(client->name), "client%zu", i);
        snprintf(client->host, sizeof(client->host), "10.0.9.%zu", i + 1);
        if (!client->node)
            client->node = ch_sim_node(cell.sim, client->name, client->host);
        ch_sim_start(client->node, client_main, client);
    }
}

void cell_clients_stop(void)
{
    bool running = true;

    cell.stop = true;
    while (running) {
        running = false;
        for (size_t i = 0; i < CELL_CLIENTS; i++)
            running |= ch_sim_running(cell.clients[i].node);
        cell_rest(SERVED_POLL_MS * CH_MS, SERVED_POLL_MS * CH_MS);
    }
}

static const char *names_of(struct base_arena *arena, uint64_t bits)
{
    const char *text = "";

    for (size_t i = 0; i < LOADS; i++)
        if (bits >> i & 1)
            text = base_arena_printf(arena, "%s %s", text, loads[i]->name);
    return text;
}

void cell_wait_served(ch_time bound)
{
    ch_time deadline = ch_in(cell_env(), bound);

    for (size_t i = 0; i < CELL_CLIENTS; i++)
        cell.clients[i].kinds_done = 0;
    for (size_t i = 0; i < CELL_CLIENTS; i++)
        while (missing(&cell.clients[i])) {
            MUST(ch_now(cell_env()) < deadline,
                 "after %.0f s of peace client %zu has never got through with%s",
                 (double)bound / 1e9, i, names_of(&cell.arena, missing(&cell.clients[i])));
            cell_rest(SERVED_POLL_MS * CH_MS, SERVED_POLL_MS * CH_MS);
        }
}
