/* backup.c: strata backup: copies a running cell's data to a folder or an object store, and
 * back; gets a database back as it was at an earlier time. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backup/backup.h"
#include "backups.h"
#include "base/codec.h"
#include "base/units.h"
#include "common/missing.h"
#include "common/origin.h"
#include "console/cell.h"
#include "queryapi/check.h"

enum { CALL_S = 60, US_A_SECOND = 1000000, SKEW_S = 60 };

struct backing {
    struct cli *cli;
    struct base_arena *arena;
    struct bak_store *store;
    struct bak_cell cell;
    const char *target, *name; /* name: of the backup */
    const char *at, *turn;     /* as they were typed; turn: "on" or "off" */
    const char *mark;          /* in the names: this restore or clone has begun, and is not over */
    const char *default_project; /* of --database, if the command line names none */
    struct bak_restore options;
    struct bak_progress progress;
    struct cli_progress bar;
    uint64_t estimate; /* of the bytes, for work that does not know its total */
    ch_time begun;
    bool json, yes;
    bool fills;     /* It is a restore or a clone. */
    bool has_begun; /* The restore or clone may have written something. */
};

/* ---- progress ---- */

static double mib(uint64_t bytes)
{
    return (double)bytes / (1 << 20);
}

static void tell(void *self, const struct bak_progress *progress)
{
    struct backing *b = self;
    char note[80];

    b->progress = *progress;
    snprintf(note, sizeof(note), "%" PRIu64 " %s%s", progress->rows,
             progress->rows == 1 ? "row" : "rows",
             b->estimate >= progress->bytes ? "; the total is an estimate" : "");
    if (b->fills)
        b->bar.share_done = cli_fill_share(progress->rows, progress->total_rows, progress->bytes,
                                           progress->total_bytes);
    cli_progress_update(&b->bar, (double)progress->bytes,
                        (double)(progress->total_bytes ? progress->total_bytes : b->estimate),
                        note);
}

static void done(struct backing *b, const char *what)
{
    const struct bak_progress *p = &b->progress;
    double seconds = (double)(ch_now(b->cli->env) - b->begun) / (double)CH_S;

    cli_progress_clear();
    if (b->json)
        printf("{\"backup\": \"%s\", \"rows\": %" PRIu64 ", \"bytes\": %" PRIu64
               ", \"chunks\": %" PRIu64 ", \"newChunks\": %" PRIu64 ", \"newBytes\": %" PRIu64
               ", \"seconds\": %.3f}\n",
               b->name, p->rows, p->bytes, p->chunks, p->new_chunks, p->new_bytes, seconds);
    else
        printf("%s %s: %s, %.1f MiB in %.1f s\n", what, b->name,
               cli_counted(b->arena, p->rows, "rows"), mib(p->bytes), seconds);
}

/* ---- subcommands ---- */

