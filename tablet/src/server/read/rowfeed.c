/* rowfeed.c: see rowfeed.h. */
#include "rowfeed.h"

#include <stdlib.h>

/* The room for more cells is freed after their row, or it would count against all later rows. */
enum { KEPT_CELLS_MAX = 1024 };

void tab_row_feed_init(struct tab_row_feed *feed, struct tab_row_consumer consumer, bool reversed)
{
    *feed = (struct tab_row_feed){ .consumer = consumer };
    tab_chunk_reader_init(&feed->chunks, reversed);
}

void tab_row_feed_destroy(struct tab_row_feed *feed)
{
    free(feed->cells);
    base_arena_free(&feed->arena);
    tab_chunk_reader_destroy(&feed->chunks);
    *feed = (struct tab_row_feed){};
}

static void forget_local_row(struct tab_row_feed *feed)
{
    if (feed->cell_cap > KEPT_CELLS_MAX) {
        free(feed->cells);
        feed->cells = nullptr;
        feed->cell_cap = 0;
    }
    base_arena_reset(&feed->arena);
    feed->row = (struct tab_row){};
    feed->bytes = 0;
}

void tab_row_feed_begin(struct tab_row_feed *feed, struct base_bytes key)
{
    BASE_ASSERT(!feed->chunks.in_row); /* The read has dropped the row of a broken stream. */
    forget_local_row(feed);
    feed->row.key = base_bytes_dup(&feed->arena, key);
}

/* Cells of one family or column share its name, because a qualifier may have 16 KiB and thousands
 * of versions. */
static struct base_bytes keep_name(struct tab_row_feed *feed, struct base_bytes name,
                                   struct base_bytes last)
{
    if (base_bytes_eq(name, last))
        return last;
    feed->bytes += name.len;
    return base_bytes_dup(&feed->arena, name);
}

void tab_row_feed_cell(struct tab_row_feed *feed, const struct tab_out_cell *cell)
{
    static const struct tab_cell none = {};
    size_t count = feed->row.cell_count++;
    BASE_ASSERT(cell->label.len == 0); /* A tab_cell has no place for a label. */
    BASE_RESERVE(feed->cells, feed->cell_cap, count + 1);
    const struct tab_cell *last = count ? &feed->cells[count - 1] : &none;
    feed->cells[count] =
        (struct tab_cell){ .family = keep_name(feed, cell->family, last->family),
                           .qualifier = keep_name(feed, cell->qualifier, last->qualifier),
                           .value = base_bytes_dup(&feed->arena, cell->value),
                           .timestamp_us = cell->timestamp_us };
    feed->row.cells = feed->cells;
    feed->bytes += sizeof(*feed->cells) + cell->value.len;
}

struct base_status tab_row_feed_message(struct tab_row_feed *feed,
                                        const Google__Bigtable__V2__ReadRowsResponse *message,
                                        size_t message_bytes, tab_row_fn *fn, void *self)
{
    forget_local_row(feed); /* Its memory must not count against the rows of the message. */
    feed->message_bytes = message_bytes;
    struct base_status status = tab_chunk_reader_take(&feed->chunks, message, fn, self);
    if (!base_failed(status))
        status = feed->consumer.count_memory(feed->consumer.self);
    feed->message_bytes = 0;
    return status;
}

struct base_status tab_row_feed_drop(struct tab_row_feed *feed)
{
    forget_local_row(feed);
    tab_chunk_reader_restart(&feed->chunks);
    return feed->consumer.count_memory(feed->consumer.self);
}
