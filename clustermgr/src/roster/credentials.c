/* credentials.c: see clustermgr/credentials.h. */
#include "clustermgr/credentials.h"

#include <limits.h>
#include <stdio.h>

#include "chassis/credentials.h"
#include "chassis/rotation.h"
#include "clustermgr/etcd_access.h"
#include "pb.h"
#include "roster_int.h"

enum { FILE_BYTES_MAX = 16 << 20, CALL_MS = 4000, LOCK_MS = 2000, LOCK_POLL_MS = 20 };
enum { ROUNDS_MAX = 4 }; /* to learn the leader, get a roster, get a certificate, and report it */

struct base_status clu_credentials_read(struct ch_env *env, const char *folder, const char *name,
                                        struct base_arena *arena, struct base_bytes *data)
{
    struct base_buf bytes = { 0 };
    struct base_status status = ch_file_read_all(
        env, base_arena_printf(arena, "%s/%s", folder, name), FILE_BYTES_MAX, &bytes);

    *data = base_buf_keep(arena, &bytes);
    return status;
}

struct base_status clu_credentials_write(struct ch_env *env, const char *folder, const char *name,
                                         struct base_bytes data)
{
    struct base_arena arena = { 0 };
    struct base_bytes old;
    struct base_status status = BASE_STATUS_OK;

    if (base_status_drop(clu_credentials_read(env, folder, name, &arena, &old)) != BASE_OK ||
        !base_bytes_eq(old, data))
        status = ch_file_write_all(env, base_arena_printf(&arena, "%s/%s", folder, name), data);
    base_arena_free(&arena);
    return status;
}

const char *clu_roster_of_survivors(struct base_bytes roster, const char *const *survivors,
                                    size_t count, struct base_arena *arena)
{
    struct ch_roster old = ch_roster_parse(roster, arena);
    struct base_buf lines = { 0 };

    for (struct ch_holder *at = old.holders; at < old.holders + old.count; at++) {
        size_t i = 0;

        while (i < count && strcmp(survivors[i], at->identity.name) != 0)
            i++;
        if (i > 0)
            at->seat = 0;
        if (at->identity.kind != CH_MACHINE || i < count)
            base_buf_printf(&lines, "%s\n", ch_holder_text(at, arena));
    }
    if (old.checks_servers)
        base_buf_printf(&lines, CH_ROSTER_CHECKS_SERVERS "\n");
    return base_bytes_cstr(arena, base_buf_keep(arena, &lines));
}

struct base_status clu_credentials_sign(struct ch_env *env, const char *folder,
                                        struct base_bytes request, const struct ch_holder *holder,
                                        int64_t lifetime_s, struct base_arena *arena,
                                        struct base_bytes *certificate)
{
    struct ch_credential authority = { 0 };
    struct base_buf made = { 0 };
    struct base_bytes authorities, keys;

    BASE_TRY(clu_credentials_read(env, folder, "cell.pem", arena, &authorities));
    BASE_TRY(clu_credentials_read(env, folder, "authority.key", arena, &keys));
    base_buf_put_bytes(&authority.certificate, ch_certificate_first(authorities));
    base_buf_put_bytes(&authority.key, ch_key_of(keys, authorities));
    struct base_status status =
        ch_authority_sign(&authority, request, &holder->identity, holder->host,
                          ch_wall_us(env) / 1000000, lifetime_s, &made);

    base_buf_put_bytes(&made, base_buf_bytes(&authority.certificate));
    *certificate = base_buf_keep(arena, &made);
    ch_credential_free(&authority);
    return status;
}

/* The roster is written last, because the machine's init starts a clustermaster by it. */
static CH_WAITS struct base_status files_write(struct ch_env *env, const char *folder,
                                               const CLU_PB(Credentials) * got)
{
    char key[PATH_MAX];

    if (got->certificate.len > 0)
        BASE_TRY(clu__certificate_store(env, folder, ch_bytes_of(got->certificate)));
    if (got->roster.len == 0)
        return BASE_STATUS_OK;
    BASE_TRY(clu_credentials_write(env, folder, "cell.pem", ch_bytes_of(got->authorities)));
    BASE_TRY(clu_credentials_write(env, folder, "zones", ch_bytes_of(got->zones)));
    snprintf(key, sizeof(key), "%s/authority.key", folder);
    if (got->authority_key.len > 0)
        BASE_TRY(
            clu_credentials_write(env, folder, "authority.key", ch_bytes_of(got->authority_key)));
    else
        base_status_drop(ch_file_remove(env, key)); /* most machines never had it */
    if (got->etcd)
        BASE_TRY(clu_etcd_access_write(env, folder, got->etcd));
    BASE_TRY(clu_credentials_write(env, folder, "roster", ch_bytes_of(got->roster)));
    snprintf(key, sizeof(key), "%s/vouched", folder);
    return base_status_unless(ch_file_remove(env, key), BASE_NOT_FOUND);
}

