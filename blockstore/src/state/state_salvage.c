/* state_salvage.c: the commands that fit a recovered log (blockstore/recover.h) to the replicas
 * that are left. master_salvage.c decides what they say.
 *
 * These are the only exceptions to the invariants of state_apply.c. From BeginSalvage to EndSalvage
 * a block may have no replica and may become shorter. No file is opened meanwhile, and every
 * unsealed block ends. So the number of replicas may fall without changing the quorum of a block
 * that still grows. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "blockstore/blockstore.h"
#include "state.h"

/* More than the lost members can have handed out. Block ids have room for 2^18 recoveries. */
static const uint64_t JUMP = UINT64_C(1) << 36;

void blk__state_keep_blocks(struct blk__state *state, uint64_t first, uint64_t end)
{
    struct blk__salvage *s = &state->salvage;
    BASE_RESERVE(s->kept, s->kept_cap, s->kept_count + 2);
    s->kept[s->kept_count++] = first;
    s->kept[s->kept_count++] = end;
}

bool blk__state_keeps(const struct blk__state *state, uint64_t block)
{
    for (size_t i = 0; i + 1 < state->salvage.kept_count; i += 2)
        if (block >= state->salvage.kept[i] && block < state->salvage.kept[i + 1])
            return true;
    return false;
}

/* A new sealed file without blocks. If the path is taken, the file has no name. */
static struct blk__file *add_empty(struct blk__state *state, int64_t now_us, const char *path)
{
    struct blk__file *file = blk__state_add_file(state, state->next_file++);
    file->sealed = true;
    file->replicas = state->replicas;
    file->quorum = state->quorum;
    file->created_us = now_us;
    if (path && !blk__state_find_name(state, base_bytes_str(path))) {
        blk__state_add_name(state, file, base_bytes_str(path));
    } else {
        file->deleted_us = now_us;
        blk__state_trash(state, file);
    }
    return file;
}

/* ---- the beginning ---- */

static bool survives(const BLK_PB(BeginSalvage) * begin, const struct blk__server *server)
{
    for (size_t i = 0; i < begin->n_survivors; i++)
        if (base_bytes_eq_str(ch_bytes_of(begin->survivors[i]), server->machine))
            return true;
    /* A gap may have cost the entry that says where the server is. */
    return begin->n_survivors == 0 || (begin->keep_files && !*server->address);
}

static void give_up(struct blk__state *state, struct blk__server *server)
{
    while (server->block_count > 0) {
        struct blk__block *block = server->blocks[server->block_count - 1];
        blk__state_unlist(state, block, (size_t)blk__replica_of(block, server->id));
    }
    blk__ids_add(&state->salvage.lost, server->id);
    blk__state_drop_server(state, server);
}

void blk__state_begin_salvage(struct blk__state *state, int64_t now_us,
                              const BLK_PB(BeginSalvage) * begin)
{
    BASE_ASSERT(!state->watcher.self); /* it is in the log before any member leads */
    if (begin->n_survivors == 1)
        state->replicas = state->quorum = 1;
    struct blk__file *file;
    for (uint64_t id = 0; (file = blk__ids_from(&state->files, &id)); id++) {
        blk__state_touch(state, file);
        file->epoch += file->sealed ? 0 : JUMP;
        if (!file->own_copies) {
            file->replicas = state->replicas;
            file->quorum = state->quorum;
        }
    }
    uint32_t number = 0;
    for (struct blk__server *server = state->servers, *next; server; server = next) {
        next = server->hh.next;
        if (survives(begin, server))
            server->number = number++;
        else
            give_up(state, server);
    }
    blk__state_keep_blocks(state, state->next_block, state->next_block + JUMP);
    state->next_block += JUMP;
    state->next_file += JUMP;
    state->salvage.running = true;
    add_empty(state, now_us, BLK_RECOVERED_PATH);
    if (begin->keep_files) {
        add_empty(state, now_us, BLK_KEPT_PATH);
        blk__state_keep_files(state);
    }
}

void blk__state_end_salvage(struct blk__state *state)
{
    if (state->salvage.running && blk__state_path(state, BASE_BYTES_LIT(BLK_KEPT_PATH)))
        blk__state_keep_files(state); /* also those that follow a hole */
    state->salvage.running = false;
}

/* ---- one file ---- */

static bool fits(const struct blk__file *file, const BLK_PB(SalvageFile) * in)
{
    size_t next = 0;
    uint64_t end = 0;
    for (size_t i = 0; i < file->block_count && next < in->n_blocks; i++) {
        const BLK_PB(SalvagedBlock) *left = in->blocks[next];
        const struct blk__block *block = file->blocks[i];
        if (left->block != block->id)
            continue;
        if (left->start < end || left->length == 0 ||
            (!left->replica && (!block->sealed || left->length != block->length)))
            return false;
        end = left->start + left->length;
        next++;
    }
    return next == in->n_blocks;
}

