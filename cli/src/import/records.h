/* records.h: where the records of a file begin and end. Private to cli. */
#ifndef CLI_RECORDS_H
#define CLI_RECORDS_H

#include "data/csv.h"

/* Goes back to the start of the file. */
void cli_reader_rewind(struct cli_reader *reader);
/* Whether the file begins as JSON objects do. It may move the reader. */
bool cli_looks_like_json(struct cli_reader *reader);

/* The number of lines that stand above a table's header as its title. It may move the reader. */
uint64_t cli_title_lines(struct cli_reader *reader);

/* Where a reading of JSON is. Zero at the start. */
enum cli_json_state {
    CLI_JSON_START,
    CLI_JSON_LINES,
    CLI_JSON_ARRAY,
    CLI_JSON_ITEMS,
    CLI_JSON_END
};
/* The next object of JSON lines or of one array. Objects may span lines. The text lives until the
 * next call, and only its brackets are checked. Empty: there is none. */
struct base_status cli_read_object(struct cli_reader *reader, enum cli_json_state *state,
                                   struct base_bytes *object) BASE_MUST_CHECK;

enum { CLI_DYNAMODB_NAME_MAX = 255 };
/* What DynamoDB's files have around their items. Zero it before the first file. */
struct cli_pages {
    enum {
        CLI_PAGES_SCAN,   /* The output of a scan or query: {"Items": [...]}. */
        CLI_PAGES_BATCH,  /* The input of batch-write-item: {"TABLE": [...]}. */
        CLI_PAGES_REQUEST /* A batch inside its whole request: {"RequestItems": {...}}. */
    } form;
    bool partial;                          /* The scan's last page names a further one. */
    char table[CLI_DYNAMODB_NAME_MAX + 1]; /* The table of the first batch. */
};
/* As cli_read_object, but if the file has such pages, the objects are their items or requests. */
struct base_status cli_read_item(struct cli_reader *reader, enum cli_json_state *state,
                                 struct cli_pages *pages,
                                 struct base_bytes *object) BASE_MUST_CHECK;

/* Parses all objects of a small file, such as a schema. *is_array: they were in one array. */
struct base_status cli_json_file_read(const char *path, struct base_arena *arena,
                                      qry_array *objects, bool *is_array) CH_WAITS BASE_MUST_CHECK;
/* NULL: `object` is NULL or no object, or lacks the member. */
const qry_value *cli_member(const qry_value *object, const char *name);
/* Empty, unless the member is a text. */
struct base_bytes cli_member_text(const qry_value *object, const char *name);

/* ---- the spelling of JSON, which its parser does not keep; results are borrowed ---- */

struct cli_json_member {
    struct base_bytes name, value; /* with their quotes */
};
/* Takes the next member of an object. *rest is first the object, and "}" after its last member. The
 * value is empty if there is no further member, or if the object is malformed. Only the punctuation
 * around the member is checked. */
struct cli_json_member cli_json_member_take(struct base_bytes *rest);
/* The position after the string that begins at `at`, or else after that byte. */
size_t cli_json_token_end(struct base_bytes text, size_t at);
/* Takes the next number, at any depth. Empty: there is none. */
struct base_bytes cli_json_number_take(struct base_bytes *rest);

#endif
