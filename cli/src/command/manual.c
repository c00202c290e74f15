/* manual.c: the man page and the reference page, from the table of subcommands. See command.h.
 *
 * One walk of the table writes both. A struct format holds what differs between them. */
#include <string.h>

#include "command.h"

enum { COMMON_USES = 10 };

static const char forms[] =
    "A DATABASE is " CLI_DATABASE_FORMS ". The ID of the default database is " CLI_DEFAULT_DATABASE
    ". A DURATION is a number with the unit ms, s, m, h or d, such as 500ms or 1.5h. A number "
    "without a unit is in seconds, unless its flag says otherwise. A flag that takes whole seconds "
    "rounds up.";

struct format {
    /* The markup before and after each kind of text. */
    const char *section[2], *command[2], *paragraph[2], *flag[2], *flag_text[2], *example[2];
    void (*text_put)(const char *text, bool is_code, FILE *out);
    bool brief; /* common flags are explained once, at the top */
};

static const char introduction[] =
    "The exit code is 0 for success, 1 for a failure, and 2 for a wrong command line. A flag's "
    "value follows a space or an equals sign. If an argument is taken for an unknown flag, put -- "
    "before it.";

static void roff_put(const char *text, bool is_code, FILE *out)
{
    fputs("\\&", out); /* a line may begin with a dot */
    for (; *text; text++) {
        const char *escape = *text == '\\'              ? "\\e"
                             : *text == '-'             ? "\\-"
                             : *text == '\n'            ? "\n.PP\n\\&"
                             : *text == '\'' && is_code ? "\\(aq"
                                                        : NULL;

        if (escape)
            fputs(escape, out);
        else
            fputc(*text, out);
    }
}

static void markdown_put(const char *text, bool is_code, FILE *out)
{
    for (char last = 0; *text; last = *text++) {
        bool doubled = *text == '_' && (last == '_' || text[1] == '_'); /* __key__ would be bold */

        if (!is_code && (strchr("\\*<$`", *text) || doubled))
            fputc('\\', out);
        fputc(!is_code && *text == '\n' ? ' ' : *text, out);
    }
}

static const struct format roff = {
    .section = { ".SH ", "\n" },
    .command = { ".SS strata ", "\n" },
    .paragraph = { ".PP\n", "\n" },
    .flag = { ".TP\n.B ", "\n" },
    .flag_text = { "", "\n" },
    .example = { ".PP\nExample:\n.B strata ", "\n" },
    .text_put = roff_put,
};

static const struct format markdown = {
    .section = { "\n## ", "\n" },
    .command = { "\n### `strata ", "`\n" },
    .paragraph = { "", "\n" },
    .flag = { "- `", "`: " },
    .flag_text = { "", "\n" },
    .example = { "\n```sh\nstrata ", "\n```\n" },
    .text_put = markdown_put,
    .brief = true,
};

struct page {
    const struct format *format;
    struct base_arena arena;
    const struct cli_command **all;
    FILE *out;
};

static void put(const struct page *page, const char *const markup[2], const char *text,
                bool is_code)
{
    fputs(markup[0], page->out);
    page->format->text_put(text, is_code, page->out);
    fputs(markup[1], page->out);
}

static const char *with_alias(struct page *page, const char *text, const char *alias)
{
    return alias ? base_arena_printf(&page->arena, "%s The name %s works too.", text, alias) : text;
}

static bool has_same(const struct cli_flag *flags, const struct cli_flag *flag)
{
    for (; flags && flags->name; flags++)
        if (flags->about && strcmp(flags->name, flag->name) == 0 &&
            strcmp(flags->about, flag->about) == 0)
            return true;
    return false;
}

static bool takes(const struct cli_command *command, const struct cli_flag *flag)
{
    return command && (has_same(command->flags, flag) || has_same(command->more_flags, flag));
}

static bool is_common(const struct page *page, const struct cli_flag *flag)
{
    int uses = 0;

    for (const struct cli_command **at = page->all; flag->about && *at; at++)
        uses += takes(*at, flag);
    return page->format->brief && uses >= COMMON_USES;
}

