/* naming_zones.c: finds names of other zones, for clients whose target is a name (see naming.h).
 *
 * Each zone that somebody follows gets a naming of its own, which asks that zone's clustermasters.
 * 1. The file is read only while somebody follows a name of another zone, and once every LOOK_MS.
 * 2. When a zone's line has changed, its naming is outdated: followers leave it for a new one, and
 *    the last one frees it. A client keeps its addresses until the new naming has found some.
 * 3. While the file cannot be read, or is malformed, the zones stay as they were. */
#include "naming_int.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/zones.h"
#include "leader_int.h"

enum { LOOK_MS = 3000 };

struct zone {
    struct zone *next;
    char *name, *masters; /* as its line says */
    char *via;            /* its line's, and our own name, as in struct ch_resolved; NULL: none */
    struct ch_naming *naming;
    size_t followers;
    bool outdated;
};

struct ch__zones {
    struct ch_env *env;
    char *own, *file;
    struct ch_mutex reading;
    ch_time look; /* when to read the file again */
    bool unreadable;
    struct base_arena arena; /* of lines */
    struct ch_zone *lines;
    size_t line_count;
    struct zone *zones;
};

void ch_naming_set_zones(struct ch_naming *naming, const char *own_cell, const char *file)
{
    struct ch__zones *zones = base_calloc(1, sizeof(*zones));

    BASE_ASSERT(!naming->zones);
    zones->env = naming->env;
    zones->own = base_strdup(own_cell);
    zones->file = base_strdup(file);
    naming->zones = zones;
}

/* ---- zones ---- */

static CH_WAITS void zone_free(struct ch__zones *zones, struct zone *zone)
{
    struct zone **at = &zones->zones;

    while (*at != zone)
        at = &(*at)->next;
    *at = zone->next;
    ch_naming_free(zone->naming);
    free(zone->name);
    free(zone->masters);
    free(zone->via);
    free(zone);
}

void ch__zones_free(struct ch__zones *zones)
{
    if (!zones)
        return;
    while (zones->zones)
        zone_free(zones, zones->zones);
    base_arena_free(&zones->arena);
    free(zones->own);
    free(zones->file);
    free(zones);
}

/* The zone as its line is now. NULL: the file does not name it. */
static struct zone *zone_get(struct ch__zones *zones, const char *name)
{
    const struct ch_zone *line = ch_zone_find(zones->lines, zones->line_count, name);

    for (struct zone *zone = zones->zones; zone; zone = zone->next)
        if (!zone->outdated && strcmp(zone->name, name) == 0)
            return zone;
    if (!line || strcmp(line->masters, "-") == 0)
        return NULL;

    struct zone *zone = base_calloc(1, sizeof(*zone));

    zone->name = base_strdup(name);
    zone->masters = base_strdup(line->masters);
    zone->via = line->via ? base_printf("%s %s", line->via, zones->own) : NULL;
    zone->naming = ch_naming_new(zones->env, zone->masters);
    zone->naming->masters->via = zone->via;
    zone->naming->far = true;
    zone->next = zones->zones;
    zones->zones = zone;
    return zone;
}

/* ---- the file ---- */

static bool line_says(const struct ch_zone *line, const struct zone *zone)
{
    size_t len = zone->via ? strcspn(zone->via, " ") : 0;

    return strcmp(line->masters, zone->masters) == 0 &&
           base_bytes_eq_str(base_bytes(zone->via, len), line->via ? line->via : "");
}

static void lines_take(struct ch__zones *zones, struct base_arena arena, struct ch_zone *lines,
                       size_t count)
{
    base_arena_free(&zones->arena);
    zones->arena = arena;
    zones->lines = lines;
    zones->line_count = count;
    for (struct zone *zone = zones->zones; zone; zone = zone->next) {
        const struct ch_zone *line = ch_zone_find(lines, count, zone->name);

        zone->outdated = zone->outdated || !line || !line_says(line, zone);
    }
}

/* Reads the file when it is time to. */
static CH_WAITS void look(struct ch__zones *zones)
{
    struct base_arena arena = { 0 };
    struct ch_zone *lines;
    size_t count;

    ch_mutex_lock_always(&zones->reading);
    if (ch_now(zones->env) >= zones->look) {
        struct base_status status = ch_zones_read(zones->env, zones->file, &arena, &lines, &count);
        bool unreadable = base_failed(status);

        if (!unreadable)
            lines_take(zones, arena, lines, count);
        else if (!zones->unreadable)
            ch_warn(zones->env, "--zones: %s", base_status_text(&status));
        if (unreadable)
            base_arena_free(&arena);
        base_status_free(&status);
        zones->unreadable = unreadable;
        zones->look = ch_in(zones->env, LOOK_MS * CH_MS);
    }
    ch_mutex_unlock(&zones->reading);
}

/* ---- following ---- */

/* "zone-b" of "/zone-b/txserver/1". NULL: the name is one of the own cell. */
static const char *zone_of(const struct ch__zones *zones, const char *name,
                           struct base_arena *arena)
{
    char *first = base_arena_strdup(arena, name + 1);

    first[strcspn(first, "/")] = '\0';
    return strcmp(first, zones->own) == 0 ? NULL : first;
}

/* Returns when the zone is outdated or the fiber is cancelled. */
static CH_WAITS void zone_follow(struct ch__zones *zones, struct zone *zone, const char *name,
                                 ch__resolved_fn *changed, void *arg)
{
    struct ch_name_watch *watch = ch_name_watch(zone->naming, name);
    uint64_t generation = 0;

    while (!zone->outdated && !ch_cancelled()) {
        if (ch_name_watch_wait(watch, &generation, zones->look) == CH_OK)
            ch__watch_tell(watch, zone->via, changed, arg);
        else
            look(zones);
    }
    ch_name_watch_free(watch);
}

bool ch__zones_follow(struct ch__zones *zones, const char *name, ch__resolved_fn *changed,
                      void *arg)
{
    struct base_arena arena = { 0 };
    const char *zone_name = zones ? zone_of(zones, name, &arena) : NULL;

    while (zone_name && !ch_cancelled()) {
        look(zones);

        struct zone *zone = zone_get(zones, zone_name);

        if (!zone) {
            changed(arg, NULL, 0);
            (void)ch_sleep_until(zones->env, zones->look);
            continue;
        }
        zone->followers++;
        zone_follow(zones, zone, name, changed, arg);
        if (--zone->followers == 0 && zone->outdated)
            zone_free(zones, zone);
    }
    base_arena_free(&arena);
    return zone_name != NULL;
}
