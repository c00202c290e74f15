/* plan.c: chooses the jobs, their traps, and when they wake. Any job may come at any time, but most
 * go to the database of a stopped job, and suit its state. */
#include "simulation.h"

enum { JOBS = 200, RECENT = 4, LONG_RESTS = 3, SERVER_DELAY_S = 15 };

enum situation { VACANT, FILLING, OLD_FILL, LIVE, SITUATIONS };
// clang-format off
static const uint64_t weights[KINDS][SITUATIONS] = {
    [BACKUP]      = {  1,  3,  3,  5 },
    [RESTORE]     = { 24, 16, 14,  8 },
    [CLONE]       = { 12,  8,  6,  5 },
    [ABANDON]     = {  1,  6,  3,  1 },
    [REPAIR]      = {  1,  2,  2,  3 },
    [CANCEL]      = {  8,  8,  1,  4 },
    [OLD_MARK]    = {  3,  8,  0,  0 },
    [WRITE]       = {  5,  4, 14, 14 },
    [OLD_WRITE]   = {  0,  6,  0,  0 },
    [CREATE]      = {  1,  1,  1,  1 },
    [DELETE]      = {  2,  4,  2, 14 },
    [PROTECT]     = {  1,  1,  1,  5 },
    [RETAIN]      = {  1,  1,  1,  2 },
    [INDEX]       = {  1,  1,  4,  3 },
    [API_CANCEL]  = {  5,  1,  1,  2 },
    [API_CLONE]   = {  9,  1,  1,  1 },
    [EXPORT]      = {  1,  2,  2,  3 },
    [IMPORT]      = {  2,  1,  2,  4 },
    [BULK_DELETE] = {  1,  1,  1,  2 },
};
// clang-format on

static struct plan {
    struct ch_gate gate;
    struct job **jobs;
    size_t count;
    uint32_t values;
    int focus, long_rests;
    const struct state *checked[DATABASES];
} plan;

/* ---- choosing ---- */

static enum kind kind_choose(const struct state *s)
{
    enum situation in = s->fill.old_mark       ? OLD_FILL
                        : s->fill.unfinished   ? FILLING
                        : model_is_occupied(s) ? LIVE
                                               : VACANT;
    uint64_t sum = 0;
    enum kind chosen = BACKUP;
    for (enum kind kind = 0; kind < KINDS; kind++) {
        sum += weights[kind][in];
        if (below(sum) < weights[kind][in])
            chosen = kind;
    }
    /* Or protected databases would stay as they are for most of the time. */
    return s->contents.protected && chance(25) ? PROTECT : chosen;
}

/* A backup or an export that was made, or NULL. */
static struct job *copy_choose(enum kind kind)
{
    struct job *chosen = NULL;
    for (size_t i = 0, seen = 0; i < plan.count; i++)
        if (plan.jobs[i]->kind == kind && plan.jobs[i]->succeeded && below(++seen) == 0)
            chosen = plan.jobs[i];
    return chosen;
}

struct work plan_snapshot(int from)
{
    struct work work = { .from = from };
    OK(txn_read_timestamp(client, inner_names[from], soon(), &work.at));
    return work;
}

static CH_WAITS struct work snapshot_choose(int from)
{
    struct work work = plan_snapshot(from);
    const struct state *s = model[from];
    for (uint64_t n = chance(30) ? below(20) : 0; n && s->at; n--, s = s->before)
        work.at = s->at;
    return work;
}

