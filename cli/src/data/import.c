/* import.c: strata import: stores the entities of files on this computer. Those with the same keys
 * are replaced.
 *
 * A table or JSON file is read through before anything is stored: once for the types of its columns
 * (import/source.h), and once to check its entities and keys. So a malformed line does not leave
 * half a file behind, whose rows without keys a second try would store again. */
#include <fnmatch.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "queryapi/check.h"
#include "queryapi/path.h"
#include "import/commits.h"
#include "import/source.h"
#include "transfer.h"
#include "queryapi/import_files.h"

enum { KEYS_IN_MEMORY = 1 << 18, PROGRESS_EVERY = 64 };

struct importing {
    struct cli_transfer t;
    struct cli_import_flags flags;
    bool keep_last;
    bool checking; /* this reading stores nothing */
    bool is_folder;
    struct cli_source source; /* unless it is a folder */
    struct cli_schema schema;
    struct cli_duplicates duplicates;
    struct cli_commits commits;
    struct base_arena batch;   /* has the entities that are not sent yet */
    uint64_t wanted, left_out; /* entities of this reading */
    uint64_t read, size;       /* bytes of all files, for the progress */
};

/* ---- checking and storing ---- */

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
    if (!im->is_folder)
        im->read = (uint64_t)ftello(im->source.reader.file);
    snprintf(note, sizeof(note), "%" PRIu64 " entities", im->commits.stored);
    cli_progress_update(&im->t.progress, (double)im->read, (double)im->size,
                        im->checking ? NULL : note);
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

static struct base_status check(struct importing *im, const struct qry_scope *scope,
                                qry_entity *entity)
{
    struct cli_place place = { im->source.reader.line, im->source.record };

    BASE_TRY(qry_check_entity(scope, entity, &im->batch));
    cli_summary_add(&im->schema, &im->batch, entity);
    if (im->is_folder || qry_key_is_incomplete(entity->key))
        return BASE_STATUS_OK;
    struct base_buf row = { 0 };

    base_buf_put_ordered(&row, qry_name_space_of(entity->key));
    qry_put_path(&row, entity->key);
    return cli_duplicates_add(&im->duplicates, base_buf_keep(&im->batch, &row), place);
}

/* Checks or stores an entity that lies in the arena `batch`. */
static CH_WAITS struct base_status add(struct importing *im, qry_entity *entity)
{
    struct qry_scope scope = { base_bytes_str(im->t.db.project),
                               base_bytes_str(im->t.db.database) };

    if (!entity->key || entity->key->n_path == 0)
        return BAD("an entity has no key");
    if (is_wanted(&im->t, entity->key)) {
        im->wanted++;
        qry_entity_move(entity, &scope);
        qry_entity_unproject(entity);
        if (im->checking)
            BASE_TRY(check(im, &scope, entity));
    } else {
        im->left_out++;
        entity = NULL;
    }
    if (im->checking)
        base_arena_reset(&im->batch);
    else
        BASE_TRY(cli_commits_add(&im->commits, &im->batch, entity));
    if ((im->wanted + im->left_out) % PROGRESS_EVERY == 0)
        progress_show(im);
    return cli_import_pause();
}

/* ---- an export's files ---- */

