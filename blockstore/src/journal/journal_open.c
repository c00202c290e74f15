/* journal_open.c: finds, replays and makes the journal's files.
 *
 * At a restart journal_replay.c reads the segments twice. Then the journal begins a new segment. It
 * never shortens an old one. It rewrites only the last one, with the bytes it already holds. */
#include <stdio.h>
#include <stdlib.h>

#include "journal_int.h"

static CH_WAITS BASE_MUST_CHECK struct base_status segment_open(struct blk__journal *j,
                                                                const char *name, bool create)
{
    size_t active = j->active ? (size_t)(j->active - j->segments) : 0;
    j->segments = base_realloc(j->segments, (j->segment_count + 1) * sizeof *j->segments);
    if (j->active)
        j->active = &j->segments[active];
    struct blk__segment *s = &j->segments[j->segment_count];
    *s = (struct blk__segment){ 0 };
    s->path = base_printf("%s/%s", j->dir, name);
    /* At the start, a segment that the listing has missed must not be taken for a new one. */
    int creating = CH_FILE_CREATE | (j->active ? 0 : CH_FILE_EXCLUSIVE);
    struct base_status status = ch_file_open(
        j->env, s->path, CH_FILE_READ | CH_FILE_WRITE | (create ? creating : 0), &s->file);
    if (base_failed(status)) {
        free(s->path);
        return status;
    }
    j->segment_count++;
    status = ch_file_size(s->file, &s->size);
    if (!base_failed(status) && s->size < j->segment_bytes && create) {
        status = ch_file_allocate(s->file, 0, j->segment_bytes);
        s->size = j->segment_bytes;
    }
    return status;
}

static CH_WAITS void segment_close(struct blk__segment *s)
{
    ch_file_close(s->file);
    free(s->path);
}

struct base_status blk__journal_make_segment(struct blk__journal *j)
{
    char file[32];
    bool used = true;
    for (unsigned name = 0; used; name++) {
        snprintf(file, sizeof file, "%04u.journal", name);
        used = false;
        for (size_t i = 0; i < j->segment_count; i++)
            used = used || strcmp(j->segments[i].path + strlen(j->dir) + 1, file) == 0;
    }
    size_t count = j->segment_count;
    struct base_status status = segment_open(j, file, true);
    if (!base_failed(status))
        status = ch_dir_sync(j->env, j->dir);
    if (base_failed(status) && j->segment_count > count) { /* the half-made segment goes */
        struct blk__segment half = j->segments[--j->segment_count];
        base_status_drop(ch_file_remove(j->env, half.path));
        segment_close(&half);
    }
    return status;
}

static CH_WAITS BASE_MUST_CHECK struct base_status segment_head(struct blk__segment *s)
{
    uint8_t page[BLK_PAGE] = { 0 };
    size_t got;
    BASE_TRY(ch_file_read(s->file, 0, page, sizeof page, &got));
    if (blk__segment_head_take(page, &s->head))
        s->seq = s->head.seq;
    else
        for (size_t i = 0; i < sizeof page; i++)
            s->damaged = s->damaged || page[i];
    return BASE_STATUS_OK;
}

static int by_seq(const void *a, const void *b)
{
    const struct blk__segment *x = a, *y = b;
    return (x->seq > y->seq) - (x->seq < y->seq);
}

static CH_WAITS BASE_MUST_CHECK struct base_status replay_all(
    struct blk__journal *j, const struct blk__replay_visitor *visitor)
{
    j->replay = (struct blk__replay){ 0 };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < j->segment_count && !base_failed(status); i++) {
        struct blk__segment *s = &j->segments[i];
        if (s->damaged)
            visitor->damage(visitor->self, 0, "the head of a journal segment");
        if (s->seq == 0)
            continue;
        size_t got = 0;
        uint8_t *bytes =
            base_malloc(s->size); /* it may be from a start with a larger segment_bytes */
        status = ch_file_read(s->file, 0, bytes, s->size, &got);
        if (!base_failed(status))
            blk__replay_segment(&j->replay, &s->head, base_bytes(bytes, got),
                                i + 1 < j->segment_count ? &j->segments[i + 1].head : 0, visitor);
        free(bytes);
    }
    return status;
}

