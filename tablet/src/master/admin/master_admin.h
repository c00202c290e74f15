/* master_admin.h: shared by the handlers of the admin API. Before a handler runs, master_admin.c
 * makes sure that this master leads, and that no other change is under way. */
#ifndef TAB_MASTER_ADMIN_H
#define TAB_MASTER_ADMIN_H

#include "google/bigtable/admin/v2/bigtable_instance_admin.pb-c.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.pb-c.h"
#include "google/longrunning/operations.pb-c.h"
#include "master/master.h"
#include "tablet/mark.h"

enum {
    TAB_TABLE_ID_MAX = 50,
    TAB_FAMILY_ID_MAX = 64,
    TAB_FAMILIES_MAX = 1000,
    TAB_MODIFICATIONS_MAX = 2 * TAB_FAMILIES_MAX, /* of one request */
    TAB_GC_RULE_MAX = 500,
    TAB_SPLIT_KEY_MAX = 4096,
    TAB_PARENT_MAX = 256,
    TAB_CHANGE_BYTES_MAX = 64 << 10, /* of a request that changes anything but a table */
    TAB_ADMIN_TIMEOUT_S = 60
};

struct tab_admin { /* one call */
    struct tab_master *master;
    ch_time deadline;
    struct base_arena *arena; /* requests and replies live in it */
    bool for_viewer;          /* The caller is a read-only administrator. */
    bool strict;              /* See TAB_STRICT_KEY. */
};
typedef struct base_status tab_admin_fn(struct tab_admin *admin, const void *request, void **reply);
struct tab_admin_method {
    int method; /* its index in the service */
    tab_admin_fn *fn;
    bool alone; /* it changes records: one such call at a time */
};
void tab_admin_handle(struct tab_master *master, const struct ch_service *service,
                      const struct tab_admin_method *methods, size_t count);

ch_time tab_admin_deadline(struct tab_master *master, const struct ch_call *call);
struct tab_marking tab_admin_marking(const struct tab_admin *admin);

/* ---- names; nothing here waits ---- */
/* [_a-zA-Z0-9][-_.a-zA-Z0-9]*, at most `max` bytes. */
struct base_status tab_check_id(const char *field, struct base_bytes id,
                                size_t max) BASE_MUST_CHECK;
/* Ids of instances and clusters: 6 to `max` of [-a-z0-9], a letter first, no hyphen last. */
struct base_status tab_check_short_id(const char *field, struct base_bytes id,
                                      size_t max) BASE_MUST_CHECK;
/* projects/P/instances/I */
struct base_status tab_check_parent(struct base_bytes parent) BASE_MUST_CHECK;
/* The first parts of a resource's name, or all if it has fewer. */
enum { TAB_PROJECT_PARTS = 2, TAB_INSTANCE_PARTS = 4, TAB_CLUSTER_PARTS = 6 };
struct base_bytes tab_name_head(struct base_bytes name, int parts);
/* The last part. */
struct base_bytes tab_name_id(struct base_bytes name);
/* Whether `kind`, such as "/tables/", follows those parts. */
bool tab_name_has(struct base_bytes name, int parts, const char *kind);
/* The prefix of the names in a list: "INSTANCE/kind/". For the instance "-" it covers all instances
 * of the project, and for "projects/-/instances/-" all there are. */
const char *tab_list_prefix(struct base_bytes parent, const char *kind, struct base_arena *arena);
/* Copies the fields that the mask names from `from` to `to`. INVALID_ARGUMENT: it names nothing, or
 * a field that is not in `changeable` (a NULL-terminated list) nor below one that is. */
struct base_status tab_apply_mask(ProtobufCMessage *to, const ProtobufCMessage *from,
                                  const Google__Protobuf__FieldMask *mask,
                                  const char *const *changeable,
                                  struct base_arena *arena) BASE_MUST_CHECK;
bool tab_mask_has(const Google__Protobuf__FieldMask *mask, const char *path); /* or below */

/* A hash of the message, as 16 hex digits. As an etag it changes when the message does. (Google's
 * Node client keeps an etag as ASCII.) */
const char *tab_digest(const ProtobufCMessage *message, struct base_arena *arena);
#define TAB_SET_ETAG(message, arena)                                          \
    do {                                                                      \
        (message)->etag = ch_data_of(BASE_BYTES_EMPTY);                       \
        (message)->etag = ch_data_str(tab_digest(&(message)->base, (arena))); \
    } while (0)

/* ---- tables; nothing here waits ---- */
/* FAILED_PRECONDITION: the table or one of its views has deletion_protection. */
struct base_status tab_check_unprotected(const Strata__Tablet__V1__TableMeta *table)
    BASE_MUST_CHECK;
struct base_status tab_check_view_unprotected(const Strata__Tablet__V1__TableMeta *table,
                                              size_t at) BASE_MUST_CHECK;
