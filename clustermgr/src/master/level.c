/* level.c: see level.h. */
#include "level.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/floor.h"
#include "chassis/log.h"
#include "chassis/marker.h"
#include "chassis/naming.h"
#include "chassis/version.h"
#include "clustermgr/older.h"
#include "clustermgr/recover.h"
#include "clustermgr/versions.h"
#include "roster.h"

enum { ASK_OTHERS_MS = 5000, LOOK_MS = 2000 };

/* A cluster has no name in its state before it has an id, so this takes the name from --cell. */
static uint32_t stored_level(const struct clu_master *master)
{
    char path[CLU_PATH_MAX + 1];

    snprintf(path, sizeof(path), CH_LEVEL_NAME, master->cell);
    const struct clu_node *node = clu__node_find(master->state, path);

    return ch_level_parse(node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY);
}

/* ---- the files ---- */

static CH_WAITS bool due_file_exists(const struct clu_master *master)
{
    char *path = base_printf("%s/" CLU_RISE_DUE_FILE, master->dir);
    bool exists = ch_marker_is_set(master->env, path);

    free(path);
    return exists;
}

/* The level has risen, or must not. In the second case the note is too high, and goes first. */
static CH_WAITS struct base_status rise_end(struct clu_master *master)
{
    bool has_risen = stored_level(master) >= master->level_noted;

    master->rise_due = false;
    if (!has_risen) {
        master->level_noted = 0;
        BASE_TRY(ch_level_note_remove(master->env, master->dir));
    }
    char *path = base_printf("%s/" CLU_RISE_DUE_FILE, master->dir);
    struct base_status status = ch_file_remove(master->env, path);

    free(path);
    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    return ch_dir_sync(master->env, master->dir);
}

/* ---- the floor ---- */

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
    master->rise_due = master->level_noted > 0 && due_file_exists(master);
    /* The older release has been started again, and a rolling upgrade promises a rollback. */
    if (master->rise_due && getenv(CLU_ON_TRIAL))
        BASE_TRY(rise_end(master));
    if (master->level_noted >= CH_LEVEL_FLOOR || !*dir)
        return BASE_STATUS_OK;
    uint32_t logged = clu_logged_level(master->env, dir, master->cell);

    /* If the log tells nothing, opening it decides, and after that clu__level_may_lead. */
    if (logged == 0 || logged >= CH_LEVEL_FLOOR)
        return BASE_STATUS_OK;
    uint32_t told = told_level(master); /* This member may have missed the rise. */

    return ch_floor_check(MAX(logged, told));
}

struct base_status clu__level_may_lead(const struct clu_master *master)
{
    if (!*master->state->cell_id || master->rise_due)
        return BASE_STATUS_OK;
    return ch_floor_check(clu__state_level(master->state));
}

/* ---- raising ---- */

static uint32_t due_level(const struct clu_master *master)
{
    if (*master->state->cell_id)
        return master->rise_due ? MIN(master->level_noted, ch_program_level()) : 0;
    return master->config->first_level ? (uint32_t)master->config->first_level : ch_program_level();
}

bool clu__level_is_due(const struct clu_master *master)
{
    return due_level(master) > stored_level(master);
}

static void mark_path(const struct clu_master *master, const char *machine,
                      char path[CLU_PATH_MAX + 1])
{
    snprintf(path, CLU_PATH_MAX + 1, "/%s/" CLU_UNCONFIRMED_FOLDER "/%s", master->cell, machine);
}

/* The names are copied first, because the state may change during each write. */
static CH_WAITS struct base_status machines_mark(struct clu_master *master,
                                                 struct base_arena *arena)
{
    const struct ch_roster *roster = &clu__roster(master)->all;
    const char **names = BASE_NEW_ARRAY(arena, const char *, roster->count + 1);
    char path[CLU_PATH_MAX + 1];
    size_t count = 0;

    for (size_t i = 0; i < roster->count; i++) {
        const struct ch_identity *who = &roster->holders[i].identity;

        if (who->kind == CH_MACHINE && strcmp(who->cell, master->cell) == 0)
            names[count++] = base_arena_strdup(arena, who->name);
    }
    for (size_t i = 0; i < count; i++) {
        mark_path(master, names[i], path);
        if (!clu__node_find(master->state, path))
            BASE_TRY(clu__name_set(master, path, BASE_BYTES_EMPTY, CH_NAME_ANY));
    }
    return BASE_STATUS_OK;
}

