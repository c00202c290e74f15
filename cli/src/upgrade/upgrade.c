/* upgrade.c: strata upgrade PACKAGE and its verbs (docs/operate/upgrade.md). */
#include "upgrade.h"

#include <errno.h>
#include <unistd.h>

#include "chassis/floor.h"
#include "chassis/levels.h"
#include "chassis/version.h"
#include "clustermgr/older.h"
#include "common/level.h"
#include "offline.h"

enum { PATIENCE_S = 60, WATCH_S = 3 };

/* The version that most machines run. "": none is known. */
static const char *version_usual(struct cli_upgrade *upgrade)
{
    const struct cli_survey *survey = &upgrade->survey;
    const char *usual = "";
    size_t most = 0;

    for (size_t i = 0; i < survey->machine_count; i++) {
        const char *version = survey->units[i].version;
        size_t count = 0;

        for (size_t k = 0; k < survey->machine_count; k++)
            count += strcmp(survey->units[k].version, version) == 0;
        if (count > most && strcmp(version, "?") != 0) {
            most = count;
            usual = version;
        }
    }
    return base_arena_strdup(&upgrade->cli->arena, usual);
}

/* The version that everything is to run. */
static const char *version_wanted(struct cli_upgrade *upgrade)
{
    const struct cli_record *record = &upgrade->record;

    return *record->next      ? record->next
           : *record->settled ? record->settled
                              : version_usual(upgrade);
}

static CH_WAITS struct base_status prune(struct cli_upgrade *upgrade)
{
    CLI_PB(PruneVersionsRequest) request = STRATA__CLUSTERMGR__V1__PRUNE_VERSIONS_REQUEST__INIT;

    BASE_TRY(cli_record_check(upgrade->cli, &upgrade->record));
    for (size_t i = 0; i < upgrade->survey.machine_count; i++)
        if (upgrade->survey.units[i].agent)
            BASE_TRY(cli_unit_call(upgrade->cli, &upgrade->survey.units[i],
                                   CLI_VERSIONS(PRUNE_VERSIONS), &request));
    return BASE_STATUS_OK;
}

/* ---- showing ---- */

static void summary_print(struct cli_upgrade *upgrade)
{
    const struct cli_survey *survey = &upgrade->survey;
    const char *version = version_wanted(upgrade);
    uint32_t level = upgrade->record.level;
    size_t others = 0;

    for (size_t i = 0; i < survey->count; i++) {
        others += survey->units[i].agent && !cli_unit_runs(&survey->units[i], version);
        if (survey->units[i].says && survey->units[i].says->level > level)
            level = survey->units[i].says->level;
    }
    printf("version %s, feature level %u", *version ? version : "?", upgrade->record.level);
    if (upgrade->record.level < CH_LEVEL_FLOOR)
        printf("; this command needs level %d, see strata upgrade offline --help", CH_LEVEL_FLOOR);
    else if (others)
        printf("; %zu of %zu machines and tasks %s another version (strata upgrade status)", others,
               survey->count, others == 1 ? "runs" : "run");
    else if (*upgrade->record.next)
        printf("; strata upgrade finish keeps it, strata upgrade rollback returns to %s",
               upgrade->record.settled);
    else if (level > upgrade->record.level)
        printf("; strata upgrade finish raises it to %u", level);
    printf("\n");
}

static CH_WAITS struct base_status look(struct cli_upgrade *upgrade)
{
    BASE_TRY(cli_survey_take(upgrade->cli, &upgrade->survey));
    return cli_record_read(upgrade->cli, &upgrade->record);
}

void cli_versions_print(struct cli *cli)
{
    struct cli_upgrade upgrade = { cli };

    if (base_status_drop(look(&upgrade)) == BASE_OK)
        summary_print(&upgrade);
    cli_survey_free(&upgrade.survey);
}

static void process_put(struct cli *cli, struct cli_table *table, const char *name,
                        const struct cli_unit *unit, const CLI_NAMES_PB(GetVersionReply) * says)
{
    const char *cells[] = {
        name,
        cli_str(cli, unit->machine->name),
        says ? cli_str(cli, says->version) : unit->version,
        says ? base_arena_printf(&cli->arena, "%u of %u", says->cell_level, says->level) : "-",
        says ? cli_decimal(&cli->arena, says->cell_level) : NULL,
        says ? cli_decimal(&cli->arena, says->level) : NULL,
        unit->ill ? unit->ill : "",
    };

    cli_table_row(table, cells);
}

static void init_put(struct cli *cli, struct cli_table *table, const struct cli_unit *unit)
{
    const CLI_PB(ListVersionsReply) *agent = unit->agent;
    const char *note = agent->on_trial ? "on trial" : cli_str(cli, agent->trial_failure);

    for (size_t i = 0; i < agent->n_installed; i++)
        note = base_arena_printf(&cli->arena, "%s%s %s", note,
                                 i       ? ","
                                 : *note ? "; has"
                                         : "has",
                                 cli_str(cli, agent->installed[i]));
    cli_table_row(table, (const char *[]){ "init", cli_str(cli, unit->machine->name),
                                           cli_str(cli, agent->init), "-", NULL, NULL, note });
}

