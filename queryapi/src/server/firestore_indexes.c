/* firestore_indexes.c: FirestoreAdmin's view of the composite indexes of any database. They are the
 * indexes of admin.c, with the same ids.
 *
 * gcloud and Terraform compare what they read with what they sent, and delete what differs. So an
 * index that would read differently is also kept in the database's settings, as it was stated. One
 * that no query needs is only there.
 *
 * So is a vector index that was stated below the feature level of such indexes. It is built when it
 * is created again, and keeps its id. The statement of any other vector index has the state READY,
 * and is shown only while that index exists. */
#include <inttypes.h>
#include <stdlib.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "base/codec.h"
#include "build/build.h"
#include "chassis/version.h"
#include "operations.h"
#include "settings.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define INDEX(name) GOOGLE__FIRESTORE__ADMIN__V1__INDEX__##name
#define ORDER(name) INDEX(INDEX_FIELD__ORDER__##name)
#define VALUE_MODE(name) INDEX(INDEX_FIELD__VALUE_MODE_##name)
#define PROGRESS(name) GOOGLE__FIRESTORE__ADMIN__V1__OPERATION_STATE__##name
#define LIT(text) BASE_BYTES_LIT(text)

typedef ADMIN(Index) admin_index;
typedef ADMIN(Index__IndexField) admin_field;

/* An index as a client stated it. The message's name is only the kind, so that a clone of the
 * database can have it too. */
struct stated {
    admin_index *message;
    struct base_bytes bytes; /* the message, encoded */
    bool needed;
    struct qry_index index; /* if needed */
};

/* An index as clients see it. */
struct entry {
    struct stated stated;
    const char *id; /* a number; of a statement that stands alone, "u" and a hash */
    ProtobufCBinaryData failure;
    ADMIN(Index__State) state;
};
struct listing {
    struct entry *entries;
    size_t count;
};

/* ---- what a client states ---- */

struct base_status qry_index_options_check(const admin_index *index)
{
    if (index->unique)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Unique indexes are not served. Make the value the name of a key.");
    if (index->density && index->density != INDEX(DENSITY__SPARSE_ALL))
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Only the density SPARSE_ALL is served. For an entity to be in an "
                                "index, give it every property, if need be as null.");
    return BASE_STATUS_OK;
}

static struct base_status index_check(const admin_index *in)
{
    if (in->api_scope != INDEX(API_SCOPE__DATASTORE_MODE_API))
        return BAD("An index needs the api_scope DATASTORE_MODE_API: no other API is served.");
    if (in->query_scope != INDEX(QUERY_SCOPE__COLLECTION_GROUP) &&
        in->query_scope != INDEX(QUERY_SCOPE__COLLECTION_RECURSIVE))
        return BAD("An index needs the query_scope COLLECTION_GROUP, or COLLECTION_RECURSIVE for "
                   "ancestor queries.");
    BASE_TRY(qry_index_options_check(in));
    if (in->n_fields == 0 || in->n_fields > QRY_INDEX_PROPERTIES_MAX)
        return BAD("An index needs 1 to %d fields.", QRY_INDEX_PROPERTIES_MAX);
    for (size_t i = 0; i < in->n_fields; i++) {
        const admin_field *field = in->fields[i];
        bool ordered = field->value_mode_case == VALUE_MODE(ORDER) &&
                       (field->order == ORDER(ASCENDING) || field->order == ORDER(DESCENDING));
        if (field->field_path.len == 0 ||
            !(ordered || field->value_mode_case == VALUE_MODE(VECTOR_CONFIG)))
            return BAD("Field %zu of the index needs a field_path, and an order or a "
                       "vector_config.",
                       i + 1);
    }
    return BASE_STATUS_OK;
}

