/* level.c: a service learns its cell's feature level (chassis/version.h). It watches the level's
 * name only until the cell has reached the program's own level. */
#include "service_int.h"

static void level_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_name_watch *watch = ch_name_watch(
        service->naming, base_arena_printf(&service->arena, CH_LEVEL_NAME, service->common.cell));
    uint64_t generation = 0;

    while (ch_cell_level(service->env) < ch_program_level() &&
           ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK) {
        size_t count;
        const struct ch_name_entry *entries = ch_name_watch_entries(watch, &count);

        if (count > 0)
            ch_cell_level_learn(service->env, entries[0].value);
    }
    ch_name_watch_free(watch);
}

struct base_status ch__level_follow(struct ch__service *service)
{
    if (!service->naming || ch_cell_level(service->env) >= ch_program_level())
        return BASE_STATUS_OK;
    return ch_gate_spawn(&service->gate, "feature level", level_fiber, service);
}
