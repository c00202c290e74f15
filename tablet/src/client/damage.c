/* damage.c: see tablet/damage.h. A record is a node of the name service with a DamagedRange. */
#include "tablet/damage.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/proto.h"
#include "chassis/rpc_client.h"
#include "strata/tablet/v1/tablet.strata.h"

#define DIRECTORY "/%s/tablet/damage"
enum { ID_DIGITS = 16, ASK_S = 5, PAUSE_MS = 200 };

/* Only a leader with no recovery left to finish lists tablets. */
static CH_WAITS struct base_status ask_master(struct ch_env *env, struct ch_naming *naming,
                                              const char *cell, struct base_arena *arena)
{
    Strata__Tablet__V1__ListTabletsRequest request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(env, ASK_S * CH_S), .no_retry = true };
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    struct ch_name_entry lock;
    void *reply;
    BASE_TRY(ch_name_get(naming, base_arena_printf(arena, "/%s/locks/tabletmaster", cell),
                         options.deadline, arena, &lock));
    if (!lock.locked)
        return base_status_make(BASE_UNAVAILABLE, "no tabletmaster leads");
    struct ch_client_cache *clients = ch_client_cache_new(env, &(struct ch_client_options){ 0 });
    struct base_status status =
        ch_client_call(ch_client_cache_get(clients, lock.value),
                       &methods[STRATA__TABLET__V1__TABLETMASTER__LIST_TABLETS], &request, &options,
                       arena, &reply);
    ch_client_cache_free(clients);
    return status;
}

struct base_status tab_damage_wait(struct ch_env *env, struct ch_naming *naming, const char *cell,
                                   ch_time deadline)
{
    for (;;) {
        struct base_arena arena = { 0 };
        struct base_status status = ask_master(env, naming, cell, &arena);
        base_arena_free(&arena);
        if (!base_failed(status) || ch_now(env) >= deadline ||
            ch_sleep_until(env, ch_in(env, PAUSE_MS * CH_MS)) != CH_TIMEOUT)
            return status;
        base_status_free(&status);
    }
}

static int by_table_and_start(const void *a, const void *b)
{
    const struct tab_damage *x = a, *y = b;
    int order = strcmp(x->table, y->table);
    order = order ? order : base_bytes_cmp(x->start, y->start);
    return order ? order : strcmp(x->id, y->id);
}

struct base_status tab_damage_list(struct ch_naming *naming, const char *cell, ch_time deadline,
                                   struct base_arena *arena, struct tab_damage **list,
                                   size_t *count)
{
    const char *directory = base_arena_printf(arena, DIRECTORY, cell);
    struct ch_name_entry *nodes;
    size_t node_count;
    *count = 0;
    BASE_TRY(ch_name_list(naming, directory, deadline, arena, &nodes, &node_count));
    *list = BASE_NEW_ARRAY(arena, struct tab_damage, node_count);
    for (size_t i = 0; i < node_count; i++) {
        Strata__Tablet__V1__DamagedRange *in;
        BASE_TRY(base_status_wrap(ch_proto_decode(&strata__tablet__v1__damaged_range__descriptor,
                                                  nodes[i].value, arena, (ProtobufCMessage **)&in),
                                  "%s", nodes[i].path));
        (*list)[(*count)++] =
            (struct tab_damage){ .id = strrchr(nodes[i].path, '/') + 1,
                                 .table = base_bytes_cstr(arena, ch_bytes_of(in->table)),
                                 .start = ch_bytes_of(in->start),
                                 .end = ch_bytes_of(in->end),
                                 .cause = base_bytes_cstr(arena, ch_bytes_of(in->cause)),
                                 .found_us = in->found_us };
    }
    if (*count)
        qsort(*list, *count, sizeof(**list), by_table_and_start);
    return BASE_STATUS_OK;
}

struct ch_name_watch *tab_damage_watch(struct ch_naming *naming, const char *cell)
{
    struct base_arena arena = { 0 };
    struct ch_name_watch *watch = ch_name_watch(naming, base_arena_printf(&arena, DIRECTORY, cell));
    base_arena_free(&arena);
    return watch;
}

struct base_status tab_damage_clear(struct ch_naming *naming, const char *cell, const char *id,
                                    ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_status status =
        strlen(id) == ID_DIGITS && strspn(id, "0123456789abcdef") == ID_DIGITS
            ? ch_name_delete(naming, base_arena_printf(&arena, DIRECTORY "/%s", cell, id),
                             CH_NAME_ANY, deadline)
            : base_status_make(BASE_NOT_FOUND,
                               "the id of a damaged range has 16 hexadecimal digits");
    base_arena_free(&arena);
    return status;
}

struct base_status tab_damage_accept(struct ch_naming *naming, const char *cell,
                                     const struct tab_damage *list, size_t count, ch_time deadline)
{
    struct base_arena arena = { 0 };
    for (size_t i = 0; i < count; i++)
        BASE_TRY(base_status_unless(tab_damage_clear(naming, cell, list[i].id, deadline),
                                    BASE_NOT_FOUND));
    struct base_status status = ch_name_delete(
        naming, base_arena_printf(&arena, TAB_KEPT_NAME, cell), CH_NAME_ANY, deadline);
    base_arena_free(&arena);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status tab_damage_record(struct ch_naming *naming, const char *cell,
                                     const struct tab_damage *damage, ch_time deadline)
{
    Strata__Tablet__V1__DamagedRange out = STRATA__TABLET__V1__DAMAGED_RANGE__INIT;
    struct base_arena arena = { 0 };
    uint64_t version;
    out.table = ch_data_str(damage->table);
    out.start = ch_data_of(damage->start);
    out.end = ch_data_of(damage->end);
    struct base_bytes range = ch_proto_bytes(&arena, &out.base);
    const char *path = base_arena_printf(&arena, DIRECTORY "/%016" PRIx64, cell,
                                         base_hash(range.data, range.len, 0));
    out.cause = ch_data_str(damage->cause);
    out.found_us = damage->found_us;
    struct base_status status = ch_name_set(naming, path, ch_proto_bytes(&arena, &out.base),
                                            CH_NAME_ANY, false, deadline, &version);
    base_arena_free(&arena);
    return base_status_wrap(status, "record a damaged range of %s", damage->table);
}
