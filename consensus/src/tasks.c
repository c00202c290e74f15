/* tasks.c: see tasks.h.
 *
 * Each task keeps a random token of 32 hexadecimal digits in its folder (DIR/founder). The task
 * that creates the job's node in the cell's names (/CELL/groups/JOB), with its token as the value,
 * founds the groups. The others join.
 *
 * Invariants
 * 1. The node is created once (expected version 0) and never changed, so one token founds.
 * 2. The token is durable before the node is, so a founder that crashed knows itself again.
 * 3. "done" is written behind the token once the groups have a leader, or another task proves to be
 *    the founder. A task that loses its logs after that joins like any other. So does one that has
 *    lost its folder, and with it the token. */
#include "consensus/tasks.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "chassis/log.h"
#include "chassis/zones.h"

enum { ASK_MS = 2000, PAUSE_MS = 200, TOKEN_LEN = 32 };

struct token {
    char text[TOKEN_LEN + 1];
    bool done;
};

static CH_WAITS BASE_MUST_CHECK struct base_status token_write(struct ch_env *env, const char *dir,
                                                               const struct token *token)
{
    char path[PATH_MAX], text[TOKEN_LEN + 8];

    snprintf(path, sizeof path, "%s/founder", dir);
    snprintf(text, sizeof text, "%s%s\n", token->text, token->done ? " done" : "");
    return ch_file_write_all(env, path, base_bytes_str(text));
}

/* Reads the task's token, or makes one. */
static CH_WAITS BASE_MUST_CHECK struct base_status token_get(struct ch_env *env, const char *dir,
                                                             struct token *token)
{
    char path[PATH_MAX];
    struct base_buf known = { 0 };
    struct base_status status;

    *token = (struct token){ .done = false };
    snprintf(path, sizeof path, "%s/founder", dir);
    status = ch_file_read_all(env, path, 256, &known);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        snprintf(token->text, sizeof token->text, "%016" PRIx64 "%016" PRIx64, ch_random(env),
                 ch_random(env));
        status = token_write(env, dir, token);
    } else if (!base_failed(status)) {
        if (known.len < TOKEN_LEN)
            status = base_status_make(BASE_DATA_LOSS, "%s is too short", path);
        else
            memcpy(token->text, known.data, TOKEN_LEN);
        token->done = known.len > TOKEN_LEN && known.data[TOKEN_LEN] == ' ';
    }
    base_buf_free(&known);
    return base_status_wrap(status, "finding the founder");
}

/* Reads which task founds the groups, and tries to become it when there is none. NOT_FOUND: call
 * again. */
static CH_WAITS BASE_MUST_CHECK struct base_status ask(struct ch_env *env, struct ch_naming *naming,
                                                       const char *node, const char *task,
                                                       const struct token *token,
                                                       struct con_tasks *tasks)
{
    struct base_arena arena = { 0 };
    struct ch_name_entry entry;
    struct base_status status =
        ch_name_get(naming, node, ch_in(env, ASK_MS * CH_MS), &arena, &entry);

    if (!base_failed(status)) {
        struct base_bytes value = entry.value;

        tasks->found = value.len >= TOKEN_LEN && memcmp(value.data, token->text, TOKEN_LEN) == 0;
        if (value.len > TOKEN_LEN + 1)
            tasks->founder = base_bytes_cstr(
                &tasks->arena, base_bytes(value.data + TOKEN_LEN + 1, value.len - TOKEN_LEN - 1));
    } else if (status.code == BASE_NOT_FOUND) {
        char value[256];

        snprintf(value, sizeof value, "%s %s", token->text, task);
        base_status_free(&status);
        /* The next call shows which task succeeded. */
        base_status_drop(ch_name_set(naming, node, base_bytes_str(value), 0, false,
                                     ch_in(env, ASK_MS * CH_MS), NULL));
        status = base_status_make(BASE_NOT_FOUND, "%s is not seen yet", node);
    }
    base_arena_free(&arena);
    return status;
}

/* Whether this task founds the groups. */
static CH_WAITS BASE_MUST_CHECK struct base_status decide(struct ch_env *env,
                                                          struct ch_naming *naming,
                                                          const char *node, const char *task,
                                                          const char *dir, struct con_tasks *tasks)
{
    struct token token;
    struct base_status status = token_get(env, dir, &token);

    if (base_failed(status) || token.done)
        return status;
    for (;;) {
        enum base_code code;

        status = ask(env, naming, node, task, &token, tasks);
        if (!base_failed(status))
            break;
        code = status.code;
        if (code != BASE_NOT_FOUND)
            ch_info(env, "finding the founder: %s", base_status_text(&status));
        base_status_free(&status);
        if (ch_cancelled() || (code != BASE_NOT_FOUND &&
                               ch_sleep_until(env, ch_in(env, PAUSE_MS * CH_MS)) != CH_TIMEOUT))
            return base_status_make(BASE_CANCELLED, "finding the founder: cancelled");
    }
    return tasks->found ? status : con_tasks_founded(env, dir);
}

struct base_status con_tasks_founded(struct ch_env *env, const char *dir)
{
    struct token token;
    struct base_status status = token_get(env, dir, &token);

    if (base_failed(status) || token.done)
        return status;
    token.done = true;
    return token_write(env, dir, &token);
}

static void peer_add(struct con_tasks *tasks, const char *peer)
{
    for (size_t i = 0; i < tasks->peer_count; i++)
        if (strcmp(tasks->peers[i], peer) == 0)
            return;
    if (strcmp(peer, tasks->self) != 0 && tasks->peer_count < CON_MEMBERS_MAX)
        tasks->peers[tasks->peer_count++] = peer;
}

struct base_status con_tasks_find(struct ch_env *env, struct ch_naming *naming, const char *cell,
                                  const char *task, const char *zones, const char *dir,
                                  struct con_tasks *tasks)
{
    const char *slash = strrchr(task, '/');
    int job_len = slash ? (int)(slash - task) : 0;
    struct ch_zone own = { .name = cell }, *all = NULL;
    size_t count = 0;

    *tasks = (struct con_tasks){ .self = "" };
    if (!slash)
        return base_status_make(BASE_INVALID_ARGUMENT, "--task %s: is not JOB/INDEX", task);
    tasks->self = base_arena_printf(&tasks->arena, "/%s/%s", cell, task);
    if (zones && *zones) /* the file is missing until another zone comes */
        BASE_TRY(base_status_unless(ch_zones_read(env, zones, &tasks->arena, &all, &count),
                                    BASE_NOT_FOUND));
    if (count == 0 || strcmp(all[0].name, cell) == 0) {
        const char *node = base_arena_printf(&tasks->arena, "/%s/groups/%.*s", cell, job_len, task);

        BASE_TRY(decide(env, naming, node, task, dir, tasks));
    }
    if (count == 0 || tasks->found) {
        all = &own;
        count = 1;
    }
    /* The founder comes first: it exists. The job decides how many tasks there are, and that may
     * change. Those that do not exist just do not answer. Any zone may be lost, so each has its
     * share of the peers. */
    if (tasks->founder)
        peer_add(tasks, base_arena_printf(&tasks->arena, "/%s/%s", cell, tasks->founder));
    for (int i = 0; i < CON_TASKS_ASKED; i++)
        for (size_t z = 0; z < count; z++)
            peer_add(tasks, base_arena_printf(&tasks->arena, "/%s/%.*s/%d", all[z].name, job_len,
                                              task, i));
    return BASE_STATUS_OK;
}

void con_tasks_free(struct con_tasks *tasks)
{
    base_arena_free(&tasks->arena);
}
