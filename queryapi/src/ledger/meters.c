/* meters.c: see meters.h. */
#include "meters.h"

#include "chassis/scaling.h"
#include "strata/clustermgr/v1/cell.strata.h"

enum {
    SIDE_BY_SIDE = 64,
    MASTERS_MAX = 16,
    MASTER_PATIENCE_S = 5,
    PATIENCE_S = 2,
    SILENCE_MS = 250,
    CROWDED_SILENCE_MS = 1500
};

static void add(struct qry_meters *meters, ProtobufCBinaryData address)
{
    if (address.len > 0)
        meters->clients[meters->count++] = ch_client_new(
            ch_fiber_env(), base_bytes_cstr(&meters->arena, ch_bytes_of(address)), NULL);
}

static CH_WAITS struct base_status list(struct qry_meters *meters, struct ch_leader *master,
                                        int method, const void *request, void *reply)
{
    struct ch_leader_options options = { .deadline =
                                             ch_in(ch_fiber_env(), MASTER_PATIENCE_S * CH_S) };
    return ch_leader_call(master, &strata__clustermgr__v1__cell__service.methods[method], request,
                          &options, &meters->arena, reply);
}

struct base_status qry_meters_open(struct qry_meters *meters, struct ch_leader *master, bool all)
{
    Strata__Clustermgr__V1__ListTasksRequest all_tasks =
        STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    Strata__Clustermgr__V1__ListMachinesRequest all_machines =
        STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;
    Strata__Clustermgr__V1__ListTasksReply *tasks;
    Strata__Clustermgr__V1__ListMachinesReply none = { 0 }, *machines = &none;
    BASE_TRY(list(meters, master, STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS, &all_tasks, &tasks));
    if (all)
        BASE_TRY(list(meters, master, STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES, &all_machines,
                      &machines));
    meters->clients = BASE_NEW_ARRAY(&meters->arena, struct ch_client *,
                                     MASTERS_MAX + machines->n_machines + tasks->n_tasks);
    for (char *rest = all ? ch_leader_addresses(master, &meters->arena) : NULL;
         rest && meters->count < MASTERS_MAX;)
        add(meters, ch_data_str(strsep(&rest, ",")));
    for (size_t i = 0; i < machines->n_machines; i++)
        if (machines->machines[i]->up)
            add(meters, machines->machines[i]->agent);
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        struct base_bytes job = ch_bytes_of(tasks->tasks[i]->job);
        if (tasks->tasks[i]->state == STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_RUNNING &&
            (all || base_bytes_eq_str(job, "queryserver") ||
             base_bytes_eq_str(job, "tabletserver") || base_bytes_eq_str(job, "tabletmaster")))
            add(meters, tasks->tasks[i]->endpoint);
    }
    return BASE_STATUS_OK;
}

void qry_meters_close(struct qry_meters *meters)
{
    while (meters->count > 0)
        ch_client_free(meters->clients[--meters->count]);
    base_arena_free(&meters->arena);
}

struct asking {
    struct qry_meters *meters;
    const struct ch_method *method;
    void **messages;
    struct base_arena *arena;
    size_t next, failed;
    struct ch_cond progress;
};

static void ask_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct asking *a = arg;
    while (a->next < a->meters->count) {
        struct ch_call_options options = { .deadline = ch_in(ch_fiber_env(), PATIENCE_S * CH_S),
                                           .no_retry = true };
        size_t i = a->next++;
        void *reply;
        ch_cond_signal(&a->progress);
        if (!a->messages[i])
            continue;
        enum base_code code = base_status_drop(ch_client_call(
            a->meters->clients[i], a->method, a->messages[i], &options, a->arena, &reply));
        a->messages[i] = code == BASE_OK ? reply : NULL;
        a->failed += code != BASE_OK && code != BASE_UNIMPLEMENTED;
    }
}

/* Each first call costs a TLS handshake on the thread that serves clients. Dozens at once would
 * stall it on a busy machine, and all time out. So few run side by side, unless none answers. */
size_t qry_meters_ask(struct qry_meters *meters, int method, void **messages,
                      struct base_arena *arena)
{
    struct asking asking = { meters, &strata__chassis__v1__meter__service.methods[method], messages,
                             arena };
    struct ch_gather gather;
    ch_gather_init(&gather, "ask meters");
    for (size_t askers = 0; askers < SIDE_BY_SIDE && asking.next < meters->count;) {
        bool crowded = ch_thread_is_crowded(ch_fiber_env());
        ch_time silence = (crowded ? CROWDED_SILENCE_MS : SILENCE_MS) * CH_MS;
        if (askers > meters->count / SIDE_BY_SIDE &&
            ch_cond_wait(&asking.progress, ch_in(ch_fiber_env(), silence)) == CH_OK)
            continue;
        ch_gather_add(&gather, ask_fiber, &asking);
        askers++;
    }
    ch_gather_wait(&gather);
    return asking.failed;
}
