/* Prints command lines that together use all of this build's subcommands and flags. A release keeps
 * them as lines-VERSION.txt, and test_cli_commands.c gives those to the next release. */
#include <inttypes.h>
#include <string.h>

#include "commands.h"

static struct base_arena arena;

/* A flag's `index`-th value to try, with its "=". NULL: there are no more. */
static const char *value_of(const struct cli_flag *flag, size_t index)
{
    if (flag->type >= CLI_NUMBER)
        return index < 2 ? base_arena_printf(&arena, "=%" PRId64, index ? flag->max : flag->min)
                         : NULL;
    if (flag->type != CLI_CHOICE)
        return index ? NULL : flag->type == CLI_SWITCH ? "" : "=x";
    char *rest = base_arena_strdup(&arena, flag->value);
    while (index-- > 0)
        strsep(&rest, "|");
    return rest ? base_arena_printf(&arena, "=%s", strsep(&rest, "|")) : NULL;
}

/* The subcommand with its required flags except one, and with its fewest or its most words. */
static const char *line_of(const struct cli_command *command, const char *name, bool most,
                           const struct cli_flag *except)
{
    char *line = base_arena_printf(&arena, "%s: %s", command->name, name);
    char *rest = base_arena_strdup(&arena, command->words ? command->words : "");
    const struct cli_flag *flag;
    for (const char *word; (word = strsep(&rest, " ")) && *word && (most || *word != '[');)
        line = base_arena_printf(&arena, "%s x%s", line, most && strstr(word, "...") ? " x" : "");
    for (size_t i = 0; (flag = cli_flag_at(command, i)); i++)
        if (flag->required && flag != except)
            line = base_arena_printf(&arena, "%s %s%s", line, flag->name, value_of(flag, 0));
    return line;
}

static void flag_print(const char *line, const struct cli_flag *flag)
{
    for (size_t i = 0; value_of(flag, i); i++)
        printf("%s %s%s\n", line, flag->name, value_of(flag, i));
    if (flag->alias)
        printf("%s %s%s\n", line, flag->alias, value_of(flag, 0));
}

static void command_print(const struct cli_command *command)
{
    const char *name = command->name, *least = line_of(command, name, false, NULL);
    const struct cli_flag *flag;
    puts(least);
    if (strcmp(line_of(command, name, true, NULL), least) != 0)
        puts(line_of(command, name, true, NULL));
    for (size_t i = 0; (flag = cli_flag_at(command, i)); i++)
        flag_print(line_of(command, name, false, flag), flag);
}

int main(void)
{
    puts("# Written by command_lines.c at a release. Delete a line only if the changelog says "
         "what replaces it.\n"
         "# Before the colon stands the subcommand that runs the line.");
    for (const struct cli_flag *flag = cli_global_flags; flag->name; flag++)
        flag_print(strcmp(flag->name, "--help") == 0 ? "help status: status" : "status: status",
                   flag);
    for (const struct cli_command **at = cli_commands_all(cli_commands, &arena); *at; at++)
        if (cli_is_runnable(*at))
            command_print(*at);
    base_arena_free(&arena);
    return 0;
}
