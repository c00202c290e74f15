/* escape.c: see base/escape.h. */
#include "base/escape.h"

static bool is_control(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0x61c || code == 0x200e ||
           code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

/* The length of the first character. 0: the text ends inside it. -1: it is not UTF-8. */
static int character_read(const uint8_t *text, size_t len, uint32_t *code)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
    int size = text[0] < 0x80 ? 1 : text[0] < 0xc2 ? -1 : text[0] < 0xe0 ? 2 : 3;

    if (text[0] >= 0xf0)
        size = text[0] <= 0xf4 ? 4 : -1;
    *code = size > 1 ? text[0] & (0xffU >> (size + 1)) : text[0];
    for (int i = 1; i < size; i++) {
        if ((size_t)i == len)
            return 0;
        if ((text[i] & 0xc0) != 0x80)
            return -1;
        *code = *code << 6 | (text[i] & 0x3fU);
    }
    if (size > 1 && (*code < smallest[size] || *code > 0x10ffff || (*code >> 11) == (0xd800 >> 11)))
        return -1;
    return size;
}

size_t base_escape(struct base_bytes text, bool is_stream, struct base_buf *out)
{
    size_t at = 0;

    while (at < text.len) {
        uint32_t code;
        int size = character_read(text.data + at, text.len - at, &code);

        if (size == 0 && is_stream)
            break;
        if (size <= 0)
            base_buf_printf(out, "\\x%02x", text.data[at]);
        else if (!is_control(code) || (is_stream && (code == '\n' || code == '\t')))
            base_buf_put(out, text.data + at, (size_t)size);
        else if (code == '\n' || code == '\t')
            base_buf_printf(out, "\\%c", code == '\n' ? 'n' : 't');
        else
            base_buf_printf(out, "\\u%04x", code);
        at += size > 0 ? (size_t)size : 1;
    }
    return at;
}
