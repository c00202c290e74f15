/* upkeep.c: see upkeep.h. Each fiber picks the tablet that needs its kind of work most, does the
 * work, and waits for a change (or a second). A failure is reported and tried again later; the
 * tablet serves meanwhile. */
#include "upkeep.h"

#include <stdio.h>

#include "chassis/background.h"
#include "chassis/clock.h"
#include "chassis/tick.h"
#include "server/api/billing.h"
#include "server/store/horizons.h"
#include "server/store/loan.h"
#include "server/store/pace.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "engine/compaction.h"
#include "engine/history.h"

enum {
    SPACE_S = 10,
    FULL_FLUSH_S = 5,
    METADATA_FLUSH_S = 20,
    QUOTA_S = 3,
    RECLAIM_S = 60, /* the blockstore keeps the files that a merge has replaced for so long */
    IDLE_MS = 1000,
    FAILED_MS = 1000,
    FLUSH_TIMEOUT_S = 120,
    /* A merge that found no room leaves a part of a file. The blockstore keeps it for a minute. */
    NO_SPACE_MS = 90000,
    QUIET_SPLITS = 5, /* that fail in a row: a move or a merge may be in the way */
    WIDE_SPLIT_PARTS = 8,
    LOG_PARTS = 16,
    LOG_BYTES_MIN = 1 << 20
};
static const char FLUSH[] = "flush", MERGE[] = "compaction", SPLITTING[] = "splitting of tablets";

static CH_WAITS void idle(struct tab_server *server)
{
    ch_time until = ch_next_tick(server->env, IDLE_MS * CH_MS);
    base_status_drop(ch_outcome_status(ch_cond_wait(&server->store.work, until), "idle"));
}

static enum tab_level level_of(const struct tab_tablet *tablet)
{
    return tab_level_of(tablet->table, base_buf_bytes(&tablet->start));
}

static bool going_on(const struct tab_server *server)
{
    return !server->stopping && !ch_cancelled();
}

/* No work begins while the lock is in doubt. What is under way writes only files that nobody names
 * yet, and waits before it changes METADATA. */
static CH_WAITS bool may_begin(const struct tab_server *server)
{
    return tab_store_alive(&server->store, CH_NEVER) && going_on(server);
}

static void trouble_name(char *out, size_t size, const struct tab_tablet *tablet, const char *work)
{
    snprintf(out, size, "%s of tablet %llx", work, (unsigned long long)tablet->id);
}

static void trouble_over(struct tab_tablet *tablet, const char *work, ch_time *after)
{
    char name[64];
    if (*after == 0)
        return;
    trouble_name(name, sizeof(name), tablet, work);
    ch_trouble_over(tablet->store->env, name);
    *after = 0;
}

void tab_upkeep_end(struct tab_tablet *tablet)
{
    trouble_over(tablet, FLUSH, &tablet->flush_after);
    trouble_over(tablet, MERGE, &tablet->merge_after);
}

/* Memory of a level that is not being flushed yet. */
static uint64_t not_flushing_bytes(const struct tab_server *server, enum tab_level level)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < server->tablet_count; i++)
        if (level_of(server->tablets[i]) == level && !server->tablets[i]->flushing)
            bytes += tab_tablet_memory_bytes(server->tablets[i]);
    return bytes;
}

/* The long pause of a flush that found no room ends when the disks have some. */
static bool is_resting(const struct tab_tablet *tablet, ch_time now)
{
    bool for_room =
        tablet->flush_after > now + FAILED_MS * CH_MS && tablet->flush_after != CH_NEVER;
    return for_room ? tablet->store->space.full != NULL : tablet->flush_after > now;
}

/* Picks the tablet with the most memory, of those of the level that want a flush. If the level's
 * memory or the disks are short of room, all of them do: many small memtables fill memory as well
 * as a few full ones. Returns a reference. */
