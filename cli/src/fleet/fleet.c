/* fleet.c: cells on several computers. `strata cell init` begins one on this computer, `strata
 * machine token` invites another computer, and `strata machine join` is the answer there.
 *
 * A computer of such a cell has in DIR, besides what any cell has:
 *     machine        the name of this machine
 *     credentials/   its certificate (authority.c); with the first clustermaster the authority, too
 *     admin/         an administrator's certificate, on the computer where the cell began */
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli.h"
#include "strata/clustermgr/v1/join.strata.h"

enum { TOKEN_S = 3600, UP_MS = 30000, POLL_MS = 100, FETCH_S = 10 };

static const char *path_of(struct cli *cli, const char *name)
{
    return base_arena_printf(&cli->arena, "%s/%s", cli->dir, name);
}

bool cli_is_fleet(const struct cli *cli)
{
    char path[4096];

    snprintf(path, sizeof(path), "%s/credentials", cli->dir);
    return access(path, F_OK) == 0;
}

static CH_WAITS struct base_status machine_note(struct cli *cli, const char *name)
{
    return ch_file_write_all(cli->env, path_of(cli, "machine"),
                             base_bytes_str(base_arena_printf(&cli->arena, "%s\n", name)));
}

/* ---- strata cell init ---- */

static CH_WAITS struct base_status cell_make(struct cli *cli, const char *cell, const char *machine,
                                             const char *address)
{
    const char *credentials = path_of(cli, "credentials");

    if (base_status_drop(cli_cell_load(cli)) != BASE_NOT_FOUND)
        return base_status_make(BASE_ALREADY_EXISTS, "%s has a cell already", cli->dir);
    BASE_TRY(ch_dir_make(cli->env, cli->dir));
    BASE_TRY(cli_authority_make(credentials, cell));
    BASE_TRY(cli_authority_issue(credentials, CH_MACHINE, machine, address, 0, credentials));
    BASE_TRY(cli_authority_issue(credentials, CH_ADMIN, "admin", "", 0, path_of(cli, "admin")));
    BASE_TRY(machine_note(cli, machine));
    cli->cell.cell = (char *)cell;
    cli->cell.host = (char *)address;
    cli->cell.machines[cli->cell.machine_count++] =
        (struct cli_machine){ (char *)machine, (char *)address, "zone-a" };
    return cli_cell_save(cli);
}

int cli_cell(struct cli *cli, int argc, char **argv)
{
    const char *address = cli_take_flag(&argc, argv, "--advertise"),
               *cell = cli_take_flag(&argc, argv, "--name"),
               *machine = cli_take_flag(&argc, argv, "--machine");
    struct base_status status;

    if (argc < 2 || strcmp(argv[1], "init") != 0 || !address)
        return cli_usage("cell init --advertise ADDRESS [--name CELL] [--machine NAME] [flags of "
                         "strata up]");
    status = cell_make(cli, cell ? cell : "main", machine ? machine : "m1", address);
    if (base_failed(status))
        return cli_fail(cli, status);
    argv[1] = "up";
    return cli_up(cli, argc - 1, argv + 1);
}

/* ---- strata machine token ---- */

int cli_machine_token(struct cli *cli, bool clustermaster)
{
    CLI_NAMES_PB(SetRequest) request = STRATA__CHASSIS__V1__SET_REQUEST__INIT;
    struct ch_join_token token;
    struct base_buf authorities = { 0 }, text = { 0 };
    char hash[CH_FINGERPRINT_MAX];
    void *reply;
    struct base_status status =
        ch_file_read_all(cli->env, path_of(cli, "credentials/cell.pem"), 1 << 16, &authorities);

    if (!base_failed(status))
        status = ch_join_token_make(cli->cell.cell, base_buf_bytes(&authorities), &token);
    base_buf_free(&authorities);
    if (base_failed(status))
        return cli_fail(cli, status);
    ch_secret_hash(token.secret, hash);
    request.path =
        ch_data_str(base_arena_printf(&cli->arena, "/%s/joins/%s", cli->cell.cell, hash));
    request.value = ch_data_str(base_arena_printf(
        &cli->arena, "%lld%s", (long long)ch_wall_us(cli->env) / 1000000 + TOKEN_S,
        clustermaster ? " clustermaster" : ""));
    status = cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__SET, &request, CLI_CALL_MS, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    ch_join_token_text(&token, &text);
    printf("Within an hour, on the new machine:\n"
           "strata machine join %s %.*s --machine NAME --advertise ITS_ADDRESS\n",
           cli_master_address(cli, cli->cell.masters[0]), BASE_FMT(base_buf_bytes(&text)));
    base_buf_free(&text);
    return CLI_OK;
}

/* ---- strata machine join ---- */

/* The certificate with this fingerprint in what the server sends. Nothing else that it says is
 * believed. */