/* Only reading all rows would give the size of a backup. The target's newest one is close to it. */
static CH_WAITS struct base_status size_estimate(struct backing *b)
{
    const struct bak_options *options = &b->options.options;
    const char *part = options->table ? options->table : options->database;
    bak_manifest *manifest;
    char **names;
    size_t count;

    BASE_TRY(bak_list(b->store, b->arena, &names, &count));
    if (!count)
        return BASE_STATUS_OK;
    BASE_TRY(bak_manifest_read(b->store, names[count - 1], b->arena, &manifest));
    for (size_t i = 0; i < manifest->n_parts; i++)
        if (!part || base_bytes_eq_str(ch_bytes_of(manifest->parts[i]->name), part))
            b->estimate += manifest->parts[i]->bytes;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status create(struct backing *b)
{
    base_status_drop(size_estimate(b));
    return bak_create(b->store, &b->cell, &b->options.options, b->arena, &b->name);
}

/* A backup of a newer level may have chunks that this version cannot find. */
static CH_WAITS struct base_status warn_if_newer(struct backing *b)
{
    bak_manifest *manifest;

    BASE_TRY(bak_manifest_read(b->store, b->name, b->arena, &manifest));
    struct base_status status = bak_level_check(manifest);

    if (base_failed(status))
        fprintf(stderr, "strata: warning: this check may be incomplete: %s\n",
                base_status_text(&status));
    base_status_free(&status);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status verify(struct backing *b)
{
    BASE_TRY(warn_if_newer(b));
    BASE_TRY(bak_verify(b->store, b->name, &b->options.options));
    return base_status_wrap(bak_check_complete(b->store, b->name), "no chunk is damaged");
}

/* `database` has passed bak_part_check. */
static struct qry_scope scope_of(struct base_arena *arena, const char *database)
{
    const char *name = bak_database(arena, base_bytes_str(database)), *slash = strchr(name, '/');

    return (struct qry_scope){ .project = base_bytes(name, (size_t)(slash - name)),
                               .database = base_bytes_str(slash + 1) };
}

/* `part` has passed check_part, or is NULL. For a table, the note is about its project. */
static CH_WAITS void missing_note(struct backing *b, const char *part)
{
    if (!part)
        return;
    char *rest = base_arena_strdup(b->arena, part + strlen("projects/"));

    cli_missing_note(b->cli, strsep(&rest, "/"),
                     b->options.options.table ? NULL : strrchr(part, '/') + 1);
}

/* Names the backup's databases or tables, if it lacks the one to restore. */
static void parts_note(struct backing *b, const bak_manifest *manifest)
{
    const struct bak_options *options = &b->options.options;
    struct cli_nearest parts = { options->table ? options->table : options->database };

    for (size_t i = 0; parts.typed && i < manifest->n_parts; i++)
        if (!manifest->parts[i]->table == !options->table)
            cli_nearest_offer(&parts, cli_str(b->cli, manifest->parts[i]->name));
    if (parts.typed && parts.count && strcmp(parts.names[0], parts.typed) != 0)
        fprintf(stderr, "note: the backup has no %s. It has %s\n", parts.typed,
                cli_nearest_text(&parts, b->arena));
}

static CH_WAITS struct base_status warn_if_partial(struct backing *b)
{
    struct base_status status = bak_check_complete(b->store, b->name);

    if (status.code == BASE_FAILED_PRECONDITION)
        fprintf(stderr, "strata: warning: %s\n", base_status_text(&status));
    return base_status_unless(status, BASE_FAILED_PRECONDITION);
}

static void say(void *self, const char *text)
{
    struct backing *b = self;

    cli_progress_clear();
    fprintf(stderr, "strata: %s\n", cli_one_line(b->arena, base_bytes_str(text)));
}

static CH_WAITS struct base_status restore(struct backing *b)
{
    const struct bak_options *options = &b->options.options;
    bak_manifest *manifest;

    BASE_TRY(warn_if_partial(b));
    BASE_TRY(bak_manifest_read(b->store, b->name, b->arena, &manifest));
    struct base_status status = bak_restore(b->store, &b->cell, b->name, &b->options);

    if (status.code == BASE_NOT_FOUND)
        parts_note(b, manifest);
    BASE_TRY(status);
    for (size_t i = 0; i < manifest->n_parts; i++) {
        const char *name = cli_str(b->cli, manifest->parts[i]->name);

        if (manifest->parts[i]->table || options->table ||
            (options->database && strcmp(name, options->database) != 0))
            continue;
        if (bak_is_damaged(manifest, name))
            say(b, base_arena_printf(b->arena,
                                     "warning: the copy of %s is damaged, so its indexes may be "
                                     "wrong. Run strata check --repair",
                                     name));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status abandon(struct backing *b)
{
    const struct bak_options *options = &b->options.options;
    const char *part = options->table ? options->table : options->database;

    if (!cli_agreed(b->yes, "%s stays incomplete, and backups will contain it as it is", part))
        return base_status_make(BASE_CANCELLED, "nothing has changed");
    BASE_TRY(bak_abandon(b->cli->env, &b->cell, options));
    cli_progress_clear();
    if (b->json)
        cli_json_show(json_pack("{so}", "abandoned", cli_json_text(part)));
    else
        printf("backups include %s again\n", part);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status delete (struct backing *b)
{
    bool kept;

    BASE_TRY(bak_delete(b->store, b->name, &kept));
    if (b->json)
        cli_json_show(json_pack("{so sb}", "backup", cli_json_text(b->name), "chunksKept", kept));
    else
        printf(
            "deleted %s%s\n", b->name,
            kept ? "; its chunks stay, because a backup is being made: the next delete removes them"
                 : "");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list(struct backing *b)
{
    static const struct cli_table_column columns[] = { { "BACKUP", "backup" },
                                                       { "PART", "part" },
                                                       { "ROWS", "rows", CLI_JSON_AS_NUMBER },
                                                       { "MIB" },
                                                       { NULL, "bytes", CLI_JSON_AS_NUMBER },
                                                       { "AS OF" },
                                                       { NULL, "asOf" },
                                                       { 0 } };
    struct cli_table table = cli_table_of(b->arena, columns);
    char **names;
    size_t count, unread = 0;

    BASE_TRY(bak_list(b->store, b->arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        bak_manifest *manifest;
        struct base_status status = bak_manifest_read(b->store, names[i], b->arena, &manifest);

        if (base_failed(status)) { /* the others are needed all the more */
            fprintf(stderr, "strata: %s\n", base_status_text(&status));
            base_status_free(&status);
            unread++;
            continue;
        }
        for (size_t k = 0; k < manifest->n_parts; k++) {
            const bak_part *part = manifest->parts[k];
            uint64_t at = part->timestamp ? part->timestamp : manifest->timestamp;
            const char *as_of = part->table ? NULL : cli_time_text(b->cli, at);
            const char *cells[] = { names[i],
                                    base_bytes_show(b->arena, ch_bytes_of(part->name), 300),
                                    base_arena_printf(b->arena, "%" PRIu64, part->rows),
                                    base_arena_printf(b->arena, "%.1f", mib(part->bytes)),
                                    cli_decimal(b->arena, part->bytes),
                                    as_of ?: "",
                                    as_of };

            cli_table_row(&table, cells);
        }
        b->name = names[i];
        if (bak_is_damaged(manifest, NULL))
            BASE_TRY(warn_if_partial(b));
    }
    cli_table_show(&table, b->json, "backups");
    return unread ? base_status_make(BASE_DATA_LOSS, "%zu of %s cannot be read", unread,
                                     cli_counted(b->arena, count, "backups"))
                  : BASE_STATUS_OK;
}

/* ---- the past ---- */

static CH_WAITS struct base_status ask_history(struct backing *b, struct txn_history *history)
{
    return txn_history(b->cell.txn,
                       bak_database(b->arena, base_bytes_str(b->options.options.database)),
                       ch_in(b->cli->env, CALL_S * CH_S), history);
}

/* The txservers refuse such times as well, but in words for programs. */
static CH_WAITS struct base_status take_time(struct backing *b)
{
    struct bak_options *options = &b->options.options;
    struct txn_history history;
    uint64_t ahead_us;

    BASE_TRY(cli_time_parse(b->cli, b->at, &options->at));
    if (b->options.resume && !strchr(b->at, ':'))
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--resume needs the exact time that the first try printed, not an age");
    BASE_TRY(
        bak_time_check(b->cli->env, &b->cell, options->database, options->at, b->yes, &ahead_us));
    BASE_TRY(ask_history(b, &history));
    if (options->at < history.earliest)
        return base_status_make(
            BASE_OUT_OF_RANGE, "%s is too old: %s can be read back to %s. Restore a backup instead",
            cli_time_text(b->cli, options->at), options->database,
            cli_time_text(b->cli, history.earliest));
    fprintf(stderr, "reading %s as of %s\n", options->database, cli_time_text(b->cli, options->at));
    if (ahead_us >= US_A_SECOND)
        fprintf(stderr,
                "strata: warning: its commit timestamps are %" PRIu64
                " s ahead of the clock, so writes from before that time may be missing\n",
                ahead_us / US_A_SECOND);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status history(struct backing *b)
{
    const char *database = b->options.options.database;
    bool on = b->turn && strcmp(b->turn, "on") == 0;
    struct txn_history kept;

    missing_note(b, database);
    if (b->turn && !on &&
        !cli_agreed(b->yes, "%s loses its old versions, except those of the last hour", database))
        return base_status_make(BASE_CANCELLED, "the history stays as it is");
    if (b->turn)
        BASE_TRY(txn_retention_set(b->cell.txn, bak_database(b->arena, base_bytes_str(database)),
                                   on ? TXN_RETENTION_WEEK_S : 0,
                                   ch_in(b->cli->env, CALL_S * CH_S)));
    BASE_TRY(ask_history(b, &kept));
    if (b->json)
        cli_json_show(json_pack("{so sI ss}", "database", cli_json_text(database),
                                "retentionSeconds", (json_int_t)kept.retention_s, "earliestTime",
                                cli_time_text(b->cli, kept.earliest)));
    else
        printf("%s keeps old versions for %s, and can be read back to %s\n", database,
               cli_period_text(b->cli, (int64_t)kept.retention_s),
               cli_time_text(b->cli, kept.earliest));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status clone_database(struct backing *b)
{
    b->name = b->options.as;
    return bak_clone(b->cli->env, &b->cell, &b->options);
}

/* What a subcommand does after its arguments are read. */
struct verb {
    const char *name;
    const char *doing, *done; /* for its progress and its last line; NULL: it has neither */
    struct base_status (*run)(struct backing *b) CH_WAITS_SLOT;
};

/* ---- the command ---- */

static CH_WAITS struct base_status prefer_sound(struct backing *b, const char *part)
{
    const char *damaged = b->name;

    BASE_TRY(bak_prefer_sound(b->store, part, b->arena, &b->name));
    if (strcmp(damaged, b->name) != 0)
        fprintf(stderr,
                "strata: warning: %s is damaged or missing in the newest backup, %s. This restores "
                "the older, sound copy in %s. Name a backup to choose another\n",
                part, damaged, b->name);
    return BASE_STATUS_OK;
}

/* Nobody should restore less data or older data than they expect, only because they named no
 * backup. */
static CH_WAITS struct base_status newest(struct backing *b, const struct verb *verb)
{
    const struct bak_options *options = &b->options.options;
    bak_manifest *manifest;
    char **names;
    size_t count;

    BASE_TRY(bak_list(b->store, b->arena, &names, &count));
    if (!count)
        return base_status_make(BASE_NOT_FOUND, "there are no backups in %s", b->target);
    b->name = names[count - 1];
    BASE_TRY(bak_manifest_read(b->store, b->name, b->arena, &manifest));
    if (count > 1 && manifest->begun_us > ch_wall_us(b->cli->env) + (int64_t)SKEW_S * US_A_SECOND)
        fprintf(stderr,
                "strata: warning: backup %s is dated in the future, so another may be newer\n",
                b->name);
    if (verb->run != restore || !bak_is_partial(b->name))
        return BASE_STATUS_OK;
    if (options->database || options->table)
        return prefer_sound(b, options->table ? options->table : options->database);
    while (count && bak_is_partial(names[count - 1]))
        count--;
    BASE_TRY(warn_if_partial(b));
    return base_status_make(
        BASE_FAILED_PRECONDITION, "the newest backup is partial, so name the one to restore. %s%s",
        count ? "The newest complete one is " : "None is complete", count ? names[count - 1] : "");
}

/* A database must have a name by which clients can reach it. */
static struct base_status check_part(struct backing *b, const char *name)
{
    bool table = b->options.options.table;
    struct qry_scope scope;

    if (!name)
        return BASE_STATUS_OK;
    BASE_TRY(bak_part_check(base_bytes_str(name), table));
    if (table)
        return BASE_STATUS_OK;
    scope = scope_of(b->arena, name);
    return qry_check_scope(&scope);
}

static CH_WAITS struct base_status mark_set(void *self)
{
    struct backing *b = self;

    b->has_begun = true;
    return cli_name_set(b->cli, b->mark, BASE_BYTES_LIT("begun"));
}

static CH_WAITS struct base_status replacement_confirm(void *self)
{
    struct backing *b = self;
    const char *name = b->options.as ? b->options.as : b->options.options.database;

    missing_note(b, name);
    if (!cli_agreed(b->yes, "%s loses its present entities, indexes and settings", name))
        return base_status_make(BASE_CANCELLED, "nothing has changed");
    b->has_begun = true;
    return BASE_STATUS_OK;
}

/* After Ctrl-C the status would name whichever call was under way. The user needs the state. */
static CH_WAITS struct base_status run_fill(struct backing *b, const struct verb *verb)
{
    b->fills = true;
    b->has_begun = b->options.resume;
    struct base_status status = verb->run(b);

    if (!base_failed(status) || !ch_cancelled())
        return status;
    base_status_free(&status);
    if (!b->has_begun)
        return base_status_make(BASE_CANCELLED, "interrupted. Nothing was written");
    if (b->options.replace)
        return base_status_make(BASE_CANCELLED,
                                "interrupted. The database keeps its present data, unless the last "
                                "commit was already sent. To replace it, repeat the command");
    /* Only the first rows prove that all destinations have their marks. */
    if (!b->progress.rows)
        return base_status_make(BASE_CANCELLED,
                                "interrupted at its start. It may have left a destination "
                                "unfinished, which strata check would name. Keep clients away. To "
                                "go on, run: %s",
                                b->options.options.origin.resume);
    return base_status_make(BASE_CANCELLED,
                            "interrupted. The %s is unfinished, so backups leave its destinations "
                            "out, and a database among them refuses writes. To finish it, run: %s",
                            verb->name, b->options.options.origin.resume);
}

/* A name says that the same command has begun. Without it, an empty destination may never have been
 * asked for, and a mark of 1.2.0 may be from another part of the backup. */
static CH_WAITS struct base_status run_marked(struct backing *b, const struct verb *verb)
{
    const struct bak_options *options = &b->options.options;
    const char *part = options->table ? options->table : options->database;
    const char *what =
        base_arena_printf(b->arena, "%s %s %s %" PRIu64, b->name ? b->name : "", part ? part : "",
                          b->options.as ? b->options.as : "", options->at);
    struct base_bytes begun;

    b->mark = base_arena_printf(b->arena, "/%s/restores/%016" PRIx64, b->cli->cell.cell,
                                base_hash(what, strlen(what), 0));
    b->options.begins = b->options.replace ? replacement_confirm : mark_set;
    b->options.self = b;
    if (b->options.replace)
        return run_fill(b, verb);
    BASE_TRY(cli_name_get(b->cli, b->mark, &begun));
    b->options.marked_only = b->options.resume && begun.len == 0;
    BASE_TRY(run_fill(b, verb));
    return base_status_unless(cli_name_delete(b->cli, b->mark), BASE_NOT_FOUND);
}

/* bak_store_open would make a mistyped folder, which then looks like one without backups. */
static CH_WAITS struct base_status check_folder(struct backing *b)
{
    char **names;
    size_t count;

    if (strstr(b->target, "://"))
        return BASE_STATUS_OK;
    return base_status_wrap(ch_dir_list(b->cli->env, b->target, b->arena, &names, &count),
                            "look for backups");
}

/* The command to resume names the backup and the time, because "newest" and an age will differ. */
static CH_WAITS struct qry_origin origin_of(struct backing *b, const struct verb *verb,
                                            const struct cli_args *args)
{
    const struct bak_options *options = &b->options.options;
    const char *details = b->target, *more = "", *at = cli_time_text(b->cli, options->at);

    if (b->at)
        more = base_arena_printf(b->arena, " --at %s", at);
    if (verb->run == clone_database)
        details = base_arena_printf(b->arena, "%s at %s", options->database, at);
    if (verb->run == restore)
        details = base_arena_printf(b->arena, "%s in %s", b->name, b->target);
    if (verb->run == restore && args->count == 1)
        more = base_arena_printf(b->arena, " %s", cli_shell_word(b->arena, b->name));
    if (b->default_project) /* another shell may have another default */
        more = base_arena_printf(b->arena, "%s --project %s", more,
                                 cli_shell_word(b->arena, b->default_project));
    if (verb->run != create && !b->options.replace)
        more = base_arena_printf(b->arena, "%s --resume", more);
    return cli_origin(b->cli, verb->run == abandon ? NULL : args, details, more);
}

static CH_WAITS struct base_status run(struct backing *b, const struct verb *verb,
                                       const struct cli_args *args)
{
    BASE_TRY(check_part(b, b->options.options.database));
    BASE_TRY(check_part(b, b->options.options.table));
    BASE_TRY(check_part(b, b->options.as));
    if (b->target && verb->run != create)
        BASE_TRY(check_folder(b));
    if (b->target)
        BASE_TRY(cli_target_open(b->cli, args, b->target, &b->store));
    if ((verb->run == verify || verb->run == restore) && !b->name)
        BASE_TRY(newest(b, verb));
    if (args->command->traits & CLI_CLUSTER)
        bak_cell_open(&b->cell, b->cli->env, cli_observed(b->cli)->naming, b->cli->cell.cell);
    if (b->cell.txn) /* for writes that come before any operation, or without one */
        txn_client_label(b->cell.txn, base_arena_printf(b->arena, "%s-%016" PRIx64, verb->name,
                                                        ch_random(b->cli->env)));
    if (b->at)
        BASE_TRY(take_time(b));
    b->options.options.origin = origin_of(b, verb, args);
    return verb->run == restore || verb->run == clone_database ? run_marked(b, verb) : verb->run(b);
}

/* NULL: the flag was not given, or this subcommand does not have it. */
static const char *given(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->given_count; i++)
        if (strcmp(args->given[i].flag->name, name) == 0)
            return args->given[i].text;
    return NULL;
}

/* The full name of a database that is in `project` unless `text` names another. A text that is
 * NULL or malformed is returned as it is, and check_part refuses the latter. */
static const char *full_name(struct base_arena *arena, const char *text, const char *project)
{
    struct cli_database_name name = cli_database_name_parse(text ?: "", arena);

    if (!*name.id || strchr(name.id, '/'))
        return text;
    return base_arena_printf(arena, "projects/%s/databases/%s", name.project ?: project, name.id);
}

/* Returns the exit code. */
static int names_take(struct backing *b, const struct cli_args *args)
{
    struct bak_options *options = &b->options.options;
    const char *id = options->table ? strrchr(options->table, '/') : NULL;

    if (id && b->options.as && !strchr(b->options.as, '/')) /* The table stays in its instance. */
        b->options.as = base_arena_printf(b->arena, "%.*s/%s", (int)(id - options->table),
                                          options->table, b->options.as);
    if (!options->database) /* else a backup of everything would pass for one of a project */
        return given(args, "--project") ? cli_usage(args, "--project needs --database") : CLI_OK;
    const char *named = cli_database_named(args, b->arena).project, *project = cli_project(named);

    b->default_project = named ? NULL : project;
    options->database = full_name(b->arena, options->database, project);
    b->options.as = full_name(b->arena, b->options.as, project);
    return CLI_OK;
}

static CH_WAITS int verb_run(struct cli *cli, const struct cli_args *args, const struct verb *verb)
{
    struct backing b = { .cli = cli,
                         .arena = &cli->arena,
                         .name = args->count > 1 ? args->words[1] : NULL,
                         .at = given(args, "--at"),
                         .options = { .as = given(args, "--as"),
                                      .resume = given(args, "--resume") != NULL,
                                      .replace = given(args, "--replace") != NULL },
                         .bar = { cli->env, verb->doing },
                         .begun = ch_now(cli->env),
                         .json = cli_has(args, "--json"),
                         .yes = given(args, "--yes") != NULL };
    struct bak_options *options = &b.options.options;

    *options = (struct bak_options){ given(args, "--database"), given(args, "--table"),
                                     .tell = tell, .self = &b, .note = say };
    if (given(args, "--rate"))
        options->rate = (uint64_t)cli_number(args, "--rate", 0);
    if (verb->run == history)
        b.turn = args->words[0];
    else
        b.target = args->words[0];
    if (b.target && strcmp(b.target, "-") == 0)
        return cli_usage(args, "TARGET is a directory or s3://BUCKET/PREFIX");
    if (options->database && options->table)
        return cli_usage(args, "--database and --table exclude each other");
    if (b.at && !options->database)
        return cli_usage(args, "--at needs --database");
    if (b.options.replace && (!options->database || b.options.resume))
        return cli_usage(args, "--replace needs --database, and cannot be resumed");
    if ((b.options.as || verb->run == abandon) && !options->database && !options->table)
        return cli_usage(args, "%s needs --database or --table",
                         b.options.as ? "--as" : verb->name);
    if (names_take(&b, args) != CLI_OK)
        return CLI_USAGE;
    struct base_status status = run(&b, verb, args);

    /* A missing database has no history, so --at may be out of its range. */
    if (b.cell.txn && verb->run != restore &&
        (status.code == BASE_NOT_FOUND || status.code == BASE_OUT_OF_RANGE ||
         (verb->run == create && !base_failed(status) && !b.progress.rows)))
        missing_note(&b, options->table ? options->table : options->database);
    if (!base_failed(status) && verb->done)
        done(&b, verb->done);
    if (!base_failed(status) && verb->run == create && bak_is_partial(b.name))
        status = bak_check_complete(b.store, b.name);
    if (b.cell.txn)
        bak_cell_close(&b.cell);
    bak_store_close(b.store);
    return cli_exit(cli, status);
}

static CH_WAITS int create_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "create", "backing up", "made", create });
}

static CH_WAITS int list_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "list", .run = list });
}

static CH_WAITS int verify_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "verify", "verifying", "whole:", verify });
}

