/* state_apply.c: applies the commands of the blockmaster's log.
 *
 * Invariants:
 * 1. A file's epoch only grows. Extend, SealTail and WidenBlock of an older epoch change nothing.
 * 2. A block is sealed once, in the file's order, and its length never changes. A block that ended
 *    with length 0 leaves the file. The bytes below a file's sealed length never change.
 * 3. A command is checked whole before it changes anything. A repeated Extend gets the same answer
 *    and no second block.
 * 4. A sealed block always has a replica, or all its parts. Ids are never used again.
 * 5. The quorum of an unsealed block, min(its file's quorum, its replicas), never changes. Once
 *    there is a block, the cell's number of replicas only grows: from 1 of 1 or 2 of 2 to at most 2
 *    of 3 (ADR 0008).
 * state_salvage.c has the exceptions. */
#include <sys/param.h>

#include "base/codec.h"
#include "blockstore/blockstore.h"
#include "state.h"

typedef Strata__Blockstore__V1__Result result_t;

static struct base_status not_found(struct base_bytes path)
{
    return base_status_make(BASE_NOT_FOUND, "no file \"%.*s\"", BASE_FMT(path));
}

/* ---- taking a file's next epoch ---- */

static BASE_MUST_CHECK struct base_status take_check(const struct blk__file *file,
                                                     const BLK_PB(TakeFile) * take,
                                                     struct base_bytes path)
{
    if (!file && !take->create)
        return not_found(path);
    if (file && take->exclusive)
        return base_status_make(BASE_ALREADY_EXISTS, "file \"%.*s\" exists", BASE_FMT(path));
    if (file && take->fence && take->fence < file->fence)
        return base_status_make(
            BASE_FAILED_PRECONDITION, "file \"%.*s\" has seen fence %llu, later than %llu",
            BASE_FMT(path), (unsigned long long)file->fence, (unsigned long long)take->fence);
    if (file && file->sealed && !take->to_seal)
        return base_status_make(BASE_FAILED_PRECONDITION, "file \"%.*s\" is sealed",
                                BASE_FMT(path));
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_take(struct blk__state *state, int64_t now_us,
                                                     const BLK_PB(TakeFile) * take,
                                                     result_t *result)
{
    struct base_bytes path = ch_bytes_of(take->path);
    struct blk__file *file = blk__state_path(state, path);
    BASE_TRY(take_check(file, take, path));
    if (!file) {
        state->next_file = MAX(state->next_file, take->file);
        file = blk__state_add_file(state, state->next_file++);
        file->own_copies = take->replicas || take->quorum;
        file->replicas = take->replicas ? take->replicas : state->replicas;
        file->quorum = take->quorum ? take->quorum : take->replicas ? BLK_QUORUM : state->quorum;
        file->created_us = now_us;
        blk__state_add_name(state, file, path);
    }
    blk__state_touch(state, file);
    if (take->fence > file->fence)
        file->fence = take->fence;
    if (!file->sealed) {
        file->epoch++;
        file->allocated = 0;
    }
    result->file = file->id;
    result->epoch = file->epoch;
    result->sealed = file->sealed;
    result->length = file->length;
    return BASE_STATUS_OK;
}

/* ---- ending and adding blocks ---- */

static BASE_MUST_CHECK struct base_status find_writer(struct blk__state *state, uint64_t id,
                                                      uint64_t epoch, struct blk__file **file)
{
    *file = blk__state_file(state, id);
    if (!*file)
        return base_status_make(BASE_NOT_FOUND, "no file %llu", (unsigned long long)id);
    if ((*file)->epoch != epoch)
        return base_status_make(
            BASE_FAILED_PRECONDITION, "file %llu: epoch %llu is over, the present one is %llu",
            (unsigned long long)id, (unsigned long long)epoch, (unsigned long long)(*file)->epoch);
    return BASE_STATUS_OK;
}

static bool ended_too(BLK_PB(EndedBlock) * *ends, size_t count, uint64_t block)
{
    for (size_t i = 0; i < count; i++)
        if (ends[i]->block == block)
            return true;
    return false;
}

static BASE_MUST_CHECK struct base_status check_end(const struct blk__file *file,
                                                    const struct blk__block *block,
                                                    BLK_PB(EndedBlock) * *ends, size_t count,
                                                    uint64_t length)
{
    unsigned long long id = block->id;
    if (block->file != file)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is no part of file %llu", id,
                                (unsigned long long)file->id);
    if (block->sealed && block->length != length)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "block %llu is sealed at %llu, not at %llu", id,
                                (unsigned long long)block->length, (unsigned long long)length);
    if (block->sealed || length == 0)
        return BASE_STATUS_OK;
    for (size_t i = file->sealed_count; file->blocks[i] != block; i++)
        if (!ended_too(ends, count, file->blocks[i]->id))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "block %llu is not the next to end in file %llu", id,
                                    (unsigned long long)file->id);
    return BASE_STATUS_OK;
}

