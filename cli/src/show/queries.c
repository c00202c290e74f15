/* queries.c: strata queries shows the statistics of each shape of query, and which indexes are
 * missing or unused. */
#include "common/missing.h"
#include "console/queries.h"

#include "chassis/query_stats.h"
#include "show.h"

enum { LIMIT_USUAL = 20, LIMIT_MAX = 10000 };

typedef CONSOLE_PB(ListQueriesReply) queries_reply;

static const char *number(struct cli *cli, double value)
{
    return base_arena_printf(&cli->arena, "%.0f", value);
}

static const char *duration(struct cli *cli, double ns)
{
    return ns < 1e9 ? base_arena_printf(&cli->arena, "%.2f ms", ns / 1e6)
                    : base_arena_printf(&cli->arena, "%.2f s", ns / 1e9);
}

static const char *moment(struct cli *cli, double seconds)
{
    return cli_time_text(cli, (uint64_t)seconds * 1000000);
}

static const char *place(struct cli *cli, ProtobufCBinaryData project, ProtobufCBinaryData database)
{
    return base_arena_printf(&cli->arena, "%s/%s", cli_str(cli, project), cli_str(cli, database));
}

/* ---- shapes ---- */

static void note_add(struct base_buf *notes, const char *label)
{
    base_buf_printf(notes, "%s%s", notes->len ? "; " : "", label);
}

static const char *notes_of(struct cli *cli, const CONSOLE_PB(QueryShape) * shape)
{
    struct base_buf notes = { 0 };

    for (size_t i = 0; i < shape->n_indexes; i++) {
        note_add(&notes, i ? "" : "reads ");
        base_buf_put_bytes(&notes, ch_bytes_of(shape->indexes[i]));
    }
    if (shape->missing_index.len)
        note_add(&notes, "lacks an index");
    if (shape->in_memory_calls > 0) {
        note_add(&notes, "calls answered in memory: ");
        base_buf_put_str(&notes, number(cli, shape->in_memory_calls));
    }
    if (shape->last_error.len) {
        note_add(&notes, "last error ");
        base_buf_put_bytes(&notes, ch_bytes_of(shape->last_error));
    }
    if (shape->trace.len) {
        note_add(&notes, "trace ");
        base_buf_printf(&notes, "%s (%s)", cli_str(cli, shape->trace),
                        duration(cli, shape->trace_ns));
    }
    return base_buf_keep_str(&cli->arena, &notes);
}

/* A shape has a second row for what would make the first one too wide. */
static void shapes_print(struct cli *cli, const queries_reply *reply)
{
    static const char *const heads[] = { "CALLS",    "TIME",   "P99",      "READ",
                                         "RETURNED", "ERRORS", "DATABASE", "QUERY" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 8, heads);
    for (size_t i = 0; i < reply->n_shapes; i++) {
        const CONSOLE_PB(QueryShape) *shape = reply->shapes[i];
        const char *notes = notes_of(cli, shape);

        cli_table_row(
            &table, (const char *[]){ number(cli, shape->calls), duration(cli, shape->total_ns),
                                      duration(cli, shape->p99_ns), number(cli, shape->rows_read),
                                      number(cli, shape->rows_returned), number(cli, shape->errors),
                                      place(cli, shape->project, shape->database),
                                      cli_str(cli, shape->shape) });
        if (*notes)
            cli_table_row(&table,
                          (const char *[]){ "", "", "", "", "", "", "",
                                            base_arena_printf(&cli->arena, "  %s", notes) });
    }
    cli_table_print(&table, stdout);
}

static void absences_print(struct cli *cli, const queries_reply *reply, FILE *out)
{
    for (size_t i = 0; i < reply->n_silent; i++)
        fprintf(out, "%s did not answer, so its calls are missing.\n",
                cli_str(cli, reply->silent[i]));
}

static void coverage_print(struct cli *cli, const queries_reply *reply)
{
    if (reply->since > 0)
        printf("%zu of %s, counted since %s.\n", reply->n_shapes,
               cli_counted(&cli->arena, reply->shape_count, "shapes"), moment(cli, reply->since));
    if (reply->complete_since > reply->since + 60)
        printf("A server counts from its start, and the last one started at %s.\n",
               moment(cli, reply->complete_since));
    if (reply->evicted)
        printf("Not counted above: %s of %s, which took %s.\n",
               cli_counted(&cli->arena, (uint64_t)reply->evicted->calls, "calls"),
               cli_counted(&cli->arena, (uint64_t)reply->evicted->shapes, "evicted shapes"),
               duration(cli, reply->evicted->total_ns));
    absences_print(cli, reply, stdout);
}

/* ---- indexes ---- */

