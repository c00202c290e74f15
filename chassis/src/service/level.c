/* level.c: a service learns its cell's feature level (chassis/version.h), and does not start below
 * the floor (chassis/floor.h). It watches the level's name only until the cell has reached the
 * program's own level. */
#include "chassis/floor.h"
#include "service_int.h"

/* Without the note, the next start only has to ask again. So a full disk stops nothing here. */
static CH_WAITS void level_take(struct ch__service *service, uint32_t level)
{
    struct ch_env *env = service->env;

    if (level <= env->cell_level)
        return;
    env->cell_level = level;
    ch_cond_broadcast(&service->level_heard);
    if (*service->common.data_dir)
        base_status_drop(ch_level_note_write(env, service->common.data_dir, level));
}

static void level_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_name_watch *watch = ch_name_watch(
        service->naming, base_arena_printf(&service->arena, CH_LEVEL_NAME, service->common.cell));
    uint64_t generation = 0;

    while (service->env->cell_level < ch_program_level() &&
           ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK) {
        size_t count;
        const struct ch_name_entry *entries = ch_name_watch_entries(watch, &count);
        uint32_t level = ch_level_parse(count > 0 ? entries[0].value : BASE_BYTES_EMPTY);
        struct base_status status = ch_floor_check(level);

        if (base_failed(status) && service->env->cell_level >= CH_LEVEL_FLOOR)
            status = base_status_wrap(status, "this machine is upgraded, but the leading "
                                              "clustermaster runs an older release");
        if (base_failed(status)) {
            ch_service_fail(service->env, status);
            break;
        }
        level_take(service, level);
    }
    ch_name_watch_free(watch);
}

struct base_status ch__level_follow(struct ch__service *service)
{
    struct ch_env *env = service->env;

    if (!service->naming)
        return BASE_STATUS_OK;
    uint32_t noted = ch_level_note_read(env, service->common.data_dir);

    if (noted > env->cell_level)
        env->cell_level = noted;
    if (env->cell_level < ch_program_level())
        BASE_TRY(ch_gate_spawn(&service->gate, "feature level", level_fiber, service));
    while (env->cell_level < CH_LEVEL_FLOOR)
        BASE_TRY(ch_outcome_status(ch_cond_wait(&service->level_heard, CH_NEVER),
                                   "learning the cluster's feature level"));
    return BASE_STATUS_OK;
}
