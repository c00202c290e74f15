/* The real table of subcommands keeps the rules of command.h, and takes the command lines of the
 * previous release. */
#include <glob.h>

#include "commands.h"
#include "parse.h"

enum { ABOUT_MAX = 72, WIDTH = 100 };

static const struct cli_command **all(void)
{
    return cli_commands_all(cli_commands, &arena);
}

/* Each test reports all its findings before it fails. */
static int findings;

static void expect(bool good, const char *where, const char *what)
{
    if (!good)
        fprintf(stderr, "%s: %s\n", where, what);
    findings += !good;
}

/* The subcommand that a line runs, "help NAME", or the parser's message. */
static const char *outcome(const char *line)
{
    struct parsed parsed = parse(cli_commands, line);
    const struct cli_command *command = parsed.args.command;

    if (!parsed.good)
        return parsed.said;
    if (!cli_has(&parsed.args, "--help"))
        return command->name;
    return command ? base_arena_printf(&arena, "help %s", command->name) : "help";
}

static void lines_check(const char *path)
{
    FILE *file = fopen(path, "re");
    char line[2 * WIDTH];
    int count = 0;

    cr_assert(file);
    while (fgets(line, sizeof(line), file)) {
        char *rest = line, *typed = strsep(&rest, "#\n");
        const char *expected = strsep(&typed, ":");

        if (!*expected)
            continue;
        cr_assert(typed, "%s", line);
        expect(strcmp(outcome(typed), expected) == 0, typed, outcome(typed));
        count++;
    }
    fclose(file);
    cr_assert_gt(count, 200);
}

