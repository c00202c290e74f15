/* store_replay.c: rebuilds the store at a restart from its folder and the journal.
 *
 * Invariants:
 * 1. A finished file (.blk) says everything about its replica. Of the journal's records about it,
 *    only a removal of the same generation counts.
 * 2. An unfinished replica is its last STATE record (which of its bytes were synced) and the
 *    appends after it. Their bytes stay in memory until the keeper has written them.
 * 3. Journal damage makes a replica doubtful (its length proves nothing), never silently shorter.
 *    If the damage may concern a block that this server has forgotten, it doubts every block that
 *    it does not know, up to the id the master gives.
 * 4. A file is deleted only when its replica was removed durably, when a finished one has replaced
 *    it, or when it is a copy's .tmp file. Block files that no record explains move to lost/. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "store_int.h"

#define HEX "0123456789abcdef"

enum { STATE_FENCED = 1, STATE_SEALED = 2, STATE_BAD = 4, STATE_DOUBTFUL = 8, STATE_TOMB = 16 };

static int flags_of(enum blk__phase phase)
{
    return phase == BLK_TOMB     ? STATE_FENCED | STATE_TOMB
           : phase >= BLK_SEALED ? STATE_FENCED | STATE_SEALED
           : phase >= BLK_FENCED ? STATE_FENCED
                                 : 0;
}

static enum blk__phase phase_of(int flags)
{
    return flags & STATE_TOMB     ? BLK_TOMB
           : flags & STATE_SEALED ? BLK_SEALED
           : flags & STATE_FENCED ? BLK_FENCED
                                  : BLK_GROWING;
}

void blk__state_put(const struct blk__replica *r, struct base_buf *out)
{
    base_buf_put_u8(out, (uint8_t)(flags_of(r->phase) | (r->bad ? STATE_BAD : 0) |
                                   (r->doubtful ? STATE_DOUBTFUL : 0)));
    base_buf_put_le64(out, r->epoch);
    base_buf_put_le64(out, r->start);
    base_buf_put_le64(out, r->generation);
    base_buf_put_le64(out, r->written);
    base_buf_put_le64(out, r->phase >= BLK_SEALED ? r->length : 0);
    blk__sums_put(&r->sums, out);
}

static bool state_take(struct base_bytes in, struct blk__replica *r)
{
    uint64_t written, sealed_length;
    uint8_t flags;
    if (!base_take_u8(&in, &flags) || !base_take_le64(&in, &r->epoch) ||
        !base_take_le64(&in, &r->start) || !base_take_le64(&in, &r->generation) ||
        !base_take_le64(&in, &written) || !base_take_le64(&in, &sealed_length) ||
        !blk__sums_take(&r->sums, written, &in))
        return false;
    r->phase = phase_of(flags);
    /* The replica grew and was sealed during the checkpoint. Its last appends and its seal are
     * still in the journal, and the second pass must take them. */
    if (r->phase == BLK_SEALED && written < sealed_length)
        r->phase = BLK_FENCED;
    r->bad = flags & STATE_BAD;
    r->doubtful = flags & STATE_DOUBTFUL;
    r->written = written;
    r->length = r->accepted = r->phase == BLK_SEALED ? sealed_length : written;
    return true;
}

struct replay {
    struct blk__store *store;
    struct blk__replica *removed; /* a table of removed replicas */
    bool damaged;                 /* any block may have lost records */
};

/* Some records of the replica may be lost. A sealed one is in no doubt, because its length says
 * whether all are there. */
static void doubt(struct blk__replica *r)
{
    if (r->phase < BLK_SEALED)
        r->doubtful = true;
}

/* ---- the first pass: the last STATE of each block ---- */

