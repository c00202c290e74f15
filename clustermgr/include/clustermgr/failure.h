/* clustermgr/failure.h: why a process of a machine does not start. The machine's init writes a note
 * of each failure of its children, and the command that waits for the start reads it.
 *
 * A note is the file DIR/MACHINE.ROLE.failure. It is outside the machine's directory, which may be
 * the cause. Notes are only hints, so errors in reading and writing them are ignored. */
#ifndef CLUSTERMGR_FAILURE_H
#define CLUSTERMGR_FAILURE_H

#include "clustermgr/local.h"

enum {
    /* After so many failures in a row, restarts are taken not to help. That takes about 3 s. */
    CLU_FAILURES_MAX = 6,
    CLU_OUTPUT_TAIL_BYTES = 8192 /* enough for clu_last_error */
};

struct clu_failure {
    unsigned count; /* in a row; 0: there is none */
    const char *text;
};

/* `role` is "agent" or "master". A count of 0 removes the note. */
void clu_failure_write(const struct clu_dir *dir, const char *machine, const char *role,
                       struct clu_failure failure) CH_WAITS;
struct clu_failure clu_failure_read(const struct clu_dir *dir, const char *machine,
                                    const char *role) CH_WAITS;

/* The error with which a process's output ends, after ": ". Without one it returns "". */
const char *clu_last_error(struct base_bytes output, struct base_arena *arena);
/* The same for the last error that a process has logged, which may have run on. */
const char *clu_logged_error(struct base_bytes output, struct base_arena *arena);
/* "exit 1", "killed by signal 31 (Bad system call)" */
const char *clu_exit_text(int wait_status, struct base_arena *arena);

#endif
