/* master_profile.c: the application profiles of BigtableInstanceAdmin. They are checked and kept,
 * but every call is served alike, whichever profile it names.
 *
 * Every instance has the profile "default". It has no record until a client creates or updates it,
 * so older instances have it too, and it follows the instance's first cluster. */
#include <stdlib.h>

#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "master_resource.h"

enum { PROFILE_ID_MAX = 50 };

typedef Google__Bigtable__Admin__V2__AppProfile app_profile;

#define DEFAULT "/appProfiles/default"
#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define ONE GOOGLE__BIGTABLE__ADMIN__V2__APP_PROFILE__ROUTING_POLICY_SINGLE_CLUSTER_ROUTING
#define ANY GOOGLE__BIGTABLE__ADMIN__V2__APP_PROFILE__ROUTING_POLICY_MULTI_CLUSTER_ROUTING_USE_ANY
#define BOOST GOOGLE__BIGTABLE__ADMIN__V2__APP_PROFILE__ISOLATION_DATA_BOOST_ISOLATION_READ_ONLY

/* ---- where it routes to ---- */

static const ProtobufCBinaryData *clusters_of(const app_profile *profile, size_t *count)
{
    bool one = profile->routing_policy_case == ONE;
    *count = one ? 1 : profile->multi_cluster_routing_use_any->n_cluster_ids;
    return one ? &profile->single_cluster_routing->cluster_id
               : profile->multi_cluster_routing_use_any->cluster_ids;
}

bool tab_profile_names(const app_profile *profile, struct base_bytes cluster)
{
    size_t count;
    const ProtobufCBinaryData *ids = clusters_of(profile, &count);
    const uint8_t *slash = memrchr(cluster.data, '/', cluster.len);
    struct base_bytes id =
        base_bytes(slash + 1, (size_t)(cluster.data + cluster.len - (slash + 1)));
    for (size_t i = 0; i < count; i++)
        if (base_bytes_eq(ch_bytes_of(ids[i]), id))
            return true;
    return false;
}

static CH_WAITS struct base_status check_profile(struct tab_admin *admin,
                                                 const app_profile *profile,
                                                 struct base_bytes instance)
{
    if (profile->routing_policy_case != ONE && profile->routing_policy_case != ANY)
        return INVALID("An app profile needs single_cluster_routing or "
                       "multi_cluster_routing_use_any");
    if (profile->isolation_case == BOOST &&
        (profile->routing_policy_case != ONE ||
         profile->single_cluster_routing->allow_transactional_writes))
        return INVALID("data_boost_isolation_read_only needs single_cluster_routing without "
                       "allow_transactional_writes");
    size_t count;
    const ProtobufCBinaryData *ids = clusters_of(profile, &count);
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        struct tab_resource cluster;
        status = tab_resource_get(
            admin, &tab_clusters,
            base_bytes_str(base_arena_printf(admin->arena, "%.*s/clusters/%.*s", BASE_FMT(instance),
                                             BASE_FMT(ch_bytes_of(ids[i])))),
            &cluster);
    }
    return status;
}

/* A job that is given such a profile is believed to be unable to write. */
static struct base_status check_not_boosted(const struct tab_admin *admin,
                                            const app_profile *profile)
{
    if (!admin->strict || profile->isolation_case != BOOST)
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNIMPLEMENTED,
                            "data_boost_isolation_read_only is not served: such a profile could "
                            "write, and would share the servers. Leave it out, and give the job "
                            "credentials with the role reader and a quota");
}

/* ---- the default profile ---- */

/* Makes the record that the instance would have. Its row has no value. NOT_FOUND: there is no such
 * instance. */
