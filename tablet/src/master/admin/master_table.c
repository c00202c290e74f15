/* master_table.c: the requests of BigtableTableAdmin. Tables and families are in METADATA's schema
 * rows, which master_schema.c reads and writes. */
#include <stdlib.h>

#include "master/backup/backup.h"
#include "master/backup/deletion.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "master_quota.h"
#include "master_resource.h"
#include "metadata/materialized.h"
#include "metadata/times.h"
#include "strata/tablet/v1/tablet.strata.h"

typedef Strata__Tablet__V1__TableMeta table_meta;

#define SCHEMA_VIEW GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__SCHEMA_VIEW
#define MICROS GOOGLE__BIGTABLE__ADMIN__V2__TABLE__TIMESTAMP_GRANULARITY__MICROS
#define DELETE_ALL \
    GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__TARGET_DELETE_ALL_DATA_FROM_TABLE

enum { TIERED_DAYS_MIN = 30 };

/* What CreateTable and UpdateTable both set, without telling the servers. `policy_was_stored` says
 * that the backup policy is not a new one. */
static struct base_status set_settings(struct ch_env *env, table_meta *table,
                                       const Google__Bigtable__Admin__V2__Table *wanted,
                                       bool policy_was_stored)
{
    Google__Bigtable__Admin__V2__TieredStorageConfig *tiers = wanted->tiered_storage_config;
    if (tiers && tiers->infrequent_access && tiers->infrequent_access->rule_case &&
        TAB_US_OF(tiers->infrequent_access->include_if_older_than) < TIERED_DAYS_MIN * TAB_DAY_US)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'include_if_older_than' : must be at least %d days",
                                TIERED_DAYS_MIN);
    table->tiered_storage = tiers;
    table->deletion_protection = wanted->deletion_protection;
    return tab_set_backup_policy(
        env, table, wanted->automated_backup_config_case ? wanted->automated_backup_policy : NULL,
        policy_was_stored);
}

/* ---- CreateTable ---- */

static int by_bytes(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of(*(const ProtobufCBinaryData *)a),
                          ch_bytes_of(*(const ProtobufCBinaryData *)b));
}

