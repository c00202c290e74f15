/* csv.c: see csv.h. */
#include "csv.h"

#include <ctype.h>
#include <errno.h>
#include <strings.h>

#include "base/codec.h"

#define UNINDEXED " unindexed"

/* ---- lines ---- */

/* Appends a line, and its end as it is. *len: of all the text before that end. */
static struct base_status line_append(struct cli_reader *reader, size_t *len)
{
    int c;

    while ((c = getc_unlocked(reader->file)) != EOF && c != '\n' && c != '\r' &&
           reader->text.len < CLI_LINE_BYTES_MAX)
        base_buf_put_u8(&reader->text, (uint8_t)c);
    *len = reader->text.len;
    if (c == '\r' || c == '\n')
        base_buf_put_u8(&reader->text, (uint8_t)c);
    if (c == '\r' && (c = getc_unlocked(reader->file)) == '\n')
        base_buf_put_u8(&reader->text, '\n');
    else if (reader->text.len > *len && c != '\n')
        ungetc(c, reader->file);
    reader->ended++;
    if (ferror(reader->file))
        return base_status_errno(errno, "read");
    return *len < CLI_LINE_BYTES_MAX
               ? BASE_STATUS_OK
               : BAD("it is longer than %d bytes, or a quote is not closed", CLI_LINE_BYTES_MAX);
}

/* iconv has checked the file, but it takes code points beyond those of Unicode. */
struct base_status cli_encoding_check(struct base_bytes text)
{
    return base_is_utf8(text)
               ? BASE_STATUS_OK
               : BAD("it is not in UTF-8; save the file with that encoding, or see --encoding");
}

/* The next line that is not blank. Empty: there is none. */
static struct base_status line_read(struct cli_reader *reader, struct base_bytes *line)
{
    size_t len, blanks;

    do {
        base_buf_clear(&reader->text);
        reader->line = reader->ended + 1;
        BASE_TRY(line_append(reader, &len));
        if (reader->line == 1 &&
            base_bytes_starts_with(base_buf_bytes(&reader->text), BASE_BYTES_LIT("\xef\xbb\xbf"))) {
            memmove(reader->text.data, reader->text.data + 3, reader->text.len -= 3);
            len -= 3; /* the byte order mark of Windows programs */
        }
        for (blanks = 0; blanks < len &&
                         (reader->text.data[blanks] == ' ' || reader->text.data[blanks] == '\t');)
            blanks++;
        blanks = reader->line <= reader->skip ? len : blanks;
    } while (blanks == len && !feof(reader->file));
    *line = base_bytes(reader->text.data, blanks == len ? 0 : len);
    return cli_encoding_check(*line);
}

/* ---- rows ---- */

/* The most frequent one outside quotes. */
static void separator_find(struct cli_reader *reader, struct base_bytes head)
{
    size_t counts[UINT8_MAX + 1] = { 0 };

    for (size_t i = 0; i < head.len; i++)
        counts[head.data[i]] += head.data[i] == '"' || counts['"'] % 2 == 0;
    reader->separator = ',';
    for (const char *other = ";\t"; *other; other++)
        if (counts[(int)*other] > counts[(int)reader->separator])
            reader->separator = *other;
    if (!counts[(int)reader->separator] && counts['|'])
        reader->separator = '|';
    if (reader->named_separator)
        reader->separator = reader->named_separator;
    reader->padded = !reader->verbatim &&
                     memmem(head.data, head.len, (char[]){ reader->separator, ' ' }, 2) &&
                     !counts['"'];
}

/* Takes the text behind a cell's opening quote, and more lines while it goes on. Undoubles quotes
 * in place. `at` and `len` are positions in reader->text. */
static struct base_status quoted_take(struct cli_reader *reader, size_t *at, size_t *len,
                                      size_t *end)
{
    for (*end = *at;; ++*at) {
        while (*at == reader->text.len && !feof(reader->file))
            BASE_TRY(line_append(reader, len));
        if (*at == reader->text.len)
            return BAD("a quote is not closed");
        uint8_t *text = reader->text.data;
        if (reader->backslashes && text[*at] == '\\' && *at + 1 < *len && text[*at + 1] == '"')
            ++*at;
        else if (text[*at] == '"' && (++*at == *len || text[*at] != '"'))
            return BASE_STATUS_OK;
        text[(*end)++] = text[*at];
    }
}

