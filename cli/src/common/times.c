/* times.c: moments and periods, as people type and read them. See cli.h. */
#include <inttypes.h>

#include "backup/backup.h"
#include "base/units.h"
#include "chassis/timestamp.h"
#include "cli.h"

struct base_status cli_time_parse(struct cli *cli, const char *text, uint64_t *us)
{
    int64_t at = 0, seconds;
    int32_t nanos;
    ch_time age;

    if (base_duration_parse(text, &age))
        at = ch_wall_us(cli->env) - age / CH_US;
    else if (ch_timestamp_from_text(base_bytes_str(text), &seconds, &nanos))
        at = seconds * 1000000 + nanos / 1000;
    if (at <= 0)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "\"%s\" is not a time, such as 2026-12-24T18:30:00Z, nor an age, such as 90m", text);
    *us = (uint64_t)at;
    return BASE_STATUS_OK;
}

const char *cli_time_text(struct cli *cli, uint64_t us)
{
    return bak_time_text(&cli->arena, us);
}

const char *cli_period_text(struct cli *cli, int64_t seconds)
{
    static const int units[] = { 86400, 3600, 60, 1 };
    size_t i = 0;

    while (seconds % units[i])
        i++;
    return base_arena_printf(&cli->arena, "%" PRId64 "%c", seconds / units[i], "dhms"[i]);
}