static CH_WAITS int restore_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "restore", "restoring", "restored", restore });
}

static CH_WAITS int delete_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "delete", .run = delete });
}

static CH_WAITS int abandon_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "abandon", "repairing", .run = abandon });
}

static CH_WAITS int history_run(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_flag turn = { "backup history", CLI_CHOICE, "on|off" };

    if (args->count && !cli_value_parse(&turn, args->words[0], NULL))
        return CLI_USAGE;
    if (args->count)
        cli_announce(cli, args);
    return verb_run(cli, args, &(struct verb){ "history", .run = history });
}

static CH_WAITS int clone_run(struct cli *cli, const struct cli_args *args)
{
    return verb_run(cli, args, &(struct verb){ "clone", "cloning", "made", clone_database });
}

// clang-format off
#define DATABASE { CLI_FLAG_DATABASE("Only this database") }, CLI_FLAG_PROJECT
#define TABLE { "--table", CLI_TEXT, "NAME", "Only this table." }
#define RESUME { "--resume", CLI_SWITCH, NULL, "Continue after an interruption." }
#define REPLACE { "--replace", CLI_SWITCH, NULL, \
    "Replace an existing database. Clients get its old data until one commit at the end " \
    "switches to the new data." }
#define SKEW_YES { "--yes", CLI_SWITCH, NULL, \
    "Use --at even if a wrong clock has put the commit timestamps far ahead. The result lacks " \
    "all writes since they jumped." }
