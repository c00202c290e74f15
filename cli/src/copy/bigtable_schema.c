/* bigtable_schema.c: tables, families, GC rules and splits. See bigtable.h. */
#include "bigtable.h"

#include <stdlib.h>

#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"

#define PB(Type) Google__Bigtable__Admin__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__ADMIN__V2__##name
#define METHOD(name)                                            \
    &google__bigtable__admin__v2__bigtable_table_admin__service \
         .methods[NAME(BIGTABLE_TABLE_ADMIN__##name)]
#define MODIFICATION(name) NAME(MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__##name)

enum { SPLITS_MAX = 100, TABLES_MAX = 1000 /* of an instance at Google, and Strata's default */ };

/* The tables of one side, sorted by their ids. */
struct listing {
    struct listed {
        struct base_bytes id;
        PB(Table) * table; /* NULL: only its name is known */
    } * tables;
    size_t n_tables;
};

/* Says which aggregate a family keeps. 0: none. */
static int aggregate_of(const copy_family *family)
{
    return tab_has_aggregate_type(family) ? (int)family->value_type->aggregate_type->aggregator_case
                                          : 0;
}

const char *copy_bigtable_instance(struct copy *copy)
{
    return base_arena_printf(&copy->pass, "projects/%s/instances/%s", copy->project,
                             copy->instance);
}

/* ---- the survey ---- */

/* Google lists only names. Strata also lists schemas, which saves a slow GetTable for each. */
static CH_WAITS struct base_status tables_list(struct copy *copy, struct copy_side *side,
                                               struct listing *out)
{
    PB(ListTablesRequest) request = NAME(LIST_TABLES_REQUEST__INIT);
    PB(ListTablesResponse) * reply;

    request.parent = ch_data_str(copy_bigtable_instance(copy));
    request.view = side->is_google ? NAME(TABLE__VIEW__NAME_ONLY) : NAME(TABLE__VIEW__FULL);
    for (bool more = true; more;) {
        struct base_status status =
            copy_call(side, METHOD(LIST_TABLES), &request, &copy->pass, &reply);
        bool full = request.view == NAME(TABLE__VIEW__FULL);

        if (full && (status.code == BASE_INVALID_ARGUMENT || status.code == BASE_UNIMPLEMENTED)) {
            base_status_free(&status);
            request.view = NAME(TABLE__VIEW__NAME_ONLY);
            continue;
        }
        BASE_TRY(status);
        for (size_t i = 0; i < reply->n_tables; i++) {
            PB(Table) *table = reply->tables[i];
            const char *name = base_bytes_cstr(&copy->pass, ch_bytes_of(table->name));
            const char *slash = strrchr(name, '/');

            COPY_APPEND(&copy->pass, out, tables,
                        ((struct listed){ base_bytes_str(slash ? slash + 1 : name),
                                          full && table->n_column_families ? table : NULL }));
        }
        request.page_token = reply->next_page_token;
        more = request.page_token.len > 0;
    }
    if (out->n_tables)
        qsort(out->tables, out->n_tables, sizeof(*out->tables), base_bytes_order);
    return BASE_STATUS_OK;
}

static const struct listed *listed_find(const struct listing *listing, struct base_bytes id)
{
    return listing->n_tables ? bsearch(&id, listing->tables, listing->n_tables,
                                       sizeof(*listing->tables), base_bytes_order)
                             : NULL;
}

static CH_WAITS struct base_status table_get(struct copy *copy, struct copy_side *side,
                                             const struct listed *listed, ProtobufCBinaryData name,
                                             PB(Table) * *table)
{
    PB(GetTableRequest) request = NAME(GET_TABLE_REQUEST__INIT);

    *table = listed ? listed->table : NULL;
    if (!listed || listed->table)
        return BASE_STATUS_OK;
    request.view = NAME(TABLE__VIEW__FULL);
    request.name = name;
    return copy_call(side, METHOD(GET_TABLE), &request, &copy->pass, table);
}

static CH_WAITS void table_note(struct copy *copy, const struct copy_set *set)
{
    const struct copy_table *table = set->schema;
    PB(ListAuthorizedViewsRequest) request = NAME(LIST_AUTHORIZED_VIEWS_REQUEST__INIT);
    PB(ListAuthorizedViewsResponse) * views;

    request.parent = table->name;
    enum base_code code = base_status_drop(
        copy_call(&copy->source, METHOD(LIST_AUTHORIZED_VIEWS), &request, &copy->pass, &views));
    const char *const lost[] = {
        code == BASE_OK && views->n_authorized_views ? "authorized views" : NULL,
        code != BASE_OK && code != BASE_UNIMPLEMENTED ? "authorized views (if any)" : NULL,
        table->source->change_stream_config ? "change stream" : NULL,
        table->source->deletion_protection ? "deletion protection" : NULL,
        table->source->automated_backup_config_case ? "backup policy" : NULL,
        table->source->tiered_storage_config ? "tiered storage" : NULL,
    };

    for (size_t i = 0; i < sizeof(lost) / sizeof(lost[0]); i++) {
        if (!lost[i])
            continue;
        copy_note(copy, "%s is copied without its %s", set->label, lost[i]);
        copy_omit(copy, base_arena_printf(&copy->pass, "the %s of %s", lost[i], set->label), NULL);
    }
    if (table->target && table->target->automated_backup_config_case)
        copy_note(copy, "the target's automated backups of %s lack rows until the copy is complete",
                  set->label);
    if (!set->changes_kept)
        copy_note(copy, "%s has no change stream, so catching up reads all of it", set->label);
}

/* One new cluster may be INITIALIZING while the others have all rows. */
static struct base_status whole_check(struct copy_set *set, const PB(Table) * table)
{
    bool whole = !table || !table->n_cluster_states;

    for (size_t i = 0; !whole && i < table->n_cluster_states; i++)
        whole = !table->cluster_states[i]->value ||
                table->cluster_states[i]->value->replication_state !=
                    NAME(TABLE__CLUSTER_STATE__REPLICATION_STATE__INITIALIZING);
    if (whole)
        return BASE_STATUS_OK;
    copy_set_clear(set); /* The ranges that are done may lack rows. */
    set->since_us = 0;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "the source is still restoring the table %s; wait for that, or choose others with --tables",
        set->label);
}

/* Only Strata marks tables. Google is not asked again, to spare its quota. */
struct base_status copy_bigtable_source_check(struct copy *copy)
{
    struct listing source = { 0 };
    struct base_status status = BASE_STATUS_OK;

    if (copy->source.is_google)
        return status;
    if (!copy->name_count)
        BASE_TRY(tables_list(copy, &copy->source, &source));
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        const struct copy_table *table = set->schema;
        struct listed named = { set->name };
        PB(Table) * now;

        if (!set->listed || !table->source->n_cluster_states)
            continue;
        struct base_status one = table_get(
            copy, &copy->source, copy->name_count ? &named : listed_find(&source, set->name),
            table->name, &now);

        if (!base_failed(one))
            one = whole_check(set, now);
        if (base_failed(status)) /* It goes on, because each unfinished set must be cleared. */
            base_status_free(&one);
        else
            status = one;
    }
    return status;
}

