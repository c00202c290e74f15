/* help.c: the help that strata prints, from the table of subcommands. See command.h. */
#include <stdarg.h>
#include <string.h>

#include "command.h"

enum { WIDTH = 100, NAME_WIDTH = 24, FLAG_WIDTH = 30 };

const char cli_directory_help[] =
    "A cluster is found by its directory: that of --dir or --context, else $STRATA_DIR, else "
    "./.strata. If that does not exist, the current context is used, then /var/lib/strata if "
    "you own it, and then your running emulator. A data command stops if it finds a secured or "
    "installed cluster without a flag or $STRATA_DIR, while $DATASTORE_EMULATOR_HOST or "
    "$BIGTABLE_EMULATOR_HOST names another address.";

const char *cli_flag_synopsis(const struct cli_flag *flag, struct base_arena *arena)
{
    return flag->value ? base_arena_printf(arena, "%s %s", flag->name, flag->value) : flag->name;
}

const char *cli_synopsis(const struct cli_command *command, struct base_arena *arena)
{
    const char *text = command->name;
    const struct cli_flag *flag;
    bool optional = false;

    if (!cli_is_runnable(command))
        return base_arena_printf(arena, "%s COMMAND", text);
    if (command->words)
        text = base_arena_printf(arena, "%s %s", text, command->words);
    for (size_t i = 0; (flag = cli_flag_at(command, i)); i++) {
        optional |= !flag->required && flag->about;
        if (flag->required)
            text = base_arena_printf(arena, "%s %s", text, cli_flag_synopsis(flag, arena));
    }
    return optional ? base_arena_printf(arena, "%s [FLAGS]", text) : text;
}

int cli_usage(const struct cli_args *args, const char *fmt, ...)
{
    struct base_arena arena = { 0 };
    va_list list;

    fputs("strata: ", stderr);
    va_start(list, fmt);
    vfprintf(stderr, fmt, list);
    va_end(list);
    fprintf(stderr, "\nusage: strata %s\nstrata help %s says more.\n",
            cli_synopsis(args->command, &arena), args->command->name);
    base_arena_free(&arena);
    return CLI_USAGE;
}

/* Prints a text from column `indent`, where the cursor is, and breaks its lines at spaces. */
static void wrapped_print(const char *text, int indent, FILE *out)
{
    for (int column = indent; *text;) {
        int len = (int)strcspn(text, " \n");

        if (column > indent && column + 1 + len > WIDTH)
            column = fprintf(out, "\n%*s", indent, "") - 1;
        column += fprintf(out, "%s%.*s", column > indent ? " " : "", len, text);
        text += len;
        if (*text == '\n')
            column = fprintf(out, "\n\n%*s", indent, "") - 2;
        text += *text != '\0';
    }
    fputc('\n', out);
}

static void row_print(const char *name, int width, const char *about, FILE *out)
{
    if (fprintf(out, "  %-*s", width, name) > width + 2)
        fprintf(out, "\n  %*s", width, "");
    fputs("  ", out);
    wrapped_print(about, width + 4, out);
}

static void flag_print(const struct cli_flag *flag, struct base_arena *arena, FILE *out)
{
    if (flag->about)
        row_print(cli_flag_synopsis(flag, arena), FLAG_WIDTH, flag->about, out);
}

static void overview_print(const struct cli_section *table, struct base_arena *arena, FILE *out)
{
    fputs("usage: strata COMMAND [ARGUMENTS] [FLAGS]\n", out);
    for (; table->title; table++) {
        fprintf(out, "\n%s:\n", table->title);
        for (const struct cli_command *const *list = table->lists; *list; list++)
            for (const struct cli_command *command = *list; command->name; command++)
                if (!cli_is_verb(command) && !(command->traits & CLI_HIDDEN))
                    row_print(command->name, NAME_WIDTH - 10, command->about, out);
    }
    fputs("\nFlags of all commands:\n", out);
    for (const struct cli_flag *flag = cli_global_flags; flag->name; flag++)
        row_print(cli_flag_synopsis(flag, arena), NAME_WIDTH - 10, flag->about, out);
    fputc('\n', out);
    wrapped_print(cli_directory_help, 0, out);
    fputs("\nstrata help COMMAND says more about one.\n", out);
}

static void command_print(const struct cli_section *table, const struct cli_command *command,
                          struct base_arena *arena, FILE *out)
{
    const char *heading = "\nCommands:\n";
    const struct cli_flag *flag;

    fprintf(out, "usage: strata %s\n\n%s.\n", cli_synopsis(command, arena), command->about);
    if (command->details) {
        fputc('\n', out);
        wrapped_print(command->details, 0, out);
    }
    for (const struct cli_command **all = cli_commands_all(table, arena); *all; all++)
        if (cli_verb_of(*all, command)) {
            fputs(heading, out);
            heading = "";
            row_print((*all)->name, NAME_WIDTH, (*all)->about, out);
        }
    heading = "\nFlags:\n";
    for (size_t i = 0; (flag = cli_flag_at(command, i)); i++) {
        fputs(flag->about ? heading : "", out);
        heading = flag->about ? "" : heading;
        flag_print(flag, arena, out);
    }
    if (command->example)
        fprintf(out, "\nExample:\n  strata %s\n", command->example);
}

void cli_help_print(const struct cli_section *table, const struct cli_command *command, FILE *out)
{
    struct base_arena arena = { 0 };

    if (command)
        command_print(table, command, &arena, out);
    else
        overview_print(table, &arena, out);
    base_arena_free(&arena);
}
