/* master_cluster.c: the clusters of BigtableInstanceAdmin. This cell serves them all. A cluster's
 * record keeps what its owner asked for: the location, and the number of nodes or the limits
 * between which it may change. */
#include "master/backup/backup.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "master_resource.h"

enum { CLUSTER_ID_MAX = 30, CPU_PERCENT_MIN = 10, CPU_PERCENT_MAX = 80, NODES_RATIO_MAX = 10 };
enum { ZONE_ID_MAX = 63 }; /* it is sent with each reply */

typedef Google__Bigtable__Admin__V2__Cluster cluster;

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define CONFIG GOOGLE__BIGTABLE__ADMIN__V2__CLUSTER__CONFIG_CLUSTER_CONFIG

/* ---- size: a number of nodes, or limits and targets ---- */

static Google__Bigtable__Admin__V2__Cluster__ClusterAutoscalingConfig *autoscaling(
    const cluster *wanted)
{
    return wanted->config_case == CONFIG && wanted->cluster_config
               ? wanted->cluster_config->cluster_autoscaling_config
               : NULL;
}

static struct base_status check_limits(const Google__Bigtable__Admin__V2__AutoscalingLimits *limits)
{
    if (!limits || limits->min_serve_nodes < 1 || limits->max_serve_nodes < limits->min_serve_nodes)
        return INVALID("Error in field 'autoscaling_limits' : min_serve_nodes must be positive and "
                       "max_serve_nodes not less");
    if (limits->max_serve_nodes / NODES_RATIO_MAX > limits->min_serve_nodes)
        return INVALID(
            "Error in field 'autoscaling_limits' : max_serve_nodes is more than %d times "
            "min_serve_nodes",
            NODES_RATIO_MAX);
    return BASE_STATUS_OK;
}

static struct base_status check_targets(Google__Bigtable__Admin__V2__AutoscalingTargets *targets,
                                        int storage)
{
    bool hdd = storage == GOOGLE__BIGTABLE__ADMIN__V2__STORAGE_TYPE__HDD;
    int32_t least = hdd ? 8192 : 2560, most = 2 * least; /* GiB a node */
    if (!targets || targets->cpu_utilization_percent < CPU_PERCENT_MIN ||
        targets->cpu_utilization_percent > CPU_PERCENT_MAX)
        return INVALID("Error in field 'autoscaling_targets' : cpu_utilization_percent must be %d "
                       "to %d",
                       CPU_PERCENT_MIN, CPU_PERCENT_MAX);
    if (targets->storage_utilization_gib_per_node == 0)
        targets->storage_utilization_gib_per_node = least;
    if (targets->storage_utilization_gib_per_node < least ||
        targets->storage_utilization_gib_per_node > most)
        return INVALID("Error in field 'autoscaling_targets' : storage_utilization_gib_per_node "
                       "must be %d to %d",
                       least, most);
    return BASE_STATUS_OK;
}

/* An autoscaled cluster has its least number of nodes. */
static struct base_status settle_size(cluster *wanted)
{
    Google__Bigtable__Admin__V2__Cluster__ClusterAutoscalingConfig *scaling = autoscaling(wanted);
    if (wanted->serve_nodes < 0)
        return INVALID("Error in field 'serve_nodes' : must not be negative");
    if (!scaling) {
        wanted->config_case = GOOGLE__BIGTABLE__ADMIN__V2__CLUSTER__CONFIG__NOT_SET;
        wanted->serve_nodes = wanted->serve_nodes ? wanted->serve_nodes : 1;
        return BASE_STATUS_OK;
    }
    BASE_TRY(check_limits(scaling->autoscaling_limits));
    BASE_TRY(check_targets(scaling->autoscaling_targets, (int)wanted->default_storage_type));
    wanted->serve_nodes = scaling->autoscaling_limits->min_serve_nodes;
    return BASE_STATUS_OK;
}

/* ---- the clusters of a table ---- */

static CH_WAITS struct base_status stored_clusters(struct tab_admin *admin,
                                                   struct base_bytes instance, cluster ***clusters,
                                                   size_t *count)
{
    struct tab_resource *records;
    BASE_TRY(tab_resource_list(admin, &tab_clusters,
                               tab_list_prefix(instance, "clusters", admin->arena), &records,
                               count));
    *clusters = tab_resource_messages(records, *count, admin->arena);
    return BASE_STATUS_OK;
}

