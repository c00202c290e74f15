/* pace.c: see pace.h. */
#include "pace.h"

#include <sys/param.h>

#include "chassis/background.h"
#include "server/api/billing.h"

static const ch_time WARM_MAX = 10 * CH_S, WARM_URGENT_MAX = CH_S;

enum {
    /* A tablet grows if it would fill a memtable within so many seconds. */
    GROWING_MEMTABLE_S = 256,
    /* At a client load of 100 %, a merge that yields takes so many times as long. */
    FULL_LOAD_SLOWDOWN = 4,
    /* When more tablets wait, the rate of such merges rises with the square of their number. */
    YIELDING_FEW = 16
};

bool tab_pace_is_awaited(const struct tab_tablet *tablet)
{
    return ch_now(tablet->store->env) < tablet->growing_until || tablet->major_awaited ||
           tablet->table == TAB_TABLE_METADATA || tab__has_many_ranges(tablet) ||
           tablet->store->space.full || tab_is_over_quota(tablet) ||
           tab_tablet_shape(tablet).depth > TAB_PICK_FILES_MAX;
}

struct tab_backlog tab_pace_tick(struct tab_tablet *const *tablets, size_t count)
{
    struct tab_backlog backlog = { 0 };
    size_t waiting = 0;
    for (size_t i = 0; i < count; i++) {
        struct tab_tablet *tablet = tablets[i];
        if (tablet->written_bytes > tablet->store->memtable_bytes / GROWING_MEMTABLE_S)
            tablet->growing_until = ch_in(tablet->store->env, TAB_INGEST_S * CH_S);
        tablet->written_bytes = 0;
        if (tablet->merge_after) /* its last merge failed, and speed would not help it */
            continue;
        bool waits = tab_tablet_merge_need(tablet) > 0;
        if ((waits || tablet->compacting) && tab_pace_is_awaited(tablet)) {
            backlog.files = MAX(backlog.files, tab_tablet_shape(tablet).depth);
            waiting += waits;
        } else {
            backlog.yielding += waits;
        }
    }
    backlog.blocks = waiting > 0;
    for (; waiting > 0; waiting /= 2)
        backlog.files++;
    return backlog;
}

static double yielding_factor(const struct tab_store *store)
{
    double load = ch_background_load(store->env) / 100.0;
    double many = MAX(1, (double)store->compactions.backlog.yielding / YIELDING_FEW);
    return many * many / (1 + (FULL_LOAD_SLOWDOWN - 1) * load);
}

struct tab_pace tab_pace_of(const struct tab_tablet *tablet)
{
    const struct tab_compactions *all = &tablet->store->compactions;
    const size_t least = TAB_PICK_RUN, most = TAB_PICK_FILES_MAX;
    double configured = (double)*all->bytes_per_s;
    size_t depth = tab_tablet_shape(tablet).depth;
    if (depth > most)
        return (struct tab_pace){ .rate = 0 };
    if (!all->backlog.blocks && !tab_pace_is_awaited(tablet))
        return (struct tab_pace){ .rate = configured * yielding_factor(tablet->store),
                                  .yields = true };
    size_t files = MAX(MAX(depth, least), MIN(all->backlog.files, most));
    double root = (double)(most + 1 - least) / (double)(most + 1 - files);
    return (struct tab_pace){ .rate = configured * root * root };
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
