/* backup.c: strata backup: copies a running cell's data to a folder or an object store, and
 * back. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "backup/backup.h"
#include "chassis/config.h"
#include "cli.h"
#include "transfer/restored.h"

#define USAGE                                                                                  \
    "backup create|list|verify|restore|delete FOLDER|s3://BUCKET/PREFIX [BACKUP] "             \
    "[--database projects/P/databases/D|--table projects/P/instances/I/tables/T] [--as NAME] " \
    "[--resume] [--rate 50MiB] [--json]"

enum { TELL_MS = 500, NOTE_S = 60 };

struct backing {
    struct cli *cli;
    struct base_arena *arena;
    struct bak_store *store;
    struct ch_naming *naming;
    struct bak_cell cell;
    const char *target, *name; /* name: of the backup */
    struct bak_restore options;
    struct bak_progress progress;
    ch_time begun, told;
    bool json;
};

/* ---- progress ---- */

static double mib(uint64_t bytes)
{
    return (double)bytes / (1 << 20);
}

static void tell(void *self, const struct bak_progress *progress)
{
    struct backing *b = self;
    ch_time now = ch_now(b->cli->env);

    b->progress = *progress;
    if (now - b->told < TELL_MS * CH_MS || !isatty(STDERR_FILENO))
        return;
    b->told = now;
    fprintf(stderr, "\r%" PRIu64 " rows, %.0f MiB, %.0f MiB/s ", progress->rows,
            mib(progress->bytes),
            mib(progress->bytes) / ((double)(now - b->begun + 1) / (double)CH_S));
}

static int done(struct backing *b, const char *what)
{
    const struct bak_progress *p = &b->progress;
    double seconds = (double)(ch_now(b->cli->env) - b->begun) / (double)CH_S;

    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
    if (b->json)
        printf("{\"backup\": \"%s\", \"rows\": %" PRIu64 ", \"bytes\": %" PRIu64
               ", \"chunks\": %" PRIu64 ", \"newChunks\": %" PRIu64 ", \"newBytes\": %" PRIu64
               ", \"seconds\": %.3f}\n",
               b->name, p->rows, p->bytes, p->chunks, p->new_chunks, p->new_bytes, seconds);
    else
        printf("%s %s: %" PRIu64 " rows, %.1f MiB in %.1f s\n", what, b->name, p->rows,
               mib(p->bytes), seconds);
    return CLI_OK;
}

/* ---- subcommands ---- */

static CH_WAITS void connect_cell(struct backing *b)
{
    struct cli_cell *cell = &b->cli->cell;
    const char *txserver = base_arena_printf(b->arena, "/%s/txserver", cell->cell),
               *tabletserver = base_arena_printf(b->arena, "/%s/tabletserver", cell->cell);
    struct ch_client_options options = { 0 };

    b->naming = ch_naming_new(b->cli->env, cli_master_addresses(b->cli));
    if (*cell->zones)
        ch_naming_set_zones(b->naming, cell->cell, cell->zones);
    options.resolver = ch_naming_resolver(b->naming);
    b->cell.txn = txn_client_new(b->cli->env, &(struct txn_client_options){ b->naming, txserver });
    b->cell.tablet =
        tab_client_new(b->cli->env, &(struct tab_client_options){ b->naming, tabletserver });
    b->cell.admin = ch_client_new(b->cli->env, tabletserver, &options);
}

static CH_WAITS void leave_cell(struct backing *b)
{
    if (!b->naming)
        return;
    txn_client_free(b->cell.txn);
    tab_client_free(b->cell.tablet);
    ch_client_free(b->cell.admin);
    ch_naming_free(b->naming);
}

static CH_WAITS struct base_status create(struct backing *b)
{
    return bak_create(b->store, &b->cell, &b->options.options, b->arena, &b->name);
}

static CH_WAITS struct base_status verify(struct backing *b)
{
    return bak_verify(b->store, b->name, &b->options.options);
}

static struct base_status change_row(void *self, const char *database, struct base_bytes key,
                                     struct base_bytes *value, struct base_arena *arena)
{
    const char *name = bak_database(arena, base_bytes_str(database)), *slash = strchr(name, '/');
    struct qry_scope scope = { .project = base_bytes(name, (size_t)(slash - name)),
                               .database = base_bytes_str(slash + 1) };

    return qry_restored_row(&scope, key, value, arena);
}

