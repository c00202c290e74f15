/* encrypted.c: a store that encrypts every object of another store (cipher.h), and the choice
 * between that and a plain one (backup/key.h).
 *
 * All objects lie below TARGET/encrypted-v1, in the layout of store.h. Releases up to 1.1.0 never
 * look there, so their deletion of unneeded chunks cannot reach them. One more object is empty, and
 * only its name counts: keys/ID says which key the target has. It turns a wrong or missing key into
 * a clear error. Nothing is trusted because of it, and the backups can be read without it. */
#include <stdlib.h>

#include "cipher.h"

#define ENCRYPTED "encrypted-v1"
#define KEYS "keys"
#define BACKUPS "backups"
#define REFUSE(...) base_status_make(BASE_FAILED_PRECONDITION, __VA_ARGS__)

struct encrypted {
    struct bak_store store;
    struct bak_store *inner;
    struct bak_key key;
    bool marked; /* keys/ID is there */
};

/* ---- the store ---- */

static struct bak_store *inner_of(struct bak_store *store)
{
    return ((struct encrypted *)store)->inner;
}

/* Only the first write does this, so a command that reads needs no right to write. */
static CH_WAITS struct base_status mark(struct encrypted *e)
{
    struct base_arena arena = { 0 };
    struct base_status status = e->inner->kind->put(
        e->inner, base_arena_printf(&arena, KEYS "/%s", e->key.id), BASE_BYTES_EMPTY);
    e->marked = !base_failed(status);
    base_arena_free(&arena);
    return status;
}

/* It must take no space (lease.h), and a forged one can only make others wait. */
static bool is_empty_lease(const char *name, size_t bytes)
{
    return !bytes && base_bytes_starts_with(base_bytes_str(name), BASE_BYTES_LIT(BAK__LEASES "/"));
}

static CH_WAITS struct base_status put(struct bak_store *store, const char *name,
                                       struct base_bytes bytes)
{
    struct encrypted *e = (struct encrypted *)store;
    struct base_buf object = { 0 };
    if (!e->marked)
        BASE_TRY(mark(e));
    if (!is_empty_lease(name, bytes.len))
        bak__encrypt(&e->key, name, bytes, &object);
    struct base_status status = e->inner->kind->put(e->inner, name, base_buf_bytes(&object));
    base_buf_free(&object);
    return status;
}

static CH_WAITS struct base_status get(struct bak_store *store, const char *name,
                                       struct base_buf *out)
{
    struct base_buf object = { 0 };
    struct base_status status = inner_of(store)->kind->get(inner_of(store), name, &object);
    if (!base_failed(status) && !is_empty_lease(name, object.len) &&
        !bak__decrypt(store->key, name, base_buf_bytes(&object), out))
        status = base_status_make(BASE_DATA_LOSS,
                                  "%s/%s fails authentication: it is damaged, forged or renamed. "
                                  "Replace it by an intact copy, or delete it",
                                  store->where, name);
    base_buf_free(&object);
    return status;
}

static CH_WAITS struct base_status has(struct bak_store *store, const char *name, bool *has)
{
    return inner_of(store)->kind->has(inner_of(store), name, has);
}

static CH_WAITS struct base_status remove_object(struct bak_store *store, const char *name)
{
    return inner_of(store)->kind->remove(inner_of(store), name);
}

static CH_WAITS struct base_status list(struct bak_store *store, const char *folder,
                                        struct base_arena *arena, char ***names, size_t *count)
{
    return inner_of(store)->kind->list(inner_of(store), folder, arena, names, count);
}

static CH_WAITS struct base_status settle(struct bak_store *store)
{
    return inner_of(store)->kind->settle(inner_of(store));
}

static CH_WAITS void close_encrypted(struct bak_store *store)
{
    bak_store_close(inner_of(store));
    free(store);
}

static const struct bak__store_kind encrypted_kind = {
    put, get, has, remove_object, list, settle, close_encrypted
};

/* ---- opening ---- */

/* What a target holds, by the names of its objects. */
struct survey {
    const char *where;
    char **ids, **backups; /* of keys, and of encrypted backups */
    size_t id_count, backup_count, plain_count;
};

