/* export.c: ExportEntities. An export is one snapshot: everything is read at the time it began. It
 * goes through its parts, and through each part in the order of its rows. A resumable export
 * (resume.h) saves a checkpoint whenever a file is whole. Any other fails when its server stops. */
#include "entity/rows.h"
#include "entity/stored.h"
#include "local_paths.h"
#include "request/kind_walk.h"
#include "resume.h"
#include "settings.h"
#include "transfer/location.h"
#include "worker.h"

enum { BUCKET_EXPORTS = 4 }; /* of a server at once, since each has a file in memory; others wait */

struct exporting {
    struct qry_transfer *t;
    struct qry_exporter exporter;
    struct qry_export files;
    bool put_failed;          /* so the scan has not */
    bool has_files;           /* they are in their folder, and this attempt may remove them */
    struct base_buf last_row; /* of the checkpoint */
    struct base_arena values; /* of some entities */
    struct base_arena saved;  /* the parts of the checkpoint */
};

/* The store refuses to read a state that is too old. */
static struct base_status too_late(struct base_status status)
{
    if (status.code != BASE_INVALID_ARGUMENT)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "The export took longer than the store keeps old states. Export fewer "
                            "kinds at a time.");
}

/* Saves how far the whole files reach. `row` is the last scanned key in them, of the last part. */
static CH_WAITS struct base_status save(void *self, struct base_bytes row)
{
    struct exporting *e = self;
    typedef Strata__Queryapi__V1__ExportCheckpoint__Part saved_part;
    qry_checkpoint *checkpoint = &e->t->checkpoint;
    size_t i = e->exporter.begun;
    base_buf_set(&e->last_row, row);
    if (!e->t->resumable)
        return BASE_STATUS_OK;
    base_arena_reset(&e->saved);
    checkpoint->last_row = ch_data_of(base_buf_bytes(&e->last_row));
    checkpoint->idle_attempts = 0;
    checkpoint->n_parts = e->exporter.begun;
    checkpoint->parts = BASE_NEW_ARRAY(&e->saved, saved_part *, e->exporter.begun);
    for (const struct qry_export_part *part = e->files.parts; part; part = part->next) {
        saved_part *saved = checkpoint->parts[--i] =
            CH_MESSAGE(&e->saved, saved_part, strata__queryapi__v1__export_checkpoint__part);
        saved->files = part->files;
        saved->entities = part->entities;
        saved->bytes = part->bytes;
    }
    return qry_transfer_save(e->t);
}

/* `row` is the scanned key that has led to it. */
static CH_WAITS struct base_status put_entity(struct exporting *e, struct base_bytes row,
                                              const struct txn_value *value)
{
    struct qry_stored stored;
    qry_entity *entity;
    BASE_TRY(qry_stored_decode(value, &stored));
    ch_usage_add(CH_READS, stored.found);
    if (!stored.found)
        return BASE_STATUS_OK;
    base_arena_reset(&e->values);
    BASE_TRY(qry_stored_entity(&stored, &e->values, &entity));
    return qry_is_statistic(entity->key) ? BASE_STATUS_OK
                                         : qry_exporter_put(&e->exporter, entity, row);
}

/* Puts the entities of a page in their order, which must be the same in every attempt. */
static CH_WAITS struct base_status export_page(void *self, struct qry_page *of)
{
    struct exporting *e = self;
    const struct qry_kind_page *page = of->items;
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < page->scanned.count && !base_failed(status); i++)
        status = put_entity(e, page->scanned.rows[i].key, &page->values[i]);
    e->put_failed = base_failed(status);
    return status;
}

