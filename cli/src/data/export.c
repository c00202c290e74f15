/* export.c: strata export: writes entities to files on this computer. All are read at one time, so
 * what is written is a snapshot. */
#include <inttypes.h>

#include "chassis/proto_transcode.h"
#include "common/missing.h"
#include "common/origin.h"
#include "common/walk.h"
#include "count.h"
#include "csv.h"
#include "transfer.h"

enum { STATE_S = 5, ENTITIES_A_TURN = 128 };

struct exporting {
    struct cli_transfer t;
    /* Of the present pass over a table. */
    struct base_status (*put)(struct exporting *e, const qry_entity *entity) CH_WAITS_SLOT;
    struct qry_exporter exporter;
    struct cli_source source;
    struct cli_walk walk;      /* of the part that is being read */
    bool skipped;              /* the database is exported as if it were empty */
    struct base_arena scratch; /* of one entity */
    struct cli_count count;
    struct cli_columns columns; /* of a table, after the key */
    bool needs_types;           /* it needs the column CLI_TYPES_COLUMN */
    uint64_t lost;              /* values that an import would not give back */
    const char *first_lost;
    struct ch_object file; /* without a path in a managed export */
};

/* ---- reading ---- */

static CH_WAITS struct base_status source_call(void *self, const struct ch_method *method,
                                               const void *request, struct base_arena *arena,
                                               void *reply)
{
    struct cli_transfer *t = self;
    struct base_status status;

    do
        status = cli_db_call_into(&t->db, method, request, arena, reply);
    while (t->run.kind && cli_db_retries(&t->db, &t->run, &status, true));
    return status;
}

