/* master_logical_view.c: the logical views of BigtableInstanceAdmin. A view is the text of a query.
 * It is compiled when it is written, and again by each query that reads it (catalog/catalog.h).
 * Like a table, it may be in an instance that was never created. */
#include "catalog/catalog.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "master_quota.h"
#include "master_resource.h"
#include "tablet/mark.h"

enum { LOGICAL_VIEW_ID_MAX = 128 };

typedef Google__Bigtable__Admin__V2__LogicalView logical_view;

const struct tab_resource_kind tab_logical_views = {
    TAB_META_LOGICAL_VIEW, "Logical view", &google__bigtable__admin__v2__logical_view__descriptor
};

static struct base_status missing(void)
{
    return base_status_make(BASE_INVALID_ARGUMENT, "Error in field 'logical_view' : must be set");
}

static CH_WAITS struct base_status check_query(struct tab_admin *admin, const logical_view *view)
{
    Google__Bigtable__V2__PrepareQueryRequest request =
        GOOGLE__BIGTABLE__V2__PREPARE_QUERY_REQUEST__INIT;
    struct base_bytes name = ch_bytes_of(view->name);
    struct tab_catalog catalog = { admin->master->metadata, tab_name_head(name, TAB_INSTANCE_PARTS),
                                   admin->deadline, admin->arena, .view = tab_name_id(name) };
    struct sql_table table;
    request.query = view->query;
    struct sql_query *query = sql_open_prepare(&request);
    if (!base_bytes_eq_str(ch_bytes_of(view->etag), TAB_RESTORED_ETAG))
        sql_refuse_high_precisions(query);
    struct base_status status = tab_catalog_resolve(&catalog, query, &table);
    if (!base_failed(status))
        sql_compile(query, table);
    struct base_status own = sql_close(query);
    if (!base_failed(own))
        return status;
    base_status_free(&status);
    return base_status_wrap(own, "Error in field 'query' ");
}

static struct base_status check_etag(const logical_view *view, ProtobufCBinaryData etag)
{
    if (etag.len == 0 || base_bytes_eq(ch_bytes_of(etag), ch_bytes_of(view->etag)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_ABORTED, "Logical view %.*s was changed since its etag was read",
                            BASE_FMT(ch_bytes_of(view->name)));
}

static struct base_status check_unprotected(const logical_view *view)
{
    if (!view->deletion_protection)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "Logical view %.*s is protected against deletion. Set its "
                            "deletion_protection to false first",
                            BASE_FMT(ch_bytes_of(view->name)));
}

static CH_WAITS struct base_status remove_view(struct tab_admin *admin,
                                               const struct tab_resource *record)
{
    const logical_view *view = record->message;
    BASE_TRY(tab_policy_forget(admin, ch_bytes_of(view->name)));
    return tab_resource_delete(admin, record);
}

/* ---- requests ---- */

static CH_WAITS struct base_status create_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__CreateLogicalViewRequest *request = message;
    Google__Bigtable__Admin__V2__CreateLogicalViewMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_LOGICAL_VIEW_METADATA__INIT;
    struct base_bytes parent = ch_bytes_of(request->parent),
                      id = ch_bytes_of(request->logical_view_id);
    BASE_TRY(tab_check_parent(parent));
    BASE_TRY(tab_check_id("logical_view_id", id, LOGICAL_VIEW_ID_MAX));
    if (!request->logical_view)
        return missing();
    logical_view view = *request->logical_view;
    view.name = ch_data_str(base_arena_printf(admin->arena, "%.*s" TAB_LOGICAL_VIEWS_PART "%.*s",
                                              BASE_FMT(parent), BASE_FMT(id)));
    BASE_TRY(tab_master_check_id(admin->master, ch_bytes_of(view.name), admin->deadline));
    BASE_TRY(check_query(admin, &view));
    TAB_SET_ETAG(&view, admin->arena);
    BASE_TRY(tab_resource_create(admin, &tab_logical_views, ch_bytes_of(view.name), &view));
    metadata.original_request = (void *)request;
    metadata.start_time = metadata.end_time = tab_admin_now(admin);
    return tab_operation_reply(admin, view.name, &metadata.base, &view.base, reply);
}

