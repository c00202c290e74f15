/* leaders.c: remembers which server leads which shard of a database and which one answers its
 * reads, and keeps the connections. An outdated memory costs one trip. In the leader's zone both
 * are the same server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/codec.h"
#include "client_int.h"

enum { LABEL_MAX = 100, SEARCHES = 256, SEARCH_CALLS_MAX = 4 };

struct txn__leaders {
    struct ch_env *env;
    struct ch_client *any; /* any txserver */
    struct ch_naming *naming;
    char *zone; /* of the target */
    char label[LABEL_MAX + 1];
    struct txn__route *routes;
    struct ch_client_cache *servers;
    struct search {
        unsigned calls;
        struct ch_cond ended;
    } searches[SEARCHES]; /* by a hash of the route's key */
    struct ch_gate gate;  /* messages that calls share */
};

struct txn__leaders *txn__leaders_new(struct ch_env *env, const struct txn_client_options *options)
{
    struct txn__leaders *leaders = base_calloc(1, sizeof(*leaders));
    struct ch_client_options client = { .resolver = ch_naming_resolver(options->naming),
                                        .carried = true };
    leaders->env = env;
    leaders->naming = options->naming;
    leaders->any = ch_client_new(env, options->target, &client);
    const char *from = options->target + (*options->target == '/');
    leaders->zone = strndup(from, *options->target == '/' ? strcspn(from, "/") : 0);
    ch_gate_init(&leaders->gate, env, "txn messages");
    client.no_retry = true;
    leaders->servers = ch_client_cache_new(env, &client);
    return leaders;
}

void txn_client_label(struct txn_client *client, const char *operation)
{
    snprintf(client->leaders->label, LABEL_MAX + 1, "%s", operation ? operation : "");
}

void txn__route_drop(struct txn__route *route)
{
    if (--route->refs)
        return;
    txn__followers_free(route->followers);
    free(route);
}

static void forget(struct txn__leaders *leaders, struct txn__route *route)
{
    HASH_DEL(leaders->routes, route);
    txn__route_drop(route);
}

static void forget_all(struct txn__leaders *leaders)
{
    struct txn__route *route, *next;
    HASH_ITER(hh, leaders->routes, route, next)
    forget(leaders, route);
}

void txn__leaders_free(struct txn__leaders *leaders)
{
    ch_gate_stop(&leaders->gate);
    forget_all(leaders);
    ch_client_cache_free(leaders->servers);
    ch_client_free(leaders->any);
    free(leaders->zone);
    free(leaders);
}

struct ch_client *txn__server_at(struct txn__leaders *leaders, struct base_bytes target)
{
    return target.len ? ch_client_cache_get(leaders->servers, target) : leaders->any;
}

struct ch_naming *txn__naming_of(const struct txn__leaders *leaders, const char **zone)
{
    *zone = leaders->zone;
    return leaders->naming;
}

struct txn__route *txn__route_new(struct txn__leaders *leaders, const char *key,
                                  struct ch_client *server)
{
    struct txn__route *route = base_calloc(1, sizeof(*route) + strlen(key) + 1);
    memcpy(route->key, key, strlen(key) + 1);
    route->leader = server;
    route->zone = leaders->zone;
    route->label = leaders->label;
    route->refs = 1;
    txn__combiners_init(route, leaders->env, &leaders->gate);
    return route;
}

/* Remembers the route in place of an old one. */
static struct txn__route *remember(struct txn__leaders *leaders, const char *key,
                                   struct ch_client *leader)
{
    struct txn__route *route, *old;
    HASH_FIND_STR(leaders->routes, key, old);
    if (old && old->leader == leader)
        return old;
    route = txn__route_new(leaders, key, leader);
    if (old)
        forget(leaders, old);
    else if (HASH_COUNT(leaders->routes) >= TXN__DATABASES_MAX)
        forget_all(leaders);
    HASH_ADD_STR(leaders->routes, key, route);
    return route;
}

static const char *key_of(struct base_arena *arena, struct txn__goal goal)
{
    return base_arena_printf(arena, "%c%d %s", (char)goal.way, (int)goal.shard, goal.database);
}

void txn__route_set(struct txn__leaders *leaders, struct txn__goal goal, struct base_bytes target)
{
    struct base_arena arena = { 0 };
    if (target.len)
        remember(leaders, key_of(&arena, goal), ch_client_cache_get(leaders->servers, target));
    base_arena_free(&arena);
}

static CH_WAITS struct base_status locate(struct txn__leaders *leaders, struct txn__goal goal,
                                          const char *key, ch_time deadline,
                                          struct base_arena *arena)
{
    Strata__Txlayer__V1__LocateRequest request;
    strata__txlayer__v1__locate_request__init(&request);
    request.database = ch_data_str(goal.database);
    request.to = goal.shard == TXN__ANY_SHARD ? NULL : txn__target_new(arena, goal.shard, 0);
    struct ch_call_options options = { .deadline = deadline };
    Strata__Txlayer__V1__LocateReply *reply;
    BASE_TRY(ch_client_call(leaders->any, TXN__METHOD(LOCATE), &request, &options, arena,
                            (void **)&reply));
    struct base_bytes address = ch_bytes_of(
        goal.way != TXN__WAY_WRITE && reply->reader.len ? reply->reader : reply->leader);
    struct txn__route *known;
    /* A server that is no member only guesses, so a late answer must not replace a route in use. */
    HASH_FIND_STR(leaders->routes, key, known);
    if (!known)
        remember(leaders, key, ch_client_cache_get(leaders->servers, address));
    return BASE_STATUS_OK;
}

/* When a route is lost, all its calls come here at once. A few ask, because one may meet a silent
 * server, and the others wait for their answers. */
struct base_status txn__route_find(struct txn__leaders *leaders, struct txn__goal goal,
                                   ch_time deadline, struct txn__route **route)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    const char *key = key_of(&arena, goal);
    while (!base_failed(status)) {
        HASH_FIND_STR(leaders->routes, key, *route);
        if (*route) {
            (*route)->refs++;
            break;
        }
        struct search *search = &leaders->searches[base_hash(key, strlen(key), 0) % SEARCHES];
        if (search->calls == SEARCH_CALLS_MAX) {
            status = ch_outcome_status(ch_cond_wait(&search->ended, deadline),
                                       "find the shard's leader");
            continue;
        }
        search->calls++;
        status = locate(leaders, goal, key, deadline, &arena);
        search->calls--;
        ch_cond_broadcast(&search->ended);
    }
    base_arena_free(&arena);
    return status;
}

void txn__route_wrong(struct txn__leaders *leaders, const struct txn__route *wrong,
                      struct base_bytes hint)
{
    struct txn__route *route;
    HASH_FIND_STR(leaders->routes, wrong->key, route);
    if (route != wrong)
        return; /* another call has already replaced it */
    if (hint.len) {
        remember(leaders, wrong->key, ch_client_cache_get(leaders->servers, hint));
        return;
    }
    /* A reader that hears no leader, and the leader: when one fails, so does the other. */
    struct base_arena arena = { 0 };
    for (const char *way = (const char[]){ TXN__WAY_WRITE, TXN__WAY_READ, TXN__WAY_READ_OLD, 0 };
         *way; way++) {
        const char *key = base_arena_printf(&arena, "%c%s", *way, wrong->key + 1);
        HASH_FIND_STR(leaders->routes, key, route);
        if (route)
            forget(leaders, route);
    }
    base_arena_free(&arena);
}
