/* rowfeed.h: the last step of a direct read (direct.h), which hands whole rows to a consumer in
 * this process. It takes the place of chunk.h and rowsend.h. A local row is copied once, cell by
 * cell, and a row of another server is built from that server's messages.
 *
 * The consumer sees a row only when it is complete. So a read can drop a row that it has begun, and
 * read it again elsewhere. */
#ifndef TAB_ROWFEED_H
#define TAB_ROWFEED_H

#include "engine/filter.h"
#include "tablet/client_chunks.h"

struct tab_row_consumer {
    /* Takes the next row. False pauses the read, and the row then stays valid until the read goes
     * on or is closed. */
    bool (*take)(void *self, const struct tab_row *row) CH_WAITS_SLOT;
    /* Learns that the feed's memory has changed between two calls of `take`. A failure ends the
     * read, so it must not be one that the read repeats (tab_route_again). */
    struct base_status (*count_memory)(void *self);
    void *self;
};

struct tab_row_feed {
    struct tab_row_consumer consumer;
    /* The row that is being built from local cells, or that the consumer has. */
    struct tab_row row;
    /* These cells and this arena hold a local row. */
    struct tab_cell *cells;
    size_t cell_cap;
    struct base_arena arena;
    /* The size of the local row's cells so far. */
    size_t bytes;
    /* This holds a row of another server. */
    struct tab_chunk_reader chunks;
    /* The memory of the message that `chunks` is reading. */
    size_t message_bytes;
};

void tab_row_feed_init(struct tab_row_feed *feed, struct tab_row_consumer consumer, bool reversed);
void tab_row_feed_destroy(struct tab_row_feed *feed);
/* Begins a local row in place of the last one. The key and the cells are copied. */
void tab_row_feed_begin(struct tab_row_feed *feed, struct base_bytes key);
void tab_row_feed_cell(struct tab_row_feed *feed, const struct tab_out_cell *cell);
/* Calls `fn` for each row that another server's message completes, as tab_chunk_reader_take does.
 * Then the consumer counts the memory, because the message may end inside a large row. */
struct base_status tab_row_feed_message(struct tab_row_feed *feed,
                                        const Google__Bigtable__V2__ReadRowsResponse *message,
                                        size_t message_bytes, tab_row_fn *fn,
                                        void *self) CH_WAITS BASE_MUST_CHECK;
/* Frees the present row, whether it is complete or not, and returns the consumer's verdict on the
 * memory that is left. */
struct base_status tab_row_feed_drop(struct tab_row_feed *feed) BASE_MUST_CHECK;

/* The memory that rows take, without `message_bytes`. */
static inline size_t tab_row_feed_memory(const struct tab_row_feed *feed)
{
    return feed->arena.bytes + feed->cell_cap * sizeof(*feed->cells) + feed->chunks.arena.bytes +
           feed->chunks.value.cap;
}

#endif