struct base_status clu__credentials_lock(struct ch_env *env, const char *folder,
                                         struct ch_file **lock)
{
    ch_time deadline = ch_in(env, LOCK_MS * CH_MS);
    struct base_status status;
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/lock", folder);
    BASE_TRY(ch_file_open(env, path, CH_FILE_READ | CH_FILE_WRITE | CH_FILE_CREATE, lock));
    while ((status = ch_file_lock(*lock)).code == BASE_FAILED_PRECONDITION &&
           ch_now(env) < deadline &&
           ch_sleep_until(env, ch_in(env, LOCK_POLL_MS * CH_MS)) == CH_TIMEOUT)
        base_status_free(&status);
    if (base_failed(status))
        ch_file_close(*lock);
    return status;
}

struct base_status clu_credentials_store(struct ch_env *env, const char *folder,
                                         const CLU_PB(Credentials) * credentials)
{
    struct ch_file *lock;

    BASE_TRY(clu__credentials_lock(env, folder, &lock));
    struct base_status status = files_write(env, folder, credentials);

    ch_file_close(lock);
    return status;
}

/* Asks for a new certificate when one is due. Otherwise lets the call wait no longer than until
 * then. */
static CH_WAITS struct base_status renewal_plan(struct ch_env *env, const char *folder,
                                                struct base_arena *arena, struct clu__own *own,
                                                CLU_PB(RefreshRequest) * request)
{
    struct base_bytes pem;
    struct base_buf asked = { 0 };

    BASE_TRY(clu__own_read(env, folder, arena, own));
    bool new_key = clu__next_key_is_due(env, folder, own, arena, &pem);
    int64_t due_s = own->facts.until - own->facts.lifetime_s * 2 / 3;
    int64_t due_ms = new_key || !own->by_signing_ca ? 0 : due_s * 1000 - ch_wall_us(env) / 1000;

    request->key = ch_data_str(own->facts.identity.key);
    request->by_signing_ca = own->by_signing_ca;
    if (due_ms < request->wait_ms)
        request->wait_ms = due_ms > 0 ? (uint32_t)due_ms : 0;
    if (due_ms > 0)
        return BASE_STATUS_OK;
    if (!new_key)
        BASE_TRY(clu_credentials_read(env, folder, "own.key", arena, &pem));
    BASE_TRY(ch_request_again(pem, &asked));
    request->request = ch_data_of(base_buf_keep(arena, &asked));
    return BASE_STATUS_OK;
}

/* *again: another call would get further. */
static CH_WAITS struct base_status refresh_once(struct ch_env *env, const char *folder,
                                                struct ch_leader *master, uint32_t wait_ms,
                                                uint64_t *version, bool *again)
{
    CLU_PB(RefreshRequest) request = STRATA__CLUSTERMGR__V1__REFRESH_REQUEST__INIT;
    CLU_PB(Credentials) *reply = NULL;
    struct base_arena arena = { 0 };
    struct clu__own own = { .facts.until = INT64_MAX };
    uint64_t refused = ch_servers_refused();

    request.known_version = *version;
    request.wait_ms = wait_ms;
    base_status_drop(clu_etcd_access_read(env, folder, &arena, &request.etcd));
    struct base_status status = renewal_plan(env, folder, &arena, &own, &request);
    struct ch_leader_options options = { .deadline =
                                             ch_in(env, (request.wait_ms + CALL_MS) * CH_MS) };

    if (!base_failed(status))
        status = ch_leader_call(master, CLU_METHOD(roster, ROSTER__REFRESH), &request, &options,
                                &arena, (void **)&reply);
    /* TLS only says that the connection has failed. It refuses in the second `until` already. */
    if (base_failed(status) && own.facts.until <= ch_wall_us(env) / 1000000) {
        base_status_free(&status);
        status =
            base_status_make(BASE_UNAUTHENTICATED, "the certificate in %s has expired", folder);
    }
    if (!base_failed(status))
        status = clu_credentials_store(env, folder, reply);
    if (base_failed(status)) {
        *again = ch_servers_refused() != refused &&
                 clu_credentials_learn_masters(env, folder, own.facts.identity.cell);
    } else {
        *again = reply->rotating && (reply->version != *version || reply->certificate.len > 0);
        *version = reply->version;
    }
    base_arena_free(&arena);
    return status;
}

struct base_status clu_credentials_refresh(struct ch_env *env, const char *folder,
                                           struct ch_leader *master, uint32_t wait_ms,
                                           uint64_t *version)
{
    for (int round = 1;; round++) {
        bool again;
        struct base_status status =
            refresh_once(env, folder, master, round == 1 ? wait_ms : 0, version, &again);

        if (!again || round == ROUNDS_MAX || (round > 1 && base_failed(status)))
            return status;
        base_status_free(&status);
    }
}
