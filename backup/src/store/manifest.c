/* manifest.c: writes, finds and deletes backups. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/levels.h"
#include "chassis/version.h"
#include "cipher.h"
#include "lease.h"
#include "store.h"

#define BACKUPS "backups"

enum { LEFT_OUT_SHOWN = 5, TEXT_SHOWN = 600 };

static const char *object_of(struct base_arena *arena, const char *name)
{
    return base_arena_printf(arena, BACKUPS "/%s", name);
}

struct base_status bak__manifest_write(struct bak_store *store, const char *name,
                                       const bak_manifest *manifest)
{
    struct base_arena arena = { 0 };
    struct base_buf bytes = { 0 };
    char chunk[BAK__NAME_MAX];
    uint8_t digest[BAK__DIGEST];
    size_t stored;
    ch_proto_encode(&manifest->base, &bytes);
    struct base_status status = bak__chunk_put(store, base_buf_bytes(&bytes), digest, &stored);
    if (!base_failed(status)) /* the chunks first */
        status = bak__settle(store);
    if (!base_failed(status)) {
        bak__chunk_name(digest, chunk);
        status = bak__put(store, object_of(&arena, name), base_bytes_str(strrchr(chunk, '/') + 1));
    }
    if (!base_failed(status))
        status = bak__settle(store);
    base_buf_free(&bytes);
    base_arena_free(&arena);
    return base_status_wrap(status, "write the manifest");
}

/* A name like those that Strata gives is a backup, however damaged. Any other file is a renamed
 * backup if it has the size of one, and else somebody's own, such as notes.txt. */
static CH_WAITS struct base_status is_backup(struct bak_store *store, const char *dir,
                                             const char *name, struct base_arena *arena, bool *is)
{
    uint64_t size = 0;
    *is = base_status_drop(bak__name_check(name)) == BASE_OK &&
          !ch_objects_is_system_name(base_bytes_str(name));
    if (!*is || (isdigit(*name) && strchr(name, '-') && !strchr(name, '.')))
        return BASE_STATUS_OK;
    struct base_status status =
        bak__size(store, base_arena_printf(arena, "%s/%s", dir, name), &size);
    if (!base_failed(status)) /* otherwise it may be one, and its reader reports the error */
        *is = size == 2 * BAK__DIGEST || size == 2 * BAK__DIGEST + BAK__CIPHER_OVERHEAD;
    return base_status_unless(base_status_unless(status, BASE_NOT_FOUND), BASE_PERMISSION_DENIED);
}

struct base_status bak__backups_in(struct bak_store *store, const char *dir,
                                   struct base_arena *arena, char ***names, size_t *count)
{
    size_t listed;
    *count = 0;
    BASE_TRY(bak__list(store, dir, arena, names, &listed));
    for (size_t i = 0; i < listed; i++) {
        bool is;
        BASE_TRY(is_backup(store, dir, (*names)[i], arena, &is));
        if (is)
            (*names)[(*count)++] = (*names)[i];
    }
    return BASE_STATUS_OK;
}

struct base_status bak_list(struct bak_store *store, struct base_arena *arena, char ***names,
                            size_t *count)
{
    return bak__backups_in(store, BACKUPS, arena, names, count);
}

