/* escape.c: see escape.h. */
#include "escape.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/calendar.h"
#include "base/codec.h"

static const int64_t SECOND_US = 1000000, YEAR_10000_S = 253402300800;

static bool begins_escape(struct base_bytes text, size_t at)
{
    return text.len - at >= 4 && text.data[at] == '\\' && text.data[at + 1] == 'x' &&
           isxdigit(text.data[at + 2]) && isxdigit(text.data[at + 3]);
}

/* Controls, and characters that have no width or change the direction of text. The joiners U+200C
 * and U+200D are not among them, because emoji and several scripts need them. */
static bool is_invisible(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0xad || code == 0x61c ||
           code == 0x200b || code == 0x200e || code == 0x200f ||
           (code >= 0x2028 && code <= 0x202e) || (code >= 0x2060 && code <= 0x2069) ||
           code == 0xfeff;
}

/* Returns the size of the character at `at`, which is valid UTF-8. */
static size_t character_read(const uint8_t *at, uint32_t *code)
{
    size_t size = *at < 0x80 ? 1 : *at < 0xe0 ? 2 : *at < 0xf0 ? 3 : 4;

    *code = size == 1 ? *at : *at & (0xffU >> (size + 1));
    for (size_t i = 1; i < size; i++)
        *code = *code << 6 | (at[i] & 0x3fU);
    return size;
}

void console__escape(struct base_buf *out, struct base_bytes bytes, size_t max)
{
    bool truncated = bytes.len > max;

    if (truncated) {
        bytes.len = max;
        while (bytes.len > 0 && max - bytes.len < 3 && (bytes.data[bytes.len] & 0xc0) == 0x80)
            bytes.len--;
    }
    /* In binary data, bytes that happen to form a character would only confuse. */
    bool utf8 = base_is_utf8(bytes);
    for (size_t at = 0, size; at < bytes.len; at += size) {
        uint32_t code = bytes.data[at];

        size = utf8 ? character_read(bytes.data + at, &code) : 1;
        if ((utf8 || code < 0x80) && !is_invisible(code) && !begins_escape(bytes, at))
            base_buf_put(out, bytes.data + at, size);
        else
            for (size_t i = 0; i < size; i++)
                base_buf_printf(out, "\\x%02x", bytes.data[at + i]);
    }
    if (truncated)
        base_buf_put_str(out, "…");
}

struct base_bytes console__unescape(struct base_arena *arena, struct base_bytes text)
{
    struct base_buf out = { 0 };

    for (size_t at = 0; at < text.len; at++) {
        uint8_t byte = text.data[at];

        if (begins_escape(text, at)) {
            const char digits[] = { (char)text.data[at + 2], (char)text.data[at + 3], 0 };

            byte = (uint8_t)strtol(digits, NULL, 16);
            at += 3;
        }
        base_buf_put_u8(&out, byte);
    }
    return base_buf_keep(arena, &out);
}

bool console__is_int64(struct base_bytes bytes)
{
    if (bytes.len != 8)
        return false;
    for (size_t i = 0; i < bytes.len; i++)
        if (bytes.data[i] < 0x20 && !isspace(bytes.data[i]))
            return true;
    return !base_is_utf8(bytes);
}

void console__time_put(struct base_buf *out, int64_t us)
{
    time_t seconds = us / SECOND_US - (us % SECOND_US < 0);
    int fraction = (int)((us % SECOND_US + SECOND_US) % SECOND_US);
    const struct tm civil = base_civil_time(seconds);

    if (seconds >= YEAR_10000_S) {
        base_buf_printf(out, "%" PRId64, us);
        return;
    }
    base_buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d", civil.tm_year + 1900, civil.tm_mon + 1,
                    civil.tm_mday, civil.tm_hour, civil.tm_min, civil.tm_sec);
    if (fraction % 1000)
        base_buf_printf(out, ".%06d", fraction);
    else if (fraction)
        base_buf_printf(out, ".%03d", fraction / 1000);
    base_buf_put_u8(out, 'Z');
}
