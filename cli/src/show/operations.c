/* operations.c: strata operations lists, watches and cancels long work on databases. */
#include "console/operations.h"

#include <inttypes.h>
#include <sys/param.h>

#include "console/health.h"
#include "show.h"

enum { LIMIT_DEFAULT = 30, WATCH_MS = 1000, US_A_SECOND = 1000000 };

static const char *state_text(const qry_record *record)
{
    static const char *const words[] = { "unknown",   "running",     "succeeded", "failed",
                                         "cancelled", "interrupted", "cancelling" };

    return words[(size_t)record->state < sizeof(words) / sizeof(words[0]) ? record->state : 0];
}

static const char *second_text(struct cli *cli, int64_t us)
{
    return cli_time_text(cli, (uint64_t)(us - us % US_A_SECOND));
}

static const char *progress_text(struct base_arena *arena, const qry_record *record)
{
    const char *done =
        cli_counted(arena, record->done, base_bytes_cstr(arena, ch_bytes_of(record->unit)));
    double part = (double)(record->total ? record->done : record->bytes),
           whole = (double)(record->total ? record->total : record->total_bytes);

    return whole > 0 && record->state != QRY_RECORD(SUCCEEDED)
               ? base_arena_printf(arena, "%s, %d%%", done, (int)MIN(99, 100 * part / whole))
               : done;
}

static const char *waiting_text(struct base_arena *arena, const qry_record *record)
{
    return base_arena_printf(arena, "waiting for %s",
                             cli_one_line(arena, ch_bytes_of(record->waits_for)));
}

static void field_print(struct cli *cli, const char *name, const char *value)
{
    if (*value)
        printf("%-9s %s\n", name, cli_one_line(&cli->arena, base_bytes_str(value)));
}

static void resume_print(struct cli *cli, const qry_record *record)
{
    if (!record->resume.len)
        return;
    printf("\nTo finish %s, run this on its host:\n  %s\n", cli_str(cli, record->id),
           cli_one_line(&cli->arena, ch_bytes_of(record->resume)));
    if (record->marks.len)
        puts("Until then its unfinished databases refuse clients' writes, and backups leave them "
             "out.\nTo keep the incomplete data instead, run strata backup abandon with --database "
             "or --table.");
}

static int record_print(struct cli *cli, const struct cli_args *args, const qry_record *record)
{
    const char *kind = cli_str(cli, record->kind);

    if (cli_has(args, "--json"))
        return cli_json_print(cli, record);
    field_print(cli, "id", cli_str(cli, record->id));
    field_print(cli, "state", state_text(record));
    for (size_t i = 0; i < record->n_databases; i++)
        field_print(cli, "database", cli_str(cli, record->databases[i]));
    field_print(cli, "details", cli_str(cli, record->details));
    field_print(cli, "run by", cli_str(cli, record->runner));
    field_print(cli, "begun", second_text(cli, record->begun_us));
    field_print(cli, "updated", second_text(cli, record->updated_us));
    field_print(cli, "progress", progress_text(&cli->arena, record));
    field_print(cli, "waits for", cli_str(cli, record->waits_for));
    field_print(cli, "failure", cli_str(cli, record->failure));
    resume_print(cli, record);
    if (record->state == QRY_RECORD(CANCELLING) || record->state == QRY_RECORD(CANCELLED))
        if (!record->marks.len && (strcmp(kind, "restore") == 0 || strcmp(kind, "clone") == 0))
            puts("\nThe database stays as it was, unless it had switched to the complete copy.");
    return CLI_OK;
}

/* Running index builds have no records. The status has merged what the queryservers say of them. */
static CH_WAITS void builds_print(struct cli *cli)
{
    CONSOLE_PB(GetStatusRequest) request = STRATA__CONSOLE__V1__GET_STATUS_REQUEST__INIT;
    CONSOLE_PB(Status) * status;

    if (base_status_drop(console_get_status(cli_observed(cli), &request, &cli->arena, &status)))
        return;
    for (size_t i = 0; i < status->n_messages; i++) {
        const CONSOLE_PB(Finding) *finding = status->messages[i];

        if (strstr(cli_str(cli, finding->name), "index_"))
            printf("\n%.*s: %s%s\n", BASE_FMT(finding->text),
                   cli_one_line(&cli->arena, ch_bytes_of(finding->cause)),
                   finding->n_consequences ? ". strata status has more builds" : "");
    }
}

