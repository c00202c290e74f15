/* master_view.c: the admin methods of authorized views (metadata/subset.h). When a change is
 * answered, every live tabletserver knows it. */
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "master_resource.h"
#include "metadata/subset.h"

typedef Google__Bigtable__Admin__V2__AuthorizedView authorized_view;
typedef Strata__Tablet__V1__TableMeta table_meta;

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define SHOW(NAME) GOOGLE__BIGTABLE__ADMIN__V2__AUTHORIZED_VIEW__RESPONSE_VIEW__##NAME

/* Every tabletserver keeps the views of the tables that it is asked for. */
enum { ENTRIES_MAX = 100, VIEWS_MAX = 1000, VIEWS_BYTES_MAX = 256 << 10 };

static ProtobufCBinaryData full_name(ProtobufCBinaryData table, ProtobufCBinaryData id,
                                     struct base_arena *arena)
{
    return ch_data_str(base_arena_printf(arena, "%.*s" TAB_VIEWS_PART "%.*s",
                                         BASE_FMT(ch_bytes_of(table)), BASE_FMT(ch_bytes_of(id))));
}

static authorized_view *shown(const table_meta *table, size_t at, int how, struct base_arena *arena)
{
    authorized_view *view =
        CH_MESSAGE(arena, authorized_view, google__bigtable__admin__v2__authorized_view);
    if (how != SHOW(NAME_ONLY))
        *view = *table->views[at];
    if (how != SHOW(FULL))
        view->authorized_view_case = 0;
    view->name = full_name(table->name, table->views[at]->name, arena);
    return view;
}

static struct base_status table_of(ProtobufCBinaryData view_name, struct base_bytes *table)
{
    BASE_TRY(tab_target_table((ProtobufCBinaryData){ 0 }, view_name, table));
    return view_name.len ? BASE_STATUS_OK : INVALID("Error in field 'name' : must be set");
}

/* ---- reading ---- */

struct base_status tab_get_view(struct tab_admin *admin, const void *message, void **reply)
{
    const Google__Bigtable__Admin__V2__GetAuthorizedViewRequest *request = message;
    struct base_bytes name;
    table_meta *table;
    size_t at;
    BASE_TRY(table_of(request->name, &name));
    BASE_TRY(tab_admin_table(admin, name, &table));
    BASE_TRY(tab_authorized_view_find(table, request->name, &at));
    /* The protocol's default is BASIC. But Google's Go client asks for no view, and reads the
     * subset. */
    *reply = shown(table, at, request->view ? request->view : SHOW(FULL), admin->arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_views(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Bigtable__Admin__V2__ListAuthorizedViewsRequest *request = message;
    Google__Bigtable__Admin__V2__ListAuthorizedViewsResponse *page = *reply =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListAuthorizedViewsResponse,
                   google__bigtable__admin__v2__list_authorized_views_response);
    table_meta *table;
    if (request->page_size < 0)
        return INVALID("page_size must not be negative");
    BASE_TRY(tab_admin_table(admin, ch_bytes_of(request->parent), &table));
    page->authorized_views = BASE_NEW_ARRAY(admin->arena, authorized_view *, table->n_views);
    for (size_t i = 0; i < table->n_views && !page->next_page_token.len; i++) {
        if (base_bytes_cmp(ch_bytes_of(table->views[i]->name), ch_bytes_of(request->page_token)) <
            0)
            continue;
        if (request->page_size && page->n_authorized_views == (size_t)request->page_size)
            page->next_page_token = table->views[i]->name;
        else
            page->authorized_views[page->n_authorized_views++] =
                shown(table, i, request->view ? request->view : SHOW(NAME_ONLY), admin->arena);
    }
    return BASE_STATUS_OK;
}

/* ---- changes of the table's record ---- */

struct change {
    ProtobufCBinaryData name;
    const void *request;
    authorized_view *result;
};

/* Checks a view that is new or changed, and gives it its etag. */
static struct base_status complete(struct change *change, table_meta *table, size_t at,
                                   struct base_arena *arena)
{
    authorized_view *view = table->views[at];
    if (!view->authorized_view_case || !view->subset_view)
        return INVALID("Error in field 'authorized_view' : subset_view must be set");
    size_t entries = view->subset_view->n_row_prefixes, bytes = 0;
    for (size_t i = 0; i < view->subset_view->n_family_subsets; i++) {
        const Google__Bigtable__Admin__V2__AuthorizedView__FamilySubsets *columns =
            view->subset_view->family_subsets[i]->value;
        size_t count = columns ? columns->n_qualifiers + columns->n_qualifier_prefixes : 0;
        entries += count ? count : 1;
    }
    if (entries > ENTRIES_MAX)
        return INVALID(
            "Error in field 'subset_view' : %zu prefixes and qualifiers; the limit is %d", entries,
            ENTRIES_MAX);
    TAB_SET_ETAG(view, arena);
    for (size_t i = 0; i < table->n_views; i++)
        bytes += ch_proto_size(&table->views[i]->base);
    if (table->n_views > VIEWS_MAX || bytes > VIEWS_BYTES_MAX)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "a table has at most %d authorized views, of %d KiB together",
                                VIEWS_MAX, VIEWS_BYTES_MAX >> 10);
    table->version++;
    change->result = shown(table, at, SHOW(FULL), arena);
    return BASE_STATUS_OK;
}