static void state_record(void *self, const struct blk__record *record, uint64_t seq)
{
    struct replay *replay = self;
    if (record->type != BLK_RECORD_STATE)
        return;
    struct blk__replica *r = blk__replica_find(replay->store, record->block);
    if (r && r->phase == BLK_FINISHED)
        return;
    if (!r)
        r = blk__replica_add(replay->store, record->block);
    if (!state_take(record->payload, r)) {
        ch_error(replay->store->env, "block %" PRIu64 ": its state in the journal is damaged",
                 record->block);
        r->bad = r->doubtful = true;
    }
    r->oldest_seq = seq;
}

static void state_damage(void *self, uint64_t block, const char *what)
{
}

/* ---- the second pass: everything else, in order ---- */

static void replay_append(struct blk__store *store, struct blk__replica *r,
                          const struct blk__record *record)
{
    bool direct = record->type == BLK_RECORD_DIRECT;
    const struct base_bytes *payload = &record->payload;
    size_t bytes = direct && payload->len == 8 ? base_get_le32(payload->data) : payload->len;
    uint64_t end = record->offset + bytes;
    if (end <= r->length || r->phase >= BLK_SEALED)
        return;
    if (record->offset > r->length || (direct && record->offset < r->length)) {
        ch_error(store->env, "block %" PRIu64 ": the journal jumps to %" PRIu64 " from %" PRIu64,
                 r->block, record->offset, r->length);
        doubt(r);
        return;
    }
    size_t skip = r->length - record->offset, len = bytes - skip;
    struct blk__extent *extent =
        blk__extent_new(store, r, r->length, len, 0, direct ? 0 : payload->data + skip);
    extent->in_file = extent->unloaded = direct;
    if (direct)
        extent->crc = base_get_le32(payload->data + 4);
    r->length = r->accepted = end;
    blk__extent_ready(extent);
}

static void replay_remove(struct replay *replay, struct blk__replica *r)
{
    blk__replica_throw(r, 0);
    if (r->phase < BLK_SEALED) {
        blk__replica_bury(replay->store, r);
        return;
    }
    blk__replica_unreport(replay->store, r);
    HASH_DEL(replay->store->table, r);
    struct blk__replica *already;
    HASH_FIND(hh, replay->removed, &r->block, sizeof r->block, already);
    if (already) {
        r->phase = BLK_DROPPED;
        blk__replica_unref(r);
    } else {
        HASH_ADD(hh, replay->removed, block, sizeof r->block, r);
    }
}

static void replay_record(void *self, const struct blk__record *record, uint64_t seq)
{
    struct replay *replay = self;
    struct blk__store *store = replay->store;
    if (record->type == BLK_RECORD_STATE)
        return;
    struct blk__replica *r = blk__replica_find(store, record->block);
    if (record->type == BLK_RECORD_REMOVE) {
        /* An unfinished replica goes also with the copy that had replaced it. */
        if (r && (r->phase < BLK_FINISHED ||
                  (r->phase == BLK_FINISHED && r->generation == record->extra)))
            replay_remove(replay, r);
        return;
    }
    if (r && r->phase >= BLK_FINISHED)
        return;
    if (!r) {
        r = blk__replica_add(store, record->block);
        r->epoch = record->epoch;
        r->start = record->extra;
        r->doubtful = record->type == BLK_RECORD_FENCE && blk__store_doubts(store, r->block);
    }
    if (r->oldest_seq == 0)
        r->oldest_seq = seq;
    if (record->type == BLK_RECORD_APPEND || record->type == BLK_RECORD_DIRECT) {
        if (r->length == 0)
            r->start = record->extra;
        replay_append(store, r, record);
    } else if (record->type == BLK_RECORD_FENCE) {
        blk__replica_advance(r, BLK_FENCED);
        r->epoch = record->epoch > r->epoch ? record->epoch : r->epoch;
    } else if (record->type == BLK_RECORD_SEAL && r->phase < BLK_SEALED) {
        if (r->length < record->offset) {
            r->bad = true;
        } else {
            blk__replica_advance(r, BLK_SEALED);
            r->doubtful = false;
            r->length = r->accepted = record->offset;
        }
    } else if (record->type != BLK_RECORD_SEAL) {
        ch_error(store->env, "journal record of unknown type %u", record->type);
    }
}

