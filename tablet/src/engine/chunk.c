/* chunk.c: see chunk.h. */
#include "chunk.h"

#include <stdlib.h>

typedef Google__Bigtable__V2__ReadRowsResponse__CellChunk cell_chunk;

enum { CHUNK_OVERHEAD = 24 };

void tab_chunker_init(struct tab_chunker *chunker)
{
    _Static_assert(TAB_CHUNK_VALUE == TAB_CHUNK_MESSAGE, "one limit stands for both");
    *chunker = (struct tab_chunker){ .limit = TAB_CHUNK_MESSAGE };
}

void tab_chunker_destroy(struct tab_chunker *chunker)
{
    base_arena_free(&chunker->arenas[0]);
    base_arena_free(&chunker->arenas[1]);
    base_buf_free(&chunker->row);
    base_buf_free(&chunker->family);
    base_buf_free(&chunker->qualifier);
    free(chunker->chunks);
    *chunker = (struct tab_chunker){ 0 };
}

void tab_chunker_begin_row(struct tab_chunker *chunker, struct base_bytes row)
{
    base_buf_set(&chunker->row, row);
    chunker->in_row = true;
    chunker->row_has_cells = false;
}

static size_t weight(const cell_chunk *chunk)
{
    return CHUNK_OVERHEAD + chunk->row_key.len + chunk->value.len +
           (chunk->family_name ? chunk->family_name->value.len : 0) +
           (chunk->qualifier ? chunk->qualifier->value.len : 0);
}

static cell_chunk *add_chunk(struct tab_chunker *chunker)
{
    struct base_arena *arena = &chunker->arenas[chunker->arena];
    BASE_RESERVE(chunker->chunks, chunker->cap, chunker->count + 1);
    cell_chunk *chunk =
        CH_MESSAGE(arena, cell_chunk, google__bigtable__v2__read_rows_response__cell_chunk);
    chunker->chunks[chunker->count++] = chunk;
    return chunk;
}

static void put_names(struct tab_chunker *chunker, cell_chunk *chunk,
                      const struct tab_out_cell *cell)
{
    struct base_arena *arena = &chunker->arenas[chunker->arena];
    bool new_family =
        !chunker->row_has_cells || !base_bytes_eq(cell->family, base_buf_bytes(&chunker->family));
    bool new_qualifier =
        new_family || !base_bytes_eq(cell->qualifier, base_buf_bytes(&chunker->qualifier));
    if (!chunker->row_has_cells)
        chunk->row_key = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&chunker->row)));
    if (new_family) {
        chunk->family_name =
            CH_MESSAGE(arena, Google__Protobuf__StringValue, google__protobuf__string_value);
        chunk->family_name->value = ch_data_of(base_bytes_dup(arena, cell->family));
        base_buf_set(&chunker->family, cell->family);
    }
    if (new_qualifier) {
        chunk->qualifier =
            CH_MESSAGE(arena, Google__Protobuf__BytesValue, google__protobuf__bytes_value);
        chunk->qualifier->value = ch_data_of(base_bytes_dup(arena, cell->qualifier));
        base_buf_set(&chunker->qualifier, cell->qualifier);
    }
    chunk->timestamp_micros = cell->timestamp_us;
    if (cell->label.len) {
        chunk->n_labels = 1;
        chunk->labels = BASE_NEW(arena, ProtobufCBinaryData);
        chunk->labels[0] = ch_data_of(base_bytes_dup(arena, cell->label));
    }
}

void tab_chunker_cell(struct tab_chunker *chunker, const struct tab_out_cell *cell)
{
    struct base_arena *arena = &chunker->arenas[chunker->arena];
    struct base_bytes rest = cell->value;
    bool first = true, split = rest.len > chunker->limit;
    do {
        size_t len = rest.len < chunker->limit ? rest.len : chunker->limit;
        cell_chunk *chunk = add_chunk(chunker);
        if (first)
            put_names(chunker, chunk, cell);
        first = false;
        chunker->row_has_cells = true;
        struct base_bytes part = base_bytes(rest.data, len);
        chunk->value = ch_data_of(split ? part : base_bytes_dup(arena, part));
        rest = base_bytes(rest.data + len, rest.len - len);
        if (split && rest.len)
            chunk->value_size = (int32_t)cell->value.len;
        chunker->bytes += weight(chunk);
    } while (rest.len);
}

