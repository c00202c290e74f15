/* window.c: see window.h. */
#include "window.h"

#include <stdlib.h>

#include "base/codec.h"

struct blk__piece {
    STAILQ_ENTRY(blk__piece) link;
    uint64_t start; /* in the file */
    size_t len, cap;
    uint8_t data[];
};

void blk__window_init(struct blk__window *w, uint64_t start)
{
    *w = (struct blk__window){ .start = start, .end = start };
    STAILQ_INIT(&w->pieces);
}

static void drop_first(struct blk__window *w)
{
    struct blk__piece *piece = STAILQ_FIRST(&w->pieces);
    STAILQ_REMOVE_HEAD(&w->pieces, link);
    free(w->kept);
    w->kept = piece;
}

void blk__window_free(struct blk__window *w)
{
    while (!STAILQ_EMPTY(&w->pieces))
        drop_first(w);
    free(w->kept);
    w->kept = 0;
}

static struct blk__piece *add_piece(struct blk__window *w, size_t len)
{
    size_t cap = len < BLK_PIECE_BYTES_MIN   ? BLK_PIECE_BYTES_MIN
                 : len > BLK_PIECE_BYTES_MAX ? BLK_PIECE_BYTES_MAX
                                             : len;
    struct blk__piece *piece = w->kept;
    if (piece && piece->cap >= cap) {
        w->kept = 0;
    } else {
        piece = base_malloc(sizeof *piece + cap);
        piece->cap = cap;
    }
    piece->start = w->end;
    piece->len = 0;
    STAILQ_INSERT_TAIL(&w->pieces, piece, link);
    return piece;
}

void blk__window_put(struct blk__window *w, struct base_bytes bytes)
{
    while (bytes.len > 0) {
        struct blk__piece *piece = STAILQ_LAST(&w->pieces, blk__piece, link);
        /* A message ends with its piece, and each costs the servers a sync. So bytes that fit into
         * one piece are not divided. The room left unused is less than their length. */
        size_t need = bytes.len <= BLK_PIECE_BYTES_MAX ? bytes.len : 1;
        if (!piece || piece->cap - piece->len < need)
            piece = add_piece(w, bytes.len);
        size_t room = piece->cap - piece->len, len = bytes.len < room ? bytes.len : room;
        memcpy(piece->data + piece->len, bytes.data, len);
        piece->len += len;
        w->end += len;
        bytes = base_bytes(bytes.data + len, bytes.len - len);
    }
}

void blk__window_trim(struct blk__window *w, uint64_t start)
{
    BASE_ASSERT(start >= w->start && start <= w->end);
    w->start = start;
    for (struct blk__piece *piece = STAILQ_FIRST(&w->pieces);
         piece && piece->start + piece->len <= start; piece = STAILQ_FIRST(&w->pieces))
        drop_first(w);
}

struct base_bytes blk__window_at(struct blk__window *w, uint64_t from, size_t most, uint32_t *crc)
{
    struct blk__piece *piece = STAILQ_FIRST(&w->pieces);
    BASE_ASSERT(from >= w->start && from < w->end);
    while (piece->start + piece->len <= from)
        piece = STAILQ_NEXT(piece, link);
    size_t skip = from - piece->start, len = piece->len - skip < most ? piece->len - skip : most;
    struct base_bytes bytes = base_bytes(piece->data + skip, len);
    if (w->sum.from != from || w->sum.len != len) {
        w->sum.from = from;
        w->sum.len = len;
        w->sum.crc = base_crc32c(0, bytes.data, len);
    }
    *crc = w->sum.crc;
    return bytes;
}