static CH_WAITS struct base_status survey_take(struct bak_store *top, struct base_arena *arena,
                                               struct survey *s)
{
    size_t count = 0;
    s->where = base_arena_strdup(arena, top->where);
    BASE_TRY(top->kind->list(top, ENCRYPTED "/" KEYS, arena, &s->ids, &count));
    for (size_t i = 0; i < count; i++)
        if (bak__is_hex(s->ids[i], BAK_KEY_ID_DIGITS))
            s->ids[s->id_count++] = s->ids[i];
    BASE_TRY(top->kind->list(top, ENCRYPTED "/" BACKUPS, arena, &s->backups, &count));
    for (size_t i = 0; i < count; i++)
        if (base_status_drop(bak__name_check(s->backups[i])) == BASE_OK)
            s->backups[s->backup_count++] = s->backups[i];
    char **plain;
    return bak_list(top, arena, &plain, &s->plain_count);
}

/* A key that the target does not name is still right if it authenticates one of the backups. */
static CH_WAITS struct base_status key_check(struct encrypted *e, const struct survey *s,
                                             struct base_arena *arena)
{
    for (size_t i = 0; i < s->id_count; i++)
        e->marked |= strcmp(s->ids[i], e->key.id) == 0;
    if (e->marked || (!s->id_count && !s->backup_count))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < s->backup_count; i++) {
        struct base_buf digest = { 0 };
        struct base_status status =
            get(&e->store, base_arena_printf(arena, BACKUPS "/%s", s->backups[i]), &digest);
        base_buf_free(&digest);
        if (status.code != BASE_DATA_LOSS && status.code != BASE_NOT_FOUND)
            return status;
        base_status_free(&status);
    }
    return REFUSE("wrong key: %s is encrypted with %s%s, not with key %s. A new key needs a new "
                  "target",
                  s->where, s->id_count ? "key " : "another key", s->id_count ? s->ids[0] : "",
                  e->key.id);
}

static CH_WAITS struct base_status encrypted_open(struct ch_env *env, const struct survey *s,
                                                  const bak_s3_access *s3,
                                                  const struct bak_key *key,
                                                  struct base_arena *arena,
                                                  struct bak_store **store)
{
    struct bak_store *inner;
    BASE_TRY(bak_store_open(env, base_arena_printf(arena, "%s/" ENCRYPTED, s->where), s3, &inner));
    struct encrypted *e = base_calloc(1, sizeof(*e));
    *e = (struct encrypted){
        .store = { .kind = &encrypted_kind, .env = env, .where = inner->where, .key = &e->key },
        .inner = inner,
        .key = *key,
    };
    struct base_status status = key_check(e, s, arena);
    if (base_failed(status))
        close_encrypted(&e->store);
    else
        *store = &e->store;
    return status;
}

struct base_status bak_target_open(struct ch_env *env, const char *target, const bak_s3_access *s3,
                                   const struct bak_key *key, struct base_arena *arena,
                                   struct bak_store **store, const char **warning)
{
    struct bak_store *top;
    struct survey s = { 0 };
    *warning = NULL;
    BASE_TRY(bak_store_open(env, target, s3, &top));
    struct base_status status = survey_take(top, arena, &s);
    bool encrypted = s.id_count || s.backup_count;
    if (!base_failed(status) && !key && !encrypted) {
        *store = top;
        return BASE_STATUS_OK;
    }
    bak_store_close(top);
    BASE_TRY(status);
    if (!key)
        return REFUSE("%s is encrypted%s%s. Name the key with --key-file", s.where,
                      s.id_count ? " with key " : "", s.id_count ? s.ids[0] : "");
    if (!encrypted && s.plain_count)
        return REFUSE("%s has only unencrypted backups, which a key cannot authenticate. If you "
                      "made them so, use them without --key-file, and give encrypted backups a "
                      "new target",
                      s.where);
    if (s.plain_count)
        *warning = base_arena_printf(arena,
                                     "%s is encrypted, but somebody has written unencrypted "
                                     "backups to %s/" BACKUPS ". They are ignored",
                                     s.where, s.where);
    return encrypted_open(env, &s, s3, key, arena, store);
}
