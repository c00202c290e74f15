/* credentials.c: strata credentials makes, lists and deletes the service-account keys of clients
 * (chassis/token.h). */
#include <string.h>
#include <unistd.h>

#include "chassis/token.h"
#include "common/missing.h"
#include "fleet.h"

static const char *key_path(struct cli *cli, const char *id)
{
    return base_arena_printf(&cli->arena, "/%s/keys/%s", cli->cell.cell, id);
}

/* ---- create ---- */

/* Writes a new file that only its owner can read. */
static CH_WAITS struct base_status file_write(struct cli *cli, const char *path,
                                              const struct base_buf *data)
{
    const struct base_bytes part = base_buf_bytes(data);
    struct ch_file *file;
    struct base_status status;

    BASE_TRY(
        ch_file_open(cli->env, path, CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_EXCLUSIVE, &file));
    status = ch_file_write(file, 0, &part, 1, true);
    ch_file_close(file);
    return status;
}

static CH_WAITS struct base_status store(struct cli *cli, const struct ch_key *key)
{
    struct base_buf text = { 0 };

    ch_key_encode(key, &text);
    struct base_status status = cli_name_set(cli, key_path(cli, key->id), base_buf_bytes(&text));
    base_buf_free(&text);
    return status;
}

/* The file is written first: a key without a file could be used by nobody. */
static CH_WAITS struct base_status write_and_store(struct cli *cli, const char *name,
                                                   const struct ch_key *key,
                                                   const struct base_buf *file)
{
    const char *path = base_arena_printf(&cli->arena, "%s.json", name);
    struct base_status status;

    if (access(path, F_OK) == 0)
        return base_status_make(BASE_ALREADY_EXISTS,
                                "%s exists, and may be the only copy of a key; choose another name",
                                path);
    BASE_TRY(file_write(cli, path, file));
    status = store(cli, key);
    if (base_failed(status))
        base_status_drop(ch_file_remove(cli->env, path));
    else
        printf("wrote %s: %s of %s, key %s\n", path, ch_role_name(key->role), key->project,
               key->id);
    return status;
}

static CH_WAITS struct base_status token_uri_find(struct cli *cli, const char **uri)
{
    const char *address;
    bool named;

    BASE_TRY(cli_door_address(cli, &address, &named));
    *uri = base_arena_printf(&cli->arena, "https://%s/token", address);
    if (cli_is_fleet(cli) && !named)
        fprintf(stderr,
                "strata: some clients fetch their tokens at %s, so they need that machine.\n"
                "        After strata tls set, new keys have a DNS name there.\n",
                *uri);
    return BASE_STATUS_OK;
}

static CH_WAITS int create(struct cli *cli, const struct cli_args *args)
{
    const char *project = cli_text(args, "--project", ""),
               *token_uri = cli_text(args, "--token-uri", NULL), *name;
    struct ch_key key = { .created = ch_wall_us(cli->env) / 1000000 };
    struct base_buf file = { 0 };
    struct base_status status;
    bool print = args->count > 0 && strcmp(args->words[0], "-") == 0;

    if (strlen(project) >= sizeof(key.project))
        return cli_usage(args, "--project: the name is too long");
    BASE_ASSERT(ch_role_parse(cli_text(args, "--role", "writer"), &key.role));
    if (cli_has(args, "--expires"))
        key.expires = key.created + cli_number(args, "--expires", 0);
    snprintf(key.project, sizeof(key.project), "%s", project);
    name = args->count > 0 && !print ? args->words[0] : ch_role_name(key.role);
    status = token_uri ? BASE_STATUS_OK : token_uri_find(cli, &token_uri);
    if (!base_failed(status))
        status = ch_key_make(name, token_uri, &key, &cli->arena, &file);
    if (!base_failed(status))
        status = print ? store(cli, &key) : write_and_store(cli, name, &key, &file);
    if (!base_failed(status))
        cli_new_project_note(cli, project);
    if (!base_failed(status) && print)
        fwrite(file.data, 1, file.len, stdout);
    base_buf_free(&file);
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}

/* ---- list, delete ---- */

static const char *day_text(struct cli *cli, int64_t seconds)
{
    return base_arena_printf(&cli->arena, "%.10s", cli_time_text(cli, (uint64_t)seconds * 1000000));
}

static CH_WAITS struct base_status keys_list(struct cli *cli, CLI_NAMES_PB(ListReply) * *reply)
{
    return cli_names_list(cli, base_arena_printf(&cli->arena, "/%s/keys", cli->cell.cell), reply);
}

static CH_WAITS int list(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "KEY", "id" },
                                                       { "ACCOUNT", "account" },
                                                       { "PROJECT", "project" },
                                                       { "ROLE", "role" },
                                                       { "CREATED" },
                                                       { "EXPIRES" },
                                                       { NULL, "createTime" },
                                                       { NULL, "expireTime" },
                                                       { 0 } };
    CLI_NAMES_PB(ListReply) *reply = NULL;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    struct base_status status = keys_list(cli, &reply);

    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < reply->n_nodes; i++) {
        /* That of another zone is ZONE/ID. */
        const char *id = cli_str(cli, reply->nodes[i]->path) + strlen(key_path(cli, ""));
        struct ch_key key;

        if (base_status_drop(
                ch_key_decode(ch_bytes_of(reply->nodes[i]->value), &cli->arena, &key)) != BASE_OK)
            continue;
        cli_table_row(
            &table, (const char *[]){
                        id, key.account, base_arena_strdup(&cli->arena, key.project),
                        ch_role_name(key.role), day_text(cli, key.created),
                        key.expires ? day_text(cli, key.expires) : "never",
                        cli_time_text(cli, (uint64_t)key.created * 1000000),
                        key.expires ? cli_time_text(cli, (uint64_t)key.expires * 1000000) : NULL });
    }
    cli_table_show(&table, cli->json, "credentials");
    return CLI_OK;
}

static CH_WAITS int remove_key(struct cli *cli, const struct cli_args *args)
{
    const char *id = args->words[0];
    struct base_status status = cli_name_delete(cli, key_path(cli, id));

    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        fprintf(stderr, "strata: there is no key %s; strata credentials list shows all\n", id);
        return CLI_FAILED;
    }
    if (!base_failed(status) && strchr(id, '/'))
        printf("This was a copy. It comes back unless the key is deleted in zone %.*s too.\n",
               (int)strcspn(id, "/"), id);
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}

const struct cli_command cli_credentials_commands[] = {
    { "credentials", NULL, "Manage the service-account keys of clients" },
    { "credentials create", "[NAME|-]",
      "Write a new service-account key to NAME.json, or with - to stdout",
      "credentials create --project shop --role reader reports", create, CLI_CLUSTER | CLI_TIMED,
      CLI_FLAGS({ "--project", CLI_TEXT, "PROJECT", "The project that the key may use.",
                  .required = true },
                { "--role", CLI_CHOICE, "reader|writer|admin", "The default is writer." },
                { "--expires", CLI_DURATION, "DURATION",
                  "The key's lifetime. By default it never expires.", 1, CLI_DURATION_MAX },
                { "--token-uri", CLI_TEXT, "URI",
                  "Where clients get tokens. The default is the Datastore endpoint." }) },
    { "credentials list", NULL, "List the keys", "credentials list", list, CLI_CLUSTER | CLI_TIMED,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "credentials delete", "ID", "Revoke a key", "credentials delete 3f9c2a7e", remove_key,
      CLI_CLUSTER | CLI_TIMED },
    { 0 },
};
