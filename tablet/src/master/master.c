/* master.c: the tabletmaster's life: see master.h.
 *
 * Every tabletmaster serves RPCs. The one that holds the lock /<cell>/locks/tabletmaster, whose
 * value is its address, leads: it makes passes (master_pass.c) and answers admin requests. The
 * others answer UNAVAILABLE. A leader that loses its lock ends its process. A leader that was
 * paused and has lost its lock without noticing does no harm: it changes METADATA only by
 * compare-and-set, and a dead incarnation of a server stays dead.
 *
 * While its lock is in doubt, another master may lead. So a leader then stops all its work, and
 * begins it anew if the lock is confirmed. */
#include "master.h"

#include <sys/param.h>
#include <stdio.h>
#include <stdlib.h>

#include "master/backup/backup.h"
#include "master/salvage/salvage.h"
#include "chassis/event.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "chassis/rpc_lock.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/damage.h"

void tab_master_poke(struct tab_master *master)
{
    master->dirty = true;
    ch_cond_broadcast(&master->wake);
}

struct base_status tab_master_check(const struct tab_master *master)
{
    if (master->salvage)
        return base_status_make(BASE_UNAVAILABLE, "the tables are being recovered");
    if (master->leading && master->lock && ch_lock_held(master->lock))
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNAVAILABLE, "this tabletmaster does not lead");
}

struct base_status tab_master_live(struct tab_master *master, ch_time deadline,
                                   struct base_arena *arena, struct tab_live **live, size_t *count)
{
    char prefix[160];
    snprintf(prefix, sizeof(prefix), "/%s/locks/tabletserver", master->cell);
    struct ch_name_entry *entries;
    size_t entry_count;
    struct base_status status =
        ch_name_list(master->naming, prefix, deadline, arena, &entries, &entry_count);
    *count = 0;
    if (base_failed(status))
        return base_status_wrap(status, "tabletservers");
    *live = BASE_NEW_ARRAY(arena, struct tab_live, entry_count);
    for (size_t i = 0; i < entry_count; i++) {
        const char *slash = strrchr(entries[i].path, '/');
        if ((size_t)(slash - entries[i].path) != strlen(prefix))
            continue;
        struct tab_live *one = &(*live)[(*count)++];
        one->alive = entries[i].locked && entries[i].value.len > 0;
        one->epoch = entries[i].epoch;
        snprintf(one->name, sizeof(one->name), "%s", slash + 1);
        snprintf(one->server, sizeof(one->server), "%s@%llu", one->name,
                 (unsigned long long)one->epoch);
        snprintf(one->address, sizeof(one->address), "%.*s", BASE_FMT(entries[i].value));
    }
    return BASE_STATUS_OK;
}

static int has_name(const void *name, const void *live)
{
    return base_bytes_cmp(*(const struct base_bytes *)name,
                          base_bytes_str(((const struct tab_live *)live)->name));
}

static struct tab_live *lock_of(const struct tab_live *live, size_t count, struct base_bytes name)
{
    return count ? (struct tab_live *)bsearch(&name, live, count, sizeof(*live), has_name) : NULL;
}

struct tab_live *tab_live_find(struct tab_live *live, size_t count, struct base_bytes server)
{
    uint64_t epoch;
    struct tab_live *lock = lock_of(live, count, tab_server_name(server, &epoch));
    return lock && lock->alive && lock->epoch == epoch ? lock : NULL;
}

enum tab_incarnation tab_incarnation_of(const struct tab_live *live, size_t count,
                                        struct base_bytes server)
{
    uint64_t epoch;
    struct base_bytes name = tab_server_name(server, &epoch);
    const struct tab_live *lock = lock_of(live, count, name);
    if (name.len == 0)
        return TAB_DEAD; /* no server is named */
    if (!lock || epoch > lock->epoch)
        return TAB_YOUNGER;
    return epoch == lock->epoch && lock->alive ? TAB_ALIVE : TAB_DEAD;
}

struct tab_live *tab_live_least(struct tab_live *live, size_t count)
{
    struct tab_live *least = NULL;
    for (size_t i = 0; i < count; i++)
        if (live[i].reported && !live[i].retiring && (!least || live[i].assigned < least->assigned))
            least = &live[i];
    return least;
}

struct base_status tab_master_call(struct tab_master *master, const char *address, int method,
                                   const void *request, ch_time deadline, struct base_arena *arena,
                                   void **reply)
{
    struct ch_call_options options = { .deadline = deadline, .no_retry = true };
    return ch_client_call(tab_metadata_peer(master->metadata, address),
                          &strata__tablet__v1__tabletserver__service.methods[method], request,
                          &options, arena, reply);
}

struct each {
    tab_each_fn *fn;
    void *self;
    size_t count, next;
    struct base_status status;
};