/* Turns a field path into the path of a find_nearest, which escapes a dot by a backslash. */
static struct base_bytes vector_path_of(struct base_bytes field_path, struct base_arena *arena)
{
    struct base_buf path = { 0 };
    bool quoted = false;
    for (size_t i = 0; i < field_path.len; i++) {
        uint8_t c = field_path.data[i];
        bool escapes = c == '\\' && i + 1 < field_path.len;
        quoted ^= c == '`';
        if (escapes || (quoted && c == '.'))
            base_buf_put_u8(&path, '\\');
        if (c != '`')
            base_buf_put_u8(&path, escapes ? field_path.data[++i] : c);
    }
    return base_buf_keep(arena, &path);
}

static struct base_status stated_of(admin_index *in, struct base_arena *arena, struct stated *out)
{
    typedef Strata__Queryapi__V1__Index__Property property;
    qry_index_proto *plain = CH_MESSAGE(arena, qry_index_proto, strata__queryapi__v1__index);
    size_t keys = 0;
    *out = (struct stated){ .message = in, .bytes = ch_proto_bytes(arena, &in->base) };
    plain->kind = in->name;
    plain->ancestor = in->query_scope == INDEX(QUERY_SCOPE__COLLECTION_RECURSIVE);
    plain->properties = BASE_NEW_ARRAY(arena, property *, in->n_fields);
    for (size_t i = 0; i < in->n_fields; i++) {
        if (in->fields[i]->value_mode_case != VALUE_MODE(VECTOR_CONFIG))
            continue;
        if (plain->vector)
            return BAD("An index can have only one field with a vector_config.");
        plain->vector = CH_MESSAGE(arena, Strata__Queryapi__V1__Index__Vector,
                                   strata__queryapi__v1__index__vector);
        plain->vector->name =
            ch_data_of(vector_path_of(ch_bytes_of(in->fields[i]->field_path), arena));
        plain->vector->dimension = (uint32_t)in->fields[i]->vector_config->dimension;
    }
    for (size_t i = 0; i < in->n_fields; i++) {
        struct base_bytes name = qry_unquoted(ch_bytes_of(in->fields[i]->field_path), arena);
        bool is_key = base_bytes_eq_str(name, "__name__") || base_bytes_eq_str(name, "__key__");
        if (in->fields[i]->value_mode_case != VALUE_MODE(ORDER) || (is_key && plain->vector))
            continue;
        property *added = plain->properties[plain->n_properties++] =
            CH_MESSAGE(arena, property, strata__queryapi__v1__index__property);
        added->name = ch_data_of(is_key ? LIT("__key__") : name);
        added->descending = in->fields[i]->order == ORDER(DESCENDING);
        keys += is_key;
    }
    if (keys == in->n_fields)
        return BASE_STATUS_OK;
    BASE_TRY(qry_index_of_proto(plain, arena, &out->index));
    out->needed = plain->vector || out->index.ancestor || out->index.property_count > 1 ||
                  out->index.key_descending != out->index.properties[0].descending;
    return BASE_STATUS_OK;
}

static struct base_status stated_decode(ProtobufCBinaryData bytes, struct base_arena *arena,
                                        struct stated *out)
{
    ProtobufCMessage *message;
    BASE_TRY(ch_proto_decode(&google__firestore__admin__v1__index__descriptor, ch_bytes_of(bytes),
                             arena, &message));
    /* 1.5.0 has stored any vector_config, and such a statement needs no index. */
    return base_status_unless(stated_of((admin_index *)message, arena, out), BASE_INVALID_ARGUMENT);
}

/* Whether the statement is shown also without an index. */
static bool stands_alone(const struct stated *stated)
{
    return !stated->needed ||
           (stated->index.vector.dimension > 0 && stated->message->state != INDEX(STATE__READY));
}

static bool stated_same(const struct stated *a, const struct stated *b)
{
    return a->needed && b->needed ? qry_index_same(&a->index, &b->index)
                                  : base_bytes_eq(a->bytes, b->bytes);
}

