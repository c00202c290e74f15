/* import.c: ImportEntities. The entities of an export's files are stored by commits of their own,
 * some hundreds each, as if a client had sent them: they are checked, and indexed as this database
 * has it. An import that fails leaves what it has stored. Doing it again changes nothing more. */
#include <sys/param.h>

#include "base/codec.h"
#include "local_paths.h"
#include "resume.h"
#include "transfer/location.h"
#include "worker.h"

enum { BATCH = 300 };

struct importing {
    struct qry_import_files files;
    uint64_t skip; /* entities of the current file that an earlier attempt has stored */
};

static CH_WAITS struct base_status store(void *self, qry_mutation **upserts, size_t count)
{
    struct qry_transfer *t = self;
    struct importing *im = t->state;
    struct base_status status;
    size_t done = MIN(im->skip, count);
    im->skip -= done;
    do
        status = ch_quota_write(0, true);
    while (qry_run_retries(&t->run, &status, false));
    BASE_TRY(status);
    return qry_mutate(&t->request, upserts + done, count - done, &done);
}

static CH_WAITS struct base_status import_all(struct qry_transfer *t)
{
    struct importing *im = t->state;
    qry_position *position = &t->fence.position;
    struct qry_importer importer = { &t->run,
                                     qry_transfer_selection(t),
                                     t->request.scope,
                                     t,
                                     store,
                                     qry_page_rows(t->request.server, BATCH),
                                     .workers = 1 };
    BASE_TRY(qry_transfer_fence(t));
    im->skip = position->done - position->done_before_file;
    t->run.done = position->done_before_file;
    t->run.bytes = position->bytes_before_file;
    for (; position->file < im->files.count; position->file++) {
        position->done_before_file = t->run.done;
        position->bytes_before_file = t->run.bytes;
        importer.files =
            (struct qry_import_files){ t->volume, im->files.paths + position->file, 1 };
        BASE_TRY(qry_importer_run(&importer));
    }
    return BASE_STATUS_OK;
}

/* The position counts files and entities, so an adopter must find the same files. Hosts may have
 * them in different directories. */
static CH_WAITS struct base_status files_find(struct qry_transfer *t)
{
    struct importing *im = t->state;
    struct qry_server *server = t->request.server;
    struct base_bytes url = ch_bytes_of(t->metadata->output_url_prefix);
    const char *path;
    if (qry_is_local_path(server, url))
        qry_transfer_make_local(t);
    BASE_TRY(t->is_local ? qry_local_import_path(server, url, &t->arena, &path)
                         : qry_location_of(t->buckets, url, &t->arena, &path));
    BASE_TRY(qry_import_find(t->volume, path, &t->arena, &im->files));
    uint32_t names = 0;
    for (size_t i = 0; i < im->files.count; i++) {
        const char *name = im->files.paths[i] +
                           (t->is_local ? 0 : strnlen(im->files.paths[i], strlen(t->buckets)));
        names = base_crc32c(names, name, strlen(name));
    }
    if (t->loaded_at && (names != t->checkpoint.files || im->files.bytes != t->run.total_bytes))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "The files have changed since the import began. Begin it again.");
    t->checkpoint.files = names;
    t->run.total_bytes = im->files.bytes;
    return BASE_STATUS_OK;
}

const struct qry_transfer_kind qry_imports = { "import",          sizeof(struct importing),
                                               .has_files = true, .reopen = files_find,
                                               import_all,        qry_transfer_unfence };

struct base_status qry_import_begin(struct qry_request *request, struct qry_transfer *t,
                                    struct base_bytes url, qry_operation **operation)
{
    t->metadata->output_url_prefix = ch_data_of(base_bytes_dup(&t->arena, url)); /* input_url */
    struct base_status status = files_find(t);
    if (!base_failed(status))
        status = qry_resumable_begin(t);
    if (!base_failed(status))
        status = qry_transfer_begin(request, t, operation);
    if (base_failed(status))
        qry_transfer_free(t);
    return status;
}

struct base_status qry_admin_import_entities(struct qry_request *request, void *message,
                                             void **reply)
{
    const Google__Datastore__Admin__V1__ImportEntitiesRequest *in = message;
    struct qry_transfer *t;
    BASE_TRY(qry_transfer_new(request, &qry_imports, in->entity_filter, in->n_labels, &t));
    for (size_t i = 0; i < in->n_labels; i++)
        qry_transfer_label(t, in->labels[i]->key, in->labels[i]->value);
    return qry_import_begin(request, t, ch_bytes_of(in->input_url), (qry_operation **)reply);
}
