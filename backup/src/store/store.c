/* store.c: a target as objects (chassis/objects.h). Each temporary file has a name of its own below
 * unfinished/, because several processes may write the same object. */
#include "store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cipher.h"

#define UNFINISHED "unfinished"

enum { PUT_TRIES = 3 };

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
        status = ch_object_put(store->objects, path_of(store, &arena, name), temporary, bytes);
    } while (status.code == BASE_NOT_FOUND && ++tries < PUT_TRIES);
    base_arena_free(&arena);
    return status;
}

/* It must take no space (lease.h), and a forged one can only make others wait. */
static bool is_empty_lease(const char *name, size_t bytes)
{
    return !bytes && base_bytes_starts_with(base_bytes_str(name), BASE_BYTES_LIT(BAK__LEASES "/"));
}

/* Only the first write names the key, so a command that reads needs no right to write. */
struct base_status bak__put(struct bak_store *store, const char *name, struct base_bytes bytes)
{
    struct base_buf object = { 0 };
    char mark[BAK__NAME_MAX];
    if (store->key && !store->marked) {
        snprintf(mark, sizeof(mark), BAK__KEYS "/%s", store->key->id);
        BASE_TRY(put(store, mark, BASE_BYTES_EMPTY));
        store->marked = true;
    }
    if (!store->key || is_empty_lease(name, bytes.len))
        return put(store, name, bytes);
    bak__encrypt(store->key, name, bytes, &object);
    struct base_status status = put(store, name, base_buf_bytes(&object));
    base_buf_free(&object);
    return status;
}

struct base_status bak__get(struct bak_store *store, const char *name, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    struct base_buf object = { 0 };
    struct base_status status = ch_object_get(store->objects, path_of(store, &arena, name),
                                              BAK__OBJECT_MAX, store->key ? &object : out);
    if (!base_failed(status) && store->key && !is_empty_lease(name, object.len) &&
        !bak__decrypt(store->key, name, base_buf_bytes(&object), out))
        status = base_status_make(BASE_DATA_LOSS,
                                  "%s/%s fails authentication: it is damaged, forged or renamed. "
                                  "Replace it by an intact copy, or delete it",
                                  store->where, name);
    base_buf_free(&object);
    base_arena_free(&arena);
    return status;
}

struct base_status bak__size(struct bak_store *store, const char *name, uint64_t *size)
{
    struct base_arena arena = { 0 };
    struct base_status status = ch_object_size(store->objects, path_of(store, &arena, name), size);
    base_arena_free(&arena);
    return status;
}

struct base_status bak__has(struct bak_store *store, const char *name, bool *has)
{
    uint64_t size;
    struct base_status status = bak__size(store, name, &size);
    *has = !base_failed(status);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status bak__remove(struct bak_store *store, const char *name)
{
    struct base_arena arena = { 0 };
    struct base_status status = ch_object_remove(store->objects, path_of(store, &arena, name));
    base_arena_free(&arena);
    return status;
}

struct base_status bak__list(struct bak_store *store, const char *folder, struct base_arena *arena,
                             char ***names, size_t *count)
{
    return ch_objects_names(store->objects, path_of(store, arena, folder), arena, names, count);
}

/* Each file's content was synced before the file got its name. This syncs the names: the folders,
 * in an order in which a removed name cannot come back. */
struct base_status bak__settle(struct bak_store *store)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count;
    if (store->objects.bucket) /* there, the list would have every chunk */
        return BASE_STATUS_OK;
    struct base_status status = ch_objects_sync(store->objects, path_of(store, &arena, UNFINISHED));
    if (!base_failed(status))
        status = bak__list(store, "chunks", &arena, &names, &count);
    for (size_t i = 0; !base_failed(status) && i < count; i++)
        if (bak__is_hex(names[i], 2))
            status = ch_objects_sync(
                store->objects, base_arena_printf(&arena, "%s/chunks/%s", store->where, names[i]));
    const char *const folders[] = { path_of(store, &arena, "chunks"),
                                    path_of(store, &arena, "backups"), store->where };
    for (size_t i = 0; i < 3 && !base_failed(status); i++)
        status = base_status_unless(ch_objects_sync(store->objects, folders[i]), BASE_NOT_FOUND);
    base_arena_free(&arena);
    return status;
}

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

struct base_status bak_s3_for_cluster(struct ch_env *env, struct base_arena *arena,
                                      bak_s3_access **access)
{
    struct ch_s3_access found;
    BASE_TRY(ch_s3_access_for_cluster(env, arena, &found));
    *access = message_of(found, arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status objects_open(struct bak_store *s, const bak_s3_access *s3)
{
    const char *where = s->where;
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
    BASE_TRY(ch_objects_open(s->env, where, s3 ? &given : NULL, &s->objects));
    BASE_TRY(ch_objects_make(s->objects, where));
    /* This needs no sync, which a read-only medium may refuse. */
    return s->objects.bucket ? BASE_STATUS_OK
                             : ch_dir_make(s->env, path_of(s, &s->arena, UNFINISHED));
}

struct base_status bak_store_open(struct ch_env *env, const char *target, const bak_s3_access *s3,
                                  struct bak_store **store)
{
    if (strstr(target, "://") && !ch_s3_is_url(target))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s is neither a directory nor s3://BUCKET/PREFIX", target);
    struct bak_store *s = base_calloc(1, sizeof(*s));
    s->env = env;
    s->where = ch_objects_trim(&s->arena, target);
    struct base_status status = objects_open(s, s3);
    if (base_failed(status))
        bak_store_close(s);
    else
        *store = s;
    return base_status_wrap(status, "open the backups in %s", target);
}

void bak_store_close(struct bak_store *store)
{
    if (!store)
        return;
    ch_objects_close(store->objects);
    base_arena_free(&store->arena);
    free(store);
}
