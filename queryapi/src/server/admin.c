/* admin.c: google.datastore.admin.v1: composite indexes. Requests name no database: they are about
 * the default one.
 *
 * No operation on an index is stored. Its name has the index's id ("create-index-5"), and how it
 * stands follows from the state of that index. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "build/build.h"
#include "google/datastore/admin/v1/datastore_admin.strata.h"
#include "operations.h"
#include "request/server.h"

#define ADMIN(Type) Google__Datastore__Admin__V1__##Type
#define STATE(name) GOOGLE__DATASTORE__ADMIN__V1__INDEX__STATE__##name
#define DIRECTION(name) GOOGLE__DATASTORE__ADMIN__V1__INDEX__DIRECTION__##name
#define PROGRESS(name) GOOGLE__DATASTORE__ADMIN__V1__COMMON_METADATA__STATE__##name
#define RESULT(name) GOOGLE__LONGRUNNING__OPERATION__RESULT_##name

typedef ADMIN(Index) admin_index;
typedef ADMIN(Index__IndexedProperty) admin_property;

/* ---- indexes as messages ---- */

static admin_index *index_message(struct qry_request *request, const struct qry_index *index)
{
    static const int states[] = { [QRY_INDEX_BUILDING] = STATE(CREATING),
                                  [QRY_INDEX_READY] = STATE(READY),
                                  [QRY_INDEX_FAILED] = STATE(ERROR),
                                  [QRY_INDEX_DELETING] = STATE(DELETING),
                                  [QRY_INDEX_GONE] = STATE(DELETING) };
    struct base_arena *arena = request->arena;
    const qry_index_proto *plain = qry_index_to_proto(index, arena);
    admin_index *out = CH_MESSAGE(arena, admin_index, google__datastore__admin__v1__index);
    out->project_id = ch_data_of(request->scope.project);
    out->index_id = ch_data_str(base_arena_printf(arena, "%" PRIu64, index->id));
    out->kind = ch_data_of(base_bytes_dup(arena, index->kind));
    out->ancestor = index->ancestor
                        ? GOOGLE__DATASTORE__ADMIN__V1__INDEX__ANCESTOR_MODE__ALL_ANCESTORS
                        : GOOGLE__DATASTORE__ADMIN__V1__INDEX__ANCESTOR_MODE__NONE;
    out->state = (ADMIN(Index__State))states[index->state];
    out->properties = BASE_NEW_ARRAY(arena, admin_property *, plain->n_properties + 1);
    for (size_t i = 0; i < plain->n_properties; i++) {
        admin_property *property = out->properties[out->n_properties++] = CH_MESSAGE(
            arena, admin_property, google__datastore__admin__v1__index__indexed_property);
        property->name = ch_data_of(base_bytes_dup(arena, ch_bytes_of(plain->properties[i]->name)));
        property->direction =
            plain->properties[i]->descending ? DIRECTION(DESCENDING) : DIRECTION(ASCENDING);
    }
    return out;
}

static struct base_status check_modes(const admin_index *in)
{
    if (in->ancestor != GOOGLE__DATASTORE__ADMIN__V1__INDEX__ANCESTOR_MODE__NONE &&
        in->ancestor != GOOGLE__DATASTORE__ADMIN__V1__INDEX__ANCESTOR_MODE__ALL_ANCESTORS)
        return BAD("An index needs an ancestor mode: NONE or ALL_ANCESTORS.");
    for (size_t i = 0; i < in->n_properties; i++)
        if (in->properties[i]->direction != DIRECTION(ASCENDING) &&
            in->properties[i]->direction != DIRECTION(DESCENDING))
            return BAD("The index's property %.*s needs a direction: ASCENDING or "
                       "DESCENDING.",
                       BASE_FMT(ch_bytes_of(in->properties[i]->name)));
    return BASE_STATUS_OK;
}