/* `target` is NULL if the target is known to lack the table. */
static CH_WAITS struct base_status table_survey(struct copy *copy, const struct listed *source,
                                                const struct listed *target)
{
    struct copy_table *table = BASE_NEW(&copy->pass, struct copy_table);
    struct copy_set *set;

    table->name = ch_data_str(base_arena_printf(
        &copy->pass, "%s/tables/%.*s", copy_bigtable_instance(copy), BASE_FMT(source->id)));
    BASE_TRY(table_get(copy, &copy->source, source, table->name, &table->source));
    BASE_TRY(base_status_unless(table_get(copy, &copy->target, target, table->name, &table->target),
                                BASE_NOT_FOUND));
    BASE_TRY(copy_set_get(copy, BASE_BYTES_EMPTY, source->id, &set));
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
    return copy_obstacle(copy, whole_check(set, table->source));
}

/* The public API does not tell Strata's limit. */
static struct base_status count_check(struct copy *copy, size_t count)
{
    if (count <= TABLES_MAX || copy->mode == COPY_VERIFY)
        return BASE_STATUS_OK;
    if (copy->target.is_google)
        return copy_obstacle(copy, base_status_make(BASE_FAILED_PRECONDITION,
                                                    "the target would have %zu tables, and Google "
                                                    "allows %d; choose with --tables",
                                                    count, TABLES_MAX));
    copy_note(copy,
              "the target will have %zu tables, so its setting project-tables must allow that",
              count);
    return BASE_STATUS_OK;
}

