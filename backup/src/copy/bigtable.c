/* bigtable.c: Bigtable's resources in a backup (see resources.h), through the admin API.
 *
 * Instances, clusters, app profiles and views have Google's standard methods, whose names and
 * fields follow from the resource's noun (AIP-131 to AIP-133). So one table serves them all. */
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "resources.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/locality.h"
#include "tablet/mark.h"

#define INSTANCE_ADMIN (&google__bigtable__admin__v2__bigtable_instance_admin__service)
#define TABLE_ADMIN (&google__bigtable__admin__v2__bigtable_table_admin__service)
#define FAMILIES "/columnFamilies/"
#define MATERIALIZED_VIEWS "/materializedViews/"
#define ALL_INSTANCES BASE_BYTES_LIT("projects/-/instances/-")

enum { QUERY_SHOWN = 64 << 10 };

typedef Google__Bigtable__Admin__V2__Cluster bt_cluster;
typedef Google__Iam__V1__Policy iam_policy;

static const struct standard {
    const struct ch_service *service;
    const char *noun, *field;
} standards[] = {
    [BAK__KIND(INSTANCE)] = { INSTANCE_ADMIN, "Instance", "instance" },
    [BAK__KIND(CLUSTER)] = { INSTANCE_ADMIN, "Cluster", "cluster" },
    [BAK__KIND(APP_PROFILE)] = { INSTANCE_ADMIN, "AppProfile", "app_profile" },
    [BAK__KIND(AUTHORIZED_VIEW)] = { TABLE_ADMIN, "AuthorizedView", "authorized_view" },
    [BAK__KIND(LOGICAL_VIEW)] = { INSTANCE_ADMIN, "LogicalView", "logical_view" },
    [BAK__KIND(MATERIALIZED_VIEW)] = { INSTANCE_ADMIN, "MaterializedView", "materialized_view" },
};

/* ---- names ---- */

struct name {
    struct base_bytes parent, id;
};

/* Splits "PARENT/COLLECTION/ID". The servers check the pieces. */
static struct name name_split(ProtobufCBinaryData name)
{
    const uint8_t *last = name.len ? memrchr(name.data, '/', name.len) : NULL;
    const uint8_t *before = last ? memrchr(name.data, '/', (size_t)(last - name.data)) : NULL;
    if (!before)
        return (struct name){ 0 };
    return (struct name){ base_bytes(name.data, (size_t)(before - name.data)),
                          base_bytes(last + 1, name.len - (size_t)(last + 1 - name.data)) };
}

static struct base_bytes name_join(struct bak__resources *r, struct base_bytes parent,
                                   const char *collection, struct base_bytes id)
{
    return base_bytes_str(
        base_arena_printf(r->arena, "%.*s%s%.*s", BASE_FMT(parent), collection, BASE_FMT(id)));
}

struct base_bytes bak__materialized_name(struct bak__resources *r, struct base_bytes stored)
{
    struct name view = name_split(ch_data_of(stored));
    if (!base_bytes_eq(stored, name_join(r, view.parent, MATERIALIZED_VIEWS, view.id)))
        return BASE_BYTES_EMPTY;
    return name_join(r, name_split(ch_data_of(view.parent)).parent, MATERIALIZED_VIEWS, view.id);
}

/* ---- methods and fields by name ---- */

static const struct ch_method *method_of(const struct ch_service *service, const char *name)
{
    size_t i = 0;
    while (i < service->method_count && strcmp(service->methods[i].name, name) != 0)
        i++;
    BASE_ASSERT(i < service->method_count);
    return &service->methods[i];
}

static ProtobufCMessage *request_new(struct bak__resources *r, const struct ch_method *method)
{
    ProtobufCMessage *request = base_arena_alloc(r->arena, method->request->sizeof_message);
    protobuf_c_message_init(method->request, request);
    return request;
}

/* NULL: the message has no such field. */
static void *member(void *message, const char *name)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
        ((ProtobufCMessage *)message)->descriptor, name);
    return field ? (char *)message + field->offset : NULL;
}

static void text_set(void *message, const char *name, struct base_bytes text)
{
    ProtobufCBinaryData *field = member(message, name);
    if (field)
        *field = ch_data_of(text);
}

static CH_WAITS struct base_status call(struct bak__resources *r, const struct ch_method *method,
                                        const void *request, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(r->env, BAK__RESOURCE_S * CH_S),
                                       .wait_for_ready = true };
    return ch_client_call(r->cell->admin, method, request, &options, r->arena, reply);
}

