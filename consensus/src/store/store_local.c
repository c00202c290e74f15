/* store_local.c: the store on a local disk: opening, closing, setting aside, removing.
 *
 * Invariants
 * 1. Only one process has the folder (LOCK).
 * 2. A member's id exists only beside the log that began with it. ID is made after the first
 *    segment, and set_aside moves ID first. So no crash leaves an empty log with an old id.
 *    Such a member could vote twice, because it has forgotten its earlier votes.
 * 3. A store is removed in one step, by renaming ID to REMOVED. The other files follow, at the
 *    latest when the folder is opened again.
 *
 * Happy path: open (folder, lock, id), load, then writes. Reads, snapshots and the keeper run
 * beside them. Then close. Shutdown: close lets the keeper finish. No other call may be
 * running.
 *
 * The files:
 * - LOCK: empty; locked while the store is open.
 * - ID: "STRATID1", id u64, checksum of these 16 bytes.
 * - segment-<number>: a piece of the log, of 64 KiB at first, doubling up to 4 MiB.
 * - snapshot-<index>: the state after that index; the highest counts.
 * - shared-<id>: empty; the journal with this id may hold batches that the newest segment lacks.
 * - damaged-<n>/: a damaged store that was set aside.
 * - replaced-<n>/, REPLACING, INSTALLING: see recover.c.
 * - One of these with .new at its end is being made, and is removed at load.
 * Any other file is somebody else's, and is never read, moved or removed. */
#include "store_local.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/log.h"

enum { ID_BYTES = 20 };
static const char id_magic[8] = "STRATID1";

char *con__store_path(const struct con__store_local *store, const char *prefix, uint64_t number,
                      const char *suffix)
{
    return base_printf("%s/%s%020" PRIu64 "%s", store->dir, prefix, number, suffix);
}

bool con__store_name_parse(const char *name, const char *prefix, uint64_t *number)
{
    char *end = NULL;

    if (strncmp(name, prefix, strlen(prefix)) != 0 || strlen(name) != strlen(prefix) + 20)
        return false;
    *number = strtoull(name + strlen(prefix), &end, 10);
    return *end == '\0';
}

static uint64_t store_log_bytes(void *self)
{
    struct con__store_local *store = self;

    return store->bytes;
}

/* ---- opening and closing ---- */

static CH_WAITS void store_close(void *self)
{
    struct con__store_local *store = self;

    BASE_ASSERT(!store->writing);
    store->closing = true;
    ch_gate_close(&store->gate);
    ch_gate_join_always(&store->gate);
    con__journal_leave(store);
    con__snapshot_abandon(store, &store->receiving);
    if (store->active)
        ch_file_close(store->active);
    if (store->lock)
        ch_file_close(store->lock);
    con__index_free(&store->index);
    base_buf_free(&store->records);
    base_buf_free(&store->image);
    free(store->dir);
    free(store);
}

struct base_status con__store_lock(struct ch_env *env, const char *dir, struct ch_file **lock)
{
    struct base_status status = ch_dir_make(env, dir);
    char *path = NULL, *slash;

    if (base_failed(status))
        return status;
    path = base_printf("%s/LOCK", dir);
    status = ch_file_open(env, path, CH_FILE_READ | CH_FILE_WRITE | CH_FILE_CREATE, lock);
    if (!base_failed(status)) {
        status = ch_file_lock(*lock);
        if (status.code == BASE_FAILED_PRECONDITION)
            status = base_status_wrap(status, "another process uses it");
        if (base_failed(status)) {
            ch_file_close(*lock);
            *lock = NULL;
        }
    }
    free(path);
    if (base_failed(status))
        return status;
    /* The folder's own name must survive a crash. Otherwise all that is synced inside is lost
     * with it. */
    path = base_strdup(dir);
    slash = strrchr(path, '/');
    if (slash && slash != path) {
        *slash = '\0';
        status = ch_dir_sync(env, path);
    }
    free(path);
    return base_failed(status) ? status : con__replacement_finish(env, dir);
}

static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_among(const char *name, const char *const *names, size_t count)
{
    while (count > 0 && strcmp(name, names[count - 1]) != 0)
        count--;
    return count > 0;
}