/* Checks the ends and counts the unsealed blocks among them. A block that keeps bytes ends after
 * all before it; an empty one may go at any time. The end of a block that is sealed or gone already
 * is a repetition and must say the same. */
static BASE_MUST_CHECK struct base_status check_ends(const struct blk__state *state,
                                                     const struct blk__file *file,
                                                     BLK_PB(EndedBlock) * *ends, size_t count,
                                                     size_t *covered)
{
    *covered = 0;
    for (size_t i = 0; i < count; i++) {
        unsigned long long id = ends[i]->block;
        const struct blk__block *block = blk__state_block(state, id);
        if (!block && (ends[i]->length > 0 || id >= state->next_block))
            return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is no part of file %llu",
                                    id, (unsigned long long)file->id);
        if (ended_too(ends, i, id))
            return base_status_make(BASE_INVALID_ARGUMENT, "block %llu ends twice", id);
        BASE_TRY(block ? check_end(file, block, ends, i, ends[i]->length) : BASE_STATUS_OK);
        *covered += block && !block->sealed;
    }
    return BASE_STATUS_OK;
}

static void end_blocks(struct blk__state *state, BLK_PB(EndedBlock) * *ends, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct blk__block *block = blk__state_block(state, ends[i]->block);
        if (!block || block->sealed)
            continue;
        if (ends[i]->length == 0) {
            blk__state_drop_block(state, block);
            continue;
        }
        blk__state_seal(state, block, ends[i]->length);
        blk__state_changed(state, block);
    }
}

static BASE_MUST_CHECK struct base_status check_new_block(const struct blk__file *file,
                                                          size_t unsealed,
                                                          const BLK_PB(ExtendFile) * extend)
{
    if (extend->allocated == file->allocated) {
        if (unsealed >= BLK_TAIL_MAX)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "file %llu has %zu unsealed blocks",
                                    (unsigned long long)file->id, unsealed);
        if (extend->n_servers < file->quorum || extend->n_servers > file->replicas ||
            extend->n_servers > BLK_REPLICAS_MAX)
            return base_status_make(BASE_UNAVAILABLE,
                                    "%zu servers can take a block that needs %u to %u",
                                    extend->n_servers, file->quorum, file->replicas);
        return BASE_STATUS_OK;
    }
    if (extend->allocated + 1 != file->allocated || unsealed == 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "file %llu: its writer was given %u blocks, not %u",
                                (unsigned long long)file->id, file->allocated, extend->allocated);
    return BASE_STATUS_OK;
}

static uint64_t new_block(struct blk__state *state, struct blk__file *file,
                          const BLK_PB(ExtendFile) * extend)
{
    if (extend->allocated != file->allocated)
        return file->blocks[file->block_count - 1]->id;
    state->next_block = MAX(state->next_block, extend->block);
    struct blk__block *block = blk__state_add_block(state, file, state->next_block++);
    block->epoch = file->epoch;
    for (size_t i = 0; i < extend->n_servers; i++)
        blk__state_list(state, block, extend->servers[i], 0);
    blk__state_changed(state, block);
    file->allocated++;
    return block->id;
}