static struct tab_tablet *next_to_flush(struct tab_server *server, enum tab_level level)
{
    const struct tab_room *room = &server->store.rooms[level];
    uint64_t bytes = not_flushing_bytes(server, level);
    bool all = (tab_room_is_short(room) && bytes > room->bytes_max / 4) ||
               tab_space_is_short(&server->store.space, bytes);
    struct tab_tablet *best = NULL;
    ch_time now = ch_now(server->env);
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (level_of(tablet) != level || !tab_tablet_may_flush(tablet) || is_resting(tablet, now) ||
            !(all || tab_tablet_wants_flush(tablet)))
            continue;
        if (!best || tab_tablet_memory_bytes(tablet) > tab_tablet_memory_bytes(best))
            best = tablet;
    }
    if (best && best->view->memtable_count == 1)
        best->want_flush = true; /* no full one is left: flush the newest */
    return best ? tab_tablet_ref(best) : NULL;
}

/* Reports the outcome and drops the reference. A tablet whose work failed is passed over for a
 * while, so that it does not keep the others waiting. */
static void done(struct tab_server *server, struct tab_tablet *tablet, const char *work,
                 ch_time *after, struct base_status status)
{
    ch_account_enter(NULL);
    if (!base_failed(status)) {
        trouble_over(tablet, work, after);
    } else if (going_on(server) && tablet->state != TAB_GONE) {
        char name[64];
        trouble_name(name, sizeof(name), tablet, work);
        bool too_large = tab_space_flush_limit(&server->store.space,
                                               tab_tablet_memory_bytes(tablet)) < UINT64_MAX;
        bool later = (work == MERGE || too_large) && status.code == BASE_RESOURCE_EXHAUSTED;
        /* If other deleted files were in the way, the work fits as soon as they are freed. */
        int64_t later_ms = server->store.space.wait ? BLK_TRASH_KEEP_MIN_S * 1000 : NO_SPACE_MS;
        *after = ch_in(server->env, (later ? later_ms : FAILED_MS) * CH_MS);
        ch_trouble_because(server->env, name, status.reason, "%s", base_status_text(&status));
    }
    base_status_free(&status);
    if (tablet->state == TAB_GONE)
        tab_server_remove(server, tablet);
    tab_tablet_unref(tablet);
}

static CH_WAITS void flush_level(struct tab_server *server, enum tab_level level)
{
    while (may_begin(server)) {
        struct tab_tablet *tablet = next_to_flush(server, level);
        if (!tablet) {
            idle(server);
            continue;
        }
        ch_work_for_writers();
        struct base_status status = tab_tablet_flush(tablet, tablet->want_flush,
                                                     ch_in(server->env, FLUSH_TIMEOUT_S * CH_S));
        done(server, tablet, FLUSH, &tablet->flush_after, status);
    }
}

static void users_flusher(void *arg)
{
    CH_FIBER_ENTRY();
    flush_level(arg, TAB_LEVEL_USERS);
}

static void metadata_flusher(void *arg)
{
    CH_FIBER_ENTRY();
    flush_level(arg, TAB_LEVEL_METADATA);
}

static void root_flusher(void *arg)
{
    CH_FIBER_ENTRY();
    flush_level(arg, TAB_LEVEL_ROOT);
}

/* The deletes that a merge would apply. */
static uint64_t deletes_of(const struct tab_tablet *tablet)
{
    uint64_t count = tablet->view->ranges->count;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        count += tablet->view->files[i]->meta->deletions;
    return count;
}

/* A merge that yields to clients takes long. So such merges leave one merger to the others. */
static bool has_room_to_yield(const struct tab_server *server)
{
    int64_t yielding = 0;
    for (size_t i = 0; i < server->tablet_count; i++)
        yielding += server->tablets[i]->compacting && !tab_pace_is_awaited(server->tablets[i]);
    return yielding == 0 || yielding + 1 < server->config->compactions ||
           ch_background_load(server->env) == 0;
}

