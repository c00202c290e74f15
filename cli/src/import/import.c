/* import.c: strata import: stores the entities of files on this computer. Those with the same keys
 * are replaced.
 *
 * A table or JSON file is read through before anything is stored: once for the types of its columns
 * (source.h), and once to check its entities and keys. So a malformed line does not leave
 * half a file behind, whose rows without keys a second try would store again. */
#include "import.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/origin.h"
#include "foreign.h"
#include "source.h"
#include "queryapi/path.h"
#include "queryapi/weight.h"
#include "strata/queryapi/v1/indexes.strata.h"

enum { KEYS_IN_MEMORY = 1 << 18, PROGRESS_EVERY = 64, COMMIT_ENTITIES = 2000, COMMITS_MAX = 4 };
enum {
    COMMIT_BYTES = TXN_COMMIT_MAX / 4, /* the rows of replaced entities need room too */
    SMALL_ENTITY_BYTES = 2000, /* an index entry may have each byte twice, and the kind again */
    SMALL_KEY_BYTES = 200,
    INDEXES_TIMEOUT_S = 5
};

struct importing {
    struct cli_transfer t;
    struct cli_import_flags flags;
    bool keep_last;
    bool checking; /* this reading stores nothing */
    bool is_folder;
    char **paths; /* if the command has several; otherwise NULL */
    struct cli_parts parts;
    struct cli_source source; /* unless it is a folder */
    struct cli_schema schema;
    struct cli_duplicates duplicates;
    struct qry_importer importer;
    struct qry_index *indexes; /* the database's composite ones */
    size_t index_count;
    size_t heaviest;           /* bytes of an entity's rows, as far as the check has seen */
    bool at_entity;            /* the source has given one, so a failed check is about its line */
    bool makes_ids;            /* some entity has no complete key */
    struct base_arena checked; /* of one entity */
    struct ch_sem commits;     /* that may yet be in flight */
    uint64_t unsure;           /* entities of the commits whose outcome is not known */
};

/* ---- checking and storing ---- */

static void progress_show(const struct qry_run *run)
{
    struct importing *im = run->self;
    char note[40];

    if (im->t.quiet || (im->checking && run->done % PROGRESS_EVERY && !im->importer.left_out))
        return;
    if (!im->is_folder)
        im->t.run.bytes = cli_source_position(&im->source);
    snprintf(note, sizeof(note), "%" PRIu64 " %s", run->done,
             run->done == 1 ? "entity" : "entities");
    cli_progress_update(&im->t.progress, (double)run->bytes, (double)run->total_bytes,
                        im->checking ? NULL : note);
}

static CH_WAITS struct base_status source_next(void *self, struct base_arena *arena,
                                               qry_entity **entity)
{
    struct importing *im = self;
    struct base_status status = cli_source_next(&im->source, arena, entity);

    im->at_entity = !base_failed(status);
    return status;
}

/* Weighing costs about as much as reading. A small entity with a short key is far from all limits,
 * unless a composite index multiplies its values. It counts as nothing. */
static struct base_status weigh(struct importing *im, const qry_entity *entity, size_t *bytes)
{
    struct base_bytes kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
    bool small = ch_proto_size(&entity->base) <= SMALL_ENTITY_BYTES &&
                 ch_proto_size(&entity->key->base) <= SMALL_KEY_BYTES;

    for (size_t i = 0; small && i < im->index_count; i++)
        small = !base_bytes_eq(im->indexes[i].kind, kind);
    *bytes = 0;
    return small ? BASE_STATUS_OK
                 : qry_entity_weigh(entity, im->indexes, im->index_count, &im->checked, bytes);
}

/* It gets one entity at a time, so the source is still at its line. */
static struct base_status check(void *self, qry_mutation **upserts, size_t count)
{
    struct importing *im = self;
    qry_entity *entity = upserts[0]->upsert;
    struct cli_place place = { im->is_folder ? 0 : cli_source_line(&im->source),
                               im->source.record };
    size_t bytes;

    base_arena_reset(&im->checked);
    if (!im->is_folder)
        BASE_TRY(qry_check_entity(&im->importer.scope, entity, &im->checked));
    BASE_TRY(base_status_wrap(
        weigh(im, entity, &bytes), "too much is indexed%s",
        im->is_folder || im->source.format == CLI_FORMAT_REST ? "" : " (see --unindexed)"));
    im->heaviest = MAX(im->heaviest, bytes);
    cli_summary_add(&im->schema, &im->checked, entity);
    im->makes_ids |= qry_key_is_incomplete(entity->key);
    if (im->is_folder || qry_key_is_incomplete(entity->key))
        return BASE_STATUS_OK;
    struct base_buf row = { 0 };