/* The watcher takes a block out of its totals when a replica leaves, and this one may have none. */
static void uncount(struct blk__state *state, struct blk__block *block)
{
    if (state->watcher.unlisted)
        state->watcher.unlisted(state->watcher.self, block, &(struct blk__block_replica){ 0 });
}

/* Makes `block` the last one of `file`. */
static void append(struct blk__state *state, struct blk__file *file, struct blk__block *block,
                   const BLK_PB(SalvagedBlock) * left)
{
    if (left->replica) {
        int at = blk__replica_of(block, left->replica->server);
        blk__state_drop_stripe(state, block);
        if (at >= 0 || block->replica_count == BLK_REPLICAS_MAX)
            blk__state_unlist(state, block, at >= 0 ? (size_t)at : 0);
        blk__state_list(state, block, left->replica->server, left->replica->generation);
    }
    state->bytes -= block->length;
    for (size_t i = 0; i < block->replica_count; i++)
        blk__state_server(state, block->replicas[i].server)->bytes -= block->length;
    block->file = file;
    for (size_t i = 0; block->stripe && i < block->stripe->count; i++)
        block->stripe->parts[i].file = file;
    BASE_RESERVE(file->blocks, file->block_cap, file->block_count + 1);
    file->blocks[file->block_count++] = block;
    blk__state_seal(state, block, left->length);
    blk__state_changed(state, block);
}

/* The file that takes the bytes of `file` from `offset` on. */
static struct blk__file *add_rest(struct blk__state *state, int64_t now_us,
                                  const struct blk__file *file, uint64_t offset)
{
    struct base_arena arena = { 0 };
    const struct blk__name *name = TAILQ_FIRST(&file->names);
    struct blk__file *rest = add_empty(
        state, now_us, name ? base_arena_printf(&arena, "%s+%" PRIu64, name->path, offset) : NULL);
    base_arena_free(&arena);
    return rest;
}

struct base_status blk__state_salvage_file(struct blk__state *state, int64_t now_us,
                                           const BLK_PB(SalvageFile) * in)
{
    struct blk__file *file = blk__state_file(state, in->file), *last = file;
    if (!state->salvage.running || !file || !fits(file, in))
        return base_status_make(BASE_FAILED_PRECONDITION, "file %" PRIu64 " cannot be salvaged so",
                                in->file);
    blk__state_touch(state, file);
    struct blk__block **blocks = file->blocks;
    size_t count = file->block_count, next = 0;
    uint64_t end = 0;
    file->blocks = NULL;
    file->length = file->block_count = file->block_cap = file->sealed_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct blk__block *block = blocks[i];
        uncount(state, block);
        if (next < in->n_blocks && in->blocks[next]->block == block->id) {
            const BLK_PB(SalvagedBlock) *left = in->blocks[next++];
            if (left->start > end)
                last = add_rest(state, now_us, file, left->start);
            append(state, last, block, left);
            end = left->start + left->length;
            continue;
        }
        if (file->name_count > 0 && block->replica_count > 0)
            blk__state_keep_blocks(state, block->id, block->id + 1);
        if (file->name_count > 0 && block->stripe)
            blk__state_keep_blocks(state, block->stripe->parts[0].id,
                                   block->stripe->parts[0].id + block->stripe->count);
        blk__state_free_block(state, block);
    }
    if (in->end_lost)
        add_rest(state, now_us, file, end + 1);
    free(blocks);
    return BASE_STATUS_OK;
}

struct base_status blk__state_adopt_block(struct blk__state *state, int64_t now_us,
                                          const BLK_PB(SalvagedBlock) * in)
{
    char path[BLK_PATH_MAX];
    if (!state->salvage.running || !in->replica || blk__state_block(state, in->block))
        return base_status_make(BASE_FAILED_PRECONDITION, "block %" PRIu64 " cannot be adopted",
                                in->block);
    snprintf(path, sizeof path, BLK_KEPT_PATH BLK_UNNAMED "block-%" PRIu64 "+%" PRIu64, in->block,
             in->start);
    struct blk__block *block =
        blk__state_add_block(state, add_empty(state, now_us, path), in->block);
    blk__state_list(state, block, in->replica->server, in->replica->generation);
    blk__state_seal(state, block, in->length);
    blk__state_changed(state, block);
    return BASE_STATUS_OK;
}
