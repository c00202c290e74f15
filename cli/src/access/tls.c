/* tls.c: the settings of a secured cluster's client ports (clustermgr/doors.h). strata tls gives
 * them a server certificate. strata monitor makes the tokens that read admin pages. */
#include <openssl/rand.h>
#include <string.h>

#include "base/hex.h"
#include "chassis/company.h"
#include "chassis/naming.h"
#include "clustermgr/doors.h"
#include "fleet.h"

enum { PEM_MAX = 30 << 10, SECRET_BYTES = 32 };
#define PATH(cli, format) base_arena_printf(&(cli)->arena, format, (cli)->cell.cell)

/* ---- names ---- */

static CH_WAITS struct base_status name_set(struct cli *cli, const char *path, const char *value,
                                            int64_t expected_version)
{
    CLI_NAMES_PB(SetRequest) request = STRATA__CHASSIS__V1__SET_REQUEST__INIT;
    void *reply;

    if (!cli_is_fleet(cli))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this cluster has no TLS; strata cluster init makes one that has");
    request.path = ch_data_str(path);
    request.value = ch_data_str(value);
    request.expected_version = expected_version;
    return cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__SET, &request, CLI_CALL_MS, &reply);
}

/* *value is "" when there is no such name. */
static CH_WAITS struct base_status name_get(struct cli *cli, const char *path, const char **value)
{
    struct base_bytes bytes;

    BASE_TRY(cli_name_get(cli, path, &bytes));
    *value = base_bytes_cstr(&cli->arena, bytes);
    return BASE_STATUS_OK;
}

/* ---- strata tls ---- */

struct base_status cli_door_address(struct cli *cli, const char **address, bool *named)
{
    CLI_PB(ListTasksReply) *tasks = NULL;
    const char *name;

    *address = cli_front_address(cli, &cli->cell.fronts[0]);
    *named = false;
    if (!cli_is_fleet(cli))
        return BASE_STATUS_OK;
    BASE_TRY(name_get(cli, PATH(cli, CLU_DOORS_NAME), &name));
    BASE_TRY(cli_tasks_list(cli, "queryserver", &tasks));
    for (size_t i = tasks->n_tasks; i-- > 0;)
        if (tasks->tasks[i]->healthy && tasks->tasks[i]->front.len)
            *address = cli_str(cli, tasks->tasks[i]->front);
    *named = *name;
    if (*named)
        *address = base_arena_printf(&cli->arena, "%s%s", name, strrchr(*address, ':'));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status door_show(struct cli *cli)
{
    struct ch_certificate_facts facts;
    const char *name, *pem;

    BASE_TRY(name_get(cli, PATH(cli, CLU_DOORS_NAME), &name));
    BASE_TRY(name_get(cli, PATH(cli, CLU_DOORS_CERTIFICATE), &pem));
    if (*pem)
        BASE_TRY(ch_certificate_read(base_bytes_str(pem), &facts));
    const char *until = *pem ? cli_time_text(cli, (uint64_t)facts.until * 1000000) : NULL;

    if (cli->json)
        cli_json_show(json_pack("{so ss? ss?}", "dnsName", cli_json_text(*pem ? name : NULL),
                                "serial", *pem ? facts.serial : NULL, "expireTime", until));
    else if (*pem)
        printf("clients that dial %s get certificate %s, valid until %.10s\n", name, facts.serial,
               until);
    else
        printf("no server certificate is set; clients get one of the cluster's own CA\n");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status pem_read(struct cli *cli, const char *path, const char **text)
{
    struct base_buf read = { 0 };
    struct base_status status = ch_file_read_all(cli->env, path, PEM_MAX, &read);

    *text = base_buf_keep_str(&cli->arena, &read);
    return status;
}

static CH_WAITS struct base_status door_set(struct cli *cli, const char *name,
                                            const char *certificate_file, const char *key_file)
{
    const char *certificate, *key;

    BASE_TRY(pem_read(cli, certificate_file, &certificate));
    BASE_TRY(pem_read(cli, key_file, &key));
    const char *pem = base_arena_printf(&cli->arena, "%s\n%s", certificate, key);
    BASE_TRY(ch_company_check(base_bytes_str(pem), name, ch_wall_us(cli->env) / 1000000));
    BASE_TRY(name_set(cli, PATH(cli, CLU_DOORS_CERTIFICATE), pem, CH_NAME_ANY));
    BASE_TRY(name_set(cli, PATH(cli, CLU_DOORS_NAME), name, CH_NAME_ANY));
    return door_show(cli);
}

static CH_WAITS struct base_status door_unset(struct cli *cli)
{
    BASE_TRY(name_set(cli, PATH(cli, CLU_DOORS_NAME), "", CH_NAME_ANY));
    BASE_TRY(name_set(cli, PATH(cli, CLU_DOORS_CERTIFICATE), "", CH_NAME_ANY));
    return door_show(cli);
}

static CH_WAITS int tls_show(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, door_show(cli));
}

static CH_WAITS int tls_set(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, door_set(cli, args->words[0], args->words[1], args->words[2]));
}

