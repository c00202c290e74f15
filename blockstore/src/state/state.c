/* state.c: builds the blockmaster's state and finds things in it. Changes are in state_apply.c,
 * snapshots in state_save.c. */
#include "state.h"

#include <stdlib.h>
#include <sys/param.h>

static int name_cmp(const struct blk__name *a, const struct blk__name *b)
{
    return base_bytes_cmp(base_bytes(a->path, a->len), base_bytes(b->path, b->len));
}
RB_GENERATE_INTERNAL(blk__names, blk__name, by_path, name_cmp, __attribute__((unused)) static)

static int trash_cmp(const struct blk__file *a, const struct blk__file *b)
{
    if (a->deleted_us != b->deleted_us)
        return a->deleted_us < b->deleted_us ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}
RB_GENERATE_INTERNAL(blk__trash, blk__file, in_trash, trash_cmp, __attribute__((unused)) static)

void blk__state_init(struct blk__state *state)
{
    *state = (struct blk__state){
        .next_file = 1, .next_block = 1, .replicas = BLK_REPLICAS_WANTED, .quorum = BLK_QUORUM
    };
    RB_INIT(&state->names);
}

void blk__state_drop_name(struct blk__state *state, struct blk__name *name)
{
    blk__state_touch(state, name->file);
    RB_REMOVE(blk__names, &state->names, name);
    TAILQ_REMOVE(&name->file->names, name, of_file);
    name->file->name_count--;
    free(name);
}

void blk__state_free_block(struct blk__state *state, struct blk__block *block)
{
    blk__state_drop_stripe(state, block);
    while (block->replica_count > 0)
        blk__state_unlist(state, block, block->replica_count - 1);
    state->bytes -= block->length;
    blk__ids_take(&state->blocks, block->id);
    blk__ids_take(&state->growing, block->id);
    free(block->replicas);
    free(block);
}

void blk__state_drop_block(struct blk__state *state, struct blk__block *block)
{
    struct blk__file *file = block->file;
    size_t at = file->sealed_count;
    while (at < file->block_count && file->blocks[at] != block)
        at++;
    BASE_ASSERT(at < file->block_count);
    memmove(&file->blocks[at], &file->blocks[at + 1],
            (file->block_count - at - 1) * sizeof *file->blocks);
    file->block_count--;
    blk__state_free_block(state, block);
}

static void file_free(void *value)
{
    struct blk__file *file = value;
    for (struct blk__name *name = TAILQ_FIRST(&file->names), *next; name; name = next) {
        next = TAILQ_NEXT(name, of_file);
        free(name);
    }
    for (size_t i = 0; i < file->block_count; i++) {
        blk__stripe_free(file->blocks[i]->stripe);
        free(file->blocks[i]->replicas);
        free(file->blocks[i]);
    }
    free(file->blocks);
    free(file->former_names);
    free(file);
}

static void server_free_texts(struct blk__server *server)
{
    free(server->address);
    free(server->machine);
    free(server->rack);
    free(server->zone);
}

void blk__state_drop_server(struct blk__state *state, struct blk__server *server)
{
    HASH_DEL(state->servers, server);
    server_free_texts(server);
    free(server->blocks);
    free(server);
}

void blk__state_free(struct blk__state *state)
{
    struct blk__server *server, *next;
    blk__state_save_end(state);
    blk__ids_clear(&state->files, file_free);
    blk__ids_clear(&state->blocks, NULL);
    blk__ids_clear(&state->parts, NULL);
    blk__ids_clear(&state->growing, NULL);
    blk__ids_clear(&state->salvage.lost, NULL);
    free(state->salvage.kept);
    HASH_ITER(hh, state->servers, server, next)
    blk__state_drop_server(state, server);
}

/* ---- the trash ---- */

void blk__state_trash(struct blk__state *state, struct blk__file *file)
{
    RB_INSERT(blk__trash, &state->trash, file);
    state->unnamed_files++;
}

void blk__state_untrash(struct blk__state *state, struct blk__file *file)
{
    RB_REMOVE(blk__trash, &state->trash, file);
    state->unnamed_files--;
}

struct blk__file *blk__state_trash_next(struct blk__state *state, struct blk__file *file)
{
    return file ? RB_NEXT(blk__trash, 0, file) : RB_MIN(blk__trash, &state->trash);
}

