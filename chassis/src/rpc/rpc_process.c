/* rpc_process.c: strata.chassis.v1.Process, which every server answers. It tells `strata status`
 * what makes no progress in this process (trouble.h), and its version. */
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "rpc_server_int.h"
#include "strata/chassis/v1/process.strata.h"

struct listing {
    struct ch_env *env;
    struct base_arena *arena;
    Strata__Chassis__V1__ListTroublesReply *reply;
};

static void add(void *self, const char *what, const char *why, ch_time since, bool ahead)
{
    struct listing *listing = self;
    Strata__Chassis__V1__Trouble *trouble =
        CH_MESSAGE(listing->arena, Strata__Chassis__V1__Trouble, strata__chassis__v1__trouble);
    trouble->what = ch_data_str(base_arena_strdup(listing->arena, what));
    trouble->why = ch_data_str(base_arena_strdup(listing->arena, why));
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

void ch__process_register(struct ch_server *server)
{
    const struct ch_service *service = &strata__chassis__v1__process__service;
    ch_server_add_service(server, service);
    ch__server_handle_internal(server,
                               &service->methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES],
                               list_troubles, NULL, server);
    ch__server_handle_internal(server, &service->methods[STRATA__CHASSIS__V1__PROCESS__GET_VERSION],
                               get_version, NULL, server);
}
