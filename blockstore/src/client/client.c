/* client.c: the client library's calls on names. Writing is in writer*.c, reading in reader.c. */
#include "client_int.h"

#include <stdlib.h>

struct blk_client *blk_client_new(struct ch_env *env, const struct blk_client_options *options)
{
    struct blk_client *client = base_calloc(1, sizeof *client);
    struct base_arena arena = { 0 };
    const char *target = options->masters
                             ? options->masters
                             : base_arena_printf(&arena, "/%s/blockmaster", options->cell);
    client->env = env;
    client->master = ch_leader_new(env, target, options->naming);
    client->peers =
        ch_client_cache_new(env, &(struct ch_client_options){ .no_retry = true, .carried = true });
    blk__fetcher_init(&client->fetcher, env, client->peers, options->near);
    client->switches =
        ch_counter(env, "strata_blockstore_block_switches_total", "",
                   "Blocks that a writer ended early because replicas failed or stalled");
    client->append_ns =
        ch_histogram(env, "strata_blockstore_append_ns", "", "latency of an append");
    client->stalled = ch_gauge(env, "strata_blockstore_writers_stalled", "",
                               "Writers that have waited 2 s or more for an acknowledgment");
    base_arena_free(&arena);
    return client;
}

void blk_client_free(struct blk_client *client)
{
    ch_leader_free(client->master);
    blk__fetcher_free(&client->fetcher);
    ch_client_cache_free(client->peers);
    free(client);
}

struct base_status blk__call_master(struct blk_client *client, const struct ch_method *method,
                                    const void *request, ch_time deadline, struct base_arena *arena,
                                    void **reply)
{
    struct ch_leader_options options = { .deadline = deadline };
    return ch_leader_call(client->master, method, request, &options, arena, reply);
}

struct base_status blk__tell_master(struct blk_client *client, const struct ch_method *method,
                                    const void *request, ch_time deadline)
{
    struct base_arena arena = { 0 };
    void *reply;
    struct base_status status = blk__call_master(client, method, request, deadline, &arena, &reply);
    base_arena_free(&arena);
    return status;
}

struct base_status blk_space(struct blk_client *client, ch_time deadline, struct base_arena *arena,
                             struct blk_space *space)
{
    BLK_PB(GetSpaceRequest) request;
    void *reply;
    strata__blockstore__v1__get_space_request__init(&request);
    BASE_TRY(blk__call_master(client, BLK_MASTER(GET_SPACE), &request, deadline, arena, &reply));
    const BLK_PB(GetSpaceReply) *got = reply;
    *space = (struct blk_space){
        .full = got->full.len ? base_bytes_cstr(arena, ch_bytes_of(got->full)) : NULL,
        .bytes_free = got->bytes_free,
        .wait = got->wait.len ? base_bytes_cstr(arena, ch_bytes_of(got->wait)) : NULL,
        .frees_early = got->frees_early
    };
    return BASE_STATUS_OK;
}

static void stat_of(struct blk_stat *out, const BLK_PB(FileStat) * in, struct base_arena *arena)
{
    *out = (struct blk_stat){ .path = base_bytes_cstr(arena, ch_bytes_of(in->path)),
                              .length = in->length,
                              .epoch = in->epoch,
                              .sealed = in->sealed,
                              .blocks = in->blocks,
                              .replicas_wanted = in->replicas_wanted,
                              .replicas_least = in->replicas_least,
                              .created_us = in->created_us };
}

struct base_status blk_stat(struct blk_client *client, const char *path, ch_time deadline,
                            struct base_arena *arena, struct blk_stat *stat)
{
    BLK_PB(StatRequest) request;
    void *reply;
    strata__blockstore__v1__stat_request__init(&request);
    request.path = ch_data_str(path);
    struct base_status status =
        blk__call_master(client, BLK_MASTER(STAT), &request, deadline, arena, &reply);
    if (!base_failed(status))
        stat_of(stat, ((BLK_PB(StatReply) *)reply)->stat, arena);
    return status;
}

struct base_status blk_list(struct blk_client *client, const char *prefix, const char *after,
                            size_t limit, ch_time deadline, struct base_arena *arena,
                            struct blk_stat **stats, size_t *count)
{
    struct base_status status = BASE_STATUS_OK;
    *stats = 0;
    *count = 0;
    while (*count < limit && !base_failed(status)) {
        BLK_PB(ListRequest) request;
        void *reply;
        size_t want = limit - *count < BLK_LIST_MAX ? limit - *count : BLK_LIST_MAX;
        strata__blockstore__v1__list_request__init(&request);
        request.prefix = ch_data_str(prefix);
        request.after = ch_data_str(*count ? (*stats)[*count - 1].path : after);
        request.limit = (uint32_t)want;
        status = blk__call_master(client, BLK_MASTER(LIST), &request, deadline, arena, &reply);
        if (base_failed(status))
            break;
        const BLK_PB(ListReply) *list = reply;
        for (size_t i = 0; i < list->n_stats; i++) {
            BASE_GROW(arena, *stats, *count);
            stat_of(&(*stats)[(*count)++], list->stats[i], arena);
        }
        if (list->n_stats < want)
            break;
    }
    return status;
}

struct base_status blk_seal(struct blk_client *client, const char *path, uint64_t fence,
                            ch_time deadline, uint64_t *length)
{
    struct base_arena arena = { 0 };
    BLK_PB(SealRequest) request;
    void *reply;
    strata__blockstore__v1__seal_request__init(&request);
    request.path = ch_data_str(path);
    request.fence = fence;
    struct base_status status =
        blk__call_master(client, BLK_MASTER(SEAL), &request, deadline, &arena, &reply);
    if (!base_failed(status) && length)
        *length = ((BLK_PB(SealReply) *)reply)->length;
    base_arena_free(&arena);
    return status;
}

struct base_status blk_link(struct blk_client *client, const char *existing, const char *name,
                            ch_time deadline)
{
    BLK_PB(LinkRequest) request;
    strata__blockstore__v1__link_request__init(&request);
    request.existing = ch_data_str(existing);
    request.name = ch_data_str(name);
    return blk__tell_master(client, BLK_MASTER(LINK), &request, deadline);
}

struct base_status blk_delete(struct blk_client *client, const char *path, ch_time deadline)
{
    BLK_PB(DeleteRequest) request;
    strata__blockstore__v1__delete_request__init(&request);
    request.path = ch_data_str(path);
    return blk__tell_master(client, BLK_MASTER(DELETE), &request, deadline);
}
