/* position.c: see position.h. */
#include "position.h"

#include "base/codec.h"
#include "base/hex.h"
#include "engine/mutation.h"
#include "metadata/metadata_key.h"

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define BAD_TOKENS(...) INVALID("Error in field 'continuation_tokens' : " __VA_ARGS__)

enum { FORMAT = 1, CRC_BYTES = 4 };

typedef Google__Bigtable__V2__StreamContinuationToken token_t;

/* ---- partitions ---- */

static bool is_range(struct base_bytes start, struct base_bytes end)
{
    return start.len <= TAB_ROW_KEY_MAX && end.len <= TAB_ROW_KEY_MAX &&
           tab_range_holds(start, end, start);
}

struct base_status tab_partition_rows(const Google__Bigtable__V2__StreamPartition *partition,
                                      struct tab_span *rows)
{
    const Google__Bigtable__V2__RowRange *range = partition ? partition->row_range : NULL;
    *rows = (struct tab_span){ 0 };
    if (!range)
        return BASE_STATUS_OK;
    if (range->start_key_case)
        rows->start = ch_bytes_of(range->start_key_closed);
    if (range->end_key_case)
        rows->end = ch_bytes_of(range->end_key_open);
    if (range->start_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_OPEN ||
        range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_CLOSED ||
        !is_range(rows->start, rows->end))
        return INVALID("Error in field 'partition' : must have two row keys, a start_key_closed "
                       "that is less than its end_key_open");
    return BASE_STATUS_OK;
}

Google__Bigtable__V2__StreamPartition *tab_partition_of(struct tab_span rows,
                                                        struct base_arena *arena)
{
    Google__Bigtable__V2__StreamPartition *partition = CH_MESSAGE(
        arena, Google__Bigtable__V2__StreamPartition, google__bigtable__v2__stream_partition);
    Google__Bigtable__V2__RowRange *range = partition->row_range =
        CH_MESSAGE(arena, Google__Bigtable__V2__RowRange, google__bigtable__v2__row_range);
    range->start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range->start_key_closed = ch_data_of(rows.start);
    range->end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
    range->end_key_open = ch_data_of(rows.end);
    return partition;
}

/* ---- moving on ---- */

static int compare(struct tab_point a, struct tab_point b)
{
    if (a.time_us != b.time_us)
        return a.time_us < b.time_us ? -1 : 1;
    return base_bytes_cmp(a.row, b.row);
}

static struct base_bytes start_of(const struct tab_position *position, size_t piece)
{
    return piece ? position->pieces[piece - 1].end : position->rows.start;
}

bool tab_position_wants(const struct tab_position *position, struct tab_point change)
{
    for (size_t i = 0; i < position->count; i++)
        if (tab_range_holds(start_of(position, i), position->pieces[i].end, change.row))
            return compare(change, position->pieces[i].after) > 0;
    return false;
}

struct tab_point tab_position_least(const struct tab_position *position)
{
    struct tab_point least = position->pieces[0].after;
    for (size_t i = 1; i < position->count; i++)
        if (compare(position->pieces[i].after, least) < 0)
            least = position->pieces[i].after;
    return least;
}

void tab_position_pass(struct tab_position *position, struct tab_point point)
{
    size_t count = 0;
    for (size_t i = 0; i < position->count; i++) {
        struct tab_piece piece = position->pieces[i];
        if (compare(piece.after, point) <= 0)
            piece.after = point;
        if (count && compare(position->pieces[count - 1].after, piece.after) == 0)
            count--;
        position->pieces[count++] = piece;
    }
    position->count = count;
}

/* ---- tokens ---- */