bool blk__state_trash_due(struct blk__state *state, size_t blocks, uint64_t from_file,
                          int64_t *before_us)
{
    size_t work = 0;
    for (struct blk__file *file = RB_MIN(blk__trash, &state->trash);
         file && file->deleted_us <= *before_us; file = RB_NEXT(blk__trash, 0, file)) {
        work += file->id >= from_file ? 1 + file->block_count : 0;
        if (work >= blocks)
            *before_us = file->deleted_us;
    }
    return work > 0;
}

uint32_t blk__state_purge(struct blk__state *state, uint64_t from_file, int64_t before_us)
{
    uint32_t count = 0;
    for (struct blk__file *file = RB_MIN(blk__trash, &state->trash), *next;
         file && file->deleted_us <= before_us; file = next) {
        next = RB_NEXT(blk__trash, 0, file);
        if (file->id < from_file)
            continue;
        count++;
        blk__state_touch(state, file);
        blk__state_untrash(state, file);
        while (file->block_count > 0)
            blk__state_free_block(state, file->blocks[--file->block_count]);
        file_free(blk__ids_take(&state->files, file->id));
    }
    return count;
}

/* ---- looking ---- */

struct blk__name *blk__state_find_name(const struct blk__state *state, struct base_bytes path)
{
    struct blk__name *name = blk__state_name_from(state, path, true);
    return name && base_bytes_eq(path, base_bytes(name->path, name->len)) ? name : NULL;
}

struct blk__file *blk__state_path(const struct blk__state *state, struct base_bytes path)
{
    struct blk__name *name = blk__state_find_name(state, path);
    return name ? name->file : 0;
}

struct blk__file *blk__state_file(const struct blk__state *state, uint64_t id)
{
    return blk__ids_get(&state->files, id);
}

struct blk__block *blk__state_block(const struct blk__state *state, uint64_t id)
{
    struct blk__block *block = blk__ids_get(&state->blocks, id);
    return block ? block : blk__ids_get(&state->parts, id);
}

struct blk__server *blk__state_server(const struct blk__state *state, uint64_t id)
{
    struct blk__server *server;
    HASH_FIND_BYHASHVALUE(hh, state->servers, &id, sizeof id, (unsigned)id,
                          server); /* ids are random */
    return server;
}

struct blk__name *blk__state_name_from(const struct blk__state *state, struct base_bytes after,
                                       bool inclusive)
{
    struct blk__name *name = RB_ROOT(&state->names), *best = 0;
    while (name) {
        int order = base_bytes_cmp(base_bytes(name->path, name->len), after);
        if (order > 0 || (order == 0 && inclusive)) {
            best = name;
            name = RB_LEFT(name, by_path);
        } else {
            name = RB_RIGHT(name, by_path);
        }
    }
    return best;
}

struct blk__name *blk__state_name_next(struct blk__name *name)
{
    return RB_NEXT(blk__names, 0, name);
}

int blk__replica_of(const struct blk__block *block, uint64_t server)
{
    for (uint32_t i = 0; i < block->replica_count; i++)
        if (block->replicas[i].server == server)
            return (int)i;
    return -1;
}

static bool path_char(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c && strchr("-_.=+:,@%", c));
}

struct base_status blk__path_check(struct base_bytes path)
{
    struct base_arena arena = { 0 };
    const char *shown = base_bytes_show(&arena, path, 80), *wrong = 0;
    size_t name = 0;
    if (path.len == 0 || path.data[0] != '/')
        wrong = "does not begin with /";
    else if (path.len > BLK_PATH_MAX)
        wrong = "is longer than 1024 bytes";
    for (size_t i = 1; i < path.len && !wrong; i++) {
        if (path.data[i] == '/')
            wrong = name ? 0 : "has an empty name";
        else if (!path_char(path.data[i]))
            wrong = "has a character other than -_.=+:,@%a-zA-Z0-9";
        name = path.data[i] == '/' ? 0 : name + 1;
        if (name > 255)
            wrong = "has a name longer than 255 bytes";
    }
    if (!wrong && name == 0)
        wrong = "ends without a name";
    struct base_status status = BASE_STATUS_OK;
    if (wrong)
        status = base_status_make(BASE_INVALID_ARGUMENT, "path \"%s\" %s", shown, wrong);
    base_arena_free(&arena);
    return status;
}

/* ---- building ---- */

