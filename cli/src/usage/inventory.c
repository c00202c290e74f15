/* inventory.c: lists all that belongs to a project (see removal.h). */
#include <stdlib.h>
#include <string.h>

#include "bigtable/views.h"
#include "chassis/quota.h"
#include "chassis/token.h"
#include "console/operations.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.pb-c.h"
#include "queryapi/check.h"
#include "queryapi/database.h"
#include "queryapi/transfer.h"
#include "removal.h"
#include "strata/queryapi/v1/exports.pb-c.h"
#include "strata/tablet/v1/tablet.pb-c.h"
#include "tablet/mark.h"
#include "tablet/tablet.h"
#include "txlayer/listing.h"

/* A table that a restore has not finished has a mark, which names that restore. */
struct mark {
    const char *text;
    bool in_project;
};

struct survey {
    struct cli_removal *removal;
    struct cli *cli;
    const struct cli_removal_zone *zone; /* The command is talking to this zone. */
    const char *prefix;                  /* It is "projects/PROJECT/". */
    struct mark *marks;
    size_t mark_count;
};

/* ---- calls ---- */

struct base_status cli_removal_enter(struct cli_removal *removal,
                                     const struct cli_removal_zone *zone)
{
    return strcmp(removal->cli->dir, zone->dir) == 0 ? BASE_STATUS_OK
                                                     : cli_cell_enter(removal->cli, zone->dir);
}

struct base_status cli_removal_zone_failed(struct base_status status, const char *zone)
{
    if (!base_failed(status))
        return status;
    struct base_status advised =
        base_status_make(status.code == BASE_UNAVAILABLE ? BASE_FAILED_PRECONDITION : status.code,
                         "zone %s: %s. To leave the zone out, add --skip-zones %s", zone,
                         base_status_text(&status), zone);

    base_status_free(&status);
    return advised;
}

struct txn_client *cli_removal_txn(struct cli *cli)
{
    struct txn_client_options options = {
        cli_observed(cli)->naming, base_arena_printf(&cli->arena, "/%s/txserver", cli->cell.cell),
        .generations = true
    };

    return txn_client_new(cli->env, &options);
}

struct qry_project cli_removal_project(const struct cli_removal *removal, struct txn_client *txn)
{
    struct cli *cli = removal->cli;

    return (struct qry_project){ .cluster = { .env = cli->env, .txn = txn },
                                 .name = base_bytes_str(removal->project),
                                 .deadline = ch_in(cli->env, CLI_REMOVAL_CALL_S * CH_S),
                                 .arena = &cli->arena };
}

static struct cli_item *add(struct survey *s, enum cli_item_kind kind, const char *name,
                            const char *id)
{
    struct cli_removal *removal = s->removal;
    struct base_arena *arena = &s->cli->arena;

    BASE_GROW(arena, removal->resources, removal->count);
    removal->resources[removal->count] = (struct cli_item){
        .kind = kind,
        .name = base_arena_strdup(arena, name),
        .id = base_arena_strdup(arena, id),
        .zone = s->zone,
    };
    return &removal->resources[removal->count++];
}

/* The cluster keeps Datastore's rows in an instance of the project "strata", which users may use
 * too. That instance belongs to no project. */
static bool is_in_project(const struct survey *s, const char *name)
{
    struct base_bytes whole = base_bytes_str(name);

    return base_bytes_starts_with(whole, base_bytes_str(s->prefix)) &&
           !base_bytes_starts_with(whole, BASE_BYTES_LIT(TAB_OWN_INSTANCE "/")) &&
           strcmp(name, TAB_OWN_INSTANCE) != 0;
}

/* ---- keys and quotas, which each zone has in its name service ---- */

