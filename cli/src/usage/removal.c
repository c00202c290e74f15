/* removal.c: asks the user, and deletes a project's resources in their order (see removal.h). */
#include "removal.h"

#include <string.h>

#include "base/codec.h"
#include "bigtable/calls.h"
#include "chassis/zones.h"
#include "clustermgr/renewal.h"
#include "common/missing.h"
#include "console/operations.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "zones/zones.h"

#define FIRESTORE_PB(Type) Google__Firestore__Admin__V1__##Type
#define FIRESTORE(NAME)                                      \
    (&google__firestore__admin__v1__firestore_admin__service \
          .methods[GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__##NAME])

enum {
    LEVEL = 8, /* From this level on, every queryserver heeds the record of a deletion. */
    /* Clients can write until their keys are revoked, so one pass may leave something. */
    PASSES_MAX = 3,
    /* A cancelled command counts as running until it has been silent for QRY_RECORD_DEAD_S. */
    OPERATION_END_S = 4 * QRY_RECORD_DEAD_S,
    POLL_MS = 200,
    US_A_SECOND = 1000000
};

static const struct {
    const char *noun, *done;
} words[CLI_ITEM_KINDS] = {
    [CLI_ITEM_KEY] = { "key", "revoked" },
    [CLI_ITEM_KEY_COPY] = { "copy of key", "revoked" },
    [CLI_ITEM_OPERATION] = { "operation", "cancelled" },
    [CLI_ITEM_KEPT_COPY] = { "kept copy of table", "deleted" },
    [CLI_ITEM_DATABASE] = { "database", "deleted" },
    [CLI_ITEM_PITR] = { "point-in-time recovery", "ended" },
    [CLI_ITEM_HISTORY] = { "history", "closed" },
    [CLI_ITEM_VIEW] = { "view", "deleted" },
    [CLI_ITEM_TABLE_BACKUP] = { "table backup", "deleted" },
    [CLI_ITEM_TABLE] = { "table", "deleted" },
    [CLI_ITEM_INSTANCE] = { "instance", "deleted" },
    [CLI_ITEM_QUOTA] = { "quota", "deleted" },
};

/* ---- one resource ---- */

static CH_WAITS struct base_status database_call(struct cli *cli, const struct ch_method *method,
                                                 const void *request)
{
    void *reply;

    return console_call(cli_observed(cli),
                        base_arena_printf(&cli->arena, "/%s/queryserver", cli->cell.cell), method,
                        request, CLI_REMOVAL_CALL_S * CH_S, &cli->arena, (void *)&reply);
}

static CH_WAITS struct base_status unprotect(struct cli *cli, const struct cli_item *resource)
{
    FIRESTORE_PB(UpdateDatabaseRequest)
    request = GOOGLE__FIRESTORE__ADMIN__V1__UPDATE_DATABASE_REQUEST__INIT;
    FIRESTORE_PB(Database) database = GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__INIT;

    if (resource->kind != CLI_ITEM_DATABASE)
        return cli_resource_protect(cli, resource->message, false);
    request.database = &database;
    database.name = ch_data_str(resource->id);
    database.delete_protection_state =
        GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__DELETE_PROTECTION_STATE__DELETE_PROTECTION_DISABLED;
    return database_call(cli, FIRESTORE(UPDATE_DATABASE), &request);
}

/* Some operations write for a few more seconds after they are cancelled, so this waits. */
static CH_WAITS struct base_status operation_end(struct cli *cli, const char *id)
{
    CONSOLE_PB(OperationName) name = STRATA__CONSOLE__V1__OPERATION_NAME__INIT;
    ch_time deadline = ch_in(cli->env, OPERATION_END_S * CH_S);
    qry_record *record;

    name.id = ch_data_str(id);
    struct base_status status =
        console_cancel_operation(cli_observed(cli), &name, &cli->arena, &record);

    if (base_failed(status)) /* This code says that the operation has ended by itself. */
        return base_status_unless(status, BASE_FAILED_PRECONDITION);
    while (qry_record_runs(record)) {
        if (!cli_poll(cli, POLL_MS, deadline))
            return base_status_make(BASE_DEADLINE_EXCEEDED, "it is cancelled, but has not ended");
        BASE_TRY(console_operation_get(cli_observed(cli), id, &cli->arena, &record));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status pitr_end(struct cli *cli, const char *database)
{
    struct txn_client *txn = cli_removal_txn(cli);
    struct base_status status =
        txn_retention_set(txn, database, 0, ch_in(cli->env, CLI_REMOVAL_CALL_S * CH_S));

    txn_client_free(txn);
    return status;
}

static CH_WAITS struct base_status history_close(struct cli_removal *r)
{
    struct txn_client *txn = cli_removal_txn(r->cli);
    struct base_status status = qry_project_close_history(cli_removal_project(r, txn));

    txn_client_free(txn);
    if (!r->closed_exports)
        r->closed_exports = r->remains.exports;
    return status;
}

static CH_WAITS struct base_status delete_one(struct cli_removal *r,
                                              const struct cli_item *resource)
{
    struct cli *cli = r->cli;
    FIRESTORE_PB(DeleteDatabaseRequest)
    request = GOOGLE__FIRESTORE__ADMIN__V1__DELETE_DATABASE_REQUEST__INIT;

    switch (resource->kind) {
    case CLI_ITEM_KEY:
    case CLI_ITEM_KEY_COPY:
    case CLI_ITEM_QUOTA:
        return cli_name_delete(cli, resource->id);
    case CLI_ITEM_OPERATION:
        return operation_end(cli, resource->id);
    case CLI_ITEM_KEPT_COPY: /* It has gone with its zone's history. */
        return BASE_STATUS_OK;
    case CLI_ITEM_PITR:
        return pitr_end(cli, resource->id);
    case CLI_ITEM_HISTORY:
        return history_close(r);
    case CLI_ITEM_DATABASE:
        request.name = ch_data_str(resource->id);
        return database_call(cli, FIRESTORE(DELETE_DATABASE), &request);
    case CLI_ITEM_TABLE: /* DeleteTable would keep a copy. */
        return cli_bigtable_ask(cli, "DiscardTable", json_pack("{ss}", "table", resource->id),
                                NULL);
    default:
        BASE_ASSERT(resource->message);
        return cli_resource_delete(cli, resource->message);
    }
}

/* ---- all resources ---- */

static const char *resource_text(struct cli *cli, const struct cli_item *resource)
{
    bool is_part = resource->kind == CLI_ITEM_PITR || resource->kind == CLI_ITEM_HISTORY;

    return base_arena_printf(&cli->arena, "%s %s%s", words[resource->kind].noun,
                             is_part ? "of " : "",
                             cli_one_line(&cli->arena, base_bytes_str(resource->name)));
}

/* A resource that has gone since it was listed is no failure. */
static CH_WAITS struct base_status kind_delete(struct cli_removal *r, enum cli_item_kind kind)
{
    for (const struct cli_item *at = r->resources; at < r->resources + r->count; at++) {
        if (at->kind != kind)
            continue;
        const char *text = resource_text(r->cli, at);

        BASE_TRY(cli_removal_enter(r, at->zone));
        BASE_TRY(
            base_status_wrap(base_status_unless(delete_one(r, at), BASE_NOT_FOUND), "%s", text));
        fprintf(cli_remarks(r->cli), "%s %s\n", words[kind].done, text);
        fflush(stdout);
    }
    return BASE_STATUS_OK;
}

/* Turning a protection off leaves a record of that operation, which no listing shows. So the
 * history is discarded after that, and while the resources still make the next run come here. */
static CH_WAITS struct base_status deletion_prepare(struct cli_removal *r)
{
    for (const struct cli_item *at = r->resources; at < r->resources + r->count; at++) {
        if (!at->is_protected)
            continue;
        BASE_TRY(cli_removal_enter(r, at->zone));
        BASE_TRY(base_status_wrap(base_status_unless(unprotect(r->cli, at), BASE_NOT_FOUND),
                                  "turn off the protection of %s", resource_text(r->cli, at)));
    }
    for (const struct cli_removal_zone *zone = r->zones; zone < r->zones + r->zone_count; zone++) {
        if (!zone->has_bigtable)
            continue;
        BASE_TRY(cli_removal_enter(r, zone));
        BASE_TRY(
            base_status_wrap(cli_bigtable_ask(r->cli, "DiscardHistory",
                                              json_pack("{ss}", "projectId", r->project), NULL),
                             "delete the copies of deleted tables"));
    }
    return BASE_STATUS_OK;
}

static struct base_status protection_check(const struct cli_removal *r, const struct cli_args *args)
{
    const struct cli_item *first = NULL;
    size_t count = 0;

    for (size_t i = 0; i < r->count; i++)
        if (r->resources[i].is_protected && count++ == 0)
            first = &r->resources[i];
    if (!first || cli_has(args, "--override-protection"))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "%s %s deletion protection. Turn it off, or add --override-protection",
        resource_text(r->cli, first),
        count > 1 ? base_arena_printf(&r->cli->arena, "and %zu more have", count - 1) : "has");
}

static CH_WAITS struct base_status all_delete(struct cli_removal *r, const struct cli_args *args)
{
    for (int pass = 0; r->count > 0; pass++) {
        if (pass == PASSES_MAX)
            return base_status_make(BASE_ABORTED,
                                    "%s keeps coming back, so a program is still writing to the "
                                    "project. Stop that program",
                                    resource_text(r->cli, r->resources));
        BASE_TRY(protection_check(r, args));
        for (enum cli_item_kind kind = 0; kind < CLI_ITEM_KINDS; kind++) {
            if (kind == CLI_ITEM_KEPT_COPY)
                BASE_TRY(deletion_prepare(r));
            BASE_TRY(kind_delete(r, kind));
        }
        BASE_TRY(cli_inventory_take(r));
    }
    return BASE_STATUS_OK;
}

/* ---- zones ---- */

static bool is_listed(struct cli *cli, const char *list, const char *name)
{
    return strstr(base_arena_printf(&cli->arena, ",%s,", list),
                  base_arena_printf(&cli->arena, ",%s,", name)) != NULL;
}

static CH_WAITS struct base_status zone_check(struct cli_removal *r,
                                              const struct cli_removal_zone *zone)
{
    struct cli *cli = r->cli;
    struct cli_record record;

    BASE_TRY(cli_removal_enter(r, zone));
    if (cli_is_fleet(cli) && (!cli_is_admin(cli) || cli_is_viewer(cli)))
        return base_status_make(BASE_PERMISSION_DENIED,
                                "only an administrator who may write can delete a project");
    if (cli_is_fleet(cli)) { /* TLS would not say that the certificate has expired. */
        BASE_TRY(clu_renewal_check(cli->env, cli_credentials_dir(cli)));
        BASE_TRY(cli_cell_refresh(cli));
    }
    BASE_TRY(cli_record_read(cli, &record));
    if (record.level >= LEVEL)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "this needs feature level %d; run strata upgrade finish first", LEVEL);
}

static CH_WAITS struct base_status zone_add(struct cli_removal *r, const char *home,
                                            const char *name)
{
    BASE_ASSERT(r->zone_count < CLI_ZONES_MAX);
    struct cli_removal_zone *zone = &r->zones[r->zone_count++];

    zone->name = name;
    BASE_TRY(cli_removal_enter(r, &(struct cli_removal_zone){ .dir = home }));
    BASE_TRY(cli_zone_dir(r->cli, name, &zone->dir));
    return zone_check(r, zone);
}

/* The present zone comes first, so it serves for Datastore unless it is a witness or left out. */
static CH_WAITS struct base_status zones_find(struct cli_removal *r)
{
    struct cli *cli = r->cli;
    const char *file = cli_zones_file(cli), *own = cli->cell.cell;
    const char *home = base_arena_strdup(&cli->arena, cli->dir);
    struct ch_zone *zones = NULL;
    size_t count = 0;

    if (*file)
        BASE_TRY(base_status_unless(ch_zones_read(cli->env, file, &cli->arena, &zones, &count),
                                    BASE_NOT_FOUND));
    for (char *rest = *r->skipped ? base_arena_strdup(&cli->arena, r->skipped) : NULL; rest;) {
        const char *name = strsep(&rest, ",");

        if (!ch_zone_find(zones, count, name))
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "--skip-zones: there is no zone \"%s\"; see strata zones",
                                    name);
    }
    if (!is_listed(cli, r->skipped, own))
        BASE_TRY(zone_add(r, home, own));
    for (size_t i = 0; i < count; i++)
        if (strcmp(zones[i].name, own) != 0 && !is_listed(cli, r->skipped, zones[i].name))
            BASE_TRY(cli_removal_zone_failed(zone_add(r, home, zones[i].name), zones[i].name));
    return r->zone_count > 0
               ? BASE_STATUS_OK
               : base_status_make(BASE_INVALID_ARGUMENT, "--skip-zones names all zones");
}

/* ---- what the user sees ---- */

static struct cli_table resources_table(const struct cli_removal *r)
{
    static const struct cli_table_column alone[] = { { "KIND", "kind" },
                                                     { "NAME", "name" },
                                                     { NULL, "zone" },
                                                     { "PROTECTED", "protected",
                                                       CLI_JSON_AS_BOOLEAN },
                                                     { 0 } },
                                         zoned[] = { { "KIND", "kind" },
                                                     { "NAME", "name" },
                                                     { "ZONE", "zone" },
                                                     { "PROTECTED", "protected",
                                                       CLI_JSON_AS_BOOLEAN },
                                                     { 0 } };
    struct cli_table table = cli_table_of(&r->cli->arena, r->zone_count > 1 ? zoned : alone);

    for (enum cli_item_kind kind = 0; kind < CLI_ITEM_KINDS; kind++) {
        bool in_all_zones = kind == CLI_ITEM_OPERATION || kind == CLI_ITEM_DATABASE ||
                            kind == CLI_ITEM_PITR || kind == CLI_ITEM_HISTORY;

        for (const struct cli_item *at = r->resources; at < r->resources + r->count; at++)
            if (at->kind == kind)
                cli_table_row(&table, (const char *[]){ words[kind].noun, at->name,
                                                        in_all_zones ? NULL : at->zone->name,
                                                        cli_yes_no(at->is_protected) });
    }
    return table;
}

static struct cli_table remains_table(const struct cli_removal *r)
{
    static const struct cli_table_column columns[] = { { "WHAT STAYS", "what" },
                                                       { "UNTIL", "until" },
                                                       { 0 } };
    static const char *const always[][2] = {
        { "its data in cluster backups", "they expire, or strata backup delete removes them" },
        { "records of administrators' commands on it", "seven days have passed" },
        { "names and row keys in logs and the audit log", "newer records displace them" },
        { "its usage records", "for ever" },
    };
    struct base_arena *arena = &r->cli->arena;
    struct cli_table table = cli_table_of(arena, columns);
    uint64_t end_s = (uint64_t)ch_wall_us(r->cli->env) / US_A_SECOND + TXN_RETENTION_S + 1;

    if (*r->skipped)
        cli_table_row(&table, (const char *[]){
                                  base_arena_printf(
                                      arena, "its databases, and its keys, tables and quotas in %s",
                                      r->skipped),
                                  "you run this command without --skip-zones" });
    else if (r->remains.deleted_databases > 0)
        cli_table_row(&table,
                      (const char *[]){ "old versions of its databases, for strata backup clone",
                                        cli_time_text(r->cli, end_s * US_A_SECOND) });
    if (r->remains.restore)
        cli_table_row(
            &table,
            (const char *[]){ base_arena_printf(arena, "whatever the unfinished %s writes to it",
                                                r->remains.restore),
                              "you run this command again after that restore" });
    if (r->closed_exports)
        cli_table_row(
            &table, (const char *[]){ base_arena_printf(arena, "exports in %s", r->closed_exports),
                                      "you delete them" });
    cli_table_row(&table, (const char *[]){ r->closed_exports ? "the files of its other exports"
                                                              : "the files of its exports",
                                            "you delete them" });
    for (size_t i = 0; i < sizeof(always) / sizeof(always[0]); i++)
        cli_table_row(&table, always[i]);
    return table;
}

static void result_show(const struct cli_removal *r, const struct cli_table *resources,
                        bool dry_run)
{
    struct cli_table remains = remains_table(r);

    if (r->cli->json) {
        cli_json_show(json_pack("{ss sb so so}", "project", r->project, "deleted",
                                !dry_run && !*r->skipped, "resources", cli_table_json(resources),
                                "remains", dry_run ? json_array() : cli_table_json(&remains)));
    } else if (dry_run) {
        puts("This was a dry run: nothing has changed.");
    } else {
        printf("project %s is %sdeleted\n\n", r->project, *r->skipped ? "partly " : "");
        cli_table_print(&remains, stdout);
        if (r->remains.exports && !*r->skipped)
            printf("\nA new project of this name has its exports in %s.\n", r->remains.exports);
    }
}

/* ---- the command ---- */

/* *resources is what the user has agreed to lose. */
static CH_WAITS struct base_status plan(struct cli_removal *r, const struct cli_args *args,
                                        struct cli_table *resources)
{
    struct cli *cli = r->cli;
    bool dry_run = cli_has(args, "--dry-run"), yes = cli_has(args, "--yes");

    BASE_TRY(zones_find(r));
    BASE_TRY(cli_inventory_take(r));
    *resources = resources_table(r);
    /* A mistyped name must not seem deleted. */
    if (r->count + r->remains.databases + r->remains.deleted_databases == 0) {
        cli_missing_note(cli, r->project, NULL);
        return base_status_make(BASE_NOT_FOUND, "there is no project %s; see strata project list",
                                r->project);
    }
    if (r->count == 0)
        return BASE_STATUS_OK;
    if (!cli->json || (!dry_run && !yes))
        cli_table_print(resources, cli_remarks(cli));
    fflush(stdout);
    if (r->remains.keys_for_all > 0)
        fprintf(stderr, "note: a client with a key for all projects can create %s again\n",
                r->project);
    if (dry_run)
        return BASE_STATUS_OK;
    BASE_TRY(protection_check(r, args));
    if (!cli_agreed_by_name(yes, r->project,
                            "the project loses all of this, and its tables cannot be undeleted"))
        return base_status_make(BASE_CANCELLED, "the deletion was not confirmed");
    return BASE_STATUS_OK;
}

int cli_project_delete(struct cli *cli, const struct cli_args *args)
{
    struct cli_removal r = { .cli = cli,
                             .project = args->words[0],
                             .skipped = cli_list(args, "--skip-zones", &cli->arena) };
    bool dry_run = cli_has(args, "--dry-run");
    struct cli_table resources;

    if (strcmp(r.project, "-") == 0 || strcmp(r.project, "*") == 0)
        return cli_usage(args, "\"%s\" stands for all projects; name one", r.project);
    if (!*r.project || strchr(r.project, '/') || !base_is_utf8(base_bytes_str(r.project)))
        return cli_usage(args, "\"%s\" is not a project ID", r.project);
    if (cli_has(args, "--zone"))
        return cli_usage(args, "the project is deleted in all zones, so --zone does not apply");
    struct base_status status = plan(&r, args, &resources);

    if (base_failed(status))
        return cli_fail(cli, base_status_wrap(status, "nothing has changed"));
    status = dry_run ? BASE_STATUS_OK : all_delete(&r, args);
    if (!base_failed(status)) {
        result_show(&r, &resources, dry_run);
        return CLI_OK;
    }
    if (ch_cancelled())
        base_status_free(&status);
    else
        cli_fail(cli, status);
    fprintf(stderr, "strata: project %s is partly deleted. Run the same command again to finish\n",
            r.project);
    return CLI_FAILED;
}