static BASE_MUST_CHECK struct base_status apply_extend(struct blk__state *state,
                                                       const BLK_PB(ExtendFile) * extend,
                                                       result_t *result)
{
    struct blk__file *file;
    size_t covered;
    BASE_TRY(find_writer(state, extend->file, extend->epoch, &file));
    BASE_TRY(check_ends(state, file, extend->ends, extend->n_ends, &covered));
    size_t unsealed = file->block_count - file->sealed_count - covered;
    if (file->sealed && (extend->want_block || !extend->seal_file))
        return base_status_make(BASE_FAILED_PRECONDITION, "file %llu is sealed",
                                (unsigned long long)file->id);
    if (extend->seal_file && (unsealed > 0 || extend->want_block))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "file %llu has %zu blocks that have not ended",
                                (unsigned long long)file->id, unsealed);
    if (extend->want_block)
        BASE_TRY(check_new_block(file, unsealed, extend));
    blk__state_touch(state, file);
    end_blocks(state, extend->ends, extend->n_ends);
    if (extend->want_block)
        result->block = new_block(state, file, extend);
    if (extend->seal_file)
        file->sealed = true;
    result->file = file->id;
    result->length = file->length;
    result->sealed = file->sealed;
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_seal_tail(struct blk__state *state,
                                                          const BLK_PB(SealTail) * seal,
                                                          result_t *result)
{
    struct blk__file *file;
    size_t covered;
    BASE_TRY(find_writer(state, seal->file, seal->epoch, &file));
    BASE_TRY(check_ends(state, file, seal->ends, seal->n_ends, &covered));
    if (file->sealed_count + covered != file->block_count)
        return base_status_make(BASE_FAILED_PRECONDITION, "file %llu has more unsealed blocks",
                                (unsigned long long)file->id);
    blk__state_touch(state, file);
    end_blocks(state, seal->ends, seal->n_ends);
    if (seal->seal_file)
        file->sealed = true;
    result->file = file->id;
    result->length = file->length;
    result->sealed = file->sealed;
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_widen(struct blk__state *state,
                                                      const BLK_PB(WidenBlock) * widen)
{
    struct blk__file *file;
    BASE_TRY(find_writer(state, widen->file, widen->epoch, &file));
    struct blk__block *block = blk__state_block(state, widen->block);
    if (!block || block->file != file || !blk__is_narrow(block) ||
        blk__replica_of(block, widen->server) >= 0)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu cannot take server %016llx",
                                (unsigned long long)widen->block,
                                (unsigned long long)widen->server);
    blk__state_touch(state, file);
    blk__state_list(state, block, widen->server, 0);
    blk__state_changed(state, block);
    return BASE_STATUS_OK;
}

/* ---- names ---- */

void blk__state_unname(struct blk__state *state, struct blk__name *name, int64_t now_us)
{
    struct blk__file *file = name->file;
    blk__state_drop_name(state, name);
    if (file->name_count == 0) {
        file->deleted_us = now_us;
        blk__state_trash(state, file);
    }
}