struct base_status copy_bigtable_survey(struct copy *copy)
{
    struct listing source = { 0 }, target = { 0 };

    copy_omit(copy, "app profiles, IAM policies, backups and cells past their GC rule",
              "do not carry over");
    for (size_t i = 0; i < copy->name_count; i++) {
        struct listed named = { base_bytes_str(copy->names[i]) };

        BASE_TRY(table_survey(copy, &named, &named));
    }
    if (copy->name_count) {
        copy_omit(copy, "the tables that --tables does not name", NULL);
        return BASE_STATUS_OK;
    }
    BASE_TRY(tables_list(copy, &copy->source, &source));
    BASE_TRY(tables_list(copy, &copy->target, &target));
    size_t count = source.n_tables;

    for (size_t i = 0; i < source.n_tables; i++)
        BASE_TRY(table_survey(copy, &source.tables[i], listed_find(&target, source.tables[i].id)));
    for (size_t i = 0; i < target.n_tables; i++) {
        if (listed_find(&source, target.tables[i].id))
            continue;
        count++;
        copy_difference(copy, "only in the target",
                        base_arena_printf(&copy->pass, "the table %s",
                                          cli_one_line(&copy->pass, target.tables[i].id)));
    }
    return count > target.n_tables ? count_check(copy, count) : BASE_STATUS_OK;
}

/* Without --tables, the survey has found the instance. Strata needs no instance or profile. */
struct base_status copy_bigtable_profile_check(struct copy *copy)
{
    PB(GetAppProfileRequest) request = NAME(GET_APP_PROFILE_REQUEST__INIT);
    const char *profile = copy->target.app_profile;

    if (!copy->target.is_google || (!*profile && !copy->name_count))
        return BASE_STATUS_OK;
    request.name = ch_data_str(base_arena_printf(&copy->pass, "%s/appProfiles/%s",
                                                 copy_bigtable_instance(copy),
                                                 *profile ? profile : "default"));
    return base_status_unless(/* The copy itself does not need this permission. */
                              copy_probe(
                                  &copy->target,
                                  &google__bigtable__admin__v2__bigtable_instance_admin__service
                                       .methods[NAME(BIGTABLE_INSTANCE_ADMIN__GET_APP_PROFILE)],
                                  &request),
                              BASE_PERMISSION_DENIED);
}

/* ---- changing the target ---- */

static const char *family_text(struct copy *copy, const struct copy_set *set, const char *part,
                               ProtobufCBinaryData name)
{
    return base_arena_printf(&copy->pass, "%sthe family %s of %s", part,
                             cli_one_line(&copy->pass, ch_bytes_of(name)), set->label);
}

static struct base_bytes rule_of(struct copy *copy, const copy_family *family)
{
    return family->gc_rule ? ch_proto_bytes(&copy->pass, &family->gc_rule->base) : BASE_BYTES_EMPTY;
}

/* Call it when the target has all of the source's families, with their GC rules. */
static void families_keep(struct copy *copy, const struct copy_set *set)
{
    const PB(Table) *source = ((const struct copy_table *)set->schema)->source;

    for (size_t i = 0; i < source->n_column_families; i++) {
        ProtobufCBinaryData name = source->column_families[i]->key;

        copy_part_keep(copy, family_text(copy, set, "", name),
                       rule_of(copy, tab_family_find(source, ch_bytes_of(name))));
    }
}

static CH_WAITS struct base_status table_create(struct copy *copy, struct copy_set *set)
{
    const PB(Table) *source = ((const struct copy_table *)set->schema)->source;
    PB(CreateTableRequest) request = NAME(CREATE_TABLE_REQUEST__INIT);
    PB(Table) table = NAME(TABLE__INIT);
    struct base_bytes *keys;
    size_t count;
    uint64_t bytes;
    void *reply;

    request.parent = ch_data_str(copy_bigtable_instance(copy));
    if (!copy_schema_step(copy, base_arena_printf(&copy->pass, "the table %s", set->label)))
        /* Google's emulator would create even a table without a name. It has no permissions. */
        return copy->target.is_google || copy->target.credentials.key_path
                   ? copy_permission_check(copy, METHOD(CREATE_TABLE), &request)
                   : BASE_STATUS_OK;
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
    request.table_id = ch_data_of(set->name);
    request.table = &table;
    set->target_lacks = false;
    struct base_status status =
        copy_call(&copy->target, METHOD(CREATE_TABLE), &request, &copy->pass, &reply);

    if (status.code == BASE_INVALID_ARGUMENT && table.row_key_schema) { /* Only SQL needs it. */
        printf("note: %s is copied without its row key schema: %s\n", set->label,
               base_status_text(&status));
        base_status_free(&status);
        table.row_key_schema = NULL;
        status = copy_call(&copy->target, METHOD(CREATE_TABLE), &request, &copy->pass, &reply);
    }
    return base_status_unless(status, BASE_ALREADY_EXISTS);
}

