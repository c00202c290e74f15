/* join.c: `strata cluster init` begins a fleet on this computer. `strata machine token` invites
 * another computer, and `strata machine join` is the answer there. Administrators join in the same
 * way. */
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fleet.h"
#include "advertise.h"
#include "chassis/net.h"
#include "chassis/version.h"
#include "clustermgr/renewal.h"
#include "common/start.h"
#include "machine_settings.h"

enum { TOKEN_S = 3600, UP_MS = 30000, POLL_MS = 100, FETCH_S = 10 };

static struct base_status name_check(struct cli *cli, const char *name)
{
    struct ch_identity identity;

    if (ch_identity_parse(
            base_bytes_str(base_arena_printf(&cli->arena, "spiffe://cell/machine/%s", name)),
            &identity))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_INVALID_ARGUMENT,
        "\"%s\" cannot be a name: it may have small letters, digits and hyphens", name);
}

/* Makes DIR for a cell that is new on this computer. `host` is "" for an administrator. */
static CH_WAITS struct base_status folder_begin(struct cli *cli, const char *host)
{
    BASE_TRY(base_status_unless(cli_cell_load(cli), BASE_NOT_FOUND));
    if (cli->cell_there)
        return base_status_make(
            BASE_ALREADY_EXISTS, "%s has cluster %s already; %s", cli->dir, cli->cell.cell,
            !*host                  ? "delete that context, or give this one another name with --as"
            : *cli->cell.first_zone ? "strata up completes it"
                                    : "to begin anew, stop this machine and empty that directory");
    if (*host)
        BASE_TRY(base_status_wrap(cli_advertised_host_check(host), "--advertise %s", host));
    return cli_private_dir_make(cli, cli->dir);
}

/* The agent asks for a new certificate if the machine's has expired. If it gets none, this command
 * asks once too, because only the clustermasters' answers tell why. */
