/* master_pass.c: a pass looks at everything and puts right what is wrong (Bigtable 5.2). Passes are
 * idempotent. They keep nothing from one to the next, except the logs that are sorted already. A
 * pass does this:
 * 1. It asks which servers hold their locks, and what they serve.
 * 2. It has the logs of dead servers ended and sorted, beside the passes (master_dead.c).
 * 3. It looks at the root tablet, METADATA's tablets and users' tablets, in that order, because
 *    each level is read through the one above. If a tablet's server is dead, or it has none, it is
 *    assigned to a live one, with its redo file. If its live server does not know it, it is loaded
 *    there.
 * 4. It completes half-made tables, and drops the tablets of deleted ones.
 * 5. If nothing was wrong, it removes logs and files of dead servers, and moves one tablet for
 *    balance.
 * A pass runs when something changed, after a failure, and every IDLE_S seconds. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/trouble.h"
#include "log/log_format.h"
#include "master.h"
#include "strata/tablet/v1/tablet.strata.h"

enum {
    IDLE_S = 5,
    AGAIN_MS = 100,
    STEP_TIMEOUT_S = 10,
    LOAD_TIMEOUT_S = 60,
    REPORT_TIMEOUT_MS = 500,
    SIDE_BY_SIDE = 48,
    LOOK_UP_MS = 200, /* how often to check that METADATA is still served */
    TROUBLE_S = 10
};
#define TROUBLE "tablets"

struct pass {
    struct tab_master *master;
    struct base_arena arena;
    struct tab_live *live;
    size_t live_count;
    Strata__Tablet__V1__TableMeta **tables;
    size_t table_count;
    char **named; /* files that METADATA names */
    size_t named_count, named_cap;
    size_t wrong;  /* things found wrong */
    size_t failed; /* of these, not put right */
    struct mover *movable;
    Strata__Tablet__V1__TabletMeta **upper; /* METADATA's tablets, the root's first */
    size_t upper_count, upper_cap;
};

struct job { /* one tablet to put right, on a fiber */
    struct pass *pass;
    Strata__Tablet__V1__TabletMeta *meta;
    struct tab_meta_row *row;
    uint64_t *root_version;
    const char *table_name;
    struct tab_live *to; /* the server to assign it to; NULL: only load it where it is */
    char address[TAB_ADDRESS_BYTES];
};

struct jobs { /* shared by several fibers; each takes the next one */
    struct pass *pass;
    struct job *list;
    size_t count, next, done;
    size_t upper_count; /* of pass->upper: the levels above these tablets */
    struct ch_gather gather;
    struct ch_cond all_done;
};

struct mover {
    Strata__Tablet__V1__TabletMeta *meta;
    struct tab_meta_row row;
    struct tab_live *from;
    const char *table_name;
};

static ch_time step(const struct tab_master *master)
{
    return ch_in(master->env, STEP_TIMEOUT_S * CH_S);
}

static CH_WAITS void do_job(struct job *job)
{
    struct tab_master *master = job->pass->master;
    ch_time deadline = ch_in(master->env, LOAD_TIMEOUT_S * CH_S);
    struct base_status status =
        job->to ? tab_master_assign(master, job->meta, job->row, job->root_version, job->table_name,
                                    job->to, deadline)
                : tab_master_load(master, job->meta, job->table_name, job->address, deadline);
    if (base_failed(status)) {
        job->pass->failed++;
        ch_warn(master->env, "%s", base_status_text(&status));
    }
    base_status_free(&status);
}

static void job_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct jobs *jobs = arg;
    while (jobs->next < jobs->count && !ch_cancelled()) {
        do_job(&jobs->list[jobs->next++]);
        if (++jobs->done == jobs->count)
            ch_cond_signal(&jobs->all_done);
    }
}

/* To assign a tablet, METADATA has to be written, and the new server reads it. If a server of
 * METADATA dies meanwhile, all of that has to wait for the next pass. So this pass is cut short. */