Test(commands, released_lines_keep_working)
{
    glob_t files;

    cr_assert_eq(glob(RELEASED_LINES, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++)
        lines_check(files.gl_pathv[i]);
    globfree(&files);
    cr_assert_eq(findings, 0);
}

Test(commands, version_is_also_a_flag)
{
    cr_assert_str_eq(outcome("--version"), "version");
    cr_assert_str_eq(outcome("--dir d --version --json"), "version");
    cr_assert(strstr(outcome("status --version"), "unknown flag --version"));
}

Test(commands, each_example_runs_its_own_subcommand)
{
    for (const struct cli_command **at = all(); *at; at++) {
        const struct cli_command *command = *at;
        const char *found = command->example ? outcome(command->example) : "has no example";

        expect(!cli_is_runnable(command) || strcmp(found, command->name) == 0, command->name,
               found);
    }
    cr_assert_eq(findings, 0);
}

static void width_check(const struct cli_command *command)
{
    struct capture capture;

    cli_help_print(cli_commands, command, capture_begin(&capture));
    for (char *rest = capture_end(&capture), *line; (line = strsep(&rest, "\n"));)
        expect(strlen(line) <= WIDTH, "too wide", line);
}

static bool ends_sentence(const char *text)
{
    return *text && text[strlen(text) - 1] == '.';
}

Test(commands, help_is_short_and_in_sentences)
{
    width_check(NULL);
    for (const struct cli_command **at = all(); *at; at++) {
        const struct cli_command *command = *at;
        const struct cli_flag *flag;
        size_t len = command->about ? strlen(command->about) : 0;

        expect(len > 0 && len <= ABOUT_MAX && !ends_sentence(command->about), command->name,
               "`about` is missing, too long or ends with a full stop");
        width_check(command);
        for (size_t i = 0; (flag = cli_flag_at(command, i)); i++)
            expect(!flag->about || ends_sentence(flag->about), command->name, flag->name);
    }
    cr_assert_eq(findings, 0);
}

/* The parser takes the first entry of a name, so a second one would never be found. */
Test(commands, each_name_leads_to_its_own_entry)
{
    for (const struct cli_command **at = all(); *at; at++) {
        const struct cli_command *command = *at;
        const char *name = command->name;

        expect(parse(cli_commands, base_arena_printf(&arena, "help %s", name)).args.command ==
                   command,
               name, "stands twice, or has no noun");
    }
    cr_assert_eq(findings, 0);
}

static bool share_a_name(const struct cli_flag *a, const struct cli_flag *b)
{
    const char *a_alias = a->alias ? a->alias : a->name, *b_alias = b->alias ? b->alias : b->name;

    return !strcmp(a->name, b->name) || !strcmp(a->name, b_alias) || !strcmp(a_alias, b->name) ||
           !strcmp(a_alias, b_alias);
}

/* A flag may stand before the verb, so all verbs of a noun must agree whether it takes a value. */
static void flag_check(const struct cli_command *command, size_t index)
{
    const struct cli_flag *flag = cli_flag_at(command, index), *other;
    const char *where = base_arena_printf(&arena, "%s %s", command->name, flag->name);
    size_t noun_len = strcspn(command->name, " ");

    expect((flag->type == CLI_SWITCH) == !flag->value, where, "`value` does not fit the type");
    expect(flag->type < CLI_NUMBER || flag->min < flag->max, where, "has no range");
    for (other = cli_global_flags; other->name; other++)
        expect(!share_a_name(flag, other), where, "is a global flag");
    for (size_t i = 0; i < index; i++)
        expect(!share_a_name(flag, cli_flag_at(command, i)), where, "stands twice");
    for (const struct cli_command **at = all(); *at; at++) {
        if (strcspn((*at)->name, " ") != noun_len ||
            strncmp((*at)->name, command->name, noun_len) != 0)
            continue;
        for (size_t i = 0; (other = cli_flag_at(*at, i)); i++)
            expect(!share_a_name(flag, other) || !flag->value == !other->value, where,
                   "is a switch of one verb and takes a value for another");
    }
}

Test(commands, flags_are_unambiguous)
{
    for (const struct cli_command **at = all(); *at; at++)
        for (size_t i = 0; cli_flag_at(*at, i); i++)
            flag_check(*at, i);
    cr_assert_eq(findings, 0);
}

static bool declares(const struct cli_command *command, const char *name)
{
    return cli_takes(&(struct cli_args){ command }, name);
}

/* tests/process/cli/commands.js runs each command that takes --json. A log and an admin page are
 * printed as their process wrote them. */
Test(commands, whatever_lists_or_shows_takes_json)
{
    for (const struct cli_command **at = all(); *at; at++) {
        const struct cli_command *command = *at;
        bool shows = !strncmp(command->about, "List", 4) || !strncmp(command->about, "Show", 4);

        if (shows && cli_is_runnable(command) && strcmp(command->name, "logs") != 0 &&
            strcmp(command->name, "page") != 0)
            expect(declares(command, "--json"), command->name, "does not take --json");
    }
    cr_assert_eq(findings, 0);
    cr_assert(strstr(outcome("machine cordon m2 --json"), "unknown flag --json"));
}

/* Whoever adds a subcommand must decide whether it could harm a cluster that is newer than itself.
 * tests/process/cli/older_command.sh runs the ones that could. */
Test(commands, each_refuses_a_newer_cluster_or_is_known_not_to_need_to)
{
    /* These check the level themselves, because they need no running cluster or may only read. */
    static const char by_themselves[] =
        "|backup delete|backup schedule|check|copy bigtable|copy datastore|recover cluster|"
        "upgrade offline|";
    /* These neither repair, recover, back up, restore nor copy data. */
    static const char harmless[] =
        "|admin delete|admin list|admin recover|admin rotate-key|admin token|audit|"
        "authority issue|authority new|backup history|backup keygen|backup list|backup verify|ca|"
        "ca cancel|ca finish|ca rotate|ca switch|cluster init|complete|completion|console|"
        "context|context delete|context join|context list|context use|credentials create|"
        "credentials delete|credentials list|database create|database delete|database list|"
        "database protect|database update|ttl delete|ttl list|ttl "
        "set|delete|down|emulator|entity-groups|entity-groups move|env|events|"
        "export-bucket|get|gql|hot|index delete|index list|index load|index yaml|job kill|"
        "job list|job scale|job show|job submit|job update|kill|locks|logs|machine cordon|"
        "machine drain|machine forget|machine join|machine list|machine maintenance|"
        "machine replace|machine rotate-key|machine start|machine stop|machine token|"
        "machine uncordon|machine-init|manual|map|masters|masters add|masters count|masters etcd|"
        "masters move-lead|masters remove|metrics|monitor create|monitor delete|monitor list|"
        "names|new-service|operations|operations cancel|operations list|operations show|"
        "operations watch|page|prices|prices load|project list|prometheus|prometheus set|"
        "prometheus unset|ps|put|queries|quota|quota delete|quota list|quota set|recover|sample|"
        "scaling|scaling off|scaling on|setting|setting delete|setting list|setting set|shards|"
        "shards add|shards limit|shards move|shards servers|slow|sql|status|table create|"
        "table deleted|table discard|table list|table locality|table merge|table move|"
        "table split|table tablets|tls|tls set|tls unset|trace|up|upgrade|upgrade finish|"
        "upgrade rollback|upgrade status|usage|version|why|zone heal|zone partition|zone remove|"
        "zone start|zone stop|zone-relay|zones|zones connect|family create|family delete|"
        "family set-gc|instance create|instance delete|instance list|support-bundle|"
        "table change-stream|table delete|table protect|table show|table-backup delete|"
        "ca renew|table-backup list|view create|view delete|view list|view protect|";

    for (const struct cli_command **at = all(); *at; at++) {
        const char *name = base_arena_printf(&arena, "|%s|", (*at)->name);
        bool listed = strstr(by_themselves, name) || strstr(harmless, name);
        bool refuses = ((*at)->traits & CLI_KNOWS_LEVEL) == CLI_KNOWS_LEVEL;

        expect(!cli_is_runnable(*at) || refuses != listed, (*at)->name,
               "needs either CLI_KNOWS_LEVEL or a place in a list of this test");
    }
    cr_assert_eq(findings, 0);
}

static const char *database_of(const char *flags)
{
    struct parsed parsed = parse(cli_commands, base_arena_printf(&arena, "get K/1 %s", flags));

    if (!parsed.good)
        return parsed.said;
    struct cli_database_name name = cli_database_named(&parsed.args, &arena);

    return base_arena_printf(&arena, "%s %s", name.project ?: "-", name.id ?: "-");
}

Test(commands, a_database_has_three_forms)
{
    static const char *const cases[][2] = {
        { "", "- -" },
        { "--project p", "p -" },
        { "--database d", "- d" },
        { "--database (default)", "- (default)" },
        { "--database d --project p", "p d" },
        { "--database p/d", "p d" },
        { "--database p/d --project p", "p d" },
        { "--database projects/d", "projects d" },
        { "--database projects/p/databases/(default)", "p (default)" },
        { "--database p/", "- p/" },
        { "--database /d", "- /d" },
        { "--database projects/p/tables/d", "- projects/p/tables/d" },
        { "--database projects/p/databases/d/e", "- projects/p/databases/d/e" },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        expect(strcmp(database_of(cases[i][0]), cases[i][1]) == 0, cases[i][0],
               database_of(cases[i][0]));
    for (const struct cli_command **at = all(); *at; at++)
        expect(!declares(*at, "--database") || declares(*at, "--project"), (*at)->name,
               "lacks --project");
    cr_assert_eq(findings, 0);
    cr_assert(strstr(database_of("--database p/d --project q"), "is not in the project q"));
    cr_assert_str_eq(outcome("copy datastore --from a:1 --to b:1 --database p/d"),
                     "copy datastore");
    cr_assert(strstr(outcome("copy datastore --from a:1 --to b:1 --database d"),
                     "--project is required"));
}

Test(commands, words_of_other_tools_lead_to_the_command)
{
    static const char *const cases[][2] = {
        { "start", "up" },
        { "stop", "down" },
        { "query x", "gql" },
        { "nodes", "machine list" },
        { "rm K/1", "delete" },
        { "createtable t", "table create" },
        { "projects", "project" },
        { "job describe j", "job show" },
        { "job stop j", "job kill" },
        { "table ls", "table list" },
        { "table drop t", "table delete" },
        { "table describe t", "table show" },
        { "deletetable t", "table delete" },
        { "setgcpolicy t f never", "family set-gc" },
        { "database drop d", "database delete" },
        { "index create f", "index load" },
        { "machine add", "machine token" },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        expect(strstr(outcome(cases[i][0]),
                      base_arena_printf(&arena, "Did you mean \"strata %s\"?", cases[i][1])),
               cases[i][0], outcome(cases[i][0]));
    cr_assert_eq(findings, 0);
}
