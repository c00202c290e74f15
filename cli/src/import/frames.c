/* frames.c: see frames.h. */
#include "frames.h"

#include "input.h"
#include "records.h"

enum { PROBED_ROWS = 100 };

/* ---- R's write.table ---- */

struct probe {
    size_t count; /* 0: the end of the file, or a malformed row */
    bool all_quoted, first_quoted, first_is_one, last_empty;
};

static struct probe probe_read(struct cli_reader *reader)
{
    struct base_arena arena = { 0 };
    struct cli_csv_cell *cells = NULL;
    struct probe row = { 0 };
    size_t count;

    if (base_status_drop(cli_read_row(reader, &arena, &cells, &count)) == BASE_OK && count > 0) {
        row = (struct probe){ count, true, cells[0].quoted, base_bytes_eq_str(cells[0].text, "1"),
                              cli_trimmed(cells[count - 1].text).len == 0 };
        for (size_t i = 0; i < count; i++)
            row.all_quoted &= cells[i].quoted;
        row.last_empty &= reader->separator != ' ' || !cells[count - 1].quoted;
    }
    base_arena_free(&arena);
    return row;
}

/* A stray separator makes a row longer than the header too. So the names and the labels must have
 * R's quotes, all rows must be longer, and not just by a separator at their end. A single name may
 * be a title, unless the labels are R's row numbers. */
static bool header_is_short(struct cli_reader *reader)
{
    cli_reader_rewind(reader);
    struct probe header = probe_read(reader), row = probe_read(reader);
    bool spaces = reader->separator == ' ', filled = false;

    if (!header.all_quoted || (header.count == 1 && !spaces && !row.first_is_one))
        return false;
    for (int i = 0; i < PROBED_ROWS && row.count > 0 && !(spaces && filled); i++) {
        if (row.count != header.count + 1 || !row.first_quoted)
            return false;
        filled |= !row.last_empty;
        row = probe_read(reader);
    }
    return filled;
}

bool cli_frame_has_spaces(struct cli_reader *reader)
{
    reader->named_separator = ' ';
    reader->backslashes = true;
    cli_reader_rewind(reader);
    struct probe header = probe_read(reader);

    if (header.all_quoted && (header.count > 1 || header_is_short(reader)))
        return true;
    reader->named_separator = 0;
    reader->backslashes = false;
    return false;
}

bool cli_frame_has_short_header(struct cli_reader *reader)
{
    reader->backslashes = true;
    bool is_short = header_is_short(reader);

    reader->backslashes = is_short || reader->named_separator == ' ';
    return is_short;
}

/* ---- labels ---- */

/* Flags name columns in any letter case, so the name differs by more than that. */
struct base_bytes cli_frame_label_name(struct base_arena *arena, const struct cli_csv_cell *header,
                                       size_t count, unsigned *tried)
{
    for (;;) {
        const char *name = ++*tried == 1 ? "index" : base_arena_printf(arena, "index_%u", *tried);
        size_t i = 0;

        while (i < count && !cli_is_word(cli_trimmed(header[i].text), name))
            i++;
        if (i == count)
            return base_bytes_str(name);
    }
}

/* ---- pandas' to_json ---- */

/* The object may be far larger than an entity, so it is never parsed. Its rows are, later. */
struct frame {
    struct cli_json_member *columns;
    size_t count, rows;
    bool numbered; /* the labels are row numbers */
};

static struct base_bytes unquoted(struct base_bytes name)
{
    return base_bytes(name.data + 1, name.len - 2);
}

static bool is_row_number(struct base_bytes label)
{
    struct cli_numeral numeral;

    return cli_numeral_read(label, false, &numeral) && !numeral.is_double && !numeral.is_code &&
           !numeral.mark && label.data[0] >= '0' && label.data[0] <= '9';
}