bool con__store_owns(const char *name)
{
    static const char *const whole[] = { CON_ID_NAME, (CON_ID_NAME ".new"), CON_REMOVED_NAME,
                                         CON_REPLACING_NAME, CON_INSTALLING_NAME };
    static const char *const ends[] = { "", ".new", ".save.new", ".receive.new" };

    if (!has_prefix(name, CON_SEGMENT_PREFIX) && !has_prefix(name, CON_SNAPSHOT_PREFIX) &&
        !has_prefix(name, CON_MARK_PREFIX) && !has_prefix(name, "journal-"))
        return is_among(name, whole, sizeof(whole) / sizeof(*whole));
    const char *number = strchr(name, '-') + 1;

    return strspn(number, "0123456789") == 20 &&
           is_among(number + 20, ends, sizeof(ends) / sizeof(*ends));
}

/* Invariant 3. */
static CH_WAITS struct base_status removal_finish(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    char **names = NULL;
    size_t count = 0;
    struct base_status status = ch_dir_sync(env, dir);

    if (!base_failed(status))
        status = ch_dir_list(env, dir, &arena, &names, &count);
    for (int last = 0; last < 2; last++) {
        for (size_t i = 0; i < count && !base_failed(status); i++)
            if (con__store_owns(names[i]) && (strcmp(names[i], CON_REMOVED_NAME) == 0) == last)
                status = ch_file_remove(env, base_arena_printf(&arena, "%s/%s", dir, names[i]));
        if (!base_failed(status))
            status = ch_dir_sync(env, dir);
    }
    base_arena_free(&arena);
    return status;
}

/* What the names in the folder tell. */
struct folder {
    bool id, snapshots, old_format, removed;
    uint64_t mark;
    size_t segments;
    uint64_t segment; /* the last one's number */
};

static CH_WAITS struct base_status folder_look(struct con__store_local *store,
                                               struct folder *folder)
{
    struct base_arena arena = { 0 };
    char **names = NULL;
    size_t count = 0;
    uint64_t number;
    struct base_status status;

    status = ch_dir_list(store->env, store->dir, &arena, &names, &count);
    /* After a listing that is wrongly empty, a new log would overwrite the old one. */
    if (!base_failed(status) && !is_among("LOCK", (const char *const *)names, count))
        status = base_status_make(BASE_UNAVAILABLE, "its listing is incomplete: it lacks LOCK");
    for (size_t i = 0; !base_failed(status) && i < count; i++) {
        if (strcmp(names[i], CON_ID_NAME) == 0)
            folder->id = true;
        else if (strcmp(names[i], CON_REMOVED_NAME) == 0)
            folder->removed = true;
        else if (con__store_name_parse(names[i], CON_MARK_PREFIX, &number))
            folder->mark = number;
        else if (con__store_name_parse(names[i], CON_SNAPSHOT_PREFIX, &number))
            folder->snapshots = true;
        else if (con__store_name_parse(names[i], "journal-", &number))
            folder->old_format = true;
        else if (con__store_name_parse(names[i], CON_SEGMENT_PREFIX, &folder->segment))
            folder->segments++;
    }
    base_arena_free(&arena);
    return status;
}

struct base_status con__store_id_read(struct con__store_local *store)
{
    struct base_buf file = { 0 };
    char *path = NULL;
    struct base_status status;

    path = base_printf("%s/" CON_ID_NAME, store->dir);
    status = ch_file_read_all(store->env, path, 4096, &file);
    if (!base_failed(status)) {
        if (file.len != ID_BYTES || memcmp(file.data, id_magic, sizeof(id_magic)) != 0 ||
            base_get_le32(file.data + 16) != base_crc32c(0, file.data, 16))
            status = base_status_make(BASE_DATA_LOSS, "%s is damaged", path);
        else
            store->member = base_get_le64(file.data + 8);
    }
    base_buf_free(&file);
    free(path);
    return status;
}