static void processes_print(struct cli_upgrade *upgrade)
{
    static const struct cli_table_column columns[] = { { "PROCESS", "process" },
                                                       { "MACHINE", "machine" },
                                                       { "VERSION", "version" },
                                                       { "LEVEL" },
                                                       { NULL, "level", CLI_JSON_AS_NUMBER },
                                                       { NULL, "highestLevel", CLI_JSON_AS_NUMBER },
                                                       { "", "note" },
                                                       { 0 } };
    struct cli *cli = upgrade->cli;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    const char *version = version_wanted(upgrade);

    for (size_t i = 0; i < upgrade->survey.count; i++) {
        const struct cli_unit *unit = &upgrade->survey.units[i];

        if (!unit->task && unit->agent)
            init_put(cli, &table, unit);
        process_put(cli, &table, unit->task ? unit->name : "clusteragent", unit, unit->says);
        if (unit->master)
            process_put(cli, &table, "clustermaster", unit, unit->master);
    }
    if (cli->json)
        cli_json_show(
            json_pack("{so sI sb so}", "version", cli_json_text(*version ? version : NULL), "level",
                      (json_int_t)upgrade->record.level, "unfinished",
                      *upgrade->record.next != '\0', "processes", cli_table_json(&table)));
    else
        cli_table_print(&table, stdout);
}

/* ---- changing ---- */

static CH_WAITS struct base_status back(struct cli_upgrade *upgrade)
{
    struct cli_record *record = &upgrade->record;

    if (!*record->next)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "there is no unfinished upgrade to roll back; strata upgrade "
                                "PACKAGE takes any version of feature level %u or above",
                                record->level);
    BASE_TRY(cli_record_write(upgrade->cli, record));
    BASE_TRY(base_status_wrap(
        cli_roll_back(upgrade, record->settled),
        "the cluster is not back at %s yet, and strata upgrade rollback [--force] continues",
        record->settled));
    record->next = "";
    BASE_TRY(cli_record_write(upgrade->cli, record));
    return prune(upgrade);
}

static CH_WAITS struct base_status forward(struct cli_upgrade *upgrade, const char *path)
{
    struct cli_record *record = &upgrade->record;
    const char *version;

    if (access(path, R_OK) != 0)
        return base_status_errno(errno, path);
    BASE_TRY(ch_floor_check(record->level)); /* The check of main.c passes without an answer. */
    BASE_TRY(cli_zones_floor_check(upgrade->cli));
    BASE_TRY(base_status_wrap(cli_roll_ready(upgrade),
                              "an upgrade needs a healthy cluster, or --force"));
    BASE_TRY(cli_deliver(upgrade, path, &version));
    if (!*record->settled)
        record->settled = version_usual(upgrade);
    record->next = strcmp(version, record->settled) == 0 ? "" : version;
    BASE_TRY(cli_record_write(upgrade->cli, record));

    struct base_status status = cli_roll_forward(upgrade, version);
    if (!*record->next) /* stragglers have joined the others, so there is nothing to go back to */
        return base_failed(status) ? status : prune(upgrade);
    if (!base_failed(status) || status.code == BASE_ABORTED || ch_cancelled() || !upgrade->last)
        return status;
    printf("%s\nrolling back to %s\n", base_status_text(&status), record->settled);
    struct base_status returned = back(upgrade);
    if (!base_failed(returned))
        return base_status_wrap(status, "the upgrade failed, and the cluster is back at %s",
                                record->settled);
    base_status_free(&status);
    return returned;
}

/* The old programs go before the level rises, so no machine is left with one that cannot read. */
static CH_WAITS struct base_status finish(struct cli_upgrade *upgrade, bool yes)
{
    struct cli_survey *survey = &upgrade->survey;
    struct cli_record *record = &upgrade->record;
    const char *version = version_wanted(upgrade), *foreigner;
    uint32_t level = record->level;

    for (size_t i = 0; i < survey->count; i++) {
        const struct cli_unit *unit = &survey->units[i];

        if (!unit->agent)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%s %s, so its version is not known: start it, or forget it",
                                    unit->name, unit->ill);
        if (!cli_unit_runs(unit, version))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%s does not run %s yet: strata upgrade PACKAGE continues",
                                    unit->name, version);
        level = unit->says ? unit->says->level : level;
    }
    if (level > record->level)
        BASE_TRY(
            base_status_wrap(clu_older_machines_check(upgrade->cli->env, &upgrade->cli->cell.roster,
                                                      upgrade->cli->cell.master_port, level),
                             "upgrade all zones before you finish in one"));
    if (level > record->level && (foreigner = cli_survey_foreigner(survey)) &&
        !cli_agreed(yes,
                    "%s and the other zones' txservers will stop, unless their binaries have "
                    "feature level %u",
                    foreigner, level))
        return base_status_make(BASE_CANCELLED, "upgrade all zones before you finish in one");
    if (*record->settled) {
        *record = (struct cli_record){ version, "", record->level, record->revision };
        BASE_TRY(cli_record_write(upgrade->cli, record));
    }
    BASE_TRY(prune(upgrade));
    BASE_TRY(cli_level_write(upgrade->cli, level));
    while (record->level < level) {
        const struct ch_level *reached = ch_level_find(++record->level);

        if (reached) /* this command may be older than the cluster */
            printf("level %u enables: %s\n", record->level, reached->features);
    }
    return BASE_STATUS_OK;
}