/* The entities stay encoded, so that the next request need not wait for their decoding. */
static CH_WAITS struct base_status page_read(void *self, struct qry_page *page)
{
    struct exporting *e = self;

    page->items = BASE_NEW(&page->arena, struct cli_walk_page);
    BASE_TRY(cli_walk_next(&e->walk, 0, &page->arena, page->items));
    page->last = e->walk.ended;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status entity_put(struct exporting *e, ProtobufCBinaryData encoded)
{
    qry_entity *entity;

    if (e->file.path && e->t.format == CLI_JSONL) {
        BASE_TRY(ch_proto_transcode(&google__datastore__v1__entity__descriptor,
                                    ch_bytes_of(encoded), &e->scratch, &e->file.buffer));
        base_buf_put_u8(&e->file.buffer, '\n');
        return ch_object_write(&e->file);
    }
    BASE_TRY(cli_walk_entity(encoded, &e->scratch, &entity));
    return e->file.path ? e->put(e, entity)
                        : qry_exporter_put(&e->exporter, entity, BASE_BYTES_EMPTY);
}

static CH_WAITS struct base_status page_put(void *self, struct qry_page *page)
{
    struct exporting *e = self;
    struct qry_run *run = &e->t.run;
    const struct cli_walk_page *batch = page->items;

    for (size_t i = 0; i < batch->count; i++) {
        if (i % ENTITIES_A_TURN == 0)
            ch_yield(); /* for the call that fetches the next page */
        base_arena_reset(&e->scratch);
        BASE_TRY(entity_put(e, batch->entities[i]));
    }
    if (e->file.path) {
        run->done += batch->count;
        run->bytes = e->file.offset + e->file.buffer.len;
    }
    run->total = (uint64_t)e->count.total < run->done ? 0 : (uint64_t)e->count.total;
    e->t.entities = run->done;
    if (!e->t.quiet)
        cli_progress_update(&e->t.progress, (double)run->done, (double)run->total, NULL);
    return BASE_STATUS_OK;
}

/* At most one namespace is selected, and it is that of the count. */
static CH_WAITS struct base_status part_read(void *self, const struct base_bytes *name_space,
                                             const struct base_bytes *kind)
{
    struct exporting *e = self;
    struct base_arena *arena = &e->t.run.arena;

    if (e->skipped)
        return BASE_STATUS_OK;
    e->walk = (struct cli_walk){ &e->source, kind ? *kind : BASE_BYTES_EMPTY };
    if (e->count.name_space) {
        struct base_bytes space = base_bytes_str(e->count.name_space);

        qry_names_add(arena, &e->source.spaces, space);
        e->source.listed = true;
        cli_walk_seek(&e->walk, cli_position_before(arena, space),
                      cli_position_behind(arena, space));
    }
    struct base_status status = qry_run_pages(&e->t.run, (struct qry_stage){ page_read, e },
                                              (struct qry_stage){ page_put, e }, QRY_READ_AHEAD);

    cli_walk_free(&e->walk);
    base_arena_free(&e->scratch);
    return status;
}

static CH_WAITS struct base_status read_all(struct exporting *e, const char *what)
{
    e->t.run.done = 0;
    e->t.progress = (struct cli_progress){ e->t.db.cli->env, what, "entities" };
    e->exporter = (struct qry_exporter){ &e->t.run, e->t.selection, e, part_read };
    return e->file.path ? qry_exporter_read(&e->exporter)
                        : qry_exporter_write(&e->exporter, e->t.store, e->t.path);
}

/* ---- the snapshot ---- */

/* The first reply gives the snapshot its time. */
static CH_WAITS struct base_status source_open(struct exporting *e)
{
    DS_PB(RunQueryRequest) any = cli_db_gql(&e->t.db, "SELECT __key__ LIMIT 1");
    const qry_batch *batch;
    bool more;

    e->source = (struct cli_source){ source_call, &e->t, e->t.db.project, e->t.db.database,
                                     &e->t.run.arena };
    BASE_TRY(cli_db_next(&e->t.db, &any, &batch, &more));
    cli_db_snapshot_keep(&e->t.db, batch, &e->source.snapshot);
    return BASE_STATUS_OK;
}

/* The database has just answered through the API. So txservers that do not answer soon are out of
 * this command's reach, and the run does without them. */
static CH_WAITS struct base_status snapshot_find(struct exporting *e, struct qry_state *state)
{
    struct qry_run *run = &e->t.run;

    BASE_TRY(source_open(e));
    if (!e->source.snapshot)
        return base_status_make(BASE_INTERNAL, "the answer has no read time");
    run->cluster = cli_cluster_open(e->t.db.cli);
    struct qry_database database = qry_run_database(run, cli_transfer_database(&e->t), &run->arena);

    database.deadline = ch_in(database.env, STATE_S * CH_S);
    struct base_status status = qry_database_ask(
        database, QRY_DO_COPY, (uint64_t)qry_time_us(e->source.snapshot->read_time), state);

    if (!base_failed(status) || *state->mark || ch_cancelled())
        return status;
    base_status_free(&status);
    txn_client_free(run->cluster.txn);
    run->cluster.txn = NULL;
    fputs("note: this command cannot use the txservers, so the export must end within the "
          "database's retention, and does not notice an unfinished restore\n",
          stderr);
    return BASE_STATUS_OK;
}

struct base_status cli_export_all(struct cli_transfer *t)
{
    struct exporting e = { *t };
    struct qry_state state = { .mark = "" };
    struct base_status status = snapshot_find(&e, &state);

    if (*state.mark) {
        fprintf(stderr, "Skipped %s: a restore or clone has not finished writing it\n",
                qry_database_resource(&e.t.run.arena, cli_transfer_database(t)));
        base_status_free(&status);
        e.skipped = true;
    }
    if (!base_failed(status))
        status = read_all(&e, "exporting");
    status = qry_run_end(&e.t.run, status);
    txn_client_free(e.t.run.cluster.txn);
    *t = e.t;
    return status;
}

/* ---- one file ---- */

static struct base_status note_columns(struct exporting *e, const qry_entity *entity)
{
    struct base_arena *arena = &e->scratch;

    cli_columns_note(&e->columns, &e->t.db.cli->arena, entity);
    e->needs_types |= cli_csv_is_formula(base_bytes_str(qry_key_to_text(arena, entity->key)));
    for (size_t i = 0; i < entity->n_properties && !e->needs_types; i++) {
        const qry_property *property = entity->properties[i];
        struct cli_csv_needs needs =
            cli_csv_put(arena, property->value, entity->key, &e->file.buffer);

        e->needs_types =
            needs.type || needs.escape || cli_csv_is_formula(ch_bytes_of(property->key));
        base_buf_clear(&e->file.buffer);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status put_row(struct exporting *e, const qry_entity *entity)
{
    struct base_arena *arena = &e->scratch;
    const char *key = qry_key_to_text(arena, entity->key);
    qry_entity *types = cli_entity_new(arena, entity->n_properties);

    cli_csv_put_text(&e->file.buffer, base_bytes_str(key), false);
    for (size_t i = 0; i < e->columns.count; i++) {
        struct base_bytes name = e->columns.names[i];
        const qry_value *value = cli_entity_get(entity, name);

        base_buf_put_u8(&e->file.buffer, (uint8_t)e->t.separator);
        if (!value)
            continue;
        struct cli_csv_needs needs = cli_csv_put(arena, value, entity->key, &e->file.buffer);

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
        base_buf_put_u8(&e->file.buffer, (uint8_t)e->t.separator);
    if (types->n_properties > 0)
        cli_csv_put_text(&e->file.buffer, base_bytes_str(cli_entity_show(arena, types)), true);
    base_buf_put_str(&e->file.buffer, "\r\n");
    return ch_object_write(&e->file);
}

/* The head of a table needs the names of all properties: the entities are read twice. */
static CH_WAITS struct base_status put_head(struct exporting *e)
{
    e->put = note_columns;
    BASE_TRY(read_all(e, "finding columns"));
    if (e->columns.count + 2 > CLI_COLUMNS_MAX)
        fprintf(stderr, "note: strata import takes no more than %d columns; .jsonl has no limit\n",
                CLI_COLUMNS_MAX);
    base_buf_put_str(&e->file.buffer, CLI_KEY_COLUMN);
    for (size_t i = 0; i < e->columns.count; i++) {
        base_buf_put_u8(&e->file.buffer, (uint8_t)e->t.separator);
        cli_csv_put_text(&e->file.buffer, e->columns.names[i], false);
    }
    if (e->needs_types)
        base_buf_printf(&e->file.buffer, "%c" CLI_TYPES_COLUMN, e->t.separator);
    base_buf_put_str(&e->file.buffer, "\r\n");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status file_write(struct exporting *e)
{
    BASE_TRY(ch_object_discard(e->t.store, e->file.path));
    BASE_TRY(ch_object_write(&e->file));
    if (e->t.format == CLI_CSV)
        BASE_TRY(put_head(e));
    e->put = put_row;
    BASE_TRY(read_all(e, "exporting"));
    if (e->lost)
        fprintf(stderr,
                "note: CSV does not keep the type, meaning or indexing of %" PRIu64
                " value%s, such as %s; .jsonl keeps all\n",
                e->lost, e->lost == 1 ? "" : "s", e->first_lost);
    return ch_object_commit(&e->file, e->t.path);
}

/* The file is whole, or it is as it was. */
static CH_WAITS struct base_status export_file(struct exporting *e)
{
    e->file = (struct ch_object){ e->t.store, base_arena_printf(&e->t.run.arena,
                                                                "%s" QRY_UNFINISHED, e->t.path) };
    struct base_status status = file_write(e);

    ch_object_close(&e->file);
    if (base_failed(status))
        base_status_drop(ch_object_discard(e->t.store, e->file.path));
    return status;
}

/* ---- the command ---- */

static CH_WAITS struct base_status export(struct exporting *e, const struct cli_args *args)
{
    struct qry_state state = { .mark = "" };

    BASE_TRY(snapshot_find(e, &state));
    /* The files of an interrupted export are in the way of a second one into that directory. */
    cli_transfer_begin(&e->t, "export", e->t.format == CLI_FOLDER ? NULL : args);
    BASE_TRY(
        qry_run_snapshot(&e->t.run, cli_transfer_database(&e->t), QRY_DO_COPY, &state.read_at));
    return e->t.format == CLI_FOLDER ? read_all(e, "exporting") : export_file(e);
}

static CH_WAITS int export_run(struct cli *cli, const struct cli_args *args)
{
    struct exporting e = { 0 };
    int failed = cli_transfer_open(&e.t, cli, args);

    if (failed)
        return failed;
    /* The keys in a CSV file name no namespace. */
    bool all_namespaces = e.t.db.all_namespaces && e.t.format != CLI_CSV;

    e.count = (struct cli_count){ all_namespaces ? NULL : e.t.db.name_space, e.t.selection.kinds };
    cli_count_start(&e.count, &e.t.db);
    struct base_status status = export(&e, args);

    cli_count_stop(&e.count);
    if (!base_failed(status) && !e.t.entities)
        cli_missing_note(cli, e.t.db.project, e.t.db.database);
    return cli_transfer_close(&e.t, status, "exported");
}

const struct cli_command cli_export_commands[] = {
    { "export", "PATH", "Write a snapshot of entities to files", "export cities.csv --kinds City",
      export_run, CLI_DB_TRAITS | CLI_TIMED | CLI_KNOWS_LEVEL,
      CLI_FLAGS(CLI_FLAG_KINDS, CLI_FLAG_JSON), cli_db_flags,
      "PATH is a .jsonl, .csv or .tsv file, or a directory or s3://BUCKET/PATH for Google's export "
      "format. Without "
      "--namespace, CSV and TSV get the default namespace, and the other formats get all." },
    { 0 },
};
