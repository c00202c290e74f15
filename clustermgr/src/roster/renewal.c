/* renewal.c: see clustermgr/renewal.h. */
#include "clustermgr/renewal.h"

#include "base/calendar.h"
#include "chassis/rotation.h"
#include "clustermgr/credentials.h"
#include "pb.h"
#include "roster_int.h"

/* While no clustermaster leads, the call first waits two seconds for its audit record. */
enum { CALL_MS = 5000 };

/* ---- validity ---- */

static int64_t now_s(struct ch_env *env)
{
    return ch_wall_us(env) / 1000000;
}

/* Completes a sentence whose subject is the certificate. NULL: it is valid now. */
static const char *why_invalid(struct ch_env *env, const struct ch_certificate_facts *facts,
                               struct base_arena *arena)
{
    int64_t now = now_s(env);
    bool expired = facts->until <= now;

    if (!expired && facts->from <= now)
        return NULL;
    return base_arena_printf(arena, "%s %s, and this host's clock says %s",
                             expired ? "expired at" : "is not valid before",
                             base_time_text(arena, "%FT%TZ", expired ? facts->until : facts->from),
                             base_time_text(arena, "%FT%TZ", now));
}

static bool is_master_of(const struct ch_holder *holder, const struct clu__own *own)
{
    return holder->seat && strcmp(holder->identity.cell, own->facts.identity.cell) == 0;
}

static struct base_status own_check(struct ch_env *env, const struct clu__own *own,
                                    struct base_arena *arena)
{
    const struct ch_identity *who = &own->facts.identity;
    const char *why = why_invalid(env, &own->facts, arena), *masters = "";

    if (!why)
        return BASE_STATUS_OK;
    if (who->kind != CH_MACHINE)
        return base_status_make(BASE_UNAUTHENTICATED, "the certificate of administrator %s %s",
                                who->name, why);
    for (size_t i = 0; i < own->roster.count; i++)
        if (is_master_of(&own->roster.holders[i], own))
            masters = base_arena_printf(arena, "%s%s%s", masters, *masters ? ", " : "",
                                        own->roster.holders[i].identity.name);
    return base_status_make(BASE_UNAUTHENTICATED,
                            "the certificate of machine %s %s. The machine gets a new one from any "
                            "clustermaster that has a valid one. If the whole cluster was off, run "
                            "`strata ca renew` on one machine that has the CA's key (%s)",
                            who->name, why, masters);
}

struct base_status clu_renewal_check(struct ch_env *env, const char *folder)
{
    struct base_arena arena = { 0 };
    struct clu__own own;
    struct base_status status = clu__own_read(env, folder, &arena, &own);

    if (!base_failed(status))
        status = own_check(env, &own, &arena);
    base_arena_free(&arena);
    return status;
}

/* ---- what both ways share ---- */

static CH_WAITS struct base_status request_make(struct ch_env *env, const char *folder,
                                                struct base_arena *arena,
                                                struct base_bytes *request)
{
    struct base_buf made = { 0 };
    struct base_bytes key;

    BASE_TRY(clu_credentials_read(env, folder, "own.key", arena, &key));
    BASE_TRY(base_status_wrap(ch_request_again(key, &made), "%s/own.key", folder));
    *request = base_buf_keep(arena, &made);
    return BASE_STATUS_OK;
}

/* Stores a certificate only if it is valid, and names the same holder and key as the old one. */
static CH_WAITS struct base_status certificate_accept(struct ch_env *env, const char *folder,
                                                      const struct ch_identity *holder,
                                                      struct base_bytes certificate,
                                                      struct base_bytes authorities)
{
    struct ch_certificate_facts facts;

    BASE_TRY(ch_certificate_verify(certificate, authorities, now_s(env)));
    BASE_TRY(ch_certificate_read(certificate, &facts));
    const struct ch_identity *named = &facts.identity;

    if (named->kind != holder->kind || strcmp(named->cell, holder->cell) != 0 ||
        strcmp(named->name, holder->name) != 0 || strcmp(named->key, holder->key) != 0)
        return base_status_make(BASE_DATA_LOSS, "the new certificate does not match %s/own.pem",
                                folder);
    CLU_PB(Credentials) credentials = STRATA__CLUSTERMGR__V1__CREDENTIALS__INIT;

    credentials.certificate = ch_data_of(certificate);
    return clu_credentials_store(env, folder, &credentials);
}

/* ---- from a clustermaster ---- */

/* The connection shows no certificate, because the server would refuse it. It checks the server's
 * as usual, so a host with a wrong clock reaches no server, and keeps the certificate that it has.
 * The server's key need not be on the roster: it learns no secret, and its answer is verified. */
static CH_WAITS struct base_status master_ask(struct ch_env *env, const char *folder,
                                              const struct ch_identity *machine,
                                              const struct ch_holder *master,
                                              struct base_arena *arena)
{
    CLU_PB(RenewRequest) request = STRATA__CLUSTERMGR__V1__RENEW_REQUEST__INIT;
    CLU_PB(RenewReply) *reply = NULL;
    struct base_bytes authorities, asked;