    base_buf_put_ordered(&row, qry_name_space_of(entity->key));
    qry_put_path(&row, entity->key);
    return cli_duplicates_add(&im->duplicates, base_buf_keep(&im->checked, &row), place);
}

/* How many of a batch's entities one commit takes. Their index entries may be many times as large
 * as they are. */
static size_t commit_count(struct importing *im, qry_mutation **upserts, size_t count)
{
    size_t taken = 0;

    if (im->heaviest * count <= COMMIT_BYTES)
        return count;
    for (size_t sum = 0; taken < count && sum < COMMIT_BYTES; taken++) {
        size_t bytes;

        base_arena_reset(&im->checked);
        base_status_drop(weigh(im, upserts[taken]->upsert, &bytes));
        sum += bytes;
        if (taken > 0 && sum > COMMIT_BYTES)
            break;
    }
    return taken;
}

static CH_WAITS struct base_status commit_send(struct importing *im, qry_mutation **upserts,
                                               size_t count)
{
    /* A commit that happened twice would make more ids, or might overtake a duplicate. */
    bool repeatable = !im->makes_ids && !im->duplicates.count;
    struct base_status status;

    do
        status = cli_db_commit(&im->t.db, upserts, count);
    while (im->t.run.kind && cli_db_retries(&im->t.db, &im->t.run, &status, repeatable));
    if (base_failed(status) && status.code != BASE_INVALID_ARGUMENT &&
        status.code != BASE_PERMISSION_DENIED && status.code != BASE_FAILED_PRECONDITION)
        im->unsure += count;
    qry_run_fail(&im->t.run, base_status_copy(&status));
    return status;
}

/* A batch that has waited for its turn is not sent after a failure. */
static CH_WAITS struct base_status commit(void *self, qry_mutation **upserts, size_t count)
{
    struct importing *im = self;
    size_t done = 0;

    BASE_TRY(ch_outcome_status(ch_sem_acquire(&im->commits, 1, CH_NEVER), "wait for a commit"));
    struct base_status status = qry_run_check(&im->t.run);

    while (!base_failed(status) && done < count) {
        size_t part = commit_count(im, upserts + done, count - done);

        status = commit_send(im, upserts + done, part);
        done += base_failed(status) ? 0 : part;
    }
    im->unsure += base_failed(status) ? done : 0; /* the run counts only whole batches */
    ch_sem_release(&im->commits, 1);
    return status;
}

static CH_WAITS struct base_status export_find(struct importing *im)
{
    struct cli_transfer *t = &im->t;
    struct base_status status =
        qry_import_find(t->store, t->path, &t->db.cli->arena, &im->importer.files);
    struct stat file;

    if (status.code != BASE_NOT_FOUND && stat(t->path, &file) == 0 && S_ISDIR(file.st_mode))
        return status;
    return base_status_wrap(
        status, "without --kind, a name that lacks .csv, .tsv or .jsonl must be a managed export");
}

/* With duplicates, one commit is in flight, so that a key's last entity stays. A further worker
 * reads the next batch meanwhile. */
static CH_WAITS struct base_status read_all(struct importing *im, bool checking)
{
    struct cli_transfer *t = &im->t;
    size_t commits = im->duplicates.count ? 1 : COMMITS_MAX;

    ch_sem_init(&im->commits, commits);
    im->checking = im->source.notes_losses = checking;
    im->importer = (struct qry_importer){ &t->run,
                                          t->selection,
                                          im->schema.scope,
                                          im,
                                          .store = checking ? check : commit,
                                          .batch = checking ? 1 : COMMIT_ENTITIES,
                                          .workers = checking ? 1 : commits + 1,
                                          .next = im->is_folder ? NULL : source_next };
    t->progress = (struct cli_progress){ t->db.cli->env, checking ? "checking" : "importing" };
    t->run.total = t->run.done; /* as the check has counted */
    t->run.done = t->run.bytes = 0;
    BASE_TRY(im->is_folder ? export_find(im) : cli_source_start(&im->source));
    t->run.total_bytes = im->is_folder ? im->importer.files.bytes : im->parts.bytes;
    return qry_importer_run(&im->importer);
}