bool tab_chunker_end_row(struct tab_chunker *chunker)
{
    chunker->in_row = false;
    if (!chunker->row_has_cells)
        return false;
    cell_chunk *last = chunker->chunks[chunker->count - 1];
    last->row_status_case =
        GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_COMMIT_ROW;
    last->commit_row = true;
    return true;
}

/* How many chunks go into the next message; 0: too few to send. */
static size_t next_message(const struct tab_chunker *chunker, bool all)
{
    /* This runs after each row. Going through all chunks each time would make long scans slow. */
    if (!all && !chunker->partly && chunker->bytes < chunker->limit)
        return 0;
    size_t ready = chunker->count - chunker->first, count = 0, whole = 0, bytes = 0;
    if (ready > 0 && chunker->in_row && chunker->row_has_cells)
        ready--;
    while (count < ready && (whole == 0 || bytes < chunker->limit)) {
        const cell_chunk *chunk = chunker->chunks[chunker->first + count];
        if (count > 0 && bytes + weight(chunk) > chunker->limit * 2)
            break;
        bytes += weight(chunk);
        count++;
        if (!chunk->commit_row)
            continue;
        whole = count;
        if (chunker->partly) /* the end of a large row waits for nothing */
            return whole;
    }
    if (!all && chunker->bytes < chunker->limit)
        return 0;
    return whole ? whole : count;
}

/* Moves the chunks that stay to the other arena, so that this one is free once the message is
 * sent. */
static void move_rest(struct tab_chunker *chunker)
{
    size_t left = chunker->count - chunker->first;
    chunker->arena ^= 1;
    base_arena_reset(&chunker->arenas[chunker->arena]);
    for (size_t i = 0; i < left; i++)
        chunker->chunks[i] = (cell_chunk *)ch_proto_copy(&chunker->chunks[chunker->first + i]->base,
                                                         &chunker->arenas[chunker->arena]);
    chunker->first = 0;
    chunker->count = left;
}

void tab_chunker_drop_row(struct tab_chunker *chunker)
{
    while (chunker->in_row && chunker->count > chunker->first &&
           !chunker->chunks[chunker->count - 1]->commit_row)
        chunker->bytes -= weight(chunker->chunks[--chunker->count]);
    chunker->in_row = chunker->row_has_cells = chunker->partly = false;
    move_rest(chunker);
}

const Google__Bigtable__V2__ReadRowsResponse *tab_chunker_take(struct tab_chunker *chunker,
                                                               bool all)
{
    base_arena_reset(&chunker->arenas[!chunker->arena]); /* it may hold all copies of a filter */
    size_t count = next_message(chunker, all);
    if (count == 0)
        return NULL;
    struct base_arena *arena = &chunker->arenas[chunker->arena];
    Google__Bigtable__V2__ReadRowsResponse *message = CH_MESSAGE(
        arena, Google__Bigtable__V2__ReadRowsResponse, google__bigtable__v2__read_rows_response);
    message->n_chunks = count;
    message->chunks = base_arena_memdup(arena, &chunker->chunks[chunker->first],
                                        count * sizeof(*chunker->chunks));
    for (size_t i = 0; i < count; i++)
        chunker->bytes -= weight(message->chunks[i]);
    chunker->first += count;
    chunker->partly = !message->chunks[count - 1]->commit_row;
    /* More would be copied again and again. The last message that can be taken always leaves less,
     * so then no chunk points into a lent value any more. */
    if (chunker->bytes <= chunker->limit * 2)
        move_rest(chunker);
    return message;
}
