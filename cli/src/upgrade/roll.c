/* roll.c: brings a cell to one version, a unit at a time (see upgrade.h). Each step follows from a
 * new survey, so a command that is given again goes on where the last one ended. */
#include "upgrade.h"

enum { POLL_MIN_MS = 40, POLL_MAX_MS = 400, ILL_PATIENCE_S = 10, MASTERS_FOR_FAILOVER = 3 };

struct replaced {
    const char *name;
    struct replaced *next;
};

struct roll {
    struct cli_upgrade *upgrade;
    const char *version;
    bool back;
    struct replaced *replaced; /* by this roll, the latest first */
    struct cli_progress progress;
};

/* A wait ends when the cell is well and this holds too. */
enum goal { CELL_WELL, UNIT_STARTED, UNIT_RUNS };

/* ---- decisions ---- */

/* Forward, tasks go before machines. Back is the reverse. A unit that is ill goes first, because
 * the cell does not miss it. So does one on trial, and the one that made an upgrade fail. */
static const struct cli_unit *unit_next(const struct roll *roll, bool *urgent)
{
    const struct cli_survey *survey = &roll->upgrade->survey;
    const char *suspect = roll->back ? roll->upgrade->last : NULL;
    const struct cli_unit *next = NULL;

    *urgent = false;
    for (size_t i = 0; i < survey->count; i++) {
        const struct cli_unit *unit = &survey->units[(i + survey->machine_count) % survey->count];

        if (!unit->agent || cli_unit_runs(unit, roll->version))
            continue;
        *urgent = (!unit->task && unit->agent->on_trial) ||
                  (roll->back && unit->ill && !unit->says) ||
                  (suspect && strcmp(unit->name, suspect) == 0);
        if (*urgent)
            return unit;
        if (!next || roll->back)
            next = unit;
    }
    return next;
}

/* Whether the cell has no leading clustermaster while this unit restarts. */
static bool stops_masters(const struct cli_survey *survey, const struct cli_unit *unit)
{
    size_t masters = 0;

    for (size_t i = 0; i < survey->machine_count; i++)
        masters += survey->units[i].master != NULL;
    return unit->master && masters < MASTERS_FOR_FAILOVER;
}

/* A new process that has ended needs no more patience. */
static struct base_status replaced_check(const struct roll *roll)
{
    for (const struct replaced *one = roll->replaced; one; one = one->next) {
        const struct cli_unit *unit = cli_survey_find(&roll->upgrade->survey, one->name);

        if (!unit || !unit->agent)
            continue;
        if (!unit->task && unit->agent->trial_failure.len > 0)
            return base_status_make(BASE_INTERNAL, "%s %.*s", unit->name,
                                    BASE_FMT(ch_bytes_of(unit->agent->trial_failure)));
        if (unit->task && unit->task->restarts > 0 && !roll->back && !roll->upgrade->force)
            return base_status_make(BASE_INTERNAL, "%s ended (%.*s); see strata logs %s",
                                    unit->name, BASE_FMT(ch_bytes_of(unit->task->last_exit)),
                                    unit->name);
    }
    return BASE_STATUS_OK;
}

static bool goal_reached(const struct roll *roll, enum goal goal)
{
    if (goal == CELL_WELL)
        return true;
    const struct cli_unit *unit = cli_survey_find(&roll->upgrade->survey, roll->replaced->name);
    if (!unit) /* its job has become smaller, or the survey says what is wrong */
        return true;
    return goal == UNIT_RUNS ? cli_unit_runs(unit, roll->version)
                             : strcmp(unit->version, roll->version) == 0;
}

static bool last_is_well(const struct roll *roll)
{
    const struct cli_unit *unit = cli_survey_find(&roll->upgrade->survey, roll->replaced->name);

    return unit && !unit->ill;
}

/* The way back must not depend on the health that the new version has ruined. But while a machine
 * is away, one more restart would leave groups without a majority. */
