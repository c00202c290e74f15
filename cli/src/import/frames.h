/* frames.h: the forms in which pandas and R write a data frame, where they are not an ordinary
 * table or ordinary JSON objects. Both put a label without a name before each row. Private to
 * cli. */
#ifndef CLI_FRAMES_H
#define CLI_FRAMES_H

#include "columns.h"

/* These two recognize R's write.table, and then set the reader up for it. They move the reader. */
/* Whether the header has names in quotes, with spaces between them. */
bool cli_frame_has_spaces(struct cli_reader *reader);
/* Whether the header lacks the cell above the rows' labels. */
bool cli_frame_has_short_header(struct cli_reader *reader);

/* A name for a column of labels that `header` does not have: "index", "index_2" and so on.
 * *tried is 0 before a header's first call. */
struct base_bytes cli_frame_label_name(struct base_arena *arena, const struct cli_csv_cell *header,
                                       size_t count, unsigned *tried);

/* pandas' to_json writes one object with a member for each column, such as {"town": {"0": "Leeds",
 * "1": "York"}}. If the file is one, this replaces it by a file with an object for each row, and
 * sets *transposed. It leaves malformed JSON for the next reading to report. */
struct base_status cli_frame_transpose(struct cli_reader *reader, struct cli_schema *schema,
                                       struct base_arena *arena,
                                       bool *transposed) CH_WAITS BASE_MUST_CHECK;

#endif
