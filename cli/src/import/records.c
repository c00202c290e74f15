/* records.c: see records.h. */
#include "records.h"

#include <ctype.h>
#include <errno.h>

#include "data/transfer.h"
#include "input.h"
#include "data/spelling.h"

enum { TITLE_ROWS_MAX = 20 };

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
    struct cli_json_scan scan = { 0 };

    for (int c = '{', last = ','; c != EOF; c = byte_next(reader)) {
        if (reader->text.len == CLI_LINE_BYTES_MAX)
            return BAD("the object is longer than %d bytes, or is not closed", CLI_LINE_BYTES_MAX);
        base_buf_put_u8(&reader->text, (uint8_t)c);
        if (!scan.in_string && c > ' ') {
            if (c == '{' && last != ',' && last != ':' && last != '[')
                return BAD("the object is not closed, or a comma is missing");
            last = c;
        }
        if (cli_json_scan_step(&scan, (uint8_t)c) || (scan.in_string && c == '\n'))
            break;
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

static struct base_status objects_parse(struct cli_reader *reader, struct base_arena *arena,
                                        qry_array *objects, bool *is_array)
{
    enum cli_json_state state = CLI_JSON_START;
    struct base_bytes text;

    for (cli_reader_rewind(reader);;) {
        BASE_TRY(cli_read_object(reader, &state, &text));
        *is_array = state != CLI_JSON_LINES;
        if (text.len == 0)
            return BASE_STATUS_OK;
        BASE_GROW(arena, objects->values, objects->n_values);
        BASE_TRY(cli_value_of_json(arena, text, &objects->values[objects->n_values++]));
    }
}

struct base_status cli_json_file_read(const char *path, struct base_arena *arena,
                                      qry_array *objects, bool *is_array)
{
    struct cli_reader reader = { 0 };
    struct base_status status = cli_input_open(&(struct cli_input){ .path = path }, &reader.file);

    *objects = (qry_array)GOOGLE__DATASTORE__V1__ARRAY_VALUE__INIT;
    if (!base_failed(status))
        status = objects_parse(&reader, arena, objects, is_array);
    if (reader.file)
        fclose(reader.file);
    base_buf_free(&reader.text);
    return status;
}

const qry_value *cli_member(const qry_value *object, const char *name)
{
    return object && cli_is_object(object)
               ? cli_entity_get(object->entity_value, base_bytes_str(name))
               : NULL;
}

struct base_bytes cli_member_text(const qry_value *object, const char *name)
{
    const qry_value *value = cli_member(object, name);

    return value && cli_as_of(value) == CLI_AS_TEXT ? ch_bytes_of(value->string_value)
                                                    : BASE_BYTES_EMPTY;
}

/* ---- DynamoDB's pages and batches ---- */

/* Reads a string on from its opening quote, and keeps its start in reader->text. */
static void string_take(struct cli_reader *reader)
{
    base_buf_clear(&reader->text);
    for (int c; (c = byte_next(reader)) != EOF && c != '"';) {
        if (reader->text.len < CLI_DYNAMODB_NAME_MAX)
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

/* Reads a member's name into reader->text. Returns the first token of its value, or EOF. */
static int member_open(struct cli_reader *reader)
{
    if (token_next(reader, false) != '"')
        return EOF;
    string_take(reader);
    return token_next(reader, false) == ':' ? token_next(reader, false) : EOF;
}

static bool is_named(const struct cli_reader *reader, const char *name)
{
    return base_bytes_eq_str(base_buf_bytes(&reader->text), name);
}

/* Reads on from a batch's brace to its requests, and leaves its table's name in reader->text. */
static bool batch_open(struct cli_reader *reader, struct cli_pages *pages)
{
    int c = member_open(reader);
    bool whole = c == '{' && is_named(reader, "RequestItems");

    pages->form = whole ? CLI_PAGES_REQUEST : CLI_PAGES_BATCH;
    return (whole ? member_open(reader) : c) == '[';
}

/* Sets the form by the start of the file, and rewinds it. */
static void form_find(struct cli_reader *reader, struct cli_pages *pages)
{
    bool batch = token_next(reader, true) == '{' && batch_open(reader, pages) &&
                 token_next(reader, false) == '{' && member_open(reader) == '{' &&
                 (is_named(reader, "PutRequest") || is_named(reader, "DeleteRequest"));

    pages->form = batch ? pages->form : CLI_PAGES_SCAN;
    cli_reader_rewind(reader);
}

/* The items of different tables have different keys, and must not be mixed in one kind. */
static struct base_status table_check(const struct cli_reader *reader, struct cli_pages *pages)
{
    struct base_bytes name = base_buf_bytes(&reader->text);

    if (!*pages->table)
        snprintf(pages->table, sizeof(pages->table), "%.*s", BASE_FMT(name));
    if (is_named(reader, pages->table))
        return BASE_STATUS_OK;
    return BAD("the requests for batch-write-item are for the tables %s and %.*s; import each "
               "table by itself, such as from: jq -c '.\"%s\"[]?' FILE",
               pages->table, BASE_FMT(name), pages->table);
}

/* Goes from the first token of a page, which is `c`, to its items. */
static struct base_status page_open(struct cli_reader *reader, struct cli_pages *pages, int c)
{
    pages->partial = false;
    if (pages->form == CLI_PAGES_SCAN)
        return c == '{' && page_follow(reader, &pages->partial) == '['
                   ? BASE_STATUS_OK
                   : BAD("a page of the scan should begin here, such as {\"Items\": []}");
    return c == '{' && batch_open(reader, pages)
               ? table_check(reader, pages)
               : BAD("a batch for batch-write-item should begin here, such as {\"TABLE\": []}");
}

/* Goes from the end of a page's items to the end of the page. */
static struct base_status page_close(struct cli_reader *reader, struct cli_pages *pages)
{
    if (pages->form == CLI_PAGES_SCAN)
        return page_follow(reader, &pages->partial) == '}'
                   ? BASE_STATUS_OK
                   : BAD("the page of the scan is not closed");
    int c = token_next(reader, false);

    if (c == ',' && member_open(reader) == '[')
        BASE_TRY(table_check(reader, pages));
    return c == '}' && (pages->form == CLI_PAGES_BATCH || page_follow(reader, &(bool){ 0 }) == '}')
               ? BASE_STATUS_OK
               : BAD("the batch for batch-write-item is not closed after its requests");
}

/* Goes from the end of a page's items to the first token of the next page's. EOF: there is none. */
static struct base_status page_turn(struct cli_reader *reader, struct cli_pages *pages, int *c)
{
    BASE_TRY(page_close(reader, pages));
    *c = token_next(reader, false);
    if (*c == EOF)
        return ferror(reader->file) ? base_status_errno(errno, "read") : BASE_STATUS_OK;
    BASE_TRY(page_open(reader, pages, *c));
    *c = token_next(reader, false);
    return *c == EOF ? BAD("the array is not closed") : BASE_STATUS_OK;
}

struct base_status cli_read_item(struct cli_reader *reader, enum cli_json_state *state,
                                 struct cli_pages *pages, struct base_bytes *object)
{
    bool start = *state == CLI_JSON_START;

    if (start) {
        form_find(reader, pages);
        struct base_status status = page_open(reader, pages, token_next(reader, true));

        if (base_failed(status) && pages->form != CLI_PAGES_SCAN)
            return status;
        if (base_status_drop(status) == BASE_OK)
            *state = CLI_JSON_ITEMS;
        else
            cli_reader_rewind(reader);
    }
    if (*state != CLI_JSON_ITEMS) {
        pages->partial = false;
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
        BASE_TRY(page_turn(reader, pages, &c));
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
