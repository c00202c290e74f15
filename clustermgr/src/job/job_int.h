/* job_int.h: what the files of this part share. */
#ifndef CLU_JOB_INT_H
#define CLU_JOB_INT_H

#include "clustermgr/job.h"
#include "pb.h"

/* job_variants.c. 0: there is no condition of that name. */
unsigned clu__job_condition(const char *name);
/* Replaces the variables in *text. False: it has a "${" that begins no variable. */
bool clu__job_expand(const struct clu_job_context *context, const char **text,
                     struct base_arena *arena);
void clu__job_args_add(CLU_PB(JobSpec) * spec, const ProtobufCBinaryData *args, size_t count,
                       struct base_arena *arena);

#endif
