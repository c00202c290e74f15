/* master_dead.c: what a dead tabletserver leaves behind: its log, which is ended and sorted.
 *
 * Invariants:
 * 1. An incarnation "name@epoch" whose lock is not held with that epoch is dead for good.
 * 2. Its log is ended before it is read: the master seals every segment with a greater epoch, and
 *    creates the segment that the server would create next. So the server can neither append nor go
 *    on in another segment. What was acknowledged is in the log, and nothing can be added (log.h).
 * 3. A log is removed only after every tablet of its incarnation is assigned to another, with its
 *    part of the sorted log named in METADATA.
 *
 * Each log is recovered once, by one live server, on a fiber of its own beside the passes and with
 * deadlines of its own. When it is sorted, a pass assigns the dead server's tablets to others. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/trouble.h"
#include "log/log.h"
#include "master.h"
#include "strata/tablet/v1/tablet.strata.h"

enum {
    STEP_TIMEOUT_S = 10,
    SORT_TIMEOUT_S = 600, /* ends earlier if the sorting server dies */
    SEALS_AT_ONCE = 8,
    REMOVALS_AT_ONCE = 32,
    SWEEP_S = 300,         /* for the files that it was writing */
    MADE_MEANWHILE_MAX = 4 /* segments that the server can create while its log is being ended */
};
#define LOG_PREFIX "/tablet/log/"
#define REMOVING "deleting the logs of dead servers"

static ch_time step(const struct tab_master *master)
{
    return ch_in(master->env, STEP_TIMEOUT_S * CH_S);
}

/* The incarnation in a path: what follows `prefix`, up to the next slash. */
static bool incarnation_of(const char *path, const char *prefix, char *out, size_t size)
{
    if (strncmp(path, prefix, strlen(prefix)) != 0)
        return false;
    const char *start = path + strlen(prefix), *slash = strchr(start, '/');
    if (!slash || (size_t)(slash - start) >= size || !memchr(start, '@', (size_t)(slash - start)))
        return false;
    snprintf(out, size, "%.*s", (int)(slash - start), start);
    return true;
}

static CH_WAITS struct base_status list_all(struct tab_master *master, const char *prefix,
                                            ch_time deadline, struct base_arena *arena,
                                            struct blk_stat **all, size_t *count)
{
    return base_status_wrap(
        blk_list(master->blk, prefix, "", SIZE_MAX, deadline, arena, all, count), "list %s",
        prefix);
}

/* ---- ending a log ---- */

/* Finds an epoch greater than the incarnation's: that of the lock's next holder, or a new one made
 * by breaking the lock. */
static CH_WAITS struct base_status fence_of(struct tab_dead *dead, uint64_t *fence)
{
    struct tab_master *master = dead->master;
    struct ch_name_entry lock;
    char path[256];
    int name_len = (int)(strrchr(dead->server, '@') - dead->server);
    snprintf(path, sizeof(path), "/%s/locks/tabletserver/%.*s", master->cell, name_len,
             dead->server);
    struct base_status status =
        ch_name_get(master->naming, path, step(master), &dead->arena, &lock);
    if (!base_failed(status) && lock.locked) {
        *fence = lock.epoch;
        return BASE_STATUS_OK;
    }
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    if (!base_failed(status))
        status = ch_lock_break(master->naming, path, false, step(master), fence);
    return base_status_wrap(status, "break the server's lock");
}

struct sealing {
    struct tab_master *master;
    const struct blk_stat *segments;
    size_t count;
    uint64_t fence;
};

static CH_WAITS struct base_status seal(void *self, size_t index)
{
    struct sealing *sealing = self;
    const struct blk_stat *segment = &sealing->segments[index];
    uint64_t length;
    if (segment->sealed)
        return BASE_STATUS_OK;
    return base_status_wrap(blk_seal(sealing->master->blk, segment->path, sealing->fence,
                                     step(sealing->master), &length),
                            "seal %s", segment->path);
}

/* Creates the segment that the server would create next, and seals it. *ours: it did not exist
 * yet. */
static CH_WAITS struct base_status bar(struct tab_master *master, const char *path, uint64_t fence,
                                       bool *ours)
{
    struct blk_append_options options = { .create = true, .exclusive = true, .fence = fence };
    struct blk_writer *writer;
    uint64_t length;
    struct base_status status =
        blk_open_append(master->blk, path, &options, step(master), &writer, &length);
    *ours = !base_failed(status);
    if (*ours)
        blk_writer_close(writer);
    else if (status.code == BASE_ALREADY_EXISTS)
        base_status_free(&status);
    if (!base_failed(status))
        status = blk_seal(master->blk, path, fence, step(master), &length);
    return base_status_wrap(status, "end the log at %s", path);
}

