/* announce.c: puts a command and its arguments into the audit log. The servers see only its calls,
 * which are those of the data path. */
#include "cli.h"
#include "queryapi/operations.h"
#include "strata/chassis/v1/audit.strata.h"

enum { ANNOUNCE_MS = 3000 };

void cli_announce(struct cli *cli, const struct cli_args *args)
{
    cli_announce_within(cli, args, ANNOUNCE_MS);
}

void cli_announce_within(struct cli *cli, const struct cli_args *args, int64_t timeout_ms)
{
    CLI_NAMES_PB(AnnounceRequest) request = STRATA__CHASSIS__V1__ANNOUNCE_REQUEST__INIT;
    const char *line = "";
    void *reply;

    for (size_t i = 0; i < args->given_count; i++)
        line = base_arena_printf(&cli->arena, "%s %s%s%s", line, args->given[i].flag->name,
                                 *args->given[i].text ? " " : "", args->given[i].text);
    for (size_t i = 0; i < args->count; i++)
        line = base_arena_printf(&cli->arena, "%s %s", line, args->words[i]);
    line = qry_without_passwords(&cli->arena, line);
    request.name = ch_data_str(base_arena_printf(&cli->arena, "strata %s", args->command->name));
    /* A file's name need not be UTF-8. */
    request.arguments =
        ch_data_str(base_bytes_show(&cli->arena, base_bytes_str(line + (*line == ' ')), SIZE_MAX));
    /* The log fails open. */
    base_status_drop(cli_master_call(
        cli, &strata__chassis__v1__audit__service.methods[STRATA__CHASSIS__V1__AUDIT__ANNOUNCE],
        &request, timeout_ms, &reply));
}