token_t *tab_position_token(const struct tab_position *position, struct tab_span rows,
                            struct base_arena *arena)
{
    struct base_buf out = { 0 };
    base_buf_put_u8(&out, FORMAT);
    base_buf_put_le64(&out, position->stream);
    base_buf_put_u8(&out, position->alone);
    base_buf_put_lenbytes(&out, rows.start);
    for (size_t i = 0; i < position->count; i++) {
        struct tab_span part = rows;
        if (!tab_span_clip(&part, start_of(position, i), position->pieces[i].end))
            continue;
        base_buf_put_lenbytes(&out, part.end);
        base_buf_put_le64(&out, (uint64_t)position->pieces[i].after.time_us);
        base_buf_put_lenbytes(&out, position->pieces[i].after.row);
    }
    base_buf_put_le32(&out, base_crc32c(0, out.data, out.len));
    token_t *token = CH_MESSAGE(arena, token_t, google__bigtable__v2__stream_continuation_token);
    token->partition = tab_partition_of(rows, arena);
    token->token = ch_data_str(base_hex_of(arena, base_buf_bytes(&out)));
    base_buf_free(&out);
    return token;
}

struct opened { /* a token */
    uint64_t stream, alone;
    struct base_bytes start, pieces;
};

static bool open_token(ProtobufCBinaryData text, struct base_arena *arena, struct opened *token)
{
    if (text.len / 2 < CRC_BYTES)
        return false;
    uint8_t *bytes = BASE_NEW_ARRAY(arena, uint8_t, text.len / 2);
    if (!base_hex_read(ch_bytes_of(text), bytes))
        return false;
    struct base_bytes *in = &token->pieces;
    uint64_t format;
    *in = base_bytes(bytes, text.len / 2 - CRC_BYTES);
    return base_crc32c(0, bytes, in->len) == base_get_le32(bytes + in->len) &&
           base_take_varint(in, &format) && format == FORMAT &&
           base_take_le64(in, &token->stream) && base_take_varint(in, &token->alone) &&
           base_take_lenbytes(in, &token->start) && in->len > 0;
}

static struct base_status add_pieces(struct tab_position *position, struct base_bytes in)
{
    while (in.len) {
        struct base_bytes start = start_of(position, position->count), end, row;
        uint64_t time_us;
        if (!base_take_lenbytes(&in, &end) || !base_take_le64(&in, &time_us) ||
            !base_take_lenbytes(&in, &row) || row.len > TAB_ROW_KEY_MAX ||
            time_us > INT64_MAX / 2 || !is_range(start, end))
            return BAD_TOKENS("a token is damaged");
        if (position->count && !start.len)
            return BAD_TOKENS("their partitions overlap");
        if (position->count == TAB_PIECES_MAX)
            return BAD_TOKENS("at most %d partitions can be merged at once", TAB_PIECES_MAX);
        position->pieces[position->count++] = (struct tab_piece){ end, { (int64_t)time_us, row } };
    }
    return BASE_STATUS_OK;
}

struct base_status tab_position_resume(struct tab_position *position,
                                       const Google__Bigtable__V2__StreamContinuationTokens *tokens,
                                       struct base_arena *arena)
{
    size_t count = tokens->n_tokens, used = 0;
    if (count == 0 || count > TAB_PIECES_MAX)
        return BAD_TOKENS("there must be 1 to %d", TAB_PIECES_MAX);
    struct opened *opened = BASE_NEW_ARRAY(arena, struct opened, count);
    for (size_t i = 0; i < count; i++) {
        if (!open_token(tokens->tokens[i]->token, arena, &opened[i]))
            return BAD_TOKENS("a token is damaged");
        if (opened[i].stream != position->stream)
            return BAD_TOKENS("a token is of another table, or the change stream was turned off "
                              "since it was made");
    }
    position->alone = count == 1 && opened[0].alone;
    for (position->count = 0; used < count; used++) { /* they come in any order */
        size_t i = 0;
        while (i < count && !base_bytes_eq(opened[i].start, start_of(position, position->count)))
            i++;
        if (i == count)
            break;
        BASE_TRY(add_pieces(position, opened[i].pieces));
    }
    if (used < count || !base_bytes_eq(start_of(position, position->count), position->rows.end))
        return BAD_TOKENS("their partitions must cover exactly the partition of the request");
    return BASE_STATUS_OK;
}
