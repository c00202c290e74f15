/* store.c: a target as objects (chassis/objects.h). Each temporary file has a name of its own below
 * unfinished/, because several processes may write the same object. */
#include "store.h"

#include <inttypes.h>
#include <stdlib.h>

#include "chassis/objects.h"

#define UNFINISHED "unfinished"

enum { PUT_TRIES = 3 };

struct plain {
    struct bak_store store;
    struct ch_objects objects;
    struct base_arena arena;
};

static struct ch_objects objects_of(struct bak_store *store)
{
    return ((struct plain *)store)->objects;
}

static const char *path_of(struct bak_store *store, struct base_arena *arena, const char *name)
{
    return base_arena_printf(arena, "%s/%s", store->where, name);
}

/* A deletion may take the temporary file for one that a killed backup has left. */
static CH_WAITS struct base_status put(struct bak_store *store, const char *name,
                                       struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    int tries = 0;
    do {
        const char *temporary = base_arena_printf(&arena, "%s/" UNFINISHED "/%016" PRIx64,
                                                  store->where, ch_random(store->env));
        base_status_free(&status);
        status = ch_object_put(objects_of(store), path_of(store, &arena, name), temporary, bytes);
    } while (status.code == BASE_NOT_FOUND && ++tries < PUT_TRIES);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status get(struct bak_store *store, const char *name,
                                       struct base_buf *out)
{
    struct base_arena arena = { 0 };
    struct base_status status =
        ch_object_get(objects_of(store), path_of(store, &arena, name), BAK__OBJECT_MAX, out);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status has(struct bak_store *store, const char *name, bool *has)
{
    struct base_arena arena = { 0 };
    uint64_t size;
    struct base_status status =
        ch_object_size(objects_of(store), path_of(store, &arena, name), &size);
    base_arena_free(&arena);
    *has = !base_failed(status);
    return base_status_unless(status, BASE_NOT_FOUND);
}

static CH_WAITS struct base_status remove_object(struct bak_store *store, const char *name)
{
    struct base_arena arena = { 0 };
    struct base_status status = ch_object_remove(objects_of(store), path_of(store, &arena, name));
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status list(struct bak_store *store, const char *folder,
                                        struct base_arena *arena, char ***names, size_t *count)
{
    return ch_objects_names(objects_of(store), path_of(store, arena, folder), arena, names, count);
}

/* Each file's content was synced before the file got its name. This syncs the names: the folders,
 * in an order in which a removed name cannot come back. */
static CH_WAITS struct base_status settle(struct bak_store *store)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count;
    if (objects_of(store).bucket) /* there, the list would have every chunk */
        return BASE_STATUS_OK;
    struct base_status status =
        ch_objects_sync(objects_of(store), path_of(store, &arena, UNFINISHED));
    if (!base_failed(status))
        status = list(store, "chunks", &arena, &names, &count);
    for (size_t i = 0; !base_failed(status) && i < count; i++)
        status = ch_objects_sync(objects_of(store),
                                 base_arena_printf(&arena, "%s/chunks/%s", store->where, names[i]));
    const char *const folders[] = { path_of(store, &arena, "chunks"),
                                    path_of(store, &arena, "backups"), store->where };
    for (size_t i = 0; i < 3 && !base_failed(status); i++)
        status = base_status_unless(ch_objects_sync(objects_of(store), folders[i]), BASE_NOT_FOUND);
    base_arena_free(&arena);
    return status;
}

static void close_plain(struct bak_store *store)
{
    ch_objects_close(objects_of(store));
    base_arena_free(&((struct plain *)store)->arena);
    free(store);
}

static const struct bak__store_kind plain_kind = { put,  get,    has,        remove_object,
                                                   list, settle, close_plain };

/* ---- opening ---- */

static bak_s3_access *message_of(struct ch_s3_access found, struct base_arena *arena)
{
    bak_s3_access *access = CH_MESSAGE(arena, bak_s3_access, strata__backup__v1__s3_access);
    access->endpoint = ch_data_of(found.endpoint);
    access->region = ch_data_of(found.region);
    access->key_id = ch_data_of(found.key_id);
    access->secret = ch_data_of(found.secret);
    access->session_token = ch_data_of(found.session_token);
    access->options = found.options;
    return access;
}

bak_s3_access *bak_s3_from_environment(struct base_arena *arena)
{
    return message_of(ch_s3_access_from_environment(arena), arena);
}

struct base_status bak_s3_for_cluster(struct ch_env *env, uint32_t level, struct base_arena *arena,
                                      bak_s3_access **access)
{
    struct ch_s3_access found;
    BASE_TRY(ch_s3_access_for_cluster(env, level, arena, &found));
    *access = message_of(found, arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status plain_open(struct plain *p, const bak_s3_access *s3)
{
    const char *where = p->store.where;
    struct ch_s3_access given;
    if (ch_s3_is_url(where) && (!strcspn(where + strlen(CH_S3_SCHEME), "/") ||
                                where[strspn(where, BAK__PLAIN ":/")] || strstr(where, "/.")))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "a target is s3://BUCKET/PREFIX, of letters, digits and . - _ / "
                                "but no dot behind a slash");
    if (s3)
        given = (struct ch_s3_access){ ch_bytes_of(s3->endpoint),      ch_bytes_of(s3->region),
                                       ch_bytes_of(s3->key_id),        ch_bytes_of(s3->secret),
                                       ch_bytes_of(s3->session_token), s3->options };
    BASE_TRY(ch_objects_open(p->store.env, where, s3 ? &given : NULL, &p->objects));
    BASE_TRY(ch_objects_make(p->objects, where));
    /* This needs no sync, which a read-only medium may refuse. */
    return p->objects.bucket ? BASE_STATUS_OK
                             : ch_dir_make(p->store.env, path_of(&p->store, &p->arena, UNFINISHED));
}

struct base_status bak_store_open(struct ch_env *env, const char *target, const bak_s3_access *s3,
                                  struct bak_store **store)
{
    if (strstr(target, "://") && !ch_s3_is_url(target))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s is neither a directory nor s3://BUCKET/PREFIX", target);
    struct plain *p = base_calloc(1, sizeof(*p));
    p->store = (struct bak_store){ &plain_kind, env, ch_objects_trim(&p->arena, target) };
    struct base_status status = plain_open(p, s3);
    if (base_failed(status))
        close_plain(&p->store);
    else
        *store = &p->store;
    return base_status_wrap(status, "open the backups in %s", target);
}

void bak_store_close(struct bak_store *store)
{
    if (store)
        store->kind->close(store);
}
