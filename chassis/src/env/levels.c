/* levels.c: the table of feature levels (see levels.h). */
#include "chassis/levels.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/version.h"

enum { WORD_BYTES_MAX = 80 };

static const struct ch_level levels[] = {
    [8] = { "unreleased",
            "allocated ids that never repeat; transactions that begin with a long query; "
            "indexes of keys of other databases; deleting a project; freeing deleted files early; "
            "vector indexes" },
    [7] = { "1.5.0",
            "backups that record their feature level; automatic replacement of lost txservers; "
            "materialized views with Google's rules for NULL, and with long rows" },
};

const struct ch_level *ch_level_find(uint32_t level)
{
    bool is_known = level >= CH_LEVEL_FLOOR && level < sizeof(levels) / sizeof(levels[0]);

    return is_known ? &levels[level] : NULL;
}

struct base_bytes ch_level_and_version(void)
{
    return base_bytes_str(ch_stamp() + strlen(CH_STAMP_MARK));
}

/* Takes the first word off `text`. The text comes from a file or a peer and goes into a message, so
 * any byte that cannot be printed ends the word. */
static struct base_bytes word_take(struct base_bytes *text)
{
    struct base_bytes word = { text->data, 0 };

    while (word.len < text->len && word.len < WORD_BYTES_MAX && isgraph(text->data[word.len]))
        word.len++;
    *text = word.len < text->len ? base_bytes(text->data + word.len + 1, text->len - word.len - 1)
                                 : BASE_BYTES_EMPTY;
    return word;
}

struct base_status ch_level_known_to(struct base_bytes caller, const char *what, uint32_t level,
                                     struct base_bytes version)
{
    struct base_bytes digits = word_take(&caller), own = word_take(&caller);
    struct base_bytes wanted = word_take(&version);
    char number[WORD_BYTES_MAX + 1];

    snprintf(number, sizeof(number), "%.*s", BASE_FMT(digits));
    unsigned long known = strtoul(number, NULL, 10);

    if (level <= known)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s has feature level %u, but this is version %.*s, which knows only "
                            "the levels up to %lu. Install %s%.*s, and repeat the command with it",
                            what, level, BASE_FMT(own), known,
                            wanted.len ? "version " : "a later version that has this level",
                            BASE_FMT(wanted));
}

struct base_status ch_level_known(const char *what, uint32_t level, struct base_bytes version)
{
    return ch_level_known_to(ch_level_and_version(), what, level, version);
}
