/* expiry.c: see expiry.h. */
#include "expiry.h"

#include "base/codec.h"
#include "chassis/log.h"

/* One of the schedule's backups. */
struct own {
    const char *name;
    int64_t begun_s;
    uint64_t lacks;  /* a hash of the names of what was left out */
    uint64_t damage; /* a hash of the damaged ranges; 0: there are none */
    bool spared;     /* it is damaged and past its time, but no newer backup replaces it */
};

struct expiring {
    struct base_arena arena;
    struct own *own; /* oldest first */
    size_t count;
    const char **expired;
    size_t expired_count;
};

static void add_own(struct expiring *x, const char *name, const bak_manifest *manifest)
{
    struct own own = { .name = name, .begun_s = manifest->begun_us / 1000000 };
    for (size_t i = 0; i < manifest->n_left_out; i++) {
        const Strata__Backup__V1__LeftOut *left = manifest->left_out[i];
        uint64_t hash = base_hash(left->name.data, left->name.len, 0);
        own.lacks += hash;
        if (base_bytes_starts_with(ch_bytes_of(left->name), BASE_BYTES_LIT(BAK__ROWS_OF)))
            own.damage += base_hash(left->reason.data, left->reason.len, hash);
    }
    BASE_GROW(&x->arena, x->own, x->count);
    x->own[x->count++] = own;
}

static CH_WAITS struct base_status find_own(struct expiring *x, struct bak_store *store,
                                            struct base_bytes owner, const char *newest)
{
    char **names;
    size_t count;
    BASE_TRY(bak_list(store, &x->arena, &names, &count));
    for (size_t i = 0; i < count && (!newest || strcmp(names[i], newest) <= 0); i++) {
        struct base_arena arena = { 0 };
        bak_manifest *manifest;
        struct base_status status = bak_manifest_read(store, names[i], &arena, &manifest);
        if (!base_failed(status) && owner.len &&
            base_bytes_eq(ch_bytes_of(manifest->schedule), owner))
            add_own(x, names[i], manifest);
        base_arena_free(&arena);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

static void choose_complete(struct expiring *x, const bak_schedule *schedule, const char *good)
{
    int64_t *begun_s = BASE_NEW_ARRAY(&x->arena, int64_t, x->count);
    const char **names = BASE_NEW_ARRAY(&x->arena, const char *, x->count);
    size_t count = 0;
    for (size_t i = 0; i < x->count && strcmp(x->own[i].name, good) <= 0; i++) {
        if (bak_is_partial(x->own[i].name))
            continue;
        names[count] = x->own[i].name;
        begun_s[count++] = x->own[i].begun_s;
    }
    for (size_t i = 0, expired = bak_expired(schedule, begun_s, count); i < expired; i++)
        x->expired[x->expired_count++] = names[i];
}

/* A backup before new damage or a new missing part may have the last sound copy of something. So
 * those stay first. Among equals the oldest stay, because damage only grows. */
static void limit_damaged(struct expiring *x)
{
    size_t kept = 0;
    for (int same = 0; same <= 1; same++)
        for (size_t i = 0; i + 1 < x->count; i++) {
            const struct own *own = &x->own[i];
            if (own->spared && (own->lacks == own[1].lacks) == same && ++kept > BAK__DAMAGED_KEPT)
                x->expired[x->expired_count++] = own->name;
        }
}

/* `complete`: the complete backups before `good` may expire too. */
static void choose(struct expiring *x, const bak_schedule *schedule, const char *good,
                   bool complete)
{
    x->expired = BASE_NEW_ARRAY(&x->arena, const char *, x->count);
    if (complete)
        choose_complete(x, schedule, good);
    for (size_t i = 0; i + 1 < x->count; i++) {
        struct own *own = &x->own[i];
        bool not_good = bak_is_partial(own->name) || (*good && strcmp(own->name, good) > 0),
             replaced = strcmp(own->name, good) < 0 ||
                        (own->lacks == own[1].lacks && own->damage == own[1].damage);
        if (!not_good || x->own[x->count - 1].begun_s - own->begun_s <= schedule->keep_s)
            continue;
        own->spared = own->damage && !replaced;
        if (replaced)
            x->expired[x->expired_count++] = own->name;
    }
    limit_damaged(x);
}

static CH_WAITS struct base_status delete_expired(const struct expiring *x, struct bak_store *store)
{
    bool kept;
    BASE_TRY(bak__delete_all(store, x->expired, x->expired_count, &kept));
    for (size_t i = 0; i < x->expired_count; i++)
        ch_info(store->env, "backup %s has expired", x->expired[i]);
    return BASE_STATUS_OK;
}

struct base_status bak__expire(struct bak_store *store, const struct bak_plan *plan,
                               const char *newest)
{
    struct expiring x = { 0 };
    const char *good = base_bytes_cstr(&x.arena, ch_bytes_of(plan->record->good));
    struct base_status status = find_own(&x, store, ch_bytes_of(plan->schedule->owner), newest);
    /* If somebody has deleted it meanwhile, the others are needed. */
    if (!base_failed(status) && x.count && strcmp(x.own[x.count - 1].name, newest) == 0)
        choose(&x, plan->schedule, good, strcmp(good, newest) == 0);
    if (x.expired_count)
        status = delete_expired(&x, store);
    base_arena_free(&x.arena);
    return status;
}

struct base_status bak__expire_when_full(struct bak_store *store, const struct bak_plan *plan,
                                         bool *freed)
{
    struct expiring x = { 0 };
    const char *good = base_bytes_cstr(&x.arena, ch_bytes_of(plan->record->good));
    struct base_status status = find_own(&x, store, ch_bytes_of(plan->schedule->owner), NULL);
    while (x.count && x.own[x.count - 1].begun_s > plan->record->tried_s) /* by a wrong clock */
        x.count--;
    for (size_t i = x.count; !*good && i-- > 0;)
        if (!bak_is_partial(x.own[i].name))
            good = x.own[i].name;
    if (!base_failed(status))
        choose(&x, plan->schedule, good, true);
    if (x.expired_count && *good)
        status = bak_verify(store, good, &(struct bak_options){ .rate = plan->schedule->rate });
    if (x.expired_count && !base_failed(status))
        status = delete_expired(&x, store);
    *freed = x.expired_count && !base_failed(status);
    base_arena_free(&x.arena);
    return status;
}
