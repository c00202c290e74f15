/* rpc_process.c: strata.chassis.v1.Process, which every server answers. It tells `strata status`
 * what makes no progress in this process (trouble.h), its events, its hot keys and its version. */
#include "chassis/degraded.h"
#include "chassis/event.h"
#include "chassis/heat.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "base/codec.h"
#include "env/symptoms.h"
#include "rpc_server_int.h"
#include "strata/chassis/v1/process.strata.h"

struct listing {
    struct ch_env *env;
    struct base_arena *arena;
    Strata__Chassis__V1__ListTroublesReply *reply;
};

/* A text may have been cut inside a character, and the caller would refuse the whole reply. */
static ProtobufCBinaryData string_of(struct base_arena *arena, const char *text)
{
    struct base_bytes bytes = base_bytes_str(text);
    return ch_data_str(base_is_utf8(bytes) ? base_arena_strdup(arena, text)
                                           : base_bytes_show(arena, bytes, bytes.len));
}

static void add(void *self, const char *what, const char *why, enum base_reason reason,
                ch_time since, bool ahead)
{
    struct listing *listing = self;
    Strata__Chassis__V1__Trouble *trouble =
        CH_MESSAGE(listing->arena, Strata__Chassis__V1__Trouble, strata__chassis__v1__trouble);
    trouble->what = string_of(listing->arena, what);
    trouble->why = string_of(listing->arena, why);
    trouble->reason = ch_data_str(base_reason_name(reason));
    trouble->for_ms = (uint64_t)((ch_now(listing->env) - since) / CH_MS);
    trouble->ahead = ahead;
    listing->reply->troubles[listing->reply->n_troubles++] = trouble;
}

static struct base_status list_troubles(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct ch_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    struct listing listing = { server->env, arena,
                               CH_MESSAGE(arena, Strata__Chassis__V1__ListTroublesReply,
                                          strata__chassis__v1__list_troubles_reply) };
    listing.reply->troubles =
        BASE_NEW_ARRAY(arena, Strata__Chassis__V1__Trouble *, CH_TROUBLES_MAX);
    ch_trouble_each(server->env, add, &listing);
    *reply = listing.reply;
    return BASE_STATUS_OK;
}

static struct base_status list_events(void *self, struct ch_call *call, const void *message,
                                      void **out)
{
    struct ch_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Chassis__V1__ListEventsReply *reply = CH_MESSAGE(
        arena, Strata__Chassis__V1__ListEventsReply, strata__chassis__v1__list_events_reply);
    reply->events = BASE_NEW_ARRAY(arena, Strata__Chassis__V1__Event *, CH_EVENTS_MAX);
    for (const struct ch_kept_event *kept; (kept = ch_event_get(server->env, reply->n_events));) {
        Strata__Chassis__V1__Event *event =
            CH_MESSAGE(arena, Strata__Chassis__V1__Event, strata__chassis__v1__event);
        event->time_us = kept->wall_us;
        event->level = kept->level;
        event->text = string_of(arena, kept->text);
        reply->events[reply->n_events++] = event;
    }
    *out = reply;
    return BASE_STATUS_OK;
}

static Strata__Chassis__V1__KeySample **samples_of(
    struct ch_env *env, enum ch_heat_kind kind, const Strata__Chassis__V1__GetHeatRequest *request,
    struct ch_call *call, size_t *count)
{
    struct base_arena *arena = ch_call_arena(call);
    bool for_viewer = ch_call_identity(call).kind == CH_VIEWER;
    size_t kept_count;
    const struct ch_heat_sample *kept =
        ch_heat_list(env, kind, request->seconds * CH_S, request->limit, arena, &kept_count);
    ch_time now = ch_now(env);
    Strata__Chassis__V1__KeySample **samples =
        BASE_NEW_ARRAY(arena, Strata__Chassis__V1__KeySample *, kept_count);
    *count = 0;
    for (size_t i = 0; i < kept_count; i++) {
        if (for_viewer && kept[i].has_values)
            continue;
        Strata__Chassis__V1__KeySample *sample =
            CH_MESSAGE(arena, Strata__Chassis__V1__KeySample, strata__chassis__v1__key_sample);
        sample->space = string_of(arena, kept[i].space);
        sample->key = ch_data_of(base_bytes_dup(arena, kept[i].key));
        sample->shown = string_of(arena, kept[i].shown);
        sample->write = kept[i].write;
        sample->age_ms = (uint32_t)((now - kept[i].at) / CH_MS);
        sample->weight = kept[i].weight;
        sample->cut = kept[i].cut;
        sample->waited_ns = (uint64_t)kept[i].waited;
        sample->aborted = kept[i].aborted;
        samples[(*count)++] = sample;
    }
    return samples;
}

