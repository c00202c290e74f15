/* import.c: strata import: stores the entities of files on this computer. Those with the same keys
 * are replaced.
 *
 * A file of lines is read twice, and the first reading stores nothing. So a malformed line does not
 * leave half a file behind, whose rows without keys a second try would store again. */
#include <errno.h>
#include <inttypes.h>
#include <strings.h>
#include <sys/stat.h>

#include "csv.h"
#include "transfer.h"
#include "transfer/entity_proto.h"
#include "transfer/import_files.h"

enum { BATCH = 300, BATCH_BYTES = 1 << 20, EXAMPLE_BYTES = 40 };
enum type { TEXT, INTEGER, DOUBLE, BOOLEAN, OTHER, TYPES };

struct column {
    const char *name;
    uint64_t counts[TYPES];
    const char *examples[TYPES];
    uint64_t like_thousands; /* doubles such as 1.500 */
};

struct importing {
    struct cli_transfer t;
    const char *kind; /* of a table's entities */
    bool checking;    /* the first reading */
    bool strict;      /* that reading also refuses what the service would */
    struct column *columns;
    size_t column_count;
    struct base_arena batch;
    qry_mutation *mutations[BATCH];
    size_t count, bytes;
    uint64_t seen, left_out;
    FILE *file;          /* of lines, while it is open */
    uint64_t read, size; /* bytes of all files, for the progress */
};

/* ---- storing ---- */

static void progress_begin(struct importing *im, uint64_t size)
{
    im->t.progress =
        (struct cli_progress){ im->t.db.cli->env, im->checking ? "checking" : "importing" };
    im->size = size;
}

static void progress_show(struct importing *im)
{
    char note[40];

    if (im->t.quiet)
        return;
    if (im->file)
        im->read = (uint64_t)ftello(im->file);
    snprintf(note, sizeof(note), "%" PRIu64 " entities", im->t.entities);
    cli_progress_update(&im->t.progress, (double)im->read, (double)im->size,
                        im->checking ? NULL : note);
}

static CH_WAITS struct base_status store(struct importing *im)
{
    ch_yield(); /* Ctrl-C also ends a reading that stores nothing */
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED, "interrupted after %" PRIu64 " entities",
                                im->t.entities);
    struct base_status status =
        im->count > 0 ? cli_db_commit(&im->t.db, im->mutations, im->count) : BASE_STATUS_OK;
    bool refused = status.code == BASE_INVALID_ARGUMENT || status.code == BASE_PERMISSION_DENIED;
    BASE_TRY(base_status_wrap(status, "%" PRIu64 " entities are stored, %s the next %zu",
                              im->t.entities, refused ? "but not" : "and perhaps", im->count));
    im->t.entities += im->count;
    im->count = im->bytes = 0;
    base_arena_reset(&im->batch);
    progress_show(im);
    return BASE_STATUS_OK;
}

static bool is_wanted(const struct cli_transfer *t, const qry_key *key)
{
    struct base_bytes space =
        key->partition_id ? ch_bytes_of(key->partition_id->namespace_id) : BASE_BYTES_EMPTY;
    bool kind = t->kind_count == 0;

    for (size_t i = 0; i < t->kind_count; i++)
        kind |= base_bytes_eq_str(ch_bytes_of(key->path[key->n_path - 1]->kind), t->kinds[i]);
    return kind && (t->db.all_namespaces || base_bytes_eq_str(space, t->db.name_space));
}

/* Adds an entity to the batch, whose arena it lies in. `bytes`: about its size. */
static CH_WAITS struct base_status add(struct importing *im, qry_entity *entity, size_t bytes)
{
    struct qry_scope scope = { base_bytes_str(im->t.db.project),
                               base_bytes_str(im->t.db.database) };

    if (!entity->key || entity->key->n_path == 0)
        return BAD("an entity has no key");
    if (!is_wanted(&im->t, entity->key)) {
        im->left_out += !im->checking;
    } else if (!im->checking || im->strict) {
        qry_entity_move(entity, &scope);
        qry_entity_unproject(entity);
        if (im->checking)
            BASE_TRY(qry_check_entity(&scope, entity, &im->batch));
        else
            im->mutations[im->count++] = cli_upsert(&im->batch, entity);
    }
    im->bytes += bytes;
    return ++im->seen % BATCH && im->bytes < BATCH_BYTES ? BASE_STATUS_OK : store(im);
}

