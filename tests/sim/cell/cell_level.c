/* cell_level.c: the feature level of a world. One that upgrades begins below its programs' level,
 * as a cluster does before `strata upgrade finish`. Its processes then hear of the new level at
 * different times, while they crash and are cut off. */
#include "cell.h"
#include "chassis/naming.h"
#include "chassis/version.h"

enum { SET_S = 300, LEARN_S = 30 };

static CH_WAITS void level_set(size_t machine, uint32_t level)
{
    struct ch_naming *naming = ch_naming_new(cell_env(), cell_masters(machine));
    const char *name = base_arena_printf(&cell.arena, CH_LEVEL_NAME, cell_name(machine));
    struct base_bytes value = base_bytes_str(base_arena_printf(&cell.arena, "%u", level));
    ch_time deadline = ch_in(cell_env(), SET_S * CH_S);
    uint64_t version;

    while (base_status_drop(ch_name_set(naming, name, value, CH_NAME_ANY, false,
                                        ch_in(cell_env(), 30 * CH_S), &version)) != BASE_OK) {
        MUST(ch_now(cell_env()) < deadline, "%s cannot be set", name);
        cell_rest(10 * CH_MS, CH_S);
    }
    ch_naming_free(naming);
}

uint32_t cell_level_first(void)
{
    return cell.options.upgrades || cell.options.stays_old ? CH_LEVEL_FLOOR : ch_program_level();
}

/* A running program that has, or has not, heard of the new level. NULL: there is none. */
static const char *program_that(bool has_heard)
{
    for (size_t i = 0; i < cell.program_count; i++) {
        const struct cell_program *program = cell.programs[i];

        if (ch_sim_running(program->node) &&
            (ch_cell_level(program->env) == ch_program_level()) == has_heard)
            return program->name;
    }
    return NULL;
}

void cell_level_raise(ch_time within)
{
    cell_rest(within / 8, within / 2);
    MUST(!program_that(true), "%s has the new level too early", program_that(true));
    for (size_t i = 0; i < CELL_MACHINES && cell_of(i) == i; i++) {
        level_set(i, ch_program_level());
        cell_rest(CH_MS, within / 8);
    }
    ch_sim_probe(cell_env(), "level raised");
}

void cell_level_check(void)
{
    for (ch_time deadline = ch_in(cell_env(), LEARN_S * CH_S); program_that(false);) {
        MUST(ch_now(cell_env()) < deadline, "%s has the old level", program_that(false));
        cell_rest(CH_S, CH_S);
    }
}
