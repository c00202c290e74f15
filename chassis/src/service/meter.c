/* meter.c: a service's side of usage and quotas. It answers strata.chassis.v1.Meter, and follows
 * the cell's quotas. A simulated process has no CPU time, and runs none of this. */
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "chassis/tick.h"
#include "rpc/rpc_server_int.h"
#include "service_int.h"
#include "strata/chassis/v1/meter.strata.h"
#include "usage/usage_int.h"

static const ch_time SETTLE_EVERY = CH_S, LEAVE_PATIENCE = CH_S;

/* Of all threads of a process. Pid 0 is this one. Returns 0 for one that is gone. */
static uint64_t cpu_ns(pid_t pid)
{
    struct timespec cpu;
    clockid_t clock;
    if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &cpu) != 0)
        return 0;
    return (uint64_t)(cpu.tv_sec * CH_S + cpu.tv_nsec);
}

void ch_usage_covers_parent(struct ch_env *env)
{
    if (!ch_usage_is_reported(env))
        return;
    ch__usage_of(env)->parent = getppid();
    ch__usage_of(env)->parent_ns = cpu_ns(getppid());
}

static struct ch__usage *settled(struct ch__service *service)
{
    struct ch__usage *usage = ch__usage_of(service->env);
    uint64_t parent_ns = usage->parent && usage->parent == getppid() ? cpu_ns(usage->parent) : 0;
    if (parent_ns > usage->parent_ns) {
        usage->system->fresh[CH_CPU_NS] += usage->off ? 0 : (int64_t)(parent_ns - usage->parent_ns);
        usage->parent_ns = parent_ns;
    }
    ch__usage_settle(usage, cpu_ns(0));
    usage->off = !service->common.usage;
    return usage;
}

static void settle_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    do
        settled(service);
    while (ch_sleep_until(service->env, ch_next_tick(service->env, SETTLE_EVERY)) == CH_TIMEOUT);
}

static void quotas_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_name_watch *watch = ch_name_watch(
        service->naming, base_arena_printf(&service->arena, CH_QUOTAS_NAME, service->common.cell));
    uint64_t generation = 0;
    while (ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK) {
        struct base_arena arena = { 0 };
        size_t count, good = 0;
        const struct ch_name_entry *entries = ch_name_watch_entries(watch, &count);
        struct ch_quota_setting *settings = BASE_NEW_ARRAY(&arena, struct ch_quota_setting, count);
        for (size_t i = 0; i < count; i++)
            good += ch_quota_parse(entries[i].path, entries[i].value, &settings[good]);
        ch__quotas_set(ch__usage_of(service->env), settings, good);
        base_arena_free(&arena);
    }
    ch_name_watch_free(watch);
}

static struct base_status take(void *self, struct ch_call *call, const void *request, void **reply)
{
    *reply = ch__usage_take(settled(self), ch_call_arena(call));
    return BASE_STATUS_OK;
}

static struct base_status forget(void *self, struct ch_call *call, const void *message,
                                 void **reply)
{
    const CH__METER(ForgetRequest) *request = message;
    ch__usage_forget(ch__usage_of(ch_fiber_env()), request->run, request->number);
    *reply = CH__METER_NEW(ch_call_arena(call), ForgetReply, forget_reply);
    return BASE_STATUS_OK;
}

static struct base_status share(void *self, struct ch_call *call, const void *request, void **reply)
{
    *reply = ch__quotas_share(ch__usage_of(ch_fiber_env()), request, ch_call_arena(call));
    return BASE_STATUS_OK;
}

struct base_status ch__meter_start(struct ch__service *service)
{
    static ch_unary_fn *const handlers[] = { [STRATA__CHASSIS__V1__METER__TAKE] = take,
                                             [STRATA__CHASSIS__V1__METER__FORGET] = forget,
                                             [STRATA__CHASSIS__V1__METER__SHARE] = share };
    const struct ch_service *rpc = &strata__chassis__v1__meter__service;
    if (!ch_usage_is_reported(service->env))
        return BASE_STATUS_OK;
    ch_server_add_service(service->server, rpc);
    for (size_t i = 0; i < rpc->method_count; i++)
        ch__server_handle_internal(service->server, &rpc->methods[i], handlers[i], NULL, service);
    if (service->naming && (*service->common.front || ch__usage_of(service->env)->stores))
        BASE_TRY(ch_gate_spawn(&service->gate, "quotas", quotas_fiber, service));
    return ch_gate_spawn(&service->gate, "settle accounts", settle_fiber, service);
}

/* ---- stopping ---- */

static CH_WAITS struct base_status reports_leave(struct ch__service *service,
                                                 struct base_arena *arena)
{
    const CH__METER(TakeReply) * taken;
    do {
        struct ch__usage *usage = settled(service);
        taken = ch__usage_take(usage, arena);
        for (size_t i = 0; i < taken->n_reports; i++) {
            const CH__METER(Report) *report = taken->reports[i];
            const char *path =
                base_arena_printf(arena, CH_REPORTS_NAME "/%016" PRIx64 "-%016" PRIx64,
                                  service->common.cell, report->run, report->number);
            struct base_buf value = { 0 };
            uint64_t version;
            ch_proto_encode(&report->base, &value);
            struct base_status status =
                ch_name_set(service->naming, path, base_buf_bytes(&value), CH_NAME_ANY, false,
                            ch_in(service->env, LEAVE_PATIENCE), &version);
            base_buf_free(&value);
            if (base_failed(status))
                return status;
        }
        ch__usage_forget(usage, usage->run, usage->number);
    } while (taken->repeated);
    return BASE_STATUS_OK;
}

/* The ledger may have stopped already, but the clustermasters stop last. A task that was never
 * asked, and never worked for a project, leaves nothing: its cell may have no ledger. */
void ch__meter_stop(struct ch__service *service)
{
    struct base_arena arena = { 0 };
    if (!ch_usage_is_reported(service->env) || !service->naming || !*service->common.run)
        return;
    struct ch__usage *usage = settled(service);
    if (usage->number == 0 && !usage->shown[0])
        return;
    usage->stores = NULL; /* the service is gone */
    struct base_status status = reports_leave(service, &arena);
    if (base_failed(status))
        ch_warn(service->env, "the usage since the last report is lost: %s",
                base_status_text(&status));
    base_status_free(&status);
    base_arena_free(&arena);
}