static struct base_status plan_table(struct ch_env *env,
                                     const Google__Bigtable__Admin__V2__CreateTableRequest *request,
                                     bool restored, struct base_arena *arena, table_meta *table)
{
    BASE_TRY(tab_check_id("table_id", ch_bytes_of(request->table_id), TAB_TABLE_ID_MAX));
    BASE_TRY(tab_check_parent(ch_bytes_of(request->parent)));
    strata__tablet__v1__table_meta__init(table);
    table->name = ch_data_str(base_arena_printf(arena, "%.*s/tables/%.*s",
                                                BASE_FMT(ch_bytes_of(request->parent)),
                                                BASE_FMT(ch_bytes_of(request->table_id))));
    table->version = 1;
    table->creating = true;
    table->next_family = 1;
    const Google__Bigtable__Admin__V2__Table *wanted = request->table;
    size_t families = wanted ? wanted->n_column_families : 0;
    if (wanted && (unsigned)wanted->granularity > MICROS)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'granularity' : must be MILLIS or MICROS");
    table->micros = wanted && wanted->granularity == MICROS;
    for (size_t i = 0; i < families; i++)
        BASE_TRY(tab_add_family(table, ch_bytes_of(wanted->column_families[i]->key),
                                wanted->column_families[i]->value, arena));
    if (wanted) {
        BASE_TRY(set_settings(env, table, wanted, restored));
        BASE_TRY(tab_set_row_key_schema(table, wanted->row_key_schema, false, arena));
    }
    table->splits = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, request->n_initial_splits);
    for (size_t i = 0; i < request->n_initial_splits; i++) {
        ProtobufCBinaryData key = request->initial_splits[i]->key;
        if (key.len > 0 && key.len <= TAB_SPLIT_KEY_MAX)
            table->splits[table->n_splits++] = key;
        else if (key.len)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "initial_splits: a key of %zu bytes; the limit is %d", key.len,
                                    TAB_SPLIT_KEY_MAX);
    }
    if (table->n_splits)
        qsort(table->splits, table->n_splits, sizeof(*table->splits), by_bytes);
    size_t kept = 0;
    for (size_t i = 0; i < table->n_splits; i++)
        if (kept == 0 ||
            !base_bytes_eq(ch_bytes_of(table->splits[kept - 1]), ch_bytes_of(table->splits[i])))
            table->splits[kept++] = table->splits[i];
    table->n_splits = kept;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status create(
    struct tab_admin *admin, const Google__Bigtable__Admin__V2__CreateTableRequest *request,
    struct base_bytes mark, void **reply)
{
    struct tab_master *master = admin->master;
    table_meta table;
    BASE_TRY(plan_table(master->env, request, mark.len > 0, admin->arena, &table));
    if (table.n_splits)
        table.presplit_us = ch_wall_us(master->env);
    if (request->table)
        BASE_TRY(tab_set_stream(admin, &table, request->table->change_stream_config));
    if (table.stream)
        BASE_TRY(tab_backdate_stream(admin, &table));
    BASE_TRY(tab_quota_splits(master, table.n_splits, admin->deadline, admin->arena));
    BASE_TRY(tab_set_cluster(admin, &table));
    BASE_TRY(tab_master_put_table(master, &table, mark, admin->deadline));
    struct base_status status = tab_master_make_tablets(master, &table, admin->deadline);
    if (base_failed(status))
        tab_master_poke(master); /* a pass completes the table */
    else
        *reply = tab_table_reply(&table, SCHEMA_VIEW, NULL, 0, admin->arena);
    return status;
}

static CH_WAITS struct base_status create_table(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    return create(admin, message, BASE_BYTES_EMPTY, reply);
}

static CH_WAITS struct base_status create_unfinished(struct tab_admin *admin, const void *message,
                                                     void **reply)
{
    const Strata__Tablet__V1__CreateUnfinishedTableRequest *request = message;
    Google__Bigtable__Admin__V2__CreateTableRequest same =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_TABLE_REQUEST__INIT;
    same.parent = request->parent;
    same.table_id = request->table_id;
    same.table = request->table;
    return create(admin, &same, ch_bytes_of(request->mark), reply);
}

/* ---- reading ---- */

/* This is how a client learns that a table is unfinished. */
static void show_mark(Google__Bigtable__Admin__V2__Table *shown, const struct tab_mark *mark)
{
    for (size_t i = 0; i < shown->n_cluster_states && *mark->text; i++)
        shown->cluster_states[i]->value->replication_state =
            GOOGLE__BIGTABLE__ADMIN__V2__TABLE__CLUSTER_STATE__REPLICATION_STATE__INITIALIZING;
}

/* The clusters of a table's instance, when the view shows them. */
static CH_WAITS struct base_status clusters_for(struct tab_admin *admin, int view,
                                                struct base_bytes name,
                                                Google__Bigtable__Admin__V2__Cluster ***clusters,
                                                size_t *count)
{
    *count = 0;
    if (view != GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__REPLICATION_VIEW &&
        view != GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__ENCRYPTION_VIEW &&
        view != GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__FULL)
        return BASE_STATUS_OK;
    return tab_clusters_of(admin, tab_name_head(name, TAB_INSTANCE_PARTS), clusters, count);
}