static void watch_upper(void *arg)
{
    CH_FIBER_ENTRY();
    struct jobs *jobs = arg;
    struct pass *pass = jobs->pass;
    struct ch_env *env = pass->master->env;
    while (jobs->done < jobs->count &&
           ch_cond_wait(&jobs->all_done, ch_in(env, LOOK_UP_MS * CH_MS)) != CH_CANCELLED)
        for (size_t i = 0; i < jobs->upper_count; i++)
            if (tab_metadata_is_dead(pass->master->metadata, ch_bytes_of(pass->upper[i]->server)))
                ch_gate_cancel(&jobs->gather.gate);
}

static void add_upper(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta)
{
    if (pass->upper_count == pass->upper_cap) {
        pass->upper_cap = pass->upper_cap ? pass->upper_cap * 2 : 16;
        Strata__Tablet__V1__TabletMeta **more =
            BASE_NEW_ARRAY(&pass->arena, Strata__Tablet__V1__TabletMeta *, pass->upper_cap);
        if (pass->upper_count)
            memcpy(more, pass->upper, pass->upper_count * sizeof(*more));
        pass->upper = more;
    }
    pass->upper[pass->upper_count++] = meta;
}

/* ---- one tablet ---- */

static void add_redo(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta,
                     const struct tab_dead *dead)
{
    struct base_bytes redo = dead ? tab_dead_redo(dead, meta->id) : BASE_BYTES_EMPTY;
    if (redo.len == 0)
        return;
    ProtobufCBinaryData *list = BASE_NEW_ARRAY(&pass->arena, ProtobufCBinaryData, meta->n_redo + 1);
    if (meta->n_redo)
        memcpy(list, meta->redo, meta->n_redo * sizeof(*list));
    list[meta->n_redo++] = ch_data_of(base_bytes_dup(&pass->arena, redo));
    meta->redo = list;
}

static bool serves(const struct tab_live *live, uint64_t id)
{
    for (size_t i = 0; i < live->tablet_count; i++)
        if (live->tablets[i] == id)
            return true;
    return false;
}

static void name_files(struct pass *pass, const Strata__Tablet__V1__TabletMeta *meta)
{
    size_t more = meta->n_files + meta->n_redo;
    if (pass->named_count + more > pass->named_cap) {
        pass->named_cap = (pass->named_count + more) * 2;
        char **list = BASE_NEW_ARRAY(&pass->arena, char *, pass->named_cap);
        if (pass->named_count)
            memcpy(list, pass->named, pass->named_count * sizeof(*list));
        pass->named = list;
    }
    for (size_t i = 0; i < meta->n_files; i++)
        pass->named[pass->named_count++] =
            base_bytes_cstr(&pass->arena, ch_bytes_of(meta->files[i]->path));
    for (size_t i = 0; i < meta->n_redo; i++)
        pass->named[pass->named_count++] =
            base_bytes_cstr(&pass->arena, tab_redo_path(ch_bytes_of(meta->redo[i])));
    if (meta->left)
        name_files(pass, meta->left);
}

/* Decides what to do about a tablet, without doing it. False: nothing. */
static bool judge(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta, struct job *job)
{
    struct base_bytes server = ch_bytes_of(meta->server);
    name_files(pass, meta);
    struct tab_live *holder = tab_live_find(pass->live, pass->live_count, server);
    if (holder) {
        holder->assigned++;
        if (!holder->reported) {
            pass->wrong++;
            pass->failed++; /* ask again in the next pass */
            return false;
        }
        if (serves(holder, meta->id))
            return false;
        snprintf(job->address, sizeof(job->address), "%s", holder->address);
        job->to = NULL;
    } else {
        struct tab_dead *dead = tab_master_dead(pass->master, server);
        struct tab_live *to = tab_live_least(pass->live, pass->live_count);
        bool younger = tab_incarnation_of(pass->live, pass->live_count, server) == TAB_YOUNGER;
        if (!to || younger || (dead && !dead->sorted)) {
            pass->wrong++;
            pass->failed++;
            return false;
        }
        add_redo(pass, meta, dead);
        to->assigned++;
        job->to = to;
    }
    pass->wrong++;
    job->pass = pass;
    job->meta = meta;
    return true;
}

