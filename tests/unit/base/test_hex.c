/* Names of stored files, tokens and signatures are made of these encodings, so each byte has
 * exactly one spelling. */
#include <stdio.h>

#include "base/hex.h"
#include "test.h"

static struct base_arena arena; /* Each test is a process of its own. */

Test(hex, every_byte_comes_back)
{
    uint8_t bytes[256], back[256];
    char expected[2 * 256 + 1];
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)i;
        snprintf(expected + 2 * i, 3, "%02x", bytes[i]);
    }
    cr_assert_str_eq(base_hex_of(&arena, base_bytes(bytes, sizeof(bytes))), expected);
    cr_assert(base_hex_read(base_bytes_str(expected), back));
    cr_assert_arr_eq(back, bytes, sizeof(bytes));
    cr_assert_str_eq(base_hex_of(&arena, BASE_BYTES_EMPTY), "");
}

Test(hex, other_spellings_are_refused)
{
    uint8_t byte;
    cr_assert_not(base_hex_read(BASE_BYTES_LIT("abc"), &byte));
    cr_assert_not(base_hex_read(BASE_BYTES_LIT("Ab"), &byte));
    cr_assert_not(base_hex_read(BASE_BYTES_LIT("ag"), &byte));
    cr_assert_not(base_hex_read(BASE_BYTES_LIT("a\0"), &byte));
}

static const char *percent_encoded(struct base_bytes text, const char *also_plain)
{
    struct base_buf out = { 0 };
    base_percent_put(&out, text, also_plain);
    return base_buf_keep_str(&arena, &out);
}

Test(percent, only_letters_digits_and_the_named_characters_stay)
{
    cr_assert_str_eq(percent_encoded(BASE_BYTES_LIT("/09:@AZ[`az{"), ""),
                     "%2F09%3A%40AZ%5B%60az%7B");
    cr_assert_str_eq(percent_encoded(BASE_BYTES_LIT("a/ü +%~\0"), "/~"), "a/%C3%BC%20%2B%25~%00");
}
