/* master_open.c: opens a file for append, and serves its writer: gives out blocks, and seals blocks
 * and files that have ended. */
#include <inttypes.h>

#include "chassis/degraded.h"
#include "master_int.h"

enum { DEGRADED_SERVERS_MAX = 16 }; /* that the choice for one block avoids */

static CH_WAITS BASE_MUST_CHECK struct base_status take(struct blk__master *master,
                                                        BLK_PB(TakeFile) * in, ch_time deadline,
                                                        BLK_PB(Result) * result)
{
    BASE_TRY(blk__path_check(ch_bytes_of(in->path)));
    if (master->term == 0) /* its state may lack the newest ids */
        BASE_TRY(blk__master_barrier(master, deadline));
    BASE_TRY(blk__master_wait_salvaged(master, deadline));
    return blk__master_propose(master, BLK_COMMAND(TAKE, take, in), deadline, result);
}

static BASE_MUST_CHECK struct base_status check_counts(const BLK_PB(OpenAppendRequest) * request)
{
    if (!request->replicas && !request->quorum)
        return BASE_STATUS_OK; /* the cell's */
    uint32_t replicas = request->replicas ? request->replicas : BLK_REPLICAS_WANTED;
    uint32_t quorum = request->quorum ? request->quorum : BLK_QUORUM;
    if (replicas > BLK_REPLICAS_MAX || quorum > replicas)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%u replicas with a quorum of %u (at most %d)", replicas, quorum,
                                BLK_REPLICAS_MAX);
    return BASE_STATUS_OK;
}

