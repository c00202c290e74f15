/* load.c: the rules about speed: slow disks, hot keys, conflicts, projects that use too much, and
 * machines that have no CPU left. None is critical. */
#include "verdict.h"

enum {
    SLOW_SYNC_MS = 50,
    SLOW_SYNCS_MIN = 3,
    HOT_READS_A_SECOND = 100,
    WRITE_IN_READS = 10, /* writes of one key take turns, so fewer of them make it hot */
    HOT_PERCENT = 20,    /* of its database or table */
    CONFLICTS_A_SECOND = 5,
    CONFLICTS_PERCENT = 20,
    BUSY_PERCENT = 50,
    DOMINANT_PERCENT = 50,     /* of all projects' CPU */
    DOMINANT_CORE_PERCENT = 5, /* with less, a project is not why the cell is busy */
};

static double core_percent(const struct console__reading *cpu)
{
    return 100 * cpu->value / (double)CH_S;
}

static void syncs_judge(struct verdict *v, const struct console__reading *syncs)
{
    const char *machine = syncs->subject;
    double ms = syncs->median / (double)CH_MS;

    if (ms >= SLOW_SYNC_MS && syncs->value * LATELY_S >= SLOW_SYNCS_MIN &&
        !console__said(v, "disk_slow", machine))
        SAY(v, "disk_slow", WARNING, machine, TEXT(v, "a disk of %s is slow", machine),
            TEXT(v, "half of the fsyncs of %s take %.0f ms or more", syncs->detail, ms),
            "strata slow", TEXT(v, "machines/%s", machine),
            .under = console__said(v, "machine_degraded", machine));
}

bool console__is_hot(const CONSOLE_PB(HotKey) * key)
{
    return key->reads + WRITE_IN_READS * key->writes >= HOT_READS_A_SECOND &&
           100 * key->share >= HOT_PERCENT;
}

static void key_judge(struct verdict *v, const CONSOLE_PB(HotKey) * key)
{
    if (console__is_hot(key))
        SAY(v, "hot_key", WARNING, STR(v, key->space),
            TEXT(v, "key %s of %s is hot", STR(v, key->key), STR(v, key->space)),
            TEXT(v,
                 "it gets %.0f reads and %.0f writes a second, %.0f %% of the requests to its "
                 "database or table; distribute them over more keys",
                 key->reads, key->writes, 100 * key->share),
            "strata hot", "performance/heat");
}

static void conflicts_judge(struct verdict *v)
{
    const struct console__reading *conflicts = console__reading(v, CONFLICTS, "", ""),
                                  *commits = console__reading(v, COMMITS, "", "");

    if (!conflicts || conflicts->value < CONFLICTS_A_SECOND)
        return;
    double percent = 100 * conflicts->value / (conflicts->value + (commits ? commits->value : 0));
    if (percent >= CONFLICTS_PERCENT)
        SAY(v, "conflicts", WARNING, v->seen->cell,
            TEXT(v, "%.0f %% of the commits conflict", percent),
            "transactions change the same entities at the same time", "strata hot",
            "performance/heat", .under = console__said(v, "hot_key", NULL));
}

/* A process that waits for a core is as busy as one that has it. */
static double busy_percent(const struct verdict *v, const struct console__reading *cpu)
{
    const struct console__reading *starved = console__reading(v, LOOP_STARVED, cpu->subject, "");

    return MIN(100, core_percent(cpu) + (starved ? core_percent(starved) : 0));
}

static bool is_busy(const struct verdict *v)
{
    for (size_t i = 0; i < v->seen->figures[LOOP_CPU].count; i++)
        if (busy_percent(v, &v->seen->figures[LOOP_CPU].at[i]) >= BUSY_PERCENT)
            return true;
    return false;
}

/* A project that is alone takes nothing from others. */
static void projects_judge(struct verdict *v)
{
    const struct console__reading *most = NULL;
    double all = 0;

    for (size_t i = 0; i < v->seen->figures[PROJECT_CPU].count; i++) {
        const struct console__reading *cpu = &v->seen->figures[PROJECT_CPU].at[i];
        if (!*cpu->subject) /* the system's own */
            continue;
        all += cpu->value;
        most = !most || cpu->value > most->value ? cpu : most;
    }
    if (!most || !is_busy(v) || 100 * most->value < DOMINANT_PERCENT * all ||
        core_percent(most) < DOMINANT_CORE_PERCENT)
        return;
    SAY(v, "project_dominates", all > most->value ? WARNING : NOTE, most->subject,
        TEXT(v, "project %s takes most of a busy cluster", most->subject),
        TEXT(v, "it uses %.2f cores, %.0f %% of what all projects use; a quota would limit it",
             core_percent(most) / 100, 100 * most->value / all),
        TEXT(v, "strata usage --project %s", most->subject), TEXT(v, "usage/%s", most->subject));
}

static void refusals_judge(struct verdict *v, const struct console__reading *refusals)
{
    const char *project = refusals->subject;

    if (refusals->value > 0)
        SAY(v, "quota", WARNING, project,
            TEXT(v, "project %s is over its quota %s", project, refusals->detail),
            TEXT(v, "%.1f requests a second are refused", refusals->value), "strata quota list",
            TEXT(v, "usage/%s", project));
}

static void cpu_judge(struct verdict *v)
{
    const console__finding *project = console__said(v, "project_dominates", NULL);
    const char *cause =
        project ? TEXT(v, "most of the load is from project %s", STR(v, project->subject))
                : "the load needs more cores or hosts";

    for (size_t i = 0; i < v->seen->figures[MACHINE_CPU].count; i++) {
        const struct console__reading *cpu = &v->seen->figures[MACHINE_CPU].at[i];
        const struct console__reading *millis =
            console__reading(v, MACHINE_MILLIS, cpu->subject, "");
        double percent = millis && millis->value > 0 ? core_percent(cpu) * 1000 / millis->value : 0;

        if (percent >= SATURATED_PERCENT)
            SAY(v, "machine_saturated", WARNING, cpu->subject,
                TEXT(v, "machine %s uses %.0f %% of its cores", cpu->subject, percent), cause,
                "strata ps", TEXT(v, "machines/%s", cpu->subject));
    }
}

void console__judge_load(struct verdict *v)
{
    for (size_t i = 0; i < v->seen->figures[SYNCS].count; i++)
        syncs_judge(v, &v->seen->figures[SYNCS].at[i]);
    for (size_t i = 0; v->seen->heat && i < v->seen->heat->n_hottest; i++)
        key_judge(v, v->seen->heat->hottest[i]);
    conflicts_judge(v);
    projects_judge(v);
    console__judge_threads(v);
    cpu_judge(v);
    for (size_t i = 0; i < v->seen->figures[REFUSALS].count; i++)
        refusals_judge(v, &v->seen->figures[REFUSALS].at[i]);
}
