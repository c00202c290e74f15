/* Users' text cannot act on a terminal, however it is cut into writes. Long work shows how far it
 * is: as a bar on a terminal, and as lines anywhere else. */
#include <fcntl.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "chassis/sim.h"
#include "output/output.h"
#include "test.h"

static struct base_arena arena; /* each test is a process of its own */

static void same(const char *found, const char *expected)
{
    cr_assert_str_eq(found, expected, "\"%s\" is not \"%s\"", found, expected);
}

static const char *escaped(const char *text)
{
    return cli_one_line(&arena, base_bytes_str(text));
}

Test(terminal, printable_text_stays)
{
    same(escaped(""), "");
    const char *text = "Zürich \\ 東京 שלום 😀 \xc2\xa0";

    same(escaped(text), text);
}

Test(terminal, controls_are_escaped)
{
    same(escaped("\033[2J\a\r\b\x7f"), "\\u001b[2J\\u0007\\u000d\\u0008\\u007f");
    same(escaped("a\n\tb"), "a\\n\\tb");
    same(escaped("\xc2\x80\xc2\x9b\xc2\x9f"), "\\u0080\\u009b\\u009f");
    same(cli_one_line(&arena, BASE_BYTES_LIT("a\0b")), "a\\u0000b");
}

Test(terminal, controls_of_direction_are_escaped)
{
    static const unsigned codes[] = { 0x200e, 0x200f, 0x2028, 0x2029, 0x202a, 0x202b, 0x202c,
                                      0x202d, 0x202e, 0x2066, 0x2067, 0x2068, 0x2069 };

    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
        same(escaped(base_arena_printf(&arena, "\xe2%c%c", 0x80 | (codes[i] >> 6 & 0x3f),
                                       0x80 | (codes[i] & 0x3f))),
             base_arena_printf(&arena, "\\u%04x", codes[i]));
    same(escaped("\xd8\x9c"), "\\u061c");
}

Test(terminal, invalid_bytes_are_escaped)
{
    same(escaped("\x9b\xff"), "\\x9b\\xff");
    same(escaped("\xc0\x9b"), "\\xc0\\x9b"); /* overlong forms of ESC */
    same(escaped("\xe0\x80\x9b"), "\\xe0\\x80\\x9b");
    same(escaped("\xed\xa0\x80"), "\\xed\\xa0\\x80");          /* a surrogate */
    same(escaped("\xf4\x90\x80\x80"), "\\xf4\\x90\\x80\\x80"); /* above U+10FFFF */
    same(escaped("\xe2\033"), "\\xe2\\u001b");
    same(escaped("\xe2\x80"), "\\xe2\\x80");
}

/* ---- what reaches the descriptor of stderr ---- */

static int ends[2], real_stderr;

/* With `columns` 0 stderr becomes a pipe, else a pseudo-terminal of that width. */
static void stderr_take(unsigned short columns)
{
    struct termios mode;

    if (columns) {
        ends[0] = posix_openpt(O_RDWR | O_NOCTTY);
        cr_assert(ends[0] >= 0 && unlockpt(ends[0]) == 0);
        ends[1] = open(ptsname(ends[0]), O_RDWR | O_NOCTTY | O_CLOEXEC);
        cr_assert_eq(tcgetattr(ends[1], &mode), 0);
        cfmakeraw(&mode);
        cr_assert_eq(tcsetattr(ends[1], TCSANOW, &mode), 0);
        cr_assert_eq(ioctl(ends[1], TIOCSWINSZ, &(struct winsize){ 24, columns }), 0);
    } else {
        cr_assert_eq(pipe2(ends, O_CLOEXEC), 0);
    }
    BASE_ASSERT(ends[1] >= 0);
    real_stderr = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    close(ends[1]);
    cli_terminal_guard();
}

static const char *stderr_text(void)
{
    struct base_buf text = { 0 };
    char piece[256];

    dup2(real_stderr, STDERR_FILENO);
    for (ssize_t got; (got = read(ends[0], piece, sizeof(piece))) > 0;)
        base_buf_put(&text, piece, (size_t)got);
    return base_buf_keep_str(&arena, &text);
}

