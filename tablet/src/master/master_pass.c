/* master_pass.c: a pass finds rows that no server serves, and puts that right (Bigtable 5.2). Its
 * calls grow with what is wrong, not with what exists. Passes are idempotent. A pass does this:
 * 1. It asks which servers hold their locks, and what has changed in what they serve. It has the
 *    logs of dead servers ended and sorted, beside the passes (master_survey.c).
 * 2. If the atlas has gaps, it reads the records of the root tablet, of METADATA's tablets and of
 *    users' tablets in the gaps. It keeps that order, because each level is read through the one
 *    above. If a tablet's server is dead, or it has none, it is assigned to a live one, with its
 *    redo file. If its live server does not know it, it is loaded there.
 * 3. It completes half-made tables, and has servers drop the tablets of deleted ones. It reopens
 *    a table whose deletion has failed.
 * 4. If nothing was wrong, it removes the logs of dead servers, and lets sweep and balance begin.
 * A pass runs when something changed, after a failure, and every TAB_PASS_S seconds. */
#include <stdio.h>
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/startup.h"
#include "chassis/trouble.h"
#include "master.h"
#include "master/backup/deletion.h"
#include "master/salvage/salvage.h"
#include "master/views/views.h"

enum {
    AGAIN_MS = 100,
    STEP_TIMEOUT_S = 10,
    LOAD_TIMEOUT_S = 60,
    MOVE_MS = 1000,
    SIDE_BY_SIDE = 48, /* loads, or one for each server that gets a tablet */
    SIDE_BY_SIDE_MAX = 512,
    GAPS_AT_ONCE = 32,
    GAP_ROWS = 64,     /* of one read */
    BATCH_ROWS = 4096, /* about so many records are in memory at a time */
    /* A pass calls every server. So the master of a large cell rests longer, for each of them: */
    REST_US = 200,     /* always */
    UNASKED_US = 1000, /* unless something has changed */
    LOOK_UP_MS = 200,  /* how often to check that METADATA is still served */
    TROUBLE_S = 10
};
#define TROUBLE "tablets"
#define DAMAGE_TROUBLE "tablets with a damaged file" /* `strata status` recognizes this text */

struct pass {
    struct tab_master *master;
    struct base_arena arena, batch; /* batch: of the records being worked on */
    struct tab_live *live;
    size_t live_count;
    size_t wrong;          /* things found wrong */
    size_t failed;         /* of these, not put right */
    const char *damage;    /* why one of them cannot be loaded, if that is lost data; else NULL */
    struct base_buf upper; /* an array: the servers of the levels that are done */
};

struct job { /* one tablet to put right, on a fiber */
    struct pass *pass;
    Strata__Tablet__V1__TabletMeta *meta;
    uint8_t *version;
    uint64_t *root_version;
    const char *table_name;
    struct tab_live *to; /* the server to assign it to; NULL: only load it where it is */
    char address[TAB_ADDRESS_BYTES];
};

