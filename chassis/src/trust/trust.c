/* trust.c: see trust_int.h. */
#include "trust_int.h"

#include <openssl/rand.h>

#include "base/hex.h"
#include "chassis/certificate.h"

struct base_status ch__crypto_fail(enum base_code code, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return base_status_make(code, "%s%s%s", what, reason ? ": " : "", reason ? reason : "");
}

BIO *ch__bio_read(struct base_bytes text)
{
    BIO *bio = BIO_new_mem_buf(text.len ? (const void *)text.data : "", (int)text.len);
    BASE_ASSERT(bio);
    return bio;
}

void ch__bio_take(BIO *bio, struct base_buf *out)
{
    char *data;
    long len = BIO_get_mem_data(bio, &data);
    base_buf_put(out, data, (size_t)len);
    BIO_free(bio);
}

void ch__private_key_put(EVP_PKEY *key, struct base_buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());
    BASE_ASSERT(bio && PEM_write_bio_PKCS8PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1);
    ch__bio_take(bio, out);
}

void ch__random_hex(size_t len, char *out)
{
    uint8_t bytes[32];
    BASE_ASSERT(len <= sizeof(bytes) && RAND_bytes(bytes, (int)len) == 1);
    base_hex_write(out, base_bytes(bytes, len));
}

void ch__sha256_hex(struct base_bytes data, char out[65])
{
    uint8_t digest[32];
    BASE_ASSERT(EVP_Digest(data.data, data.len, digest, NULL, EVP_sha256(), NULL) == 1);
    base_hex_write(out, base_bytes(digest, sizeof(digest)));
}

bool ch__name_valid(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");
    return len > 0 && len < CH_IDENTITY_NAME_MAX && name[len] == '\0' && name[0] != '-';
}