/* Invariant 2: the id comes last. */
static CH_WAITS struct base_status log_create(struct con__store_local *store)
{
    uint8_t id[ID_BYTES];
    struct con_segment_head head = { .number = 1, .size = CON_SEGMENT_BYTES_MIN, .sequence = 1 };
    char *path = NULL;
    struct base_status status;

    do {
        store->member = ch_random(store->env);
    } while (store->member == 0);
    head.member = store->member;
    BASE_TRY(con__segment_make(store, 1, CON_SEGMENT_BYTES_MIN, &head));
    path = base_printf("%s/" CON_ID_NAME, store->dir);
    memcpy(id, id_magic, sizeof(id_magic));
    base_put_le64(id + 8, store->member);
    base_put_le32(id + 16, base_crc32c(0, id, 16));
    status = ch_file_write_all(store->env, path, base_bytes(id, sizeof(id)));
    free(path);
    return status;
}

/* A crash may have interrupted the making of this store. Then there is no id, and nothing but a
 * first segment without any batch. Anything else is a store that lost its id. */
static CH_WAITS struct base_status unfinished_check(struct con__store_local *store,
                                                    const struct folder *folder)
{
    struct base_buf bytes = { 0 };
    struct con_segment_head head;
    bool unused = !folder->snapshots && folder->segments == 1 && folder->segment == 1;
    struct base_status status = BASE_STATUS_OK;

    if (unused) {
        char *path = con__store_path(store, CON_SEGMENT_PREFIX, 1, "");

        status = ch_file_read_all(store->env, path, CON_SEGMENT_BYTES_MAX, &bytes);
        unused = !base_failed(status) && bytes.len >= CON_SECTOR &&
                 con__segment_head_take(bytes.data, &head) && head.sequence == 1;
        for (size_t i = CON_SECTOR; i < bytes.len && unused; i++)
            unused = bytes.data[i] == 0;
        free(path);
        base_buf_free(&bytes);
    }
    if (!base_failed(status) && !unused)
        status = base_status_make(BASE_DATA_LOSS,
                                  "there is a log, but its file " CON_ID_NAME " is missing");
    return status;
}

static CH_WAITS struct base_status member_take(struct con__store_local *store, uint64_t journal)
{
    struct folder folder = { 0 };
    struct base_status status = folder_look(store, &folder);

    if (base_failed(status))
        return status;
    if (folder.old_format)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "it holds a log in the format of an earlier version (journal-*), "
                                "which this one does not read");
    if (folder.removed) {
        BASE_TRY(removal_finish(store->env, store->dir));
        return log_create(store);
    }
    if (folder.mark && folder.mark != journal)
        return base_status_make(journal ? BASE_DATA_LOSS : BASE_FAILED_PRECONDITION,
                                "its newest writes are in a journal that is %s",
                                journal ? "damaged or missing" : "not open");
    store->mark = folder.mark;
    if (folder.id)
        return con__store_id_read(store);
    if (folder.segments > 0 || folder.snapshots)
        status = unfinished_check(store, &folder);
    if (!base_failed(status))
        status = log_create(store);
    return status;
}

struct base_status con__store_open(struct ch_env *env, const char *dir, uint64_t journal,
                                   struct con_store *opened)
{
    struct con__store_local *store = base_calloc(1, sizeof(*store));
    struct base_status status;

    *store = (struct con__store_local){ .env = env, .dir = base_strdup(dir) };
    ch_gate_init(&store->gate, env, "log store");
    status = con__store_lock(env, dir, &store->lock);
    if (!base_failed(status))
        status = member_take(store, journal);
    if (base_failed(status)) {
        store_close(store);
        return base_status_wrap(status, "log store %s", dir);
    }
    *opened = (struct con_store){
        .self = store,
        .member = store->member,
        .load = con__store_load,
        .write = con__store_write,
        .read = con__store_read,
        .snapshot_save = con__store_snapshot_save,
        .snapshot_read = con__store_snapshot_read,
        .snapshot_receive = con__store_snapshot_receive,
        .log_bytes = store_log_bytes,
        .close = store_close,
    };
    return BASE_STATUS_OK;
}

struct base_status con_store_local_open(struct ch_env *env, const char *dir,
                                        struct con_store *opened)
{
    return con__store_open(env, dir, 0, opened);
}

/* ---- setting aside ---- */

