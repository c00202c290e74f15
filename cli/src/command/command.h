/* command.h: the table of subcommands, and what is made from it: the parser, help, shell
 * completion, the man page and the reference page.
 *
 * The table is a list of sections (commands.c). A file that implements subcommands has their
 * entries at its end, so a new subcommand is one entry and one static function there. */
#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/arena.h"
#include "chassis/wait.h"

enum { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2 }; /* the exit codes */

enum cli_type {
    CLI_SWITCH, /* takes no value */
    CLI_TEXT,
    CLI_LIST,     /* texts with commas between them; the flag may be repeated */
    CLI_PATH,     /* a text that shells complete as a file name */
    CLI_CHOICE,   /* one of the words of `value`, which has "|" between them */
    CLI_NUMBER,   /* from `min` to `max` */
    CLI_DURATION, /* seconds, rounded up, from `min` to `max`: "90", "500ms", "10m", "7d" */
    CLI_SIZE      /* bytes from `min` to `max`: "4096", "50MiB" */
};
#define CLI_DAY_S INT64_C(86400)
#define CLI_DURATION_MAX (3650 * CLI_DAY_S)

struct cli_flag {
    const char *name; /* with its dashes; NULL ends a list */
    enum cli_type type;
    const char *value; /* what help calls the value; NULL for a switch */
    const char *about; /* whole sentences; NULL hides the flag */
    int64_t min, max;
    bool required;     /* and it may not be empty */
    const char *alias; /* a short form such as -h, or the spelling of Google's emulators */
};
#define CLI_FLAGS(...) ((const struct cli_flag[]){ __VA_ARGS__, { 0 } })
// clang-format off
#define CLI_FLAG_JSON { "--json", CLI_SWITCH, NULL, "Print JSON." }
#define CLI_FLAG_YES { "--yes", CLI_SWITCH, NULL, "Do not ask for confirmation." }
#define CLI_FLAG_PROJECT { "--project", CLI_TEXT, "ID", \
    "The project. The default is $DATASTORE_PROJECT_ID, else $GOOGLE_CLOUD_PROJECT, else strata." }
#define CLI_FLAG_DATABASE(about) \
    "--database", CLI_TEXT, "DATABASE", about ". Give " CLI_DATABASE_FORMS "."
// clang-format on

/* What main.c does before it calls a subcommand, and how its arguments are parsed. */
enum cli_traits {
    CLI_CLUSTER = 1 << 0,               /* load the cluster; without one the exit code is 2 */
    CLI_SECURED = 1 << 1 | CLI_CLUSTER, /* the same, and it must be a cluster with TLS */
    CLI_RUNNING = 1 << 2,               /* fail at once if a local cluster is stopped */
    CLI_TIMED = 1 << 3,                 /* get the cluster's time first */
    CLI_ALL_ZONES = 1 << 4,             /* do not choose a zone unless --zone names one */
    CLI_THIS_HOST = 1 << 5,   /* it starts or stops processes: ignore the current context */
    CLI_DASH_WORDS = 1 << 6,  /* an unknown flag is a word, such as -KILL */
    CLI_HIDDEN = 1 << 7,      /* for Strata's own use: only its own help shows it */
    CLI_READS_STDIN = 1 << 8, /* its word may be "-" */
    CLI_ANNOUNCED = 1 << 9,   /* call cli_announce first */
    /* Load the cluster, and refuse one of a feature level that this command does not know. Every
     * subcommand that repairs, recovers, backs up, restores or copies needs this. */
    CLI_KNOWS_LEVEL = 1 << 10 | CLI_CLUSTER
};

struct cli;
struct cli_args;
typedef int cli_fn(struct cli *cli, const struct cli_args *args); /* returns the exit code */

/* A noun with verbs has an entry "machine", followed by "machine list" and so on. The entry of the
 * noun has a function only if the noun alone is a subcommand too. */
struct cli_command {
    const char *name; /* NULL ends a list */
    /* Its positional arguments, which also give their number: "NAME [DURATION]", "KEY...". A word
     * that has "|" in it or is in small letters is offered by completion. */
    const char *words;
    const char *about;   /* one sentence of at most 72 bytes, without its full stop */
    const char *example; /* a command line, without "strata " */
    cli_fn *run CH_WAITS_SLOT;
    unsigned traits;
    const struct cli_flag *flags, *more_flags; /* `more_flags` is for a list that several share */
    const char *details;                       /* more sentences; a newline begins a paragraph */
    int (*run_plain)(const struct cli_args *args); /* in place of `run`, if it needs no env */
};

struct cli_section {
    const char *title;                      /* NULL ends the table */
    const struct cli_command *const *lists; /* ends with NULL */
};

