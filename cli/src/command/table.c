/* table.c: walks the table of subcommands. See command.h. */
#include <string.h>

#include "command.h"

const struct cli_command **cli_commands_all(const struct cli_section *table,
                                            struct base_arena *arena)
{
    const struct cli_command **all = NULL;
    size_t count = 0;

    for (; table->title; table++)
        for (const struct cli_command *const *list = table->lists; *list; list++)
            for (const struct cli_command *command = *list; command->name; command++) {
                all = base_arena_grow(arena, all, count, sizeof(const struct cli_command *));
                all[count++] = command;
            }
    all = base_arena_grow(arena, all, count, sizeof(const struct cli_command *));
    all[count] = NULL;
    return all;
}

const char *cli_verb_of(const struct cli_command *command, const struct cli_command *noun)
{
    size_t len = strlen(noun->name);

    return strncmp(command->name, noun->name, len) == 0 && command->name[len] == ' '
               ? command->name + len + 1
               : NULL;
}

bool cli_is_verb(const struct cli_command *command)
{
    return strchr(command->name, ' ') != NULL;
}

/* The analysis of waits takes every read of `run` for a call, and this is none. */
#ifdef __clang__
__attribute__((no_thread_safety_analysis))
#endif
bool cli_is_runnable(const struct cli_command *command)
{
    return command->run || command->run_plain;
}

const struct cli_flag *cli_flag_at(const struct cli_command *command, size_t index)
{
    const struct cli_flag *lists[] = { command->flags, command->more_flags };

    for (size_t i = 0; i < 2; i++)
        for (const struct cli_flag *flag = lists[i]; flag && flag->name; flag++)
            if (index-- == 0)
                return flag;
    return NULL;
}

bool cli_flag_is_named(const struct cli_flag *flag, const char *name)
{
    return strcmp(flag->name, name) == 0 || (flag->alias && strcmp(flag->alias, name) == 0);
}