static bool goes_on_ill(const struct roll *roll)
{
    const struct cli_survey *survey = &roll->upgrade->survey;
    bool all_there = true;

    for (size_t i = 0; i < survey->machine_count; i++)
        all_there &= survey->units[i].agent != NULL;
    return survey->count > 0 && (roll->upgrade->force || (roll->back && all_there));
}

/* ---- waiting ---- */

static struct base_status patience_end(const struct roll *roll, enum goal goal)
{
    struct cli_upgrade *upgrade = roll->upgrade;
    const char *ill = upgrade->survey.ill;

    if (!goal_reached(roll, goal))
        return base_status_make(BASE_FAILED_PRECONDITION, "%s does not run %s after %d s",
                                roll->replaced->name, roll->version, upgrade->patience_s);
    if (!goes_on_ill(roll))
        return base_status_make(BASE_FAILED_PRECONDITION, "after %d s, %s", upgrade->patience_s,
                                ill);
    upgrade->stays_ill = true;
    printf("continuing, although %s\n", ill);
    return BASE_STATUS_OK;
}

/* A roll without a version only waits, so it counts the units that are well. */
static void progress_show(struct roll *roll)
{
    const struct cli_survey *survey = &roll->upgrade->survey;
    size_t done = 0;

    for (size_t i = 0; i < survey->count; i++)
        done +=
            roll->version ? cli_unit_runs(&survey->units[i], roll->version) : !survey->units[i].ill;
    cli_progress_update(&roll->progress, (double)done, (double)survey->count, survey->ill);
}

/* Until the goal is reached, and the cell has been well for `watch`. */
static CH_WAITS struct base_status well_wait(struct roll *roll, enum goal goal, ch_time watch)
{
    struct cli_upgrade *upgrade = roll->upgrade;
    struct cli_survey *survey = &upgrade->survey;
    struct ch_env *env = upgrade->cli->env;
    ch_time deadline = ch_in(env, upgrade->patience_s * CH_S), enough = CH_NEVER;
    ch_time soon = ch_in(env, ILL_PATIENCE_S * CH_S);

    for (int poll_ms = POLL_MIN_MS;; poll_ms += poll_ms < POLL_MAX_MS ? POLL_MIN_MS : 0) {
        if (ch_sleep_until(env, ch_in(env, poll_ms * CH_MS)) != CH_TIMEOUT)
            return base_status_make(BASE_CANCELLED,
                                    "interrupted; the same command continues from here");
        base_status_drop(cli_survey_take(upgrade->cli, survey)); /* `ill` says so too */
        BASE_TRY(replaced_check(roll));
        if (goal_reached(roll, goal))
            cli_survey_replicas(survey);
        if (survey->ill || !goal_reached(roll, goal))
            enough = CH_NEVER;
        else if (enough == CH_NEVER)
            enough = ch_in(env, watch);
        upgrade->stays_ill &= enough == CH_NEVER;
        if (ch_now(env) >= enough)
            return BASE_STATUS_OK;
        bool hurry = upgrade->stays_ill && ch_now(env) >= soon && goal != CELL_WELL &&
                     last_is_well(roll) && goal_reached(roll, goal);
        if (enough == CH_NEVER && (hurry || ch_now(env) >= deadline))
            return patience_end(roll, goal);
        progress_show(roll);
    }
}

/* ---- steps ---- */

static CH_WAITS struct base_status task_replace(struct roll *roll, const struct cli_unit *unit,
                                                ch_time watch)
{
    CLI_PB(SwitchTaskRequest) request = STRATA__CLUSTERMGR__V1__SWITCH_TASK_REQUEST__INIT;

    request.job = unit->task->job;
    request.index = unit->task->index;
    request.version = ch_data_str(roll->version);
    BASE_TRY(cli_unit_call(roll->upgrade->cli, unit, CLI_VERSIONS(SWITCH_TASK), &request));
    return well_wait(roll, UNIT_RUNS, watch);
}

