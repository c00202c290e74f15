/* export.c: strata export: writes entities to files on this computer. All are read at one time, so
 * what is written is a snapshot. */
#include <string.h>

#include "csv.h"
#include "transfer.h"
#include "transfer/export_folder.h"

enum { WRITE_BYTES = 1 << 20, NAMESPACES_MAX = 10000 };
static const char key_column[] = "__key__";

typedef Google__Datastore__V1__RunQueryRequest run_request;
typedef Google__Datastore__V1__RunQueryResponse run_reply;

struct columns {
    struct base_bytes *names;
    size_t count;
};

struct exporting {
    struct cli_transfer t;
    enum cli_format format;
    struct base_status (*put)(struct exporting *e, const cli_entity *entity) CH_WAITS_SLOT;
    const Google__Protobuf__Timestamp *read_time; /* NULL until the first reply */
    struct qry_export folder;
    struct columns columns; /* of a table, after the key */
    struct ch_file *file;
    uint64_t written;
    struct base_buf pending;
};

/* ---- reading ---- */

static Google__Datastore__V1__ReadOptions *read_options(struct exporting *e)
{
    Google__Datastore__V1__ReadOptions *options = CH_MESSAGE(
        &e->t.page, Google__Datastore__V1__ReadOptions, google__datastore__v1__read_options);

    options->consistency_type_case =
        GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_READ_TIME;
    options->read_time = (Google__Protobuf__Timestamp *)e->read_time;
    return e->read_time ? options : NULL;
}

/* One query, to its end. */
static CH_WAITS struct base_status query(struct exporting *e, const char *name_space,
                                         const char *kind)
{
    struct base_buf cursor = { 0 };
    struct base_status status = BASE_STATUS_OK;

    for (bool more = true; more && !base_failed(status);) {
        run_request request = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__INIT;
        Google__Datastore__V1__PartitionId place = GOOGLE__DATASTORE__V1__PARTITION_ID__INIT;
        Google__Datastore__V1__Query query = GOOGLE__DATASTORE__V1__QUERY__INIT;
        Google__Datastore__V1__KindExpression of = GOOGLE__DATASTORE__V1__KIND_EXPRESSION__INIT,
                                              *kinds = &of;
        run_reply *reply;

        base_arena_reset(&e->t.page);
        place.namespace_id = ch_data_str(name_space);
        of.name = ch_data_str(kind ? kind : "");
        query.kind = &kinds;
        query.n_kind = kind ? 1 : 0;
        query.start_cursor = ch_data_of(base_buf_bytes(&cursor));
        request.project_id = ch_data_str(e->t.project);
        request.database_id = ch_data_str(e->t.database);
        request.partition_id = &place;
        request.read_options = read_options(e);
        request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
        request.query = &query;
        status = cli_transfer_call(&e->t, CLI_DATASTORE(RUN_QUERY), &request, &reply);
        if (base_failed(status))
            break;
        if (!e->read_time && reply->batch->read_time)
            e->read_time = (const Google__Protobuf__Timestamp *)ch_proto_copy(
                &reply->batch->read_time->base, &e->t.cli->arena);
        for (size_t i = 0; i < reply->batch->n_entity_results && !base_failed(status); i++)
            status = e->put(e, reply->batch->entity_results[i]->entity);
        base_buf_clear(&cursor);
        base_buf_put_bytes(&cursor, ch_bytes_of(reply->batch->end_cursor));
        more = reply->batch->more_results ==
               GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED;
        cli_transfer_tell(&e->t);
    }
    base_buf_free(&cursor);
    return status;
}

struct spaces {
    const char **names;
    size_t count;
};

static struct base_status note_namespace(struct exporting *e, const cli_entity *entity)
{
    const Google__Datastore__V1__Key__PathElement *last = entity->key->path[0];
    bool named = last->id_type_case == GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE_NAME;

