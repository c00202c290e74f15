/* levels.c: the table of feature levels (see levels.h). */
#include "chassis/levels.h"

#include <ctype.h>

#include "chassis/version.h"

enum { VERSION_BYTES_MAX = 80 };

static const struct ch_level levels[] = {
    [7] = { "unreleased", "backups that record their feature level" },
    [6] = { "1.4.0", "materialized views; automatic scaling; indexes of keys inside entity values; "
                     "compressed logs; separate files for old versions; imports, clones and bulk "
                     "deletes that outlive their server" },
    [5] = { "1.3.0", "logical views; handling of partial failures; records of commands' "
                     "operations; recovery from a machine that lagged" },
    [4] = { "1.2.0", "the audit log; rotation of the CA and of keys; deleting and replacing "
                     "databases; UndeleteTable; automated table backups; row key schemas" },
    [3] = { "1.1.0", "safe recovery of under-replicated blocks" },
    [2] = { "1.0.0 to 1.0.2", "sharded databases; aggregate families; authorized views; change "
                              "streams; table backups; locality groups" },
    [1] = { "0.2.0", "the base format, which every later release reads" },
};

const struct ch_level *ch_level_find(uint32_t level)
{
    return level >= 1 && level < sizeof(levels) / sizeof(levels[0]) ? &levels[level] : NULL;
}

struct base_status ch_level_known(const char *what, uint32_t level, struct base_bytes version)
{
    size_t len = 0;

    if (level <= ch_program_level())
        return BASE_STATUS_OK;
    /* The version comes from a file or a server, so only its first word is shown. */
    while (len < version.len && len < VERSION_BYTES_MAX && isgraph(version.data[len]))
        len++;
    version.len = len;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s has feature level %u, but this is version %s, which knows only the "
                            "levels up to %u. Install %s%.*s, and repeat the command with it",
                            what, level, ch_version(), ch_program_level(),
                            len ? "version " : "a later version that has this level",
                            BASE_FMT(version));
}