static void each_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct each *each = arg;
    while (each->next < each->count && !base_failed(each->status)) {
        struct base_status status = each->fn(each->self, each->next++);
        if (base_failed(each->status))
            base_status_free(&status);
        else
            each->status = status;
    }
}

struct base_status tab_master_each(const char *what, size_t count, size_t width, tab_each_fn *fn,
                                   void *self)
{
    struct each each = { fn, self, count };
    ch_gather_many(what, MIN(count, width), each_fiber, &each);
    return each.status;
}

/* ---- life ---- */

static struct base_status master_start(const struct ch_service_start *start, void **self)
{
    if (!start->naming)
        return base_status_make(BASE_INVALID_ARGUMENT, "tabletmaster needs --names");
    struct tab_master *master = base_calloc(1, sizeof(*master));
    master->env = start->env;
    master->config = start->config;
    master->naming = start->naming;
    master->rpc = start->server;
    snprintf(master->cell, sizeof(master->cell), "%s",
             start->common->cell && start->common->cell[0] ? start->common->cell : "local");
    snprintf(master->zone, sizeof(master->zone), "%s",
             start->common->zone && start->common->zone[0] ? start->common->zone : master->cell);
    struct blk_client_options blk = { .naming = start->naming, .cell = master->cell };
    master->blk = blk_client_new(start->env, &blk);
    master->metadata = tab_metadata_new(start->env, start->naming, master->cell);
    ch_gate_init(&master->lock_gate, start->env, "tabletmaster's lock");
    tab_register_table_admin(master);
    tab_register_instance_admin(master);
    tab_register_backups(master);
    tab_backup_worker_new(master);
    tab_register_master(master);
    *self = master;
    return BASE_STATUS_OK;
}

static void watch_servers(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    uint64_t generation = 0;
    size_t before = 0;
    while (ch_name_watch_wait(master->servers, &generation, CH_NEVER) == CH_OK) {
        size_t count, alive = 0;
        const struct ch_name_entry *locks = ch_name_watch_entries(master->servers, &count);
        for (size_t i = 0; i < count; i++)
            alive += locks[i].locked;
        if (alive < before) /* the dead server may have had a part of METADATA */
            tab_master_begin_anew(master);
        else
            tab_master_poke(master);
        before = alive;
    }
}

static void watch_damage(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    struct ch_gauge *ranges = ch_gauge(master->env, "strata_tabletmaster_damaged_ranges", "",
                                       "Damaged key ranges that await strata check accept");
    struct ch_name_watch *watch = tab_damage_watch(master->naming, master->cell);
    uint64_t generation = 0;
    while (ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK) {
        size_t count;
        ch_name_watch_entries(watch, &count);
        ranges->value = (int64_t)count;
    }
    ch_name_watch_free(watch);
}

/* A table that has become whole may be due for an automated backup. */
static void watch_marks(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    char path[160];
    snprintf(path, sizeof(path), TAB_MARKS, master->cell);
    struct ch_name_watch *watch = ch_name_watch(master->naming, path);
    uint64_t generation = 0;
    while (ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK)
        tab_backup_worker_wake(master);
    ch_name_watch_free(watch);
}

static struct base_status work_start(struct tab_master *master)
{
    master->has_redo = true;
    master->completing_views = false;
    master->doubt = 0;
    tab_master_tables_changed(master, true); /* by the last leader, or by calls that were cut */
    ch_gate_init(&master->gate, master->env, "tabletmaster");
    BASE_TRY(ch_gate_spawn(&master->gate, "passes", tab_master_pass_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "servers", watch_servers, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "damage", watch_damage, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "backups", tab_backup_worker_fiber, master));
    return ch_gate_spawn(&master->gate, "marks", watch_marks, master);
}

static CH_WAITS void work_stop(struct tab_master *master)
{
    ch_gate_stop(&master->gate);
    for (struct tab_dead *dead = master->dead; dead; dead = dead->next)
        ch_gate_cancel(&dead->gate); /* a later pass begins the log's recovery again */
}

/* Works whenever the lock is held. Returns when it is lost, or the fiber is cancelled. */
static CH_WAITS struct base_status work_under_lock(struct tab_master *master)
{
    while (!ch_cancelled() && ch_lock_wait_held(master->lock, CH_NEVER) == CH_OK) {
        struct base_status status = work_start(master);
        if (!base_failed(status))
            (void)!ch_lock_wait_lapsed(master->lock, CH_NEVER);
        work_stop(master);
        BASE_TRY(status);
    }
    return base_status_make(BASE_UNAVAILABLE, "tabletmaster lost its lock");
}