static CH_WAITS struct base_status read_manifest(struct bak_store *store, const char *name,
                                                 struct base_arena *arena, bak_manifest **manifest,
                                                 uint8_t digest[BAK__DIGEST])
{
    struct base_buf bytes = { 0 };
    BASE_TRY(bak__name_check(name));
    struct base_status status = bak__get(store, object_of(arena, name), &bytes);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        return base_status_make(BASE_NOT_FOUND, "there is no such backup in %s", store->where);
    }
    if (!base_failed(status) &&
        !bak__digest_parse(base_bytes_cstr(arena, base_buf_bytes(&bytes)), digest))
        status = base_status_make(BASE_DATA_LOSS, "%s/%s is damaged", store->where,
                                  object_of(arena, name));
    base_buf_clear(&bytes);
    if (!base_failed(status))
        status = bak__chunk_get(store, digest, &bytes);
    if (!base_failed(status))
        status = ch_proto_decode(&strata__backup__v1__manifest__descriptor,
                                 base_bytes_dup(arena, base_buf_bytes(&bytes)), arena,
                                 (ProtobufCMessage **)manifest);
    for (size_t i = 0; !base_failed(status) && i < (*manifest)->n_parts; i++)
        if ((*manifest)->parts[i]->chunks.len % BAK__DIGEST)
            status = base_status_make(BASE_DATA_LOSS, "the manifest is of another version");
    base_buf_free(&bytes);
    return status;
}

struct base_status bak_manifest_read(struct bak_store *store, const char *name,
                                     struct base_arena *arena, bak_manifest **manifest)
{
    uint8_t digest[BAK__DIGEST];
    return base_status_wrap(read_manifest(store, name, arena, manifest, digest), "backup %s", name);
}

struct base_status bak_level_check(const bak_manifest *manifest)
{
    return ch_level_known("the backup", manifest->level, ch_bytes_of(manifest->version));
}

struct base_status bak__left_out_status(const bak_manifest *manifest, const char *begin)
{
    struct base_arena arena = { 0 };
    const char *text = begin;
    for (size_t i = 0; i < manifest->n_left_out && i < LEFT_OUT_SHOWN; i++)
        text = base_arena_printf(
            &arena, "%s%s %s (%s)", text, i ? "," : "",
            base_bytes_show(&arena, ch_bytes_of(manifest->left_out[i]->name), TEXT_SHOWN),
            base_bytes_show(&arena, ch_bytes_of(manifest->left_out[i]->reason), TEXT_SHOWN));
    if (manifest->n_left_out > LEFT_OUT_SHOWN)
        text = base_arena_printf(&arena, "%s, and %zu more", text,
                                 manifest->n_left_out - LEFT_OUT_SHOWN);
    struct base_status status = base_status_make(BASE_FAILED_PRECONDITION, "%s", text);
    base_arena_free(&arena);
    return status;
}

struct base_status bak_check_complete(struct bak_store *store, const char *name)
{
    struct base_arena arena = { 0 };
    bak_manifest *manifest;
    struct base_status status = bak_manifest_read(store, name, &arena, &manifest);
    if (!base_failed(status) && manifest->n_left_out)
        status = bak__left_out_status(manifest, base_arena_printf(&arena, "backup %s lacks", name));
    base_arena_free(&arena);
    return status;
}

/* ---- damaged copies ---- */

bool bak_is_damaged(const bak_manifest *manifest, const char *part)
{
    const struct base_bytes mark = BASE_BYTES_LIT(BAK__ROWS_OF);
    for (size_t i = 0; i < manifest->n_left_out; i++) {
        struct base_bytes name = ch_bytes_of(manifest->left_out[i]->name);
        if (base_bytes_starts_with(name, mark) &&
            (!part ||
             base_bytes_eq_str(base_bytes(name.data + mark.len, name.len - mark.len), part)))
            return true;
    }
    return false;
}

static bool has_sound_copy(const bak_manifest *manifest, const char *part)
{
    for (size_t i = 0; i < manifest->n_parts; i++)
        if (base_bytes_eq_str(ch_bytes_of(manifest->parts[i]->name), part))
            return !bak_is_damaged(manifest, part);
    return false;
}

