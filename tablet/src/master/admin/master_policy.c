/* master_policy.c: access policies of instances, tables, views and backups. They are kept and given
 * back, but not enforced. So a caller has every permission that it asks about. */
#include "master/backup/backup.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "master_resource.h"
#include "metadata/subset.h"
#include "master/views/views.h"

typedef Google__Iam__V1__Policy policy;

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

enum { WITH_CONDITIONS = 3 }; /* the policy version that allows conditions */

/* Checks that the resource exists. */
static CH_WAITS struct base_status check_resource(struct tab_admin *admin, struct base_bytes name)
{
    struct tab_resource instance;
    Strata__Tablet__V1__TableMeta *table;
    Google__Bigtable__Admin__V2__GetAuthorizedViewRequest view = { .name = ch_data_of(name) };
    void *found;
    if (tab_name_has(name, TAB_CLUSTER_PARTS, TAB_VIEWS_PART))
        return tab_get_view(admin, &view, &found);
    if (tab_name_has(name, TAB_CLUSTER_PARTS, "/schemaBundles/")) /* none can be created */
        return base_status_make(BASE_NOT_FOUND, "Schema bundle not found: %s",
                                base_bytes_show(admin->arena, name, 300));
    if (tab_name_has(name, TAB_INSTANCE_PARTS, TAB_LOGICAL_VIEWS_PART))
        return tab_resource_get(admin, &tab_logical_views, name, &instance);
    if (tab_table_role(name) != TAB_PLAIN_TABLE)
        return tab_mview_get(admin, name, &table);
    if (name.len > tab_name_head(name, TAB_CLUSTER_PARTS).len)
        return tab_resource_get(admin, &tab_backups, name, &instance);
    return tab_name_has(name, TAB_INSTANCE_PARTS, "/tables/")
               ? tab_admin_table(admin, name, &table)
               : tab_resource_get(admin, &tab_instances, name, &instance);
}

/* Reads the policy of a resource. If none was set, record->row is empty and the policy says
 * nothing. */
static CH_WAITS struct base_status find(struct tab_admin *admin, struct base_bytes resource,
                                        struct tab_resource *record)
{
    *record = (struct tab_resource){ 0 };
    BASE_TRY(check_resource(admin, resource));
    struct base_status status = tab_resource_get(admin, &tab_policies, resource, record);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        record->message = CH_MESSAGE(admin->arena, policy, google__iam__v1__policy);
    }
    BASE_TRY(status);
    TAB_SET_ETAG((policy *)record->message, admin->arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status get_policy(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Iam__V1__GetIamPolicyRequest *request = message;
    struct tab_resource record;
    struct base_status status = find(admin, ch_bytes_of(request->resource), &record);
    *reply = record.message;
    return status;
}

static struct base_status check_policy(const policy *wanted)
{
    if (!wanted)
        return INVALID("Error in field 'policy' : must be set");
    if (wanted->version != 0 && wanted->version != 1 && wanted->version != WITH_CONDITIONS)
        return INVALID("Error in field 'policy.version' : must be 0, 1 or %d, got %d",
                       WITH_CONDITIONS, wanted->version);
    for (size_t i = 0; i < wanted->n_bindings; i++) {
        const Google__Iam__V1__Binding *binding = wanted->bindings[i];
        if (binding->role.len == 0 || binding->n_members == 0)
            return INVALID("Error in field 'policy.bindings' : a binding needs a role and members");
        if (binding->condition && wanted->version != WITH_CONDITIONS)
            return INVALID("Error in field 'policy.bindings' : conditions need version %d",
                           WITH_CONDITIONS);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status set_policy(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Iam__V1__SetIamPolicyRequest *request = message;
    struct base_bytes resource = ch_bytes_of(request->resource);
    policy *wanted = request->policy;
    struct tab_resource record;
    BASE_TRY(check_policy(wanted));
    BASE_TRY(find(admin, resource, &record));
    const policy *present = record.message;
    if (wanted->etag.len && !base_bytes_eq(ch_bytes_of(wanted->etag), ch_bytes_of(present->etag)))
        return base_status_make(BASE_ABORTED,
                                "The policy of %.*s was changed since its etag was read",
                                BASE_FMT(resource));
    if (request->update_mask && request->update_mask->n_paths) {
        static const char *const changeable[] = { "bindings", "audit_configs", "etag", "version",
                                                  NULL };
        policy *changed = record.message;
        BASE_TRY(tab_apply_mask(&changed->base, &wanted->base, request->update_mask, changeable,
                                admin->arena));
        if (tab_mask_has(request->update_mask, "bindings")) /* Their conditions need it. */
            changed->version = wanted->version;
        wanted = changed;
    }
    TAB_SET_ETAG(wanted, admin->arena);
    record.message = wanted;
    *reply = wanted;
    return record.row.key.len ? tab_resource_put(admin, &record)
                              : tab_resource_create(admin, &tab_policies, resource, wanted);
}

static struct base_status test_permissions(struct tab_admin *admin, const void *message,
                                           void **reply)
{
    const Google__Iam__V1__TestIamPermissionsRequest *request = message;
    Google__Iam__V1__TestIamPermissionsResponse *response =
        CH_MESSAGE(admin->arena, Google__Iam__V1__TestIamPermissionsResponse,
                   google__iam__v1__test_iam_permissions_response);
    for (size_t i = 0; i < request->n_permissions; i++)
        if (request->permissions[i].len == 0 ||
            memchr(request->permissions[i].data, '*', request->permissions[i].len))
            return INVALID("Error in field 'permissions' : \"%.*s\" names no single permission",
                           BASE_FMT(ch_bytes_of(request->permissions[i])));
    response->permissions = request->permissions;
    response->n_permissions = request->n_permissions;
    *reply = response;
    return BASE_STATUS_OK;
}

struct base_status tab_policy_forget(struct tab_admin *admin, struct base_bytes resource)
{
    struct tab_resource record;
    struct base_status status = tab_resource_get(admin, &tab_policies, resource, &record);
    if (status.code != BASE_NOT_FOUND)
        return base_failed(status) ? status : tab_resource_delete(admin, &record);
    base_status_free(&status);
    return BASE_STATUS_OK;
}

void tab_register_policies(struct tab_master *master)
{
#define OF_INSTANCES(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
#define OF_TABLES(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME
    static const struct tab_admin_method of_instances[] = {
        { OF_INSTANCES(GET_IAM_POLICY), get_policy, false },
        { OF_INSTANCES(SET_IAM_POLICY), set_policy, true },
        { OF_INSTANCES(TEST_IAM_PERMISSIONS), test_permissions, false },
    };
    static const struct tab_admin_method of_tables[] = {
        { OF_TABLES(GET_IAM_POLICY), get_policy, false },
        { OF_TABLES(SET_IAM_POLICY), set_policy, true },
        { OF_TABLES(TEST_IAM_PERMISSIONS), test_permissions, false },
    };
#undef OF_INSTANCES
#undef OF_TABLES
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_instance_admin__service,
                     of_instances, 3);
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_table_admin__service, of_tables,
                     3);
}
