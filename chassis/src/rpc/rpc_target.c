/* rpc_target.c: see rpc_target.h. A target that begins with '/' is a name of the cell, and a fiber
 * follows what the resolver says of it. Any other target is a list of addresses.
 *
 * Invariants:
 * 1. The list has one reference to each of its endpoints.
 * 2. The channel lives as long as the endpoint. */
#include "rpc_target.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/trace.h"
#include "env/symptoms.h"

static struct ch_endpoint *endpoint_new(const struct ch_resolved *resolved)
{
    struct ch_endpoint *endpoint = base_calloc(1, sizeof(*endpoint));
    snprintf(endpoint->address, sizeof(endpoint->address), "%s", resolved->address);
    snprintf(endpoint->via, sizeof(endpoint->via), "%s", resolved->via ? resolved->via : "");
    endpoint->refs = 1;
    return endpoint;
}

void ch__endpoint_unref(struct ch_client *client, struct ch_endpoint *endpoint)
{
    if (!endpoint || --endpoint->refs)
        return;
    ch__carriers_close(&endpoint->carriers);
    if (endpoint->channel)
        client->transport->channel_free(endpoint->channel);
    free(endpoint);
}

static struct ch_endpoint *find(struct ch_client *client, const struct ch_resolved *resolved)
{
    const char *via = resolved->via ? resolved->via : "";
    for (size_t i = 0; i < client->balancer.count; i++)
        if (strcmp(client->balancer.endpoints[i]->address, resolved->address) == 0 &&
            strcmp(client->balancer.endpoints[i]->via, via) == 0)
            return client->balancer.endpoints[i];
    return NULL;
}

void ch__target_set(void *arg, const struct ch_resolved *all, size_t count)
{
    struct ch_client *client = arg;
    struct ch_balancer old = client->balancer, next = { .count = 0 };
    for (size_t i = 0; i < old.count; i++)
        old.endpoints[i]->listed = false;
    for (size_t i = 0; i < count && next.count < CH__ENDPOINTS_MAX; i++) {
        if (!*all[i].address)
            continue;
        struct ch_endpoint *endpoint = find(client, &all[i]);
        if (endpoint && endpoint->listed)
            continue; /* twice in the list */
        if (endpoint)
            endpoint->refs++;
        else
            endpoint = endpoint_new(&all[i]);
        endpoint->listed = true;
        endpoint->passes = all[i].healthy;
        next.endpoints[next.count++] = endpoint;
    }
    client->balancer = next;
    client->resolved = true;
    for (size_t i = 0; i < old.count; i++)
        ch__endpoint_unref(client, old.endpoints[i]);
    ch_cond_broadcast(&client->changed);
}

static void set_fixed(struct ch_client *client)
{
    struct ch_resolved all[CH__ENDPOINTS_MAX];
    size_t count = 0;
    char *text = base_strdup(client->target), *rest = text, *address;
    while (count < CH__ENDPOINTS_MAX && (address = strsep(&rest, ",")))
        all[count++] = (struct ch_resolved){ address, true, client->via };
    ch__target_set(client, all, count);
    free(text);
}

static void follow(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_client *client = arg;
    client->resolver->follow(client->resolver, client->target, ch__target_set, client);
}

void ch__target_start(struct ch_client *client)
{
    if (*client->target != '/' || !client->resolver) {
        if (*client->target != '/')
            set_fixed(client);
        return;
    }
    base_status_drop(ch_gate_spawn(&client->gate, "rpc target", follow,
                                   client)); /* without a fiber calls say "not resolved" */
}

void ch__target_close(struct ch_client *client)
{
    struct ch_balancer old = client->balancer;
    client->balancer.count = 0;
    for (size_t i = 0; i < old.count; i++) {
        struct ch_endpoint *endpoint = old.endpoints[i];
        ch__carriers_close(&endpoint->carriers);
        if (endpoint->channel)
            client->transport->channel_free(endpoint->channel);
        endpoint->channel = NULL;
        ch__endpoint_unref(client, endpoint);
    }
}

static struct ch_endpoint *choose(struct ch_client *client, const char *near,
                                  const struct ch_endpoint *avoid)
{
    ch_time now = ch_now(client->env);
    for (size_t i = 0; i < client->balancer.count; i++) {
        struct ch_endpoint *each = client->balancer.endpoints[i];
        each->healthy = each->passes && !ch_degraded_at(client->env, base_bytes_str(each->address));
    }
    struct ch_endpoint *endpoint =
        near ? ch_balancer_near(&client->balancer, near, avoid, now) : NULL;
    return endpoint ? endpoint
                    : ch_balancer_pick(&client->balancer, avoid, now, ch_random(client->env),
                                       ch_random(client->env));
}

struct base_status ch__client_pick(struct ch_client *client, const struct ch_call_options *options,
                                   const struct ch_endpoint *avoid, ch_time deadline,
                                   struct ch_endpoint **out)
{
    while (!client->resolved && !client->closed) {
        if (*client->target == '/' && !client->resolver)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "target %s is a name, but no clustermaster is configured",
                                    client->target);
        enum ch_outcome outcome =
            CH_TRACE_WAIT("a server's address", ch_cond_wait(&client->changed, deadline));
        if (outcome != CH_OK)
            return base_status_wrap(ch_outcome_status(outcome, "resolve"), "%s", client->target);
    }
    if (client->closed)
        return base_status_make(BASE_CANCELLED, "%s: the client is closed", client->target);
    struct ch_endpoint *endpoint = choose(client, options ? options->near : NULL, avoid);
    if (!endpoint)
        return base_status_make(BASE_UNAVAILABLE, "%s: no server is registered", client->target);
    if (!endpoint->channel && client->ca && client->proxy)
        endpoint->channel = client->transport->channel_new_proxied(
            client->env, endpoint->address, client->ca, client->client_pem, client->proxy,
            client->message_bytes_max);
    if (!endpoint->channel && client->ca)
        endpoint->channel =
            client->transport->channel_new_tls(client->env, endpoint->address, client->ca,
                                               client->client_pem, client->message_bytes_max);
    if (!endpoint->channel)
        endpoint->channel = client->transport->channel_new(
            client->env, endpoint->address, *endpoint->via ? endpoint->via : NULL, client->outside,
            client->message_bytes_max);
    endpoint->refs++;
    endpoint->outstanding++;
    ch_breaker_begin(&endpoint->breaker, ch_now(client->env));
    *out = endpoint;
    return BASE_STATUS_OK;
}

static void suspect(struct ch_client *client, const struct ch_endpoint *endpoint)
{
    if (!client->outside && !*endpoint->via)
        ch__symptom_unreached(client->env, endpoint->address);
}

void ch_client_suspect(struct ch_client *client)
{
    for (size_t i = 0; i < client->balancer.count; i++)
        suspect(client, client->balancer.endpoints[i]);
}

void ch__client_done(struct ch_client *client, struct ch_endpoint *endpoint, enum base_code code)
{
    bool failed = code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED;
    endpoint->outstanding--;
    if (failed)
        suspect(client, endpoint);
    if (client->balancer.count > 1)
        ch_breaker_end(&endpoint->breaker, ch_now(client->env), failed);
    ch__endpoint_unref(client, endpoint);
}