static CH_WAITS struct base_status duplicates_judge(struct importing *im)
{
    const struct cli_duplicates *found = &im->duplicates;

    BASE_TRY(cli_duplicates_finish(&im->duplicates));
    if (found->count == 0)
        return BASE_STATUS_OK;
    bool lines = found->first.line != found->second.line;
    struct base_arena *arena = im->schema.arena;
    const char *second = cli_line_shown(&im->parts, arena, found->second.line),
               *pair = base_arena_printf(arena, "%s %" PRIu64 " and %" PRIu64,
                                         lines ? "lines" : "objects",
                                         lines ? found->first.line : found->first.record,
                                         lines ? found->second.line : found->second.record);

    if (im->parts.count > 1)
        pair = base_arena_printf(
            arena, "%s %s %s", lines ? cli_line_shown(&im->parts, arena, found->first.line) : pair,
            lines ? "and" : "in", second);
    const char *text =
        base_arena_printf(arena, "%s have the same key (%" PRIu64 " duplicate%s in all)", pair,
                          found->count, found->count == 1 ? "" : "s");

    if (!im->keep_last)
        return BAD("%s: %s; --keep-last stores the last entity of each key%s", im->source.name,
                   text,
                   im->source.translator.dialect == CLI_DYNAMODB && !im->flags.parent
                       ? "; if the table has a sort key, give --parent KIND:PARTITION_KEY --key "
                         "SORT_KEY"
                       : "");
    cli_schema_note(&im->schema, "%s; the last entity of each key is kept", text);
    return BASE_STATUS_OK;
}

/* ---- the steps ---- */

/* Forgets all that a reading has found. */
static void import_reset(struct importing *im)
{
    free(im->schema.spelled);
    cli_duplicates_free(&im->duplicates);
    im->schema = (struct cli_schema){ .arena = &im->t.db.cli->arena,
                                      .flags = &im->flags,
                                      .name_space = im->t.db.name_space,
                                      .parts = &im->parts,
                                      .scope = { .project = base_bytes_str(im->t.db.project),
                                                 .database = base_bytes_str(im->t.db.database) } };
    im->duplicates = (struct cli_duplicates){ KEYS_IN_MEMORY };
    im->t.run = (struct qry_run){ { im->t.db.cli->env }, .tell = progress_show, .self = im };
    im->at_entity = im->makes_ids = false;
    im->heaviest = 0;
}

/* Call import_close even after a failure. */
static CH_WAITS struct base_status import_open(struct importing *im)
{
    const struct cli_import_flags *flags = &im->flags;

    import_reset(im);
    im->source = (struct cli_source){ strcmp(im->t.path, "-") == 0 ? "standard input" : im->t.path,
                                      &im->parts, &im->schema };
    if (im->paths)
        im->source.name = base_arena_printf(im->schema.arena, "%s and others", im->t.path);
    BASE_TRY(cli_parts_find(&im->parts, &im->t, im->paths,
                            flags->kind || flags->from || flags->schema, flags->schema));
    im->is_folder = im->parts.count == 0;
    /* A file output-N of an export begins with a checksum, which may look like any format. */
    if (!im->is_folder)
        BASE_TRY(cli_source_open(&im->source));
    else if (fnmatch("?(*/)output-+([0-9])", im->t.path, FNM_EXTMATCH) != 0)
        BASE_TRY(base_status_wrap(cli_foreign_file_check(im->t.path), "%s", im->t.path));
    if ((im->is_folder || im->source.format == CLI_FORMAT_REST) &&
        (flags->kind || flags->key || flags->types || flags->unindexed || flags->omit ||
         flags->rename))
        return BAD("--kind, --key, --types, --unindexed, --omit and --rename are for tables and "
                   "plain JSON; --kinds chooses among the entities of an export");
    if (im->is_folder && (flags->from || flags->schema || flags->no_header || flags->columns))
        return BAD(
            "--from, --schema, --no-header and --columns are for tables and plain JSON, but %s is "
            "taken for a managed export",
            im->t.path);
    return BASE_STATUS_OK;
}

static void import_close(struct importing *im)
{
    cli_source_close(&im->source);
    cli_duplicates_free(&im->duplicates);
    base_arena_free(&im->checked);
    free(im->schema.spelled);
}

static CH_WAITS struct base_status check_all(struct importing *im)
{
    struct base_status status = read_all(im, true);

    if (im->is_folder)
        return base_status_wrap(status, "%s", im->t.path);
    BASE_TRY(im->at_entity ? cli_source_blame(&im->source, status) : status);
    return duplicates_judge(im);
}