/* ---- an export's files ---- */

static CH_WAITS struct base_status import_records(struct importing *im, const char *path)
{
    struct qry_import file;
    qry_entity *entity = NULL;
    struct base_status status;

    BASE_TRY(qry_import_open(&file, cli_transfer_volume(&im->t), path));
    do {
        uint64_t before = file.log.offset;

        status = qry_import_next(&file, &im->batch, &entity);
        im->read += file.log.offset - before;
        if (!base_failed(status) && entity)
            status = add(im, entity, (size_t)(file.log.offset - before));
    } while (!base_failed(status) && entity);
    qry_import_close(&file);
    return status;
}

static CH_WAITS struct base_status import_folder(struct importing *im)
{
    struct cli *cli = im->t.db.cli;
    const char **files;
    size_t count;
    uint64_t bytes;

    BASE_TRY(base_status_wrap(qry_import_find(cli_transfer_volume(&im->t), im->t.path, &cli->arena,
                                              &files, &count, &bytes),
                              "a name without .csv, .tsv or .jsonl must be an export's directory"));
    progress_begin(im, bytes);
    for (size_t i = 0; i < count; i++)
        BASE_TRY(import_records(im, files[i]));
    return BASE_STATUS_OK;
}

/* ---- JSON lines ---- */

static CH_WAITS struct base_status import_json(struct importing *im, struct cli_reader *reader)
{
    struct base_bytes line;
    ProtobufCMessage *entity;

    for (;;) {
        BASE_TRY(cli_read_line(reader, &line));
        if (line.len == 0)
            return BASE_STATUS_OK;
        BASE_TRY(
            base_status_wrap(ch_proto_from_json(&google__datastore__v1__entity__descriptor, line,
                                                &im->batch, &entity),
                             "it is not one Entity of the REST API, as strata export writes them"));
        BASE_TRY(add(im, (qry_entity *)entity, line.len));
    }
}

/* ---- tables ---- */

static struct base_status head_take(struct importing *im, struct cli_reader *reader)
{
    struct base_arena *arena = &im->t.db.cli->arena;
    struct cli_csv_cell *cells;

    BASE_TRY(cli_read_row(reader, arena, &cells, &im->column_count));
    im->columns = BASE_NEW_ARRAY(arena, struct column, im->column_count);
    for (size_t i = 0; i < im->column_count; i++) {
        char *name = base_bytes_cstr(arena, cells[i].text);

        for (size_t len = strlen(name); !cells[i].quoted && len > 0 && name[len - 1] == ' ';)
            name[--len] = '\0';
        name += cells[i].quoted ? 0 : strspn(name, " ");
        im->columns[i].name = strcasecmp(name, CLI_KEY_COLUMN) == 0 ? CLI_KEY_COLUMN : name;
        for (size_t k = 0; *name && k < i; k++)
            if (strcmp(im->columns[k].name, im->columns[i].name) == 0)
                return BAD("two columns are named \"%s\"; the first line must name the properties",
                           cli_one_line(arena, base_bytes_str(name)));
    }
    return im->column_count ? BASE_STATUS_OK : BAD("the file is empty");
}

/* A cell of the column __key__ is a whole key, or an id or name of the kind that was given. */
static struct base_status key_of(struct importing *im, const char *text, qry_key **key)
{
    bool whole = strchr(text, '/') && !(im->kind && *text == '\'');

    if (!whole && !im->kind)
        return BAD("the row has no key such as City/5 in a column " CLI_KEY_COLUMN
                   "; name its kind with --kind");
    BASE_TRY(qry_key_from_text(
        &im->batch,
        whole ? text : base_arena_printf(&im->batch, "%s/%s", im->kind, *text ? text : "1"),
        im->t.db.name_space, key));
    qry_path_element *last = (*key)->path[(*key)->n_path - 1];
    if (whole && im->kind && !base_bytes_eq_str(ch_bytes_of(last->kind), im->kind)) {
        text = cli_one_line(&im->batch, base_bytes_str(text));
        return BAD("%s is not a key of kind %s; as a name it needs quotes: '%s'", text, im->kind,
                   text);
    }
    if (!*text) /* the service gives an id */
        last->id_type_case = ELEMENT(_NOT_SET);
    return BASE_STATUS_OK;
}