static CH_WAITS struct base_status export_part(void *self, const struct base_bytes *name_space,
                                               const struct base_bytes *kind)
{
    struct exporting *e = self;
    struct qry_transfer *t = e->t;
    struct base_buf from = { 0 };
    base_buf_set(&from, base_buf_bytes(&e->last_row)); /* an earlier attempt came so far */
    base_buf_put_u8(&from, 0);
    struct qry_kind_walk walk = { .name_space = name_space,
                                  .kinds = kind,
                                  .kind_count = kind != NULL,
                                  .from = base_buf_bytes(&from),
                                  .timestamp = t->checkpoint.read_at,
                                  .limit = qry_page_rows(t->request.server, QRY_KIND_PAGE_ROWS) };
    struct base_status status = qry_kind_walk(&walk, &t->run, t->request.database,
                                              (struct qry_stage){ export_page, e }, QRY_READ_AHEAD);
    base_buf_free(&from);
    return e->put_failed ? status : too_late(status);
}

static CH_WAITS struct base_status put_all(struct exporting *e)
{
    BASE_TRY(qry_exporter_read(&e->exporter));
    e->t->checkpoint.all_put = true;
    return save(e, BASE_BYTES_EMPTY);
}

static CH_WAITS struct base_status export_all(struct qry_transfer *t)
{
    struct exporting *e = t->state;
    struct qry_server *server = t->request.server;
    while (t->volume.bucket && server->bucket_exports == BUCKET_EXPORTS) {
        t->run.obstacle = "other exports of its queryserver";
        BASE_TRY(qry_run_check(&t->run));
        if (ch_sleep_until(server->env, ch_in(server->env, CH_S)) == CH_CANCELLED)
            return ch_outcome_status(CH_CANCELLED, "wait for other exports");
    }
    server->bucket_exports += t->volume.bucket != NULL;
    struct base_status status = t->checkpoint.all_put ? BASE_STATUS_OK : put_all(e);
    server->bucket_exports -= t->volume.bucket != NULL;
    return base_failed(status) ? status : qry_exporter_finish(&e->exporter);
}

/* ---- attempts ---- */

static struct exporting *exporting_init(struct qry_transfer *t)
{
    struct exporting *e = t->state;
    e->t = t;
    e->exporter = (struct qry_exporter){ &t->run,  qry_transfer_selection(t), e, export_part, save,
                                         &e->files };
    return e;
}

/* NOT_FOUND: this server does not see its files. */
static CH_WAITS struct base_status reopen(struct qry_transfer *t)
{
    struct exporting *e = exporting_init(t);
    const qry_checkpoint *checkpoint = &t->checkpoint;
    struct qry_export_plan plan = { .id = checkpoint->id,
                                    .file_bytes = checkpoint->file_bytes,
                                    .begun_us = checkpoint->begun_us };
    struct base_bytes url = ch_bytes_of(checkpoint->output_url), file;
    const char *folder;
    /* An export that began below feature level 5 gets array meanings from here on. A later attempt
     * by 1.5.0 must write the same files as this one (export_folder.h, invariant 3). */
    t->checkpoint.array_meanings = true;
    base_buf_set(&e->last_row, ch_bytes_of(checkpoint->last_row));
    qry_cut(url, BASE_BYTES_LIT("/"), true, &url, &file);
    BASE_TRY(qry_location_of(t->buckets, url, &t->arena, &folder));
    BASE_TRY(qry_export_reopen(&e->files, t->volume, folder, strrchr(folder, '/') + 1, plan,
                               checkpoint->attempt, checkpoint->all_put));
    for (size_t i = 0; i < checkpoint->n_parts; i++) {
        BASE_TRY(qry_exporter_part(&e->exporter));
        qry_export_skip(&e->files, checkpoint->parts[i]->files, checkpoint->parts[i]->entities,
                        checkpoint->parts[i]->bytes);
    }
    e->has_files = true;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status release(struct qry_transfer *t, struct base_status *outcome)
{
    struct exporting *e = t->state;
    if (base_failed(*outcome) && e->has_files)
        qry_export_abandon(&e->files);
    return BASE_STATUS_OK;
}

static CH_WAITS void export_close(struct qry_transfer *t)
{
    struct exporting *e = t->state;
    qry_export_close(&e->files);
    base_buf_free(&e->last_row);
    base_arena_free(&e->values);
    base_arena_free(&e->saved);
}

const struct qry_transfer_kind qry_exports = { "export",
                                               sizeof(struct exporting),
                                               .has_files = true,
                                               .has_snapshot = true,
                                               reopen,
                                               export_all,
                                               release,
                                               export_close };

/* ---- beginning ---- */

static CH_WAITS struct base_status begin(struct qry_request *request, struct qry_transfer *t,
                                         qry_operation **operation)
{
    struct exporting *e = t->state;
    struct qry_export_plan *plan = &e->files.plan;
    qry_checkpoint *checkpoint = &t->checkpoint;
    if (request->server->export_file_bytes)
        plan->file_bytes = request->server->export_file_bytes;
    if (!t->is_local) /* the next start of the emulator may not allow its path */
        BASE_TRY(qry_resumable_begin(t));
    if (!t->resumable)
        BASE_TRY(qry_run_snapshot(&t->run, request->database, QRY_DO_COPY, &checkpoint->read_at));
    if (!checkpoint->read_at)
        BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                    &checkpoint->read_at));
    if (t->resumable) {
        e->files.attempt = checkpoint->attempt;
        checkpoint->id = plan->id;
        checkpoint->file_bytes = plan->file_bytes;
        checkpoint->begun_us = plan->begun_us;
        checkpoint->array_meanings = true;
    }
    return qry_transfer_begin(request, t, operation);
}

