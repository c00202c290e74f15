/* autoscale.c: how many tasks a job needs. See autoscale.h. */
#include "autoscale.h"

#include <inttypes.h>
#include <sys/param.h>

static uint64_t peak_of(const struct clu_history *history, uint64_t slot)
{
    size_t at = slot % CLU_PEAKS;

    return history->peaks[at].slot == slot ? history->peaks[at].cpu_millis : 0;
}

void clu_history_note(struct clu_history *history, uint64_t slot, uint64_t cpu_millis)
{
    history->peaks[slot % CLU_PEAKS].cpu_millis = MAX(cpu_millis, peak_of(history, slot));
    history->peaks[slot % CLU_PEAKS].slot = slot;
}

static uint64_t tasks_for(const CLU_PB(Autoscale) * limits, uint64_t load)
{
    return MAX(limits->min, (load + limits->cpu_millis - 1) / limits->cpu_millis);
}

/* How many tasks the loads ask for, and which load it is. */
static uint64_t demand(const struct clu_scale_view *view, uint64_t slot, uint64_t load,
                       struct base_arena *arena, const char **reason)
{
    const struct clu_history *history = view->history;
    const struct {
        uint64_t load;
        const char *when;
    } loads[] = {
        { load, "now" },
        { MAX(peak_of(history, slot - 1), peak_of(history, slot)), "a short while ago" },
        { MAX(peak_of(history, slot - CLU_SLOTS), peak_of(history, slot - CLU_SLOTS + 1)),
          view->limits->period_ms ? "at about this time of the last period"
                                  : "at about this time yesterday" },
    };
    size_t most = 0;

    for (size_t i = 1; i < sizeof(loads) / sizeof(loads[0]); i++)
        if (tasks_for(view->limits, loads[i].load) > tasks_for(view->limits, loads[most].load))
            most = i;
    *reason = base_arena_printf(arena, "a load of %" PRIu64 "m CPU %s, at %" PRIu32 "m a task",
                                loads[most].load, loads[most].when, view->limits->cpu_millis);
    return tasks_for(view->limits, loads[most].load);
}

struct clu_scale clu_autoscale(const struct clu_scale_view *view, struct base_arena *arena)
{
    const CLU_PB(Autoscale) *limits = view->limits;
    struct clu_scale scale = { .slot = (uint64_t)view->wall_us / 1000 / clu_slot_ms(limits) };
    uint32_t most = MAX(limits->min, MIN(limits->max, view->room));
    uint64_t load = UINT64_MAX, wanted;
    const char *but = "";

    for (size_t i = 0; i < CLU_LOOKS; i++)
        load = MIN(load, view->loads[i]);
    if (tasks_for(limits, load) > tasks_for(limits, peak_of(view->history, scale.slot)))
        scale.peak = load;
    wanted = demand(view, scale.slot, load, arena, &scale.reason);
    if (wanted < view->least) {
        wanted = view->least;
        scale.reason = view->least_reason ? view->least_reason : "the cores of its machines";
    }
    if (wanted > most)
        but = most == limits->max ? "; its max allows no more" : "; more tasks need more machines";
    else if (wanted < view->tasks)
        but = "; it gives up one task at a time, while all are healthy";
    if (wanted < view->tasks)
        wanted = view->tasks - view->settled;
    scale.tasks = (uint32_t)MIN(wanted, most);
    scale.reason = base_arena_printf(
        arena, "%" PRIu32 " task%s (min %" PRIu32 ", max %" PRIu32 ") for %s%s", scale.tasks,
        scale.tasks == 1 ? "" : "s", limits->min, limits->max, scale.reason, but);
    return scale;
}