/* After success dead->segments has all segments of the log. */
static CH_WAITS struct base_status end_log(struct tab_dead *dead)
{
    struct tab_master *master = dead->master;
    struct sealing sealing = { .master = master };
    struct blk_stat *segments;
    char directory[200], path[300];
    size_t count;
    snprintf(directory, sizeof(directory), LOG_PREFIX "%s", dead->server);
    snprintf(path, sizeof(path), "%s/", directory);
    struct base_status status = fence_of(dead, &sealing.fence);
    if (!base_failed(status))
        status = list_all(master, path, step(master), &dead->arena, &segments, &count);
    if (base_failed(status) || count == 0)
        return status;
    sealing.segments = segments;
    sealing.count = count;
    status = tab_master_each("seal", count, SEALS_AT_ONCE, seal, &sealing);
    char **all = BASE_NEW_ARRAY(&dead->arena, char *, count + MADE_MEANWHILE_MAX);
    for (size_t i = 0; i < count; i++)
        all[i] = segments[i].path;
    uint64_t last = strtoull(strrchr(all[count - 1], '/') + 1, NULL, 10);
    for (bool ours = false; !ours && !base_failed(status);) {
        tab_log_path(path, sizeof(path), directory, ++last);
        status = bar(master, path, sealing.fence, &ours);
        if (!base_failed(status) && count == sealing.count + MADE_MEANWHILE_MAX)
            return base_status_make(
                BASE_UNAVAILABLE, "the server still creates segments while its log is being ended");
        all[count++] = base_arena_strdup(&dead->arena, path);
    }
    dead->segments = all;
    dead->segment_count = base_failed(status) ? 0 : count;
    return status;
}

/* ---- sorting it ---- */

static int by_tablet(const void *a, const void *b)
{
    const Strata__Tablet__V1__SortedLog *x = *(Strata__Tablet__V1__SortedLog *const *)a,
                                        *y = *(Strata__Tablet__V1__SortedLog *const *)b;
    return x->tablet < y->tablet ? -1 : x->tablet > y->tablet;
}

static CH_WAITS struct base_status sort_log(struct tab_dead *dead)
{
    struct tab_master *master = dead->master;
    Strata__Tablet__V1__SortLogRequest request = STRATA__TABLET__V1__SORT_LOG_REQUEST__INIT;
    Strata__Tablet__V1__SortLogReply *reply;
    char directory[300];
    snprintf(directory, sizeof(directory), TAB_REDO_PREFIX "%s/%llu-%llu", dead->server,
             (unsigned long long)ch_lock_epoch(master->lock),
             (unsigned long long)++master->attempts);
    request.directory = ch_data_str(directory);
    request.n_segments = dead->segment_count;
    request.segments = BASE_NEW_ARRAY(&dead->arena, ProtobufCBinaryData, dead->segment_count);
    for (size_t i = 0; i < dead->segment_count; i++)
        request.segments[i] = ch_data_str(dead->segments[i]);
    struct base_status status =
        tab_master_call(master, dead->sorter, STRATA__TABLET__V1__TABLETSERVER__SORT_LOG, &request,
                        ch_in(master->env, SORT_TIMEOUT_S * CH_S), &dead->arena, (void **)&reply);
    if (status.code == BASE_NOT_FOUND)
        dead->segment_count = 0; /* an earlier leader removed it: list the segments again */
    if (base_failed(status))
        return base_status_wrap(status, "sort the log");
    if (reply->n_logs)
        qsort(reply->logs, reply->n_logs, sizeof(*reply->logs), by_tablet);
    dead->redo = reply->logs;
    dead->redo_count = reply->n_logs;
    return BASE_STATUS_OK;
}

struct base_bytes tab_dead_redo(const struct tab_dead *dead, uint64_t tablet)
{
    Strata__Tablet__V1__SortedLog wanted = { .tablet = tablet }, *key = &wanted, **found = NULL;
    if (dead->redo_count)
        found = bsearch(&key, dead->redo, dead->redo_count, sizeof(*dead->redo), by_tablet);
    return found ? ch_bytes_of((*found)->path) : BASE_BYTES_EMPTY;
}

static void recover_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_dead *dead = arg;
    struct tab_master *master = dead->master;
    ch_time begun = ch_now(master->env);
    struct base_status status = dead->segment_count ? BASE_STATUS_OK : end_log(dead);
    if (!base_failed(status) && dead->segment_count)
        status = sort_log(dead);
    dead->sorted = !base_failed(status);
    dead->damaged = status.code == BASE_DATA_LOSS;
    if (dead->sorted)
        ch_info(master->env, "sorted the log of %s: %zu segments, %zu tablets, %lld ms",
                dead->server, dead->segment_count, dead->redo_count,
                (long long)((ch_now(master->env) - begun) / CH_MS));
    else /* its tablets wait, and the next pass tries again */
        ch_warn(master->env, "cannot recover the log of %s yet: %s", dead->server,
                base_status_text(&status));
    base_status_free(&status);
    dead->sorter[0] = '\0';
    tab_master_poke(master);
}

/* ---- the list ---- */