struct base_status tab_clusters_of(struct tab_admin *admin, struct base_bytes instance,
                                   cluster ***clusters, size_t *count)
{
    struct base_arena *arena = admin->arena;
    BASE_TRY(stored_clusters(admin, instance, clusters, count));
    if (*count)
        return BASE_STATUS_OK;
    cluster *own = CH_MESSAGE(arena, cluster, google__bigtable__admin__v2__cluster);
    own->name = ch_data_str(
        base_arena_printf(arena, "%.*s/clusters/%s", BASE_FMT(instance), admin->master->cell));
    own->location = ch_data_str(base_arena_printf(
        arena, "%.*s/locations/%s", BASE_FMT(tab_name_head(instance, TAB_PROJECT_PARTS)),
        admin->master->zone));
    own->state = GOOGLE__BIGTABLE__ADMIN__V2__CLUSTER__STATE__READY;
    own->default_storage_type = GOOGLE__BIGTABLE__ADMIN__V2__STORAGE_TYPE__SSD;
    own->serve_nodes = 1;
    *clusters = base_arena_memdup(arena, &own, sizeof(cluster *));
    *count = 1;
    return BASE_STATUS_OK;
}

/* Tabletservers read no record but the table's, so that one names the instance's first cluster.
 * `self` is that cluster, or NULL. */
static struct base_status name_cluster(void *self, Strata__Tablet__V1__TableMeta *table,
                                       struct base_arena *arena, bool *keep)
{
    const cluster *first = self;
    struct base_bytes id = first ? tab_name_id(ch_bytes_of(first->name)) : BASE_BYTES_EMPTY,
                      zone = first ? tab_name_id(ch_bytes_of(first->location)) : BASE_BYTES_EMPTY;
    *keep = base_bytes_eq(ch_bytes_of(table->cluster), id);
    table->cluster = ch_data_of(id);
    table->zone = ch_data_of(base_bytes(zone.data, zone.len <= ZONE_ID_MAX ? zone.len : 0));
    table->version += !*keep;
    return BASE_STATUS_OK;
}

struct base_status tab_set_cluster(struct tab_admin *admin, Strata__Tablet__V1__TableMeta *table)
{
    cluster **clusters;
    size_t count;
    bool same;
    BASE_TRY(stored_clusters(admin, tab_name_head(ch_bytes_of(table->name), TAB_INSTANCE_PARTS),
                             &clusters, &count));
    return name_cluster(count ? clusters[0] : NULL, table, admin->arena, &same);
}

struct base_status tab_clusters_changed(struct tab_admin *admin, struct base_bytes instance)
{
    Strata__Tablet__V1__TableMeta **tables, *table;
    cluster **clusters;
    size_t count, table_count;
    BASE_TRY(stored_clusters(admin, instance, &clusters, &count));
    BASE_TRY(tab_master_tables(admin->master,
                               base_arena_printf(admin->arena, "%.*s/", BASE_FMT(instance)),
                               admin->deadline, admin->arena, &tables, &table_count));
    for (size_t i = 0; count && i < table_count; i++) {
        BASE_TRY(tab_master_change_record(admin->master, ch_bytes_of(tables[i]->name), name_cluster,
                                          clusters[0], admin->deadline, admin->arena, &table));
        if (table->version != tables[i]->version)
            BASE_TRY(tab_master_tell_servers(admin->master, table, admin->deadline));
    }
    return BASE_STATUS_OK;
}

/* ---- CreateCluster ---- */

static struct base_status check_protections(const cluster *wanted, bool is_first)
{
    if (wanted->encryption_config && wanted->encryption_config->kms_key_name.len)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Strata does not encrypt its files, so it takes no kms_key_name. "
                                "Leave it out, and run Strata on encrypted disks, as with LUKS");
    if (!is_first)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "An instance can have only one cluster, because a second would get "
                                "no copy of the data. To keep a copy in another place, use strata "
                                "backup schedule or strata copy");
    return BASE_STATUS_OK;
}

