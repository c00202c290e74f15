/* chassis/config.h: declared configuration. A service declares its keys in one table: name (with
 * its unit), type, default and doc. --help and /configz are written from it.
 *
 * A value comes from a flag (--key=value or --key value), else from a file (--config FILE: YAML
 * lines "key: value"), else from the default. An unknown key or a bad value stops the start with a
 * text that names it.
 *
 * A live key may change while the process runs: by POST /configz?key=value, by SIGHUP, which reads
 * the file again, or in all tasks of a cell by a name below CH_SETTINGS_NAME. Code that uses one
 * reads the struct's field each time.
 *
 * The size of a cache may be `auto`. It then follows the task's share of its machine's memory,
 * which the agent puts into the environment. A size or an integer whose default is `auto`, and that
 * has no rule for it, holds -1 in an int64_t. The service then decides what that means. */
#ifndef CHASSIS_CONFIG_H
#define CHASSIS_CONFIG_H

#include <stddef.h>

#include "base/bytes.h"
#include "chassis/wait.h"

#define CH_SETTINGS_NAME "/%s/settings/live"
#define CH_MEMORY_SHARE "STRATA_MEMORY_SHARE" /* in bytes; absent or 0: unknown */

/* What `auto` means. The size is `usual_mib` if the share is unknown or CH_USUAL_SHARE_MIB, and
 * less in proportion below that. Of a larger share it takes one in `parts` further bytes. */
enum { CH_USUAL_SHARE_MIB = 2048 };
struct ch_config_auto {
    uint32_t usual_mib; /* 0: the key has no rule */
    uint32_t parts;
    uint32_t most_mib; /* 0: no limit */
};
/* The bytes that the rule gives in this task. */
int64_t ch_config_auto_size(const struct ch_config_auto *rule);

enum ch_config_type {
    CH_CONFIG_STRING,
    CH_CONFIG_INT,
    CH_CONFIG_BOOL,
    CH_CONFIG_SIZE /* 64KiB, 8MiB */,
    CH_CONFIG_DURATION /* ms: 250ms, 3s */
};

struct ch_config_key {
    const char *name; /* "data-dir" */
    enum ch_config_type type;
    /* The field in the service's own config struct: char *, int64_t, bool, uint64_t bytes, ch_time
     * ns. */
    size_t offset;
    const char *fallback; /* as it would be written; NULL: must be given */
    const char *doc;
    int64_t min, max; /* for numeric types, when max > min */
    bool live;        /* may change while the process runs */
    struct ch_config_auto automatic;
};
#define CH_CONFIG(struct_name, field, name, type, fallback, doc)             \
    {                                                                        \
        name, type, offsetof(struct struct_name, field), fallback, doc, 0, 0 \
    }
#define CH_CONFIG_LIVE(struct_name, field, name, type, fallback, doc)              \
    {                                                                              \
        name, type, offsetof(struct struct_name, field), fallback, doc, 0, 0, true \
    }
/* The last arguments are those of struct ch_config_auto. */
#define CH_CONFIG_AUTO(struct_name, field, name, type, fallback, doc, ...)             \
    {                                                                                  \
        name, type, offsetof(struct struct_name, field), fallback, doc, .automatic = { \
            __VA_ARGS__                                                                \
        }                                                                              \
    }

struct ch_config_table {
    const struct ch_config_key *keys;
    size_t count;
};
/* Fills the config structs, one for each table; strings live in `arena`. INVALID_ARGUMENT names the
 * key and the source: default, file and line, or flag. */
struct base_status ch_config_parse(const struct ch_config_table *tables, size_t table_count,
                                   void *const *configs, int argc, char **argv,
                                   struct base_arena *arena) BASE_MUST_CHECK;
void ch_config_help(const struct ch_config_table *tables, size_t table_count, const char *program,
                    const char *about, struct base_buf *out);

#endif