/* A segment with a damaged head counts as used until the next checkpoint, for two reasons. It is
 * the only sign of the damage until the store has noted its doubt. And it may have been the last
 * one: if it got the same seq again, its old batches would pass for new ones. */
static void keep_damaged(struct blk__journal *j)
{
    for (size_t i = 0; i < j->segment_count; i++)
        if (j->segments[i].damaged)
            j->segments[i].seq = ++j->last_seq;
}

static bool is_segment_name(const char *name)
{
    size_t digits = strspn(name, "0123456789");
    return digits >= 4 && strcmp(name + digits, ".journal") == 0;
}

static CH_WAITS BASE_MUST_CHECK struct base_status segment_add(struct blk__journal *j,
                                                               const char *name)
{
    BASE_TRY(segment_open(j, name, false));
    return segment_head(&j->segments[j->segment_count - 1]);
}

/* Releases up to 1.3.0 used every file of the directory as a segment. So a file of another name is
 * one if it has records that are needed, and that no other segment has. */
static CH_WAITS BASE_MUST_CHECK struct base_status other_add(struct blk__journal *j,
                                                             const char *name,
                                                             struct base_arena *arena)
{
    char **names;
    size_t count, before = j->segment_count;
    struct base_status status =
        ch_dir_list(j->env, base_arena_printf(arena, "%s/%s", j->dir, name), arena, &names, &count);
    if (status.code == BASE_FAILED_PRECONDITION) { /* it is a file */
        base_status_free(&status);
        status = segment_add(j, name);
    }
    if (j->segment_count == before)
        return base_status_unless(base_status_unless(status, BASE_NOT_FOUND),
                                  BASE_PERMISSION_DENIED);
    uint64_t seq = j->segments[before].seq;
    bool needed = seq > 0;
    for (const struct blk__segment *s = j->segments; s < j->segments + before; s++)
        needed = needed && (!s->seq || (seq != s->seq && seq >= s->head.oldest));
    if (!needed)
        segment_close(&j->segments[--j->segment_count]);
    return status;
}

static CH_WAITS BASE_MUST_CHECK struct base_status find_segments(struct blk__journal *j)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count;
    uint64_t oldest = 0;
    struct base_status status = ch_dir_list(j->env, j->dir, &arena, &names, &count);
    for (size_t i = 0; !base_failed(status) && i < count; i++)
        if (is_segment_name(names[i]))
            status = segment_add(j, names[i]);
    for (size_t i = 0; !base_failed(status) && i < count; i++)
        if (!is_segment_name(names[i]))
            status = other_add(j, names[i], &arena);
    base_arena_free(&arena);
    for (size_t i = 0; i < j->segment_count; i++) {
        j->last_seq = j->segments[i].seq > j->last_seq ? j->segments[i].seq : j->last_seq;
        oldest = j->segments[i].seq && j->segments[i].head.oldest > oldest
                     ? j->segments[i].head.oldest
                     : oldest;
    }
    for (size_t i = 0; i < j->segment_count; i++)
        if (j->segments[i].seq < oldest)
            j->segments[i].seq = 0;
    j->oldest = oldest;
    if (j->segment_count)
        qsort(j->segments, j->segment_count, sizeof *j->segments, by_seq);
    return status;
}

/* Makes segments until there are as many as configured, and at least two free ones. */
static CH_WAITS BASE_MUST_CHECK struct base_status make_segments(struct blk__journal *j)
{
    struct base_status status = BASE_STATUS_OK;
    while (!base_failed(status) &&
           (j->segment_count < j->segments_wanted || blk__journal_free(j) < 2))
        status = blk__journal_make_segment(j);
    /* A segment is short when a crash left it half made, or when segment_bytes has grown. It may
     * hold records, so only the rest is zeroed. */
    for (size_t i = 0; i < j->segment_count && !base_failed(status); i++) {
        struct blk__segment *s = &j->segments[i];
        if (s->size < j->segment_bytes) {
            status = ch_file_allocate(s->file, s->size, j->segment_bytes - s->size);
            s->size = j->segment_bytes;
        }
    }
    if (!base_failed(status)) /* also when none was made: an earlier start may have crashed before
                                 this sync */
        status = ch_dir_sync(j->env, j->dir);
    return status;
}

