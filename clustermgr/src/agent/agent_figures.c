/* agent_figures.c: samples the metrics of the machine's processes, and answers questions about
 * their history (strata.clustermgr.v1.History; ADR 0018).
 *
 * Every PERIOD the agent closes a period of each process and stores the sample. For a question it
 * also looks at the periods that are still open. So answers are fresh, and the files do not grow
 * with the number of questions. */
#include <sys/param.h>

#include "agent.h"
#include "chassis/trouble.h"
#include "figures/history.h"

static const ch_time PERIOD = 10 * CH_S, FRESH = 1 * CH_S, PATIENCE = 1 * CH_S;
static const char SAVING[] = "history of metrics";

/* A process, or those that follow each other under one name. */
struct source {
    LIST_ENTRY(source) entry;
    struct clu_agent_figures *figures;
    char *job, *name, *address;
    bool listed;
    struct ch_client *client; /* NULL: not connected */
    Strata__Chassis__V1__TakeSampleRequest request;
    Strata__Chassis__V1__Sample *open; /* the last look at its open period; NULL: none */
    struct base_arena arena;           /* of `open` */
};

struct clu_agent_figures {
    struct clu_agent *agent;
    struct clu_host host;
    struct clu_history history;
    struct ch_mutex sampling; /* guards all below */
    LIST_HEAD(, source) sources;
    struct clu_segment open; /* the sources' open periods */
    int64_t sampled_us;      /* when the last round began */
    ch_time fresh_until;
};

/* ---- the machine itself ---- */

static CH_WAITS void disk_gauges(struct ch_env *env, const char *folder)
{
    uint64_t total, available;
    char labels[512] = "";

    if (base_status_drop(ch_disk_space(env, folder, &total, &available)) != BASE_OK)
        total = available = 0;
    ch_label(labels, sizeof(labels), "disk", folder);
    ch_gauge(env, "strata_machine_disk_used_bytes", labels, "Used or reserved space, by disk.")
        ->value = (int64_t)(total - available);
    ch_gauge(env, "strata_machine_disk_limit_bytes", labels,
             "Size of each disk, or 0 if it is missing.")
        ->value = (int64_t)total;
}

static CH_WAITS void machine_gauges(struct clu_agent_figures *figures, struct base_arena *arena)
{
    struct ch_env *env = figures->agent->env;

    disk_gauges(env, figures->agent->dir);
    for (const char **disk = figures->agent->host.disks; disk && *disk; disk++)
        disk_gauges(env, *disk);
    ch_gauge(env, "strata_machine_memory_used_bytes", "", "Memory that the kernel cannot free.")
        ->value = (int64_t)clu_host_memory_used(&figures->host, arena);
    ch_gauge(env, "strata_machine_memory_limit_bytes", "", "Memory of the machine or container.")
        ->value = (int64_t)figures->host.memory_bytes;
    ch_gauge(env, "strata_machine_cpu_limit_millis", "",
             "CPU capacity of the machine, in thousandths of a core.")
        ->value = (int64_t)figures->host.cpu_millis;
}

/* ---- sources ---- */

static void source_store(struct source *source, const Strata__Chassis__V1__Sample *sample)
{
    clu_segment_add(&source->figures->history.newest, source->job, source->name, sample);
}

static CH_WAITS void source_disconnect(struct source *source)
{
    if (source->client)
        ch_client_free(source->client);
    source->client = NULL;
}

static CH_WAITS void source_free(struct source *source)
{
    LIST_REMOVE(source, entry);
    source_disconnect(source);
    base_arena_free(&source->arena);
    free(source->job);
    free(source->name);
    free(source->address);
    free(source);
}

static struct source *source_of(struct clu_agent_figures *figures,
                                const struct clu_agent_process *process)
{
    struct source *source;

    for (source = LIST_FIRST(&figures->sources); source; source = LIST_NEXT(source, entry))
        if (strcmp(source->name, process->name) == 0)
            return source;
    source = base_malloc(sizeof(*source));
    *source = (struct source){ .figures = figures,
                               .request = STRATA__CHASSIS__V1__TAKE_SAMPLE_REQUEST__INIT };
    clu__str_set(&source->job, base_bytes_str(process->job));
    clu__str_set(&source->name, base_bytes_str(process->name));
    LIST_INSERT_HEAD(&figures->sources, source, entry);
    return source;
}

/* A process that does not answer keeps its period open, so it tells all at a later round. */
static void source_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct source *source = arg;
    struct ch_env *env = source->figures->agent->env;
    const struct ch_method *take =
        &strata__chassis__v1__metrics__service.methods[STRATA__CHASSIS__V1__METRICS__TAKE_SAMPLE];
    struct ch_call_options options = { .deadline = ch_in(env, PATIENCE), .no_retry = true };
    Strata__Chassis__V1__Sample *sample;
    struct base_arena arena = { 0 };

    if (!source->client)
        source->client = ch_client_new(env, source->address, NULL);
    if (base_status_drop(ch_client_call(source->client, take, &source->request, &options, &arena,
                                        (void **)&sample)) != BASE_OK) {
        source_disconnect(source);
        base_arena_free(&arena);
        return;
    }
    if (source->open && source->open->end_us <= sample->begin_us)
        source_store(source, source->open); /* the last news of a process that has ended */
    if (sample->closed) {
        source_store(source, sample);
        source->request.received_us = sample->end_us;
    }
    base_arena_free(&source->arena);
    source->arena = arena;
    source->open = sample->closed ? NULL : sample;
}

