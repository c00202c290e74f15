/* commands.c: the jobs that the command strata runs, each in a process of its own. */
#include "backup/backup.h"
#include "queryapi/checker.h"
#include "simulation.h"
#include "state/state.h"

struct command {
    struct job *job;
    struct ch_env *env;
    struct bak_cell cell;
    struct qry_cluster cluster;
    struct bak_store *store;
};

/* ---- Hosts share no disk, so the test carries a backup's files from one to another. ---- */

struct file {
    struct file *next;
    const char *folder, *path;
    struct base_bytes bytes;
};

static CH_WAITS struct base_status files_take(struct command *c, const char *folder)
{
    char **names;
    size_t count;
    BASE_TRY(ch_dir_list(c->env, folder, &arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = TEXT("%s/%s", folder, names[i]);
        struct base_buf bytes = { 0 };
        if (!ch_sim_disk_peek(job_node(c->job), path, &bytes)) {
            BASE_TRY(files_take(c, path));
            continue;
        }
        struct file *file = BASE_NEW(&arena, struct file);
        *file = (struct file){ c->job->files, folder, path, base_buf_keep(&arena, &bytes) };
        c->job->files = file;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status files_bring(struct command *c, const struct job *backup)
{
    for (const struct file *file = backup->files; file; file = file->next) {
        struct base_buf bytes = { 0 };
        bool there = ch_sim_disk_peek(job_node(c->job), file->path, &bytes);
        base_buf_free(&bytes);
        if (there)
            continue;
        BASE_TRY(ch_dir_make(c->env, file->folder));
        BASE_TRY(ch_file_write_all(c->env, file->path, file->bytes));
    }
    return BASE_STATUS_OK;
}

static const char *folder_of(const struct job *backup)
{
    return TEXT("/backup-%d", backup->number);
}

/* ---- the commands ---- */

static CH_WAITS struct base_status back_up(struct command *c)
{
    struct job *job = c->job;
    bak_manifest *manifest;
    BASE_TRY(bak_store_open(c->env, folder_of(job), NULL, &c->store));
    BASE_TRY(bak_create(c->store, &c->cell, &(struct bak_options){ resources[job->database] },
                        &arena, &job->name));
    BASE_TRY(bak_manifest_read(c->store, job->name, &arena, &manifest));
    tap_settle();
    for (size_t i = 0; i < manifest->n_parts; i++) {
        const bak_part *part = manifest->parts[i];
        int d = part->name.data[part->name.len - 1] - '0';
        job->parts[d] = model_at(d, part->timestamp ? part->timestamp : manifest->timestamp);
    }
    return files_take(c, folder_of(job));
}

static void note(void *job, const char *text)
{
    say("job %d notes: %s", ((struct job *)job)->number, text);
}

static CH_WAITS struct base_status fill(struct command *c)
{
    struct job *job = c->job;
    const struct job *backup = job->work.backup;
    struct bak_restore restore = {
        { resources[job->work.from], .at = job->work.at, .self = job, .note = note },
        .as = backup && job->work.from == job->database ? NULL : resources[job->database],
        .resume = job->resume,
        .replace = job->replace,
    };
    if (!backup)
        return bak_clone(c->env, &c->cell, &restore);
    BASE_TRY(files_bring(c, backup));
    BASE_TRY(bak_store_open(c->env, folder_of(backup), NULL, &c->store));
    return bak_restore(c->store, &c->cell, backup->name, &restore);
}

static CH_WAITS struct base_status repair(struct command *c)
{
    struct qry_run run = { c->cluster, "repair", "rows" };
    struct qry_check check = { &run, inner_names[c->job->database], .repair = true };
    struct qry_check_totals totals;
    qry_run_add(&run, check.database);
    qry_run_begin(&run);
    BASE_TRY(qry_run_end(&run, qry_check_database(&check, &totals)));
    DEMAND(!totals.left && !totals.repaired, "a live database has wrong index rows");
    return totals.restoring || totals.deleted
               ? base_status_make(BASE_FAILED_PRECONDITION, "it was not checked")
               : BASE_STATUS_OK;
}

static CH_WAITS struct base_status cancel(struct command *c)
{
    qry_record **records;
    size_t count;
    BASE_TRY(
        qry_operations_list(c->cluster, c->job->other->id, 1, soon(), &arena, &records, &count));
    return count ? qry_operations_cancel(c->cluster, records[0], soon())
                 : base_status_make(BASE_NOT_FOUND, "it has no record");
}

/* Leaves the database as if the command of 1.2.0 had done the work so far, and had then died. Its
 * mark names no operation, and it does not write the version. */
static CH_WAITS struct base_status old_mark(struct command *c)
{
    struct work work = c->job->work;
    int d = c->job->database;
    const char *mark = work.backup ? TEXT("the restore of backup %s", work.backup->name)
                                   : TEXT("the clone of %s at %s", resources[work.from],
                                          bak_time_text(&arena, work.at));
    const struct txn_write writes[] = {
        { .key.key = BASE_BYTES_LIT("\0restoring"), .value = base_bytes_str(mark) },
        { .key.key = BASE_BYTES_LIT("MV"), .is_delete = true },
    };
    return qry_database_write((struct qry_database){ c->env, c->cell.txn, inner_names[d], soon() },
                              (struct txn_commit){ 0 }, writes,
                              c->job->first[d]->fill.unfinished ? 2 : 1);
}

static CH_WAITS struct base_status command_run(struct command *c)
{
    switch (c->job->kind) {
    case BACKUP:
        return back_up(c);
    case ABANDON:
        return bak_abandon(
            c->env, &c->cell,
            &(struct bak_options){ resources[c->job->database], .self = c->job, .note = note });
    case REPAIR:
        return repair(c);
    case CANCEL:
        return cancel(c);
    case OLD_MARK:
        return old_mark(c);
    default:
        return fill(c);
    }
}

int command_main(struct ch_env *node, void *job)
{
    CH_FIBER_ENTRY();
    struct command c = { job, node };
    struct ch_naming *naming = ch_naming_new(node, world->zones[0].address);
    bak_cell_open(&c.cell, node, naming, "local");
    c.cluster = (struct qry_cluster){ node, c.cell.txn, naming, "local" };
    c.job->status = command_run(&c);
    if (c.store)
        bak_store_close(c.store);
    bak_cell_close(&c.cell);
    ch_naming_free(naming);
    return 0;
}