/* The deepest tablet, if it is deeper than `least`. Returns a reference. */
static struct tab_tablet *next_to_merge(struct tab_server *server, size_t least)
{
    struct tab_tablet *best = NULL;
    ch_time now = ch_now(server->env);
    bool takes_any = has_room_to_yield(server);
    for (size_t i = 0; i < server->tablet_count; i++) {
        size_t need = tab_tablet_merge_need(server->tablets[i]);
        if (need > least && server->tablets[i]->merge_after <= now &&
            (takes_any || tab_pace_is_awaited(server->tablets[i]))) {
            best = server->tablets[i];
            least = need;
        }
    }
    return best ? tab_tablet_ref(best) : NULL;
}

static CH_WAITS void merge_above(struct tab_server *server, size_t least)
{
    while (may_begin(server)) {
        struct tab_tablet *tablet = next_to_merge(server, least);
        if (!tablet) {
            idle(server);
            continue;
        }
        ch_work_for_writers();
        tablet->merge_deletes = deletes_of(tablet);
        struct base_status status = tab_tablet_compact(tablet);
        tablet->damaged = status.code == BASE_DATA_LOSS || status.code == BASE_NOT_FOUND;
        done(server, tablet, MERGE, &tablet->merge_after, status);
    }
}

static void merger(void *arg)
{
    CH_FIBER_ENTRY();
    merge_above(arg, 0);
}

/* A tablet with too many files must not wait until another's large ones are merged. */
static void urgent_merger(void *arg)
{
    CH_FIBER_ENTRY();
    merge_above(arg, TAB_PICK_FILES_MAX);
}

/* A settled tablet asks for no merge, and would keep expired and deleted cells for ever. So a
 * merger that has nothing else to do gets the tablet with the most garbage. */
static void tidy(struct tab_server *server)
{
    struct tab_tablet *best = NULL;
    uint64_t most = 0;
    int64_t idle_mergers = server->config->compactions;
    if (tab_room_is_short(&server->store.rooms[TAB_LEVEL_USERS]))
        return;
    for (size_t i = 0; i < server->tablet_count && idle_mergers > 0; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        bool wanted = (tablet->want_major || tablet->tidying.wanted) && tablet->view->file_count;
        if (tablet->compacting || tablet->tidying.surveying || wanted) {
            idle_mergers--;
            continue;
        }
        uint64_t bytes = tablet->state == TAB_SERVING ? tab_tablet_tidy_need(tablet) : 0;
        if (bytes > most) {
            best = tablet;
            most = bytes;
        }
    }
    if (best && idle_mergers > 0) {
        best->tidying.wanted = true;
        ch_cond_broadcast(&server->store.work);
    }
}

/* A tablet that nobody writes to would keep its last deletes, and its part of the log, for ever.
 * The marks of views and change streams are no writes, and need a flush only to free a segment. */
static void flush_settled(struct tab_server *server)
{
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        bool frees = tablet->written_seq > tablet->flushed_seq ||
                     tab_tablet_segment(tablet) < tab_log_segment(server->store.log);
        if (tablet->settling_seq == tablet->written_seq && frees && tab_tablet_may_flush(tablet))
            tablet->want_flush = true;
        tablet->settling_seq = tablet->written_seq;
    }
}

/* A tablet with a trickle of writes never settles, and takes days to fill its memtable. But a
 * deletion frees no space until it is in a file. */
static void flush_aged(struct tab_server *server)
{
    int64_t due_us = ch_expiry_us(server->env) - TAB_UNFLUSHED_S * 1000000LL;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (tab_memtable_begun_us(tablet->view->memtables[0]) <= due_us &&
            tablet->written_seq > tablet->flushed_seq && tab_tablet_may_flush(tablet))
            tablet->want_flush = true;
    }
}

/* While a tablet's new record is only in the log, damage of the log takes the tablet back to its
 * old files. So METADATA, and then the root, are flushed before the blockstore frees those. When a
 * disk fills up, the blockstore does that sooner, and says so only to those who ask. */
static void flush_metadata(struct tab_server *server, uint64_t second)
{
    struct tab_space *space = &server->store.space;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (level_of(tablet) == TAB_LEVEL_USERS || !tab_tablet_may_flush(tablet))
            continue;
        tab_space_look(space);
        if (space->frees_early || second % METADATA_FLUSH_S == 0) {
            tablet->want_flush = true;
            ch_cond_broadcast(&server->store.work);
        }
    }
}

