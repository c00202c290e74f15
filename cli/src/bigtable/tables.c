/* tables.c: `strata table`: the tables of the Bigtable API and their tablets. */
#include "console/data.h"
#include "data/table_files.h"
#include "queryapi/ds.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "target.h"

#define TAB_PB(Type) Strata__Tablet__V1__##Type

enum { ROW_SHOWN = 4096 };

static const char *row_text(struct cli *cli, ProtobufCBinaryData row, const char *none)
{
    return row.len ? base_bytes_show(&cli->arena, ch_bytes_of(row), ROW_SHOWN) : none;
}

static const char *size_text(struct cli *cli, double bytes)
{
    return bytes > 0 ? cli_bytes_text(&cli->arena, bytes) : "0";
}

/* ---- listing and showing ---- */

static void table_add(struct cli *cli, struct cli_table *out, const CONSOLE_PB(Table) * table)
{
    json_t *families = json_array();
    double bytes = 0;
    for (size_t i = 0; i < table->n_families; i++)
        json_array_append_new(families, cli_json_text(cli_str(cli, table->families[i])));
    for (size_t i = 0; i < table->n_tablets; i++)
        bytes += table->tablets[i]->file_bytes + table->tablets[i]->memory_bytes;
    cli_table_row(out, (const char *[]){
                           cli_str(cli, table->name), cli_decimal(&cli->arena, table->n_families),
                           cli_json_keep(&cli->arena, families),
                           cli_decimal(&cli->arena, table->tablet_count),
                           base_arena_printf(&cli->arena, "%s%s",
                                             table->n_tablets < table->tablet_count ? "over " : "",
                                             size_text(cli, bytes)),
                           cli_decimal(&cli->arena, (uint64_t)bytes),
                           cli_yes_no(table->n_tablets < table->tablet_count) });
}

static CH_WAITS struct base_status list(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    CONSOLE_PB(ListTablesRequest) request = STRATA__CONSOLE__V1__LIST_TABLES_REQUEST__INIT;
    CONSOLE_PB(ListTablesReply) * page;
    static const struct cli_table_column columns[] = { { "TABLE", "table" },
                                                       { "FAMILIES" },
                                                       { NULL, "families", CLI_JSON_AS_JSON },
                                                       { "TABLETS", "tablets", CLI_JSON_AS_NUMBER },
                                                       { "SIZE" },
                                                       { NULL, "bytes", CLI_JSON_AS_NUMBER },
                                                       { NULL, "bytesArePartial",
                                                         CLI_JSON_AS_BOOLEAN },
                                                       { 0 } };
    struct cli_table out = cli_table_of(&cli->arena, columns);
    do {
        BASE_TRY(console_list_tables(cli_observed(cli), &request, &cli->arena, &page));
        for (size_t i = 0; i < page->n_tables; i++)
            table_add(cli, &out, page->tables[i]);
        request.page_token = page->next_page_token;
    } while (request.page_token.len);
    cli_table_show(&out, cli->json, "tables");
    return BASE_STATUS_OK;
}

static void families_add(struct cli *cli, const tab_table_schema *table, struct cli_table *out)
{
    for (size_t i = 0; i < table->n_column_families; i++) {
        const tab_family_schema *family = table->column_families[i]->value;

        cli_table_row(out, (const char *[]){ cli_str(cli, table->column_families[i]->key),
                                             cli_rule_text(family->gc_rule, &cli->arena),
                                             cli_family_type_text(family, &cli->arena) });
    }
}

/* 0: the table has no change stream. */
static int64_t stream_seconds(const tab_table_schema *table)
{
    const ADMIN_PB(ChangeStreamConfig) *stream = table->change_stream_config;

    return stream && stream->retention_period ? stream->retention_period->seconds : 0;
}

