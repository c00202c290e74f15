/* pace.c: see pace.h. */
#include "pace.h"

#include <sys/param.h>

static const ch_time WARM_MAX = 10 * CH_S, WARM_URGENT_MAX = CH_S;

size_t tab_pace_backlog(struct tab_tablet *const *tablets, size_t count)
{
    size_t files = 0, waiting = 0;
    for (size_t i = 0; i < count; i++) {
        const struct tab_tablet *tablet = tablets[i];
        if (tablet->merge_after) /* its last merge failed, and speed would not help it */
            continue;
        bool waits = tab_tablet_merge_need(tablet) > 0;
        size_t depth = waits || tablet->compacting ? tab_tablet_shape(tablet).depth : 0;
        files = MAX(files, depth);
        waiting += waits;
    }
    for (; waiting > 0; waiting /= 2)
        files++;
    return files;
}

double tab_pace_rate(const struct tab_tablet *tablet)
{
    const struct tab_compactions *all = &tablet->store->compactions;
    const size_t least = TAB_PICK_RUN, most = TAB_PICK_FILES_MAX;
    size_t depth = tab_tablet_shape(tablet).depth;
    if (depth > most)
        return 0;
    size_t files = MAX(MAX(depth, least), MIN(all->backlog, most));
    double root = (double)(most + 1 - least) / (double)(most + 1 - files);
    return (double)*all->bytes_per_s * root * root;
}

struct warming {
    struct tab_tablet *tablet;
    struct tab_handover *handover;
    bool over;
};

static void warm_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct warming *warming = arg;
    tab_handover_fetch(warming->handover);
    warming->over = true;
    ch_cond_broadcast(&warming->tablet->changed);
}

static size_t current_files(struct tab_sstable *const *files, size_t count,
                            struct tab_sstable **current)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        if (!tab_is_history(files[i]->meta))
            current[found++] = files[i];
    return found;
}

struct tab_handover *tab_pace_warm(struct tab_tablet *tablet, const struct tab_file_change *change)
{
    struct tab_sstable *added[TAB_GROUPS_MAX];
    size_t added_count = current_files(change->added, change->done->n_files, added);
    if (change->removed_count == 0)
        return NULL;
    struct warming warming = { tablet, tab_handover_new(change->removed, change->removed_count,
                                                        added, added_count) };
    ch_time begun = ch_now(tablet->store->env);
    struct ch_gate gate;
    ch_gate_init(&gate, tablet->store->env, "cache warming");
    if (base_status_drop(ch_gate_spawn_inherit(&gate, "warm", warm_fiber, &warming)) != BASE_OK)
        warming.over = true;
    while (!warming.over && tablet->state == TAB_SERVING && !tablet->splitting) {
        bool urgent = tab_tablet_shape(tablet).depth > TAB_PICK_FILES_MAX;
        if (ch_cond_wait(&tablet->changed, begun + (urgent ? WARM_URGENT_MAX : WARM_MAX)) != CH_OK)
            break;
    }
    ch_gate_stop(&gate);
    return warming.handover;
}