static CH_WAITS struct base_status keys_find(struct survey *s)
{
    struct base_arena *arena = &s->cli->arena;
    const char *directory = base_arena_printf(arena, "/%s/keys", s->cli->cell.cell);
    CLI_NAMES_PB(ListReply) * reply;
    struct ch_key key;

    BASE_TRY(cli_names_list(s->cli, directory, &reply));
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const char *path = cli_str(s->cli, reply->nodes[i]->path);

        /* A key that does not decode is valid in no project. */
        if (base_status_drop(ch_key_decode(ch_bytes_of(reply->nodes[i]->value), arena, &key)) !=
            BASE_OK)
            continue;
        bool is_copy = strrchr(path, '/') > path + strlen(directory);

        s->removal->remains.keys_for_all += !is_copy && strcmp(key.project, "*") == 0;
        if (strcmp(key.project, s->removal->project) == 0)
            add(s, is_copy ? CLI_ITEM_KEY_COPY : CLI_ITEM_KEY,
                base_arena_printf(arena, "%.8s of %s", key.id, key.account), path);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status quotas_find(struct survey *s)
{
    struct cli *cli = s->cli;
    CLI_NAMES_PB(ListReply) * reply;
    struct ch_quota_setting quota;

    BASE_TRY(cli_names_list(cli, base_arena_printf(&cli->arena, CH_QUOTAS_NAME, cli->cell.cell),
                            &reply));
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const char *path = cli_str(cli, reply->nodes[i]->path);

        if (ch_quota_parse(path, ch_bytes_of(reply->nodes[i]->value), &quota) &&
            base_bytes_eq_str(quota.project, s->removal->project))
            add(s, CLI_ITEM_QUOTA, strrchr(path, '/') + 1, path);
    }
    return BASE_STATUS_OK;
}

/* ---- Bigtable, which each zone has for itself ---- */

static void messages_add(struct survey *s, enum cli_item_kind kind, const void *const *messages,
                         size_t count)
{
    bool may_be_protected = kind == CLI_ITEM_VIEW || kind == CLI_ITEM_TABLE;

    for (size_t i = 0; i < count; i++) {
        const char *name = cli_resource_name(s->cli, messages[i]);

        if (!is_in_project(s, name))
            continue;
        struct cli_item *item = add(s, kind, name, name);

        item->message = messages[i];
        item->is_protected = may_be_protected && cli_resource_is_protected(messages[i]);
    }
}

/* The marks are stored under hashes, so those of the project are found through its tables. */
static CH_WAITS struct base_status marks_find(struct survey *s, size_t first_table, size_t end)
{
    struct cli *cli = s->cli;
    CLI_NAMES_PB(ListReply) * reply;
    size_t first_mark = s->mark_count;

    BASE_TRY(
        cli_names_list(cli, base_arena_printf(&cli->arena, TAB_MARKS, cli->cell.cell), &reply));
    for (size_t i = 0; i < reply->n_nodes; i++) {
        BASE_GROW(&cli->arena, s->marks, s->mark_count);
        s->marks[s->mark_count++] = (struct mark){ .text = cli_str(cli, reply->nodes[i]->value) };
    }
    for (size_t i = first_table; i < end && reply->n_nodes > 0; i++) {
        struct tab_marking marking = { cli->env, cli_observed(cli)->naming, cli->cell.cell,
                                       ch_in(cli->env, CLI_REMOVAL_CALL_S * CH_S), &cli->arena };
        struct tab_mark mark;

        BASE_TRY(tab_mark_read(marking, base_bytes_str(s->removal->resources[i].id), &mark));
        for (size_t k = first_mark; k < s->mark_count; k++)
            s->marks[k].in_project |= strcmp(s->marks[k].text, mark.text) == 0;
    }
    return BASE_STATUS_OK;
}

/* The instance "-" stands for all instances, also for those that were never created. */
static CH_WAITS struct base_status bigtable_find(struct survey *s)
{
    struct cli *cli = s->cli;
    const char *all = base_arena_printf(&cli->arena, "%sinstances/-", s->prefix);
    struct cli_resources tables = { 0 }, views = { 0 }, backups = { 0 };
    Google__Bigtable__Admin__V2__ListInstancesResponse *created;
    Strata__Tablet__V1__ListDeletedTablesReply *kept;
    size_t first_table = s->removal->count;

    BASE_TRY(cli_bigtable_list(
        cli, "ListTables", json_pack("{ss ss}", "parent", all, "view", "SCHEMA_VIEW"), &tables));
    messages_add(s, CLI_ITEM_TABLE, tables.at, tables.count);
    BASE_TRY(marks_find(s, first_table, s->removal->count));
    BASE_TRY(cli_views_list(cli, all, &views));
    messages_add(s, CLI_ITEM_VIEW, views.at, views.count);
    BASE_TRY(cli_bigtable_list(cli, "ListBackups", json_pack("{ss+}", "parent", all, "/clusters/-"),
                               &backups));
    messages_add(s, CLI_ITEM_TABLE_BACKUP, backups.at, backups.count);
    BASE_TRY(cli_bigtable_ask(cli, "ListInstances",
                              json_pack("{ss+}", "parent", "projects/", s->removal->project),
                              &created));
    messages_add(s, CLI_ITEM_INSTANCE, (const void *const *)created->instances,
                 created->n_instances);
    BASE_TRY(cli_bigtable_ask(cli, "ListDeletedTables", json_object(), &kept));
    messages_add(s, CLI_ITEM_KEPT_COPY, (const void *const *)kept->copies, kept->n_copies);
    return BASE_STATUS_OK;
}

