/* traces.c: strata slow lists the slowest requests, and strata trace shows one. */
#include "console/traces.h"

#include "common/missing.h"
#include "show.h"

enum { BAR_WIDTH = 24, USUAL_S = 3600 };

static const char *ms(struct cli *cli, double ns)
{
    return base_arena_printf(&cli->arena, "%.2f ms", ns / 1e6);
}

static const char *title(struct cli *cli, const CONSOLE_PB(Span) * span)
{
    return base_arena_printf(&cli->arena, "%*s%s%s%s", 2 * (int)span->depth, "",
                             cli_str(cli, span->name), span->error.len ? ": " : "",
                             cli_str(cli, span->error));
}

static void list_print(struct cli *cli, const CONSOLE_PB(ListTracesReply) * reply)
{
    static const char *const heads[] = { "TRACE",   "AT",     "TOOK", "REQUEST",
                                         "PROJECT", "MOSTLY", "QUERY" };
    struct cli_table table;
    bool queries = false;

    for (size_t i = 0; i < reply->n_spans; i++)
        queries |= reply->spans[i]->shape.len > 0;
    cli_table_init(&table, &cli->arena, queries ? 7 : 6, heads);
    for (size_t i = 0; i < reply->n_spans; i++) {
        const CONSOLE_PB(Span) *span = reply->spans[i];

        cli_table_row(
            &table,
            (const char *[]){
                cli_str(cli, span->trace), cli_time_text(cli, (uint64_t)span->time * 1000000),
                ms(cli, span->duration_ns), title(cli, span), cli_str(cli, span->project),
                span->mostly ? cli_str(cli, span->mostly->what) : "", cli_str(cli, span->shape) });
    }
    if (reply->n_spans)
        cli_table_print(&table, stdout);
    puts(reply->n_spans
             ? "strata trace ID shows one"
             : "no such request is kept; this command is no client, so its own are not listed");
}

static CH_WAITS int slow_show(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(ListTracesRequest) request = STRATA__CONSOLE__V1__LIST_TRACES_REQUEST__INIT;
    CONSOLE_PB(ListTracesReply) * reply;
    bool json = cli_has(args, "--json");

    request.seconds = (uint32_t)cli_number(args, "--last", USUAL_S);
    request.failed = cli_has(args, "--failed");
    request.project = ch_data_str(cli_text(args, "--project", ""));
    request.method = ch_data_str(cli_text(args, "--method", ""));
    request.job = ch_data_str(cli_text(args, "--job", ""));
    request.limit = (uint32_t)cli_number(args, "--limit", 0);
    struct base_status status =
        console_list_traces(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (reply->incomplete.len && !json)
        fprintf(stderr, "strata: the list is incomplete: %.*s\n", BASE_FMT(reply->incomplete));
    if (!reply->n_spans)
        cli_missing_note(cli, cli_str(cli, request.project), NULL);
    if (json)
        return cli_json_print(cli, reply);
    list_print(cli, reply);
    return CLI_OK;
}

static const char *bar(struct cli *cli, const CONSOLE_PB(Span) * span, double whole_ns)
{
    char *text = base_arena_calloc(&cli->arena, BAR_WIDTH + 1, 1);
    double step = whole_ns / BAR_WIDTH;

    for (int i = 0; i < BAR_WIDTH; i++) {
        bool inside =
            (i + 1) * step > span->offset_ns && i * step < span->offset_ns + span->duration_ns;

        text[i] = !inside ? ' ' : span->path_ns > 0 ? '#' : '-';
    }
    return text;
}

static void trace_print(struct cli *cli, const CONSOLE_PB(Trace) * trace)
{
    static const char *const heads[] = { "SPAN", "PROCESS",     "TOOK", "# THE LONGEST PATH",
                                         "CPU",  "BYTES IN/OUT" };
    const CONSOLE_PB(Span) *root = trace->spans[0];
    struct cli_table table;
    double whole_ns = 1;

    printf("%s at %s%s%s took %s, and %s of CPU\n", title(cli, root),
           cli_time_text(cli, (uint64_t)root->time * 1000000), root->project.len ? " for " : "",
           cli_str(cli, root->project), ms(cli, root->duration_ns), ms(cli, trace->cpu_ns));
    if (root->shape.len)
        printf("The query: %s\n", cli_one_line(&cli->arena, ch_bytes_of(root->shape)));
    putchar('\n');
    for (size_t i = 0; i < trace->n_spans; i++)
        if (trace->spans[i]->offset_ns + trace->spans[i]->duration_ns > whole_ns)
            whole_ns = trace->spans[i]->offset_ns + trace->spans[i]->duration_ns;
    cli_table_init(&table, &cli->arena, 6, heads);
    for (size_t i = 0; i < trace->n_spans; i++) {
        const CONSOLE_PB(Span) *span = trace->spans[i];
        const char *bytes =
            base_arena_printf(&cli->arena, "%.0f/%.0f", span->bytes_in, span->bytes_out);

        cli_table_row(&table,
                      (const char *[]){ title(cli, span), cli_str(cli, span->process),
                                        ms(cli, span->duration_ns), bar(cli, span, whole_ns),
                                        span->cpu_ns > 0 ? ms(cli, span->cpu_ns) : "",
                                        span->bytes_in > 0 ? bytes : "" });
    }
    cli_table_print(&table, stdout);
    printf("\nThe time went to:\n");
    for (size_t i = 0; i < trace->n_path && trace->path[i]->ns >= root->duration_ns / 100; i++)
        printf("  %3.0f %%  %10s  %s\n", 100 * trace->path[i]->ns / root->duration_ns,
               ms(cli, trace->path[i]->ns), cli_str(cli, trace->path[i]->what));
    for (size_t i = 0; i < trace->n_silent; i++)
        printf("%s did not answer, and may keep more of it\n", cli_str(cli, trace->silent[i]));
}

static CH_WAITS int trace_show(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(GetTraceRequest) request = STRATA__CONSOLE__V1__GET_TRACE_REQUEST__INIT;
    CONSOLE_PB(Trace) * trace;
    bool json = cli_has(args, "--json");

    request.id = ch_data_str(args->words[0]);
    struct base_status status = console_get_trace(cli_observed(cli), &request, &cli->arena, &trace);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (json)
        return cli_json_print(cli, trace);
    trace_print(cli, trace);
    return CLI_OK;
}

const struct cli_command cli_trace_commands[] = {
    { "slow", NULL, "List the slowest requests, each with what took longest",
      "slow --last 10m --failed", slow_show, CLI_CLUSTER | CLI_RUNNING,
      CLI_FLAGS(CLI_FLAG_LAST("1h"), { "--failed", CLI_SWITCH, NULL, "List only failed requests." },
                { "--project", CLI_TEXT, "PROJECT", "List only this project's requests." },
                { "--method", CLI_TEXT, "METHOD", "List only calls of this method." },
                { "--job", CLI_TEXT, "JOB", "List only this job's requests." },
                { "--limit", CLI_NUMBER, "N", "List at most N requests.", 1, 200 },
                CLI_FLAG_JSON) },
    { "trace", "ID", "Show the trace of a request through all processes", "trace 4bf92f3577b34da6",
      trace_show, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON) },
    { 0 },
};