static CH_WAITS void sources_ask(struct clu_agent_figures *figures, bool close,
                                 struct base_arena *arena)
{
    size_t count;
    const struct clu_agent_process *all = clu__agent_processes(figures->agent, arena, &count);
    struct ch_gather gather;

    ch_gather_init(&gather, "samples");
    for (size_t i = 0; i < count; i++) {
        struct source *source = source_of(figures, &all[i]);

        if (source->client && strcmp(source->address, all[i].address) != 0)
            source_disconnect(source);
        clu__str_set(&source->address, base_bytes_str(all[i].address));
        source->listed = true;
        source->request.close = close;
        source->request.memory_limit_bytes = MIN(all[i].memory_max, figures->host.memory_bytes);
        if (*source->address)
            ch_gather_add(&gather, source_ask, source);
    }
    ch_gather_wait(&gather);
}

static CH_WAITS void round_run(struct clu_agent_figures *figures, bool close)
{
    struct base_arena arena = { 0 };

    machine_gauges(figures, &arena);
    figures->sampled_us = ch_wall_us(figures->agent->env);
    sources_ask(figures, close, &arena);
    base_arena_free(&arena);
    clu_segment_clear(&figures->open);
    for (struct source *source = LIST_FIRST(&figures->sources), *next; source; source = next) {
        next = LIST_NEXT(source, entry);
        if (source->open)
            clu_segment_add(source->listed ? &figures->open : &figures->history.newest, source->job,
                            source->name, source->open);
        if (source->listed)
            source->listed = false;
        else
            source_free(source);
    }
    /* A caller that left has cut the round short. */
    figures->fresh_until = ch_cancelled() ? 0 : ch_in(figures->agent->env, FRESH);
}

void clu__agent_figures_save(struct clu_agent *agent)
{
    struct clu_agent_figures *figures = agent->figures;

    if (!figures || ch_mutex_lock(&figures->sampling, CH_NEVER) != CH_OK)
        return;
    round_run(figures, true);
    ch_mutex_unlock(&figures->sampling);
    struct base_status status = clu_history_save(&figures->history);
    if (base_failed(status))
        ch_trouble_ahead(agent->env, SAVING, "only the last minutes are kept: %s",
                         base_status_text(&status));
    else
        ch_trouble_over(agent->env, SAVING);
    base_status_free(&status);
}

void clu__agent_figures_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;

    do
        clu__agent_figures_save(agent);
    while (agent->figures && ch_sleep_until(agent->env, ch_in(agent->env, PERIOD)) == CH_TIMEOUT);
}

/* ---- questions ---- */

static CH_WAITS struct base_status sum(void *self, struct ch_call *call, const void *request,
                                       void **reply)
{
    struct clu_agent_figures *figures = self;
    struct clu_query query = { .machine = figures->agent->common->machine };

    BASE_TRY(clu_sums_init(&query.sums, request, ch_call_arena(call)));
    enum ch_outcome outcome = ch_mutex_lock(&figures->sampling, CH_NEVER);
    if (outcome != CH_OK)
        return ch_outcome_status(outcome, "sampling");
    if (ch_now(figures->agent->env) >= figures->fresh_until)
        round_run(figures, false);
    query.end_us = figures->sampled_us;
    clu_segment_sum(base_buf_bytes(&figures->open.bytes), &query);
    ch_mutex_unlock(&figures->sampling);
    *reply = query.sums.table;
    return clu_history_sum(&figures->history, &query);
}

void clu__agent_figures_open(struct clu_agent *agent)
{
    struct base_arena *arena = &agent->host.arena;

    if (!agent->config->history_bytes)
        return;
    struct clu_agent_figures *figures = agent->figures = BASE_NEW(arena, struct clu_agent_figures);
    figures->agent = agent;
    figures->host = clu_host_detect("/proc/self", arena);
    clu_history_init(&figures->history, agent->env,
                     base_arena_printf(arena, "%s/figures", agent->dir),
                     agent->config->history_bytes);
    ch_server_add_service(agent->server, &strata__clustermgr__v1__history__service);
    ch_server_handle(agent->server, CLU_METHOD(history, HISTORY__SUM), sum, figures);
}

void clu__agent_figures_close(struct clu_agent_figures *figures)
{
    if (!figures)
        return;
    for (struct source *source = LIST_FIRST(&figures->sources), *next; source; source = next) {
        next = LIST_NEXT(source, entry);
        source_free(source);
    }
    clu_segment_clear(&figures->open);
    clu_history_end(&figures->history);
}
