/* test_absence.c: what holds while a zone is away, and while it copies what it has missed. Server i
 * is in zone i mod 3. */
#include <stdio.h>
#include <sys/param.h>

#include "calls.h"
#include "chassis/proto.h"
#include "chassis/rpc_client.h"
#include "placed.h"
#include "strata/chassis/v1/process.strata.h"
#include "strata/txlayer/v1/placement.strata.h"

enum { A, B, C, ZONES, ROW_BYTES = 20000 };

static struct base_arena arena;

/* Waits for a condition, for five simulated minutes at most. */
#define AWAIT(condition)                                                          \
    for (ch_time end_ = ch_in(env(), 300 * CH_S); !(condition); rest(50 * CH_MS)) \
    cr_assert_lt(ch_now(env()), end_, "never: " #condition)

static CH_WAITS void *ask(size_t server, const struct ch_method *method, const void *request)
{
    struct ch_client *direct = ch_client_new(env(), world->servers[server].address, NULL);
    struct ch_call_options options = { .deadline = soon() };
    void *reply;
    base_arena_free(&arena);
    AWAIT(base_status_drop(ch_client_call(direct, method, request, &options, &arena, &reply)) ==
          BASE_OK); /* the server may be starting */
    ch_client_free(direct);
    return reply;
}

/* The answer lives until the next question. */
static CH_WAITS const Strata__Txlayer__V1__ListShardsReply *shards_of(size_t server)
{
    const struct ch_method *methods = strata__txlayer__v1__placement__service.methods;
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    return ask(server, &methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS], &request);
}

static CH_WAITS bool has_trouble(size_t server, const char *what, uint64_t for_s)
{
    const struct ch_method *methods = strata__chassis__v1__process__service.methods;
    Strata__Chassis__V1__ListTroublesRequest request =
        STRATA__CHASSIS__V1__LIST_TROUBLES_REQUEST__INIT;
    const Strata__Chassis__V1__ListTroublesReply *reply =
        ask(server, &methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES], &request);
    for (size_t i = 0; i < reply->n_troubles; i++)
        if (base_bytes_eq_str(ch_bytes_of(reply->troubles[i]->what), what))
            return reply->troubles[i]->for_ms >= for_s * 1000;
    return false;
}

/* Whether the server says that the zone has all rows of the shard. */
static CH_WAITS bool is_complete(size_t server, size_t zone, size_t shard)
{
    const Strata__Txlayer__V1__ListShardsReply *told = shards_of(server);
    for (size_t i = 0; shard < told->n_kept && i < told->kept[shard]->n_zones; i++)
        if (base_bytes_eq_str(ch_bytes_of(told->kept[shard]->zones[i]->name),
                              world->zones[zone].name))
            return told->kept[shard]->zones[i]->complete;
    return false;
}

static CH_WAITS void all_join(void)
{
    for (size_t i = 0; i < world->server_count; i++)
        AWAIT(shards_of(i)->settled);
    for (size_t zone = 0; zone < ZONES; zone++)
        AWAIT(is_complete(A, zone, 0));
}

static CH_WAITS void rows_write(const char *database, int count, size_t bytes)
{
    static const char value[ROW_BYTES];
    for (int i = 0; i < count; i++) {
        char key[24];
        uint64_t id[2] = { 8, ++next_id }, timestamp;
        snprintf(key, sizeof(key), "k%06llu", (unsigned long long)next_id);
        struct txn_write write = { .key = key_of(key), .value = base_bytes(value, bytes) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, sizeof(id)) };
        OK(txn_commit(client, database, &commit, soon(), &timestamp));
    }
}

static void disk_replace(size_t server)
{
    ch_sim_crash(world->servers[server].node);
    ch_sim_disk_lose(world->servers[server].node);
    world_start(world, server);
}

static void tables_slow(size_t zone, ch_time delay)
{
    tablet_double_faults(world->zones[zone].tablet,
                         &(struct tablet_double_faults){ .delay_min = delay, .delay_max = delay });
}

static void run_world(ch_fiber_fn *fn, size_t servers, const char *behind, const char *more)
{
    const char *const extra[] = { "--shards=1", "--log-bytes=64KiB", behind, more, NULL };
    run_zones(fn, ch_sim_seed(1), ZONES, servers, extra);
    base_arena_free(&arena);
}

/* ---- no zone is special ---- */

static void each_is_lost(void *arg)
{
    CH_FIBER_ENTRY();
    for (size_t lost = 0; lost < ZONES; lost++) {
        size_t replaced = (lost + 1) % ZONES;
        all_join();
        for (size_t i = lost; i < world->server_count; i += ZONES)
            ch_sim_crash(world->servers[i].node);
        disk_replace(replaced);
        AWAIT(shards_of(replaced)->settled);
        for (size_t i = lost; i < world->server_count; i += ZONES)
            world_start(world, i);
    }
}

Test(absence, a_replaced_server_joins_whichever_zone_is_lost)
{
    run_world(each_is_lost, 9, NULL, NULL);
}

static void each_is_replaced(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t timestamp;
    OK(put("k", "before", &timestamp));
    for (size_t zone = 0; zone < ZONES; zone++) {
        all_join();
        disk_replace(zone);
    }
    all_join();
    cr_assert_str_eq(get_at("k", 0), "before");
}

Test(absence, the_only_server_of_any_zone_can_be_replaced)
{
    /* It has nobody to ask in its own zone. */
    run_world(each_is_replaced, ZONES, NULL, NULL);
}

/* ---- the log that is kept for a zone ---- */