/* It and the next two return false if there can be no such job now. */
static CH_WAITS bool fill_choose(struct job *job)
{
    const struct state *s = model[job->database];
    if (s->fill.unfinished && job->kind != API_CLONE && (job->kind == OLD_MARK || chance(70))) {
        job->work = s->fill.work;
        if (job->kind == OLD_MARK)
            return true;
        job->kind = job->work.backup ? RESTORE : CLONE;
        job->resume = chance(90);
        if (chance(10))
            job->work.from = (int)below(DATABASES);
    } else {
        int from = (int)below(DATABASES);
        if (!model_is_occupied(model[from]))
            from = (int)below(DATABASES);
        job->work = job->kind == CLONE || job->kind == API_CLONE
                        ? snapshot_choose(from)
                        : (struct work){ copy_choose(BACKUP), from };
        if (job->kind == RESTORE || job->kind == CLONE) {
            job->replace = chance(model_is_occupied(s) ? 60 : 15);
            job->resume = !job->replace && chance(s->used ? 60 : 20);
        }
    }
    if (!job->work.backup)
        return job->kind == API_CLONE || job->replace || job->work.from != job->database;
    if (!job->work.backup->parts[job->work.from])
        return false;
    if (job->kind == RESTORE && !job->replace && job->work.from == job->database && chance(40))
        job->database = job->work.from = ALL;
    return true;
}

static bool victim_choose(struct job *job)
{
    job->other = chance(15) ? plan.jobs[plan.count - 1 - below(RECENT)] : NULL;
    for (int tries = 0; tries < HOSTS && !job->other; tries++)
        job->other = hosts[below(HOSTS)].job;
    if (!job->other || !job->other->id)
        return false;
    job->database = job->other->database;
    return job->kind == CANCEL || (job->other->kind >= API_CLONE && job->other->name);
}

static CH_WAITS bool details_choose(struct job *job)
{
    switch (job->kind) {
    case RESTORE:
    case CLONE:
    case API_CLONE:
    case OLD_MARK:
        return fill_choose(job);
    case CANCEL:
    case API_CANCEL:
        return victim_choose(job);
    case IMPORT: /* on the host that has the files */
        job->other = copy_choose(EXPORT);
        job->host = job->other ? job->other->host : NULL;
        return job->host && !job->host->job;
    case EXPORT:
        job->work = snapshot_choose(job->database);
        break;
    case BACKUP:
        job->database = chance(60) ? ALL : job->database;
        break;
    case WRITE:
    case OLD_WRITE:
        job->key = (int)below(KEYS);
        job->value = chance(85) ? ++plan.values : 0;
        break;
    case PROTECT:
        job->on = !model[job->database]->contents.protected && chance(60);
        break;
    default:
        job->on = job->kind == RETAIN && chance(50);
    }
    return true;
}

static struct trap trap_choose(const struct job *job)
{
    static const enum step of_fills[] = { AT_BEGIN, AT_BEGIN, AT_READ, AT_WRITE, AT_WRITE,
                                          AT_WRITE, AT_END,   AT_END,  AFTER_END };
    static const enum fault faults[] = { DELAY, DELAY, DELAY, DELAY, KILL,
                                         FAIL,  PAUSE, PAUSE, CTRL_C };
    struct trap trap = { AT_WRITE, 0,
                         faults[below(job->kind < WRITE       ? 9
                                      : job->kind < API_CLONE ? 6
                                                              : 7)] };
    if (job->kind == OLD_MARK || chance(job_fills(job) ? 25 : job->kind == WRITE ? 80 : 55))
        trap.step = NO_STEP;
    else if (job_fills(job) || job->kind == ABANDON)
        trap.step = of_fills[below(9)];
    else if (job->kind == BACKUP || job->kind == EXPORT ||
             ((job->kind == REPAIR || job->kind == BULK_DELETE) && chance(50)))
        trap.step = AT_READ;
    if (trap.step == AT_READ || (job_fills(job) && (trap.step == AT_WRITE || job->database == ALL)))
        trap.skip = below(3);
    if (job->kind > EXPORT && trap.step == AT_WRITE) {
        trap.step = (enum step)(AT_WRITE + below(4));
        trap.skip = trap.step == AT_END || trap.step == AFTER_END ? 0 : below(3);
    }
    return trap;
}

/* ---- running ---- */

struct job *plan_launch(struct job planned)
{
    struct job *job = BASE_NEW(&arena, struct job);
    *job = planned;
    for (int i = 0; i < HOSTS && !job->host; i++)
        job->host = hosts[i].job || hosts[i].away_until ? NULL : &hosts[i];
    if (!job->host) {
        job->host = &hosts[below(HOSTS)];
        host_clear(job->host);
    }
    server_await(job->host);
    BASE_GROW(&arena, plan.jobs, plan.count);
    plan.jobs[plan.count++] = job;
    job->number = (int)plan.count;
    job_start(job, &plan.gate);
    return job;
}