/* Whether `column` is an object with the labels of the first column. */
static bool labels_match(struct frame *frame, struct base_bytes column)
{
    struct base_bytes first = frame->columns[0].value;

    for (frame->rows = 0;; frame->rows++) {
        struct cli_json_member wanted = cli_json_member_take(&first),
                               cell = cli_json_member_take(&column);

        if (wanted.value.len == 0 || cell.value.len == 0)
            return wanted.value.len == cell.value.len && base_bytes_eq_str(column, "}");
        if (!base_bytes_eq(wanted.name, cell.name))
            return false;
        if (frame->count == 1)
            frame->numbered &= is_row_number(unquoted(cell.name));
    }
}

/* Whether all members are objects with the same labels. */
static bool frame_read(struct base_arena *arena, struct base_bytes text, struct frame *frame)
{
    *frame = (struct frame){ .numbered = true };
    while (frame->count <= CLI_COLUMNS_MAX) {
        struct cli_json_member column = cli_json_member_take(&text);

        if (column.value.len == 0)
            break;
        BASE_GROW(arena, frame->columns, frame->count);
        frame->columns[frame->count++] = column;
        if (column.value.data[0] != '{' || !labels_match(frame, column.value))
            return false;
    }
    frame->numbered &= frame->rows > 0;
    return frame->count > 0 && base_bytes_eq_str(text, "}");
}

/* It copies the names and values as they are spelled, so that no digit is lost on the way. */
static CH_WAITS struct base_status rows_write(FILE *to, struct frame *frame,
                                              struct base_bytes label_name)
{
    for (size_t row = 0; row < frame->rows; row++) {
        for (size_t i = 0; i < frame->count; i++) {
            struct cli_json_member cell = cli_json_member_take(&frame->columns[i].value);

            if (i == 0)
                fprintf(to, "{\"%.*s\":%.*s", BASE_FMT(label_name),
                        BASE_FMT(frame->numbered ? unquoted(cell.name) : cell.name));
            fprintf(to, ",%.*s:%.*s", BASE_FMT(frame->columns[i].name), BASE_FMT(cell.value));
        }
        fputs("}\n", to);
        BASE_TRY(cli_import_pause());
    }
    return cli_spool_rewind(to);
}

/* The text of the file's object. Empty: the file has not just one. */
static struct base_bytes only_object(struct cli_reader *reader, struct base_arena *arena)
{
    enum cli_json_state state = CLI_JSON_START;
    struct base_bytes text, next;

    cli_reader_rewind(reader);
    if (base_status_drop(cli_read_object(reader, &state, &text)) != BASE_OK ||
        state != CLI_JSON_LINES)
        return BASE_BYTES_EMPTY;
    text = base_bytes_dup(arena, text);
    return base_status_drop(cli_read_object(reader, &state, &next)) == BASE_OK && next.len == 0
               ? text
               : BASE_BYTES_EMPTY;
}

struct base_status cli_frame_transpose(struct cli_reader *reader, struct cli_schema *schema,
                                       struct base_arena *arena, bool *transposed)
{
    const char *orient = schema->flags->orient;
    struct frame frame;

    if (orient && strcmp(orient, "records") == 0)
        return BASE_STATUS_OK;
    bool labels = frame_read(arena, only_object(reader, arena), &frame);

    if (!labels && orient)
        return BAD("--orient columns needs one JSON object, whose members are objects with the "
                   "same names in the same order");
    if (!labels || (!orient && !frame.numbered)) {
        if (labels)
            cli_schema_note(schema, "the object is stored as one entity; if its members are "
                                    "columns, as from pandas, --orient columns stores their rows");
        return BASE_STATUS_OK;
    }
    struct cli_csv_cell *header = BASE_NEW_ARRAY(arena, struct cli_csv_cell, frame.count);
    FILE *rows;

    for (size_t i = 0; i < frame.count; i++)
        header[i].text = unquoted(frame.columns[i].name);
    struct base_bytes name = cli_frame_label_name(arena, header, frame.count, &(unsigned){ 0 });

    if (!orient)
        cli_schema_note(schema,
                        "the object's members are taken for columns, as from pandas, and the "
                        "numbers of their rows for a column %.*s; --orient records stores the "
                        "object as one entity",
                        BASE_FMT(name));
    BASE_TRY(cli_spool_open(&rows));
    fclose(reader->file);
    reader->file = rows;
    *transposed = true;
    return rows_write(rows, &frame, name);
}
