/* rotation.c: the steps of a rotation (see rotation.h). An administrator takes those that can lock
 * a client out, and the leader takes the others:
 *
 *     CA    SETTLED -begin-> ADDING -> ADDED -switch-> SWITCHING -> SWITCHED -finish-> DROPPING ->
 *           SETTLED. `cancel` leads from ADDING and ADDED to DROPPING.
 *     key   SETTLED -announce-> NEXT -> OLD -> RETIRING -> SETTLED */
#include "rotation.h"

#include <openssl/crypto.h>
#include <stdio.h>

#include "chassis/event.h"
#include "chassis/rotation.h"
#include "chassis/trouble.h"
#include "clustermgr/credentials.h"

enum {
    /* Between an agent's report and the step that relies on it. The machine's other processes read
     * the files within 2 s, and then their calls on old connections have time to end. */
    SETTLE_MS = 4000,
    BUSY_MS = 200,
    IDLE_MS = 5000,
    STALL_MS = 60000, /* a step that waits longer is a trouble */
};
#define ACTION(WHAT) STRATA__CLUSTERMGR__V1__ROTATE_CA_REQUEST__ACTION__##WHAT

static const char trouble[] = "the rotation of the CA or of a key";

/* ---- the CA ---- */

static const char *ca_path(const struct clu_master *master, struct base_arena *arena)
{
    return base_arena_printf(arena, CLU_CA_PATH, master->cell, master->cell);
}

struct clu_ca clu__ca(const struct clu_master *master, struct base_arena *arena)
{
    const struct clu_node *node = clu__node_find(master->state, ca_path(master, arena));
    char *rest;

    if (!node)
        return (struct clu_ca){ CLU_CA(SETTLED) };
    long phase = strtol(base_bytes_cstr(arena, base_buf_bytes(&node->value)), &rest, 10);

    return (struct clu_ca){ (CLU_PB(CaPhase))phase, base_bytes_str(rest + (*rest == '\n')),
                            node->version };
}

/* Fails if the name has changed since `ca` was read. */
static CH_WAITS struct base_status ca_write(struct clu_master *master, const struct clu_ca *ca,
                                            CLU_PB(CaPhase) phase, struct base_bytes first,
                                            struct base_bytes second, struct base_arena *arena)
{
    static const char *const events[] = {
        [CLU_CA(SETTLED)] = "all machines trust one CA again",
        [CLU_CA(ADDING)] = "a new CA is being distributed",
        [CLU_CA(ADDED)] = "all machines trust the new CA",
        [CLU_CA(SWITCHING)] = "the new CA signs certificates",
        [CLU_CA(SWITCHED)] = "all machines have certificates of the new CA",
        [CLU_CA(DROPPING)] = "the CA that does not sign is being removed",
    };

    BASE_TRY(clu__name_set(master, ca_path(master, arena),
                           base_bytes_str(base_arena_printf(arena, "%d\n%.*s%.*s", (int)phase,
                                                            BASE_FMT(first), BASE_FMT(second))),
                           (int64_t)ca->version));
    if (phase != ca->phase)
        ch_event(master->env, CH_LOG_INFO, "%s", events[phase]);
    return BASE_STATUS_OK;
}

/* The CA that does not sign. Empty: there is only one. */
static struct base_bytes ca_second(const struct clu_ca *ca)
{
    struct base_bytes rest = ca->certificates, first;

    return ch_pem_next(&rest, &first) ? rest : BASE_BYTES_EMPTY;
}

struct base_status clu__ca_choose(const struct clu_master *master, struct base_arena *arena,
                                  struct base_bytes *certificates, struct base_bytes *keys)
{
    struct base_bytes wanted = clu__ca(master, arena).certificates, one;
    struct base_bytes have =
        base_bytes_str(base_arena_printf(arena, "%.*s%s", BASE_FMT(*keys), master->new_ca_key));
    const char *chosen = "";

