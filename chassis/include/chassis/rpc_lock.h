/* chassis/rpc_lock.h: a server that may answer only while it holds a lock (naming.h). */
#ifndef CHASSIS_RPC_LOCK_H
#define CHASSIS_RPC_LOCK_H

#include "chassis/naming.h"
#include "chassis/rpc_server.h"

/* A master ends a session at least 600 ms after its lease has lapsed on the holder's side. Until
 * then no other server can have taken over, so a call that waits this long delays no failover. */
enum { CH_LOCK_CALLS_WAIT_MS = 500 };

/* From now on a handler begins only while the lock is held. For CH_LOCK_CALLS_WAIT_MS after a
 * lapse, new calls wait and running ones go on. Then the server looks to its callers like one that
 * has exited, until the lock is held again: running calls are cut (ch_call_cut), new ones are
 * refused as not run, and the server is not ready. Its task stays healthy.
 *
 * A handler that has waited must still check the lock before it answers. Call this once; `lock` is
 * borrowed until the server has stopped. */
void ch_server_require_lock(struct ch_server *server, struct ch_lock *lock);

#endif
