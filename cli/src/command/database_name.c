/* database_name.c: the forms in which a command line names a database. See command.h. */
#include <string.h>

#include "command.h"

enum { PARTS_MAX = 4 };

struct cli_database_name cli_database_name_parse(const char *text, struct base_arena *arena)
{
    struct cli_database_name whole = { NULL, text };
    char *rest = base_arena_strdup(arena, text);
    const char *parts[PARTS_MAX];
    size_t count = 0;

    while (rest) {
        /* An empty part may come from a shell variable that is not set. */
        if (count == PARTS_MAX || !*(parts[count++] = strsep(&rest, "/")))
            return whole;
    }
    if (count == 2)
        return (struct cli_database_name){ parts[0], parts[1] };
    if (count == 4 && strcmp(parts[0], "projects") == 0 && strcmp(parts[2], "databases") == 0)
        return (struct cli_database_name){ parts[1], parts[3] };
    return whole;
}

struct cli_database_name cli_database_named(const struct cli_args *args, struct base_arena *arena)
{
    struct cli_database_name name = { 0 };

    if (cli_takes(args, "--database") && cli_has(args, "--database"))
        name = cli_database_name_parse(cli_text(args, "--database", ""), arena);
    if (!name.project)
        name.project = cli_text(args, "--project", NULL);
    return name;
}

bool cli_project_agrees(const struct cli_args *args, const char *database, struct base_arena *arena)
{
    const char *named = database ? cli_database_name_parse(database, arena).project : NULL;
    const char *flag = named ? cli_text(args, "--project", "") : "";

    if (!*flag || strcmp(flag, named) == 0)
        return true;
    cli_usage(args, "the database %s is not in the project %s; leave out --project", database,
              flag);
    return false;
}
