/* blockserver.c: the RPC service BlockServer over a store (store.h). The rest of the service is in
 * blockserver_append.c, _copy.c, _heartbeat.c and _scrub.c. */
#include "blockserver.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "blockserver_int.h"
#include "chassis/reservation.h"

static BLK_PB(ReplicaInfo) *
    info_message(struct blk__blockserver *self, struct base_arena *arena, uint64_t block)
{
    BLK_PB(ReplicaInfo) *out = BLK_NEW(arena, ReplicaInfo, replica_info);
    struct blk__replica_info info;
    out->block = block;
    out->server = self->id;
    out->exists = blk__store_info(self->store, block, &info);
    out->doubtful = !out->exists && blk__store_doubts(self->store, block);
    if (!out->exists)
        return out;
    out->epoch = info.epoch;
    out->start = info.start;
    out->length = info.length;
    out->committed = info.committed;
    out->fenced = info.fenced;
    out->sealed = info.sealed;
    out->doubtful = info.doubtful;
    out->generation = info.generation;
    return out;
}

static BASE_MUST_CHECK struct base_status serve_get(void *ptr, struct ch_call *call,
                                                    const void *message, void **reply)
{
    struct blk__blockserver *self = ptr;
    const BLK_PB(GetReplicasRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    BASE_TRY(blk__store_check(self->store));
    BLK_PB(GetReplicasReply) *out = BLK_NEW(arena, GetReplicasReply, get_replicas_reply);
    out->replicas = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaInfo) *, request->n_blocks);
    for (size_t i = 0; i < request->n_blocks; i++)
        out->replicas[out->n_replicas++] = info_message(self, arena, request->blocks[i]);
    *reply = out;
    return BASE_STATUS_OK;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_fence(void *ptr, struct ch_call *call,
                                                               const void *message, void **reply)
{
    struct blk__blockserver *self = ptr;
    const BLK_PB(FenceRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    BLK_PB(FenceReply) *out = BLK_NEW(arena, FenceReply, fence_reply);
    struct base_status status = BASE_STATUS_OK;
    if (request->epoch == 0 || request->n_blocks > BLK_TAIL_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "fence of %zu blocks with epoch %" PRIu64,
                                request->n_blocks, request->epoch);
    out->replicas = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaInfo) *, request->n_blocks);
    for (size_t i = 0; i < request->n_blocks && !base_failed(status); i++) {
        status = blk__store_fence(self->store, request->blocks[i], request->epoch);
        if (status.code == BASE_NOT_FOUND && request->server && request->server != self->id)
            base_status_free(&status); /* its tomb is a fence too */
        if (!base_failed(status))
            out->replicas[out->n_replicas++] = info_message(self, arena, request->blocks[i]);
    }
    *reply = out;
    return status;
}

/* *data is in `arena`, and is set only on success. */
static CH_WAITS BASE_MUST_CHECK struct base_status read_range(struct blk__blockserver *self,
                                                              const BLK_PB(ReadRequest) * request,
                                                              uint32_t length_max,
                                                              struct base_arena *arena,
                                                              ProtobufCBinaryData *data)
{
    if (request->length == 0 || request->length > length_max)
        return base_status_make(BASE_INVALID_ARGUMENT, "a read of %u bytes", request->length);
    uint8_t *bytes = base_arena_alloc(arena, request->length);
    struct base_status status = BASE_STATUS_OK;
    if (!request->unchecked ||
        !blk__store_read_unchecked(self->store, request->block, request->offset, request->length,
                                   request->damaged_too, bytes))
        status =
            blk__store_read(self->store, request->block, request->offset, request->length, bytes);
    if (status.code == BASE_DATA_LOSS)
        blk__heartbeat_soon(self);
    if (!base_failed(status))
        *data = ch_data_of(base_bytes(bytes, request->length));
    return status;
}

