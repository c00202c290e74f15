/* chassis/tee.h: passes a child's output on to its log, and keeps the end of it. The parent cannot
 * read that from the log, which may be systemd's journal or a file on a full disk. */
#ifndef CHASSIS_TEE_H
#define CHASSIS_TEE_H

#include "base/arena.h"
#include "base/bytes.h"

struct ch_tee;

/* *log_path names the log, or is NULL for stderr. It is replaced by the path that the child is to
 * write to, which the tee owns. After a failure the result is NULL, and *log_path is unchanged. */
struct ch_tee *ch_tee_open(const char **log_path);
/* Frees the tee, which may be NULL, and returns the end of the output. */
struct base_bytes ch_tee_close(struct ch_tee *tee, struct base_arena *arena);

#endif
