/* state_save.c: saves the blockmaster's state as a snapshot (message State) and loads it. Saving a
 * loaded state gives the same state.
 *
 * Protobuf allows a message's fields in any order. So both directions handle one file at a time.
 * A snapshot goes through the files by id while commands are applied. A file that is about to
 * change is saved out of turn. So the snapshot has each file once, as it was at the beginning. */
#include "base/codec.h"
#include "chassis/version.h"
#include "state.h"

enum { WIRE_BITS = 3, WIRE_VARINT = 0, WIRE_BYTES = 2, STEP_BYTES = 16 * 1024 };
enum { FILES_TAG = 4 << WIRE_BITS | WIRE_BYTES }; /* State.files */

static BLK_PB(BlockState) * save_block(const struct blk__block *block, struct base_arena *arena)
{
    BLK_PB(BlockState) *out = BLK_NEW(arena, BlockState, block_state);
    out->block = block->id;
    out->epoch = block->epoch;
    out->length = block->length;
    out->sealed = block->sealed;
    out->n_replicas = block->replica_count;
    out->replicas = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaState) *, block->replica_count);
    for (uint32_t i = 0; i < block->replica_count; i++) {
        out->replicas[i] = BLK_NEW(arena, ReplicaState, replica_state);
        out->replicas[i]->server = block->replicas[i].server;
        out->replicas[i]->generation = block->replicas[i].generation;
    }
    if (!block->stripe || block->stripe->whole != block)
        return out;
    out->data_parts = block->stripe->data;
    out->parts = BASE_NEW_ARRAY(arena, BLK_PB(BlockState) *, block->stripe->count);
    for (size_t i = 0; i < block->stripe->count; i++)
        out->parts[out->n_parts++] = save_block(&block->stripe->parts[i], arena);
    return out;
}

static BLK_PB(FileState) * save_file(const struct blk__file *file, struct base_arena *arena)
{
    BLK_PB(FileState) *out = BLK_NEW(arena, FileState, file_state);
    out->file = file->id;
    out->epoch = file->epoch;
    out->fence = file->fence;
    out->sealed = file->sealed;
    out->replicas = file->replicas;
    out->quorum = file->quorum;
    out->own_copies = file->own_copies;
    out->allocated = file->allocated;
    out->created_us = file->created_us;
    out->deleted_us = file->deleted_us;
    if (file->former_names)
        out->former_names = ch_data_str(file->former_names);
    out->names = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, file->name_count);
    const struct blk__name *name;
    TAILQ_FOREACH(name, &file->names, of_file)
    out->names[out->n_names++] = ch_data_of(base_bytes(name->path, name->len));
    out->blocks = BASE_NEW_ARRAY(arena, BLK_PB(BlockState) *, file->block_count);
    for (size_t i = 0; i < file->block_count; i++)
        out->blocks[out->n_blocks++] = save_block(file->blocks[i], arena);
    return out;
}

static void put_file(struct base_buf *out, const struct blk__file *file)
{
    struct base_arena arena = { 0 };
    base_buf_put_varint(out, FILES_TAG);
    base_buf_put_lenbytes(out, ch_proto_bytes(&arena, &save_file(file, &arena)->base));
    base_arena_free(&arena);
}

void blk__state_touch(struct blk__state *state, const struct blk__file *file)
{
    if (!state->saving.out || file->id < state->saving.next || file->id >= state->saving.end ||
        blk__ids_get(&state->saving.early, file->id))
        return;
    put_file(state->saving.out, file);
    blk__ids_add(&state->saving.early, file->id);
}

void blk__state_save_end(struct blk__state *state)
{
    state->saving.out = NULL;
    blk__ids_clear(&state->saving.early, NULL);
}

bool blk__state_save_more(struct blk__state *state)
{
    struct base_buf *out = state->saving.out;
    if (!out)
        return false;
    for (size_t until = out->len + STEP_BYTES; out->len < until; state->saving.next++) {
        const struct blk__file *file = blk__ids_from(&state->files, &state->saving.next);
        if (!file || file->id >= state->saving.end) {
            blk__state_save_end(state);
            return false;
        }
        if (!blk__ids_take(&state->saving.early, file->id))
            put_file(out, file);
    }
    return true;
}

static BLK_PB(Salvage) * save_salvage(const struct blk__salvage *salvage, struct base_arena *arena)
{
    BLK_PB(Salvage) *out = BLK_NEW(arena, Salvage, salvage);
    out->running = salvage->running;
    out->kept = salvage->kept;
    out->n_kept = salvage->kept_count;
    out->lost_servers = BASE_NEW_ARRAY(arena, uint64_t, salvage->lost.count);
    for (uint64_t id = 0; out->n_lost_servers < salvage->lost.count; id++)
        if (blk__ids_from(&salvage->lost, &id))
            out->lost_servers[out->n_lost_servers++] = id;
    return out;
}

void blk__state_save(struct blk__state *state, struct base_buf *buf)
{
    struct base_arena arena = { 0 };
    BLK_PB(State) *out = BLK_NEW(&arena, State, state);
    out->next_file = state->next_file;
    out->next_block = state->next_block;
    out->replicas = state->replicas;
    out->quorum = state->quorum;
    if (state->salvage.kept_count + state->salvage.lost.count > 0) /* the log was recovered */
        out->salvage = save_salvage(&state->salvage, &arena);
    const struct blk__server *server;
    out->servers = BASE_NEW_ARRAY(&arena, BLK_PB(ServerState) *, HASH_COUNT(state->servers));
    for (server = state->servers; server; server = server->hh.next) {
        BLK_PB(ServerState) *s = BLK_NEW(&arena, ServerState, server_state);
        s->server = server->id;
        s->address = ch_data_str(server->address);
        s->machine = ch_data_str(server->machine);
        s->rack = ch_data_str(server->rack);
        s->zone = ch_data_str(server->zone);
        out->servers[out->n_servers++] = s;
    }
    ch_proto_encode(&out->base, buf);
    base_arena_free(&arena);
    BASE_ASSERT(!state->saving.out);
    state->saving.out = buf;
    state->saving.next = 0;
    state->saving.end = state->next_file;
}