static CH_WAITS struct base_status store_all(struct importing *im)
{
    struct base_status status = read_all(im, false);
    uint64_t stored = im->t.run.done;

    im->t.entities = stored - im->duplicates.count;
    const char *are = stored == 1 ? "entity is" : "entities are";

    if (im->unsure)
        return base_status_wrap(status, "%" PRIu64 " %s stored, and perhaps %" PRIu64 " more",
                                stored, are, im->unsure);
    return stored ? base_status_wrap(status, "%" PRIu64 " %s stored, but not the rest", stored, are)
                  : base_status_wrap(status, "nothing is stored");
}

static bool advises_flag(const struct cli_schema *schema, const struct base_status *status)
{
    bool found = base_failed(*status) && strstr(base_status_text(status), " --");

    for (size_t i = 0; i < schema->note_count; i++)
        found |= strstr(schema->notes[i], " --") != NULL;
    return found;
}

struct base_status cli_import_check(const struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, { kind } };
    struct base_status status = import_open(&im);

    if (!base_failed(status))
        status = check_all(&im);
    for (size_t i = 0; i < im.schema.note_count; i++)
        fprintf(stderr, "note: %s: %s\n", t->path, im.schema.notes[i]);
    if (advises_flag(&im.schema, &status))
        fprintf(stderr,
                "note: %s: flags for a file are those of strata import; to use some, import the "
                "file with them, and load the output of strata export here\n",
                t->path);
    import_close(&im);
    return qry_run_end(&im.t.run, status);
}

struct base_status cli_import_store(struct cli_transfer *t, const char *kind)
{
    struct importing im = { *t, { kind } };
    struct base_status status = import_open(&im);

    if (!base_failed(status))
        status = store_all(&im);
    import_close(&im);
    t->db = im.t.db;
    t->entities = im.t.entities;
    return qry_run_end(&im.t.run, status);
}

/* ---- the command ---- */

/* A pipe cannot be read again, and entities without ids would be stored twice. A path such as
 * /dev/stdin may lead to a regular file, but only in this process. */
static bool can_repeat(const struct importing *im)
{
    struct stat file;

    return im->is_folder ||
           (!im->makes_ids &&
            fnmatch("@(-|/dev/stdin|/dev/fd/*|/proc/*)", im->t.path, FNM_EXTMATCH) != 0 &&
            stat(im->t.path, &file) == 0 && (S_ISREG(file.st_mode) || S_ISDIR(file.st_mode)));
}

/* Their entries count towards an entity's limits. The other checks need no cluster. */
static CH_WAITS struct base_status indexes_fetch(struct importing *im)
{
    Strata__Queryapi__V1__ListRequest request = STRATA__QUERYAPI__V1__LIST_REQUEST__INIT;
    Strata__Queryapi__V1__ListReply *reply;
    struct cli_db db = im->t.db;
    struct base_arena *arena = &db.cli->arena;

    BASE_TRY(qry_check_scope(
        &(struct qry_scope){ base_bytes_str(db.project), base_bytes_str(db.database) }));
    request.project_id = ch_data_str(db.project);
    request.database_id = ch_data_str(db.database);
    db.patience = INDEXES_TIMEOUT_S * CH_S;
    struct base_status status = cli_db_call_into(
        &db, &strata__queryapi__v1__indexes__service.methods[STRATA__QUERYAPI__V1__INDEXES__LIST],
        &request, arena, &reply);

    if (base_failed(status)) {
        fprintf(stderr, "note: the file is checked without the database's composite indexes: %s\n",
                base_status_text(&status));
        base_status_free(&status);
        return BASE_STATUS_OK;
    }
    im->indexes = BASE_NEW_ARRAY(arena, struct qry_index, reply->n_indexes);
    for (size_t i = 0; i < reply->n_indexes; i++)
        im->index_count += base_status_drop(qry_index_of_proto(
                               reply->indexes[i], arena, &im->indexes[im->index_count])) == BASE_OK;
    return BASE_STATUS_OK;
}

/* Scripts rely on what the plain reading stores. So a file is read in the dialect that it shows
 * only if a flag says so, or if it cannot be imported as plain JSON. */
