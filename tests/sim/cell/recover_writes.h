/* recover_writes.h: the load of test_recover_machines.c, and its checker. Clients create, overwrite
 * and delete keys in three tables and a database. */
#ifndef RECOVER_WRITES_H
#define RECOVER_WRITES_H

#include "cell.h"
#include "tablet/damage.h"

#define QUIET_TABLE "projects/p/instances/i/tables/quiet"
#define OK(call)                                                                  \
    do {                                                                          \
        struct base_status failure = (call);                                      \
        MUST(!base_failed(failure), "%s: %s", #call, base_status_text(&failure)); \
    } while (0)

static inline ch_time recover_deadline(void)
{
    return ch_in(cell_env(), 120 * CH_S);
}

/* Creates the tables that are missing, and writes once to each place. */
void writes_everywhere(struct ds_api *api) CH_WAITS;
void writes_start(void);
/* From now on nobody writes to QUIET_TABLE. */
void writes_leave_one_table(void);
void writes_stop(void) CH_WAITS;

struct writes_loss {
    const char *fault;
    /* From the injected fault alone: a write that was acknowledged outside these times must
     * survive. */
    int64_t possible_from_us, possible_until_us;
    int64_t
        apply_us; /* so much earlier for a commit, which may have been on its way to the table */
    /* What the recovery said. That excuses nothing, but it must warn of each write that is lost. */
    int64_t safe_before_us, shards_safe_until;
    struct tab_damage *damages;
    size_t damage_count;
};
/* Reads every key. What it finds is settled, so the next check accepts nothing else. `loss` is NULL
 * if nothing may be lost. */
void writes_check(struct ds_api *api, const struct writes_loss *loss) CH_WAITS;

/* recover_backup.c: a backup of QUIET_TABLE, which is made in the background until the writes
 * stop. */
void backup_start(void);
/* Begins its restore now, and deletes it. */
void backup_restore_and_delete(void) CH_WAITS;
/* If the backup is still there, it can be restored. Only the fault may have taken it or its
 * rows. */
void backup_check(struct ds_api *api, const struct writes_loss *loss) CH_WAITS;

#endif