struct base_status tab_plan_cluster(const struct tab_admin *admin, cluster *wanted,
                                    const char *instance, struct base_bytes id, bool is_first)
{
    struct base_arena *arena = admin->arena;
    BASE_TRY(tab_check_short_id("cluster id", id, CLUSTER_ID_MAX));
    if (admin->strict)
        BASE_TRY(check_protections(wanted, is_first));
    if (wanted->location.len == 0)
        return INVALID(
            "Error in field 'location' : must be set, as in projects/<project>/locations/"
            "<zone>");
    if (wanted->serve_nodes && autoscaling(wanted))
        return INVALID("A cluster has either serve_nodes or cluster_autoscaling_config");
    wanted->name =
        ch_data_str(base_arena_printf(arena, "%s/clusters/%.*s", instance, BASE_FMT(id)));
    wanted->state = GOOGLE__BIGTABLE__ADMIN__V2__CLUSTER__STATE__READY;
    if (!wanted->default_storage_type)
        wanted->default_storage_type = GOOGLE__BIGTABLE__ADMIN__V2__STORAGE_TYPE__SSD;
    return settle_size(wanted);
}

static CH_WAITS struct base_status create_cluster(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__CreateClusterRequest *request = message;
    Google__Bigtable__Admin__V2__CreateClusterMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_CLUSTER_METADATA__INIT;
    struct tab_resource instance;
    struct base_bytes parent = ch_bytes_of(request->parent);
    BASE_TRY(tab_resource_get(admin, &tab_instances, parent, &instance));
    if (!request->cluster)
        return INVALID("Error in field 'cluster' : must be set");
    cluster *made = (cluster *)ch_proto_copy(&request->cluster->base, admin->arena);
    BASE_TRY(tab_plan_cluster(admin, made, base_bytes_cstr(admin->arena, parent),
                              ch_bytes_of(request->cluster_id), false));
    BASE_TRY(tab_resource_create(admin, &tab_clusters, ch_bytes_of(made->name), made));
    BASE_TRY(tab_clusters_changed(admin, parent));
    metadata.original_request = (Google__Bigtable__Admin__V2__CreateClusterRequest *)request;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, made->name, &metadata.base, &made->base, reply);
}

/* ---- reading ---- */

struct base_status tab_listed_clusters(struct tab_admin *admin, struct base_bytes instance,
                                       cluster ***clusters, size_t *count)
{
    Strata__Tablet__V1__TableMeta **tables;
    size_t table_count;
    BASE_TRY(stored_clusters(admin, instance, clusters, count));
    if (*count || base_bytes_eq_str(tab_name_id(instance), "-"))
        return BASE_STATUS_OK;
    BASE_TRY(tab_master_tables(admin->master, tab_list_prefix(instance, "tables", admin->arena),
                               admin->deadline, admin->arena, &tables, &table_count));
    return table_count ? tab_clusters_of(admin, instance, clusters, count) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status get_cluster(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__GetClusterRequest *request = message;
    struct base_bytes name = ch_bytes_of(request->name);
    struct tab_resource record;
    cluster **clusters;
    size_t count = 0;
    if (base_bytes_eq_str(tab_name_id(name), admin->master->cell))
        BASE_TRY(
            tab_listed_clusters(admin, tab_name_head(name, TAB_INSTANCE_PARTS), &clusters, &count));
    if (count && base_bytes_eq(ch_bytes_of(clusters[0]->name), name)) {
        *reply = clusters[0];
        return BASE_STATUS_OK;
    }
    struct base_status status = tab_resource_get(admin, &tab_clusters, name, &record);
    *reply = record.message;
    return status;
}

static CH_WAITS struct base_status list_clusters(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    const Google__Bigtable__Admin__V2__ListClustersRequest *request = message;
    Google__Bigtable__Admin__V2__ListClustersResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListClustersResponse,
                   google__bigtable__admin__v2__list_clusters_response);
    *reply = response;
    return tab_listed_clusters(admin, ch_bytes_of(request->parent), &response->clusters,
                               &response->n_clusters);
}

/* ---- changing ---- */

/* Setting a number of nodes ends autoscaling. */
static CH_WAITS struct base_status update_cluster(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const cluster *wanted = message;
    Google__Bigtable__Admin__V2__UpdateClusterMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_CLUSTER_METADATA__INIT;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_clusters, ch_bytes_of(wanted->name), &record));
    if (wanted->serve_nodes <= 0)
        return INVALID("Error in field 'serve_nodes' : must be positive");
    cluster *changed = record.message;
    changed->serve_nodes = wanted->serve_nodes;
    changed->config_case = GOOGLE__BIGTABLE__ADMIN__V2__CLUSTER__CONFIG__NOT_SET;
    BASE_TRY(tab_resource_put(admin, &record));
    metadata.original_request = (cluster *)wanted;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, changed->name, &metadata.base, &changed->base, reply);
}

