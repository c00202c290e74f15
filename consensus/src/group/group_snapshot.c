/* group_snapshot.c: slow work beside a member's loop. It saves snapshots, reads from the store
 * what slow followers need, and takes the leader's snapshots.
 *
 * Invariants
 * 1. A snapshot is the state between two outputs. It is begun without a wait, and completed and
 *    saved on a fiber of its own while commits go on.
 * 2. Entries are dropped only when the snapshot that covers them is durable. Some of them are
 *    kept, for followers that are a little behind.
 * 3. Memory that a fetch brought lives until the algorithm has used it. So the fetch takes the
 *    output that uses it before it frees the memory.
 * 4. The leader's snapshot is first made durable, then restored into the state machine, then
 *    reported to the algorithm. Nothing is applied meanwhile. */
#include "group_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/trouble.h"

enum { SAVE_AGAIN_S = 5 };

/* ---- our own ---- */

struct snapshot_task {
    struct con__group *group;
    uint64_t index, term, drop;
    struct con_config config;
    struct base_buf state;
};

static ch_fiber_fn snapshot_fiber;

/* How many entries before a snapshot are kept. */
static uint64_t trail(const struct con__group *group)
{
    uint64_t size = group->trail_count ? group->trail_bytes / group->trail_count + 1 : 1;
    uint64_t bytes = group->snapshot_bytes_min / 4;

    if (!group->node)
        return 0;
    if (bytes > CON_TRAIL_BYTES)
        bytes = CON_TRAIL_BYTES;
    return CON_TRAIL_ENTRIES * size <= bytes ? CON_TRAIL_ENTRIES : bytes / size;
}

/* Up to where a witness may drop its log. It has no state, so it cannot pass on what it has
 * dropped. Its snapshots only say where its log begins. It drops entries that all voters with a
 * state hold, and others only when there is no more room. */
static uint64_t witness_index(const struct con__group *group, uint64_t bytes, uint64_t least)
{
    uint64_t index = con_raft_status(group->raft).held, kept = trail(group);

    if (index > group->applied || bytes > CON_WITNESS_FACTOR * least)
        index = group->applied;
    return index > kept ? index - kept : 0;
}

/* When a snapshot is due on this member. All members see the same log, and members on one
 * machine share a disk. If all saved their state at the same size of the log, all would be slow
 * at once. So each has a size of its own, within a quarter of the common one. It depends on the
 * member's place among the members, which no two share, and a little on its id, so that they do
 * not fall into step either. */
static uint64_t staggered(const struct con__group *group, uint64_t bytes)
{
    const struct con_config *config = con__group_config(group);
    uint64_t id = group->store.member, part;

    for (uint32_t i = 0; i < config->count && config->count > 1; i++) {
        if (config->members[i].id != id)
            continue;
        part = i * UINT64_C(1024) + 256 + (id * UINT64_C(0x9e3779b97f4a7c15) >> 55);
        return bytes - bytes / 4 + bytes / 2 * part / config->count / 1024;
    }
    return bytes;
}

void con__snapshot_maybe(struct con__group *group)
{
    uint64_t bytes = group->store.log_bytes(group->store.self) + group->saved_bytes;
    uint64_t least = staggered(group, group->snapshot_bytes > group->snapshot_bytes_min
                                          ? group->snapshot_bytes
                                          : group->snapshot_bytes_min);
    struct snapshot_task *task;
    struct base_status status;
    uint64_t kept = trail(group), index = group->applied;

    /* A removed member keeps the entries that say so. It needs them after a restart. */
    if (group->snapshotting || group->removed || bytes <= least ||
        bytes < group->snapshot_retry_bytes)
        return;
    if (group->witness)
        index = witness_index(group, bytes, least);
    else if (group->machine.covered)
        index = group->machine.covered(group->machine.self);
    if (index <= group->snapshot_index)
        return;
    task = base_calloc(1, sizeof(*task));
    task->group = group;
    task->index = index;
    task->term = con_raft_term_at(group->raft, task->index);
    task->config = *con_raft_config_at(group->raft, task->index);
    task->drop = group->witness ? index : index > kept ? index - kept : 0;
    status = ch_gate_spawn(&group->gate, "log snapshot", snapshot_fiber, task);
    if (base_failed(status)) { /* closing, or no fiber left: the next entry asks again */
        base_status_free(&status);
        free(task);
        return;
    }
    group->snapshotting = true;
    if (!group->witness)
        group->machine.snapshot(group->machine.self, &task->state);
}

