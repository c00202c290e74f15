/* journal.c: see consensus/journal.h. The journal is itself a local store. Each of its entries is a
 * batch of another store, with the place that this batch has in that store's newest segment.
 *
 * Invariants
 * 1. An acknowledged batch is durable in its segment, or else it is in the journal and in its
 *    store's `image`. Its room in the segment exists already, so a full disk cannot keep it out.
 * 2. A checkpoint flushes all open stores, and then drops the entries that were there when it
 *    began. A store flushes when it is closed. So no store can make the journal keep anything.
 * 3. After a failure the journal takes nothing, drops nothing and opens no store. Otherwise a store
 *    could put another batch in a place that an entry names.
 * 4. A store's folder has a durable mark with the journal's id before the journal takes a batch of
 *    it. So the store notices when that journal is gone.
 *
 * Happy path: writers queue up behind `turn`. The first one writes for all that wait. The others
 * find their work done when the turn reaches them.
 *
 * An entry: the store's directory name (varint length, bytes), member u64; segment, offset and
 * sequence number as varints; number of records u32; the records (varint length, bytes). The
 * journal's snapshots are empty, and say which entries are no longer needed.
 *
 * A store writes its journaled batches to its segment at 128 KiB, when the segment is full, when
 * they are read, and at close. At 8 MiB a checkpoint trims the journal, and at 16 MiB it takes
 * no more. Writes bypass it then, and when the disk is full. A damaged journal is set aside, and
 * each store that names its id reports DATA_LOSS. */
#include "consensus/journal.h"

#include <stdlib.h>

#include "chassis/event.h"
#include "chassis/metrics.h"
#include "journal_replay.h"
#include "store_local.h"

enum {
    BYTES_MAX = 16 << 20,
    /* A store flushes a larger image at once. Its bytes cost more than a sync does. */
    IMAGE_BYTES_MAX = 128 << 10,
};

struct writer {
    struct writer *next;
    struct con__store_local *store;
    const struct con_batch *batch;
    enum { WAITING, DURABLE, DECLINED } state;
};

struct con_journal {
    struct ch_env *env;
    char *dir; /* holds the stores' folders, and the journal's */
    struct con_store log;
    uint64_t last;             /* index of the last entry */
    uint64_t bytes, bytes_max; /* of the entries that no checkpoint has dropped */
    struct base_status failure;

    struct ch_mutex turn;
    struct writer *waiting;
    uint64_t alone; /* the member that had the last turn to itself; 0: that turn was shared */
    struct ch_counter *syncs, *writes;

    LIST_HEAD(, con__store_local) stores; /* those that may have entries here */
    struct ch_mutex walk;                 /* no store leaves the list meanwhile */
    struct ch_gate gate;                  /* of the checkpoint */
};

/* ---- failure ---- */

void con__journal_fail(struct con_journal *journal, const struct base_status *why)
{
    if (journal && base_failed(*why) && !base_failed(journal->failure))
        journal->failure = base_status_because(
            base_status_make(BASE_UNAVAILABLE, "the journal in %s must be opened again: %s",
                             journal->dir, base_status_text(why)),
            why->reason);
}

struct base_status con__journal_check(const struct con_journal *journal)
{
    return journal && base_failed(journal->failure) ? base_status_copy(&journal->failure)
                                                    : BASE_STATUS_OK;
}

/* Takes the outcome of a write to the journal's own files. A full disk is no failure. */
static bool succeeded(struct con_journal *journal, struct base_status status)
{
    if (status.code != BASE_RESOURCE_EXHAUSTED)
        con__journal_fail(journal, &status);
    return base_status_drop(status) == BASE_OK;
}

/* ---- checkpoints ---- */

