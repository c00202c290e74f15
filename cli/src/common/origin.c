/* origin.c: see origin.h. */
#include "origin.h"

#include <ctype.h>
#include <limits.h>
#include <unistd.h>

#include "console/cell.h"

struct qry_cluster cli_cluster_open(struct cli *cli)
{
    struct txn_client_options options = {
        cli_observed(cli)->naming, base_arena_printf(&cli->arena, "/%s/txserver", cli->cell.cell),
        .generations = true
    };

    return (struct qry_cluster){ cli->env, txn_client_new(cli->env, &options), options.naming,
                                 cli->cell.cell };
}

const char *cli_shell_word(struct base_arena *arena, const char *text)
{
    struct base_buf word = { 0 };
    bool plain = *text, printable = true;

    for (const unsigned char *c = (const unsigned char *)text; *c; c++) {
        bool escaped = *c < ' ' || *c > '~' || strchr("'\\", *c);

        plain = plain && !escaped && (isalnum(*c) || strchr("-_./:,", *c));
        printable = printable && !escaped;
        base_buf_printf(&word, escaped ? "\\%03o" : "%c", *c);
    }
    struct base_bytes quoted = base_buf_keep(arena, &word);

    return plain ? text
                 : base_arena_printf(arena, "%s'%.*s'", printable ? "" : "$", BASE_FMT(quoted));
}

static const char *command_line(struct base_arena *arena, const struct cli_args *args,
                                const char *more)
{
    const char *path = args->count ? args->words[0] : "/";
    struct base_buf line = { 0 };
    char directory[PATH_MAX];

    if ((*path != '/' || (cli_takes(args, "--key-file") && cli_has(args, "--key-file"))) &&
        getcwd(directory, sizeof(directory)))
        base_buf_printf(&line, "cd %s && ", cli_shell_word(arena, directory));
    base_buf_printf(&line, "strata %s", args->command->name);
    for (size_t i = 0; i < args->count; i++)
        base_buf_printf(&line, " %s", cli_shell_word(arena, args->words[i]));
    base_buf_put_str(&line, more);
    for (const struct cli_given *given = args->given; given < args->given + args->given_count;
         given++) {
        const char *name = given->flag->name;

        if (strcmp(name, "--yes") == 0 || strcmp(name, "--resume") == 0 ||
            strcmp(name, "--at") == 0)
            continue;
        base_buf_printf(&line, " %s", name);
        if (given->flag->value)
            base_buf_printf(&line, " %s", cli_shell_word(arena, given->text));
    }
    return base_bytes_cstr(arena, base_buf_keep(arena, &line));
}

struct qry_origin cli_origin(struct cli *cli, const struct cli_args *args, const char *details,
                             const char *more)
{
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, HOST_NAME_MAX);
    return (struct qry_origin){ base_arena_printf(&cli->arena, "strata on %s, process %d", host,
                                                  (int)getpid()),
                                details, args ? command_line(&cli->arena, args, more) : NULL };
}