static struct base_status index_of(struct qry_request *request, const admin_index *in,
                                   struct qry_index *index)
{
    struct base_arena *arena = request->arena;
    qry_index_proto *plain = CH_MESSAGE(arena, qry_index_proto, strata__queryapi__v1__index);
    if (!in)
        return BAD("An index is required.");
    BASE_TRY(check_modes(in));
    plain->kind = in->kind;
    plain->ancestor =
        in->ancestor == GOOGLE__DATASTORE__ADMIN__V1__INDEX__ANCESTOR_MODE__ALL_ANCESTORS;
    plain->properties =
        BASE_NEW_ARRAY(arena, Strata__Queryapi__V1__Index__Property *, in->n_properties + 1);
    for (size_t i = 0; i < in->n_properties; i++) {
        plain->properties[plain->n_properties] = CH_MESSAGE(
            arena, Strata__Queryapi__V1__Index__Property, strata__queryapi__v1__index__property);
        plain->properties[plain->n_properties]->name = in->properties[i]->name;
        plain->properties[plain->n_properties++]->descending =
            in->properties[i]->direction == DIRECTION(DESCENDING);
    }
    if (in->n_properties == 1 && !plain->ancestor)
        return BAD("An index of one property needs no creating: every indexed "
                   "property has one.");
    return qry_index_of_proto(plain, arena, index);
}

/* ---- operations ---- */

/* How the making or removing of an index stands. `index` is NULL when it is gone or was never
 * there. The id of one that is gone may have been given to a new one. */
static qry_operation *operation_of(struct qry_request *request, bool creates, uint64_t id,
                                   const struct qry_index *index)
{
    struct base_arena *arena = request->arena;
    ADMIN(IndexOperationMetadata) *metadata =
        CH_MESSAGE(arena, ADMIN(IndexOperationMetadata),
                   google__datastore__admin__v1__index_operation_metadata);
    qry_operation *out = CH_MESSAGE(arena, qry_operation, google__longrunning__operation);
    bool failed = creates && (!index || index->state == QRY_INDEX_FAILED ||
                              index->state == QRY_INDEX_DELETING);
    out->done = failed || (creates ? index->state == QRY_INDEX_READY
                                   : !index || index->state != QRY_INDEX_DELETING);
    out->name = ch_data_str(base_arena_printf(arena, "projects/%.*s/operations/%s-index-%" PRIu64,
                                              BASE_FMT(request->scope.project),
                                              creates ? "create" : "delete", id));
    metadata->index_id = ch_data_str(base_arena_printf(arena, "%" PRIu64, id));
    metadata->common =
        CH_MESSAGE(arena, ADMIN(CommonMetadata), google__datastore__admin__v1__common_metadata);
    metadata->common->operation_type =
        creates ? GOOGLE__DATASTORE__ADMIN__V1__OPERATION_TYPE__CREATE_INDEX
                : GOOGLE__DATASTORE__ADMIN__V1__OPERATION_TYPE__DELETE_INDEX;
    metadata->common->state = failed      ? PROGRESS(FAILED)
                              : out->done ? PROGRESS(SUCCESSFUL)
                                          : PROGRESS(PROCESSING);
    out->metadata = ch_any_of(arena, &metadata->base);
    if (failed) {
        out->result_case = RESULT(ERROR);
        out->error = CH_MESSAGE(arena, Google__Rpc__Status, google__rpc__status);
        out->error->code = BASE_FAILED_PRECONDITION;
        out->error->message = index && index->failure.len
                                  ? ch_data_of(base_bytes_dup(arena, index->failure))
                                  : ch_data_str("The index was deleted.");
    } else if (out->done) {
        struct qry_index gone = { .id = id, .state = QRY_INDEX_GONE };
        out->result_case = RESULT(RESPONSE);
        out->response = ch_any_of(arena, &index_message(request, creates ? index : &gone)->base);
    }
    return out;
}

/* This API cannot express a vector index, and gcloud would delete what it does not know. */
static bool is_shown(const struct qry_index *index)
{
    return index->vector.dimension == 0;
}

