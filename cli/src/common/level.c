/* level.c: see level.h. */
#include "level.h"

#include <stdlib.h>

#include "chassis/levels.h"
#include "chassis/naming.h"
#include "chassis/version.h"
#include "chassis/zones.h"
#include "strata/chassis/v1/process.strata.h"

enum { OTHER_ZONE_MS = 2000 };

/* The version of the leading clustermaster, if that has the level. Otherwise it is empty. */
static CH_WAITS struct base_bytes version_with(struct cli *cli, uint32_t level)
{
    const struct ch_method *method =
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__GET_VERSION];
    CLI_NAMES_PB(GetVersionRequest) request = STRATA__CHASSIS__V1__GET_VERSION_REQUEST__INIT;
    CLI_NAMES_PB(GetVersionReply) * reply;

    if (base_status_drop(cli_master_call(cli, method, &request, CLI_CALL_MS, &reply)) != BASE_OK ||
        reply->level < level)
        return BASE_BYTES_EMPTY;
    return ch_bytes_of(reply->version);
}

static CH_WAITS struct base_status level_judge(struct cli *cli, const char *what, uint32_t level)
{
    return level <= ch_program_level() ? BASE_STATUS_OK
                                       : ch_level_known(what, level, version_with(cli, level));
}

/* 0: the zone does not tell its level. */
static CH_WAITS uint32_t zone_level(struct cli *cli, const struct ch_zone *zone)
{
    struct ch_naming *naming = ch_naming_new(cli->env, zone->masters);
    struct ch_name_entry entry;
    enum base_code code = base_status_drop(
        ch_name_get(naming, base_arena_printf(&cli->arena, CH_LEVEL_NAME, zone->name),
                    ch_in(cli->env, OTHER_ZONE_MS * CH_MS), &cli->arena, &entry));

    ch_naming_free(naming);
    return code == BASE_OK ? (uint32_t)strtoul(base_bytes_cstr(&cli->arena, entry.value), NULL, 10)
                           : 0;
}

/* Zones share their databases, but each raises its level by itself. So this zone may have rows in
 * the formats of a zone that is ahead of it. */
static CH_WAITS struct base_status zones_check(struct cli *cli)
{
    const char *file = cli_zones_file(cli);
    struct ch_zone *zones;
    size_t count = 0;

    if (!*file ||
        base_status_drop(ch_zones_read(cli->env, file, &cli->arena, &zones, &count)) != BASE_OK)
        return BASE_STATUS_OK;
    for (const struct ch_zone *zone = zones; zone < zones + count; zone++)
        if (strcmp(zone->name, cli->cell.cell) != 0 && strcmp(zone->masters, "-") != 0)
            BASE_TRY(level_judge(cli, base_arena_printf(&cli->arena, "zone %s", zone->name),
                                 zone_level(cli, zone)));
    return BASE_STATUS_OK;
}

struct base_status cli_level_check(struct cli *cli)
{
    struct cli_record record;

    BASE_TRY(base_status_wrap(cli_record_read(cli, &record), "read the cluster's feature level"));
    BASE_TRY(level_judge(cli, "the cluster", record.level));
    return zones_check(cli);
}
