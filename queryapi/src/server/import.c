/* import.c: ImportEntities. The entities of an export's files are stored by commits of their own,
 * some hundreds each, as if a client had sent them: they are checked, and indexed as this database
 * has it. An import that fails leaves what it has stored. Doing it again changes nothing more. */
#include "transfer/entity_proto.h"
#include "queryapi/import_files.h"
#include "transfer/location.h"
#include "transfers.h"

enum { BATCH = 300, BATCH_BYTES = 1 << 20 };

struct importing {
    struct qry_transfer *t;
    qry_mutation *mutations[BATCH];
    size_t count;
    uint64_t begun_at;   /* of the batch, in the file */
    uint64_t bytes_done; /* of the files before */
};

/* Stores the batch and begins the next. */
static CH_WAITS struct base_status store(struct importing *im, const struct qry_import *file)
{
    struct qry_run *run = &im->t->run;
    size_t done = 0;
    struct base_status status = ch_quota_write(0, im->count > 0);
    if (!base_failed(status))
        status = qry_mutate(&im->t->request, im->mutations, im->count, &done);
    if (base_failed(status))
        return base_status_wrap(status, "%s, bytes %llu to %llu", file->file.path,
                                (unsigned long long)im->begun_at,
                                (unsigned long long)file->log.offset);
    run->done += im->count;
    run->bytes = (im->bytes_done + file->log.offset);
    im->begun_at = file->log.offset;
    im->count = 0;
    base_arena_reset(&im->t->page);
    return qry_run_check(&im->t->run);
}

static struct base_status add(struct importing *im, qry_entity *entity)
{
    if (!entity->key || entity->key->n_path == 0 || qry_key_is_incomplete(entity->key))
        return BAD("an entity has no complete key");
    if (!qry_filter_has(im->t->metadata->entity_filter, entity->key) ||
        qry_is_statistic(entity->key))
        return BASE_STATUS_OK;
    qry_entity_move(entity, &im->t->request.scope);
    qry_entity_unproject(entity);
    /* Before it is copied: a file can nest deeper than a message. */
    BASE_TRY(qry_check_entity(&im->t->request.scope, entity, &im->t->page));
    qry_mutation *mutation = im->mutations[im->count++] = DS_NEW(&im->t->page, Mutation, mutation);
    mutation->operation_case = MUTATION(UPSERT);
    mutation->upsert = entity;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status import_file(struct importing *im, const char *path)
{
    struct qry_import file = { { im->t->volume, path } };
    qry_entity *entity = NULL;
    struct base_status status;
    im->begun_at = 0;
    do {
        status = qry_import_next(&file, &im->t->page, &entity);
        if (!base_failed(status) && entity)
            status = base_status_wrap(add(im, entity), "%s, before byte %llu", path,
                                      (unsigned long long)file.log.offset);
        bool full = im->count == BATCH || file.log.offset - im->begun_at >= BATCH_BYTES;
        if (!base_failed(status) && (!entity || full))
            status = store(im, &file);
        ch_yield_if_long();
    } while (!base_failed(status) && entity);
    im->bytes_done += file.log.offset;
    qry_import_close(&file);
    return status;
}

static CH_WAITS struct base_status run(struct qry_transfer *t)
{
    struct importing im = { .t = t };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < t->file_count && !base_failed(status); i++)
        status = import_file(&im, t->files[i]);
    return status;
}

struct base_status qry_import_begin(struct qry_request *request, struct qry_transfer *t,
                                    struct base_bytes url, qry_operation **operation)
{
    const char *path;
    uint64_t bytes = 0;
    t->work = run;
    t->metadata->output_url_prefix = ch_data_of(base_bytes_dup(&t->arena, url)); /* input_url */
    struct base_status status = qry_location_of(t->buckets, url, &t->arena, &path);
    if (!base_failed(status))
        status = qry_import_find(t->volume, path, &t->arena, &t->files, &t->file_count, &bytes);
    t->run.total_bytes = bytes;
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
    BASE_TRY(qry_transfer_new(request, true, in->entity_filter, in->n_labels, &t));
    for (size_t i = 0; i < in->n_labels; i++)
        qry_transfer_label(t, in->labels[i]->key, in->labels[i]->value);
    return qry_import_begin(request, t, ch_bytes_of(in->input_url), (qry_operation **)reply);
}