/* R writes a time without quotes, even where spaces separate the cells. Returns the length of its
 * date and the space after that, or 0 if no time begins here. */
static size_t date_length(const uint8_t *text, size_t len)
{
    static const char form[] = "0000-00-00 00:00";

    for (size_t i = 0; form[i]; i++)
        if (i == len || (isdigit(text[i]) ? '0' : text[i]) != (uint8_t)form[i])
            return 0;
    return strcspn(form, " ") + 1;
}

/* Leaves *at on the separator, or at *len. */
static struct base_status cell_take(struct cli_reader *reader, size_t *at, size_t *len,
                                    struct base_arena *arena, struct cli_csv_cell *cell)
{
    size_t from = *at, first = from, end = 0;

    while (first < *len && reader->text.data[first] == ' ')
        first++;
    cell->quoted = first < *len && reader->text.data[first] == '"';
    if (cell->quoted || reader->padded)
        *at = from = first + cell->quoted;
    if (cell->quoted)
        BASE_TRY(quoted_take(reader, at, len, &end));
    else if (reader->separator == ' ')
        *at += date_length(reader->text.data + *at, *len - *at);
    for (; *at < *len && reader->text.data[*at] != reader->separator; ++*at)
        if (cell->quoted && reader->text.data[*at] != ' ')
            return BAD("text follows a closing quote; a quote inside a cell is written twice");
    cell->text = base_bytes_dup(
        arena, base_bytes(reader->text.data + from, (cell->quoted ? end : *at) - from));
    return cell->quoted ? cli_encoding_check(cell->text) : BASE_STATUS_OK;
}

struct base_status cli_read_row(struct cli_reader *reader, struct base_arena *arena,
                                struct cli_csv_cell **cells, size_t *count)
{
    struct base_bytes line;

    *count = 0;
    for (bool blank = true; blank;) {
        BASE_TRY(line_read(reader, &line));
        if (line.len == 0)
            return BASE_STATUS_OK;
        if (!reader->separator && line.len == 5 && memcmp(line.data, "sep=", 4) == 0)
            continue; /* a hint for Excel */
        if (!reader->separator)
            separator_find(reader, line);
        base_buf_clear(&reader->cells);
        for (size_t at = 0, len = line.len; at <= len; at++) {
            struct cli_csv_cell cell;

            BASE_TRY(cell_take(reader, &at, &len, arena, &cell));
            base_buf_put(&reader->cells, &cell, sizeof(cell));
            blank = blank && cell.text.len == 0 && !reader->verbatim;
        }
    }
    *cells = (struct cli_csv_cell *)reader->cells.data;
    *count = reader->cells.len / sizeof(**cells);
    return BASE_STATUS_OK;
}

/* ---- the cells of an export ---- */

void cli_csv_unescape(struct cli_csv_cell *cell)
{
    if (cli_csv_is_formula(cell->text) && cell->text.data[0] == '\'')
        *cell = (struct cli_csv_cell){ base_bytes(cell->text.data + 1, cell->text.len - 1), true };
}

static qry_value *untyped_read(struct base_arena *arena, const struct cli_csv_cell *cell)
{
    const char *text = base_bytes_cstr(arena, cell->text);
    struct base_bytes json = cell->text;
    qry_value *value = NULL;

    if (cell->text.len == 0 && !cell->quoted)
        return NULL;
    if (!cell->quoted && cell->text.len == strlen(text)) /* spreadsheets write TRUE */
        json = strcasecmp(text, "true") == 0    ? BASE_BYTES_LIT("true")
               : strcasecmp(text, "false") == 0 ? BASE_BYTES_LIT("false")
                                                : json;
    if (json.len > 0 && json.data[0] &&
        strchr(cell->quoted ? "[{" : " -0123456789tfn", json.data[0]))
        base_status_drop(cli_value_of_json(arena, json, &value));
    return value ? value : cli_value_of_text(arena, cell->text);
}