    if (e->columns.count == NAMESPACES_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "there are more than %d namespaces; choose one with --namespace",
                                NAMESPACES_MAX);
    e->columns.names[e->columns.count++] =
        base_bytes_dup(&e->t.cli->arena, named ? ch_bytes_of(last->name) : BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

/* The namespaces to export. */
static CH_WAITS struct base_status find_spaces(struct exporting *e, struct spaces *spaces)
{
    struct base_arena *arena = &e->t.cli->arena;
    struct base_status status;

    spaces->names = BASE_NEW_ARRAY(arena, const char *, NAMESPACES_MAX);
    spaces->names[spaces->count++] = e->t.name_space ? e->t.name_space : "";
    if (e->t.name_space || e->format == CLI_CSV) /* a table's keys name no namespace */
        return BASE_STATUS_OK;
    e->columns.names = BASE_NEW_ARRAY(arena, struct base_bytes, NAMESPACES_MAX);
    e->put = note_namespace;
    status = query(e, "", "__namespace__");
    spaces->count = 0;
    for (size_t i = 0; i < e->columns.count; i++)
        spaces->names[spaces->count++] = base_bytes_cstr(arena, e->columns.names[i]);
    e->columns = (struct columns){ 0 };
    return status;
}

/* All entities that are wanted, one part of the export after the other. */
static CH_WAITS struct base_status read_all(struct exporting *e, const struct spaces *spaces)
{
    struct base_bytes space = base_bytes_str(e->t.name_space ? e->t.name_space : "");
    struct base_status status = BASE_STATUS_OK;

    for (size_t k = 0; (k == 0 || k < e->t.kind_count) && !base_failed(status); k++) {
        const char *kind = e->t.kind_count ? e->t.kinds[k] : NULL;
        struct base_bytes name = base_bytes_str(kind ? kind : "");

        if (e->format == CLI_FOLDER)
            status =
                qry_export_part(&e->folder, e->t.name_space ? &space : NULL, kind ? &name : NULL);
        for (size_t i = 0; i < spaces->count && !base_failed(status); i++)
            status = query(e, spaces->names[i], kind);
    }
    return status;
}

/* ---- a folder ---- */

static CH_WAITS struct base_status put_record(struct exporting *e, const cli_entity *entity)
{
    e->t.entities++;
    return qry_export_put(&e->folder, entity);
}

static CH_WAITS struct base_status export_folder(struct exporting *e, const struct spaces *spaces)
{
    char *path = base_arena_strdup(&e->t.cli->arena, e->t.path);
    const char *name;
    struct base_status status;

    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
        path[len - 1] = '\0';
    name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    if (strspn(name, ".") == strlen(name)) /* ".", "..", "/" */
        name = "export";
    BASE_TRY(qry_export_open(&e->folder, e->t.cli->env, path, name));
    e->put = put_record;
    status = read_all(e, spaces);
    if (!base_failed(status))
        status = qry_export_finish(&e->folder);
    if (base_failed(status))
        qry_export_abandon(&e->folder);
    return status;
}

/* ---- one file ---- */

static CH_WAITS struct base_status write_pending(struct exporting *e, size_t at_least)
{
    struct base_bytes bytes = base_buf_bytes(&e->pending);
    struct base_status status = BASE_STATUS_OK;

    if (bytes.len < at_least)
        return status;
    status = ch_file_write(e->file, e->written, &bytes, 1, at_least == 0);
    e->written += bytes.len;
    base_buf_clear(&e->pending);
    return status;
}

static CH_WAITS struct base_status put_line(struct exporting *e, const cli_entity *entity)
{
    BASE_TRY(ch_proto_to_json(&entity->base, false, &e->pending));
    base_buf_put_u8(&e->pending, '\n');
    e->t.entities++;
    return write_pending(e, WRITE_BYTES);
}

static struct base_status note_columns(struct exporting *e, const cli_entity *entity)
{
    struct columns *columns = &e->columns;

    for (size_t i = 0; i < entity->n_properties; i++) {
        struct base_bytes name = ch_bytes_of(entity->properties[i]->key);
        size_t k = 0;

        while (k < columns->count && !base_bytes_eq(columns->names[k], name))
            k++;
        if (k < columns->count)
            continue;
        if ((k & (k - 1)) == 0) { /* it grows to the next power of two */
            struct base_bytes *more =
                BASE_NEW_ARRAY(&e->t.cli->arena, struct base_bytes, k ? k * 2 : 1);

            if (k > 0)
                memcpy(more, columns->names, k * sizeof(*more));
            columns->names = more;
        }
        columns->names[columns->count++] = base_bytes_dup(&e->t.cli->arena, name);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status put_row(struct exporting *e, const cli_entity *entity)
{
    cli_csv_put_text(&e->pending, base_bytes_str(cli_key_show(&e->t.page, entity->key)));
    for (size_t i = 0; i < e->columns.count; i++) {
        const cli_value *value = NULL;

        for (size_t k = 0; k < entity->n_properties && !value; k++)
            if (base_bytes_eq(ch_bytes_of(entity->properties[k]->key), e->columns.names[i]))
                value = entity->properties[k]->value;
        base_buf_put_u8(&e->pending, ',');
        cli_csv_put(&e->t.page, value, &e->pending);
    }
    base_buf_put_str(&e->pending, "\r\n");
    e->t.entities++;
    return write_pending(e, WRITE_BYTES);
}

/* The head of a table needs the names of all properties: the entities are read twice. */
static CH_WAITS struct base_status put_head(struct exporting *e, const struct spaces *spaces)
{
    e->put = note_columns;
    BASE_TRY(read_all(e, spaces));
    base_buf_put_str(&e->pending, key_column);
    for (size_t i = 0; i < e->columns.count; i++) {
        base_buf_put_u8(&e->pending, ',');
        cli_csv_put_text(&e->pending, e->columns.names[i]);
    }
    base_buf_put_str(&e->pending, "\r\n");
    return BASE_STATUS_OK;
}

/* The file is whole, or it is as it was. */
static CH_WAITS struct base_status export_file(struct exporting *e, const struct spaces *spaces)
{
    struct ch_env *env = e->t.cli->env;
    const char *path = base_arena_printf(&e->t.cli->arena, "%s" QRY_UNFINISHED, e->t.path);
    struct base_status status;

    BASE_TRY(ch_file_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_TRUNCATE, &e->file));
    status = e->format == CLI_CSV ? put_head(e, spaces) : BASE_STATUS_OK;
    e->put = e->format == CLI_CSV ? put_row : put_line;
    if (!base_failed(status))
        status = read_all(e, spaces);
    if (!base_failed(status))
        status = write_pending(e, 0);
    ch_file_close(e->file);
    base_buf_free(&e->pending);
    if (!base_failed(status))
        return ch_file_rename(env, path, e->t.path);
    base_status_drop(ch_file_remove(env, path));
    return status;
}

/* ---- the command ---- */

int cli_export(struct cli *cli, int argc, char **argv)
{
    struct exporting e = { 0 };
    struct spaces spaces = { 0 };
    struct base_status status;

    if (!cli_transfer_open(&e.t, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 1, 1, NULL)) {
        ch_client_free(e.t.client);
        return CLI_USAGE;
    }
    e.t.path = argv[1];
    e.format = cli_format_of(argv[1]);
    status = find_spaces(&e, &spaces);
    if (!base_failed(status))
        status = e.format == CLI_FOLDER ? export_folder(&e, &spaces) : export_file(&e, &spaces);
    return cli_transfer_close(&e.t, status, "exported");
}
