/* threads.c: the rule that names the one thread that limits a busy cluster, and what would help.
 *
 * When a machine lacks CPU, all its threads wait for a core, even those with little to do. So the
 * limit is the saturated thread that runs longest, not the one that waits longest. */
#include "chassis/scaling.h"
#include "txlayer/plan.h"
#include "verdict.h"

enum {
    STARVED_PERCENT = 25,
    /* A thread that waits this long for a core limits its clients before it is saturated. */
    SLOWED_PERCENT = 50,
    ONE_SHARD_PERCENT =
        75, /* of a txserver's work; with more, moving its other shards gains little */
    ONE_KEY_PERCENT = 50, /* of a shard's reads or commits */
};
/* Rough costs for a txserver's thread, in reads. Rows count because one commit may be a batch. */
static const double COMMIT_COST = 2, FOLLOWED_COMMIT_COST = 0.5, ROW_COST = 0.1;

struct thread {
    const struct console_process *process;
    double runs, waits; /* percent of the time */
};

/* What a txserver mostly does. */
struct work {
    const CONSOLE_PB(Shard) * shard; /* NULL: not known */
    bool writes, one_shard;
    double rate; /* the shard's commits, or this member's reads */
};

static double figure_of(const struct verdict *v, enum console__figure figure, const char *process)
{
    const struct console__reading *reading = console__reading(v, figure, process, "");

    return reading ? reading->value : 0;
}

static struct thread thread_of(const struct verdict *v, const struct console_process *process)
{
    double runs = MIN(100, 100 * figure_of(v, LOOP_CPU, process->name) / (double)CH_S),
           waits = 100 * figure_of(v, LOOP_STARVED, process->name) / (double)CH_S;

    return (struct thread){ process, runs, MIN(100 - runs, waits) };
}

static bool is_saturated(struct thread thread)
{
    return thread.runs + thread.waits >= SATURATED_PERCENT;
}

static const CONSOLE_PB(ShardMember) * member_of(const CONSOLE_PB(Shard) * shard, const char *name)
{
    for (size_t i = 0; i < shard->n_members; i++)
        if (is(shard->members[i]->process, name))
            return shard->members[i];
    return NULL;
}

static struct work work_of(const struct verdict *v, const char *process)
{
    const CONSOLE_PB(Scaling) *all = v->seen->shards;
    struct work reading = { 0 }, writing = { .writes = true };
    double reads = 0, writes = 0, writes_most = 0;

    for (size_t i = 0; all && i < all->n_shards; i++) {
        const CONSOLE_PB(Shard) *shard = all->shards[i];
        const CONSOLE_PB(ShardMember) *member = member_of(shard, process);
        if (!member)
            continue;
        double cost =
            shard->commits * (is(shard->leader, process) ? COMMIT_COST : FOLLOWED_COMMIT_COST);

        reads += member->reads;
        writes += cost;
        if (member->reads > reading.rate)
            reading = (struct work){ shard, .rate = member->reads };
        if (cost > writes_most)
            writing = (struct work){ shard, true, .rate = shard->commits };
        writes_most = MAX(writes_most, cost);
    }
    writes += ROW_COST * figure_of(v, APPLIED_ROWS, process);
    reading.one_shard = 100 * reading.rate >= ONE_SHARD_PERCENT * (reads + writes);
    return writes > reads ? writing : reading;
}

static const char *cause_of(struct verdict *v, struct thread thread, struct work work,
                            size_t others)
{
    const console__finding *project = console__said(v, "project_dominates", NULL);
    const char *text = TEXT(v, "its thread runs %.0f %% of the time", thread.runs);

    if (thread.waits >= 1)
        text = TEXT(v, "%s, and waits for a core %.0f %%", text, thread.waits);
    if (work.shard)
        text = TEXT(v, "%s; it mostly serves %s, above all of %s (%.0f %s a second)", text,
                    work.writes ? "writes" : "reads", STR(v, work.shard->name), work.rate,
                    work.writes ? "commits" : "reads");
    if (project)
        text = TEXT(v, "%s; most of the load is from project %s", text, STR(v, project->subject));
    if (others)
        text = TEXT(v, "%s; %zu other %s short of CPU too", text, others,
                    others == 1 ? "thread is" : "threads are");
    return text;
}

/* ---- what would help ---- */

/* The sample of keys names no shard, so a key counts if it could be most of this one's load. */
static const CONSOLE_PB(HotKey) * hot_key_of(const struct verdict *v, struct work work)
{
    for (size_t i = 0; work.shard && v->seen->heat && i < v->seen->heat->n_hottest; i++) {
        const CONSOLE_PB(HotKey) *key = v->seen->heat->hottest[i];
        double share = work.writes ? key->writes / work.rate : key->reads / work.shard->reads;

        if (console__is_hot(key) && 100 * share >= ONE_KEY_PERCENT)
            return key;
    }
    return NULL;
}

