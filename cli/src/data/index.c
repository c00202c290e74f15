/* index.c: strata index loads, lists, prints and deletes the composite indexes of a database. */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "common/missing.h"
#include "count.h"
#include "index_file.h"
#include "index_xml.h"
#include "strata/queryapi/v1/indexes.strata.h"

#define INDEXES(NAME) \
    &strata__queryapi__v1__indexes__service.methods[STRATA__QUERYAPI__V1__INDEXES__##NAME]

enum { POLL_MS = 250, STALLED_MS = 5000 };

static const char *state_of(const Strata__Queryapi__V1__Index *index)
{
    return index->deleting      ? "deleting"
           : index->failure.len ? "failed"
           : index->ready       ? "ready"
                                : "building";
}

json_t *cli_index_vector_json(struct base_bytes name, size_t dimension)
{
    return json_pack("{ss% s{si s{}}}", "name", name.data, name.len, "vectorConfig", "dimension",
                     (int)dimension, "flat");
}

/* As an index.yaml has them. */
static json_t *properties_json(struct cli *cli, const Strata__Queryapi__V1__Index *index)
{
    json_t *list = json_array();

    for (size_t k = 0; k < index->n_properties; k++)
        json_array_append_new(
            list,
            json_pack("{so ss}", "name", cli_json_text(cli_str(cli, index->properties[k]->name)),
                      "direction", index->properties[k]->descending ? "desc" : "asc"));
    if (index->vector)
        json_array_append_new(list, cli_index_vector_json(ch_bytes_of(index->vector->name),
                                                          index->vector->dimension));
    return list;
}

static void add_rows(struct cli *cli, struct cli_table *table,
                     Strata__Queryapi__V1__Index **indexes, size_t count, const char *what)
{
    for (size_t i = 0; i < count; i++) {
        struct base_buf properties = { 0 };
        for (size_t k = 0; k < indexes[i]->n_properties; k++)
            base_buf_printf(&properties, "%s%s%s", k ? ", " : "",
                            cli_str(cli, indexes[i]->properties[k]->name),
                            indexes[i]->properties[k]->descending ? " desc" : "");
        if (indexes[i]->vector)
            base_buf_printf(&properties, "%s%s vector(%" PRIu32 ")", properties.len ? ", " : "",
                            cli_str(cli, indexes[i]->vector->name), indexes[i]->vector->dimension);
        base_buf_put_u8(&properties, 0);
        const char *cells[] = { base_arena_printf(&cli->arena, "%" PRIu64, indexes[i]->id),
                                cli_str(cli, indexes[i]->kind),
                                (const char *)properties.data,
                                cli_json_keep(&cli->arena, properties_json(cli, indexes[i])),
                                cli_yes_no(indexes[i]->ancestor),
                                state_of(indexes[i]),
                                indexes[i]->failure.len ? cli_str(cli, indexes[i]->failure)
                                                        : what };
        cli_table_row(table, cells);
        base_buf_free(&properties);
    }
}

static const struct cli_table_column columns[] = { { "ID", "id", CLI_JSON_AS_NUMBER },
                                                   { "KIND", "kind" },
                                                   { "PROPERTIES" },
                                                   { NULL, "properties", CLI_JSON_AS_JSON },
                                                   { "ANCESTOR", "ancestor", CLI_JSON_AS_BOOLEAN },
                                                   { "STATE", "state" },
                                                   { "", "note" },
                                                   { 0 } };

/* ---- the progress of builds: a fiber asks for it while the call Load waits ---- */

typedef Strata__Queryapi__V1__Build build_proto;

struct watch {
    struct cli_db db;
    uint64_t index; /* the id of the one that is shown */
    struct base_bytes kind;
    struct cli_count count;
    struct cli_progress progress;
};

/* A database's indexes are built one after the other. NULL: none is being built. */
static const build_proto *build_find(const struct cli_db *db,
                                     const Strata__Queryapi__V1__ListBuildsReply *reply)
{
    const build_proto *found = NULL;

    for (size_t i = 0; i < reply->n_builds; i++) {
        const build_proto *build = reply->builds[i];

        if (build->index && !build->index->failure.len &&
            base_bytes_eq_str(ch_bytes_of(build->project_id), db->project) &&
            base_bytes_eq_str(ch_bytes_of(build->database_id), db->database) &&
            (!found || build->entities > found->entities))
            found = build;
    }
    return found;
}

static CH_WAITS void build_show(struct watch *watch, const build_proto *build)
{
    struct cli *cli = watch->db.cli;

    if (build->index->id != watch->index) {
        cli_count_stop(&watch->count);
        watch->index = build->index->id;
        watch->kind = base_bytes_dup(&cli->arena, ch_bytes_of(build->index->kind));
        watch->count = (struct cli_count){ NULL, { &watch->kind, 1 } };
        cli_count_start(&watch->count, &watch->db);
        watch->progress = (struct cli_progress){
            cli->env, base_arena_printf(&cli->arena, "building index %" PRIu64, watch->index),
            "entities"
        };
    }
    cli_progress_update(&watch->progress, (double)build->entities, (double)watch->count.total,
                        build->stalled_ms >= STALLED_MS
                            ? cli_one_line(&watch->db.page, ch_bytes_of(build->obstacle))
                            : NULL);
}

static void builds_watch(void *db)
{
    CH_FIBER_ENTRY();
    Strata__Queryapi__V1__ListBuildsRequest request =
        STRATA__QUERYAPI__V1__LIST_BUILDS_REQUEST__INIT;
    Strata__Queryapi__V1__ListBuildsReply *reply;
    struct watch watch = { *(const struct cli_db *)db };

    watch.db.page = (struct base_arena){ 0 };
    while (cli_poll(watch.db.cli, POLL_MS, CH_NEVER)) {
        if (base_status_drop(cli_db_call(&watch.db, INDEXES(LIST_BUILDS), &request, &reply)) !=
            BASE_OK)
            continue;
        const build_proto *build = build_find(&watch.db, reply);

        if (build)
            build_show(&watch, build);
    }
    cli_count_stop(&watch.count);
    base_arena_free(&watch.db.page);
}

/* ---- the subcommands ---- */

struct base_status cli_index_read(struct cli *cli, const char *path, struct qry_index_list *list)
{
    struct base_buf file = { 0 };
    struct base_status status = ch_file_read_all(cli->env, path, QRY_INDEX_FILE_MAX, &file);
    struct base_bytes text = base_buf_bytes(&file);

    *list = (struct qry_index_list){ &cli->arena };
    if (!base_failed(status))
        status = base_status_wrap(cli_index_is_xml(text) ? cli_index_read_xml(list, text)
                                                         : qry_index_list_read_yaml(list, text),
                                  "%s", path);
    base_buf_free(&file);
    return status;
}

/* Returns the list's indexes with a vector, or those without, and counts them. */
static ProtobufCBinaryData yaml_of(const struct qry_index_list *list, bool vectors, size_t *count)
{
    struct qry_index *chosen = BASE_NEW_ARRAY(list->arena, struct qry_index, list->count);
    struct base_buf yaml = { 0 };

    *count = 0;
    for (size_t i = 0; i < list->count; i++)
        if ((list->indexes[i].vector.dimension > 0) == vectors)
            chosen[(*count)++] = list->indexes[i];
    if (*count > 0)
        qry_indexes_put_yaml(&yaml, chosen, *count);
    return ch_data_of(base_buf_keep(list->arena, &yaml));
}

/* The server gets the indexes in the plainest YAML, which every version of it reads. */
struct base_status cli_index_load(struct cli_db *db, const char *path,
                                  Strata__Queryapi__V1__LoadReply **reply)
{
    Strata__Queryapi__V1__LoadRequest request = STRATA__QUERYAPI__V1__LOAD_REQUEST__INIT;
    const char *shown = cli_one_line(&db->cli->arena, base_bytes_str(path));
    struct qry_index_list list;
    size_t plain, vectors;

    BASE_TRY(cli_index_read(db->cli, path, &list));
    for (size_t i = 0; i < list.note_count; i++)
        fprintf(stderr, "%s: line %zu: %s\n", shown, list.notes[i].line, list.notes[i].text);
    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    request.yaml = yaml_of(&list, false, &plain);
    request.vector_yaml = yaml_of(&list, true, &vectors);
    BASE_TRY(cli_db_call(db, INDEXES(LOAD), &request, reply));
    if ((*reply)->n_added + (*reply)->n_present < plain + vectors)
        fprintf(stderr,
                "%s: skipped the vector indexes: load the file again after strata upgrade finish\n",
                shown);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status load(struct cli_db *db, const char *path)
{
    Strata__Queryapi__V1__LoadReply *reply;
    struct cli_table table = cli_table_of(&db->cli->arena, columns);
    struct ch_gate watching;
    cli_missing_note(db->cli, db->project, db->database);
    ch_gate_init(&watching, db->cli->env, "builds");
    base_status_drop(ch_gate_spawn(&watching, "builds", builds_watch, db));
    struct base_status status = cli_index_load(db, path, &reply);
    ch_gate_stop(&watching);
    if (base_failed(status) && ch_cancelled()) {
        base_status_free(&status);
        return base_status_make(BASE_CANCELLED,
                                "stopped waiting. The builds that have begun go on; strata index "
                                "list shows them, and strata index delete ID stops one");
    }
    BASE_TRY(status);
    add_rows(db->cli, &table, reply->added, reply->n_added, "added");
    add_rows(db->cli, &table, reply->present, reply->n_present, "existed");
    cli_table_show(&table, db->json, "indexes");
    return status;
}

/* A name as YAML takes it. Without quotes, some would be numbers, truth values or null. */
static void put_name(struct base_bytes name)
{
    static const char *const words[] = { "yes", "no", "on", "off", "true", "false", "null" };
    bool plain = name.len > 0 && !isdigit(name.data[0]);
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        plain = plain && (name.len != strlen(words[i]) ||
                          strncasecmp((const char *)name.data, words[i], name.len) != 0);
    for (size_t i = 0; i < name.len; i++)
        plain = plain && (isalnum(name.data[i]) || name.data[i] == '_');
    if (plain) {
        fwrite(name.data, 1, name.len, stdout);
        return;
    }
    putchar('"');
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (c < 0x20 || c == 0x7f) /* YAML reads a line end as a blank */
            printf("\\x%02x", c);
        else
            printf(c == '"' || c == '\\' ? "\\%c" : "%c", c);
    }
    putchar('"');
}

static void print_yaml(const Strata__Queryapi__V1__ListReply *reply)
{
    printf("indexes:\n");
    for (size_t i = 0; i < reply->n_indexes; i++) {
        const Strata__Queryapi__V1__Index *index = reply->indexes[i];
        if (index->deleting || index->failure.len)
            continue;
        printf("- kind: ");
        put_name(ch_bytes_of(index->kind));
        printf("%s\n  properties:\n", index->ancestor ? "\n  ancestor: yes" : "");
        for (size_t k = 0; k < index->n_properties; k++) {
            printf("  - name: ");
            put_name(ch_bytes_of(index->properties[k]->name));
            printf("%s\n", index->properties[k]->descending ? "\n    direction: desc" : "");
        }
        if (index->vector) {
            printf("  - name: ");
            put_name(ch_bytes_of(index->vector->name));
            printf("\n    vectorConfig: {dimension: %" PRIu32 ", flat: {}}\n",
                   index->vector->dimension);
        }
    }
}

/* The content of the index.yaml. YAML includes JSON, so it can be loaded too. */
static json_t *file_json(struct cli *cli, const Strata__Queryapi__V1__ListReply *reply)
{
    json_t *list = json_array();

    for (size_t i = 0; i < reply->n_indexes; i++) {
        const Strata__Queryapi__V1__Index *index = reply->indexes[i];

        if (!index->deleting && !index->failure.len)
            json_array_append_new(list, json_pack("{so sb so}", "kind",
                                                  cli_json_text(cli_str(cli, index->kind)),
                                                  "ancestor", index->ancestor, "properties",
                                                  properties_json(cli, index)));
    }
    return json_pack("{so}", "indexes", list);
}

/* As a table, or as an index.yaml. */
static CH_WAITS struct base_status list(struct cli_db *db, bool yaml)
{
    Strata__Queryapi__V1__ListRequest request = STRATA__QUERYAPI__V1__LIST_REQUEST__INIT;
    Strata__Queryapi__V1__ListReply *reply;
    struct cli_table table = cli_table_of(&db->cli->arena, columns);
    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    BASE_TRY(cli_db_call(db, INDEXES(LIST), &request, &reply));
    if (!reply->n_indexes)
        cli_missing_note(db->cli, db->project, db->database);
    add_rows(db->cli, &table, reply->indexes, reply->n_indexes, "");
    if (yaml && db->json)
        cli_json_show(file_json(db->cli, reply));
    else if (yaml)
        print_yaml(reply);
    else
        cli_table_show(&table, db->json, "indexes");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status delete_one(struct cli_db *db, const char *id)
{
    Strata__Queryapi__V1__DeleteRequest request = STRATA__QUERYAPI__V1__DELETE_REQUEST__INIT;
    Strata__Queryapi__V1__DeleteReply *reply;
    char *end;
    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    request.id = strtoull(id, &end, 10);
    if (*end || !request.id)
        return BAD("%s is not the id of an index; strata index list shows the ids", id);
    cli_missing_note(db->cli, db->project, db->database);
    return cli_db_call(db, INDEXES(DELETE), &request, &reply);
}

static CH_WAITS int index_open(struct cli_db *db, struct cli *cli, const struct cli_args *args)
{
    int failed = cli_db_open(db, cli, args);

    db->patience = CLI_INDEX_BUILD_S * CH_S;
    return failed;
}

static CH_WAITS int load_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = index_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, load(&db, args->words[0]));
}

