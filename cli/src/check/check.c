/* check.c: see check.h. The tables come first, because the rows of the data table name the
 * databases of a shard that cannot list them. */
#include "check.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/search.h"
#include "chassis/fiber.h"
#include "common/level.h"
#include "common/missing.h"
#include "common/origin.h"
#include "common/paths.h"
#include "console/cell.h"
#include "queryapi/check.h"
#include "findings.h"
#include "tablet/checker.h"
#include "tablet/damage.h"
#include "txlayer/listing.h"

enum { SHARD_S = 15, CALL_S = 60 };
enum { QUIET_S = 3, REMINDER_S = 10 }; /* without progress, until it says so, and says so again */

struct checking {
    struct cli *cli;
    const struct cli_check_options *options;
    struct base_bytes wanted; /* the prefix of the wanted databases' rows in the data table */
    struct base_bytes behind; /* all of these; empty: the end */
    const char *tables;       /* the prefix of the wanted tables' names */
    struct qry_run run;
    struct cli_findings findings;
    struct cli_progress bar;
    const char **databases;
    size_t database_count;
    struct cli_bad_range *ranges;
    size_t range_count;
    const char *awaited; /* whose answer the current step needs, and for what */
    uint64_t steps;      /* that have begun */
};

/* ---- waiting ---- */

static void step_begin(struct checking *c, const char *awaited)
{
    c->awaited = awaited;
    c->steps++;
}

/* The clients retry a silent server for up to minutes, and the progress line only follows rows. */
static void waiting_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    const struct checking *c = arg;
    struct ch_env *env = c->cli->env;
    uint64_t progress = 0;

    for (int seconds = 0; ch_sleep_until(env, ch_in(env, CH_S)) == CH_TIMEOUT;) {
        seconds = progress == c->steps + c->run.done ? seconds + 1 : 0;
        progress = c->steps + c->run.done;
        if (seconds % REMINDER_S == QUIET_S)
            fprintf(stderr, "checking: for %d s it has waited for %s; strata status may say why\n",
                    seconds, c->awaited);
    }
}

/* ---- which databases ---- */

static bool is_wanted(const struct checking *c, const char *database)
{
    return strchr(database, '/') &&
           base_bytes_starts_with(base_bytes(database, strlen(database) + 1), c->wanted);
}

/* Keeps the names sorted, and each once. */
static void database_add(struct checking *c, struct base_bytes name)
{
    size_t count = c->database_count,
           at = BASE_SEARCH(i, count, base_bytes_cmp(base_bytes_str(c->databases[i]), name) < 0);

    if (at < count && base_bytes_eq_str(name, c->databases[at]))
        return;
    BASE_GROW(&c->cli->arena, c->databases, count);
    memmove(c->databases + at + 1, c->databases + at, (count - at) * sizeof(*c->databases));
    c->databases[at] = base_bytes_cstr(&c->cli->arena, name);
    c->database_count++;
}

/* ---- tables ---- */

static void on_table(void *self, struct base_bytes table)
{
    struct checking *c = self;
    struct base_arena *arena = &c->cli->arena;

    step_begin(
        c, base_bytes_eq_str(table, CLI_DATA_TABLE)
               ? "a tabletserver to read Datastore's data table"
               : base_arena_printf(arena, "a tabletserver to read %s", cli_one_line(arena, table)));
}

static void on_table_row(void *self, struct base_bytes table, struct base_bytes key)
{
    struct checking *c = self;
    const uint8_t *nul = memchr(key.data, 0, key.len);

    if (!base_bytes_eq_str(table, CLI_DATA_TABLE))
        c->findings.table_rows++;
    else if (nul && is_wanted(c, (const char *)key.data))
        database_add(c, base_bytes_str((const char *)key.data));
    cli_progress_update(&c->bar, (double)++c->run.done, 0, "tables");
}

static void on_unreadable(void *self, struct base_bytes table, struct base_bytes start,
                          struct base_bytes end, const char *reason)
{
    struct checking *c = self;
    struct base_arena *arena = &c->cli->arena;

