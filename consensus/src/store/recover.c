/* recover.c: replaces a store by that of a new group (consensus/recover.h).
 *
 * The new store is built whole in DIR/replaced-N/new. The empty file DIR/REPLACING is the point of
 * no return: whoever opens DIR after that completes the two steps that are left.
 * 1. The old files move to DIR/replaced-N, and REPLACING is renamed to INSTALLING.
 * 2. The new files move to DIR, and INSTALLING is removed. */
#include "consensus/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "chassis/event.h"
#include "store_local.h"

enum {
    /* The lost members may have had elections that the survivor never heard of. */
    TERM_JUMP = 1 << 16,
    /* A generation is the time in these units, so that recoveries that know nothing of each other
     * still differ, and the later one has the greater. */
    GENERATION_S = 16,
    GENERATION_BY_CLOCK_MAX = 1 << 29, /* terms end at 2^62 */
    WRITE_BYTES = 1 << 20,
};

static uint64_t first_term(struct ch_env *env, uint64_t seen)
{
    uint64_t by_clock = (uint64_t)MAX(ch_wall_us(env), 0) / 1000000 / GENERATION_S;
    uint64_t generation = MAX(con_generation(seen) + 1, MIN(by_clock, GENERATION_BY_CLOCK_MAX));

    return (generation << 32) + (uint32_t)seen + TERM_JUMP;
}

/* ---- building the new store ---- */

static CH_WAITS struct base_status entries_write(const struct con_store *store,
                                                 const struct con_entry *entries, size_t count)
{
    while (count > 0) {
        struct con_store_write write = { .entries = entries };

        for (size_t bytes = 0; write.entry_count < count && bytes < WRITE_BYTES;)
            bytes += CON_RECORD_HEAD_MAX + entries[write.entry_count++].data.len;
        BASE_TRY(store->write(store->self, &write));
        entries += write.entry_count;
        count -= write.entry_count;
    }
    return BASE_STATUS_OK;
}

/* The entries of the new term: its configuration, and the owner's commands. */
static CH_WAITS struct base_status term_begin(const struct con_store *store, uint64_t index,
                                              uint64_t term, const struct con_recovery *how,
                                              struct base_arena *arena)
{
    struct con_entry *entries = BASE_NEW_ARRAY(arena, struct con_entry, how->command_count + 1);
    struct con_config config = { .index = index, .count = 1 };
    struct base_buf encoded = { 0 };

    config.members[0] = (struct con_member){ .id = store->member, .voter = true };
    snprintf(config.members[0].address, CON_ADDRESS_MAX, "%s", how->self ? how->self : "");
    con_config_encode(&config, &encoded);
    entries[0] = (struct con_entry){ index, term, CON_ENTRY_CONFIG,
                                     base_bytes_dup(arena, base_buf_bytes(&encoded)) };
    base_buf_free(&encoded);
    for (size_t i = 0; i < how->command_count; i++)
        entries[i + 1] =
            (struct con_entry){ index + 1 + i, term, CON_ENTRY_COMMAND, how->commands[i] };
    BASE_TRY(entries_write(store, entries, how->command_count + 1));
    return store->write(store->self, &(struct con_store_write){
                                         .save_vote = true, .term = term, .vote = store->member });
}

static CH_WAITS struct base_status store_fill(const struct con_store *store,
                                              const struct con_survey *survey, uint64_t term,
                                              const struct con_recovery *how,
                                              struct base_arena *arena)
{
    struct con_store_chunk snapshot = { .index = survey->snapshot_index,
                                        .term = MAX(survey->snapshot_term, 1),
                                        .config = survey->config,
                                        .total = survey->state.len,
                                        .data = survey->state };

    snapshot.config.index = MIN(snapshot.config.index, snapshot.index);
    BASE_TRY(store->load(store->self, &(struct con_store_visitor){ 0 }));
    if (snapshot.index)
        BASE_TRY(store->snapshot_receive(store->self, &snapshot, NULL));
    BASE_TRY(entries_write(store, survey->entries, survey->entry_count));
    return term_begin(store, snapshot.index + survey->entry_count + 1, term, how, arena);
}

/* ---- putting it in place ---- */

static CH_WAITS struct base_status files_install(struct ch_env *env, const char *dir,
                                                 const char *from, struct base_arena *arena)
{
    char **names = NULL;
    size_t count = 0;

    BASE_TRY(ch_dir_list(env, from, arena, &names, &count));
    BASE_TRY(con__store_move(env, from, dir, names, count));
    BASE_TRY(ch_file_remove(env, base_arena_printf(arena, "%s/" CON_INSTALLING_NAME, dir)));
    BASE_TRY(ch_dir_sync(env, dir));
    base_status_drop(ch_file_remove(env, base_arena_printf(arena, "%s/LOCK", from)));
    base_status_drop(ch_file_remove(env, from)); /* an empty directory does no harm */
    return BASE_STATUS_OK;
}

