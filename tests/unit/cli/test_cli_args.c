/* The parser and completion do what a table of subcommands says, and a wrong command line is told
 * what is wrong with it. The table here is a small one of the test's own. */
#include "parse.h"

static int nothing(const struct cli_args *args)
{
    return CLI_OK;
}

static const struct cli_command commands[] = {
    { "volume", NULL, "About" },
    { "volume create", "NAME [on|off]", "About", .run_plain = nothing,
      .flags =
          CLI_FLAGS({ "--copies", CLI_NUMBER, "N", "", 1, 5 },
                    { "--timeout", CLI_DURATION, "DURATION", "", 1, 3600, .alias = "--max_wait" },
                    { "--size", CLI_SIZE, "SIZE", "", 1024, INT64_MAX },
                    { "--kind", CLI_CHOICE, "fast|cheap", "" }, { "--from", CLI_PATH, "FILE", "" },
                    { "--secret", CLI_SWITCH }, CLI_FLAG_YES) },
    { "volume delete", "NAME...", "About", .run_plain = nothing },
    { "node", NULL, "About", .run_plain = nothing },
    { "node add", NULL, "About", .run_plain = nothing,
      .flags = CLI_FLAGS({ "--name", CLI_TEXT, "NAME", "", .required = true }) },
    { "load", "FILE", "About", .run_plain = nothing },
    { "signal", "TASK [-SIGNAL]", "About", .run_plain = nothing, .traits = CLI_DASH_WORDS },
    { "internal", NULL, "About", .run_plain = nothing, .traits = CLI_HIDDEN },
    { 0 },
};
static const struct cli_section table[] = {
    { "All", (const struct cli_command *const[]){ commands, NULL } },
    { 0 },
};

static const struct cli_args *accepted(const char *line, const char *name)
{
    struct parsed *parsed = BASE_NEW(&arena, struct parsed);

    *parsed = parse(table, line);
    cr_assert(parsed->good && !*parsed->said, "%s: %s", line, parsed->said);
    cr_assert_str_eq(parsed->args.command->name, name, "%s", line);
    return &parsed->args;
}

static const char *refused(const char *line, const char *text)
{
    struct parsed parsed = parse(table, line);

    cr_assert(!parsed.good && strstr(parsed.said, text), "%s: %s", line, parsed.said);
    return parsed.said;
}

static int64_t value_of(const char *flag, const char *text)
{
    const char *line = base_arena_printf(&arena, "volume create v %s %s", flag, text);

    return cli_number(accepted(line, "volume create"), flag, -1);
}

Test(args, values_have_types_and_ranges)
{
    cr_assert_eq(value_of("--copies", "1"), 1);
    cr_assert_eq(value_of("--copies", "5"), 5);
    cr_assert_eq(value_of("--timeout", "90"), 90);
    cr_assert_eq(value_of("--timeout", "1.5m"), 90);
    cr_assert_eq(value_of("--timeout", "1h"), 3600);
    cr_assert_eq(value_of("--size", "1024"), 1024);
    cr_assert_eq(value_of("--size", "3GiB"), INT64_C(3) << 30);
    refused("volume create v --copies 0", "--copies 0: must be a number from 1 to 5");
    refused("volume create v --copies 6", "from 1 to 5");
    refused("volume create v --copies 3x", "from 1 to 5");
    refused("volume create v --copies=", "from 1 to 5");
    refused("volume create v --copies 99999999999999999999", "from 1 to 5");
    refused("volume create v --timeout 61m", "must be a duration from 1s to 1h");
    refused("volume create v --timeout 0ms", "must be a duration");
    refused("volume create v --timeout 3600001ms", "must be a duration");
    refused("volume create v --timeout 18446744074", "must be a duration");
    refused("volume create v --timeout -1", "must be a duration");
    refused("volume create v --size 1023", "must be a size of at least 1KiB");
    refused("volume create v --size 5MB", "must be a size");
    refused("volume create v --kind fas", "must be one of fast|cheap");
    refused("volume create v --kind 'fast|cheap'", "must be one of");
}

static int64_t ns_of(const char *text)
{
    const char *line = base_arena_printf(&arena, "volume create v --timeout %s", text);

    return cli_duration_ns(accepted(line, "volume create"), "--timeout", -1);
}

Test(args, a_duration_may_have_a_part_of_a_second)
{
    cr_assert_eq(ns_of("500ms"), 500000000);
    cr_assert_eq(ns_of("0.5"), 500000000);
    cr_assert_eq(ns_of("2"), 2000000000);
    cr_assert_eq(value_of("--timeout", "500ms"), 1);
    cr_assert_eq(value_of("--timeout", "1500ms"), 2);
    cr_assert_eq(cli_duration_ns(accepted("volume create v", "volume create"), "--timeout", 7), 7);
}

Test(args, a_flag_that_is_not_given_has_its_fallback)
{
    const struct cli_args *args = accepted("volume create v --from= --kind cheap", "volume create");

    cr_assert(!cli_has(args, "--yes"));
    cr_assert_eq(cli_number(args, "--copies", 3), 3);
    cr_assert_str_eq(cli_text(args, "--dir", "usual"), "usual");
    cr_assert_str_eq(cli_text(args, "--from", "usual"), "");
    cr_assert_str_eq(cli_text(args, "--kind", "fast"), "cheap");
}

