/* master_resource.c: see master_resource.h. */
#include "master_resource.h"

#include <stdlib.h>

#include "master/backup/backup.h"
#include "master/views/views.h"
#include "chassis/proto.h"
#include "google/longrunning/operations.strata.h"
#include "master_quota.h"
#include "metadata/times.h"

/* For each project, within TAB_PROJECT_BYTES_MAX. Older ones are deleted. */
enum { OPERATIONS_KEPT = 100 };
enum { OPERATION_ID_LEN = 20 }; /* the end of a name; it sorts by time */

const struct tab_resource_kind tab_instances = {
    'i', "Instance", &google__bigtable__admin__v2__instance__descriptor
};
const struct tab_resource_kind tab_clusters = { 'c', "Cluster",
                                                &google__bigtable__admin__v2__cluster__descriptor };
const struct tab_resource_kind tab_profiles = {
    'p', "App profile", &google__bigtable__admin__v2__app_profile__descriptor
};
const struct tab_resource_kind tab_policies = { 'a', "Policy",
                                                &google__iam__v1__policy__descriptor };
const struct tab_resource_kind tab_operations = { 'o', "Operation",
                                                  &google__longrunning__operation__descriptor };

/* ---- reading ---- */

static struct base_status decode(const struct tab_resource_kind *kind, struct base_arena *arena,
                                 struct tab_resource *record)
{
    return ch_proto_decode(kind->descriptor, record->row.value, arena,
                           (ProtobufCMessage **)&record->message);
}

struct base_status tab_resource_get(struct tab_admin *admin, const struct tab_resource_kind *kind,
                                    struct base_bytes name, struct tab_resource *record)
{
    record->message = NULL;
    BASE_TRY(tab_meta_get_named(admin->master->metadata, kind->letter, kind->what, name,
                                admin->deadline, admin->arena, &record->row));
    return decode(kind, admin->arena, record);
}

struct base_status tab_resource_list(struct tab_admin *admin, const struct tab_resource_kind *kind,
                                     const char *prefix, struct tab_resource **records,
                                     size_t *count)
{
    struct tab_meta_row *rows;
    BASE_TRY(tab_meta_list_named(admin->master->metadata, kind->letter, prefix, admin->deadline,
                                 admin->arena, &rows, count));
    *records = BASE_NEW_ARRAY(admin->arena, struct tab_resource, *count);
    for (size_t i = 0; i < *count; i++) {
        (*records)[i].row = rows[i];
        BASE_TRY(decode(kind, admin->arena, &(*records)[i]));
    }
    return BASE_STATUS_OK;
}

static struct base_bytes name_of(const struct tab_resource *record)
{
    const size_t skip = sizeof(uint64_t) + 1; /* see tab_meta_schema_key */
    return base_bytes(record->row.key.data + skip, record->row.key.len - skip);
}

struct base_status tab_resource_page(struct tab_admin *admin, const struct tab_resource *records,
                                     size_t count, int32_t size, ProtobufCBinaryData token,
                                     struct tab_page *page)
{
    size_t from = 0;
    if (size < 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "page_size must not be negative");
    while (from < count && base_bytes_cmp(name_of(&records[from]), ch_bytes_of(token)) <= 0)
        from++;
    bool more = size && count - from > (size_t)size;
    *page = (struct tab_page){ .count = more ? (size_t)size : count - from };
    page->messages = tab_resource_messages(records + from, page->count, admin->arena);
    if (more)
        page->next_token = ch_data_of(name_of(&records[from + page->count - 1]));
    return BASE_STATUS_OK;
}

struct base_status tab_admin_table(struct tab_admin *admin, struct base_bytes name,
                                   Strata__Tablet__V1__TableMeta **table)
{
    BASE_TRY(tab_check_plain_table(name));
    return tab_meta_get_table(admin->master->metadata, name, admin->deadline, admin->arena, table,
                              NULL);
}

void *tab_resource_messages(const struct tab_resource *records, size_t count,
                            struct base_arena *arena)
{
    void **messages = BASE_NEW_ARRAY(arena, void *, count);
    for (size_t i = 0; i < count; i++)
        messages[i] = records[i].message;
    return messages;
}

/* ---- writing ---- */

struct base_status tab_resource_create(struct tab_admin *admin,
                                       const struct tab_resource_kind *kind, struct base_bytes name,
                                       const void *message)
{
    struct base_buf key = { 0 };
    if (kind != &tab_operations && kind != &tab_deleted_tables) /* old ones make way for them */
        BASE_TRY(tab_quota_record(admin->master, kind->letter, kind->what, true,
                                  protobuf_c_message_get_packed_size(message), admin->deadline));
    tab_meta_schema_key(&key, kind->letter, name);
    struct tab_meta_row row = { .key = base_buf_bytes(&key) };
    struct base_status status =
        tab_meta_put(admin->master->metadata, &row, message, true, admin->deadline);
    base_buf_free(&key);
    if (status.code != BASE_FAILED_PRECONDITION)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_ALREADY_EXISTS, "%s already exists: %s", kind->what,
                            base_bytes_show(admin->arena, name, 300));
}

