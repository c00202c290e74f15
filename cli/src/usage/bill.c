/* bill.c: `strata usage` prints what each project has used, as a table, CSV or JSON. */
#include <ctype.h>

#include "common/missing.h"
#include "usage.h"

enum { NAMES = 3 }; /* columns before the amounts */

const char *cli_used_text(struct cli *cli, double amount, const char *unit)
{
    if (strcmp(unit, "seconds") == 0)
        return base_arena_printf(&cli->arena, "%.2f s", amount);
    if (strcmp(unit, "count") == 0 || amount == 0)
        return base_arena_printf(&cli->arena, "%.0f", amount);
    return base_arena_printf(&cli->arena, "%s%s", cli_bytes_text(&cli->arena, amount),
                             strcmp(unit, "byte_months") == 0 ? "-months" : "");
}

static const char *head_of(struct cli *cli, const CONSOLE_PB(Price) * price)
{
    char *head = base_bytes_cstr(&cli->arena, ch_bytes_of(price->measure));
    for (char *c = head; *c; c++)
        *c = *c == '_' ? ' ' : (char)toupper(*c);
    return strncmp(head, "BYTES ", 6) == 0 ? head + 6 : head;
}

static void table_print(struct cli *cli, const CONSOLE_PB(GetUsageReply) * usage, bool by_month)
{
    size_t last = NAMES + usage->n_prices;
    const char *cells[16] = { by_month ? "MONTH" : "DAY", "PROJECT", "DATABASE" };
    struct cli_table table;
    double total = 0;
    BASE_ASSERT(last < sizeof(cells) / sizeof(cells[0]));
    for (size_t k = 0; k < usage->n_prices; k++)
        cells[NAMES + k] = head_of(cli, usage->prices[k]);
    cells[last] = cli_str(cli, usage->currency);
    cli_table_init(&table, &cli->arena, last + 1, cells);
    for (size_t i = 0; i < usage->n_rows; i++) {
        const CONSOLE_PB(UsageRow) *row = usage->rows[i];
        cells[0] = cli_str(cli, row->period);
        cells[1] = row->project.len ? cli_str(cli, row->project) : "(system)";
        cells[2] = row->project.len ? cli_str(cli, row->database) : "-";
        for (size_t k = 0; k < usage->n_prices; k++)
            cells[NAMES + k] =
                cli_used_text(cli, row->amounts[k]->value, cli_str(cli, usage->prices[k]->unit));
        cells[last] = row->project.len ? base_arena_printf(&cli->arena, "%.4f", row->cost) : "-";
        total += row->cost;
        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
    printf("%.4f %s in all; strata prices shows the price list\n", total,
           cli_str(cli, usage->currency));
}

static void text_print(struct cli *cli, ProtobufCBinaryData text)
{
    struct base_buf cell = { 0 };
    cli_csv_put_text(&cell, ch_bytes_of(text), false);
    printf(",%s", base_buf_keep_str(&cli->arena, &cell));
}

static void csv_print(struct cli *cli, const CONSOLE_PB(GetUsageReply) * usage)
{
    printf("period,project,database");
    for (size_t k = 0; k < usage->n_prices; k++)
        printf(",%s", cli_str(cli, usage->prices[k]->measure));
    printf(",cost,currency\n");
    for (size_t i = 0; i < usage->n_rows; i++) {
        const CONSOLE_PB(UsageRow) *row = usage->rows[i];
        printf("%s", cli_str(cli, row->period));
        text_print(cli, row->project);
        text_print(cli, row->database);
        for (size_t k = 0; k < row->n_amounts; k++)
            printf(",%.15g", row->amounts[k]->value);
        printf(",%.9f", row->cost);
        text_print(cli, usage->currency);
        putchar('\n');
    }
}

static CH_WAITS int usage_run(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(GetUsageRequest) request = STRATA__CONSOLE__V1__GET_USAGE_REQUEST__INIT;
    CONSOLE_PB(GetUsageReply) * usage;
    bool csv = cli_has(args, "--csv"), json = cli_has(args, "--json");
    request.from = ch_data_str(cli_text(args, "--from", ""));
    request.to = ch_data_str(cli_text(args, "--to", ""));
    request.project = ch_data_str(cli_text(args, "--project", ""));
    request.by_month = strcmp(cli_text(args, "--by", "day"), "month") == 0;
    if (csv && json)
        return cli_usage(args, "--csv and --json exclude each other");
    struct base_status status = console_get_usage(cli_observed(cli), &request, &cli->arena, &usage);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (usage->incomplete.len)
        fprintf(stderr, "strata: some of the newest usage is missing: %s\n",
                cli_str(cli, usage->incomplete));
    if (!usage->n_rows)
        cli_missing_note(cli, cli_str(cli, request.project), NULL);
    if (json)
        return cli_json_print(cli, usage);
    if (csv)
        csv_print(cli, usage);
    else
        table_print(cli, usage, request.by_month);
    return CLI_OK;
}

const struct cli_command cli_bill_commands[] = {
    { "usage", NULL, "Show what each project has used this month, and its cost",
      "usage --from 2026-01 --by month --csv", usage_run, CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS({ "--from", CLI_TEXT, "DATE", "The first day or month." },
                { "--to", CLI_TEXT, "DATE", "The last day or month." },
                { "--by", CLI_CHOICE, "day|month", "The period of a row. The default is day." },
                { "--project", CLI_TEXT, "ID", "Only this project." },
                { "--csv", CLI_SWITCH, NULL, "Print CSV." }, CLI_FLAG_JSON) },
    { 0 },
};