    BASE_GROW(arena, c->ranges, c->range_count);
    c->ranges[c->range_count++] =
        (struct cli_bad_range){ "unreadable", base_arena_strdup(arena, reason),
                                base_bytes_dup(arena, table), base_bytes_dup(arena, start),
                                base_bytes_dup(arena, end) };
}

/* Frees the status. */
static void note_failure(struct checking *c, const char *database, struct base_status status)
{
    if (base_failed(status))
        cli_found_unchecked(&c->findings, database, base_status_text(&status));
    base_status_free(&status);
}

static CH_WAITS struct base_status read_tables(struct checking *c)
{
    struct tab_check check = { .env = c->cli->env,
                               .naming = cli_observed(c->cli)->naming,
                               .cell = c->cli->cell.cell,
                               .prefix = c->tables,
                               .except = CLI_DATA_TABLE,
                               .row = on_table_row,
                               .unreadable = on_unreadable,
                               .self = c,
                               .table = on_table };
    uint64_t own = 0;

    step_begin(c, "a tabletserver to list the tables");
    if (!c->options->database)
        BASE_TRY(tab_check_tables(&check, &c->findings.tables));
    on_table(c, base_bytes_str(CLI_DATA_TABLE));
    check.prefix = CLI_DATA_TABLE;
    check.except = NULL;
    check.start = c->wanted;
    check.end = c->behind;
    return tab_check_tables(&check, &own);
}

static CH_WAITS struct base_status damage_list(struct cli *cli, struct tab_damage **list,
                                               size_t *count)
{
    return base_status_wrap(tab_damage_list(cli_observed(cli)->naming, cli->cell.cell,
                                            ch_in(cli->env, CALL_S * CH_S), &cli->arena, list,
                                            count),
                            "list the damaged ranges");
}

static struct cli_bad_range range_of(struct cli *cli, const struct tab_damage *damage)
{
    return (struct cli_bad_range){
        "damaged",
        base_arena_printf(&cli->arena, "%s (found by a recovery at %s)", damage->cause,
                          cli_time_text(cli, (uint64_t)damage->found_us / 1000000 * 1000000)),
        base_bytes_str(damage->table), damage->start, damage->end
    };
}

static bool is_wanted_damage(const struct checking *c, const struct tab_damage *damage)
{
    if (strcmp(damage->table, CLI_DATA_TABLE) == 0)
        return (!damage->end.len || base_bytes_cmp(c->wanted, damage->end) < 0) &&
               (!c->behind.len || base_bytes_cmp(damage->start, c->behind) < 0);
    return !c->options->database && (strcmp(damage->table, TAB_DAMAGE_METADATA) == 0 ||
                                     strncmp(damage->table, c->tables, strlen(c->tables)) == 0);
}

static CH_WAITS struct base_status report_ranges(struct checking *c)
{
    struct tab_damage *list;
    size_t count;

    for (size_t i = 0; i < c->range_count; i++)
        cli_found_range(&c->findings, &c->ranges[i], c->databases, c->database_count);
    step_begin(c, "the clustermasters to list the damaged ranges");
    BASE_TRY(damage_list(c->cli, &list, &count));
    for (size_t i = 0; i < count; i++) {
        struct cli_bad_range range = range_of(c->cli, &list[i]);

        if (!is_wanted_damage(c, &list[i]))
            continue;
        cli_found_range(&c->findings, &range, c->databases, c->database_count);
        c->findings.damaged++;
    }
    return BASE_STATUS_OK;
}

/* ---- databases ---- */

static void on_finding(void *self, const struct qry_finding *finding)
{
    cli_found_row(&((struct checking *)self)->findings, finding);
}

static void on_progress(const struct qry_run *run)
{
    struct checking *c = run->self;

    cli_progress_update(&c->bar, (double)run->done, 0, c->findings.database);
}

