/* worker.h: one server's attempt at a transfer (transfers.h), from its start or adoption until the
 * transfer ends or is interrupted. A second fiber writes the operation's row meanwhile.
 *
 * Invariants
 * 1. A worker writes the row only while the operation is under way, and in its own attempt. An
 *    adopter's first write also requires that the row is as it has loaded it.
 * 2. The deadline of each step follows from the last write. So a worker that is cut off gives up
 *    before readers report its operation as failed, or another zone adopts it.
 * 3. A resumable transfer stores its outcome, then releases its files, fence or staged rows, and
 *    only then is done. So no attempt continues released work, and none writes after the end.
 * 4. Full disks refuse the row of work that needs space, which ends that work. They always take a
 *    request to cancel, and the rows that say how the work has ended. */
#ifndef QUERYAPI_WORKER_H
#define QUERYAPI_WORKER_H

#include "transfers.h"

/* Records a new transfer, and begins its work. The transfer is given after a success. */
struct base_status qry_worker_begin(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* Tries to continue a loaded transfer, which is given. */
void qry_worker_adopt(struct qry_transfer *transfer) CH_WAITS;

/* ---- for the work ---- */
/* Writes the row now. It fails if the operation was cancelled or has another worker. */
struct base_status qry_transfer_save(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* Prepares the transfer's request for qry_mutate. If it is resumable, this also reads
 * fence.position, and takes the run's count from that. */
struct base_status qry_transfer_fence(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* The `release` of work that has called qry_transfer_fence. */
struct base_status qry_transfer_unfence(struct qry_transfer *transfer,
                                        struct base_status *outcome) CH_WAITS BASE_MUST_CHECK;

#endif