Test(args, flags_stand_anywhere)
{
    const struct cli_args *args =
        accepted("--dir node volume --from delete --yes create --zone=a=b v on", "volume create");

    cr_assert_str_eq(cli_text(args, "--dir", ""), "node");
    cr_assert_str_eq(cli_text(args, "--from", ""), "delete");
    cr_assert_str_eq(cli_text(args, "--zone", ""), "a=b");
    cr_assert(cli_has(args, "--yes"));
    cr_assert_eq(args->count, 2);
    cr_assert_str_eq(args->words[0], "v");
    cr_assert_str_eq(args->words[1], "on");
    cr_assert(!args->words[2]);
}

Test(args, misused_flags)
{
    refused("volume create v --yes --yes", "--yes is given twice");
    refused("volume create v --timeout 1 --max_wait 1", "--max_wait is given twice");
    refused("volume create v --yes=no", "--yes takes no value");
    refused("volume create v --copies", "--copies needs a value");
    refused("node add", "--name is required");
    refused("node add --name=", "usage: strata node add --name NAME\n");
}

Test(args, a_verb_refuses_the_flags_of_other_verbs)
{
    refused("volume delete v --yes", "unknown flag --yes");
    refused("node --name n", "unknown flag --name");
    refused("node --yes", "unknown flag --yes");
}

Test(args, words_are_counted)
{
    refused("volume create", "NAME is missing");
    refused("volume create v on more", "unexpected argument \"more\"");
    refused("volume delete", "is missing");
    cr_assert_eq(accepted("volume delete create delete help", "volume delete")->count, 3);
    refused("volume", "volume create");
    refused("", "usage: strata COMMAND");
}

Test(args, words_that_begin_with_a_dash)
{
    cr_assert_str_eq(accepted("load -", "load")->words[0], "-");
    cr_assert_str_eq(accepted("load -- --help", "load")->words[0], "--help");
    cr_assert_str_eq(accepted("load -- --", "load")->words[0], "--");
    cr_assert_str_eq(accepted("signal t -KILL --dir d", "signal")->words[1], "-KILL");
    refused("load -file", "unknown flag -file");
}

Test(args, a_flag_may_have_an_alias)
{
    cr_assert_eq(
        cli_number(accepted("volume create v --max_wait 7", "volume create"), "--timeout", 0), 7);
}

Test(args, help_needs_no_valid_arguments)
{
    cr_assert(cli_has(accepted("help volume create", "volume create"), "--help"));
    cr_assert(cli_has(accepted("volume create --copies 0 -h", "volume create"), "--help"));
    cr_assert(cli_has(accepted("volume --help", "volume"), "--help"));
    refused("help nonsense", "there is no command \"nonsense\"");
}

Test(args, suggestions)
{
    refused("volmue create v", "Did you mean \"strata volume\"?");
    refused("vol", "Did you mean \"strata volume\"?");
    refused("volume craete v", "Did you mean \"strata volume create\"?");
    refused("node ad", "Did you mean \"strata node add\"?");
    refused("create v", "Did you mean \"strata volume create\"?");
    refused("volume create v --copeis 2", "did you mean --copies?");
    refused("volume create v -yes", "did you mean --yes?");
    refused("volume create v --max_wiat 2", "did you mean --timeout?");
    refused("load f --dri d", "did you mean --dir?");
    cr_assert(!strstr(refused("xyz", "no command"), "you mean"));
    cr_assert(!strstr(refused("internl", "no command"), "you mean"));
    cr_assert(!strstr(refused("volume create v --secrte", "unknown flag"), "you mean"));
    refused(base_arena_printf(&arena, "%0500d", 0), "no command");
}

static void completes(const char *line, const char *expected)
{
    char *words[WORDS_MAX + 1];
    int count = words_split(line, words);
    struct capture capture;

    cli_complete(table, words, (size_t)count, capture_begin(&capture));
    const char *offered = capture_end(&capture);

    cr_assert_str_eq(offered, expected, "%s: %s", line, offered);
}

Test(completion, commands_and_words)
{
    completes("''", "volume\nnode\nload\nsignal\nhelp\n");
    completes("--dir node vo", "volume\n");
    completes("help volume d", "delete\n");
    completes("volume ''", "create\ndelete\n");
    completes("volume create ''", "");
    completes("volume create v --max_wait 5 o", "on\noff\n");
    completes("load ''", ":files\n");
    completes("load f ''", "");
    completes("nonsense ''", "");
}

Test(completion, flags_and_their_values)
{
    completes("volume create --s", "--size\n");
    completes("volume delete --", "--dir\n--context\n--zone\n--help\n");
    completes("volume create --kind ''", "fast\ncheap\n");
    completes("volume create --from ''", ":files\n");
    completes("volume create --copies ''", "");
    /* Bash makes a word of the equals sign, and zsh does not. */
    completes("volume create --kind =", "fast\ncheap\n");
    completes("volume create --kind = c", "cheap\n");
    completes("volume create --kind=c", "cheap\n");
    completes("volume create --from=x", ":files\n");
}