/* Notes the databases that were restored for what queryservers do in the background. */
static CH_WAITS struct base_status restore(struct backing *b)
{
    const struct bak_options *options = &b->options.options;
    ch_time deadline;
    bak_manifest *manifest;

    if (b->options.as && options->database)
        b->options.change = change_row;
    BASE_TRY(bak_restore(b->store, &b->cell, b->name, &b->options));
    BASE_TRY(bak_manifest_read(b->store, b->name, b->arena, &manifest));
    deadline = ch_in(b->cli->env, NOTE_S * CH_S);
    for (size_t i = 0; i < manifest->n_parts; i++) {
        const char *name = cli_str(b->cli, manifest->parts[i]->name);

        if (manifest->parts[i]->table || options->table ||
            (options->database && strcmp(name, options->database) != 0))
            continue;
        if (b->options.as)
            name = b->options.as;
        BASE_TRY(qry_restored_note(b->cli->env, b->cell.txn,
                                   bak_database(b->arena, base_bytes_str(name)), deadline));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status delete (struct backing *b)
{
    bool kept;

    BASE_TRY(bak_delete(b->store, b->name, &kept));
    printf("deleted %s%s\n", b->name,
           kept ? "; its chunks stay, because a backup is being made: the next delete removes them"
                : "");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list(struct backing *b)
{
    static const char *const heads[] = { "BACKUP", "PART", "ROWS", "MIB" };
    struct cli_table table;
    char **names;
    size_t count;

    BASE_TRY(bak_list(b->store, b->arena, &names, &count));
    cli_table_init(&table, b->arena, 4, heads);
    for (size_t i = 0; i < count; i++) {
        bak_manifest *manifest;

        BASE_TRY(bak_manifest_read(b->store, names[i], b->arena, &manifest));
        for (size_t k = 0; k < manifest->n_parts; k++) {
            const bak_part *part = manifest->parts[k];
            const char *cells[] = { names[i], cli_str(b->cli, part->name),
                                    base_arena_printf(b->arena, "%" PRIu64, part->rows),
                                    base_arena_printf(b->arena, "%.1f", mib(part->bytes)) };

            cli_table_row(&table, cells);
        }
    }
    cli_table_print(&table, stdout);
    return BASE_STATUS_OK;
}

static const struct verb {
    const char *name, *done;
    struct base_status (*run)(struct backing *b) CH_WAITS_SLOT;
    bool cell;          /* it needs one */
    bool backup, named; /* it is about a backup: the newest one, unless it must be named */
} verbs[] = {
    { "create", "made", create, true, false, false },
    { "list", NULL, list, false, false, false },
    { "verify", "whole:", verify, false, true, false },
    { "restore", "restored", restore, true, true, false },
    { "delete", NULL, delete, false, true, true },
};

/* ---- the command ---- */

static CH_WAITS struct base_status newest(struct backing *b)
{
    char **names;
    size_t count;

    BASE_TRY(bak_list(b->store, b->arena, &names, &count));
    if (!count)
        return base_status_make(BASE_NOT_FOUND, "there are no backups in %s", b->target);
    b->name = names[count - 1];
    return BASE_STATUS_OK;
}

static struct base_status take_rate(struct backing *b, const char *text)
{
    static const struct ch_config_key key =
        CH_CONFIG(bak_options, rate, "rate", CH_CONFIG_SIZE, "0", "bytes a second");
    struct ch_config_table table = { &key, 1 };
    void *config = &b->options.options;
    char *argv[] = { "strata", base_arena_printf(b->arena, "--rate=%s", text ? text : "0"), NULL };

    return ch_config_parse(&table, 1, &config, 2, argv, b->arena);
}

static CH_WAITS struct base_status run(struct backing *b, const struct verb *verb)
{
    BASE_TRY(bak_store_open(b->cli->env, b->target, &b->store));
    if (verb->backup && !b->name)
        BASE_TRY(newest(b));
    if (verb->cell)
        connect_cell(b);
    return verb->run(b);
}

int cli_backup(struct cli *cli, int argc, char **argv)
{
    struct backing b = { .cli = cli, .arena = &cli->arena, .begun = ch_now(cli->env) };
    struct bak_options *options = &b.options.options;
    const struct verb *verb = NULL;
    const char *rate = cli_take_flag(&argc, argv, "--rate");
    struct base_status status;

    options->database = cli_take_flag(&argc, argv, "--database");
    options->table = cli_take_flag(&argc, argv, "--table");
    options->tell = tell;
    options->self = &b;
    b.options.as = cli_take_flag(&argc, argv, "--as");
    b.options.resume = cli_take_switch(&argc, argv, "--resume");
    b.json = cli_take_switch(&argc, argv, "--json");
    if (!cli_args_end(argc, argv, 2, 3, USAGE))
        return CLI_USAGE;
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
        if (strcmp(verbs[i].name, argv[1]) == 0)
            verb = &verbs[i];
    b.target = argv[2];
    b.name = argc > 3 ? argv[3] : NULL;
    if (!verb || (verb->named && !b.name) || (!verb->backup && b.name) ||
        (options->database && options->table) ||
        (b.options.as && !options->database && !options->table))
        return cli_usage(USAGE);
    if (verb->cell && !cli_cell_need(cli))
        return CLI_USAGE;
    status = take_rate(&b, rate);
    if (!base_failed(status))
        status = run(&b, verb);
    leave_cell(&b);
    bak_store_close(b.store);
    if (base_failed(status))
        return cli_fail(cli, status);
    return verb->done ? done(&b, verb->done) : CLI_OK;
}
