/* worker.c: makes, copies, restores, expires and removes backups (backup.h). A round reads the
 * records and needs nothing from the last round, so a new master simply begins with one. Others
 * follow after a request, after a failure, when a backup expires or is due, and every hour. */
#include <stdlib.h>

#include "backup.h"
#include "base/backoff.h"
#include "chassis/clock.h"
#include "chassis/fault.h"
#include "chassis/rights.h"
#include "chassis/trouble.h"
#include "chassis/usage.h"
#include "metadata/times.h"

#define TROUBLE "backups of tables"

enum { AGAIN_S = 2, AGAIN_S_MAX = 30, RESTORE_BATCH = 32 };
enum { LOOK_S = 60 }; /* between two looks for full disks, or for accepted damage */

typedef Strata__Tablet__V1__TableMeta table_meta;

struct bill {
    struct ch_subject owner;
    uint64_t bytes;
};

struct tab_backup_worker {
    uint64_t asked, done; /* counts of requests */
    struct ch_cond changed;
    struct base_arena arena; /* of the bills */
    struct bill *bills;
    size_t bill_count;
};

struct round {
    struct tab_master *master;
    struct tab_resource *backups, *deleted;
    table_meta **tables;
    struct tab_mark *marks; /* of each table */
    size_t backup_count, deleted_count, table_count;
    int64_t next_us; /* of the next round */
    bool failed, failed_before;
};

/* Runs a step while no request changes a record. */
typedef struct base_status step_fn(struct tab_admin *admin, void *self);
static CH_WAITS struct base_status alone(struct tab_admin *admin, step_fn *step, void *self)
{
    struct tab_master *master = admin->master;
    BASE_TRY(ch_outcome_status(ch_mutex_lock(&master->schema, CH_NEVER), TROUBLE));
    admin->deadline = ch_in(master->env, TAB_ADMIN_TIMEOUT_S * CH_S);
    struct base_status status = step(admin, self);
    ch_mutex_unlock(&master->schema);
    return status;
}

/* A pass may be loading the same tablet. That is no reason to begin a long restore again. */
static CH_WAITS struct base_status alone_patiently(struct tab_admin *admin, step_fn *step,
                                                   void *self)
{
    enum { RETRIES = 6 };
    struct ch_env *env = admin->master->env;
    for (unsigned retries = 0;; retries++) {
        ch_time rest = base_backoff(20 * CH_MS, CH_S, retries);
        struct base_status status = alone(admin, step, self);
        if (status.code != BASE_UNAVAILABLE || retries == RETRIES ||
            ch_sleep_until(env, ch_in(env, rest)) != CH_TIMEOUT)
            return status;
        base_status_free(&status);
    }
}

/* ---- making and copying ---- */

/* The schema is read last, so that it knows every family that is in the files. */
static CH_WAITS struct base_status set_ready(struct tab_admin *admin, void *self)
{
    const tab_backup *filled = self;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_backups, ch_bytes_of(filled->shown->name), &record));
    tab_backup *backup = record.message;
    if (backup->directory != filled->directory)
        return BASE_STATUS_OK; /* deleted and made anew */
    if (!backup->source) {
        BASE_TRY(tab_admin_table(admin, ch_bytes_of(backup->table->name), &backup->table));
        backup->shown->end_time = tab_admin_now(admin);
    }
    backup->source = 0;
    backup->tablets = filled->tablets;
    backup->shown->size_bytes = filled->shown->size_bytes;
    backup->shown->state = TAB_BACKUP_READY;
    return tab_resource_put(admin, &record);
}

static CH_WAITS struct base_status set_directory(struct tab_admin *admin, void *self)
{
    struct tab_resource *record = self;
    ((tab_backup *)record->message)->directory = ch_random(admin->master->env) | 1;
    return tab_resource_put(admin, record);
}

