/* settings.c: `strata prices` and `strata quota`. Both change names of the cell, in each of the
 * folder's zones. */
#include <inttypes.h>

#include "chassis/quota.h"
#include "common/missing.h"
#include "usage.h"
#include "zones/zones.h"

enum { PRICES_BYTES_MAX = 32 << 10, RATE_MAX = 1000000000 };

struct change {
    struct base_bytes prices;
    const char *project;
    uint64_t limits[CH_QUOTAS]; /* 0: as it is */
    bool deletes[CH_QUOTAS], found;
    int exit_value;
};

static CH_WAITS struct base_status change_make(struct cli *cell, struct change *change)
{
    struct base_arena *arena = &cell->arena;
    if (!change->project)
        return cli_name_set(cell, base_arena_printf(arena, CONSOLE_PRICES_NAME, cell->cell.cell),
                            change->prices);
    for (size_t i = 0; i < CH_QUOTAS; i++) {
        const char *path = base_arena_printf(arena, CH_QUOTAS_NAME "/%s/%s", cell->cell.cell,
                                             change->project, ch_quota_names[i]);
        struct base_bytes old = BASE_BYTES_EMPTY;
        if (change->limits[i])
            BASE_TRY(cli_name_set(
                cell, path,
                base_bytes_str(base_arena_printf(arena, "%" PRIu64, change->limits[i]))));
        if (change->deletes[i])
            BASE_TRY(cli_name_get(cell, path, &old));
        if (old.len > 0)
            BASE_TRY(cli_name_delete(cell, path));
        change->found |= old.len > 0;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS void change_in(struct cli *cell, void *arg)
{
    struct change *change = arg;
    struct base_status status = change_make(cell, change);
    if (base_failed(status))
        change->exit_value =
            cli_fail(cell, base_status_wrap(status, "cluster %s", cell->cell.cell));
}

static CH_WAITS bool change_all(struct cli *cli, struct change *change)
{
    if (cli_has_zones(cli) || cli_cell_need(cli))
        cli_each_cell(cli, change_in, change);
    else
        change->exit_value = CLI_USAGE;
    return change->exit_value == CLI_OK;
}

static CH_WAITS bool one_cell_need(struct cli *cli)
{
    return (!cli_has_zones(cli) || cli_zone_choose(cli, NULL)) && cli_cell_need(cli);
}

/* ---- prices ---- */

static CH_WAITS int prices_load(struct cli *cli, const struct cli_args *args)
{
    const char *file = args->words[0];
    struct base_buf text = { 0 };
    CONSOLE_PB(PriceList) * list;
    struct base_status status = ch_file_read_all(cli->env, file, PRICES_BYTES_MAX, &text);
    struct change change = { base_buf_keep(&cli->arena, &text) };
    if (!base_failed(status))
        status =
            base_status_wrap(console_prices_parse(change.prices, &cli->arena, &list), "%s", file);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (change_all(cli, &change))
        printf("the prices are loaded; strata usage applies them to past days too\n");
    return change.exit_value;
}

static CH_WAITS int prices_show(struct cli *cli, const struct cli_args *args)
{
    struct base_bytes text;
    if (!one_cell_need(cli))
        return CLI_USAGE;
    struct base_status status = console_prices_text(cli_observed(cli), &cli->arena, &text);
    if (base_failed(status))
        return cli_fail(cli, status);
    /* In JSON a carriage return is white space, but the escape that stdout makes of it is not. */
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] != '\r')
            putchar(text.data[i]);
    return CLI_OK;
}

/* ---- quotas ---- */

static bool project_take(struct change *change, const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:");
    if (len > 0 && len <= CH_TENANT_PART_MAX && !name[len])
        change->project = name;
    else
        fprintf(stderr, "strata: \"%s\" is not a project ID\n", name);
    return change->project != NULL;
}