static bool has_name(char **names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

static CH_WAITS struct base_status replacement_finish(struct ch_env *env, const char *dir,
                                                      struct base_arena *arena)
{
    char **names = NULL;
    size_t count = 0;

    BASE_TRY(ch_dir_list(env, dir, arena, &names, &count));
    bool replacing = has_name(names, count, CON_REPLACING_NAME);

    if (!replacing && !has_name(names, count, CON_INSTALLING_NAME))
        return BASE_STATUS_OK;
    const char *old = base_arena_printf(arena, "%s/" CON_REPLACED_PREFIX "%lu", dir,
                                        con__aside_newest(names, count, CON_REPLACED_PREFIX));

    BASE_TRY(ch_dir_sync(env, dir)); /* a killed process may have left its last step unsynced */
    if (replacing) {
        BASE_TRY(con__store_move(env, dir, old, names, count));
        BASE_TRY(ch_file_rename(env, base_arena_printf(arena, "%s/" CON_REPLACING_NAME, dir),
                                base_arena_printf(arena, "%s/" CON_INSTALLING_NAME, dir)));
        BASE_TRY(ch_dir_sync(env, dir));
    }
    return files_install(env, dir, base_arena_printf(arena, "%s/new", old), arena);
}

struct base_status con__replacement_finish(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    struct base_status status = replacement_finish(env, dir, &arena);

    base_arena_free(&arena);
    return base_status_wrap(status, "put the recovered store in place");
}

struct base_status con__replacement_finish_closed(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    struct ch_file *lock = NULL;
    char **names = NULL;
    size_t count = 0;
    struct base_status status =
        base_status_unless(ch_dir_list(env, dir, &arena, &names, &count), BASE_NOT_FOUND);

    if (has_name(names, count, CON_REPLACING_NAME) || has_name(names, count, CON_INSTALLING_NAME))
        status = con__store_lock(env, dir, &lock); /* which finishes it */
    if (lock)
        ch_file_close(lock);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status replace(struct ch_env *env, const char *dir,
                                           const struct con_survey *survey, uint64_t term,
                                           const struct con_recovery *how, struct base_arena *arena)
{
    char **names = NULL;
    size_t count = 0;
    struct con_store store;
    struct ch_file *mark = NULL;

    BASE_TRY(ch_dir_list(env, dir, arena, &names, &count));
    const char *old = base_arena_printf(arena, "%s/" CON_REPLACED_PREFIX "%lu", dir,
                                        con__aside_newest(names, count, CON_REPLACED_PREFIX) + 1);

    BASE_TRY(ch_dir_make_durable(env, old));
    BASE_TRY(con_store_local_open(env, base_arena_printf(arena, "%s/new", old), &store));
    struct base_status status = store_fill(&store, survey, term, how, arena);

    store.close(store.self);
    BASE_TRY(status);
    BASE_TRY(ch_file_open(env, base_arena_printf(arena, "%s/" CON_REPLACING_NAME, dir),
                          CH_FILE_WRITE | CH_FILE_CREATE, &mark));
    ch_file_close(mark);
    BASE_TRY(con__replacement_finish(env, dir));
    ch_event(env, CH_LOG_WARN,
             "%s now holds a new Raft group of one member, with the old log up to entry %" PRIu64
             ". The old files are in %s",
             dir, survey->snapshot_index + survey->entry_count, old);
    return BASE_STATUS_OK;
}

struct base_status con_recover(struct ch_env *env, const char *dir, const struct con_survey *survey,
                               const struct con_recovery *how, uint64_t *term)
{
    struct base_arena arena = { 0 };
    struct ch_file *lock = NULL;
    uint64_t first = first_term(env, MAX(survey->term, how->term_seen));

    for (size_t i = 0; i < how->command_count; i++)
        if (how->commands[i].len > CON_COMMAND_BYTES_MAX)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "recover %s: a command of %zu bytes is over the limit of %d",
                                    dir, how->commands[i].len, CON_COMMAND_BYTES_MAX);
    struct base_status status = con__store_lock(env, dir, &lock);

    if (!base_failed(status))
        status = replace(env, dir, survey, first, how, &arena);
    if (lock)
        ch_file_close(lock);
    if (term)
        *term = first;
    base_arena_free(&arena);
    return base_status_wrap(status, "recover %s", dir);
}

struct base_status con_recover_wipe(struct ch_env *env, const char *dir)
{
    return con__store_set_aside(env, dir, CON_REPLACED_PREFIX);
}
