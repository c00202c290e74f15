/* history.c: see history.h. */
#include "history.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    SEGMENT_US = 600 * 1000 * 1000,
    SEGMENT_BYTES = 4 << 20, /* a segment ends with the samples that pass this */
    SEGMENTS_LEAST = 8,      /* in bytes_max */
    FILE_BYTES_MAX = 64 << 20
};

void clu_history_init(struct clu_history *history, struct ch_env *env, const char *dir,
                      uint64_t bytes_max)
{
    *history = (struct clu_history){ .env = env, .dir = base_strdup(dir), .bytes_max = bytes_max };
    history->newest_us = history->previous_us = ch_wall_us(env);
}

void clu_history_end(struct clu_history *history)
{
    clu_segment_clear(&history->newest);
    base_buf_free(&history->previous);
    free(history->dir);
}

static size_t segment_bytes(const struct clu_history *history)
{
    return MIN(SEGMENT_BYTES, history->bytes_max / SEGMENTS_LEAST);
}

static const char *path_of(const struct clu_history *history, int64_t begun_us,
                           struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/%018" PRId64, history->dir, begun_us);
}

/* The times when the files were begun, newest first. The list ends with 0. */
static CH_WAITS int64_t *files_list(struct clu_history *history, struct base_arena *arena)
{
    char **names = NULL;
    size_t count = 0;

    if (base_status_drop(ch_dir_list(history->env, history->dir, arena, &names, &count)) != BASE_OK)
        count = 0;
    int64_t *all = BASE_NEW_ARRAY(arena, int64_t, count + 1), *next = all;
    while (count > 0) {
        char *rest;
        int64_t begun_us = strtoll(names[--count], &rest, 10);

        if (begun_us > 0 && !*rest)
            *next++ = begun_us;
    }
    return all;
}

static CH_WAITS uint64_t file_size(struct ch_env *env, const char *path)
{
    struct ch_file *file;
    uint64_t size = 0;

    if (base_status_drop(ch_file_open(env, path, CH_FILE_READ, &file)) != BASE_OK)
        return 0;
    base_status_drop(ch_file_size(file, &size));
    ch_file_close(file);
    return size;
}

/* Leaves room for one more segment. A file from the future goes too: the clock was set back, and
 * that time would be counted twice. */
static CH_WAITS void prune(struct clu_history *history, struct base_arena *arena)
{
    int64_t oldest_us = history->newest_us - CLU_HISTORY_S * 1000000LL - SEGMENT_US;
    uint64_t bytes = segment_bytes(history);

    for (const int64_t *begun_us = files_list(history, arena); *begun_us; begun_us++) {
        const char *path = path_of(history, *begun_us, arena);

        if (*begun_us < oldest_us || *begun_us > history->newest_us ||
            (bytes += file_size(history->env, path)) > history->bytes_max)
            base_status_drop(ch_file_remove(history->env, path));
    }
}

static CH_WAITS struct base_status append(struct clu_history *history, struct base_arena *arena)
{
    const struct base_buf *all = &history->newest.bytes;
    struct ch_file *file;

    if (history->written == 0) {
        prune(history, arena);
        BASE_TRY(ch_dir_make(history->env, history->dir));
    }
    BASE_TRY(ch_file_open(history->env, path_of(history, history->newest_us, arena),
                          CH_FILE_WRITE | CH_FILE_CREATE, &file));
    /* A copy, because samples may be added during the write. */
    struct base_bytes rest = base_bytes_dup(
        arena, base_bytes(all->data + history->written, all->len - history->written));
    struct base_status status = ch_file_write(file, history->written, &rest, 1, false);
    ch_file_close(file);
    history->written += rest.len;
    return status;
}

static void segment_begin(struct clu_history *history, int64_t now_us)
{
    base_buf_free(&history->previous);
    history->previous = history->newest.bytes;
    history->previous_us = history->newest_us;
    history->newest.bytes = (struct base_buf){ 0 };
    clu_segment_clear(&history->newest);
    history->newest_us = now_us;
    history->written = 0;
}

struct base_status clu_history_save(struct clu_history *history)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_arena arena = { 0 };

    if (history->saving)
        return status;
    history->saving = true;
    while (!base_failed(status) && history->written < history->newest.bytes.len)
        status = append(history, &arena);
    history->saving = false;
    base_arena_free(&arena);
    if (base_failed(status))
        history->written = 0; /* somebody may have removed the folder to make room */
    int64_t now_us = ch_wall_us(history->env);
    if (llabs(now_us - history->newest_us) >= SEGMENT_US ||
        history->newest.bytes.len >= segment_bytes(history))
        segment_begin(history, now_us);
    return status;
}

static CH_WAITS void files_sum(struct clu_history *history, int64_t before_us,
                               struct clu_query *query)
{
    struct base_arena arena = { 0 };
    struct base_buf bytes = { 0 };

    for (const int64_t *begun_us = files_list(history, &arena); *begun_us; begun_us++) {
        if (*begun_us >= before_us)
            continue;
        base_buf_clear(&bytes);
        if (base_status_drop(ch_file_read_all(history->env, path_of(history, *begun_us, &arena),
                                              FILE_BYTES_MAX, &bytes)) == BASE_OK)
            clu_segment_sum(base_buf_bytes(&bytes), query);
        if (*begun_us <= clu_query_begin_us(query))
            break;
    }
    base_buf_free(&bytes);
    base_arena_free(&arena);
}

struct base_status clu_history_sum(struct clu_history *history, struct clu_query *query)
{
    int64_t begin_us = clu_query_begin_us(query);
    int64_t memory_us = MIN(history->previous_us, history->newest_us);

    clu_segment_sum(base_buf_bytes(&history->newest.bytes), query);
    if (begin_us < history->newest_us)
        clu_segment_sum(base_buf_bytes(&history->previous), query);
    if (begin_us < memory_us) {
        enum ch_outcome outcome = ch_mutex_lock(&history->reading, CH_NEVER);

        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "reading figures");
        files_sum(history, memory_us, query);
        ch_mutex_unlock(&history->reading);
    }
    return clu_sums_check(&query->sums);
}