    *certificates = wanted.len ? wanted : ch_certificate_first(*certificates);
    if (wanted.len == 0)
        return BASE_STATUS_OK;
    while (ch_pem_next(&wanted, &one)) {
        struct base_bytes key = ch_key_of(have, one);

        if (key.len == 0)
            return base_status_make(BASE_UNAVAILABLE,
                                    "the leading clustermaster lacks the key of a CA in "
                                    "%s/authority.key",
                                    master->config->credentials);
        chosen = base_arena_printf(arena, "%s%.*s", chosen, BASE_FMT(key));
    }
    *keys = base_bytes_str(chosen);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status file_read(struct clu_master *master, const char *name,
                                             struct base_arena *arena, struct base_bytes *data)
{
    return clu_credentials_read(master->env, master->config->credentials, name, arena, data);
}

/* In the phase ADDING: makes the new CA, unless this leader has its key (invariant 1). */
static CH_WAITS struct base_status ca_make(struct clu_master *master, struct base_arena *arena)
{
    struct ch_credential made;
    struct base_bytes keys, certificates = BASE_BYTES_EMPTY;

    BASE_TRY(file_read(master, "authority.key", arena, &keys));
    struct clu_ca ca = clu__ca(master, arena);
    struct base_bytes old = ch_certificate_first(ca.certificates);

    if (ca.phase != CLU_CA(ADDING) ||
        (ca_second(&ca).len > 0 &&
         base_status_drop(clu__ca_choose(master, arena, &certificates, &keys)) == BASE_OK))
        return BASE_STATUS_OK;
    if (ch_key_of(keys, old).len == 0)
        return base_status_make(BASE_DATA_LOSS, "%s/authority.key lacks the key of the CA",
                                master->config->credentials);
    BASE_TRY(ch_authority_make(master->cell, ch_wall_us(master->env) / 1000000, &made));
    BASE_ASSERT(made.key.len < sizeof(master->new_ca_key));
    snprintf(master->new_ca_key, sizeof(master->new_ca_key), "%.*s",
             BASE_FMT(base_buf_bytes(&made.key)));
    certificates = base_bytes_dup(arena, base_buf_bytes(&made.certificate));
    ch_credential_free(&made);
    return ca_write(master, &ca, CLU_CA(ADDING), old, certificates, arena);
}

static CH_WAITS struct base_status names_clear(struct clu_master *master, const char *folder,
                                               struct base_arena *arena)
{
    const char *prefix = base_arena_printf(arena, "/%s/%s/", master->cell, folder);
    const char *path = NULL;

    do {
        if (path)
            BASE_TRY(base_status_unless(clu__name_delete(master, path), BASE_NOT_FOUND));
        const struct clu_node *node = clu__node_from(master->state, prefix);

        path = node && strncmp(node->path, prefix, strlen(prefix)) == 0
                   ? base_arena_strdup(arena, node->path)
                   : NULL;
    } while (path);
    return BASE_STATUS_OK;
}

/* ---- the leader's own steps ---- */

/* Whether the phase of the CA ends without an administrator. */
static bool ends_by_itself(const struct clu_ca *ca)
{
    return (ca->phase == CLU_CA(ADDING) && ca_second(ca).len > 0) ||
           ca->phase == CLU_CA(SWITCHING) || ca->phase == CLU_CA(DROPPING);
}

/* A step that waits for nobody. */
struct step {
    uint64_t version;        /* of the name that it changes. No other step has the same */
    struct ch_holder holder; /* of kind CH_NOBODY: it is a step of the CA */
    ch_time due;
};
enum { STEPS_MAX = 32 }; /* further keys wait for their turn */

struct steps {
    struct step ready[STEPS_MAX];
    size_t count;
    const char *waits; /* of some step that is not ready; "": there is none */
};

static void step_add(struct steps *steps, const struct steps *before, struct step step,
                     const char *waits)
{
    if (*waits)
        steps->waits = waits;
    if (*waits || steps->count == STEPS_MAX)
        return;
    for (size_t i = 0; i < before->count; i++)
        if (before->ready[i].version == step.version)
            step.due = before->ready[i].due;
    steps->ready[steps->count++] = step;
}

static void steps_plan(struct clu_master *master, struct steps *steps, struct base_arena *arena)
{
    const struct ch_roster *roster = &clu__roster(master)->all;
    struct steps *before = BASE_NEW_ARRAY(arena, struct steps, 1);
    struct clu_ca ca = clu__ca(master, arena);
    ch_time due = ch_in(master->env, SETTLE_MS * CH_MS);

    *before = *steps;
    steps->count = 0;
    steps->waits = "";
    if (ends_by_itself(&ca))
        step_add(steps, before, (struct step){ .version = ca.version, .due = due },
                 clu__ca_waits(master, false, arena));
    for (const struct ch_holder *at = roster->holders; at < roster->holders + roster->count; at++)
        if (at->step != CH_KEY_SETTLED && strcmp(at->identity.cell, master->cell) == 0)
            step_add(steps, before,
                     (struct step){ clu__holder_version(master, &at->identity, arena), *at, due },
                     clu__key_waits(master, at, arena));
}

static CH_WAITS struct base_status step_take(struct clu_master *master, const struct step *step,
                                             struct base_arena *arena)
{
    struct ch_holder holder = step->holder;
    struct clu_ca ca = clu__ca(master, arena);