static bool authority_pick(SSL *ssl, const char *fingerprint, struct base_buf *pem)
{
    STACK_OF(X509) *chain = SSL_get_peer_cert_chain(ssl);

    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct ch_certificate_facts facts;
        BIO *bio = BIO_new(BIO_s_mem());
        char *data;
        long len;

        base_buf_clear(pem);
        PEM_write_bio_X509(bio, sk_X509_value(chain, i));
        len = BIO_get_mem_data(bio, &data);
        base_buf_put(pem, data, (size_t)len);
        BIO_free(bio);
        if (base_status_drop(ch_certificate_read(base_buf_bytes(pem), &facts)) == BASE_OK &&
            strcmp(facts.fingerprint, fingerprint) == 0)
            return true;
    }
    return false;
}

/* Blocks this process, which has nothing else to do, for FETCH_S at most. */
static struct base_status authority_fetch(const char *address, const char *fingerprint,
                                          struct base_buf *pem)
{
    struct base_status status = BASE_STATUS_OK;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    BIO *bio = BIO_new_ssl_connect(context);
    SSL *ssl = NULL;

    BIO_get_ssl(bio, &ssl);
    SSL_set_alpn_protos(ssl, (const unsigned char *)"\x02h2", 3);
    BIO_set_conn_hostname(bio, address);
    if (BIO_do_connect_retry(bio, FETCH_S, 0) != 1 || BIO_do_handshake(bio) != 1)
        status = base_status_make(BASE_UNAVAILABLE, "no clustermaster answers at %s", address);
    else if (!authority_pick(ssl, fingerprint, pem))
        status =
            base_status_make(BASE_PERMISSION_DENIED,
                             "the server at %s is not of the cell that the token is for", address);
    BIO_free_all(bio);
    SSL_CTX_free(context);
    return status;
}

static CH_WAITS struct base_status certificate_get(struct cli *cli, const char *address,
                                                   const struct ch_join_token *token,
                                                   const char *machine, const char *host,
                                                   CLI_PB(JoinReply) * *reply)
{
    const char *folder = path_of(cli, "credentials");
    struct base_buf authority = { 0 }, key = { 0 }, request = { 0 };
    struct ch_leader_options options = { .deadline = ch_in(cli->env, CLI_CALL_MS * CH_MS) };
    CLI_PB(JoinRequest) join = STRATA__CLUSTERMGR__V1__JOIN_REQUEST__INIT;
    struct base_status status;

    status = authority_fetch(address, token->fingerprint, &authority);
    if (!base_failed(status))
        status = cli_credentials_write(folder, "cell.pem", base_buf_bytes(&authority));
    if (!base_failed(status)) {
        setenv("STRATA_CREDENTIALS", folder, 1);
        unsetenv("STRATA_SOCKETS");
        ch_request_make(&key, &request);
        join.secret = ch_data_str(token->secret);
        join.name = ch_data_str(machine);
        join.host = ch_data_str(host);
        join.request = ch_data_of(base_buf_bytes(&request));
        cli->master = ch_leader_new(cli->env, address, NULL);
        status = ch_leader_call(
            cli->master,
            &strata__clustermgr__v1__join__service.methods[STRATA__CLUSTERMGR__V1__JOIN__JOIN],
            &join, &options, &cli->arena, (void **)reply);
        ch_leader_free(cli->master); /* it has no certificate */
        cli->master = NULL;
    }
    if (!base_failed(status))
        status = cli_credentials_write(folder, "own.key", base_buf_bytes(&key));
    if (!base_failed(status))
        status = cli_credentials_write(folder, "own.pem", ch_bytes_of((*reply)->certificate));
    if (!base_failed(status))
        status = cli_credentials_write(folder, "cell.pem", ch_bytes_of((*reply)->authorities));
    if (!base_failed(status) && (*reply)->authority_key.len > 0)
        status =
            cli_credentials_write(folder, "authority.key", ch_bytes_of((*reply)->authority_key));
    if (!base_failed(status) && (*reply)->authority_key.len > 0)
        status = cli_credentials_write(folder, "authority.pem", base_buf_bytes(&authority));
    ch_credential_free(&(struct ch_credential){ authority, key });
    base_buf_free(&request);
    return status;
}

/* Adds the machines that have joined since this one did. */
static void machines_add(struct cli *cli, const CLI_PB(ListMachinesReply) * reply)
{
    for (size_t i = 0; i < reply->n_machines && cli->cell.machine_count < CLI_MACHINES_MAX; i++) {
        const CLI_PB(Machine) *machine = reply->machines[i];

        if (!cli_machine_find(cli, cli_str(cli, machine->name)))
            cli->cell.machines[cli->cell.machine_count++] =
                (struct cli_machine){ (char *)cli_str(cli, machine->name),
                                      (char *)cli_str(cli, machine->address),
                                      (char *)cli_str(cli, machine->zone) };
    }
}

void cli_machines_learn(struct cli *cli)
{
    CLI_PB(ListMachinesRequest) request = STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;
    CLI_PB(ListMachinesReply) *reply = NULL;

    if (cli_is_fleet(cli) &&
        base_status_drop(cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES, &request,
                                       CLI_CALL_MS, &reply)) == BASE_OK)
        machines_add(cli, reply);
}

