/* calls.c: see calls.h. */
#include "calls.h"

#include <stdio.h>

#include "chassis/rpc_client.h"
#include "strata/chassis/v1/process.strata.h"

struct world *world;
struct txn_client *client;
uint64_t next_id;

struct ch_env *env(void)
{
    return ch_sim_tester_env(world->sim);
}

void rest(ch_time time)
{
    (void)ch_sleep_until(env(), ch_in(env(), time));
}

ch_time soon(void)
{
    return ch_in(env(), 60 * CH_S);
}

void run(ch_fiber_fn *fn, size_t servers, const char *const *extra)
{
    run_seed(fn, ch_sim_seed(1), servers, extra);
}

void run_seed(ch_fiber_fn *fn, uint64_t seed, size_t servers, const char *const *extra)
{
    run_zones(fn, seed, 1, servers, extra);
}

static void begin(void *arg)
{
    CH_FIBER_ENTRY();
    ch_fiber_fn *fn = *(ch_fiber_fn **)arg;
    struct ch_naming *naming = world_naming(world, 0);
    client = world_client(world, naming, 0);
    fn(NULL);
    txn_client_free(client);
    ch_naming_free(naming);
}

void run_zones(ch_fiber_fn *fn, uint64_t seed, size_t zones, size_t servers,
               const char *const *extra)
{
    world = world_new(seed, zones, servers, extra);
    ch_sim_do(world->sim, begin, &fn, 10000 * CH_S);
    world_free(world);
}

struct txn_key key_of(const char *text)
{
    return (struct txn_key){ base_bytes_str("g"), base_bytes_str(text) };
}

bool was_repeated;

struct base_status put_id(uint64_t id, const char *read, uint64_t read_ts, const char *key,
                          const char *value, uint64_t *ts)
{
    uint64_t id_bytes[2] = { 7, id };
    struct txn_key read_key = key_of(read ? read : "");
    struct txn_write write = { .key = key_of(key),
                               .is_delete = !value,
                               .value = base_bytes_str(value ? value : "") };
    struct txn_commit commit = { .read_timestamp = read_ts,
                                 .read_keys = &read_key,
                                 .read_key_count = read ? 1 : 0,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id_bytes, 16),
                                 .repeated = &was_repeated };
    return txn_commit(client, "db", &commit, soon(), ts);
}

struct base_status put(const char *key, const char *value, uint64_t *ts)
{
    return put_id(++next_id, NULL, 0, key, value, ts);
}

char *get_at(const char *key, uint64_t timestamp)
{
    return get_from(client, key, timestamp);
}

char *get_from(struct txn_client *from, const char *key, uint64_t timestamp)
{
    static char text[8192];
    struct base_arena arena = { 0 };
    struct txn_key k = key_of(key);
    struct txn_value value;
    OK(txn_get(from, "db", timestamp, &k, 1, soon(), &arena, &value, NULL));
    snprintf(text, sizeof(text), "%.*s", value.found ? (int)value.value.len : 1,
             value.found ? (const char *)value.value.data : "-");
    base_arena_free(&arena);
    return text;
}

void restart(void)
{
    rest(5 * CH_S); /* applied */
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_crash(world->servers[i].node);
    for (size_t i = 0; i < world->server_count; i++)
        world_start(world, i);
}

bool is_troubled(size_t server, const char *what, const char *why)
{
    struct ch_client *process = ch_client_new(env(), world->servers[server].address, NULL);
    Strata__Chassis__V1__ListTroublesRequest request =
        STRATA__CHASSIS__V1__LIST_TROUBLES_REQUEST__INIT;
    Strata__Chassis__V1__ListTroublesReply *reply;
    struct base_arena arena = { 0 };
    bool found = false;
    OK(ch_client_call(
        process,
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES],
        &request, &(struct ch_call_options){ .deadline = soon() }, &arena, (void **)&reply));
    for (size_t i = 0; i < reply->n_troubles; i++)
        found |= strstr(base_bytes_cstr(&arena, ch_bytes_of(reply->troubles[i]->what)), what) &&
                 strstr(base_bytes_cstr(&arena, ch_bytes_of(reply->troubles[i]->why)), why);
    base_arena_free(&arena);
    ch_client_free(process);
    return found;
}