    if (holder.identity.kind == CH_NOBODY)
        return ca.version != step->version
                   ? BASE_STATUS_OK
                   : ca_write(master, &ca,
                              ca.phase == CLU_CA(ADDING)      ? CLU_CA(ADDED)
                              : ca.phase == CLU_CA(SWITCHING) ? CLU_CA(SWITCHED)
                                                              : CLU_CA(SETTLED),
                              ca.certificates, BASE_BYTES_EMPTY, arena);
    if (holder.step == CH_KEY_NEXT) {
        memcpy(holder.identity.key, step->holder.other_key, CH_FINGERPRINT_MAX);
        memcpy(holder.other_key, step->holder.identity.key, CH_FINGERPRINT_MAX);
    }
    holder.step = holder.step == CH_KEY_RETIRING ? CH_KEY_SETTLED : holder.step + 1;
    BASE_TRY(clu__holder_put(master, &holder, (int64_t)step->version));
    if (holder.step == CH_KEY_SETTLED)
        ch_event(master->env, CH_LOG_INFO, "%s %s has a new key, and the old one is revoked",
                 ch_identity_kind_name(holder.identity.kind), holder.identity.name);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status lead(struct clu_master *master, struct steps *steps,
                                        struct base_arena *arena)
{
    if (clu__ca(master, arena).phase == CLU_CA(ADDING))
        BASE_TRY(ca_make(master, arena));
    steps_plan(master, steps, arena);
    for (size_t i = 0; i < steps->count; i++)
        if (steps->ready[i].due <= ch_now(master->env))
            BASE_TRY(step_take(master, &steps->ready[i], arena));
    if (*steps->waits)
        return base_status_make(BASE_UNAVAILABLE, "%.*s", (int)strcspn(steps->waits, "\n"),
                                steps->waits);
    return BASE_STATUS_OK;
}

static void rotation_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    struct ch_env *env = master->env;
    struct steps *steps = base_calloc(1, sizeof(*steps));
    ch_time failing_since = 0;

    while (!ch_cancelled()) {
        struct base_arena arena = { 0 };
        bool busy = master->term > 0 && clu__rotating(master, &arena);
        struct base_status status = busy ? lead(master, steps, &arena) : BASE_STATUS_OK;

        if (clu__ca(master, &arena).phase != CLU_CA(ADDING))
            OPENSSL_cleanse(master->new_ca_key, sizeof(master->new_ca_key));
        failing_since = !base_failed(status) ? 0 : failing_since ? failing_since : ch_now(env);
        if (!failing_since)
            ch_trouble_over(env, trouble);
        else if (ch_now(env) - failing_since > STALL_MS * CH_MS)
            ch_trouble(env, trouble, "%s; see strata ca", base_status_text(&status));
        base_status_free(&status);
        base_arena_free(&arena);
        if (!busy)
            (void)!ch_cond_wait(&master->changed, ch_in(env, IDLE_MS * CH_MS));
        (void)ch_sleep_until(env, ch_in(env, BUSY_MS * CH_MS));
    }
    OPENSSL_cleanse(master->new_ca_key, sizeof(master->new_ca_key));
    free(steps);
}

/* ---- an administrator's steps ---- */

static struct base_status too_early(const char *why)
{
    return base_status_make(BASE_FAILED_PRECONDITION, "%s; see strata ca", why);
}

static struct base_status nobody_waits(struct clu_master *master, bool force,
                                       struct base_arena *arena)
{
    const char *waits = clu__ca_waits(master, !force, arena);

