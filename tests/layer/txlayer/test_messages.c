/* test_messages.c: counts the messages that txservers answer for a request. A message costs a
 * thread as much as several requests do, so their number bounds what shards can gain. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/metrics.h"
#include "chassis/scaling.h"
#include "groups.h"
#include "memory/database.h"

enum { SERVERS = 6, CLIENTS = 6, REQUESTS = 18 };

static struct ch_env *envs[SERVERS];

static void note_env(struct ch_env *started, const struct world_server *server)
{
    envs[server - server->world->servers] = started;
}

/* The messages of clients and of other shards. Raft's are not among them. */
static uint64_t messages(void)
{
    static const char CALLS[] =
        "\nstrata_rpc_server_calls_total{method=\"strata.txlayer.v1.TxLayer/";
    struct base_buf text = { 0 };
    uint64_t count = 0;
    for (size_t i = 0; i < world->server_count; i++)
        ch_metrics_text(envs[i], &text);
    base_buf_put_u8(&text, 0);
    for (char *at = (char *)text.data; (at = strstr(at, CALLS));) {
        at = strchr(at, '}') + 1;
        count += strtoull(at, NULL, 10);
    }
    base_buf_free(&text);
    return count;
}

/* ---- the cost of owners ---- */

enum request { LOOKUP, QUERY, UPDATE };

struct caller {
    enum request request;
    struct txn_client *client;
    size_t number;
};

static void run_caller(void *arg)
{
    CH_FIBER_ENTRY();
    struct caller *caller = arg;
    struct base_arena arena = { 0 };
    for (size_t i = 0; i < REQUESTS; i++) {
        struct base_bytes group = base_bytes(&"abcdef"[(caller->number / CLIENTS + i) % 6], 1);
        uint64_t id[2] = { 1, ++next_id }, at;
        const char *key = base_arena_printf(&arena, "%.*s%zu", BASE_FMT(group), caller->number);
        struct txn_write write = { .key = { group, base_bytes_str(key) }, .value = group };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, sizeof(id)) };
        struct txn_value value;
        struct txn_page page;
        if (caller->request == LOOKUP)
            OK(txn_get(caller->client, "db", 0, &write.key, 1, soon(), &arena, &value, NULL));
        else if (caller->request == QUERY)
            OK(txn_scan(caller->client, "db", 0, &(struct txn_scan){ .limit = 10 }, soon(), &arena,
                        &page));
        else
            OK(txn_commit(caller->client, "db", &commit, soon(), &at));
    }
    base_arena_free(&arena);
}

static CH_WAITS double messages_for(enum request request, struct txn_client **clients, size_t count)
{
    struct caller *callers = calloc(count, sizeof(*callers));
    for (size_t i = 0; i < count; i++)
        callers[i] = (struct caller){ request, clients[i % CLIENTS], i };
    uint64_t before = messages();
    ch_gather_each("callers", run_caller, callers, count, sizeof(*callers));
    free(callers);
    return (double)(messages() - before) / (double)(count * REQUESTS);
}

static void owners_grow(void *arg)
{
    CH_FIBER_ENTRY();
    /* For a lookup, a query and an update: alone, and with 32 in flight at each client. */
    static const struct {
        size_t owners;
        double alone[3], together[3];
    } most[] = { { 1, { 1.1, 1.1, 1.1 }, { 0.08, 0.08, 0.06 } },
                 { 3, { 1.9, 3.1, 1.8 }, { 0.33, 0.24, 0.33 } },
                 { 6, { 2.1, 6.1, 1.9 }, { 0.45, 0.45, 0.45 } } };
    struct ch_naming *naming = world_naming(world, 0);
    struct txn_client *clients[CLIENTS];
    uint32_t first = txn__shard_of(BASE_BYTES_LIT("db"), SERVERS);
    for (size_t i = 0; i < CLIENTS; i++)
        clients[i] = world_client(world, naming, 0);
    rest(20 * CH_S);
    for (size_t row = 0; row < 3; row++) {
        for (size_t part = 1, owners = most[row].owners; part < owners; part++)
            OK(txn_move(client, "db", base_bytes(&"abcdef"[part * 6 / owners], 1), BASE_BYTES_EMPTY,
                        (uint32_t)(first + part) % SERVERS, soon()));
        rest(400 * CH_S); /* until then, a blind write also asks the former owner (M2) */
        messages_for(UPDATE, clients, CLIENTS); /* the clients learn the map */
        for (enum request request = LOOKUP; request <= UPDATE; request++) {
            double alone = messages_for(request, clients, 1);
            double together = messages_for(request, clients, 32 * CLIENTS);
            const char *const names[] = { "a lookup", "a query", "an update" };
            fprintf(stderr, "%zu owners, %s: %.2f messages alone, %.2f together\n",
                    most[row].owners, names[request], alone, together);
            cr_assert(alone >= 1 && alone <= most[row].alone[request]);
            cr_assert_leq(together, most[row].together[request]);
        }
    }
    for (size_t i = 0; i < CLIENTS; i++)
        txn_client_free(clients[i]);
    ch_naming_free(naming);
}

Test(messages, for_a_request_at_one_three_and_six_owners)
{
    world_on_start = note_env;
    run(owners_grow, SERVERS, (const char *const[]){ "--shards=6", "--spread-commits=0", NULL });
}

/* ---- overload ---- */

static uint64_t scans;
static bool over;

static void run_scanner(void *unused)
{
    CH_FIBER_ENTRY();
    for (; !over; scans++) {
        struct base_arena arena = { 0 };
        struct txn_page page;
        OK(txn_scan(client, "db", 0, &(struct txn_scan){ .limit = 10 }, soon(), &arena, &page));
        cr_assert(page.more || page.count == 3);
        base_arena_free(&arena);
    }
}

/* Returns the messages for a scan, while the owners take `lag` to answer each other. */
static CH_WAITS double scan_slowly(ch_time lag, float busy)
{
    for (size_t i = 0; i < 3; i++) {
        ch_thread_load_simulate(envs[i], (struct ch_thread_load){ busy });
        for (size_t k = 1; k < 3; k++)
            ch_sim_net_slow(world->sim, world->servers[i].host, world->servers[(i + k) % 3].host,
                            lag / 2);
    }
    uint64_t messages_before = messages(), scans_before = scans;
    rest(4 * CH_S);
    return (double)(messages() - messages_before) / (double)(scans - scans_before);
}

static void overloaded(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather scanners;
    spread_abc();
    set("a=1 b=1 c=1");
    ch_gather_init(&scanners, "scanners");
    for (int i = 0; i < 64; i++)
        ch_gather_add(&scanners, run_scanner, NULL);
    double prompt = scan_slowly(20 * CH_MS, 1), crowded = scan_slowly(240 * CH_MS, 1);
    cr_assert_eq(probes("txlayer question asked again alone"), 0U);
    cr_assert_leq(crowded, 1.2 * prompt);
    double idle = scan_slowly(240 * CH_MS, 0);
    cr_assert_gt(idle, 3 * crowded, "at idle owners, a slow scan must hold up no other");
    over = true;
    ch_gather_wait(&scanners);
}

Test(messages, crowded_owners_are_asked_nothing_twice)
{
    world_on_start = note_env;
    run(overloaded, 3,
        (const char *const[]){ "--spread-commits=0", "--follower-reads=false", NULL });
}