static CH_WAITS struct base_status import_records(struct importing *im, const char *path)
{
    struct qry_import file = { { cli_transfer_volume(&im->t), path } };
    qry_entity *entity = NULL;
    struct base_status status;

    do {
        uint64_t before = file.log.offset;

        status = qry_import_next(&file, &im->batch, &entity);
        im->read += file.log.offset - before;
        if (!base_failed(status) && entity)
            status = add(im, entity);
    } while (!base_failed(status) && entity);
    qry_import_close(&file);
    /* A later file may have the same keys, so its commits must not overtake these. */
    return cli_commits_finish(&im->commits, &im->batch, status);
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

/* ---- a table or JSON ---- */

static CH_WAITS struct base_status import_file(struct importing *im)
{
    qry_entity *entity;

    BASE_TRY(cli_source_start(&im->source));
    progress_begin(im, im->source.size);
    for (;;) {
        BASE_TRY(cli_source_next(&im->source, &im->batch, &entity));
        if (!entity)
            return BASE_STATUS_OK;
        struct base_status status = add(im, entity);

        BASE_TRY(im->checking ? cli_source_blame(&im->source, status) : status);
    }
}

static CH_WAITS struct base_status duplicates_judge(struct importing *im)
{
    const struct cli_duplicates *found = &im->duplicates;

    BASE_TRY(cli_duplicates_finish(&im->duplicates));
    if (found->count == 0)
        return BASE_STATUS_OK;
    bool lines = found->first.line != found->second.line;
    const char *text = base_arena_printf(
        im->schema.arena,
        "%s %" PRIu64 " and %" PRIu64 " have the same key (%" PRIu64 " duplicate%s in all)",
        lines ? "lines" : "objects", lines ? found->first.line : found->first.record,
        lines ? found->second.line : found->second.record, found->count,
        found->count == 1 ? "" : "s");

    /* Scripts rely on the last row of a column __key__ being stored. */
    if (im->flags.key && !im->keep_last)
        return BAD("%s: %s; --keep-last stores the last entity of each key",
                   cli_source_name(&im->source), text);
    cli_schema_note(&im->schema, "%s; the last entity of each key is kept", text);
    im->commits.ordered = true;
    return BASE_STATUS_OK;
}

/* ---- the steps ---- */

static bool has_ending(const char *path, const char *endings)
{
    char pattern[64];

    snprintf(pattern, sizeof(pattern), "*.@(%s)?(.gz)", endings);
    return fnmatch(pattern, path, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* Any other name is an export's directory, or a file of one. */
static bool is_file(const struct cli_transfer *t, enum cli_format *format)
{
    struct stat file;
    bool there = stat(t->path, &file) == 0;

    *format = t->format == CLI_CSV || has_ending(t->path, "csv|tsv|tab") ? CLI_FORMAT_TABLE
              : t->format == CLI_JSONL || has_ending(t->path, "json|jsonl|ndjson") ? CLI_FORMAT_JSON
                                                                                   : CLI_FORMAT_ANY;
    if (t->format != CLI_FOLDER || strcmp(t->path, "-") == 0)
        return true;
    return there && !S_ISDIR(file.st_mode) &&
           (*format != CLI_FORMAT_ANY || has_ending(t->path, "txt|gz") || !S_ISREG(file.st_mode));
}

/* Call import_close even after a failure. */
static CH_WAITS struct base_status import_open(struct importing *im)
{
    const struct cli_import_flags *flags = &im->flags;

    im->schema = (struct cli_schema){ &im->t.db.cli->arena, flags, im->t.db.name_space };
    im->source = (struct cli_source){ im->t.path, .schema = &im->schema };
    im->duplicates.capacity = KEYS_IN_MEMORY;
    im->commits.db = &im->t.db;
    im->is_folder = !is_file(&im->t, &im->source.format);
    if (!im->is_folder)
        BASE_TRY(cli_source_open(&im->source));
    if ((im->is_folder || im->source.format == CLI_FORMAT_REST) &&
        (flags->kind || flags->key || flags->types || flags->unindexed))
        return BAD("--kind, --key, --types and --unindexed are for .csv, .tsv and plain JSON "
                   "files; --kinds chooses among the entities of an export");
    return BASE_STATUS_OK;
}

static void import_close(struct importing *im)
{
    cli_source_close(&im->source);
    cli_duplicates_free(&im->duplicates);
    base_arena_free(&im->batch);
}

static CH_WAITS struct base_status check_all(struct importing *im)
{
    im->checking = true;
    BASE_TRY(im->is_folder ? base_status_wrap(import_folder(im), "%s", im->t.path)
                           : import_file(im));
    return duplicates_judge(im);
}

static CH_WAITS struct base_status store_all(struct importing *im)
{
    const struct cli_commits *commits = &im->commits;

    im->checking = false;
    im->wanted = im->left_out = 0;
    struct base_status status = im->is_folder ? import_folder(im) : import_file(im);

    status = cli_commits_finish(&im->commits, &im->batch, status);
    im->t.entities = commits->stored - im->duplicates.count;
    if (commits->unsure)
        return base_status_wrap(status,
                                "%" PRIu64 " entities are stored, and perhaps %" PRIu64 " more",
                                commits->stored, commits->unsure);
    return commits->stored
               ? base_status_wrap(status, "%" PRIu64 " entities are stored, but not the rest",
                                  commits->stored)
               : base_status_wrap(status, "nothing is stored");
}

struct base_status cli_import_check(const struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, { kind } };
    struct base_status status = import_open(&im);

    if (!base_failed(status))
        status = check_all(&im);
    import_close(&im);
    return status;
}

struct base_status cli_import_store(struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, { kind } };
    struct base_status status = import_open(&im);

    if (!base_failed(status))
        status = store_all(&im);
    import_close(&im);
    *t = im.t;
    return status;
}

/* ---- the command ---- */

static CH_WAITS struct base_status import(struct importing *im, bool dry_run)
{
    const struct cli_schema *schema = &im->schema;
    struct base_status status = import_open(im);

    if (!base_failed(status) && (dry_run || !im->is_folder))
        status = check_all(im);
    for (size_t i = 0; i < schema->note_count && i < CLI_NOTES_MAX; i++)
        fprintf(stderr, "note: %s\n", schema->notes[i]);
    if (schema->note_count > CLI_NOTES_MAX)
        fprintf(stderr, "note: and %zu more\n", schema->note_count - CLI_NOTES_MAX);
    BASE_TRY(base_status_wrap(status, "nothing is stored"));
    im->t.entities = im->wanted - im->duplicates.count;
    if (!dry_run)
        BASE_TRY(store_all(im));
    if (im->t.entities && !im->t.db.json &&
        (dry_run || !(im->is_folder || im->source.format == CLI_FORMAT_REST)))
        cli_summary_print(schema, dry_run ? stdout : stderr);
    if (im->left_out)
        fprintf(stderr, "left out: %" PRIu64 " of other kinds or namespaces\n", im->left_out);
    return BASE_STATUS_OK;
}

static const char *list_of(struct cli *cli, const struct cli_args *args, const char *flag)
{
    return cli_has(args, flag) ? cli_list(args, flag, &cli->arena) : NULL;
}

static CH_WAITS int import_run(struct cli *cli, const struct cli_args *args)
{
    struct importing im = {
        .flags = { cli_text(args, "--kind", NULL), cli_text(args, "--key", NULL),
                   list_of(cli, args, "--types"), list_of(cli, args, "--unindexed"),
                   cli_text(args, "--encoding", NULL), cli_text(args, "--decimal", NULL),
                   cli_text(args, "--date-order", NULL), cli_text(args, "--separator", NULL),
                   (uint64_t)cli_number(args, "--header-line", 0) },
        .keep_last = cli_has(args, "--keep-last")
    };
    const char *separator = im.flags.separator;
    bool dry_run = cli_has(args, "--dry-run");

    if (separator && strcmp(separator, "tab") != 0 &&
        (strlen(separator) != 1 || *separator < '\t' || strchr("\" \r\n", *separator)))
        return cli_usage(args, "--separator takes one character such as \";\", or the word tab");
    int failed = cli_transfer_open(&im.t, cli, args);

    if (failed)
        return failed;
    im.t.db.in_transactions = true;
    struct base_status status = import(&im, dry_run);

    import_close(&im);
    if (base_failed(status) || !dry_run || !im.t.db.json)
        return cli_transfer_close(&im.t, status, dry_run ? "would import" : "imported");
    cli_summary_print_json(&im.schema, im.t.entities);
    return cli_db_close(&im.t.db, status);
}

const struct cli_command cli_import_commands[] = {
    { "import", "PATH", "Store the entities of local files", "import cities.csv --kind City",
      import_run, CLI_DB_TRAITS | CLI_READS_STDIN,
      CLI_FLAGS(
          { "--kind", CLI_TEXT, "KIND", "The kind of rows that have no full key." },
          { "--key", CLI_TEXT, "COLUMN", "The column of IDs or names." },
          { "--types", CLI_LIST, "NAME:TYPE,...",
            "The types of these columns: text, integer, double, boolean, timestamp, blob, key, "
            "point or json." },
          { "--unindexed", CLI_LIST, "NAME,...", "Exclude these columns from indexes." },
          { "--dry-run", CLI_SWITCH, NULL, "Show types and counts, and store nothing." },
          { "--keep-last", CLI_SWITCH, NULL,
            "Accept rows with the same value in the --key column, and store the last of them." },
          { "--decimal", CLI_CHOICE, "point|comma", "The decimal mark." },
          { "--date-order", CLI_CHOICE, "dmy|mdy",
            "Whether the day or the month comes first in a date such as 03/04/2026." },
          { "--encoding", CLI_TEXT, "NAME",
            "The file's character encoding, by a name that iconv -l lists." },
          { "--separator", CLI_TEXT, "CHAR",
            "The character between columns, or the word tab. By default it is detected." },
          { "--header-line", CLI_NUMBER, "N", "The line that names the columns.", 1, INT32_MAX },
          CLI_FLAG_KINDS, CLI_FLAG_JSON),
      cli_db_flags,
      "PATH is an export, a CSV or TSV file, a file of JSON objects, or - for standard input. Rows "
      "go into --namespace, and get new IDs unless --key or a column __key__ has keys. For .jsonl "
      "and managed exports, --namespace is a filter." },
    { 0 },
};