/* ---- the levels ---- */

static CH_WAITS struct base_status bootstrap_root(struct pass *pass)
{
    struct tab_master *master = pass->master;
    Strata__Tablet__V1__TabletMeta root = STRATA__TABLET__V1__TABLET_META__INIT;
    struct base_buf end = { 0 };
    uint64_t version = 0;
    tab_meta_root_end(&end);
    root.id = ch_random(master->env) | 1;
    root.end = ch_data_of(base_buf_bytes(&end));
    struct base_status status =
        tab_metadata_root_write(master->metadata, &root, step(master), &version);
    base_buf_free(&end);
    if (status.code == BASE_FAILED_PRECONDITION || status.code == BASE_ALREADY_EXISTS)
        base_status_free(&status);
    if (!base_failed(status))
        ch_info(master->env, "created the root tablet");
    return status;
}

static CH_WAITS struct base_status pass_root(struct pass *pass)
{
    struct tab_master *master = pass->master;
    Strata__Tablet__V1__TabletMeta *root;
    uint64_t version = 0;
    struct base_status status =
        tab_metadata_root(master->metadata, step(master), &pass->arena, &root, &version);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        status = bootstrap_root(pass);
        if (!base_failed(status))
            status =
                tab_metadata_root(master->metadata, step(master), &pass->arena, &root, &version);
    }
    struct job job = { .root_version = &version, .table_name = "METADATA" };
    if (!base_failed(status) && judge(pass, root, &job))
        do_job(&job);
    if (!base_failed(status))
        add_upper(pass, root);
    if (!base_failed(status) && pass->failed)
        status = base_status_make(BASE_UNAVAILABLE, "the root tablet is not served");
    tab_metadata_forget(master->metadata, TAB_TABLE_METADATA, BASE_BYTES_EMPTY);
    return status;
}

/* METADATA's second level begins as one tablet. */
static CH_WAITS struct base_status bootstrap_metadata(struct pass *pass)
{
    struct tab_master *master = pass->master;
    Strata__Tablet__V1__TabletMeta meta = STRATA__TABLET__V1__TABLET_META__INIT;
    struct base_buf start = { 0 }, key = { 0 }, value = { 0 };
    tab_meta_root_end(&start);
    tab_meta_key(&key, TAB_TABLE_METADATA, BASE_BYTES_EMPTY);
    meta.id = ch_random(master->env) | 1;
    meta.start = ch_data_of(base_buf_bytes(&start));
    ch_proto_encode(&meta.base, &value);
    struct tab_meta_row row = { .key = base_buf_bytes(&key), .value = base_buf_bytes(&value) };
    struct base_status status = tab_metadata_write(master->metadata, &row, true, step(master));
    base_buf_free(&start);
    base_buf_free(&key);
    base_buf_free(&value);
    if (status.code == BASE_FAILED_PRECONDITION)
        base_status_free(&status);
    return status;
}

static const char *table_name(struct pass *pass, uint64_t table)
{
    if (table == TAB_TABLE_METADATA)
        return "METADATA";
    for (size_t i = 0; i < pass->table_count; i++)
        if (pass->tables[i]->id == table)
            return base_bytes_cstr(&pass->arena, ch_bytes_of(pass->tables[i]->name));
    return NULL;
}

/* The table of this tablet was deleted. The tablet's server drops it, and its row is deleted. The
 * sweep finds its files. */
static CH_WAITS void drop_orphan(struct pass *pass, const Strata__Tablet__V1__TabletMeta *meta,
                                 const struct tab_meta_row *row)
{
    struct tab_master *master = pass->master;
    struct tab_live *holder =
        tab_live_find(pass->live, pass->live_count, ch_bytes_of(meta->server));
    struct base_status status = BASE_STATUS_OK;
    if (holder) {
        Strata__Tablet__V1__UnloadRequest request = STRATA__TABLET__V1__UNLOAD_REQUEST__INIT;
        void *reply;
        request.id = meta->id;
        request.drop = true;
        status = tab_master_call(master, holder->address, STRATA__TABLET__V1__TABLETSERVER__UNLOAD,
                                 &request, step(master), &pass->arena, &reply);
    }
    if (!base_failed(status))
        status = tab_metadata_delete(master->metadata, row, step(master));
    pass->wrong++;
    pass->failed += base_failed(status);
    base_status_free(&status);
}

