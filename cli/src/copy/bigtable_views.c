/* bigtable_views.c: copies an instance's materialized and logical views. See bigtable.h.
 *
 * The rows matter more than a view, so a view that cannot be copied is only a note. --verify then
 * misses it in the target.
 *
 * A materialized view is created before the rows are copied, and the target keeps it up to date.
 * Nothing waits for its operation, which lasts until the view is filled. */
#include "bigtable.h"

#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"

#define PB(Type) Google__Bigtable__Admin__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__ADMIN__V2__##name
#define METHOD(name)                                               \
    &google__bigtable__admin__v2__bigtable_instance_admin__service \
         .methods[NAME(BIGTABLE_INSTANCE_ADMIN__##name)]

struct view {
    const char *id, *text; /* `text` is for people */
    ProtobufCBinaryData query;
    bool is_protected;
    bool keeps_nulls;    /* it is a materialized view from before feature level 7 */
    bool pending;        /* it is to be written to the target */
    bool replaces;       /* the target has another query under this id */
    const char *refusal; /* of the last try */
};

struct views {
    const struct kind *kind;
    struct view *all;
    size_t n_all;
    bool served; /* the server has such views at all */
    bool hidden; /* the credentials may not list them */
};

struct kind {
    const char *noun;
    /* Adds one page, and advances the token. */
    struct base_status (*list)(struct copy *copy, struct copy_side *side,
                               ProtobufCBinaryData *token, struct views *out) CH_WAITS_SLOT;
    struct base_status (*write)(struct copy *copy, const struct view *view) CH_WAITS_SLOT;
    bool stored; /* it has rows of its own, so its query cannot change */
};

static void view_add(struct copy *copy, struct views *views, ProtobufCBinaryData whole,
                     ProtobufCBinaryData query, bool is_protected)
{
    const char *name = base_bytes_cstr(&copy->pass, ch_bytes_of(whole));
    const char *id = strrchr(name, '/') ? strrchr(name, '/') + 1 : name;
    const char *text = base_arena_printf(&copy->pass, "the %s %s", views->kind->noun,
                                         cli_one_line(&copy->pass, base_bytes_str(id)));

    COPY_APPEND(&copy->pass, views, all, ((struct view){ id, text, query, is_protected }));
}

/* ---- the calls of each kind ---- */

static CH_WAITS struct base_status materialized_list(struct copy *copy, struct copy_side *side,
                                                     ProtobufCBinaryData *token, struct views *out)
{
    PB(ListMaterializedViewsRequest) request = NAME(LIST_MATERIALIZED_VIEWS_REQUEST__INIT);
    PB(ListMaterializedViewsResponse) * reply;

    request.parent = ch_data_str(copy_bigtable_instance(copy));
    request.page_token = *token;
    BASE_TRY(copy_call(side, METHOD(LIST_MATERIALIZED_VIEWS), &request, &copy->pass, &reply));
    for (size_t i = 0; i < reply->n_materialized_views; i++) {
        const PB(MaterializedView) *view = reply->materialized_views[i];

        view_add(copy, out, view->name, view->query, view->deletion_protection);
        out->all[out->n_all - 1].keeps_nulls = !side->is_google && !view->strata_omits_nulls;
    }
    *token = reply->next_page_token;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status logical_list(struct copy *copy, struct copy_side *side,
                                                ProtobufCBinaryData *token, struct views *out)
{
    PB(ListLogicalViewsRequest) request = NAME(LIST_LOGICAL_VIEWS_REQUEST__INIT);
    PB(ListLogicalViewsResponse) * reply;

    request.parent = ch_data_str(copy_bigtable_instance(copy));
    request.page_token = *token;
    BASE_TRY(copy_call(side, METHOD(LIST_LOGICAL_VIEWS), &request, &copy->pass, &reply));
    for (size_t i = 0; i < reply->n_logical_views; i++) {
        const PB(LogicalView) *view = reply->logical_views[i];

        view_add(copy, out, view->name, view->query, view->deletion_protection);
    }
    *token = reply->next_page_token;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status materialized_write(struct copy *copy, const struct view *view)
{
    PB(CreateMaterializedViewRequest) create = NAME(CREATE_MATERIALIZED_VIEW_REQUEST__INIT);
    PB(MaterializedView) wanted = NAME(MATERIALIZED_VIEW__INIT);
    void *reply;

    wanted.query = view->query;
    /* A view from Google needs no rule, because the target omits NULLs by default. */
    if (!copy->source.is_google && !copy->target.is_google) {
        wanted._strata_omits_nulls_case =
            NAME(MATERIALIZED_VIEW___STRATA_OMITS_NULLS_STRATA_OMITS_NULLS);
        wanted.strata_omits_nulls = !view->keeps_nulls;
    }
    create.parent = ch_data_str(copy_bigtable_instance(copy));
    create.materialized_view_id = ch_data_str(view->id);
    create.materialized_view = &wanted;
    return copy_call(&copy->target, METHOD(CREATE_MATERIALIZED_VIEW), &create, &copy->pass, &reply);
}

static CH_WAITS struct base_status logical_write(struct copy *copy, const struct view *view)
{
    PB(CreateLogicalViewRequest) create = NAME(CREATE_LOGICAL_VIEW_REQUEST__INIT);
    PB(UpdateLogicalViewRequest) update = NAME(UPDATE_LOGICAL_VIEW_REQUEST__INIT);
    PB(LogicalView) wanted = NAME(LOGICAL_VIEW__INIT);
    Google__Protobuf__FieldMask mask = GOOGLE__PROTOBUF__FIELD_MASK__INIT;
    void *reply;

    wanted.query = view->query;
    create.logical_view = update.logical_view = &wanted;
    if (!view->replaces) {
        create.parent = ch_data_str(copy_bigtable_instance(copy));
        create.logical_view_id = ch_data_str(view->id);
        return copy_call(&copy->target, METHOD(CREATE_LOGICAL_VIEW), &create, &copy->pass, &reply);
    }
    wanted.name = ch_data_str(base_arena_printf(&copy->pass, "%s/logicalViews/%s",
                                                copy_bigtable_instance(copy), view->id));
    COPY_APPEND(&copy->pass, &mask, paths, ch_data_str("query"));
    update.update_mask = &mask;
    return copy_call(&copy->target, METHOD(UPDATE_LOGICAL_VIEW), &update, &copy->pass, &reply);
}

/* A logical view may read a materialized one, and never the other way round. */
static const struct kind kinds[] = {
    { "materialized view", materialized_list, materialized_write, true },
    { "logical view", logical_list, logical_write },
};

/* ---- comparing the sides ---- */

/* Google's emulator crashes on the methods of views. It answers UNIMPLEMENTED to those of app
 * profiles, so one of these comes first. */
static CH_WAITS struct base_status views_list(struct copy *copy, struct copy_side *side,
                                              struct views *out)
{
    PB(ListAppProfilesRequest) probe = NAME(LIST_APP_PROFILES_REQUEST__INIT);
    ProtobufCBinaryData token = { 0 };

    probe.parent = ch_data_str(copy_bigtable_instance(copy));
    if (!side->is_google)
        BASE_TRY(copy_probe(side, METHOD(LIST_APP_PROFILES), &probe));
    do
        BASE_TRY(out->kind->list(copy, side, &token, out));
    while (token.len);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status views_read(struct copy *copy, struct copy_side *side,
                                              struct views *out)
{
    struct base_status status = views_list(copy, side, out);

    out->served = status.code != BASE_UNIMPLEMENTED;
    out->hidden = status.code == BASE_PERMISSION_DENIED;
    return base_status_unless(base_status_unless(status, BASE_UNIMPLEMENTED),
                              BASE_PERMISSION_DENIED);
}

static const struct view *view_find(const struct views *views, const char *id)
{
    for (size_t i = 0; i < views->n_all; i++)
        if (strcmp(views->all[i].id, id) == 0)
            return &views->all[i];
    return NULL;
}

static bool is_refusal(enum base_code code)
{
    return code == BASE_INVALID_ARGUMENT || code == BASE_NOT_FOUND || code == BASE_OUT_OF_RANGE ||
           code == BASE_FAILED_PRECONDITION || code == BASE_UNIMPLEMENTED ||
           code == BASE_PERMISSION_DENIED || code == BASE_RESOURCE_EXHAUSTED;
}

/* A view may read one that is listed after it. So rounds go on while they write anything. */
static CH_WAITS struct base_status pending_write(struct copy *copy, struct views *views)
{
    for (bool progress = true; progress;) {
        progress = false;
        for (size_t i = 0; i < views->n_all; i++) {
            struct view *view = &views->all[i];

            if (!view->pending)
                continue;
            struct base_status status =
                base_status_unless(views->kind->write(copy, view), BASE_ALREADY_EXISTS);

            if (base_failed(status) && !is_refusal(status.code))
                return base_status_wrap(status, "%s", view->text);
            view->pending = base_failed(status);
            view->refusal = cli_one_line(&copy->pass, base_bytes_str(base_status_text(&status)));
            if (!view->pending)
                copy_part_keep(copy, view->text, ch_bytes_of(view->query));
            progress |= !view->pending;
            base_status_free(&status);
        }
    }
    for (size_t i = 0; i < views->n_all; i++)
        if (views->all[i].pending)
            copy_note(copy, "%s does not carry over: %s", views->all[i].text,
                      views->all[i].refusal);
    return BASE_STATUS_OK;
}

/* A query in the target is the user's own, until a copy has been made or may overwrite. */
static struct base_status view_compare(struct copy *copy, const struct kind *kind,
                                       struct view *view, const struct view *present)
{
    view->replaces = present != NULL;
    if (view->is_protected)
        copy_omit(copy, base_arena_printf(&copy->pass, "the deletion protection of %s", view->text),
                  "does not carry over");
    bool with_google = copy->source.is_google || copy->target.is_google;
    bool other_rules = present ? present->keeps_nulls != view->keeps_nulls
                               : view->keeps_nulls && copy->target.is_google;

    if (other_rules && with_google)
        copy_omit(copy, base_arena_printf(&copy->pass, "the rules for NULL of %s", view->text),
                  "do not carry over");
    if (present && base_bytes_eq(ch_bytes_of(present->query), ch_bytes_of(view->query)) &&
        (!other_rules || with_google)) {
        copy_part_keep(copy, view->text, ch_bytes_of(view->query));
        return BASE_STATUS_OK;
    }
    if (present && (kind->stored || (!copy->overwrite && !copy->complete))) {
        copy_difference(copy, "differs", view->text);
        return BASE_STATUS_OK;
    }
    BASE_TRY(copy_part_guard(copy, view->text, ch_bytes_of(view->query)));
    view->pending = copy_schema_step(copy, view->text);
    return BASE_STATUS_OK;
}

/* The target refuses to create a table under the id of a view. */
static struct base_status ids_check(struct copy *copy, const struct views *target)
{
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        if (set->listed && view_find(target, base_bytes_cstr(&copy->pass, set->name)))
            BASE_TRY(copy_obstacle(
                copy, base_status_make(BASE_FAILED_PRECONDITION,
                                       "the target has a %s with the id of the table %s; "
                                       "delete the view there",
                                       target->kind->noun, set->label)));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status kind_copy(struct copy *copy, const struct kind *kind)
{
    struct views source = { kind }, target = { kind };

    BASE_TRY(views_read(copy, &copy->source, &source));
    BASE_TRY(views_read(copy, &copy->target, &target));
    if (copy->mode == COPY_CHECK)
        BASE_TRY(ids_check(copy, &target));
    if (copy->name_count) {
        if (source.n_all || source.hidden)
            copy_omit(copy, base_arena_printf(&copy->pass, "%ss", kind->noun),
                      "do not carry over with --tables");
        return BASE_STATUS_OK;
    }
    if (source.hidden || target.hidden) {
        copy_omit(copy,
                  base_arena_printf(&copy->pass, "%ss (which these credentials may not list)",
                                    kind->noun),
                  "do not carry over");
        return BASE_STATUS_OK;
    }
    if (kind->stored && source.n_all)
        copy_omit(copy, "the rows of materialized views", "are computed again by the target");
    for (size_t i = 0; i < source.n_all; i++)
        if (target.served || copy->mode == COPY_VERIFY)
            BASE_TRY(
                view_compare(copy, kind, &source.all[i], view_find(&target, source.all[i].id)));
        else
            copy_note(copy, "%s does not carry over, because the target has no such views",
                      source.all[i].text);
    for (size_t i = 0; i < target.n_all; i++)
        if (!view_find(&source, target.all[i].id))
            copy_difference(copy, "only in the target", target.all[i].text);
    return pending_write(copy, &source);
}

struct base_status copy_bigtable_views(struct copy *copy)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
        BASE_TRY(kind_copy(copy, &kinds[i]));
    return BASE_STATUS_OK;
}