/* ---- Datastore, which all zones share ---- */

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* ListDatabases would not do. It shows the default database of any project, and it hides deleted
 * databases, whose point-in-time recovery may still be on. */
static CH_WAITS struct base_status databases_find(struct survey *s, struct txn_client *txn)
{
    struct ch_env *env = s->cli->env;
    struct base_arena *arena = &s->cli->arena;
    struct txn_listing found;

    BASE_TRY(txn_databases_named(txn, base_arena_printf(arena, "%s/", s->removal->project),
                                 SIZE_MAX, ch_in(env, CLI_REMOVAL_CALL_S * CH_S), arena, &found));
    if (found.count > 0)
        qsort((void *)found.names, found.count, sizeof(*found.names), by_name);
    for (size_t i = 0; i < found.count; i++) {
        struct qry_database database = { env, txn, found.names[i],
                                         ch_in(env, CLI_REMOVAL_CALL_S * CH_S), arena };
        const char *name = qry_database_resource(arena, database.name);
        struct base_status status = qry_database_ask(database, QRY_DO_DELETE, 0, NULL);
        bool deleted = status.code == BASE_NOT_FOUND;
        bool is_protected = status.code == BASE_FAILED_PRECONDITION;
        struct txn_history history;

        BASE_TRY(base_status_unless(base_status_unless(status, BASE_NOT_FOUND),
                                    BASE_FAILED_PRECONDITION));
        s->removal->remains.deleted_databases += deleted;
        if (*s->removal->skipped) {
            s->removal->remains.databases += !deleted;
            continue;
        }
        if (!deleted)
            add(s, CLI_ITEM_DATABASE, name, name)->is_protected = is_protected;
        BASE_TRY(txn_history(txn, database.name, database.deadline, &history));
        if (history.extended)
            add(s, CLI_ITEM_PITR, name, database.name);
    }
    return BASE_STATUS_OK;
}

/* A project with a key may have files to import, even if it has never had a database. */
static CH_WAITS struct base_status history_find(struct survey *s, struct txn_client *txn)
{
    struct cli_removal *removal = s->removal;
    bool has;

    if (*removal->skipped)
        return BASE_STATUS_OK;
    BASE_TRY(qry_project_has_history(cli_removal_project(removal, txn), &has));
    for (size_t i = 0; i < removal->count; i++)
        has |= removal->resources[i].kind == CLI_ITEM_KEY;
    if (has)
        add(s, CLI_ITEM_HISTORY, base_arena_printf(&s->cli->arena, "projects/%s", removal->project),
            removal->project);
    return BASE_STATUS_OK;
}

/* A backup only reads, and may hold the tables of other projects, so it goes on. A restore of
 * several projects can neither go on, which would fill this one again, nor be cancelled without
 * harm to the others. A record does not list the instances and quotas that a restore creates, so
 * any other unfinished restore may still write to the project. */
static struct base_status operation_judge(struct survey *s, const qry_record *record)
{
    const char *id = cli_str(s->cli, record->id), *kind = cli_str(s->cli, record->kind);
    bool here = false, elsewhere = false;
    bool is_restore = strcmp(kind, "restore") == 0;
    bool may_write = qry_record_runs(record) || record->state == QRY_RECORD(INTERRUPTED);

    if (strcmp(kind, "backup") == 0 || (!may_write && !record->resume.len))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < record->n_databases; i++)
        *(is_in_project(s, cli_str(s->cli, record->databases[i])) ? &here : &elsewhere) = true;
    for (size_t i = 0; i < s->mark_count; i++)
        if (strstr(s->marks[i].text, id))
            *(s->marks[i].in_project ? &here : &elsewhere) = true;
    if (is_restore && (elsewhere || !here))
        s->removal->remains.restore = id;
    if (here && !elsewhere && may_write)
        add(s, CLI_ITEM_OPERATION, id, id);
    else if (here && qry_record_runs(record) && is_restore)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s is writing to this project and to others. Wait for it with "
                                "strata operations watch, or cancel it",
                                id);
    return BASE_STATUS_OK;
}

