/* master_instance.c: the instances of BigtableInstanceAdmin. This cell serves them all. An
 * instance's record keeps its name and settings. It is written last when the instance is created,
 * and goes last when it is deleted. So a call that ended half-way can be repeated. */
#include "master/backup/backup.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "master_resource.h"
#include "master/views/views.h"

enum { INSTANCE_ID_MAX = 33, LABELS_MAX = 64, LABEL_BYTES_MAX = 128 };

typedef Google__Bigtable__Admin__V2__Instance instance;

static struct base_status check_settings(const instance *wanted)
{
    bool good = wanted->n_labels <= LABELS_MAX;
    for (size_t i = 0; i < wanted->n_labels && good; i++)
        good = wanted->labels[i]->key.len > 0 && wanted->labels[i]->key.len < LABEL_BYTES_MAX &&
               wanted->labels[i]->value.len < LABEL_BYTES_MAX;
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT,
                                   "Error in field 'labels' : at most %d labels, with keys and "
                                   "values under %d bytes",
                                   LABELS_MAX, LABEL_BYTES_MAX);
}

/* ---- CreateInstance ---- */

static struct base_status check_new(const Google__Bigtable__Admin__V2__CreateInstanceRequest *new)
{
    struct base_bytes parent = ch_bytes_of(new->parent);
    struct base_status status =
        tab_check_short_id("instance_id", ch_bytes_of(new->instance_id), INSTANCE_ID_MAX);
    if (!base_failed(status) && (!base_bytes_starts_with(parent, BASE_BYTES_LIT("projects/")) ||
                                 parent.len == 9 || memchr(parent.data + 9, '/', parent.len - 9)))
        status =
            base_status_make(BASE_INVALID_ARGUMENT, "Invalid parent: expected projects/<project>");
    if (!base_failed(status) && new->n_clusters == 0)
        status = base_status_make(BASE_INVALID_ARGUMENT,
                                  "Error in field 'clusters' : an instance needs a cluster");
    return !base_failed(status) && new->instance ? check_settings(new->instance) : status;
}

static CH_WAITS struct base_status make_clusters(
    struct tab_admin *admin, const Google__Bigtable__Admin__V2__CreateInstanceRequest *new,
    const char *name)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < new->n_clusters && !base_failed(status); i++)
        status = tab_plan_cluster(admin, new->clusters[i]->value, name,
                                  ch_bytes_of(new->clusters[i]->key), i == 0);
    if (!base_failed(status)) /* left by an attempt that ended half-way */
        status = tab_resource_delete_all(admin, &tab_clusters,
                                         base_arena_printf(admin->arena, "%s/clusters/", name));
    for (size_t i = 0; i < new->n_clusters && !base_failed(status); i++)
        status =
            tab_resource_create(admin, &tab_clusters, ch_bytes_of(new->clusters[i]->value->name),
                                new->clusters[i]->value);
    return base_failed(status) ? status : tab_clusters_changed(admin, base_bytes_str(name));
}

static CH_WAITS struct base_status create_instance(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Google__Bigtable__Admin__V2__CreateInstanceRequest *request = message;
    Google__Bigtable__Admin__V2__CreateInstanceMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_INSTANCE_METADATA__INIT;
    metadata.original_request =
        (Google__Bigtable__Admin__V2__CreateInstanceRequest *)ch_proto_copy(message, admin->arena);
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    BASE_TRY(check_new(request));
    instance *made = CH_MESSAGE(admin->arena, instance, google__bigtable__admin__v2__instance);
    if (request->instance)
        *made = *request->instance;
    char *name = base_arena_printf(admin->arena, "%.*s/instances/%.*s",
                                   BASE_FMT(ch_bytes_of(request->parent)),
                                   BASE_FMT(ch_bytes_of(request->instance_id)));
    made->name = ch_data_str(name);
    made->state = GOOGLE__BIGTABLE__ADMIN__V2__INSTANCE__STATE__READY;
    made->create_time = metadata.request_time;
    if (made->display_name.len == 0)
        made->display_name = request->instance_id;
    if (made->type == GOOGLE__BIGTABLE__ADMIN__V2__INSTANCE__TYPE__TYPE_UNSPECIFIED)
        made->type = GOOGLE__BIGTABLE__ADMIN__V2__INSTANCE__TYPE__PRODUCTION;
    struct tab_resource present;
    struct base_status status =
        tab_resource_get(admin, &tab_instances, base_bytes_str(name), &present);
    if (!base_failed(status))
        return base_status_make(BASE_ALREADY_EXISTS, "Instance already exists: %s", name);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        status = make_clusters(admin, request, name);
    }
    if (!base_failed(status))
        status = tab_resource_create(admin, &tab_instances, base_bytes_str(name), made);
    return base_failed(status)
               ? status
               : tab_operation_reply(admin, made->name, &metadata.base, &made->base, reply);
}

/* ---- reading ---- */

static CH_WAITS struct base_status get_instance(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    const Google__Bigtable__Admin__V2__GetInstanceRequest *request = message;
    struct tab_resource record;
    struct base_status status =
        tab_resource_get(admin, &tab_instances, ch_bytes_of(request->name), &record);
    *reply = record.message;
    return status;
}

static CH_WAITS struct base_status list_instances(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__ListInstancesRequest *request = message;
    Google__Bigtable__Admin__V2__ListInstancesResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListInstancesResponse,
                   google__bigtable__admin__v2__list_instances_response);
    struct tab_resource *records;
    BASE_TRY(
        tab_resource_list(admin, &tab_instances,
                          tab_list_prefix(ch_bytes_of(request->parent), "instances", admin->arena),
                          &records, &response->n_instances));
    response->instances = tab_resource_messages(records, response->n_instances, admin->arena);
    *reply = response;
    return BASE_STATUS_OK;
}

