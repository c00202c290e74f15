/* A model of endpoints behind a load balancer. New endpoints must get their share within half a
 * minute, and clients must be left alone where reconnecting does not help. */
#include <string.h>
#include <sys/param.h>

#include "base/codec.h"
#include "service/rebalance.h"
#include "test.h"

enum { ENDPOINTS_MAX = 64, CLIENTS_MAX = 1024, WINDOW_S = CH__REBALANCE_WINDOW_S };
enum policy { LEAST_CONNECTIONS, ROUND_ROBIN, DIRECT };

static struct {
    enum policy policy;
    size_t endpoint_count, client_count, turn;
    uint64_t seed;
    ch_time now;
    struct endpoint {
        struct ch__rebalance state;
        struct ch__endpoint_load load;
        size_t clients, idlest;
    } endpoints[ENDPOINTS_MAX];
    struct client {
        size_t endpoint;
        uint64_t connection;
        unsigned rate;
    } clients[CLIENTS_MAX];
} model;

static uint64_t draw(void)
{
    model.seed++;
    return base_hash(&model.seed, sizeof(model.seed), 0);
}

/* The clients are on the first `old` endpoints. */
static void begin(enum policy policy, size_t old, size_t all, size_t clients, unsigned rate)
{
    uint64_t seed = model.seed;
    memset(&model, 0, sizeof(model));
    model.seed = seed;
    model.policy = policy;
    model.endpoint_count = all;
    model.client_count = clients;
    for (size_t i = 0; i < all; i++)
        model.endpoints[i].load.ready = true;
    for (size_t i = 0; i < clients; i++) {
        model.clients[i] = (struct client){ i % old, draw(), rate };
        model.endpoints[i % old].clients++;
    }
}

/* The load balancer still counts the old connection when it places the new one. */
static void reconnect(struct client *client)
{
    size_t to = model.policy == DIRECT ? client->endpoint : model.turn++ % model.endpoint_count;
    for (size_t i = 0; model.policy == LEAST_CONNECTIONS && i < model.endpoint_count; i++)
        if (model.endpoints[i].clients < model.endpoints[to].clients)
            to = i;
    model.endpoints[client->endpoint].clients--;
    model.endpoints[to].clients++;
    *client = (struct client){ to, draw(), client->rate };
}

static void decide(size_t index)
{
    struct endpoint *own = &model.endpoints[index];
    struct ch__endpoint_load loads[CH__REBALANCE_PEERS];
    size_t peers[CH__REBALANCE_PEERS], count = 0;
    bool taken[ENDPOINTS_MAX] = { 0 };
    taken[index] = true;
    for (size_t peer = own->idlest; count < MIN(model.endpoint_count - 1, CH__REBALANCE_PEERS);
         peer = draw() % model.endpoint_count) {
        if (taken[peer])
            continue;
        taken[peer] = true;
        peers[count] = peer;
        loads[count++] = model.endpoints[peer].load;
    }
    ch__rebalance_end_window(&own->state);
    struct ch__rebalance_choice choice =
        ch__rebalance_choose(&own->state, &own->load, loads, count, model.now, draw());
    own->idlest = choice.idlest ? peers[choice.idlest - loads] : index;
}

/* Returns the number of reconnects. A client's rate varies by a tenth. */
static size_t run(int seconds)
{
    size_t reconnects = 0;
    for (; seconds > 0; seconds -= WINDOW_S) {
        model.now += WINDOW_S * CH_S;
        for (size_t i = 0; i < model.endpoint_count; i++)
            model.endpoints[i].load.rate = 0;
        for (size_t i = 0; i < model.client_count; i++) {
            struct client *client = &model.clients[i];
            for (uint64_t n = (90 + draw() % 21) * client->rate * WINDOW_S / 100; n > 0; n--) {
                struct endpoint *at = &model.endpoints[client->endpoint];
                at->load.rate += 1.0f / WINDOW_S;
                if (ch__rebalance_count(&at->state, client->connection)) {
                    reconnect(client);
                    reconnects++;
                }
            }
        }
        for (size_t i = 0; i < model.endpoint_count; i++)
            decide(i);
    }
    return reconnects;
}

Test(rebalance, new_endpoints_get_their_share_and_then_clients_stay)
{
    static const struct {
        size_t old, all, clients;
    } cases[] = { { 1, 2, 4 },   { 3, 6, 12 }, { 3, 6, 48 },
                  { 3, 4, 200 }, { 6, 7, 70 }, { 32, 64, 512 } };
    for (enum policy policy = LEAST_CONNECTIONS; policy <= ROUND_ROBIN; policy++)
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
            size_t old = cases[i].old, all = cases[i].all, clients = cases[i].clients, moved = 0;
            begin(policy, old, all, clients, 100);
            size_t reconnects = run(30);
            for (size_t k = old; k < all; k++)
                moved += model.endpoints[k].clients;
            reconnects += run(90);
            size_t late = run(120);
            cr_expect(10 * moved * all >= 7 * clients * (all - old) && reconnects <= 3 * clients &&
                          late <= clients / 20,
                      "policy %d, case %zu: %zu moved, by %zu reconnects and %zu late ones", policy,
                      i, moved, reconnects, late);
        }
}

Test(rebalance, a_connection_is_not_chased_around)
{
    begin(ROUND_ROBIN, 1, 3, 1, 1000);
    cr_assert_eq(run(300), 0);
    begin(ROUND_ROBIN, 3, 3, 4, 1000);
    cr_assert_eq(run(300), 0);
    begin(ROUND_ROBIN, 1, 3, 10, 10);
    model.clients[0].rate = 1000;
    uint64_t heavy = model.clients[0].connection;
    run(300);
    cr_assert_eq(model.clients[0].connection, heavy);
}

Test(rebalance, clients_that_come_back_are_asked_ever_more_rarely_until_a_peer_is_new)
{
    begin(DIRECT, 1, 3, 2, 150);
    cr_assert_leq(run(60), 10);
    cr_assert_leq(run(3600), 8);
    cr_assert_leq(run(3600), 2);
    cr_assert_eq(run(30), 0);
    model.policy = LEAST_CONNECTIONS;
    model.endpoints[2].load.since = model.now;
    cr_assert_eq(run(30), 1);
}

Test(rebalance, clients_move_only_from_a_loaded_endpoint_to_one_that_can_help)
{
    static const struct {
        unsigned rate;
        struct ch_thread_load own;
        struct ch__endpoint_load peer;
        bool moves;
    } cases[] = {
        { 5, { 0.05f, 0 }, { .ready = true }, false },
        { 5, { 0.9f, 0 }, { .ready = true, .shares_cores = true }, true },
        { 5, { 0.05f, 0.9f }, { .ready = true }, true },
        { 5, { 0.05f, 0.9f }, { .ready = true, .shares_cores = true }, false },
        { 100, { 0.5f, 0 }, { .ready = false }, false },
        { 100, { 0.5f, 0 }, { .ready = true, .thread.busy = 0.9f }, false },
        { 100, { 0.1f, 0.4f }, { .ready = true, .thread.starved = 0.7f }, false },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(LEAST_CONNECTIONS, 1, 2, 8, cases[i].rate);
        model.endpoints[0].load.thread = cases[i].own;
        model.endpoints[1].load = cases[i].peer;
        cr_expect_eq(run(30) > 0, cases[i].moves, "case %zu", i);
    }
}
