/* redact.h: what a read-only administrator sees of names and jobs. No function here waits.
 *
 *     /CELL/settings/secrets/…    a protobuf message: only the fields that redact.c lists, and
 *                                 other strings and messages as empty ones. Unlisted names: nothing
 *     the server certificate      the certificate without its key
 *     the URL of Prometheus       nothing if it has a user or password
 *     a damaged range             all but its bounds, which may hold indexed values
 *     the root tablet             nothing, for the same reason
 *     any other private key       nothing
 *     a job's environment         the variables' names */
#ifndef CLU_REDACT_H
#define CLU_REDACT_H

#include "chassis/proto.h"
#include "strata/clustermgr/v1/cell.pb-c.h"

/* The result borrows `value` or lives in the arena. */
struct base_bytes clu__name_redact(const char *path, struct base_bytes value,
                                   struct base_arena *arena);
/* Changes a copy of a specification. */
void clu__job_redact(Strata__Clustermgr__V1__JobSpec *spec, struct base_arena *arena);

#endif
