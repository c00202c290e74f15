/* metrics.c: strata metrics shows a metric of the whole cluster, and strata map which job calls
 * which. strata prometheus says where older samples come from. */
#include "console/figures.h"

#include <math.h>
#include <string.h>

#include "clustermgr/sums.h"
#include "show.h"

enum { USUAL_S = 60 };

static const char *number(struct cli *cli, double value)
{
    return isnan(value)
               ? "-"
               : base_arena_printf(&cli->arena, fabs(value) < 100 ? "%.3g" : "%.0f", value);
}

/* The parts of "a,b". NULL has none. */
static ProtobufCBinaryData *list_split(struct cli *cli, const char *list, size_t *count)
{
    char *rest = list ? base_arena_strdup(&cli->arena, list) : NULL;
    ProtobufCBinaryData *parts =
        BASE_NEW_ARRAY(&cli->arena, ProtobufCBinaryData, list ? strlen(list) + 1 : 0);

    for (*count = 0; rest;)
        parts[(*count)++] = ch_data_str(strsep(&rest, ","));
    return parts;
}

static bool where_parse(struct cli *cli, const char *list, CONSOLE_PB(GetFiguresRequest) * request)
{
    ProtobufCBinaryData *pairs = list_split(cli, list, &request->n_where);

    request->where =
        BASE_NEW_ARRAY(&cli->arena, CONSOLE_PB(GetFiguresRequest__WhereEntry) *, request->n_where);
    for (size_t i = 0; i < request->n_where; i++) {
        char *value = (char *)pairs[i].data;

        request->where[i] = CONSOLE_NEW(&cli->arena, GetFiguresRequest__WhereEntry,
                                        get_figures_request__where_entry);
        request->where[i]->key = ch_data_str(strsep(&value, "="));
        if (!value)
            return false;
        request->where[i]->value = ch_data_str(value);
    }
    return true;
}

static void series_rows(struct cli *cli, const CONSOLE_PB(Series) * series, const double *times,
                        struct cli_table *table)
{
    const char *labels = series->n_labels ? "" : "all";

    for (size_t i = 0; i < series->n_labels; i++)
        labels = base_arena_printf(&cli->arena, "%s%s%s", labels, i ? " " : "",
                                   cli_str(cli, series->labels[i]->value));
    for (size_t at = 0; at < series->n_values; at++) {
        const char *cells[6] = { labels, cli_time_text(cli, (uint64_t)times[at] * 1000000),
                                 number(cli, series->values[at]) };
        if (series->n_p50) {
            cells[3] = number(cli, series->p50[at]);
            cells[4] = number(cli, series->p99[at]);
            cells[5] = number(cli, series->p999[at]);
        }
        cli_table_row(table, cells);
    }
}

static void figures_print(struct cli *cli, const char *metric,
                          const CONSOLE_PB(GetFiguresReply) * reply)
{
    bool histogram = reply->n_series && reply->series[0]->n_p50;
    const char *value = histogram || strstr(metric, "_total") ? "A SECOND" : "VALUE";
    const char *heads[] = { "OF", "UNTIL", value, "MEDIAN", "99%", "99.9%" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, histogram ? 6 : 3, heads);
    for (size_t i = 0; i < reply->n_series; i++)
        series_rows(cli, reply->series[i], reply->times, &table);
    if (reply->n_series)
        cli_table_print(&table, stdout);
    else
        printf("%s has no samples in that period; docs/reference/metrics.md lists the metrics\n",
               metric);
    for (size_t i = 0; i < reply->n_silent; i++)
        printf("the part of machine %s is missing\n", cli_str(cli, reply->silent[i]));
    if (reply->gap.len)
        puts(cli_str(cli, reply->gap));
}