/* A missing message is the same as an empty one. */
static bool is_same(struct copy *copy, const void *a, const void *b)
{
    return base_bytes_eq(a ? ch_proto_bytes(&copy->pass, a) : BASE_BYTES_EMPTY,
                         b ? ch_proto_bytes(&copy->pass, b) : BASE_BYTES_EMPTY);
}

bool copy_bigtable_rules_differ(struct copy *copy, const struct copy_table *table)
{
    for (size_t i = 0; table->target && i < table->source->n_column_families; i++) {
        struct base_bytes name = ch_bytes_of(table->source->column_families[i]->key);
        const copy_family *present = tab_family_find(table->target, name);

        if (present &&
            !is_same(copy, present->gc_rule, tab_family_find(table->source, name)->gc_rule))
            return true;
    }
    return false;
}

/* The type of a family's values, or of its aggregate's input. Servers fill in the encodings. */
static int input_of(const copy_family *family)
{
    const PB(Type) *type = tab_has_aggregate_type(family)
                               ? family->value_type->aggregate_type->input_type
                               : family->value_type;

    return type && type->kind_case ? (int)type->kind_case : NAME(TYPE__KIND_BYTES_TYPE);
}

static CH_WAITS struct base_status family_copy(struct copy *copy, struct copy_set *set,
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
    if (present && input_of(present) != input_of(wanted))
        copy_difference(copy, "differs", family_text(copy, set, "the type of ", name));
    if (present && is_same(copy, present->gc_rule, wanted->gc_rule))
        return BASE_STATUS_OK;
    BASE_TRY(copy_part_guard(copy, family_text(copy, set, "", name), rule_of(copy, wanted)));
    request.name = table->name;
    if (!copy_schema_step(copy, family_text(copy, set, present ? "the GC rule of " : "", name)))
        return copy_permission_check(copy, METHOD(MODIFY_COLUMN_FAMILIES), &request);
    change.id = name;
    change.mod_case = present ? MODIFICATION(MOD_UPDATE) : MODIFICATION(MOD_CREATE);
    change.create = &family; /* `update` is the same member */
    COPY_APPEND(&copy->pass, &request, modifications, &change);
    return base_status_unless(
        copy_call(&copy->target, METHOD(MODIFY_COLUMN_FAMILIES), &request, &copy->pass, &reply),
        BASE_ALREADY_EXISTS);
}

static CH_WAITS struct base_status table_update(struct copy *copy, struct copy_set *set)
{
    const struct copy_table *table = set->schema;
    const PB(Table) *source = table->source, *target = table->target;

    if (tab_timestamp_step(source) != tab_timestamp_step(target))
        copy_difference(copy, "differs",
                        base_arena_printf(&copy->pass, "the granularity of %s", set->label));
    if (!is_same(copy, source->row_key_schema, target->row_key_schema))
        copy_difference(copy, "differs",
                        base_arena_printf(&copy->pass, "the row key schema of %s", set->label));
    for (size_t i = 0; i < source->n_column_families; i++) {
        ProtobufCBinaryData name = source->column_families[i]->key;

        BASE_TRY(copy_obstacle(
            copy, family_copy(copy, set, name, tab_family_find(source, ch_bytes_of(name)))));
    }
    for (size_t i = 0; i < target->n_column_families; i++)
        if (!tab_family_find(source, ch_bytes_of(target->column_families[i]->key)))
            copy_difference(copy, "only in the target",
                            family_text(copy, set, "", target->column_families[i]->key));
    return BASE_STATUS_OK;
}

struct base_status copy_bigtable_schema(struct copy *copy)
{
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        if (!set->listed)
            continue;
        BASE_TRY(set->target_lacks ? table_create(copy, set) : table_update(copy, set));
        families_keep(copy, set);
    }
    return copy->surveyed ? BASE_STATUS_OK : copy_bigtable_views(copy); /* to spare the quota */
}