static CH_WAITS struct base_status make_default(struct tab_admin *admin, struct base_bytes instance,
                                                struct tab_resource *record)
{
    struct base_arena *arena = admin->arena;
    Google__Bigtable__Admin__V2__Cluster **clusters;
    size_t count;
    BASE_TRY(tab_listed_clusters(admin, instance, &clusters, &count));
    if (count == 0)
        return base_status_make(BASE_NOT_FOUND, "Instance not found: %s",
                                base_bytes_show(arena, instance, 300));
    app_profile *made = CH_MESSAGE(arena, app_profile, google__bigtable__admin__v2__app_profile);
    made->name = ch_data_str(base_arena_printf(arena, "%.*s" DEFAULT, BASE_FMT(instance)));
    made->routing_policy_case = ONE;
    made->single_cluster_routing =
        CH_MESSAGE(arena, Google__Bigtable__Admin__V2__AppProfile__SingleClusterRouting,
                   google__bigtable__admin__v2__app_profile__single_cluster_routing);
    made->single_cluster_routing->cluster_id =
        ch_data_of(tab_name_id(ch_bytes_of(clusters[0]->name)));
    made->single_cluster_routing->allow_transactional_writes = true;
    TAB_SET_ETAG(made, arena);
    struct base_buf key = { 0 };
    tab_meta_schema_key(&key, tab_profiles.letter, ch_bytes_of(made->name));
    *record = (struct tab_resource){ .row.key = base_bytes_dup(arena, base_buf_bytes(&key)),
                                     .message = made };
    base_buf_free(&key);
    return BASE_STATUS_OK;
}

static bool is_stored(const struct tab_resource *record)
{
    return record->row.value.len > 0;
}

static CH_WAITS struct base_status find_profile(struct tab_admin *admin, struct base_bytes name,
                                                struct tab_resource *record)
{
    struct base_bytes instance = tab_name_head(name, TAB_INSTANCE_PARTS);
    struct base_status status = tab_resource_get(admin, &tab_profiles, name, record);
    if (status.code != BASE_NOT_FOUND || !tab_name_has(name, TAB_INSTANCE_PARTS, DEFAULT) ||
        name.len != instance.len + strlen(DEFAULT) || base_bytes_eq_str(tab_name_id(instance), "-"))
        return status;
    base_status_free(&status);
    return make_default(admin, instance, record);
}

static int by_key(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct tab_resource *)a)->row.key,
                          ((const struct tab_resource *)b)->row.key);
}

/* The profiles of an instance, or for "-" those of all created instances, by name. */
static CH_WAITS struct base_status all_profiles(struct tab_admin *admin, struct base_bytes parent,
                                                struct tab_resource **all, size_t *count)
{
    const char *prefix = tab_list_prefix(parent, "appProfiles", admin->arena);
    struct tab_resource *stored, *instances = NULL;
    size_t instance_count = 1;
    BASE_TRY(tab_resource_list(admin, &tab_profiles, prefix, &stored, count));
    if (base_bytes_eq_str(tab_name_id(parent), "-"))
        BASE_TRY(tab_resource_list(admin, &tab_instances, prefix, &instances, &instance_count));
    size_t stored_count = *count;
    *all = BASE_NEW_ARRAY(admin->arena, struct tab_resource, stored_count + instance_count + 1);
    for (size_t i = 0; i < stored_count; i++)
        (*all)[i] = stored[i];
    for (size_t i = 0; i < instance_count; i++) {
        const Google__Bigtable__Admin__V2__Instance *one = instances ? instances[i].message : NULL;
        struct tab_resource *added = &(*all)[*count];
        struct base_status status =
            make_default(admin, one ? ch_bytes_of(one->name) : parent, added);
        if (!base_failed(status) && !bsearch(added, *all, stored_count, sizeof(*added), by_key))
            ++*count;
        BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    }
    qsort(*all, *count, sizeof(**all), by_key);
    return BASE_STATUS_OK;
}

/* ---- requests ---- */

static CH_WAITS struct base_status create_profile(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__CreateAppProfileRequest *request = message;
    struct base_bytes parent = ch_bytes_of(request->parent);
    struct tab_resource instance;
    BASE_TRY(tab_check_id("app_profile_id", ch_bytes_of(request->app_profile_id), PROFILE_ID_MAX));
    BASE_TRY(tab_resource_get(admin, &tab_instances, parent, &instance));
    if (!request->app_profile)
        return INVALID("Error in field 'app_profile' : must be set");
    BASE_TRY(check_profile(admin, request->app_profile, parent));
    BASE_TRY(check_not_boosted(admin, request->app_profile));
    app_profile *made = request->app_profile;
    made->name =
        ch_data_str(base_arena_printf(admin->arena, "%.*s/appProfiles/%.*s", BASE_FMT(parent),
                                      BASE_FMT(ch_bytes_of(request->app_profile_id))));
    TAB_SET_ETAG(made, admin->arena);
    *reply = made;
    return tab_resource_create(admin, &tab_profiles, ch_bytes_of(made->name), made);
}