static CH_WAITS struct base_status certificate_wait(struct cli_start *start)
{
    struct cli *cli = start->cli;
    const char *folder = cli_path(cli, "credentials"), *what = "a new certificate";

    cli_expired_say(cli);
    while (base_status_drop(clu_renewal_check(cli->env, folder)) == BASE_UNAUTHENTICATED) {
        BASE_TRY(cli_start_waits(start, what));
        if (!cli_poll(cli, POLL_MS, start->began + UP_MS * CH_MS))
            return ch_cancelled() ? cli_start_timeout(start, what)
                                  : clu_renewal_request(cli->env, folder);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status machine_wait(struct cli_start *start, const char *name)
{
    enum { ASK_MS = 2000 };
    struct cli *cli = start->cli;
    ch_time deadline = ch_in(cli->env, UP_MS * CH_MS);
    const char *text;

    cli_act_as_machine(cli, true); /* its administrator may be locked out */
    do {
        CLI_PB(ListMachinesReply) *reply = NULL;

        text = cli_start_no_master(start, cli_machines_list(cli, ASK_MS, &reply));
        const CLI_PB(Machine) *machine = text ? NULL : cli_machine_of(reply, name);

        /* A new leader takes a machine for up until its reports are overdue. */
        if (machine && machine->up && cli_serving(cli, cli_str(cli, machine->agent)))
            return BASE_STATUS_OK;
        text = text ? text : "this machine's agent";
        BASE_TRY(cli_start_waits(start, text));
    } while (cli_poll(cli, POLL_MS, deadline));
    return base_status_wrap(
        cli_start_timeout(start, text),
        "machine %s runs, but the cluster does not hear it; see strata logs agent:%s\n"
        "        Most clustermasters must run, and be reached from here (%s).\n"
        "        A machine that was forgotten or replaced must join again, with an empty %s.\n"
        "        Cause",
        name, name, cli_master_addresses(cli), cli->dir);
}

struct base_status cli_fleet_start(struct cli *cli)
{
    struct cli_start start = { cli, ch_now(cli->env) };
    const struct clu_cluster_machine *machine = cli_machine_find(cli, cli->cell.self);

    if (!cli->cell_there)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "strata cluster init or machine join was interrupted; repeat it");
    if (!machine)
        return base_status_make(BASE_FAILED_PRECONDITION, "this host is no machine of cluster %s",
                                cli->cell.cell);
    BASE_TRY(cli_start_machine(&start, machine));
    struct base_status status = certificate_wait(&start);

    if (!base_failed(status))
        status = machine_wait(&start, machine->name);
    cli_start_close(&start);
    return status;
}

/* ---- strata cluster init ---- */

static CH_WAITS struct base_status cell_make(struct cli *cli, const char *cell, const char *machine,
                                             const char *address, int64_t lifetime_s)
{
    const char *credentials = cli_path(cli, "credentials");

    BASE_TRY(name_check(cli, cell));
    BASE_TRY(name_check(cli, machine));
    address = cli_advertised_host(address, &cli->arena);
    BASE_TRY(folder_begin(cli, address));
    if (cli_is_loopback(address))
        fprintf(stderr, "note: %s is a loopback address, so no other host can join\n", address);
    BASE_TRY(cli_authority_make(cli, credentials, cell));
    BASE_TRY(cli_authority_issue(cli, credentials, CH_MACHINE, machine, address, lifetime_s,
                                 credentials));
    cli->cell.cell = (char *)cell;
    cli->cell.host = (char *)address;
    cli->cell.self = machine;
    cli->cell.machines[cli->cell.machine_count++] =
        (struct clu_cluster_machine){ (char *)machine, (char *)address, (char *)cell };
    return BASE_STATUS_OK;
}

struct base_status cli_cluster_make(struct cli *cli, const struct cli_args *args,
                                    const char *settings)
{
    const char *first = cli_text(args, "--zone-of", NULL);

    if (first)
        BASE_TRY(name_check(cli, first));
    BASE_TRY(cell_make(cli, cli_text(args, "--name", "main"), cli_text(args, "--machine", "m1"),
                       cli_text(args, "--advertise", ""),
                       cli_number(args, "--certificate-lifetime", 0)));
    cli->cell.first_zone = first ? first : cli->cell.cell;
    cli->cell.witness = cli_has(args, "--witness");
    cli->cell.first_start = cli_first_start_of(cli, args);
    BASE_TRY(cli_machine_settings_write(cli, cli->cell.self, settings));
    return cli_cell_save(cli);
}

/* Waits until this machine's roster has an administrator, and its file of zones begins so. */
static CH_WAITS struct base_status credentials_wait(struct cli *cli, const char *zones_begin)
{
    ch_time deadline = ch_in(cli->env, UP_MS * CH_MS);
    struct base_bytes zones, roster;

    do {
        base_status_drop(clu_credentials_read(cli->env, cli_path(cli, "credentials"), "zones",
                                              &cli->arena, &zones));
        base_status_drop(clu_credentials_read(cli->env, cli_path(cli, "credentials"), "roster",
                                              &cli->arena, &roster));
        if (strstr(base_bytes_cstr(&cli->arena, roster), "/admin/") &&
            base_bytes_starts_with(zones, base_bytes_str(zones_begin)))
            return BASE_STATUS_OK;
    } while (cli_poll(cli, POLL_MS, deadline));
    return base_status_make(BASE_DEADLINE_EXCEEDED,
                            "this machine gets no roster; see strata logs agent:%s",
                            cli->cell.self);
}

/* No txserver may start before the machine's file of zones names the first one. Otherwise it would
 * found shards of its own. And the machine's doors open to the new administrator only when its
 * roster has that name. */
struct base_status cli_fleet_found(struct cli *cli)
{
    const char *first = cli->cell.first_zone;

    if (!cli_is_admin(cli))
        BASE_TRY(cli_admin_enroll(cli, "admin"));
    BASE_TRY(credentials_wait(cli, ""));
    BASE_TRY(cli_name_set(cli,
                          base_arena_printf(&cli->arena, "/%s/settings/first-zone", cli->cell.cell),
                          base_bytes_str(first)));
    return credentials_wait(cli, base_arena_printf(&cli->arena, "%s ", first));
}

/* ---- inviting ---- */

struct base_status cli_invite(struct cli *cli, const char *admin, bool read_only,
                              const char *machine)
{
    struct ch_join_token token;
    struct base_bytes authorities;
    struct base_buf text = { 0 };
    char hash[CH_FINGERPRINT_MAX];

    if (admin)
        BASE_TRY(name_check(cli, admin));
    BASE_TRY(clu_credentials_read(cli->env, cli_credentials_dir(cli), "cell.pem", &cli->arena,
                                  &authorities));
    BASE_TRY(ch_join_token_make(cli->cell.cell, authorities, &token));
    ch_secret_hash(token.secret, hash);
    BASE_TRY(cli_name_set(
        cli, base_arena_printf(&cli->arena, "/%s/joins/%s", cli->cell.cell, hash),
        base_bytes_str(base_arena_printf(&cli->arena, "%lld%s%s",
                                         (long long)ch_wall_us(cli->env) / 1000000 + TOKEN_S,
                                         read_only ? " viewer/"
                                         : admin   ? " "
                                                   : "",
                                         admin ? admin : ""))));
    ch_join_token_text(&token, &text);
    if (admin)
        printf("Within an hour, on the host of %s:\nstrata context join %s %.*s\n", admin,
               ch_leader_address(cli->master), BASE_FMT(base_buf_bytes(&text)));
    else
        printf("Within an hour, on the new machine:\nstrata machine join %s %.*s --machine %s "
               "--advertise ITS_ADDRESS\n",
               ch_leader_address(cli->master), BASE_FMT(base_buf_bytes(&text)), machine);
    base_buf_free(&text);
    return BASE_STATUS_OK;
}

/* ---- joining ---- */

bool cli_token_parse(const char *text, struct ch_join_token *token)
{
    if (ch_join_token_parse(text, token))
        return true;
    fprintf(stderr, "strata: this is no token, or only a part of one; strata machine token and "
                    "strata admin token print one\n");
    return false;
}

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

static struct base_status no_master(const char *address)
{
    return base_status_make(BASE_UNAVAILABLE,
                            "no clustermaster answers at %s. Use the address and port that were "
                            "printed with the token, and open that port to this host",
                            address);
}

/* Begins to connect, since OpenSSL would spin until that is done. */
static int connect_begin(const union ch_net_address *to)
{
    int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    (void)!connect(fd, &to->any, sizeof(*to)); /* the handshake finds a failure */
    return fd;
}

/* UNAVAILABLE: no server answers. PERMISSION_DENIED: it lacks that authority. */
static CH_WAITS enum base_code authority_fetch_at(struct cli *cli, const union ch_net_address *to,
                                                  ch_time deadline, const char *fingerprint,
                                                  struct base_buf *pem)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    BIO *bio = BIO_new_socket(connect_begin(to), BIO_CLOSE);

    SSL_set_bio(ssl, bio, bio);
    SSL_set_alpn_protos(ssl, (const unsigned char *)"\x02h2", 3);
    while (SSL_connect(ssl) != 1 && BIO_should_retry(bio) && cli_poll(cli, 10, deadline))
        continue;
    enum base_code code = !SSL_is_init_finished(ssl)              ? BASE_UNAVAILABLE
                          : authority_pick(ssl, fingerprint, pem) ? BASE_OK
                                                                  : BASE_PERMISSION_DENIED;

    SSL_free(ssl);
    SSL_CTX_free(context);
    return code;
}

