/* master_resource.h: what the admin API keeps beside tables: instances, clusters, application
 * profiles, access policies and operations. Each is a message under a name, in METADATA's schema
 * rows (metadata_key.h). Only the master that leads changes them, one at a time. A master that no
 * longer leads, without noticing, fails on a row's version. */
#ifndef TAB_MASTER_RESOURCE_H
#define TAB_MASTER_RESOURCE_H

#include "master_admin.h"

struct tab_resource_kind {
    char letter; /* in the row's key */
    const char *what;
    const ProtobufCMessageDescriptor *descriptor;
};
extern const struct tab_resource_kind tab_instances, tab_clusters, tab_profiles, tab_policies,
    tab_operations, tab_logical_views;

struct tab_resource {
    struct tab_meta_row row;
    void *message; /* of the kind's type; changed in place, then put */
};

/* NOT_FOUND: "Cluster not found: NAME". */
struct base_status tab_resource_get(struct tab_admin *admin, const struct tab_resource_kind *kind,
                                    struct base_bytes name,
                                    struct tab_resource *record) CH_WAITS BASE_MUST_CHECK;
/* Those whose names start with `prefix`, by name. */
struct base_status tab_resource_list(struct tab_admin *admin, const struct tab_resource_kind *kind,
                                     const char *prefix, struct tab_resource **records,
                                     size_t *count) CH_WAITS BASE_MUST_CHECK;
/* One page of them, for a List method. A token is the last name of the previous page, and a `size`
 * of 0 means all. */
struct tab_page {
    void *messages;
    size_t count;
    ProtobufCBinaryData next_token;
};
struct base_status tab_resource_page(struct tab_admin *admin, const struct tab_resource *records,
                                     size_t count, int32_t size, ProtobufCBinaryData token,
                                     struct tab_page *page) BASE_MUST_CHECK;
/* A table's record. */
struct base_status tab_admin_table(struct tab_admin *admin, struct base_bytes name,
                                   Strata__Tablet__V1__TableMeta **table) CH_WAITS BASE_MUST_CHECK;
/* The records' messages, as a repeated field of a reply needs them. */
void *tab_resource_messages(const struct tab_resource *records, size_t count,
                            struct base_arena *arena);
/* ALREADY_EXISTS: "Cluster already exists: NAME". */
struct base_status tab_resource_create(struct tab_admin *admin,
                                       const struct tab_resource_kind *kind, struct base_bytes name,
                                       const void *message) CH_WAITS BASE_MUST_CHECK;
/* ABORTED: the record was changed since it was read. */
struct base_status tab_resource_put(struct tab_admin *admin,
                                    struct tab_resource *record) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_resource_delete(struct tab_admin *admin,
                                       const struct tab_resource *record) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_resource_delete_all(struct tab_admin *admin,
                                           const struct tab_resource_kind *kind,
                                           const char *prefix) CH_WAITS BASE_MUST_CHECK;

/* Deletes the policy of a resource that is being deleted. */
struct base_status tab_policy_forget(struct tab_admin *admin,
                                     struct base_bytes resource) CH_WAITS BASE_MUST_CHECK;
/* Deletes an instance's logical views. A dry run only fails with FAILED_PRECONDITION if one is
 * protected. */
struct base_status tab_logical_views_delete(struct tab_admin *admin, struct base_bytes instance,
                                            bool dry_run) CH_WAITS BASE_MUST_CHECK;
/* Whether an application profile routes to a cluster (its full name). */
bool tab_profile_names(const Google__Bigtable__Admin__V2__AppProfile *profile,
                       struct base_bytes cluster);

/* ---- operations ---- The public service does some changes in long-running operations. Here they
 * are done at once: the operation comes back done, and can be asked for again. */
Google__Protobuf__Timestamp *tab_admin_now(struct tab_admin *admin);
/* It is kept under the instance of `resource`, which is a name, until its project has too many. */
struct base_status tab_operation_reply(struct tab_admin *admin, ProtobufCBinaryData resource,
                                       const ProtobufCMessage *metadata,
                                       const ProtobufCMessage *response,
                                       void **reply) CH_WAITS BASE_MUST_CHECK;
void tab_register_operations(struct tab_master *master);

#endif