/* Checks a family and changes the table in place. `arena` holds what is new. */
struct base_status tab_add_family(Strata__Tablet__V1__TableMeta *table, struct base_bytes name,
                                  Google__Bigtable__Admin__V2__ColumnFamily *family,
                                  struct base_arena *arena) BASE_MUST_CHECK;
struct base_status tab_modify_family(
    Strata__Tablet__V1__TableMeta *table,
    const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest__Modification *change,
    struct base_arena *arena) BASE_MUST_CHECK;
struct base_status tab_set_locality(Strata__Tablet__V1__TableMeta *table,
                                    const Strata__Tablet__V1__SetLocalityRequest *request)
    BASE_MUST_CHECK;
/* `clusters` are those of the table's instance, or none if the view does not show them. */
Google__Bigtable__Admin__V2__Table *tab_table_reply(
    const Strata__Tablet__V1__TableMeta *table, int view,
    Google__Bigtable__Admin__V2__Cluster *const *clusters, size_t cluster_count,
    struct base_arena *arena);

/* ---- master_row_key.c; nothing here waits ---- */
/* Gives the table a row key schema, or with NULL and `force` removes it. It cannot change. */
struct base_status tab_set_row_key_schema(Strata__Tablet__V1__TableMeta *table,
                                          Google__Bigtable__Admin__V2__Type__Struct *schema,
                                          bool force, struct base_arena *arena) BASE_MUST_CHECK;
/* Fields and families are both columns in SQL, so no two may have one name. */
struct base_status tab_check_not_key_field(const Strata__Tablet__V1__TableMeta *table,
                                           struct base_bytes family) BASE_MUST_CHECK;

/* ---- master_stream.c ---- */
/* Turns the table's change stream on or off, or changes its retention. */
struct base_status tab_set_stream(struct tab_admin *admin, Strata__Tablet__V1__TableMeta *table,
                                  Google__Bigtable__Admin__V2__ChangeStreamConfig *config)
    BASE_MUST_CHECK;
/* For the stream of a table that has never had a write: lets readers start before the stream began,
 * but not before an earlier table of that name was deleted. */
struct base_status tab_backdate_stream(
    struct tab_admin *admin, Strata__Tablet__V1__TableMeta *table) CH_WAITS BASE_MUST_CHECK;
/* Lets clients read a new stream. All servers must know of it by now. */
struct base_status tab_start_stream(struct tab_admin *admin,
                                    Strata__Tablet__V1__TableMeta **table) CH_WAITS BASE_MUST_CHECK;

/* ---- shared by handlers ---- */
/* Deletes a table, its tablets and its policy. Only for methods that run `alone`. UNAVAILABLE: the
 * table no longer has the version of `known`. */
struct base_status tab_delete_table(struct tab_admin *admin,
                                    Strata__Tablet__V1__TableMeta *known) CH_WAITS BASE_MUST_CHECK;
/* The handler of GetAuthorizedView. */
struct base_status tab_get_view(struct tab_admin *admin, const void *message,
                                void **reply) CH_WAITS BASE_MUST_CHECK;
tab_admin_fn tab_list_hot_tablets; /* master_balance.c */
/* Completes a new cluster: checks it, and fills in name, size and storage. */
struct base_status tab_plan_cluster(const struct tab_admin *admin,
                                    Google__Bigtable__Admin__V2__Cluster *cluster,
                                    const char *instance, struct base_bytes id,
                                    bool is_first) BASE_MUST_CHECK;

/* The clusters of an instance, by name. An uncreated one has one, named after the cell. */
struct base_status tab_clusters_of(struct tab_admin *admin, struct base_bytes instance,
                                   Google__Bigtable__Admin__V2__Cluster ***clusters,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;
/* The same, but an uncreated instance exists only while it has tables. */
struct base_status tab_listed_clusters(struct tab_admin *admin, struct base_bytes instance,
                                       Google__Bigtable__Admin__V2__Cluster ***clusters,
                                       size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Sets the cluster that the replies of a new table name. */
struct base_status tab_set_cluster(struct tab_admin *admin,
                                   Strata__Tablet__V1__TableMeta *table) CH_WAITS BASE_MUST_CHECK;
/* The same for all tables of an instance whose clusters have changed. */
struct base_status tab_clusters_changed(struct tab_admin *admin,
                                        struct base_bytes instance) CH_WAITS BASE_MUST_CHECK;

/* Each kind of resource has a file that registers its methods. */
void tab_register_clusters(struct tab_master *master);
void tab_register_views(struct tab_master *master);
void tab_register_logical_views(struct tab_master *master);
void tab_register_profiles(struct tab_master *master);
void tab_register_policies(struct tab_master *master);

#endif