static void note_movable(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta,
                         const struct tab_meta_row *row, const char *name)
{
    struct tab_live *from = tab_live_find(pass->live, pass->live_count, ch_bytes_of(meta->server));
    if (!from || meta->table == TAB_TABLE_METADATA)
        return;
    struct mover *mover = BASE_NEW(&pass->arena, struct mover);
    *mover = (struct mover){ meta, *row, from, name };
    if (!pass->movable || pass->movable->from->assigned < from->assigned)
        pass->movable = mover;
}

static CH_WAITS struct base_status pass_rows(struct pass *pass, struct tab_meta_row *rows,
                                             size_t count)
{
    struct job *jobs = BASE_NEW_ARRAY(&pass->arena, struct job, count);
    size_t job_count = 0, upper_count = pass->upper_count;
    for (size_t i = 0; i < count; i++) {
        Strata__Tablet__V1__TabletMeta *meta;
        BASE_TRY(tab_meta_decode(rows[i].value, &pass->arena, &meta));
        const char *name = table_name(pass, meta->table);
        if (meta->table == TAB_TABLE_METADATA)
            add_upper(pass, meta);
        if (!name) {
            drop_orphan(pass, meta, &rows[i]);
            continue;
        }
        jobs[job_count].row = &rows[i];
        jobs[job_count].table_name = name;
        if (judge(pass, meta, &jobs[job_count]))
            job_count++;
        else
            note_movable(pass, meta, &rows[i], name);
        ch_yield_if_long();
    }
    struct jobs all = {
        .pass = pass, .list = jobs, .count = job_count, .upper_count = upper_count
    };
    ch_cond_init(&all.all_done);
    ch_gather_init(&all.gather, "tablets");
    for (size_t i = 0; i < job_count && i < SIDE_BY_SIDE; i++)
        ch_gather_add(&all.gather, job_fiber, &all);
    if (job_count)
        ch_gather_add(&all.gather, watch_upper, &all);
    ch_gather_wait(&all.gather);
    return all.done == all.count
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE,
                                  "a tabletserver that serves METADATA died during the pass");
}

static CH_WAITS struct base_status pass_metadata(struct pass *pass)
{
    struct base_buf end = { 0 };
    struct tab_meta_row *rows;
    size_t count;
    tab_meta_root_end(&end);
    struct base_status status =
        tab_metadata_scan(pass->master->metadata, BASE_BYTES_EMPTY, base_buf_bytes(&end), 0,
                          step(pass->master), &pass->arena, &rows, &count);
    if (!base_failed(status) && count == 0) {
        status = bootstrap_metadata(pass);
        if (!base_failed(status))
            status =
                tab_metadata_scan(pass->master->metadata, BASE_BYTES_EMPTY, base_buf_bytes(&end), 0,
                                  step(pass->master), &pass->arena, &rows, &count);
    }
    if (!base_failed(status))
        status = pass_rows(pass, rows, count);
    if (!base_failed(status) && pass->failed)
        status = base_status_make(BASE_UNAVAILABLE, "some tablets of METADATA are not served");
    base_buf_free(&end);
    return status;
}

static CH_WAITS void complete_tables(struct pass *pass)
{
    for (size_t i = 0; i < pass->table_count; i++) {
        if (!pass->tables[i]->creating)
            continue;
        struct base_status status =
            tab_master_make_tablets(pass->master, pass->tables[i], step(pass->master));
        pass->wrong++;
        pass->failed += base_failed(status);
        base_status_free(&status);
    }
}