/* FAILED_PRECONDITION here means that another master leads by now. */
static struct base_status overtaken(struct base_status status)
{
    if (status.code == BASE_FAILED_PRECONDITION)
        status.code = BASE_ABORTED;
    return status;
}

struct base_status tab_resource_put(struct tab_admin *admin, struct tab_resource *record)
{
    return overtaken(tab_meta_put(admin->master->metadata, &record->row, record->message, false,
                                  admin->deadline));
}

struct base_status tab_resource_delete(struct tab_admin *admin, const struct tab_resource *record)
{
    return overtaken(tab_metadata_delete(admin->master->metadata, &record->row, admin->deadline));
}

struct base_status tab_resource_delete_all(struct tab_admin *admin,
                                           const struct tab_resource_kind *kind, const char *prefix)
{
    struct tab_resource *records;
    size_t count;
    struct base_status status = tab_resource_list(admin, kind, prefix, &records, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = tab_resource_delete(admin, &records[i]);
    return status;
}

/* ---- operations ---- */

Google__Protobuf__Timestamp *tab_admin_now(struct tab_admin *admin)
{
    return tab_timestamp(ch_wall_us(admin->master->env), admin->arena);
}

static int newest_first(const void *a, const void *b)
{
    struct base_bytes x = ((const struct tab_resource *)a)->row.key,
                      y = ((const struct tab_resource *)b)->row.key;
    return memcmp(y.data + y.len - OPERATION_ID_LEN, x.data + x.len - OPERATION_ID_LEN,
                  OPERATION_ID_LEN);
}

static CH_WAITS struct base_status forget_old(struct tab_admin *admin, struct base_bytes project)
{
    const char *prefix = base_arena_printf(admin->arena, "operations/%.*s/", BASE_FMT(project));
    struct tab_resource *records;
    size_t count, bytes = 0;
    BASE_TRY(tab_resource_list(admin, &tab_operations, prefix, &records, &count));
    qsort(records, count, sizeof(*records), newest_first);
    for (size_t i = 1; i < count; i++) {
        bytes += records[i].row.value.len;
        if (i >= OPERATIONS_KEPT || bytes > TAB_PROJECT_BYTES_MAX)
            BASE_TRY(tab_resource_delete(admin, &records[i]));
    }
    return BASE_STATUS_OK;
}

struct base_status tab_operation_reply(struct tab_admin *admin, ProtobufCBinaryData resource,
                                       const ProtobufCMessage *metadata,
                                       const ProtobufCMessage *response, void **reply)
{
    Google__Longrunning__Operation *operation =
        CH_MESSAGE(admin->arena, Google__Longrunning__Operation, google__longrunning__operation);
    struct base_bytes instance = tab_name_head(ch_bytes_of(resource), TAB_INSTANCE_PARTS);
    const char *prefix =
        base_arena_printf(admin->arena, "operations/%.*s/operations/", BASE_FMT(instance));
    operation->name = ch_data_str(base_arena_printf(
        admin->arena, "%s%016llx%04x", prefix, (unsigned long long)ch_wall_us(admin->master->env),
        (unsigned)ch_random_below(admin->master->env, 1 << 16)));
    operation->done = true;
    operation->metadata = ch_any_of(admin->arena, metadata);
    operation->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE;
    operation->response = ch_any_of(admin->arena, response);
    *reply = operation;
    BASE_TRY(tab_resource_create(admin, &tab_operations, ch_bytes_of(operation->name), operation));
    return forget_old(admin, tab_name_head(instance, TAB_PROJECT_PARTS));
}

static CH_WAITS struct base_status get_operation(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    const Google__Longrunning__GetOperationRequest *request = message;
    struct tab_resource record;
    *reply = NULL;
    BASE_TRY(tab_backup_get_operation(admin, ch_bytes_of(request->name), reply));
    if (*reply)
        return BASE_STATUS_OK;
    BASE_TRY(tab_resource_get(admin, &tab_operations, ch_bytes_of(request->name), &record));
    *reply = record.message;
    return tab_mview_show_operation(admin, *reply);
}

void tab_register_operations(struct tab_master *master)
{
    static const struct tab_admin_method methods[] = {
        { GOOGLE__LONGRUNNING__OPERATIONS__GET_OPERATION, get_operation, false },
    };
    ch_server_add_service(master->rpc, &google__longrunning__operations__service);
    tab_admin_handle(master, &google__longrunning__operations__service, methods, 1);
}