static CH_WAITS void checkpoint(struct con_journal *journal)
{
    uint64_t last = journal->last, bytes = journal->bytes;
    struct con_config nobody = { 0 };

    ch_mutex_lock_always(&journal->walk);
    for (struct con__store_local *at = LIST_FIRST(&journal->stores); at; at = LIST_NEXT(at, link))
        base_status_drop(con__store_flush(at)); /* a failure becomes the journal's */
    ch_mutex_unlock(&journal->walk);
    if (!base_failed(journal->failure) &&
        succeeded(journal, journal->log.snapshot_save(journal->log.self, last, 1, &nobody,
                                                      BASE_BYTES_EMPTY, last)))
        journal->bytes -= bytes;
}

static void checkpoint_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    checkpoint(arg);
}

/* ---- writing ---- */

/* Makes the writers' batches durable. False: the journal or the disk is full, or has failed. */
static CH_WAITS bool append(struct con_journal *journal, const struct writer *writers)
{
    struct base_arena arena = { 0 };
    struct base_buf data = { 0 };
    struct con_store_write write = { 0 };
    struct con_entry *entry;
    uint64_t bytes = 0, last = journal->last;

    for (const struct writer *at = writers; at; at = at->next)
        write.entry_count++;
    write.entries = entry = BASE_NEW_ARRAY(&arena, struct con_entry, write.entry_count);
    for (const struct writer *at = writers; at; at = at->next) {
        struct con__redo redo = { .name = base_bytes_str(at->store->dir + strlen(journal->dir) + 1),
                                  .member = at->store->member,
                                  .segment = at->store->newest,
                                  .offset = at->store->used,
                                  .batch = *at->batch };

        base_buf_clear(&data);
        con__redo_put(&redo, &data);
        bytes += con__redo_bytes(data.len);
        *entry++ = (struct con_entry){ .index = ++last,
                                       .term = 1,
                                       .data = base_bytes_dup(&arena, base_buf_bytes(&data)) };
    }
    bool durable = !base_failed(journal->failure) && journal->bytes + bytes <= journal->bytes_max &&
                   succeeded(journal, journal->log.write(journal->log.self, &write));

    if (durable) {
        journal->last = last;
        journal->bytes += bytes;
        ch_count(journal->syncs, 1);
        ch_count(journal->writes, write.entry_count);
    }
    base_buf_free(&data);
    base_arena_free(&arena);
    return durable;
}

/* Writes for all that wait. `store` is one of them. */
static CH_WAITS void turn_take(struct con_journal *journal, struct con__store_local *store)
{
    struct writer *writers = journal->alone == store->member ? journal->waiting : NULL;

    /* One message may have woken many groups. This ends, because each has one write at most. */
    while (writers != journal->waiting) {
        writers = journal->waiting;
        ch_yield();
    }
    journal->waiting = NULL;
    journal->alone = writers->next ? 0 : store->member;
    bool durable = journal->alone ? base_status_drop(con__image_write(store)) == BASE_OK
                                  : append(journal, writers);

    for (struct writer *at = writers; at; at = at->next)
        at->state = durable ? DURABLE : DECLINED;
    if (journal->bytes > journal->bytes_max / 2 && !journal->gate.inside)
        base_status_drop(/* if this fails, the next turn tries again */
                         ch_gate_spawn(&journal->gate, "checkpoint", checkpoint_fiber, journal));
}

static void enlist(struct con__store_local *store)
{
    store->mark = store->journal->log.member;
    LIST_INSERT_HEAD(&store->journal->stores, store, link);
}

/* Invariant 4. */
static CH_WAITS bool mark(struct con__store_local *store)
{
    char *path = con__store_path(store, CON_MARK_PREFIX, store->journal->log.member, "");
    struct ch_file *file = NULL;
    struct base_status status =
        ch_file_open(store->env, path, CH_FILE_WRITE | CH_FILE_CREATE, &file);

    if (!base_failed(status)) {
        ch_file_close(file);
        status = ch_dir_sync(store->env, store->dir);
    }
    if (!base_failed(status))
        enlist(store);
    free(path);
    return succeeded(store->journal, status);
}