static BASE_MUST_CHECK struct base_status apply_rename(struct blk__state *state, int64_t now_us,
                                                       const BLK_PB(RenameFile) * rename)
{
    struct base_bytes from = ch_bytes_of(rename->from), to = ch_bytes_of(rename->to);
    struct blk__name *old = blk__state_find_name(state, from),
                     *there = blk__state_find_name(state, to);
    if (!old)
        return not_found(from);
    if (old == there)
        return BASE_STATUS_OK;
    if (there && !rename->replace)
        return base_status_make(BASE_ALREADY_EXISTS, "file \"%.*s\" exists", BASE_FMT(to));
    if (there)
        blk__state_unname(state, there, now_us);
    struct blk__file *file = old->file;
    blk__state_add_name(state, file, to);
    blk__state_drop_name(state, old);
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_link(struct blk__state *state,
                                                     const BLK_PB(LinkFile) * link)
{
    struct base_bytes existing = ch_bytes_of(link->existing), name = ch_bytes_of(link->name);
    struct blk__file *file = blk__state_path(state, existing);
    if (!file)
        return not_found(existing);
    if (!file->sealed)
        return base_status_make(BASE_FAILED_PRECONDITION, "file \"%.*s\" is not sealed",
                                BASE_FMT(existing));
    if (blk__state_find_name(state, name))
        return base_status_make(BASE_ALREADY_EXISTS, "file \"%.*s\" exists", BASE_FMT(name));
    blk__state_add_name(state, file, name);
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_delete(struct blk__state *state, int64_t now_us,
                                                       const BLK_PB(DeleteFile) * del)
{
    struct blk__name *name = blk__state_find_name(state, ch_bytes_of(del->path));
    if (!name)
        return not_found(ch_bytes_of(del->path));
    if (del->remember)
        blk__state_remember(state, name->file, ch_bytes_of(del->path));
    blk__state_unname(state, name, now_us);
    if (base_bytes_eq_str(ch_bytes_of(del->path), BLK_KEPT_PATH))
        blk__state_release_kept(state);
    return BASE_STATUS_OK;
}

/* ---- replicas ---- */

static BASE_MUST_CHECK struct base_status apply_replicas(struct blk__state *state,
                                                         const BLK_PB(ChangeReplicas) * change)
{
    struct blk__block *block = blk__state_block(state, change->block);
    unsigned long long id = change->block;
    if (!block)
        return base_status_make(BASE_NOT_FOUND, "no block %llu", id);
    if (!block->sealed)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is not sealed", id);
    int at = change->add_server ? blk__replica_of(block, change->add_server) : -1;
    if (change->add_server && at < 0 && block->replica_count == BLK_REPLICAS_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "block %llu has %d replicas", id,
                                BLK_REPLICAS_MAX);
    blk__state_touch(state, block->file);
    if (at >= 0)
        blk__state_unlist(state, block, (size_t)at);
    if (change->add_server)
        blk__state_list(state, block, change->add_server, change->add_generation);
    at = change->remove_server ? blk__replica_of(block, change->remove_server) : -1;
    bool last = at >= 0 && block->replica_count == 1 && !blk__has_all_parts(block);
    if (at >= 0 && !last)
        blk__state_unlist(state, block, (size_t)at);
    blk__state_changed(state, block);
    if (last)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu would have no replica", id);
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status apply_set_copies(struct blk__state *state,
                                                           const BLK_PB(SetCopies) * set)
{
    if (set->replicas == 0 || set->replicas > BLK_REPLICAS_WANTED ||
        set->quorum != set->replicas / 2 + 1)
        return base_status_make(BASE_INVALID_ARGUMENT, "%u replicas with a quorum of %u",
                                set->replicas, set->quorum);
    if (set->replicas < state->replicas && state->next_block > 1)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%u replicas a block: there are blocks with %u", set->replicas,
                                state->replicas);
    state->replicas = set->replicas;
    state->quorum = set->quorum;
    struct blk__file *file;
    for (uint64_t id = 0; (file = blk__ids_from(&state->files, &id)); id++) {
        if (file->own_copies)
            continue;
        blk__state_touch(state, file);
        file->replicas = set->replicas;
        file->quorum = set->quorum;
    }
    return BASE_STATUS_OK;
}

/* ---- any command ---- */

struct base_status blk__state_run(struct blk__state *state, const BLK_PB(Command) * c,
                                  result_t *result)
{
    switch (c->change_case) {
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_TAKE:
        return apply_take(state, c->now_us, c->take, result);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_EXTEND:
        return apply_extend(state, c->extend, result);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SEAL_TAIL:
        return apply_seal_tail(state, c->seal_tail, result);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_WIDEN:
        return apply_widen(state, c->widen);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_RENAME:
        return apply_rename(state, c->now_us, c->rename);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_LINK:
        return apply_link(state, c->link);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_DELETE:
        return apply_delete(state, c->now_us, c->delete_);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_PURGE:
        result->count = blk__state_purge(state, c->purge->from_file, c->purge->before_us);
        return BASE_STATUS_OK;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_CHANGE_REPLICAS:
        return apply_replicas(state, c->change_replicas);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SET_COPIES:
        return apply_set_copies(state, c->set_copies);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SET_SERVER:
        blk__state_set_server(state, c->set_server->server, ch_bytes_of(c->set_server->address),
                              ch_bytes_of(c->set_server->machine), ch_bytes_of(c->set_server->rack),
                              ch_bytes_of(c->set_server->zone));
        return BASE_STATUS_OK;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SET_PARTS:
        return blk__state_set_parts(state, c->set_parts);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_BEGIN_SALVAGE:
        blk__state_begin_salvage(state, c->now_us, c->begin_salvage);
        return BASE_STATUS_OK;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SALVAGE_FILE:
        return blk__state_salvage_file(state, c->now_us, c->salvage_file);
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_END_SALVAGE:
        blk__state_end_salvage(state);
        return BASE_STATUS_OK;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_ADOPT_BLOCK:
        return blk__state_adopt_block(state, c->now_us, c->adopt_block);
    default:
        return base_status_make(BASE_UNIMPLEMENTED, "a command of an unknown kind");
    }
}

void blk__state_apply(struct blk__state *state, struct base_bytes command, struct base_buf *reply)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    result_t result;
    strata__blockstore__v1__result__init(&result);
    struct base_status status =
        ch_proto_decode(&strata__blockstore__v1__command__descriptor, command, &arena, &message);
    if (!base_failed(status))
        status = blk__state_run(state, (const BLK_PB(Command) *)message, &result);
    result.code = status.code;
    if (base_failed(status))
        result.text = ch_data_str(base_arena_strdup(&arena, base_status_text(&status)));
    base_status_free(&status);
    ch_proto_encode(&result.base, reply);
    base_arena_free(&arena);
}