static void value_count(struct importing *im, struct column *column, const qry_value *value)
{
    int is = value->value_type_case;
    enum type type = is == VALUE(STRING_VALUE)    ? TEXT
                     : is == VALUE(INTEGER_VALUE) ? INTEGER
                     : is == VALUE(DOUBLE_VALUE)  ? DOUBLE
                     : is == VALUE(BOOLEAN_VALUE) ? BOOLEAN
                                                  : OTHER;

    if (column->counts[type]++ > 0)
        return;
    const char *shown = cli_value_show(&im->batch, value, NULL, false);
    column->examples[type] =
        strlen(shown) > EXAMPLE_BYTES ? "…" : base_arena_strdup(&im->t.db.cli->arena, shown);
}

static bool is_like_thousands(struct base_bytes number)
{
    size_t sign = number.data[0] == '-';

    return number.len > 4 && number.len - sign <= 7 && number.data[number.len - 4] == '.' &&
           number.data[sign] != '0';
}

/* Spreadsheets write semicolons in countries where 1.500 is a thousand and a half. */
static struct base_status points_check(const struct importing *im)
{
    for (const struct column *c = im->columns;
         im->t.separator == ';' && c < im->columns + im->column_count; c++)
        if (c->like_thousands > 0 && c->like_thousands == c->counts[DOUBLE])
            return BAD("nothing is stored: the point of %s in column %s may mark thousands; save "
                       "the table without such points, or with commas between its cells",
                       c->examples[DOUBLE],
                       cli_one_line(&im->t.db.cli->arena, base_bytes_str(c->name)));
    return BASE_STATUS_OK;
}

static struct base_status entity_of(struct importing *im, const struct cli_csv_cell *cells,
                                    size_t count, qry_entity *entity)
{
    const char *key = "";

    if (count < im->column_count)
        return BAD("it has only %zu of the %zu cells that the first line names", count,
                   im->column_count);
    for (size_t i = 0; i < count; i++) {
        const char *name = i < im->column_count ? im->columns[i].name : "";
        qry_value *value = cli_csv_value(&im->batch, &cells[i]);

        if (!*name && cells[i].text.len > 0)
            return BAD("cell %zu has a value, but the first line has no name for it; remove a "
                       "title, or put quotes around a cell with \"%c\"",
                       i + 1, im->t.separator);
        if (strcmp(name, CLI_KEY_COLUMN) == 0) {
            key = base_bytes_cstr(&im->batch, cells[i].text);
        } else if (*name && value) {
            cli_entity_add(&im->batch, entity, base_bytes_str(name), value);
            value_count(im, &im->columns[i], value);
            im->columns[i].like_thousands +=
                value->value_type_case == VALUE(DOUBLE_VALUE) && is_like_thousands(cells[i].text);
        }
    }
    return key_of(im, key, &entity->key);
}

static CH_WAITS struct base_status import_table(struct importing *im, struct cli_reader *reader)
{
    struct cli_csv_cell *cells;
    size_t count;

    BASE_TRY(head_take(im, reader));
    im->t.separator = reader->separator;
    for (;;) {
        BASE_TRY(cli_read_row(reader, &im->batch, &cells, &count));
        if (count == 0)
            return BASE_STATUS_OK;
        qry_entity *entity = cli_entity_new(&im->batch, count);
        BASE_TRY(entity_of(im, cells, count, entity));
        BASE_TRY(add(im, entity, reader->text.len));
    }
}

