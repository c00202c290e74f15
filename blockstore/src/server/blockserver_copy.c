/* blockserver_copy.c: pulls bytes from other servers. Fill brings a fenced replica up to the length
 * that a recovery chose. Copy makes a new replica of a sealed block or of a part. Its rate is
 * limited, so that clients do not wait for it. */
#include <inttypes.h>
#include <sys/param.h>

#include "base/codec.h"
#include "blockserver_int.h"

enum { PIECE_MS_MAX = 10000 };

/* A request names its sources by address alone. The fetcher tells servers apart by their ids, so a
 * hash of the address stands for one. */
static const BLK_PB(Block) * block_at(struct base_arena *arena, uint64_t id, uint64_t length,
                                      const ProtobufCBinaryData *sources, size_t count)
{
    BLK_PB(Block) *block = BLK_NEW(arena, Block, block);
    block->id = id;
    block->length = length;
    block->replicas = BASE_NEW_ARRAY(arena, BLK_PB(Replica) *, BLK_REPLICAS_MAX);
    for (size_t i = 0; i < MIN(count, BLK_REPLICAS_MAX); i++) {
        BLK_PB(Replica) *replica = BLK_NEW(arena, Replica, replica);
        replica->address = sources[i];
        replica->server = base_hash(sources[i].data, sources[i].len, 0);
        block->replicas[block->n_replicas++] = replica;
    }
    return block;
}

static ch_time piece_deadline(struct blk__blockserver *self, struct ch_call *call)
{
    ch_time most = ch_in(self->env, PIECE_MS_MAX * CH_MS);
    return MIN(ch_call_deadline(call), most);
}

struct filled {
    struct ch_done done;
    bool ok;
};

static void on_filled(void *arg, uint64_t end)
{
    struct filled *f = arg;
    f->ok = end > 0;
    ch_done_set(&f->done);
}

static CH_WAITS BASE_MUST_CHECK struct base_status fill_piece(
    struct blk__blockserver *self, struct ch_call *call, const BLK_PB(FillRequest) * fill,
    const struct blk__replica_info *info, const BLK_PB(Block) * block, uint8_t *piece)
{
    size_t len = MIN(fill->length - info->length, BLK_MESSAGE_BYTES);
    struct blk__fetch fetch = { &self->fetcher, block, piece_deadline(self, call) };
    BASE_TRY(blk__fetch_block(&fetch, info->length, len, piece));
    BASE_TRY(blk__store_room(self->store, len, fetch.deadline));
    struct filled filled = { .ok = false };
    struct blk__append_args args = { .block = fill->block,
                                     .epoch = fill->epoch,
                                     .start = fill->start,
                                     .offset = info->length,
                                     .data = base_bytes(piece, len),
                                     .crc = base_crc32c(0, piece, len),
                                     .fill = true };
    BASE_TRY(blk__store_append(self->store, &args, on_filled, &filled));
    ch_done_wait_always(&filled.done);
    return filled.ok ? BASE_STATUS_OK : base_status_make(BASE_UNAVAILABLE, "the disk has failed");
}

struct base_status blk__serve_fill(void *ptr, struct ch_call *call, const void *request,
                                   void **reply)
{
    struct blk__blockserver *self = ptr;
    const BLK_PB(FillRequest) *fill = request;
    struct base_arena *arena = ch_call_arena(call);
    const BLK_PB(Block) *block =
        block_at(arena, fill->block, fill->length, fill->sources, fill->n_sources);
    uint8_t *piece = base_arena_alloc(arena, BLK_MESSAGE_BYTES);
    struct base_status status = BASE_STATUS_OK;
    struct blk__replica_info info;
    while (!base_failed(status)) {
        if (!blk__store_info(self->store, fill->block, &info))
            status = base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " is not here", fill->block);
        else if (info.length >= fill->length)
            break;
        else
            status = fill_piece(self, call, fill, &info, block, piece);
        if (status.code == BASE_OUT_OF_RANGE &&
            !ch_cancelled()) { /* another recovery fills it too: look again */
            base_status_free(&status);
            ch_yield();
        }
    }
    *reply = BLK_NEW(arena, FillReply, fill_reply);
    return status;
}