Test(terminal, a_character_may_be_split_over_writes)
{
    stderr_take(0);
    for (const char *at = "ü😀\t\xe2\x80\xae\xe2\x80\xac\033\xf0\x9f\n"; *at; at++)
        fputc(*at, stderr);
    same(stderr_text(), "ü😀\t\\u202e\\u202c\\u001b\\xf0\\x9f\n");
}

Test(table, columns_fit_the_escaped_text)
{
    struct cli_table table;

    stderr_take(0);
    cli_table_init(&table, &arena, 2, (const char *[]){ "KEY", "N" });
    cli_table_row(&table, (const char *[]){ "a\nb\033", "1" });
    cli_table_row(&table, (const char *[]){ "Zürich", "2" });
    cli_table_print(&table, stderr);
    same(stderr_text(), "KEY         N\n"
                        "a\\nb\\u001b  1\n"
                        "Zürich      2\n");
}

Test(table, columns_fit_wide_and_combining_characters_in_any_locale)
{
    struct cli_table table;

    setenv("LC_ALL", "POSIX", 1);
    cr_assert_not_null(setlocale(LC_ALL, ""));
    stderr_take(0);
    cli_table_init(&table, &arena, 2, (const char *[]){ "KEY", "N" });
    cli_table_row(&table, (const char *[]){ "東京都", "1" });
    cli_table_row(&table, (const char *[]){ "😀", "2" });
    cli_table_row(&table, (const char *[]){ "Zu\u0308rich", "3" });
    cli_table_row(&table, (const char *[]){ "\U00050000", "4" }); /* Unicode has not assigned it. */
    cli_table_print(&table, stderr);
    same(stderr_text(), "KEY     N\n"
                        "東京都  1\n"
                        "😀      2\n"
                        "Zu\u0308rich  3\n"
                        "\U00050000       4\n");
    cr_assert_eq(MB_CUR_MAX, 1, "the thread has its own locale again");
}

Test(table, json_has_typed_values_and_the_table_has_only_its_own_columns)
{
    static const struct cli_table_column columns[] = { { "NAME", "name" },
                                                       { "SIZE" },
                                                       { NULL, "bytes", CLI_JSON_AS_NUMBER },
                                                       { "ON", "on", CLI_JSON_AS_BOOLEAN },
                                                       { NULL, "tags", CLI_JSON_AS_JSON },
                                                       { 0 } };
    struct cli_table table = cli_table_of(&arena, columns);

    same(cli_json_keep(&arena, cli_table_json(&table)), "[]");
    cli_table_row(&table, (const char *[]){ "a\nb", "1.0 KiB", "1024", cli_yes_no(true), "[1]" });
    cli_table_row(&table, (const char *[]){ "\xff", NULL, NULL, cli_yes_no(false), NULL });
    same(cli_json_keep(&arena, cli_table_json(&table)),
         "[{\"name\": \"a\\nb\", \"bytes\": 1024, \"on\": true, \"tags\": [1]}, "
         "{\"name\": \"\\\\xff\", \"bytes\": null, \"on\": false, \"tags\": null}]");
    stderr_take(0);
    cli_table_print(&table, stderr);
    same(stderr_text(), "NAME  SIZE     ON\n"
                        "a\\nb  1.0 KiB  yes\n"
                        "\\xff  -        no\n");
}

Test(words, only_one_thing_is_singular)
{
    same(cli_counted(&arena, 0, "machines"), "0 machines");
    same(cli_counted(&arena, 1, "machines"), "1 machine");
    same(cli_counted(&arena, 1, "entities"), "1 entity");
    same(cli_counted(&arena, 1, "indexes"), "1 index");
    same(cli_counted(&arena, 1, "newer files"), "1 newer file");
    same(cli_counted(&arena, 21, "entities"), "21 entities");
    same(cli_counted(&arena, 1, ""), "1 ");
}