static CH_WAITS BASE_MUST_CHECK struct base_status reserve(size_t bytes)
{
    enum { COPIES = 3 }; /* what is read, the encoded reply, and the transport's buffer */
    bytes = MIN(bytes, BLK_MESSAGE_BYTES); /* a larger read is refused */
    ch_reservation_begin(
        (struct ch_reservation_terms){ .grant_bytes = COPIES * bytes, .reads = 1 });
    return ch_reservation_take(bytes) ? BASE_STATUS_OK : ch_reservation_wait(CH_NEVER);
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_read(void *self, struct ch_call *call,
                                                              const void *message, void **reply)
{
    const BLK_PB(ReadRequest) *request = message;
    BASE_TRY(reserve(request->length));
    BLK_PB(ReadReply) *out = BLK_NEW(ch_call_arena(call), ReadReply, read_reply);
    BASE_TRY(read_range(self, request, BLK_MESSAGE_BYTES, ch_call_arena(call), &out->data));
    out->crc = base_crc32c(0, out->data.data, out->data.len);
    *reply = out;
    return BASE_STATUS_OK;
}

struct batch {
    struct blk__blockserver *self;
    const BLK_PB(ReadBatchRequest) * request;
    BLK_PB(ReadBatchReply) * reply;
    struct base_arena *arena;
    size_t begun;
};

static void read_next(void *arg)
{
    CH_FIBER_ENTRY();
    struct batch *batch = arg;
    size_t i = batch->begun++;
    base_status_drop(read_range(batch->self, batch->request->reads[i], BLK_BATCH_READ_BYTES_MAX,
                                batch->arena, &batch->reply->data[i]));
}

/* Each read has a fiber, so those that miss the page cache wait for the disk side by side. */
static CH_WAITS BASE_MUST_CHECK struct base_status serve_read_batch(void *self,
                                                                    struct ch_call *call,
                                                                    const void *request,
                                                                    void **reply)
{
    struct base_arena *arena = ch_call_arena(call);
    struct batch batch = { self, request, BLK_NEW(arena, ReadBatchReply, read_batch_reply), arena };
    size_t count = batch.request->n_reads;
    if (count > BLK_BATCH_READS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "a batch of %zu reads", count);
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += batch.request->reads[i]->length;
    BASE_TRY(reserve(bytes));
    batch.reply->data = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, count);
    batch.reply->n_data = count;
    ch_gather_many("read of a batch", count, read_next, &batch);
    *reply = batch.reply;
    return BASE_STATUS_OK;
}

/* ---- opening ---- */

/* The id chosen at the first start of this data directory. */
static CH_WAITS BASE_MUST_CHECK struct base_status server_id(struct ch_env *env, const char *dir,
                                                             uint64_t *id)
{
    struct base_status status = blk__number_read(env, dir, "server-id", id);
    if (!base_failed(status) && *id == 0)
        return base_status_make(BASE_DATA_LOSS, "%s/server-id holds no id", dir);
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    while (*id == 0)
        *id = ch_random(env) >> 1;
    return blk__number_write(env, dir, "server-id", *id);
}

static void copy_options(struct blk__blockserver *self,
                         const struct blk__blockserver_options *options)
{
    self->options = *options;
    self->options.masters = base_arena_strdup(&self->arena, options->masters);
    self->options.machine =
        base_arena_strdup(&self->arena, options->machine ? options->machine : "");
    self->options.rack = base_arena_strdup(&self->arena, options->rack ? options->rack : "");
    self->options.zone = base_arena_strdup(&self->arena, options->zone ? options->zone : "");
}

struct base_status blk__blockserver_open(struct ch_env *env,
                                         const struct blk__blockserver_options *options,
                                         struct ch_server *server, struct blk__blockserver **out)
{
    struct blk__blockserver *self = base_calloc(1, sizeof *self);
    self->env = env;
    self->server = server;
    self->report_all = true;
    copy_options(self, options);
    struct base_status status = ch_dir_make(env, options->store.dir);
    if (!base_failed(status))
        status = server_id(env, options->store.dir, &self->id);
    if (!base_failed(status))
        status = blk__store_open(env, &self->options.store, &self->store);
    if (base_failed(status)) {
        base_arena_free(&self->arena);
        free(self);
        return status;
    }
    self->peers = ch_client_cache_new(env, &(struct ch_client_options){ .no_retry = true });
    blk__fetcher_init(&self->fetcher, env, self->peers, NULL);
    self->master = ch_leader_new(env, self->options.masters, options->naming);
    ch_gate_init(&self->gate, env, "blockserver");
    ch_server_add_service(server, &strata__blockstore__v1__block_server__service);
    ch_server_handle_stream(server, BLK_SERVER(APPEND), blk__serve_append, self);
    ch_server_handle(server, BLK_SERVER(READ), serve_read, self);
    ch_server_handle(server, BLK_SERVER(READ_BATCH), serve_read_batch, self);
    ch_server_handle(server, BLK_SERVER(GET_REPLICAS), serve_get, self);
    ch_server_handle(server, BLK_SERVER(FENCE), serve_fence, self);
    ch_server_handle(server, BLK_SERVER(FILL), blk__serve_fill, self);
    ch_server_handle(server, BLK_SERVER(COPY), blk__serve_copy, self);
    *out = self;
    return BASE_STATUS_OK;
}

struct base_status blk__blockserver_serve(struct blk__blockserver *self)
{
    struct base_status status = ch_gate_spawn(&self->gate, "heartbeat", blk__heartbeat_main, self);
    if (!base_failed(status) && self->options.scrub_bytes_per_s)
        status = ch_gate_spawn(&self->gate, "scrub", blk__scrub_main, self);
    return status;
}

void blk__blockserver_close(struct blk__blockserver *self)
{
    ch_gate_stop(&self->gate);
    ch_leader_free(self->master);
    blk__fetcher_free(&self->fetcher);
    ch_client_cache_free(self->peers);
    blk__store_close(self->store);
    base_arena_free(&self->arena);
    free(self);
}
