/* base/mentions.h: a search for what a person has typed. */
#ifndef BASE_MENTIONS_H
#define BASE_MENTIONS_H

#include <ctype.h>

#include "base/bytes.h"

/* Whether `part` occurs in `text`, whatever the case of their ASCII letters. An empty part does. */
static inline bool base_bytes_mentions(struct base_bytes text, struct base_bytes part)
{
    for (size_t at = 0; at + part.len <= text.len; at++) {
        size_t same = 0;

        while (same < part.len && tolower(text.data[at + same]) == tolower(part.data[same]))
            same++;
        if (same == part.len)
            return true;
    }
    return false;
}

#endif
