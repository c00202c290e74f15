/* client.c: a client's life, and the maps of the spread databases that it has met. It learns a map
 * from a shard that refuses an older one. */
#include <stdlib.h>

#include "client_int.h"

struct txn__known_map {
    UT_hash_handle hh;
    struct base_arena arena;
    txn__map *map;
};

struct txn_client *txn_client_new(struct ch_env *env, const struct txn_client_options *options)
{
    struct txn_client *client = base_calloc(1, sizeof(*client));
    client->env = env;
    client->bulk = txn__bulk_limits(env);
    client->generations = (struct txn__generations){ .env = env, .used = options->generations };
    client->leaders = txn__leaders_new(env, options);
    ch_gate_init(&client->telling, env, "txn decisions");
    return client;
}

static void forget(struct txn_client *client, struct txn__known_map *known)
{
    HASH_DEL(client->maps, known);
    base_arena_free(&known->arena);
    free(known);
}

void txn_client_free(struct txn_client *client)
{
    if (!client)
        return;
    ch_gate_stop(&client->telling);
    if (client->probed)
        ch_client_free(client->probed);
    txn__leaders_free(client->leaders);
    while (client->maps)
        forget(client, client->maps);
    txn__generations_free(&client->generations);
    free(client);
}

struct txn__generations *txn__generations_of(struct txn_client *client)
{
    return &client->generations;
}

const txn__map *txn__maps_find(const struct txn_client *client, const char *database)
{
    struct txn__known_map *known;
    HASH_FIND_STR(client->maps, database, known);
    return known ? known->map : NULL;
}

void txn__maps_learn(struct txn_client *client, const char *database, const txn__map *map)
{
    struct txn__known_map *known;
    HASH_FIND_STR(client->maps, database, known);
    if (known && map && known->map->version >= map->version)
        return;
    if (known || HASH_COUNT(client->maps) == TXN__DATABASES_MAX)
        forget(client, known ? known : client->maps);
    if (!map)
        return;
    known = base_calloc(1, sizeof(*known));
    known->map = txn__map_copy(&known->arena, map);
    const char *name = base_arena_strdup(&known->arena, database);
    HASH_ADD_KEYPTR(hh, client->maps, name, strlen(name), known);
}

size_t txn__place_of(const txn__map *map, struct base_bytes group)
{
    return map ? txn__map_place(map, txn__map_shard(map, group)) : 0;
}

txn__target *txn__target_at(struct base_arena *arena, const txn__map *map, size_t place)
{
    return map ? txn__target_new(arena, map->owners[place]->shard, map->version) : NULL;
}
