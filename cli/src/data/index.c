/* index.c: strata index loads, lists, prints and deletes the composite indexes of a database. Also
 * has the Datastore calls that other commands share. */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "datastore.h"

enum { FILE_MAX = 1 << 20, LOAD_MS = 600000 };

/* A secured front door asks for a project's key. This command has a certificate instead, so it
 * takes a queryserver's inner door. */
static CH_WAITS struct ch_client *inner_door(struct cli *cli)
{
    CLI_PB(ListTasksReply) *tasks = NULL;
    struct base_status status = cli_tasks_list(cli, "queryserver", &tasks);
    for (size_t i = 0; !base_failed(status) && i < tasks->n_tasks; i++)
        if (tasks->tasks[i]->healthy)
            return ch_client_new(cli->env, cli_str(cli, tasks->tasks[i]->endpoint), NULL);
    cli_fail(cli, base_failed(status) ? status
                                      : base_status_make(BASE_FAILED_PRECONDITION,
                                                         "no queryserver runs; see strata status"));
    return NULL;
}

struct ch_client *cli_datastore(struct cli *cli)
{
    if (!cli_cell_need(cli))
        return NULL;
    if (cli_is_fleet(cli))
        return inner_door(cli);
    for (size_t i = 0; i < CLI_FRONTS; i++)
        if (strcmp(cli->cell.fronts[i].name, "datastore") == 0)
            return ch_client_new(cli->env, cli_front_address(cli, &cli->cell.fronts[i]), NULL);
    fprintf(stderr, "strata: the cell has no datastore front door\n");
    return NULL;
}

const char *cli_project(const char *flag)
{
    const char *names[] = { "DATASTORE_PROJECT_ID", "GOOGLE_CLOUD_PROJECT" };
    for (size_t i = 0; i < 2 && !flag; i++)
        flag = getenv(names[i]);
    return flag && *flag ? flag : "strata";
}

static CH_WAITS struct base_status call(struct cli *cli, struct ch_client *client,
                                        const struct ch_method *method, const void *request,
                                        struct base_arena *arena, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(cli->env, LOAD_MS * CH_MS) };
    return ch_client_call(client, method, request, &options, arena, reply);
}

struct base_status cli_datastore_call(struct cli *cli, struct ch_client *client,
                                      const struct ch_method *method, const char *json,
                                      struct base_arena *arena, void *reply)
{
    ProtobufCMessage *request;
    struct base_status status =
        ch_proto_from_json(method->request, base_bytes_str(json), arena, &request);
    return base_failed(status) ? status : call(cli, client, method, request, arena, reply);
}

struct base_status cli_index_load(struct cli *cli, struct ch_client *client, const char *project,
                                  const char *database, struct base_bytes yaml,
                                  Strata__Queryapi__V1__LoadReply **reply)
{
    Strata__Queryapi__V1__LoadRequest request = STRATA__QUERYAPI__V1__LOAD_REQUEST__INIT;
    Strata__Queryapi__V1__LoadReply *ignored;
    request.project_id = ch_data_str(project);
    request.database_id = ch_data_str(database);
    request.yaml = ch_data_of(yaml);
    return call(cli, client, CLI_INDEXES(LOAD), &request, &cli->arena, reply ? reply : &ignored);
}

static const char *state_of(const Strata__Queryapi__V1__Index *index)
{
    return index->deleting      ? "deleting"
           : index->failure.len ? "failed"
           : index->ready       ? "ready"
                                : "building";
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
        base_buf_put_u8(&properties, 0);
        const char *cells[] = { base_arena_printf(&cli->arena, "%" PRIu64, indexes[i]->id),
                                cli_str(cli, indexes[i]->kind),
                                (const char *)properties.data,
                                indexes[i]->ancestor ? "yes" : "no",
                                state_of(indexes[i]),
                                indexes[i]->failure.len ? cli_str(cli, indexes[i]->failure)
                                                        : what };
        cli_table_row(table, cells);
        base_buf_free(&properties);
    }
}

static const char *const heads[] = { "ID", "KIND", "PROPERTIES", "ANCESTOR", "STATE", "" };
enum { COLUMNS = sizeof(heads) / sizeof(heads[0]) };