static bool load_replicas(struct blk__state *state, struct blk__block *block,
                          const BLK_PB(BlockState) * in)
{
    for (size_t i = 0; i < in->n_replicas; i++) {
        if (i == BLK_REPLICAS_MAX || blk__replica_of(block, in->replicas[i]->server) >= 0)
            return false;
        blk__state_list(state, block, in->replicas[i]->server, in->replicas[i]->generation);
    }
    return true;
}

static bool load_block(struct blk__state *state, struct blk__file *file,
                       const BLK_PB(BlockState) * in)
{
    if (blk__state_block(state, in->block) ||
        (in->sealed && file->sealed_count != file->block_count))
        return false;
    struct blk__block *block = blk__state_add_block(state, file, in->block);
    block->epoch = in->epoch;
    if (in->sealed)
        blk__state_seal(state, block, in->length);
    if (in->n_parts > 0 &&
        !blk__state_add_stripe(state, block, in->data_parts, in->n_parts, in->parts[0]->block))
        return false;
    for (size_t i = 0; i < in->n_parts; i++)
        if (!load_replicas(state, &block->stripe->parts[i], in->parts[i]))
            return false;
    return load_replicas(state, block, in);
}

static bool load_file(struct blk__state *state, const BLK_PB(FileState) * in)
{
    if (blk__state_file(state, in->file))
        return false;
    struct blk__file *file = blk__state_add_file(state, in->file);
    file->epoch = in->epoch;
    file->fence = in->fence;
    file->sealed = in->sealed;
    file->replicas = in->replicas;
    file->quorum = in->quorum;
    file->own_copies = in->own_copies;
    file->allocated = in->allocated;
    file->created_us = in->created_us;
    file->deleted_us = in->deleted_us;
    if (in->former_names.len)
        file->former_names = base_bytes_strdup(ch_bytes_of(in->former_names));
    if (in->n_names == 0)
        blk__state_trash(state, file);
    for (size_t i = 0; i < in->n_names; i++) {
        if (blk__state_find_name(state, ch_bytes_of(in->names[i])))
            return false;
        blk__state_add_name(state, file, ch_bytes_of(in->names[i]));
    }
    for (size_t i = 0; i < in->n_blocks; i++)
        if (!load_block(state, file, in->blocks[i]))
            return false;
    return true;
}

static void load_salvage(struct blk__salvage *salvage, const BLK_PB(Salvage) * in)
{
    salvage->running = in->running;
    for (size_t i = 0; i < in->n_lost_servers; i++)
        blk__ids_add(&salvage->lost, in->lost_servers[i]);
    BASE_RESERVE(salvage->kept, salvage->kept_cap, salvage->kept_count + in->n_kept);
    for (size_t i = 0; i < in->n_kept; i++)
        salvage->kept[salvage->kept_count++] = in->kept[i];
}

/* `field` is one field of a State, and so a State itself. */
static BASE_MUST_CHECK struct base_status load_field(struct blk__state *state,
                                                     struct base_bytes field,
                                                     struct base_arena *arena)
{
    ProtobufCMessage *message;
    BASE_TRY(ch_proto_decode(&strata__blockstore__v1__state__descriptor, field, arena, &message));
    BASE_TRY(ch_level_readable(ch_message_level(message)));
    const BLK_PB(State) *in = (const BLK_PB(State) *)message;
    state->next_file = in->next_file ? in->next_file : state->next_file;
    state->next_block = in->next_block ? in->next_block : state->next_block;
    state->replicas = in->replicas ? in->replicas : state->replicas;
    state->quorum = in->quorum ? in->quorum : state->quorum;
    if (in->salvage)
        load_salvage(&state->salvage, in->salvage);
    if (in->n_servers > 0) {
        const BLK_PB(ServerState) *s = in->servers[0];
        blk__state_set_server(state, s->server, ch_bytes_of(s->address), ch_bytes_of(s->machine),
                              ch_bytes_of(s->rack), ch_bytes_of(s->zone));
    }
    if (in->n_files > 0 && !load_file(state, in->files[0]))
        return base_status_make(BASE_DATA_LOSS, "the snapshot contradicts itself");
    return BASE_STATUS_OK;
}

static bool skip_field(struct base_bytes *in)
{
    uint64_t tag, number;
    struct base_bytes bytes;
    if (!base_take_varint(in, &tag))
        return false;
    uint64_t wire = tag % (1 << WIRE_BITS);
    return wire == WIRE_VARINT ? base_take_varint(in, &number)
                               : wire == WIRE_BYTES && base_take_lenbytes(in, &bytes);
}

struct base_status blk__state_load(struct blk__state *state, struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    BASE_ASSERT(!state->watcher.self); /* a leader takes no snapshot from another member */
    blk__state_free(state);
    blk__state_init(state);
    while (bytes.len > 0 && !base_failed(status)) {
        struct base_bytes from = bytes;
        status = skip_field(&bytes)
                     ? load_field(state, base_bytes(from.data, from.len - bytes.len), &arena)
                     : base_status_make(BASE_DATA_LOSS, "the snapshot has a broken field");
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
    return status;
}
