/* logsort.c: SortLog sorts a dead server's log by tablet into one redo file (Bigtable 6). So each
 * new server reads only what concerns its tablets.
 *
 * The newest segment is read first. It says which older records are in the tablets' files already,
 * and those are skipped. Records are gathered in memory, in one pile for each tablet. When there
 * are many, all piles are written one after the other, in a few large appends. Replay goes by
 * sequence numbers, not by the order in the file. Each attempt has a new directory, so an
 * unfinished one does no harm. */
#include <stdio.h>
#include <stdlib.h>

#include "base/search.h"
#include "chassis/fault.h"
#include "internal.h"
#include "log/log_format.h"

enum { PILES_BYTES_MAX = 64 << 20, APPEND_BYTES = 4 << 20, STEP_TIMEOUT_S = 60, READERS = 3 };
enum { BATCH_BYTES = 1 << 20 };

struct pile { /* the records of one tablet */
    uint64_t tablet, records;
    uint64_t flushed;  /* records up to here are in its files */
    uint64_t seq_most; /* in the payload */
    struct base_buf payload;
    struct base_buf parts; /* where its frames are, as text: log_format.h */
};

struct sort {
    struct tab_server *server;
    char path[320];
    struct pile *piles; /* by tablet */
    size_t count, cap, last, bytes;
    struct blk_writer *out;
    uint64_t tail, batches;
    struct base_buf frames; /* to be appended */
    const Strata__Tablet__V1__SortLogRequest *request;
    size_t left;  /* segments that no fiber reads yet; the last one is next */
    bool writing; /* the piles are being written and must not change */
    struct ch_cond written;
    struct base_status status; /* of the first fiber that failed */
};

static struct pile *pile_of(struct sort *sort, uint64_t tablet)
{
    if (sort->last < sort->count && sort->piles[sort->last].tablet == tablet)
        return &sort->piles[sort->last];
    size_t low = BASE_SEARCH(i, sort->count, sort->piles[i].tablet < tablet);
    sort->last = low;
    if (low < sort->count && sort->piles[low].tablet == tablet)
        return &sort->piles[low];
    BASE_RESERVE(sort->piles, sort->cap, sort->count + 1);
    memmove(&sort->piles[low + 1], &sort->piles[low], (sort->count - low) * sizeof(*sort->piles));
    sort->count++;
    sort->piles[low] = (struct pile){ .tablet = tablet };
    return &sort->piles[low];
}

static CH_WAITS struct base_status append_frames(struct sort *sort)
{
    struct tab_server *server = sort->server;
    ch_time deadline = ch_in(server->env, STEP_TIMEOUT_S * CH_S);
    struct base_status status = BASE_STATUS_OK;
    uint64_t offset;
    if (!sort->out) {
        struct blk_append_options options = { .create = true, .exclusive = true };
        status = blk_open_append(server->blk, sort->path, &options, deadline, &sort->out, &offset);
        if (base_failed(status))
            sort->out = NULL;
    }
    for (size_t at = 0; at < sort->frames.len && !base_failed(status);) {
        size_t len =
            sort->frames.len - at < BLK_APPEND_MAX ? sort->frames.len - at : BLK_APPEND_MAX;
        struct base_bytes part = base_bytes(sort->frames.data + at, len);
        status = blk_append(sort->out, &part, 1, deadline, &offset);
        at += len;
    }
    base_buf_clear(&sort->frames);
    return status;
}

/* Empties a pile. If its size is usual, it keeps its memory for the next round. */
static void empty(const struct sort *sort, struct pile *pile)
{
    if (pile->payload.len > 2 * PILES_BYTES_MAX / sort->count)
        base_buf_free(&pile->payload);
    else
        base_buf_clear(&pile->payload);
    pile->seq_most = 0;
}

/* Frames the records as several batches, because the server does nothing else while it compresses
 * one. */
static CH_WAITS void put_frames(struct sort *sort, struct base_bytes records)
{
    while (records.len) {
        struct base_bytes batch = records, record;
        while (records.len && batch.len - records.len < BATCH_BYTES)
            BASE_ASSERT(base_take_lenbytes(&records, &record));
        batch.len -= records.len;
        sort->tail += tab_frames_put(&sort->frames, sort->tail, ++sort->batches, batch);
        ch_yield_if_long();
    }
}

