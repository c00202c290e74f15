/* tee.h: passes a child's output on to its log, and keeps the end of it. The init cannot read that
 * from the log, which may be systemd's journal or a file on a full disk. */
#ifndef CLU_TEE_H
#define CLU_TEE_H

#include "base/arena.h"
#include "base/bytes.h"

struct clu_tee;

/* *log_path names the log, or is NULL for stderr. It is replaced by the path that the child is to
 * write to, which the tee owns. After a failure the result is NULL, and *log_path is unchanged. */
struct clu_tee *clu__tee_open(const char **log_path);
/* Frees the tee, which may be NULL, and returns the end of the output. */
struct base_bytes clu__tee_close(struct clu_tee *tee, struct base_arena *arena);

#endif