static void replay_damage(void *self, uint64_t block, const char *what)
{
    struct replay *replay = self;
    struct blk__store *store = replay->store;
    ch_error(store->env, "%s: the journal is damaged: %s (block %" PRIu64 "; 0: any)", store->dir,
             what, block);
    if (block == 0) {
        replay->damaged = true;
        return;
    }
    struct blk__replica *r = blk__replica_find(store, block);
    if (!r)
        r = blk__replica_add(store, block);
    if (r->oldest_seq == 0 && r->phase != BLK_FINISHED)
        r->oldest_seq = 1; /* the next checkpoint must note the doubt */
    doubt(r);
}

/* ---- the folder ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status read_finished(struct blk__store *store,
                                                                 uint64_t block)
{
    struct blk__replica *r = blk__replica_add(store, block);
    struct ch_file *file = 0;
    uint8_t bytes[BLK_TRAILER];
    struct blk__trailer trailer;
    uint64_t size = 0;
    size_t got = 0;
    r->phase = BLK_FINISHED;
    if (blk__index_find(&store->index, block, &trailer)) {
        blk__replica_take_trailer(r, &trailer);
        return BASE_STATUS_OK;
    }
    store->index.lacking++;
    BASE_TRY(blk__replica_file(store, r, false, &file));
    struct base_status status = ch_file_size(file, &size);
    if (!base_failed(status) && size >= BLK_TRAILER)
        status = ch_file_read(file, size - BLK_TRAILER, bytes, sizeof bytes, &got);
    blk__replica_file_release(store, r);
    if (base_failed(status))
        return status;
    if (got == sizeof bytes && blk__trailer_take(bytes, &trailer) && trailer.block == block)
        blk__replica_take_trailer(r, &trailer);
    else
        blk__replica_bad(store, r, size, "its trailer");
    return status;
}

static bool parse_name(const char *name, uint64_t *block, const char **suffix)
{
    char *end;
    *block = strtoull(name, &end, 16);
    *suffix = end;
    return strspn(name, HEX) == 16 && *end == '.';
}

static CH_WAITS BASE_MUST_CHECK struct base_status read_folder(struct blk__store *store,
                                                               struct base_arena *arena,
                                                               char ***names, size_t *count)
{
    /* A killed process may have left a name unsynced, and this one is about to rely on it. */
    BASE_TRY(ch_dir_sync(store->env, store->blocks_dir));
    struct base_status status = ch_dir_list(store->env, store->blocks_dir, arena, names, count);
    for (size_t i = 0; i < *count && !base_failed(status); i++) {
        uint64_t block;
        const char *suffix, *name = (*names)[i];
        if (!parse_name(name, &block, &suffix))
            continue;
        if (strcmp(suffix + 1 + strspn(suffix + 1, HEX), ".tmp") == 0)
            status = ch_file_remove(store->env,
                                    base_arena_printf(arena, "%s/%s", store->blocks_dir, name));
        else if (strcmp(suffix, ".blk") == 0)
            status = read_finished(store, block);
    }
    return status;
}

