/* followers.c: sends a route's reads to the followers that its server has named: README.md, F3. It
 * tells that server how many short reads it has, and then stays within the part of the shares that
 * it is given (memory/shares.h). */
#include <stdlib.h>

#include "client_int.h"
#include "memory/shares.h"

enum {
    NAMED_S = 10,     /* after so long, the route's own server must name the followers again */
    FAILED_S = 3,     /* for so long, a follower gets no read after a failure */
    REPORT_MS = 1000, /* between two reports of the route's flow */
    RUN_READS = 16    /* in a row go to one member, so that they can share a message */
};

struct txn__followers {
    struct named {
        struct txn__route *route;
        float share;
        ch_time avoided_until;
    } at[TXN__FOLLOWERS_MAX];
    size_t count;
    ch_time until;
    uint32_t reads;
    uint64_t flow;              /* the id under which the route reports */
    struct txn__flow_part part; /* for its short reads */
    ch_time reported_at;
    uint32_t unreported; /* short reads since then */
};

void txn__followers_free(struct txn__followers *followers)
{
    for (size_t i = 0; followers && i < TXN__FOLLOWERS_MAX; i++)
        if (followers->at[i].route)
            txn__route_drop(followers->at[i].route);
    free(followers);
}

void txn__followers_learn(struct txn_client *client, struct txn__route *route,
                          const Strata__Txlayer__V1__Readers *readers)
{
    if (readers->by_follower) { /* it has lost the lead, so it knows no shares */
        txn__route_wrong(client->leaders, route, BASE_BYTES_EMPTY);
        return;
    }
    if (readers->n_followers > TXN__FOLLOWERS_MAX || readers->n_shares != readers->n_followers)
        return;
    if (!route->followers) {
        route->followers = base_calloc(1, sizeof(*route->followers));
        route->followers->flow = ch_random(client->env);
        route->followers->reads = (uint32_t)route->followers->flow;
    }
    if (ch_now(client->env) >= route->followers->until) { /* the server has forgotten the flow */
        route->followers->part = (struct txn__flow_part){ .from = 0, .to = 1 };
        route->followers->reported_at = ch_now(client->env);
        route->followers->unreported = 0;
    }
    if (readers->to > readers->from)
        route->followers->part =
            (struct txn__flow_part){ .from = readers->from, .to = readers->to };
    route->followers->count = readers->n_followers;
    route->followers->until = ch_in(client->env, NAMED_S * CH_S);
    for (size_t i = 0; i < readers->n_followers; i++) {
        struct named *named = &route->followers->at[i];
        struct ch_client *server =
            txn__server_at(client->leaders, ch_bytes_of(readers->followers[i]));
        if (named->route && named->route->leader != server) {
            txn__route_drop(named->route);
            named->route = NULL;
        }
        if (!named->route)
            *named = (struct named){ .route = txn__route_new(client->leaders, "", server) };
        named->share = readers->shares[i];
    }
}

Strata__Txlayer__V1__Flow *txn__followers_report(struct txn__followers *followers, ch_time now,
                                                 struct base_arena *arena)
{
    if (!followers || now >= followers->until)
        return NULL;
    followers->unreported++;
    if (now - followers->reported_at < REPORT_MS * CH_MS)
        return NULL;
    Strata__Txlayer__V1__Flow *flow = TXN__MESSAGE(arena, Flow, flow);
    flow->id = followers->flow;
    flow->reads =
        (float)followers->unreported * (float)CH_S / (float)(now - followers->reported_at);
    followers->reported_at = now;
    followers->unreported = 0;
    return flow;
}

struct txn__route *txn__follower_choose(struct txn__followers *followers, bool is_long, ch_time now)
{
    if (!followers || now >= followers->until)
        return NULL;
    /* Multiples of the golden ratio fall evenly between 0 and 1. */
    float point = (float)(followers->reads++ / RUN_READS * 40503 % 65536) / 65536;
    if (!is_long)
        point = followers->part.from + point * (followers->part.to - followers->part.from);
    for (size_t i = 0; i < followers->count; i++) {
        const struct named *named = &followers->at[i];
        point -= is_long ? 1 / (float)followers->count : named->share;
        if (point < 0)
            return now < named->avoided_until ? NULL : named->route;
    }
    return NULL;
}

void txn__follower_failed(struct txn__followers *followers, const struct txn__route *route,
                          ch_time now)
{
    for (size_t i = 0; i < followers->count; i++)
        if (followers->at[i].route == route)
            followers->at[i].avoided_until = now + FAILED_S * CH_S;
}