static void suggestions_print(struct cli *cli, const queries_reply *reply)
{
    for (size_t i = 0; i < reply->n_suggestions; i++) {
        const CONSOLE_PB(IndexSuggestion) *one = reply->suggestions[i];

        printf("\nMissing in %s, for %s that took %s:\n%s", place(cli, one->project, one->database),
               cli_counted(&cli->arena, (uint64_t)one->calls, "calls"),
               duration(cli, one->total_ns), cli_str(cli, one->yaml));
    }
    if (reply->n_suggestions)
        puts("\nstrata queries --index-yaml prints such a file for strata index load.");
}

static void unused_print(struct cli *cli, const queries_reply *reply)
{
    static const char *const heads[] = { "DATABASE", "ID", "NOT USED SINCE", "UNUSED INDEX" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 4, heads);
    for (size_t i = 0; i < reply->n_unused; i++) {
        const CONSOLE_PB(UnusedIndex) *index = reply->unused[i];

        cli_table_row(&table, (const char *[]){ place(cli, index->project, index->database),
                                                cli_str(cli, index->id), moment(cli, index->since),
                                                cli_str(cli, index->name) });
    }
    if (reply->n_unused) {
        putchar('\n');
        cli_table_print(&table, stdout);
        puts("Nothing is known of the time before. A rare query may still need such an index.");
    }
    for (size_t i = 0; i < reply->n_unused_caveats; i++)
        puts(cli_str(cli, reply->unused_caveats[i]));
}

/* An index.yaml does not name its database. So a file for several would be loaded into one. */
static int yaml_print(struct cli *cli, const queries_reply *reply)
{
    absences_print(cli, reply, stderr);
    if (reply->n_suggestions > 1) {
        fprintf(stderr, "strata: %zu databases lack indexes. Choose one:\n", reply->n_suggestions);
        for (size_t i = 0; i < reply->n_suggestions; i++)
            fprintf(stderr, "  --project %s --database '%s'\n",
                    cli_str(cli, reply->suggestions[i]->project),
                    cli_str(cli, reply->suggestions[i]->database));
        return CLI_USAGE;
    }
    if (!reply->n_suggestions) {
        puts("indexes: []");
        return CLI_OK;
    }
    const CONSOLE_PB(IndexSuggestion) *one = reply->suggestions[0];
    printf("# Missing in %s\n%s", place(cli, one->project, one->database), cli_str(cli, one->yaml));
    return CLI_OK;
}

static CH_WAITS int queries_show(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(ListQueriesRequest) request = STRATA__CONSOLE__V1__LIST_QUERIES_REQUEST__INIT;
    struct cli_database_name name = cli_database_named(args, &cli->arena);
    queries_reply *reply;

    if (cli_has(args, "--json") && cli_has(args, "--index-yaml")) {
        fprintf(stderr, "strata: give either --json or --index-yaml\n");
        return CLI_USAGE;
    }
    request.project = ch_data_str(name.project ?: "");
    request.database = ch_data_str(name.id ?: "");
    request.sort = ch_data_str(cli_text(args, "--sort", ""));
    request.limit = (uint32_t)cli_number(args, "--limit", LIMIT_USUAL);
    struct base_status status =
        console_list_queries(cli_observed(cli), &request, &cli->arena, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (!reply->n_shapes)
        cli_missing_note(cli, cli_str(cli, request.project), name.id);
    if (cli_has(args, "--json"))
        return cli_json_print(cli, reply);
    if (cli_has(args, "--index-yaml"))
        return yaml_print(cli, reply);
    if (reply->n_shapes)
        shapes_print(cli, reply);
    coverage_print(cli, reply);
    suggestions_print(cli, reply);
    unused_print(cli, reply);
    return CLI_OK;
}

const struct cli_command cli_query_stats_commands[] = {
    { "queries", NULL, "Show statistics of queries, and missing and unused indexes",
      "queries --project shop --sort p99", queries_show, CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS(
          { "--project", CLI_TEXT, "PROJECT", "Show only this project. The default is all." },
          { CLI_FLAG_DATABASE("Show only the Bigtable instance of this ID, or this database, such "
                              "as " CH_DEFAULT_DATABASE) },
          { "--sort", CLI_CHOICE, "time|calls|p99|read|returned|errors",
            "The column to sort by. The default is time." },
          { "--limit", CLI_NUMBER, "N", "List at most N shapes. The default is 20.", 1, LIMIT_MAX },
          { "--index-yaml", CLI_SWITCH, NULL,
            "Print only the missing indexes of one database, for strata index load." },
          CLI_FLAG_JSON),
      .details =
          "Queries that differ only in their values have one shape, and are counted together." },
    { 0 },
};