static CH_WAITS struct base_status write_piles(struct sort *sort)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < sort->count && !base_failed(status); i++) {
        struct pile *pile = &sort->piles[i];
        if (pile->payload.len && pile->seq_most <= pile->flushed)
            empty(sort, pile);
        if (pile->payload.len == 0)
            continue;
        uint64_t start = sort->tail;
        put_frames(sort, base_buf_bytes(&pile->payload));
        base_buf_printf(&pile->parts, "%c%llu+%llu", pile->parts.len ? ',' : '#',
                        (unsigned long long)start, (unsigned long long)(sort->tail - start));
        empty(sort, pile);
        if (sort->frames.len >= APPEND_BYTES)
            status = append_frames(sort);
    }
    sort->bytes = 0;
    return base_failed(status) || sort->frames.len == 0 ? status : append_frames(sort);
}

static CH_WAITS struct base_status on_record(void *self, const struct tab_record *record)
{
    struct sort *sort = self;
    while (sort->writing)
        ch_cond_wait_always(&sort->written);
    struct pile *pile = pile_of(sort, record->tablet);
    size_t before = pile->payload.len;
    if (record->kind == TAB_RECORD_FLUSHED && record->seq > pile->flushed)
        pile->flushed = record->seq;
    if (record->seq <= pile->flushed)
        return BASE_STATUS_OK;
    pile->seq_most = record->seq > pile->seq_most ? record->seq : pile->seq_most;
    tab_record_put(&pile->payload, record);
    pile->records++;
    sort->bytes += pile->payload.len - before;
    if (sort->bytes < PILES_BYTES_MAX && !ch_fault_hit(sort->server->env, "tablet_sort_round"))
        return BASE_STATUS_OK;
    sort->writing = true;
    struct base_status status = write_piles(sort);
    sort->writing = false;
    ch_cond_broadcast(&sort->written);
    return status;
}

/* Reads one segment after the other, the newest first. */
static void read_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct sort *sort = arg;
    struct tab_server *server = sort->server;
    while (sort->left > 0 && !base_failed(sort->status)) {
        struct base_arena arena = { 0 };
        const char *path =
            base_bytes_cstr(&arena, ch_bytes_of(sort->request->segments[--sort->left]));
        struct base_status status =
            tab_log_read(server->env, server->blk, path, ch_in(server->env, STEP_TIMEOUT_S * CH_S),
                         on_record, sort);
        base_arena_free(&arena);
        if (base_failed(status) && !base_failed(sort->status))
            sort->status = status;
        else
            base_status_free(&status);
    }
}

static void describe(const struct sort *sort, struct base_arena *arena,
                     Strata__Tablet__V1__SortLogReply *reply)
{
    reply->logs = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__SortedLog *, sort->count);
    for (size_t i = 0; i < sort->count; i++) {
        const struct pile *pile = &sort->piles[i];
        if (pile->parts.len == 0)
            continue;
        Strata__Tablet__V1__SortedLog *log =
            CH_MESSAGE(arena, Strata__Tablet__V1__SortedLog, strata__tablet__v1__sorted_log);
        log->tablet = pile->tablet;
        log->path = ch_data_str(
            base_arena_printf(arena, "%s%.*s", sort->path, BASE_FMT(base_buf_bytes(&pile->parts))));
        log->records = pile->records;
        reply->logs[reply->n_logs++] = log;
    }
}

CH_WAITS struct base_status tab_on_sort_log(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__SortLogRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Tablet__V1__SortLogReply *response =
        CH_MESSAGE(arena, Strata__Tablet__V1__SortLogReply, strata__tablet__v1__sort_log_reply);
    struct sort sort = { .server = server, .request = request, .left = request->n_segments };
    snprintf(sort.path, sizeof(sort.path), "%.*s/sorted",
             BASE_FMT(ch_bytes_of(request->directory)));
    ch_gather_many("sort log", READERS, read_fiber, &sort);
    struct base_status status = sort.status;
    if (!base_failed(status))
        status = write_piles(&sort);
    if (!base_failed(status) && sort.out)
        status = blk_writer_seal(sort.out, ch_in(server->env, STEP_TIMEOUT_S * CH_S));
    if (!base_failed(status))
        describe(&sort, arena, response);
    if (sort.out)
        blk_writer_close(sort.out);
    for (size_t i = 0; i < sort.count; i++) {
        base_buf_free(&sort.piles[i].payload);
        base_buf_free(&sort.piles[i].parts);
    }
    base_buf_free(&sort.frames);
    free(sort.piles);
    *reply = response;
    return base_status_wrap(status, "sort log");
}