static CH_WAITS struct base_status check_database(struct checking *c, const char *database)
{
    struct qry_check check = { &c->run, database, c->options->repair, on_finding, c };
    struct qry_check_totals totals;

    step_begin(c, base_arena_printf(&c->cli->arena, "the txservers to read %s",
                                    cli_database_text(&c->cli->arena, database)));
    c->findings.database = database;
    qry_run_add(&c->run, database);
    struct base_status status = qry_check_database(&check, &totals);
    cli_found_totals(&c->findings, &totals);
    c->findings.databases += !base_failed(status) && !totals.restoring && !totals.deleted;
    return status;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool is_listed(const struct txn_listing *listing, const char *database)
{
    return listing->count &&
           bsearch(&database, listing->names, listing->count, sizeof(*listing->names), by_text);
}

static CH_WAITS void check_databases(struct checking *c, const struct txn_listing *listing,
                                     bool all_listed)
{
    for (size_t i = 0; i < c->database_count && !ch_cancelled() && !base_failed(c->run.failure);
         i++) {
        const char *database = c->databases[i];

        if (all_listed || is_listed(listing, database))
            note_failure(c, database, check_database(c, database));
        else
            cli_found_unchecked(&c->findings, database, "its shard did not list its databases");
    }
    /* Such a shard may have databases whose rows are only in its log. It may well have a leader,
     * because a list waits until the data table has all commits. */
    for (size_t i = 0; i < listing->skipped_count && !(c->options->database && c->database_count);
         i++)
        cli_found_unchecked(
            &c->findings, NULL,
            base_arena_printf(&c->cli->arena, "the databases of shard %u (%s). See `strata status`",
                              listing->skipped[i].shard, listing->skipped[i].reason));
}

/* ---- the command ---- */

static CH_WAITS void check_all(struct checking *c)
{
    struct txn_listing listing = { 0 };

    note_failure(c, NULL, read_tables(c));
    step_begin(c, "the leader of each shard to list its databases");
    struct base_status status =
        txn_databases_available(c->run.cluster.txn, SHARD_S * CH_S, &c->cli->arena, &listing);
    size_t silent = 0;

    for (size_t i = 0; i < listing.skipped_count; i++)
        if (!listing.skipped[i].corrupt) /* the data table has named the databases of the others */
            listing.skipped[silent++] = listing.skipped[i];
    listing.skipped_count = silent;
    bool all_listed = !base_failed(status) && listing.skipped_count == 0;

    if (listing.count)
        qsort(listing.names, listing.count, sizeof(*listing.names), by_text);
    for (size_t i = 0; i < listing.count; i++)
        if (is_wanted(c, listing.names[i]))
            database_add(c, base_bytes_str(listing.names[i]));
    note_failure(c, NULL, status);
    note_failure(c, NULL, report_ranges(c));
    check_databases(c, &listing, all_listed);
    if (ch_cancelled() || base_failed(c->run.failure))
        cli_found_unchecked(&c->findings, NULL, "the rest, because the check was interrupted");
    else if (c->options->project && !c->findings.left && !c->findings.tables && !c->database_count)
        cli_found_unchecked(&c->findings, NULL,
                            c->options->database ? "there is no such database"
                                                 : "this project has no database and no table");
}

int cli_check(struct cli *cli, const struct cli_check_options *options)
{
    struct checking c = { .cli = cli,
                          .options = options,
                          .tables = "",
                          .findings.options = options,
                          .bar = { cli->env, "checking", "rows" } };

    if (options->project) {
        struct base_buf behind = { 0 };

        c.wanted = base_bytes_str(base_arena_printf(&cli->arena, "%s/%s", options->project,
                                                    options->database ? options->database : ""));
        c.wanted.len += options->database != NULL; /* the NUL */
        BASE_ASSERT(base_prefix_end(c.wanted, &behind));
        c.behind = base_buf_keep(&cli->arena, &behind);
        c.tables = base_arena_printf(&cli->arena, "projects/%s/", options->project);
    }
    c.run = (struct qry_run){ cli_cluster_open(cli),
                              options->repair ? "repair" : NULL,
                              "rows",
                              cli_origin(cli, options->args, NULL, ""),
                              .tell = on_progress,
                              .self = &c };
    struct ch_gate gate;

    ch_gate_init(&gate, cli->env, "check");
    step_begin(&c, "the txservers to record the operation");
    base_status_drop(ch_gate_spawn(&gate, "waiting", waiting_fiber, &c));
    qry_run_begin(&c.run);
    check_all(&c);
    step_begin(&c, "the txservers to record the operation");
    if (options->project && !c.database_count)
        cli_missing_note(cli, options->project, options->database);
    base_status_drop(qry_run_end(&c.run, c.findings.left
                                             ? base_status_make(BASE_DATA_LOSS, "problems remain")
                                             : BASE_STATUS_OK));
    ch_gate_stop(&gate);
    txn_client_free(c.run.cluster.txn);
    return cli_findings_end(&c.findings);
}

static CH_WAITS int check_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_database_name name = cli_database_named(args, &cli->arena);
    struct cli_check_options options = { cli_has(args, "--repair"), cli->json, name.project,
                                         name.id, args };

    if (options.database && strcmp(options.database, "(default)") == 0)
        options.database = "";
    if (options.database)
        options.project = cli_project(options.project);
    if (options.project) {
        struct base_status status = qry_check_scope(
            &(struct qry_scope){ base_bytes_str(options.project),
                                 base_bytes_str(options.database ? options.database : "") });
        int code = base_failed(status) ? cli_usage(args, "%s", base_status_text(&status)) : CLI_OK;

        base_status_free(&status);
        if (code != CLI_OK)
            return code;
    }
    if (options.repair && cli_exit(cli, cli_level_check(cli)) != CLI_OK)
        return CLI_FAILED;
    if (options.repair)
        cli_announce(cli, args);
    return cli_check(cli, &options);
}

