/* firestore_transfers.c: ExportDocuments and ImportDocuments. They are DatastoreAdmin's export and
 * import, of any database. Their operations are stored in that service's form too (transfers.h),
 * and are translated when they are read. */
#include <inttypes.h>
#include <stdlib.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "lifecycle.h"
#include "settings.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define DATASTORE(Type) Google__Datastore__Admin__V1__##Type

/* ---- operations ---- */

static ADMIN(Progress) * progress_of(struct base_arena *arena, const DATASTORE(Progress) * in)
{
    ADMIN(Progress) *out =
        CH_MESSAGE(arena, ADMIN(Progress), google__firestore__admin__v1__progress);
    out->completed_work = in->work_completed;
    out->estimated_work = in->work_estimated;
    return out;
}

/* The metadata of an import have the same fields, but for the snapshot's time. */
static Google__Protobuf__Any *metadata_of(struct base_arena *arena, const qry_transfer_metadata *in,
                                          bool is_export)
{
    ADMIN(ExportDocumentsMetadata) *out =
        CH_MESSAGE(arena, ADMIN(ExportDocumentsMetadata),
                   google__firestore__admin__v1__export_documents_metadata);
    out->start_time = in->common->start_time;
    out->end_time = in->common->end_time;
    out->operation_state = (ADMIN(OperationState))in->common->state; /* numbered alike */
    out->progress_documents = progress_of(arena, in->progress_entities);
    out->progress_bytes = progress_of(arena, in->progress_bytes);
    out->output_uri_prefix = in->output_url_prefix;
    out->collection_ids = in->entity_filter->kinds;
    out->n_collection_ids = in->entity_filter->n_kinds;
    out->namespace_ids = in->entity_filter->namespace_ids;
    out->n_namespace_ids = in->entity_filter->n_namespace_ids;
    if (in->common->n_labels > 0)
        out->snapshot_time = qry_time_of(
            arena,
            strtoull(base_bytes_cstr(arena, ch_bytes_of(in->common->labels[0]->value)), NULL, 10));
    Google__Protobuf__Any *any = ch_any_of(arena, &out->base);
    if (!is_export)
        any->type_url =
            ch_data_str("type.googleapis.com/google.firestore.admin.v1.ImportDocumentsMetadata");
    return any;
}

struct base_status qry_transfer_translate(struct qry_request *request, qry_operation *operation)
{
    struct base_arena *arena = request->arena;
    ProtobufCMessage *message;
    if (!qry_names_database(operation->name))
        return BASE_STATUS_OK;
    BASE_TRY(ch_proto_decode(&google__datastore__admin__v1__export_entities_metadata__descriptor,
                             ch_bytes_of(operation->metadata->value), arena, &message));
    const qry_transfer_metadata *metadata = (qry_transfer_metadata *)message;
    const char *id = strrchr(base_bytes_cstr(arena, ch_bytes_of(operation->name)), '/') + 1;
    if (base_bytes_starts_with(base_bytes_str(id), BASE_BYTES_LIT(QRY_CLONE)))
        return qry_clone_translate(request, metadata, operation);
    if (base_bytes_starts_with(base_bytes_str(id), BASE_BYTES_LIT(QRY_BULK_DELETE))) {
        qry_bulk_delete_translate(arena, metadata, operation);
        return BASE_STATUS_OK;
    }
    bool is_export = metadata->common->operation_type ==
                     GOOGLE__DATASTORE__ADMIN__V1__OPERATION_TYPE__EXPORT_ENTITIES;
    operation->metadata = metadata_of(arena, metadata, is_export);
    if (!is_export || operation->result_case != GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE)
        return BASE_STATUS_OK;
    ADMIN(ExportDocumentsResponse)
    response = GOOGLE__FIRESTORE__ADMIN__V1__EXPORT_DOCUMENTS_RESPONSE__INIT;
    struct base_bytes directory = BASE_BYTES_EMPTY, file;
    BASE_TRY(ch_proto_decode(&google__datastore__admin__v1__export_entities_response__descriptor,
                             ch_bytes_of(operation->response->value), arena, &message));
    qry_cut(ch_bytes_of(((DATASTORE(ExportEntitiesResponse) *)message)->output_url),
            BASE_BYTES_LIT("/"), true, &directory, &file);
    response.output_uri_prefix = ch_data_of(directory);
    operation->response = ch_any_of(arena, &response.base);
    return BASE_STATUS_OK;
}

/* ---- the methods ---- */

/* For either request. */
#define FILTER_OF(in)                                                                      \
    {                                                                                      \
        PROTOBUF_C_MESSAGE_INIT(&google__datastore__admin__v1__entity_filter__descriptor), \
            .n_kinds = (in)->n_collection_ids, .kinds = (in)->collection_ids,              \
            .n_namespace_ids = (in)->n_namespace_ids, .namespace_ids = (in)->namespace_ids \
    }

struct base_status qry_snapshot_check(struct qry_request *request, const qry_time *time,
                                      uint64_t *read_at)
{
    struct txn_history history;
    uint64_t now;
    int64_t at = qry_time_us(time);
    BASE_TRY(txn_history(request->server->txn, request->database, request->deadline, &history));
    BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline, &now));
    if (at <= 0 || (uint64_t)at < history.earliest || (uint64_t)at > now)
        return BAD(
            "The snapshot_time must lie between the database's earliest_version_time and now.");
    *read_at = (uint64_t)at;
    return BASE_STATUS_OK;
}

struct base_status qry_firestore_export(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(ExportDocumentsRequest) *in = message;
    qry_entity_filter filter = FILTER_OF(in);
    struct qry_transfer *t;
    uint64_t read_at = 0;
    if (in->snapshot_time) {
        BASE_TRY(qry_snapshot_check(request, in->snapshot_time, &read_at));
        BASE_TRY(qry_state_check_past(qry_database_of(request), read_at));
    }
    BASE_TRY(qry_transfer_new(request, &qry_exports, &filter, 0, &t));
    t->parent = qry_database_name(&t->request);
    t->checkpoint.read_at = read_at;
    if (read_at) /* the only label, since clients can set none */
        qry_transfer_label(t, ch_data_str("snapshot_us"),
                           ch_data_str(base_arena_printf(request->arena, "%" PRIu64, read_at)));
    BASE_TRY(
        qry_export_begin(request, t, ch_bytes_of(in->output_uri_prefix), (qry_operation **)reply));
    return qry_transfer_translate(request, *reply);
}

struct base_status qry_firestore_import(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(ImportDocumentsRequest) *in = message;
    qry_entity_filter filter = FILTER_OF(in);
    struct qry_transfer *t;
    BASE_TRY(qry_transfer_new(request, &qry_imports, &filter, 0, &t));
    t->parent = qry_database_name(&t->request);
    BASE_TRY(
        qry_import_begin(request, t, ch_bytes_of(in->input_uri_prefix), (qry_operation **)reply));
    return qry_transfer_translate(request, *reply);
}