static struct base_status add(void *self, table_meta *table, struct base_arena *arena, bool *keep)
{
    struct change *change = self;
    const Google__Bigtable__Admin__V2__CreateAuthorizedViewRequest *request = change->request;
    size_t at;
    if (base_status_drop(tab_authorized_view_find(table, change->name, &at)) == BASE_OK)
        return base_status_make(BASE_ALREADY_EXISTS, "Authorized view already exists: %.*s",
                                BASE_FMT(ch_bytes_of(change->name)));
    authorized_view **views = BASE_NEW_ARRAY(arena, authorized_view *, table->n_views + 1);
    for (size_t i = 0; i < table->n_views; i++)
        views[i + (i >= at)] = table->views[i];
    views[at] = base_arena_memdup(arena, request->authorized_view, sizeof(authorized_view));
    views[at]->name = request->authorized_view_id;
    table->views = views;
    table->n_views++;
    return complete(change, table, at, arena);
}

static struct base_status find_unchanged(const table_meta *table, ProtobufCBinaryData name,
                                         ProtobufCBinaryData etag, size_t *at)
{
    BASE_TRY(tab_authorized_view_find(table, name, at));
    if (etag.len && !base_bytes_eq(ch_bytes_of(etag), ch_bytes_of(table->views[*at]->etag)))
        return base_status_make(BASE_ABORTED, "%.*s was changed since its etag was read",
                                BASE_FMT(ch_bytes_of(name)));
    return BASE_STATUS_OK;
}

static struct base_status alter(void *self, table_meta *table, struct base_arena *arena, bool *keep)
{
    static const char *const changeable[] = { "subset_view", "deletion_protection", "etag", NULL };
    struct change *change = self;
    const Google__Bigtable__Admin__V2__UpdateAuthorizedViewRequest *request = change->request;
    const authorized_view *wanted = request->authorized_view;
    const Google__Protobuf__FieldMask *mask = request->update_mask;
    bool all = tab_mask_has(mask, "*");
    size_t at;
    BASE_TRY(find_unchanged(table, change->name, wanted->etag, &at));
    authorized_view *view = table->views[at];
    if (mask && mask->n_paths && !all) {
        BASE_TRY(tab_apply_mask(&view->base, &wanted->base, mask, changeable, arena));
    } else {
        if (all || wanted->authorized_view_case)
            view->subset_view = wanted->subset_view;
        if (all || wanted->deletion_protection)
            view->deletion_protection = wanted->deletion_protection;
    }
    return complete(change, table, at, arena);
}

static struct base_status take_out(void *self, table_meta *table, struct base_arena *arena,
                                   bool *keep)
{
    const struct change *change = self;
    const Google__Bigtable__Admin__V2__DeleteAuthorizedViewRequest *request = change->request;
    size_t at;
    BASE_TRY(find_unchanged(table, change->name, request->etag, &at));
    BASE_TRY(tab_check_view_unprotected(table, at));
    table->n_views--;
    memmove(&table->views[at], &table->views[at + 1],
            (table->n_views - at) * sizeof(*table->views));
    table->version++;
    return BASE_STATUS_OK;
}

/* ---- methods that change ---- */

static CH_WAITS struct base_status carry_out(struct tab_admin *admin, tab_change_table_fn *fn,
                                             struct change *change)
{
    struct base_bytes name;
    table_meta *table;
    BASE_TRY(table_of(change->name, &name));
    BASE_TRY(tab_master_change_table(admin->master, name, fn, change, admin->deadline, admin->arena,
                                     &table));
    return tab_master_tell_servers(admin->master, table, admin->deadline);
}

static CH_WAITS struct base_status create_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__CreateAuthorizedViewRequest *request = message;
    Google__Bigtable__Admin__V2__CreateAuthorizedViewMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_AUTHORIZED_VIEW_METADATA__INIT;
    BASE_TRY(tab_check_id("authorized_view_id", ch_bytes_of(request->authorized_view_id),
                          TAB_TABLE_ID_MAX));
    if (!request->authorized_view)
        return INVALID("Error in field 'authorized_view' : must be set");
    struct change change = { full_name(request->parent, request->authorized_view_id, admin->arena),
                             request };
    BASE_TRY(carry_out(admin, add, &change));
    metadata.original_request = (void *)request;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, change.name, &metadata.base, &change.result->base, reply);
}

static CH_WAITS struct base_status update_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__UpdateAuthorizedViewRequest *request = message;
    Google__Bigtable__Admin__V2__UpdateAuthorizedViewMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_AUTHORIZED_VIEW_METADATA__INIT;
    if (!request->authorized_view)
        return INVALID("Error in field 'authorized_view' : must be set");
    struct change change = { request->authorized_view->name, request };
    BASE_TRY(carry_out(admin, alter, &change));
    metadata.original_request = (void *)request;
    metadata.request_time = metadata.finish_time = tab_admin_now(admin);
    return tab_operation_reply(admin, change.name, &metadata.base, &change.result->base, reply);
}

static CH_WAITS struct base_status delete_view(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteAuthorizedViewRequest *request = message;
    struct change change = { request->name, request };
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    BASE_TRY(carry_out(admin, take_out, &change));
    return tab_policy_forget(admin, ch_bytes_of(request->name));
}

void tab_register_views(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_AUTHORIZED_VIEW), create_view, true },
        { METHOD(GET_AUTHORIZED_VIEW), tab_get_view, false },
        { METHOD(LIST_AUTHORIZED_VIEWS), list_views, false },
        { METHOD(UPDATE_AUTHORIZED_VIEW), update_view, true },
        { METHOD(DELETE_AUTHORIZED_VIEW), delete_view, true },
    };
#undef METHOD
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_table_admin__service, methods,
                     sizeof(methods) / sizeof(methods[0]));
}
