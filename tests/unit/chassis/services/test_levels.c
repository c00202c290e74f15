/* The manual's table of feature levels is the code's, and a program refuses the levels above its
 * own. Otherwise a release could raise the level without telling its users what they gain. */
#include <stdio.h>
#include <stdlib.h>

#include "base/arena.h"
#include "chassis/levels.h"
#include "chassis/version.h"
#include "test.h"

const char *ch_stamp(void)
{
    return CH_STAMP_MARK "3 1.1.0";
}

/* Reads the next line, without its end. */
static const char *line_of(FILE *file)
{
    static char line[1000];

    cr_assert(fgets(line, sizeof(line), file), "the page ends too early");
    *strchrnul(line, '\n') = '\0';
    return line;
}

Test(levels, the_manual_has_the_table_of_the_code)
{
    struct base_arena arena = { 0 };
    FILE *page = fopen(SOURCE_DIR "/docs/operate/upgrade.md", "re");

    cr_assert(page);
    cr_assert(!ch_level_find(CH_LEVEL_FLOOR - 1) && !ch_level_find(NEWEST_LEVEL + 1));
    while (strcmp(line_of(page), "|feature level|releases|what the level enables|") != 0)
        continue;
    cr_assert_str_eq(line_of(page), "|---|---|---|");
    for (uint32_t number = NEWEST_LEVEL; number >= CH_LEVEL_FLOOR; number--) {
        const struct ch_level *level = ch_level_find(number);

        cr_assert(level && level->features, "chassis/src/env/levels.c lacks level %u", number);
        const char *row =
            base_arena_printf(&arena, "|%u|%s|%s|", number, level->releases, level->features);

        cr_assert(strcmp(line_of(page), row) == 0, "the page needs this row:\n%s", row);
    }
    fclose(page);
    base_arena_free(&arena);
}

/* After a release, this fails until the floor has risen to that release's level. */
Test(levels, the_floor_is_the_level_of_the_previous_release)
{
    FILE *commits = fopen(SOURCE_DIR "/tests/clients/released/commits.txt", "re");

    cr_assert(commits);
    cr_assert_eq(*line_of(commits), '#');
    const char *release = line_of(commits);

    cr_assert_eq(ch_level_parse(base_bytes_str(strrchr(release, ' ') + 1)), CH_LEVEL_FLOOR);
    cr_assert(strstr(release, ch_level_find(CH_LEVEL_FLOOR)->releases), "%s", release);
    fclose(commits);
}

static void refusal_expect(const char *version, const char *advice)
{
    struct base_status status = ch_level_known("the cluster", 4, base_bytes_str(version));
    const char *text = base_status_text(&status);

    cr_assert_eq(status.code, BASE_FAILED_PRECONDITION);
    cr_assert(strstr(text, "the cluster has feature level 4, but this is version 1.1.0") &&
                  strstr(text, advice),
              "%s", text);
    base_status_free(&status);
}

Test(levels, a_refusal_says_which_version_to_install)
{
    for (uint32_t level = 0; level <= 3; level++)
        cr_assert_eq(base_status_drop(ch_level_known("it", level, BASE_BYTES_EMPTY)), BASE_OK);
    refusal_expect("1.2.0", "Install version 1.2.0,");
    refusal_expect("1.2.0 1.3.0", "Install version 1.2.0,");
    refusal_expect("1.2.0\x1b[2J", "Install version 1.2.0,");
    refusal_expect("", "Install a later version that has this level,");
}

static enum base_code caller_judge(const char *caller)
{
    return base_status_drop(ch_level_known_to(base_bytes_str(caller), "it", 3, BASE_BYTES_EMPTY));
}

Test(levels, a_server_judges_by_the_level_of_its_caller)
{
    cr_assert(base_bytes_eq_str(ch_level_and_version(), "3 1.1.0"));
    cr_assert_eq(caller_judge("3 1.1.0"), BASE_OK);
    cr_assert_eq(caller_judge("12"), BASE_OK);
    cr_assert_eq(caller_judge("2 1.0.0"), BASE_FAILED_PRECONDITION);
    cr_assert_eq(caller_judge("\n"), BASE_FAILED_PRECONDITION);
}