static CH_WAITS int accept_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_findings findings = { &(struct cli_check_options){ 0 } };
    struct tab_damage *list;
    size_t count;
    struct base_status status = damage_list(cli, &list, &count);
    bool recovering = false;

    if (!base_failed(status))
        status = cli_path_exists(cli_path(cli, CLI_RECOVERY_STARTED), &recovering);
    if (recovering)
        status =
            base_status_make(BASE_FAILED_PRECONDITION,
                             "a recovery did not finish; complete it with strata recover cluster");
    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < count; i++) {
        struct cli_bad_range range = range_of(cli, &list[i]);

        cli_found_range(&findings, &range, NULL, 0);
    }
    if (count &&
        !cli_agreed(cli_has(args, "--yes"), "these ranges will be forgotten, and the files that "
                                            "the recovery has kept will be deleted"))
        return CLI_FAILED;
    status = tab_damage_accept(cli_observed(cli)->naming, cli->cell.cell, list, count,
                               ch_in(cli->env, CALL_S * CH_S));
    if (!base_failed(status))
        puts("no range is recorded as damaged now, and any files that a recovery has kept are "
             "being deleted");
    return cli_exit(cli, status);
}

const struct cli_command cli_check_commands[] = {
    { "check", NULL, "Read all data, and compare index rows with their entities", "check --repair",
      check_run, CLI_CLUSTER | CLI_RUNNING,
      CLI_FLAGS({ "--repair", CLI_SWITCH, NULL, "Rebuild the index rows that are wrong." },
                { "--project", CLI_TEXT, "ID", "Only this project's databases and tables." },
                { CLI_FLAG_DATABASE("Only this database, such as (default)") }, CLI_FLAG_JSON),
      .details = "It is safe while clients write. The exit code is 1 if a problem remains." },
    { "check accept", NULL, "Accept the damage that a recovery found, and delete the files it kept",
      "check accept", accept_run, CLI_KNOWS_LEVEL | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_YES) },
    { 0 },
};