static CH_WAITS struct base_status import_check(struct importing *im, bool dry_run)
{
    const struct cli_source *source = &im->source;
    struct base_status status = import_open(im);

    if (im->is_folder && !dry_run)
        return status;
    bool opened = !base_failed(status);

    if (opened) {
        BASE_TRY(indexes_fetch(im));
        status = check_all(im);
    }
    if (status.code != BASE_INVALID_ARGUMENT || source->transposed ||
        (source->sign != CLI_MONGODB && source->sign != CLI_DYNAMODB))
        return status;
    base_status_drop(qry_run_end(&im->t.run, status));
    import_reset(im);
    BASE_TRY(cli_source_translate(&im->source));
    if (!opened)
        BASE_TRY(indexes_fetch(im));
    return check_all(im);
}

static CH_WAITS struct base_status import(struct importing *im, const struct cli_args *args,
                                          bool dry_run)
{
    const struct cli_schema *schema = &im->schema;
    struct base_status status = import_check(im, dry_run);

    for (size_t i = 0; i < schema->note_count; i++)
        fprintf(stderr, "note: %s\n", schema->notes[i]);
    BASE_TRY(base_status_wrap(status, "nothing is stored"));
    im->t.entities = im->t.run.done - im->duplicates.count;
    if (!dry_run) {
        im->t.run.cluster = cli_cluster_open(im->t.db.cli);
        cli_transfer_begin(&im->t, "import", can_repeat(im) ? args : NULL);
        BASE_TRY(store_all(im));
    }
    if (im->t.entities && !im->t.db.json &&
        (dry_run || !(im->is_folder || im->source.format == CLI_FORMAT_REST)))
        cli_summary_print(schema, dry_run ? stdout : stderr);
    if (im->importer.left_out)
        fprintf(stderr, "left out: %" PRIu64 " of other kinds or namespaces\n",
                im->importer.left_out);
    const char *others = base_arena_printf(schema->arena, "%s/" CLI_OTHER_DATABASES, im->t.path);

    if (im->is_folder && access(others, F_OK) == 0)
        fprintf(stderr, "left out: the exports of other databases in %s; import each by itself\n",
                others);
    return BASE_STATUS_OK;
}

static const char *list_of(struct cli *cli, const struct cli_args *args, const char *flag)
{
    return cli_has(args, flag) ? cli_list(args, flag, &cli->arena) : NULL;
}

static struct cli_import_flags flags_of(struct cli *cli, const struct cli_args *args)
{
    const char *infer = cli_text(args, "--infer", NULL);
    struct cli_import_flags flags = {
        .kind = cli_text(args, "--kind", NULL),
        .key = cli_text(args, "--key", NULL),
        .types = list_of(cli, args, "--types"),
        .unindexed = list_of(cli, args, "--unindexed"),
        .encoding = cli_text(args, "--encoding", NULL),
        .decimal = cli_text(args, "--decimal", NULL),
        .date_order = cli_text(args, "--date-order", NULL),
        .separator = cli_text(args, "--separator", NULL),
        .header_line = (uint64_t)cli_number(args, "--header-line", 0),
        .orient = cli_text(args, "--orient", NULL),
        .per_cell = infer && strcmp(infer, "cell") == 0,
        .nested = infer && strcmp(infer, "nested") == 0,
        .columns = list_of(cli, args, "--columns"),
        .parent = cli_text(args, "--parent", NULL),
        .from = cli_text(args, "--from", NULL),
        .schema = cli_text(args, "--schema", NULL),
        .omit = list_of(cli, args, "--omit"),
        .rename = list_of(cli, args, "--rename"),
    };

    flags.no_header = cli_has(args, "--no-header") || (flags.columns && !flags.header_line);
    return flags;
}

/* NULL: the flags go together. */
static const char *flags_fault(const struct cli_import_flags *flags)
{
    const char *separator = flags->separator;

    if (separator && strcmp(separator, "tab") != 0 &&
        (strlen(separator) != 1 || *separator < '\t' || strchr("\" \r\n", *separator)))
        return "--separator takes one character such as \";\", or the word tab";
    if (flags->no_header && flags->header_line)
        return "--no-header and --header-line contradict each other";
    if (flags->parent && (!flags->kind || fnmatch("[!:]*:?*", flags->parent, 0) != 0))
        return "--parent takes KIND:COLUMN, such as Customer:customer_id, and needs --kind";
    if (flags->from && strcmp(flags->from, "bigquery") == 0 && !flags->schema)
        return "--from bigquery needs --schema, with the output of bq show --schema";
    if (flags->from && strcmp(flags->from, "bigquery") != 0 && flags->schema)
        return "--schema is only for --from bigquery";
    return NULL;
}