/* ---- changing ---- */

static CH_WAITS struct base_status put_changed(struct tab_admin *admin, struct tab_resource *record,
                                               Google__Bigtable__Admin__V2__Instance__Type old_type)
{
    instance *changed = record->message;
    struct base_status status = check_settings(changed);
    if (changed->type == GOOGLE__BIGTABLE__ADMIN__V2__INSTANCE__TYPE__TYPE_UNSPECIFIED)
        changed->type = old_type;
    if (!base_failed(status) && changed->type != old_type &&
        changed->type == GOOGLE__BIGTABLE__ADMIN__V2__INSTANCE__TYPE__DEVELOPMENT)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "A PRODUCTION instance cannot become a DEVELOPMENT one");
    return base_failed(status) ? status : tab_resource_put(admin, record);
}

static CH_WAITS struct base_status update_instance(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const instance *wanted = message;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_instances, ch_bytes_of(wanted->name), &record));
    instance *changed = record.message;
    Google__Bigtable__Admin__V2__Instance__Type old_type = changed->type;
    changed->display_name = wanted->display_name;
    changed->type = wanted->type;
    if (wanted->edition)
        changed->edition = wanted->edition;
    *reply = changed;
    return put_changed(admin, &record, old_type);
}

static CH_WAITS struct base_status partial_update_instance(struct tab_admin *admin,
                                                           const void *message, void **reply)
{
    static const char *const changeable[] = { "display_name", "type", "labels", "edition", NULL };
    const Google__Bigtable__Admin__V2__PartialUpdateInstanceRequest *request = message;
    struct tab_resource record = { 0 };
    BASE_TRY(tab_resource_get(
        admin, &tab_instances,
        request->instance ? ch_bytes_of(request->instance->name) : BASE_BYTES_EMPTY, &record));
    instance *changed = record.message;
    Google__Bigtable__Admin__V2__Instance__Type old_type = changed->type;
    BASE_TRY(tab_apply_mask(&changed->base, &request->instance->base, request->update_mask,
                            changeable, admin->arena));
    BASE_TRY(put_changed(admin, &record, old_type));
    Google__Bigtable__Admin__V2__UpdateInstanceMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_INSTANCE_METADATA__INIT;
    metadata.original_request =
        (Google__Bigtable__Admin__V2__PartialUpdateInstanceRequest *)request;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, changed->name, &metadata.base, &changed->base, reply);
}

/* ---- DeleteInstance ---- */

/* Deletes all tables and their materialized views, or none if one is protected or the instance
 * has backups. */
static CH_WAITS struct base_status delete_tables(struct tab_admin *admin, struct base_bytes name)
{
    Strata__Tablet__V1__TableMeta **tables;
    size_t count = 0;
    struct base_status status =
        tab_master_tables(admin->master, tab_list_prefix(name, "tables", admin->arena),
                          admin->deadline, admin->arena, &tables, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = tab_check_unprotected(tables[i]);
    if (!base_failed(status))
        status = tab_backups_make_way(admin, name);
    if (!base_failed(status))
        status = tab_mviews_delete(admin, name, false);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = tab_delete_table(admin, tables[i]);
    return status;
}

static CH_WAITS struct base_status delete_instance(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteInstanceRequest *request = message;
    struct base_bytes name = ch_bytes_of(request->name);
    struct tab_resource record;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(tab_resource_get(admin, &tab_instances, name, &record));
    BASE_TRY(tab_logical_views_delete(admin, name, true));
    BASE_TRY(tab_mviews_delete(admin, name, true));
    BASE_TRY(delete_tables(admin, name));
    BASE_TRY(tab_logical_views_delete(admin, name, false));
    tab_backup_worker_wake(admin->master);
    BASE_TRY(tab_resource_delete_all(admin, &tab_deleted_tables,
                                     tab_list_prefix(name, "tables", admin->arena)));
    BASE_TRY(tab_resource_delete_all(admin, &tab_profiles,
                                     tab_list_prefix(name, "appProfiles", admin->arena)));
    BASE_TRY(tab_resource_delete_all(admin, &tab_clusters,
                                     tab_list_prefix(name, "clusters", admin->arena)));
    BASE_TRY(tab_resource_delete_all(
        admin, &tab_operations,
        base_arena_printf(admin->arena, "operations/%.*s/operations/", BASE_FMT(name))));
    BASE_TRY(tab_policy_forget(admin, name));
    return tab_resource_delete(admin, &record);
}

void tab_register_instance_admin(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_INSTANCE), create_instance, true },
        { METHOD(GET_INSTANCE), get_instance, false },
        { METHOD(LIST_INSTANCES), list_instances, false },
        { METHOD(UPDATE_INSTANCE), update_instance, true },
        { METHOD(PARTIAL_UPDATE_INSTANCE), partial_update_instance, true },
        { METHOD(DELETE_INSTANCE), delete_instance, true },
    };
#undef METHOD
    const struct ch_service *service =
        &google__bigtable__admin__v2__bigtable_instance_admin__service;
    ch_server_add_service(master->rpc, service);
    tab_admin_handle(master, service, methods, sizeof(methods) / sizeof(methods[0]));
    tab_register_clusters(master);
    tab_register_views(master);
    tab_register_logical_views(master);
    tab_register_mview_admin(master);
    tab_register_profiles(master);
    tab_register_policies(master);
    tab_register_operations(master);
}
