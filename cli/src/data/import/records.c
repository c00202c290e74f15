/* records.c: see records.h. */
#include "records.h"

#include <ctype.h>
#include <errno.h>

#include "data/transfer.h"
#include "spelling.h"

enum { TITLE_ROWS_MAX = 20, PAGE_NAME_MAX = 32 };

/* Unlike rewind, fseek keeps the error of a read. So the next read reports an error that a guess of
 * the file's layout has taken for the end. */
void cli_reader_rewind(struct cli_reader *reader)
{
    fseek(reader->file, 0, SEEK_SET);
    reader->line = reader->ended = 0;
    reader->separator = 0;
}

/* ---- titles ---- */

struct shape {
    uint64_t line;
    size_t width; /* up to the last cell that is not empty */
    bool after_gap, padded, comment, has_number, has_key;
};

/* Each row has its own separator, because a title does not tell the table's. */
static bool shape_read(struct cli_reader *reader, struct shape *shape)
{
    struct base_arena arena = { 0 };
    struct cli_csv_cell *cells = NULL;
    struct cli_numeral numeral;
    uint64_t before = reader->ended;
    size_t count;

    reader->separator = 0;
    if (base_status_drop(cli_read_row(reader, &arena, &cells, &count)) != BASE_OK)
        count = 0;
    *shape = (struct shape){ reader->line, .after_gap = reader->line > before + 1 };
    for (size_t i = 0; i < count; i++) {
        struct base_bytes text = cli_trimmed(cells[i].text);

        shape->width = text.len > 0 ? i + 1 : shape->width;
        shape->comment |= i == 0 && base_bytes_starts_with(text, BASE_BYTES_LIT("#"));
        shape->has_key |= cli_is_word(text, CLI_KEY_COLUMN);
        shape->has_number |=
            cli_numeral_read(text, false, &numeral) || cli_numeral_read(text, true, &numeral);
    }
    shape->padded = count > shape->width;
    base_arena_free(&arena);
    return count > 0;
}

/* A header below a title is wider than all rows above it, and has no numbers. A row with a stray
 * separator can look so too, so there must be a further sign: an empty row above the header, a
 * title that is padded or a comment, or a number in the first row below. */
uint64_t cli_title_lines(struct cli_reader *reader)
{
    struct shape above, row, below;
    size_t widest = 0;
    bool narrow = true, marked = true; /* of all rows above */

    cli_reader_rewind(reader);
    if (!shape_read(reader, &above) || !shape_read(reader, &row))
        return 0;
    for (int i = 0; i < TITLE_ROWS_MAX && !above.has_key && shape_read(reader, &below); i++) {
        widest = above.width > widest ? above.width : widest;
        narrow &= above.width <= 1 || above.comment;
        marked &= above.padded || above.comment;
        if (row.width > widest && !row.has_number && !row.comment &&
            (row.after_gap ? narrow || above.width < below.width
                           : narrow && (marked || below.has_number)))
            return row.line - 1;
        above = row;
        row = below;
    }
    return 0;
}

/* ---- JSON ---- */

static int byte_next(struct cli_reader *reader)
{
    int c = getc_unlocked(reader->file);

    reader->ended += c == '\n';
    return c;
}

/* The next byte that is neither white space nor of a byte order mark at the start. */
static int token_next(struct cli_reader *reader, bool start)
{
    int c = byte_next(reader);

    if (start && c == 0xef && byte_next(reader) == 0xbb)
        c = byte_next(reader) == 0xbf ? ' ' : c;
    while (c == ' ' || c == '\t' || c == '\r' || c == '\n')
        c = byte_next(reader);
    reader->line = reader->ended + 1;
    return c;
}

bool cli_looks_like_json(struct cli_reader *reader)
{
    cli_reader_rewind(reader);
    int first = token_next(reader, true), second = token_next(reader, false);

    return first == EOF || first == '{' || (first == '[' && (second == '{' || second == ']'));
}

/* Reads on from an opening brace. A malformed object ends early, and the parser says why. */
static struct base_status object_take(struct cli_reader *reader)
{
    bool in_string = false, escaped = false;
    size_t depth = 0;

