/* cell_world.c: machines, their power and their init, and the health of what runs on them. */
#include <stdarg.h>
#include <unistd.h>

#include "cell.h"
#include "swarm.h"
#include "chassis/leader.h"
#include "strata/clustermgr/v1/cell.strata.h"

#define CELL_METHOD(name) \
    (&strata__clustermgr__v1__cell__service.methods[STRATA__CLUSTERMGR__V1__CELL__##name])

enum { CALL_S = 5, INIT_MS = 100, HEALTHY_POLL_MS = 200 };

struct cell cell;

/* Of the largest values: mostly small, so that seeds are quick. */
static const size_t value_sizes[] = { 200, 3000, 200, 40000, 3000, 200, 400000 };

void cell_fail(const char *file, int line, const char *fmt, ...)
{
    va_list args;
    const char *slash = strrchr(file, '/');

    fprintf(stderr, "seed %" PRIu64 " at %.6f s: ", cell.seed,
            cell.sim ? (double)ch_sim_now(cell.sim) / 1e9 : 0.0);
    va_start(args, fmt);
    vfprintf(stderr, fmt, args);
    va_end(args);
    fprintf(stderr, " (%s:%d)\n", slash ? slash + 1 : file, line);
    if (getenv("STRATA_CELL_FIBERS"))
        ch_fiber_dump();
    if (cell.options.lost_kind || cell.options.disks_lie)
        _exit(CELL_CAUGHT);
    fprintf(stderr, "replay: STRATA_SEED=%" PRIu64 " sim_cell\n", cell.seed);
    abort();
}

struct ch_env *cell_env(void)
{
    return ch_sim_tester_env(cell.sim);
}

uint64_t cell_below(uint64_t bound)
{
    return ch_random_below(cell_env(), bound);
}

void cell_rest(ch_time min, ch_time max)
{
    (void)!ch_sleep_until(cell_env(),
                          ch_in(cell_env(), min + (ch_time)cell_below((uint64_t)(max - min) + 1)));
}

/* ---- cells ---- */

size_t cell_of(size_t machine)
{
    return cell.options.zones ? machine : 0;
}

const char *cell_name(size_t machine)
{
    static const char *const zones[CELL_MACHINES] = { "zone-a", "zone-b", "zone-c" };

    return cell.options.zones ? zones[machine] : "local";
}

const char *cell_masters(size_t machine)
{
    const char *all = "";

    for (size_t i = 0; i < CELL_MACHINES; i++)
        if (cell_of(i) == cell_of(machine) && i < cell.options.machines)
            all = base_arena_printf(&cell.arena, "%s%s%s:7340", all, *all ? "," : "",
                                    cell.machines[i].host);
    return all;
}

/* ---- machines ---- */

const char *cell_log_flag(void)
{
    const char *level = getenv("STRATA_TEST_LOG");

    return base_arena_printf(&cell.arena, "--log-level=%s", level ? level : "error");
}

static void master_start(struct cell_machine *machine)
{
    struct base_arena *a = &cell.arena;
    size_t i = (size_t)(machine - cell.machines);
    const char *argv[] = {
        "clustermaster",
        base_arena_printf(a, "--listen=%s:7340", machine->host),
        "--admin=",
        base_arena_printf(a, "--cell=%s", cell_name(i)),
        base_arena_printf(a, "--members=%s", cell_masters(i)),
        "--data-dir=/master",
        "--snapshot-bytes=16KiB",
        "--fronts=datastore=:8081,bigtable=:8086",
        base_arena_printf(a, "--first-level=%u", cell_level_first()),
        cell_log_flag(),
        cell.founded || cell_of(i) != i ? NULL : "--found=true",
        NULL,
    };

    cell_program_start(machine->master, argv);
}

static void agent_start(struct cell_machine *machine)
{
    struct base_arena *a = &cell.arena;
    size_t i = (size_t)(machine - cell.machines);
    const char *argv[] = {
        "clusteragent",
        base_arena_printf(a, "--machine=%s", machine->name),
        base_arena_printf(a, "--listen=%s:7341", machine->host),
        "--admin=",
        "--zone=zone-a",
        base_arena_printf(a, "--cell=%s", cell_name(i)),
        base_arena_printf(a, "--names=%s", cell_masters(i)),
        "--data-dir=/agent",
        "--history-bytes=0", /* it reads the real /proc */
        "--bin-dir=/bin",
        cell_log_flag(),
        cell.options.large && i == 0 ? "--cpu-millis=24000" : NULL,
        "--memory=12GiB",
        NULL,
    };

    cell_program_start(machine->agent, argv);
}

/* A machine's init: its clustermaster and clusteragent run whenever it has power. */
static void init_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_machine *machine = arg;

    while (!ch_cancelled()) {
        if (machine->on && !ch_sim_running(machine->master->node))
            master_start(machine);
        if (machine->on && !ch_sim_running(machine->agent->node))
            agent_start(machine);
        cell_rest(INIT_MS * CH_MS, 3 * INIT_MS * CH_MS);
    }
}

void cell_machine_off(size_t machine)
{
    cell.machines[machine].on = false;
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine == machine)
            ch_sim_crash(cell.programs[i]->node);
}

