/* requests.c: the materialized views of BigtableInstanceAdmin. See views.h. */
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "materialized/mview.h"
#include "metadata/times.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "views.h"

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define HAS_RULE \
    GOOGLE__BIGTABLE__ADMIN__V2__MATERIALIZED_VIEW___STRATA_OMITS_NULLS_STRATA_OMITS_NULLS

enum { VIEW_ID_MAX = 128, MVIEWS_MAX = 50 }; /* of an instance */

typedef Strata__Tablet__V1__TableMeta table_meta;
typedef Google__Bigtable__Admin__V2__MaterializedView shown_view;
typedef Google__Bigtable__Admin__V2__CreateMaterializedViewMetadata creation;

/* ---- records ---- */

struct base_status tab_mview_get(struct tab_admin *admin, struct base_bytes name, table_meta **view)
{
    BASE_TRY(tab_mview_name_check(name));
    return tab_meta_get_table(admin->master->metadata, name, admin->deadline, admin->arena, view,
                              NULL);
}

static CH_WAITS struct base_status views_of(struct tab_admin *admin, struct base_bytes instance,
                                            table_meta ***views, size_t *count)
{
    return tab_meta_list_mviews(admin->master->metadata,
                                tab_list_prefix(instance, "materializedViews", admin->arena),
                                admin->deadline, admin->arena, views, count);
}

static shown_view *show(const table_meta *view, struct base_arena *arena)
{
    shown_view *shown =
        CH_MESSAGE(arena, shown_view, google__bigtable__admin__v2__materialized_view);
    shown->name = view->name;
    shown->query = view->materialized->query;
    shown->deletion_protection = view->deletion_protection;
    if (view->materialized->omits_nulls) {
        shown->_strata_omits_nulls_case = HAS_RULE;
        shown->strata_omits_nulls = true;
    }
    TAB_SET_ETAG(shown, arena);
    return shown;
}