/* Waits until the rate limit allows `bytes` more. */
static CH_WAITS void pace(struct blk__blockserver *self, size_t bytes)
{
    ch_time now = ch_now(self->env), at = self->copy_free_at > now ? self->copy_free_at : now;
    self->copy_free_at =
        at + (ch_time)((double)bytes / (double)self->options.copy_bytes_per_s * 1e9);
    if (at > now)
        (void)ch_sleep_until(self->env, at); /* cancelled: the next wait says so */
}

/* Gets a piece of what is to be copied: the fetch's block, or one of its parts. */
static CH_WAITS BASE_MUST_CHECK struct base_status fetch_piece(struct blk__blockserver *self,
                                                               const BLK_PB(CopyRequest) * request,
                                                               struct blk__fetch fetch, uint64_t at,
                                                               size_t len, uint8_t *out)
{
    const BLK_PB(Block) *whole = fetch.block;
    if (request->block == whole->id && request->length == whole->length)
        return blk__fetch_block(&fetch, at, len, out);
    for (uint32_t i = 0; i < whole->n_parts; i++) {
        if (request->block != whole->parts[i]->id ||
            request->length != blk__part_bytes(whole->length, whole->data_parts))
            continue;
        BASE_TRY(blk__fetch_part(&fetch, i, at, len, out));
        if (fetch.detour || (i >= whole->data_parts && whole->n_replicas))
            pace(self, (whole->data_parts - 1) * len); /* to compute it, this server read more */
        return BASE_STATUS_OK;
    }
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "block %" PRIu64 " has no part %" PRIu64 " of %" PRIu64 " bytes",
                            whole->id, request->block, request->length);
}

static CH_WAITS BASE_MUST_CHECK struct base_status copy_pieces(struct blk__blockserver *self,
                                                               struct ch_call *call,
                                                               const BLK_PB(CopyRequest) * request,
                                                               struct blk__copy *copy)
{
    struct base_arena *arena = ch_call_arena(call);
    uint8_t *piece = base_arena_alloc(arena, MIN(request->length, BLK_MESSAGE_BYTES));
    struct blk__fetch fetch = { &self->fetcher, request->coded,
                                .spread = (uint32_t)request->block };
    if (!request->coded) { /* the master has put the best source first */
        fetch.block =
            block_at(arena, request->block, request->length, request->sources, request->n_sources);
        fetch.spread = 0;
    }
    BASE_TRY(blk__block_check(fetch.block));
    for (uint64_t at = 0; at < request->length; at += BLK_MESSAGE_BYTES) {
        size_t len = MIN(request->length - at, BLK_MESSAGE_BYTES);
        pace(self, len);
        fetch.deadline = piece_deadline(self, call);
        BASE_TRY(fetch_piece(self, request, fetch, at, len, piece));
        BASE_TRY(blk__copy_put(copy, base_bytes(piece, len)));
    }
    return BASE_STATUS_OK;
}

struct base_status blk__serve_copy(void *ptr, struct ch_call *call, const void *message,
                                   void **reply)
{
    struct blk__blockserver *self = ptr;
    const BLK_PB(CopyRequest) *request = message;
    struct blk__replica_info info;
    *reply = BLK_NEW(ch_call_arena(call), CopyReply, copy_reply);
    if (request->length == 0 || request->generation == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "cannot copy %s",
                                request->length ? "generation 0" : "length 0");
    if (blk__store_info(self->store, request->block, &info) &&
        info.generation == request->generation)
        return BASE_STATUS_OK; /* asked twice */
    struct blk__copy *copy;
    BASE_TRY(blk__copy_begin(self->store, request->block, request->epoch, request->start,
                             request->length, request->generation, &copy));
    struct base_status status = copy_pieces(self, call, request, copy);
    if (base_failed(status))
        blk__copy_abandon(copy);
    else
        status = blk__copy_end(copy);
    blk__heartbeat_soon(self);
    return status;
}