static CH_WAITS struct base_status authority_fetch(struct cli *cli, const char *address,
                                                   const char *fingerprint, struct base_buf *pem)
{
    struct ch_net_addresses found;
    struct base_status status = ch_net_resolve(address, &found);
    enum base_code code = BASE_UNAVAILABLE;

    if (base_failed(status)) {
        status.code = BASE_UNAVAILABLE;
        return base_status_wrap(status, "no clustermaster answers at %s", address);
    }
    for (size_t i = 0; i < found.count && code == BASE_UNAVAILABLE; i++)
        code = authority_fetch_at(cli, &found.all[i],
                                  ch_in(cli->env, FETCH_S * CH_S / (ch_time)found.count),
                                  fingerprint, pem);
    if (code == BASE_PERMISSION_DENIED)
        return base_status_make(
            code, "the server at %s is not of the cluster that the token is for", address);
    return code == BASE_OK ? BASE_STATUS_OK : no_master(address);
}

/* Writes the cell's authority and a new key to the folder. */
static CH_WAITS struct base_status request_make(struct cli *cli, const char *folder,
                                                const char *address,
                                                const struct ch_join_token *token,
                                                ProtobufCBinaryData *out)
{
    struct base_buf authority = { 0 }, key = { 0 }, request = { 0 };
    struct base_status status = authority_fetch(cli, address, token->fingerprint, &authority);

    ch_request_make(&key, &request);
    *out = ch_data_of(base_bytes_dup(&cli->arena, base_buf_bytes(&request)));
    if (!base_failed(status))
        status = cli_private_dir_make(cli, folder);
    if (!base_failed(status))
        status = clu_credentials_write(cli->env, folder, "cell.pem", base_buf_bytes(&authority));
    if (!base_failed(status))
        status = clu_credentials_write(cli->env, folder, "own.key", base_buf_bytes(&key));
    ch_credential_free(&(struct ch_credential){ authority, key });
    base_buf_free(&request);
    return status;
}