/* A table does not say whether 1,500 or 01067 is a number, so the person sees what became of it. */
static void types_print(const struct importing *im, struct base_arena *arena)
{
    static const char *const names[TYPES] = { "text", "integer", "double", "boolean", "other" };
    struct cli_table table;

    cli_table_init(&table, arena, 4,
                   (const char *[]){ "PROPERTY", "STORED AS", "ROWS", "SUCH AS" });
    for (const struct column *column = im->columns; column < im->columns + im->column_count;
         column++)
        for (size_t type = 0; type < TYPES; type++)
            if (column->counts[type])
                cli_table_row(&table, (const char *[]){ column->name, names[type],
                                                        base_arena_printf(arena, "%" PRIu64,
                                                                          column->counts[type]),
                                                        column->examples[type] });
    cli_table_print(&table, stderr);
}

/* ---- the command ---- */

static CH_WAITS struct base_status import_file(struct importing *im, bool checking)
{
    struct cli_reader reader = { fopen(im->t.path, "re") };
    struct stat file;

    if (!reader.file)
        return base_status_errno(errno, im->t.path);
    im->checking = checking;
    im->file = reader.file;
    progress_begin(im, fstat(fileno(reader.file), &file) == 0 ? (uint64_t)file.st_size : 0);
    struct base_status status = fseek(reader.file, 0, SEEK_SET) != 0
                                    ? BAD("a pipe cannot be read twice")
                                : im->t.format == CLI_CSV ? import_table(im, &reader)
                                                          : import_json(im, &reader);
    fclose(reader.file);
    im->file = NULL;
    im->read = im->size;
    base_buf_free(&reader.text);
    base_buf_free(&reader.cells);
    return checking ? base_status_wrap(status, "%s, line %" PRIu64, im->t.path, reader.line)
                    : status;
}

struct base_status cli_import_check(const struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, kind, .checking = true, .strict = true };
    struct base_status status = t->format == CLI_FOLDER
                                    ? base_status_wrap(import_folder(&im), "%s", t->path)
                                    : import_file(&im, true);

    base_arena_free(&im.batch);
    return base_failed(status) ? status : base_status_wrap(points_check(&im), "%s", t->path);
}

static CH_WAITS struct base_status store_all(struct importing *im)
{
    BASE_TRY(im->t.format == CLI_FOLDER ? import_folder(im) : import_file(im, false));
    return store(im);
}

struct base_status cli_import_store(struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, kind };
    struct base_status status = store_all(&im);

    base_arena_free(&im.batch);
    *t = im.t;
    return status;
}

static CH_WAITS struct base_status import(struct importing *im)
{
    if (im->kind && im->t.format != CLI_CSV)
        return BAD("--kind is for the rows of a CSV file; --kinds chooses among the entities");
    if (im->t.format != CLI_FOLDER)
        BASE_TRY(base_status_wrap(import_file(im, true), "nothing is stored"));
    BASE_TRY(points_check(im));
    BASE_TRY(store_all(im));
    if (im->t.format == CLI_CSV && im->t.entities && !im->t.db.json)
        types_print(im, &im->batch);
    if (im->left_out)
        fprintf(stderr, "left out: %" PRIu64 " of other kinds or namespaces\n", im->left_out);
    return BASE_STATUS_OK;
}

static CH_WAITS int import_run(struct cli *cli, const struct cli_args *args)
{
    struct importing im = { .kind = cli_text(args, "--kind", NULL) };
    int failed = cli_transfer_open(&im.t, cli, args);

    if (failed)
        return failed;
    im.t.db.in_transactions = true;
    struct base_status status = import(&im);
    base_arena_free(&im.batch);
    return cli_transfer_close(&im.t, status, "imported");
}

const struct cli_command cli_import_commands[] = {
    { "import", "PATH", "Store the entities of local files", "import cities.csv --kind City",
      import_run, CLI_DB_TRAITS,
      CLI_FLAGS({ "--kind", CLI_TEXT, "KIND", "The kind of CSV rows that have no full key." },
                CLI_FLAG_KINDS, CLI_FLAG_JSON),
      cli_db_flags,
      "The formats are those of export. The first line of a CSV file names the properties. Its "
      "rows go into --namespace, and get new IDs unless a column __key__ has keys. For the other "
      "formats, --namespace is a filter." },
    { 0 },
};