bool con__journal_write(struct con__store_local *store, const struct con_batch *batch)
{
    struct con_journal *journal = store->journal;

    if (!journal || store->image.len > IMAGE_BYTES_MAX || (!store->mark && !mark(store)))
        return false;
    struct writer writer = { journal->waiting, store, batch, WAITING };

    journal->waiting = &writer;
    ch_mutex_lock_always(&journal->turn);
    if (writer.state == WAITING)
        turn_take(journal, store);
    ch_mutex_unlock(&journal->turn);
    BASE_ASSERT(journal->waiting != &writer);
    return writer.state == DURABLE;
}

/* ---- stores come and go ---- */

struct base_status con_store_shared_open(struct con_journal *journal, const char *dir,
                                         struct con_store *opened)
{
    size_t len = strlen(journal->dir);

    BASE_ASSERT(strncmp(dir, journal->dir, len) == 0 && dir[len] == '/');
    BASE_TRY(con__journal_check(journal));
    BASE_TRY(con__store_open(journal->env, dir, journal->log.member, opened));
    struct con__store_local *store = opened->self;

    store->journal = journal;
    if (store->mark)
        enlist(store);
    return BASE_STATUS_OK;
}

void con__journal_leave(struct con__store_local *store)
{
    if (!store->journal || !store->mark)
        return;
    if (store->loaded && base_status_drop(con__store_flush(store)) == BASE_OK) {
        char *path = con__store_path(store, CON_MARK_PREFIX, store->mark, "");

        base_status_drop(ch_file_remove(store->env, path)); /* a mark that stays loses nothing */
        free(path);
    }
    ch_mutex_lock_always(&store->journal->walk);
    LIST_REMOVE(store, link);
    ch_mutex_unlock(&store->journal->walk);
}

/* ---- opening and closing ---- */

static CH_WAITS struct base_status log_open(struct con_journal *journal, const char *path)
{
    BASE_TRY(con_store_local_open(journal->env, path, &journal->log));
    struct base_status status = con__journal_replay(journal->env, journal->dir, &journal->log,
                                                    &journal->last, &journal->bytes);

    if (base_failed(status))
        journal->log.close(journal->log.self);
    return status;
}

static void journal_free(struct con_journal *journal)
{
    base_status_free(&journal->failure);
    free(journal->dir);
    free(journal);
}

struct base_status con_journal_open(struct ch_env *env, const char *dir, uint64_t bytes_max,
                                    struct con_journal **opened)
{
    struct con_journal *journal = base_malloc(sizeof(*journal));
    struct base_arena arena = { 0 };
    const char *path = base_arena_printf(&arena, "%s/journal", dir);

    *journal = (struct con_journal){
        .env = env,
        .dir = base_strdup(dir),
        .bytes_max = bytes_max ? bytes_max : BYTES_MAX,
        .syncs = ch_counter(env, "strata_consensus_journal_syncs_total", "",
                            "Syncs shared by Raft groups."),
        .writes = ch_counter(env, "strata_consensus_journal_writes_total", "",
                             "Writes that shared a sync."),
    };
    ch_gate_init(&journal->gate, env, "log journal");
    struct base_status status = log_open(journal, path);

    if (status.code == BASE_DATA_LOSS) {
        ch_event(env, CH_LOG_ERROR, "the journal is damaged, and this process sets it aside: %s",
                 base_status_text(&status));
        base_status_free(&status);
        status = con_store_local_set_aside(env, path);
        if (!base_failed(status))
            status = log_open(journal, path);
    }
    *opened = base_failed(status) ? NULL : journal;
    if (!*opened)
        journal_free(journal);
    base_arena_free(&arena);
    return base_status_wrap(status, "open the journal");
}

void con_journal_close(struct con_journal *journal)
{
    if (!journal)
        return;
    BASE_ASSERT(LIST_EMPTY(&journal->stores));
    ch_gate_stop(&journal->gate);
    if (journal->bytes > 0) /* spares the next start a replay */
        checkpoint(journal);
    journal->log.close(journal->log.self);
    journal_free(journal);
}
