/* copies.c: which zones have all of Datastore's rows. A zone that is new, or was away for too long,
 * copies them from another one, and can neither lead nor read until then (txlayer/README.md, Z3).
 * So the last complete zone must stay. */
#include <string.h>

#include "console/zones.h"
#include "shards.h"

struct copies {
    struct console_zones zones;
    Strata__Txlayer__V1__ListShardsReply **lists; /* of each txserver; NULL: it did not tell */
    const char **homes;                           /* the zone of each txserver */
    size_t count;
};

static CH_WAITS struct copies copies_ask(struct cli *cli)
{
    struct cli_txserver *servers;
    struct copies copies = { .count = cli_txservers_ask(cli, &servers) };

    copies.lists =
        BASE_NEW_ARRAY(&cli->arena, Strata__Txlayer__V1__ListShardsReply *, copies.count);
    copies.homes = BASE_NEW_ARRAY(&cli->arena, const char *, copies.count);
    for (size_t i = 0; i < copies.count; i++) {
        copies.lists[i] = servers[i].told;
        copies.homes[i] = cli_zone_of(cli, servers[i].task.target);
    }
    copies.zones = console_zones_sum(copies.lists, copies.homes, copies.count, &cli->arena);
    return copies;
}

/* Whether a txserver of the zone says what it knows of the zones. */
static bool answers(const struct copies *copies, const char *zone)
{
    for (size_t i = 0; i < copies->count; i++)
        for (size_t k = 0; copies->lists[i] && k < copies->lists[i]->n_kept; k++)
            if (copies->lists[i]->kept[k]->n_zones && strcmp(copies->homes[i], zone) == 0)
                return true;
    return false;
}

/* Why no other zone can take the place of this one. NULL: one can. It must have all shards, because
 * a scan of a spread database needs all its rows in one zone (txlayer/SPREAD.md, Z7). */
static const char *obstacle(struct cli *cli, const struct copies *copies, const char *zone)
{
    const struct console_zones *zones = &copies->zones;
    const char *text = "";

    for (const struct console_zone *other = zones->at; other < zones->at + zones->count; other++) {
        bool complete = other->complete == zones->shards;

        if (strcmp(other->name, zone) == 0)
            continue;
        if (complete && answers(copies, other->name))
            return NULL;
        text = base_arena_printf(
            &cli->arena, "%s%s%s %s", text, *text ? "; " : "", other->name,
            complete ? "does not answer"
                     : base_arena_printf(&cli->arena, "%s (%s)",
                                         other->copying ? "is still copying"
                                                        : "is not known in all shards",
                                         console_zone_progress(zones, other, &cli->arena)));
    }
    if (*text)
        return text;
    return zones->count ? "no other zone has data" : "the txservers do not answer";
}

void cli_copies_print(struct cli *cli)
{
    struct console_zones zones = copies_ask(cli).zones;

    for (size_t i = 0; i < zones.count; i++)
        if (zones.at[i].copying)
            fprintf(cli_remarks(cli), "zone %s is still copying: %s\n", zones.at[i].name,
                    console_zone_progress(&zones, &zones.at[i], &cli->arena));
}

bool cli_copies_lack(struct cli *cli, const char *zone)
{
    struct console_zones zones = copies_ask(cli).zones;
    const struct console_zone *own = console_zone_find(&zones, zone);

    return zones.count > 0 && (!own || own->complete < zones.shards);
}

struct base_status cli_copies_check(struct cli *cli, const char *zone)
{
    struct base_arena kept = cli->arena; /* a removal asks again for each shard */
    struct base_status status = BASE_STATUS_OK;

    cli->arena = (struct base_arena){ 0 };
    struct copies copies = copies_ask(cli);
    const char *why = obstacle(cli, &copies, zone);

    if (why)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "zone %s cannot be removed before another zone is known to have "
                                  "all rows: %s. strata zones shows how far they are",
                                  zone, why);
    base_arena_free(&cli->arena);
    cli->arena = kept;
    return status;
}

bool cli_copies_need(struct cli *cli, const char *zone)
{
    struct copies copies = copies_ask(cli);
    const struct console_zone *own = console_zone_find(&copies.zones, zone);

    return copies.zones.count > 1 && own && own->complete && obstacle(cli, &copies, zone);
}

void cli_copies_warn(const char *zone)
{
    fprintf(stderr,
            "warning: no other zone that runs has all rows, so Datastore cannot serve all of them "
            "while zone %s is away; strata zones shows which zones are still copying\n",
            zone);
}
