/* quota.c: see chassis/quota.h. Each front server fills its bucket at its share of the rate. Once a
 * second it hears what all front servers want together, and works out that share anew. */
#include <math.h>
#include <stdlib.h>

#include "chassis/proto.h"
#include "usage_int.h"

enum { RATES = CH_STORAGE, RETRY_MS_MIN = 20, RETRY_MS_MAX = 60000 };
/* Without news for so long, a server takes the whole rate, because the others may be gone. */
static const ch_time SHARE_LASTS = 10 * CH_S;
static const double SHARE_MIN = 0.01;

const char *const ch_quota_names[CH_QUOTAS] = { "reads_per_second", "writes_per_second",
                                                "stored_bytes" };

struct bucket {
    double units, share;   /* below 0: a debt; of the rate */
    ch_time filled;        /* 0: never */
    double taken, refused; /* since the demand was last told */
    double told;           /* as wanted then */
};

struct ch__project {
    char name[CH_TENANT_PART_MAX + 1];
    double limits[CH_QUOTAS]; /* 0: none */
    double used[CH_QUOTAS];   /* at all servers */
    struct bucket buckets[RATES];
    struct ch_counter *refused[CH_QUOTAS];
    UT_hash_handle hh;
};

static struct ch__project *project_find(const struct ch__usage *usage, struct base_bytes name)
{
    struct ch__project *project = NULL;
    if (usage->quotas && name.len > 0)
        HASH_FIND(hh, usage->quotas, name.data, name.len, project);
    return project;
}

/* The running fiber's project, if it has this quota. */
static struct ch__project *limited(const struct ch__usage *usage, enum ch_quota quota)
{
    struct ch__project *project =
        usage->quotas ? project_find(usage, base_bytes_str(ch_tenant_project())) : NULL;
    return project && project->limits[quota] > 0 ? project : NULL;
}

/* ---- requests ---- */

/* Returns the rate at which the bucket fills. */
static double fill(const struct ch__usage *usage, struct ch__project *project, enum ch_quota quota)
{
    struct bucket *bucket = &project->buckets[quota];
    ch_time now = ch_now(usage->env);
    bool alone = bucket->share == 0 || now - usage->shared > SHARE_LASTS;
    double rate = project->limits[quota] * (alone ? 1 : bucket->share),
           seconds = bucket->filled ? (double)(now - bucket->filled) / CH_S : 1;
    bucket->units = fmin(bucket->units + rate * seconds, rate);
    bucket->filled = now;
    return rate;
}

void ch_quota_owe(enum ch_quota rate, size_t units)
{
    struct ch__project *project = limited(ch__usage_of(ch_fiber_env()), rate);
    if (!project)
        return;
    project->buckets[rate].units -= (double)units;
    project->buckets[rate].taken += (double)units;
}

struct base_status ch_quota_take(enum ch_quota rate, size_t units)
{
    struct ch__usage *usage = ch__usage_of(ch_fiber_env());
    struct ch__project *project = limited(usage, rate);
    if (!project || units == 0)
        return BASE_STATUS_OK;
    struct bucket *bucket = &project->buckets[rate];
    double per_second = fill(usage, project, rate);
    if (bucket->units > 0) {
        ch_quota_owe(rate, units);
        return BASE_STATUS_OK;
    }
    bucket->refused += (double)units;
    ch_count(project->refused[rate], 1);
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED,
                         "Project %s is over its quota of %.0f %s a second. Nothing was done. Try "
                         "again later, or ask an administrator for a higher quota.",
                         project->name, project->limits[rate],
                         rate == CH_READ_RATE ? "reads" : "writes"),
        (uint32_t)fmin(RETRY_MS_MIN - 1000 * bucket->units / per_second, RETRY_MS_MAX));
}

static bool is_full(const struct ch__project *project)
{
    return project && project->limits[CH_STORAGE] > 0 &&
           project->used[CH_STORAGE] >= project->limits[CH_STORAGE];
}

/* The ledger watches the size of a project that writes. So writes are told even without a rate. */
struct base_status ch_quota_write(size_t units, bool adds)
{
    struct ch__project *project = limited(ch__usage_of(ch_fiber_env()), CH_STORAGE);
    if (adds && is_full(project)) {
        project->buckets[CH_WRITE_RATE].refused++;
        ch_count(project->refused[CH_STORAGE], 1);
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "Project %s stores %.0f bytes, and its quota is %.0f. Nothing was "
                                "written. Delete data, or ask an administrator for a higher quota.",
                                project->name, project->used[CH_STORAGE],
                                project->limits[CH_STORAGE]);
    }
    if (project && project->limits[CH_WRITE_RATE] == 0)
        project->buckets[CH_WRITE_RATE].taken += (double)units;
    return ch_quota_take(CH_WRITE_RATE, units);
}

void ch_quota_watch(void)
{
    struct ch__project *project = limited(ch__usage_of(ch_fiber_env()), CH_STORAGE);
    if (project) /* this counts as wanted, but not as used */
        project->buckets[CH_WRITE_RATE].refused = fmax(project->buckets[CH_WRITE_RATE].refused, 1);
}

bool ch_quota_is_full(struct ch_env *env, struct base_bytes project)
{
    return is_full(project_find(ch__usage_of(env), project));
}

bool ch_quota_any(struct ch_env *env)
{
    return ch__usage_of(env)->quotas != NULL;
}

/* ---- sharing ---- */

