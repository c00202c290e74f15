/* floor.c: see floor.h. The note is the file `level`, with decimal digits. */
#include "chassis/floor.h"

#include "chassis/levels.h"
#include "chassis/version.h"

enum { NOTE_BYTES_MAX = 16 };

struct base_status ch_floor_check(uint32_t level)
{
    if (level >= CH_LEVEL_FLOOR)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "the cluster has feature level %u, and version %s works only from "
                            "level %d, which is that of %s. Stop all its machines with strata "
                            "down, and run strata upgrade offline on each host",
                            level, ch_version(), CH_LEVEL_FLOOR,
                            ch_level_find(CH_LEVEL_FLOOR)->releases);
}

static const char *note_path(const char *dir, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/level", dir);
}

uint32_t ch_level_note_read(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    struct base_buf text = { 0 };
    uint32_t level = 0;

    if (*dir && base_status_drop(ch_file_read_all(env, note_path(dir, &arena), NOTE_BYTES_MAX,
                                                  &text)) == BASE_OK)
        level = ch_level_parse(base_buf_bytes(&text));
    base_buf_free(&text);
    base_arena_free(&arena);
    return level;
}

struct base_status ch_level_note_write(struct ch_env *env, const char *dir, uint32_t level)
{
    BASE_ASSERT(*dir && level >= CH_LEVEL_FLOOR);
    struct base_arena arena = { 0 };
    struct base_bytes text = base_bytes_str(base_arena_printf(&arena, "%u", level));
    struct base_status status = ch_file_write_all(env, note_path(dir, &arena), text);

    base_arena_free(&arena);
    return status;
}

struct base_status ch_level_note_remove(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    struct base_status status = ch_file_remove(env, note_path(dir, &arena));

    base_arena_free(&arena);
    return base_status_unless(status, BASE_NOT_FOUND);
}
