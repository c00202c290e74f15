/* load.c: see load.h. The flags become a list of files, which is then checked or loaded.
 * docs/guide/import-export.md says what a directory of --init may hold. */
#include "load.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/paths.h"
#include "data/index_file.h"
#include "data/transfer.h"
#include "import/import.h"
#include "load_exports.h"
#include "load_tables.h"
#include "queryapi/emulator.h"

#define TABLES_NAMES "bigtable*.yaml", "bigtable*.yml"
#define INDEXES_NAMES "index*.yaml", "index*.yml", "datastore-indexes*.xml"
#define JSON_NAMES "*.jsonl", "*.json"
#define CSV_NAMES "*.csv", "*.tsv"

enum { SCHEMA_FILE_MAX = 256 << 10 };

/* In the order of loading. An index is built fastest before there are entities. */
enum role { INDEXES, TABLES, ROWS, ENTITIES, ROLES };

struct file {
    enum role role;
    const char *path;
    const char *kind;               /* of the entities in a CSV file */
    const char *project, *database; /* of indexes and entities */
    bool is_export;
    bool is_kept;              /* the data directory's index file */
    bool outdated;             /* an export of an earlier run has its entities */
    cli_table_schema **tables; /* all of a schema file, or the one that the rows are for */
    size_t table_count;
};

struct plan {
    struct cli *cli;
    const struct cli_load *load;
    struct file *files;
    size_t count;
};

/* ---- which files there are ---- */

/* The result is valid until the next call. */
static struct file *file_add(struct plan *plan, enum role role, const char *path)
{
    BASE_GROW(&plan->cli->arena, plan->files, plan->count);
    plan->files[plan->count] = (struct file){ role, path, NULL, plan->load->project, "" };
    return &plan->files[plan->count++];
}

/* `patterns` ends with NULL. */
static bool matches(const char *name, const char *const *patterns)
{
    while (*patterns && fnmatch(*patterns, name, FNM_CASEFOLD) != 0)
        patterns++;
    return *patterns != NULL;
}
#define MATCHES(name, ...) matches(name, (const char *const[]){ __VA_ARGS__, NULL })