/* Clears what the server assigns. The rest creates the resource, and compares two of them. */
static void *portable(ProtobufCMessage *message)
{
    void **created = member(message, "create_time");
    bt_cluster *cluster = (bt_cluster *)message;
    text_set(message, "name", BASE_BYTES_EMPTY);
    text_set(message, "etag", BASE_BYTES_EMPTY);
    if (created)
        *created = NULL;
    if (message->descriptor == &google__bigtable__admin__v2__cluster__descriptor &&
        cluster->config_case) /* it is autoscaled */
        cluster->serve_nodes = 0;
    return message;
}

static CH_WAITS struct base_status policy_get(struct bak__resources *r, struct base_bytes name,
                                              iam_policy **policy)
{
    Google__Iam__V1__GetIamPolicyRequest request = GOOGLE__IAM__V1__GET_IAM_POLICY_REQUEST__INIT;
    request.resource = ch_data_of(name);
    return call(r, method_of(TABLE_ADMIN, "GetIamPolicy"), &request, policy);
}

static bool is_empty(const iam_policy *policy)
{
    return !policy->n_bindings && !policy->n_audit_configs;
}

/* ---- reading ---- */

/* The parent was deleted meanwhile. */
static struct base_status unless_gone(struct base_status status)
{
    return base_status_unless(status, BASE_NOT_FOUND);
}

static CH_WAITS struct base_status policy_read(struct bak__resources *r, struct base_bytes name,
                                               struct base_bytes stored)
{
    iam_policy *policy;
    struct base_status status = policy_get(r, name, &policy);
    if (!base_failed(status) && !is_empty(policy))
        bak__resource_add(r, BAK__KIND(POLICY), stored,
                          ch_proto_bytes(r->arena, portable(&policy->base)));
    return unless_gone(status);
}

/* A materialized view's name in the manifest. Empty: it is gone, or the backup lacks its table. */
static CH_WAITS struct base_status name_below_table(struct bak__resources *r,
                                                    struct base_bytes view,
                                                    struct base_bytes *stored)
{
    struct base_bytes table;
    struct base_status status =
        tab_view_source_read(r->env, r->cell->naming, r->cell->name, view,
                             ch_in(r->env, BAK__RESOURCE_S * CH_S), r->arena, &table);
    *stored = BASE_BYTES_EMPTY;
    for (size_t i = 0; !base_failed(status) && i < r->manifest->n_parts; i++)
        if (base_bytes_eq(ch_bytes_of(r->manifest->parts[i]->name), table))
            *stored = name_join(r, table, MATERIALIZED_VIEWS, name_split(ch_data_of(view)).id);
    return base_status_unless(status, BASE_NOT_FOUND);
}

/* Adds the parent's resources of one kind. Without a page size, our servers list all at once. */
static CH_WAITS struct base_status list(struct bak__resources *r,
                                        Strata__Backup__V1__Resource__Kind kind,
                                        struct base_bytes parent)
{
    const struct standard *standard = &standards[kind];
    const struct ch_method *method =
        method_of(standard->service, base_arena_printf(r->arena, "List%ss", standard->noun));
    ProtobufCMessage *request = request_new(r, method), *reply;
    text_set(request, "parent", parent);
    if (kind == BAK__KIND(AUTHORIZED_VIEW))
        ((Google__Bigtable__Admin__V2__ListAuthorizedViewsRequest *)request)->view =
            GOOGLE__BIGTABLE__ADMIN__V2__AUTHORIZED_VIEW__RESPONSE_VIEW__FULL;
    struct base_status status = call(r, method, request, &reply);
    if (base_failed(status))
        return unless_gone(status);
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
        method->reply, base_arena_printf(r->arena, "%ss", standard->field));
    ProtobufCMessage **all = *(ProtobufCMessage ***)member(reply, field->name);
    size_t count = *(size_t *)(void *)((char *)reply + field->quantifier_offset);
    for (size_t i = 0; i < count; i++) {
        struct base_bytes name = ch_bytes_of(*(ProtobufCBinaryData *)member(all[i], "name"));
        struct base_bytes stored = name;
        if (kind == BAK__KIND(MATERIALIZED_VIEW))
            BASE_TRY(name_below_table(r, name, &stored));
        if (!stored.len)
            continue;
        bak__resource_add(r, kind, stored, ch_proto_bytes(r->arena, portable(all[i])));
        if (kind == BAK__KIND(INSTANCE)) { /* its first cluster must follow it */
            BASE_TRY(list(r, BAK__KIND(CLUSTER), name));
            BASE_TRY(list(r, BAK__KIND(APP_PROFILE), name));
        }
        if (kind != BAK__KIND(CLUSTER) && kind != BAK__KIND(APP_PROFILE))
            BASE_TRY(policy_read(r, name, stored));
    }
    return BASE_STATUS_OK;
}

struct base_status bak__instances_read(struct bak__resources *r)
{
    return list(r, BAK__KIND(INSTANCE), BASE_BYTES_LIT("projects/-"));
}

