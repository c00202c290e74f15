/* encrypted.c: the choice between an encrypted store (cipher.h) and a plain one (backup/key.h).
 *
 * All objects lie below TARGET/encrypted-v1, in the layout of store.h. Releases up to 1.1.0 never
 * look there, so their deletion of unneeded chunks cannot reach them. One more object is empty, and
 * only its name counts: keys/ID says which key the target has. It turns a wrong or missing key into
 * a clear error. Nothing is trusted because of it, and the backups can be read without it. */
#include "cipher.h"

#define ENCRYPTED "encrypted-v1"
#define BACKUPS "backups"
#define REFUSE(...) base_status_make(BASE_FAILED_PRECONDITION, __VA_ARGS__)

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
    BASE_TRY(bak__list(top, ENCRYPTED "/" BAK__KEYS, arena, &s->ids, &count));
    for (size_t i = 0; i < count; i++)
        if (bak__is_hex(s->ids[i], BAK_KEY_ID_DIGITS))
            s->ids[s->id_count++] = s->ids[i];
    BASE_TRY(bak__backups_in(top, ENCRYPTED "/" BACKUPS, arena, &s->backups, &s->backup_count));
    char **plain;
    return bak_list(top, arena, &plain, &s->plain_count);
}

/* A key that the target does not name is still right if it authenticates one of the backups. */
static CH_WAITS struct base_status key_check(struct bak_store *e, const struct survey *s,
                                             struct base_arena *arena)
{
    for (size_t i = 0; i < s->id_count; i++)
        e->marked |= strcmp(s->ids[i], e->key->id) == 0;
    if (e->marked || (!s->id_count && !s->backup_count))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < s->backup_count; i++) {
        struct base_buf digest = { 0 };
        struct base_status status =
            bak__get(e, base_arena_printf(arena, BACKUPS "/%s", s->backups[i]), &digest);
        base_buf_free(&digest);
        if (status.code != BASE_DATA_LOSS && status.code != BASE_NOT_FOUND)
            return status;
        base_status_free(&status);
    }
    return REFUSE("wrong key: %s is encrypted with %s%s, not with key %s. A new key needs a new "
                  "target",
                  s->where, s->id_count ? "key " : "another key", s->id_count ? s->ids[0] : "",
                  e->key->id);
}

static CH_WAITS struct base_status encrypted_open(struct ch_env *env, const struct survey *s,
                                                  const bak_s3_access *s3,
                                                  const struct bak_key *key,
                                                  struct base_arena *arena,
                                                  struct bak_store **store)
{
    struct bak_store *e;
    BASE_TRY(bak_store_open(env, base_arena_printf(arena, "%s/" ENCRYPTED, s->where), s3, &e));
    e->key = memcpy(BASE_NEW(&e->arena, struct bak_key), key, sizeof(*key));
    struct base_status status = key_check(e, s, arena);
    if (base_failed(status))
        bak_store_close(e);
    else
        *store = e;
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