static CH_WAITS struct base_status find(struct tab_admin *admin, void *self)
{
    const tab_backup *backup = self;
    struct tab_resource record;
    return tab_resource_get(admin, &tab_backups, ch_bytes_of(backup->shown->name), &record);
}

static CH_WAITS struct base_status fill(struct tab_admin *admin, struct tab_resource *record)
{
    BASE_TRY(alone(admin, set_directory, record));
    BASE_TRY(tab_backup_fill(admin->master, record->message, CH_NEVER, admin->arena));
    BASE_TRY(ch_fault(admin->master->env, "backup_filled"));
    return alone(admin, set_ready, record->message);
}

/* It is no trouble for the operator if the backup was deleted meanwhile. */
static CH_WAITS struct base_status make(struct tab_admin *admin, void *self)
{
    struct tab_resource *record = self;
    struct base_status status = fill(admin, record);
    if (base_failed(status) &&
        base_status_drop(alone(admin, find, record->message)) == BASE_NOT_FOUND)
        base_status_free(&status);
    return status;
}

static CH_WAITS struct base_status begin_due(struct tab_admin *admin, void *self)
{
    return tab_backup_begin_due(admin, ch_bytes_of(((const table_meta *)self)->name));
}

static CH_WAITS struct base_status follow_policy(struct tab_admin *admin, void *self)
{
    return alone(admin, begin_due, self);
}

/* ---- restoring ---- */

struct batch {
    const table_meta *table;
    Strata__Tablet__V1__TabletMeta **parts;
    size_t count;
};

static CH_WAITS struct base_status put_batch(struct tab_admin *admin, void *self)
{
    const struct batch *batch = self;
    table_meta *now;
    BASE_TRY(tab_admin_table(admin, ch_bytes_of(batch->table->name), &now));
    if (now->id != batch->table->id)
        return base_status_make(BASE_NOT_FOUND, "the table was deleted");
    return tab_master_put_tablets(admin->master, now, batch->parts, batch->count, admin->deadline);
}

static struct base_status give_up_source(void *self, table_meta *table, struct base_arena *arena,
                                         bool *keep)
{
    *keep = table->id != ((const table_meta *)self)->id;
    if (!*keep)
        table->restore->source = 0;
    return BASE_STATUS_OK;
}

/* An earlier attempt may have written a tablet's row without having it loaded. A pass does that. */
static CH_WAITS struct base_status set_restored(struct tab_admin *admin, void *self)
{
    table_meta *table = self;
    Strata__Tablet__V1__TabletMeta **tablets;
    size_t count;
    BASE_TRY(tab_meta_list_tablets(admin->master->metadata, table->id, admin->deadline,
                                   admin->arena, &tablets, NULL, &count));
    for (size_t i = 0; i < count; i++)
        if (tablets[i]->borrowed)
            return base_status_make(BASE_UNAVAILABLE, "no server has loaded tablet %llx yet",
                                    (unsigned long long)tablets[i]->id);
    return tab_master_change_table(admin->master, ch_bytes_of(table->name), give_up_source, self,
                                   admin->deadline, admin->arena, &table);
}

static CH_WAITS struct base_status restore(struct tab_admin *admin, void *self)
{
    const table_meta *table = self;
    Strata__Tablet__V1__BackupManifest *manifest;
    BASE_TRY(tab_backup_manifest(admin->master, table->restore->source, admin->arena, &manifest));
    for (size_t at = 0; at < manifest->n_parts; at += RESTORE_BATCH) {
        struct batch batch = { table, manifest->parts + at,
                               MIN(RESTORE_BATCH, manifest->n_parts - at) };
        BASE_TRY(alone_patiently(admin, put_batch, &batch));
        BASE_TRY(ch_fault(admin->master->env, "backup_restore"));
    }
    return alone_patiently(admin, set_restored, self);
}

/* ---- a round ---- */

