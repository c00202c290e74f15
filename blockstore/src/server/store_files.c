/* store_files.c: keeps a few of the replicas' files open. A file that nobody uses stays open until
 * another needs its place. The small files of the data directory are here too. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "chassis/sim.h"
#include "store_int.h"

enum { OPEN_FILES_MAX = 256 };

void blk__replica_file_close(struct blk__store *store, struct blk__replica *r)
{
    struct ch_file *file = r->file;
    BASE_ASSERT(r->file_users == 0);
    r->file = 0;
    TAILQ_REMOVE(&store->files, r, file_link);
    store->open_files--;
    ch_file_close(file);
}

/* Closes the least recently used file that can be closed. */
static CH_WAITS void close_one(struct blk__store *store)
{
    struct blk__replica *r;
    TAILQ_FOREACH(r, &store->files, file_link)
    {
        if (r->file_users == 0 && !r->unsynced) {
            ch_sim_probe(store->env, "blockstore open file evicted");
            blk__replica_file_close(store, r);
            return;
        }
    }
}

/* Opens the replica's file. While this waits, the file may get its final name or be removed. */
static CH_WAITS BASE_MUST_CHECK struct base_status open_file(struct blk__store *store,
                                                             struct blk__replica *r, bool create,
                                                             struct ch_file **opened)
{
    struct base_status status = BASE_STATUS_OK;
    bool finished;
    do {
        base_status_free(&status);
        finished = r->phase == BLK_FINISHED;
        char *path = blk__replica_path(store, r->block, finished);
        int flags = CH_FILE_READ | CH_FILE_WRITE | (create && !finished ? CH_FILE_CREATE : 0);
        status = ch_file_open(store->env, path, flags, opened);
        free(path);
    } while (status.code == BASE_NOT_FOUND && (r->phase == BLK_FINISHED) != finished);
    if (status.code == BASE_NOT_FOUND && r->phase == BLK_FINISHED)
        blk__replica_bad(store, r, 0, "its file is missing");
    if (create && !finished)
        store->names_unsynced = true;
    return status;
}

struct base_status blk__replica_file(struct blk__store *store, struct blk__replica *r, bool create,
                                     struct ch_file **file)
{
    if (!r->file) {
        if (store->open_files >=
            ch_sim_threshold(store->env, "blockstore open files", 2, OPEN_FILES_MAX))
            close_one(store);
        struct ch_file *opened = 0;
        struct base_status status;
        if (r->phase >= BLK_TOMB)
            status = base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " is gone", r->block);
        else
            status = open_file(store, r, create, &opened);
        if (base_failed(status))
            return status;
        if (r->file) { /* another fiber was quicker */
            r->file_users++;
            ch_file_close(opened);
            r->file_users--;
        } else {
            r->file = opened;
            store->open_files++;
            TAILQ_INSERT_TAIL(&store->files, r, file_link);
        }
    }
    TAILQ_REMOVE(&store->files, r, file_link);
    TAILQ_INSERT_TAIL(&store->files, r, file_link);
    r->file_users++;
    *file = r->file;
    if (r->phase < BLK_TOMB)
        return BASE_STATUS_OK;
    /* The replica was removed while this waited. Opening must not bring its file back. */
    blk__replica_file_release(store, r);
    if (create) {
        char *path = blk__replica_path(store, r->block, false);
        base_status_drop(ch_file_remove(store->env, path));
        free(path);
    }
    return base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " is gone", r->block);
}

void blk__replica_file_release(struct blk__store *store, struct blk__replica *r)
{
    if (--r->file_users == 0 && r->phase == BLK_DROPPED && r->file)
        blk__replica_file_close(store, r);
}

struct base_status blk__number_read(struct ch_env *env, const char *dir, const char *name,
                                    uint64_t *number)
{
    char path[PATH_MAX];
    struct base_buf text = { 0 };
    snprintf(path, sizeof path, "%s/%s", dir, name);
    struct base_status status = ch_file_read_all(env, path, 64, &text);
    base_buf_put(&text, "", 1);
    *number = strtoull((char *)text.data, NULL, 10);
    base_buf_free(&text);
    return status;
}

struct base_status blk__number_write(struct ch_env *env, const char *dir, const char *name,
                                     uint64_t number)
{
    char path[PATH_MAX], text[32];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    snprintf(text, sizeof text, "%" PRIu64 "\n", number);
    return ch_file_write_all(env, path, base_bytes_str(text));
}