static CH_WAITS int tls_unset(struct cli *cli, const struct cli_args *args)
{
    if (!cli_agreed(cli_has(args, "--yes"), "clients that use the DNS name will no longer connect"))
        return CLI_FAILED;
    return cli_exit(cli, door_unset(cli));
}

/* ---- strata monitor ---- */

static CH_WAITS struct base_status monitor_create(struct cli *cli, const char *path)
{
    unsigned char secret[SECRET_BYTES];
    char hash[CH_FINGERPRINT_MAX];

    BASE_ASSERT(RAND_bytes(secret, sizeof(secret)) == 1);
    const char *token =
        base_arena_printf(&cli->arena, "strata-monitor.%s",
                          base_hex_of(&cli->arena, base_bytes(secret, sizeof(secret))));

    ch_secret_hash(token, hash);
    BASE_TRY(name_set(cli, path, hash, 0));
    printf("%s\n", token);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status monitor_change(struct cli *cli, const char *name, bool create)
{
    const char *path =
                   base_arena_printf(&cli->arena, CLU_DOORS_MONITORS "/%s", cli->cell.cell, name),
               *hash;

    if (!*name || name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")])
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "a monitor's name may have small letters, digits and hyphens");
    BASE_TRY(name_get(cli, path, &hash));
    if (create && *hash)
        return base_status_make(BASE_ALREADY_EXISTS,
                                "monitor %s has a token already; delete it first", name);
    if (!create && !*hash)
        return base_status_make(BASE_NOT_FOUND,
                                "there is no monitor %s; strata monitor list shows all", name);
    return create ? monitor_create(cli, path) : cli_name_delete(cli, path);
}

static CH_WAITS struct base_status monitor_list(struct cli *cli)
{
    static const struct cli_table_column columns[] = { { NULL, "name" }, { 0 } };
    struct cli_table table = cli_table_of(&cli->arena, columns);
    CLI_NAMES_PB(ListReply) *reply = NULL;

    BASE_TRY(cli_names_list(cli, PATH(cli, CLU_DOORS_MONITORS), &reply));
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const char *name = strrchr(cli_str(cli, reply->nodes[i]->path), '/') + 1;

        cli_table_row(&table, &name);
        if (!cli->json)
            puts(name);
    }
    if (cli->json)
        cli_table_show(&table, true, "monitors");
    return BASE_STATUS_OK;
}

static CH_WAITS int monitors_show(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, monitor_list(cli));
}

static CH_WAITS int monitor_add(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, monitor_change(cli, args->words[0], true));
}

static CH_WAITS int monitor_delete(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, monitor_change(cli, args->words[0], false));
}

const struct cli_command cli_tls_commands[] = {
    { "tls", NULL, "Show or replace the server certificate of the client ports", "tls", tls_show,
      CLI_CLUSTER | CLI_TIMED, CLI_FLAGS(CLI_FLAG_JSON) },
    { "tls set", "DNS_NAME CERTIFICATE_FILE KEY_FILE",
      "Present this certificate to clients that use the DNS name",
      "tls set db.example.com chain.pem key.pem", tls_set, CLI_CLUSTER | CLI_TIMED },
    { "tls unset", NULL, "Remove the server certificate", "tls unset", tls_unset,
      CLI_CLUSTER | CLI_TIMED, CLI_FLAGS(CLI_FLAG_YES) },
    { "monitor", NULL, "Manage the tokens that read metrics and admin pages" },
    { "monitor create", "NAME", "Print a new token for a monitoring system",
      "monitor create prometheus", monitor_add, CLI_CLUSTER },
    { "monitor list", NULL, "List the monitors", "monitor list", monitors_show, CLI_CLUSTER,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "monitor delete", "NAME", "Revoke a monitor's token", "monitor delete prometheus",
      monitor_delete, CLI_CLUSTER },
    { 0 },
};