static CH_WAITS int quota_set(struct cli *cli, const struct cli_args *args)
{
    struct change change = { 0 };
    int64_t reads = cli_number(args, "--reads-per-second", 0),
            writes = cli_number(args, "--writes-per-second", 0),
            bytes = cli_number(args, "--stored-bytes", 0);
    if (!project_take(&change, args->words[0]))
        return CLI_USAGE;
    if (!reads && !writes && !bytes)
        return cli_usage(args, "give --reads-per-second, --writes-per-second or --stored-bytes");
    change.limits[CH_READ_RATE] = (uint64_t)reads;
    change.limits[CH_WRITE_RATE] = (uint64_t)writes;
    change.limits[CH_STORAGE] = (uint64_t)bytes;
    if (!change_all(cli, &change))
        return change.exit_value;
    if (one_cell_need(cli))
        cli_missing_note(cli, change.project, NULL);
    printf("the quota of project %s is set\n", change.project);
    return CLI_OK;
}

static CH_WAITS int quota_delete(struct cli *cli, const struct cli_args *args)
{
    struct change change = { 0 };
    const char *quota = args->words[1];
    if (!project_take(&change, args->words[0]))
        return CLI_USAGE;
    for (size_t i = 0; i < CH_QUOTAS; i++)
        change.deletes[i] = !quota || strcmp(quota, ch_quota_names[i]) == 0;
    if (!change_all(cli, &change))
        return change.exit_value;
    if (!change.found && one_cell_need(cli))
        cli_missing_note(cli, change.project, NULL);
    if (!change.found)
        return cli_fail(
            cli, base_status_make(BASE_NOT_FOUND,
                                  "project %s has no such quota; strata quota list shows all",
                                  change.project));
    printf("%s of project %s is deleted\n", quota ? quota : "the quota", change.project);
    return CLI_OK;
}

static CH_WAITS int quota_list(struct cli *cli, const struct cli_args *args)
{
    CONSOLE_PB(GetUsageRequest) request = STRATA__CONSOLE__V1__GET_USAGE_REQUEST__INIT;
    CONSOLE_PB(GetUsageReply) * usage;
    struct cli_table table;
    if (!one_cell_need(cli))
        return CLI_USAGE;
    request.to = ch_data_str("1970-01-01"); /* no rows are wanted */
    struct base_status status = console_get_usage(cli_observed(cli), &request, &cli->arena, &usage);
    if (base_failed(status))
        return cli_fail(cli, status);
    usage->n_prices = usage->currency.len = 0;
    if (cli_has(args, "--json"))
        return cli_json_print(cli, usage);
    cli_table_init(&table, &cli->arena, 4, (const char *[]){ "PROJECT", "QUOTA", "LIMIT", "USED" });
    for (size_t i = 0; i < usage->n_quotas; i++) {
        const CONSOLE_PB(Quota) *quota = usage->quotas[i];
        const char *name = cli_str(cli, quota->name),
                   *unit = strcmp(name, ch_quota_names[CH_STORAGE]) == 0 ? "bytes" : "count";
        cli_table_row(&table, (const char *[]){ cli_str(cli, quota->project), name,
                                                cli_used_text(cli, quota->limit, unit),
                                                cli_used_text(cli, quota->used, unit) });
    }
    cli_table_print(&table, stdout);
    return CLI_OK;
}

#define QUOTA_TRAITS (CLI_ALL_ZONES | CLI_TIMED)

const struct cli_command cli_quota_commands[] = {
    { "prices", NULL, "Print the price list", "prices", prices_show, CLI_ALL_ZONES,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "prices load", "FILE", "Replace the price list", "prices load prices.json", prices_load,
      CLI_ALL_ZONES | CLI_DASH_WORDS },
    { "quota", NULL, "Show or change the quotas of projects", "quota", quota_list, QUOTA_TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "quota list", NULL, "List the quotas and their use", "quota list", quota_list, QUOTA_TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "quota set", "PROJECT", "Limit what a project may use", "quota set shop --stored-bytes 10GiB",
      quota_set, QUOTA_TRAITS,
      CLI_FLAGS({ "--reads-per-second", CLI_NUMBER, "N", "Limit reads.", 1, RATE_MAX },
                { "--writes-per-second", CLI_NUMBER, "N", "Limit writes.", 1, RATE_MAX },
                { "--stored-bytes", CLI_SIZE, "SIZE", "Limit storage.", 1, INT64_MAX }) },
    { "quota delete", "PROJECT [QUOTA]", "Delete one quota of a project, or all",
      "quota delete shop stored_bytes", quota_delete, QUOTA_TRAITS },
    { 0 },
};