static CH_WAITS struct base_status pass_tables(struct pass *pass)
{
    struct base_buf start = { 0 };
    struct tab_meta_row *rows;
    size_t count;
    base_buf_put_be64(&start, TAB_TABLE_FIRST);
    struct tab_master *master = pass->master;
    /* Read the tablets first, then the tables. A table is there before its tablets, so a table that
     * is not found now was deleted. */
    struct base_status status =
        tab_metadata_scan(master->metadata, base_buf_bytes(&start), BASE_BYTES_EMPTY, 0,
                          step(master), &pass->arena, &rows, &count);
    if (!base_failed(status))
        status = tab_master_tables(master, "", step(master), &pass->arena, &pass->tables,
                                   &pass->table_count);
    if (!base_failed(status))
        status = pass_rows(pass, rows, count);
    if (!base_failed(status))
        complete_tables(pass);
    base_buf_free(&start);
    return status;
}

/* ---- reports ---- */

struct report_job {
    struct tab_master *master;
    struct tab_live *live;
    struct base_arena arena;
};

static void report_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct report_job *job = arg;
    Strata__Tablet__V1__ReportRequest request = STRATA__TABLET__V1__REPORT_REQUEST__INIT;
    Strata__Tablet__V1__ReportReply *reply;
    struct base_status status = tab_master_call(
        job->master, job->live->address, STRATA__TABLET__V1__TABLETSERVER__REPORT, &request,
        ch_in(job->master->env, REPORT_TIMEOUT_MS * CH_MS), &job->arena, (void **)&reply);
    if (!base_failed(status) && base_bytes_eq_str(ch_bytes_of(reply->server), job->live->server)) {
        job->live->tablets = BASE_NEW_ARRAY(&job->arena, uint64_t, reply->n_tablets);
        for (size_t i = 0; i < reply->n_tablets; i++)
            job->live->tablets[job->live->tablet_count++] = reply->tablets[i]->id;
        job->live->reported = true;
        job->live->retiring = reply->retiring;
    }
    base_status_free(&status);
}

static CH_WAITS struct report_job *ask_reports(struct pass *pass)
{
    struct report_job *jobs = BASE_NEW_ARRAY(&pass->arena, struct report_job, pass->live_count);
    struct ch_gather gather;
    ch_gather_init(&gather, "reports");
    for (size_t i = 0; i < pass->live_count; i++) {
        jobs[i] = (struct report_job){ .master = pass->master, .live = &pass->live[i] };
        if (pass->live[i].alive)
            ch_gather_add(&gather, report_fiber, &jobs[i]);
    }
    ch_gather_wait(&gather);
    return jobs;
}

/* ---- when all is well ---- */

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static CH_WAITS void balance(struct pass *pass)
{
    struct tab_master *master = pass->master;
    struct tab_live *least = tab_live_least(pass->live, pass->live_count);
    struct mover *mover = pass->movable;
    if (!master->config->balance || !mover || !least ||
        mover->from->assigned < least->assigned + 2 || ch_now(master->env) < master->next_balance)
        return;
    master->next_balance = ch_in(master->env, master->config->balance_interval);
    Strata__Tablet__V1__UnloadRequest request = STRATA__TABLET__V1__UNLOAD_REQUEST__INIT;
    void *reply;
    request.id = mover->meta->id;
    struct base_status status =
        tab_master_call(master, mover->from->address, STRATA__TABLET__V1__TABLETSERVER__UNLOAD,
                        &request, step(master), &pass->arena, &reply);
    struct tab_meta_row row;
    Strata__Tablet__V1__TabletMeta *meta;
    if (!base_failed(status))
        status =
            tab_metadata_get(master->metadata, mover->row.key, step(master), &pass->arena, &row);
    if (!base_failed(status))
        status = tab_meta_decode(row.value, &pass->arena, &meta);
    if (!base_failed(status) && meta->server.len == 0)
        status =
            tab_master_assign(master, meta, &row, NULL, mover->table_name, least, step(master));
    if (!base_failed(status))
        ch_info(master->env, "moved tablet %llx from %s to %s", (unsigned long long)mover->meta->id,
                mover->from->server, least->server);
    else
        ch_warn(master->env, "cannot move a tablet for balance: %s", base_status_text(&status));
    base_status_free(&status);
    tab_master_poke(master);
}

