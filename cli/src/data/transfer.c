/* transfer.c: see transfer.h. */
#include "transfer.h"

#include <inttypes.h>
#include <strings.h>

#include "chassis/background.h"
#include "common/origin.h"

static bool ends_with(const char *path, const char *end)
{
    const char *dot = strrchr(path, '.');

    return dot && strcasecmp(dot, end) == 0;
}

void cli_transfer_path_set(struct cli_transfer *t, const char *path)
{
    t->path = path;
    t->separator = ends_with(t->path, ".tsv") ? '\t' : ',';
    t->format = ends_with(t->path, ".jsonl") || ends_with(t->path, ".json") ? CLI_JSONL
                : ends_with(t->path, ".csv") || ends_with(t->path, ".tsv")  ? CLI_CSV
                                                                            : CLI_FOLDER;
}

static CH_WAITS struct base_status store_open(struct cli_transfer *t)
{
    if (strstr(t->path, "://") && (!ch_s3_is_url(t->path) || t->format != CLI_FOLDER))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s is not a local file or directory; only a managed export can "
                                "be in a bucket, as s3://BUCKET/PATH",
                                t->path);
    return ch_objects_open(t->db.cli->env, t->path, NULL, &t->store);
}

int cli_transfer_open(struct cli_transfer *t, struct cli *cli, const struct cli_args *args)
{
    char *kinds = base_arena_strdup(&cli->arena, cli_text(args, "--kinds", ""));
    int failed = cli_db_open(&t->db, cli, args);

    if (failed)
        return failed;
    cli_transfer_path_set(t, args->words[0]);
    struct base_status status = store_open(t);
    if (base_failed(status))
        return cli_db_close(&t->db, status);
    if (!t->db.all_namespaces)
        qry_names_add(&cli->arena, &t->selection.spaces, base_bytes_str(t->db.name_space));
    while (kinds) {
        char *kind = strsep(&kinds, ",");

        kind += t->selection.kinds.count > 0 ? strspn(kind, " ") : 0;
        if (*kind)
            qry_names_add(&cli->arena, &t->selection.kinds, base_bytes_str(kind));
    }
    return CLI_OK;
}

const char *cli_transfer_database(const struct cli_transfer *t)
{
    return base_arena_printf(&t->db.cli->arena, "%s/%s", t->db.project, t->db.database);
}

static void note_show(const struct qry_run *run, const char *text)
{
    cli_progress_clear();
    fprintf(stderr, "note: %s\n", text);
}

void cli_transfer_begin(struct cli_transfer *t, const char *kind, const struct cli_args *again)
{
    struct cli *cli = t->db.cli;
    struct qry_scope scope = { base_bytes_str(t->db.project), base_bytes_str(t->db.database) };
    const char *project = "";

    if (again && !cli_has(again, "--project")) /* another shell may have another default */
        project = base_arena_printf(&cli->arena, " --project %s",
                                    cli_shell_word(&cli->arena, t->db.project));
    t->run.kind = kind;
    t->run.note = note_show;
    t->run.unit = "entities";
    t->run.origin = cli_origin(cli, again, t->path, project);
    if (base_status_drop(qry_check_scope(&scope)) == BASE_OK)
        qry_run_add(&t->run, cli_transfer_database(t));
    qry_run_begin(&t->run);
    ch_background_begin();
}

int cli_transfer_close(struct cli_transfer *t, struct base_status status, const char *done)
{
    cli_progress_clear();
    status = qry_run_end(&t->run, status);
    txn_client_free(t->run.cluster.txn);
    ch_objects_close(t->store);
    if (done && !base_failed(status) && t->db.json)
        printf("{\"entities\": %" PRIu64 "}\n", t->entities);
    else if (done && !base_failed(status))
        printf("%s %s\n", done, cli_counted(&t->db.page, t->entities, "entities"));
    return cli_db_close(&t->db, status);
}
