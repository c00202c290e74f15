/* client_chunks.h: builds rows from a CellChunk stream, and checks that it keeps to the protocol.
 * Also makes the request for what is left after the last row. Pure, except for the row callback. */
#ifndef TAB_CLIENT_CHUNKS_H
#define TAB_CLIENT_CHUNKS_H

#include "tablet/tablet.h"

/* Metadata of ReadRows: the caller accepts a row in parts, over several messages. */
#define TAB_ROW_PARTS_KEY "strata-row-parts"

struct tab_chunk_reader {
    bool reversed;
    struct base_buf last_row; /* committed */
    bool any_row;
    /* The row being built; its memory is `arena`. */
    struct base_arena arena;
    bool in_row, in_cell; /* in_cell: more pieces of a value must follow */
    struct base_bytes key, family, qualifier;
    struct tab_cell *cells;
    size_t cell_count;
    struct base_buf value;
    size_t value_size;
};
void tab_chunk_reader_init(struct tab_chunk_reader *reader, bool reversed);
void tab_chunk_reader_destroy(struct tab_chunk_reader *reader);
/* A new stream begins: forgets the unfinished row. */
void tab_chunk_reader_restart(struct tab_chunk_reader *reader);
/* INTERNAL: the stream breaks the protocol. If fn returns false, stops and returns OK. That
 * row's key and cells then stay valid until the reader is used again. */
struct base_status tab_chunk_reader_take(struct tab_chunk_reader *reader,
                                         const Google__Bigtable__V2__ReadRowsResponse *message,
                                         tab_row_fn *fn, void *self) CH_WAITS BASE_MUST_CHECK;
/* Makes the request for what follows `last`, after `rows` rows were read. False: nothing is
 * left. */
bool tab_rest_of_request(const Google__Bigtable__V2__ReadRowsRequest *request,
                         struct base_bytes last, uint64_t rows, struct base_arena *arena,
                         Google__Bigtable__V2__ReadRowsRequest *rest);

#endif
