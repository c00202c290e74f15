/* work.h: making, verifying and restoring a backup are runs (queryapi/run.h). */
#ifndef BACKUP_WORK_H
#define BACKUP_WORK_H

#include "store/store.h"

enum { BAK__WORKERS = 4 };

struct bak__work {
    struct qry_run run; /* its pages are chunks */
    struct ch_env *env;
    const struct bak_options *options;
    uint64_t new_bytes; /* as in struct bak_progress */
};
/* `cell` and `kind` may be NULL. End it with qry_run_end. */
void bak__work_init(struct bak__work *work, struct ch_env *env, const struct bak_cell *cell,
                    const struct bak_options *options, const char *kind);

#endif