static CH_WAITS struct base_status read_and_expire(struct tab_admin *admin, void *self)
{
    struct round *round = self;
    int64_t now_us = ch_expiry_us(admin->master->env), look_us = now_us + LOOK_S * TAB_SECOND_US;
    size_t count;
    BASE_TRY(tab_resource_list(admin, &tab_backups, "", &round->backups, &count));
    for (size_t i = 0; i < count; i++) {
        const tab_backup *backup = round->backups[i].message;
        int64_t expire_us = TAB_US_OF(backup->shown->expire_time);
        bool held = false;
        if (expire_us <= now_us)
            BASE_TRY(tab_backup_is_held(admin, backup, &held));
        if (expire_us > now_us || held) {
            round->next_us = MIN(round->next_us, held ? look_us : expire_us);
            round->backups[round->backup_count++] = round->backups[i];
            continue;
        }
        BASE_TRY(tab_policy_forget(admin, ch_bytes_of(backup->shown->name)));
        BASE_TRY(tab_resource_delete(admin, &round->backups[i]));
    }
    BASE_TRY(tab_expire_deleted(admin, "", &round->deleted, &round->deleted_count));
    if (round->deleted_count)
        round->next_us = MIN(round->next_us, look_us);
    BASE_TRY(tab_master_tables(admin->master, "", admin->deadline, admin->arena, &round->tables,
                               &round->table_count));
    round->marks = BASE_NEW_ARRAY(admin->arena, struct tab_mark, round->table_count);
    BASE_TRY(
        tab_marks_of(tab_admin_marking(admin), round->tables, round->table_count, round->marks));
    return tab_master_check(admin->master); /* so no other master has changed them meanwhile */
}

static void keep_bills(const struct round *round)
{
    struct tab_backup_worker *worker = round->master->backup_worker;
    base_arena_reset(&worker->arena);
    worker->bills = BASE_NEW_ARRAY(&worker->arena, struct bill, round->backup_count);
    worker->bill_count = round->backup_count;
    for (size_t i = 0; i < round->backup_count; i++) {
        const tab_backup *backup = round->backups[i].message;
        struct base_bytes name = base_bytes_dup(&worker->arena, ch_bytes_of(backup->shown->name));
        worker->bills[i] =
            (struct bill){ ch_resource_subject(name), (uint64_t)backup->shown->size_bytes };
    }
}

static bool is_named(const struct round *round, uint64_t directory)
{
    for (size_t i = 0; i < round->backup_count; i++) {
        const tab_backup *backup = round->backups[i].message;
        if (backup->directory == directory || backup->source == directory)
            return true;
    }
    for (size_t i = 0; i < round->deleted_count; i++)
        if (((const tab_backup *)round->deleted[i].message)->directory == directory)
            return true;
    for (size_t i = 0; i < round->table_count; i++)
        if (round->tables[i]->restore && round->tables[i]->restore->source == directory)
            return true;
    return false;
}

static CH_WAITS struct base_status remove_directory(struct tab_admin *admin, void *self)
{
    return tab_backup_remove(admin->master, *(const uint64_t *)self);
}

static CH_WAITS void run_job(struct round *round, ProtobufCBinaryData name, step_fn *job,
                             void *self)
{
    struct base_arena arena = { 0 };
    struct tab_admin admin = { round->master, .arena = &arena };
    struct base_status status = job(&admin, self);
    if (base_failed(status) && !ch_cancelled())
        ch_trouble_because(round->master->env, TROUBLE, status.reason, "%.*s: %s",
                           BASE_FMT(ch_bytes_of(name)), base_status_text(&status));
    round->failed |= base_status_drop(status) != BASE_OK;
    round->next_us = 0; /* the job has changed what is billed, and what is named */
    base_arena_free(&arena);
}

/* Directories are listed before the records are read. So by invariant 1 an unnamed one is garbage.
 * While passes fail, they tell the operator why nothing can be read. */
