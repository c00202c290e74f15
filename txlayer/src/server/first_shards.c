/* first_shards.c: finds the number of shards on which databases begin (txlayer/plan.h). With
 * another number than its peers, a server would look for a database in a shard that does not have
 * its newest commits. So each server notes the number in its directory, and refuses to start with
 * another. */
#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/startup.h"
#include "chassis/zones.h"
#include "server.h"
#include "strata/txlayer/v1/placement.strata.h"

enum { CALL_MS = 1000, PAUSE_MS = 500, FILE_BYTES_MAX = 64 };

/* 0: the text is no such number. */
static uint32_t number_of(const char *text)
{
    char *end;
    unsigned long number = strtoul(text, &end, 10);
    return number <= TXN_PLAN_SHARDS_MAX && (!*end || *end == '\n') ? (uint32_t)number : 0;
}

/* *text is "" if the name is missing. */
static CH_WAITS struct base_status name_read(struct ch_naming *naming, const char *path,
                                             struct base_arena *arena, const char **text)
{
    struct ch_name_watch *watch = ch_name_watch(naming, path);
    uint64_t generation = 0;
    size_t count = 0;
    enum ch_outcome outcome = ch_name_watch_wait(watch, &generation, CH_NEVER);
    const struct ch_name_entry *names = ch_name_watch_entries(watch, &count);
    *text = count ? base_bytes_cstr(arena, names[0].value) : "";
    ch_name_watch_free(watch);
    return ch_outcome_status(outcome, "read the number of shards");
}

/* 0: no txserver of the zone answers. */
static CH_WAITS uint32_t zone_ask(const struct ch_service_start *how, const char *zone,
                                  struct base_arena *arena)
{
    const struct ch_method *methods = strata__txlayer__v1__placement__service.methods;
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    Strata__Txlayer__V1__ListShardsReply *reply;
    struct ch_call_options options = { .deadline = ch_in(how->env, CALL_MS * CH_MS) };
    struct ch_client *client =
        ch_client_new(how->env, base_arena_printf(arena, "/%s/txserver", zone),
                      &(struct ch_client_options){ .resolver = ch_naming_resolver(how->naming) });
    enum base_code code = base_status_drop(
        ch_client_call(client, &methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS], &request,
                       &options, arena, (void **)&reply));
    ch_client_free(client);
    return code == BASE_OK ? reply->first_shards : 0;
}

/* A server answers only once it knows the number, so any answer counts. */
static CH_WAITS struct base_status zones_ask(const struct ch_service_start *how, uint32_t *number)
{
    ch_info(how->env, "waiting for a txserver of another zone, to learn the number of shards");
    for (*number = 0;;) {
        struct base_arena arena = { 0 };
        struct ch_zone *zones;
        size_t count = 0;
        base_status_drop(ch_zones_read(how->env, how->common->zones, &arena, &zones, &count));
        for (size_t i = 0; i < count && !*number; i++)
            *number = zone_ask(how, zones[i].name, &arena);
        base_arena_free(&arena);
        if (*number)
            return BASE_STATUS_OK;
        ch_time pause = ch_startup_pause(how->env, PAUSE_MS * CH_MS);
        if (ch_sleep_until(how->env, ch_in(how->env, pause)) == CH_CANCELLED)
            return ch_outcome_status(CH_CANCELLED, "learn the number of shards");
    }
}

/* 0: there is no note, or it is damaged. */
static CH_WAITS uint32_t note_read(struct ch_env *env, const char *path, struct base_arena *arena)
{
    struct base_buf text = { 0 };
    base_status_drop(ch_file_read_all(env, path, FILE_BYTES_MAX, &text));
    return number_of(base_bytes_cstr(arena, base_buf_keep(arena, &text)));
}

static struct base_status refusal(uint32_t number, const char *source, uint32_t other)
{
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "the databases of this cluster begin on %u shards, but %s says %u. That "
        "number must never change, because it decides where a database is",
        number, source, other);
}

struct base_status txn__first_shards_find(struct txn__server *server,
                                          const struct ch_service_start *how)
{
    struct base_arena *arena = &server->arena;
    const char *name = base_arena_printf(arena, TXN_FIRST_SHARDS_NAME, server->cell), *text;
    const char *file = base_arena_printf(arena, "%s/first-shards", server->data_dir);
    uint32_t flag = server->config->shards > 0 ? (uint32_t)server->config->shards : 0;
    uint32_t usual = flag ? flag : TXN_FIRST_SHARDS_USUAL;
    BASE_TRY(name_read(how->naming, name, arena, &text));
    uint32_t named = number_of(text), noted = note_read(how->env, file, arena);
    uint32_t number = noted ? noted : named ? named : usual;
    bool asks = strcmp(text, TXN_FIRST_SHARDS_ASK) == 0;
    if (*text && !named && !asks)
        return base_status_make(BASE_DATA_LOSS, "%s holds no number of shards", name);
    if (asks && !noted)
        BASE_TRY(zones_ask(how, &number));
    if (named && named != number)
        return refusal(named, file, number);
    if (flag && flag != number)
        return refusal(number, "--shards", flag);
    server->first_shards = number;
    /* Both writes are repeated at the next start if they fail. A server must start on a full disk.
     * A name that a recovery has lost is restored, because new servers would take the usual
     * number. */
    struct base_bytes digits = base_bytes_str(base_arena_printf(arena, "%u", number));
    if (!noted)
        base_status_drop(ch_file_write_all(how->env, file, digits));
    if (asks || (!named && number != usual))
        base_status_drop(ch_name_set(how->naming, name, digits, CH_NAME_ANY, false,
                                     ch_in(how->env, CALL_MS * CH_MS), NULL));
    return BASE_STATUS_OK;
}

/* A zone with the usual number waits for no answer, because a zone with another number keeps it
 * out. Operators who give the number by a flag must keep it equal themselves. */
bool txn__first_shards_agree(const struct txn__server *server, const char *target)
{
    char zone[TXN__ZONE_NAME_MAX];
    txn__zone_of(target, zone);
    return server->first_shards == TXN_FIRST_SHARDS_USUAL || server->config->shards > 0 ||
           strcmp(zone, server->cell) == 0 ||
           txn__plans_first_shards(&server->plans, target) == server->first_shards;
}
