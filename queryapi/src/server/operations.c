/* operations.c: google.longrunning.Operations. See operations.h. */
#include "operations.h"

#include "google/datastore/admin/v1/datastore_admin.pb-c.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "lifecycle.h"
#include "settings.h"

enum { WAIT_MS = 100 /* between two looks */, PAGE_MAX = 1000 };

void qry_operation_add(struct base_arena *arena, struct qry_operation_list *list,
                       qry_operation *operation)
{
    BASE_GROW(arena, list->all, list->count);
    list->all[list->count++] = operation;
}

static const char *id_of(struct qry_request *request, ProtobufCBinaryData name)
{
    const char *text = base_bytes_cstr(request->arena, ch_bytes_of(name)),
               *slash = strrchr(text, '/');
    return slash ? slash + 1 : text;
}

static CH_WAITS struct base_status look(struct qry_request *request, ProtobufCBinaryData name,
                                        qry_operation **out)
{
    const char *id = id_of(request, name);
    if (qry_is_settings_operation(name))
        return qry_settings_operation(request, name, (void **)out);
    struct base_status status = qry_names_database(name)
                                    ? qry_firestore_index_operation(request, id, out)
                                    : qry_index_operation(request, id, out);
    if (!base_failed(status) && !*out && qry_names_database(name))
        status = qry_lifecycle_operation(request, id, out);
    if (!base_failed(status) && !*out)
        status = qry_transfer_operation(request, id, out);
    if (!base_failed(status) && !*out)
        return base_status_make(BASE_NOT_FOUND, "There is no operation %s.",
                                base_bytes_show(request->arena, ch_bytes_of(name), 200));
    return status;
}

struct base_status qry_operation_get(struct qry_request *request, void *message, void **reply)
{
    const Google__Longrunning__GetOperationRequest *in = message;
    return look(request, in->name, (qry_operation **)reply);
}

/* How long a client wants to wait: at most QRY_DEADLINE_S, since every look takes memory. */
static int64_t wait_ns(const Google__Protobuf__Duration *timeout)
{
    if (!timeout || timeout->seconds >= QRY_DEADLINE_S)
        return QRY_DEADLINE_S * CH_S;
    return timeout->seconds < 0 ? 0 : timeout->seconds * CH_S + timeout->nanos;
}

struct base_status qry_operation_wait(struct qry_request *request, void *message, void **reply)
{
    const Google__Longrunning__WaitOperationRequest *in = message;
    struct ch_env *env = request->server->env;
    ch_time until = ch_in(env, wait_ns(in->timeout));
    for (;;) {
        qry_operation *now;
        BASE_TRY(look(request, in->name, &now));
        *reply = now;
        if (now->done || ch_now(env) >= until || ch_now(env) + CH_S >= request->deadline)
            return BASE_STATUS_OK;
        if (ch_sleep_until(env, ch_in(env, WAIT_MS * CH_MS)) == CH_CANCELLED)
            return ch_outcome_status(CH_CANCELLED, "wait for the operation");
    }
}

/* The metadata and the responses of the operations that are listed. */
static const ProtobufCMessageDescriptor *const listed_types[] = {
    &google__datastore__admin__v1__export_entities_metadata__descriptor,
    &google__datastore__admin__v1__export_entities_response__descriptor,
    &google__datastore__admin__v1__import_entities_metadata__descriptor,
    &google__datastore__admin__v1__index_operation_metadata__descriptor,
    &google__firestore__admin__v1__bulk_delete_documents_metadata__descriptor,
    &google__firestore__admin__v1__clone_database_metadata__descriptor,
    &google__firestore__admin__v1__database__descriptor,
    &google__firestore__admin__v1__export_documents_metadata__descriptor,
    &google__firestore__admin__v1__export_documents_response__descriptor,
    &google__firestore__admin__v1__import_documents_metadata__descriptor,
    &google__firestore__admin__v1__index_operation_metadata__descriptor,
    NULL
};

/* The first page also has the work on indexes. */
struct base_status qry_operation_list(struct qry_request *request, void *message, void **reply)
{
    const Google__Longrunning__ListOperationsRequest *in = message;
    Google__Longrunning__ListOperationsResponse *out =
        CH_MESSAGE(request->arena, Google__Longrunning__ListOperationsResponse,
                   google__longrunning__list_operations_response);
    struct qry_operation_list list = {
        .after = base_bytes_cstr(request->arena, ch_bytes_of(in->page_token)),
        .most = in->page_size > 0 && in->page_size < PAGE_MAX ? (size_t)in->page_size : PAGE_MAX,
        .filter = { .text = ch_bytes_of(in->filter),
                    .type = &google__longrunning__operation__descriptor,
                    .any_types = listed_types }
    };
    BASE_TRY(ch_list_filter_check(&list.filter));
    if (in->page_token.len == 0)
        BASE_TRY(qry_names_database(in->name) ? qry_firestore_index_operations(request, &list)
                                              : qry_index_operations(request, &list));
    size_t of_indexes = list.count;
    list.count = 0;
    for (size_t i = 0; i < of_indexes; i++)
        if (ch_list_filter_matches(&list.filter, &list.all[i]->base))
            list.all[list.count++] = list.all[i];
    BASE_TRY(qry_transfer_operations(request, &list));
    out->operations = list.all;
    out->n_operations = list.count;
    if (list.next)
        out->next_page_token = ch_data_str(list.next);
    *reply = out;
    return BASE_STATUS_OK;
}

struct base_status qry_operation_cancel(struct qry_request *request, void *message, void **reply)
{
    const Google__Longrunning__CancelOperationRequest *in = message;
    qry_operation *now;
    BASE_TRY(qry_index_operation(request, id_of(request, in->name), &now));
    if (now)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Only exports and imports can be cancelled. Delete the index.");
    BASE_TRY(look(request, in->name, &now));
    *reply = CH_MESSAGE(request->arena, Google__Protobuf__Empty, google__protobuf__empty);
    return now->done ? BASE_STATUS_OK : qry_transfer_cancel(request, now);
}

/* Of an index's operation there is nothing to forget: it is told from the index. */
struct base_status qry_operation_delete(struct qry_request *request, void *message, void **reply)
{
    const Google__Longrunning__DeleteOperationRequest *in = message;
    qry_operation *now;
    BASE_TRY(look(request, in->name, &now));
    *reply = CH_MESSAGE(request->arena, Google__Protobuf__Empty, google__protobuf__empty);
    if (!now->done)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "The operation is under way; cancel it first.");
    return qry_transfer_forget(request, id_of(request, in->name));
}