    if (!*waits)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION, "this step would lock somebody out:\n%s%s",
                            waits,
                            force ? "--force applies only to administrators"
                                  : "--force goes on without administrators, who then join again");
}

static CH_WAITS struct base_status ca_begin(struct clu_master *master, struct base_arena *arena)
{
    struct base_bytes own;

    BASE_TRY(file_read(master, "cell.pem", arena, &own));
    struct clu_ca ca = clu__ca(master, arena);

    if (ca.phase == CLU_CA(ADDING) || ca.phase == CLU_CA(ADDED))
        return BASE_STATUS_OK;
    if (ca.phase != CLU_CA(SETTLED))
        return too_early("the previous rotation is not finished");
    if (!clu__rotating(master, arena)) /* those of holders that are gone would stay for good */
        BASE_TRY(names_clear(master, "rotation", arena));
    return ca_write(master, &ca, CLU_CA(ADDING),
                    ch_certificate_first(ca.version ? ca.certificates : own), BASE_BYTES_EMPTY,
                    arena);
}

static CH_WAITS struct base_status ca_switch(struct clu_master *master, bool force,
                                             struct base_arena *arena)
{
    struct clu_ca ca = clu__ca(master, arena);

    if (ca.phase == CLU_CA(SWITCHING) || ca.phase == CLU_CA(SWITCHED))
        return BASE_STATUS_OK;
    if (ca.phase != CLU_CA(ADDED))
        return too_early("`strata ca rotate` must complete first");
    BASE_TRY(nobody_waits(master, force, arena));
    BASE_TRY(names_clear(master, "joins", arena)); /* a token names the old CA */
    return ca_write(master, &ca, CLU_CA(SWITCHING), ca_second(&ca),
                    ch_certificate_first(ca.certificates), arena);
}

/* Finishing and cancelling both drop the CA that does not sign. */
static CH_WAITS struct base_status ca_drop(struct clu_master *master, bool cancel, bool force,
                                           struct base_arena *arena)
{
    struct clu_ca ca = clu__ca(master, arena);

    if (ca.phase == CLU_CA(DROPPING) || ca.phase == CLU_CA(SETTLED))
        return BASE_STATUS_OK;
    if (cancel && ca.phase != CLU_CA(ADDING) && ca.phase != CLU_CA(ADDED))
        return too_early("the new CA signs already, so the rotation can only be finished");
    if (!cancel && ca.phase != CLU_CA(SWITCHED))
        return too_early("`strata ca switch` must complete first");
    if (!cancel)
        BASE_TRY(nobody_waits(master, force, arena));
    return ca_write(master, &ca, CLU_CA(DROPPING), ch_certificate_first(ca.certificates),
                    BASE_BYTES_EMPTY, arena);
}

static CH_WAITS struct base_status rotate_ca(void *self, struct ch_call *call, const void *message,
                                             void **out)
{
    const CLU_PB(RotateCaRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);

    *out = CLU_NEW(arena, RotateCaReply, rotate_ca_reply);
    BASE_TRY(clu__barrier(self, call));
    if (request->action == ACTION(BEGIN))
        return ca_begin(self, arena);
    if (request->action == ACTION(SWITCH))
        return ca_switch(self, request->force, arena);
    if (request->action == ACTION(FINISH) || request->action == ACTION(CANCEL))
        return ca_drop(self, request->action == ACTION(CANCEL), request->force, arena);
    return base_status_make(BASE_INVALID_ARGUMENT, "action: it is missing or unknown");
}

