/* json.c: what --json prints. See output.h. */
#include <stdlib.h>

#include "output.h"

json_t *cli_json_text(const char *text)
{
    struct base_arena arena = { 0 };
    json_t *value = text ? json_string(text) : json_null();

    if (text && !value)
        value = json_string(cli_one_line(&arena, base_bytes_str(text)));
    base_arena_free(&arena);
    return value;
}

void cli_json_show(json_t *value)
{
    BASE_ASSERT(value);
    json_dumpf(value, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(15));
    json_decref(value);
    putchar('\n');
}

const char *cli_json_keep(struct base_arena *arena, json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY);

    BASE_ASSERT(text);
    const char *kept = base_arena_strdup(arena, text);

    free(text);
    json_decref(value);
    return kept;
}