/* What is off or absent is null. */
static json_t *settings_json(struct cli *cli, const tab_table_schema *table)
{
    const ADMIN_PB(Table__AutomatedBackupPolicy) *policy =
        table->automated_backup_config_case ? table->automated_backup_policy : NULL;
    const ADMIN_PB(RestoreInfo) *restore = table->restore_info;
    json_t *fields = table->row_key_schema ? json_array() : NULL;

    for (size_t i = 0; fields && i < table->row_key_schema->n_fields; i++)
        json_array_append_new(
            fields, cli_json_text(cli_str(cli, table->row_key_schema->fields[i]->field_name)));
    return json_pack(
        "{ss sb ss so? so? so? ss?}", "table", cli_str(cli, table->name), "protected",
        table->deletion_protection, "timestamps",
        tab_timestamp_step(table) == 1 ? "microseconds" : "milliseconds", "changeStreamSeconds",
        stream_seconds(table) ? json_integer(stream_seconds(table)) : NULL,
        "automatedBackupSeconds",
        policy && !policy->disabled && policy->retention_period
            ? json_integer(policy->retention_period->seconds)
            : NULL,
        "rowKeyFields", fields, "restoredFrom",
        restore && restore->source_info_case ? cli_str(cli, restore->backup_info->backup) : NULL);
}

static void settings_print(struct cli *cli, const json_t *settings)
{
    static const struct {
        const char *key, *label, *absent;
    } lines[] = { { "table", "table" },
                  { "protected", "protected" },
                  { "timestamps", "timestamps" },
                  { "changeStreamSeconds", "change stream", "off" },
                  { "automatedBackupSeconds", "automated backups", "off" },
                  { "rowKeyFields", "row key fields" },
                  { "restoredFrom", "restored from" } };

    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        json_t *value = json_object_get(settings, lines[i].key);
        const char *text = json_string_value(value) ?: lines[i].absent;

        if (json_is_boolean(value))
            text = cli_yes_no(json_is_true(value));
        else if (json_is_integer(value))
            text = base_arena_printf(&cli->arena, "kept for %s",
                                     cli_period_text(cli, json_integer_value(value)));
        else if (json_is_array(value))
            text = cli_json_keep(&cli->arena, json_incref(value));
        if (text)
            printf("%-18s %s\n", lines[i].label, cli_one_line(&cli->arena, base_bytes_str(text)));
    }
}

static CH_WAITS struct base_status show(const struct cli_target *target)
{
    static const struct cli_table_column columns[] = {
        { "FAMILY", "family" }, { "GC RULE", "rule" }, { "TYPE", "type" }, { 0 }
    };
    struct cli *cli = target->cli;
    struct cli_table families = cli_table_of(&cli->arena, columns);
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    families_add(cli, table, &families);
    json_t *settings = settings_json(cli, table);

    if (cli->json) {
        json_object_set_new(settings, "families", cli_table_json(&families));
        cli_json_show(settings);
        return BASE_STATUS_OK;
    }
    settings_print(cli, settings);
    json_decref(settings);
    putchar('\n');
    cli_table_print(&families, stdout);
    return BASE_STATUS_OK;
}

/* ---- creating and changing ---- */