/* Notes the machines that the cell has, and which have clustermasters. */
static CH_WAITS struct base_status cell_learn(struct cli *cli, const CLI_PB(JoinReply) * joined)
{
    const char *masters = cli_str(cli, joined->masters), *front = cli_str(cli, joined->fronts);
    CLI_PB(ListMachinesRequest) request = STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;
    CLI_PB(ListMachinesReply) *reply = NULL;
    struct ch_leader_options options = { .deadline = ch_in(cli->env, CLI_CALL_MS * CH_MS) };

    cli->master = ch_leader_new(cli->env, masters, NULL);
    BASE_TRY(ch_leader_call(
        cli->master,
        &strata__clustermgr__v1__cell__service.methods[STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES],
        &request, &options, &cli->arena, (void **)&reply));
    cli->cell.master_port = atoi(strrchr(masters, ':') + 1);
    machines_add(cli, reply);
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const struct cli_machine *machine = &cli->cell.machines[i];

        if (strstr(masters, base_arena_printf(&cli->arena, "%s:", machine->address)) &&
            cli->cell.master_count < CLI_MASTERS_MAX)
            cli->cell.masters[cli->cell.master_count++] = machine->name;
    }
    for (size_t i = 0; i < CLI_FRONTS; i++) {
        const char *at = strstr(front, cli->cell.fronts[i].name),
                   *colon = at ? strchr(at, ':') : NULL;

        if (colon)
            cli->cell.fronts[i].port = atoi(colon + 1);
    }
    cli->cell.founded = true;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status wait_up(struct cli *cli, const char *machine)
{
    ch_time deadline = ch_in(cli->env, UP_MS * CH_MS);

    for (;;) {
        CLI_PB(ListMachinesRequest) request = STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;
        CLI_PB(ListMachinesReply) *reply = NULL;
        struct base_status status = cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES,
                                                  &request, CLI_CALL_MS, &reply);

        for (size_t i = 0; !base_failed(status) && i < reply->n_machines; i++)
            if (reply->machines[i]->up &&
                base_bytes_eq_str(ch_bytes_of(reply->machines[i]->name), machine))
                return status;
        if (ch_now(cli->env) >= deadline ||
            ch_sleep_until(cli->env, ch_in(cli->env, POLL_MS * CH_MS)) != CH_TIMEOUT)
            return base_failed(status)
                       ? status
                       : base_status_make(BASE_DEADLINE_EXCEEDED,
                                          "the cell does not hear machine %s; see %s/agent.log",
                                          machine, cli_machine_dir(cli, machine));
        base_status_free(&status);
    }
}

int cli_machine_join(struct cli *cli, int argc, char **argv)
{
    const char *host = cli_take_flag(&argc, argv, "--advertise"),
               *machine = cli_take_flag(&argc, argv, "--machine");
    struct ch_join_token token;
    CLI_PB(JoinReply) *reply = NULL;
    struct base_status status;

    if (argc != 4 || !host || !machine)
        return cli_usage("machine join ADDRESS TOKEN --machine NAME --advertise ITS_ADDRESS");
    if (!ch_join_token_parse(argv[3], &token)) {
        fprintf(stderr, "strata: this is no token; strata machine token makes one\n");
        return CLI_USAGE;
    }
    status = cli_cell_load(cli);
    if (status.code != BASE_NOT_FOUND) {
        base_status_free(&status);
        return cli_fail(cli,
                        base_status_make(BASE_ALREADY_EXISTS, "%s has a cell already", cli->dir));
    }
    base_status_free(&status);
    status = ch_dir_make(cli->env, cli->dir);
    if (!base_failed(status))
        status = certificate_get(cli, argv[2], &token, machine, host, &reply);
    if (!base_failed(status))
        status = cell_learn(cli, reply);
    if (!base_failed(status) && cli->cell.machine_count == CLI_MACHINES_MAX)
        status = base_status_make(BASE_RESOURCE_EXHAUSTED, "the cell has %d machines already",
                                  CLI_MACHINES_MAX);
    if (!base_failed(status)) {
        cli->cell.cell = (char *)cli_str(cli, reply->cell);
        cli->cell.host = (char *)host;
        cli->cell.machines[cli->cell.machine_count++] =
            (struct cli_machine){ (char *)machine, (char *)host, "zone-a" };
        if (reply->authority_key.len > 0 && cli->cell.master_count < CLI_MASTERS_MAX)
            cli->cell.masters[cli->cell.master_count++] = machine;
        status = machine_note(cli, machine);
    }
    if (!base_failed(status))
        status = cli_cell_save(cli);
    if (!base_failed(status))
        status = cli_machine_start(cli, &cli->cell.machines[cli->cell.machine_count - 1]);
    if (!base_failed(status))
        status = wait_up(cli, machine);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("machine %s is in cell %s now\n", machine, cli->cell.cell);
    return CLI_OK;
}
