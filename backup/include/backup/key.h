/* backup/key.h: the key that encrypts and authenticates a target's backups.
 *
 * The operator keeps the key, and no target holds it in any form. A target has one key or none, so
 * a new key needs a new target. The text of a key is one line: BAK_KEY_PREFIX and 64 hex digits. */
#ifndef BACKUP_KEY_H
#define BACKUP_KEY_H

#include "backup/backup.h"

#define BAK_KEY_PREFIX "STRATA-BACKUP-KEY-1-"

enum {
    BAK_KEY_BYTES = 32,
    BAK_KEY_ID_DIGITS = 16,
};

struct bak_key {
    uint8_t secret[BAK_KEY_BYTES];
    char id[BAK_KEY_ID_DIGITS + 1]; /* names the key in messages and targets, and is not secret */
};

/* Uses OpenSSL's random generator, also in a simulation. */
void bak_key_generate(struct bak_key *key);
/* The key's line without a line end, in `arena`. */
const char *bak_key_text(struct base_arena *arena, const struct bak_key *key);
/* Accepts a byte order mark and surrounding white space. The error never quotes the text. */
struct base_status bak_key_parse(struct base_bytes text, struct bak_key *key) BASE_MUST_CHECK;

/* bak_store_open for a target that may be encrypted. With a `key`, which is copied, the store
 * encrypts all that it writes, and reads only what was written with that key. NULL: it does not.
 *
 * FAILED_PRECONDITION: the target has another key, has one although `key` is NULL, or has only
 * unencrypted backups although it is not. *warning is NULL, or says that the store ignores
 * unencrypted backups in an encrypted target; it is in `arena`. */
struct base_status bak_target_open(struct ch_env *env, const char *target, const bak_s3_access *s3,
                                   const struct bak_key *key, struct base_arena *arena,
                                   struct bak_store **store,
                                   const char **warning) CH_WAITS BASE_MUST_CHECK;

#endif
