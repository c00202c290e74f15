/* chunk.c: content under the name of its SHA-256, compressed by zlib. Long work lets other fibers
 * run every SLICE bytes. */
#include <openssl/evp.h>
#include <stdio.h>
#include <zlib.h>

#include "base/hex.h"
#include "cipher.h"

enum { SLICE = 256 << 10, LEVEL = 1 /* of 9: the fastest */ };

void bak__chunk_name(const uint8_t digest[BAK__DIGEST], char name[BAK__NAME_MAX])
{
    char text[2 * BAK__DIGEST + 1];
    base_hex_write(text, base_bytes(digest, BAK__DIGEST));
    snprintf(name, BAK__NAME_MAX, "chunks/%.2s/%s", text, text);
}

bool bak__digest_parse(const char *text, uint8_t digest[BAK__DIGEST])
{
    return strlen(text) == 2 * BAK__DIGEST && base_hex_read(base_bytes_str(text), digest);
}

static CH_WAITS void digest_of(const struct bak_store *store, struct base_bytes content,
                               uint8_t digest[BAK__DIGEST])
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    BASE_ASSERT(context && EVP_DigestInit_ex(context, EVP_sha256(), NULL));
    for (size_t at = 0; at < content.len; at += SLICE) {
        size_t left = content.len - at;
        BASE_ASSERT(EVP_DigestUpdate(context, content.data + at, left < SLICE ? left : SLICE));
        ch_yield_if_long();
    }
    BASE_ASSERT(EVP_DigestFinal_ex(context, digest, NULL));
    EVP_MD_CTX_free(context);
    if (store->key)
        bak__digest_keyed(store->key, digest);
}

static CH_WAITS void compress_into(struct base_buf *out, struct base_bytes content)
{
    z_stream z = { 0 };
    BASE_ASSERT(deflateInit(&z, LEVEL) == Z_OK);
    base_buf_reserve(out, deflateBound(&z, content.len));
    z.next_out = out->data;
    z.avail_out = (uInt)out->cap;
    z.next_in = (Bytef *)content.data;
    for (size_t left = content.len; left > 0;) {
        z.avail_in = left < SLICE ? (uInt)left : SLICE;
        left -= z.avail_in;
        BASE_ASSERT(deflate(&z, Z_NO_FLUSH) == Z_OK && z.avail_in == 0);
        ch_yield_if_long();
    }
    BASE_ASSERT(deflate(&z, Z_FINISH) == Z_STREAM_END);
    out->len = z.total_out;
    deflateEnd(&z);
}

/* False: these bytes are not a whole zlib stream. */
static CH_WAITS bool expand_into(struct base_buf *out, struct base_bytes packed)
{
    z_stream z = { .next_in = (Bytef *)packed.data, .avail_in = (uInt)packed.len };
    int result = Z_OK;
    BASE_ASSERT(inflateInit(&z) == Z_OK);
    while (result == Z_OK && out->len < BAK__OBJECT_MAX) {
        base_buf_reserve(out, SLICE);
        z.next_out = out->data + out->len;
        z.avail_out = SLICE;
        result = inflate(&z, Z_NO_FLUSH);
        out->len += SLICE - z.avail_out;
        ch_yield_if_long();
    }
    inflateEnd(&z);
    return result == Z_STREAM_END && z.avail_in == 0;
}

struct base_status bak__chunk_put(struct bak_store *store, struct base_bytes content,
                                  uint8_t digest[BAK__DIGEST], size_t *stored)
{
    char name[BAK__NAME_MAX];
    struct base_buf packed = { 0 };
    bool there;
    *stored = 0;
    store->steps++;
    if (content.len >= BAK__OBJECT_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "%zu bytes are too many for an object",
                                content.len);
    digest_of(store, content, digest);
    bak__chunk_name(digest, name);
    BASE_TRY(bak__has(store, name, &there));
    if (there)
        return BASE_STATUS_OK;
    compress_into(&packed, content);
    struct base_status status = bak__put(store, name, base_buf_bytes(&packed));
    *stored = packed.len;
    base_buf_free(&packed);
    return status;
}

struct base_status bak__chunk_get(struct bak_store *store, const uint8_t digest[BAK__DIGEST],
                                  struct base_buf *out)
{
    char name[BAK__NAME_MAX];
    uint8_t found[BAK__DIGEST];
    struct base_buf packed = { 0 };
    size_t before = out->len;
    store->steps++;
    bak__chunk_name(digest, name);
    struct base_status status = bak__get(store, name, &packed);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        status = base_status_make(BASE_DATA_LOSS, "%s/%s is missing", store->where, name);
    }
    if (!base_failed(status)) {
        bool whole = expand_into(out, base_buf_bytes(&packed));
        digest_of(store, base_bytes(out->data + before, out->len - before), found);
        if (!whole || memcmp(found, digest, BAK__DIGEST) != 0)
            status = base_status_make(BASE_DATA_LOSS,
                                      "%s/%s is damaged. Delete it, and the next backup writes it "
                                      "again if the cluster still has its rows",
                                      store->where, name);
    }
    base_buf_free(&packed);
    return status;
}
