/* cipher.h: encrypts one object, and derives the names of chunks from a key.
 *
 * As in age's payload, each object has a key of its own, derived from a random salt, so no nonce
 * can repeat however many processes write. As in BorgBackup 2, an object's name is associated data,
 * and a chunk's name is a MAC of its content. An object is in memory whole, so it is one message.
 *
 *   subkey(salt, info)  HKDF-SHA-256 (RFC 5869) of the operator's 32 bytes; 32 bytes long
 *   a key's id          the first 8 bytes of subkey(none, "strata backup 1 id")
 *   a chunk's name      HMAC-SHA-256 of the content's SHA-256, by
 *                       subkey(none, "strata backup 1 name")
 *   an object           salt (32 bytes), ciphertext, tag (16 bytes). The cipher is AES-256-GCM with
 *                       subkey(salt, "strata backup 1 object") and a nonce of 12 zero bytes. The
 *                       associated data is the object's name, such as "backups/NAME". */
#ifndef BACKUP_CIPHER_H
#define BACKUP_CIPHER_H

#include "backup/key.h"
#include "store.h"

enum { BAK__CIPHER_OVERHEAD = 32 + 16 }; /* the salt and the tag */

/* Replaces a content's SHA-256 by the digest that names its chunk. */
void bak__digest_keyed(const struct bak_key *key, uint8_t digest[BAK__DIGEST]);
/* Appends the object to `out`. */
void bak__encrypt(const struct bak_key *key, const char *name, struct base_bytes plain,
                  struct base_buf *out) CH_WAITS;
/* Appends the plaintext to `out`. False: these bytes were not written with this key under this
 * name, and nothing was appended. */
bool bak__decrypt(const struct bak_key *key, const char *name, struct base_bytes object,
                  struct base_buf *out) CH_WAITS BASE_MUST_CHECK;

#endif
