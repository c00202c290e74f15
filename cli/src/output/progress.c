/* progress.c: the progress of long work. See output.h. */
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "output.h"

enum {
    BAR_DELAY_MS = 500,
    BAR_INTERVAL_MS = 100,
    LINE_INTERVAL_MS = 5000,
    BAR_WIDTH = 20,
    COLUMNS_DEFAULT = 80
};

static bool bar_is_shown;

static const char *amount_text(const struct cli_progress *progress, double amount,
                               struct base_arena *arena)
{
    if (!progress->unit)
        return cli_bytes_text(arena, amount);
    return base_arena_printf(arena, amount > 0 && amount < 1 ? "%.2f" : "%.0f", amount);
}

static const char *duration_text(double seconds, struct base_arena *arena)
{
    if (seconds < 100)
        return base_arena_printf(arena, "%.0f s", seconds);
    return seconds < 6000 ? base_arena_printf(arena, "%.0f min", seconds / 60)
                          : base_arena_printf(arena, "%.1f h", seconds / 3600);
}

const char *cli_progress_text(const struct cli_progress *progress, double done, double total,
                              double seconds, struct base_arena *arena)
{
    double rate = seconds > 0 ? (done - progress->first) / seconds : 0;
    const char *text = amount_text(progress, done, arena);

    if (total > 0 && total >= done)
        text = base_arena_printf(arena, "%s of %s", text, amount_text(progress, total, arena));
    if (progress->unit)
        text = base_arena_printf(
            arena, "%s %s", text,
            cli_noun(arena, (uint64_t)(total >= done ? total : done), progress->unit));
    if (rate > 0)
        text = base_arena_printf(arena, "%s, %s/s", text, amount_text(progress, rate, arena));
    if (rate <= 0 || total <= done)
        return text;
    double gained = progress->share_done - progress->first_share;
    double left =
        gained > 0 ? seconds * (1 - progress->share_done) / gained : (total - done) / rate;

    return base_arena_printf(arena, "%s, %s left", text, duration_text(left, arena));
}

double cli_fill_share(uint64_t rows, uint64_t total_rows, uint64_t bytes, uint64_t total_bytes)
{
    /* A row costs the servers about as much as so many of its bytes. */
    const double row_bytes = 32;

    if (!total_rows || !total_bytes || rows > total_rows || bytes > total_bytes)
        return 0;
    return ((double)bytes + row_bytes * (double)rows) /
           ((double)total_bytes + row_bytes * (double)total_rows);
}

/* The bar is written to the descriptor, because stderr escapes the controls that it needs. A line
 * that wrapped could not be replaced, so the bar is cut to the terminal's width. */
static void bar_draw(const char *what, double part, const char *text, struct base_arena *arena)
{
    char bar[BAR_WIDTH + 1] = "";
    struct winsize size = { 0 };

    memset(bar, '-', BAR_WIDTH);
    memset(bar, '#', part > 0 ? (size_t)(part * BAR_WIDTH) : 0);
    const char *line = part >= 0 ? base_arena_printf(arena, "%s [%s] %s", what, bar, text)
                                 : base_arena_printf(arena, "%s: %s", what, text);

    line = cli_one_line(arena, base_bytes_str(line));
    ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    size_t len = strnlen(line, (size.ws_col ? size.ws_col : COLUMNS_DEFAULT) - 1U);

    while (((unsigned char)line[len] & 0xc0) == 0x80) /* not inside a character */
        len--;
    dprintf(STDERR_FILENO, "\r%.*s\033[K", (int)len, line);
    bar_is_shown = true;
}

void cli_progress_update(struct cli_progress *progress, double done, double total, const char *note)
{
    ch_time now = ch_now(progress->env);
    struct base_arena arena = { 0 };

    if (!progress->began) {
        progress->began = now;
        progress->first = done;
        progress->first_share = progress->share_done;
    }
    ch_time since = now - (progress->shown ? progress->shown : progress->began);

    if (since < (progress->shown ? BAR_INTERVAL_MS : BAR_DELAY_MS) * CH_MS)
        return;
    bool terminal = isatty(STDERR_FILENO);

    if (!terminal && since < LINE_INTERVAL_MS * CH_MS)
        return;
    const char *text = cli_progress_text(progress, done, total,
                                         (double)(now - progress->began) / (double)CH_S, &arena);

    if (note && *note)
        text = base_arena_printf(&arena, "%s; %s", text, note);
    if (terminal)
        bar_draw(progress->what, total > 0 && total >= done ? done / total : -1, text, &arena);
    else
        fprintf(stderr, "%s: %s\n", progress->what, text);
    progress->shown = now;
    base_arena_free(&arena);
}

void cli_progress_clear(void)
{
    if (bar_is_shown)
        dprintf(STDERR_FILENO, "\r\033[K");
    bar_is_shown = false;
}