/* Makes the last segment durable. A killed process may have written bytes there without a sync. The
 * replay takes them as good and all later records build on them, so they must not be lost now. No
 * other segment can have such bytes, because each batch and each segment's head waits until the one
 * before is durable. The bytes are written again, not only synced: after a failed sync the kernel
 * may take lost pages for clean. */
static CH_WAITS BASE_MUST_CHECK struct base_status rewrite_last(struct blk__journal *j)
{
    struct blk__segment *last = NULL;
    for (size_t i = 0; i < j->segment_count; i++)
        if (j->segments[i].seq && (!last || j->segments[i].seq > last->seq))
            last = &j->segments[i];
    if (!last)
        return BASE_STATUS_OK;
    size_t got = 0;
    uint8_t *bytes = base_malloc(last->size);
    struct base_status status = ch_file_read(last->file, 0, bytes, last->size, &got);
    struct base_bytes part = base_bytes(bytes, got);
    if (!base_failed(status))
        status = ch_file_write(last->file, 0, &part, 1, true);
    free(bytes);
    return status;
}

static CH_WAITS void free_all(struct blk__journal *j)
{
    for (size_t i = 0; i < j->segment_count; i++)
        segment_close(&j->segments[i]);
    free(j->segments);
    free(j->dir);
    free(j);
}

struct base_status blk__journal_open(struct ch_env *env, const struct blk__journal_options *options,
                                     const struct blk__replay_visitor *state,
                                     const struct blk__replay_visitor *visitor,
                                     struct blk__journal **journal)
{
    BASE_ASSERT(options->segments >= 3);
    struct blk__journal *j = base_calloc(1, sizeof *j);
    j->env = env;
    j->dir = base_strdup(options->dir);
    j->segment_bytes = options->segment_bytes / BLK_PAGE * BLK_PAGE;
    j->segments_wanted = options->segments;
    j->ordinary.last = &j->ordinary.first;
    j->urgent.last = &j->urgent.first;
    j->sync_ns = ch_histogram(env, "strata_blockserver_journal_sync_ns", "",
                              "time of a journal write and sync");
    j->batch_records = ch_histogram(env, "strata_blockserver_journal_batch_records", "",
                                    "records that shared one sync");
    j->bytes = ch_counter(env, "strata_blockserver_journal_bytes_total", "",
                          "bytes written to the journal");
    struct base_status status = ch_dir_make_durable(env, j->dir);
    if (!base_failed(status))
        status = find_segments(j);
    if (!base_failed(status))
        status = rewrite_last(j);
    if (!base_failed(status))
        status = replay_all(j, state);
    if (!base_failed(status))
        status = replay_all(j, visitor);
    keep_damaged(j);
    if (!base_failed(status))
        status = make_segments(j);
    if (base_failed(status)) {
        free_all(j);
        return base_status_wrap(status, "journal %s", options->dir);
    }
    if (j->replay.next_batch == 0)
        j->replay.next_batch = 1;
    j->next_batch = j->replay.next_batch;
    j->marked = true;
    if (!blk__journal_rotate(j)) {
        free_all(j);
        return base_status_make(BASE_UNAVAILABLE, "journal %s: cannot begin a segment",
                                options->dir);
    }
    ch_gate_init(&j->gate, env, "journal");
    status = ch_gate_spawn(&j->gate, "journal", blk__journal_writer_main, j);
    if (base_failed(status)) {
        free_all(j);
        return status;
    }
    *journal = j;
    return BASE_STATUS_OK;
}

void blk__journal_close(struct blk__journal *j)
{
    j->closing = true;
    ch_cond_broadcast(&j->changed);
    ch_gate_close(&j->gate);
    ch_gate_join_always(&j->gate);
    free_all(j);
}
