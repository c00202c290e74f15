/* rebalancer.c: see rebalancer.h, and rebalance.h for the decision.
 *
 * Invariants:
 * 1. Clients' calls end the windows. So an endpoint with little load has no timer, watches no name,
 *    and asks no peer.
 * 2. After a window it asks at most CH__REBALANCE_PEERS peers, in a cluster of any size. */
#include "rebalancer.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/rpc_client.h"
#include "rpc/rpc_server_int.h"
#include "strata/chassis/v1/endpoint.pb-c.h"
#include "strata/chassis/v1/endpoint.strata.h"

#define GET_LOAD \
    (&strata__chassis__v1__endpoint__service.methods[STRATA__CHASSIS__V1__ENDPOINT__GET_LOAD])
typedef Strata__Chassis__V1__GetLoadReply Reply;

static const ch_time WINDOW = CH__REBALANCE_WINDOW_S * CH_S, PEER_TIMEOUT = 1500 * CH_MS;
static const ch_time IDLE_AFTER = 30 * CH_S, EVENT_PERIOD = 60 * CH_S;

/* ---- this endpoint's load ---- */

static float window_rate(const struct ch__rebalancer *self, ch_time now)
{
    return (float)self->calls * (float)CH_S / (float)(now - self->window_begun);
}

static void window_end(struct ch__rebalancer *self, ch_time now)
{
    self->load.rate = window_rate(self, now);
    self->load.thread = ch_thread_load(self->server->env);
    self->window_begun = now;
    self->calls = 0;
    if (self->state)
        ch__rebalance_end_window(self->state);
    if (ch__rebalance_is_loaded(&self->load))
        ch_cond_signal(&self->window_ended);
}

static bool on_client_call(void *arg, const char *peer)
{
    struct ch__rebalancer *self = arg;
    ch_time now = ch_now(self->server->env);
    if (now - self->window_begun >= WINDOW)
        window_end(self, now);
    self->calls++;
    if (!self->state || !ch__rebalance_count(self->state, base_hash(peer, strlen(peer), 0)))
        return false;
    ch_count(self->reconnects, 1);
    return true;
}

/* Estimates the rate in a window that ends now. */
static float recent_rate(const struct ch__rebalancer *self, ch_time now)
{
    float part = (float)(now - self->window_begun) / (float)WINDOW;
    return part >= 1 ? window_rate(self, now)
                     : (float)self->calls / CH__REBALANCE_WINDOW_S + self->load.rate * (1 - part);
}

static CH_WAITS struct base_status get_load(void *arg, struct ch_call *call, const void *request,
                                            void **out)
{
    const struct ch__rebalancer *self = arg;
    struct ch_server *server = self->server;
    Reply *reply = CH_MESSAGE(ch_call_arena(call), Reply, strata__chassis__v1__get_load_reply);
    reply->ready = *server->front && !ch__unready_reason(server);
    ch_time now = ch_now(server->env);
    reply->rate = recent_rate(self, now);
    reply->busy = ch_thread_load(server->env).busy;
    reply->starved = ch_thread_load(server->env).starved;
    reply->age_s = (uint32_t)((now - MAX(self->started, server->readiness.passing_since)) / CH_S);
    *out = reply;
    return BASE_STATUS_OK;
}

/* ---- the peers' loads ---- */

struct question {
    struct ch_server *server;
    struct ch_client *client;
    struct ch__endpoint_load *load; /* stays zeroed without an answer */
};

static void peer_ask(void *arg)
{
    CH_FIBER_ENTRY();
    const struct question *question = arg;
    struct ch_env *env = question->server->env;
    const Strata__Chassis__V1__GetLoadRequest request = STRATA__CHASSIS__V1__GET_LOAD_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(env, PEER_TIMEOUT), .no_retry = true };
    struct base_arena arena = { 0 };
    Reply *reply;
    if (base_status_drop(ch_client_call(question->client, GET_LOAD, &request, &options, &arena,
                                        (void **)&reply)) == BASE_OK)
        *question->load = (struct ch__endpoint_load){
            .rate = reply->rate,
            .thread = { reply->busy, reply->starved },
            .ready = reply->ready,
            .shares_cores =
                ch_share_cores(question->server->bound, ch_client_target(question->client)),
            .since = ch_now(env) - reply->age_s * CH_S,
        };
    base_arena_free(&arena);
}