static CH_WAITS struct base_status announce_key(void *self, struct ch_call *call,
                                                const void *message, void **out)
{
    struct clu_master *master = self;
    const CLU_PB(AnnounceKeyRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    const char *next = clu_str(arena, request->next_key);
    struct ch_identity who;

    *out = CLU_NEW(arena, AnnounceKeyReply, announce_key_reply);
    if (!ch_identity_parse(ch_bytes_of(request->holder), &who) ||
        strcmp(who.cell, master->cell) != 0 || request->next_key.len != CH_FINGERPRINT_MAX - 1 ||
        strspn(next, "0123456789abcdef") != request->next_key.len)
        return base_status_make(BASE_INVALID_ARGUMENT, "holder or next_key is malformed");
    BASE_TRY(clu__barrier(master, call));
    snprintf(who.key, sizeof(who.key), "%s", clu_str(arena, request->current_key));
    const struct ch_holder *found = ch_roster_find(&clu__roster(master)->all, &who);

    if (!found)
        return base_status_make(BASE_NOT_FOUND, "%s is not on the roster with that key", who.name);
    if (strcmp(next, found->identity.key) == 0 || strcmp(next, found->other_key) == 0)
        return BASE_STATUS_OK;
    /* An announced key that the holder has lost may be replaced, but not one that is in use. */
    if (found->step == CH_KEY_RETIRING ||
        strcmp(who.key, found->step == CH_KEY_OLD ? found->other_key : found->identity.key) != 0)
        return too_early("the previous rotation of this key is not finished");
    struct ch_holder holder = *found;

    holder.identity = who;
    holder.step = CH_KEY_NEXT;
    memcpy(holder.other_key, next, sizeof(holder.other_key));
    return clu__holder_put(master, &holder, (int64_t)clu__holder_version(master, &who, arena));
}

static CH_WAITS struct base_status get_rotation(void *self, struct ch_call *call,
                                                const void *message, void **out)
{
    struct clu_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(Rotation) *reply = *out = CLU_NEW(arena, Rotation, rotation);
    struct base_bytes own;

    BASE_TRY(clu__barrier(master, call));
    BASE_TRY(file_read(master, "cell.pem", arena, &own));
    const struct ch_roster *roster = &clu__roster(master)->all;
    struct clu_ca ca = clu__ca(master, arena);

    reply->phase = ca.phase;
    reply->authorities = ch_data_of(ca.version ? ca.certificates : ch_certificate_first(own));
    reply->waits = ch_data_str(
        clu__ca_waits(master, ca.phase == CLU_CA(ADDED) || ca.phase == CLU_CA(SWITCHED), arena));
    reply->keys = BASE_NEW_ARRAY(arena, CLU_PB(Rotation__Key) *, roster->changing + 1);
    for (const struct ch_holder *at = roster->holders; at < roster->holders + roster->count; at++) {
        if (at->step == CH_KEY_SETTLED || strcmp(at->identity.cell, master->cell) != 0)
            continue;
        CLU_PB(Rotation__Key) *key = CLU_NEW(arena, Rotation__Key, rotation__key);

        key->kind = ch_data_str(ch_identity_kind_name(at->identity.kind));
        key->name = clu_data(arena, at->identity.name);
        key->waits = ch_data_str(clu__key_waits(master, at, arena));
        reply->keys[reply->n_keys++] = key;
    }
    return BASE_STATUS_OK;
}

struct base_status clu__rotation_start(struct clu_master *master)
{
    ch_server_handle(master->server, CLU_METHOD(roster, ROSTER__ROTATE_CA), rotate_ca, master);
    ch_server_handle(master->server, CLU_METHOD(roster, ROSTER__ANNOUNCE_KEY), announce_key,
                     master);
    ch_server_handle(master->server, CLU_METHOD(roster, ROSTER__GET_ROTATION), get_rotation,
                     master);
    return ch_gate_spawn(&master->gate, "rotation", rotation_fiber, master);
}