static CH_WAITS int import_run(struct cli *cli, const struct cli_args *args)
{
    struct importing im = { .flags = flags_of(cli, args),
                            .keep_last = cli_has(args, "--keep-last"),
                            .paths = args->count > 1 ? args->words : NULL };
    const char *fault = flags_fault(&im.flags);
    bool dry_run = cli_has(args, "--dry-run");

    if (fault)
        return cli_usage(args, "%s", fault);
    int failed = cli_transfer_open(&im.t, cli, args);

    if (failed)
        return failed;
    im.t.db.in_transactions = true;
    struct base_status status = import(&im, args, dry_run);

    import_close(&im);
    if (base_failed(status) || !dry_run || !im.t.db.json)
        return cli_transfer_close(&im.t, status, dry_run ? "would import" : "imported");
    cli_summary_print_json(&im.schema, im.t.entities);
    return cli_transfer_close(&im.t, status, NULL);
}

const struct cli_command cli_import_commands[] = {
    { "import", "PATH...", "Store the entities of local files", "import cities.csv --kind City",
      import_run, CLI_DB_TRAITS | CLI_READS_STDIN | CLI_KNOWS_LEVEL,
      CLI_FLAGS(
          { "--kind", CLI_TEXT, "KIND", "The kind of rows that have no full key." },
          { "--key", CLI_TEXT, "COLUMN", "The column of IDs or names." },
          { "--parent", CLI_TEXT, "KIND:COLUMN",
            "The kind of each entity's parent, and the column of its IDs or names." },
          { "--from", CLI_CHOICE, "json|mongodb|dynamodb|bigquery",
            "Whether a JSON file is plain, or has the types of another database." },
          { "--schema", CLI_PATH, "FILE",
            "BigQuery's types for a CSV or JSON file: the output of bq show --schema, or "
            "NAME:TYPE,... as for bq load." },
          { "--types", CLI_LIST, "NAME:TYPE,...",
            "The types of these columns: text, integer, double, boolean, timestamp, blob, key, "
            "point or json. A name such as offer.price reaches into objects." },
          { "--infer", CLI_CHOICE, "column|nested|cell",
            "Whether each column gets one type, which is the default, or also each property inside "
            "objects and arrays, or each cell its own." },
          { "--unindexed", CLI_LIST, "NAME,...", "Exclude these columns from indexes." },
          { "--omit", CLI_LIST, "NAME,...", "Leave out these columns." },
          { "--rename", CLI_LIST, "OLD:NEW,...",
            "Store these columns under other names. The other flags take the old names." },
          { "--dry-run", CLI_SWITCH, NULL,
            "Check the file, show types and counts, and store nothing." },
          { "--keep-last", CLI_SWITCH, NULL,
            "Accept rows with the same key, and store the last of them." },
          { "--decimal", CLI_CHOICE, "point|comma", "The decimal mark." },
          { "--date-order", CLI_CHOICE, "dmy|mdy",
            "Whether the day or the month comes first in a date such as 03/04/2026." },
          { "--encoding", CLI_TEXT, "NAME",
            "The encoding of a file without a byte order mark, by a name that iconv -l lists. The "
            "default is UTF-8." },
          { "--separator", CLI_TEXT, "CHAR",
            "The character between columns, or the word tab. By default it is detected." },
          { "--header-line", CLI_NUMBER, "N", "The line that names the columns.", 1, INT32_MAX },
          { "--no-header", CLI_SWITCH, NULL,
            "The table has no header. Its columns are column1, column2 and so on." },
          { "--columns", CLI_LIST, "NAME,...",
            "The names of the columns of a table without a header. With --header-line, they "
            "replace that line's." },
          { "--orient", CLI_CHOICE, "records|columns",
            "Whether a single JSON object is a row, or has a member for each column, as from "
            "pandas. By default it is detected." },
          CLI_FLAG_KINDS, CLI_FLAG_JSON),
      cli_db_flags,
      "PATH is an export, a CSV or TSV file, a file of JSON objects, or - for standard input. "
      "Several such files, or with --kind their directory, are imported as one. Rows "
      "go into --namespace, and get new IDs unless --key or a column __key__ has keys. For .jsonl "
      "and managed exports, --namespace is a filter." },
    { 0 },
};