static void leaders_change(void *arg)
{
    CH_FIBER_ENTRY();
    all_join();
    ch_sim_crash(world->servers[C].node);
    for (int term = 1; term <= 6; term++) {
        rows_write("db", 5, ROW_BYTES);
        rest(3 * CH_S);
        cr_assert_eq(is_complete(A, C, 0), term * 5 * ROW_BYTES < 512 << 10, "term %d", term);
        for (size_t i = A; i <= B; i++) {
            ch_sim_crash(world->servers[i].node);
            world_start(world, i);
        }
    }
    rest(5 * CH_S); /* a member that starts goes through the old entries first */
    cr_assert(!is_complete(A, C, 0));
    world_start(world, C);
    AWAIT(is_complete(A, C, 0));
}

Test(absence, the_log_is_bounded_over_terms_and_restarts)
{
    /* No term has as many bytes as the limit, but six have. */
    run_world(leaders_change, ZONES, "--behind-bytes=512KiB", NULL);
}

static CH_WAITS void only_read(void)
{
    for (int i = 0; i < 100; i++) {
        get_at("k", 0);
        rest(4 * CH_S);
    }
}

static void nobody_writes(void *arg)
{
    CH_FIBER_ENTRY();
    all_join();
    rows_write("db", 1, 1);
    rest(5 * CH_S);
    ch_sim_crash(world->servers[C].node);
    only_read();
    cr_assert(is_complete(A, B, 0) && is_complete(A, C, 0), "they have missed nothing");
    rows_write("db", 1, 1);
    only_read();
    cr_assert(is_complete(A, B, 0) && !is_complete(A, C, 0));
}

Test(absence, entries_without_commits_count_once_a_zone_has_missed_a_commit)
{
    /* Reads alone make entries, and these must not pile up either. */
    run_world(nobody_writes, ZONES, "--behind-bytes=4KiB", NULL);
}

/* ---- the copy ---- */

static CH_WAITS uint64_t rows_copied(size_t server)
{
    return shards_of(server)->kept[0]->copied_rows;
}

static void copy_is_interrupted(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ROWS = 200 }; /* four pages */
    uint64_t before, after = 0;
    all_join();
    ch_sim_crash(world->servers[C].node);
    rows_write("db", ROWS, ROW_BYTES);
    AWAIT(!is_complete(A, C, 0));
    rest(5 * CH_S);
    tables_slow(C, 200 * CH_MS);
    world_start(world, C);
    AWAIT((before = rows_copied(C)) >= ROWS / 2);
    cr_assert_geq(shards_of(C)->kept[0]->copied_bytes, before * ROW_BYTES);

    tablet_double_cut(world->zones[C].tablet, world->servers[C].node, true);
    AWAIT(has_trouble(C, "copying of shard 0", 10));
    cr_assert(!is_complete(A, C, 0));
    ch_sim_crash(world->servers[C].node);
    tablet_double_cut(world->zones[C].tablet, world->servers[C].node, false);
    world_start(world, C);
    AWAIT((after = MAX(after, rows_copied(C)), is_complete(A, C, 0)));
    cr_assert(after > 0 && after < ROWS, "the next delegate has copied %d rows", (int)after);
    cr_assert_geq(tablet_double_rows(world->zones[C].tablet, "txdata"), ROWS);
    cr_assert(!has_trouble(C, "copying of shard 0", 0));
}

Test(absence, a_copy_tells_its_progress_shows_a_stall_and_goes_on_where_it_was)
{
    run_world(copy_is_interrupted, ZONES, "--behind-bytes=512KiB", NULL);
}

static void many_databases(void *arg)
{
    CH_FIBER_ENTRY();
    enum { DATABASES = 70 };
    all_join();
    ch_sim_crash(world->servers[C].node);
    for (int i = 0; i < DATABASES; i++) {
        char name[16];
        snprintf(name, sizeof(name), "db%d", i);
        rows_write(name, 1, ROW_BYTES);
    }
    AWAIT(!is_complete(A, C, 0));
    for (size_t zone = 0; zone < ZONES; zone++)
        tables_slow(zone, 100 * CH_MS);
    world_start(world, C);
    AWAIT(is_complete(A, C, 0));
    plan_set(world, A, (struct txn_plan){ .shards = 2, .first_added = 1 });
    for (size_t zone = 0; zone < ZONES; zone++)
        AWAIT(is_complete(A, zone, 1));
}

Test(absence, no_step_of_a_copy_passes_over_all_databases)
{
    /* That would take longer than a step may, for a shard that has them and for one that has none.
     */
    run_world(many_databases, ZONES, "--behind-bytes=512KiB", NULL);
}

static void complete_zone_is_lost(void *arg)
{
    CH_FIBER_ENTRY();
    AWAIT(shards_of(C)->settled && shards_of(B)->settled && is_complete(A, B, 0));
    ch_sim_crash(world->servers[B].node);
    rows_write("db", 30, ROW_BYTES);
    AWAIT(!is_complete(A, B, 0));
    world_start(world, B);
    rest(3 * CH_S);
    ch_sim_crash(world->servers[A].node);
    AWAIT(has_trouble(B, "shard-0, leading", 30));
    world_start(world, A);
    AWAIT(is_complete(B, B, 0));
    cr_assert(!has_trouble(B, "shard-0, leading", 0));
}

Test(absence, the_loss_of_the_only_complete_zone_is_a_lasting_trouble)
{
    /* `strata status` calls it critical only when it has lasted. */
    run_world(complete_zone_is_lost, ZONES, "--behind-bytes=512KiB", WORLD_WITNESS);
}