/* They may be in instances that were never created. */
struct base_status bak__logical_views_read(struct bak__resources *r)
{
    return list(r, BAK__KIND(LOGICAL_VIEW), ALL_INSTANCES);
}

static CH_WAITS struct base_status table_read(struct bak__resources *r, struct base_bytes table,
                                              const struct tab_localities *localities)
{
    for (size_t i = 0; i < localities->count; i++) {
        const Strata__Tablet__V1__SetLocalityRequest *one = &localities->all[i];
        if (base_bytes_eq(ch_bytes_of(one->table), table))
            bak__resource_add(
                r, BAK__KIND(LOCALITY), name_join(r, table, FAMILIES, ch_bytes_of(one->family)),
                base_bytes_dup(r->arena, base_bytes(&(uint8_t){ (uint8_t)one->locality }, 1)));
    }
    BASE_TRY(list(r, BAK__KIND(AUTHORIZED_VIEW), table));
    return policy_read(r, table, table);
}

struct base_status bak__table_resources_read(struct bak__resources *r)
{
    struct tab_localities localities;
    bool first = true;
    for (size_t i = 0; i < r->manifest->n_parts; i++) {
        if (!r->manifest->parts[i]->table)
            continue;
        if (first)
            BASE_TRY(tab_localities_read(r->env, r->cell->naming, r->cell->name,
                                         ch_in(r->env, BAK__RESOURCE_S * CH_S), r->arena,
                                         &localities));
        first = false;
        BASE_TRY(table_read(r, ch_bytes_of(r->manifest->parts[i]->name), &localities));
    }
    return first ? BASE_STATUS_OK : list(r, BAK__KIND(MATERIALIZED_VIEW), ALL_INSTANCES);
}

/* ---- writing ---- */

static struct base_status decode(struct bak__resources *r, const ProtobufCMessageDescriptor *type,
                                 const bak__resource *resource, void *message)
{
    return ch_proto_decode(type, ch_bytes_of(resource->value), r->arena, message);
}

static struct base_status compare(ProtobufCMessage *present, const ProtobufCMessage *wanted)
{
    return ch_proto_equal(portable(present), wanted)
               ? BASE_STATUS_OK
               : base_status_make(BASE_ALREADY_EXISTS, "it differs");
}

/* An instance cannot be created without a cluster. */
static struct base_status cluster_attach(struct bak__resources *r, const bak__resource *cluster,
                                         Google__Bigtable__Admin__V2__CreateInstanceRequest *to)
{
    if (!cluster || cluster->kind != BAK__KIND(CLUSTER))
        return base_status_make(BASE_INVALID_ARGUMENT, "the backup has no cluster of it");
    Google__Bigtable__Admin__V2__CreateInstanceRequest__ClustersEntry *entry =
        CH_MESSAGE(r->arena, Google__Bigtable__Admin__V2__CreateInstanceRequest__ClustersEntry,
                   google__bigtable__admin__v2__create_instance_request__clusters_entry);
    entry->key = ch_data_of(name_split(cluster->name).id);
    to->clusters = base_arena_memdup(r->arena, &entry, sizeof(void *));
    to->n_clusters = 1;
    return decode(r, &google__bigtable__admin__v2__cluster__descriptor, cluster, &entry->value);
}

static CH_WAITS struct base_status standard_get(struct bak__resources *r,
                                                Strata__Backup__V1__Resource__Kind kind,
                                                struct base_bytes name, ProtobufCMessage **found)
{
    const struct ch_method *get = method_of(
        standards[kind].service, base_arena_printf(r->arena, "Get%s", standards[kind].noun));
    ProtobufCMessage *request = request_new(r, get);
    text_set(request, "name", name);
    struct base_status status = call(r, get, request, found);
    if (base_failed(status))
        *found = NULL;
    return unless_gone(status);
}

