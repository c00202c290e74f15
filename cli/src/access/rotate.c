/* rotate.c: strata ca replaces the cluster's CA, and rotate-key replaces the key of a machine or of
 * an administrator. The leading clustermaster does the work (clustermgr/src/master/rotation.h), so
 * a command only starts a step and watches it. Repeating a command is harmless. */
#include <string.h>

#include "chassis/rotation.h"
#include "fleet.h"

enum { POLL_MS = 500, QUIET_MS = 3000, TIMEOUT_S = 120 };
#define CA(PHASE) STRATA__CLUSTERMGR__V1__CA_PHASE__CA_##PHASE
#define ACTION(WHAT) STRATA__CLUSTERMGR__V1__ROTATE_CA_REQUEST__ACTION__##WHAT
#define METHOD(service, NAME) \
    (&strata__clustermgr__v1__##service##__service.methods[STRATA__CLUSTERMGR__V1__##NAME])

/* Also brings this administrator's own credentials up to date. */
static CH_WAITS struct base_status rotation_get(struct cli *cli, CLI_PB(Rotation) * *rotation)
{
    CLI_PB(GetRotationRequest) request = STRATA__CLUSTERMGR__V1__GET_ROTATION_REQUEST__INIT;

    BASE_TRY(cli_cell_refresh(cli));
    return cli_master_call(cli, METHOD(roster, ROSTER__GET_ROTATION), &request, CLI_CALL_MS,
                           rotation);
}

static void waits_print(const char *waits)
{
    for (size_t len; *waits; waits += len + (waits[len] == '\n')) {
        len = strcspn(waits, "\n");
        printf("  waiting: %.*s\n", (int)len, waits);
    }
    fflush(stdout);
}

static void ca_print(struct cli *cli, const CLI_PB(Rotation) * rotation)
{
    static const char *const phases[] = {
        [CA(SETTLED)] = "The cluster has one CA. `strata ca rotate` begins to replace it.",
        [CA(ADDING)] = "The new CA is being distributed.",
        [CA(ADDED)] =
            "All machines trust both CAs. Give the file above to every client and monitor "
            "that trusts the cluster's CA.\nThen run `strata ca switch`.",
        [CA(SWITCHING)] = "The machines are getting certificates of the new CA.",
        [CA(SWITCHED)] =
            "All machines have certificates of the new CA, and earlier join tokens are "
            "withdrawn.\nRun `strata ca finish` to stop trusting the old CA.",
        [CA(DROPPING)] = "The CA that does not sign is being removed.",
    };
    struct base_bytes rest = ch_bytes_of(rotation->authorities), one;
    struct ch_certificate_facts facts;

    for (const char *role = "signs"; ch_pem_next(&rest, &one); role = "is trusted")
        if (base_status_drop(ch_certificate_read(one, &facts)) == BASE_OK)
            printf("CA %.16s %s, valid until %.10s\n", facts.fingerprint, role,
                   cli_time_text(cli, (uint64_t)facts.until * 1000000));
    printf("Certificates: %s/cell.pem\n", cli_credentials_dir(cli));
    if ((size_t)rotation->phase < sizeof(phases) / sizeof(phases[0]))
        printf("%s\n", phases[rotation->phase]);
    waits_print(cli_str(cli, rotation->waits));
}

static json_t *waits_json(struct cli *cli, ProtobufCBinaryData waits)
{
    char *rest = base_bytes_cstr(&cli->arena, ch_bytes_of(waits));
    json_t *lines = json_array();

    while (rest && *rest)
        json_array_append_new(lines, cli_json_text(strsep(&rest, "\n")));
    return lines;
}

static json_t *ca_json(struct cli *cli, const CLI_PB(Rotation) * rotation)
{
    static const char *const phases[] = {
        [CA(SETTLED)] = "settled",     [CA(ADDING)] = "adding",     [CA(ADDED)] = "added",
        [CA(SWITCHING)] = "switching", [CA(SWITCHED)] = "switched", [CA(DROPPING)] = "dropping"
    };
    bool known = (size_t)rotation->phase < sizeof(phases) / sizeof(phases[0]);
    const char *file = base_arena_printf(&cli->arena, "%s/cell.pem", cli_credentials_dir(cli));
    struct base_bytes rest = ch_bytes_of(rotation->authorities), one;
    json_t *authorities = json_array(), *keys = json_array();
    struct ch_certificate_facts facts;

    for (bool signs = true; ch_pem_next(&rest, &one); signs = false)
        if (base_status_drop(ch_certificate_read(one, &facts)) == BASE_OK)
            json_array_append_new(authorities,
                                  json_pack("{ss sb ss}", "fingerprint", facts.fingerprint, "signs",
                                            signs, "expireTime",
                                            cli_time_text(cli, (uint64_t)facts.until * 1000000)));
    for (size_t i = 0; i < rotation->n_keys; i++)
        json_array_append_new(keys,
                              json_pack("{ss ss so}", "kind", cli_str(cli, rotation->keys[i]->kind),
                                        "name", cli_str(cli, rotation->keys[i]->name), "waitsFor",
                                        waits_json(cli, rotation->keys[i]->waits)));
    return json_pack("{so so ss? so so}", "authorities", authorities, "file", cli_json_text(file),
                     "phase", known ? phases[rotation->phase] : NULL, "waitsFor",
                     waits_json(cli, rotation->waits), "keyRotations", keys);
}

static CH_WAITS int ca_show(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(Rotation) *rotation = NULL;
    struct base_status status = rotation_get(cli, &rotation);

    if (base_failed(status))
        return cli_fail(cli, status);
    if (cli->json) {
        cli_json_show(ca_json(cli, rotation));
        return CLI_OK;
    }
    ca_print(cli, rotation);
    for (size_t i = 0; i < rotation->n_keys; i++) {
        printf("The key of %s %s is being replaced.\n", cli_str(cli, rotation->keys[i]->kind),
               cli_str(cli, rotation->keys[i]->name));
        waits_print(cli_str(cli, rotation->keys[i]->waits));
    }
    return CLI_OK;
}

/* ---- watching ---- */

/* `kind` NULL: the CA. Else the keys of that kind, or only that of `name`. */
struct goal {
    const char *kind, *name;
};

/* What the goal waits for, which may be only time (""). NULL: it is reached. */
static const char *goal_waits(struct cli *cli, struct goal goal, const CLI_PB(Rotation) * rotation)
{
    const char *waits = NULL;

    if (!goal.kind)
        return rotation->phase == CA(ADDING) || rotation->phase == CA(SWITCHING) ||
                       rotation->phase == CA(DROPPING)
                   ? cli_str(cli, rotation->waits)
                   : NULL;
    for (size_t i = 0; i < rotation->n_keys && !(waits && *waits); i++)
        if (base_bytes_eq_str(ch_bytes_of(rotation->keys[i]->kind), goal.kind) &&
            (!goal.name || base_bytes_eq_str(ch_bytes_of(rotation->keys[i]->name), goal.name)))
            waits = cli_str(cli, rotation->keys[i]->waits);
    return waits;
}

static CH_WAITS struct base_status watch(struct cli *cli, const struct cli_args *args,
                                         struct goal goal, CLI_PB(Rotation) * *rotation)
{
    ch_time deadline = ch_in(cli->env, cli_number(args, "--timeout", TIMEOUT_S) * CH_S);
    ch_time print_at = CH_NEVER;
    const char *before = "";

    do {
        struct base_status status = rotation_get(cli, rotation);

        if (base_failed(status) && status.code != BASE_UNAVAILABLE &&
            status.code != BASE_DEADLINE_EXCEEDED)
            return status;
        const char *waits = base_status_drop(status) == BASE_OK ? goal_waits(cli, goal, *rotation)
                                                                : "no clustermaster leads";

        if (!waits)
            return BASE_STATUS_OK;
        if (strcmp(waits, before) != 0)
            print_at = ch_in(cli->env, QUIET_MS * CH_MS);
        before = waits;
        if (ch_now(cli->env) >= print_at) {
            waits_print(waits);
            print_at = CH_NEVER;
        }
        if (goal.kind) /* this administrator's connection may have the old key */
            cli_reconnect(cli);
    } while (cli_poll(cli, POLL_MS, deadline));
    if (print_at != CH_NEVER)
        waits_print(before);
    return base_status_make(BASE_DEADLINE_EXCEEDED,
                            "the step is not complete yet. The cluster goes on with it, and "
                            "`strata ca` shows how far it is");
}

/* ---- the CA ---- */

static CH_WAITS struct base_status ca_step(struct cli *cli, const struct cli_args *args,
                                           CLI_PB(RotateCaRequest__Action) action)
{
    CLI_PB(RotateCaRequest) request = STRATA__CLUSTERMGR__V1__ROTATE_CA_REQUEST__INIT;
    CLI_PB(Rotation) *rotation = NULL;
    void *reply;

    request.action = action;
    request.force = cli_takes(args, "--force") && cli_has(args, "--force");
    BASE_TRY(rotation_get(cli, &rotation));
    BASE_TRY(
        cli_master_call(cli, METHOD(roster, ROSTER__ROTATE_CA), &request, CLI_CALL_MS, &reply));
    BASE_TRY(watch(cli, args, (struct goal){ 0 }, &rotation));
    ca_print(cli, rotation);
    return BASE_STATUS_OK;
}

static CH_WAITS int ca_rotate(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, ca_step(cli, args, ACTION(BEGIN)));
}

