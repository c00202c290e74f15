/* zones.c: reads the file that names all zones (see zones.h). */
#include "chassis/zones.h"

enum { FILE_BYTES_MAX = 64 << 10, WORDS_MAX = 4 };
static const char blanks[] = " \t\r";

/* Splits a line in place. Returns the number of words; WORDS_MAX + 1 for any greater one. */
static size_t words_split(char *line, const char *words[WORDS_MAX])
{
    size_t count = 0;
    char *state = NULL;

    for (char *word = strtok_r(line, blanks, &state); word; word = strtok_r(NULL, blanks, &state)) {
        if (count == WORDS_MAX)
            return WORDS_MAX + 1;
        words[count++] = word;
    }
    return count;
}

const struct ch_zone *ch_zone_find(const struct ch_zone *zones, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(zones[i].name, name) == 0)
            return &zones[i];
    return NULL;
}

struct base_status ch_zones_read(struct ch_env *env, const char *file, struct base_arena *arena,
                                 struct ch_zone **zones, size_t *count)
{
    struct base_buf bytes = { 0 };
    size_t lines = 1, at = 0;
    char *text, *line;

    *count = 0;
    BASE_TRY(ch_file_read_all(env, file, FILE_BYTES_MAX, &bytes));
    text = base_buf_keep_str(arena, &bytes);
    for (const char *c = text; *c; c++)
        lines += *c == '\n';
    *zones = BASE_NEW_ARRAY(arena, struct ch_zone, lines);
    while ((line = strsep(&text, "\n"))) {
        const char *words[WORDS_MAX] = { NULL };
        size_t n = *line == '#' ? 0 : words_split(line, words);

        at++;
        if (n == 0)
            continue;
        if ((n != 2 && (n != 4 || strcmp(words[2], "via") != 0)) || strchr(words[0], '/') ||
            (!strchr(words[1], ':') && strcmp(words[1], "-") != 0))
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "%s:%zu: must be ZONE HOST:PORT,… [via HOST:PORT]", file, at);
        if (ch_zone_find(*zones, *count, words[0]))
            return base_status_make(BASE_INVALID_ARGUMENT, "%s:%zu: zone %s has a line already",
                                    file, at, words[0]);
        (*zones)[(*count)++] = (struct ch_zone){ words[0], words[1], words[3] };
    }
    return BASE_STATUS_OK;
}
