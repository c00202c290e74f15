/* key.c: strata backup keygen, and the key file that the other verbs read (backup/key.h). */
#include <errno.h>
#include <libgen.h>
#include <string.h>

#include "backups.h"

enum { KEY_FILE_MAX = 1024 };

/* Reads by stdio, because a secret manager may deliver the key through a pipe. */
static struct base_status key_read(const char *path, struct bak_key *key)
{
    char text[KEY_FILE_MAX];
    FILE *file = fopen(path, "re");

    if (!file)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s", strerror(errno));
    size_t len = fread(text, 1, sizeof(text), file);
    int error = ferror(file) ? errno : 0;

    fclose(file);
    if (error)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s", strerror(error));
    return bak_key_parse(base_bytes(text, len < sizeof(text) ? len : 0), key);
}

struct base_status cli_key_take(struct cli *cli, const struct cli_args *args,
                                const struct bak_key **key)
{
    const char *path = cli_text(args, "--key-file", NULL);
    struct bak_key *taken = BASE_NEW_ARRAY(&cli->arena, struct bak_key, 1);

    *key = NULL;
    if (!path)
        return BASE_STATUS_OK;
    if (strstr(path, BAK_KEY_PREFIX)) /* the other errors would print it */
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--key-file takes the name of a file, not the key itself");
    BASE_TRY(base_status_wrap(key_read(path, taken), "--key-file \"%s\"", path));
    *key = taken;
    return BASE_STATUS_OK;
}

struct base_status cli_target_open(struct cli *cli, const struct cli_args *args, const char *target,
                                   struct bak_store **store)
{
    const struct bak_key *key;
    const char *warning;

    BASE_TRY(cli_key_take(cli, args, &key));
    BASE_TRY(bak_target_open(cli->env, target, NULL, key, &cli->arena, store, &warning));
    if (warning)
        fprintf(stderr, "strata: warning: %s\n", warning);
    return BASE_STATUS_OK;
}

/* Never replaces a file, which may be the only copy of another key. main.c's umask makes it
 * private. */
static CH_WAITS struct base_status key_write(struct cli *cli, const char *path,
                                             const struct bak_key *key)
{
    struct base_bytes line[] = { base_bytes_str(bak_key_text(&cli->arena, key)),
                                 BASE_BYTES_LIT("\n") };
    struct ch_file *file;

    BASE_TRY(
        ch_file_open(cli->env, path, CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_EXCLUSIVE, &file));
    struct base_status status = ch_file_write(file, 0, line, 2, true);

    ch_file_close(file);
    if (!base_failed(status))
        status = ch_dir_sync(cli->env, dirname(base_arena_strdup(&cli->arena, path)));
    if (base_failed(status))
        base_status_drop(ch_file_remove(cli->env, path));
    return status;
}

static CH_WAITS int keygen_run(struct cli *cli, const struct cli_args *args)
{
    struct bak_key key;

    bak_key_generate(&key);
    struct base_status status = key_write(cli, args->words[0], &key);

    if (!base_failed(status))
        printf("wrote key %s to %s. Keep a copy outside the cluster: without it, its backups "
               "cannot be restored\n",
               key.id, args->words[0]);
    return cli_exit(cli, base_status_wrap(status, "no key was made"));
}

const struct cli_command cli_backup_key_commands[] = {
    { "backup keygen", "FILE", "Write a new key for encrypted backups", "backup keygen backup.key",
      keygen_run,
      .details = "FILE must not exist. The other backup commands take it as --key-file." },
    { 0 },
};