/* ---- the pass ---- */

static CH_WAITS struct base_status look_at_all(struct pass *pass)
{
    struct tab_master *master = pass->master;
    struct base_status status = tab_master_find_dead(master, pass->live, pass->live_count);
    if (!base_failed(status))
        status = pass_root(pass);
    if (!base_failed(status))
        status = pass_metadata(pass);
    if (!base_failed(status))
        status = pass_tables(pass);
    return status;
}

/* A fail-over takes seconds. What takes longer is shown to the operator. */
static void tell(struct tab_master *master, size_t failed, const struct base_status *status)
{
    ch_time now = ch_now(master->env);
    if (failed == 0 && !base_failed(*status)) {
        master->failing_since = 0;
        ch_trouble_over(master->env, TROUBLE);
        return;
    }
    if (!master->failing_since) {
        master->failing_since = now;
        ch_info(master->env, "%zu tablets are not served yet: %s", failed,
                base_status_text(status));
    }
    if (now - master->failing_since < TROUBLE_S * CH_S)
        return;
    if (base_failed(*status))
        ch_trouble(master->env, TROUBLE, "%s", base_status_text(status));
    else
        ch_trouble(master->env, TROUBLE,
                   "%zu are not served. Either the log of their dead server is not sorted yet, or "
                   "no server could load them: see the tabletservers' logs",
                   failed);
}

static CH_WAITS bool one_pass(struct tab_master *master)
{
    struct pass pass = { .master = master };
    struct report_job *reports = NULL;
    struct base_status status =
        tab_master_live(master, step(master), &pass.arena, &pass.live, &pass.live_count);
    if (!base_failed(status))
        reports = ask_reports(&pass);
    if (!base_failed(status) && pass.live_count == 0)
        status = base_status_make(BASE_UNAVAILABLE, "there is no tabletserver");
    if (!base_failed(status))
        status = look_at_all(&pass);
    bool good = !base_failed(status) && pass.failed == 0;
    if (good) {
        tab_master_remove_logs(master);
        master->passes++;
        ch_cond_broadcast(&master->passed);
    }
    if (good && pass.wrong == 0 && ch_lock_held(master->lock)) {
        if (pass.named_count)
            qsort(pass.named, pass.named_count, sizeof(*pass.named), by_text);
        tab_master_sweep(master, pass.live, pass.live_count, pass.named, pass.named_count);
        balance(&pass);
    }
    tell(master, pass.failed, &status);
    base_status_free(&status);
    for (size_t i = 0; reports && i < pass.live_count; i++) {
        good &= !pass.live[i].retiring; /* it is about to give up more tablets */
        base_arena_free(&reports[i].arena);
    }
    base_arena_free(&pass.arena);
    return good && pass.wrong == 0;
}

struct attempt {
    struct tab_master *master;
    bool clean;
};

static void attempt_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct attempt *attempt = arg;
    attempt->clean = one_pass(attempt->master);
}

/* On a fiber of its own, so that tab_master_begin_anew can cut it short. */
static CH_WAITS bool attempt_pass(struct tab_master *master)
{
    struct attempt attempt = { master };
    struct ch_gather gather;
    ch_gather_init(&gather, "pass");
    master->passing = &gather.gate;
    ch_gather_add(&gather, attempt_fiber, &attempt);
    ch_gather_wait(&gather);
    master->passing = NULL;
    return attempt.clean;
}

void tab_master_begin_anew(struct tab_master *master)
{
    if (master->passing)
        ch_gate_cancel(master->passing);
    tab_master_poke(master);
}

void tab_master_pass_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    while (!master->stopping && !ch_cancelled()) {
        master->dirty = false;
        bool clean = attempt_pass(master);
        ch_time until = ch_in(master->env, clean ? IDLE_S * CH_S : AGAIN_MS * CH_MS);
        while (!master->dirty && ch_cond_wait(&master->wake, until) == CH_OK)
            ;
        if (!clean) /* limits the passes a second, whatever changes */
            ch_sleep_until(master->env, ch_in(master->env, AGAIN_MS * CH_MS));
    }
}
