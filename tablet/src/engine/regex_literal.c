/* regex_literal.c: see regex_literal.h. Filters use RE2's Latin-1 mode, in which each byte is a
 * character, so a byte above 127 stands for itself. */
#include "regex_literal.h"

#include <ctype.h>
#include <stdlib.h>

/* Reads the character or the escape that `rest` begins with. Returns its length in the pattern, or
 * 0 if it does not stand for one certain byte. */
static size_t read_byte(struct base_bytes rest, uint8_t *byte)
{
    static const char operators[] = "^$.|?*+()[]{}";
    const uint8_t *at = rest.data;

    BASE_ASSERT(rest.len > 0);
    if (at[0] != '\\') {
        *byte = at[0];
        return at[0] != 0 && strchr(operators, at[0]) ? 0 : 1;
    }
    /* RE2 lets a backslash quote any ASCII character but a letter or a digit. */
    if (rest.len >= 2 && isascii(at[1]) && !isalnum(at[1])) {
        *byte = at[1];
        return 2;
    }
    /* The clients write a zero byte as \x00, and Strata's SQL writes all punctuation that way. */
    if (rest.len >= 4 && at[1] == 'x' && isxdigit(at[2]) && isxdigit(at[3])) {
        const char digits[] = { (char)at[2], (char)at[3], 0 };

        *byte = (uint8_t)strtoul(digits, nullptr, 16);
        return 4;
    }
    return 0;
}

bool tab_regex_literal(struct base_bytes pattern, struct base_arena *arena,
                       struct tab_literal *literal)
{
    uint8_t *text = base_arena_alloc(arena, pattern.len);
    struct base_bytes rest = pattern;
    size_t len = 0;

    while (rest.len > 0 && !base_bytes_eq_str(rest, "\\C*")) {
        size_t taken = read_byte(rest, &text[len]);

        if (taken == 0)
            return false;
        len++;
        rest = base_bytes(rest.data + taken, rest.len - taken);
    }
    *literal = (struct tab_literal){ .text = base_bytes(text, len), .is_prefix = rest.len > 0 };
    return true;
}
