/* status.c: the answers of console/health.h in words: strata status, events and hot. */
#include <errno.h>

#include "show.h"
#include "common/disks.h"
#include "console/health.h"
#include "zones/zones.h"

static const char *severity_name(CONSOLE_PB(Severity) severity)
{
    return severity == CONSOLE_SEVERITY(CRITICAL)  ? "critical"
           : severity == CONSOLE_SEVERITY(WARNING) ? "warning"
                                                   : "note";
}

/* ---- status ---- */

/* One for the cell, or one for each zone. */
struct verdicts {
    struct base_arena *arena;
    CONSOLE_PB(Status) * all[CLI_ZONES_MAX];
    size_t count, printed;
    struct cli_disk_fault fault; /* found before the cluster was asked */
};

struct probe {
    struct cli *cli;
    struct ch_done due;
    struct cli_disk_fault fault;
};

/* It begins early if the cluster is slow to answer, so that the two timeouts do not add up. */
static void probe_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct probe *probe = arg;

    if (!probe->fault.machine &&
        ch_done_wait(&probe->due, ch_in(probe->cli->env, CH_S)) != CH_CANCELLED)
        probe->fault = cli_disks_probe(probe->cli);
}

static CH_WAITS void verdict_add(struct cli *cell, void *arg)
{
    struct verdicts *verdicts = arg;
    CONSOLE_PB(GetStatusRequest) request = STRATA__CONSOLE__V1__GET_STATUS_REQUEST__INIT;

    if (verdicts->count == CLI_ZONES_MAX)
        return;
    CONSOLE_PB(Status) **verdict = &verdicts->all[verdicts->count++];
    struct probe probe = { cell, .fault = verdicts->fault };
    struct ch_gate gate;

    ch_gate_init(&gate, cell->env, "disk probe");
    base_status_drop(ch_gate_spawn(&gate, "disk probe", probe_fiber, &probe));
    if (cell->cell_there && (cli_is_fleet(cell) || cli_init_alive(cell, NULL)))
        base_status_drop(
            console_get_status(cli_observed(cell), &request, verdicts->arena, verdict));
    else
        *verdict = console_status_of_stopped(cell->cell_there ? cell->cell.cell : cell->dir,
                                             verdicts->arena);
    /* An emulator's agent does not probe, and a silent agent cannot report what it finds. */
    bool agents_probe = !cell->cell.emulator && !console_status_names_silence(*verdict);

    if (((*verdict)->healthy && agents_probe) || console_status_names_fault(*verdict)) {
        ch_gate_stop(&gate);
        return;
    }
    ch_done_set(&probe.due);
    ch_gate_join_always(&gate);
    if (probe.fault.machine && probe.fault.error != ENOSPC && probe.fault.error != EDQUOT)
        console_status_blame_disk(*verdict, probe.fault.machine, probe.fault.text, verdicts->arena);
}

static void message_print(const CONSOLE_PB(Finding) * message)
{
    printf("%s: %.*s: %.*s\n", severity_name(message->severity), BASE_FMT(message->text),
           BASE_FMT(message->cause));
    for (size_t i = 0; i < message->n_consequences; i++)
        printf("    - %.*s\n", BASE_FMT(message->consequences[i]));
    if (message->advice.len)
        printf("    what would help: %.*s\n", BASE_FMT(message->advice));
    printf("    see `%.*s`, or the console's page %.*s\n", BASE_FMT(message->command),
           BASE_FMT(message->page));
    if (message->severity == CONSOLE_SEVERITY(CRITICAL) &&
        (base_bytes_eq_str(ch_bytes_of(message->name), "no_clustermaster") ||
         base_bytes_eq_str(ch_bytes_of(message->name), "no_leader")))
        printf("    if most of its members are lost for good, see `strata recover`\n");
}

static const char *view_state(struct cli *cli, const CONSOLE_PB(View) * view)
{
    const char *fill =
        view->filling
            ? base_arena_printf(&cli->arena, "filling, %s done",
                                cli_counted(&cli->arena, (uint64_t)view->filled_rows, "rows"))
            : "";

    if (!view->problem.len)
        return view->filling ? fill : "ready";
    return base_arena_printf(&cli->arena, "%s%sretrying: %.*s", fill, view->filling ? "; " : "",
                             BASE_FMT(view->problem));
}

static void failures_print(const CONSOLE_PB(View) * view)
{
    enum { SHOWN = 3 };

    if (view->n_failures)
        printf("first failures of %.*s:\n", BASE_FMT(view->name));
    for (size_t i = 0; i < view->n_failures && i < SHOWN; i++)
        printf("    - %s %.*s: %.*s\n", view->failures[i]->group ? "group" : "row",
               BASE_FMT(view->failures[i]->key), BASE_FMT(view->failures[i]->error));
}