struct base_status bak_prefer_sound(struct bak_store *store, const char *part,
                                    struct base_arena *arena, const char **name)
{
    bak_manifest *manifest;
    char **names;
    size_t count;
    BASE_TRY(bak_manifest_read(store, *name, arena, &manifest));
    if (!bak_is_damaged(manifest, NULL) || has_sound_copy(manifest, part))
        return BASE_STATUS_OK;
    BASE_TRY(bak_list(store, arena, &names, &count));
    for (bool found = false; !found && count > 0;) {
        struct base_arena scratch = { 0 };
        struct base_status status = bak_manifest_read(store, names[--count], &scratch, &manifest);
        found = !base_failed(status) && has_sound_copy(manifest, part);
        base_arena_free(&scratch);
        BASE_TRY(base_status_unless(base_status_unless(status, BASE_DATA_LOSS), BASE_NOT_FOUND));
        if (found)
            *name = names[count];
    }
    return BASE_STATUS_OK;
}

/* ---- deleting ---- */

static int by_digest(const void *a, const void *b)
{
    return memcmp(a, b, BAK__DIGEST);
}

struct listing {
    struct base_arena arena;
    char **names; /* sorted */
    size_t count;
};

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Lists the backups. A network mount or a gateway can end a listing early without an error, so this
 * fails if one of the `known` backups exists and is not listed. */
static CH_WAITS struct base_status list_checked(struct bak_store *store, const char *const *known,
                                                size_t count, struct listing *all)
{
    BASE_TRY(bak_list(store, &all->arena, &all->names, &all->count));
    for (size_t i = 0; i < count; i++) {
        bool lacks;
        if (all->count && bsearch(&known[i], all->names, all->count, sizeof(*known), by_name))
            continue;
        BASE_TRY(is_backup(store, BACKUPS, known[i], &all->arena, &lacks));
        if (lacks)
            BASE_TRY(bak__has(store, object_of(&all->arena, known[i]), &lacks));
        if (lacks)
            return base_status_make(BASE_UNAVAILABLE,
                                    "the listing of %s/" BACKUPS " is incomplete: it lacks %s",
                                    store->where, known[i]);
    }
    return BASE_STATUS_OK;
}

/* A backup of a newer level may depend on any other one, so none is deleted beside it. A manifest
 * that is damaged for good tells no level, and its backup must remain deletable. */
static CH_WAITS struct base_status levels_check(struct bak_store *store, const struct listing *all)
{
    for (size_t i = 0; i < all->count; i++) {
        struct base_arena arena = { 0 };
        bak_manifest *manifest;
        struct base_status status = bak_manifest_read(store, all->names[i], &arena, &manifest);
        if (!base_failed(status))
            status = base_status_wrap(bak_level_check(manifest), "backup %s", all->names[i]);
        else if (status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED &&
                 status.code != BASE_CANCELLED)
            base_status_free(&status);
        base_arena_free(&arena);
        BASE_TRY(base_status_wrap(status, "nothing was deleted"));
    }
    return BASE_STATUS_OK;
}

/* A field that this version does not know may name chunks. */
static bool is_newer(const bak_manifest *manifest)
{
    for (size_t i = 0; i < manifest->n_parts; i++)
        if (manifest->parts[i]->base.n_unknown_fields)
            return true;
    return manifest->base.n_unknown_fields > 0 || manifest->level > ch_program_level();
}

/* The digests that some backup needs, sorted. */
static CH_WAITS struct base_status find_needed(struct bak_store *store,
                                               const struct listing *earlier,
                                               struct base_buf *needed)
{
    struct base_arena arena = { 0 };
    struct listing all = { 0 };
    struct base_status status =
        list_checked(store, (const char *const *)earlier->names, earlier->count, &all);
    for (size_t i = 0; i < all.count && !base_failed(status); i++) {
        bak_manifest *manifest;
        uint8_t digest[BAK__DIGEST];
        status = base_status_wrap(read_manifest(store, all.names[i], &arena, &manifest, digest),
                                  "backup %s", all.names[i]);
        if (!base_failed(status) && is_newer(manifest))
            status = base_status_make(BASE_FAILED_PRECONDITION,
                                      "a newer version made backup %s, so delete with that version",
                                      all.names[i]);
        if (base_failed(status))
            break;
        base_buf_put(needed, digest, BAK__DIGEST);
        for (size_t k = 0; k < manifest->n_parts; k++)
            base_buf_put_bytes(needed, ch_bytes_of(manifest->parts[k]->chunks));
        base_arena_reset(&arena);
    }
    if (needed->len)
        qsort(needed->data, needed->len / BAK__DIGEST, BAK__DIGEST, by_digest);
    base_arena_free(&all.arena);
    base_arena_free(&arena);
    return status;
}