static CH_WAITS int list_run(struct cli *cli, const struct cli_args *args)
{
    static const char *const heads[] = { "ID", "STATE", "BEGUN", "PROGRESS", "DATABASE" };
    CONSOLE_PB(ListOperationsRequest) request = STRATA__CONSOLE__V1__LIST_OPERATIONS_REQUEST__INIT;
    CONSOLE_PB(OperationList) * list;
    struct cli_table table;

    request.limit = (uint32_t)cli_number(args, "--limit", LIMIT_DEFAULT);
    struct base_status status =
        console_list_operations(cli_observed(cli), &request, &cli->arena, &list);

    if (base_failed(status))
        return cli_fail(cli, status);
    if (list->incomplete.len)
        fprintf(stderr, "strata: %.*s\n", BASE_FMT(list->incomplete));
    if (cli_has(args, "--json"))
        return cli_json_print(cli, list);
    cli_table_init(&table, &cli->arena, sizeof(heads) / sizeof(heads[0]), heads);
    for (size_t i = 0; i < list->n_operations; i++) {
        const qry_record *record = list->operations[i];
        const char *where = record->n_databases ? cli_str(cli, record->databases[0]) : "";

        if (record->n_databases > 1)
            where = base_arena_printf(&cli->arena, "%zu databases", record->n_databases);
        cli_table_row(&table, (const char *[]){ cli_str(cli, record->id), state_text(record),
                                                second_text(cli, record->begun_us),
                                                progress_text(&cli->arena, record), where });
    }
    cli_table_print(&table, stdout);
    if (list->more)
        puts("There are more. --limit shows them.");
    for (size_t i = 0; i < list->n_operations; i++) {
        const qry_record *record = list->operations[i];

        if (record->waits_for.len)
            printf("\n%s is %s.\n", cli_str(cli, record->id), waiting_text(&cli->arena, record));
        resume_print(cli, record);
    }
    builds_print(cli);
    return CLI_OK;
}

static CH_WAITS int show_run(struct cli *cli, const struct cli_args *args)
{
    qry_record *record;
    struct base_status status =
        console_operation_get(cli_observed(cli), args->words[0], &cli->arena, &record);

    return base_failed(status) ? cli_fail(cli, status) : record_print(cli, args, record);
}

/* The work outlasts a failover, and so does this. */
static CH_WAITS struct base_status end_await(struct cli *cli, const char *id,
                                             struct base_arena *arena, qry_record **record)
{
    struct cli_progress bar = { cli->env, id };

    do {
        base_arena_reset(arena);
        struct base_status status = console_operation_get(cli_observed(cli), id, arena, record);

        if (ch_cancelled()) {
            base_status_free(&status);
            break;
        }
        if (bar.unit &&
            (status.code == BASE_UNAVAILABLE || status.code == BASE_DEADLINE_EXCEEDED)) {
            cli_fail(cli, base_status_wrap(status, "still waiting"));
            continue;
        }
        BASE_TRY(status);
        if (!qry_record_runs(*record))
            return BASE_STATUS_OK;
        double done = (double)(*record)->done, total = (double)(*record)->total;

        if (total == 0 && (*record)->bytes) /* an estimate */
            total = done * (double)(*record)->total_bytes / (double)(*record)->bytes;
        bar.unit = bar.unit ? bar.unit : cli_str(cli, (*record)->unit);
        if (base_bytes_eq_str(ch_bytes_of((*record)->kind), "restore") ||
            base_bytes_eq_str(ch_bytes_of((*record)->kind), "clone"))
            bar.share_done = cli_fill_share((*record)->done, (*record)->total, (*record)->bytes,
                                            (*record)->total_bytes);
        cli_progress_update(&bar, done, total,
                            (*record)->waits_for.len ? waiting_text(arena, *record) : NULL);
    } while (cli_poll(cli, WATCH_MS, CH_NEVER));
    return base_status_make(
        BASE_CANCELLED,
        "stopped watching. The operation goes on; strata operations cancel %s stops it", id);
}

static CH_WAITS int watch_run(struct cli *cli, const struct cli_args *args)
{
    struct base_arena arena = { 0 };
    qry_record *record;
    int code = cli_exit(cli, end_await(cli, args->words[0], &arena, &record));

    if (code == CLI_OK &&
        (record_print(cli, args, record) != CLI_OK || record->state != QRY_RECORD(SUCCEEDED)))
        code = CLI_FAILED;
    base_arena_free(&arena);
    return code;
}

static CH_WAITS int cancel_run(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(OperationName) name = STRATA__CONSOLE__V1__OPERATION_NAME__INIT;
    qry_record *record;

    name.id = ch_data_str(args->words[0]);
    struct base_status status =
        console_cancel_operation(cli_observed(cli), &name, &cli->arena, &record);

    return base_failed(status) ? cli_fail(cli, status) : record_print(cli, args, record);
}

#define LIVE (CLI_CLUSTER | CLI_RUNNING | CLI_TIMED)

static const struct cli_flag list_flags[] = {
    { "--limit", CLI_NUMBER, "N", "Show at most N. The default is 30.", 1, CONSOLE_OPERATIONS_MAX },
    CLI_FLAG_JSON,
    { 0 },
};

const struct cli_command cli_operation_commands[] = {
    { "operations", NULL, "List, watch and cancel backups, restores and other long work",
      "operations", list_run, LIVE, list_flags },
    { "operations list", NULL, "List the operations of the last 7 days, unfinished ones first",
      "operations list --limit 100", list_run, LIVE, list_flags },
    { "operations show", "ID", "Show an operation, and the command that resumes it",
      "operations show restore-6b34b2f0c41d9a07", show_run, LIVE, CLI_FLAGS(CLI_FLAG_JSON) },
    { "operations watch", "ID", "Show an operation's progress until it ends",
      "operations watch restore-6b34b2f0c41d9a07", watch_run, LIVE, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "The exit code is 0 only if the operation succeeds. Ctrl-C does not cancel the "
                 "operation." },
    { "operations cancel", "ID", "Stop an operation, without undoing its work",
      "operations cancel restore-6b34b2f0c41d9a07", cancel_run, LIVE | CLI_ANNOUNCED,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { 0 },
};