static CH_WAITS struct base_status get_table(struct tab_admin *admin, const void *message,
                                             void **reply)
{
    const Google__Bigtable__Admin__V2__GetTableRequest *request = message;
    int view = request->view ? (int)request->view : SCHEMA_VIEW;
    Google__Bigtable__Admin__V2__Cluster **clusters = NULL;
    table_meta *table;
    size_t count = 0;
    BASE_TRY(tab_admin_table(admin, ch_bytes_of(request->name), &table));
    BASE_TRY(clusters_for(admin, view, ch_bytes_of(request->name), &clusters, &count));
    struct tab_mark mark = { .text = "" };
    if (count)
        BASE_TRY(tab_marks_of(tab_admin_marking(admin), &table, 1, &mark));
    *reply = tab_table_reply(table, view, clusters, count, admin->arena);
    show_mark(*reply, &mark);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_tables(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__ListTablesRequest *request = message;
    struct base_bytes parent = ch_bytes_of(request->parent);
    int view =
        request->view ? (int)request->view : GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__NAME_ONLY;
    Google__Bigtable__Admin__V2__Cluster **clusters = NULL;
    table_meta **tables;
    size_t count = 0, cluster_count = 0;
    if (request->page_size < 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "page_size must not be negative");
    BASE_TRY(tab_check_parent(parent));
    BASE_TRY(tab_master_tables(admin->master, tab_list_prefix(parent, "tables", admin->arena),
                               admin->deadline, admin->arena, &tables, &count));
    BASE_TRY(clusters_for(admin, view, parent, &clusters, &cluster_count));
    struct tab_mark *marks = BASE_NEW_ARRAY(admin->arena, struct tab_mark, count);
    if (cluster_count)
        BASE_TRY(tab_marks_of(tab_admin_marking(admin), tables, count, marks));
    Google__Bigtable__Admin__V2__ListTablesResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListTablesResponse,
                   google__bigtable__admin__v2__list_tables_response);
    response->tables = BASE_NEW_ARRAY(admin->arena, Google__Bigtable__Admin__V2__Table *, count);
    for (size_t i = 0; i < count; i++) {
        if (base_bytes_cmp(ch_bytes_of(tables[i]->name), ch_bytes_of(request->page_token)) <= 0 ||
            tab_table_role(ch_bytes_of(tables[i]->name)) != TAB_PLAIN_TABLE)
            continue;
        if (request->page_size && response->n_tables == (size_t)request->page_size) {
            response->next_page_token = response->tables[response->n_tables - 1]->name;
            break;
        }
        response->tables[response->n_tables++] =
            tab_table_reply(tables[i], view, clusters, cluster_count, admin->arena);
        show_mark(response->tables[response->n_tables - 1], &marks[i]);
    }
    *reply = response;
    return BASE_STATUS_OK;
}

/* ---- DeleteTable ---- */

/* Has the servers drop the tablets, and deletes their rows. A sweep does what fails here. */
static CH_WAITS void drop_tablets(struct tab_master *master, uint64_t table, ch_time deadline,
                                  struct base_arena *arena)
{
    Strata__Tablet__V1__TabletMeta **tablets;
    struct tab_meta_row *rows;
    size_t count = 0;
    struct base_status status =
        tab_meta_list_tablets(master->metadata, table, deadline, arena, &tablets, &rows, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        if (tablets[i]->address.len)
            status = tab_master_drop(
                master, base_bytes_cstr(arena, ch_bytes_of(tablets[i]->address)), tablets[i]->id);
        else
            tab_master_sweep_within(master, 0); /* no server deletes its files */
        if (!base_failed(status))
            status = tab_metadata_delete(master->metadata, &rows[i], deadline);
    }
    if (base_status_drop(status) != BASE_OK)
        tab_master_sweep_within(master, 0);
}

static struct base_status mark_deleted(void *self, table_meta *table, struct base_arena *arena,
                                       bool *keep)
{
    const table_meta *known = self;
    if (table->id != known->id || table->version != known->version)
        return base_status_make(BASE_UNAVAILABLE,
                                "The table was changed during its deletion. Try again");
    table->deleted = true;
    return tab_check_unprotected(table);
}