/* Returns a random sample of the healthy peers. It includes the one that lacked load last. */
static const char **peers_sample(const struct ch__rebalancer *self, struct ch_name_watch *tasks,
                                 struct base_arena *arena, size_t *count)
{
    size_t task_count, found = 0;
    const struct ch_name_entry *entries = ch_name_watch_entries(tasks, &task_count);
    const char **peers = BASE_NEW_ARRAY(arena, const char *, task_count);
    for (size_t i = 0; i < task_count; i++) {
        char *address = base_bytes_cstr(arena, entries[i].value);
        address[strcspn(address, " ,\n")] = '\0';
        if (!entries[i].healthy || !*address || strcmp(address, self->server->bound) == 0)
            continue;
        size_t place = ch_random_below(self->server->env, found + 1);
        peers[found++] = peers[place];
        peers[place] = address;
    }
    *count = MIN(found, CH__REBALANCE_PEERS);
    for (size_t i = *count; i < found; i++)
        if (strcmp(peers[i], self->idlest) == 0)
            peers[0] = peers[i];
    return peers;
}

/* ---- acting ---- */

static void decide(struct ch__rebalancer *self, const char *const *peers,
                   const struct ch__endpoint_load *loads, size_t count)
{
    struct ch_env *env = self->server->env;
    struct ch__rebalance_choice choice =
        ch__rebalance_choose(self->state, &self->load, loads, count, ch_now(env), ch_random(env));
    ch_count(self->comparisons, 1);
    snprintf(self->idlest, sizeof(self->idlest), "%s",
             choice.idlest ? peers[choice.idlest - loads] : "");
    if (!choice.idlest || choice.connections == 0 || ch_now(env) < self->quiet_until)
        return;
    self->quiet_until = ch_in(env, EVENT_PERIOD);
    ch_scaling_event(env,
                     "The endpoint %s asks %zu of its clients' connections to reconnect, because "
                     "it gets %.0f calls a second and the task at %s gets %.0f.",
                     self->server->front_bound, choice.connections, (double)self->load.rate,
                     self->idlest, (double)choice.idlest->rate);
}

static CH_WAITS void compare(struct ch__rebalancer *self, struct ch_name_watch *tasks,
                             struct ch_client_cache *clients)
{
    struct base_arena arena = { 0 };
    struct question questions[CH__REBALANCE_PEERS];
    struct ch__endpoint_load loads[CH__REBALANCE_PEERS] = { 0 };
    struct ch_gate gate;
    size_t count;
    const char **peers = peers_sample(self, tasks, &arena, &count);
    ch_gate_init(&gate, self->server->env, "peers' loads");
    for (size_t i = 0; i < count; i++) {
        struct ch_client *client = ch_client_cache_get(clients, base_bytes_str(peers[i]));
        questions[i] = (struct question){ self->server, client, &loads[i] };
        base_status_drop(ch_gate_spawn(&gate, "peer's load", peer_ask, &questions[i]));
    }
    ch_gate_join_always(&gate);
    decide(self, peers, loads, count);
    base_arena_free(&arena);
}

static bool is_active(struct ch_name_watch *scaling)
{
    size_t count;
    const struct ch_name_entry *entries = ch_name_watch_entries(scaling, &count);
    return count > 0 && base_bytes_eq_str(entries[0].value, CH_SCALING_ACTIVE);
}

static CH_WAITS void compare_while_loaded(struct ch__rebalancer *self)
{
    struct ch_env *env = self->server->env;
    struct ch_name_watch *scaling = ch_name_watch(self->naming, self->scaling_name);
    struct ch_name_watch *tasks = ch_name_watch(self->naming, self->job_name);
    struct ch_client_cache *clients = ch_client_cache_new(env, NULL);
    while (ch_cond_wait(&self->window_ended, ch_in(env, IDLE_AFTER)) == CH_OK) {
        if (is_active(scaling))
            compare(self, tasks, clients);
        ch_client_cache_trim(clients, IDLE_AFTER);
    }
    ch_client_cache_free(clients);
    ch_name_watch_free(tasks);
    ch_name_watch_free(scaling);
}

static void rebalancer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__rebalancer *self = arg;
    while (ch_cond_wait(&self->window_ended, CH_NEVER) == CH_OK) {
        if (!self->state)
            self->state = base_calloc(1, sizeof(*self->state));
        compare_while_loaded(self);
    }
    free(self->state);
    self->state = NULL;
}

struct base_status ch__rebalancer_start(struct ch__rebalancer *rebalancer, struct ch_gate *gate)
{
    struct ch_server *server = rebalancer->server;
    rebalancer->started = rebalancer->window_begun = ch_now(server->env);
    rebalancer->comparisons =
        ch_counter(server->env, "strata_front_load_comparisons_total", "",
                   "Times that a busy endpoint compared its load with that of other endpoints.");
    rebalancer->reconnects = ch_counter(server->env, "strata_front_reconnects_total", "",
                                        "Client connections that were asked to reconnect, because "
                                        "their endpoint had more than its share of the load.");
    server->on_client_call = on_client_call;
    server->on_client_call_self = rebalancer;
    ch_server_add_service(server, &strata__chassis__v1__endpoint__service);
    ch__server_handle_internal(server, GET_LOAD, get_load, NULL, rebalancer);
    return ch_gate_spawn(gate, "rebalancer", rebalancer_fiber, rebalancer);
}