static CH_WAITS struct base_status machine_replace(struct roll *roll, const struct cli_unit *unit,
                                                   ch_time watch)
{
    struct cli_upgrade *upgrade = roll->upgrade;
    CLI_PB(TryVersionRequest) trial = STRATA__CLUSTERMGR__V1__TRY_VERSION_REQUEST__INIT;
    CLI_PB(KeepVersionRequest) keep = STRATA__CLUSTERMGR__V1__KEEP_VERSION_REQUEST__INIT;

    trial.version = keep.version = ch_data_str(roll->version);
    /* Longer than this wait, and over before the way back has lost its patience too. */
    trial.seconds =
        (uint32_t)(upgrade->patience_s + upgrade->patience_s / 4 + (watch + CH_S - 1) / CH_S + 1);
    if (strcmp(unit->version, roll->version) != 0) /* else an earlier command began the trial */
        BASE_TRY(cli_unit_call(upgrade->cli, unit, CLI_VERSIONS(TRY_VERSION), &trial));
    BASE_TRY(well_wait(roll, UNIT_STARTED, watch));
    BASE_TRY(cli_record_check(upgrade->cli, &upgrade->record));
    unit = cli_survey_find(&upgrade->survey, roll->replaced->name);
    if (!unit || cli_unit_runs(unit, roll->version))
        return BASE_STATUS_OK;
    BASE_TRY(cli_unit_call(upgrade->cli, unit, CLI_VERSIONS(KEEP_VERSION), &keep));
    return well_wait(roll, UNIT_RUNS, 0);
}

static CH_WAITS struct base_status unit_replace(struct roll *roll, const struct cli_unit *unit)
{
    struct cli_upgrade *upgrade = roll->upgrade;
    struct cli *cli = upgrade->cli;
    struct replaced *one = BASE_NEW(&cli->arena, struct replaced);
    ch_time watch = roll->back ? 0 : upgrade->watch;
    ch_time began = ch_now(cli->env);

    BASE_TRY(cli_record_check(cli, &upgrade->record));
    /* Tasks end if their leases lapse meanwhile for longer than the grace period.
     * They only have to become well again. */
    if (stops_masters(&upgrade->survey, unit))
        roll->replaced = NULL;
    *one = (struct replaced){ base_arena_strdup(&cli->arena, unit->name), roll->replaced };
    roll->replaced = one;
    upgrade->last = one->name;
    BASE_TRY(unit->task ? task_replace(roll, unit, watch) : machine_replace(roll, unit, watch));
    printf("%s runs %s (%.1f s)\n", one->name, roll->version,
           (double)(ch_now(cli->env) - began) / (double)CH_S);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status roll_run(struct roll *roll)
{
    const struct cli_unit *unit;
    bool urgent;

    base_status_drop(cli_survey_take(roll->upgrade->cli, &roll->upgrade->survey));
    if (!unit_next(roll, &urgent) || !urgent)
        BASE_TRY(well_wait(roll, CELL_WELL, 0));
    while ((unit = unit_next(roll, &urgent)))
        BASE_TRY(unit_replace(roll, unit));
    return BASE_STATUS_OK;
}

struct base_status cli_roll_ready(struct cli_upgrade *upgrade)
{
    return well_wait(
        &(struct roll){ upgrade, .progress = { upgrade->cli->env, "waiting", "healthy" } },
        CELL_WELL, 0);
}

struct base_status cli_roll_forward(struct cli_upgrade *upgrade, const char *version)
{
    return roll_run(&(struct roll){ upgrade, version,
                                    .progress = { upgrade->cli->env, "upgrading", "steps" } });
}

struct base_status cli_roll_back(struct cli_upgrade *upgrade, const char *version)
{
    return roll_run(&(struct roll){ upgrade, version, .back = true,
                                    .progress = { upgrade->cli->env, "rolling back", "steps" } });
}