/* Takes the rest of a state that comes in steps. False: the log closes. */
static CH_WAITS bool snapshot_complete(struct snapshot_task *task)
{
    const struct con_machine *machine = &task->group->machine;

    if (task->group->witness || !machine->snapshot_more)
        return true;
    while (machine->snapshot_more(machine->self, &task->state)) {
        ch_yield_background();
        if (ch_cancelled()) {
            machine->snapshot_more(machine->self, NULL);
            return false;
        }
    }
    return true;
}

static void snapshot_saved(struct con__group *group, const struct snapshot_task *task)
{
    ch_count(group->metrics.snapshots, 1);
    group->snapshot_index = task->index;
    group->snapshot_bytes = task->state.len;
    /* Most of the log may have had to stay. Do not try again at once. */
    group->snapshot_retry_bytes =
        group->witness || group->machine.covered
            ? group->store.log_bytes(group->store.self) + group->snapshot_bytes_min / 4
            : 0;
    group->trail_count = group->trail_bytes = group->saved_bytes = 0;
    con_raft_compacted(group->raft, task->drop);
}

static CH_WAITS struct base_status snapshot_save(const struct snapshot_task *task)
{
    struct con__group *group = task->group;
    struct base_status status = BASE_STATUS_OK;

    ch_mutex_lock_always(&group->snapshot_lock);
    /* The leader's snapshot may have come meanwhile, and be newer. */
    if (task->index > group->snapshot_index && !base_failed(group->failure)) {
        status =
            group->store.snapshot_save(group->store.self, task->index, task->term, &task->config,
                                       base_buf_bytes(&task->state), task->drop);
        if (!base_failed(status))
            snapshot_saved(group, task);
    }
    ch_mutex_unlock(&group->snapshot_lock);
    return status;
}

/* After a failure, as on a full disk, the log still has everything. The next try waits for no
 * entry, because a log that has filled its disk takes none. */
static void snapshot_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct snapshot_task *task = arg;
    struct con__group *group = task->group;
    char trouble[CON_GROUP_NAME_MAX + 32];

    snprintf(trouble, sizeof(trouble), "snapshot of group %s", group->name);
    for (bool again = snapshot_complete(task); again;) {
        struct base_status status = snapshot_save(task);

        if (base_failed(status))
            ch_trouble_ahead(group->env, trouble, "the log grows until it can be saved: %s",
                             base_status_text(&status));
        again = base_status_drop(status) != BASE_OK &&
                ch_sleep_until(group->env, ch_in(group->env, SAVE_AGAIN_S * CH_S)) == CH_TIMEOUT;
    }
    ch_trouble_over(group->env, trouble);
    group->snapshotting = false;
    base_buf_free(&task->state);
    free(task);
}

/* ---- for followers ---- */

struct fetch_task {
    struct con__group *group;
    struct con_raft_fetch fetch;
};

static CH_WAITS struct base_status entries_fetch(struct con__group *group,
                                                 const struct con_raft_fetch *fetch,
                                                 struct base_arena *arena)
{
    struct con_entry *entries = NULL;
    size_t count = 0;
    size_t bytes_max =
        fetch->bytes_max < CON_FETCH_BYTES_MAX ? fetch->bytes_max : CON_FETCH_BYTES_MAX;
    struct base_status status =
        group->store.read(group->store.self, fetch->first, bytes_max, arena, &entries, &count);

    if (!base_failed(status) && !group->closing) {
        con_raft_fetched(group->raft, fetch->member, entries, count);
        con__group_pump_all(group);
    }
    return status;
}

static CH_WAITS struct base_status chunk_fetch(struct con__group *group,
                                               const struct con_raft_fetch *fetch,
                                               struct base_arena *arena)
{
    struct con_store_chunk chunk = { .index = 0 };
    struct base_status status = group->store.snapshot_read(
        group->store.self, fetch->first, fetch->offset, fetch->bytes_max, arena, &chunk);

