/* store.h: a place for objects: a directory or a bucket, and what lies in it.
 *
 *   chunks/ab/ab12…     content, compressed by zlib; its name is the content's SHA-256, in hex
 *   backups/NAME        the SHA-256 of the manifest, which is a chunk itself
 *   leases/KIND-ID      somebody makes a backup, or deletes chunks (lease.h)
 *
 * An object is there wholly or not at all. Names are of [A-Za-z0-9./-]. An encrypted store
 * (encrypted.c) has the same objects, but a keyed digest in place of each SHA-256. */
#ifndef BACKUP_STORE_H
#define BACKUP_STORE_H

#include "backup/backup.h"
#include "chassis/objects.h"

enum {
    BAK__DIGEST = 32,
    BAK__ID_DIGITS = 16, /* in the name of a lease or an unfinished file */
    BAK__NAME_MAX = 128,
    BAK__OBJECT_MAX = 1 << 30,
};

struct bak_store {
    struct ch_env *env;
    char *where;    /* as the user gave it, without a slash at its end */
    uint64_t steps; /* grows with each chunk that is stored, read or considered for deletion */
    const struct bak_key *key; /* of an encrypted store; else NULL */
    bool marked;               /* the object that names this key is there */
    struct ch_objects objects;
    struct base_arena arena;
};
/* As in chassis/objects.h, with names below the target. With a key, they encrypt and decrypt. */
struct base_status bak__put(struct bak_store *store, const char *name,
                            struct base_bytes bytes) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__get(struct bak_store *store, const char *name,
                            struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__size(struct bak_store *store, const char *name,
                             uint64_t *size) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__has(struct bak_store *store, const char *name,
                            bool *has) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__remove(struct bak_store *store, const char *name) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__list(struct bak_store *store, const char *folder, struct base_arena *arena,
                             char ***names, size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Makes durable what others see now: objects that are there, whoever wrote them, and removals. A
 * process that was killed may have left some that a power cut would undo. */
struct base_status bak__settle(struct bak_store *store) CH_WAITS BASE_MUST_CHECK;

/* ---- names (names.c) ---- */
#define BAK__PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define BAK__PARTIAL "-partial" /* the end of a partial backup's name */
#define BAK__ROWS_OF "rows of " /* begins the name of a LeftOut that is a damaged range */
#define BAK__LEASES "leases"
#define BAK__KEYS "keys"
/* INVALID_ARGUMENT: no backup can have this name. */
struct base_status bak__name_check(const char *name) BASE_MUST_CHECK;
/* Only objects with such names are ever cleaned away. A folder of the target may have been replaced
 * by a link to other files. */
bool bak__is_hex(const char *text, size_t digits);

/* ---- chunks (chunk.c) ---- */
/* Stores content unless it is there. *stored: the bytes that were written; 0: it was there. */
struct base_status bak__chunk_put(struct bak_store *store, struct base_bytes content,
                                  uint8_t digest[BAK__DIGEST],
                                  size_t *stored) CH_WAITS BASE_MUST_CHECK;
/* Appends the content to `out`. DATA_LOSS: it is missing, or not what its name says. */
struct base_status bak__chunk_get(struct bak_store *store, const uint8_t digest[BAK__DIGEST],
                                  struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
void bak__chunk_name(const uint8_t digest[BAK__DIGEST], char name[BAK__NAME_MAX]);
bool bak__digest_parse(const char *hex, uint8_t digest[BAK__DIGEST]);

/* ---- manifests (manifest.c) ---- */
/* bak_list for any directory of the target. It needs no key. */
struct base_status bak__backups_in(struct bak_store *store, const char *dir,
                                   struct base_arena *arena, char ***names,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Makes the backup: from here on it exists. */
struct base_status bak__manifest_write(struct bak_store *store, const char *name,
                                       const bak_manifest *manifest) CH_WAITS BASE_MUST_CHECK;
/* FAILED_PRECONDITION, with `begin` and then what the manifest lacks, and why. */
struct base_status bak__left_out_status(const bak_manifest *manifest,
                                        const char *begin) BASE_MUST_CHECK;
/* Deletes the chunks that no backup needs. *kept is as in bak_delete. */
struct base_status bak__clean(struct bak_store *store, bool *kept) CH_WAITS BASE_MUST_CHECK;
/* bak_delete for several backups. It looks for unneeded chunks only once. */
struct base_status bak__delete_all(struct bak_store *store, const char *const *names, size_t count,
                                   bool *kept) CH_WAITS BASE_MUST_CHECK;

#endif