/* Applies what the mask names. While a cluster is autoscaled, its number of nodes is reported, not
 * set. */
static struct base_status change(
    cluster *changed, const Google__Bigtable__Admin__V2__PartialUpdateClusterRequest *new,
    struct base_arena *arena)
{
    static const char *const changeable[] = { "serve_nodes", "cluster_config", NULL };
    bool was_scaled = autoscaling(changed) != NULL;
    bool nodes = tab_mask_has(new->update_mask, "serve_nodes") && new->cluster->serve_nodes;
    BASE_TRY(
        tab_apply_mask(&changed->base, &new->cluster->base, new->update_mask, changeable, arena));
    if (autoscaling(changed) && nodes && tab_mask_has(new->update_mask, "cluster_config"))
        return INVALID("A cluster has either serve_nodes or cluster_autoscaling_config");
    if (was_scaled && !autoscaling(changed) && !nodes)
        return INVALID("Error in field 'serve_nodes' : must be set to end autoscaling");
    return settle_size(changed);
}

static CH_WAITS struct base_status partial_update_cluster(struct tab_admin *admin,
                                                          const void *message, void **reply)
{
    const Google__Bigtable__Admin__V2__PartialUpdateClusterRequest *request = message;
    Google__Bigtable__Admin__V2__PartialUpdateClusterMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__PARTIAL_UPDATE_CLUSTER_METADATA__INIT;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(
        admin, &tab_clusters,
        request->cluster ? ch_bytes_of(request->cluster->name) : BASE_BYTES_EMPTY, &record));
    BASE_TRY(change(record.message, request, admin->arena));
    BASE_TRY(tab_resource_put(admin, &record));
    const cluster *changed = record.message;
    metadata.original_request = (Google__Bigtable__Admin__V2__PartialUpdateClusterRequest *)request;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, changed->name, &metadata.base, &changed->base, reply);
}

/* ---- DeleteCluster ---- */

static CH_WAITS struct base_status check_unused(struct tab_admin *admin, const cluster *unwanted)
{
    struct base_bytes instance = tab_name_head(ch_bytes_of(unwanted->name), TAB_INSTANCE_PARTS);
    struct tab_resource *records;
    size_t count;
    BASE_TRY(tab_resource_list(admin, &tab_clusters,
                               tab_list_prefix(instance, "clusters", admin->arena), &records,
                               &count));
    if (count == 1)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%.*s is the last cluster of its instance: delete the instance",
                                BASE_FMT(ch_bytes_of(unwanted->name)));
    BASE_TRY(tab_resource_list(admin, &tab_profiles,
                               tab_list_prefix(instance, "appProfiles", admin->arena), &records,
                               &count));
    for (size_t i = 0; i < count; i++) {
        const Google__Bigtable__Admin__V2__AppProfile *profile = records[i].message;
        if (tab_profile_names(profile, ch_bytes_of(unwanted->name)))
            return base_status_make(BASE_FAILED_PRECONDITION, "App profile %.*s routes to %.*s",
                                    BASE_FMT(ch_bytes_of(profile->name)),
                                    BASE_FMT(ch_bytes_of(unwanted->name)));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status delete_cluster(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteClusterRequest *request = message;
    struct tab_resource record;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(tab_resource_get(admin, &tab_clusters, ch_bytes_of(request->name), &record));
    BASE_TRY(check_unused(admin, record.message));
    BASE_TRY(tab_backups_make_way(admin, ch_bytes_of(request->name)));
    BASE_TRY(tab_resource_delete(admin, &record));
    return tab_clusters_changed(admin,
                                tab_name_head(ch_bytes_of(request->name), TAB_INSTANCE_PARTS));
}

void tab_register_clusters(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_CLUSTER), create_cluster, true },
        { METHOD(GET_CLUSTER), get_cluster, false },
        { METHOD(LIST_CLUSTERS), list_clusters, false },
        { METHOD(LIST_HOT_TABLETS), tab_list_hot_tablets, false },
        { METHOD(UPDATE_CLUSTER), update_cluster, true },
        { METHOD(PARTIAL_UPDATE_CLUSTER), partial_update_cluster, true },
        { METHOD(DELETE_CLUSTER), delete_cluster, true },
    };
#undef METHOD
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_instance_admin__service,
                     methods, sizeof(methods) / sizeof(methods[0]));
}
