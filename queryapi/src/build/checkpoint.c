/* checkpoint.c: which indexes share a walk, and how far it has come.
 *
 * The database's row in "builds" holds a checkpoint: the id of an index, its `since` and the
 * entities done (8 bytes each), and the row to go on from. Each further index of the walk precedes
 * that row as the byte 0, its id and its `since`. */
#include "backfill.h"
#include "base/codec.h"
#include "build.h"

enum {
    CHECKPOINT_S = 10,
    JOIN_S = 10, /* for which others may join a walk: tools create indexes one after the other */
};

struct checkpoint {
    struct qry_sharing indexes;
    uint64_t entities;
    struct base_bytes next;
};

bool qry_sharing_has(const struct qry_sharing *sharing, const struct qry_index *index)
{
    for (size_t i = 0; i < sharing->count; i++)
        if (sharing->ids[i] == index->id && sharing->since[i] == index->since)
            return true;
    return false;
}

static void share(struct qry_sharing *sharing, uint64_t id, uint64_t since)
{
    if (sharing->count == QRY_SHARING_MAX)
        return;
    sharing->ids[sharing->count] = id;
    sharing->since[sharing->count++] = since;
}

static void encode(const struct qry_progress *progress, struct base_buf *out)
{
    const struct qry_sharing *indexes = &progress->indexes;
    base_buf_clear(out);
    base_buf_put_be64(out, indexes->ids[0]);
    base_buf_put_be64(out, indexes->since[0]);
    base_buf_put_be64(out, progress->entities);
    for (size_t i = 1; i < indexes->count; i++) {
        base_buf_put_u8(out, 0);
        base_buf_put_be64(out, indexes->ids[i]);
        base_buf_put_be64(out, indexes->since[i]);
    }
    base_buf_put_bytes(out, base_buf_bytes(&progress->next));
}

/* A checkpoint only saves work, so a failure to store it does not stop the build. */
void qry_builds_checkpoint(struct build *b)
{
    struct ch_env *env = b->request.server->env;
    struct base_buf value = { 0 };
    if (ch_now(env) < b->progress.stored_at + CHECKPOINT_S * CH_S)
        return;
    encode(&b->progress, &value);
    base_status_drop(qry_builds_write(&b->request, base_buf_bytes(&value)));
    b->progress.stored_at = ch_now(env);
    base_buf_free(&value);
}

static bool take_index(struct base_bytes *in, struct qry_sharing *sharing)
{
    uint64_t id, since;
    if (!base_take_be64(in, &id) || !base_take_be64(in, &since))
        return false;
    share(sharing, id, since);
    return true;
}

/* All zero unless it is a checkpoint of this index. */
static struct checkpoint decode(struct base_bytes in, const struct qry_index *index)
{
    struct checkpoint c = { .next = in };
    bool good = take_index(&c.next, &c.indexes) && base_take_be64(&c.next, &c.entities);
    while (good && c.next.len > 0 && c.next.data[0] == 0) {
        c.next = base_bytes(c.next.data + 1, c.next.len - 1);
        good = take_index(&c.next, &c.indexes);
    }
    return good && qry_sharing_has(&c.indexes, index) ? c : (struct checkpoint){ 0 };
}

static CH_WAITS struct base_status read_checkpoint(struct qry_request *request,
                                                   const struct qry_index *index,
                                                   struct checkpoint *stored)
{
    struct txn_value note;
    uint64_t read_at;
    BASE_TRY(qry_builds_read(request, &note, &read_at));
    *stored = decode(note.found ? note.value : BASE_BYTES_EMPTY, index);
    return BASE_STATUS_OK;
}

struct base_status qry_builds_progress(struct qry_request *request, const struct qry_index *index,
                                       uint64_t *entities)
{
    struct checkpoint stored;
    BASE_TRY(read_checkpoint(request, index, &stored));
    *entities = stored.entities;
    for (const struct build *b = request->server->builds; b; b = b->next)
        if (strcmp(b->database, request->database) == 0 &&
            qry_sharing_has(&b->progress.indexes, index) && b->progress.entities > *entities)
            *entities = b->progress.entities;
    return BASE_STATUS_OK;
}

/* `first`, and the other indexes of its kind that are to be built. `among` may be NULL. */
static struct qry_sharing sharing_of(const struct build *b, const struct qry_index *first,
                                     const struct qry_sharing *among)
{
    struct qry_sharing sharing = { 0 };
    share(&sharing, first->id, first->since);
    for (size_t i = 0; i < b->definitions->count && !b->progress.alone; i++) {
        const struct qry_index *other = &b->definitions->indexes[i];
        if (other != first && other->state == QRY_INDEX_BUILDING &&
            base_bytes_eq(other->kind, first->kind) && (!among || qry_sharing_has(among, other)))
            share(&sharing, other->id, other->since);
    }
    return sharing;
}

static void move_to(struct qry_progress *progress, const struct checkpoint *to)
{
    progress->indexes = to->indexes;
    progress->entities = to->entities;
    base_buf_set(&progress->next, to->next);
}

/* Goes on from this server's last try, or from the checkpoint, whichever is further. */
struct base_status qry_builds_resume(struct build *b, const struct qry_index *index)
{
    struct qry_progress *progress = &b->progress;
    struct checkpoint stored;
    BASE_TRY(read_checkpoint(&b->request, index, &stored));
    ch_time now = ch_now(b->request.server->env);
    if (!qry_sharing_has(&progress->indexes, index)) {
        uint64_t last = progress->indexes.ids[0];
        bool follows = qry_is_backfill(index->id) && index->id < last; /* so that one has ended */
        if (qry_is_backfill(last) && !follows)
            encode(progress, &b->paused);
        struct checkpoint paused = decode(base_buf_bytes(&b->paused), index);
        move_to(progress, &paused);
        progress->alone = false;
        progress->stored_at = now;
        progress->joinable_until = now + JOIN_S * CH_S;
    }
    if (base_bytes_cmp(stored.next, base_buf_bytes(&progress->next)) > 0) {
        move_to(progress, &stored);
        progress->joinable_until = now;
    }
    struct checkpoint fresh = { sharing_of(b, index, NULL) };
    progress->indexes = sharing_of(b, index, &progress->indexes);
    if (now < progress->joinable_until && fresh.indexes.count > progress->indexes.count)
        move_to(progress, &fresh);
    return BASE_STATUS_OK;
}