    for (int c = '{', last = ','; c != EOF; c = byte_next(reader)) {
        if (reader->text.len == CLI_LINE_BYTES_MAX)
            return BAD("the object is longer than %d bytes, or is not closed", CLI_LINE_BYTES_MAX);
        base_buf_put_u8(&reader->text, (uint8_t)c);
        if (in_string) {
            in_string = escaped || c != '"';
            escaped = !escaped && c == '\\';
            if (c == '\n')
                break;
        } else if (c == '{' && last != ',' && last != ':' && last != '[') {
            return BAD("the object is not closed, or a comma is missing");
        } else if (c > ' ') {
            in_string = c == '"';
            depth += c == '{';
            last = c;
            if (c == '}' && --depth == 0)
                break;
        }
    }
    if (ferror(reader->file))
        return base_status_errno(errno, "read");
    return cli_encoding_check(base_buf_bytes(&reader->text));
}

/* `c` is the token that has been read. */
static struct base_status object_read(struct cli_reader *reader, int c, struct base_bytes *object)
{
    if (c != '{')
        return BAD("a JSON object should begin here, such as {\"name\": \"Bern\"}");
    base_buf_clear(&reader->text);
    BASE_TRY(object_take(reader));
    *object = base_buf_bytes(&reader->text);
    return BASE_STATUS_OK;
}

struct base_status cli_read_object(struct cli_reader *reader, enum cli_json_state *state,
                                   struct base_bytes *object)
{
    bool start = *state == CLI_JSON_START;
    int c = token_next(reader, start);

    *object = BASE_BYTES_EMPTY;
    if (start)
        *state = c == '[' ? CLI_JSON_ARRAY : CLI_JSON_LINES;
    if (start && c == '[')
        c = token_next(reader, false);
    if (*state == CLI_JSON_ARRAY && c == ']') {
        *state = CLI_JSON_END;
        c = token_next(reader, false);
    } else if (*state == CLI_JSON_ARRAY && !start && c != EOF) {
        if (c != ',')
            return BAD("a comma is missing between the elements of the array");
        c = token_next(reader, false);
    }
    if (ferror(reader->file))
        return base_status_errno(errno, "read");
    if (c == EOF)
        return *state == CLI_JSON_ARRAY ? BAD("the array is not closed") : BASE_STATUS_OK;
    if (*state == CLI_JSON_END)
        return BAD("text follows the end of the array");
    return object_read(reader, c, object);
}

/* ---- the pages of a scan ---- */

/* Reads a string on from its opening quote, and keeps its start in reader->text. */
static void string_take(struct cli_reader *reader)
{
    base_buf_clear(&reader->text);
    for (int c; (c = byte_next(reader)) != EOF && c != '"';) {
        if (reader->text.len < PAGE_NAME_MAX)
            base_buf_put_u8(&reader->text, (uint8_t)c);
        if (c == '\\')
            byte_next(reader);
    }
}

/* Reads on among a page's members. Returns '[' where its items begin, '}' at its end, or EOF. */
static int page_follow(struct cli_reader *reader, bool *partial)
{
    bool items = false, further = false; /* the member whose value comes next */

    for (size_t depth = 0;;) {
        int c = token_next(reader, false);

        if (c == EOF || (depth == 0 && (c == '}' || (c == '[' && items))))
            return c;
        *partial |= further && c != 'n'; /* which begins null */
        if (c == '"')
            string_take(reader);
        struct base_bytes name =
            depth == 0 && c == ':' ? base_buf_bytes(&reader->text) : BASE_BYTES_EMPTY;

        items = base_bytes_eq_str(name, "Items");
        further =
            base_bytes_eq_str(name, "LastEvaluatedKey") || base_bytes_eq_str(name, "NextToken");
        depth += c == '{' || c == '[';
        depth -= depth > 0 && (c == '}' || c == ']');
    }
}

