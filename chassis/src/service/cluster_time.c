/* cluster_time.c: a process asks the clustermasters for the cluster's time (chassis/clock.h), and a
 * clusteragent tells them its machine's clock. */
#include "chassis/clock.h"
#include "chassis/leader.h"
#include "chassis/metrics.h"
#include "chassis/startup.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"
#include "real/shared_clock.h"
#include "service_int.h"
#include "strata/chassis/v1/names.strata.h"

typedef Strata__Chassis__V1__GetTimeRequest time_request;
typedef Strata__Chassis__V1__GetTimeReply time_reply;

enum {
    /* A clock reading that travels for longer is too inexact. So an agent's request is given up by
     * then, and a later reply is taken only for want of any other. */
    FRESH_MS = 1000,
    CALL_MS = 5000,
    SOON_MS = 200,
    AGAIN_MS = 2000, /* until a clustermaster says otherwise */
    QUIET_START_MS = 5000,
};

static const char TROUBLE[] = "learning the cluster's time";

struct follower {
    struct ch__service *service;
    struct ch_gauge *offset; /* only in an agent */
    bool confirmed;          /* it has a confirmed time, and so takes no guess any more */
    uint32_t again_ms;
};

static void reply_take(struct follower *follower, const time_reply *reply, ch_time trip)
{
    struct ch_env *env = follower->service->env;
    bool fresh = trip <= FRESH_MS * CH_MS;

    if ((!fresh && env->clock.offset_us) || (follower->confirmed && !reply->confirmed))
        return;
    int64_t time_us = reply->time_us + trip / CH_US / 2;

    ch_clock_set(env, time_us - ch_boot_us(env), reply->expiry_lag_us);
    follower->confirmed = reply->confirmed && fresh;
    if (follower->offset)
        follower->offset->value = (ch_host_clock_us(env) - time_us) / 1000;
}

static CH_WAITS struct base_status ask(struct follower *follower, struct base_arena *arena)
{
    struct ch__service *service = follower->service;
    struct ch_env *env = service->env;
    struct ch_leader_options options = { .deadline = ch_in(env, CALL_MS * CH_MS) };
    time_request request = STRATA__CHASSIS__V1__GET_TIME_REQUEST__INIT;
    time_reply *reply;

    if (service->def->reports_clock) {
        options.deadline = ch_in(env, FRESH_MS * CH_MS);
        request.machine = ch_data_str(service->common.machine);
        request.clock_us = ch_host_clock_us(env);
        request.confirmed_us = follower->confirmed ? ch_boot_us(env) + env->clock.offset_us : 0;
    }
    BASE_TRY(ch_leader_call(
        ch_naming_masters(service->naming),
        &strata__chassis__v1__names__service.methods[STRATA__CHASSIS__V1__NAMES__GET_TIME],
        &request, &options, arena, (void **)&reply));
    follower->again_ms = reply->again_ms ? reply->again_ms : AGAIN_MS;
    if (reply->time_us == 0)
        return base_status_make(BASE_UNAVAILABLE,
                                "the clustermaster has not heard enough machines' clocks yet");
    reply_take(follower, reply, ch_now(env) - options.sent);
    return BASE_STATUS_OK;
}

static ch_time pause_of(const struct follower *follower)
{
    const struct ch_env *env = follower->service->env;
    ch_time usual = follower->again_ms * CH_MS;

    return env->clock.awaited ? ch_startup_pause(env, usual) : usual;
}

static void follow_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_env *env = service->env;
    struct follower follower = { .service = service, .again_ms = SOON_MS };

    if (service->def->reports_clock)
        follower.offset = ch_gauge(env, "strata_machine_clock_offset_ms", "",
                                   "The machine's clock minus the cluster's time.");
    do {
        struct base_arena arena = { 0 };
        struct base_status status = ask(&follower, &arena);

        if (status.code == BASE_UNIMPLEMENTED) { /* A name service in a test has no clocks. */
            env->clock.awaited = false;
            follower.again_ms = AGAIN_MS;
        }
        if (!env->clock.awaited)
            ch_trouble_over(env, TROUBLE);
        else if (ch_now(env) - service->begun > QUIET_START_MS * CH_MS && !ch_cancelled())
            ch_trouble_because(env, TROUBLE, status.reason, "%s", base_status_text(&status));
        base_status_free(&status);
        base_arena_free(&arena);
        ch_cond_broadcast(&service->time_asked);
    } while (ch_sleep_until(env, ch_next_tick(env, pause_of(&follower))) == CH_TIMEOUT);
}

struct base_status ch__time_follow(struct ch__service *service)
{
    /* Processes that share a clock have one host, whose time is the cluster's. They could not tell
     * a reply that a pause has made stale, either. */
    if (!service->naming || ch__shared_clock_joined())
        return BASE_STATUS_OK;
    ch_clock_await(service->env);
    BASE_TRY(ch_gate_spawn(&service->gate, "cluster's time", follow_fiber, service));
    while (service->env->clock.awaited && !service->def->reports_clock)
        BASE_TRY(ch_outcome_status(ch_cond_wait(&service->time_asked, CH_NEVER), TROUBLE));
    return BASE_STATUS_OK;
}
