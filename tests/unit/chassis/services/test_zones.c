/* Zones find each other by a text file, and a client finds servers of another zone by their names.
 * In the simulator: two cells, each with names of its own. */
#include "chassis/naming.h"
#include "chassis/rpc_client.h"
#include "chassis/sim.h"
#include "chassis/zones.h"
#include "grpc/health/v1/health.strata.h"
#include "names_double.h"
#include "ok.h"

static struct ch_sim *sim;

static CH_WAITS void file_write(struct ch_env *env, const char *text)
{
    OK(ch_file_write_all(env, "zones", base_bytes_str(text)));
}

/* ---- the file ---- */

static CH_WAITS void malformed(struct ch_env *env, const char *text, const char *says)
{
    struct base_arena arena = { 0 };
    struct ch_zone *zones;
    size_t count;

    file_write(env, text);
    FAILS_WITH(BASE_INVALID_ARGUMENT, says, ch_zones_read(env, "zones", &arena, &zones, &count));
    base_arena_free(&arena);
}

static void reading(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct base_arena arena = { 0 };
    struct ch_zone *zones;
    size_t count;

    FAILS(BASE_NOT_FOUND, ch_zones_read(env, "zones", &arena, &zones, &count));
    file_write(env, "# all of them\n\nb 10.0.1.1:7340,10.0.1.2:7340  via 10.0.1.9:7390 \n"
                    "a\t10.0.0.1:7340");
    OK(ch_zones_read(env, "zones", &arena, &zones, &count));
    cr_assert_eq(count, 2);
    cr_assert_str_eq(zones[0].name, "b");
    cr_assert_str_eq(zones[0].masters, "10.0.1.1:7340,10.0.1.2:7340");
    cr_assert_str_eq(zones[0].via, "10.0.1.9:7390");
    cr_assert_eq(ch_zone_find(zones, count, "a"), &zones[1]);
    cr_assert_str_eq(zones[1].masters, "10.0.0.1:7340");
    cr_assert_null(zones[1].via);
    cr_assert_null(ch_zone_find(zones, count, "c"));
    base_arena_free(&arena);
    malformed(env, "a 10.0.0.1:7340\nb\n", "zones:2: must be");
    malformed(env, "a 10.0.0.1:7340 10.0.0.9:1\n", "zones:1: must be");
    malformed(env, "a 10.0.0.1:7340 by 10.0.0.9:1\n", "zones:1: must be");
    malformed(env, "a 10.0.0.1:7340 via 10.0.0.9:1 too\n", "zones:1: must be");
    malformed(env, "a/b 10.0.0.1:7340\n", "zones:1: must be");
    malformed(env, "a 10.0.0.1\n", "zones:1: must be");
    malformed(env, "\na 10.0.0.1:1\na 10.0.0.2:1\n", "zones:3: zone a has a line already");
}

Test(zones, the_file_names_each_zone_once)
{
    sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, reading, ch_sim_tester_env(sim), ch_sim_now(sim) + 60 * CH_S);
    ch_sim_free(sim);
}

/* ---- names ---- */

static struct names_double *cells[3];

static struct ch_sim_node *cell_start(int number, const char *masters, const char *greeter)
{
    cells[number] = names_double_new();
    names_double_publish(cells[number], "/b/greeter/0", greeter, true);
    return names_double_node(cells[number], sim, masters);
}

static int greeter_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_server_options options = { .address = arg };
    struct ch_server *server;

    OK(ch_server_new(env, &options, &server));
    OK(ch_server_start(server));
    (void)ch_sleep_until(env, CH_NEVER);
    ch_server_stop(server, ch_in(env, CH_S));
    return 0;
}

/* Whether the target answers (it is asked for its health). */
static CH_WAITS enum base_code asked(struct ch_env *env, struct ch_client *client)
{
    struct ch_call_options options = { .deadline = ch_in(env, CH_S) };
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    enum base_code code = base_status_drop(ch_client_call(
        client, &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
        &request, &options, &arena, &reply));

    base_arena_free(&arena);
    return code;
}

static void following(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct ch_naming *naming = ch_naming_new(env, "10.0.0.1:7340");
    struct ch_client_options options = { .resolver = ch_naming_resolver(naming) };
    struct ch_sim_node *names = cell_start(1, "10.0.1.1:7340", "10.0.1.5:7000"),
                       *greeter = ch_sim_node(sim, "greeter", "10.0.1.5");

    cell_start(0, "10.0.0.1:7340", "10.0.1.5:7000");
    ch_sim_start(greeter, greeter_main, "10.0.1.5:7000");
    file_write(env, "a 10.0.0.1:7340\n");
    ch_naming_set_zones(naming, "a", "zones");

    /* The cell of the own zone also has a name below /b, which does not count. */
    struct ch_client *client = ch_client_new(env, "/b/greeter/0", &options),
                     *other = ch_client_new(env, "/b/greeter", &options);

    cr_assert_eq(asked(env, client), BASE_UNAVAILABLE, "b was found before the file named it");
    file_write(env, "a 10.0.0.1:7340\nb 10.0.1.1:7340\n");
    (void)ch_sleep_until(env, ch_in(env, 5 * CH_S));
    cr_assert_eq(asked(env, client), BASE_OK);
    cr_assert_eq(asked(env, other), BASE_OK);

    /* A file that cannot be used changes nothing. */
    file_write(env, "b\n");
    (void)ch_sleep_until(env, ch_in(env, 5 * CH_S));
    cr_assert_eq(asked(env, client), BASE_OK);

    /* The zone's masters move, and so does its server. */
    ch_sim_crash(names);
    ch_sim_crash(greeter);
    cell_start(2, "10.0.1.2:7340", "10.0.1.6:7000");
    ch_sim_start(ch_sim_node(sim, "other greeter", "10.0.1.6"), greeter_main, "10.0.1.6:7000");
    file_write(env, "a 10.0.0.1:7340\nb 10.0.1.2:7340\n");
    (void)ch_sleep_until(env, ch_in(env, 5 * CH_S));
    cr_assert_eq(asked(env, client), BASE_OK);

    /* The zone leaves the system. */
    file_write(env, "a 10.0.0.1:7340\n");
    (void)ch_sleep_until(env, ch_in(env, 5 * CH_S));
    cr_assert_eq(asked(env, client), BASE_UNAVAILABLE);
    ch_client_free(client);
    ch_client_free(other);
    ch_naming_free(naming);
}

Test(zones, a_client_finds_servers_of_another_zone)
{
    sim = ch_sim_new(ch_sim_seed(2));
    ch_sim_do(sim, following, ch_sim_tester_env(sim), ch_sim_now(sim) + 120 * CH_S);
    ch_sim_free(sim);
    for (int i = 0; i < 3; i++)
        names_double_free(cells[i]);
}
