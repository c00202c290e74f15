/* old_log.h: the commits that txservers of commit e6214b0 left in their log.
 *
 * That version kept each shard's log in the table `txlog`. When it stopped, the log could hold
 * acknowledged commits that the data table lacked. The table is only read. Numbers in its row keys
 * are hexadecimal, and both kinds of value end with a le32 CRC-32C.
 *
 *   SHARD/c           the checkpoint: u8 version 1, le64 position, epoch, timestamp, limit.
 *                     The data table has all entries up to the position.
 *   SHARD/l/POSITION  an entry, in the column of its leader's epoch: u8 version 1, u8 kind,
 *                     u8 flags, u8 0, le64 epoch, position, limit, and a batch or a piece of one
 *                     (entry.h). */
#ifndef TXLAYER_OLD_LOG_H
#define TXLAYER_OLD_LOG_H

#include "shard.h"

#define TXN__OLD_LOG_TABLE "txlog"

/* Finds out whether the server's instance has such a log, and notes it in the server. */
struct base_status txn__old_log_find(struct txn__server *server,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Writes these commits to the data table, if the shard has not changed since. A new leader calls it
 * before it serves. False: it has failed and paused, or the member's term is over; `strata status`
 * shows a failure. */
bool txn__old_log_apply(struct txn__shard *shard) CH_WAITS BASE_MUST_CHECK;

#endif
