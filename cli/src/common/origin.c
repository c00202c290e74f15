/* origin.c: see origin.h. */
#include "origin.h"

#include <ctype.h>
#include <limits.h>
#include <unistd.h>

#include "console/cell.h"

enum { COMMAND_MAX = 4000 }; /* a record cuts longer texts, and a cut command does something else */

struct qry_cluster cli_cluster_open(struct cli *cli)
{
    struct txn_client_options options = {
        cli_observed(cli)->naming, base_arena_printf(&cli->arena, "/%s/txserver", cli->cell.cell),
        .generations = true
    };

    return (struct qry_cluster){ cli->env, txn_client_new(cli->env, &options), options.naming,
                                 cli->cell.cell };
}

/* Only a text that a terminal cannot show gets $'…', which some shells lack. */
const char *cli_shell_word(struct base_arena *arena, const char *text)
{
    struct base_buf word = { 0 };
    bool plain = *text, printable = strcmp(cli_one_line(arena, base_bytes_str(text)), text) == 0;

    for (const unsigned char *c = (const unsigned char *)text; *c; c++) {
        plain = plain && (isalnum(*c) || strchr("-_./:,", *c));
        if (!printable && (*c < ' ' || *c > '~' || strchr("'\\", *c)))
            base_buf_printf(&word, "\\%03o", *c);
        else
            base_buf_printf(&word, *c == '\'' ? "'\\%c'" : "%c", *c);
    }
    struct base_bytes quoted = base_buf_keep(arena, &word);

    return plain ? text
                 : base_arena_printf(arena, "%s'%.*s'", printable ? "" : "$", BASE_FMT(quoted));
}

/* The line always names its cluster, because the shell that repeats it may default to another. */
static const char *command_line(struct cli *cli, const struct cli_args *args, const char *more)
{
    struct base_arena *arena = &cli->arena;
    const char *path = args->count ? args->words[0] : "/";
    bool relative = *path != '/' && !strstr(path, "://");
    struct base_buf line = { 0 };
    char directory[PATH_MAX];

    base_buf_printf(&line, "strata %s", args->command->name);
    for (size_t i = 0; i < args->count; i++)
        base_buf_printf(&line, " %s%s", *args->words[i] == '-' ? "./" : "",
                        cli_shell_word(arena, args->words[i]));
    base_buf_put_str(&line, more);
    for (const struct cli_given *given = args->given; given < args->given + args->given_count;
         given++) {
        const char *name = given->flag->name;

        if (strcmp(name, "--yes") == 0 || strcmp(name, "--resume") == 0 ||
            strcmp(name, "--at") == 0)
            continue;
        relative = relative || (given->flag->type == CLI_PATH && *given->text != '/');
        base_buf_printf(&line, " %s", name);
        if (given->flag->value)
            base_buf_printf(&line, " %s", cli_shell_word(arena, given->text));
    }
    if (!cli_has(args, "--dir") && !cli_has(args, "--context"))
        base_buf_printf(&line, " --dir %s", cli_shell_word(arena, cli->given_dir));
    const char *text = base_bytes_cstr(arena, base_buf_keep(arena, &line));

    if (relative && getcwd(directory, sizeof(directory)))
        text = base_arena_printf(arena, "cd %s && %s", cli_shell_word(arena, directory), text);
    return strlen(text) <= COMMAND_MAX && strcmp(path, "-") != 0 ? text : NULL;
}

struct qry_origin cli_origin(struct cli *cli, const struct cli_args *args, const char *details,
                             const char *more)
{
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, HOST_NAME_MAX);
    return (struct qry_origin){ base_arena_printf(&cli->arena, "strata on %s, process %d", host,
                                                  (int)getpid()),
                                details, args ? command_line(cli, args, more) : NULL };
}