static CH_WAITS int ca_switch(struct cli *cli, const struct cli_args *args)
{
    if (!cli_agreed(cli_has(args, "--yes"),
                    "clients that trust only the old CA will no longer connect"))
        return CLI_FAILED;
    return cli_exit(cli, ca_step(cli, args, ACTION(SWITCH)));
}

static CH_WAITS int ca_finish(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, ca_step(cli, args, ACTION(FINISH)));
}

static CH_WAITS int ca_cancel(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, ca_step(cli, args, ACTION(CANCEL)));
}

/* ---- keys ---- */

static CH_WAITS struct base_status announce(struct cli *cli, const struct ch_identity *who,
                                            const char *current, const char *next)
{
    CLI_PB(AnnounceKeyRequest) request = STRATA__CLUSTERMGR__V1__ANNOUNCE_KEY_REQUEST__INIT;
    void *reply;

    request.holder = ch_data_str(base_arena_printf(&cli->arena, "spiffe://%s/%s/%s", who->cell,
                                                   ch_identity_kind_name(who->kind), who->name));
    request.current_key = ch_data_str(current);
    request.next_key = ch_data_str(next);
    return cli_master_call(cli, METHOD(roster, ROSTER__ANNOUNCE_KEY), &request, CLI_CALL_MS,
                           &reply);
}