struct base_status tab_delete_table(struct tab_admin *admin, table_meta *known)
{
    struct base_bytes name = ch_bytes_of(known->name);
    struct tab_master *master = admin->master;
    table_meta *table;
    struct tab_mark mark;
    BASE_TRY(tab_marks_of(tab_admin_marking(admin), &known, 1, &mark));
    BASE_TRY(tab_master_change_record(master, name, mark_deleted, known, admin->deadline,
                                      admin->arena, &table));
    if (*mark.text) /* older commands would take it for the mark of the next table */
        base_status_drop(tab_mark_write(tab_admin_marking(admin), name, NULL, mark.version));
    base_status_drop(tab_master_tell_servers(master, table, admin->deadline));
    drop_tablets(master, table->id, admin->deadline, admin->arena);
    tab_master_poke(master);
    if (table->restore && table->restore->source)
        tab_backup_worker_wake(master);
    if (table->n_views)
        BASE_TRY(tab_resource_delete_all(admin, &tab_policies,
                                         base_arena_printf(admin->arena, "%.*s/", BASE_FMT(name))));
    return tab_policy_forget(admin, name);
}

static CH_WAITS struct base_status delete_table(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteTableRequest *request = message;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    return tab_deletion_run(admin, ch_bytes_of(request->name), true);
}

/* ---- ModifyColumnFamilies, UpdateTable ---- */

static struct base_status modify(void *self, table_meta *table, struct base_arena *arena,
                                 bool *keep)
{
    const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest *request = self;
    struct base_status status = BASE_STATUS_OK;
    if (request->n_modifications == 0)
        status = base_status_make(BASE_INVALID_ARGUMENT, "No modifications provided");
    if (request->n_modifications > TAB_MODIFICATIONS_MAX)
        status = base_status_make(BASE_INVALID_ARGUMENT, "More than %d modifications",
                                  TAB_MODIFICATIONS_MAX);
    for (size_t i = 0; i < request->n_modifications && !base_failed(status); i++)
        status = tab_modify_family(table, request->modifications[i], arena);
    table->version++;
    return status;
}

static CH_WAITS struct base_status modify_families(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest *request = message;
    table_meta *table;
    BASE_TRY(tab_master_change_table(admin->master, ch_bytes_of(request->name), modify,
                                     (void *)request, admin->deadline, admin->arena, &table));
    *reply = tab_table_reply(table, SCHEMA_VIEW, NULL, 0, admin->arena);
    return tab_master_tell_servers(admin->master, table, admin->deadline);
}

struct updating {
    struct tab_admin *admin;
    const Google__Bigtable__Admin__V2__UpdateTableRequest *request;
};

static struct base_status update(void *self, table_meta *table, struct base_arena *arena,
                                 bool *keep)
{
    static const char *const changeable[] = { "deletion_protection",     "change_stream_config",
                                              "automated_backup_policy", "tiered_storage_config",
                                              "row_key_schema",          NULL };
    const struct updating *updating = self;
    const Google__Bigtable__Admin__V2__UpdateTableRequest *request = updating->request;
    Google__Bigtable__Admin__V2__Table *shown = tab_table_reply(table, SCHEMA_VIEW, NULL, 0, arena);
    shown->change_stream_config = NULL; /* the table's own must not be changed in place */
    shown->row_key_schema = NULL;
    const ProtobufCMessage *policy =
        table->backup_policy ? ch_proto_copy(&table->backup_policy->base, arena) : nullptr;
    BASE_TRY(tab_apply_mask(&shown->base, &request->table->base, request->update_mask, changeable,
                            arena));
    bool same_policy = policy && shown->automated_backup_config_case &&
                       shown->automated_backup_policy &&
                       ch_proto_equal(policy, &shown->automated_backup_policy->base);
    BASE_TRY(set_settings(updating->admin->master->env, table, shown, same_policy));
    if (table->backup_policy)
        tab_backup_worker_wake(updating->admin->master);
    if (tab_mask_has(request->update_mask, "row_key_schema")) {
        BASE_TRY(
            tab_set_row_key_schema(table, shown->row_key_schema, request->ignore_warnings, arena));
        table->version++;
    }
    if (!tab_mask_has(request->update_mask, "change_stream_config"))
        return BASE_STATUS_OK;
    table->version++;
    return tab_set_stream(updating->admin, table, shown->change_stream_config);
}