static CH_WAITS int figures_show(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(GetFiguresRequest) request = STRATA__CONSOLE__V1__GET_FIGURES_REQUEST__INIT;
    CONSOLE_PB(GetFiguresReply) * reply;
    bool json = cli_has(args, "--json");

    request.seconds = (uint32_t)cli_number(args, "--last", USUAL_S);
    request.by = list_split(cli, cli_text(args, "--by", NULL), &request.n_by);
    if (!where_parse(cli, cli_text(args, "--where", NULL), &request))
        return cli_usage(args, "--where takes LABEL=VALUE");
    request.metric = ch_data_str(args->words[0]);
    request.points = (uint32_t)cli_number(args, "--points", 1);
    struct base_status status =
        console_get_figures(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (json)
        return cli_json_print(cli, reply);
    figures_print(cli, args->words[0], reply);
    return CLI_OK;
}

static CH_WAITS int map_show(struct cli *cli, const struct cli_args *args)
{
    static const char *const heads[] = { "FROM",        "TO",        "CALLS/S", "ERRORS/S",
                                         "UNREACHED/S", "MEDIAN MS", "99% MS" };
    CONSOLE_PB(GetMapRequest) request = STRATA__CONSOLE__V1__GET_MAP_REQUEST__INIT;
    CONSOLE_PB(GetMapReply) * reply;
    bool json = cli_has(args, "--json");
    struct cli_table table;

    request.seconds = (uint32_t)cli_number(args, "--last", USUAL_S);
    struct base_status status = console_get_map(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (json)
        return cli_json_print(cli, reply);
    cli_table_init(&table, &cli->arena, sizeof(heads) / sizeof(heads[0]), heads);
    for (size_t i = 0; i < reply->n_edges; i++) {
        const CONSOLE_PB(Edge) *edge = reply->edges[i];
        const char *cells[] = { cli_str(cli, edge->from),
                                cli_str(cli, edge->to),
                                number(cli, edge->rate),
                                number(cli, edge->errors),
                                number(cli, edge->failed_connections),
                                number(cli, edge->p50_ns ? edge->p50_ns / 1e6 : NAN),
                                number(cli, edge->p99_ns ? edge->p99_ns / 1e6 : NAN) };

        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
    for (size_t i = 0; i < reply->n_silent; i++)
        printf("the part of machine %s is missing\n", cli_str(cli, reply->silent[i]));
    if (reply->gap.len)
        puts(cli_str(cli, reply->gap));
    return CLI_OK;
}

static const char *prometheus_name(struct cli *cli)
{
    return base_arena_printf(&cli->arena, CONSOLE_PROMETHEUS_NAME, cli->cell.cell);
}

static CH_WAITS int prometheus_show(struct cli *cli, const struct cli_args *args)
{
    struct base_bytes url = BASE_BYTES_EMPTY;
    struct base_status status = cli_name_get(cli, prometheus_name(cli), &url);

    if (base_failed(status))
        return cli_fail(cli, status);
    if (cli->json) {
        cli_json_show(json_pack("{si so}", "historySeconds", CLU_HISTORY_S, "url",
                                cli_json_text(url.len ? base_bytes_cstr(&cli->arena, url) : NULL)));
        return CLI_OK;
    }
    printf("the cluster keeps the metrics of the last %d hours; ", CLU_HISTORY_S / 3600);
    if (url.len)
        printf("older ones come from %.*s\n", BASE_FMT(url));
    else
        printf("for older ones: strata prometheus set URL\n");
    return CLI_OK;
}

static CH_WAITS int prometheus_set(struct cli *cli, const struct cli_args *args)
{
    char *url = args->words[0];

    if (*url && url[strlen(url) - 1] == '/')
        url[strlen(url) - 1] = '\0';
    struct base_status status = console_prometheus_check(cli_observed(cli), url, &cli->arena);

    if (!base_failed(status))
        status = cli_name_set(cli, prometheus_name(cli), base_bytes_str(url));
    return base_failed(status) ? cli_fail(cli, status) : prometheus_show(cli, args);
}

static CH_WAITS int prometheus_unset(struct cli *cli, const struct cli_args *args)
{
    struct base_status status =
        base_status_unless(cli_name_delete(cli, prometheus_name(cli)), BASE_NOT_FOUND);

    return base_failed(status) ? cli_fail(cli, status) : prometheus_show(cli, args);
}

const struct cli_command cli_metric_commands[] = {
    { "map", NULL, "Show which job calls which, how often and how fast", "map --last 10m", map_show,
      CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_LAST("1m"), CLI_FLAG_JSON) },
    { "metrics", "METRIC", "Show a metric of the whole cluster: its value or rate, and percentiles",
      "metrics strata_front_latency_ns --by method", figures_show,
      CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS(
          { "--by", CLI_TEXT, "LABEL,...", "Show a series for each value of these labels." },
          { "--where", CLI_TEXT, "LABEL=VALUE,...", "Count only the series with these labels." },
          CLI_FLAG_LAST("1m"),
          { "--points", CLI_NUMBER, "N", "Divide the period into N points.", 1, CLU_SUM_STEPS_MAX },
          CLI_FLAG_JSON) },
    { "prometheus", NULL, "Show or set the Prometheus server that has older metrics", "prometheus",
      prometheus_show, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "prometheus set", "URL", "Read older metrics from this Prometheus server",
      "prometheus set http://10.0.0.9:9090", prometheus_set, CLI_CLUSTER },
    { "prometheus unset", NULL, "Stop reading from Prometheus", "prometheus unset",
      prometheus_unset, CLI_CLUSTER },
    { 0 },
};
