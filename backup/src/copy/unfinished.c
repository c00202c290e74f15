/* unfinished.c: see unfinished.h. */
#include "unfinished.h"

#include <inttypes.h>

#include "base/codec.h"
#include "queryapi/fill.h"
#include "work.h"

enum { CALL_S = 60 };

static const char *path_of(struct base_arena *arena, const struct bak_cell *cell,
                           struct base_bytes table)
{
    return base_arena_printf(arena, BAK__MARKS "/%08" PRIx32, cell->name,
                             base_crc32c(0, table.data, table.len));
}

struct base_status bak__table_mark(struct ch_env *env, const struct bak_cell *cell,
                                   struct base_bytes table, const char *mark)
{
    struct base_arena arena = { 0 };
    const char *path = path_of(&arena, cell, table);
    ch_time deadline = ch_in(env, CALL_S * CH_S);
    struct base_status status = mark ? ch_name_set(cell->naming, path, base_bytes_str(mark),
                                                   CH_NAME_ANY, false, deadline, NULL)
                                     : ch_name_delete(cell->naming, path, CH_NAME_ANY, deadline);
    base_arena_free(&arena);
    return status;
}

struct base_status bak__table_mark_read(struct ch_env *env, const struct bak_cell *cell,
                                        struct base_bytes table, struct base_arena *arena,
                                        const char **mark)
{
    struct ch_name_entry entry;
    struct base_status status = ch_name_get(cell->naming, path_of(arena, cell, table),
                                            ch_in(env, CALL_S * CH_S), arena, &entry);
    *mark = base_failed(status) ? "" : base_bytes_cstr(arena, entry.value);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status bak_abandon(struct ch_env *env, const struct bak_cell *cell,
                               const struct bak_options *options)
{
    struct base_bytes name = base_bytes_str(options->table ? options->table : options->database);
    struct bak__work work;
    BASE_TRY(bak_part_check(name, options->table != NULL));
    if (!options->table) {
        bak__work_init(&work, env, cell, options, "repair");
        return qry_run_end(&work.run,
                           qry_fill_abandon(&work.run, bak_database(&work.run.arena, name)));
    }
    struct base_status status = bak__table_mark(env, cell, name, NULL);
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_NOT_FOUND, "no restore or clone into %s is unfinished",
                            options->table);
}