static struct base_status get_heat(void *self, struct ch_call *call, const void *message,
                                   void **out)
{
    struct ch_server *server = self;
    const Strata__Chassis__V1__GetHeatRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Chassis__V1__GetHeatReply *reply =
        CH_MESSAGE(arena, Strata__Chassis__V1__GetHeatReply, strata__chassis__v1__get_heat_reply);
    reply->samples = samples_of(server->env, CH_HEAT_USES, request, call, &reply->n_samples);
    reply->contended =
        samples_of(server->env, CH_HEAT_CONTENTION, request, call, &reply->n_contended);
    *out = reply;
    return BASE_STATUS_OK;
}

static struct base_status get_version(void *self, struct ch_call *call, const void *message,
                                      void **out)
{
    struct ch_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Chassis__V1__GetVersionReply *reply = CH_MESSAGE(
        arena, Strata__Chassis__V1__GetVersionReply, strata__chassis__v1__get_version_reply);
    Strata__Chassis__V1__ListTroublesReply *all;
    BASE_TRY(list_troubles(server, call, NULL, (void **)&all));
    for (size_t i = 0; i < all->n_troubles && reply->stuck.len == 0; i++)
        if (!all->troubles[i]->ahead)
            reply->stuck = all->troubles[i]->what;
    reply->version = ch_data_str(ch_version());
    reply->level = ch_program_level();
    reply->cell_level = ch_cell_level(server->env);
    reply->serving = server->serving;
    *out = reply;
    return BASE_STATUS_OK;
}

static struct base_status check_health(void *self, struct ch_call *call, const void *message,
                                       void **out)
{
    struct ch_server *server = self;
    const Strata__Chassis__V1__CheckHealthRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Chassis__V1__CheckHealthReply *reply = CH_MESSAGE(
        arena, Strata__Chassis__V1__CheckHealthReply, strata__chassis__v1__check_health_reply);
    struct ch__symptoms *symptoms = BASE_NEW(arena, struct ch__symptoms);
    ch_degraded_set(server->env, (struct ch_condition){ request->degraded, request->lossy },
                    ch_bytes_of(request->degraded_hosts));
    ch__symptoms_take(server->env, symptoms);
    server->finish_by = request->finish_ms ? ch_in(server->env, request->finish_ms * CH_MS) : 0;
    reply->serving = server->serving;
    reply->disk_us = (uint64_t)(symptoms->disk / CH_US);
    reply->unreached = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, CH__UNREACHED_MAX);
    for (size_t i = 0; i < symptoms->unreached_count; i++)
        reply->unreached[reply->n_unreached++] = ch_data_str(symptoms->unreached[i]);
    *out = reply;
    return BASE_STATUS_OK;
}

void ch__process_register(struct ch_server *server)
{
    const struct ch_service *service = &strata__chassis__v1__process__service;
    ch_server_add_service(server, service);
    ch__server_handle_internal(server,
                               &service->methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES],
                               list_troubles, NULL, server);
    ch__server_handle_internal(server, &service->methods[STRATA__CHASSIS__V1__PROCESS__LIST_EVENTS],
                               list_events, NULL, server);
    ch__server_handle_internal(server, &service->methods[STRATA__CHASSIS__V1__PROCESS__GET_HEAT],
                               get_heat, NULL, server);
    ch__server_handle_internal(server, &service->methods[STRATA__CHASSIS__V1__PROCESS__GET_VERSION],
                               get_version, NULL, server);
    ch__server_handle_internal(server,
                               &service->methods[STRATA__CHASSIS__V1__PROCESS__CHECK_HEALTH],
                               check_health, NULL, server);
}
