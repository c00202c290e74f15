/* backups.h: what the subcommands of `strata backup` share. */
#ifndef CLI_BACKUPS_H
#define CLI_BACKUPS_H

#include "backup/key.h"
#include "common/cli.h"

// clang-format off
#define CLI_FLAG_RATE \
    { "--rate", CLI_SIZE, "SIZE", "Transfer at most SIZE bytes a second, such as 50MiB.", \
      .min = 0, .max = INT64_MAX }
#define CLI_FLAG_KEY { "--key-file", CLI_PATH, "FILE", "The key of an encrypted target." }
// clang-format on

/* *key is that of --key-file, in cli->arena, or NULL without the flag. */
struct base_status cli_key_take(struct cli *cli, const struct cli_args *args,
                                const struct bak_key **key) CH_WAITS BASE_MUST_CHECK;
/* bak_target_open with that key. Prints its warning. */
struct base_status cli_target_open(struct cli *cli, const struct cli_args *args, const char *target,
                                   struct bak_store **store) CH_WAITS BASE_MUST_CHECK;

#endif