/* As in Google's Datastore emulator, ExportEntities makes a directory in the path, named by the
 * time, and answers the path. ExportDocuments writes into the path itself. */
static CH_WAITS struct base_status locate_locally(struct qry_transfer *t, struct base_bytes url,
                                                  struct qry_location *location)
{
    struct qry_server *server = t->request.server;
    bool of_documents = strstr(t->parent, "/databases/") != NULL;
    const char *path;
    qry_transfer_make_local(t);
    BASE_TRY(qry_local_export_path(server, url, &t->arena, &path));
    location->folder =
        of_documents ? path
                     : base_arena_printf(&t->arena, "%s/%s", path,
                                         qry_location_name(ch_wall_us(server->env), &t->arena));
    location->name = strrchr(location->folder, '/') + 1;
    location->url = of_documents ? base_arena_printf(&t->arena, "%s/%s" QRY_OVERALL_METADATA, path,
                                                     location->name)
                                 : path;
    return BASE_STATUS_OK;
}

struct base_status qry_export_begin(struct qry_request *request, struct qry_transfer *t,
                                    struct base_bytes url, qry_operation **operation)
{
    struct qry_location location;
    struct exporting *e = exporting_init(t);
    t->metadata->output_url_prefix = ch_data_of(base_bytes_dup(&t->arena, url));
    struct base_status status =
        qry_is_local_path(request->server, url)
            ? locate_locally(t, url, &location)
            : qry_location_new(t->buckets, url, ch_wall_us(request->server->env), &t->arena,
                               &location);
    if (!base_failed(status))
        status = qry_export_open(&e->files, t->volume, location.folder, location.name);
    if (!base_failed(status)) {
        e->has_files = true;
        t->checkpoint.output_url = ch_data_str(location.url);
        status = begin(request, t, operation);
        if (base_failed(status)) {
            qry_resumable_end(t);
            qry_export_abandon(&e->files);
        }
    }
    if (base_failed(status))
        qry_transfer_free(t);
    return status;
}

struct base_status qry_admin_export_entities(struct qry_request *request, void *message,
                                             void **reply)
{
    const Google__Datastore__Admin__V1__ExportEntitiesRequest *in = message;
    struct qry_transfer *t;
    BASE_TRY(qry_transfer_new(request, &qry_exports, in->entity_filter, in->n_labels, &t));
    for (size_t i = 0; i < in->n_labels; i++)
        qry_transfer_label(t, in->labels[i]->key, in->labels[i]->value);
    return qry_export_begin(request, t, ch_bytes_of(in->output_url_prefix),
                            (qry_operation **)reply);
}
