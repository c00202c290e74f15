/* compression.c: finds out when a leader may compress the entries of its log (L6).
 *
 * Each zone has its own feature level, and a zone below the entries' level may still roll back to a
 * binary that cannot read them. So a new leader asks every other zone, until all have the level.
 * Levels never fall. */
#include "chassis/tick.h"
#include "chassis/version.h"
#include "chassis/zones.h"
#include "server/lanes.h"
#include "server/server.h"

enum { ASK_MS = 2000, ASK_AGAIN_MS = 5000 };

static CH_WAITS bool has_level(struct txn__shard *shard, const char *zone, struct base_arena *arena)
{
    if (strcmp(zone, shard->zone) == 0)
        return true;
    const char *target = base_arena_printf(arena, "/%s/%s", zone, shard->server->plans.job);
    struct ch_call_options options = { .deadline = ch_in(shard->env, ASK_MS * CH_MS) };
    Strata__Txlayer__V1__LocateRequest request = STRATA__TXLAYER__V1__LOCATE_REQUEST__INIT;
    Strata__Txlayer__V1__LocateReply *reply;
    request.to = TXN__MESSAGE(arena, Target, target);
    request.to->shard = shard->index;
    struct base_status status =
        ch_client_call(ch_client_cache_get(shard->peers, base_bytes_str(target)),
                       TXN__METHOD(LOCATE), &request, &options, arena, (void **)&reply);
    return base_status_drop(status) == BASE_OK && reply->level >= TXN__ENTRY_SNAPPY_LEVEL;
}

/* A connected zone may have no member yet, as in a new shard. And a member's zone may be missing
 * from this machine's file of zones. So both lists count. */
static CH_WAITS bool all_have_level(struct txn__shard *shard, struct base_arena *arena)
{
    const char *file = shard->server->plans.zones_file;
    struct ch_zone *zones = NULL;
    size_t count = 0;
    struct con_log_view view;
    if (ch_cell_level(shard->env) < TXN__ENTRY_SNAPPY_LEVEL)
        return false;
    enum base_code code =
        *file ? base_status_drop(ch_zones_read(shard->env, file, arena, &zones, &count)) : BASE_OK;
    if (code != BASE_OK && code != BASE_NOT_FOUND)
        return false;
    for (size_t i = 0; i < count; i++)
        if (!has_level(shard, zones[i].name, arena))
            return false;
    con_log_look(shard->log, &view);
    for (size_t i = 0; i < view.count; i++) {
        char zone[TXN__ZONE_NAME_MAX];
        txn__zone_of(view.members[i].member.address, zone);
        if (!ch_zone_find(zones, count, zone) && !has_level(shard, zone, arena))
            return false;
    }
    return true;
}

static void run_asking(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    while (!lead->closed) {
        struct base_arena arena = { 0 };
        lead->compresses = all_have_level(lead->shard, &arena);
        base_arena_free(&arena);
        ch_time next = ch_next_tick(lead->env, ASK_AGAIN_MS * CH_MS);
        if (lead->compresses || ch_sleep_until(lead->env, next) == CH_CANCELLED)
            return;
    }
}

struct base_status txn__compression_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn compression", run_asking, lead);
}