static CH_WAITS struct base_status get_profile(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__GetAppProfileRequest *request = message;
    struct tab_resource record;
    struct base_status status = find_profile(admin, ch_bytes_of(request->name), &record);
    *reply = record.message;
    return status;
}

static CH_WAITS struct base_status list_profiles(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    const Google__Bigtable__Admin__V2__ListAppProfilesRequest *request = message;
    Google__Bigtable__Admin__V2__ListAppProfilesResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListAppProfilesResponse,
                   google__bigtable__admin__v2__list_app_profiles_response);
    struct tab_resource *records;
    size_t count;
    struct tab_page page;
    BASE_TRY(all_profiles(admin, ch_bytes_of(request->parent), &records, &count));
    BASE_TRY(
        tab_resource_page(admin, records, count, request->page_size, request->page_token, &page));
    response->app_profiles = page.messages;
    response->n_app_profiles = page.count;
    response->next_page_token = page.next_token;
    *reply = response;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status update_profile(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    static const char *const changeable[] = {
        "description", "single_cluster_routing", "multi_cluster_routing_use_any",
        "priority",    "standard_isolation",     "data_boost_isolation_read_only",
        NULL
    };
    const Google__Bigtable__Admin__V2__UpdateAppProfileRequest *request = message;
    const app_profile *wanted = request->app_profile;
    Google__Bigtable__Admin__V2__UpdateAppProfileMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_APP_PROFILE_METADATA__INIT;
    struct tab_resource record, parent;
    BASE_TRY(find_profile(admin, wanted ? ch_bytes_of(wanted->name) : BASE_BYTES_EMPTY, &record));
    app_profile *changed = record.message;
    if (wanted->etag.len && !base_bytes_eq(ch_bytes_of(wanted->etag), ch_bytes_of(changed->etag)))
        return base_status_make(BASE_ABORTED,
                                "App profile %.*s was changed since its etag was read",
                                BASE_FMT(ch_bytes_of(wanted->name)));
    struct base_bytes instance = tab_name_head(ch_bytes_of(changed->name), TAB_INSTANCE_PARTS);
    bool was_boosted = changed->isolation_case == BOOST;
    /* Only a created instance can keep a profile, because its deletion deletes them. */
    BASE_TRY(tab_resource_get(admin, &tab_instances, instance, &parent));
    BASE_TRY(tab_apply_mask(&changed->base, &wanted->base, request->update_mask, changeable,
                            admin->arena));
    BASE_TRY(check_profile(admin, changed, instance));
    if (!was_boosted)
        BASE_TRY(check_not_boosted(admin, changed));
    TAB_SET_ETAG(changed, admin->arena);
    BASE_TRY(is_stored(&record)
                 ? tab_resource_put(admin, &record)
                 : tab_resource_create(admin, &tab_profiles, ch_bytes_of(changed->name), changed));
    return tab_operation_reply(admin, changed->name, &metadata.base, &changed->base, reply);
}

static CH_WAITS struct base_status delete_profile(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteAppProfileRequest *request = message;
    struct tab_resource record;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(find_profile(admin, ch_bytes_of(request->name), &record));
    if (!is_stored(&record))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "The app profile default cannot be deleted");
    return tab_resource_delete(admin, &record);
}

void tab_register_profiles(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_APP_PROFILE), create_profile, true },
        { METHOD(GET_APP_PROFILE), get_profile, false },
        { METHOD(LIST_APP_PROFILES), list_profiles, false },
        { METHOD(UPDATE_APP_PROFILE), update_profile, true },
        { METHOD(DELETE_APP_PROFILE), delete_profile, true },
    };
#undef METHOD
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_instance_admin__service,
                     methods, sizeof(methods) / sizeof(methods[0]));
}