/* Exports stay, because one may be the copy that the user has made to be safe. Only a secured
 * cluster keeps those of each project apart. */
static CH_WAITS struct base_status exports_find(struct survey *s, struct txn_client *txn)
{
    struct cli *cli = s->cli;
    Strata__Queryapi__V1__ExportBucket *bucket;
    struct base_bytes value;
    const char *own;

    if (!cli_is_fleet(cli))
        return BASE_STATUS_OK;
    BASE_TRY(
        cli_name_get(cli, base_arena_printf(&cli->arena, QRY_BUCKET_NAME, cli->cell.cell), &value));
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__export_bucket__descriptor, value, &cli->arena,
                             (ProtobufCMessage **)&bucket));
    BASE_TRY(qry_project_directory(cli_removal_project(s->removal, txn), &own));
    s->removal->remains.exports = base_arena_printf(
        &cli->arena, "%s/%s", value.len ? cli_str(cli, bucket->url) : "DIR/exports", own);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status datastore_find(struct survey *s)
{
    struct qry_scope scope = { .project = base_bytes_str(s->removal->project) };
    qry_record **records;
    size_t count;

    /* Bigtable takes project IDs that Datastore refuses. */
    if (base_status_drop(qry_check_scope(&scope)) == BASE_OK) {
        struct txn_client *txn = cli_removal_txn(s->cli);
        struct base_status status = databases_find(s, txn);

        if (!base_failed(status))
            status = history_find(s, txn);
        if (!base_failed(status))
            status = exports_find(s, txn);
        txn_client_free(txn);
        BASE_TRY(status);
    }
    /* Running operations come first, so the limit hides none of them. */
    BASE_TRY(console_records_read(cli_observed(s->cli), NULL, CONSOLE_OPERATIONS_MAX,
                                  CLI_REMOVAL_CALL_S * CH_S, &s->cli->arena, &records, &count));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(operation_judge(s, records[i]));
    return BASE_STATUS_OK;
}

/* ---- all zones ---- */

static CH_WAITS struct base_status zone_survey(struct survey *s, struct cli_removal_zone *zone,
                                               bool *has_datastore)
{
    struct cli *cli = s->cli;
    CLI_PB(ListTasksReply) * tasks;

    s->zone = zone;
    BASE_TRY(cli_removal_enter(s->removal, zone));
    BASE_TRY(base_status_wrap(keys_find(s), "list the keys"));
    BASE_TRY(base_status_wrap(quotas_find(s), "list the quotas"));
    BASE_TRY(cli_tasks_list(cli, "queryserver", &tasks));
    *has_datastore = tasks->n_tasks > 0;
    BASE_TRY(cli_tasks_list(cli, "tabletserver", &tasks));
    zone->has_bigtable = tasks->n_tasks > 0;
    return zone->has_bigtable ? base_status_wrap(bigtable_find(s), "list the tables")
                              : BASE_STATUS_OK;
}

struct base_status cli_inventory_take(struct cli_removal *removal)
{
    struct survey s = {
        .removal = removal,
        .cli = removal->cli,
        .prefix = base_arena_printf(&removal->cli->arena, "projects/%s/", removal->project),
    };
    const struct cli_removal_zone *with_datastore = NULL;
    bool has_zones = removal->zone_count > 1;

    removal->resources = NULL;
    removal->count = 0;
    removal->remains = (struct cli_remains){ 0 };
    for (struct cli_removal_zone *zone = removal->zones;
         zone < removal->zones + removal->zone_count; zone++) {
        bool has_datastore = false;
        struct base_status status = zone_survey(&s, zone, &has_datastore);

        BASE_TRY(has_zones ? cli_removal_zone_failed(status, zone->name) : status);
        if (has_datastore && !with_datastore)
            with_datastore = zone;
    }
    if (!with_datastore)
        return BASE_STATUS_OK;
    s.zone = with_datastore;
    BASE_TRY(cli_removal_enter(removal, s.zone));
    struct base_status status = datastore_find(&s);

    /* A zone that is cut off from the others reaches no shard. */
    return has_zones && status.code != BASE_FAILED_PRECONDITION
               ? cli_removal_zone_failed(status, s.zone->name)
               : status;
}
