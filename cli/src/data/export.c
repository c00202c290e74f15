/* export.c: strata export: writes entities to files on this computer. All are read at one time, so
 * what is written is a snapshot. */
#include <inttypes.h>

#include "count.h"
#include "csv.h"
#include "snapshot.h"
#include "transfer.h"
#include "queryapi/export_folder.h"

enum { WRITE_BYTES = 1 << 20 };

struct exporting {
    struct cli_transfer t;
    struct base_status (*put)(struct exporting *e, const qry_entity *entity) CH_WAITS_SLOT;
    DS_PB(ReadOptions) * snapshot; /* NULL until the first reply */
    struct cli_snapshot held;
    const char **spaces; /* the namespaces to export */
    size_t space_count;
    struct cli_count count;
    uint64_t read; /* entities, in this pass */
    struct qry_export folder;
    struct cli_columns columns; /* of a table, after the key */
    bool needs_types;           /* it needs the column CLI_TYPES_COLUMN */
    uint64_t lost;              /* values that an import would not give back */
    const char *first_lost;
    struct ch_file *file;
    uint64_t written;
    struct base_buf pending;
};

/* ---- reading ---- */

/* One query, to its end. */
static CH_WAITS struct base_status query(struct exporting *e, const char *name_space,
                                         const char *kind)
{
    DS_PB(RunQueryRequest) request = cli_db_request(&e->t.db, name_space);
    DS_PB(Query) query = GOOGLE__DATASTORE__V1__QUERY__INIT;
    DS_PB(KindExpression) of = GOOGLE__DATASTORE__V1__KIND_EXPRESSION__INIT, *kinds = &of;
    const qry_batch *batch;

    of.name = ch_data_str(kind ? kind : "");
    query.kind = &kinds;
    query.n_kind = kind ? 1 : 0;
    request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
    request.query = &query;
    for (bool more = true; more;) {
        request.read_options = e->snapshot;
        BASE_TRY(cli_snapshot_next(&e->held, &e->t.db, &request, &batch, &more));
        cli_db_snapshot_keep(&e->t.db, batch, &e->snapshot);
        for (size_t i = 0; i < batch->n_entity_results; i++)
            BASE_TRY(e->put(e, batch->entity_results[i]->entity));
        e->read += batch->n_entity_results;
        if (!e->t.quiet)
            cli_progress_update(&e->t.progress, (double)e->read, (double)e->count.total, NULL);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status find_spaces(struct exporting *e)
{
    if (!e->count.name_space)
        return cli_db_namespaces(&e->t.db, &e->snapshot, &e->spaces, &e->space_count);
    e->spaces = &e->t.db.name_space;
    e->space_count = 1;
    return BASE_STATUS_OK;
}

/* All entities that are wanted, one part of the export after the other. */
static CH_WAITS struct base_status read_all(struct exporting *e, const char *what)
{
    struct base_bytes space = base_bytes_str(e->t.db.name_space);

    e->read = 0;
    e->t.progress = (struct cli_progress){ e->t.db.cli->env, what, "entities" };
    for (size_t k = 0; k == 0 || k < e->t.kind_count; k++) {
        const char *kind = e->t.kind_count ? e->t.kinds[k] : NULL;
        struct base_bytes name = base_bytes_str(kind ? kind : "");

        if (e->t.format == CLI_FOLDER)
            BASE_TRY(qry_export_part(&e->folder, e->t.db.all_namespaces ? NULL : &space,
                                     kind ? &name : NULL));
        for (size_t i = 0; i < e->space_count; i++)
            BASE_TRY(query(e, e->spaces[i], kind));
    }
    return cli_snapshot_check(&e->held);
}

/* ---- a folder ---- */

static CH_WAITS struct base_status put_record(struct exporting *e, const qry_entity *entity)
{
    e->t.entities++;
    return qry_export_put(&e->folder, entity);
}

static CH_WAITS struct base_status export_folder(struct exporting *e)
{
    char *path = base_arena_strdup(&e->t.db.cli->arena, e->t.path);
    const char *name;
    struct base_status status;

    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
        path[len - 1] = '\0';
    name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    if (strspn(name, ".") == strlen(name)) /* ".", "..", "/" */
        name = "export";
    BASE_TRY(qry_export_open(&e->folder, cli_transfer_volume(&e->t), path, name));
    e->put = put_record;
    status = read_all(e, "exporting");
    if (!base_failed(status))
        status = qry_export_finish(&e->folder);
    if (base_failed(status))
        qry_export_abandon(&e->folder);
    return status;
}

struct base_status cli_export_all(struct cli_transfer *t)
{
    struct exporting e = { *t };
    struct base_status status = find_spaces(&e);

    if (!base_failed(status))
        status = export_folder(&e);
    *t = e.t;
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

static CH_WAITS struct base_status put_line(struct exporting *e, const qry_entity *entity)
{
    BASE_TRY(ch_proto_to_json(&entity->base, false, &e->pending));
    base_buf_put_u8(&e->pending, '\n');
    e->t.entities++;
    return write_pending(e, WRITE_BYTES);
}

static struct base_status note_columns(struct exporting *e, const qry_entity *entity)
{
    struct base_arena *arena = &e->t.db.page;

    cli_columns_note(&e->columns, &e->t.db.cli->arena, entity);
    e->needs_types |= cli_csv_is_formula(base_bytes_str(qry_key_to_text(arena, entity->key)));
    for (size_t i = 0; i < entity->n_properties && !e->needs_types; i++) {
        const qry_property *property = entity->properties[i];
        struct cli_csv_needs needs = cli_csv_put(arena, property->value, entity->key, &e->pending);

        e->needs_types =
            needs.type || needs.escape || cli_csv_is_formula(ch_bytes_of(property->key));
        base_buf_clear(&e->pending);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status put_row(struct exporting *e, const qry_entity *entity)
{
    struct base_arena *arena = &e->t.db.page;
    const char *key = qry_key_to_text(arena, entity->key);
    qry_entity *types = cli_entity_new(arena, entity->n_properties);

    cli_csv_put_text(&e->pending, base_bytes_str(key), false);
    for (size_t i = 0; i < e->columns.count; i++) {
        struct base_bytes name = e->columns.names[i];
        const qry_value *value = cli_entity_get(entity, name);

        base_buf_put_u8(&e->pending, (uint8_t)e->t.separator);
        if (!value)
            continue;
        struct cli_csv_needs needs = cli_csv_put(arena, value, entity->key, &e->pending);

        if (needs.type && memchr(name.data, 0, name.len)) /* the JSON parser refuses such a name */
            needs.lost = true;
        else if (needs.type)
            cli_entity_add(arena, types, name,
                           cli_value_of_text(arena, base_bytes_str(needs.type)));
        if (needs.lost && e->lost++ == 0)
            e->first_lost =
                base_arena_printf(&e->t.db.cli->arena, "%s of %s", cli_one_line(arena, name),
                                  cli_one_line(arena, base_bytes_str(key)));
    }
    if (e->needs_types)
        base_buf_put_u8(&e->pending, (uint8_t)e->t.separator);
    if (types->n_properties > 0)
        cli_csv_put_text(&e->pending, base_bytes_str(cli_entity_show(arena, types)), true);
    base_buf_put_str(&e->pending, "\r\n");
    e->t.entities++;
    return write_pending(e, WRITE_BYTES);
}

/* The head of a table needs the names of all properties: the entities are read twice. */
static CH_WAITS struct base_status put_head(struct exporting *e)
{
    e->put = note_columns;
    BASE_TRY(read_all(e, "finding columns"));
    if (e->columns.count + 2 > CLI_COLUMNS_MAX)
        fprintf(stderr, "note: strata import takes no more than %d columns; .jsonl has no limit\n",
                CLI_COLUMNS_MAX);
    base_buf_put_str(&e->pending, CLI_KEY_COLUMN);
    for (size_t i = 0; i < e->columns.count; i++) {
        base_buf_put_u8(&e->pending, (uint8_t)e->t.separator);
        cli_csv_put_text(&e->pending, e->columns.names[i], false);
    }
    if (e->needs_types)
        base_buf_printf(&e->pending, "%c" CLI_TYPES_COLUMN, e->t.separator);
    base_buf_put_str(&e->pending, "\r\n");
    return BASE_STATUS_OK;
}

/* The file is whole, or it is as it was. */
static CH_WAITS struct base_status export_file(struct exporting *e)
{
    struct ch_env *env = e->t.db.cli->env;
    const char *path = base_arena_printf(&e->t.db.cli->arena, "%s" QRY_UNFINISHED, e->t.path);
    struct base_status status;

    BASE_TRY(ch_file_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_TRUNCATE, &e->file));
    status = e->t.format == CLI_CSV ? put_head(e) : BASE_STATUS_OK;
    e->put = e->t.format == CLI_CSV ? put_row : put_line;
    if (!base_failed(status))
        status = read_all(e, "exporting");
    if (!base_failed(status))
        status = write_pending(e, 0);
    ch_file_close(e->file);
    base_buf_free(&e->pending);
    if (!base_failed(status) && e->lost)
        fprintf(stderr,
                "note: CSV does not keep the type, meaning or indexing of %" PRIu64
                " value%s, such as %s; .jsonl keeps all\n",
                e->lost, e->lost == 1 ? "" : "s", e->first_lost);
    if (!base_failed(status))
        return ch_file_rename(env, path, e->t.path);
    base_status_drop(ch_file_remove(env, path));
    return status;
}

/* ---- the command ---- */

static CH_WAITS int export_run(struct cli *cli, const struct cli_args *args)
{
    struct exporting e = { 0 };
    int failed = cli_transfer_open(&e.t, cli, args);

    if (failed)
        return failed;
    /* The keys in a CSV file name no namespace. */
    bool all_namespaces = e.t.db.all_namespaces && e.t.format != CLI_CSV;

    e.count =
        (struct cli_count){ all_namespaces ? NULL : e.t.db.name_space, e.t.kinds, e.t.kind_count };
    cli_count_start(&e.count, &e.t.db);
    cli_snapshot_hold(&e.held, cli);
    struct base_status status = find_spaces(&e);
    if (!base_failed(status))
        status = e.t.format == CLI_FOLDER ? export_folder(&e) : export_file(&e);
    cli_count_stop(&e.count);
    cli_snapshot_release(&e.held);
    return cli_transfer_close(&e.t, status, "exported");
}

const struct cli_command cli_export_commands[] = {
    { "export", "PATH", "Write a snapshot of entities to files", "export cities.csv --kinds City",
      export_run, CLI_DB_TRAITS | CLI_TIMED, CLI_FLAGS(CLI_FLAG_KINDS, CLI_FLAG_JSON), cli_db_flags,
      "PATH is a .jsonl, .csv or .tsv file, or a directory or s3://BUCKET/PATH for Google's export "
      "format. Without "
      "--namespace, CSV and TSV get the default namespace, and the other formats get all." },
    { 0 },
};