struct job *plan_job(struct job planned)
{
    struct job *job = plan_launch(planned);
    job_await(job);
    return job;
}

struct job *plan_find(int number, const char *id)
{
    for (size_t i = 0; id && i < plan.count; i++)
        if (plan.jobs[i]->id && strcmp(plan.jobs[i]->id, id) == 0)
            return plan.jobs[i];
    return number ? plan.jobs[number - 1] : NULL;
}

void plan_writes(enum kind kind, int database)
{
    for (int k = 0; k < KEYS; k++)
        if (k == database || chance(60))
            plan_job((struct job){ kind, database, .key = k, .value = ++plan.values });
}

/* Snapshots without a hold expire, and paused commands count as dead. */
static CH_WAITS void long_rest(void)
{
    if (plan.long_rests++ >= LONG_RESTS)
        return;
    for (int i = 0; i < HOSTS; i++)
        if (hosts[i].job && hosts[i].job->kind >= WRITE &&
            ch_now(env()) > hosts[i].job->begun + SERVER_DELAY_S * CH_S)
            host_clear(&hosts[i]);
    rest(CH_S * 2 * RETENTION_S);
}

static CH_WAITS void job_add(void)
{
    struct job planned;
    const struct job *running = hosts[below(HOSTS)].job;
    if (running && running->database != ALL)
        plan.focus = running->database;
    else if (chance(15))
        plan.focus = (int)below(DATABASES);
    do
        planned = (struct job){ kind_choose(model[plan.focus]), plan.focus };
    while (!details_choose(&planned));
    planned.trap = trap_choose(&planned);
    struct job *job = plan_launch(planned);
    if (chance(20)) { /* it races with the next one */
        rest((ch_time)below(20 * CH_MS));
        return;
    }
    job_await(job);
    if (job->stopped && chance(job->work.at || job->kind == BACKUP ? 25 : 3)) {
        long_rest();
        if (chance(70))
            host_clear(job->host);
    }
}

static CH_WAITS void some_wake(void)
{
    for (int i = 0; i < HOSTS; i++) {
        struct job *job = hosts[i].job;
        if (!job || !job->stopped || !chance(job->disturbed || job->cancelled ? 35 : 10))
            continue;
        if (chance(40))
            job->trap = trap_choose(job);
        job_wake(job);
        if (chance(80))
            job_await(job);
    }
}

static CH_WAITS void changes_check(void)
{
    for (int d = 0; d < DATABASES; d++) {
        if (plan.checked[d] == model[d])
            continue;
        plan.checked[d] = model[d];
        reads_check(d);
    }
}

static CH_WAITS void populate(void)
{
    for (int d = 0; d < DATABASES - 1; d++) {
        plan_writes(WRITE, d);
        if (chance(50))
            plan_job((struct job){ INDEX, d });
        plan_job((struct job){ chance(30) ? RETAIN : REPAIR, d, .on = true });
    }
    plan_job((struct job){ BACKUP, ALL });
}

void plan_run(void)
{
    plan = (struct plan){ 0 };
    ch_gate_init(&plan.gate, env(), "jobs");
    populate();
    while (plan.count < JOBS) {
        if (chance(4))
            scene_play(copy_choose(BACKUP));
        else if (chance(1))
            cluster_restart();
        else
            job_add();
        changes_check();
        some_wake();
        changes_check();
    }
    for (int i = 0; i < HOSTS; i++)
        host_clear(&hosts[i]);
    for (int d = 0; d < DATABASES; d++) {
        if (model[d]->fill.unfinished)
            plan_job((struct job){ ABANDON, d });
        plan_job((struct job){ REPAIR, d });
        reads_check(d);
    }
    leftovers_check();
    ch_gate_stop(&plan.gate);
}
