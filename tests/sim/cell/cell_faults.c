/* cell_faults.c: what goes wrong, and the end of it. */
#include "cell.h"

enum { TASKS = 14, HOSTS = CELL_MACHINES + CELL_CLIENTS };

struct faults {
    unsigned kinds;
    ch_time until, pause_max;
    size_t running;
    struct ds_api api;
};

static const char *host(size_t i)
{
    return i < CELL_MACHINES ? cell.machines[i].host : cell.clients[i - CELL_MACHINES].host;
}

/* A program that runs; `core`: a clustermaster or clusteragent, else one of a task. */
static struct cell_program *victim(bool core)
{
    for (int tries = 0; tries < 50; tries++) {
        struct cell_program *program = cell.programs[cell_below(cell.program_count)];
        const struct cell_machine *machine = &cell.machines[program->machine];
        bool is_core = program == machine->master || program == machine->agent;

        if (is_core == core && ch_sim_running(program->node))
            return program;
    }
    return NULL;
}

/* Whether the program is one of the job's. */
static bool is_of(const struct cell_program *program, const char *job)
{
    size_t len = strlen(job);

    return strncmp(program->name, job, len) == 0 && program->name[len] == '.';
}

static struct cell_program *victim_of(const char *job)
{
    for (int tries = 0; tries < 200; tries++) {
        struct cell_program *program = cell.programs[cell_below(cell.program_count)];

        if (is_of(program, job) && ch_sim_running(program->node))
            return program;
    }
    return NULL;
}

static void say(const char *what, const char *who)
{
    cell.counts.faults++;
    if (getenv("STRATA_CELL_FAULTS"))
        fprintf(stderr, "%.3f %s %s\n", (double)ch_sim_now(cell.sim) / 1e9, what, who);
}

static void cut(const char *a, const char *b, bool one_way, bool cut)
{
    ch_sim_net_cut(cell.sim, a, b, cut);
    if (!one_way)
        ch_sim_net_cut(cell.sim, b, a, cut);
}

/* Of a machine from others, or of a client. */
static CH_WAITS void cut_some(const struct faults *faults, bool one_way)
{
    size_t a = cell_below(HOSTS), b = cell_below(CELL_MACHINES);

    if (a == b)
        return;
    if (cell_below(2))
        cut(host(b), host(a), one_way, true);
    else
        cut(host(a), host(b), one_way, true);
    say(one_way ? "cut one way" : "cut", host(a));
    cell_rest(100 * CH_MS, faults->pause_max);
    cut(host(a), host(b), false, false);
}

static CH_WAITS void silence(const struct faults *faults)
{
    size_t a = cell_below(CELL_MACHINES);

    say("silent", host(a));
    for (size_t b = 0; b < HOSTS; b++)
        if (b != a)
            cut(host(a), host(b), false, true);
    cell_rest(100 * CH_MS, faults->pause_max);
    for (size_t b = 0; b < HOSTS; b++)
        if (b != a)
            cut(host(a), host(b), false, false);
}

static CH_WAITS void power(const struct faults *faults, bool all)
{
    size_t one = cell_below(CELL_MACHINES);

    for (size_t i = 0; i < CELL_MACHINES; i++)
        if (all || i == one) {
            say("power off", host(i));
            cell_machine_off(i);
        }
    cell_rest(100 * CH_MS, faults->pause_max);
    for (size_t i = 0; i < CELL_MACHINES; i++)
        if (all || i == one) {
            say("power on", host(i));
            cell_machine_on(i);
        }
}

static CH_WAITS void pause_one(const struct faults *faults)
{
    struct cell_program *program = victim(cell_below(4) == 0);

    if (!program)
        return;
    say("pause", program->name);
    ch_sim_pause(program->node, true);
    cell_rest(50 * CH_MS, faults->pause_max);
    ch_sim_pause(program->node, false);
}

static CH_WAITS void disk_slow(const struct faults *faults)
{
    struct cell_program *program = victim(cell_below(3) == 0);

    if (!program)
        return;
    say("slow disk", program->name);
    ch_sim_disk_delay(program->node, 5 * CH_MS, (ch_time)(20 + cell_below(400)) * CH_MS);
    cell_rest(500 * CH_MS, faults->pause_max);
    ch_sim_disk_delay(program->node, 100 * CH_US, 300 * CH_US);
}

