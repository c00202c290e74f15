/* compactor.c: see compactor.h. */
#include "compactor.h"

#include <stdlib.h>

#include "chassis/memory.h"
#include "chassis/usage.h"
#include "chassis/version.h"
#include "engine/rewrite.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { JOBS_MAX = 12, AHEAD_BYTES = 96 << 20 };

struct compactor {
    struct tab_shelf shelf;
    struct ch_server *rpc;
    struct ch_gauge *jobs;
};

struct job {
    struct compactor *compactor;
    struct ch_call *call;
};

static CH_WAITS struct base_status step(void *self, uint64_t written)
{
    const struct job *job = self;
    Strata__Tablet__V1__CompactReply reply = STRATA__TABLET__V1__COMPACT_REPLY__INIT;
    void *go_on;
    if (ch_server_stopping(job->compactor->rpc))
        return base_status_make(BASE_UNAVAILABLE, "the compactor is stopping");
    reply.written = written;
    BASE_TRY(ch_call_send(job->call, &reply));
    BASE_TRY(ch_call_recv(job->call, NULL, &go_on));
    return go_on ? BASE_STATUS_OK : base_status_make(BASE_ABORTED, "the tabletserver has left");
}

static CH_WAITS struct base_status compact(void *self, struct ch_call *call)
{
    struct compactor *compactor = self;
    struct tab_rewrite_pace pace = { step, &(struct job){ compactor, call }, .urgent = true };
    Strata__Tablet__V1__CompactReply reply = STRATA__TABLET__V1__COMPACT_REPLY__INIT;
    Strata__Tablet__V1__Rewrite *job;
    ch_work_for_writers();
    BASE_TRY(ch_call_recv(call, NULL, (void **)&job));
    if (!job || !job->table || !job->path.len)
        return base_status_make(BASE_INVALID_ARGUMENT, "the first message names no table or path");
    BASE_TRY(ch_level_readable(ch_message_level(&job->base))); /* it would miss a newer rule */
    if (compactor->jobs->value >= JOBS_MAX)
        return base_status_make(BASE_UNAVAILABLE, "the compactor has %d jobs already", JOBS_MAX);
    compactor->jobs->value++;
    struct base_status status =
        tab_rewrite(&compactor->shelf, job, NULL, 0, &pace, ch_call_arena(call), &reply.done);
    compactor->jobs->value--;
    return base_failed(status) ? status : ch_call_send(call, &reply);
}

static struct base_status start(const struct ch_service_start *how, void **self)
{
    const struct ch_service *service = &strata__tablet__v1__compactor__service;
    struct blk_client_options blk = { how->naming, how->common->cell, .near = how->common->listen };
    if (!how->naming)
        return base_status_make(BASE_INVALID_ARGUMENT, "compactor needs --names");
    struct compactor *compactor = *self = base_calloc(1, sizeof(*compactor));
    tab_shelf_init(&compactor->shelf, how->env, blk_client_new(how->env, &blk),
                   (struct tab_shelf_limits){ 0 });
    compactor->shelf.ahead.bytes_max = ch_memory_share(how->env, 16, AHEAD_BYTES);
    compactor->rpc = how->server;
    compactor->jobs = ch_gauge(how->env, "strata_compactor_jobs", "", "Running compactions");
    ch_usage_serves_writers(how->env);
    ch_server_add_service(how->server, service);
    ch_server_handle_stream(how->server, service->methods, compact, compactor);
    return BASE_STATUS_OK;
}

static CH_WAITS void stop(void *self)
{
    struct compactor *compactor = self;
    tab_shelf_destroy(&compactor->shelf);
    blk_client_free(compactor->shelf.blk);
    free(compactor);
}

const struct ch_service_def tab_compactor_def = {
    .name = "compactor",
    .about = "merges the files of tablets",
    .start = start,
    .stop = stop,
};