/* ---- the subcommands ---- */

/* For a subcommand that has roll_flags. */
static struct cli_upgrade roll_begin(struct cli *cli, const struct cli_args *args)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    return (struct cli_upgrade){ cli, .patience_s = (int)cli_number(args, "--timeout", PATIENCE_S),
                                 .force = cli_has(args, "--force") };
}

static int upgrade_end(struct cli_upgrade *upgrade, struct base_status status)
{
    if (!base_failed(status) && !upgrade->cli->json)
        summary_print(upgrade);
    cli_survey_free(&upgrade->survey);
    return cli_exit(upgrade->cli, status);
}

static CH_WAITS int upgrade_start(struct cli *cli, const struct cli_args *args)
{
    struct cli_upgrade upgrade = roll_begin(cli, args);
    struct base_status status = look(&upgrade);

    upgrade.watch = cli_duration_ns(args, "--watch", WATCH_S * CH_S);
    return upgrade_end(&upgrade, base_failed(status) ? status : forward(&upgrade, args->words[0]));
}

static CH_WAITS int upgrade_status(struct cli *cli, const struct cli_args *args)
{
    struct cli_upgrade upgrade = { cli };
    struct base_status status = look(&upgrade);

    if (!base_failed(status))
        processes_print(&upgrade);
    return upgrade_end(&upgrade, status);
}

static CH_WAITS int upgrade_rollback(struct cli *cli, const struct cli_args *args)
{
    struct cli_upgrade upgrade = roll_begin(cli, args);
    struct base_status status = look(&upgrade);

    return upgrade_end(&upgrade, base_failed(status) ? status : back(&upgrade));
}

static CH_WAITS int upgrade_finish(struct cli *cli, const struct cli_args *args)
{
    struct cli_upgrade upgrade = { cli };
    struct base_status status = look(&upgrade);

    return upgrade_end(&upgrade,
                       base_failed(status) ? status : finish(&upgrade, cli_has(args, "--yes")));
}

static const struct cli_flag roll_flags[] = {
    { "--timeout", CLI_DURATION, "DURATION",
      "How long the cluster may take to become healthy after each step. The default is 60s.", 1,
      CLI_DAY_S },
    { "--force", CLI_SWITCH, NULL,
      "Continue after the timeout, although the cluster is unhealthy." },
    { 0 },
};

const struct cli_command cli_upgrade_commands[] = {
    { "upgrade", "PACKAGE", "Upgrade the cluster, one task or machine at a time",
      "upgrade strata-1.5.0.deb", upgrade_start, CLI_CLUSTER,
      CLI_FLAGS({ "--watch", CLI_DURATION, "DURATION",
                  "How long the cluster must stay healthy after each step. The default is 3s.", 0,
                  CLI_DAY_S }),
      roll_flags,
      .details =
          "PACKAGE is the Debian package strata-VERSION, or a directory of binaries. A failed "
          "upgrade is rolled back. An interrupted one continues when you run it again." },
    { "upgrade status", NULL, "Show the version and feature level of each process",
      "upgrade status", upgrade_status, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "upgrade rollback", NULL, "Return to the version before an unfinished upgrade",
      "upgrade rollback", upgrade_rollback, CLI_CLUSTER, roll_flags },
    { "upgrade finish", NULL, "Keep the new version and raise the feature level", "upgrade finish",
      upgrade_finish, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_YES),
      .details = "It deletes the old binaries, so no rollback is possible afterwards." },
    { .name = "upgrade offline",
      .about = "Upgrade a stopped cluster of any release to this one",
      .example = "upgrade offline",
      .run = cli_upgrade_offline,
      .traits = CLI_ALL_ZONES | CLI_THIS_HOST,
      .flags = CLI_FLAGS(CLI_FLAG_YES),
      .details =
          "Stop all machines of all zones, install this release, and run this command on each "
          "host. Then start the machines. There is no rollback, except to a copy of the stopped "
          "machines' directories. An interrupted command continues when you run it again." },
    { 0 },
};
