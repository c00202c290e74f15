/* args.c: parses a command line by the table of subcommands. See command.h.
 *
 * Flags may stand anywhere, also before the verb. So the parser first separates flags from words
 * with the flags of all verbs of the noun, and then checks them against the verb that it found. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/status.h"
#include "base/units.h"
#include "command.h"

enum { NAME_MAX_LEN = 40 };
#define SECOND_NS INT64_C(1000000000)

const struct cli_flag cli_global_flags[] = {
    { "--dir", CLI_PATH, "DIR", "The cluster's directory." },
    { "--context", CLI_TEXT, "NAME", "Manage the cluster of this context." },
    { "--zone", CLI_TEXT, "NAME",
      "The zone, if the directory holds several. The default is the first one that runs." },
    { "--help", CLI_SWITCH, NULL, "Show the help of the command.", .alias = "-h" },
    { 0 },
};

/* ---- suggestions ---- */

struct suggestion {
    const char *typed, *best;
    size_t distance;
};

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

size_t cli_edit_distance(const char *a, const char *b)
{
    for (; *a && *a == *b; a++) /* long names may differ only near their ends */
        b++;
    size_t n = strnlen(a, NAME_MAX_LEN), m = strnlen(b, NAME_MAX_LEN);
    size_t d[NAME_MAX_LEN + 1][NAME_MAX_LEN + 1];

    for (size_t i = 0; i <= n; i++)
        for (size_t j = 0; j <= m; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            d[i][j] = least(least(d[i - 1][j], d[i][j - 1]) + 1,
                            d[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                d[i][j] = least(d[i][j], d[i - 2][j - 2] + 1);
        }
    return d[n][m];
}

/* Takes `answer` if `name` is the nearest so far. The beginning of a name is as near as a typo. */
static void suggestion_offer(struct suggestion *s, const char *name, const char *answer)
{
    if (!name)
        return;
    const char *typed = s->typed + strspn(s->typed, "-"), *bare = name + strspn(name, "-");
    size_t len = strlen(typed), distance = cli_edit_distance(typed, bare);

    if (len >= 3 && strncmp(typed, bare, len) == 0)
        distance = least(distance, 1);
    if (distance <= (len + 1) / 3 && (!s->best || distance < s->distance)) {
        s->best = answer;
        s->distance = distance;
    }
}

/* ---- values ---- */

static bool is_choice(const char *choices, const char *text)
{
    for (const char *at = choices; *at; at += *at == '|') {
        size_t len = strcspn(at, "|");

        if (len == strlen(text) && strncmp(at, text, len) == 0)
            return true;
        at += len;
    }
    return false;
}

static bool integer_parse(const char *text, int64_t *number)
{
    char *end;

    errno = 0;
    *number = strtoll(text, &end, 10);
    return end != text && !*end && !errno;
}

/* A number without a unit is in seconds. */
static bool duration_parse(const char *text, int64_t *ns)
{
    static const struct base_unit bare[] = { { "", SECOND_NS }, { 0 } };
    int64_t seconds;

    if (integer_parse(text, &seconds))
        return seconds >= 0 && !__builtin_mul_overflow(seconds, SECOND_NS, ns);
    return base_duration_parse(text, ns) || base_quantity_parse(text, bare, ns);
}

static void expectation_put(struct base_buf *out, const struct cli_flag *flag)
{
    if (flag->type == CLI_CHOICE) {
        base_buf_printf(out, "one of %s", flag->value);
    } else if (flag->type == CLI_NUMBER) {
        base_buf_printf(out, "a number from %" PRId64 " to %" PRId64, flag->min, flag->max);
    } else if (flag->type == CLI_DURATION) {
        base_buf_printf(out, "a duration from %" PRId64 "s to ", flag->min);
        base_duration_put(out, flag->max * SECOND_NS);
        base_buf_printf(out, ", such as 90s, 10m or 1h");
    } else if (flag->min == 0) {
        base_buf_printf(out, "a size, such as 512MiB or 10GiB");
    } else {
        base_buf_printf(out, "a size of at least ");
        base_size_put(out, flag->min);
        base_buf_printf(out, ", such as 512MiB or 10GiB");
    }
}

bool cli_value_parse(const struct cli_flag *flag, const char *text, int64_t *number)
{
    struct base_buf expected = { 0 };
    uint64_t bytes = 0;
    int64_t ns = 0;
    bool good;

    switch (flag->type) {
    case CLI_CHOICE:
        good = is_choice(flag->value, text);
        break;
    case CLI_NUMBER:
        good = integer_parse(text, number);
        break;
    case CLI_DURATION:
        good = duration_parse(text, &ns);
        *number = ns / SECOND_NS + (ns % SECOND_NS > 0);
        break;
    case CLI_SIZE:
        good = base_size_parse(text, &bytes);
        *number = (int64_t)bytes;
        break;
    default:
        return true;
    }
    if (good && (flag->type == CLI_CHOICE || (*number >= flag->min && *number <= flag->max)))
        return true;
    expectation_put(&expected, flag);
    fprintf(stderr, "strata: %s %s: must be %.*s\n", flag->name, text,
            BASE_FMT(base_buf_bytes(&expected)));
    base_buf_free(&expected);
    return false;
}

/* ---- flags ---- */

/* `command` NULL: only the global flags count. */
static const struct cli_flag *flag_find(const struct cli_command *command, const char *name)
{
    const struct cli_flag *flag;

    for (flag = cli_global_flags; flag->name; flag++)
        if (cli_flag_is_named(flag, name))
            return flag;
    for (size_t i = 0; command && (flag = cli_flag_at(command, i)); i++)
        if (cli_flag_is_named(flag, name))
            return flag;
    return NULL;
}

static const struct cli_given *given_find(const struct cli_args *args, const char *name)
{
    const struct cli_flag *flag = flag_find(args->command, name);

    BASE_ASSERT(flag);
    for (size_t i = 0; i < args->given_count; i++)
        if (args->given[i].flag == flag)
            return &args->given[i];
    return NULL;
}

bool cli_takes(const struct cli_args *args, const char *name)
{
    return flag_find(args->command, name) != NULL;
}

bool cli_has(const struct cli_args *args, const char *name)
{
    return given_find(args, name) != NULL;
}

const char *cli_text(const struct cli_args *args, const char *name, const char *fallback)
{
    const struct cli_given *given = given_find(args, name);

    return given ? given->text : fallback;
}

const char *cli_list(const struct cli_args *args, const char *name, struct base_arena *arena)
{
    const struct cli_given *first = given_find(args, name);
    struct base_buf list = { 0 };

    for (size_t i = 0; first && i < args->given_count; i++)
        if (args->given[i].flag == first->flag && *args->given[i].text)
            base_buf_printf(&list, "%s%s", list.len > 0 ? "," : "", args->given[i].text);
    return base_buf_keep_str(arena, &list);
}

int64_t cli_number(const struct cli_args *args, const char *name, int64_t fallback)
{
    const struct cli_given *given = given_find(args, name);

    return given ? given->number : fallback;
}

int64_t cli_duration_ns(const struct cli_args *args, const char *name, int64_t fallback_ns)
{
    const struct cli_given *given = given_find(args, name);
    int64_t ns = fallback_ns;

    BASE_ASSERT(!given || duration_parse(given->text, &ns));
    return ns;
}

/* ---- the parser ---- */

struct typed_flag {
    const char *name, *value; /* `value` NULL: none was given */
};

struct parser {
    struct base_arena *arena;
    const struct cli_command **all, *noun;
    struct cli_args *args;
    struct typed_flag *typed;
    size_t typed_count;
    bool helps;
    const char *unknown; /* the first word, if it names no subcommand */
};

static void word_take(struct parser *p, char *word)
{
    struct cli_args *args = p->args;

    if (!p->noun && !p->unknown && strcmp(word, "help") == 0) {
        p->helps = true;
        return;
    }
    for (size_t i = 0; p->all[i] && args->count == 0 && args->command == p->noun; i++) {
        const struct cli_command *command = p->all[i];
        const char *last_word = p->noun                ? cli_verb_of(command, p->noun)
                                : cli_is_verb(command) ? NULL
                                                       : command->name;

        if (last_word && strcmp(last_word, word) == 0) {
            args->command = command;
            p->noun = p->noun ? p->noun : command;
            return;
        }
    }
    if (!p->noun && !p->unknown)
        p->unknown = word;
    args->words[args->count++] = word;
}

static const struct cli_flag *family_flag_find(const struct parser *p, const char *name)
{
    const struct cli_flag *flag = flag_find(p->args->command, name);

    for (size_t i = 0; p->noun && p->all[i] && !flag; i++)
        if (p->all[i] == p->noun || cli_verb_of(p->all[i], p->noun))
            flag = flag_find(p->all[i], name);
    return flag;
}

/* Returns how many of the arguments it took. `next` is NULL after the last one. */
static int flag_take(struct parser *p, char *text, const char *next)
{
    char *value = base_arena_strdup(p->arena, text);
    const char *name = strsep(&value, "=");
    const struct cli_flag *flag = family_flag_find(p, name);
    bool takes_next = flag && flag->type != CLI_SWITCH && !value && next;
    const struct cli_command *command = p->args->command;

    if (flag && strcmp(flag->name, "--help") == 0)
        p->helps = true;
    else if (!command && strcmp(text, "--version") == 0)
        word_take(p, text + strlen("--"));
    else if (!flag && command && command->traits & CLI_DASH_WORDS)
        word_take(p, text);
    else
        p->typed[p->typed_count++] = (struct typed_flag){ name, takes_next ? next : value };
    return 1 + takes_next;
}

/* Words that people know from other tools, with the command or the verb that does it here. */
struct synonym {
    const char *typed, *meant;
};
static const struct synonym command_synonyms[] = {
    { "start", "up" },
    { "run", "up" },
    { "serve", "up" },
    { "launch", "up" },
    { "stop", "down" },
    { "shutdown", "down" },
    { "halt", "down" },
    { "health", "status" },
    { "info", "status" },
    { "top", "hot" },
    { "tail", "logs" },
    { "ui", "console" },
    { "web", "console" },
    { "dashboard", "console" },
    { "query", "gql" },
    { "select", "gql" },
    { "lookup", "get" },
    { "read", "get" },
    { "insert", "put" },
    { "upsert", "put" },
    { "write", "put" },
    { "rm", "delete" },
    { "dump", "export" },
    { "migrate", "copy" },
    { "config", "setting" },
    { "login", "context join" },
    { "nodes", "machine list" },
    { "tasks", "ps" },
    { "db", "database" },
    { "createtable", "table create" },
    { "ls", "table list" },
    { "deletetable", "table delete" },
    { "createfamily", "family create" },
    { "deletefamily", "family delete" },
    { "setgcpolicy", "family set-gc" },
    { "listinstances", "instance list" },
    { "createinstance", "instance create" },
    { "deleteinstance", "instance delete" },
    { 0 },
};
static const struct synonym verb_synonyms[] = {
    { "ls", "list" },       { "rm", "delete" },   { "remove", "delete" }, { "drop", "delete" },
    { "delete", "kill" },   { "stop", "kill" },   { "delete", "forget" }, { "remove", "forget" },
    { "describe", "show" }, { "get", "show" },    { "info", "show" },     { "status", "show" },
    { "add", "create" },    { "new", "create" },  { "create", "submit" }, { "start", "submit" },
    { "run", "submit" },    { "create", "load" }, { "add", "token" },     { 0 },
};

static bool is_synonym(const struct synonym *list, const char *typed, const char *meant)
{
    for (; list->typed; list++)
        if (strcmp(list->typed, typed) == 0 && strcmp(list->meant, meant) == 0)
            return true;
    return false;
}

static bool command_unknown(const struct parser *p)
{
    struct suggestion s = { p->unknown ? p->unknown : p->args->words[0] };

    for (size_t i = 0; p->all[i]; i++) {
        const struct cli_command *command = p->all[i];
        const char *last_word = p->noun ? cli_verb_of(command, p->noun) : command->name;

        if (last_word &&
            is_synonym(p->noun ? verb_synonyms : command_synonyms, s.typed, last_word)) {
            s.best = command->name;
            break;
        }
        if (!last_word || command->traits & CLI_HIDDEN || (!p->noun && cli_is_verb(command)))
            continue;
        suggestion_offer(&s, last_word, command->name);
    }
    for (size_t i = 0; !p->noun && p->all[i] && !s.best; i++) /* a verb without its noun */
        if (cli_is_verb(p->all[i]) && strcmp(strchr(p->all[i]->name, ' ') + 1, s.typed) == 0)
            s.best = p->all[i]->name;
    const char *noun = p->noun ? base_arena_printf(p->arena, "%s ", p->noun->name) : "";

    fprintf(stderr, "strata: there is no command \"%s%s\"; strata help %slists them\n", noun,
            s.typed, noun);
    if (s.best)
        fprintf(stderr, "Did you mean \"strata %s\"?\n", s.best);
    return false;
}

static bool flag_unknown(const struct parser *p, const char *name)
{
    struct suggestion s = { name };
    const struct cli_flag *flag;

    for (size_t i = 0; (flag = cli_flag_at(p->args->command, i)); i++)
        if (flag->about) {
            suggestion_offer(&s, flag->name, flag->name);
            suggestion_offer(&s, flag->alias, flag->name);
        }
    for (flag = cli_global_flags; flag->name; flag++)
        suggestion_offer(&s, flag->name, flag->name);
    cli_usage(p->args, "unknown flag %s%s", name,
              s.best ? base_arena_printf(p->arena, "; did you mean %s?", s.best) : "");
    return false;
}

static bool flag_check(const struct parser *p, const struct typed_flag *typed)
{
    struct cli_args *args = p->args;
    const struct cli_flag *flag = flag_find(args->command, typed->name);
    struct cli_given given = { flag, typed->value ? typed->value : "" };

    if (!flag)
        return flag_unknown(p, typed->name);
    bool twice = flag->type != CLI_LIST && cli_has(args, flag->name);
    const char *wrong = twice                                       ? "is given twice"
                        : flag->type == CLI_SWITCH && typed->value  ? "takes no value"
                        : flag->type != CLI_SWITCH && !typed->value ? "needs a value"
                                                                    : NULL;
    if (wrong) {
        cli_usage(args, "%s %s", typed->name, wrong);
        return false;
    }
    struct cli_flag as_typed = *flag;

    as_typed.name = typed->name;
    if (!cli_value_parse(&as_typed, given.text, &given.number))
        return false;
    args->given[args->given_count++] = given;
    return true;
}

static bool required_flags_check(const struct parser *p)
{
    const struct cli_args *args = p->args;
    const struct cli_flag *flag;

    for (size_t i = 0; (flag = cli_flag_at(args->command, i)); i++) {
        /* A database's name may give the project. */
        const char *value = strcmp(flag->name, "--project") == 0
                                ? cli_database_named(args, p->arena).project
                                : cli_text(args, flag->name, NULL);

        if (flag->required && !(value && *value)) {
            cli_usage(args, "%s is required", flag->name);
            return false;
        }
    }
    return true;
}

static bool words_check(const struct parser *p)
{
    const struct cli_args *args = p->args;
    char *rest = base_arena_strdup(p->arena, args->command->words ? args->command->words : "");
    size_t most = 0;
    bool optional = false;

    for (const char *word; (word = strsep(&rest, " ")) && *word; most++) {
        optional |= *word == '[';
        if (!optional && most >= args->count) {
            cli_usage(args, "%s is missing", word);
            return false;
        }
        if (strstr(word, "..."))
            return true;
    }
    if (args->count > most)
        cli_usage(args, "unexpected argument \"%s\"", args->words[most]);
    return args->count <= most;
}

static bool has_verbs(const struct parser *p)
{
    for (size_t i = 0; p->all[i]; i++)
        if (cli_verb_of(p->all[i], p->noun))
            return true;
    return false;
}

bool cli_args_parse(const struct cli_section *table, int argc, char **argv,
                    struct base_arena *arena, struct cli_args *args)
{
    struct parser p = { arena, cli_commands_all(table, arena), NULL, args,
                        BASE_NEW_ARRAY(arena, struct typed_flag, (size_t)argc) };
    bool flags_ended = false;

    *args = (struct cli_args){ .words = BASE_NEW_ARRAY(arena, char *, (size_t)argc),
                               .given = BASE_NEW_ARRAY(arena, struct cli_given, (size_t)argc) };
    for (int i = 1; i < argc;) {
        bool dash_words = args->command && args->command->traits & CLI_DASH_WORDS;

        if (!flags_ended && !dash_words && strcmp(argv[i], "--") == 0) {
            flags_ended = true;
            i++;
        } else if (flags_ended || argv[i][0] != '-' || !argv[i][1]) {
            word_take(&p, argv[i++]);
        } else {
            i += flag_take(&p, argv[i], argv[i + 1]);
        }
    }
    if (p.unknown)
        return command_unknown(&p);
    if (p.helps) {
        args->given[args->given_count++] = (struct cli_given){ flag_find(NULL, "--help"), "" };
        return true;
    }
    if (p.noun && args->command == p.noun && args->count > 0 && !p.noun->words && has_verbs(&p))
        return command_unknown(&p);
    if (!args->command || !cli_is_runnable(args->command)) {
        cli_help_print(table, args->command, stderr);
        return false;
    }
    for (size_t i = 0; i < p.typed_count; i++)
        if (!flag_check(&p, &p.typed[i]))
            return false;
    return words_check(&p) && required_flags_check(&p) &&
           (!cli_takes(args, "--database") ||
            cli_project_agrees(args, cli_text(args, "--database", NULL), arena));
}