/* Full disks take only deletes, and these are too small to fill a memtable. But a merge frees room
 * only for those that are in files. When all are there, a merge that failed without them need not
 * wait any longer. */
static void flush_deletes(struct tab_server *server)
{
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (level_of(tablet) == TAB_LEVEL_USERS && tab_tablet_may_flush(tablet))
            tablet->want_flush = true;
        else if (tablet->merge_after && deletes_of(tablet) > tablet->merge_deletes)
            tablet->merge_after = ch_now(server->env);
    }
    ch_cond_broadcast(&server->store.work);
}

/* Garbage is estimated from averages, but a few deletes may hide most bytes. So on full
 * disks any delete is worth a compaction. The largest tablet comes first. */
static void reclaim(struct tab_server *server)
{
    struct tab_tablet *best = NULL;
    uint64_t most = 0;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        uint64_t bytes = tab_tablet_file_bytes(tablet);
        if (tablet->state == TAB_SERVING && !tablet->compacting && !tablet->want_major &&
            bytes > most && deletes_of(tablet) > 0) {
            best = tablet;
            most = bytes;
        }
    }
    if (best) {
        best->want_major = true;
        ch_cond_broadcast(&server->store.work);
    }
}

/* A project that is over its quota can only delete. That makes room only after a compaction. */
static void reclaim_quotas(struct tab_server *server)
{
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (tablet->state != TAB_SERVING || !tab_is_over_quota(tablet))
            continue;
        if (tab_tablet_may_flush(tablet))
            tablet->want_flush = true;
        else if (!tablet->compacting && deletes_of(tablet) > 0)
            tablet->want_major = true;
    }
}

/* A segment is deleted as a whole. So on a small disk it must not be large. */
static CH_WAITS void limit_log(struct tab_server *server)
{
    uint64_t part = server->store.space.bytes_free / LOG_PARTS,
             most = server->config->log_segment_bytes;
    if (part < LOG_BYTES_MIN)
        part = LOG_BYTES_MIN;
    tab_log_limit(server->store.log, part < most ? part : most);
}

/* Deletes segments that no memtable needs. Flushes tablets that keep too many segments alive. */
static CH_WAITS void trim_log(struct tab_server *server)
{
    struct tab_store *store = &server->store;
    uint64_t current = tab_log_segment(store->log), least = current,
             most = server->store.space.full ? 1 : (uint64_t)server->config->log_segments_max;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        uint64_t segment = tab_tablet_segment(tablet);
        if (segment < least)
            least = segment;
        if (segment != UINT64_MAX && segment + most <= current)
            tablet->want_flush = true;
    }
    ch_cond_broadcast(&store->work);
    tab_log_trim(store->log, least);
}

/* A wide tablet splits early, which saves the merges of its further files. But the master would
 * merge a very small one again (placing/plan.h). */
static bool is_large(const struct tab_server *server, const struct tab_tablet *tablet)
{
    uint64_t most = tab_server_split_bytes(server, tablet);
    if (most == 0 || tablet->state != TAB_SERVING || tablet->splitting)
        return false;
    uint64_t bytes = tab_tablet_file_bytes(tablet);
    return bytes >= (tab_tablet_is_wide(tablet) ? most / WIDE_SPLIT_PARTS : most) &&
           bytes > tablet->unsplit_bytes;
}

/* A tablet that is one large row stays whole. It is looked at again when it has grown by half. */
static CH_WAITS struct base_status split(struct tab_server *server, struct tab_tablet *tablet)
{
    struct base_buf row = { 0 };
    uint64_t bytes = tab_tablet_file_bytes(tablet), left, right;
    struct base_status status = BASE_STATUS_OK;
    if (!tab_tablet_middle(tablet, &row)) {
        tablet->unsplit_bytes = bytes + bytes / 2;
        ch_info(server->env, "tablet %llx has %llu bytes but no row to split at",
                (unsigned long long)tablet->id, (unsigned long long)bytes);
    } else if (tablet->state == TAB_SERVING) {
        status = tab_server_split(server, tablet, base_buf_bytes(&row),
                                  ch_in(server->env, FLUSH_TIMEOUT_S * CH_S), &left, &right);
    }
    base_buf_free(&row);
    return status;
}