static CH_WAITS struct base_status load(struct cli *cli, struct ch_client *client,
                                        const char *project, const char *database, const char *path)
{
    Strata__Queryapi__V1__LoadReply *reply;
    struct base_buf yaml = { 0 };
    struct cli_table table;
    struct base_status status = ch_file_read_all(cli->env, path, FILE_MAX, &yaml);
    if (!base_failed(status))
        status = cli_index_load(cli, client, project, database, base_buf_bytes(&yaml), &reply);
    base_buf_free(&yaml);
    if (base_failed(status))
        return status;
    cli_table_init(&table, &cli->arena, COLUMNS, heads);
    add_rows(cli, &table, reply->added, reply->n_added, "added");
    add_rows(cli, &table, reply->present, reply->n_present, "existed");
    cli_table_print(&table, stdout);
    return status;
}

/* A name as YAML takes it. */
static void put_name(struct base_bytes name)
{
    bool plain = name.len > 0;
    for (size_t i = 0; i < name.len; i++)
        plain = plain && (isalnum(name.data[i]) || name.data[i] == '_');
    if (plain) {
        fwrite(name.data, 1, name.len, stdout);
        return;
    }
    putchar('"');
    for (size_t i = 0; i < name.len; i++)
        printf(name.data[i] == '"' || name.data[i] == '\\' ? "\\%c" : "%c", name.data[i]);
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
    }
}

/* As a table, or as an index.yaml. */
static CH_WAITS struct base_status list(struct cli *cli, struct ch_client *client,
                                        const char *project, const char *database, bool yaml)
{
    Strata__Queryapi__V1__ListRequest request = STRATA__QUERYAPI__V1__LIST_REQUEST__INIT;
    Strata__Queryapi__V1__ListReply *reply;
    struct cli_table table;
    request.project_id = ch_data_str(project);
    request.database_id = ch_data_str(database);
    struct base_status status = call(cli, client, CLI_INDEXES(LIST), &request, &cli->arena, &reply);
    if (base_failed(status))
        return status;
    if (yaml) {
        print_yaml(reply);
        return status;
    }
    cli_table_init(&table, &cli->arena, COLUMNS, heads);
    add_rows(cli, &table, reply->indexes, reply->n_indexes, "");
    cli_table_print(&table, stdout);
    return status;
}

static CH_WAITS struct base_status delete_one(struct cli *cli, struct ch_client *client,
                                              const char *project, const char *database,
                                              const char *id)
{
    Strata__Queryapi__V1__DeleteRequest request = STRATA__QUERYAPI__V1__DELETE_REQUEST__INIT;
    Strata__Queryapi__V1__DeleteReply *reply;
    char *end;
    request.project_id = ch_data_str(project);
    request.database_id = ch_data_str(database);
    request.id = strtoull(id, &end, 10);
    if (*end || !request.id)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s is not the id of an index; strata index list shows the ids",
                                id);
    return call(cli, client, CLI_INDEXES(DELETE), &request, &cli->arena, &reply);
}

int cli_index(struct cli *cli, int argc, char **argv)
{
    const char *project = cli_take_flag(&argc, argv, "--project"),
               *database = cli_take_flag(&argc, argv, "--database");
    if (!cli_args_end(argc, argv, 1, 2, NULL))
        return CLI_USAGE;
    bool loads = strcmp(argv[1], "load") == 0 && argc == 3,
         deletes = strcmp(argv[1], "delete") == 0 && argc == 3,
         yaml = strcmp(argv[1], "yaml") == 0 && argc == 2;
    if (!loads && !deletes && !yaml && !(strcmp(argv[1], "list") == 0 && argc == 2))
        return cli_usage(NULL);
    struct ch_client *client = cli_datastore(cli);
    if (!client)
        return CLI_FAILED;
    project = cli_project(project);
    database = database ? database : "";
    struct base_status status = loads     ? load(cli, client, project, database, argv[2])
                                : deletes ? delete_one(cli, client, project, database, argv[2])
                                          : list(cli, client, project, database, yaml);
    ch_client_free(client);
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}
