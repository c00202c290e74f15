/* journal_replay.c: see journal_replay.h.
 *
 * Invariants
 * 1. A replay can be repeated at any later start, because a place in a member's segment never gets
 *    other contents.
 * 2. Only the last run of a member's adjacent batches can be missing. A gap before it is a batch
 *    that the store wrote itself, together with all before.
 * 3. A store that was removed or set aside gets nothing, because its id is gone. */
#include "journal_replay.h"

#include <stdlib.h>
#include <uthash.h>

#include "base/codec.h"
#include "store_local.h"

void con__redo_put(const struct con__redo *redo, struct base_buf *out)
{
    base_buf_put_lenbytes(out, redo->name);
    base_buf_put_le64(out, redo->member);
    base_buf_put_varint(out, redo->segment);
    base_buf_put_varint(out, redo->offset);
    base_buf_put_varint(out, redo->batch.sequence);
    base_buf_put_le32(out, redo->batch.record_count);
    base_buf_put_lenbytes(out, redo->batch.records);
}

bool con__redo_take(struct base_bytes in, struct con__redo *redo)
{
    return base_take_lenbytes(&in, &redo->name) && base_take_le64(&in, &redo->member) &&
           base_take_varint(&in, &redo->segment) && base_take_varint(&in, &redo->offset) &&
           base_take_varint(&in, &redo->batch.sequence) &&
           base_take_le32(&in, &redo->batch.record_count) &&
           base_take_lenbytes(&in, &redo->batch.records) && in.len == 0;
}

size_t con__redo_bytes(size_t len)
{
    return con__batch_bytes(CON_RECORD_HEAD_MAX + len);
}

/* Invariant 2. */
struct run {
    UT_hash_handle hh;
    char *dir;
    uint64_t member, segment, offset;
    struct base_buf sectors;
};

struct replay {
    struct base_arena arena;
    const char *dir;
    struct run *runs; /* by member */
    uint64_t last, bytes;
};

static struct base_status on_checkpoint(void *self, uint64_t index, uint64_t term,
                                        const struct con_config *config, struct base_bytes state)
{
    struct replay *replay = self;

    replay->last = index;
    return BASE_STATUS_OK;
}

static struct base_status on_vote(void *self, uint64_t term, uint64_t vote)
{
    return base_status_make(BASE_DATA_LOSS, "it is the log of a group, not a journal");
}

static struct base_status on_entry(void *self, const struct con_entry *entry)
{
    struct replay *replay = self;
    struct con__redo redo;
    struct run *run;

    if (!con__redo_take(entry->data, &redo))
        return base_status_make(BASE_DATA_LOSS, "an entry does not decode");
    HASH_FIND(hh, replay->runs, &redo.member, sizeof(redo.member), run);
    if (!run) {
        run = BASE_NEW_ARRAY(&replay->arena, struct run, 1);
        run->member = redo.member;
        run->dir = base_arena_printf(&replay->arena, "%s/%.*s", replay->dir, BASE_FMT(redo.name));
        HASH_ADD(hh, replay->runs, member, sizeof(run->member), run);
    }
    if (run->segment != redo.segment || run->offset + run->sectors.len != redo.offset) {
        run->segment = redo.segment;
        run->offset = redo.offset;
        base_buf_clear(&run->sectors);
    }
    con__batch_put(&redo.batch, &run->sectors);
    replay->last = entry->index;
    replay->bytes += con__redo_bytes(entry->data.len);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run_write(struct ch_env *env, const struct run *run)
{
    struct con__store_local store = { .env = env, .dir = run->dir };
    struct base_bytes sectors = base_buf_bytes(&run->sectors);
    char *path = con__store_path(&store, CON_SEGMENT_PREFIX, run->segment, "");
    struct ch_file *file = NULL;
    struct base_status status = con__store_id_read(&store);

    if (!base_failed(status) && store.member == run->member)
        status = ch_file_open(env, path, CH_FILE_WRITE, &file);
    /* The store or the segment is no longer needed, or the store's own load reports the damage. */
    if (status.code == BASE_NOT_FOUND || status.code == BASE_DATA_LOSS)
        base_status_free(&status);
    if (file) {
        status = ch_file_write(file, run->offset, &sectors, 1, true);
        ch_file_close(file);
    }
    free(path);
    return status;
}

struct base_status con__journal_replay(struct ch_env *env, const char *dir,
                                       const struct con_store *log, uint64_t *last, uint64_t *bytes)
{
    struct replay replay = { .dir = dir };
    struct con_store_visitor visitor = { on_checkpoint, on_vote, on_entry, &replay };
    struct base_status status = log->load(log->self, &visitor);

    for (struct run *run = replay.runs; run; run = run->hh.next) {
        if (!base_failed(status))
            status = run_write(env, run);
        base_buf_free(&run->sectors);
    }
    HASH_CLEAR(hh, replay.runs);
    base_arena_free(&replay.arena);
    *last = replay.last;
    *bytes = replay.bytes;
    return status;
}
