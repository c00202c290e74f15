/* bigtable_schema.c: tables, families, GC rules and splits. See bigtable.h. */
#include "bigtable.h"

#include <stdlib.h>

#define PB(Type) Google__Bigtable__Admin__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__ADMIN__V2__##name
#define METHOD(name)                                            \
    &google__bigtable__admin__v2__bigtable_table_admin__service \
         .methods[NAME(BIGTABLE_TABLE_ADMIN__##name)]
#define MODIFICATION(name) NAME(MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__##name)

enum { SPLITS_MAX = 100 };

/* Says which aggregate a family keeps. 0: none. */
static int aggregate_of(const copy_family *family)
{
    return tab_has_aggregate_type(family) ? (int)family->value_type->aggregate_type->aggregator_case
                                          : 0;
}

static const char *instance_name(struct copy *copy)
{
    return base_arena_printf(&copy->pass, "projects/%s/instances/%s", copy->project,
                             copy->instance);
}

/* ---- the survey ---- */

/* The ids of the tables, sorted. */
static CH_WAITS struct base_status tables_list(struct copy *copy, struct copy_side *side,
                                               struct base_bytes **ids, size_t *count)
{
    PB(ListTablesRequest) request = NAME(LIST_TABLES_REQUEST__INIT);
    PB(ListTablesResponse) * reply;

    request.parent = ch_data_str(instance_name(copy));
    do {
        BASE_TRY(copy_call(side, METHOD(LIST_TABLES), &request, &copy->pass, &reply));
        for (size_t i = 0; i < reply->n_tables; i++) {
            const char *name = base_bytes_cstr(&copy->pass, ch_bytes_of(reply->tables[i]->name));
            const char *slash = strrchr(name, '/');

            BASE_GROW(&copy->pass, *ids, *count);
            (*ids)[(*count)++] = base_bytes_str(slash ? slash + 1 : name);
        }
        request.page_token = reply->next_page_token;
    } while (request.page_token.len);
    if (*count)
        qsort(*ids, *count, sizeof(**ids), base_bytes_order);
    return BASE_STATUS_OK;
}

static CH_WAITS void table_note(struct copy *copy, const struct copy_set *set)
{
    const struct copy_table *table = set->schema;
    PB(ListAuthorizedViewsRequest) request = NAME(LIST_AUTHORIZED_VIEWS_REQUEST__INIT);
    PB(ListAuthorizedViewsResponse) * views;

    request.parent = table->name;
    bool listed = base_status_drop(copy_call(&copy->source, METHOD(LIST_AUTHORIZED_VIEWS), &request,
                                             &copy->pass, &views)) == BASE_OK;
    const char *const lost[] = {
        listed && views->n_authorized_views ? "its authorized views" : NULL,
        table->source->change_stream_config ? "its change stream" : NULL,
        table->source->deletion_protection ? "its deletion protection" : NULL,
        table->source->automated_backup_config_case ? "its backup policy" : NULL,
        table->source->tiered_storage_config ? "its tiered storage" : NULL,
    };

    for (size_t i = 0; i < sizeof(lost) / sizeof(lost[0]); i++)
        if (lost[i])
            copy_note(copy, "%s is copied without %s", set->label, lost[i]);
    if (!set->changes_kept)
        copy_note(copy, "%s has no change stream, so catching up reads all of it", set->label);
}

static CH_WAITS struct base_status table_survey(struct copy *copy, struct base_bytes id)
{
    PB(GetTableRequest) request = NAME(GET_TABLE_REQUEST__INIT);
    struct copy_table *table = BASE_NEW(&copy->pass, struct copy_table);
    struct copy_set *set;

    request.view = NAME(TABLE__VIEW__FULL);
    request.name = table->name = ch_data_str(
        base_arena_printf(&copy->pass, "%s/tables/%.*s", instance_name(copy), BASE_FMT(id)));
    BASE_TRY(copy_call(&copy->source, METHOD(GET_TABLE), &request, &copy->pass, &table->source));
    BASE_TRY(base_status_unless(
        copy_call(&copy->target, METHOD(GET_TABLE), &request, &copy->pass, &table->target),
        BASE_NOT_FOUND));
    BASE_TRY(copy_set_get(copy, BASE_BYTES_EMPTY, id, &set));
    set->listed = true;
    set->schema = table;
    set->target_lacks = !table->target;
    set->changes_kept = table->source->change_stream_config != NULL;
    if (!table->target) { /* Whatever was copied is gone. */
        copy_set_clear(set);
        set->since_us = 0;
    }
    if (!copy->surveyed)
        table_note(copy, set);
    return BASE_STATUS_OK;
}

struct base_status copy_bigtable_survey(struct copy *copy)
{
    struct base_bytes *ids = NULL, *others = NULL;
    size_t count = 0, other_count = 0;

    copy_note(copy, "app profiles, IAM policies, backups, SQL views and cells past their GC rule "
                    "do not carry over");
    for (size_t i = 0; i < copy->name_count; i++)
        BASE_TRY(table_survey(copy, base_bytes_str(copy->names[i])));
    if (copy->name_count)
        return BASE_STATUS_OK;
    BASE_TRY(tables_list(copy, &copy->source, &ids, &count));
    BASE_TRY(tables_list(copy, &copy->target, &others, &other_count));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(table_survey(copy, ids[i]));
    for (size_t i = 0; i < other_count; i++)
        if (!count || !bsearch(&others[i], ids, count, sizeof(*ids), base_bytes_order))
            copy_difference(copy, "only in the target",
                            base_arena_printf(&copy->pass, "the table %s",
                                              cli_one_line(&copy->pass, others[i])));
    return BASE_STATUS_OK;
}

/* ---- changing the target ---- */

static CH_WAITS struct base_status table_create(struct copy *copy, struct copy_set *set)
{
    const PB(Table) *source = ((const struct copy_table *)set->schema)->source;
    PB(CreateTableRequest) request = NAME(CREATE_TABLE_REQUEST__INIT);
    PB(Table) table = NAME(TABLE__INIT);
    struct base_bytes *keys;
    size_t count;
    uint64_t bytes;
    void *reply;

    BASE_TRY(copy_bigtable_samples(copy, set, &copy->pass, &keys, &count, &bytes));
    for (size_t step = count / (SPLITS_MAX + 1) + 1, i = step - 1; i < count; i += step)
        COPY_APPEND(&copy->pass, &request, initial_splits,
                    CH_MESSAGE(&copy->pass, PB(CreateTableRequest__Split),
                               google__bigtable__admin__v2__create_table_request__split))
            ->key = ch_data_of(keys[i]);
    table.column_families = source->column_families;
    table.n_column_families = source->n_column_families;
    table.granularity = source->granularity;
    table.row_key_schema = source->row_key_schema;
    request.parent = ch_data_str(instance_name(copy));
    request.table_id = ch_data_of(set->name);
    request.table = &table;
    set->target_lacks = false;
    return base_status_unless(
        copy_call(&copy->target, METHOD(CREATE_TABLE), &request, &copy->pass, &reply),
        BASE_ALREADY_EXISTS);
}

static const char *family_text(struct copy *copy, const struct copy_set *set, const char *part,
                               ProtobufCBinaryData name)
{
    return base_arena_printf(&copy->pass, "%sthe family %s of %s", part,
                             cli_one_line(&copy->pass, ch_bytes_of(name)), set->label);
}

static struct base_bytes rule_bytes(struct copy *copy, const copy_family *family)
{
    return family->gc_rule ? ch_proto_bytes(&copy->pass, &family->gc_rule->base) : BASE_BYTES_EMPTY;
}

static CH_WAITS struct base_status family_copy(struct copy *copy, const struct copy_set *set,
                                               ProtobufCBinaryData name, const copy_family *wanted)
{
    const struct copy_table *table = set->schema;
    const copy_family *present = tab_family_find(table->target, ch_bytes_of(name));
    PB(ModifyColumnFamiliesRequest) request = NAME(MODIFY_COLUMN_FAMILIES_REQUEST__INIT);
    PB(ModifyColumnFamiliesRequest__Modification) change = MODIFICATION(INIT);
    copy_family family = *wanted;
    void *reply;

    if (present && aggregate_of(present) != aggregate_of(wanted))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s has another type in the target; delete it there",
                                family_text(copy, set, "", name));
    if ((present && base_bytes_eq(rule_bytes(copy, present), rule_bytes(copy, wanted))) ||
        !copy_schema_step(copy, family_text(copy, set, present ? "the GC rule of " : "", name)))
        return BASE_STATUS_OK;
    change.id = name;
    change.mod_case = present ? MODIFICATION(MOD_UPDATE) : MODIFICATION(MOD_CREATE);
    change.create = &family; /* `update` is the same member */
    request.name = table->name;
    COPY_APPEND(&copy->pass, &request, modifications, &change);
    return base_status_unless(
        copy_call(&copy->target, METHOD(MODIFY_COLUMN_FAMILIES), &request, &copy->pass, &reply),
        BASE_ALREADY_EXISTS);
}

struct base_status copy_bigtable_schema(struct copy *copy)
{
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        if (!set->listed)
            continue;
        const struct copy_table *table = set->schema;
        const PB(Table) *source = table->source, *target = table->target;

        if (!target) {
            if (copy_schema_step(copy, base_arena_printf(&copy->pass, "the table %s", set->label)))
                BASE_TRY(table_create(copy, set));
            continue;
        }
        for (size_t i = 0; i < source->n_column_families; i++)
            BASE_TRY(family_copy(copy, set, source->column_families[i]->key,
                                 source->column_families[i]->value));
        for (size_t i = 0; i < target->n_column_families; i++)
            if (!tab_family_find(source, ch_bytes_of(target->column_families[i]->key)))
                copy_difference(copy, "only in the target",
                                family_text(copy, set, "", target->column_families[i]->key));
    }
    return BASE_STATUS_OK;
}
