/* AllocateIds never returns an id twice, because programs upsert under such ids. These tests shrink
 * the range until random ids would repeat thousands of times. */
#include <stdio.h>
#include <stdlib.h>

#include "names_double.h"

#include "bed.h"

enum { SERVERS = 3, CLIENTS = 6, BITS = 16, BLOCK = 50, IDS = 12000, KEYS_MAX = 80 };

#define FIRST_ID ((INT64_C(1) << 52) + (INT64_C(1) << 51))

static struct {
    struct ch_service_def def;
    struct server {
        struct ch_sim_node *node;
        struct ch_client *client;
        char address[32], listen[48];
        char *argv[BED_ARGS];
        struct ch_service_args args;
    } servers[SERVERS];
    bool taken[1 << BITS];
    int count, failures;
} world;

static CH_WAITS struct base_status start_with_few_ids(const struct ch_service_start *start,
                                                      void **self)
{
    struct base_status status = qry_service.start(start, self);
    struct qry_server *server = *self;
    server->ids.bits = BITS;
    server->ids.block = BLOCK;
    return status;
}

static void start_servers(struct bed *t)
{
    world.def = qry_service;
    world.def.start = start_with_few_ids;
    for (int i = 0; i < SERVERS; i++) {
        struct server *s = &world.servers[i];
        const char *host = base_arena_printf(&t->arena, "10.0.1.%d", i + 1);
        snprintf(s->address, sizeof(s->address), "%s:8086", host);
        snprintf(s->listen, sizeof(s->listen), "--listen=%s", s->address);
        memcpy(s->argv, t->argv, sizeof(s->argv));
        s->argv[1] = s->listen;
        s->argv[4] = "--log-level=error";
        s->args = (struct ch_service_args){ &world.def, BED_ARGS, s->argv };
        s->node = ch_sim_node(t->sim, host, host);
        ch_sim_start(s->node, ch_service_main, &s->args);
        s->client = ch_client_new(t->env, s->address, &(struct ch_client_options){ 0 });
    }
}

/* Returns NULL if the call has failed. */
static CH_WAITS const Google__Datastore__V1__AllocateIdsResponse *allocate(struct bed *t, int count)
{
    struct base_buf keys = { 0 };
    struct base_status status;
    for (int i = 0; i < count; i++)
        base_buf_printf(&keys, "%s{'path':[{'kind':'K'}]}", i ? "," : "");
    const char *list = base_buf_keep_str(&t->arena, &keys);
    void *reply = bed_send(t, ALLOCATE, bed_request(t, ALLOCATE, "{'keys':[%s]}", list), &status);
    base_status_free(&status);
    return reply;
}

static void client_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed own = { .env = arg, .lost_answer = true };
    while (world.count < IDS) {
        own.client = world.servers[ch_random(own.env) % SERVERS].client;
        const Google__Datastore__V1__AllocateIdsResponse *reply =
            allocate(&own, 1 + (int)(ch_random(own.env) % KEYS_MAX));
        world.failures += !reply;
        for (size_t i = 0; reply && i < reply->n_keys; i++) {
            int64_t at = reply->keys[i]->path[0]->id - FIRST_ID;
            cr_assert(at >= 0 && at < 1 << BITS);
            cr_assert(!world.taken[at], "an id has come twice among %d", world.count);
            world.taken[at] = true;
            world.count++;
        }
        base_arena_reset(&own.arena);
        (void)ch_sleep_until(own.env, ch_in(own.env, 20 * CH_MS));
    }
    base_arena_free(&own.arena);
}