    if (!base_failed(status) && !group->closing) {
        ch_count(group->metrics.chunks, 1);
        con_raft_fetched_chunk(group->raft, fetch->member, chunk.index, chunk.term, &chunk.config,
                               chunk.offset, chunk.total, chunk.data);
        con__group_pump_all(group);
    }
    return status;
}

static void fetch_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct fetch_task *task = arg;
    struct con__group *group = task->group;
    struct base_arena arena = { 0 };
    struct base_status status;

    status = task->fetch.snapshot ? chunk_fetch(group, &task->fetch, &arena)
                                  : entries_fetch(group, &task->fetch, &arena);
    if (base_failed(status)) {
        if (status.code != BASE_NOT_FOUND && !group->closing)
            ch_warn(group->env, "group %s: %s from %" PRIu64 " for member %016" PRIx64 ": %s",
                    group->name, task->fetch.snapshot ? "snapshot" : "entries", task->fetch.first,
                    task->fetch.member, base_status_text(&status));
        con_raft_fetch_failed(group->raft, task->fetch.member);
    }
    base_status_free(&status);
    base_arena_free(&arena);
    free(task);
}

void con__fetch(struct con__group *group, const struct con_raft_fetch *fetch)
{
    struct fetch_task *task = base_malloc(sizeof(*task));
    struct base_status status;

    *task = (struct fetch_task){ group, *fetch };
    status = ch_gate_spawn(&group->gate, "log fetch", fetch_fiber, task);
    if (base_failed(status)) {
        base_status_free(&status);
        con_raft_fetch_failed(group->raft, fetch->member);
        free(task);
    }
}

/* ---- from the leader ---- */

/* Leaves the chunk for the writer to store. */
void con__chunk_take(struct con__group *group, const struct con_raft_chunk *chunk)
{
    BASE_ASSERT(!group->incoming.here);
    base_buf_set(&group->incoming.data, chunk->data);
    group->incoming.chunk = (struct con_store_chunk){
        .index = chunk->index,
        .term = chunk->term,
        .config = *chunk->config,
        .offset = chunk->offset,
        .total = chunk->total,
        .data = base_buf_bytes(&group->incoming.data),
    };
    group->incoming.here = true;
    ch_cond_signal(&group->work);
}

static struct base_status installed(struct con__group *group, struct base_bytes state)
{
    const struct con_store_chunk *chunk = &group->incoming.chunk;
    struct con_config config = chunk->config;
    struct base_status status = BASE_STATUS_OK;

    if (!group->witness)
        status = base_status_wrap(group->machine.restore(group->machine.self, state),
                                  "restore the snapshot of index %" PRIu64, chunk->index);
    if (base_failed(status))
        return status;
    group->applied = group->snapshot_index = chunk->index;
    group->snapshot_bytes = state.len;
    con__config_applied(group, &config);
    ch_info(group->env, "group %s: took the leader's snapshot of index %" PRIu64, group->name,
            chunk->index);
    return status;
}

/* After these errors the store can go on (store.h). The transfer of the snapshot begins again. */
static bool without_effect(enum base_code code)
{
    return code == BASE_RESOURCE_EXHAUSTED || code == BASE_INVALID_ARGUMENT ||
           code == BASE_FAILED_PRECONDITION;
}

void con__chunk_store(struct con__group *group)
{
    const struct con_store_chunk *chunk = &group->incoming.chunk;
    bool whole = chunk->offset + chunk->data.len == chunk->total;
    struct base_buf state = { 0 };
    struct base_status status;

    ch_mutex_lock_always(&group->snapshot_lock);
    status = group->store.snapshot_receive(group->store.self, chunk,
                                           whole && !group->witness ? &state : NULL);
    ch_mutex_unlock(&group->snapshot_lock);
    group->incoming.here = false;
    if (base_failed(status) && !group->closing && !without_effect(status.code)) {
        con__group_fail(group, base_status_wrap(status, "receive a snapshot"));
    } else if (base_failed(status)) {
        ch_warn(group->env, "group %s: receive a snapshot: %s", group->name,
                base_status_text(&status));
        base_status_free(&status);
        con_raft_chunk_stored(group->raft, false);
    } else {
        if (whole)
            status = installed(group, base_buf_bytes(&state));
        if (base_failed(status))
            con__group_fail(group, status);
        else
            con_raft_chunk_stored(group->raft, true);
    }
    base_buf_free(&state);
}
