/* expiry.c: see expiry.h. */
#include "expiry.h"

#include "base/codec.h"
#include "chassis/log.h"

/* One of the schedule's backups. */
struct own {
    const char *name;
    int64_t begun_s;
    uint64_t lacks; /* a hash of the names of what was left out */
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
    for (size_t i = 0; i < manifest->n_left_out; i++)
        own.lacks +=
            base_hash(manifest->left_out[i]->name.data, manifest->left_out[i]->name.len, 0);
    BASE_GROW(&x->arena, x->own, x->count);
    x->own[x->count++] = own;
}

static CH_WAITS struct base_status find_own(struct expiring *x, struct bak_store *store,
                                            struct base_bytes owner, const char *newest)
{
    char **names;
    size_t count;
    BASE_TRY(bak_list(store, &x->arena, &names, &count));
    for (size_t i = 0; i < count && strcmp(names[i], newest) <= 0; i++) {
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

static void choose_complete(struct expiring *x, const bak_schedule *schedule)
{
    int64_t *begun_s = BASE_NEW_ARRAY(&x->arena, int64_t, x->count);
    const char **names = BASE_NEW_ARRAY(&x->arena, const char *, x->count);
    size_t count = 0;
    for (size_t i = 0; i < x->count; i++) {
        if (bak_is_partial(x->own[i].name))
            continue;
        names[count] = x->own[i].name;
        begun_s[count++] = x->own[i].begun_s;
    }
    for (size_t i = 0, expired = bak_expired(schedule, begun_s, count); i < expired; i++)
        x->expired[x->expired_count++] = names[i];
}

static void choose(struct expiring *x, const struct bak_plan *plan, const char *newest)
{
    const char *good = base_bytes_cstr(&x->arena, ch_bytes_of(plan->record->good));
    x->expired = BASE_NEW_ARRAY(&x->arena, const char *, x->count);
    if (strcmp(good, newest) == 0)
        choose_complete(x, plan->schedule);
    for (size_t i = 0; i + 1 < x->count; i++) {
        const struct own *own = &x->own[i];
        bool not_good = bak_is_partial(own->name) || (*good && strcmp(own->name, good) > 0),
             replaced = strcmp(own->name, good) < 0 || own->lacks == own[1].lacks;
        if (not_good && replaced &&
            x->own[x->count - 1].begun_s - own->begun_s > plan->schedule->keep_s)
            x->expired[x->expired_count++] = own->name;
    }
}

struct base_status bak__expire(struct bak_store *store, const struct bak_plan *plan,
                               const char *newest)
{
    struct expiring x = { 0 };
    bool kept;
    struct base_status status = find_own(&x, store, ch_bytes_of(plan->schedule->owner), newest);
    /* If somebody has deleted it meanwhile, the others are needed. */
    if (!base_failed(status) && x.count && strcmp(x.own[x.count - 1].name, newest) == 0)
        choose(&x, plan, newest);
    if (x.expired_count)
        status = bak__delete_all(store, x.expired, x.expired_count, &kept);
    for (size_t i = 0; i < x.expired_count && !base_failed(status); i++)
        ch_info(store->env, "backup %s has expired", x.expired[i]);
    base_arena_free(&x.arena);
    return status;
}
