/* level.c: see level.h. */
#include "level.h"

#include <stdio.h>
#include <sys/param.h>

#include "chassis/floor.h"
#include "chassis/naming.h"
#include "chassis/version.h"
#include "clustermgr/recover.h"

enum { ASK_OTHERS_MS = 5000 };

/* A cluster has no name in its state before it has an id, so this takes the name from --cell. */
static uint32_t stored_level(const struct clu_master *master)
{
    char path[CLU_PATH_MAX + 1];

    snprintf(path, sizeof(path), CH_LEVEL_NAME, master->cell);
    const struct clu_node *node = clu__node_find(master->state, path);

    return ch_level_parse(node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY);
}

/* ---- the floor ---- */

/* The level in this member's log, which is only read. 0: the log has no cluster, or is in etcd, or
 * cannot be read. Opening the log then decides, and after it clu__level_may_lead. */
static CH_WAITS uint32_t logged_level(const struct clu_master *master)
{
    struct clu_recover_options options = { .dir = master->dir, .cell = master->cell };
    struct clu_remains remains;
    bool is_read = base_status_drop(clu_remains_read(master->env, &options, &remains)) == BASE_OK;
    uint32_t level = is_read && *remains.state->cell_id ? remains.level : 0;

    clu_remains_free(&remains);
    return level;
}

/* The level that the group's leader tells. 1: there is none. */
static CH_WAITS uint32_t told_level(const struct clu_master *master)
{
    if (!strchr(master->config->members, ','))
        return 1;
    struct base_arena arena = { 0 };
    struct ch_naming *others = ch_naming_new(master->env, master->config->members);
    struct ch_name_entry entry = { 0 };

    base_status_drop(ch_name_get(others, base_arena_printf(&arena, CH_LEVEL_NAME, master->cell),
                                 ch_in(master->env, ASK_OTHERS_MS * CH_MS), &arena, &entry));
    uint32_t level = ch_level_parse(entry.value);

    ch_naming_free(others);
    base_arena_free(&arena);
    return level;
}

struct base_status clu__level_admit(struct clu_master *master, const char *dir)
{
    int64_t first = master->config->first_level;

    if (first && (first < CH_LEVEL_FLOOR || first > ch_program_level()))
        return base_status_make(BASE_INVALID_ARGUMENT, "--first-level must be from %d to %u",
                                CH_LEVEL_FLOOR, ch_program_level());
    master->dir = dir;
    master->level_noted = ch_level_note_read(master->env, dir);
    if (master->level_noted >= CH_LEVEL_FLOOR || !*dir)
        return BASE_STATUS_OK;
    uint32_t logged = logged_level(master);

    if (logged == 0 || logged >= CH_LEVEL_FLOOR)
        return BASE_STATUS_OK;
    uint32_t told = told_level(master); /* This member may have missed the rise. */

    return ch_floor_check(MAX(logged, told));
}

struct base_status clu__level_may_lead(const struct clu_master *master)
{
    if (!*master->state->cell_id)
        return BASE_STATUS_OK;
    return ch_floor_check(MAX(clu__state_level(master->state), master->level_noted));
}

/* ---- raising ---- */

static uint32_t due_level(const struct clu_master *master)
{
    if (*master->state->cell_id)
        return MIN(master->level_noted, ch_program_level());
    return master->config->first_level ? (uint32_t)master->config->first_level : ch_program_level();
}

bool clu__level_is_due(const struct clu_master *master)
{
    return due_level(master) > stored_level(master);
}

struct base_status clu__level_raise(struct clu_master *master)
{
    char path[CLU_PATH_MAX + 1], digits[12];

    BASE_ASSERT(clu__level_is_due(master));
    snprintf(path, sizeof(path), CH_LEVEL_NAME, master->cell);
    snprintf(digits, sizeof(digits), "%u", due_level(master));
    return base_status_wrap(clu__name_set(master, path, base_bytes_str(digits), CH_NAME_ANY),
                            "set the feature level");
}

/* ---- following ---- */

void clu__level_learn(struct clu_master *master)
{
    uint32_t level = stored_level(master);
    char digits[12];

    if (level <= ch_cell_level(master->env))
        return;
    snprintf(digits, sizeof(digits), "%u", level);
    ch_cell_level_learn(master->env, base_bytes_str(digits));
    if (level > ch_program_level())
        ch_service_fail(master->env, base_status_wrap(ch_level_readable(level),
                                                      "the cluster has feature level %u", level));
}

/* Without the note, the next start only has to read the log twice. So a failed write is not
 * repeated. */
void clu__level_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;

    while (*master->dir && master->level_noted < ch_program_level()) {
        uint32_t level = stored_level(master);

        if (level >= CH_LEVEL_FLOOR && level > master->level_noted) {
            master->level_noted = level;
            base_status_drop(ch_level_note_write(master->env, master->dir, level));
        } else if (ch_cond_wait(&master->changed, CH_NEVER) != CH_OK) {
            return;
        }
    }
}

struct base_status clu__level_check(const struct clu_master *master, uint32_t level)
{
    if (level >= ch_cell_level(master->env))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "the cluster has feature level %u, and this machine's programs have level "
        "%u: install version %s on it",
        ch_cell_level(master->env), MAX(level, 1), ch_version());
}