static CH_WAITS void run_round(struct round *round)
{
    struct base_arena arena = { 0 };
    struct base_buf listed = { 0 };
    struct tab_admin admin = { round->master, .arena = &arena };
    struct base_status status = tab_backup_directories(round->master, &listed);
    if (!base_failed(status))
        status = alone(&admin, read_and_expire, round);
    if (base_failed(status) && round->failed_before && !round->master->failing_since &&
        !ch_cancelled())
        ch_trouble_because(round->master->env, TROUBLE, status.reason,
                           "no backup is created, restored or expired: %s",
                           base_status_text(&status));
    round->failed = base_status_drop(status) != BASE_OK;
    if (!round->failed) {
        uint64_t *directories = (void *)listed.data;
        keep_bills(round);
        for (size_t i = 0; i < listed.len / sizeof(*directories); i++) {
            if (!is_named(round, directories[i]))
                run_job(round, ch_data_str("a deleted one"), remove_directory, &directories[i]);
            ch_yield_if_long();
        }
        for (size_t i = 0; i < round->table_count; i++)
            if (round->tables[i]->restore && round->tables[i]->restore->source)
                run_job(round, round->tables[i]->name, restore, round->tables[i]);
        for (size_t i = 0; i < round->backup_count; i++) {
            const tab_backup *backup = round->backups[i].message;
            if (backup->shown->state != TAB_BACKUP_READY)
                run_job(round, backup->shown->name, make, &round->backups[i]);
        }
        for (size_t i = 0; i < round->table_count; i++) {
            if (*round->marks[i].text) /* the mark's deletion wakes the worker */
                continue;
            int64_t due_us = tab_backup_due_us(round->tables[i]);
            round->next_us = MIN(round->next_us, due_us);
            if (due_us <= ch_expiry_us(round->master->env))
                run_job(round, round->tables[i]->name, follow_policy, round->tables[i]);
        }
    }
    base_buf_free(&listed);
    base_arena_free(&arena);
}

void tab_backup_worker_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    struct tab_backup_worker *worker = master->backup_worker;
    for (int again_s = 0; !ch_cancelled();) {
        struct round round = { master, .next_us = ch_expiry_us(master->env) + TAB_HOUR_US,
                               .failed_before = again_s > 0 };
        uint64_t asked = worker->asked;
        run_round(&round);
        worker->done = asked;
        ch_cond_broadcast(&worker->changed);
        if (!round.failed)
            ch_trouble_over(master->env, TROUBLE);
        again_s = round.failed ? MIN(again_s + AGAIN_S, AGAIN_S_MAX) : 0;
        ch_time rest = MAX(round.next_us - ch_expiry_us(master->env), 0) * CH_US,
                until = ch_in(master->env, again_s ? again_s * CH_S : rest);
        while (worker->asked == asked && ch_cond_wait(&worker->changed, until) == CH_OK)
            continue;
    }
}

/* ---- for others ---- */

void tab_backup_worker_wake(struct tab_master *master)
{
    master->backup_worker->asked++;
    ch_cond_broadcast(&master->backup_worker->changed);
}

void tab_backup_worker_wait(struct tab_master *master, ch_time deadline)
{
    struct tab_backup_worker *worker = master->backup_worker;
    uint64_t asked = worker->asked;
    while (worker->done < asked && ch_cond_wait(&worker->changed, deadline) == CH_OK)
        continue;
}

static void bill_stored(void *self, struct ch_stored *stored)
{
    const struct tab_backup_worker *worker = self;
    for (size_t i = 0; i < worker->bill_count; i++)
        ch_stored_add(stored, worker->bills[i].owner.project, worker->bills[i].owner.database,
                      worker->bills[i].bytes);
}

void tab_backup_worker_new(struct tab_master *master)
{
    master->backup_worker = base_calloc(1, sizeof(*master->backup_worker));
    ch_usage_stores(master->env, bill_stored, master->backup_worker);
}

void tab_backup_worker_free(struct tab_master *master)
{
    base_arena_free(&master->backup_worker->arena);
    free(master->backup_worker);
}