/* ID is moved first and durably (invariant 2). */
static CH_WAITS struct base_status names_move(struct ch_env *env, const char *dir,
                                              const char *aside, char **names, size_t count,
                                              struct base_arena *arena, bool ids)
{
    struct base_status status = BASE_STATUS_OK;

    for (size_t i = 0; i < count && !base_failed(status); i++) {
        if (!con__store_owns(names[i]) || strcmp(names[i], CON_REPLACING_NAME) == 0 ||
            (strcmp(names[i], CON_ID_NAME) == 0) != ids)
            continue;
        status = ch_file_rename(env, base_arena_printf(arena, "%s/%s", dir, names[i]),
                                base_arena_printf(arena, "%s/%s", aside, names[i]));
    }
    if (!base_failed(status))
        status = ch_dir_sync(env, aside);
    if (!base_failed(status))
        status = ch_dir_sync(env, dir);
    return status;
}

struct base_status con__store_move(struct ch_env *env, const char *dir, const char *to,
                                   char **names, size_t count)
{
    struct base_arena arena = { 0 };
    struct base_status status = names_move(env, dir, to, names, count, &arena, true);

    if (!base_failed(status))
        status = names_move(env, dir, to, names, count, &arena, false);
    base_arena_free(&arena);
    return status;
}

unsigned long con__aside_newest(char **names, size_t count, const char *prefix)
{
    unsigned long newest = 0;

    for (size_t i = 0; i < count; i++)
        if (has_prefix(names[i], prefix)) {
            char *end;
            unsigned long taken = strtoul(names[i] + strlen(prefix), &end, 10);

            newest = !*end && taken > newest ? taken : newest;
        }
    return newest;
}

struct base_status con__store_set_aside(struct ch_env *env, const char *dir, const char *prefix)
{
    struct base_arena arena = { 0 };
    char **names = NULL, *aside = NULL;
    size_t count = 0;
    struct ch_file *lock = NULL;
    struct base_status status;

    status = con__store_lock(env, dir, &lock);
    if (!base_failed(status))
        status = ch_dir_list(env, dir, &arena, &names, &count);
    if (!base_failed(status)) {
        aside = base_arena_printf(&arena, "%s/%s%lu", dir, prefix,
                                  con__aside_newest(names, count, prefix) + 1);
        status = ch_dir_make(env, aside);
    }
    if (!base_failed(status))
        status = ch_dir_sync(env, dir);
    if (!base_failed(status))
        status = con__store_move(env, dir, aside, names, count);
    if (!base_failed(status))
        ch_warn(env, "log store %s: the files were moved to %s", dir, aside);
    if (lock)
        ch_file_close(lock);
    base_arena_free(&arena);
    return base_status_wrap(status, "log store %s: set aside", dir);
}

struct base_status con_store_local_set_aside(struct ch_env *env, const char *dir)
{
    return con__store_set_aside(env, dir, CON_DAMAGED_PREFIX);
}

/* ---- removing ---- */

bool con_store_local_exists(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    char **names = NULL;
    size_t count = 0;
    enum base_code code = base_status_drop(ch_dir_list(env, dir, &arena, &names, &count));
    bool exists = code != BASE_OK && code != BASE_NOT_FOUND;

    for (size_t i = 0; code == BASE_OK && i < count; i++)
        exists |= con__store_owns(names[i]);
    base_arena_free(&arena);
    return exists;
}

struct base_status con_store_local_remove(struct ch_env *env, const char *dir)
{
    struct base_arena arena = { 0 };
    struct ch_file *lock = NULL;
    struct base_status status = con__store_lock(env, dir, &lock);

    if (!base_failed(status))
        status = ch_file_rename(env, base_arena_printf(&arena, "%s/" CON_ID_NAME, dir),
                                base_arena_printf(&arena, "%s/" CON_REMOVED_NAME, dir));
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    if (!base_failed(status))
        status = removal_finish(env, dir);
    if (!base_failed(status))
        status = ch_file_remove(env, base_arena_printf(&arena, "%s/LOCK", dir));
    if (!base_failed(status))
        base_status_drop(ch_file_remove(env, dir)); /* fails when other files lie there */
    if (lock)
        ch_file_close(lock);
    base_arena_free(&arena);
    return base_status_wrap(status, "log store %s: remove", dir);
}