/* Asks for a certificate. A folder of credentials makes DIR a fleet's, so a failure leaves none. */
static CH_WAITS struct base_status join_ask(struct cli *cli, const char *folder,
                                            const char *address, const struct ch_join_token *token,
                                            CLI_PB(JoinRequest) * request,
                                            CLI_PB(JoinReply) * *reply)
{
    base_status_drop(ch_file_remove(
        cli->env, base_arena_printf(&cli->arena, "%s/own.pem", folder))); /* of an earlier try */
    BASE_TRY(request_make(cli, folder, address, token, &request->request));
    cli_reconnect(cli);
    unsetenv("STRATA_SOCKETS");
    cli->master = ch_leader_new(cli->env, address, NULL);
    struct base_status status = cli_master_call(
        cli, &strata__clustermgr__v1__roster__service.methods[STRATA__CLUSTERMGR__V1__ROSTER__JOIN],
        request, CLI_CALL_MS, reply);

    if (!base_failed(status))
        return status;
    unlink(base_arena_printf(&cli->arena, "%s/own.key", folder));
    unlink(base_arena_printf(&cli->arena, "%s/cell.pem", folder));
    rmdir(folder);
    if (status.code != BASE_UNIMPLEMENTED) /* another server of the cell */
        return status;
    base_status_free(&status);
    return no_master(address);
}

struct base_status cli_join(struct cli *cli, const char *address, const struct ch_join_token *token,
                            const char *machine, const char *host, const char *settings)
{
    const char *folder = cli_path(cli, *machine ? "credentials" : "admin");
    const char *port = strrchr(address, ':');
    const char *master =
        port ? base_arena_printf(&cli->arena, "%.*s", (int)(port - address), address) : address;
    CLI_PB(JoinRequest) request = STRATA__CLUSTERMGR__V1__JOIN_REQUEST__INIT;
    CLI_PB(JoinReply) *reply = NULL;

    host = cli_advertised_host(host, &cli->arena);
    if (*host && cli_is_loopback(host) && !cli_is_loopback(master))
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--advertise %s: this is a loopback address, which the other machines cannot reach",
            host);
    BASE_TRY(folder_begin(cli, host));
    request.secret = ch_data_str(token->secret);
    request.name = ch_data_str(machine);
    request.level = ch_program_level();
    request.host = ch_data_str(host);
    BASE_TRY(join_ask(cli, folder, address, token, &request, &reply));
    BASE_TRY(clu_credentials_store(cli->env, folder, reply->credentials));
    for (size_t i = 0; i < CLI_FRONTS; i++) {
        const char *at = strstr(cli_str(cli, reply->fronts), cli->cell.fronts[i].name),
                   *colon = at ? strchr(at, ':') : NULL;

        if (colon)
            cli->cell.fronts[i].port = atoi(colon + 1);
    }
    cli->cell.cell = (char *)token->cell;
    cli->cell.self = machine;
    if (*host)
        cli->cell.host = (char *)host;
    cli->cell.founded = true;
    if (settings) /* first, because a waiting init starts the agent when it finds the cell */
        BASE_TRY(cli_machine_settings_write(cli, machine, settings));
    BASE_TRY(cli_cell_save(cli));
    cli_reconnect(cli);
    return cli_cell_load(cli);
}

static CH_WAITS int machine_join(struct cli *cli, const struct cli_args *args)
{
    const char *machine = cli_text(args, "--machine", ""),
               *settings = cli_machine_settings_of(cli, args);
    struct ch_join_token token;
    struct base_status status;

    if (!settings || !cli_token_parse(args->words[1], &token))
        return CLI_USAGE;
    status =
        cli_join(cli, args->words[0], &token, machine, cli_text(args, "--advertise", ""), settings);
    if (!base_failed(status))
        status = cli_fleet_start(cli);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("machine %s is in cluster %s now\n", machine, cli->cell.cell);
    if (cli->cell.machine_count == 2)
        printf("A cluster of two machines needs both. Add a third, so that any one may fail.\n");
    return CLI_OK;
}

const struct cli_command cli_join_commands[] = {
    { "machine join", "ADDRESS TOKEN",
      "Make this host a machine of the cluster that issued the token",
      "machine join 10.0.0.1:7340 TOKEN --machine m2 --advertise 10.0.0.2", machine_join,
      CLI_THIS_HOST | CLI_TIMED,
      CLI_FLAGS({ "--machine", CLI_TEXT, "NAME", "This machine's name.", .required = true },
                { "--advertise", CLI_TEXT, "ADDRESS",
                  "The IP address or DNS name at which other hosts reach this one.",
                  .required = true }),
      cli_machine_settings_flags },
    { 0 },
};
