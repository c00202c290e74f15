/* read.h: reads the rows of a ReadRows request, piece by piece of its row set. Each piece comes
 * from the tablet that holds it: here, or on another tabletserver, whose stream is passed through.
 * A single row is asked for with the unary call ReadRow, which costs less than a stream.
 *
 * The rows go to the read's caller (api/data_read.c), or to a feed in this process (direct.h). */
#ifndef TAB_READ_H
#define TAB_READ_H

#include "rowfeed.h"
#include "server/api/data.h"

struct tab_read {
    struct tab_server *server;
    struct ch_call *call;
    const Google__Bigtable__V2__ReadRowsRequest *request;
    Strata__Tablet__V1__ReadRowReply *reply; /* NULL: the call is a stream */
    struct tab_row_feed *feed;               /* It is null unless the read is direct. */
    const struct tab_cursor *cursor;         /* It is null unless a local span is being read. */
    struct tab_schema *schema;
    const tab_subset *subset; /* the filter sees nothing else */
    struct tab_filter *filter;
    struct tab_span *spans;
    size_t span_count, at; /* spans[at] is being read (reversed: from the last one down) */
    struct base_buf done;  /* the last row that was read, or skipped for good */
    bool any_done;
    int64_t left; /* rows still wanted; -1: all */
    bool reversed, hop;
    bool is_running;     /* A direct read is between the start and the end of a run. */
    bool paused;         /* The feed's consumer takes no further row for now. */
    bool needs_turn;     /* the last cursor was refused memory */
    bool needs_grant;    /* the last piece ended, because the read outgrew its reservation */
    size_t gather_bytes; /* rows are sent once they have so many bytes */
    size_t reserved;     /* for the rows that are not sent yet */
    bool broken; /* a send failed and rows counted as done are missing: the client must resume */
    struct tab_chunker chunker;
    struct tab_row_sender sender;
    ch_time deadline;        /* of the next step; the client limits the scan as a whole */
    struct base_arena piece; /* memory of the piece being read */
    int64_t rows_seen, rows_returned, cells_seen, cells_returned;
    ch_time begun, sent; /* sent: when the rows that were gathered last had to go */
};

/* Checks the request, and finds its table and its spans. End the read also after a failure. */
struct base_status tab_read_begin(struct tab_read *read) CH_WAITS BASE_MUST_CHECK;
/* Reads the rows, and follows the tablets that move meanwhile. The caller has set the deadline, and
 * has initialized the sender or the feed. It begins a reservation of the read's call. */
struct base_status tab_read_run(struct tab_read *read) CH_WAITS BASE_MUST_CHECK;
void tab_read_end(struct tab_read *read);

bool tab_read_wants_stats(const Google__Bigtable__V2__ReadRowsRequest *request);
/* Whether ReadRow can answer the request. */
bool tab_read_fits_unary(const Google__Bigtable__V2__ReadRowsRequest *request);

#endif
