/* bundle.c: strata support-bundle writes one archive with what a bug report needs. */
#include "bundle.h"

#include "archive.h"
#include "base/calendar.h"
#include "redact.h"
#include "zones/zones.h"

enum { REASON_BYTES_MAX = 500 };

#define PRIVACY                                                                                  \
    "The bundle has no private keys, tokens, passwords or stored values. But logs, events and "  \
    "the status can name row keys and entity keys, and they have addresses, paths and names of " \
    "projects, tables and properties. Read the files before you send them."

static const char readme[] =
    "This is a support bundle of a Strata cluster. With several zones, each has a directory.\n\n"
    "missing.txt   what could not be collected, and why\n"
    "host.txt      the versions of the command that made the bundle, and of its host\n"
    "cell.json     the cluster's configuration on that host\n"
    "*.json        the output of strata status, events, ps, slow and other subcommands\n"
    "metrics/      some metrics of the last hour\n"
    "processes/    each process's settings, health, fibers and present metrics\n"
    "machines/     the end of each log, by machine\n"
    "journal.log   the end of the log of that host's service\n\n" PRIVACY "\n\n"
    "The row keys of an index or a materialized view consist of values. So a log can have such a\n"
    "value if a server has failed on that row.\n";

/* ---- for the collectors ---- */

void cli_bundle_add(struct cli_bundle *bundle, const char *name, struct base_bytes text)
{
    struct base_buf redacted = { 0 };

    if (text.len > CLI_BUNDLE_FILE_BYTES) {
        cli_bundle_miss(bundle, name,
                        base_status_make(BASE_RESOURCE_EXHAUSTED, "it is larger than %d MiB",
                                         CLI_BUNDLE_FILE_BYTES >> 20));
        return;
    }
    cli_redact_text(text, &redacted);
    cli_archive_add(
        bundle->archive,
        base_arena_printf(&bundle->cli->arena, "%s/%s%s", bundle->top, bundle->zone, name),
        base_buf_bytes(&redacted));
    bundle->bytes += redacted.len;
    base_buf_free(&redacted);
}

void cli_bundle_miss(struct cli_bundle *bundle, const char *name, struct base_status why)
{
    struct base_buf reason = { 0 };

    if (!base_failed(why))
        return;
    /* A URL that was cut short could not be redacted any more. */
    cli_redact_text(base_bytes_str(base_status_text(&why)), &reason);
    reason.len = reason.len < REASON_BYTES_MAX ? reason.len : REASON_BYTES_MAX;
    for (size_t i = 0; i < reason.len; i++)
        reason.data[i] = reason.data[i] == '\n' ? ' ' : reason.data[i];
    base_buf_printf(&bundle->missing, "%s%s: %.*s\n", bundle->zone, name,
                    BASE_FMT(base_buf_bytes(&reason)));
    bundle->missed++;
    base_buf_free(&reason);
    base_status_free(&why);
}

static bool is_own(const char *job)
{
    static const char *const jobs[] = { "backupscheduler", "blockmaster",  "blockserver",
                                        "compactor",       "console",      "queryserver",
                                        "tabletmaster",    "tabletserver", "txserver" };

    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++)
        if (strcmp(job, jobs[i]) == 0)
            return true;
    return false;
}

struct base_status cli_bundle_admits(const struct cli_bundle *bundle, const char *job)
{
    if (job && !is_own(job))
        return base_status_make(BASE_PERMISSION_DENIED,
                                "the job is not part of Strata, so its output may have secrets");
    if (bundle->bytes >= CLI_BUNDLE_BYTES)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "the bundle has reached its %d MiB",
                                CLI_BUNDLE_BYTES >> 20);
    return BASE_STATUS_OK;
}

struct base_status cli_bundle_timeout(const struct cli_bundle *bundle, int seconds,
                                      ch_time *timeout)
{
    ch_time left = bundle->deadline - ch_now(bundle->cli->env);

    *timeout = left < seconds * CH_S ? left : seconds * CH_S;
    if (left < CH_S || ch_cancelled())
        return base_status_make(BASE_DEADLINE_EXCEEDED, "the bundle's %d s were over",
                                CLI_BUNDLE_S);
    return BASE_STATUS_OK;
}

struct base_bytes cli_bundle_whole_lines(struct base_bytes tail)
{
    const uint8_t *newline = tail.len ? memchr(tail.data, '\n', tail.len) : NULL;

    return newline ? base_bytes(newline + 1, tail.len - (size_t)(newline + 1 - tail.data))
                   : BASE_BYTES_EMPTY;
}

/* ---- the order of the work ---- */

/* Without a leader only the clustermasters' addresses are known. Their pages may say why. */
static struct console_census masters_census(struct cli *cli)
{
    struct console_census census = {
        .processes = BASE_NEW_ARRAY(&cli->arena, struct console_process, cli->cell.master_count),
        .count = cli->cell.master_count
    };

    for (size_t i = 0; i < census.count; i++)
        census.processes[i] =
            (struct console_process){ .name = base_arena_printf(&cli->arena, "master:%s",
                                                                cli->cell.masters[i]),
                                      .job = "clustermaster",
                                      .machine = cli->cell.masters[i],
                                      .address = cli_master_address(cli, cli->cell.masters[i]) };
    return census;
}

