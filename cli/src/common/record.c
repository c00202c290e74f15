/* record.c: /CELL/settings/version holds "SETTLED" or "SETTLED NEXT" (see cli.h). */
#include <stdlib.h>

#include "chassis/version.h"
#include "cli.h"

enum { NAMES_MS = 15000 }; /* time for the clustermasters to elect another leader */

struct base_status cli_name_read(struct cli *cli, const char *path, char **value,
                                 uint64_t *revision)
{
    CLI_NAMES_PB(ListRequest) request = STRATA__CHASSIS__V1__LIST_REQUEST__INIT;
    CLI_NAMES_PB(ListReply) * reply;

    request.prefix = ch_data_str(path);
    BASE_TRY(cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__LIST, &request, NAMES_MS, &reply));
    *value = base_bytes_cstr(&cli->arena, reply->n_nodes ? ch_bytes_of(reply->nodes[0]->value)
                                                         : BASE_BYTES_EMPTY);
    *revision = reply->n_nodes ? reply->nodes[0]->version : 0;
    return BASE_STATUS_OK;
}

struct base_status cli_name_write(struct cli *cli, const char *path, const char *value,
                                  uint64_t *revision)
{
    CLI_NAMES_PB(SetRequest) request = STRATA__CHASSIS__V1__SET_REQUEST__INIT;
    CLI_NAMES_PB(SetReply) * reply;

    request.path = ch_data_str(path);
    request.value = ch_data_str(value);
    request.expected_version = (int64_t)*revision;
    BASE_TRY(cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__SET, &request, NAMES_MS, &reply));
    *revision = reply->version;
    return BASE_STATUS_OK;
}

struct base_status cli_record_read(struct cli *cli, struct cli_record *record)
{
    char *value;

    BASE_TRY(cli_name_read(cli, base_arena_printf(&cli->arena, CH_LEVEL_NAME, cli->cell.cell),
                           &value, &record->revision));
    record->level = ch_level_parse(base_bytes_str(value));
    BASE_TRY(cli_name_read(cli, base_arena_printf(&cli->arena, CH_VERSION_NAME, cli->cell.cell),
                           &value, &record->revision));
    record->settled = strsep(&value, " ");
    record->next = value ? value : "";
    return BASE_STATUS_OK;
}

struct base_status cli_record_check(struct cli *cli, const struct cli_record *record)
{
    struct cli_record now;

    BASE_TRY(cli_record_read(cli, &now));
    if (now.revision != record->revision)
        return base_status_make(BASE_ABORTED, "another strata upgrade has taken over");
    return BASE_STATUS_OK;
}

struct base_status cli_record_write(struct cli *cli, struct cli_record *record)
{
    const char *value = base_arena_printf(&cli->arena, "%s%s%s", record->settled,
                                          *record->next ? " " : "", record->next);

    BASE_TRY(cli_record_check(cli, record));
    return cli_name_write(cli, base_arena_printf(&cli->arena, CH_VERSION_NAME, cli->cell.cell),
                          value, &record->revision);
}

struct base_status cli_level_write(struct cli *cli, uint32_t level)
{
    const char *path = base_arena_printf(&cli->arena, CH_LEVEL_NAME, cli->cell.cell);
    uint64_t revision;
    char *value;

    BASE_TRY(cli_name_read(cli, path, &value, &revision));
    if ((uint32_t)atoi(value) >= level)
        return BASE_STATUS_OK;
    return cli_name_write(cli, path, base_arena_printf(&cli->arena, "%u", level), &revision);
}