static admin_field *vector_field(const Strata__Queryapi__V1__Index__Vector *vector,
                                 struct base_arena *arena)
{
    admin_field *field =
        CH_MESSAGE(arena, admin_field, google__firestore__admin__v1__index__index_field);
    field->field_path = vector->name;
    field->value_mode_case = VALUE_MODE(VECTOR_CONFIG);
    field->vector_config =
        CH_MESSAGE(arena, ADMIN(Index__IndexField__VectorConfig),
                   google__firestore__admin__v1__index__index_field__vector_config);
    field->vector_config->dimension = (int32_t)vector->dimension;
    field->vector_config->type_case = INDEX(INDEX_FIELD__VECTOR_CONFIG__TYPE_FLAT);
    field->vector_config->flat =
        CH_MESSAGE(arena, ADMIN(Index__IndexField__VectorConfig__FlatIndex),
                   google__firestore__admin__v1__index__index_field__vector_config__flat_index);
    return field;
}

/* How an index reads that nobody has stated otherwise. It borrows nothing from `index`. */
static admin_index *plain_message(const struct qry_index *index, struct base_arena *arena)
{
    const qry_index_proto *plain =
        (qry_index_proto *)ch_proto_copy(&qry_index_to_proto(index, arena)->base, arena);
    admin_index *out = CH_MESSAGE(arena, admin_index, google__firestore__admin__v1__index);
    out->name = plain->kind;
    out->api_scope = INDEX(API_SCOPE__DATASTORE_MODE_API);
    out->query_scope = plain->ancestor ? INDEX(QUERY_SCOPE__COLLECTION_RECURSIVE)
                                       : INDEX(QUERY_SCOPE__COLLECTION_GROUP);
    out->density = INDEX(DENSITY__SPARSE_ALL);
    out->fields = BASE_NEW_ARRAY(arena, admin_field *, plain->n_properties + 1);
    for (size_t i = 0; i < plain->n_properties; i++) {
        ProtobufCBinaryData name = plain->properties[i]->name;
        admin_field *field = out->fields[out->n_fields++] =
            CH_MESSAGE(arena, admin_field, google__firestore__admin__v1__index__index_field);
        field->field_path =
            base_bytes_eq_str(ch_bytes_of(name), "__key__") ? ch_data_str("__name__") : name;
        field->value_mode_case = VALUE_MODE(ORDER);
        field->order = plain->properties[i]->descending ? ORDER(DESCENDING) : ORDER(ASCENDING);
    }
    if (plain->vector) {
        out->fields[out->n_fields++] = vector_field(plain->vector, arena);
        out->state = INDEX(STATE__READY);
    }
    return out;
}

struct restating {
    const struct stated *stated;
    bool keep; /* else the index is no longer stated */
};

static struct base_status restate(qry_settings *settings, const void *arg, struct base_arena *arena)
{
    const struct restating *wanted = arg;
    ProtobufCBinaryData *all =
        BASE_NEW_ARRAY(arena, ProtobufCBinaryData, settings->n_stated_indexes + 1);
    size_t count = 0;
    for (size_t i = 0; i < settings->n_stated_indexes; i++) {
        struct stated old;
        BASE_TRY(stated_decode(settings->stated_indexes[i], arena, &old));
        if (!stated_same(&old, wanted->stated))
            all[count++] = settings->stated_indexes[i];
    }
    if (wanted->keep)
        all[count++] = ch_data_of(wanted->stated->bytes);
    if (count > QRY_INDEXES_MAX)
        return BAD("A database cannot have more than %d indexes.", QRY_INDEXES_MAX);
    settings->stated_indexes = all;
    settings->n_stated_indexes = count;
    return BASE_STATUS_OK;
}

/* ---- all indexes of the database ---- */