static CH_WAITS int list_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, list(&db, false));
}

static CH_WAITS int yaml_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, list(&db, true));
}

static CH_WAITS int delete_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = index_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, delete_one(&db, args->words[0]));
}

const struct cli_command cli_index_commands[] = {
    { "index", NULL, "Manage the composite indexes of a database",
      .details = "An index covers all namespaces." },
    { "index load", "FILE", "Add the indexes of a file, and wait until they are built",
      "index load index.yaml", load_run, CLI_DB_TRAITS, CLI_FLAGS(CLI_FLAG_JSON), cli_db_flags,
      .details = "FILE is an index.yaml or a datastore-indexes.xml. An index that no query needs "
                 "is skipped with a note." },
    { "index list", NULL, "List the indexes and their states", "index list", list_run,
      CLI_DB_TRAITS, CLI_FLAGS(CLI_FLAG_JSON), cli_db_flags },
    { "index yaml", NULL, "Print the indexes as an index.yaml", "index yaml", yaml_run,
      CLI_DB_TRAITS, CLI_FLAGS(CLI_FLAG_JSON), cli_db_flags },
    { "index delete", "ID", "Delete an index", "index delete 3", delete_run, CLI_DB_TRAITS,
      .more_flags = cli_db_flags },
    { 0 },
};