struct base_status cli_csv_exported(struct base_arena *arena, const struct cli_csv_cell *cell,
                                    const qry_value *type, const struct cli_spelling *spelling,
                                    qry_value **value)
{
    if (!type || (cell->text.len == 0 && !cell->quoted)) {
        *value = untyped_read(arena, cell);
        return BASE_STATUS_OK;
    }
    char *name = base_arena_strdup(arena, cli_value_show(arena, type, NULL, true));
    char *unindexed = strstr(name, UNINDEXED);

    if (unindexed)
        *unindexed = '\0';
    enum cli_as as = cli_as_named(base_bytes_str(name));

    if (as == CLI_AS_NONE && strcmp(name, cli_as_names[as]) != 0)
        return BAD(CLI_TYPES_COLUMN " names no type for it");
    BASE_TRY(cli_cell_read(arena, cell->text, as ? as : CLI_AS_JSON, spelling, value));
    if (unindexed)
        cli_value_unindex(*value);
    return BASE_STATUS_OK;
}

/* Returns what an import makes of the cell. NULL: it refuses the cell. */
static const qry_value *read_back(struct base_arena *arena, const struct cli_csv_cell *cell,
                                  const char *type, const qry_key *home)
{
    qry_value *value;
    struct base_status status =
        cli_csv_exported(arena, cell, type ? cli_value_of_text(arena, base_bytes_str(type)) : NULL,
                         &(struct cli_spelling){ .name_space = "" }, &value);

    if (base_status_drop(status) != BASE_OK)
        return NULL;
    if (value->value_type_case == VALUE(KEY_VALUE))
        value->key_value->partition_id = home->partition_id;
    return value;
}

static bool is_unindexed(const qry_value *value)
{
    if (value->value_type_case != VALUE(ARRAY_VALUE))
        return value->exclude_from_indexes;
    for (size_t i = 0; i < value->array_value->n_values; i++)
        if (!value->array_value->values[i]->exclude_from_indexes)
            return false;
    return value->array_value->n_values > 0;
}

static struct base_bytes text_of(struct base_arena *arena, const qry_value *value,
                                 const qry_key *home)
{
    if (value->value_type_case == VALUE(STRING_VALUE))
        return ch_bytes_of(value->string_value);
    if (value->value_type_case == VALUE(KEY_VALUE) && value->key_value->partition_id &&
        home->partition_id &&
        ch_proto_equal(&value->key_value->partition_id->base, &home->partition_id->base))
        return base_bytes_str(qry_key_to_text(arena, value->key_value));
    return base_bytes_str(cli_value_show(arena, value, home, true));
}

struct cli_csv_needs cli_csv_put(struct base_arena *arena, const qry_value *value,
                                 const qry_key *home, struct base_buf *out)
{
    enum cli_as as = cli_as_of(value);
    struct cli_csv_cell cell = { text_of(arena, value, home) };
    const qry_value *read = untyped_read(arena, &cell);
    struct cli_csv_needs needs = { 0 };
    qry_value plain = *value;

    if (read && as == cli_as_of(read) && (as == CLI_AS_INTEGER || as == CLI_AS_DOUBLE)) {
        base_buf_put_bytes(out, cell.text); /* -5 is no formula */
    } else {
        needs.escape = cli_csv_is_formula(cell.text);
        cell.quoted = !read || as == CLI_AS_JSON || (as == CLI_AS_TEXT && cli_as_of(read) != as);
        cell.quoted = cli_csv_put_text(out, cell.text, cell.quoted) || needs.escape;
    }
    plain.meaning = 0;
    read = cell.quoted ? untyped_read(arena, &cell) : read;
    if (!ch_proto_equal(&plain.base, &read->base)) {
        needs.type = base_arena_printf(arena, "%s%s", cli_as_names[as],
                                       is_unindexed(value) ? UNINDEXED : "");
        read = read_back(arena, &cell, needs.type, home);
        needs.lost = !read || !ch_proto_equal(&plain.base, &read->base);
        if (!read || (needs.lost && as == CLI_AS_KEY)) /* text is better than a wrong key */
            needs.type = NULL;
    }
    needs.lost |= value->meaning != 0;
    return needs;
}
