/* outbox.h: writes a new file piece by piece, in order, with several appends under way. An append
 * mostly waits for three disks; the next pieces are made meanwhile. At most TAB_OUTBOX_PIECES
 * pieces are in memory, however large the file. */
#ifndef TAB_OUTBOX_H
#define TAB_OUTBOX_H

#include "blockstore/blockstore.h"

/* With the block that fills it, a piece usually fits into one of blockstore's messages. */
enum { TAB_OUTBOX_PIECE_BYTES = 960 << 10, TAB_OUTBOX_PIECES = 4 };

struct tab_outbox;
/* `file` is borrowed for the outbox's life. */
struct tab_outbox *tab_outbox_new(struct ch_env *env, struct blk_writer *file);
/* The piece being filled: append bytes to it. Valid until the next send. */
struct base_buf *tab_outbox_piece(struct tab_outbox *outbox);
/* Sends the piece if it is full; with `all`, whatever is in it. Waits while too many are under way.
 * Fails with the first append's failure, even if that was of an earlier piece. */
struct base_status tab_outbox_send(struct tab_outbox *outbox, bool all,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Sends the rest and waits until everything is durable. */
struct base_status tab_outbox_finish(struct tab_outbox *outbox,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Waits for the appends under way. */
void tab_outbox_free(struct tab_outbox *outbox) CH_WAITS;

#endif
