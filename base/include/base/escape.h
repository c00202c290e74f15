/* base/escape.h: makes a user's text safe to show. No function here may wait. */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include "base/bytes.h"

/* Appends `text` as valid UTF-8. Control characters and the controls of text direction become
 * \uXXXX, \n or \t, and bytes that are not UTF-8 become \xNN. Returns how many bytes it took. With
 * `is_stream` it leaves an incomplete last character, and lets newlines and tabs pass. */
size_t base_escape(struct base_bytes text, bool is_stream, struct base_buf *out);

#endif