static CH_WAITS void disk_full(const struct faults *faults)
{
    struct cell_program *program = victim(cell_below(3) == 0);

    if (!program)
        return;
    say("full disk", program->name);
    ch_sim_disk_limit(program->node, ch_sim_disk_used(program->node) + cell_below(100000) + 1);
    cell_rest(500 * CH_MS, faults->pause_max);
    ch_sim_disk_limit(program->node, 0);
}

static CH_WAITS void net_slow(const struct faults *faults)
{
    size_t a = cell_below(HOSTS), b = cell_below(CELL_MACHINES);

    say("slow", host(a));
    ch_sim_net_slow(cell.sim, host(a), host(b), (ch_time)(1 + cell_below(300)) * CH_MS);
    cell_rest(500 * CH_MS, faults->pause_max);
    ch_sim_net_slow(cell.sim, host(a), host(b), 0);
}

/* METADATA's server is one of them: its writes take longer than those who wait for them do, and
 * happen all the same. */
static CH_WAITS void log_slow(const struct faults *faults)
{
    struct cell_program *program = victim_of("tabletserver");
    ch_time extra = (ch_time)cell_below((uint64_t)faults->pause_max);

    if (!program)
        return;
    say("slow log", program->name);
    for (size_t i = 0; i < cell.program_count; i++)
        if (is_of(cell.programs[i], "blockserver"))
            ch_sim_net_slow(cell.sim, program->name, cell.programs[i]->name, extra);
    cell_rest(500 * CH_MS, faults->pause_max);
    for (size_t i = 0; i < cell.program_count; i++)
        if (is_of(cell.programs[i], "blockserver"))
            ch_sim_net_slow(cell.sim, program->name, cell.programs[i]->name, 0);
}

static CH_WAITS void disks_stall(const struct faults *faults)
{
    ch_time each = (ch_time)cell_below((uint64_t)faults->pause_max) + CH_MS;

    say("stall", "blockservers");
    for (size_t i = 0; i < cell.program_count; i++)
        if (is_of(cell.programs[i], "blockserver"))
            ch_sim_disk_delay(cell.programs[i]->node, each / 2, each);
    cell_rest(500 * CH_MS, faults->pause_max);
    for (size_t i = 0; i < cell.program_count; i++)
        if (is_of(cell.programs[i], "blockserver"))
            ch_sim_disk_delay(cell.programs[i]->node, 100 * CH_US, 300 * CH_US);
    cell_rest(each, each); /* a sync that has begun takes its time */
}

/* A dozen tablets are moved, split or merged, of the transactions' data, the rows', or METADATA. */
static CH_WAITS void tablets_move(struct faults *faults)
{
    static const char *const tables[] = { "projects/strata/instances/strata/tables/txdata",
                                          BT_TABLE, BT_TABLE, "" };

    say("move", "tablets");
    for (size_t count = 1 + cell_below(12); count > 0; count--) {
        const char *table = tables[cell_below(sizeof(tables) / sizeof(tables[0]))];
        struct base_arena arena = { 0 };

        if (cell_below(4) == 0) /* the first two; of METADATA, those behind the root */
            bt_merge(&faults->api, &arena, table, base_bytes("\0\0\0\0\0\0\0\1", *table ? 0 : 8));
        else if (cell_below(2) || !*table)
            bt_move(&faults->api, &arena, table,
                    base_arena_printf(&arena, "r%04x", (unsigned)cell_below(65536)));
        else
            bt_split(&faults->api, &arena, table);
        base_arena_free(&arena);
        cell_rest(0, 300 * CH_MS);
    }
}

static void end_one(unsigned kind)
{
    struct cell_program *program = victim(kind == FAULT_KILL_CORE);

    if (!program)
        return;
    say(kind == FAULT_STOP ? "stop" : "kill", program->name);
    if (kind == FAULT_STOP) {
        ch_sim_stop_begin(program->node);
        return;
    }
    program->killed = true;
    ch_sim_kill(program->node);
}

static void clock_jump(void)
{
    size_t machine = cell_below(CELL_MACHINES);

    say("clock", host(machine));
    cell_clock_fault(machine);
}