/* *index: the one with this id, or NULL. It is part of *definitions, which the caller drops. */
static CH_WAITS struct base_status find_index(struct qry_request *request, uint64_t id,
                                              struct qry_definitions **definitions,
                                              const struct qry_index **index)
{
    *index = NULL;
    BASE_TRY(qry_catalog_reload(request, definitions));
    for (size_t i = 0; i < (*definitions)->count; i++)
        if ((*definitions)->indexes[i].id == id && is_shown(&(*definitions)->indexes[i]))
            *index = &(*definitions)->indexes[i];
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status look(struct qry_request *request, bool creates, uint64_t id,
                                        qry_operation **out)
{
    struct qry_definitions *definitions;
    const struct qry_index *index;
    BASE_TRY(find_index(request, id, &definitions, &index));
    *out = operation_of(request, creates, id, index);
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

/* ---- google.datastore.admin.v1.DatastoreAdmin ---- */

static struct base_status parse_id(ProtobufCBinaryData text, const char *what,
                                   struct base_arena *arena, uint64_t *id)
{
    const char *digits = base_bytes_cstr(arena, ch_bytes_of(text));
    *id = strtoull(digits, NULL, 10);
    return *id && strspn(digits, "0123456789") == text.len ? BASE_STATUS_OK
                                                           : BAD("\"%s\" is not %s.", digits, what);
}

struct base_status qry_admin_create_index(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(CreateIndexRequest) *in = message;
    struct qry_index index;
    bool was_there;
    uint64_t id;
    BASE_TRY(index_of(request, in->index, &index));
    BASE_TRY(qry_index_add(request, &index, &was_there, &id));
    if (was_there)
        return base_status_make(BASE_ALREADY_EXISTS, "index already exists: %" PRIu64, id);
    return look(request, true, id, (qry_operation **)reply);
}

struct base_status qry_admin_delete_index(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(DeleteIndexRequest) *in = message;
    uint64_t id;
    BASE_TRY(parse_id(in->index_id, "an index id", request->arena, &id));
    BASE_TRY(qry_index_remove(request, id));
    return look(request, false, id, (qry_operation **)reply);
}

struct base_status qry_admin_get_index(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(GetIndexRequest) *in = message;
    struct qry_definitions *definitions;
    const struct qry_index *index;
    uint64_t id;
    BASE_TRY(parse_id(in->index_id, "an index id", request->arena, &id));
    BASE_TRY(find_index(request, id, &definitions, &index));
    if (index)
        *reply = index_message(request, index);
    qry_definitions_drop(definitions);
    return index ? BASE_STATUS_OK
                 : base_status_make(BASE_NOT_FOUND, "There is no index %" PRIu64 ".", id);
}

/* A page token is the id of the last index before the page. */
struct base_status qry_admin_list_indexes(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(ListIndexesRequest) *in = message;
    ADMIN(ListIndexesResponse) *out =
        CH_MESSAGE(request->arena, ADMIN(ListIndexesResponse),
                   google__datastore__admin__v1__list_indexes_response);
    struct qry_definitions *definitions;
    uint64_t after = 0;
    if (in->page_size < 0)
        return BAD("The page size must be non-negative.");
    const struct ch_list_filter filter = { .text = ch_bytes_of(in->filter),
                                           .type =
                                               &google__datastore__admin__v1__index__descriptor };
    BASE_TRY(ch_list_filter_check(&filter));
    if (in->page_token.len > 0)
        BASE_TRY(parse_id(in->page_token, "a page token", request->arena, &after));
    BASE_TRY(qry_catalog_reload(request, &definitions));
    size_t most = in->page_size > 0 ? (size_t)in->page_size : SIZE_MAX;
    out->indexes = BASE_NEW_ARRAY(request->arena, admin_index *, definitions->count + 1);
    for (size_t i = 0; i < definitions->count; i++) { /* they are sorted by id */
        if (definitions->indexes[i].id <= after || !is_shown(&definitions->indexes[i]))
            continue;
        admin_index *index = index_message(request, &definitions->indexes[i]);
        if (!ch_list_filter_matches(&filter, &index->base))
            continue;
        if (out->n_indexes == most) {
            out->next_page_token = out->indexes[most - 1]->index_id;
            break;
        }
        out->indexes[out->n_indexes++] = index;
    }
    qry_definitions_drop(definitions);
    *reply = out;
    return BASE_STATUS_OK;
}

/* ---- operations on indexes, for operations.c ---- */

struct base_status qry_index_operation(struct qry_request *request, const char *id,
                                       qry_operation **out)
{
    char verb[8];
    uint64_t index;
    int end = 0;
    *out = NULL;
    if (sscanf(id, "%6[a-z]-index-%" SCNu64 "%n", verb, &index, &end) != 2 || id[end] ||
        (strcmp(verb, "create") != 0 && strcmp(verb, "delete") != 0))
        return BASE_STATUS_OK;
    return look(request, strcmp(verb, "create") == 0, index, out);
}

struct base_status qry_index_operations(struct qry_request *request,
                                        struct qry_operation_list *list)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    for (size_t i = 0; i < definitions->count; i++) {
        const struct qry_index *index = &definitions->indexes[i];
        if (is_shown(index) &&
            (index->state == QRY_INDEX_BUILDING || index->state == QRY_INDEX_DELETING))
            qry_operation_add(
                request->arena, list,
                operation_of(request, index->state == QRY_INDEX_BUILDING, index->id, index));
    }
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}