static struct base_status check_etag(const shown_view *view, ProtobufCBinaryData etag)
{
    if (etag.len == 0 || base_bytes_eq(ch_bytes_of(etag), ch_bytes_of(view->etag)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_ABORTED,
                            "Materialized view %.*s was changed since its etag was read",
                            BASE_FMT(ch_bytes_of(view->name)));
}

/* The request has taken effect, whatever happens here. */
static CH_WAITS void complete(struct tab_admin *admin, struct base_bytes name)
{
    if (base_status_drop(tab_mviews_complete(admin, tab_name_head(name, TAB_INSTANCE_PARTS))) !=
        BASE_OK)
        tab_master_poke(admin->master);
}

/* ---- creating ---- */

static CH_WAITS struct base_status check_room(struct tab_admin *admin, struct base_bytes name)
{
    table_meta **views;
    size_t count;
    BASE_TRY(views_of(admin, tab_name_head(name, TAB_INSTANCE_PARTS), &views, &count));
    for (size_t i = 0; i < count; i++)
        if (base_bytes_eq(ch_bytes_of(views[i]->name), name))
            return base_status_make(BASE_ALREADY_EXISTS, "Materialized view already exists: %.*s",
                                    BASE_FMT(name));
    if (count >= MVIEWS_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "An instance has at most %d materialized views. Delete one first",
                                MVIEWS_MAX);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status define(struct tab_admin *admin, table_meta *view,
                                          const shown_view *wanted)
{
    struct tab_catalog catalog = { admin->master->metadata,
                                   tab_name_head(ch_bytes_of(view->name), TAB_INSTANCE_PARTS),
                                   admin->deadline, admin->arena };
    Strata__Tablet__V1__MaterializedMeta *meta = view->materialized = CH_MESSAGE(
        admin->arena, Strata__Tablet__V1__MaterializedMeta, strata__tablet__v1__materialized_meta);
    meta->query = wanted->query;
    /* Only a restore or a copy from Strata names the rules for NULL. */
    BASE_TRY(tab_mview_define(&catalog, meta, wanted->_strata_omits_nulls_case == HAS_RULE));
    for (size_t i = 0; i < meta->stored->n_families; i++)
        BASE_TRY(
            tab_add_family(view, ch_bytes_of(meta->stored->families[i]->name), NULL, admin->arena));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status create_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__CreateMaterializedViewRequest *request = message;
    creation metadata = GOOGLE__BIGTABLE__ADMIN__V2__CREATE_MATERIALIZED_VIEW_METADATA__INIT;
    struct base_bytes parent = ch_bytes_of(request->parent),
                      id = ch_bytes_of(request->materialized_view_id);
    BASE_TRY(tab_check_parent(parent));
    BASE_TRY(tab_check_id("materialized_view_id", id, VIEW_ID_MAX));
    if (!request->materialized_view)
        return INVALID("Error in field 'materialized_view' : must be set");
    struct base_bytes name = base_bytes_str(base_arena_printf(
        admin->arena, "%.*s" TAB_MVIEWS_PART "%.*s", BASE_FMT(parent), BASE_FMT(id)));
    table_meta view = tab_mview_table(name);
    view.deletion_protection = request->materialized_view->deletion_protection;
    BASE_TRY(base_status_wrap(define(admin, &view, request->materialized_view),
                              "Error in field 'query' "));
    /* A restore or a copy asks for the rules that its view had, which may be the older ones. */
    view.materialized->omits_nulls = !request->materialized_view->_strata_omits_nulls_case ||
                                     request->materialized_view->strata_omits_nulls;
    BASE_TRY(check_room(admin, name));
    BASE_TRY(tab_set_cluster(admin, &view));
    metadata.original_request = (void *)request;
    metadata.start_time = tab_admin_now(admin);
    BASE_TRY(tab_master_put_table(admin->master, &view, BASE_BYTES_EMPTY, admin->deadline));
    complete(admin, name);
    BASE_TRY(tab_operation_reply(admin, view.name, &metadata.base, &show(&view, admin->arena)->base,
                                 reply));
    return tab_mview_show_operation(admin, *reply);
}

struct base_status tab_mview_show_operation(struct tab_admin *admin,
                                            Google__Longrunning__Operation *operation)
{
    const ProtobufCMessageDescriptor *type =
        &google__bigtable__admin__v2__create_materialized_view_metadata__descriptor;
    creation *metadata;
    shown_view *shown;
    table_meta *view = NULL;
    if (!base_bytes_eq_str(tab_name_id(ch_bytes_of(operation->metadata->type_url)), type->name))
        return BASE_STATUS_OK;
    BASE_TRY(ch_proto_decode(type, ch_bytes_of(operation->metadata->value), admin->arena,
                             (ProtobufCMessage **)&metadata));
    BASE_TRY(ch_proto_decode(&google__bigtable__admin__v2__materialized_view__descriptor,
                             ch_bytes_of(operation->response->value), admin->arena,
                             (ProtobufCMessage **)&shown));
    BASE_TRY(
        base_status_unless(tab_mview_get(admin, ch_bytes_of(shown->name), &view), BASE_NOT_FOUND));
    if (!view) {
        operation->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR;
        operation->error = CH_MESSAGE(admin->arena, Google__Rpc__Status, google__rpc__status);
        operation->error->code = BASE_NOT_FOUND;
        operation->error->message = ch_data_str("The materialized view was deleted");
    } else if (view->materialized->filled_us) {
        metadata->end_time = tab_timestamp(view->materialized->filled_us, admin->arena);
        operation->metadata = ch_any_of(admin->arena, &metadata->base);
    } else {
        operation->done = false;
        operation->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT__NOT_SET;
    }
    return BASE_STATUS_OK;
}

struct filling {
    uint64_t table;
    int64_t now_us;
};

static struct base_status set_filled(void *self, table_meta *view, struct base_arena *arena,
                                     bool *keep)
{
    const struct filling *filling = self;
    *keep = view->id != filling->table || view->materialized->filled_us;
    view->materialized->filled_us = filling->now_us;
    view->version++;
    return BASE_STATUS_OK;
}

/* The servers are not told, because one that takes a view for unfilled reads its record again. */
static CH_WAITS struct base_status mark_filled(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Strata__Tablet__V1__MarkViewFilledRequest *request = message;
    struct filling filling = { request->table, ch_wall_us(admin->master->env) };
    table_meta *view;
    *reply = CH_MESSAGE(admin->arena, Strata__Tablet__V1__MarkViewFilledReply,
                        strata__tablet__v1__mark_view_filled_reply);
    BASE_TRY(tab_mview_name_check(ch_bytes_of(request->name)));
    return tab_master_change_record(admin->master, ch_bytes_of(request->name), set_filled, &filling,
                                    admin->deadline, admin->arena, &view);
}

/* ---- reading ---- */

static CH_WAITS struct base_status get_view(struct tab_admin *admin, const void *message,
                                            void **reply)
{
    const Google__Bigtable__Admin__V2__GetMaterializedViewRequest *request = message;
    table_meta *view;
    BASE_TRY(tab_mview_get(admin, ch_bytes_of(request->name), &view));
    *reply = show(view, admin->arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_views(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Bigtable__Admin__V2__ListMaterializedViewsRequest *request = message;
    Google__Bigtable__Admin__V2__ListMaterializedViewsResponse *page = *reply =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListMaterializedViewsResponse,
                   google__bigtable__admin__v2__list_materialized_views_response);
    table_meta **views;
    size_t count;
    if (request->page_size < 0)
        return INVALID("page_size must not be negative");
    BASE_TRY(tab_check_parent(ch_bytes_of(request->parent)));
    BASE_TRY(views_of(admin, ch_bytes_of(request->parent), &views, &count));
    page->materialized_views = BASE_NEW_ARRAY(admin->arena, shown_view *, count);
    for (size_t i = 0; i < count && page->next_page_token.len == 0; i++) {
        if (request->page_size && page->n_materialized_views == (size_t)request->page_size)
            page->next_page_token = views[i - 1]->name;
        else if (base_bytes_cmp(ch_bytes_of(views[i]->name), ch_bytes_of(request->page_token)) > 0)
            page->materialized_views[page->n_materialized_views++] = show(views[i], admin->arena);
    }
    return BASE_STATUS_OK;
}

/* ---- changing ---- */

/* Without a mask, the fields that are set count. */
static struct base_status update(void *self, table_meta *view, struct base_arena *arena, bool *keep)
{
    static const char *const changeable[] = { "query", "deletion_protection", "etag", NULL };
    const Google__Bigtable__Admin__V2__UpdateMaterializedViewRequest *request = self;
    const Google__Protobuf__FieldMask *mask = request->update_mask;
    const shown_view *wanted = request->materialized_view;
    shown_view *shown = show(view, arena);
    bool all = tab_mask_has(mask, "*");
    BASE_TRY(check_etag(shown, wanted->etag));
    if (mask && mask->n_paths && !all) {
        BASE_TRY(tab_apply_mask(&shown->base, &wanted->base, mask, changeable, arena));
    } else {
        shown->query = wanted->query.len ? wanted->query : shown->query;
        shown->deletion_protection =
            wanted->deletion_protection || (shown->deletion_protection && !all);
    }
    if (!base_bytes_eq(ch_bytes_of(shown->query), ch_bytes_of(view->materialized->query)))
        return INVALID("Error in field 'query' : it cannot be changed. Create another view");
    view->deletion_protection = shown->deletion_protection;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status update_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__UpdateMaterializedViewRequest *request = message;
    Google__Bigtable__Admin__V2__UpdateMaterializedViewMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_MATERIALIZED_VIEW_METADATA__INIT;
    table_meta *view;
    if (!request->materialized_view)
        return INVALID("Error in field 'materialized_view' : must be set");
    struct base_bytes name = ch_bytes_of(request->materialized_view->name);
    BASE_TRY(tab_mview_name_check(name));
    BASE_TRY(tab_master_change_record(admin->master, name, update, (void *)request, admin->deadline,
                                      admin->arena, &view));
    metadata.original_request = (void *)request;
    metadata.start_time = metadata.end_time = tab_admin_now(admin);
    return tab_operation_reply(admin, view->name, &metadata.base, &show(view, admin->arena)->base,
                               reply);
}

/* ---- deleting ---- */

static struct base_status check_unprotected(const table_meta *view)
{
    if (!view->deletion_protection)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "Materialized view %.*s is protected against deletion. Set its "
                            "deletion_protection to false first",
                            BASE_FMT(ch_bytes_of(view->name)));
}

static CH_WAITS struct base_status delete_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteMaterializedViewRequest *request = message;
    table_meta *view;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(tab_mview_get(admin, ch_bytes_of(request->name), &view));
    BASE_TRY(check_etag(show(view, admin->arena), request->etag));
    BASE_TRY(check_unprotected(view));
    BASE_TRY(tab_delete_table(admin, view));
    complete(admin, ch_bytes_of(request->name));
    return BASE_STATUS_OK;
}

struct base_status tab_mviews_delete(struct tab_admin *admin, struct base_bytes instance,
                                     bool dry_run)
{
    table_meta **views;
    size_t count;
    BASE_TRY(views_of(admin, instance, &views, &count));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(dry_run ? check_unprotected(views[i]) : tab_delete_table(admin, views[i]));
    return BASE_STATUS_OK;
}

struct base_status tab_check_no_mviews(struct tab_admin *admin, struct base_bytes table)
{
    table_meta **views;
    size_t count;
    BASE_TRY(views_of(admin, tab_name_head(table, TAB_INSTANCE_PARTS), &views, &count));
    for (size_t i = 0; i < count; i++)
        if (base_bytes_eq(ch_bytes_of(views[i]->materialized->source), table))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "Materialized view %.*s reads the table. Delete the view first",
                                    BASE_FMT(ch_bytes_of(views[i]->name)));
    return BASE_STATUS_OK;
}

void tab_register_mview_admin(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_MATERIALIZED_VIEW), create_view, true },
        { METHOD(GET_MATERIALIZED_VIEW), get_view, false },
        { METHOD(LIST_MATERIALIZED_VIEWS), list_views, false },
        { METHOD(UPDATE_MATERIALIZED_VIEW), update_view, true },
        { METHOD(DELETE_MATERIALIZED_VIEW), delete_view, true },
    };
#undef METHOD
    static const struct tab_admin_method own = { STRATA__TABLET__V1__TABLETMASTER__MARK_VIEW_FILLED,
                                                 mark_filled, true };
    tab_admin_handle(master, &strata__tablet__v1__tabletmaster__service, &own, 1);
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_instance_admin__service,
                     methods, sizeof(methods) / sizeof(methods[0]));
}