static CH_WAITS void flaky(const struct faults *faults)
{
    say("flaky", "net");
    ch_sim_net_flaky(cell.sim, (uint32_t)cell_below(10000));
    cell_rest(500 * CH_MS, faults->pause_max);
    ch_sim_net_flaky(cell.sim, 0);
}

static CH_WAITS void partial(const struct faults *faults)
{
    enum partial_kind kind = (enum partial_kind)cell_below(PARTIAL_KINDS);
    size_t machine = cell_below(CELL_MACHINES);
    bool one_link = cell_below(3) == 0;

    say(cell_partial_names[kind], host(machine));
    cell_partial(kind, machine, one_link, true);
    cell_rest(500 * CH_MS, faults->pause_max + 3 * CH_S);
    cell_partial(kind, machine, one_link, false);
}

static CH_WAITS void act(struct faults *faults, unsigned kind)
{
    switch (kind) {
    case FAULT_KILL:
    case FAULT_KILL_CORE:
    case FAULT_STOP:
        end_one(kind);
        break;
    case FAULT_POWER:
    case FAULT_POWER_ALL:
        power(faults, kind == FAULT_POWER_ALL);
        break;
    case FAULT_PAUSE:
        pause_one(faults);
        break;
    case FAULT_CUT:
    case FAULT_CUT_ONE_WAY:
        cut_some(faults, kind == FAULT_CUT_ONE_WAY);
        break;
    case FAULT_SILENT:
        silence(faults);
        break;
    case FAULT_SLOW_NET:
        net_slow(faults);
        break;
    case FAULT_FLAKY:
        flaky(faults);
        break;
    case FAULT_CLOCK:
        clock_jump();
        break;
    case FAULT_FULL_DISK:
        disk_full(faults);
        break;
    case FAULT_SLOW_LOG:
        log_slow(faults);
        break;
    case FAULT_STALL:
        disks_stall(faults);
        break;
    case FAULT_PARTIAL:
        partial(faults);
        break;
    case FAULT_MOVE:
        tablets_move(faults);
        break;
    default:
        disk_slow(faults);
        break;
    }
}

static void faults_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct faults *faults = arg;
    ch_time gap = (ch_time)(200 + cell_below(4000)) * CH_MS;

    while (faults->kinds && ch_now(cell_env()) < faults->until) {
        unsigned kind = 1u << cell_below(FAULT_KINDS);

        if (!(faults->kinds & kind))
            continue;
        act(faults, kind);
        cell_rest(gap / 10, gap);
    }
    faults->running--;
}

static void heal(void)
{
    ch_sim_net_heal(cell.sim);
    for (size_t i = 0; i < cell.options.machines; i++)
        cell_machine_on(i);
    for (size_t i = 0; i < cell.program_count; i++) {
        ch_sim_pause(cell.programs[i]->node, false);
        ch_sim_disk_delay(cell.programs[i]->node, 100 * CH_US, 300 * CH_US);
        ch_sim_disk_limit(cell.programs[i]->node, 0);
    }
}

void cell_faults(unsigned kinds, ch_time length, ch_time pause_max)
{
    struct faults faults = { .kinds = kinds, .pause_max = pause_max };
    size_t fibers = 1 + cell_below(2);

    ds_open(&faults.api, cell_env(), 0);
    faults.until = ch_in(cell_env(), length);
    for (size_t i = 0; i < fibers; i++, faults.running++)
        MUST(base_status_drop(ch_gate_spawn(&cell.gate, "faults", faults_fiber, &faults)) ==
                 BASE_OK,
             "no faults");
    if (cell.options.upgrades)
        cell_level_raise(length);
    while (faults.running > 0 || ch_now(cell_env()) < faults.until)
        cell_rest(50 * CH_MS, 50 * CH_MS);
    heal();
    ds_close(&faults.api);
    say("healed", "");
}

void cell_tablets_move(ch_time until)
{
    struct faults faults = { .kinds = FAULT_MOVE, .until = until, .running = 1 };
    struct ch_gate gate;

    ds_open(&faults.api, cell_env(), 0);
    ch_gate_init(&gate, cell_env(), "moves");
    MUST(base_status_drop(ch_gate_spawn(&gate, "moves", faults_fiber, &faults)) == BASE_OK,
         "no moves");
    (void)!ch_sleep_until(cell_env(), until);
    ch_gate_stop(&gate);
    ds_close(&faults.api);
}
