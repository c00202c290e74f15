/* chassis/rpc_park.h: calls that wait without a fiber.
 *
 * A watch waits for hours. On a fiber it holds a stack and one of admission's places, and a server
 * has only a few thousand of those. A parked call holds neither. */
#ifndef CHASSIS_RPC_PARK_H
#define CHASSIS_RPC_PARK_H

#include "chassis/rpc_server.h"

/* Goes on as the call's handler, on a new fiber without a context. It may wait, and may park the
 * call again. A unary call needs *reply. */
typedef struct base_status ch_resume_fn(void *self, struct ch_call *call, void **reply);

/* A handler's last step: it must return this status. After OK, `resume` runs exactly once: at
 * `until`, after ch_call_wake, when the server begins to stop, or, cancelled, when the client has
 * left. Only for calls inside the cell. UNAVAILABLE: the server stops. CANCELLED: the fiber is
 * cancelled. RESOURCE_EXHAUSTED: the server has too many calls. */
struct base_status ch_call_park(struct ch_call *call, ch_time until, ch_resume_fn *resume,
                                void *self) BASE_MUST_CHECK;
/* Resumes a parked call soon. A running call resumes as soon as it has parked. */
void ch_call_wake(struct ch_call *call);

#endif