BED_TEST(ids_stay_distinct_through_crashes_and_lost_answers)
{
    struct ch_gather clients;
    int crashes = 0;
    t->store.delay_us_max = 20000;
    start_servers(t);
    ch_gather_init(&clients, "clients");
    for (int i = 0; i < CLIENTS; i++)
        ch_gather_add(&clients, client_main, t->env);
    for (; world.count < IDS; crashes++) {
        struct server *s = &world.servers[crashes % SERVERS];
        (void)ch_sleep_until(t->env, ch_in(t->env, 300 * CH_MS));
        t->store.lose_commits = crashes % 2;
        ch_sim_kill(s->node);
        ch_sim_start(s->node, ch_service_main, &s->args);
    }
    ch_gather_wait(&clients);
    cr_assert(crashes >= 3 * SERVERS && world.failures > 0 && t->store.aborted > 0,
              "%d crashes, %d failures: the test says too little", crashes, world.failures);
    for (int i = 0; i < SERVERS; i++)
        ch_client_free(world.servers[i].client);
}

/* Restarts the server, so that it has no lease, and returns its first id. */
static CH_WAITS int64_t first_id(struct bed *t)
{
    bed_restart(t);
    const Google__Datastore__V1__AllocateIdsResponse *reply = allocate(t, 1);
    cr_assert(reply);
    return reply->keys[0]->path[0]->id;
}

static CH_WAITS void put_back(struct bed *t, const struct txn_page *rows)
{
    for (size_t i = 0; i < rows->count; i++) {
        struct txn_write write = { .key = { .group = rows->rows[0].key, .key = rows->rows[i].key },
                                   .value = rows->rows[i].value };
        OK(qry_write(t->server, "ids", (struct txn_commit){ .writes = &write, .write_count = 1 },
                     CH_NEVER));
    }
}

BED_TEST(a_recovery_that_loses_leases_begins_another_sequence)
{
    first_id(t);
    struct txn_page early = bed_rows(t, t->server->txn, "ids", "", "");
    int64_t lost = first_id(t);
    put_back(t, &early);
    cr_assert_eq(first_id(t), lost, "the stored counter does not decide the ids");

    put_back(t, &early);
    names_double_publish(t->names, "/local/groups/recovered/shard-3", "4294967300", true);
    cr_assert_neq(first_id(t), lost);

    struct txn_page later = bed_rows(t, t->server->txn, "ids", "", "");
    uint64_t counter = base_get_le64(later.rows[0].value.data);
    cr_assert_eq(first_id(t), qry_id_scatter(counter, QRY_ID_BITS), "it begins only once");
}

BED_TEST_AT(7, a_block_costs_one_commit_which_full_disks_take)
{
    first_id(t);
    cr_assert_eq(double_count(&t->store, "ids", BASE_BYTES_EMPTY), 0u);
    t->store.full = true;
    names_double_level(t->names, "local", 8);
    first_id(t);
    uint64_t commits = t->store.commits_done;
    cr_assert(allocate(t, QRY_ALLOCATE_KEYS_MAX));
    cr_assert_eq(t->store.commits_done, commits);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_EMPTY), 0u, "it creates no database");
}

Test(ids, the_permutation_scatters_and_never_changes)
{
    enum { PARTS = 16, EACH = 1000 };
    static bool taken[1 << BITS];
    int in_part[PARTS] = { 0 };
    for (uint64_t number = 0; number < 1 << BITS; number++) {
        int64_t at = qry_id_scatter(number + (UINT64_C(5) << BITS), BITS) - FIRST_ID;
        cr_assert(at >= 0 && at < 1 << BITS && !taken[at]);
        taken[at] = true;
    }
    for (uint64_t number = 0; number < (uint64_t)PARTS * EACH; number++)
        in_part[(qry_id_scatter(number, QRY_ID_BITS) - FIRST_ID) >> (QRY_ID_BITS - 4)]++;
    for (int i = 0; i < PARTS; i++)
        cr_assert(abs(in_part[i] - EACH) < EACH / 8, "part %d has %d ids", i, in_part[i]);
    cr_assert_eq(qry_id_scatter(1, QRY_ID_BITS), INT64_C(8485564953734123));
    cr_assert_eq(qry_id_scatter(UINT64_MAX, QRY_ID_BITS), INT64_C(7219358302169701));
}
