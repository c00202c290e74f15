/* agent_ballast.c: keeps the ballast of the cluster's directory and of each of the machine's disks
 * (clustermgr/ballast.h), and reports those that are spent. */
#include <inttypes.h>
#include <stdlib.h>

#include "agent.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"
#include "clustermgr/ballast.h"

enum { LOOK_MS = 1000 };

/* Number 0 is the cluster's directory, and the disks follow. A disk's folder appears with its first
 * task. It is not made here, because the disk may not be mounted. */
static char *folder_of(const struct clu_agent *agent, size_t i)
{
    return i == 0 ? base_strdup(agent->config->ballast_dir)
                  : base_printf("%s/strata-%s", agent->host.disks[i - 1], agent->cell_id);
}

static size_t folder_count(const struct clu_agent *agent)
{
    size_t disks = 0;

    while (agent->host.disks[disks])
        disks++;
    return *agent->config->ballast_dir ? 1 + disks : 0;
}

void clu__agent_ballast_spend(struct clu_agent *agent)
{
    for (size_t i = 1; i < folder_count(agent); i++) {
        char *folder = folder_of(agent, i);

        clu_ballast_spend(agent->env, folder);
        free(folder);
    }
}

static CH_WAITS void keep(struct clu_agent *agent, size_t i, uint64_t *available)
{
    char *folder = folder_of(agent, i);
    char *what = base_printf("the ballast of %s is spent", i ? agent->host.disks[i - 1] : folder);
    uint64_t lacks = 0;
    struct base_status status = base_status_unless(
        clu_ballast_adjust(agent->env, folder, agent->config->ballast_bytes, available, &lacks),
        BASE_NOT_FOUND);

    if (base_failed(status))
        ch_trouble_ahead(agent->env, what, "%s", base_status_text(&status));
    else if (lacks > 0)
        ch_trouble_ahead(agent->env, what,
                         "the machine may not start if this disk fills up; free %" PRIu64
                         " MiB more there",
                         (lacks >> 20) + 1);
    else
        ch_trouble_over(agent->env, what);
    base_status_free(&status);
    free(what);
    free(folder);
}

void clu__agent_ballast_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    size_t count = folder_count(agent);
    uint64_t *available = BASE_NEW_ARRAY(&agent->host.arena, uint64_t, count + 1);

    for (size_t i = 0; i < count; i++)
        available[i] = UINT64_MAX;
    do
        for (size_t i = 0; i < count; i++)
            keep(agent, i, &available[i]);
    while (count > 0 &&
           ch_sleep_until(agent->env, ch_next_tick(agent->env, LOOK_MS * CH_MS)) == CH_TIMEOUT);
}