struct tab_dead *tab_master_dead(const struct tab_master *master, struct base_bytes server)
{
    for (struct tab_dead *dead = master->dead; dead; dead = dead->next)
        if (base_bytes_eq_str(server, dead->server))
            return dead;
    return NULL;
}

static CH_WAITS void dead_free(struct tab_dead *dead)
{
    ch_gate_stop(&dead->gate);
    base_arena_free(&dead->arena);
    free(dead);
}

/* Finds a live server that can sort another log. Each one sorts one at a time. */
static const struct tab_live *idle_sorter(const struct tab_master *master,
                                          const struct tab_live *live, size_t count)
{
    size_t first = count ? (size_t)ch_random_below(master->env, count) : 0;
    for (size_t i = 0; i < count; i++) {
        const struct tab_live *one = &live[(first + i) % count];
        bool idle = one->reported && !one->retiring;
        for (const struct tab_dead *dead = master->dead; dead && idle; dead = dead->next)
            idle = strcmp(dead->sorter, one->address) != 0;
        if (idle)
            return one;
    }
    return NULL;
}

static bool is_there(const struct tab_live *live, size_t count, const char *address)
{
    for (size_t i = 0; i < count; i++)
        if (live[i].alive && strcmp(live[i].address, address) == 0)
            return true;
    return false;
}

static CH_WAITS void recover(struct tab_dead *dead, const struct tab_live *live, size_t count)
{
    if (dead->sorted)
        return;
    if (dead->sorter[0]) {
        if (!is_there(live, count, dead->sorter))
            ch_gate_cancel(&dead->gate);
        return;
    }
    const struct tab_live *by = idle_sorter(dead->master, live, count);
    if (!by)
        return;
    ch_gate_join_always(&dead->gate); /* the last attempt has ended, or is about to */
    ch_gate_init(&dead->gate, dead->master->env, "dead log");
    snprintf(dead->sorter, sizeof(dead->sorter), "%s", by->address);
    if (base_status_drop(ch_gate_spawn(&dead->gate, "dead log", recover_fiber, dead)) != BASE_OK)
        dead->sorter[0] = '\0';
}

struct base_status tab_master_find_dead(struct tab_master *master, struct tab_live *live,
                                        size_t live_count)
{
    struct base_arena arena = { 0 };
    struct blk_stat *segments;
    size_t count;
    struct base_status status =
        list_all(master, LOG_PREFIX, step(master), &arena, &segments, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        char server[TAB_SERVER_BYTES];
        if (!incarnation_of(segments[i].path, LOG_PREFIX, server, sizeof(server)) ||
            tab_master_dead(master, base_bytes_str(server)) ||
            tab_incarnation_of(live, live_count, base_bytes_str(server)) != TAB_DEAD)
            continue;
        struct tab_dead *dead = base_calloc(1, sizeof(*dead));
        *dead = (struct tab_dead){ .next = master->dead, .master = master };
        memcpy(dead->server, server, sizeof(server));
        ch_gate_init(&dead->gate, master->env, "dead log");
        master->dead = dead;
        master->has_redo = true;
        tab_master_sweep_within(master, SWEEP_S * CH_S);
    }
    base_arena_free(&arena);
    return status;
}

void tab_master_recover_dead(struct tab_master *master, const struct tab_live *live, size_t count)
{
    for (struct tab_dead *dead = master->dead; dead; dead = dead->next) {
        recover(dead, live, count);
        ch_yield_if_long();
    }
}

static CH_WAITS struct base_status remove_log(void *first, size_t index)
{
    struct tab_dead *dead = first;
    while (index--)
        dead = dead->next;
    for (size_t i = 0; i < dead->segment_count && dead->sorted; i++) /* oldest first */
        BASE_TRY(base_status_unless(
            blk_delete(dead->master->blk, dead->segments[i], step(dead->master)), BASE_NOT_FOUND));
    dead->removed = dead->sorted;
    return BASE_STATUS_OK;
}

void tab_master_remove_logs(struct tab_master *master)
{
    size_t count = 0;
    for (const struct tab_dead *dead = master->dead; dead; dead = dead->next)
        count++;
    struct base_status status =
        tab_master_each("remove logs", count, REMOVALS_AT_ONCE, remove_log, master->dead);
    if (!base_failed(status))
        ch_trouble_over(master->env, REMOVING);
    else if (!ch_cancelled())
        ch_trouble_because(master->env, REMOVING, status.reason,
                           "no tablets are balanced meanwhile: %s", base_status_text(&status));
    base_status_free(&status);
    for (struct tab_dead **link = &master->dead; *link;) {
        struct tab_dead *dead = *link;
        if (!dead->removed) {
            link = &dead->next;
            continue;
        }
        ch_info(master->env, "removed the log of %s", dead->server);
        *link = dead->next;
        dead_free(dead);
    }
}

void tab_master_forget_dead(struct tab_master *master)
{
    while (master->dead) {
        struct tab_dead *dead = master->dead;
        master->dead = dead->next;
        dead_free(dead);
    }
}
