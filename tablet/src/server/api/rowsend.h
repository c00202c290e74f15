/* rowsend.h: the last step of ReadRows: sends the messages to the caller. Clients need whole rows:
 * Google's Go client fails a read when a message ends inside a row. So the parts of a large row
 * (chunk.h) are joined first. Encoded messages, one after the other, are one valid message. The
 * cell's own servers and clients take the parts as they come.
 *
 * Invariants:
 * 1. A row that is being joined has a place of TAB_ROW_PLACE bytes, and the number of places is
 *    limited. One row at a time may be larger. A reader that waits to be that one keeps its place,
 *    and the reader that is it waits for nobody. So one can always go on.
 * 2. A client that does not take its row off the wire loses the call if others wait for the
 *    memory, or for its reader's turn at large blocks (claim.h). */
#ifndef TAB_ROWSEND_H
#define TAB_ROWSEND_H

#include "chassis/rpc_server.h"
#include "chassis/sync.h"
#include "google/bigtable/v2/bigtable.pb-c.h"
#include "sstable/claim.h"

enum {
    TAB_ROW_PLACE = 4 << 20,
    TAB_ROW_BYTES_MAX = 256 << 20, /* what Google's clients accept in one message */
    TAB_ROW_TAKEN_S = 20,          /* for a client to take a row while others wait */
    TAB_ROW_WAIT_S = 60            /* for memory, at most */
};

/* Shared by the readers of a server. */
struct tab_large_rows {
    struct ch_env *env;
    struct ch_sem places, larger; /* larger: has a single unit */
};
void tab_large_rows_init(struct tab_large_rows *rows, struct ch_env *env, uint64_t bytes_max);

struct tab_row_sender {
    struct tab_large_rows *rows;
    struct ch_call *call;
    bool parts;          /* the caller accepts a row in parts */
    bool in_row;         /* the last message ended inside a row */
    struct base_buf row; /* its parts, encoded */
    struct base_buf key; /* its key */
    bool has_place, larger;
    const struct tab_claim *claim; /* of the cursor that is open; NULL: there is none */
};
void tab_row_sender_init(struct tab_row_sender *sender, struct tab_large_rows *rows,
                         struct ch_call *call, bool parts);
void tab_row_sender_destroy(struct tab_row_sender *sender);
/* FAILED_PRECONDITION: the row is larger than TAB_ROW_BYTES_MAX (error_details.h). */
struct base_status tab_row_sender_send(
    struct tab_row_sender *sender,
    const Google__Bigtable__V2__ReadRowsResponse *message) CH_WAITS BASE_MUST_CHECK;
/* Takes back the parts of an unfinished row, which will be read again. */
struct base_status tab_row_sender_reset(struct tab_row_sender *sender) CH_WAITS BASE_MUST_CHECK;

/* Sends a message while `claim` has the turn. When others wait, the client must have taken it
 * TAB_ROW_TAKEN_S after the claim's `since`. So a row in many parts gets no more time. */
struct base_status tab_send_in_turn(struct ch_call *call, const struct tab_claim *claim,
                                    const ProtobufCMessage *message) CH_WAITS BASE_MUST_CHECK;

#endif