static void splitter(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_server *server = arg;
    for (uint64_t failures = 0; may_begin(server);) {
        struct tab_tablet *large = NULL;
        size_t count = server->tablet_count;
        /* Start anywhere, so that a tablet that cannot be split now does not stop the others. */
        size_t first = count ? ch_random_below(server->env, count) : 0;
        for (size_t i = 0; i < count && !large; i++)
            if (is_large(server, server->tablets[(first + i) % count]))
                large = tab_tablet_ref(server->tablets[(first + i) % count]);
        struct base_status status = large ? split(server, large) : BASE_STATUS_OK;
        failures = base_failed(status) ? failures + 1 : 0;
        if (failures > QUIET_SPLITS)
            ch_trouble_because(server->env, SPLITTING, status.reason, "%s",
                               base_status_text(&status));
        else if (failures)
            ch_warn(server->env, "%s", base_status_text(&status));
        else
            ch_trouble_over(server->env, SPLITTING);
        base_status_free(&status);
        tab_tablet_unref(large);
        if (ch_sleep_until(server->env, ch_next_tick(server->env, IDLE_MS * CH_MS)) != CH_TIMEOUT)
            break;
    }
}

static void keeper(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_server *server = arg;
    for (uint64_t second = 1; may_begin(server); second++) {
        tab_loans_limit(&server->store, server->config->memory_bytes_max / 2, second);
        limit_log(server);
        if (second % QUOTA_S == 0 && ch_quota_any(server->env))
            reclaim_quotas(server);
        for (size_t i = 0; i < server->tablet_count; i++) {
            tab_tablet_watch_ingest(server->tablets[i]);
            tab_maintainer_start(server, server->tablets[i]); /* there may have been no fiber */
        }
        server->store.compactions.backlog = tab_pace_tick(server->tablets, server->tablet_count);
        flush_aged(server);
        trim_log(server);
        tidy(server);
        if (second % TAB_SETTLED_S == 0)
            flush_settled(server);
        for (size_t i = 0; second % TAB_HISTORY_FLUSH_S == 0 && i < server->tablet_count; i++)
            server->tablets[i]->want_flush |= tab_tablet_history_needs_flush(server->tablets[i]);
        flush_metadata(server, second);
        bool full = server->store.space.full;
        if (second % FULL_FLUSH_S == 0 && full)
            flush_deletes(server);
        if (second % RECLAIM_S == 0 && full)
            reclaim(server);
        /* Others may fill the disks, or free them, while nobody writes here. */
        if (second % SPACE_S == 0 && (full || server->store.rooms[TAB_LEVEL_USERS].memory > 0))
            tab_space_look(&server->store.space);
        if (ch_sleep_until(server->env, ch_next_tick(server->env, IDLE_MS * CH_MS)) != CH_TIMEOUT)
            break;
    }
}

struct base_status tab_upkeep_start(struct tab_server *server)
{
    static const struct {
        const char *name;
        ch_fiber_fn *fn;
    } fibers[] = {
        { "keeper", keeper },
        { "splitter", splitter },
        { "flusher", users_flusher },
        { "flusher", users_flusher },
        { "flusher", users_flusher },
        { "METADATA flusher", metadata_flusher },
        { "root flusher", root_flusher },
        { "urgent merger", urgent_merger },
    };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < sizeof(fibers) / sizeof(fibers[0]) && !base_failed(status); i++)
        status = ch_gate_spawn(&server->gate, fibers[i].name, fibers[i].fn, server);
    for (int64_t i = 0; i < server->config->compactions && !base_failed(status); i++)
        status = ch_gate_spawn(&server->gate, "merger", merger, server);
    return status;
}