    BASE_TRY(clu_credentials_read(env, folder, "cell.pem", arena, &authorities));
    BASE_TRY(request_make(env, folder, arena, &asked));
    authorities = ch_authorities_of(authorities, machine->cell, arena);
    request.name = ch_data_str(machine->name);
    request.key = ch_data_str(machine->key);
    request.request = ch_data_of(asked);
    struct ch_client_options way = { .outside = true, .ca = base_bytes_cstr(arena, authorities) };
    struct ch_call_options options = { .deadline = ch_in(env, CALL_MS * CH_MS), .no_retry = true };
    struct ch_client *client =
        ch_client_new(env, base_arena_printf(arena, "%s:%u", master->host, master->port), &way);
    struct base_status status = ch_client_call(client, CLU_METHOD(roster, ROSTER__RENEW), &request,
                                               &options, arena, (void **)&reply);

    ch_client_free(client);
    BASE_TRY(status);
    return certificate_accept(env, folder, machine, ch_bytes_of(reply->certificate), authorities);
}

static const char *refusal_text(const struct base_status *status)
{
    if (status->reason == BASE_REASON_NOT_ON_ROSTER)
        return "the machine is not on the roster. One that was forgotten or replaced must join "
               "again";
    return base_status_text(status);
}

/* A refusal does not end the round, because that clustermaster's roster may be outdated. */
static CH_WAITS struct base_status masters_ask(struct ch_env *env, const char *folder,
                                               struct base_arena *arena)
{
    const char *refusal = NULL;
    struct clu__own own;

    BASE_TRY(clu__own_read(env, folder, arena, &own));
    if (!why_invalid(env, &own.facts, arena))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < own.roster.count; i++) {
        const struct ch_holder *master = &own.roster.holders[i];

        if (!is_master_of(master, &own))
            continue;
        struct base_status status = master_ask(env, folder, &own.facts.identity, master, arena);

        if (!base_failed(status))
            return status;
        if (status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED)
            refusal = base_arena_printf(arena, "%s gave none: %s", master->identity.name,
                                        refusal_text(&status));
        base_status_free(&status);
    }
    if (!refusal)
        return own_check(env, &own, arena);
    return base_status_make(BASE_UNAUTHENTICATED,
                            "machine %s needs a new certificate, and the clustermaster of %s",
                            own.facts.identity.name, refusal);
}

struct base_status clu_renewal_request(struct ch_env *env, const char *folder)
{
    struct base_arena arena = { 0 };
    struct base_status status = masters_ask(env, folder, &arena);

    base_arena_free(&arena);
    return status;
}

/* ---- with the CA's key ---- */

static bool is_signed_by_any(struct base_bytes certificate, struct base_bytes authorities)
{
    for (struct base_bytes one; ch_pem_next(&authorities, &one);)
        if (ch_certificate_is_signed_by(certificate, one))
            return true;
    return false;
}

/* During a rotation the first CA of the machine's cell.pem may not be the one that the leader signs
 * with. All machines trust it nevertheless, because no step begins before each machine has stored
 * the last one (master/rotation.h). The next refresh gets a certificate of the right CA. */
static CH_WAITS struct base_status sign(struct ch_env *env, const char *machine, const char *folder,
                                        struct base_arena *arena)
{
    struct base_bytes authorities, old, request, made;
    struct ch_certificate_facts ca, facts;
    struct clu__own signer;

    BASE_TRY(clu__own_read(env, machine, arena, &signer));
    BASE_TRY(clu_credentials_read(env, machine, "cell.pem", arena, &authorities));
    BASE_TRY(ch_certificate_read(authorities, &ca));
    const char *why = why_invalid(env, &ca, arena);

    if (why)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the CA %s, so it can sign nothing. Check the clock", why);
    BASE_TRY(clu_credentials_read(env, folder, "own.pem", arena, &old));
    BASE_TRY(ch_certificate_read(old, &facts));
    const struct ch_holder *holder = ch_roster_find(&signer.roster, &facts.identity);

    if (!holder || !is_signed_by_any(old, authorities))
        return base_status_make(BASE_PERMISSION_DENIED, "%s is locked out: %s", facts.identity.name,
                                holder ? "its certificate is of a CA that was replaced"
                                       : "its key is not on the roster");
    BASE_TRY(request_make(env, folder, arena, &request));
    BASE_TRY(clu_credentials_sign(env, machine, request, holder, facts.lifetime_s, arena, &made));
    return certificate_accept(env, folder, &facts.identity, made, authorities);
}

struct base_status clu_renewal_sign(struct ch_env *env, const char *machine, const char *folder)
{
    struct base_arena arena = { 0 };
    struct base_status status = sign(env, machine, folder, &arena);

    base_arena_free(&arena);
    return status;
}