/* Goes from the end of a page's items to the first token of the next page's. EOF: there is none. */
static struct base_status page_turn(struct cli_reader *reader, bool *partial, int *c)
{
    if (page_follow(reader, partial) != '}')
        return BAD("the page of the scan is not closed");
    *c = token_next(reader, false);
    if (*c == EOF)
        return ferror(reader->file) ? base_status_errno(errno, "read") : BASE_STATUS_OK;
    *partial = false;
    if (*c != '{' || page_follow(reader, partial) != '[')
        return BAD("a page of the scan should begin here, such as {\"Items\": []}");
    *c = token_next(reader, false);
    return *c == EOF ? BAD("the array is not closed") : BASE_STATUS_OK;
}

struct base_status cli_read_item(struct cli_reader *reader, enum cli_json_state *state,
                                 bool *partial, struct base_bytes *object)
{
    bool start = *state == CLI_JSON_START;

    if (start) {
        *partial = false;
        if (token_next(reader, true) == '{' && page_follow(reader, partial) == '[')
            *state = CLI_JSON_ITEMS;
        else
            cli_reader_rewind(reader);
    }
    if (*state != CLI_JSON_ITEMS) {
        *partial &= !start;
        return cli_read_object(reader, state, object);
    }
    int c = token_next(reader, false);

    *object = BASE_BYTES_EMPTY;
    if (!start && c != ',' && c != ']' && c != EOF)
        return BAD("a comma is missing between the elements of the array");
    if (c == EOF)
        return BAD("the array is not closed");
    bool comma = !start && c == ',';

    c = comma ? token_next(reader, false) : c;
    while (!comma && c == ']')
        BASE_TRY(page_turn(reader, partial, &c));
    if (!comma && c == EOF) {
        *state = CLI_JSON_END;
        return BASE_STATUS_OK;
    }
    return object_read(reader, c, object);
}

/* ---- the spelling of JSON ---- */

size_t cli_json_token_end(struct base_bytes text, size_t at)
{
    if (text.data[at++] != '"')
        return at;
    while (at < text.len && text.data[at] != '"')
        at += text.data[at] == '\\' ? 2 : 1;
    return at < text.len ? at + 1 : text.len;
}

/* Takes a punctuation mark, and the name or value that follows it. */
static struct base_bytes part_take(struct base_bytes *rest)
{
    size_t from = 1, end, at;

    while (from < rest->len && isspace(rest->data[from]))
        from++;
    at = end = from;
    for (size_t depth = 0; at < rest->len && (depth > 0 || !strchr(",:}", rest->data[at]));) {
        uint8_t c = rest->data[at];

        depth += c == '{' || c == '[';
        depth -= c == '}' || c == ']';
        at = cli_json_token_end(*rest, at);
        end = isspace(c) ? end : at;
    }
    struct base_bytes part = base_bytes(rest->data + from, end - from);

    *rest = base_bytes(rest->data + at, rest->len - at);
    return part;
}

struct cli_json_member cli_json_member_take(struct base_bytes *rest)
{
    struct cli_json_member member = { 0 };
    struct base_bytes at = *rest;

    if (at.len == 0 || (at.data[0] != '{' && at.data[0] != ','))
        return member;
    bool first = at.data[0] == '{';

    member.name = part_take(&at);
    if (member.name.len >= 2 && member.name.data[0] == '"' && at.len > 0 && at.data[0] == ':' &&
        cli_json_token_end(member.name, 0) == member.name.len)
        member.value = part_take(&at);
    if (member.value.len > 0 || (first && member.name.len == 0 && base_bytes_eq_str(at, "}")))
        *rest = at;
    return member;
}

struct base_bytes cli_json_number_take(struct base_bytes *rest)
{
    size_t from = 0, end;

    while (from < rest->len && rest->data[from] != '-' && !isdigit(rest->data[from]))
        from = cli_json_token_end(*rest, from);
    for (end = from; end < rest->len && strchr("0123456789+-.eE", rest->data[end]);)
        end++;
    struct base_bytes number = base_bytes(rest->data + from, end - from);

    *rest = base_bytes(rest->data + end, rest->len - end);
    return number;
}
