/* admin.c: strata admin invites, lists and deletes the administrators of a fleet. */
#include <string.h>
#include <unistd.h>

#include "fleet.h"

enum { KNOWN_MS = 20000, POLL_MS = 50 };

struct base_status cli_admin_wait(struct cli *cli)
{
    ch_time deadline = ch_in(cli->env, KNOWN_MS * CH_MS);

    for (;;) {
        struct base_status status = cli_cell_refresh(cli);

        if (!base_failed(status) || !cli_poll(cli, POLL_MS, deadline))
            return status;
        base_status_free(&status);
        cli_reconnect(cli); /* the connection may have the certificate of an earlier DIR/admin */
    }
}

struct base_status cli_admin_enroll(struct cli *cli, const char *name)
{
    const char *credentials = cli_path(cli, "credentials"), *fresh = cli_path(cli, "admin.new");
    CLI_PB(EnrollRequest) request = STRATA__CLUSTERMGR__V1__ENROLL_REQUEST__INIT;
    struct base_bytes certificate;
    void *reply;

    if (access(cli_path(cli, "credentials/authority.key"), F_OK) != 0)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this works only on a machine that has a clustermaster");
    BASE_TRY(cli_authority_issue(cli, credentials, CH_ADMIN, name, "", 0, fresh));
    BASE_TRY(clu_credentials_read(cli->env, fresh, "own.pem", &cli->arena, &certificate));
    cli_act_as_machine(cli, true);
    request.certificate = ch_data_of(certificate);
    BASE_TRY(cli_master_call(
        cli,
        &strata__clustermgr__v1__roster__service.methods[STRATA__CLUSTERMGR__V1__ROSTER__ENROLL],
        &request, CLI_CALL_MS, &reply));
    BASE_TRY(cli_put_aside(cli, cli_path(cli, "admin")));
    BASE_TRY(ch_file_rename(cli->env, fresh, cli_path(cli, "admin")));
    cli_act_as_machine(cli, false);
    return cli_admin_wait(cli);
}

/* How many of this kind have this name. NULL: any name. With `list`, they are printed, or for
 * --json added to it. */
static size_t admins(struct cli *cli, enum ch_identity_kind kind, const char *name,
                     struct cli_table *list)
{
    size_t count = 0;

    for (size_t i = 0; i < cli->cell.roster.count; i++) {
        const struct ch_identity *identity = &cli->cell.roster.holders[i].identity;

        if (identity->kind != kind || strcmp(identity->cell, cli->cell.cell) != 0 ||
            (name && strcmp(identity->name, name) != 0))
            continue;
        count++;
        if (list && cli->json)
            cli_table_row(list, (const char *[]){ identity->name, identity->key,
                                                  cli_yes_no(kind == CH_VIEWER) });
        else if (list)
            printf("%-20s key %.16s%s\n", identity->name, identity->key,
                   kind == CH_VIEWER ? "  read-only" : "");
    }
    return count;
}

/* A roster of an earlier day must not pass for the list of today. */
static CH_WAITS struct base_status admins_list(struct cli *cli)
{
    static const struct cli_table_column columns[] = {
        { NULL, "name" }, { NULL, "key" }, { NULL, "readOnly", CLI_JSON_AS_BOOLEAN }, { 0 }
    };
    struct cli_table table = cli_table_of(&cli->arena, columns);

    BASE_TRY(cli_cell_refresh(cli));
    admins(cli, CH_ADMIN, NULL, &table);
    admins(cli, CH_VIEWER, NULL, &table);
    if (cli->json)
        cli_table_show(&table, true, "administrators");
    return BASE_STATUS_OK;
}

/* An invitation's value is its last second, and then the name of an administrator, if any.
 * "viewer/" stands before a read-only one. */
