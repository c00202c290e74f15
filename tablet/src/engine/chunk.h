/* chunk.h: rows as the CellChunk stream of ReadRows. A message holds whole rows, about
 * TAB_CHUNK_MESSAGE bytes of them, or a part of one larger row. Values are cut into chunks of
 * TAB_CHUNK_VALUE. So no message comes near gRPC's 4 MB. The last chunk of an unfinished row is
 * held back, because a row's last chunk has to carry the commit. */
#ifndef TAB_CHUNK_H
#define TAB_CHUNK_H

#include "filter.h"
#include "google/bigtable/v2/bigtable.pb-c.h"

enum { TAB_CHUNK_VALUE = 1 << 20, TAB_CHUNK_MESSAGE = 1 << 20 };

struct tab_chunker {
    /* Memory of the messages being built. What is held back moves to the other one. */
    struct base_arena arenas[2];
    int arena;
    Google__Bigtable__V2__ReadRowsResponse__CellChunk **chunks;
    size_t first, count, cap;               /* those before `first` have been taken */
    size_t bytes;                           /* of those not taken yet */
    struct base_buf row, family, qualifier; /* of the last chunk */
    bool in_row, row_has_cells;
    bool partly; /* a part of the first row has been taken */
    /* The bytes of a value's chunk and of a message. A simulation may lower it before any row. */
    size_t limit;
};
void tab_chunker_init(struct tab_chunker *chunker);
void tab_chunker_destroy(struct tab_chunker *chunker);
void tab_chunker_begin_row(struct tab_chunker *chunker, struct base_bytes row);
/* A value over `limit` is not copied. It is lent until tab_chunker_take has returned NULL,
 * or the row is dropped. */
void tab_chunker_cell(struct tab_chunker *chunker, const struct tab_out_cell *cell);
/* True: the row had cells and is committed. */
bool tab_chunker_end_row(struct tab_chunker *chunker);
/* Forgets the chunks of an unfinished row that were not taken yet. For those that were, the client
 * needs a reset_row. The next tab_chunker_take frees their memory. */
void tab_chunker_drop_row(struct tab_chunker *chunker);
/* A message, if there is one worth sending (`all`: whatever there is), else NULL. Valid until the
 * next call. */
const Google__Bigtable__V2__ReadRowsResponse *tab_chunker_take(struct tab_chunker *chunker,
                                                               bool all);

#endif
