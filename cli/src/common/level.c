/* level.c: see level.h. */
#include "level.h"

#include "chassis/floor.h"
#include "chassis/levels.h"
#include "chassis/naming.h"
#include "chassis/version.h"
#include "chassis/zones.h"
#include "clustermgr/older.h"
#include "strata/chassis/v1/process.strata.h"

enum { OTHER_ZONE_MS = 2000, FLOOR_MS = 1000 };

struct base_status cli_older_machines_check(struct cli *cli, uint32_t level)
{
    if (*cli->cell.self && !cli->as_machine) /* Its administrator may be locked out. */
        cli_act_as_machine(cli, true);
    return clu_older_machines_check(cli->env, &cli->cell.roster, cli->cell.master_port, level);
}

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
    if (code == BASE_NOT_FOUND)
        return 1;
    return code == BASE_OK ? ch_level_parse(entry.value) : 0;
}

/* Zones share their databases, but each raises its level by itself. So this zone may have rows in
 * the formats of a zone that is ahead of it, and write logs that a zone behind it must read. */
static CH_WAITS struct base_status zones_check(struct cli *cli, bool may_be_newer)
{
    const char *file = cli_zones_file(cli);
    struct ch_zone *zones;
    size_t count = 0;

    if (!*file ||
        base_status_drop(ch_zones_read(cli->env, file, &cli->arena, &zones, &count)) != BASE_OK)
        return BASE_STATUS_OK;
    for (const struct ch_zone *zone = zones; zone < zones + count; zone++) {
        if (strcmp(zone->name, cli->cell.cell) == 0 || strcmp(zone->masters, "-") == 0)
            continue;
        const char *what = base_arena_printf(&cli->arena, "zone %s", zone->name);
        uint32_t level = zone_level(cli, zone);

        if (level > 0)
            BASE_TRY(base_status_wrap(ch_floor_check(level), "%s", what));
        if (!may_be_newer)
            BASE_TRY(level_judge(cli, what, level));
    }
    return BASE_STATUS_OK;
}

struct base_status cli_level_check(struct cli *cli)
{
    struct cli_record record;

    BASE_TRY(base_status_wrap(cli_record_read(cli, &record), "read the cluster's feature level"));
    BASE_TRY(ch_floor_check(record.level));
    BASE_TRY(level_judge(cli, "the cluster", record.level));
    return zones_check(cli, false);
}

struct base_status cli_zones_floor_check(struct cli *cli)
{
    return zones_check(cli, true);
}

struct base_status cli_floor_check(struct cli *cli)
{
    CLI_NAMES_PB(ListRequest) request = STRATA__CHASSIS__V1__LIST_REQUEST__INIT;
    CLI_NAMES_PB(ListReply) * reply;
    const char *machine = cli_is_fleet(cli) ? cli->cell.self : cli->cell.machines[0].name;

    /* Only an agent that has heard it notes a level above the floor. An offline upgrade writes the
     * floor, and the older release may have been started again since. */
    if (*machine && ch_level_note_read(cli->env, cli_agent_dir(cli, machine)) > CH_LEVEL_FLOOR)
        return BASE_STATUS_OK;
    request.prefix = ch_data_str(base_arena_printf(&cli->arena, CH_LEVEL_NAME, cli->cell.cell));
    enum base_code code = base_status_drop(
        cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__LIST, &request, FLOOR_MS, &reply));

    if (code == BASE_UNIMPLEMENTED) /* The service had another name before there were levels. */
        return ch_floor_check(1);
    if (code != BASE_OK)
        return BASE_STATUS_OK;
    return ch_floor_check(
        ch_level_parse(reply->n_nodes ? ch_bytes_of(reply->nodes[0]->value) : BASE_BYTES_EMPTY));
}