static void flags_put(struct page *page, const struct cli_flag *flags)
{
    for (const struct cli_flag *flag = flags; flag && flag->name; flag++) {
        if (!flag->about || is_common(page, flag))
            continue;
        put(page, page->format->flag, cli_flag_synopsis(flag, &page->arena), true);
        put(page, page->format->flag_text, with_alias(page, flag->about, flag->alias), false);
    }
}

static void common_flags_put(struct page *page)
{
    const struct cli_flag *flag;

    for (const struct cli_command **at = page->all; *at; at++)
        for (size_t i = 0; (flag = cli_flag_at(*at, i)); i++) {
            const struct cli_command **first = page->all;

            if (!is_common(page, flag))
                continue;
            while (!takes(*first, flag))
                first++;
            if (first == at) {
                put(page, page->format->flag, cli_flag_synopsis(flag, &page->arena), true);
                put(page, page->format->flag_text, flag->about, false);
            }
        }
}

/* A brief page names the common flags in place of "[FLAGS]", and lists the others below. */
static const char *heading(struct page *page, const struct cli_command *command)
{
    const char *text = cli_synopsis(command, &page->arena), *end = strstr(text, " [FLAGS]");
    const char *names = "";
    const struct cli_flag *flag;

    if (!page->format->brief || !end)
        return text;
    for (size_t i = 0; (flag = cli_flag_at(command, i)); i++)
        if (is_common(page, flag))
            names = base_arena_printf(&page->arena, "%s [%s]", names, flag->name);
    return base_arena_printf(&page->arena, "%.*s%s", (int)(end - text), text, names);
}

static void command_put(struct page *page, const struct cli_command *command)
{
    const char *text =
        base_arena_printf(&page->arena, "%s.%s%s", command->about, command->details ? " " : "",
                          command->details ? command->details : "");

    put(page, page->format->command, heading(page, command), true);
    put(page, page->format->paragraph, text, false);
    flags_put(page, command->flags);
    flags_put(page, command->more_flags);
    if (command->example && strcmp(command->example, command->name) != 0)
        put(page, page->format->example, command->example, true);
}

static void page_put(const struct cli_section *table, const struct format *format, FILE *out)
{
    struct page page = { .format = format, .out = out };
    bool hidden = false;

    page.all = cli_commands_all(table, &page.arena);
    put(&page, format->paragraph, introduction, false);
    put(&page, format->paragraph, cli_directory_help, false);
    put(&page, format->paragraph, forms, false);
    put(&page, format->paragraph, "Every command takes these flags:", false);
    flags_put(&page, cli_global_flags);
    if (format->brief) {
        fputs("\nA command takes these flags if its heading names them:\n", out);
        common_flags_put(&page);
    }
    for (; table->title; table++) {
        put(&page, format->section, table->title, false);
        for (const struct cli_command *const *list = table->lists; *list; list++)
            for (const struct cli_command *command = *list; command->name; command++) {
                hidden = cli_is_verb(command) ? hidden : command->traits & CLI_HIDDEN;
                if (!hidden && (cli_is_runnable(command) || command->details))
                    command_put(&page, command);
            }
    }
    base_arena_free(&page.arena);
}

void cli_man_print(const struct cli_section *table, const char *version, FILE *out)
{
    fprintf(out,
            ".TH STRATA 1 \"\" \"Strata %s\"\n"
            ".SH NAME\nstrata \\- start, use and manage a Strata cluster\n"
            ".SH SYNOPSIS\n.B strata\nCOMMAND [ARGUMENTS] [FLAGS]\n"
            ".SH DESCRIPTION\n",
            version);
    page_put(table, &roff, out);
}

void cli_markdown_print(const struct cli_section *table, FILE *out)
{
    fputs("# The `strata` command\n"
          "`strata manual markdown` generates this page. `strata help COMMAND` and `man strata` "
          "have the same text.\n\n",
          out);
    page_put(table, &markdown, out);
}