/* The new key is fetched from the machine's address on the roster. If the machine sent it instead,
 * a thief with the old key could send one first, from anywhere. */
static CH_WAITS struct base_status machine_announce(struct cli *cli, const struct ch_holder *holder)
{
    CLI_PB(MakeKeyRequest) request = STRATA__CLUSTERMGR__V1__MAKE_KEY_REQUEST__INIT;
    CLI_PB(MakeKeyReply) *reply = NULL;
    const char *agent =
        base_arena_printf(&cli->arena, "%s:%d", holder->host, cli->cell.master_port + 1);

    BASE_TRY(cli_call(cli, agent, METHOD(machine_key, MACHINE_KEY__MAKE_KEY), &request, CLI_CALL_MS,
                      &reply));
    return announce(cli, &holder->identity, cli_str(cli, reply->current_key),
                    cli_str(cli, reply->next_key));
}

/* `name` NULL: all machines. */
static CH_WAITS struct base_status machines_rotate(struct cli *cli, const struct cli_args *args,
                                                   const char *name)
{
    CLI_PB(Rotation) *rotation = NULL;
    size_t count = 0;

    BASE_TRY(rotation_get(cli, &rotation));
    const struct ch_roster roster = cli->cell.roster;

    for (const struct ch_holder *at = roster.holders; at < roster.holders + roster.count; at++) {
        const struct ch_identity *who = &at->identity;

        if (who->kind != CH_MACHINE || strcmp(who->cell, cli->cell.cell) != 0 ||
            (name && strcmp(who->name, name) != 0))
            continue;
        BASE_TRY(base_status_wrap(machine_announce(cli, at), "machine %s", who->name));
        count++;
    }
    if (count == 0)
        return base_status_make(BASE_NOT_FOUND, "the cluster has no machine %s", name ? name : "");
    BASE_TRY(watch(cli, args, (struct goal){ "machine", name }, &rotation));
    if (name)
        printf("machine %s has a new key, and the old one is revoked\n", name);
    else
        printf("all machines have new keys, and the old ones are revoked\n");
    return BASE_STATUS_OK;
}

