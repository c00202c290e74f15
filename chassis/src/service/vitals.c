/* vitals.c: the metrics that every real process has, and strata.chassis.v1.Metrics. */
#include <sys/statvfs.h>

#include "chassis/sample.h"
#include "chassis/trouble.h"
#include "fiber/clock.h"
#include "real/proc.h"
#include "rpc/rpc_server_int.h"
#include "sampler.h"
#include "service_int.h"

static void admission_gauges(struct ch_env *env, const struct ch_admission *admission)
{
    ch_gauge(env, "strata_admission_running", "", "Calls that were admitted and still run.")
        ->value = (int64_t)admission->running;
    ch_gauge(env, "strata_admission_running_limit", "",
             "Number of running calls at which new calls wait.")
        ->value = (int64_t)admission->calls_max;
    ch_gauge(env, "strata_admission_queued", "", "Calls that wait for admission.")->value =
        (int64_t)admission->queued;
    ch_gauge(env, "strata_admission_queued_limit", "",
             "Number of waiting calls at which calls are refused.")
        ->value = (int64_t)admission->queued_max;
    ch_gauge(env, "strata_admission_held_bytes", "",
             "Memory that the requests of running calls hold.")
        ->value = (int64_t)admission->bytes;
    ch_gauge(env, "strata_admission_held_limit_bytes", "",
             "Memory of running requests at which new calls wait.")
        ->value = (int64_t)admission->bytes_max;
    ch_counter(env, "strata_admission_shed_total", "",
               "Calls refused because the server was overloaded.")
        ->value = admission->shed;
}

static void trouble_count(void *gauge, const char *what, const char *why, enum base_reason reason,
                          ch_time since, bool ahead)
{
    ((struct ch_gauge *)gauge)->value += !ahead;
}

static void process_gauges(struct ch_env *env, void *self)
{
    const struct ch__service *service = self;
    struct ch_loop_times loop = ch_loop_times(env);
    struct statvfs disk; /* known without a look at the disk */
    if (*service->common.data_dir && statvfs(service->common.data_dir, &disk) == 0)
        ch_gauge(env, "strata_chassis_disk_free_bytes", "", "Free space for --data-dir.")->value =
            (int64_t)(disk.f_bavail * disk.f_frsize);
    ch_gauge(env, "process_resident_memory_bytes", "", "Resident memory.")->value =
        (int64_t)ch__resident_bytes();
    ch_counter(env, "strata_process_cpu_ns_total", "", "CPU time of all threads.")->value =
        (uint64_t)ch__clock_read(CLOCK_PROCESS_CPUTIME_ID);
    ch_counter(env, "strata_chassis_loop_busy_ns_total", "",
               "CPU time of the event loop, which can use at most one core.")
        ->value = loop.busy_ns;
    ch_counter(env, "strata_chassis_loop_starved_ns_total", "",
               "Time the event loop waited for a core.")
        ->value = loop.starved_ns;
    ch_gauge(env, "strata_chassis_loop_delay_ns", "",
             "Time that ready fibers wait to run. Above 50 ms, fewer calls are admitted.")
        ->value = ch_loop_delay(env->loop);
    ch_gauge(env, "strata_chassis_fibers", "", "Live fibers.")->value = (int64_t)env->loop->live;
    ch_gauge(env, "strata_chassis_fibers_limit", "", "Most fibers that can exist at once.")->value =
        CH_FIBERS_MAX;
    ch_counter(env, "strata_chassis_fiber_switches_total", "", "Fiber switches.")->value =
        env->loop->switches;
    ch_gauge(env, "strata_chassis_uptime_seconds", "", "Uptime.")->value =
        (ch_now(env) - service->begun) / CH_S;
    struct ch_gauge *stuck =
        ch_gauge(env, "strata_chassis_troubles", "",
                 "Kinds of background work that are stalled, which strata status names.");
    stuck->value = 0;
    ch_trouble_each(env, trouble_count, stuck);
    if (service->server)
        admission_gauges(env, &service->server->admission);
}

static struct base_status take_sample(void *self, struct ch_call *call, const void *message,
                                      void **reply)
{
    struct ch__service *service = self;
    const Strata__Chassis__V1__TakeSampleRequest *request = message;
    if (request->memory_limit_bytes)
        ch_gauge(service->env, "strata_process_memory_limit_bytes", "",
                 "The task's memory limit, or the machine's memory.")
            ->value = (int64_t)request->memory_limit_bytes;
    *reply = ch__sampler_take(service->sampler, request, ch_call_arena(call));
    return BASE_STATUS_OK;
}

static struct base_status find_page(void *self, struct ch_call *call, const void *message,
                                    void **out)
{
    const struct ch__service *service = self;
    Strata__Chassis__V1__FindPageReply *reply =
        CH_MESSAGE(ch_call_arena(call), Strata__Chassis__V1__FindPageReply,
                   strata__chassis__v1__find_page_reply);
    reply->address = ch_data_str(service->admin ? ch_http_address(service->admin) : "");
    *out = reply;
    return BASE_STATUS_OK;
}

void ch__vitals_register(struct ch__service *service)
{
    const struct ch_service *rpc = &strata__chassis__v1__metrics__service;
    ch_gauges_on_read(service->env, process_gauges, service);
    ch_server_add_service(service->server, rpc);
    ch__server_handle_internal(service->server,
                               &rpc->methods[STRATA__CHASSIS__V1__METRICS__TAKE_SAMPLE],
                               take_sample, NULL, service);
    ch__server_handle_internal(service->server,
                               &rpc->methods[STRATA__CHASSIS__V1__METRICS__FIND_PAGE], find_page,
                               NULL, service);
}