static struct base_status listing_fill(const struct qry_definitions *definitions,
                                       struct base_arena *arena, struct listing *out)
{
    const qry_settings *settings = definitions->settings;
    *out = (struct listing){ BASE_NEW_ARRAY(arena, struct entry,
                                            definitions->count + settings->n_stated_indexes + 1) };
    for (size_t i = 0; i < definitions->count; i++) {
        const struct qry_index *index = &definitions->indexes[i];
        if (index->state == QRY_INDEX_DELETING)
            continue;
        struct entry *entry = &out->entries[out->count++];
        *entry = (struct entry){ .id = base_arena_printf(arena, "%" PRIu64, index->id),
                                 .failure = ch_data_of(base_bytes_dup(arena, index->failure)),
                                 .state = index->state == QRY_INDEX_READY ? INDEX(STATE__READY)
                                          : index->state == QRY_INDEX_BUILDING
                                              ? INDEX(STATE__CREATING)
                                              : INDEX(STATE__NEEDS_REPAIR) };
        if (index->vector.dimension > 0) /* Its name may not be one of a field. */
            entry->stated = (struct stated){ .message = plain_message(index, arena),
                                             .needed = true,
                                             .index = qry_index_copy(index, arena) };
        else
            BASE_TRY(stated_of(plain_message(index, arena), arena, &entry->stated));
        entry->stated.index.id = index->id;
    }
    size_t built = out->count;
    for (size_t i = 0; i < settings->n_stated_indexes; i++) {
        struct stated stated;
        BASE_TRY(stated_decode(settings->stated_indexes[i], arena, &stated));
        struct entry *entry = nullptr;
        for (size_t k = 0; k < built; k++)
            if (stated_same(&out->entries[k].stated, &stated))
                entry = &out->entries[k];
        if (!entry && stands_alone(&stated)) {
            entry = &out->entries[out->count++];
            *entry = (struct entry){ .stated = stated, .state = INDEX(STATE__READY) };
        }
        if (entry)
            entry->stated.message = stated.message;
        if (stands_alone(&stated))
            entry->id = base_arena_printf(arena, "u%016" PRIx64,
                                          base_hash(stated.bytes.data, stated.bytes.len, 0));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status listing_read(struct qry_request *request, struct listing *out)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    struct base_status status = listing_fill(definitions, request->arena, out);
    qry_definitions_drop(definitions);
    return status;
}

static const struct entry *entry_by_id(const struct listing *listing, struct base_bytes id)
{
    for (size_t i = 0; i < listing->count; i++)
        if (base_bytes_eq_str(id, listing->entries[i].id))
            return &listing->entries[i];
    return NULL;
}

static const struct entry *entry_like(const struct listing *listing, const struct stated *stated)
{
    for (size_t i = 0; i < listing->count; i++)
        if (stated_same(&listing->entries[i].stated, stated))
            return &listing->entries[i];
    return NULL;
}

static bool is_of_kind(const struct entry *entry, struct base_bytes kind)
{
    return base_bytes_eq_str(kind, "-") ||
           base_bytes_eq(kind, ch_bytes_of(entry->stated.message->name));
}

static admin_index *entry_message(struct qry_request *request, const struct entry *entry)
{
    admin_index *out = BASE_NEW(request->arena, admin_index);
    *out = *entry->stated.message;
    out->name = ch_data_str(base_arena_printf(request->arena, "%s/collectionGroups/%.*s/indexes/%s",
                                              qry_database_name(request),
                                              BASE_FMT(ch_bytes_of(out->name)), entry->id));
    out->state = entry->state;
    return out;
}

/* ---- operations ---- */

/* How the making of an index stands. `entry` is NULL when it is gone. */
static qry_operation *operation_of(struct qry_request *request, const char *id,
                                   const struct entry *entry)
{
    struct base_arena *arena = request->arena;
    qry_operation *out = CH_MESSAGE(arena, qry_operation, google__longrunning__operation);
    ADMIN(IndexOperationMetadata) *metadata =
        CH_MESSAGE(arena, ADMIN(IndexOperationMetadata),
                   google__firestore__admin__v1__index_operation_metadata);
    const admin_index *index = entry ? entry_message(request, entry) : NULL;
    out->name = ch_data_str(
        base_arena_printf(arena, "%s/operations/create-index-%s", qry_database_name(request), id));
    out->done = !entry || entry->state != INDEX(STATE__CREATING);
    metadata->state = PROGRESS(PROCESSING);
    if (entry && entry->state == INDEX(STATE__READY)) {
        metadata->state = PROGRESS(SUCCESSFUL);
        out->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE;
        out->response = ch_any_of(arena, &index->base);
    } else if (out->done) {
        metadata->state = PROGRESS(FAILED);
        out->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR;
        out->error = CH_MESSAGE(arena, Google__Rpc__Status, google__rpc__status);
        out->error->code = BASE_FAILED_PRECONDITION;
        out->error->message = entry ? entry->failure : ch_data_str("The index was deleted.");
    }
    if (index)
        metadata->index = index->name;
    out->metadata = ch_any_of(arena, &metadata->base);
    return out;
}

struct base_status qry_firestore_index_operation(struct qry_request *request, const char *id,
                                                 qry_operation **out)
{
    static const char prefix[] = "create-index-";
    struct listing listing;
    *out = NULL;
    if (strncmp(id, prefix, strlen(prefix)) != 0)
        return BASE_STATUS_OK;
    id += strlen(prefix);
    BASE_TRY(listing_read(request, &listing));
    *out = operation_of(request, id, entry_by_id(&listing, base_bytes_str(id)));
    return BASE_STATUS_OK;
}

struct base_status qry_firestore_index_operations(struct qry_request *request,
                                                  struct qry_operation_list *list)
{
    struct listing listing;
    BASE_TRY(listing_read(request, &listing));
    for (const struct entry *entry = listing.entries; entry < listing.entries + listing.count;
         entry++)
        if (entry->state == INDEX(STATE__CREATING))
            qry_operation_add(request->arena, list, operation_of(request, entry->id, entry));
    return BASE_STATUS_OK;
}

/* ---- the methods ---- */

struct base_status qry_firestore_index_create(struct qry_request *request, void *message,
                                              void **reply)
{
    const ADMIN(CreateIndexRequest) *in = message;
    struct base_bytes kind;
    struct stated stated;
    struct listing listing;
    BASE_TRY(qry_kind_of(in->parent, &kind));
    if (!in->index || base_bytes_eq_str(kind, "-") || kind.len == 0 || kind.len > QRY_NAME_MAX)
        return BAD("An index is required, and one kind as its collection group.");
    BASE_TRY(index_check(in->index));
    in->index->name = ch_data_of(kind);
    bool has_vector = false;
    bool vectors_wait = ch_cell_level(request->server->env) < QRY_VECTOR_INDEX_LEVEL;
    for (size_t i = 0; i < in->index->n_fields; i++)
        has_vector |= in->index->fields[i]->value_mode_case == VALUE_MODE(VECTOR_CONFIG);
    in->index->state =
        has_vector && !vectors_wait ? INDEX(STATE__READY) : INDEX(STATE__STATE_UNSPECIFIED);
    if (!in->index->density)
        in->index->density = INDEX(DENSITY__SPARSE_ALL);
    BASE_TRY(stated_of(in->index, request->arena, &stated));
    BASE_TRY(listing_read(request, &listing));
    const struct entry *entry = entry_like(&listing, &stated);
    if (entry && (stands_alone(&stated) || entry->stated.index.id != 0))
        return base_status_make(BASE_ALREADY_EXISTS, "index already exists: %s", entry->id);
    /* The settings come first: a statement without its index is never shown. */
    struct restating wanted = {
        &stated,
        stands_alone(&stated) ||
            !ch_proto_equal(&in->index->base, &plain_message(&stated.index, request->arena)->base)
    };
    if (!entry)
        BASE_TRY(qry_settings_change(request, restate, &wanted));
    if (!stands_alone(&stated)) {
        bool was_there;
        uint64_t id;
        BASE_TRY(qry_index_add(request, &stated.index, &was_there, &id));
    }
    BASE_TRY(listing_read(request, &listing));
    entry = entry_like(&listing, &stated);
    if (!entry)
        return base_status_make(BASE_ABORTED, "The index was deleted while it was created.");
    *reply = operation_of(request, entry->id, entry);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status entry_find(struct qry_request *request, ProtobufCBinaryData name,
                                              const struct entry **entry)
{
    struct base_bytes rest, kind, id;
    struct listing listing;
    BASE_TRY(qry_kind_of(name, &rest));
    if (!qry_cut(rest, LIT("/indexes/"), true, &kind, &id))
        return BAD("\"%.*s\" does not name an index: "
                   "projects/P/databases/D/collectionGroups/KIND/indexes/ID",
                   BASE_FMT(ch_bytes_of(name)));
    BASE_TRY(listing_read(request, &listing));
    *entry = entry_by_id(&listing, id);
    if (*entry && is_of_kind(*entry, kind))
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND, "There is no index %.*s.", BASE_FMT(ch_bytes_of(name)));
}

struct base_status qry_firestore_index_get(struct qry_request *request, void *message, void **reply)
{
    const struct entry *entry;
    BASE_TRY(entry_find(request, ((const ADMIN(GetIndexRequest) *)message)->name, &entry));
    *reply = entry_message(request, entry);
    return BASE_STATUS_OK;
}

struct base_status qry_firestore_index_delete(struct qry_request *request, void *message,
                                              void **reply)
{
    const struct entry *entry;
    BASE_TRY(entry_find(request, ((const ADMIN(DeleteIndexRequest) *)message)->name, &entry));
    if (entry->stated.index.id)
        BASE_TRY(qry_index_remove(request, entry->stated.index.id));
    *reply = CH_MESSAGE(request->arena, Google__Protobuf__Empty, google__protobuf__empty);
    request->frees = true;
    return qry_settings_change(request, restate, &(struct restating){ &entry->stated, false });
}

static int by_id(const void *a, const void *b)
{
    return strcmp(((const struct entry *)a)->id, ((const struct entry *)b)->id);
}

/* A page token is the id of the last index before the page. */
struct base_status qry_firestore_indexes_list(struct qry_request *request, void *message,
                                              void **reply)
{
    const ADMIN(ListIndexesRequest) *in = message;
    ADMIN(ListIndexesResponse) *out = *reply =
        CH_MESSAGE(request->arena, ADMIN(ListIndexesResponse),
                   google__firestore__admin__v1__list_indexes_response);
    struct base_bytes kind, after = ch_bytes_of(in->page_token);
    struct listing listing;
    BASE_TRY(qry_kind_of(in->parent, &kind));
    if (in->page_size < 0)
        return BAD("The page size must be non-negative.");
    const struct ch_list_filter filter = { .text = ch_bytes_of(in->filter),
                                           .type =
                                               &google__firestore__admin__v1__index__descriptor };
    BASE_TRY(ch_list_filter_check(&filter));
    BASE_TRY(listing_read(request, &listing));
    qsort(listing.entries, listing.count, sizeof(*listing.entries), by_id);
    out->indexes = BASE_NEW_ARRAY(request->arena, admin_index *, listing.count + 1);
    for (const struct entry *entry = listing.entries; entry < listing.entries + listing.count;
         entry++) {
        if (base_bytes_cmp(base_bytes_str(entry->id), after) <= 0 || !is_of_kind(entry, kind))
            continue;
        admin_index *index = entry_message(request, entry);
        if (!ch_list_filter_matches(&filter, &index->base))
            continue;
        if (in->page_size > 0 && out->n_indexes == (size_t)in->page_size) {
            out->next_page_token = ch_data_of(after);
            break;
        }
        out->indexes[out->n_indexes++] = index;
        after = base_bytes_str(entry->id);
    }
    return BASE_STATUS_OK;
}
