/* hex.c: see base/hex.h. */
#include "base/hex.h"

static const char digits[16] = "0123456789abcdef";

void base_hex_write(char *text, struct base_bytes bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        *text++ = digits[bytes.data[i] >> 4];
        *text++ = digits[bytes.data[i] & 15];
    }
    *text = '\0';
}

char *base_hex_of(struct base_arena *arena, struct base_bytes bytes)
{
    char *text = base_arena_alloc(arena, 2 * bytes.len + 1);
    base_hex_write(text, bytes);
    return text;
}

bool base_hex_read(struct base_bytes text, uint8_t *bytes)
{
    for (size_t i = 0; i + 1 < text.len; i += 2) {
        const char *high = memchr(digits, text.data[i], sizeof(digits));
        const char *low = memchr(digits, text.data[i + 1], sizeof(digits));
        if (!high || !low)
            return false;
        *bytes++ = (uint8_t)((high - digits) << 4 | (low - digits));
    }
    return text.len % 2 == 0;
}

void base_percent_put(struct base_buf *out, struct base_bytes text, const char *also_plain)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
            (c != '\0' && strchr(also_plain, c)))
            base_buf_put_u8(out, c);
        else
            base_buf_printf(out, "%%%02X", c);
    }
}
