/* transfer.c: see transfer.h. */
#include "transfer.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

enum { CALL_S = 60, KINDS_MAX = 100 };

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);

    return len > end_len && strcmp(text + len - end_len, end) == 0;
}

enum cli_format cli_format_of(const char *path)
{
    return ends_with(path, ".jsonl") ? CLI_JSONL : ends_with(path, ".csv") ? CLI_CSV : CLI_FOLDER;
}

static void split_kinds(struct cli_transfer *t, const char *list)
{
    t->kinds = BASE_NEW_ARRAY(&t->cli->arena, char *, KINDS_MAX);
    while (list && *list && t->kind_count < KINDS_MAX) {
        size_t len = strcspn(list, ",");

        if (len > 0)
            t->kinds[t->kind_count++] = base_bytes_cstr(&t->cli->arena, base_bytes(list, len));
        list += len + (list[len] == ',');
    }
}

bool cli_transfer_open(struct cli_transfer *t, struct cli *cli, int *argc, char **argv)
{
    const char *project = cli_take_flag(argc, argv, "--project"),
               *database = cli_take_flag(argc, argv, "--database");

    *t = (struct cli_transfer){ .cli = cli,
                                .project = cli_project(project),
                                .database = database ? database : "",
                                .name_space = cli_take_flag(argc, argv, "--namespace") };
    split_kinds(t, cli_take_flag(argc, argv, "--kinds"));
    t->json = cli_take_switch(argc, argv, "--json");
    t->client = cli_datastore(cli);
    return t->client != NULL;
}

int cli_transfer_close(struct cli_transfer *t, struct base_status status, const char *done)
{
    if (t->told)
        fprintf(stderr, "\r%40s\r", "");
    ch_client_free(t->client);
    base_arena_free(&t->page);
    if (base_failed(status))
        return cli_fail(t->cli, status);
    if (t->json)
        printf("{\"entities\": %" PRIu64 "}\n", t->entities);
    else
        printf("%s %" PRIu64 " entit%s\n", done, t->entities, t->entities == 1 ? "y" : "ies");
    return CLI_OK;
}

struct base_status cli_transfer_call(struct cli_transfer *t, const struct ch_method *method,
                                     const void *request, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(t->cli->env, CALL_S * CH_S) };

    return ch_client_call(t->client, method, request, &options, &t->page, reply);
}

void cli_transfer_tell(struct cli_transfer *t)
{
    ch_time now = ch_now(t->cli->env);

    if (t->json || now - t->told < CH_S || !isatty(STDERR_FILENO))
        return;
    t->told = now;
    fprintf(stderr, "\r  %" PRIu64 " entities", t->entities);
}

bool cli_transfer_wants(const struct cli_transfer *t, const cli_key *key)
{
    bool kind = t->kind_count == 0, here = true;

    for (size_t i = 0; i < t->kind_count && key->n_path > 0; i++)
        kind =
            kind || base_bytes_eq_str(ch_bytes_of(key->path[key->n_path - 1]->kind), t->kinds[i]);
    if (t->name_space)
        here = base_bytes_eq_str(key->partition_id ? ch_bytes_of(key->partition_id->namespace_id)
                                                   : BASE_BYTES_EMPTY,
                                 t->name_space);
    return kind && here;
}