static void views_print(struct cli *cli, const CONSOLE_PB(Status) * verdict)
{
    static const char *const heads[] = { "MATERIALIZED VIEW", "LAG", "FAILED ROWS", "STATE" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 4, heads);
    for (size_t i = 0; i < verdict->n_views; i++) {
        const CONSOLE_PB(View) *view = verdict->views[i];
        const char *cells[] = { cli_str(cli, view->name), "-", "-", view_state(cli, view) };

        if (view->_lag_seconds_case) {
            cells[1] = base_arena_printf(&cli->arena, "%.1f s", view->lag_seconds);
            cells[2] = base_arena_printf(&cli->arena, "%.0f", view->failed_rows);
        }
        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
    for (size_t i = 0; i < verdict->n_views; i++)
        failures_print(verdict->views[i]);
    printf("\n");
}

/* A witness has none. */
static CH_WAITS bool has_blockstore(struct cli *cell)
{
    CLI_PB(JobSpec) *spec = NULL;

    return base_status_drop(cli_job_get(cell, "blockmaster", &spec)) != BASE_NOT_FOUND;
}

static CH_WAITS void verdict_print(struct cli *cell, void *arg)
{
    struct verdicts *verdicts = arg;

    if (verdicts->printed == verdicts->count)
        return;
    const CONSOLE_PB(Status) *verdict = verdicts->all[verdicts->printed++];
    const CONSOLE_PB(Durability) *durability = verdict->durability;
    const char *limit = cli_str(cell, verdict->limited_by->name);

    printf("%s%.*s\n", verdicts->count > 1 ? "\n" : "", BASE_FMT(verdict->summary));
    for (size_t i = 0; i < verdict->n_messages; i++)
        message_print(verdict->messages[i]);
    fflush(stdout); /* what follows asks the cluster again */
    if (strcmp(limit, "stopped") == 0 || strcmp(limit, "no_clustermaster") == 0)
        return;
    printf("limited by: %.*s\n", BASE_FMT(verdict->limited_by->text));
    if (verdict->n_forecasts)
        printf("next to be full: %s\n", console_forecast_text(verdict->forecasts[0], &cell->arena));
    if (durability)
        printf("may fail now: %u of the disks without loss of data, %u of the machines without a "
               "halt\nblocks: %.*s\n",
               durability->disks_may_fail, durability->machines_may_fail,
               BASE_FMT(durability->text));
    else if (has_blockstore(cell))
        puts("may fail now: not known, because the blockmaster did not answer");
    for (size_t i = 0; i < verdict->n_next_failures; i++)
        printf("next failure: %.*s\n", BASE_FMT(verdict->next_failures[i]->text));
    printf("\n");
    if (verdict->n_views)
        views_print(cell, verdict);
    fflush(stdout);
    cli_cell_print(cell);
}

static CH_WAITS int status_show(struct cli *cli, const struct cli_args *args)
{
    bool json = cli_has(args, "--json"), zones = cli_has_zones(cli);
    struct verdicts verdicts = { &cli->arena };

    if (!zones && !cli_cell_need_here(cli))
        return CLI_USAGE;
    if (!zones)
        cli_expired_say(cli);
    if (!zones && cli_is_admin(cli)) { /* the check writes the roster, so it would hang too */
        verdicts.fault = cli_disks_probe(cli);
        if ((!verdicts.fault.machine || verdicts.fault.error) && !cli_admin_check(cli))
            return CLI_USAGE;
    }
    cli_each_cell(cli, verdict_add, &verdicts);
    if (verdicts.count == 0)
        return cli_fail(cli, base_status_make(BASE_DATA_LOSS,
                                              "the zones cannot be read; strata zones says why"));
    const CONSOLE_PB(Status) *whole =
        zones ? console_status_of_zones(verdicts.all, verdicts.count, &cli->arena)
              : verdicts.all[0];
    if (json)
        return cli_json_print(cli, whole) == CLI_OK && whole->healthy ? CLI_OK : CLI_FAILED;
    if (zones)
        printf("%.*s\n", BASE_FMT(whole->summary));
    cli_each_cell(cli, verdict_print, &verdicts);
    fflush(stdout);
    if (!whole->healthy)
        cli_forgotten_say(cli);
    return whole->healthy ? CLI_OK : CLI_FAILED;
}

/* ---- events and hot keys ---- */

static CH_WAITS int events_show(struct cli *cli, const struct cli_args *args)
{
    static const char *const heads[] = { "TIME", "SEVERITY", "PROCESS", "EVENT" };
    CONSOLE_PB(ListEventsRequest) request = STRATA__CONSOLE__V1__LIST_EVENTS_REQUEST__INIT;
    CONSOLE_PB(ListEventsReply) * reply;
    bool json = cli_has(args, "--json");
    struct cli_table table;

    request.limit = (uint32_t)cli_number(args, "--limit", 0);
    struct base_status status =
        console_list_events(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (json)
        return cli_json_print(cli, reply);
    for (size_t i = 0; i < reply->n_silent; i++)
        fprintf(stderr, "strata: the list is incomplete: %.*s does not answer\n",
                BASE_FMT(reply->silent[i]));
    cli_table_init(&table, &cli->arena, 4, heads);
    for (size_t i = reply->n_events; i-- > 0;) { /* the newest stands next to the prompt */
        const CONSOLE_PB(Event) *event = reply->events[i];
        const char *cells[] = { cli_time_text(cli, (uint64_t)event->time * 1000000),
                                severity_name(event->severity), cli_str(cli, event->process),
                                cli_str(cli, event->text) };

        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
    return CLI_OK;
}

static void contended_print(struct cli *cli, const CONSOLE_PB(GetHeatReply) * reply)
{
    static const char *const heads[] = { "CONTENDED KEY", "OF", "WAITS", "WAITED", "ABORTS" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 5, heads);
    for (size_t i = 0; i < reply->n_contended; i++) {
        const CONSOLE_PB(ContendedKey) *key = reply->contended[i];
        const char *cells[] = { cli_str(cli, key->key), cli_str(cli, key->space),
                                base_arena_printf(&cli->arena, "%.0f", key->waits),
                                base_arena_printf(&cli->arena, "%.3f s", key->waited_seconds),
                                base_arena_printf(&cli->arena, "%.0f", key->aborts) };

        cli_table_row(&table, cells);
    }
    if (reply->n_hottest)
        putchar('\n');
    cli_table_print(&table, stdout);
    puts("\nShorten these transactions, narrow their queries, or split the entities.\n"
         "See also \"Choose a concurrency mode\" in docs/guide/datastore.md.");
}

static CH_WAITS int hot_show(struct cli *cli, const struct cli_args *args)
{
    static const char *const heads[] = { "KEY", "OF", "READS/S", "WRITES/S", "SHARE" };
    CONSOLE_PB(GetHeatRequest) request = STRATA__CONSOLE__V1__GET_HEAT_REQUEST__INIT;
    CONSOLE_PB(GetHeatReply) * reply;
    bool json = cli_has(args, "--json");
    struct cli_table table;

    const char *period = args->count > 0 ? args->words[0] : "15s";
    int64_t seconds = 0;

    if (!cli_value_parse(&(struct cli_flag){ "hot", CLI_DURATION, .min = 1, .max = 3600 }, period,
                         &seconds))
        return CLI_USAGE;
    request.seconds = (uint32_t)seconds;
    struct base_status status = console_get_heat(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (json)
        return cli_json_print(cli, reply);
    cli_table_init(&table, &cli->arena, 5, heads);
    for (size_t i = 0; i < reply->n_hottest; i++) {
        const CONSOLE_PB(HotKey) *key = reply->hottest[i];
        const char *cells[] = { cli_str(cli, key->key), cli_str(cli, key->space),
                                base_arena_printf(&cli->arena, "%.1f", key->reads),
                                base_arena_printf(&cli->arena, "%.1f", key->writes),
                                base_arena_printf(&cli->arena, "%.0f %%", 100 * key->share) };

        cli_table_row(&table, cells);
    }
    if (reply->n_hottest)
        cli_table_print(&table, stdout);
    if (reply->n_contended)
        contended_print(cli, reply);
    if (!reply->n_hottest && !reply->n_contended)
        printf("no key stands out in the last %s\n", period);
    return CLI_OK;
}

const struct cli_command cli_status_commands[] = {
    { "status", NULL, "Say whether the cluster is healthy, what limits it, and why", "status",
      status_show, CLI_ALL_ZONES | CLI_TIMED, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "The exit code is 1 if the cluster is not healthy." },
    { "events", NULL, "Show recent events", "events --limit 20", events_show,
      CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS({ "--limit", CLI_NUMBER, "N", "Show at most N events.", 1, 1000 }, CLI_FLAG_JSON) },
    { "hot", "[DURATION]", "Show the busiest keys, and where transactions conflict", "hot 10m",
      hot_show, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "DURATION is at most 1h. The default is 15s. Waits and aborts are totals of that "
                 "period." },
    { 0 },
};