struct base_status blk__serve_open_append(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(OpenAppendRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = blk__master_deadline(master, call);
    BLK_PB(TakeFile) in = STRATA__BLOCKSTORE__V1__TAKE_FILE__INIT;
    BLK_PB(Result) result;
    in.path = request->path;
    in.create = request->create;
    in.exclusive = request->create && request->exclusive;
    in.fence = request->fence;
    in.replicas = request->replicas;
    in.quorum = request->quorum;
    BASE_TRY(check_counts(request));
    BASE_TRY(take(master, &in, deadline, &result));
    BLK_PB(OpenAppendReply) *out = BLK_NEW(arena, OpenAppendReply, open_append_reply);
    out->file = result.file;
    out->epoch = result.epoch;
    out->block_bytes = master->options.block_bytes;
    struct base_status status =
        blk__master_recover(master, result.file, result.epoch, false, deadline, &out->length);
    const struct blk__file *file = blk__state_file(&master->state, result.file);
    if (file)
        out->replicas = file->replicas;
    *reply = out;
    return base_status_wrap(status, "open \"%.*s\"", BASE_FMT(ch_bytes_of(request->path)));
}

struct base_status blk__serve_seal(void *self, struct ch_call *call, const void *message,
                                   void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(SealRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = blk__master_deadline(master, call);
    BLK_PB(TakeFile) in = STRATA__BLOCKSTORE__V1__TAKE_FILE__INIT;
    BLK_PB(Result) result;
    in.path = request->path;
    in.to_seal = true;
    in.fence = request->fence;
    BASE_TRY(take(master, &in, deadline, &result));
    struct base_status status = BASE_STATUS_OK;
    BLK_PB(SealReply) *out = BLK_NEW(arena, SealReply, seal_reply);
    out->length = result.length;
    if (!result.sealed)
        status =
            blk__master_recover(master, result.file, result.epoch, true, deadline, &out->length);
    *reply = out;
    return base_status_wrap(status, "seal \"%.*s\"", BASE_FMT(ch_bytes_of(request->path)));
}

/* ---- the writer's calls ---- */

static void copy_ends(BLK_PB(ExtendFile) * out, const BLK_PB(ExtendRequest) * request,
                      struct base_arena *arena)
{
    out->ends = BASE_NEW_ARRAY(arena, BLK_PB(EndedBlock) *, request->n_ends);
    for (size_t i = 0; i < request->n_ends; i++) {
        out->ends[i] = BLK_NEW(arena, EndedBlock, ended_block);
        out->ends[i]->block = request->ends[i]->block;
        out->ends[i]->length = request->ends[i]->length;
    }
    out->n_ends = request->n_ends;
}

/* Avoids servers on degraded machines too. Each new writer would otherwise wait for them. */
static size_t servers_choose(struct blk__master *master, struct blk__wish wish,
                             struct base_arena *arena, uint64_t *servers)
{
    uint64_t *avoid = BASE_NEW_ARRAY(arena, uint64_t, wish.avoid_count + DEGRADED_SERVERS_MAX);
    size_t most = wish.avoid_count + DEGRADED_SERVERS_MAX;
    for (size_t i = 0; i < wish.avoid_count; i++)
        avoid[i] = wish.avoid[i];
    wish.avoid = avoid;
    for (;;) {
        size_t count = blk__placement_choose(&master->upkeep.placement, &wish, servers),
               before = wish.avoid_count;
        for (size_t i = 0; i < count && wish.avoid_count < most; i++)
            if (ch_degraded_at(
                    master->env,
                    base_bytes_str(blk__state_server(&master->state, servers[i])->address)))
                avoid[wish.avoid_count++] = servers[i];
        if (wish.avoid_count == before)
            return count;
    }
}

struct base_status blk__serve_extend(void *self, struct ch_call *call, const void *message,
                                     void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(ExtendRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    if (!blk__state_file(&master->state, request->file)) /* or this member does not know it yet */
        BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    /* A second machine may have joined since the last tick. */
    if (request->want_block && master->term > 0 && master->state.replicas == 1)
        BASE_TRY(blk__master_copies_follow(master));
    const struct blk__file *file = blk__state_file(&master->state, request->file);
    if (!file)
        return base_status_make(BASE_NOT_FOUND, "no file %" PRIu64, request->file);
    if (master->term == 0)
        return con_log_not_leader(master->log);
    BLK_PB(ExtendFile) *extend = BLK_NEW(arena, ExtendFile, extend_file);
    BLK_PB(Result) result;
    extend->file = request->file;
    extend->epoch = request->epoch;
    extend->want_block = request->want_block;
    extend->allocated = request->allocated;
    extend->seal_file = request->seal_file;
    copy_ends(extend, request, arena);
    if (request->want_block) {
        const char *full = NULL;
        struct blk__wish wish = { .wanted = file->replicas,
                                  .least = file->quorum,
                                  .avoid = request->avoid,
                                  .avoid_count = request->n_avoid,
                                  .random = ch_random(master->env) };
        extend->servers = BASE_NEW_ARRAY(arena, uint64_t, file->replicas);
        extend->n_servers = servers_choose(master, wish, arena, extend->servers);
        if (extend->n_servers < file->quorum)
            full = blk__master_full(master, arena);
        if (full)
            return base_status_because(base_status_make(BASE_RESOURCE_EXHAUSTED, "%s", full),
                                       BASE_REASON_NO_SPACE);
    }
    BASE_TRY(blk__master_propose(master, BLK_COMMAND(EXTEND, extend, extend),
                                 blk__master_deadline(master, call), &result));
    BLK_PB(ExtendReply) *out = BLK_NEW(arena, ExtendReply, extend_reply);
    file = blk__state_file(&master->state, request->file);
    for (size_t i = 0; file && request->want_block && i < file->block_count; i++)
        if (file->blocks[i]->id == result.block)
            out->block = blk__master_block(master, arena, file->blocks[i]);
    if (request->want_block && !out->block)
        return base_status_make(BASE_FAILED_PRECONDITION, "file %" PRIu64 " changed meanwhile",
                                request->file);
    out->replicas = out->block ? file->replicas : 0;
    *reply = out;
    return BASE_STATUS_OK;
}