// clang-format on
#define LIVE (CLI_CLUSTER | CLI_TIMED)
#define COPIES (LIVE | CLI_KNOWS_LEVEL | CLI_ANNOUNCED)

static const struct cli_flag key_only[] = { CLI_FLAG_KEY, CLI_FLAG_JSON, { 0 } };

const struct cli_command cli_backup_commands[] = {
    { "backup", NULL, "Back up and restore data, and recover it to a point in time",
      .details = "TARGET is a directory or s3://BUCKET/PREFIX. TIME is a time such as "
                 "2026-12-24T18:30:00Z, or an age such as 90m. A table has its full name: "
                 "projects/P/instances/I/tables/T. If --as gives only the ID of a database, it is "
                 "in the project of --database." },
    { "backup create", "TARGET", "Back up the running cluster", "backup create /mnt/backups",
      create_run, COPIES,
      CLI_FLAGS(DATABASE, TABLE, { "--at", CLI_TEXT, "TIME", "Read the database as of this time." },
                SKEW_YES, CLI_FLAG_KEY, CLI_FLAG_RATE, CLI_FLAG_JSON) },
    { "backup list", "TARGET", "List the backups", "backup list /mnt/backups", list_run, CLI_TIMED,
      key_only },
    { "backup verify", "TARGET [BACKUP]", "Check a backup for damage, by default the newest",
      "backup verify /mnt/backups", verify_run, CLI_TIMED,
      CLI_FLAGS(CLI_FLAG_KEY, CLI_FLAG_RATE, CLI_FLAG_JSON) },
    { "backup restore", "TARGET [BACKUP]", "Restore a backup, by default the newest",
      "backup restore /mnt/backups", restore_run, COPIES,
      CLI_FLAGS(DATABASE, TABLE,
                { "--as", CLI_TEXT, "NAME",
                  "Restore what --database or --table names under this new name or ID." },
                RESUME, REPLACE, CLI_FLAG_KEY, CLI_FLAG_RATE, CLI_FLAG_JSON, CLI_FLAG_YES) },
    { "backup delete", "TARGET BACKUP", "Delete a backup",
      "backup delete /mnt/backups 2026-12-24T02-00-00-000Z-1f3a", delete_run, CLI_TIMED, key_only },
    { "backup history", "[on|off]", "Show or set a database's point-in-time recovery (7 days)",
      "backup history on --database shop/main", history_run, LIVE,
      CLI_FLAGS({ CLI_FLAG_DATABASE("The database"), .required = true }, CLI_FLAG_PROJECT,
                CLI_FLAG_YES, CLI_FLAG_JSON) },
    { "backup clone", NULL, "Copy a database as it was at an earlier time",
      "backup clone --database shop/orders --at 90m --as old-orders", clone_run, COPIES,
      CLI_FLAGS({ CLI_FLAG_DATABASE("The database to read"), .required = true }, CLI_FLAG_PROJECT,
                { "--at", CLI_TEXT, "TIME", "The point in time.", .required = true },
                { "--as", CLI_TEXT, "DATABASE", "The new database.", .required = true }, RESUME,
                REPLACE, SKEW_YES, CLI_FLAG_RATE, CLI_FLAG_JSON) },
    { "backup abandon", NULL, "Give up an unfinished restore or clone, and keep what it wrote",
      "backup abandon --database shop/old-orders", abandon_run, COPIES,
      CLI_FLAGS({ CLI_FLAG_DATABASE("The unfinished database") }, CLI_FLAG_PROJECT,
                { "--table", CLI_TEXT, "NAME", "The unfinished table." }, CLI_FLAG_YES,
                CLI_FLAG_RATE, CLI_FLAG_JSON) },
    { 0 },
};