static CH_WAITS struct base_status get_view(struct tab_admin *admin, const void *message,
                                            void **reply)
{
    const Google__Bigtable__Admin__V2__GetLogicalViewRequest *request = message;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_logical_views, ch_bytes_of(request->name), &record));
    *reply = record.message;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_views(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Bigtable__Admin__V2__ListLogicalViewsRequest *request = message;
    Google__Bigtable__Admin__V2__ListLogicalViewsResponse *response = *reply =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListLogicalViewsResponse,
                   google__bigtable__admin__v2__list_logical_views_response);
    struct base_bytes parent = ch_bytes_of(request->parent);
    struct tab_resource *records;
    size_t count;
    struct tab_page page;
    BASE_TRY(tab_check_parent(parent));
    BASE_TRY(tab_resource_list(admin, &tab_logical_views,
                               tab_list_prefix(parent, "logicalViews", admin->arena), &records,
                               &count));
    BASE_TRY(
        tab_resource_page(admin, records, count, request->page_size, request->page_token, &page));
    response->logical_views = page.messages;
    response->n_logical_views = page.count;
    response->next_page_token = page.next_token;
    return BASE_STATUS_OK;
}

/* Without a mask, the fields that are set count. A query that stays is not compiled, so a view
 * whose table is gone can still lose its protection. */
static CH_WAITS struct base_status update_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    static const char *const changeable[] = { "query", "deletion_protection", "etag", NULL };
    const Google__Bigtable__Admin__V2__UpdateLogicalViewRequest *request = message;
    Google__Bigtable__Admin__V2__UpdateLogicalViewMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_LOGICAL_VIEW_METADATA__INIT;
    const logical_view *wanted = request->logical_view;
    const Google__Protobuf__FieldMask *mask = request->update_mask;
    bool all = tab_mask_has(mask, "*");
    struct tab_resource record;
    if (!wanted)
        return missing();
    BASE_TRY(tab_resource_get(admin, &tab_logical_views, ch_bytes_of(wanted->name), &record));
    logical_view *view = record.message;
    struct base_bytes before = ch_bytes_of(view->query);
    BASE_TRY(check_etag(view, wanted->etag));
    if (mask && mask->n_paths && !all) {
        BASE_TRY(tab_apply_mask(&view->base, &wanted->base, mask, changeable, admin->arena));
    } else {
        if (all || wanted->query.len)
            view->query = wanted->query;
        if (all || wanted->deletion_protection)
            view->deletion_protection = wanted->deletion_protection;
    }
    if (!base_bytes_eq(before, ch_bytes_of(view->query)))
        BASE_TRY(check_query(admin, view));
    if (view->query.len > before.len)
        BASE_TRY(tab_quota_record(admin->master, tab_logical_views.letter, tab_logical_views.what,
                                  false, view->query.len - before.len, admin->deadline));
    TAB_SET_ETAG(view, admin->arena);
    BASE_TRY(tab_resource_put(admin, &record));
    metadata.original_request = (void *)request;
    metadata.start_time = metadata.end_time = tab_admin_now(admin);
    return tab_operation_reply(admin, view->name, &metadata.base, &view->base, reply);
}

static CH_WAITS struct base_status delete_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteLogicalViewRequest *request = message;
    struct tab_resource record;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(tab_resource_get(admin, &tab_logical_views, ch_bytes_of(request->name), &record));
    BASE_TRY(check_etag(record.message, request->etag));
    BASE_TRY(check_unprotected(record.message));
    return remove_view(admin, &record);
}

/* ---- for DeleteInstance ---- */

struct base_status tab_logical_views_delete(struct tab_admin *admin, struct base_bytes instance,
                                            bool dry_run)
{
    struct tab_resource *records;
    size_t count;
    BASE_TRY(tab_resource_list(
        admin, &tab_logical_views,
        base_arena_printf(admin->arena, "%.*s" TAB_LOGICAL_VIEWS_PART, BASE_FMT(instance)),
        &records, &count));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(dry_run ? check_unprotected(records[i].message) : remove_view(admin, &records[i]));
    return BASE_STATUS_OK;
}

void tab_register_logical_views(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_LOGICAL_VIEW), create_view, true },
        { METHOD(GET_LOGICAL_VIEW), get_view, false },
        { METHOD(LIST_LOGICAL_VIEWS), list_views, false },
        { METHOD(UPDATE_LOGICAL_VIEW), update_view, true },
        { METHOD(DELETE_LOGICAL_VIEW), delete_view, true },
    };
#undef METHOD
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_instance_admin__service,
                     methods, sizeof(methods) / sizeof(methods[0]));
}
