/* trust.c: zones that are fleets. Each has its own authority and its own administrators.
 *
 * `strata zones connect` needs a context for each of them. It gives every zone the authority and
 * the roster of every other one. From then on their clustermasters keep these up to date.
 *
 * Each zone has a setting that names the first zone. A cell that names itself founds shards, unless
 * its names say that they exist. So exactly one zone of a system names itself. */
#include <libgen.h>
#include <string.h>

#include "chassis/naming.h"
#include "chassis/rotation.h"
#include "chassis/zones.h"
#include "clustermgr/credentials.h"
#include "shards.h"
#include "txlayer/plan.h"

struct zone {
    const char *dir, *name;
    const char *first; /* of its system; for a new zone, that of --zone-of */
    struct base_bytes authority;
    struct ch_roster roster;
    struct cli_record record;
    struct base_bytes shards; /* the value of TXN_FIRST_SHARDS_NAME */
};

static CH_WAITS struct base_status zones_read(struct cli *cli, struct ch_zone **zones,
                                              size_t *count)
{
    return ch_zones_read(cli->env,
                         base_arena_printf(&cli->arena, "%s/zones", cli_credentials_dir(cli)),
                         &cli->arena, zones, count);
}

static CH_WAITS struct base_status first_set(struct cli *cli, const char *zone)
{
    return cli_name_set(cli,
                        base_arena_printf(&cli->arena, "/%s/settings/first-zone", cli->cell.cell),
                        base_bytes_str(zone));
}

static const char *authority_path(struct cli *cli, const char *zone)
{
    return base_arena_printf(&cli->arena, "/%s/trust/%s/authority", cli->cell.cell, zone);
}

/* ---- connect ---- */

static CH_WAITS struct base_status zone_ask(struct cli *cli, const char *context, struct zone *zone)
{
    struct ch_zone *zones;
    size_t count;

    zone->dir = cli_context_dir(cli, context);
    if (!zone->dir)
        return base_status_make(BASE_NOT_FOUND,
                                "there is no such context; strata context lists them");
    BASE_TRY(cli_cell_enter(cli, zone->dir));
    BASE_TRY(cli_cell_refresh(cli));
    BASE_TRY(zones_read(cli, &zones, &count));
    BASE_TRY(clu_credentials_read(cli->env, cli_credentials_dir(cli), "cell.pem", &cli->arena,
                                  &zone->authority));
    zone->authority = ch_authorities_of(zone->authority, cli->cell.cell, &cli->arena);
    zone->name = cli->cell.cell;
    zone->first = count > 0 ? zones[0].name : zone->name;
    zone->roster = cli->cell.roster;
    BASE_TRY(cli_record_read(cli, &zone->record));
    return cli_name_get(cli, base_arena_printf(&cli->arena, TXN_FIRST_SHARDS_NAME, zone->name),
                        &zone->shards);
}

/* Makes the present cell trust another zone. */
static CH_WAITS struct base_status trust(struct cli *cli, const struct zone *other)
{
    struct base_arena *arena = &cli->arena;
    const char *folder = base_arena_printf(arena, "/%s/trust/%s", cli->cell.cell, other->name);

    for (size_t i = 0; i < other->roster.count; i++) {
        const struct ch_holder *holder = &other->roster.holders[i];

        if (strcmp(holder->identity.cell, other->name) == 0)
            BASE_TRY(cli_name_set(cli,
                                  base_arena_printf(arena, "%s/%s/%s", folder,
                                                    ch_identity_kind_name(holder->identity.kind),
                                                    holder->identity.name),
                                  base_bytes_str(ch_holder_text(holder, arena))));
    }
    return cli_name_set(cli, authority_path(cli, other->name), other->authority);
}

/* Each zone must trust each other one. */
static struct base_status system_check(const struct zone *zones, int count, const struct zone *zone)
{
    for (size_t i = 0; i <= zone->roster.count; i++) {
        const char *known =
            i < zone->roster.count ? zone->roster.holders[i].identity.cell : zone->first;
        int named = 0;

        for (int k = 0; k < count; k++)
            named += strcmp(zones[k].name, known) == 0;
        if (named != 1)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "name each zone of the system once, %s too", known);
    }
    return BASE_STATUS_OK;
}

/* All zones must have the same log: that of the only one that names itself as the first. */
static struct base_status first_find(const struct zone *zones, int count, const struct zone **first)
{
    *first = NULL;
    for (const struct zone *zone = zones; zone < zones + count; zone++) {
        if (strcmp(zone->first, zone->name) != 0)
            continue;
        if (*first)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%s and %s each have a system of their own. A new zone begins "
                                    "with strata cluster init --zone-of and a zone of the system",
                                    (*first)->name, zone->name);
        *first = zone;
    }
    return *first ? BASE_STATUS_OK
                  : base_status_make(BASE_FAILED_PRECONDITION,
                                     "each of these zones waits for another one. If a zone was "
                                     "lost, run strata zone remove in all others first");
}

