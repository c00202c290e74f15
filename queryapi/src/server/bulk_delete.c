/* bulk_delete.c: BulkDeleteDocuments. It deletes the entities that were there when it began and
 * have not changed since. One that fails leaves the rest, and can be repeated. */
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "lifecycle.h"
#include "resume.h"
#include "settings.h"
#include "upkeep/bulk.h"
#include "worker.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type

void qry_bulk_delete_translate(struct base_arena *arena, const qry_transfer_metadata *in,
                               qry_operation *operation)
{
    static const ADMIN(BulkDeleteDocumentsResponse) response =
        GOOGLE__FIRESTORE__ADMIN__V1__BULK_DELETE_DOCUMENTS_RESPONSE__INIT;
    ADMIN(BulkDeleteDocumentsMetadata)
    out = GOOGLE__FIRESTORE__ADMIN__V1__BULK_DELETE_DOCUMENTS_METADATA__INIT;
    ADMIN(Progress) progress = GOOGLE__FIRESTORE__ADMIN__V1__PROGRESS__INIT;
    progress.completed_work = in->progress_entities->work_completed;
    out.start_time = out.snapshot_time = in->common->start_time;
    out.end_time = in->common->end_time;
    out.operation_state = (ADMIN(OperationState))in->common->state; /* numbered alike */
    out.progress_documents = &progress;
    out.collection_ids = in->entity_filter->kinds;
    out.n_collection_ids = in->entity_filter->n_kinds;
    out.namespace_ids = in->entity_filter->namespace_ids;
    out.n_namespace_ids = in->entity_filter->n_namespace_ids;
    operation->metadata = ch_any_of(arena, &out.base);
    if (operation->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE)
        operation->response = ch_any_of(arena, &response.base);
}

static CH_WAITS struct base_status run(struct qry_transfer *t)
{
    const qry_entity_filter *filter = t->metadata->entity_filter;
    struct qry_bulk bulk = { .request = &t->request,
                             .kinds = filter->kinds,
                             .kind_count = filter->n_kinds,
                             .name_spaces = filter->namespace_ids,
                             .name_space_count = filter->n_namespace_ids,
                             .written_until = t->checkpoint.read_at,
                             .run = &t->run };
    BASE_TRY(qry_transfer_fence(t));
    return qry_bulk_delete(&bulk);
}

const struct qry_transfer_kind qry_bulk_deletes = { QRY_BULK_DELETE, .work = run,
                                                    qry_transfer_unfence };

struct base_status qry_documents_delete(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(BulkDeleteDocumentsRequest) *in = message;
    qry_entity_filter filter = GOOGLE__DATASTORE__ADMIN__V1__ENTITY_FILTER__INIT;
    struct qry_transfer *t;
    uint64_t now;
    if (!base_bytes_eq_str(ch_bytes_of(in->name), qry_database_name(request)))
        return BAD("\"%.*s\" does not name a database: projects/P/databases/D",
                   BASE_FMT(ch_bytes_of(in->name)));
    if (in->n_collection_ids + in->n_namespace_ids == 0)
        return BAD("A bulk delete needs collection_ids or namespace_ids. To delete everything, "
                   "delete the database.");
    for (size_t i = 0; i < in->n_collection_ids; i++)
        if (in->collection_ids[i].len == 0 || in->collection_ids[i].len > QRY_NAME_MAX)
            return BAD("A kind has 1 to %d bytes.", QRY_NAME_MAX);
    for (size_t i = 0; i < in->n_namespace_ids; i++)
        if (in->namespace_ids[i].len > QRY_NAME_MAX)
            return BAD("A namespace is longer than %d bytes.", QRY_NAME_MAX);
    filter.kinds = in->collection_ids;
    filter.n_kinds = in->n_collection_ids;
    filter.namespace_ids = in->namespace_ids;
    filter.n_namespace_ids = in->n_namespace_ids;
    BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline, &now));
    BASE_TRY(qry_transfer_new(request, &qry_bulk_deletes, &filter, 0, &t));
    t->checkpoint.read_at = now;
    struct base_status status = qry_resumable_begin(t);
    if (!base_failed(status))
        status = qry_transfer_begin(request, t, (qry_operation **)reply);
    if (!base_failed(status))
        return qry_transfer_translate(request, *reply);
    qry_transfer_free(t);
    return status;
}