static bool is_invited(struct cli *cli, const CLI_NAMES_PB(ListReply) * joins, const char *name)
{
    for (size_t i = 0; i < joins->n_nodes; i++) {
        const char *value = cli_str(cli, joins->nodes[i]->value);
        const char *before = strrchr(value, strchr(value, '/') ? '/' : ' ');

        if (before && strcmp(before + 1, name) == 0)
            return true;
    }
    return false;
}

static CH_WAITS struct base_status node_delete(struct cli *cli, const char *path)
{
    return base_status_unless(cli_name_delete(cli, path), BASE_NOT_FOUND);
}

/* All invitations go, because the cell does not know which of them this administrator has seen.
 * They go first, because administrators may delete themselves. */
static CH_WAITS struct base_status admin_delete(struct cli *cli, const char *name)
{
    CLI_NAMES_PB(ListReply) *joins = NULL;
    const char *cell = cli->cell.cell;

    BASE_TRY(cli_names_list(cli, base_arena_printf(&cli->arena, "/%s/joins", cell), &joins));
    if (!admins(cli, CH_ADMIN, name, NULL) && !admins(cli, CH_VIEWER, name, NULL) &&
        !is_invited(cli, joins, name))
        return base_status_make(BASE_NOT_FOUND,
                                "there is no administrator %s; strata admin list shows all", name);
    for (size_t i = 0; i < joins->n_nodes; i++)
        BASE_TRY(node_delete(cli, cli_str(cli, joins->nodes[i]->path)));
    BASE_TRY(node_delete(
        cli, base_arena_printf(&cli->arena, "/%s/trust/%s/viewer/%s", cell, cell, name)));
    BASE_TRY(node_delete(
        cli, base_arena_printf(&cli->arena, "/%s/trust/%s/admin/%s", cell, cell, name)));
    printf("administrator %s is locked out\n", name);
    if (joins->n_nodes > 0)
        printf("All unused tokens are withdrawn; strata admin token and strata machine token make "
               "new ones.\n");
    return BASE_STATUS_OK;
}

static CH_WAITS int list(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, admins_list(cli));
}

static CH_WAITS int token(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, cli_invite(cli, args->words[0], cli_has(args, "--read-only"), NULL));
}

static CH_WAITS int delete_one(struct cli *cli, const struct cli_args *args)
{
    const char *name = args->words[0];

    if (!cli_agreed(cli_has(args, "--yes") || admins(cli, CH_ADMIN, NULL, NULL) > 1 ||
                        !admins(cli, CH_ADMIN, name, NULL),
                    "the cluster has only one administrator"))
        return CLI_FAILED;
    return cli_exit(cli, admin_delete(cli, name));
}

static CH_WAITS int recover(struct cli *cli, const struct cli_args *args)
{
    const char *name = args->words[0];

    if (!cli_agreed(cli_has(args, "--yes") || !admins(cli, CH_ADMIN, name, NULL),
                    "the cluster has an administrator %s, who would be locked out", name))
        return CLI_FAILED;
    struct base_status status = cli_admin_enroll(cli, name);

    if (!base_failed(status))
        printf("commands on this machine are administrator %s now\n", name);
    return cli_exit(cli, status);
}

enum { TRAITS = CLI_SECURED | CLI_TIMED };

const struct cli_command cli_admin_commands[] = {
    { "admin", NULL, "List, add or remove administrators" },
    { "admin list", NULL, "List the administrators", "admin list", list, TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "admin token", "NAME", "Print the command by which a new administrator joins",
      "admin token alice", token, TRAITS,
      CLI_FLAGS({ "--read-only", CLI_SWITCH, NULL,
                  "The holder changes nothing, and sees neither secrets nor users' data." }) },
    { "admin delete", "NAME", "Remove an administrator, and withdraw all unused tokens",
      "admin delete alice", delete_one, TRAITS, CLI_FLAGS(CLI_FLAG_YES) },
    { "admin recover", "NAME", "Create an administrator on a machine that has a clustermaster",
      "admin recover admin", recover, TRAITS, CLI_FLAGS(CLI_FLAG_YES) },
    { 0 },
};