/* A zone that rotates its CA keeps one that the others know. */
static bool shares_a_ca(struct base_bytes known, struct base_bytes authorities)
{
    for (struct base_bytes one; ch_pem_next(&known, &one);)
        if (memmem(authorities.data, authorities.len, one.data, one.len))
            return true;
    return false;
}

/* A new cell with the name of a lost zone has neither its rows nor its log. */
static CH_WAITS struct base_status same_check(struct cli *cli, const struct zone *other)
{
    struct base_bytes known;

    BASE_TRY(cli_name_get(cli, authority_path(cli, other->name), &known));
    if (known.len == 0 || shares_a_ca(known, other->authority))
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s knows another zone of the name %s; run strata zone remove %s in "
                            "all other zones first",
                            cli->cell.cell, other->name, other->name);
}

/* A zone that version 1.4.0 has created neither has a number of shards nor asks for one. Its
 * txservers would take the usual number, and look for each database in the wrong shard. */
static struct base_status fit_check(struct cli *cli, const struct zone *zone,
                                    const struct zone *first)
{
    if (zone->record.level != first->record.level) /* They would index the same rows differently. */
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s has feature level %u, but %s has %u; first upgrade and finish",
                                zone->name, zone->record.level, first->name, first->record.level);
    if (zone->shards.len || !first->shards.len ||
        base_bytes_eq_str(first->shards, cli_decimal(&cli->arena, TXN_FIRST_SHARDS_USUAL)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "the databases of %s begin on %.*s shards, but the zone %s is from a "
                            "release that cannot learn that number; create it again with this one",
                            first->name, BASE_FMT(first->shards), zone->name);
}

struct base_status cli_zones_connect(struct cli *cli, int count, char **contexts)
{
    struct zone zones[CLI_ZONES_MAX];
    const struct zone *first;

    for (int i = 0; i < count; i++)
        BASE_TRY(base_status_wrap(zone_ask(cli, contexts[i], &zones[i]), "%s", contexts[i]));
    for (int i = 0; i < count; i++)
        BASE_TRY(system_check(zones, count, &zones[i]));
    BASE_TRY(first_find(zones, count, &first));
    for (int i = 0; i < count; i++)
        BASE_TRY(fit_check(cli, &zones[i], first));
    for (int i = 0; i < count; i++) {
        BASE_TRY(cli_cell_enter(cli, zones[i].dir));
        for (int k = 0; k < count; k++)
            if (k != i)
                BASE_TRY(same_check(cli, &zones[k]));
    }
    for (int i = 0; i < count; i++) {
        BASE_TRY(cli_cell_enter(cli, zones[i].dir));
        BASE_TRY(base_status_wrap(first_set(cli, first->name), "%s", contexts[i]));
        for (int k = 0; k < count; k++)
            if (k != i)
                BASE_TRY(base_status_wrap(trust(cli, &zones[k]), "%s", contexts[i]));
        BASE_TRY(cli_cell_refresh(cli));
    }
    printf("%d zones trust each other. New ones copy the data now; strata zones shows how far "
           "they are\n",
           count);
    if (count == 2)
        printf("A system of two zones needs both. Add a third, so that any one may fail.\n");
    return BASE_STATUS_OK;
}

/* ---- looking ---- */

/* An unrelated cluster may have the zone's name, so the context must have the zone's CA too. */
static CH_WAITS bool context_manages(struct cli *cli, const char *dir, const char *zone,
                                     struct base_bytes known)
{
    struct base_bytes authorities;

    return dir && base_status_drop(cli_cell_enter(cli, dir)) == BASE_OK &&
           strcmp(cli->cell.cell, zone) == 0 && !cli_is_viewer(cli) &&
           base_status_drop(clu_credentials_read(cli->env, cli_credentials_dir(cli), "cell.pem",
                                                 &cli->arena, &authorities)) == BASE_OK &&
           shares_a_ca(known, ch_authorities_of(authorities, zone, &cli->arena));
}

struct base_status cli_zone_dir(struct cli *cli, const char *zone, const char **dir)
{
    const char *home = *dir = base_arena_strdup(&cli->arena, cli->dir);
    struct base_bytes known;
    char **contexts;
    size_t count = 0;
    bool found = false;

