/* proto_base64.c: see proto_json.h. */
#include "chassis/base64.h"

#include <limits.h>
#include <openssl/evp.h>

#include "proto_json.h"

void ch__base64_put(struct base_buf *out, struct base_bytes bytes)
{
    BASE_ASSERT(bytes.len <= INT_MAX / 2); /* OpenSSL counts the text in an int. */
    uint8_t *text = base_buf_extend(out, (bytes.len + 2) / 3 * 4 + 1);
    EVP_EncodeBlock(text, bytes.data, (int)bytes.len);
    out->len--; /* The last byte is OpenSSL's NUL. */
}

struct base_bytes ch_base64_of(struct base_arena *arena, struct base_bytes bytes)
{
    struct base_buf text = { 0 };
    ch__base64_put(&text, bytes);
    return base_buf_keep(arena, &text);
}

static int digit_of(uint8_t c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    return c == '+' || c == '-' ? 62 : c == '/' || c == '_' ? 63 : -1;
}

/* EVP_DecodeBlock is no substitute: it knows neither the URL-safe alphabet nor text without
 * padding, and protobuf's JSON, gRPC's metadata and tokens need those. */
bool ch_base64_take(struct base_bytes text, struct base_arena *arena, struct base_bytes *bytes)
{
    size_t pad = 0;
    while (pad < 2 && text.len > 0 && text.data[text.len - 1] == '=') {
        text.len--;
        pad++;
    }
    size_t rest = text.len % 4;
    if (rest == 1 || (pad && (rest + pad) != 4))
        return false;
    uint8_t *out = base_arena_alloc(arena, text.len / 4 * 3 + 3);
    size_t len = 0;
    uint32_t bits = 0;
    for (size_t i = 0; i < text.len; i++) {
        int digit = digit_of(text.data[i]);
        if (digit < 0)
            return false;
        bits = bits << 6 | (uint32_t)digit;
        if (i % 4 != 0)
            out[len++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    *bytes = base_bytes(out, len);
    return true;
}