static bool is_one_host(const struct console_census *census)
{
    for (size_t i = 1; i < census->count; i++)
        if (!ch_share_cores(census->processes[0].address, census->processes[i].address))
            return false;
    return true;
}

/* `effect` is what the cluster does with new machines, if nothing keeps it from scaling. */
static const char *growth_advice(struct verdict *v, const char *job, const char *effect)
{
    const char *state = v->seen->scaling, *add = is_one_host(&v->seen->census)
                                                     ? "add machines on other hosts"
                                                     : "add machines";

    if (v->seen->txservers_fixed && same(job, "txserver"))
        add = TEXT(
            v, "run `strata shards servers auto`, since the number of txservers is fixed, and %s",
            add);
    if (!state || same(state, CH_SCALING_ACTIVE))
        return TEXT(v, "%s, so that %s", add, effect);
    if (!*state || same(state, "off"))
        return TEXT(v, "run `strata scaling on`, and %s, so that %s", add, effect);
    return TEXT(v, "%s, so that %s; but scaling is %s", add, effect, state);
}

/* In a local cluster, these jobs have a fixed number of tasks. */
static const char *endpoint_advice(struct verdict *v, const struct console_process *process)
{
    bool local = ch_share_cores(process->address, "127.0.0.1:0");
    const char *
        job = process->job,
       *more = local ? "run more tasks with `strata job scale tabletserver N`, or use several hosts"
                     : growth_advice(v, job, TEXT(v, "more %ss share the load", job));

    if (local && same(job, "queryserver"))
        return "use several hosts, because only one queryserver of a local cluster serves clients";
    if (same(job, "tabletserver") && console__said(v, "hot_key", NULL))
        return TEXT(v, "if it serves the hot key, use more keys; otherwise %s", more);
    return more;
}

static const char *advice_of(struct verdict *v, struct thread thread, struct work work)
{
    const char *job = thread.process->job, *machine = thread.process->machine;
    const CONSOLE_PB(HotKey) *key = hot_key_of(v, work);
    bool starved = thread.waits >= STARVED_PERCENT;

    if (key)
        return TEXT(v,
                    "distribute the requests for %s over more keys; a hot key gains nothing from "
                    "more machines",
                    STR(v, key->key));
    if (starved && is_one_host(&v->seen->census))
        return "give the host more CPU, or use several hosts; more machines on this host would "
               "share the same cores";
    if (work.shard && work.one_shard && work.shard->n_members >= TXN_PLAN_MEMBERS)
        return TEXT(v,
                    "read less, or give the members of %s %s; its followers take reads by "
                    "themselves, so its %zu members bound the rate",
                    STR(v, work.shard->name), starved ? "more CPU" : "faster cores",
                    work.shard->n_members);
    if (starved)
        return TEXT(v, "give %s more CPU, or %s", machine,
                    growth_advice(v, job, "they take some of its work"));
    if (same(job, "txserver"))
        return growth_advice(v, job,
                             work.writes ? "more txservers share the entity groups"
                                         : "more txservers share the load");
    if (same(job, "queryserver") || same(job, "tabletserver"))
        return endpoint_advice(v, thread.process);
    if (same(job, "blockserver"))
        return "add disks or machines, because each disk gets a blockserver";
    if (same(job, "compactor"))
        return "run more compactors; `strata why compactor` explains their number";
    return TEXT(v, "give %s faster cores", machine);
}

void console__judge_threads(struct verdict *v)
{
    struct thread limit = { 0 };
    size_t count = 0;
    bool saturated = false;

    for (size_t i = 0; i < v->seen->census.count; i++) {
        struct thread thread = thread_of(v, &v->seen->census.processes[i]);
        if (!is_saturated(thread) && thread.waits < SLOWED_PERCENT)
            continue;
        count++;
        saturated |= is_saturated(thread);
        if (!limit.process || thread.runs > limit.runs)
            limit = thread;
    }
    if (!limit.process)
        return;
    const char *name = limit.process->name;
    struct work work = work_of(v, name);

    SAY(v, "process_saturated", saturated ? WARNING : NOTE, name,
        TEXT(v, "%s is busy %.0f %% of the time on machine %s", name, limit.runs + limit.waits,
             limit.process->machine),
        cause_of(v, limit, work, count - 1), work.shard ? "strata shards" : "strata ps",
        work.shard ? "performance/scaling" : console__page_of(v, name),
        .advice = advice_of(v, limit, work));
}