/* It does not wait for the operation, which lasts as long as a materialized view's fill. */
static CH_WAITS struct base_status standard_write(struct bak__resources *r,
                                                  const bak__resource *resource,
                                                  const bak__resource *next)
{
    const struct standard *standard = &standards[resource->kind];
    const struct ch_method *create =
        method_of(standard->service, base_arena_printf(r->arena, "Create%s", standard->noun));
    struct name name = name_split(resource->name);
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(create->request, standard->field);
    ProtobufCMessage *request = request_new(r, create), *wanted, *reply;
    BASE_TRY(decode(r, field->descriptor, resource, &wanted));
    BASE_TRY(standard_get(r, resource->kind, ch_bytes_of(resource->name), &reply));
    /* A default profile that nobody has set gives way to a new one. Any other is ALREADY_EXISTS. */
    if (reply &&
        (resource->kind != BAK__KIND(APP_PROFILE) || ch_proto_equal(portable(reply), wanted)))
        return compare(reply, wanted);
    text_set(request, "parent", name.parent);
    text_set(request, base_arena_printf(r->arena, "%s_id", standard->field), name.id);
    *(ProtobufCMessage **)member(request, standard->field) = wanted;
    /* A view that does not name its rules for NULL is an older one, and must keep its own. */
    Google__Bigtable__Admin__V2__MaterializedView *view =
        resource->kind == BAK__KIND(MATERIALIZED_VIEW) ? (void *)wanted : NULL;
    if (view)
        view->_strata_omits_nulls_case =
            GOOGLE__BIGTABLE__ADMIN__V2__MATERIALIZED_VIEW___STRATA_OMITS_NULLS_STRATA_OMITS_NULLS;
    if (resource->kind == BAK__KIND(LOGICAL_VIEW))
        text_set(wanted, "etag", BASE_BYTES_LIT(TAB_RESTORED_ETAG));
    if (resource->kind == BAK__KIND(INSTANCE))
        BASE_TRY(cluster_attach(r, next, (void *)request));
    struct base_status status = call(r, create, request, &reply);
    ProtobufCBinaryData *query = member(wanted, "query");
    if (!query || !base_failed(status))
        return status;
    /* Nothing else shows a backup's views, and the user may want to repair this one. */
    return base_status_wrap(status, "its query is \"%s\"",
                            base_bytes_show(r->arena, ch_bytes_of(*query), QUERY_SHOWN));
}

static CH_WAITS struct base_status policy_write(struct bak__resources *r,
                                                const bak__resource *resource)
{
    Google__Iam__V1__SetIamPolicyRequest request = GOOGLE__IAM__V1__SET_IAM_POLICY_REQUEST__INIT;
    iam_policy *present;
    BASE_TRY(decode(r, &google__iam__v1__policy__descriptor, resource, &request.policy));
    BASE_TRY(policy_get(r, ch_bytes_of(resource->name), &present));
    if (!is_empty(present))
        return compare(&present->base, &request.policy->base);
    request.resource = resource->name;
    request.policy->etag = present->etag;
    return call(r, method_of(TABLE_ADMIN, "SetIamPolicy"), &request, &present);
}

static CH_WAITS struct base_status locality_write(struct bak__resources *r,
                                                  const bak__resource *resource)
{
    Strata__Tablet__V1__SetLocalityRequest request = STRATA__TABLET__V1__SET_LOCALITY_REQUEST__INIT;
    struct name name = name_split(resource->name);
    void *reply;
    if (resource->value.len != 1)
        return base_status_make(BASE_INVALID_ARGUMENT, "there is no such locality");
    request.table = ch_data_of(name.parent);
    request.family = ch_data_of(name.id);
    request.locality = resource->value.data[0];
    return call(r, method_of(&strata__tablet__v1__tabletmaster__service, "SetLocality"), &request,
                &reply);
}

struct base_status bak__check_no_view(struct bak__resources *r, ProtobufCBinaryData table)
{
    struct name name = name_split(table);
    ProtobufCMessage *logical, *materialized;
    BASE_TRY(standard_get(r, BAK__KIND(LOGICAL_VIEW),
                          name_join(r, name.parent, "/logicalViews/", name.id), &logical));
    BASE_TRY(standard_get(r, BAK__KIND(MATERIALIZED_VIEW),
                          name_join(r, name.parent, MATERIALIZED_VIEWS, name.id), &materialized));
    if (!logical && !materialized)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "a %s view has the ID of %.*s. Nothing was written. Delete the "
                            "view, or restore the table under another name",
                            logical ? "logical" : "materialized", BASE_FMT(ch_bytes_of(table)));
}

struct base_status bak__bigtable_resource_write(struct bak__resources *r,
                                                const bak__resource *resource,
                                                const bak__resource *next)
{
    size_t kind = (size_t)resource->kind;
    if (base_bytes_starts_with(ch_bytes_of(resource->name), BASE_BYTES_LIT(TAB_OWN_INSTANCE "/")) ||
        base_bytes_eq_str(ch_bytes_of(resource->name), TAB_OWN_INSTANCE))
        return base_status_make(BASE_INVALID_ARGUMENT, "this instance is the cluster's own");
    if (resource->kind == BAK__KIND(POLICY))
        return policy_write(r, resource);
    if (resource->kind == BAK__KIND(LOCALITY))
        return locality_write(r, resource);
    if (kind < sizeof(standards) / sizeof(standards[0]) && standards[kind].noun)
        return standard_write(r, resource, next);
    return base_status_make(BASE_UNIMPLEMENTED, "it needs a later version of Strata");
}