    if (strcmp(zone, cli->cell.cell) == 0)
        return BASE_STATUS_OK;
    if (*cli->cell.zones) {
        *dir = base_arena_printf(&cli->arena, "%s/%s",
                                 dirname(base_arena_strdup(&cli->arena, cli->cell.zones)), zone);
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_name_get(cli, authority_path(cli, zone), &known));
    BASE_TRY(base_status_unless(
        ch_dir_list(cli->env, cli_config_path(cli, "contexts"), &cli->arena, &contexts, &count),
        BASE_NOT_FOUND));
    for (size_t i = 0; i < count && !found; i++) {
        *dir = cli_context_dir(cli, contexts[i]);
        found = context_manages(cli, *dir, zone, known);
    }
    BASE_TRY(cli_cell_enter(cli, home));
    return found ? BASE_STATUS_OK
                 : base_status_make(BASE_NOT_FOUND, "this host has no administrator's context for "
                                                    "it, which strata context join adds");
}

void cli_group_add_zones(struct cli *cli, const char *job, struct cli_group *group)
{
    struct ch_zone *zones;
    size_t count = 0;

    base_status_drop(zones_read(cli, &zones, &count));
    for (size_t i = 0; i < count; i++) {
        struct ch_name_entry *tasks;
        size_t task_count = 0;

        if (strcmp(zones[i].name, cli->cell.cell) == 0 || strcmp(zones[i].masters, "-") == 0)
            continue;
        struct ch_naming *naming = ch_naming_new(cli->env, zones[i].masters);

        base_status_drop(ch_name_list(
            naming, base_arena_printf(&cli->arena, "/%s/%s", zones[i].name, job),
            ch_in(cli->env, CLI_CALL_MS / 2 * CH_MS), &cli->arena, &tasks, &task_count));
        ch_naming_free(naming);
        for (size_t k = 0; k < task_count && group->count < CLI_MEMBERS_MAX; k++)
            group->members[group->count++] =
                (struct cli_member){ tasks[k].path, base_bytes_cstr(&cli->arena, tasks[k].value),
                                     "-" };
    }
}

int cli_zones_of_fleet(struct cli *cli)
{
    static const struct cli_table_column columns[] = { { "ZONE", "zone" },
                                                       { "CLUSTERMASTERS", "clustermasters" },
                                                       { "LEADS SHARDS", "leadsShards",
                                                         CLI_JSON_AS_NUMBER },
                                                       { 0 } };
    struct cli_group *shards;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    struct ch_zone *zones;
    size_t count, shard_count = cli_shards_ask(cli, &shards);
    struct base_status status = zones_read(cli, &zones, &count);

    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < count; i++)
        cli_table_row(&table,
                      (const char *[]){ zones[i].name, zones[i].masters,
                                        cli_shards_led(cli, shards, shard_count, zones[i].name) });
    cli_table_show(&table, cli->json, "zones");
    cli_copies_print(cli);
    return CLI_OK;
}

/* ---- remove ---- */

/* The first zone has left the shards. Each other zone chooses the same successor by itself: of the
 * zones with data, the one whose name sorts first. */
static CH_WAITS struct base_status first_replace(struct cli *cli, const char *gone)
{
    struct cli_group *shards;
    const char *next = NULL;
    size_t count = cli_shards_ask(cli, &shards);

    for (size_t i = 0; count && cli_group_leader(shards) && i < shards->told->n_members; i++) {
        const CON_PB(Member) *member = shards->told->members[i]->member;
        const char *zone = cli_zone_of(cli, cli_str(cli, member->target));

        if (!member->witness && strcmp(zone, gone) != 0 && (!next || strcmp(zone, next) < 0))
            next = zone;
    }
    if (!next)
        return base_status_make(BASE_UNAVAILABLE,
                                "shard-0 has no leader now; run the command again");
    BASE_TRY(cli_shards_founded(cli));
    return first_set(cli, next);
}

static CH_WAITS struct base_status distrust(struct cli *cli, const char *zone)
{
    struct ch_zone *zones;
    size_t count;

    BASE_TRY(zones_read(cli, &zones, &count));
    if (!ch_zone_find(zones, count, zone))
        return base_status_make(BASE_NOT_FOUND, "there is no zone %s; strata zones lists them",
                                zone);
    if (strcmp(zone, cli->cell.cell) == 0)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "run this command in the zones that stay");
    BASE_TRY(cli_shards_leave(cli, zone));
    if (strcmp(zone, zones[0].name) == 0)
        BASE_TRY(first_replace(cli, zone));
    BASE_TRY(cli_name_delete(cli, authority_path(cli, zone)));
    printf("%s no longer trusts %s%s\n", cli->cell.cell, zone,
           count > 2 ? "; run this command in each other zone too" : "");
    return BASE_STATUS_OK;
}

int cli_zone_distrust(struct cli *cli, const char *zone, bool yes)
{
    if (!cli_agreed(yes, "zone %s stops getting commits, for good", zone))
        return CLI_FAILED;
    return cli_exit(cli, distrust(cli, zone));
}
