/* completion.c: shell completion. The scripts of both shells ask `strata complete`, so they stay
 * right when the binary is upgraded. See command.h. */
#include <ctype.h>
#include <string.h>

#include "command.h"

const char cli_bash_completion[] = "# bash completion for strata\n"
                                   "_strata() {\n"
                                   "  local strata=${1/#\\~/$HOME}\n"
                                   "  mapfile -t COMPREPLY < <(\"$strata\" complete -- "
                                   "\"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null)\n"
                                   "  if [ \"${COMPREPLY[0]:-}\" = :files ]; then\n"
                                   "    COMPREPLY=()\n"
                                   "    compopt -o default\n"
                                   "  fi\n"
                                   "}\n"
                                   "complete -F _strata strata\n";

const char cli_zsh_completion[] =
    "#compdef strata\n"
    "_strata() {\n"
    "  local -a found\n"
    "  found=(${(f)\"$(${~words[1]} complete -- \"${(@)words[2,CURRENT]}\" 2>/dev/null)\"})\n"
    "  compset -P '--[^=]#='\n"
    "  if [[ ${found[1]} == :files ]]; then _files; else compadd -a found; fi\n"
    "}\n"
    "if [[ ${funcstack[1]} == _strata ]]; then _strata \"$@\"; else compdef _strata strata; fi\n";

struct completion {
    const struct cli_command **all, *command;
    const struct cli_flag *pending; /* the flag whose value comes next */
    size_t position;                /* how many positional arguments there are already */
    const char *prefix;
    size_t offered;
    FILE *out;
};

static void offer(struct completion *c, const char *word, size_t len)
{
    if (len < strlen(c->prefix) || strncmp(word, c->prefix, strlen(c->prefix)) != 0)
        return;
    fprintf(c->out, "%.*s\n", (int)len, word);
    c->offered++;
}

/* Offers the literal words of "[on|off]" or "DIR|-", which ends at a space. */
static void choices_offer(struct completion *c, const char *choices)
{
    const char *end = choices + strcspn(choices, " ");
    bool files = false;

    for (const char *at = choices; at < end; at++) {
        size_t len = strcspn(at, "[]| ");
        bool literal = len > 0;

        for (size_t i = 0; i < len; i++)
            literal &= !isupper((unsigned char)at[i]);
        if (literal)
            offer(c, at, len);
        files |= memmem(at, len, "FILE", 4) || memmem(at, len, "DIR", 3) ||
                 memmem(at, len, "TARGET", 6) || memmem(at, len, "PACKAGE", 7) ||
                 memmem(at, len, "PATH", 4);
        at += len;
    }
    if (files && c->offered == 0)
        fputs(":files\n", c->out);
}

/* The global flags, and then those of the subcommand. */
static const struct cli_flag *flag_at(const struct completion *c, size_t index)
{
    for (const struct cli_flag *flag = cli_global_flags; flag->name; flag++)
        if (index-- == 0)
            return flag;
    return c->command ? cli_flag_at(c->command, index) : NULL;
}

/* The word that leads from the subcommand so far to `next`. NULL: none does. */
static const char *step_to(const struct completion *c, const struct cli_command *next)
{
    if (c->position > 0)
        return NULL;
    return c->command ? cli_verb_of(next, c->command) : cli_is_verb(next) ? NULL : next->name;
}

/* NULL: the name is not that of a flag that takes a value. */
static const struct cli_flag *value_flag_find(const struct completion *c, const char *name)
{
    const struct cli_flag *flag;

    for (size_t i = 0; (flag = flag_at(c, i)); i++)
        if (flag->type != CLI_SWITCH && cli_flag_is_named(flag, name))
            break;
    return flag;
}

static void word_pass(struct completion *c, const char *word)
{
    if (c->pending) {
        c->pending = strcmp(word, "=") == 0 ? c->pending : NULL; /* bash splits --name=value */
        return;
    }
    if (word[0] == '-' && word[1]) {
        c->pending = value_flag_find(c, word);
        return;
    }
    for (const struct cli_command **next = c->all; *next; next++) {
        const char *step = step_to(c, *next);

        if (step && strcmp(step, word) == 0) {
            c->command = *next;
            return;
        }
    }
    c->position += c->command || strcmp(word, "help") != 0;
}

static void positional_offer(struct completion *c)
{
    const char *words = c->command ? c->command->words : NULL;

    for (const struct cli_command **next = c->all; *next; next++) {
        const char *step = step_to(c, *next);

        if (step && !((*next)->traits & CLI_HIDDEN))
            offer(c, step, strlen(step));
    }
    if (!c->command && c->position == 0)
        offer(c, "help", strlen("help"));
    for (size_t i = 0; words && i < c->position; i++)
        words = strchr(words, ' ') ? strchr(words, ' ') + 1 : NULL;
    if (words)
        choices_offer(c, words);
}

void cli_complete(const struct cli_section *table, char **words, size_t count, FILE *out)
{
    struct base_arena arena = { 0 };
    struct completion c = { .all = cli_commands_all(table, &arena),
                            .prefix = count ? words[count - 1] : "",
                            .out = out };
    const struct cli_flag *flag;

    for (size_t i = 0; i + 1 < count; i++)
        word_pass(&c, words[i]);
    const char *equals = strchr(c.prefix, '=');

    if (equals && !c.pending) /* zsh passes "--name=value" as one word */
        c.pending = value_flag_find(
            &c, base_arena_printf(&arena, "%.*s", (int)(equals - c.prefix), c.prefix));
    if (equals && c.pending)
        c.prefix = equals + 1;
    if (c.pending && c.pending->type == CLI_PATH) {
        fputs(":files\n", out);
    } else if (c.pending) {
        choices_offer(&c, c.pending->type == CLI_CHOICE ? c.pending->value : "");
    } else if (c.prefix[0] == '-') {
        for (size_t i = 0; (flag = flag_at(&c, i)); i++)
            if (flag->about)
                offer(&c, flag->name, strlen(flag->name));
    } else {
        positional_offer(&c);
    }
    base_arena_free(&arena);
}
