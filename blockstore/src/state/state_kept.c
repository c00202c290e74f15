/* state_kept.c: the files below BLK_KEPT_PATH (blockstore.h). A name there keeps a file from a
 * recovery until its damage is accepted. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "blockstore/blockstore.h"
#include "state.h"

enum { FORMER_BYTES_MAX = 1024 };

bool blk__path_is_kept(struct base_bytes path)
{
    return base_bytes_eq_str(path, BLK_KEPT_PATH) ||
           base_bytes_starts_with(path, BASE_BYTES_LIT(BLK_KEPT_PATH "/"));
}

void blk__state_remember(struct blk__state *state, struct blk__file *file, struct base_bytes path)
{
    struct base_buf names = { 0 };
    const char *old = file->former_names ? file->former_names : "";
    if (blk__path_is_kept(path))
        return;
    while (strlen(old) > FORMER_BYTES_MAX && strchr(old, ' '))
        old = strchr(old, ' ') + 1;
    base_buf_printf(&names, "%s%s%.*s", old, *old ? " " : "", BASE_FMT(path));
    blk__state_touch(state, file);
    free(file->former_names);
    file->former_names = base_bytes_strdup(base_buf_bytes(&names));
    base_buf_free(&names);
}

static void keep_as(struct blk__state *state, struct blk__file *file, const char *path,
                    struct base_arena *arena)
{
    struct base_bytes kept = base_bytes_str(base_arena_printf(arena, BLK_KEPT_PATH "%s", path));
    if (blk__path_is_kept(base_bytes_str(path)) || blk__state_find_name(state, kept))
        return;
    if (file->name_count == 0)
        blk__state_untrash(state, file);
    blk__state_add_name(state, file, kept);
}

void blk__state_keep_files(struct blk__state *state)
{
    struct base_arena arena = { 0 };
    struct blk__file *file;
    for (uint64_t id = 0; (file = blk__ids_from(&state->files, &id)); id++) {
        char *former = file->former_names ? base_arena_strdup(&arena, file->former_names) : NULL;
        const struct blk__name *name;
        TAILQ_FOREACH(name, &file->names, of_file)
        keep_as(state, file, name->path, &arena);
        for (const char *path; (path = strsep(&former, " "));)
            if (!blk__state_find_name(state, base_bytes_str(path)))
                keep_as(state, file, path, &arena);
        if (file->name_count == 0)
            keep_as(state, file, base_arena_printf(&arena, BLK_UNNAMED "file-%" PRIu64, id),
                    &arena);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

/* The files have had their time in the trash, so the next purge takes them. */
void blk__state_release_kept(struct blk__state *state)
{
    struct blk__name *name;
    while ((name = blk__state_name_from(state, BASE_BYTES_LIT(BLK_KEPT_PATH "/"), true)) &&
           blk__path_is_kept(base_bytes(name->path, name->len)))
        blk__state_unname(state, name, 0);
    state->salvage.kept_count = 0;
}