/* Removes what lies in one folder of chunks and is not needed. */
static CH_WAITS struct base_status clean_folder(struct bak_store *store, const char *folder,
                                                size_t digits, const struct base_buf *needed,
                                                const struct bak__lease *lease)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count = 0;
    struct base_status status = bak__list(store, folder, &arena, &names, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        uint8_t digest[BAK__DIGEST];
        store->steps++;
        if (!bak__is_hex(names[i], digits))
            continue;
        if (bak__digest_parse(names[i], digest) && needed->len &&
            bsearch(digest, needed->data, needed->len / BAK__DIGEST, BAK__DIGEST, by_digest))
            continue;
        status = bak__lease_check(lease);
        if (!base_failed(status))
            status = bak__remove(store, base_arena_printf(&arena, "%s/%s", folder, names[i]));
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status clean(struct bak_store *store, const struct listing *earlier,
                                         const struct bak__lease *lease)
{
    struct base_buf needed = { 0 };
    struct base_status status = find_needed(store, earlier, &needed);
    for (unsigned i = 0; i < 256 && !base_failed(status); i++) {
        char folder[16];
        snprintf(folder, sizeof(folder), "chunks/%02x", i);
        status = clean_folder(store, folder, 2 * BAK__DIGEST, &needed, lease);
    }
    if (!base_failed(status)) /* what killed backups left in a folder */
        status = clean_folder(store, "unfinished", BAK__ID_DIGITS, &(struct base_buf){ 0 }, lease);
    base_buf_free(&needed);
    return status;
}

static CH_WAITS struct base_status remove_backup(struct bak_store *store, const char *name)
{
    BASE_TRY(bak__name_check(name));
    struct base_arena arena = { 0 };
    const char *object = object_of(&arena, name);
    bool there = false;
    struct base_status status = bak__has(store, object, &there);
    if (!base_failed(status) && !there)
        status = base_status_make(BASE_NOT_FOUND, "there is no such backup in %s", store->where);
    if (!base_failed(status))
        status = bak__remove(store, object);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status clean_alone(struct bak_store *store,
                                               const struct listing *earlier, bool *kept)
{
    struct bak__lease lease;
    /* Or a power cut could bring a deleted backup back, without its chunks. */
    BASE_TRY(bak__settle(store));
    BASE_TRY(bak__lease_take(&lease, store, "delete"));
    struct base_status status = bak__lease_others(store, "backup", false, kept);
    if (!base_failed(status) && !*kept)
        status = clean(store, earlier, &lease);
    bak__lease_free(&lease);
    return status;
}

struct base_status bak__delete_all(struct bak_store *store, const char *const *names, size_t count,
                                   bool *kept)
{
    struct listing before = { 0 };
    struct base_status status = list_checked(store, names, count, &before);
    if (!base_failed(status) && count)
        status = levels_check(store, &before);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = base_status_wrap(remove_backup(store, names[i]), "delete backup %s", names[i]);
    if (!base_failed(status)) {
        status = clean_alone(store, &before, kept);
        if (count)
            status = base_status_wrap(status, "delete backup %s: it is deleted, but chunks stay",
                                      names[count - 1]);
    }
    base_arena_free(&before.arena);
    return status;
}

struct base_status bak__clean(struct bak_store *store, bool *kept)
{
    return bak__delete_all(store, NULL, 0, kept);
}

struct base_status bak_delete(struct bak_store *store, const char *name, bool *kept)
{
    return bak__delete_all(store, &name, 1, kept);
}