/* Adds an export, and the exports of other databases inside it (load_exports.h). */
static CH_WAITS struct base_status export_add(struct plan *plan, const char *path)
{
    struct base_arena *arena = &plan->cli->arena;
    const char *others = base_arena_printf(arena, "%s/" CLI_OTHER_DATABASES, path);
    char **names;
    size_t count = 0;

    file_add(plan, ENTITIES, path)->is_export = true;
    BASE_TRY(base_status_unless(ch_dir_list(plan->cli->env, others, arena, &names, &count),
                                BASE_NOT_FOUND));
    for (size_t i = 0; i < count; i++) {
        if (names[i][0] == '.' || !strchr(names[i], '@'))
            continue;
        struct file *file =
            file_add(plan, ENTITIES, base_arena_printf(arena, "%s/%s", others, names[i]));

        file->is_export = true;
        file->project = strsep(&names[i], "@");
        file->database = names[i];
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status schema_add(struct plan *plan, const char *path)
{
    struct file *file = file_add(plan, TABLES, path);
    struct base_buf yaml = { 0 };
    struct base_status status = ch_file_read_all(plan->cli->env, path, SCHEMA_FILE_MAX, &yaml);

    if (!base_failed(status))
        status = base_status_wrap(cli_schemas_parse(base_buf_bytes(&yaml), file->project,
                                                    &plan->cli->arena, &file->tables,
                                                    &file->table_count),
                                  "%s", path);
    base_buf_free(&yaml);
    return status;
}

/* The file has rows for each table of its name. If there is none, it has entities of that kind. */
static void csv_add(struct plan *plan, const char *path, const char *name)
{
    struct base_bytes stem = base_bytes(name, (size_t)(strrchr(name, '.') - name));
    size_t before = plan->count;

    for (size_t i = 0; i < before; i++) {
        const struct file schema = plan->files[i];

        for (size_t k = 0; schema.role == TABLES && k < schema.table_count; k++)
            if (base_bytes_eq(ch_bytes_of(schema.tables[k]->table_id), stem))
                file_add(plan, ROWS, path)->tables = &schema.tables[k];
    }
    if (plan->count == before)
        file_add(plan, ENTITIES, path)->kind = base_bytes_cstr(&plan->cli->arena, stem);
}

static CH_WAITS struct base_status entry_add(struct plan *plan, const char *name)
{
    const char *path = base_arena_printf(&plan->cli->arena, "%s/%s", plan->load->init_dir, name);
    struct stat file;

    if (MATCHES(name, ".*", "README", "*.md", "*.txt", "*~", "lost+found", "Thumbs.db",
                "desktop.ini", "__MACOSX"))
        return BASE_STATUS_OK;
    if (stat(path, &file) != 0)
        return base_status_errno(errno, path);
    if (S_ISDIR(file.st_mode)) {
        const char *export;

        BASE_TRY(cli_exports_find(plan->cli, path, &export));
        return export ? export_add(plan, export)
                      : BAD("%s is a directory, but holds no export", path);
    }
    if (!S_ISREG(file.st_mode))
        return BAD("%s is not a regular file", path);
    if (MATCHES(name, TABLES_NAMES))
        return schema_add(plan, path);
    if (MATCHES(name, INDEXES_NAMES))
        file_add(plan, INDEXES, path);
    else if (MATCHES(name, JSON_NAMES))
        file_add(plan, ENTITIES, path);
    else if (MATCHES(name, CSV_NAMES))
        csv_add(plan, path, name);
    else /* a mistyped name must not give an emulator without its data */
        return BAD("%s: --init takes index.yaml, datastore-indexes.xml, bigtable.yaml, .csv, .tsv "
                   "and .jsonl files, and directories of exports",
                   path);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status init_add(struct plan *plan)
{
    struct cli *cli = plan->cli;
    char **names;
    size_t count;
    bool is_export = false; /* all names that --init does not know are then the export's */

    BASE_TRY(base_status_wrap(
        ch_dir_list(cli->env, plan->load->init_dir, &cli->arena, &names, &count), "--init"));
    for (size_t i = 0; i < count; i++)
        is_export |= MATCHES(names[i], "[!.]*.overall_export_metadata");
    if (is_export)
        BASE_TRY(export_add(plan, plan->load->init_dir));
    for (int pass = 0; pass < 2; pass++) /* the schemas first: they say what a CSV file is */
        for (size_t i = 0; i < count; i++)
            if (MATCHES(names[i], "*.yaml", "*.yml") == (pass == 0) &&
                (!is_export ||
                 MATCHES(names[i], TABLES_NAMES, INDEXES_NAMES, JSON_NAMES, CSV_NAMES)))
                BASE_TRY(entry_add(plan, names[i]));
    return BASE_STATUS_OK;
}

static struct base_status files_compare(const char *a, const char *b, bool *same)
{
    struct stat one, other;
    const char *failed = stat(a, &one) != 0 ? a : stat(b, &other) != 0 ? b : NULL;

    *same = !failed && one.st_dev == other.st_dev && one.st_ino == other.st_ino;
    return failed && errno != ENOENT ? base_status_errno(errno, failed) : BASE_STATUS_OK;
}

/* With one directory for --import-data and --export-on-exit, a run continues the last one. The
 * first run finds no export. A later one must not load the entities of --init again, which would
 * bring back deleted ones and double those without keys. */
static CH_WAITS struct base_status import_add(struct plan *plan)
{
    const struct cli_load *load = plan->load;
    bool continues = false;
    const char *export;

    if (load->export_on_exit)
        BASE_TRY(files_compare(load->import_data, load->export_on_exit, &continues));
    BASE_TRY(cli_exports_find(plan->cli, load->import_data, &export));
    if (!export)
        return continues ? BASE_STATUS_OK : BAD("there is no export in %s", load->import_data);
    /* A directory that is itself an export was not written at an exit. */
    bool saved = continues && strcmp(export, load->import_data) != 0;

    for (size_t i = 0; i < plan->count; i++)
        plan->files[i].outdated = saved && plan->files[i].role == ENTITIES;
    return export_add(plan, export);
}

static CH_WAITS struct base_status plan_make(struct plan *plan)
{
    const struct cli_load *load = plan->load;
    bool has_kept = false;

    if (load->index_file)
        file_add(plan, INDEXES, load->index_file);
    if (load->kept_index_file)
        BASE_TRY(cli_path_exists(load->kept_index_file, &has_kept));
    if (has_kept)
        file_add(plan, INDEXES, load->kept_index_file)->is_kept = true;
    if (load->init_dir)
        BASE_TRY(init_add(plan));
    if (load->import_data && !load->datastore)
        file_add(plan, ENTITIES, load->import_data);
    else if (load->import_data)
        BASE_TRY(base_status_wrap(import_add(plan), "--import-data"));
    return BASE_STATUS_OK;
}

static bool is_served(const struct cli_load *load, const struct file *file)
{
    return file->role == TABLES || file->role == ROWS ? load->bigtable : load->datastore;
}

static struct cli_transfer transfer_of(struct cli *cli, const struct file *file)
{
    struct cli_transfer t = { { cli, file->project, file->database, "", .all_namespaces = true,
                                .in_transactions = true, .patience = CLI_INDEX_BUILD_S * CH_S },
                              file->path,
                              .quiet = true,
                              .store = { cli->env } };

    if (!file->is_export)
        cli_transfer_path_set(&t, file->path);
    return t;
}

/* A file's name may have a line end in it. */
static struct base_status in_one_line(struct cli *cli, struct base_status status)
{
    if (!base_failed(status))
        return status;
    const char *text = cli_one_line(&cli->arena, base_bytes_str(base_status_text(&status)));

    return base_status_make(base_status_drop(status), "%s", text);
}

/* ---- checking ---- */

static CH_WAITS struct base_status file_check(struct cli *cli, const struct file *file)
{
    struct cli_transfer t = transfer_of(cli, file);
    struct qry_index_list indexes;
    uint64_t rows;

    switch (file->role) {
    case INDEXES:
        return cli_index_read(cli, file->path, &indexes);
    case ROWS:
        return cli_rows_load(cli, *file->tables, file->path, false, &rows);
    case ENTITIES:
        return cli_import_check(&t, file->kind);
    default: /* a schema has been read for the plan */
        return BASE_STATUS_OK;
    }
}

static CH_WAITS struct base_status all_check(struct cli *cli, const struct cli_load *load)
{
    struct plan plan = { cli, load };

    if (load->export_on_exit && load->datastore)
        BASE_TRY(base_status_wrap(cli_exports_prepare(cli, load->export_on_exit, load->export_name),
                                  "--export-on-exit"));
    BASE_TRY(plan_make(&plan));
    for (size_t i = 0; i < plan.count; i++)
        if (is_served(load, &plan.files[i]))
            BASE_TRY(file_check(cli, &plan.files[i]));
    return BASE_STATUS_OK;
}

struct base_status cli_load_check(struct cli *cli, const struct cli_load *load)
{
    return in_one_line(cli, all_check(cli, load));
}

static CH_WAITS struct base_status all_declare(struct cli *cli, const struct cli_load *load)
{
    struct plan plan = { cli, load };
    struct qry_index_list all = { &cli->arena };
    struct base_buf yaml = { 0 };

    BASE_TRY(plan_make(&plan));
    for (size_t i = 0; i < plan.count && load->datastore; i++) {
        struct qry_index_list one;

        if (plan.files[i].role != INDEXES)
            continue;
        BASE_TRY(cli_index_read(cli, plan.files[i].path, &one));
        qry_indexes_put_yaml(&yaml, one.indexes, one.count);
        BASE_TRY(base_status_wrap(qry_index_list_read_yaml(&all, base_buf_keep(&cli->arena, &yaml)),
                                  "%s, with the other index files", plan.files[i].path));
    }
    qry_indexes_put_yaml(&yaml, all.indexes, all.count);
    struct base_bytes text = base_buf_keep(&cli->arena, &yaml);

    return text.len > QRY_INDEX_FILE_MAX
               ? BAD("the index files have more than %d bytes together", QRY_INDEX_FILE_MAX)
               : ch_file_write_all(cli->env, cli_path(cli, QRY_DECLARED_INDEXES), text);
}

struct base_status cli_load_declare(struct cli *cli, const struct cli_load *load)
{
    return in_one_line(cli, all_declare(cli, load));
}

/* ---- loading; *done says what a file gave ---- */

static CH_WAITS struct base_status tables_load(struct cli *cli, const struct file *file,
                                               const char **done)
{
    size_t new = 0;

    for (size_t i = 0; i < file->table_count; i++) {
        bool created = false;

        BASE_TRY(base_status_wrap(cli_table_ensure(cli, file->tables[i], &created), "%s: table %s",
                                  file->path, cli_str(cli, file->tables[i]->table_id)));
        new += created;
    }
    *done = base_arena_printf(&cli->arena, "%s (%zu new) in project %s",
                              cli_counted(&cli->arena, file->table_count, "tables"), new,
                              file->project);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status rows_load(struct cli *cli, const struct file *file,
                                             const char **done)
{
    const cli_table_schema *table = *file->tables;
    uint64_t rows = 0;

    BASE_TRY(cli_rows_load(cli, table, file->path, true, &rows));
    *done =
        base_arena_printf(&cli->arena, "%s in %s/tables/%s", cli_counted(&cli->arena, rows, "rows"),
                          cli_str(cli, table->parent), cli_str(cli, table->table_id));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status indexes_load(struct cli_db *db, const struct file *file,
                                                const char **done)
{
    Strata__Queryapi__V1__LoadReply *reply;
    struct qry_index_list list;

    /* Queries have filled it, so an index that cannot be built must not end the start. */
    if (file->is_kept) {
        BASE_TRY(cli_index_read(db->cli, file->path, &list));
        *done = base_arena_printf(&db->cli->arena, "%s, to be built as queries ask",
                                  cli_counted(&db->cli->arena, list.count, "indexes"));
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_index_load(db, file->path, &reply));
    *done = base_arena_printf(
        &db->cli->arena, "%s (%zu new) in project %s",
        cli_counted(&db->cli->arena, reply->n_added + reply->n_present, "indexes"), reply->n_added,
        file->project);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status entities_load(struct cli_transfer *t, const struct file *file,
                                                 const char **done)
{
    struct cli *cli = t->db.cli;

    BASE_TRY(cli_import_store(t, file->kind));
    *done = base_arena_printf(&cli->arena, "%s%s%s in project %s%s%s",
                              cli_counted(&cli->arena, t->entities, "entities"),
                              file->kind ? " of kind " : "", file->kind ? file->kind : "",
                              file->project, *file->database ? ", database " : "", file->database);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status file_load(struct cli *cli, const struct file *file,
                                             const char **done)
{
    if (file->role == TABLES)
        return tables_load(cli, file, done);
    if (file->role == ROWS)
        return rows_load(cli, file, done);
    struct cli_transfer t = transfer_of(cli, file);

    BASE_TRY(cli_db_connect(&t.db));
    struct base_status status =
        file->role == INDEXES ? indexes_load(&t.db, file, done) : entities_load(&t, file, done);

    cli_db_disconnect(&t.db);
    return base_status_wrap(status, "%s", file->path);
}

/* NULL: the file is loaded. */
static const char *reason_to_skip(const struct cli_load *load, const struct file *file)
{
    if (!is_served(load, file))
        return load->datastore ? "Bigtable is not served" : "Datastore is not served";
    if (!load->fresh && (file->role == ROWS || file->role == ENTITIES))
        return "--data-dir has the data of an earlier run";
    return file->outdated ? "--import-data has the data of an earlier run" : NULL;
}

static CH_WAITS struct base_status all_load(struct cli *cli, const struct cli_load *load)
{
    struct plan plan = { cli, load };

    BASE_TRY(plan_make(&plan));
    for (enum role role = INDEXES; role < ROLES; role++) {
        for (size_t i = 0; i < plan.count; i++) {
            const struct file *file = &plan.files[i];
            const char *reason = reason_to_skip(load, file), *done = "";

            if (file->role != role)
                continue;
            if (!reason)
                BASE_TRY(file_load(cli, file, &done));
            fprintf(stderr, "%s %s: %s\n", reason ? "Skipped" : "Loaded",
                    cli_one_line(&cli->arena, base_bytes_str(file->path)), reason ? reason : done);
        }
    }
    if (load->export_on_exit && !load->datastore)
        fputs("Skipped --export-on-exit: Datastore is not served\n", stderr);
    return BASE_STATUS_OK;
}

struct base_status cli_load_run(struct cli *cli, const struct cli_load *load)
{
    return in_one_line(cli, all_load(cli, load));
}

struct base_status cli_load_export(struct cli *cli, const struct cli_load *load)
{
    if (!load->export_on_exit || !load->datastore)
        return BASE_STATUS_OK;
    return base_status_wrap(
        cli_exports_add(cli, load->export_on_exit, load->export_name, load->project),
        "--export-on-exit");
}