static CH_WAITS int machine_rotate(struct cli *cli, const struct cli_args *args)
{
    if ((args->count == 1) == cli_has(args, "--all")) {
        fprintf(stderr, "strata: machine rotate-key needs either a machine's name or --all\n");
        return CLI_USAGE;
    }
    return cli_exit(cli, machines_rotate(cli, args, args->words[0]));
}

static CH_WAITS struct base_status own_rotate(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(Rotation) *rotation = NULL;
    struct ch_certificate_facts own;
    struct clu_new_key key;
    struct base_bytes pem;

    BASE_TRY(rotation_get(cli, &rotation)); /* it refuses a machine */
    BASE_TRY(
        clu_credentials_read(cli->env, cli_credentials_dir(cli), "own.pem", &cli->arena, &pem));
    BASE_TRY(ch_certificate_read(pem, &own));
    BASE_TRY(clu_credentials_new_key(cli->env, cli_credentials_dir(cli), &key));
    BASE_TRY(announce(cli, &own.identity, key.current, key.next));
    BASE_TRY(watch(cli, args, (struct goal){ "admin", own.identity.name }, &rotation));
    printf("administrator %s has a new key, and the old one is revoked\n", own.identity.name);
    return BASE_STATUS_OK;
}

static CH_WAITS int admin_rotate(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, own_rotate(cli, args));
}

enum { TRAITS = CLI_SECURED | CLI_TIMED };
// clang-format off
#define FLAG_TIMEOUT { "--timeout", CLI_DURATION, "DURATION", \
    "Stop waiting for the change to finish after this time. The default is 2m.", 1, CLI_DAY_S }
#define FLAG_FORCE { "--force", CLI_SWITCH, NULL, \
    "Continue although some administrators have not run strata ca since the last step. They are " \
    "locked out, and must join again." }
// clang-format on

const struct cli_command cli_ca_commands[] = {
    { "ca", NULL, "Show the cluster's CA, and what a rotation waits for", "ca", ca_show, TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "ca rotate", NULL, "Create a new CA, and trust it beside the old one", "ca rotate", ca_rotate,
      TRAITS, CLI_FLAGS(FLAG_TIMEOUT) },
    { "ca switch", NULL, "Reissue all certificates with the new CA", "ca switch", ca_switch, TRAITS,
      CLI_FLAGS(FLAG_TIMEOUT, FLAG_FORCE, CLI_FLAG_YES) },
    { "ca finish", NULL, "Stop trusting the old CA, and delete its key", "ca finish", ca_finish,
      TRAITS, CLI_FLAGS(FLAG_TIMEOUT, FLAG_FORCE) },
    { "ca cancel", NULL, "Remove a new CA that does not sign yet", "ca cancel", ca_cancel, TRAITS,
      CLI_FLAGS(FLAG_TIMEOUT) },
    { 0 },
};

const struct cli_command cli_machine_key_commands[] = {
    { "machine rotate-key", "[NAME]", "Replace a machine's key, and revoke the old one",
      "machine rotate-key m2", machine_rotate, TRAITS,
      CLI_FLAGS({ "--all", CLI_SWITCH, NULL, "Replace the keys of all machines." }, FLAG_TIMEOUT) },
    { 0 },
};

const struct cli_command cli_admin_key_commands[] = {
    { "admin rotate-key", NULL, "Replace your own key, and revoke the old one", "admin rotate-key",
      admin_rotate, TRAITS, CLI_FLAGS(FLAG_TIMEOUT) },
    { 0 },
};