static struct base_status schema_fill(struct cli *cli, const struct cli_args *args,
                                      cli_table_schema *schema)
{
    struct base_arena *arena = &cli->arena;
    char *families = base_arena_strdup(arena, cli_list(args, "--families", arena));
    char *splits = base_arena_strdup(arena, cli_list(args, "--splits", arena));

    while (families && *families) {
        char *text = strsep(&families, ",");
        const char *id = strsep(&text, ":");

        BASE_TRY(cli_schema_add_family(schema, id, text ?: "", arena));
    }
    while (splits && *splits)
        BASE_TRY(cli_schema_add_split(schema, ch_bytes_of(cli_key_parse(cli, strsep(&splits, ","))),
                                      arena));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status create(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    cli_table_schema *schema;
    tab_table_schema *made;
    const char *parent;

    BASE_TRY(cli_schema_new("", cli_target_new_id(target, "tables"), &cli->arena, &schema));
    BASE_TRY(schema_fill(cli, target->args, schema));
    BASE_TRY(cli_target_new_parent(target, &parent));
    schema->parent = ch_data_str(parent);
    BASE_TRY(cli_bigtable_call(cli, "CreateTable", schema, &made));
    printf("created %s\n", cli_str(cli, made->name));
    if (!made->n_column_families)
        fputs("note: the table can store nothing until it has a column family. strata family "
              "create adds one\n",
              stderr);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status protect(const struct cli_target *target)
{
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    return cli_resource_protect(target->cli, table, !cli_has(target->args, "--off"));
}

static CH_WAITS struct base_status change_stream(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    bool off = cli_has(target->args, "--off");
    tab_table_schema *table;

    if (off && cli_has(target->args, "--keep"))
        return BAD("--keep and --off exclude each other");
    BASE_TRY(cli_target_table(target, &table));
    const char *name = cli_str(cli, table->name);
    int64_t before = stream_seconds(table),
            seconds = off ? 0 : cli_number(target->args, "--keep", before ?: CLI_DAY_S);
    const char *period = cli_period_text(cli, seconds);

    if (seconds < before)
        BASE_TRY(cli_target_confirm(
            target, base_arena_printf(&cli->arena, "the change stream of %s loses %s%s", name,
                                      off ? "all its changes" : "the changes older than ",
                                      off ? "" : period)));
    json_t *config =
        off ? NULL
            : json_pack("{so}", "retentionPeriod", json_sprintf("%llds", (long long)seconds));

    BASE_TRY(cli_bigtable_ask(cli, "UpdateTable",
                              json_pack("{s{ssso*}ss}", "table", "name", name, "changeStreamConfig",
                                        config, "updateMask", "changeStreamConfig"),
                              NULL));
    if (off)
        printf("%s has no change stream\n", name);
    else
        printf("%s keeps its changes for %s\n", name, period);
    return BASE_STATUS_OK;
}

/* ---- tablets ---- */

/* "2@17" is an incarnation of tabletserver/2. NULL: there is no server. */
static const char *task_text(struct cli *cli, ProtobufCBinaryData server)
{
    const char *name = cli_str(cli, server);
    return *name
               ? base_arena_printf(&cli->arena, "tabletserver/%.*s", (int)strcspn(name, "@"), name)
               : NULL;
}

/* Puts the target's table into *table, which is a field of the request, and calls the method. */
static CH_WAITS struct base_status table_call(const struct cli_target *target, const char *method,
                                              const void *request, ProtobufCBinaryData *table,
                                              void *reply)
{
    const char *name;

    BASE_TRY(cli_target_table_name(target, &name));
    *table = ch_data_str(name);
    return cli_bigtable_call(target->cli, method, request, reply);
}

static CH_WAITS struct base_status tablets(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    TAB_PB(ListTabletsRequest) request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    TAB_PB(ListTabletsReply) * all;
    static const struct cli_table_column columns[] = { { "TABLET", "tablet" },
                                                       { "SERVER", "server" },
                                                       { "FILES", "files", CLI_JSON_AS_NUMBER },
                                                       { "IN FILES" },
                                                       { NULL, "fileBytes", CLI_JSON_AS_NUMBER },
                                                       { "FROM ROW" },
                                                       { NULL, "startRow" },
                                                       { 0 } };
    struct cli_table out = cli_table_of(&cli->arena, columns);
    BASE_TRY(table_call(target, "ListTablets", &request, &request.table, &all));
    for (size_t i = 0; i < all->n_tablets; i++) {
        const TAB_PB(TabletMeta) *tablet = all->tablets[i];
        uint64_t bytes = 0;
        for (size_t f = 0; f < tablet->n_files; f++)
            bytes += tablet->files[f]->length - tablet->files[f]->foreign_bytes;
        cli_table_row(&out,
                      (const char *[]){
                          base_arena_printf(&cli->arena, "%llx", (unsigned long long)tablet->id),
                          task_text(cli, tablet->server), cli_decimal(&cli->arena, tablet->n_files),
                          size_text(cli, (double)bytes), cli_decimal(&cli->arena, bytes),
                          row_text(cli, tablet->start, "''"), row_text(cli, tablet->start, "") });
    }
    cli_table_show(&out, cli->json, "tablets");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status split(const struct cli_target *target)
{
    TAB_PB(SplitTabletRequest) request = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    TAB_PB(SplitTabletReply) * done;
    request.row = cli_key_parse(target->cli, target->args->words[1]);
    BASE_TRY(table_call(target, "SplitTablet", &request, &request.table, &done));
    printf("a new tablet begins at %s\n", row_text(target->cli, done->row, ""));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status merge(const struct cli_target *target)
{
    TAB_PB(MergeTabletsRequest) request = STRATA__TABLET__V1__MERGE_TABLETS_REQUEST__INIT;
    TAB_PB(MergeTabletsReply) * done;
    request.row = cli_key_parse(target->cli, target->args->words[1]);
    BASE_TRY(table_call(target, "MergeTablets", &request, &request.table, &done));
    printf("one tablet has the rows from %s to %s\n",
           row_text(target->cli, done->start, "the start"),
           row_text(target->cli, done->end, "the end"));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status move(const struct cli_target *target)
{
    TAB_PB(MoveTabletRequest) request = STRATA__TABLET__V1__MOVE_TABLET_REQUEST__INIT;
    TAB_PB(MoveTabletReply) * done;
    const char *task = target->args->words[2] ?: "";
    request.row = cli_key_parse(target->cli, target->args->words[1]);
    request.server = ch_data_str(strncmp(task, "tabletserver/", 13) == 0 ? task + 13 : task);
    BASE_TRY(table_call(target, "MoveTablet", &request, &request.table, &done));
    printf("%s serves the tablet\n", task_text(target->cli, done->server) ?: "-");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status locality(const struct cli_target *target)
{
    static const char *const names[] = { "shared", "own", "memory", NULL }; /* as Locality */
    TAB_PB(SetLocalityRequest) request = STRATA__TABLET__V1__SET_LOCALITY_REQUEST__INIT;
    TAB_PB(TableMeta) * done;
    request.family = ch_data_str(target->args->words[1]);
    while (names[request.locality] && strcmp(names[request.locality], target->args->words[2]) != 0)
        request.locality++;
    if (!names[request.locality])
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "a locality is shared, own or memory, not %s",
                                target->args->words[2]);
    BASE_TRY(table_call(target, "SetLocality", &request, &request.table, &done));
    printf("%s: %s; compactions move the cells that it has already\n", target->args->words[1],
           target->args->words[2]);
    return BASE_STATUS_OK;
}

/* ---- files ---- */

static CH_WAITS struct base_status export_cells(const struct cli_target *target)
{
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    return cli_table_export(target->cli, table, target->args->words[1]);
}

static CH_WAITS struct base_status import_cells(const struct cli_target *target)
{
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    return cli_table_import(target->cli, table, target->args->words + 1, target->args->count - 1);
}

/* ---- deleting and undeleting ---- */

static CH_WAITS struct base_status copies_list(struct cli *cli,
                                               TAB_PB(ListDeletedTablesReply) * *all)
{
    return cli_bigtable_ask(cli, "ListDeletedTables", json_object(), all);
}

static const char *time_text(struct cli *cli, const Google__Protobuf__Timestamp *time)
{
    return cli_time_text(cli, (uint64_t)time->seconds * 1000000);
}

static bool has_copy(const TAB_PB(ListDeletedTablesReply) * all, const TAB_PB(DeletedTable) * copy)
{
    for (size_t i = 0; i < all->n_copies; i++)
        if (all->copies[i]->copy == copy->copy &&
            ch_proto_equal(&all->copies[i]->delete_time->base, &copy->delete_time->base))
            return true;
    return false;
}

/* DeleteTable does not say whether it has kept a copy, and an earlier table of the same name may
 * have one. So this compares the copies before and after. */
static CH_WAITS struct base_status delete_table(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    TAB_PB(ListDeletedTablesReply) * before, *after;
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    BASE_TRY(cli_target_check_unprotected(target, table));
    const char *name = cli_str(cli, table->name);

    BASE_TRY(cli_target_confirm(
        target, base_arena_printf(&cli->arena,
                                  "%s will be deleted, and can be undeleted only while the cluster "
                                  "keeps a copy",
                                  name)));
    BASE_TRY(copies_list(cli, &before));
    BASE_TRY(cli_resource_delete(cli, table));
    printf("deleted %s\n", name);
    BASE_TRY(base_status_wrap(copies_list(cli, &after),
                              "the table is deleted, but looking for its copy failed"));
    for (size_t i = 0; i < after->n_copies; i++) {
        const TAB_PB(DeletedTable) *copy = after->copies[i];

        if (!base_bytes_eq_str(ch_bytes_of(copy->table), name) || has_copy(before, copy))
            continue;
        printf("strata table undelete can restore it from copy %s until %s\n",
               cli_decimal(&cli->arena, copy->copy), time_text(cli, copy->expire_time));
        return BASE_STATUS_OK;
    }
    puts("No copy was kept. Unless the setting keep-deleted-tables is 0, strata events says why.");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status discard(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    tab_table_schema *table;

    BASE_TRY(cli_target_table(target, &table));
    const char *name = cli_str(cli, table->name);

    BASE_TRY(cli_target_confirm(
        target,
        base_arena_printf(&cli->arena, "%s loses all its rows, and cannot be undeleted", name)));
    BASE_TRY(cli_bigtable_ask(cli, "DiscardTable", json_pack("{ss}", "table", name), NULL));
    printf("deleted %s without a copy\n", name);
    return BASE_STATUS_OK;
}

static CH_WAITS int deleted_run(struct cli *cli, const struct cli_args *args)
{
    TAB_PB(ListDeletedTablesReply) * all;
    struct cli_table out;
    struct base_status status = copies_list(cli, &all);
    if (base_failed(status))
        return cli_exit(cli, status);
    if (cli_has(args, "--json"))
        return cli_json_print(cli, all);
    cli_table_init(&out, &cli->arena, 5,
                   (const char *[]){ "TABLE", "COPY", "DELETED", "EXPIRES", "SIZE" });
    for (size_t i = 0; i < all->n_copies; i++) {
        const TAB_PB(DeletedTable) *copy = all->copies[i];
        cli_table_row(&out,
                      (const char *[]){
                          cli_str(cli, copy->table), cli_decimal(&cli->arena, copy->copy),
                          time_text(cli, copy->delete_time), time_text(cli, copy->expire_time),
                          copy->has_rows ? size_text(cli, (double)copy->size_bytes) : "empty" });
    }
    cli_table_print(&out, stdout);
    return CLI_OK;
}

static CH_WAITS struct base_status undelete(const struct cli_target *target)
{
    struct cli *cli = target->cli;
    TAB_PB(RestoreDeletedTableRequest)
    request = STRATA__TABLET__V1__RESTORE_DELETED_TABLE_REQUEST__INIT;
    TAB_PB(RestoreDeletedTableReply) * begun;
    TAB_PB(ListDeletedTablesReply) * all;
    const void *found;
    request.id = (uint64_t)cli_number(target->args, "--copy", 0);
    request.table_id = ch_data_str(cli_text(target->args, "--as", ""));
    BASE_TRY(copies_list(cli, &all));
    struct cli_resources copies = { BASE_NEW_ARRAY(&cli->arena, const void *, all->n_copies) };
    for (size_t i = 0; i < all->n_copies; i++)
        if (!request.id || request.id == all->copies[i]->copy)
            copies.at[copies.count++] = all->copies[i];
    BASE_TRY(cli_target_pick(target, copies, "tables", &found));
    if (!found)
        return base_status_make(BASE_NOT_FOUND,
                                "there is no %s copy of %s; see `strata table deleted`",
                                request.id ? "such" : "kept", target->word);
    request.table = ch_data_str(cli_resource_name(cli, found));
    struct base_status status = cli_bigtable_call(cli, "RestoreDeletedTable", &request, &begun);
    BASE_TRY(status.code == BASE_ALREADY_EXISTS
                 ? base_status_wrap(status, "choose another ID with --as")
                 : status);
    const char *name = cli_str(cli, begun->table);
    BASE_TRY(cli_bigtable_wait(cli, begun->operation, "the restore",
                               base_arena_printf(&cli->arena, "%s --off && %s",
                                                 cli_target_advice(target, "table protect", name),
                                                 cli_target_advice(target, "table delete", name))));
    printf("restored copy %s as %s, with deletion protection\n",
           cli_decimal(&cli->arena, begun->copy), name);
    return BASE_STATUS_OK;
}

CLI_TARGET_RUN(list)
CLI_TARGET_RUN(create)
CLI_TARGET_RUN(show)
CLI_TARGET_RUN(protect)
CLI_TARGET_RUN(change_stream)
CLI_TARGET_RUN(delete_table)
CLI_TARGET_RUN(tablets)
CLI_TARGET_RUN(split)
CLI_TARGET_RUN(merge)
CLI_TARGET_RUN(move)
CLI_TARGET_RUN(locality)
CLI_TARGET_RUN(export_cells)
CLI_TARGET_RUN(import_cells)
CLI_TARGET_RUN(discard)
CLI_TARGET_RUN(undelete)

/* A row key may begin with a dash. */
#define TRAITS (CLI_CLUSTER | CLI_RUNNING | CLI_DASH_WORDS)

const struct cli_command cli_table_commands[] = {
    { "table", NULL, "Create, show and delete Bigtable tables, and manage their tablets",
      .details = "TABLE is a table's ID, its full name, or METADATA. The subcommands that list the "
                 "flag --project look for an ID in one project, and the others in all. In ROW, "
                 "\\xNN is one byte." },
    { "table list", NULL, "List the tables", "table list", list_run, TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "table create", "TABLE", "Create a table",
      "table create events --families log:maxage=30d,totals:never:intsum --splits g,p", create_run,
      CLI_CLUSTER | CLI_RUNNING,
      CLI_FLAGS({ "--families", CLI_LIST, "FAMILY,...",
                  "The column families, each as NAME, NAME:RULE or NAME:RULE:TYPE." },
                { "--splits", CLI_LIST, "ROW,...", "Begin a tablet at each of these rows." },
                { "--instance", CLI_TEXT, "ID",
                  "The instance, which need not exist. The default is the project's only one, or "
                  "main if it has none." },
                CLI_FLAG_PROJECT),
      .details = "Families are written as for cbt. RULE is never, or a garbage collection rule "
                 "such as maxversions=1 or 'maxversions=3 and maxage=30d'. TYPE makes an aggregate "
                 "family, and is intsum, intmin, intmax or inthll. strata help family set-gc says "
                 "more about rules." },
    { "table show", "TABLE", "Show a table's settings and column families", "table show events",
      show_run, CLI_TARGET_TRAITS, CLI_FLAGS(CLI_FLAG_JSON), cli_instance_flags },
    { "table protect", "TABLE", "Turn a table's deletion protection on or off",
      "table protect events --off", protect_run, CLI_TARGET_TRAITS,
      CLI_FLAGS({ "--off", CLI_SWITCH, NULL, "Turn the protection off." }), cli_instance_flags,
      .details = "It also protects the table's column families, but not its rows." },
    { "table change-stream", "TABLE", "Turn a table's change stream on or off",
      "table change-stream events --keep 3d", change_stream_run, CLI_TARGET_TRAITS,
      CLI_FLAGS({ "--keep", CLI_DURATION, "DURATION",
                  "Keep the changes for 1d to 7d. A new stream keeps them for 1d.", CLI_DAY_S,
                  7 * CLI_DAY_S },
                { "--off", CLI_SWITCH, NULL, "Turn the stream off, and drop its changes." },
                CLI_FLAG_YES),
      cli_instance_flags },
    { "table tablets", "TABLE", "List a table's tablets and their servers", "table tablets events",
      tablets_run, TRAITS, CLI_FLAGS(CLI_FLAG_JSON) },
    { "table split", "TABLE ROW", "Begin a new tablet at a row", "table split events user500",
      split_run, TRAITS },
    { "table merge", "TABLE ROW", "Merge the tablet of a row with the next one",
      "table merge events user100", merge_run, TRAITS },
    { "table move", "TABLE ROW [TASK]", "Move the tablet of a row to another tabletserver",
      "table move events user500 tabletserver/1", move_run, TRAITS },
    { "table locality", "TABLE FAMILY shared|own|memory",
      "Set the locality group of a column family", "table locality events stats own", locality_run,
      TRAITS,
      .details = "With shared, the family is stored with the table's other families. With own, it "
                 "has its own files. With memory, servers also keep those files in memory." },
    { "table export", "TABLE FILE", "Write a table's cells to an Avro file",
      "table export events events.avro", export_cells_run, CLI_KNOWS_LEVEL | CLI_RUNNING },
    { "table import", "TABLE PATH...", "Store the cells of Avro files in an existing table",
      "table import events events.avro", import_cells_run,
      CLI_KNOWS_LEVEL | CLI_RUNNING | CLI_ANNOUNCED,
      .details = "A directory stands for its *.avro files." },
    { "table delete", "TABLE", "Delete a table, and keep a copy for strata table undelete",
      "table delete events", delete_table_run, CLI_TARGET_TRAITS, CLI_FLAGS(CLI_FLAG_YES),
      cli_instance_flags },
    { "table deleted", NULL, "List the kept copies of deleted tables", "table deleted", deleted_run,
      CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON) },
    { "table undelete", "TABLE", "Restore a deleted table from a kept copy",
      "table undelete events --copy 17 --as old-events", undelete_run,
      CLI_KNOWS_LEVEL | CLI_RUNNING,
      CLI_FLAGS({ "--copy", CLI_NUMBER, "N",
                  "Restore this copy. The default is the newest one that has rows.", 1, INT64_MAX },
                { "--as", CLI_TEXT, "ID", "Give the table this ID, in the same instance." }) },
    { "table discard", "TABLE", "Delete a table without keeping a copy", "table discard events",
      discard_run, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_YES),
      .details = "It works when strata table delete fails because the table cannot be copied." },
    { 0 },
};
