/* trial.c: an init tries another version before it becomes that version (see trial.h).
 *
 * A program that does not start cannot go back by itself. So the old init stays, and runs the new
 * one as its child. Only when the note `current` names the new version does it stop that child and
 * execute the new program. It keeps its pid, so systemd sees none of this. */
#include "trial.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "chassis/log.h"
#include "chassis/process.h"
#include "chassis/version.h"
#include "clustermgr/versions.h"

enum { LOOK_MS = 100, STOP_MS = 15000, EXIT_AGENT = 71, EXIT_MASTER = 72 };

static struct clu_versions versions_of(struct cli *cli, const char *machine,
                                       struct base_arena *arena)
{
    return clu_versions_of(
        cli->env, base_arena_printf(arena, "%s/machines/%s/agent", cli->dir, machine), arena);
}

static CH_WAITS const char *note(const struct clu_versions *versions, const char *name)
{
    const char *text;

    base_status_drop(clu_versions_read(versions, name, &text)); /* the next look tries again */
    return text;
}

static void programs_choose(struct cli *cli, const struct clu_versions *versions,
                            const char *version)
{
    free(cli->bin_dir);
    cli->bin_dir =
        base_strdup(base_arena_printf(versions->arena, "%s/%s", versions->folder, version));
}

/* ---- a trial ---- */

void cli_init_child_failed(const char *role)
{
    if (getenv(CLU_ON_TRIAL))
        _exit(strcmp(role, "agent") == 0 ? EXIT_AGENT : EXIT_MASTER); /* the other child dies too */
}

/* Returns why the trial has failed. NULL: the version is kept, or the trial is called off. */
static CH_WAITS const char *trial_watch(const struct clu_versions *versions,
                                        struct ch_process *init, const char *version,
                                        ch_time deadline)
{
    while (strcmp(note(versions, "current"), version) != 0 && !*note(versions, "trial")) {
        int end;
        enum ch_outcome outcome =
            ch_process_wait(init, ch_in(versions->env, LOOK_MS * CH_MS), &end);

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

static CH_WAITS const char *trial_run(struct cli *cli, const struct clu_versions *versions,
                                      const char *machine, const char *version, unsigned seconds)
{
    const char *argv[] = { clu_versions_program(versions, version, "strata"),
                           "machine-init",
                           machine,
                           "--dir",
                           cli->dir,
                           NULL };
    const char *environment[] = { CLU_ON_TRIAL "=1", "STRATA_ROLE=trial", NULL };
    struct ch_process_spec spec = { argv, environment, cli->dir, NULL, true };
    struct ch_process *init;

    if (!argv[0] || base_status_drop(ch_process_start(cli->env, &spec, &init)) != BASE_OK)
        return "its init cannot be started";
    const char *failure = trial_watch(versions, init, version, ch_in(cli->env, seconds * CH_S));
    base_status_drop(ch_process_signal(init, SIGTERM));
    if (ch_process_wait(init, ch_in(cli->env, STOP_MS * CH_MS), NULL) != CH_OK)
        base_status_drop(ch_process_signal(init, SIGKILL));
    ch_process_free(init);
    return failure;
}

/* The note goes first, so a version that takes the whole machine down is not tried again. */
static CH_WAITS struct base_status trials_run(struct cli *cli, const struct clu_versions *versions,
                                              const char *machine)
{
    const char *asked;

    while (*(asked = note(versions, "trial"))) {
        char version[CLU_VERSION_MAX + 1];
        unsigned seconds;

        BASE_TRY(clu_versions_write(versions, "trial", ""));
        if (sscanf(asked, "%64s %u", version, &seconds) != 2 ||
            strcmp(version, note(versions, "current")) == 0)
            continue;
        const char *failure = trial_run(cli, versions, machine, version, seconds);
        if (!failure)
            continue;
        failure = base_arena_printf(versions->arena, "gave up version %s: %s", version, failure);
        ch_error(cli->env, "machine %s %s", machine, failure);
        base_status_drop(clu_versions_write(versions, "failure", failure));
    }
    return BASE_STATUS_OK;
}

/* ---- the init ---- */

struct base_status cli_init_again(struct cli *cli, const char *machine, bool service)
{
    const char *program = base_arena_printf(&cli->arena, "%s/strata", cli->bin_dir);

    execl(program, program, "machine-init", machine, "--dir", cli->dir,
          service ? "--service" : NULL, NULL);
    return base_status_errno(errno, program);
}

struct base_status cli_init_version_take(struct cli *cli, const char *machine, bool service)
{
    struct clu_versions versions = versions_of(cli, machine, &cli->arena);
    const char *current;

    setenv(CLU_INIT_VERSION, ch_version(), 1);
    if (getenv(CLU_ON_TRIAL))
        return BASE_STATUS_OK;
    BASE_TRY(trials_run(cli, &versions, machine));
    BASE_TRY(clu_versions_read(&versions, "current", &current));
    if (!*current)
        return BASE_STATUS_OK;
    programs_choose(cli, &versions, current);
    if (strcmp(current, ch_version()) == 0 || ch_cancelled())
        return BASE_STATUS_OK;
    return base_status_wrap(cli_init_again(cli, machine, service),
                            "start the version that %s/current names", versions.folder);
}

bool cli_init_version_due(struct cli *cli, const char *machine)
{
    if (getenv(CLU_ON_TRIAL))
        return false;
    struct base_arena arena = { 0 };
    struct clu_versions versions = versions_of(cli, machine, &arena);
    const char *current = note(&versions, "current");
    bool own = strcmp(current, ch_version()) == 0;
    bool due = own ? *note(&versions, "trial") != '\0'
                   : clu_versions_program(&versions, current, "strata") != NULL;

    if (own) /* the agent may have made the copy only now */
        programs_choose(cli, &versions, current);
    base_arena_free(&arena);
    return due;
}
