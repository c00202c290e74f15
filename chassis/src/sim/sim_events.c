/* sim_events.c: what a simulated world remembers of its run: a hash of its events, to compare two
 * runs, and probes, which tell a test whether its faults reached the rare paths they were meant
 * for. */
#include "base/codec.h"
#include "obs/metrics_int.h"
#include "sim_int.h"

struct ch__probe {
    struct ch__probe *next;
    const char *name;
    uint64_t count;
};

void ch__sim_event(struct ch_sim *sim, const char *what, const struct ch_sim_node *node,
                   uint64_t number)
{
    uint64_t event[3] = { (uint64_t)sim->now, node ? node->id : 0, number };
    sim->trace = base_hash(what, strlen(what), base_hash(event, sizeof(event), sim->trace));
    if (sim->print_trace)
        fprintf(stderr, "sim %.6f %s %s %llu\n", (double)sim->now / 1e9, node ? node->name : "-",
                what, (unsigned long long)number);
}

uint64_t ch_sim_trace(const struct ch_sim *sim)
{
    return sim->trace;
}

static struct ch__probe *probe_of(const struct ch_sim *sim, const char *name)
{
    for (struct ch__probe *probe = sim->probes; probe; probe = probe->next)
        if (strcmp(probe->name, name) == 0)
            return probe;
    return NULL;
}

/* A few probes of hundreds get most hits, so each hit moves its probe to the front of the list. */
static void probe_add(struct ch_sim *sim, const char *name, uint64_t count)
{
    struct ch__probe **link = &sim->probes;
    while (*link && strcmp((*link)->name, name) != 0)
        link = &(*link)->next;
    struct ch__probe *probe = *link;
    if (probe) {
        *link = probe->next;
    } else {
        probe = base_calloc(1, sizeof(*probe));
        probe->name = name;
    }
    probe->next = sim->probes;
    sim->probes = probe;
    probe->count += count;
}

void ch_sim_probe(struct ch_env *env, const char *name)
{
    if (env->simulated)
        probe_add(ch__sim_of(env), name, 1);
}

void ch__sim_probe_counters(struct ch_env *env)
{
    if (!env->ext[CH_EXT_METRICS])
        return;
    size_t count;
    struct ch__metric *metrics = ch__metrics_all(env, &count);
    for (size_t i = 0; i < count; i++)
        if (metrics[i].counter && metrics[i].counter->value > 0 && metrics[i].labels[0] == '\0')
            probe_add(ch__sim_of(env), metrics[i].name, metrics[i].counter->value);
    free(metrics);
}

uint64_t ch_sim_probe_count(const struct ch_sim *sim, const char *name)
{
    struct ch__probe *probe = probe_of(sim, name);
    return probe ? probe->count : 0;
}

void ch_sim_probes_each(const struct ch_sim *sim, void (*fn)(const char *name, uint64_t count))
{
    for (const struct ch__probe *probe = sim->probes; probe; probe = probe->next)
        fn(probe->name, probe->count);
}

void ch__sim_probes_free(struct ch_sim *sim)
{
    while (sim->probes) {
        struct ch__probe *probe = sim->probes;
        sim->probes = probe->next;
        if (getenv("STRATA_PROBES"))
            fprintf(stderr, "probe %s: %llu\n", probe->name, (unsigned long long)probe->count);
        free(probe);
    }
}
