/* words.c: numbers and truth values as people read them. See output.h. */
#include <inttypes.h>
#include <string.h>

#include "output.h"

const char *cli_yes_no(bool value)
{
    return value ? "yes" : "no";
}

const char *cli_decimal(struct base_arena *arena, uint64_t number)
{
    return base_arena_printf(arena, "%" PRIu64, number);
}

const char *cli_bytes_text(struct base_arena *arena, double bytes)
{
    static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
    size_t unit = 0;

    for (; bytes >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++)
        bytes /= 1024;
    return base_arena_printf(arena, "%.*f %s", unit > 0, bytes, units[unit]);
}

const char *cli_noun(struct base_arena *arena, uint64_t count, const char *plural)
{
    int len = (int)strlen(plural);

    if (count != 1 || len == 0 || plural[len - 1] != 's')
        return plural;
    if (len > 3 && strcmp(plural + len - 3, "ies") == 0)
        return base_arena_printf(arena, "%.*sy", len - 3, plural);
    return base_arena_printf(
        arena, "%.*s", len - (len > 3 && strcmp(plural + len - 3, "xes") == 0 ? 2 : 1), plural);
}

const char *cli_counted(struct base_arena *arena, uint64_t count, const char *plural)
{
    return base_arena_printf(arena, "%" PRIu64 " %s", count, cli_noun(arena, count, plural));
}