/* ---- args.c ---- */

struct cli_given {
    const struct cli_flag *flag;
    const char *text; /* "" for a switch */
    int64_t number;
};
struct cli_args {
    const struct cli_command *command; /* NULL: none was named */
    char **words;                      /* the positional arguments, followed by NULL */
    size_t count;
    struct cli_given *given;
    size_t given_count;
};

extern const struct cli_flag cli_global_flags[];

/* Finds the subcommand and checks its arguments. With --help, only the subcommand is looked for.
 * Returns false after a message on stderr. The result lives in `arena` and points into argv. */
bool cli_args_parse(const struct cli_section *table, int argc, char **argv,
                    struct base_arena *arena, struct cli_args *args);

/* The subcommand must declare the flag `name`, or it must be a global one. */
bool cli_has(const struct cli_args *args, const char *name);
/* Whether the command has such a flag at all. */
bool cli_takes(const struct cli_args *args, const char *name);
const char *cli_text(const struct cli_args *args, const char *name, const char *fallback);
/* All values of a CLI_LIST flag, with commas between them. "": it has none. */
const char *cli_list(const struct cli_args *args, const char *name, struct base_arena *arena);
/* A number, a duration in seconds, or a size in bytes. */
int64_t cli_number(const struct cli_args *args, const char *name, int64_t fallback);
/* A duration that is not rounded. */
int64_t cli_duration_ns(const struct cli_args *args, const char *name, int64_t fallback_ns);

/* Parses a positional argument as `flag` says. Returns false after a message on stderr. */
bool cli_value_parse(const struct cli_flag *flag, const char *text, int64_t *number);
/* The optimal string alignment distance: insertions, deletions, substitutions and swaps. */
size_t cli_edit_distance(const char *a, const char *b);

/* ---- database_name.c ---- */

#define CLI_DEFAULT_DATABASE "(default)"
#define CLI_DATABASE_FORMS "ID, PROJECT/ID or projects/PROJECT/databases/ID"

struct cli_database_name {
    const char *project; /* NULL: none was named */
    const char *id;      /* NULL: none was named; "(default)" stays as it is */
};
/* Takes CLI_DATABASE_FORMS. Any other text is all `id`, and its slash makes it an invalid one. */
struct cli_database_name cli_database_name_parse(const char *text, struct base_arena *arena);
/* What --project and --database say together. The subcommand must declare --project. */
struct cli_database_name cli_database_named(const struct cli_args *args, struct base_arena *arena);
/* Whether a database's name, which may be NULL, has the project of --project if both have one.
 * Returns false after a message on stderr. */
bool cli_project_agrees(const struct cli_args *args, const char *database,
                        struct base_arena *arena);

/* ---- table.c: walking the table ---- */

/* All entries in their order, followed by NULL. */
const struct cli_command **cli_commands_all(const struct cli_section *table,
                                            struct base_arena *arena);
/* The verb of `command` if it is one of `noun`, else NULL. */
const char *cli_verb_of(const struct cli_command *command, const struct cli_command *noun);
bool cli_is_verb(const struct cli_command *command);
bool cli_is_runnable(const struct cli_command *command);
/* The subcommand's own flags by their index. NULL: there are no more. */
const struct cli_flag *cli_flag_at(const struct cli_command *command, size_t index);
/* By its name or its alias. */
bool cli_flag_is_named(const struct cli_flag *flag, const char *name);

/* ---- help.c ---- */

/* Prints the help of a subcommand, or with NULL the list of all. */
void cli_help_print(const struct cli_section *table, const struct cli_command *command, FILE *out);
/* Prints what is wrong and the subcommand's synopsis on stderr. Returns CLI_USAGE. */
int cli_usage(const struct cli_args *args, const char *fmt, ...) BASE_PRINTF(2, 3);
/* "machine maintenance NAME [DURATION] [FLAGS]", and "--limit N". */
const char *cli_synopsis(const struct cli_command *command, struct base_arena *arena);
const char *cli_flag_synopsis(const struct cli_flag *flag, struct base_arena *arena);
extern const char cli_directory_help[];

/* ---- completion.c, manual.c ---- */

/* Prints the words that may follow `words`, one on a line, or ":files" for file names. The last of
 * `words` is the beginning of the word to complete. */
void cli_complete(const struct cli_section *table, char **words, size_t count, FILE *out);
extern const char cli_bash_completion[], cli_zsh_completion[];

void cli_man_print(const struct cli_section *table, const char *version, FILE *out);
void cli_markdown_print(const struct cli_section *table, FILE *out);

#endif