Test(progress, the_text_has_total_rate_and_time_left)
{
    struct cli_progress rows = { .unit = "rows" }, bytes = { 0 };

    same(cli_progress_text(&rows, 100, 400, 10, &arena), "100 of 400 rows, 10/s, 30 s left");
    same(cli_progress_text(&rows, 1, 31, 10, &arena), "1 of 31 rows, 0.10/s, 5 min left");
    same(cli_progress_text(&rows, 10, 7210, 10, &arena), "10 of 7210 rows, 1/s, 2.0 h left");
    same(cli_progress_text(&rows, 400, 400, 10, &arena), "400 of 400 rows, 40/s");
    same(cli_progress_text(&rows, 0, 400, 0, &arena), "0 of 400 rows");
    same(cli_progress_text(&rows, 100, 0, 10, &arena), "100 rows, 10/s");
    same(cli_progress_text(&rows, 1, 0, 1, &arena), "1 row, 1/s");
    same(cli_progress_text(&rows, 500, 400, 10, &arena), "500 rows, 50/s");
    same(cli_progress_text(&bytes, 3 << 20, 6 << 20, 2, &arena),
         "3.0 MiB of 6.0 MiB, 1.5 MiB/s, 2 s left");
    /* The entities of a restore are half of its bytes, but only a seventh of its rows. */
    bytes.share_done = cli_fill_share(3 << 20, 21 << 20, 800 << 20, 1600 << 20);
    same(cli_progress_text(&bytes, 800 << 20, 1600 << 20, 20, &arena),
         "800.0 MiB of 1.6 GiB, 40.0 MiB/s, 31 s left");
    /* Somebody began to watch when half of the work was done. */
    struct cli_progress late = {
        .unit = "rows", .first = 100, .share_done = 0.75, .first_share = 0.5
    };

    same(cli_progress_text(&late, 200, 400, 10, &arena), "200 of 400 rows, 10/s, 10 s left");
    cr_assert_eq(cli_fill_share(5, 0, 5, 10), 0);
    rows.first = 300; /* a resumed job */
    same(cli_progress_text(&rows, 350, 400, 10, &arena), "350 of 400 rows, 5/s, 10 s left");
}

struct work {
    struct ch_env *env;
    int rows;
};

/* Does a row in each second of simulated time, and then prints a line. */
static void work_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    const struct work *work = arg;
    struct cli_progress progress = { work->env, "copying", "rows" };
    ch_time next = ch_now(work->env);

    for (int done = 0; done <= work->rows; done++) {
        next += CH_S;
        ch_sleep_until(work->env, next);
        cli_progress_update(&progress, done, 10, "äö\033");
    }
    fputs("done\n", stderr);
}

static const char *shown(unsigned short columns, int rows)
{
    struct ch_sim *sim = ch_sim_new(1);

    stderr_take(columns);
    ch_sim_do(sim, work_fiber, &(struct work){ ch_sim_tester_env(sim), rows }, CH_NEVER);
    const char *text = stderr_text();

    ch_sim_free(sim);
    return text;
}

Test(progress, short_work_shows_nothing)
{
    same(shown(80, 0), "done\n");
}

Test(progress, a_terminal_gets_a_bar_that_other_output_removes)
{
    same(shown(80, 2),
         "\rcopying [##------------------] 1 of 10 rows, 1/s, 9 s left; äö\\u001b\033[K"
         "\rcopying [####----------------] 2 of 10 rows, 1/s, 8 s left; äö\\u001b\033[K"
         "\r\033[Kdone\n");
}

Test(progress, the_bar_is_cut_to_the_terminal_between_characters)
{
    same(shown(64, 1), "\rcopying [##------------------] 1 of 10 rows, 1/s, 9 s left; ä\033[K"
                       "\r\033[Kdone\n");
}

Test(progress, a_pipe_gets_a_line_now_and_then)
{
    same(shown(0, 10), "copying: 5 of 10 rows, 1/s, 5 s left; äö\\u001b\n"
                       "copying: 10 of 10 rows, 1/s; äö\\u001b\n"
                       "done\n");
}
