/* base/hex.h: bytes as hexadecimal digits, two for each byte. No function here may wait. */
#ifndef BASE_HEX_H
#define BASE_HEX_H

#include "base/bytes.h"
#include "base/status.h"

/* Both write digits in lower case, and a NUL. `text` must have room for 2 * bytes.len + 1. */
void base_hex_write(char *text, struct base_bytes bytes);
char *base_hex_of(struct base_arena *arena, struct base_bytes bytes);
/* Writes text.len / 2 bytes. False: the length is odd, or a character is no digit in lower case. */
bool base_hex_read(struct base_bytes text, uint8_t *bytes) BASE_MUST_CHECK;

/* Appends `text` percent-encoded (RFC 3986). ASCII's letters and digits stay as they are, and so do
 * the characters of `also_plain`. Every other byte becomes %XX, in upper case. */
void base_percent_put(struct base_buf *out, struct base_bytes text, const char *also_plain);

#endif
