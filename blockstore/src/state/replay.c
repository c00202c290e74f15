/* replay.c: see replay.h. Commands go through blk__state_run, as when the log serves.
 *
 * A lost command may have taken an id. So a command behind a gap creates a file or a block only if
 * it names the id itself, as commands do from feature level 5 on.
 *
 * A lost command may also have created a file, or begun or ended one of its blocks. Later commands
 * of such a *doubtful* file only tell which blocks it has. These stay unsealed, so master_salvage.c
 * takes their offsets and lengths from the replicas. */
#include "replay.h"

#include <sys/param.h>

#include "chassis/version.h"

static enum base_code run(struct blk__state *state, const BLK_PB(Command) * command)
{
    BLK_PB(Result) result = STRATA__BLOCKSTORE__V1__RESULT__INIT;
    return base_status_drop(blk__state_run(state, command, &result));
}

/* ---- doubtful files ---- */

/* The blocks of a file are in the order of their ids. NULL: it is known already. */
static struct blk__block *note_block(struct blk__state *state, struct blk__file *file, uint64_t id)
{
    if (blk__state_block(state, id))
        return NULL;
    struct blk__block *block = blk__state_add_block(state, file, id);
    size_t at = file->block_count - 1;
    for (; at > file->sealed_count && file->blocks[at - 1]->id > id; at--)
        file->blocks[at] = file->blocks[at - 1];
    file->blocks[at] = block;
    state->next_block = MAX(state->next_block, id + 1);
    return block;
}

static void note_blocks(struct blk__state *state, struct blk__file *file,
                        const BLK_PB(ExtendFile) * extend)
{
    for (size_t i = 0; i < extend->n_ends; i++) {
        struct blk__block *block = blk__state_block(state, extend->ends[i]->block);
        if (extend->ends[i]->length > 0)
            note_block(state, file, extend->ends[i]->block);
        else if (block && block->file == file && !block->sealed)
            blk__state_drop_block(state, block);
    }
    struct blk__block *block = extend->block ? note_block(state, file, extend->block) : NULL;
    for (size_t i = 0; block && i < extend->n_servers && i < BLK_REPLICAS_MAX; i++)
        blk__state_list(state, block, extend->servers[i], 0);
    file->epoch = extend->epoch;
    file->sealed = extend->seal_file;
}

/* For a file whose creation is lost. */
static struct blk__file *note_file(struct blk__replay *replay, int64_t now_us,
                                   const BLK_PB(ExtendFile) * extend)
{
    struct blk__state *state = replay->state;
    struct blk__file *file = blk__state_add_file(state, extend->file);
    file->replicas = state->replicas;
    file->quorum = state->quorum;
    file->created_us = now_us;
    if (extend->path.len && !blk__state_find_name(state, ch_bytes_of(extend->path)))
        blk__state_add_name(state, file, ch_bytes_of(extend->path));
    else
        blk__state_trash(state, file);
    state->next_file = MAX(state->next_file, file->id + 1);
    blk__ids_add(&replay->doubtful, file->id);
    return file;
}

/* ---- commands behind a gap ---- */

static void replay_extend(struct blk__replay *replay, const BLK_PB(Command) * command,
                          const BLK_PB(ExtendFile) * extend)
{
    struct blk__file *file = blk__state_file(replay->state, extend->file);
    bool lacks_id = extend->want_block && !extend->block;
    file = file ? file : note_file(replay, command->now_us, extend);
    if (file->sealed || extend->epoch < file->epoch) /* it has failed, or was a repetition */
        return;
    if (!lacks_id && !blk__ids_get(&replay->doubtful, file->id) &&
        run(replay->state, command) == BASE_OK)
        return;
    replay->skipped += lacks_id;
    blk__ids_add(&replay->doubtful, file->id);
    note_blocks(replay->state, file, extend);
}

static void replay_behind_gap(struct blk__replay *replay, const BLK_PB(Command) * c)
{
    struct blk__file *file;
    bool lacks_id = false;
    switch (c->change_case) {
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_EXTEND:
        replay_extend(replay, c, c->extend);
        return;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SEAL_TAIL:
        replay_extend(replay, c,
                      &(BLK_PB(ExtendFile)){ .file = c->seal_tail->file,
                                             .epoch = c->seal_tail->epoch,
                                             .n_ends = c->seal_tail->n_ends,
                                             .ends = c->seal_tail->ends,
                                             .seal_file = c->seal_tail->seal_file });
        return;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_PURGE: /* a lost link may have kept a file */
        return;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_LINK: /* the seal before it may be lost */
        file = blk__state_path(replay->state, ch_bytes_of(c->link->existing));
        if (file && blk__ids_get(&replay->doubtful, file->id))
            file->sealed = true;
        break;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_TAKE:
        lacks_id = c->take->create && !c->take->file;
        break;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SET_PARTS:
        lacks_id = c->set_parts->parts && !c->set_parts->first_part;
        break;
    default: /* the others name all that they change */
        break;
    }
    if (lacks_id)
        replay->skipped++;
    else
        run(replay->state, c);
}

static struct base_status replay_decoded(struct blk__replay *replay, BLK_PB(Command) * command)
{
    BASE_TRY(ch_level_readable(ch_message_level(&command->base)));
    if (!command->change_case)
        return base_status_make(BASE_DATA_LOSS, "the log has a command of an unknown kind");
    if (command->change_case == STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_DELETE)
        command->delete_->remember = true; /* also in a log of an earlier level */
    if (replay->blocks_from)
        replay_behind_gap(replay, command);
    else
        run(replay->state, command);
    return BASE_STATUS_OK;
}

struct base_status blk__replay_command(struct blk__replay *replay, struct base_bytes command,
                                       int64_t *now_us)
{
    struct base_arena arena = { 0 };
    BLK_PB(Command) * decoded;
    struct base_status status = ch_proto_decode(&strata__blockstore__v1__command__descriptor,
                                                command, &arena, (ProtobufCMessage **)&decoded);
    if (!base_failed(status)) {
        *now_us = decoded->now_us;
        status = replay_decoded(replay, decoded);
    }
    base_arena_free(&arena);
    return status;
}

void blk__replay_gap(struct blk__replay *replay)
{
    const struct blk__file *file;
    if (!replay->blocks_from)
        replay->blocks_from = replay->state->next_block;
    for (uint64_t id = 0; (file = blk__ids_from(&replay->state->files, &id)); id++)
        if (!file->sealed)
            blk__ids_add(&replay->doubtful, id);
}

void blk__replay_end(struct blk__replay *replay)
{
    if (replay->blocks_from)
        blk__state_keep_blocks(replay->state, replay->blocks_from, replay->state->next_block);
    blk__ids_clear(&replay->doubtful, NULL);
}