static void lead(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    char path[160];
    snprintf(path, sizeof(path), "/%s/locks/tabletmaster", master->cell);
    while (!master->lock && !ch_cancelled()) {
        struct base_status status =
            ch_lock_acquire(master->naming, path, base_bytes_str(master->address),
                            ch_in(master->env, 30 * CH_S), &master->lock);
        if (base_failed(status)) {
            master->lock = NULL;
            if (status.code != BASE_DEADLINE_EXCEEDED)
                ch_sleep_until(master->env, ch_in(master->env, 200 * CH_MS));
        }
        base_status_free(&status);
    }
    if (!master->lock)
        return;
    ch_server_require_lock(master->rpc, master->lock);
    if (!tab_salvage_look(master))
        return;
    master->leading = true;
    ch_event(master->env, CH_LOG_INFO, "tabletmaster at %s leads, epoch %llu", master->address,
             (unsigned long long)ch_lock_epoch(master->lock));
    struct base_status status = work_under_lock(master);
    master->leading = false;
    if (base_failed(status) && !master->stopping && !ch_cancelled())
        ch_service_fail(master->env, status);
    else
        base_status_free(&status);
}

static struct base_status master_serve(void *self)
{
    struct tab_master *master = self;
    const char *address = ch_server_address(master->rpc), *comma = strchr(address, ',');
    snprintf(master->address, sizeof(master->address), "%.*s",
             comma ? (int)(comma - address) : (int)strlen(address), address);
    char prefix[160];
    snprintf(prefix, sizeof(prefix), "/%s/locks/tabletserver", master->cell);
    master->servers = ch_name_watch(master->naming, prefix);
    ch_server_set_serving(master->rpc, true);
    return ch_gate_spawn(&master->lock_gate, "lead", lead, master);
}

static CH_WAITS void master_stop(void *self)
{
    struct tab_master *master = self;
    master->stopping = true;
    master->leading = false;
    ch_gate_stop(&master->lock_gate);
    tab_master_forget_dead(master);
    tab_salvage_free(master);
    tab_atlas_free(&master->atlas);
    base_arena_free(&master->tables.arena);
    if (master->lock)
        ch_lock_free(master->lock);
    if (master->servers)
        ch_name_watch_free(master->servers);
    tab_metadata_free(master->metadata);
    blk_client_free(master->blk);
    tab_admin_free(master);
    base_buf_free(&master->locks);
    tab_backup_worker_free(master);
    free(master);
}

static const struct ch_config_key keys[] = {
    CH_CONFIG_LIVE(tab_master_config, balance, "balance", CH_CONFIG_BOOL, "true",
                   "move, split and merge tablets by their load and size"),
    CH_CONFIG_LIVE(tab_master_config, balance_interval, "balance-interval", CH_CONFIG_DURATION,
                   "2s", "interval between rounds of balancing"),
    CH_CONFIG_LIVE(tab_master_config, balance_bytes, "balance-bytes", CH_CONFIG_SIZE, "1GiB",
                   "difference between two servers' data at which a tablet moves"),
    CH_CONFIG_LIVE(tab_master_config, server_bytes, "tabletserver-bytes", CH_CONFIG_SIZE, "8GiB",
                   "stored data for which automatic scaling runs one tabletserver; 0: the data "
                   "does not count"),
    CH_CONFIG_LIVE(tab_master_config, merge_after, "merge-after", CH_CONFIG_DURATION, "600s",
                   "idle time after which small adjacent tablets merge; 0s: never"),
    CH_CONFIG_LIVE(tab_master_config, keep_initial_splits, "keep-initial-splits",
                   CH_CONFIG_DURATION, "86400s",
                   "how long a new table's initial splits are not merged"),
    CH_CONFIG_LIVE(tab_master_config, keep_deleted_tables, "keep-deleted-tables",
                   CH_CONFIG_DURATION, "604800s",
                   "how long UndeleteTable can bring a table back; 0s: its space is freed at once"),
    CH_CONFIG(tab_master_config, sweep_interval, "sweep-interval", CH_CONFIG_DURATION, "3600s",
              "interval between searches for orphaned files"),
    CH_CONFIG_LIVE(tab_master_config, project_tables, "project-tables", CH_CONFIG_INT, "1000",
                   "most tables that a project may have. Its instances, clusters, app profiles and "
                   "policies each have the same limit"),
    CH_CONFIG_LIVE(tab_master_config, project_tablets, "project-tablets", CH_CONFIG_INT, "5000",
                   "tablets that a project may reach by initial splits"),
};

const struct ch_service_def tab_tabletmaster_def = {
    .name = "tabletmaster",
    .about = "assigns tablets, keeps tables: google.bigtable.admin.v2",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct tab_master_config),
    .start = master_start,
    .serve = master_serve,
    .stop = master_stop,
};
