/* cipher.c: see cipher.h and backup/key.h. Long work lets other fibers run every SLICE bytes. */
#include "cipher.h"

#include <ctype.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <stdio.h>

#include "base/hex.h"

enum { SALT = 32, NONCE = 12, TAG = 16, SLICE = 256 << 10 };

static void derive(const struct bak_key *key, struct base_bytes salt, const char *info,
                   uint8_t subkey[BAK_KEY_BYTES])
{
    EVP_KDF *hkdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
    EVP_KDF_CTX *context = EVP_KDF_CTX_new(hkdf);
    OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, (char *)"SHA256", 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)key->secret, BAK_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)info, strlen(info)),
        salt.len
            ? OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, (void *)salt.data, salt.len)
            : OSSL_PARAM_construct_end(),
        OSSL_PARAM_construct_end(),
    };
    BASE_ASSERT(context && EVP_KDF_derive(context, subkey, BAK_KEY_BYTES, params) == 1);
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(hkdf);
}

/* ---- keys ---- */

static void id_derive(struct bak_key *key)
{
    uint8_t id[BAK_KEY_BYTES];
    derive(key, BASE_BYTES_EMPTY, "strata backup 1 id", id);
    base_hex_write(key->id, base_bytes(id, BAK_KEY_ID_DIGITS / 2));
}

void bak_key_generate(struct bak_key *key)
{
    BASE_ASSERT(RAND_priv_bytes(key->secret, BAK_KEY_BYTES) == 1);
    id_derive(key);
}

const char *bak_key_text(struct base_arena *arena, const struct bak_key *key)
{
    char digits[2 * BAK_KEY_BYTES + 1];
    base_hex_write(digits, base_bytes(key->secret, BAK_KEY_BYTES));
    return base_arena_printf(arena, BAK_KEY_PREFIX "%s", digits);
}

struct base_status bak_key_parse(struct base_bytes text, struct bak_key *key)
{
    const struct base_bytes mark = BASE_BYTES_LIT("\xef\xbb\xbf");
    const size_t prefix_len = strlen(BAK_KEY_PREFIX);
    char digits[2 * BAK_KEY_BYTES + 1] = "";
    size_t len = 0;
    if (base_bytes_starts_with(text, mark))
        text = base_bytes(text.data + mark.len, text.len - mark.len);
    while (text.len && isspace(text.data[0]))
        text = base_bytes(text.data + 1, text.len - 1);
    while (text.len && isspace(text.data[text.len - 1]))
        text.len--;
    if (base_bytes_starts_with(text, BASE_BYTES_LIT(BAK_KEY_PREFIX)) &&
        text.len == prefix_len + sizeof(digits) - 1)
        memcpy(digits, text.data + prefix_len, sizeof(digits) - 1);
    if (OPENSSL_hexstr2buf_ex(key->secret, BAK_KEY_BYTES, &len, digits, '\0') != 1 ||
        len != BAK_KEY_BYTES)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "it is not a backup key, which is one line with " BAK_KEY_PREFIX
                                " and 64 hex digits. strata backup keygen makes one");
    id_derive(key);
    return BASE_STATUS_OK;
}

void bak__digest_keyed(const struct bak_key *key, uint8_t digest[BAK__DIGEST])
{
    uint8_t subkey[BAK_KEY_BYTES], mac[BAK__DIGEST];
    derive(key, BASE_BYTES_EMPTY, "strata backup 1 name", subkey);
    BASE_ASSERT(HMAC(EVP_sha256(), subkey, sizeof(subkey), digest, BAK__DIGEST, mac, NULL));
    memcpy(digest, mac, BAK__DIGEST);
}

/* ---- objects ---- */

/* Passes all of `in` through the object's cipher into `out`, which is as long. The caller deals
 * with the tag, and frees the context. */
static CH_WAITS EVP_CIPHER_CTX *transform(const struct bak_key *key, const uint8_t salt[SALT],
                                          const char *name, bool encrypting, struct base_bytes in,
                                          uint8_t *out)
{
    static const uint8_t nonce[NONCE] = { 0 }; /* the subkey is used for this one message */
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t subkey[BAK_KEY_BYTES];
    int len;
    derive(key, base_bytes(salt, SALT), "strata backup 1 object", subkey);
    BASE_ASSERT(context &&
                EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, subkey, nonce, encrypting));
    BASE_ASSERT(EVP_CipherUpdate(context, NULL, &len, (const uint8_t *)name, (int)strlen(name)));
    for (size_t at = 0; at < in.len; at += SLICE) {
        int slice = in.len - at < SLICE ? (int)(in.len - at) : SLICE;
        BASE_ASSERT(EVP_CipherUpdate(context, out + at, &len, in.data + at, slice) && len == slice);
        ch_yield_if_long();
    }
    return context;
}

void bak__encrypt(const struct bak_key *key, const char *name, struct base_bytes plain,
                  struct base_buf *out)
{
    uint8_t *salt = base_buf_extend(out, SALT + plain.len + TAG), *tag = salt + SALT + plain.len;
    int len;
    BASE_ASSERT(RAND_bytes(salt, SALT) == 1);
    EVP_CIPHER_CTX *context = transform(key, salt, name, true, plain, salt + SALT);
    BASE_ASSERT(EVP_CipherFinal_ex(context, tag, &len) && len == 0);
    BASE_ASSERT(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, TAG, tag) == 1);
    EVP_CIPHER_CTX_free(context);
}

bool bak__decrypt(const struct bak_key *key, const char *name, struct base_bytes object,
                  struct base_buf *out)
{
    if (object.len < SALT + TAG)
        return false;
    struct base_bytes ciphertext = base_bytes(object.data + SALT, object.len - SALT - TAG);
    uint8_t tag[TAG];
    int len;
    memcpy(tag, ciphertext.data + ciphertext.len, TAG);
    base_buf_reserve(out, ciphertext.len + 1); /* so that out->data is never NULL */
    EVP_CIPHER_CTX *context =
        transform(key, object.data, name, false, ciphertext, out->data + out->len);
    BASE_ASSERT(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG, tag) == 1);
    bool authentic = EVP_CipherFinal_ex(context, tag, &len) == 1;
    if (authentic)
        out->len += ciphertext.len;
    EVP_CIPHER_CTX_free(context);
    return authentic;
}