/* A server gets all that the others leave, and at least its part of what all want. */
static double share_of(double limit, double own, double all)
{
    double left = 1 - fmax(all - own, 0) / limit, part = all > own ? own / all : 1;
    return fmax(fmax(left, part), SHARE_MIN);
}

static void hear(struct ch__usage *usage, const CH__METER(Demand) * all)
{
    struct ch__project *project = project_find(usage, ch_bytes_of(all->project));
    for (size_t i = 0; project && i < CH_QUOTAS && i < all->n_used; i++)
        project->used[i] = all->used[i];
    for (size_t i = 0; project && i < RATES && i < all->n_wanted; i++)
        if (project->limits[i] > 0) {
            fill(usage, project, i);
            project->buckets[i].share =
                share_of(project->limits[i], project->buckets[i].told, all->wanted[i]);
        }
}

static CH__METER(Demands) * demands_of(const struct ch__usage *usage, struct base_arena *arena)
{
    CH__METER(Demands) *out = CH__METER_NEW(arena, Demands, demands);
    out->demands = BASE_NEW_ARRAY(arena, CH__METER(Demand) *, HASH_COUNT(usage->quotas));
    for (struct ch__project *project = usage->quotas; project; project = project->hh.next) {
        CH__METER(Demand) *demand = CH__METER_NEW(arena, Demand, demand);
        demand->project = ch_data_str(base_arena_strdup(arena, project->name));
        demand->used = base_arena_memdup(arena, project->used, sizeof(project->used));
        demand->n_used = CH_QUOTAS;
        demand->limits_bytes = project->limits[CH_STORAGE] > 0;
        out->demands[out->n_demands++] = demand;
    }
    return out;
}

CH__METER(Demands) * ch_quota_used(struct ch_env *env, struct base_arena *arena)
{
    return demands_of(ch__usage_of(env), arena);
}

/* A debt counts as demand. Otherwise each server would pay off its own at the whole rate. */
CH__METER(Demands) * ch__quotas_share(struct ch__usage *usage, const CH__METER(Demands) * all,
                                      struct base_arena *arena)
{
    CH__METER(Demands) *own = demands_of(usage, arena);
    double seconds = fmax((double)(ch_now(usage->env) - usage->shared) / CH_S, 0.1);
    for (size_t i = 0; i < all->n_demands; i++)
        hear(usage, all->demands[i]);
    usage->shared = ch_now(usage->env);
    CH__METER(Demand) **next = own->demands;
    for (struct ch__project *project = usage->quotas; project; project = project->hh.next) {
        CH__METER(Demand) *demand = *next++;
        demand->wanted = BASE_NEW_ARRAY(arena, double, RATES);
        demand->n_wanted = demand->n_used = RATES;
        for (size_t i = 0; i < RATES; i++) {
            struct bucket *bucket = &project->buckets[i];
            demand->used[i] = bucket->taken / seconds;
            demand->wanted[i] = bucket->told =
                (bucket->taken + bucket->refused) / seconds + fmax(-bucket->units, 0);
            bucket->taken = bucket->refused = 0;
        }
    }
    return own;
}

/* ---- settings ---- */

bool ch_quota_parse(const char *path, struct base_bytes value, struct ch_quota_setting *setting)
{
    const char *last = strrchr(path, '/'),
               *before = last ? memrchr(path, '/', (size_t)(last - path)) : NULL;
    if (!before)
        return false;
    *setting = (struct ch_quota_setting){ base_bytes(before + 1, (size_t)(last - before - 1)) };
    while (setting->quota < CH_QUOTAS && strcmp(last + 1, ch_quota_names[setting->quota]) != 0)
        setting->quota++;
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9')
            return false;
        setting->limit = setting->limit * 10 + (value.data[i] - '0');
    }
    return setting->quota < CH_QUOTAS && setting->limit > 0 &&
           setting->project.len <= CH_TENANT_PART_MAX;
}

static void set(struct ch__usage *usage, const struct ch_quota_setting *setting)
{
    struct ch__project *project = project_find(usage, setting->project);
    char labels[2 * CH__TENANT_BYTES] = "";
    if (!project) {
        project = base_calloc(1, sizeof(*project));
        ch__tenant_part(project->name, setting->project);
        HASH_ADD_STR(usage->quotas, name, project);
    }
    project->limits[setting->quota] = setting->limit;
    ch_label(labels, sizeof(labels), "project", project->name);
    ch_label(labels, sizeof(labels), "quota", ch_quota_names[setting->quota]);
    project->refused[setting->quota] =
        ch_counter(usage->env, "strata_quota_refused_total", labels,
                   "Calls that a quota refused, by project and quota.");
}

void ch__quotas_set(struct ch__usage *usage, const struct ch_quota_setting *settings, size_t count)
{
    struct ch__project *project, *next;
    if (!usage->quotas && count > 0)
        usage->shared = ch_now(usage->env);
    for (project = usage->quotas; project; project = project->hh.next)
        memset(project->limits, 0, sizeof(project->limits));
    for (size_t i = 0; i < count; i++)
        set(usage, &settings[i]);
    HASH_ITER(hh, usage->quotas, project, next)
    {
        bool any = project->limits[CH_STORAGE] > 0;
        for (size_t i = 0; i < RATES; i++)
            if (project->limits[i] > 0)
                any = true;
            else
                project->buckets[i] = (struct bucket){ 0 };
        if (any)
            continue;
        HASH_DEL(usage->quotas, project);
        free(project);
    }
}