static CH_WAITS struct base_status cluster_collect(struct cli_bundle *bundle)
{
    struct cli *cli = bundle->cli;
    struct console_census census;
    ch_time timeout;

    BASE_TRY(cli_bundle_timeout(bundle, CLI_BUNDLE_CALL_S, &timeout));
    if (!cli->cell_there)
        BASE_TRY(cli_cell_load(cli));
    if (!cli_is_fleet(cli) && !cli_init_alive(cli, NULL))
        return base_status_make(BASE_UNAVAILABLE, "the cluster is not running");
    if (cli_is_admin(cli) && !cli_admin_check(cli))
        return base_status_make(BASE_UNAUTHENTICATED, "this administrator is locked out");
    struct base_status status = console_census_take(cli_observed(cli), &cli->arena, &census);

    if (base_failed(status)) {
        census = masters_census(cli);
        cli_bundle_processes(bundle, &census);
        return base_status_wrap(status, "no clustermaster answers as the leader");
    }
    cli_bundle_processes(bundle, &census);
    cli_bundle_subcommands(bundle, CLI_BUNDLE_CLUSTER);
    return BASE_STATUS_OK;
}

/* It has a fiber of its own, so that a silent cluster's timeouts do not add up. */
static void health_collect(void *bundle)
{
    CH_FIBER_ENTRY();
    cli_bundle_subcommands(bundle, CLI_BUNDLE_HEALTH);
}

static CH_WAITS void zone_collect(struct cli *zone, void *arg)
{
    struct cli_bundle *bundle = arg;
    struct cli *all = bundle->cli;
    struct ch_gather gather;

    bundle->cli = zone;
    if (zone != all)
        bundle->zone = base_arena_printf(&all->arena, "%s/", strrchr(zone->dir, '/') + 1);
    ch_gather_init(&gather, "support bundle");
    ch_gather_add(&gather, health_collect, bundle);
    cli_bundle_files(bundle);
    cli_bundle_miss(bundle, "versions, settings, events, metrics and the logs of other hosts",
                    cluster_collect(bundle));
    ch_gather_wait(&gather);
    base_buf_free(&bundle->settings);
    bundle->cli = all;
    bundle->zone = "";
}

static CH_WAITS void bundle_collect(struct cli_bundle *bundle)
{
    cli_bundle_add(bundle, "README.txt", base_bytes_str(readme));
    cli_bundle_host(bundle);
    cli_each_cell(bundle->cli, zone_collect, bundle);
    if (cli_has_zones(bundle->cli)) {
        cli_bundle_subcommands(bundle, CLI_BUNDLE_ZONES);
        cli_bundle_files(bundle);
    }
    cli_bundle_add(bundle, "missing.txt", base_buf_bytes(&bundle->missing));
    base_buf_free(&bundle->missing);
}

static CH_WAITS int bundle_write(struct cli *cli, const struct cli_args *args)
{
    time_t now = ch_wall_us(cli->env) / 1000000;
    struct cli_bundle bundle = { .cli = cli,
                                 .top = base_time_text(&cli->arena, "strata-support-%Y%m%dT%H%M%SZ",
                                                       now),
                                 .zone = "",
                                 .deadline = ch_in(cli->env, CLI_BUNDLE_S * CH_S) };
    const char *path =
        args->count ? args->words[0] : base_arena_printf(&cli->arena, "%s.tar.gz", bundle.top);

    if (!*path)
        return cli_usage(args, "the name of the file is empty");
    /* If cell.json is damaged, the logs beside it are still worth sending. */
    if (!cli_has_zones(cli) && base_status_drop(cli_cell_load(cli)) != BASE_DATA_LOSS &&
        !cli_cell_need_here(cli))
        return CLI_USAGE;
    struct base_status status = cli_archive_begin(path, now, &bundle.archive);

    if (base_failed(status))
        return cli_fail(cli, status);
    bundle_collect(&bundle);
    if (ch_cancelled()) {
        cli_archive_abandon(bundle.archive);
        return cli_fail(cli,
                        base_status_make(BASE_CANCELLED, "interrupted; %s is not written", path));
    }
    status = cli_archive_end(bundle.archive);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("wrote %s\n", path);
    if (bundle.missed)
        printf("%s could not be collected; missing.txt in the archive says why.\n",
               cli_counted(&cli->arena, bundle.missed, "parts"));
    puts(PRIVACY);
    return CLI_OK;
}

const struct cli_command cli_support_commands[] = {
    { "support-bundle", "[FILE]", "Write an archive with the state and logs, for a bug report",
      "support-bundle report.tar.gz", bundle_write, CLI_ALL_ZONES,
      .details =
          "The archive has the status, versions, settings, events, metrics and recent logs. FILE "
          "must not exist. The default is strata-support-TIME.tar.gz. If the cluster is down or "
          "hangs, the command collects what it can and lists the rest in missing.txt; the exit "
          "code is still 0.\n" PRIVACY },
    { 0 },
};
