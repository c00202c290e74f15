/* health.c: grpc.health.v1. A service name stands for the task's health or for its readiness
 * (readiness.c):
 * - "readiness" stands for readiness at every port.
 * - The health service's own name stands for the task's health at every port.
 * - The empty name and the other services stand for readiness at the client port, where load
 *   balancers ask, and for the task's health elsewhere. */
#include <sys/param.h>

#include "grpc/health/v1/health.pb-c.h"
#include "grpc/health/v1/health.strata.h"
#include "rpc_server_int.h"

typedef Grpc__Health__V1__HealthCheckRequest Request;
typedef Grpc__Health__V1__HealthCheckResponse Response;
typedef Grpc__Health__V1__HealthCheckResponse__ServingStatus State;

static const char READINESS[] = "readiness";
static const ch_time WATCH_PERIOD = CH_S;

static bool knows(const struct ch_server *server, struct base_bytes name)
{
    if (name.len == 0 || base_bytes_eq_str(name, READINESS))
        return true;
    for (size_t i = 0; i < server->service_count; i++)
        if (base_bytes_eq_str(name, server->services[i]->name))
            return true;
    return false;
}

static bool means_readiness(const struct ch_call *call, struct base_bytes name)
{
    return call->front ? !base_bytes_eq_str(name, grpc__health__v1__health__service.name)
                       : base_bytes_eq_str(name, READINESS);
}

static CH_WAITS State state_of(struct ch_server *server, bool readiness)
{
    bool serving = readiness ? !ch__readiness_check(server) : server->serving;
    return serving ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
                   : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING;
}

static CH_WAITS struct base_status check(void *self, struct ch_call *call, const void *message,
                                         void **reply)
{
    struct ch_server *server = self;
    struct base_bytes name = ch_bytes_of(((const Request *)message)->service);
    if (!knows(server, name))
        return base_status_make(BASE_NOT_FOUND, "unknown service %s",
                                base_bytes_show(ch_call_arena(call), name, 200));
    Response *response =
        CH_MESSAGE(ch_call_arena(call), Response, grpc__health__v1__health_check_response);
    response->status = state_of(server, means_readiness(call, name));
    *reply = response;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct ch_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    Grpc__Health__V1__HealthListResponse *response = CH_MESSAGE(
        arena, Grpc__Health__V1__HealthListResponse, grpc__health__v1__health_list_response);
    typedef Grpc__Health__V1__HealthListResponse__StatusesEntry Entry;
    State whole = state_of(server, call->front), task = state_of(server, false);
    response->n_statuses = server->service_count + 1;
    response->statuses = BASE_NEW_ARRAY(arena, Entry *, response->n_statuses);
    for (size_t i = 0; i < response->n_statuses; i++) {
        Entry *entry =
            CH_MESSAGE(arena, Entry, grpc__health__v1__health_list_response__statuses_entry);
        entry->key = ch_data_str(i ? server->services[i - 1]->name : "");
        entry->value = CH_MESSAGE(arena, Response, grpc__health__v1__health_check_response);
        entry->value->status = means_readiness(call, ch_bytes_of(entry->key)) ? whole : task;
        response->statuses[i] = entry;
    }
    *reply = response;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status watch(void *self, struct ch_call *call)
{
    struct ch_server *server = self;
    void *message = NULL;
    struct base_status status = ch_call_recv(call, NULL, &message);
    if (base_failed(status))
        return status;
    struct base_bytes name = ch_bytes_of(((Request *)message)->service);
    bool known = knows(server, name), readiness = known && means_readiness(call, name);
    Response sent = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    while (!base_failed(status)) {
        ch_time again = readiness ? ch_in(server->env, WATCH_PERIOD) : CH_NEVER;
        State state =
            known ? state_of(server, readiness)
                  : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;
        if (state != sent.status) {
            sent.status = state;
            status = ch_call_send(call, &sent);
        } else if (server->stopping) {
            status = base_status_make(BASE_UNAVAILABLE, "the server is stopping");
        } else {
            ch_time deadline = ch_call_deadline(call);
            enum ch_outcome outcome = ch_cond_wait(&server->health_changed, MIN(again, deadline));
            if (outcome != CH_TIMEOUT || deadline <= again)
                status = ch_outcome_status(outcome, "health watch");
        }
    }
    return status;
}

void ch__health_register(struct ch_server *server)
{
    const struct ch_service *service = &grpc__health__v1__health__service;
    const struct ch_method *methods = service->methods;
    ch_server_add_service(server, service);
    ch__server_handle_internal(server, &methods[GRPC__HEALTH__V1__HEALTH__CHECK], check, NULL,
                               server);
    ch__server_handle_internal(server, &methods[GRPC__HEALTH__V1__HEALTH__LIST], list, NULL,
                               server);
    ch__server_handle_internal(server, &methods[GRPC__HEALTH__V1__HEALTH__WATCH], NULL, watch,
                               server);
}
