/* backups.h: what the subcommands of `strata backup` share. */
#ifndef CLI_BACKUPS_H
#define CLI_BACKUPS_H

#include "backup/key.h"
#include "common/cli.h"

/* Its type is not CLI_SIZE, because released versions answer a wrong rate with CLI_FAILED. */
// clang-format off
#define CLI_FLAG_RATE \
    { "--rate", CLI_TEXT, "SIZE", "Transfer at most SIZE bytes a second, such as 50MiB." }
#define CLI_FLAG_KEY { "--key-file", CLI_PATH, "FILE", "The key of an encrypted target." }
// clang-format on

/* Leaves *rate as it is without --rate. */
struct base_status cli_rate_take(const struct cli_args *args, uint64_t *rate) BASE_MUST_CHECK;

/* *key is that of --key-file, in cli->arena, or NULL without the flag. */
struct base_status cli_key_take(struct cli *cli, const struct cli_args *args,
                                const struct bak_key **key) CH_WAITS BASE_MUST_CHECK;
/* bak_target_open with that key. Prints its warning. */
struct base_status cli_target_open(struct cli *cli, const struct cli_args *args, const char *target,
                                   struct bak_store **store) CH_WAITS BASE_MUST_CHECK;

#endif