static CH_WAITS struct base_status update_table(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    const Google__Bigtable__Admin__V2__UpdateTableRequest *request = message;
    Google__Bigtable__Admin__V2__UpdateTableMetadata metadata =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_TABLE_METADATA__INIT;
    table_meta *table;
    struct base_bytes name = request->table ? ch_bytes_of(request->table->name) : BASE_BYTES_EMPTY;
    struct updating updating = { admin, request };
    BASE_TRY(tab_master_change_table(admin->master, name, update, &updating, admin->deadline,
                                     admin->arena, &table));
    if (tab_mask_has(request->update_mask, "change_stream_config") ||
        tab_mask_has(request->update_mask, "row_key_schema")) {
        BASE_TRY(tab_master_tell_servers(admin->master, table, admin->deadline));
        BASE_TRY(tab_start_stream(admin, &table));
    }
    metadata.name = table->name;
    metadata.start_time = metadata.end_time = tab_admin_now(admin);
    return tab_operation_reply(admin, table->name, &metadata.base,
                               &tab_table_reply(table, SCHEMA_VIEW, NULL, 0, admin->arena)->base,
                               reply);
}

/* ---- DropRowRange ---- */

static CH_WAITS struct base_status drop_in_tablet(struct tab_master *master, uint64_t table,
                                                  struct base_bytes row, struct base_bytes start,
                                                  struct base_bytes end, ch_time deadline,
                                                  struct base_arena *arena, struct base_bytes *next)
{
    for (;;) {
        struct tab_location location;
        struct base_status status =
            tab_metadata_locate(master->metadata, table, row, deadline, arena, &location);
        if (!base_failed(status)) {
            Strata__Tablet__V1__DropRangeRequest request =
                STRATA__TABLET__V1__DROP_RANGE_REQUEST__INIT;
            void *reply;
            request.table = table;
            request.id = location.tablet;
            request.start = ch_data_of(start);
            request.end = ch_data_of(end);
            *next = location.end;
            status = tab_master_call(master, location.address,
                                     STRATA__TABLET__V1__TABLETSERVER__DROP_RANGE, &request,
                                     deadline, arena, &reply);
        }
        if (!base_failed(status))
            return status;
        tab_metadata_forget(master->metadata, table, row);
        if ((status.code != BASE_UNAVAILABLE && status.code != BASE_OUT_OF_RANGE) ||
            ch_in(master->env, 50 * CH_MS) >= deadline || ch_cancelled())
            return status;
        base_status_free(&status);
        ch_sleep_until(master->env, ch_in(master->env, 50 * CH_MS));
    }
}