void cell_machine_on(size_t machine)
{
    cell.machines[machine].on = true;
}

/* ---- health ---- */

/* What is not well, or "". */
static CH_WAITS void unwell(struct ch_leader *leader, char text[512])
{
    Strata__Clustermgr__V1__ListTasksRequest request;
    Strata__Clustermgr__V1__ListTasksReply *reply = NULL;
    struct ch_leader_options options = { .deadline = ch_in(cell_env(), CALL_S * CH_S) };
    struct base_arena arena = { 0 };
    struct base_status status;
    size_t wanted = cell_tasks_wanted(), used = 0;

    strata__clustermgr__v1__list_tasks_request__init(&request);
    status = ch_leader_call(leader, CELL_METHOD(LIST_TASKS), &request, &options, &arena,
                            (void **)&reply);
    text[0] = '\0';
    if (base_failed(status)) {
        snprintf(text, 512, "%s", base_status_text(&status));
    } else if (reply->n_tasks != wanted) {
        snprintf(text, 512, "%zu of %zu tasks are known", reply->n_tasks, wanted);
    } else {
        for (size_t i = 0; i < reply->n_tasks && used < 400; i++) {
            const Strata__Clustermgr__V1__Task *task = reply->tasks[i];
            if (task->state != STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_RUNNING || !task->healthy)
                used += (size_t)snprintf(text + used, 512 - used,
                                         "%.*s/%u on %.*s: state %d, %s, %u restarts, %.*s; ",
                                         BASE_FMT(ch_bytes_of(task->job)), task->index,
                                         BASE_FMT(ch_bytes_of(task->machine)), (int)task->state,
                                         task->healthy ? "healthy" : "not healthy", task->restarts,
                                         BASE_FMT(ch_bytes_of(task->last_exit)));
        }
    }
    base_status_free(&status);
    base_arena_free(&arena);
}

void cell_wait_healthy(ch_time bound)
{
    ch_time deadline = ch_in(cell_env(), bound);

    for (size_t i = 0; i < CELL_MACHINES && cell_of(i) == i; i++) {
        struct ch_leader *leader = ch_leader_new(cell_env(), cell_masters(i), NULL);
        char text[512];

        for (unwell(leader, text); text[0]; unwell(leader, text)) {
            MUST(ch_now(cell_env()) < deadline, "after %.0f s cell %s is not healthy: %s",
                 (double)bound / 1e9, cell_name(i), text);
            cell_rest(HEALTHY_POLL_MS * CH_MS, 2 * HEALTHY_POLL_MS * CH_MS);
        }
        ch_leader_free(leader);
    }
}

/* ---- life ---- */

void cell_begin(uint64_t seed, const struct cell_options *options)
{
    memset(&cell, 0, sizeof(cell));
    cell.arena = (struct base_arena){ 0 };
    cell.seed = seed;
    cell.options = *options;
    cell.options.machines = options->machines ? options->machines : CELL_MACHINES;
    cell.sim = ch_sim_new(seed);
    if (options->thresholds)
        ch_sim_draw_thresholds(cell.sim);
    cell.pids = CELL_PID_FIRST;
    cell.value_max = value_sizes[seed % (sizeof(value_sizes) / sizeof(value_sizes[0]))];
    for (size_t i = 0; i < CELL_MACHINES; i++) {
        struct cell_machine *machine = &cell.machines[i];

        snprintf(machine->name, sizeof(machine->name), "m%zu", i + 1);
        snprintf(machine->host, sizeof(machine->host), "10.0.0.%zu", i + 1);
        machine->master = cell_program(i, "clustermaster");
        machine->agent = cell_program(i, "clusteragent");
        machine->on = i < cell.options.machines;
    }
}

void cell_end(void)
{
    /* A graceful end of all at once would have each wait for the others. */
    for (size_t i = 0; i < cell.program_count; i++)
        ch_sim_kill(cell.programs[i]->node);
    swarm_keep_probes(cell.sim);
    ch_sim_free(cell.sim);
    base_arena_free(&cell.arena);
    for (size_t i = 0; i < cell.program_count; i++)
        free(cell.programs[i]);
    cell_loads_free();
}

void cell_up(void)
{
    ch_gate_init(&cell.gate, cell_env(), "cell");
    for (size_t i = 0; i < CELL_MACHINES; i++)
        MUST(base_status_drop(ch_gate_spawn(&cell.gate, "init", init_fiber, &cell.machines[i])) ==
                 BASE_OK,
             "no init");
    for (size_t i = 0; i < CELL_MACHINES && cell_of(i) == i; i++) {
        struct ch_leader *leader = ch_leader_new(cell_env(), cell_masters(i), NULL);

        cell_jobs_submit(leader);
        ch_leader_free(leader);
    }
    cell.founded = true;
    cell_wait_healthy(60 * CH_S);
}

void cell_down(void)
{
    ch_gate_stop(&cell.gate);
}