struct blk__file *blk__state_add_file(struct blk__state *state, uint64_t id)
{
    struct blk__file *file = base_calloc(1, sizeof *file);
    file->id = id;
    TAILQ_INIT(&file->names);
    blk__ids_put(&state->files, id, file);
    return file;
}

struct blk__block *blk__state_add_block(struct blk__state *state, struct blk__file *file,
                                        uint64_t id)
{
    struct blk__block *block = base_calloc(1, sizeof *block);
    block->id = id;
    block->file = file;
    blk__ids_put(&state->blocks, id, block);
    blk__ids_put(&state->growing, id, block);
    BASE_RESERVE(file->blocks, file->block_cap, file->block_count + 1);
    file->blocks[file->block_count++] = block;
    return block;
}

void blk__state_add_name(struct blk__state *state, struct blk__file *file, struct base_bytes path)
{
    struct blk__name *name = base_malloc(sizeof *name + path.len + 1);
    blk__state_touch(state, file);
    name->file = file;
    name->len = path.len;
    if (path.len)
        memcpy(name->path, path.data, path.len);
    name->path[path.len] = 0;
    BASE_ASSERT(!RB_INSERT(blk__names, &state->names, name));
    TAILQ_INSERT_TAIL(&file->names, name, of_file);
    file->name_count++;
}

void blk__state_set_server(struct blk__state *state, uint64_t id, struct base_bytes address,
                           struct base_bytes machine, struct base_bytes rack,
                           struct base_bytes zone)
{
    struct blk__server *server = blk__state_server(state, id);
    if (!server) {
        server = base_calloc(1, sizeof *server);
        server->id = id;
        server->number = HASH_COUNT(state->servers);
        HASH_ADD_BYHASHVALUE(hh, state->servers, id, sizeof id, (unsigned)id, server);
    }
    server_free_texts(server);
    server->address = base_bytes_strdup(address);
    server->machine = base_bytes_strdup(machine);
    server->rack = base_bytes_strdup(rack);
    server->zone = base_bytes_strdup(zone);
}

/* ---- replicas ---- */

void blk__state_changed(struct blk__state *state, struct blk__block *block)
{
    if (state->watcher.changed)
        state->watcher.changed(state->watcher.self, block);
}

void blk__state_list(struct blk__state *state, struct blk__block *block, uint64_t id,
                     uint64_t generation)
{
    struct blk__server *server = blk__state_server(state, id);
    if (!server) { /* no master proposes that, but such a command is valid */
        struct base_bytes none = BASE_BYTES_EMPTY;
        blk__state_set_server(state, id, none, none, none, none);
        server = blk__state_server(state, id);
    }
    if (server->block_count == server->block_cap) {
        server->block_cap += server->block_cap / 2 + 16;
        server->blocks = base_realloc(server->blocks, server->block_cap * sizeof *server->blocks);
    }
    size_t room = MAX(block->replica_count + 1, BLK_REPLICAS_WANTED);
    if (!block->replicas || room > BLK_REPLICAS_WANTED)
        block->replicas = base_realloc(block->replicas, room * sizeof *block->replicas);
    block->replicas[block->replica_count++] = (struct blk__block_replica){
        .server = id, .generation = generation, .slot = (uint32_t)server->block_count
    };
    server->blocks[server->block_count++] = block;
    server->bytes += block->length;
}

void blk__state_unlist(struct blk__state *state, struct blk__block *block, size_t index)
{
    struct blk__block_replica *replica = &block->replicas[index];
    struct blk__server *server = blk__state_server(state, replica->server);
    if (state->watcher.unlisted)
        state->watcher.unlisted(state->watcher.self, block, replica);
    struct blk__block *last = server->blocks[--server->block_count];
    server->blocks[replica->slot] = last;
    last->replicas[blk__replica_of(last, server->id)].slot = replica->slot;
    server->bytes -= block->length;
    memmove(replica, replica + 1, (--block->replica_count - index) * sizeof *replica);
}

void blk__state_seal(struct blk__state *state, struct blk__block *block, uint64_t length)
{
    struct blk__file *file = block->file;
    BASE_ASSERT(file->blocks[file->sealed_count] == block);
    block->sealed = true;
    block->start = file->length;
    block->length = length;
    file->length += length;
    file->sealed_count++;
    state->bytes += length;
    blk__ids_take(&state->growing, block->id);
    for (size_t i = 0; i < block->replica_count; i++)
        blk__state_server(state, block->replicas[i].server)->bytes += block->length;
}