static CH_WAITS struct base_status drop_row_range(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    struct tab_master *master = admin->master;
    const Google__Bigtable__Admin__V2__DropRowRangeRequest *request = message;
    struct base_arena *arena = admin->arena;
    ch_time deadline = admin->deadline;
    struct base_bytes prefix = BASE_BYTES_EMPTY;
    *reply = CH_MESSAGE(arena, Google__Protobuf__Empty, google__protobuf__empty);
    if (request->target_case ==
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__TARGET_ROW_KEY_PREFIX)
        prefix = ch_bytes_of(request->row_key_prefix);
    bool all = request->target_case == DELETE_ALL && request->delete_all_data_from_table;
    if (!all && prefix.len == 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "DropRowRange: row_key_prefix must be non-empty, or "
                                "delete_all_data_from_table must be true");
    if (prefix.len > TAB_SPLIT_KEY_MAX) /* the tablet's record will keep it */
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "row_key_prefix is %zu bytes; the limit is %d", prefix.len,
                                TAB_SPLIT_KEY_MAX);
    table_meta *table;
    BASE_TRY(tab_admin_table(admin, ch_bytes_of(request->name), &table));
    if (table->restore && table->restore->source)
        return base_status_make(BASE_FAILED_PRECONDITION, "Table %.*s is still being restored",
                                BASE_FMT(ch_bytes_of(request->name)));
    struct base_status status;
    struct base_buf end = { 0 };
    bool bounded = prefix.len && base_prefix_end(prefix, &end);
    struct base_bytes stop = bounded ? base_buf_bytes(&end) : BASE_BYTES_EMPTY, at = prefix,
                      next = BASE_BYTES_EMPTY;
    do {
        status = drop_in_tablet(master, table->id, at, prefix, stop, deadline, arena, &next);
        at = next;
    } while (!base_failed(status) && at.len && (stop.len == 0 || base_bytes_cmp(at, stop) < 0));
    base_buf_free(&end);
    return status;
}

/* ---- consistency tokens: clusters share their data, so everything is consistent at once ---- */

static const char *token_for(struct base_bytes table, struct base_arena *arena)
{
    return base_arena_printf(arena, "TokenFor-%.*s", BASE_FMT(table));
}

static CH_WAITS struct base_status generate_token(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__GenerateConsistencyTokenRequest *request = message;
    Google__Bigtable__Admin__V2__GenerateConsistencyTokenResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__GenerateConsistencyTokenResponse,
                   google__bigtable__admin__v2__generate_consistency_token_response);
    table_meta *table;
    response->consistency_token = ch_data_str(token_for(ch_bytes_of(request->name), admin->arena));
    *reply = response;
    return tab_admin_table(admin, ch_bytes_of(request->name), &table);
}

static CH_WAITS struct base_status check_consistency(struct tab_admin *admin, const void *message,
                                                     void **reply)
{
    const Google__Bigtable__Admin__V2__CheckConsistencyRequest *request = message;
    Google__Bigtable__Admin__V2__CheckConsistencyResponse *response =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__CheckConsistencyResponse,
                   google__bigtable__admin__v2__check_consistency_response);
    table_meta *table;
    struct base_status status = tab_admin_table(admin, ch_bytes_of(request->name), &table);
    if (!base_failed(status) &&
        !base_bytes_eq_str(ch_bytes_of(request->consistency_token),
                           token_for(ch_bytes_of(request->name), admin->arena)))
        status = base_status_make(BASE_INVALID_ARGUMENT, "Invalid consistency token");
    response->consistent = true;
    *reply = response;
    return status;
}

void tab_register_table_admin(struct tab_master *master)
{
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_TABLE), create_table, true },
        { METHOD(GET_TABLE), get_table, false },
        { METHOD(LIST_TABLES), list_tables, false },
        { METHOD(UPDATE_TABLE), update_table, true },
        { METHOD(DELETE_TABLE), delete_table, true },
        { METHOD(MODIFY_COLUMN_FAMILIES), modify_families, true },
        { METHOD(DROP_ROW_RANGE), drop_row_range, false },
        { METHOD(GENERATE_CONSISTENCY_TOKEN), generate_token, false },
        { METHOD(CHECK_CONSISTENCY), check_consistency, false },
    };
#undef METHOD
    static const struct tab_admin_method own = {
        STRATA__TABLET__V1__TABLETMASTER__CREATE_UNFINISHED_TABLE, create_unfinished, true
    };
    tab_admin_handle(master, &strata__tablet__v1__tabletmaster__service, &own, 1);
    const struct ch_service *service = &google__bigtable__admin__v2__bigtable_table_admin__service;
    ch_server_add_service(master->rpc, service);
    tab_admin_handle(master, service, methods, sizeof(methods) / sizeof(methods[0]));
}
