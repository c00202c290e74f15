/* lease.c: see lease.h. */
#include "lease.h"

#include <inttypes.h>
#include <stdio.h>

enum { LOOK_MS = 500 };

static bool is_trusted(const struct bak__lease *lease)
{
    return ch_now(lease->store->env) - lease->renewed < BAK__TRUST_S * CH_S;
}

static void new_name(const struct bak__lease *lease, char name[BAK__NAME_MAX])
{
    snprintf(name, BAK__NAME_MAX, BAK__LEASES "/%s-%016" PRIx64, lease->kind,
             ch_random(lease->store->env));
}

static CH_WAITS void remove_former(struct bak__lease *lease)
{
    if (*lease->former)
        base_status_drop(bak__remove(lease->store, lease->former));
}

/* The last name stays for one more period. Otherwise a listing under way could miss both. */
static CH_WAITS struct base_status renew_empty(struct bak__lease *lease)
{
    char name[BAK__NAME_MAX];
    new_name(lease, name);
    remove_former(lease);
    BASE_TRY(bak__put(lease->store, name, BASE_BYTES_EMPTY));
    memcpy(lease->former, lease->name, sizeof(name));
    memcpy(lease->name, name, sizeof(name));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status renew(struct bak__lease *lease)
{
    struct ch_env *env = lease->store->env;
    ch_time now = ch_now(env);
    uint64_t value = ch_random(env);
    struct base_status status =
        bak__put(lease->store, lease->name, base_bytes(&value, sizeof(value)));
    if (status.reason == BASE_REASON_NO_SPACE && strcmp(lease->kind, "delete") == 0) {
        base_status_free(&status);
        status = renew_empty(lease);
    }
    if (!base_failed(status) && is_trusted(lease)) /* after a lapse, chunks may be gone */
        lease->renewed = now;
    return status;
}

static void run_renewing(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak__lease *lease = arg;
    struct ch_env *env = lease->store->env;
    while (ch_sleep_until(env, ch_in(env, BAK__RENEW_S * CH_S)) != CH_CANCELLED)
        base_status_drop(renew(lease)); /* a lease that is not renewed is not trusted */
}

struct base_status bak__lease_take(struct bak__lease *lease, struct bak_store *store,
                                   const char *kind)
{
    *lease = (struct bak__lease){ .store = store, .kind = kind, .renewed = ch_now(store->env) };
    new_name(lease, lease->name);
    ch_gate_init(&lease->gate, store->env, "backup lease");
    BASE_TRY(renew(lease));
    return ch_gate_spawn(&lease->gate, "backup lease", run_renewing, lease);
}

struct base_status bak__lease_check(const struct bak__lease *lease)
{
    if (is_trusted(lease))
        return BASE_STATUS_OK;
    return base_status_make(BASE_ABORTED,
                            "%s was out of reach for %d s, and somebody else may have changed it. "
                            "Run this again",
                            lease->store->where, BAK__TRUST_S);
}

void bak__lease_free(struct bak__lease *lease)
{
    ch_gate_stop(&lease->gate);
    remove_former(lease);
    base_status_drop(bak__remove(lease->store, lease->name));
}

/* ---- others ---- */

/* Watches one lease until it is renewed (*alive) or gone. */
static CH_WAITS struct base_status watch(struct bak_store *store, const char *name, bool *alive)
{
    struct base_buf first = { 0 }, now = { 0 };
    ch_time dead = ch_in(store->env, BAK__DEAD_S * CH_S);
    struct base_status status = bak__get(store, name, &first);
    *alive = false;
    while (!base_failed(status) && !*alive) {
        if (ch_now(store->env) >= dead) {
            status = bak__remove(store, name);
            break;
        }
        if (ch_sleep_until(store->env, ch_in(store->env, LOOK_MS * CH_MS)) == CH_CANCELLED)
            status = ch_outcome_status(CH_CANCELLED, "watch a lease");
        base_buf_clear(&now);
        if (!base_failed(status))
            status = bak__get(store, name, &now);
        *alive =
            !base_failed(status) && !base_bytes_eq(base_buf_bytes(&first), base_buf_bytes(&now));
    }
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    base_buf_free(&first);
    base_buf_free(&now);
    return status;
}

struct base_status bak__lease_others(struct bak_store *store, const char *kind, bool until_gone,
                                     bool *others)
{
    struct base_status status;
    size_t found;
    do {
        struct base_arena arena = { 0 };
        char **names;
        size_t count;
        found = 0;
        *others = false;
        status = bak__list(store, BAK__LEASES, &arena, &names, &count);
        if (!base_failed(status) && !count && !until_gone)
            status = base_status_make(BASE_UNAVAILABLE,
                                      "the listing of %s/" BAK__LEASES
                                      " is incomplete: it lacks this deletion's lease",
                                      store->where);
        for (size_t i = 0; i < count && !base_failed(status) && !*others; i++) {
            size_t len = strlen(kind);
            if (strncmp(names[i], kind, len) != 0 || names[i][len] != '-' ||
                !bak__is_hex(names[i] + len + 1, BAK__ID_DIGITS))
                continue;
            found++;
            status = watch(store, base_arena_printf(&arena, BAK__LEASES "/%s", names[i]), others);
        }
        base_arena_free(&arena);
    } while (!base_failed(status) && until_gone && found);
    return status;
}
