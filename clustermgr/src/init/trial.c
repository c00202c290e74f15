/* trial.c: an init tries another version before it becomes that version (see init.h).
 *
 * A program that does not start cannot go back by itself. So the old init stays, and runs the new
 * one as its child. Only when the note `current` names the new version does it stop that child and
 * execute the new program. It keeps its pid, so systemd sees none of this.
 *
 * An init is always started as `strata machine-init`. Every version has that command. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "chassis/log.h"
#include "chassis/process.h"
#include "chassis/version.h"
#include "clustermgr/versions.h"
#include "init.h"

enum { LOOK_MS = 100, STOP_MS = 15000, EXIT_AGENT = 71, EXIT_MASTER = 72 };

static struct clu_versions versions_of(struct clu_init *init, struct base_arena *arena)
{
    return clu_versions_of(
        init->dir.env,
        base_arena_printf(arena, "%s/machines/%s/agent", init->dir.path, init->machine), arena);
}

static CH_WAITS const char *note(const struct clu_versions *versions, const char *name)
{
    const char *text;

    base_status_drop(clu_versions_read(versions, name, &text)); /* the next look tries again */
    return text;
}

static void programs_choose(struct clu_init *init, const struct clu_versions *versions,
                            const char *version)
{
    free(init->bin_dir);
    init->bin_dir =
        base_strdup(base_arena_printf(versions->arena, "%s/%s", versions->folder, version));
}

/* ---- a trial ---- */

void clu__init_child_failed(const char *role)
{
    if (getenv(CLU_ON_TRIAL))
        _exit(strcmp(role, "agent") == 0 ? EXIT_AGENT : EXIT_MASTER); /* the other child dies too */
}

/* Returns why the trial has failed. NULL: the version is kept, or the trial is called off. */
static CH_WAITS const char *trial_watch(const struct clu_versions *versions,
                                        struct ch_process *child, const char *version,
                                        ch_time deadline)
{
    while (strcmp(note(versions, "current"), version) != 0 && !*note(versions, "trial")) {
        int end;
        enum ch_outcome outcome =
            ch_process_wait(child, ch_in(versions->env, LOOK_MS * CH_MS), &end);

        if (outcome == CH_CANCELLED)
            break;
        if (outcome == CH_OK)
            return WEXITSTATUS(end) == EXIT_AGENT    ? "its clusteragent ended"
                   : WEXITSTATUS(end) == EXIT_MASTER ? "its clustermaster ended"
                                                     : "its init ended";
        if (ch_now(versions->env) >= deadline)
            return "it was not found healthy in time";
    }
    return NULL;
}

static CH_WAITS const char *trial_run(struct clu_init *init, const struct clu_versions *versions,
                                      const char *version, unsigned seconds)
{
    const char *argv[] = { clu_versions_program(versions, version, "strata"),
                           "machine-init",
                           init->machine,
                           "--dir",
                           init->dir.path,
                           NULL };
    const char *environment[] = { CLU_ON_TRIAL "=1", "STRATA_ROLE=trial", NULL };
    struct ch_process_spec spec = { argv, environment, init->dir.path, NULL, true };
    struct ch_process *child;

    if (!argv[0] || base_status_drop(ch_process_start(init->dir.env, &spec, &child)) != BASE_OK)
        return "its init cannot be started";
    const char *failure =
        trial_watch(versions, child, version, ch_in(init->dir.env, seconds * CH_S));
    base_status_drop(ch_process_signal(child, SIGTERM));
    if (ch_process_wait(child, ch_in(init->dir.env, STOP_MS * CH_MS), NULL) != CH_OK)
        base_status_drop(ch_process_signal(child, SIGKILL));
    ch_process_free(child);
    return failure;
}

/* The note goes first, so a version that takes the whole machine down is not tried again. */
static CH_WAITS struct base_status trials_run(struct clu_init *init,
                                              const struct clu_versions *versions)
{
    const char *asked;

    while (*(asked = note(versions, "trial"))) {
        char version[CLU_VERSION_MAX + 1];
        unsigned seconds;

        BASE_TRY(clu_versions_write(versions, "trial", ""));
        if (sscanf(asked, "%64s %u", version, &seconds) != 2 ||
            strcmp(version, note(versions, "current")) == 0)
            continue;
        const char *failure = trial_run(init, versions, version, seconds);
        if (!failure)
            continue;
        failure = base_arena_printf(versions->arena, "gave up version %s: %s", version, failure);
        ch_error(init->dir.env, "machine %s %s", init->machine, failure);
        base_status_drop(clu_versions_write(versions, "failure", failure));
    }
    return BASE_STATUS_OK;
}

/* ---- the init ---- */

struct base_status clu__init_again(const struct clu_init *init)
{
    const char *program = base_arena_printf(init->dir.arena, "%s/strata", init->bin_dir);

    execl(program, program, "machine-init", "--dir", init->dir.path, init->machine,
          init->service ? "--service" : NULL, NULL);
    return base_status_errno(errno, program);
}

struct base_status clu__init_version_take(struct clu_init *init)
{
    struct clu_versions versions = versions_of(init, init->dir.arena);
    const char *current;

    setenv(CLU_INIT_VERSION, ch_version(), 1);
    if (getenv(CLU_ON_TRIAL))
        return BASE_STATUS_OK;
    BASE_TRY(trials_run(init, &versions));
    BASE_TRY(clu_versions_read(&versions, "current", &current));
    if (!*current)
        return BASE_STATUS_OK;
    programs_choose(init, &versions, current);
    if (strcmp(current, ch_version()) == 0 || ch_cancelled())
        return BASE_STATUS_OK;
    return base_status_wrap(clu__init_again(init), "start the version that %s/current names",
                            versions.folder);
}

bool clu__init_version_due(struct clu_init *init)
{
    if (getenv(CLU_ON_TRIAL))
        return false;
    struct base_arena arena = { 0 };
    struct clu_versions versions = versions_of(init, &arena);
    const char *current = note(&versions, "current");
    bool own = strcmp(current, ch_version()) == 0;
    bool due = own ? *note(&versions, "trial") != '\0'
                   : clu_versions_program(&versions, current, "strata") != NULL;

    if (own) /* the agent may have made the copy only now */
        programs_choose(init, &versions, current);
    base_arena_free(&arena);
    return due;
}
