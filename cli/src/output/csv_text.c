/* csv_text.c: text as a cell of a CSV file, which stays text in a spreadsheet. */
#include "output.h"

static bool is_among(uint8_t byte, const char *marks)
{
    return byte && strchr(marks, byte);
}

bool cli_csv_is_formula(struct base_bytes text)
{
    size_t at = 0;

    while (at < text.len && is_among(text.data[at], "' "))
        at++;
    return at < text.len && is_among(text.data[at], "=+-@\t\r\n");
}

bool cli_csv_put_text(struct base_buf *out, struct base_bytes text, bool quoted)
{
    quoted |= text.len > 0 && (text.data[0] == ' ' || text.data[text.len - 1] == ' ');
    for (size_t i = 0; i < text.len && !quoted; i++)
        quoted = is_among(text.data[i], ",;\t\"\r\n");
    base_buf_put_str(out, quoted ? "\"" : "");
    base_buf_put_str(out, cli_csv_is_formula(text) ? "'" : "");
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '"')
            base_buf_put_u8(out, '"');
        base_buf_put_u8(out, text.data[i]);
    }
    base_buf_put_str(out, quoted ? "\"" : "");
    return quoted;
}
