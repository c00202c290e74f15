/* missing.h: tells the user that a project or a database does not exist, and which ones do.
 *
 * Both come into being with their first write, so the servers treat a mistyped name as an empty
 * database. Call these functions when a result is empty, or before a setting changes. They write
 * only to stderr, wait a few seconds at most, and print nothing unless the servers have shown that
 * the name is missing. The servers decide which names the command's credentials may list. */
#ifndef CLI_MISSING_H
#define CLI_MISSING_H

#include "common/cli.h"

/* `database`: "" or "(default)" is the default one, and NULL asks only about the project. An empty
 * or malformed project ID gets no note. */
void cli_missing_note(struct cli *cli, const char *project, const char *database) CH_WAITS;
/* For a command that often precedes a project's first write. It prints the note only if an existing
 * project has a similar name. */
void cli_new_project_note(struct cli *cli, const char *project) CH_WAITS;

/* Keeps the few names that are nearest to `typed`, the nearest first. The caller sets `typed`, and
 * zeroes the rest. The names are lent. */
enum { CLI_NEAREST_MAX = 5 };
struct cli_nearest {
    const char *typed, *names[CLI_NEAREST_MAX];
    size_t count;
    bool more; /* there are other names */
};
void cli_nearest_offer(struct cli_nearest *nearest, const char *name);
/* "orders, archive, and others", as safe text. */
const char *cli_nearest_text(const struct cli_nearest *nearest, struct base_arena *arena);

#endif