/* Invariant 5. It ends the rise or the service if an older machine answers. */
static CH_WAITS struct base_status older_machines_judge(struct clu_master *master)
{
    if (!master->rise_due || !*master->config->credentials)
        return BASE_STATUS_OK;
    int port = (int)strtol(strrchr(master->listen, ':') + 1, NULL, 10);
    struct base_status status =
        clu_older_machines_check(master->env, &clu__roster(master)->all, port, due_level(master));

    if (status.code != BASE_FAILED_PRECONDITION)
        return status;
    if (!clu__level_is_due(master)) { /* Another leader has raised the level meanwhile. */
        base_status_free(&status);
        return BASE_STATUS_OK;
    }
    if (stored_level(master) < CH_LEVEL_FLOOR) {
        status = base_status_wrap(status, "stop the following machine, and run strata upgrade "
                                          "offline there");
        ch_service_fail(master->env, base_status_copy(&status));
        return status;
    }
    ch_warn(master->env, "the feature level stays, and a rolling upgrade must raise it: %s",
            base_status_text(&status));
    base_status_free(&status);
    status = rise_end(master);
    ch_cond_broadcast(&master->changed); /* Calls have waited for the rise. */
    return status;
}

/* The level comes last, so that the next leader repeats the other steps if this one fails. */
static CH_WAITS struct base_status raise_steps(struct clu_master *master, struct base_arena *arena)
{
    const char *version = base_arena_printf(arena, CH_VERSION_NAME, master->cell);
    const char *digits = base_arena_printf(arena, "%u", due_level(master));

    BASE_TRY(machines_mark(master, arena));
    BASE_TRY(older_machines_judge(master));
    if (!clu__level_is_due(master))
        return BASE_STATUS_OK;
    if (clu__node_find(master->state, version)) /* A rolling upgrade that was begun ends here. */
        BASE_TRY(clu__name_set(master, version, base_bytes_str(ch_version()), CH_NAME_ANY));
    return clu__name_set(master, base_arena_printf(arena, CH_LEVEL_NAME, master->cell),
                         base_bytes_str(digits), CH_NAME_ANY);
}

struct base_status clu__level_raise(struct clu_master *master)
{
    BASE_ASSERT(clu__level_is_due(master));
    struct base_arena arena = { 0 };
    struct base_status status = raise_steps(master, &arena);

    base_arena_free(&arena);
    return base_status_wrap(status, "set the feature level");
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

/* The next start makes up for a write that fails here, so none is repeated. */
void clu__level_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    ch_time look_at = ch_in(master->env, LOOK_MS * CH_MS);

    while (*master->dir && (master->rise_due || master->level_noted < ch_program_level())) {
        uint32_t level = stored_level(master);

        if (master->rise_due && level >= master->level_noted) {
            base_status_drop(rise_end(master));
        } else if (master->rise_due && ch_now(master->env) >= look_at) {
            if (master->term == 0 && *master->state->cell_id)
                base_status_drop(older_machines_judge(master));
            look_at = ch_in(master->env, LOOK_MS * CH_MS);
        } else if (level >= CH_LEVEL_FLOOR && level > master->level_noted) {
            master->level_noted = level;
            base_status_drop(ch_level_note_write(master->env, master->dir, level));
        } else if (ch_cond_wait(&master->changed, master->rise_due ? look_at : CH_NEVER) ==
                   CH_CANCELLED) {
            return;
        }
    }
}

/* ---- machines ---- */

struct base_status clu__level_confirm(struct clu_master *master, const char *machine,
                                      uint32_t level)
{
    char path[CLU_PATH_MAX + 1];

    if (level < ch_cell_level(master->env))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the cluster has feature level %u, and this machine's programs "
                                "have level %u: stop it, install version %s on it, and run strata "
                                "upgrade offline there",
                                ch_cell_level(master->env), MAX(level, 1), ch_version());
    mark_path(master, machine, path);
    if (!clu__node_find(master->state, path))
        return BASE_STATUS_OK;
    return base_status_unless(clu__name_delete(master, path), BASE_NOT_FOUND);
}

struct base_status clu__level_caller_check(const struct clu_master *master,
                                           const struct ch_call *call)
{
    struct ch_identity caller = ch_call_identity(call);
    char path[CLU_PATH_MAX + 1];

    if (caller.kind != CH_MACHINE || strcmp(caller.cell, master->cell) != 0)
        return BASE_STATUS_OK;
    mark_path(master, caller.name, path);
    if (!clu__node_find(master->state, path))
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNAVAILABLE,
                            "machine %s has not reported version %s since the offline upgrade",
                            caller.name, ch_version());
}