/* Deletes the files of removed replicas, and moves unfinished files without a record to lost/. */
static CH_WAITS BASE_MUST_CHECK struct base_status clear_folder(struct replay *replay,
                                                                struct base_arena *arena,
                                                                char **names, size_t count)
{
    struct blk__store *store = replay->store;
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        uint64_t block;
        const char *suffix;
        if (!parse_name(names[i], &block, &suffix))
            continue;
        bool open = strcmp(suffix, ".open") == 0, blk = strcmp(suffix, ".blk") == 0;
        struct blk__replica *r = blk__replica_find(store, block), *removed;
        HASH_FIND(hh, replay->removed, &block, sizeof block, removed);
        const char *path = base_arena_printf(arena, "%s/%s", store->blocks_dir, names[i]);
        if (removed && ((blk && !r) || (open && (!r || r->phase == BLK_FINISHED)))) {
            status = ch_file_remove(store->env, path);
        } else if (open && r && r->phase >= BLK_FINISHED) {
            status = ch_file_remove(store->env, path);
        } else if (open &&
                   !r) { /* then the journal has lost its records, and maybe those of others */
            replay->damaged = true;
            const char *lost = base_arena_printf(arena, "%s/lost", store->dir);
            ch_warn(store->env, "%s belongs to no known block: moved to %s", path, lost);
            status = ch_dir_make(store->env, lost);
            if (!base_failed(status))
                status = ch_file_rename(store->env, path,
                                        base_arena_printf(arena, "%s/%s", lost, names[i]));
        }
    }
    store->names_unsynced = true;
    return status;
}

static CH_WAITS BASE_MUST_CHECK struct base_status mark_doubt(struct blk__store *store)
{
    struct blk__replica *r, *next;
    HASH_ITER(hh, store->table, r, next)
    doubt(r);
    return blk__store_doubt(store, UINT64_MAX);
}

static void queue_replayed(struct blk__store *store)
{
    struct blk__replica *r, *next;
    HASH_ITER(hh, store->table, r, next)
    {
        if (r->phase >= BLK_FINISHED)
            continue;
        r->unsynced = true;
        if (!STAILQ_EMPTY(&r->extents) || r->phase >= BLK_SEALED)
            blk__replica_unwritten(store, r);
    }
    blk__store_report_all(store);
}

struct base_status blk__store_replay(struct blk__store *store)
{
    struct base_arena arena = { 0 };
    ch_time begin = ch_now(store->env);
    char **names = 0;
    size_t count = 0;
    struct replay replay = { .store = store };
    struct blk__replay_visitor states = { state_record, state_damage, &replay };
    struct blk__replay_visitor visitor = { replay_record, replay_damage, &replay };
    struct blk__journal_options options = { .dir =
                                                base_arena_printf(&arena, "%s/journal", store->dir),
                                            .segment_bytes = store->options.segment_bytes,
                                            .segments = store->options.segments };
    blk__index_load(store);
    struct base_status status = read_folder(store, &arena, &names, &count);
    if (!base_failed(status))
        status = blk__journal_open(store->env, &options, &states, &visitor, &store->journal);
    if (!base_failed(status)) {
        status = clear_folder(&replay, &arena, names, count);
        if (!base_failed(status) && replay.damaged)
            status = mark_doubt(store);
        for (struct blk__replica *next, *r = store->table; r && !base_failed(status); r = next) {
            next = r->hh.next;
            status = blk__replica_load(store, r);
        }
        if (base_failed(status))
            blk__journal_close(store->journal);
    }
    struct blk__replica *r, *next;
    HASH_ITER(hh, replay.removed, r, next)
    {
        HASH_DEL(replay.removed, r);
        r->phase = BLK_DROPPED;
        if (r->file)
            blk__replica_file_close(store, r);
        blk__replica_unref(r);
    }
    if (!base_failed(status)) {
        queue_replayed(store);
        ch_info(store->env,
                "%s: %u blocks; the journal was replayed in %.2f s, %" PRIu64
                " bytes of it are to be written out",
                store->dir, HASH_COUNT(store->table), (double)(ch_now(store->env) - begin) / 1e9,
                store->unwritten_bytes);
        /* Each later start would meet the damage again, and doubt the blocks of its own time. */
        if (replay.damaged && base_status_drop(blk__store_checkpoint(store)) == BASE_OK)
            blk__journal_end_segment(store->journal);
    } else {
        for (r = store->table; r; r = r->hh.next)
            if (!STAILQ_EMPTY(&r->extents))
                blk__replica_unwritten(store, r);
    }
    base_arena_free(&arena);
    return status;
}