struct jobs { /* shared by several fibers; each takes the next one */
    struct pass *pass;
    struct job *list;
    size_t count, next, done;
    struct ch_gather gather;
    struct ch_cond all_done;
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
        job->to ? tab_master_assign(master, job->meta, job->version, job->root_version,
                                    job->table_name, job->to, deadline)
                : tab_master_load(master, job->meta, job->table_name, job->address, deadline);
    if (base_failed(status)) {
        job->pass->failed++;
        if (status.code == BASE_DATA_LOSS)
            job->pass->damage = base_arena_strdup(&job->pass->arena, base_status_text(&status));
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
    const struct base_bytes *upper = (const void *)pass->upper.data;
    while (jobs->done < jobs->count &&
           ch_cond_wait(&jobs->all_done, ch_in(env, LOOK_UP_MS * CH_MS)) != CH_CANCELLED)
        for (size_t i = 0; i < pass->upper.len / sizeof(*upper); i++)
            if (tab_metadata_is_dead(pass->master->metadata, upper[i]))
                ch_gate_cancel(&jobs->gather.gate);
}

static void add_upper(struct pass *pass, const Strata__Tablet__V1__TabletMeta *meta)
{
    struct base_bytes server = base_bytes_dup(&pass->arena, ch_bytes_of(meta->server));
    base_buf_put(&pass->upper, &server, sizeof(server));
}

/* ---- one tablet ---- */

static void add_redo(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta,
                     const struct tab_dead *dead)
{
    struct base_bytes redo = dead ? tab_dead_redo(dead, meta->id) : BASE_BYTES_EMPTY;
    if (redo.len == 0)
        return;
    ProtobufCBinaryData *list = BASE_NEW_ARRAY(&pass->batch, ProtobufCBinaryData, meta->n_redo + 1);
    if (meta->n_redo)
        memcpy(list, meta->redo, meta->n_redo * sizeof(*list));
    list[meta->n_redo++] = ch_data_of(base_bytes_dup(&pass->batch, redo));
    meta->redo = list;
}

static bool is_moving(struct tab_master *master, uint64_t tablet)
{
    struct tab_move *move = master->moves;
    while (move && move->tablet != tablet)
        move = move->next;
    if (move && !move->noticed)
        move->noticed = ch_now(master->env);
    return move && ch_now(master->env) - move->noticed < MOVE_MS * CH_MS;
}

/* Decides what to do about a tablet, without doing it. False: nothing. */
static bool judge(struct pass *pass, Strata__Tablet__V1__TabletMeta *meta, struct job *job)
{
    struct base_bytes server = ch_bytes_of(meta->server);
    struct tab_live *holder = tab_live_find(pass->live, pass->live_count, server);
    if (holder && holder->reported && tab_host_find(holder->host, meta->id))
        return false;
    if (is_moving(pass->master, meta->id)) {
        pass->wrong++;
        pass->failed++;
        return false;
    }
    if (holder) {
        if (!holder->reported) {
            pass->wrong++;
            pass->failed++; /* ask again in the next pass */
            return false;
        }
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
    uint64_t version = 0;
    root.id = ch_random(master->env) | 1;
    root.end = ch_data_of(TAB_META_ROOT_END);
    struct base_status status =
        tab_metadata_root_write(master->metadata, &root, step(master), &version);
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
    meta.id = ch_random(master->env) | 1;
    meta.start = ch_data_of(TAB_META_ROOT_END);
    return tab_meta_ensure_tablet(master->metadata, &meta, step(master), NULL);
}

static size_t loads_at_once(const struct pass *pass)
{
    size_t takers = 0;
    for (const struct tab_live *live = pass->live; live < pass->live + pass->live_count; live++)
        takers += live->reported && live->assigned > live->host->count;
    return MIN(MAX(takers, SIDE_BY_SIDE), SIDE_BY_SIDE_MAX);
}

static CH_WAITS struct base_status pass_rows(struct pass *pass, struct tab_meta_row *rows,
                                             size_t count)
{
    struct job *jobs = BASE_NEW_ARRAY(&pass->batch, struct job, count);
    Strata__Tablet__V1__TabletMeta **metas =
        BASE_NEW_ARRAY(&pass->batch, Strata__Tablet__V1__TabletMeta *, count);
    size_t job_count = 0;
    for (size_t i = 0; i < count; i++) {
        BASE_TRY(tab_meta_decode(rows[i].value, &pass->batch, &metas[i]));
        jobs[job_count].version = rows[i].version;
        jobs[job_count].table_name =
            base_bytes_cstr(&pass->batch, tab_tables_name(&pass->master->tables, metas[i]->table));
        if (judge(pass, metas[i], &jobs[job_count]))
            job_count++;
        ch_yield_if_long();
    }
    struct jobs all = { .pass = pass, .list = jobs, .count = job_count };
    ch_gather_init(&all.gather, "tablets");
    for (size_t i = 0, most = loads_at_once(pass); i < job_count && i < most; i++)
        ch_gather_add(&all.gather, job_fiber, &all);
    if (job_count)
        ch_gather_add(&all.gather, watch_upper, &all);
    ch_gather_wait(&all.gather);
    for (size_t i = 0; i < count && metas[i]->table == TAB_TABLE_METADATA; i++)
        add_upper(pass, metas[i]);
    return all.done == all.count
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE,
                                  "a tabletserver that serves METADATA died during the pass");
}

static CH_WAITS struct base_status pass_metadata(struct pass *pass)
{
    struct tab_meta_row *rows;
    size_t count;
    for (;;) {
        BASE_TRY(tab_metadata_scan(pass->master->metadata, BASE_BYTES_EMPTY, TAB_META_ROOT_END, 0,
                                   step(pass->master), &pass->arena, &rows, &count));
        if (count)
            break;
        BASE_TRY(bootstrap_metadata(pass));
    }
    BASE_TRY(pass_rows(pass, rows, count));
    return pass->failed
               ? base_status_make(BASE_UNAVAILABLE, "some tablets of METADATA are not served")
               : BASE_STATUS_OK;
}

static CH_WAITS void complete_tables(struct pass *pass)
{
    const struct tab_tables *tables = &pass->master->tables;
    for (size_t i = 0; i < tables->count; i++) {
        if (!tables->all[i]->creating)
            continue;
        struct base_status status =
            tab_master_make_tablets(pass->master, tables->all[i], step(pass->master));
        pass->wrong++;
        pass->failed += base_failed(status);
        base_status_free(&status);
    }
}

static CH_WAITS void reopen_tables(struct tab_master *master)
{
    for (size_t i = 0; i < master->tables.count; i++)
        if (master->tables.all[i]->closed && master->tables.all[i]->id != master->deleting)
            tab_deletion_reopen(master, ch_bytes_of(master->tables.all[i]->name));
}

struct reading {
    struct pass *pass;
    struct tab_gap *gaps; /* still to be read */
    struct tab_meta_row *rows;
    size_t count;
};

/* Adds the first rows of the tablets that end in the gap. The rest goes back to the list. */
static CH_WAITS struct base_status read_gap(struct reading *reading, struct tab_gap *gap)
{
    struct pass *pass = reading->pass;
    struct base_buf start = { 0 }, end = { 0 };
    Strata__Tablet__V1__TabletMeta *last;
    struct tab_meta_row *rows;
    size_t count;
    tab_meta_seek_key(&start, gap->table, gap->start);
    tab_meta_key(&end, gap->table, gap->end);
    base_buf_put_u8(&end, 0);
    struct base_status status =
        tab_metadata_scan(pass->master->metadata, base_buf_bytes(&start), base_buf_bytes(&end),
                          GAP_ROWS, step(pass->master), &pass->batch, &rows, &count);
    base_buf_free(&start);
    base_buf_free(&end);
    for (size_t i = 0; i < count && i < GAP_ROWS; i++)
        reading->rows[reading->count++] = rows[i];
    if (count == 0) /* perhaps the table is gone */
        tab_master_tables_changed(pass->master, false);
    if (base_failed(status) || count < GAP_ROWS)
        return status;
    BASE_TRY(tab_meta_decode(rows[GAP_ROWS - 1].value, &pass->batch, &last));
    gap->start = base_bytes_dup(&pass->arena, ch_bytes_of(last->end));
    if (!base_bytes_eq(gap->start, gap->end)) {
        gap->next = reading->gaps;
        reading->gaps = gap;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status fill_batch(void *self, size_t reader)
{
    struct reading *reading = self;
    for (struct tab_gap *gap; (gap = reading->gaps) && reading->count < BATCH_ROWS;) {
        reading->gaps = gap->next;
        BASE_TRY(read_gap(reading, gap));
    }
    return BASE_STATUS_OK;
}

static struct tab_gap *users_gaps(struct pass *pass)
{
    const struct tab_master *master = pass->master;
    struct tab_gap *gaps = NULL;
    for (size_t i = 0; i < master->tables.count; i++)
        tab_atlas_gaps(&master->atlas, master->tables.all[i]->id, &pass->arena, &gaps);
    return gaps;
}

static CH_WAITS struct base_status pass_gaps(struct pass *pass)
{
    struct reading reading = { pass, users_gaps(pass) };
    while (reading.gaps) {
        size_t readers = 0;
        for (struct tab_gap *gap = reading.gaps; gap && readers < GAPS_AT_ONCE; gap = gap->next)
            readers++;
        pass->wrong++;
        base_arena_reset(&pass->batch);
        reading.count = 0;
        reading.rows = base_arena_alloc(&pass->batch,
                                        (BATCH_ROWS + readers * GAP_ROWS) * sizeof(*reading.rows));
        BASE_TRY(tab_master_each("gaps", readers, readers, fill_batch, &reading));
        BASE_TRY(pass_rows(pass, reading.rows, reading.count));
    }
    return BASE_STATUS_OK;
}

static bool is_stray(const struct tab_master *master, const struct tab_seen *tablet)
{
    return tab_tables_name(&master->tables, tablet->report.table).len == 0;
}

/* The tables were read after the reports, so a stray tablet's table was deleted. */
static CH_WAITS void drop_strays(struct pass *pass)
{
    struct tab_master *master = pass->master;
    for (size_t i = 0; i < master->atlas.count; i++) {
        const struct tab_seen *tablet = master->atlas.tablets[i];
        if (!is_stray(master, tablet))
            continue;
        pass->wrong++;
        tab_master_sweep_within(master, 0); /* for its row */
        if (base_status_drop(tab_master_drop(master, tablet->host->address, tablet->report.id)) !=
            BASE_OK)
            return;
    }
}

/* ---- the pass ---- */

/* A dead server's log is removed when no table has a gap. So no table may be overlooked then. */
static bool must_read_tables(const struct tab_master *master)
{
    bool must = master->dead || master->salvage || master->tables.read <= master->tables_changed;
    for (size_t i = 0; i < master->tables.count && !must; i++)
        must = master->tables.all[i]->creating || master->tables.all[i]->closed;
    for (size_t i = 0; i < master->atlas.count && !must; i++)
        must = is_stray(master, master->atlas.tablets[i]);
    return must;
}

static CH_WAITS struct base_status put_right(struct pass *pass)
{
    struct tab_master *master = pass->master;
    struct tab_gap *upper_gaps = NULL;
    bool read_tables = must_read_tables(master);
    tab_atlas_gaps(&master->atlas, TAB_TABLE_METADATA, &pass->arena, &upper_gaps);
    if (!upper_gaps && !read_tables && !users_gaps(pass))
        return BASE_STATUS_OK;
    pass->wrong += upper_gaps != NULL;
    BASE_TRY(tab_salvage_root(master));
    BASE_TRY(pass_root(pass));
    BASE_TRY(tab_salvage_metadata(master));
    BASE_TRY(pass_metadata(pass));
    BASE_TRY(tab_salvage_tables(master));
    if (read_tables) {
        BASE_TRY(tab_tables_read(master, step(master), &master->tables));
        tab_master_check_mviews(master);
    }
    reopen_tables(master);
    BASE_TRY(pass_gaps(pass));
    complete_tables(pass);
    drop_strays(pass);
    return BASE_STATUS_OK;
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
        ch_trouble_because(master->env, TROUBLE, status->reason, "%s", base_status_text(status));
    else
        ch_trouble(master->env, TROUBLE,
                   "%zu are not served. Either the log of their dead server is not sorted yet, or "
                   "no server could load them: see the tabletservers' logs",
                   failed);
}

/* No fail-over ends while a tablet's log or files are damaged, so that is shown at once. */
static void tell_damage(struct pass *pass, const struct base_status *status)
{
    const char *damage = status->code == BASE_DATA_LOSS ? base_status_text(status) : pass->damage;
    for (const struct tab_dead *dead = pass->master->dead; dead && !damage; dead = dead->next)
        if (dead->damaged)
            damage = base_arena_printf(&pass->arena, "the commit log of tabletserver %s is damaged",
                                       dead->server);
    if (damage && (pass->failed > 0 || base_failed(*status)))
        ch_trouble(pass->master->env, DAMAGE_TROUBLE, "%s", damage);
    else if (!ch_cancelled()) /* a pass that was cut short has not tried all tablets */
        ch_trouble_over(pass->master->env, DAMAGE_TROUBLE);
}

static CH_WAITS bool one_pass(struct tab_master *master)
{
    struct pass pass = { .master = master };
    size_t waiting = 0;
    struct base_status status = tab_salvage_logs(master);
    if (!base_failed(status))
        status = tab_master_live(master, step(master), &pass.arena, &pass.live, &pass.live_count);
    if (!base_failed(status) && pass.live_count == 0)
        status = base_status_make(BASE_UNAVAILABLE, "there is no tabletserver");
    if (!base_failed(status))
        status = tab_master_survey(master, pass.live, pass.live_count, &waiting);
    if (!base_failed(status))
        status = put_right(&pass);
    pass.failed += waiting;
    bool clean = !base_failed(status) && pass.failed == 0 && pass.wrong == 0, all_report = true;
    for (size_t i = 0; i < pass.live_count; i++) {
        clean &= !pass.live[i].retiring; /* it is about to give up more tablets */
        all_report &= pass.live[i].reported || !pass.live[i].alive;
    }
    if (clean)
        tab_master_remove_logs(master);
    if (clean && all_report && !master->dead) {
        tab_master_balance(master);
        tab_master_want_servers(master);
    }
    if (clean && ch_lock_held(master->lock))
        tab_master_sweep(master, pass.live, pass.live_count);
    tell(master, pass.failed, &status);
    tell_damage(&pass, &status);
    base_status_free(&status);
    base_buf_free(&pass.upper);
    base_arena_free(&pass.batch);
    base_arena_free(&pass.arena);
    return clean;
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
        ch_time servers = (ch_time)master->atlas.host_count;
        ch_time rest = ch_startup_pause(master->env, AGAIN_MS * CH_MS);
        ch_time again = MAX(rest, servers * UNASKED_US * CH_US);
        ch_time until = ch_in(master->env, clean ? TAB_PASS_S * CH_S : again);
        ch_sleep_until(master->env, ch_in(master->env, servers * REST_US * CH_US));
        while (!master->dirty && ch_cond_wait(&master->wake, until) == CH_OK)
            ;
        if (!clean) /* limits the passes a second, whatever changes */
            ch_sleep_until(master->env, ch_in(master->env, rest));
    }
}
